"""The live state of the members, shown below a procedure, the pages of a restore and short texts."""

from collections.abc import Sequence

from rich.cells import cell_len

from etcdtui.model.assessment.assessment import Assessment
from etcdtui.model.cluster.health import HealthLevel, MemberHealth, MemberState
from etcdtui.text import format_milliseconds, format_number, format_size, sanitize
from etcdtui.ui.rendering.latency_bars import render_sparkline
from etcdtui.ui.rendering.styled_text import Line, Role, Span, fit_to_width, measure_width
from etcdtui.ui.rendering.symbols import (
    LEVEL_SYMBOLS,
    choose_member_symbol,
    describe_member_state,
    shorten_host_names,
)
from etcdtui.ui.screen_state import ScreenState
from etcdtui.ui.widgets.bar import Bar

COLUMN_TITLES = ("NAME", "STATE", "ROLE", "HOST", "REVISION", "DB SIZE", "LAG", "READ ms")
FIRST_NUMBER_COLUMN = 4  # this column and the later ones are aligned right
MIN_COLUMN_WIDTHS = (4, 18, 8, 11, 8, 7, 3, 7)  # cells; so that the columns stay put while states change
COLUMN_GAP = "  "
MIN_SPARKLINE_WIDTH = 10  # cells
TABLE_FRAME_ROWS = 3  # the border and the column titles
MAX_ROWS = 20
NO_VALUE: Span = ("–", Role.MUTED)


class MemberStatusBar(Bar):
    """Shows the members as a table if it is given enough rows."""

    DEFAULT_CSS = """
    MemberStatusBar {
        padding: 0 1;
        box-sizing: content-box;
        border: round $border;
        border-title-color: $foreground;
    }
    """

    def __init__(self) -> None:
        super().__init__(id="member-status", max_lines=MAX_ROWS)

    def show_members(self, state: ScreenState | None, max_rows: int) -> int:
        """Show the members in at most ``max_rows`` rows, and return the number of rows used."""
        table_rows = len(state.health.members) + TABLE_FRAME_ROWS if state else 0
        if state is None or not state.health.members or table_rows > max_rows:
            self.set_builder(lambda _: [])
            return 0
        label, level = state.assessment.headline
        title = f"Members · {LEVEL_SYMBOLS[level][0]} {label}"
        # A run can slow a member down without a warning, but its row still says so.
        if level is HealthLevel.HEALTHY and any(
            row.state is MemberState.SLOW for row in state.health.members
        ):
            title = "Members · all voting"
        if state.paused_seconds is not None:
            title += " · PAUSED"
        if title != self.border_title:
            self.border_title = title
        self.set_builder(lambda width: render_member_table(state, width))
        return table_rows


def render_member_table(state: ScreenState, width: int) -> list[Line]:
    """Render the column titles and one row for each member. Columns that do not fit are dropped."""
    members = state.health.members
    rows = [
        [(title, Role.MUTED) for title in COLUMN_TITLES],
        *(
            _list_cells(state.assessment, row, name)
            for row, name in zip(members, list_short_names(state), strict=True)
        ),
    ]
    widths = [
        max(minimum, *(cell_len(cells[column][0]) for cells in rows))
        for column, minimum in enumerate(MIN_COLUMN_WIDTHS)
    ]
    widths[0] = min(widths[0], max(MIN_COLUMN_WIDTHS[0], width - widths[1] - len(COLUMN_GAP)))
    while len(widths) > 2 and sum(widths) + len(COLUMN_GAP) * (len(widths) - 1) > width:
        widths.pop()
    header, *lines = [_join_cells(cells, widths) for cells in rows]
    sparkline_width = width - measure_width(header)
    if len(widths) == len(COLUMN_TITLES) and sparkline_width >= MIN_SPARKLINE_WIDTH:
        lines = [
            (*line, *_render_read_history(row, sparkline_width))
            for line, row in zip(lines, members, strict=True)
        ]
    return [header, *lines]


def list_short_names(state: ScreenState) -> list[str]:
    names = [sanitize(row.member.label, 200) for row in state.health.members]
    short_names = shorten_host_names(names)
    return [short_names[name] for name in names]


def _list_cells(assessment: Assessment, row: MemberHealth, name: str) -> list[Span]:
    symbol, role = choose_member_symbol(assessment, row)
    status = row.status if row.is_current else None
    read_seconds = row.endpoint.linearizable.last if row.endpoint and row.is_current else None
    name_role = Role.STRONG if row.role == "leader" else Role.PLAIN
    return [
        (name, name_role),
        (f"{symbol} {describe_member_state(assessment, row)}", role),
        (row.role, name_role) if row.role else NO_VALUE,
        _format_host_cell(row),
        (format_number(status.revision or None), Role.PLAIN) if status else NO_VALUE,
        (format_size(status.db_size), Role.PLAIN) if status else NO_VALUE,
        NO_VALUE if row.lag is None else (str(row.lag), Role.PLAIN),
        NO_VALUE if read_seconds is None else (format_milliseconds(read_seconds), Role.PLAIN),
    ]


def _format_host_cell(row: MemberHealth) -> Span:
    if row.host is None:
        return NO_VALUE
    if row.host.link.problem is not None:
        return "unreachable", Role.WARN
    return ("reachable", Role.PLAIN) if row.host.link.read_at else NO_VALUE


def _join_cells(cells: Sequence[Span], widths: Sequence[int]) -> Line:
    return tuple(
        (fit_to_width(text, width, align_right=column >= FIRST_NUMBER_COLUMN) + COLUMN_GAP, role)
        for column, ((text, role), width) in enumerate(zip(cells, widths, strict=False))
    )


def _render_read_history(row: MemberHealth, width: int) -> Line:
    if row.endpoint is None:
        return ()
    series = row.endpoint.linearizable
    return render_sparkline(series, min(width, len(series.samples)))
