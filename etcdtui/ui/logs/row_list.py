"""The scrolling list of the log view. Only the visible rows are parsed and rendered."""

from collections.abc import Callable
from typing import ClassVar

from textual import events
from textual.binding import Binding, BindingType
from textual.cache import FIFOCache
from textual.strip import Strip

from etcdtui.model.logs.entries import LogEntry
from etcdtui.model.logs.rows import LogRow, LogRows
from etcdtui.ui.logs.row_text import RowLayout, render_row
from etcdtui.ui.rendering.styled_text import Line, Role, get_palette, to_strip
from etcdtui.ui.widgets.row_list import RowList, truncate_line

_SIDEWAYS_STEP_COLUMNS = 20
_MAX_SIDEWAYS_COLUMNS = 1200
_MAX_CACHED_STRIPS = 100  # a tall screen; more would lengthen the pauses of the garbage collector


class LogRowList(RowList):
    """Shows rows with a cursor. The cursor stays on its entry when the rows change, or else at the end."""

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("left", "shift(-1)", "Left", show=False, tooltip="Scroll long lines sideways"),
        Binding("right", "shift(1)", "Right", show=False, tooltip="Scroll long lines sideways"),
    ]

    def __init__(self) -> None:
        super().__init__()
        self.rows = LogRows()
        self.stays_at_end = True
        self.empty_text = ""
        self._anchor: LogEntry | None = None  # the entry that the user last moved to
        self._row_layout: RowLayout | None = None
        self._shift_columns = 0
        self._requested_rows: list[tuple[LogRow, int, bool]] = []  # what ``set_rows`` last wanted to show
        self._strips: FIFOCache[tuple[LogRow, int, bool, int, int], Strip] = FIFOCache(_MAX_CACHED_STRIPS)

    @property
    def current_row(self) -> LogRow | None:
        return self.rows.rows[self.cursor] if self.rows.rows else None

    def set_rows(self, rows: LogRows, layout: RowLayout) -> None:
        cursor_y = self.cursor - self.scroll_offset.y
        was_visible = 0 <= cursor_y < self.size.height
        shown_before = self._requested_rows if layout == self._row_layout else None
        self.rows = rows
        if layout != self._row_layout:
            self._row_layout = layout
            self._strips.clear()
        self.set_row_count(len(rows.rows))
        if self.stays_at_end or self._anchor is None:
            self.cursor = max(0, len(rows.rows) - 1)
            self.scroll_to_row(len(rows.rows) - self.size.height)
        else:
            self.cursor = rows.find_row(self._anchor)
            if was_visible:
                self.scroll_to_row(self.cursor - cursor_y)
        self._requested_rows = self._list_visible_rows()
        if not shown_before or shown_before != self._requested_rows:
            self.refresh()

    def _list_visible_rows(self) -> list[tuple[LogRow, int, bool]]:
        """Return each visible row with its length, and whether it has the cursor."""
        top = self.scroll_offset.y
        rows = self.rows.rows[top : top + self.size.height]
        return [(row, len(row.entries), index == self.cursor) for index, row in enumerate(rows, top)]

    def move_to(self, index: int, *, centre: bool = False) -> None:
        """Move the cursor to a row, and stop following."""
        if self.rows.rows:
            super().move_to(index, centre=centre)
            self._anchor = self.rows.rows[self.cursor].shown
            self.stays_at_end = False
            self._requested_rows = []

    def anchor_at(self, entry: LogEntry) -> None:
        """Put the cursor on this entry when the rows next change."""
        self._anchor, self.stays_at_end = entry, False

    def move_to_next(self, direction: int, matches: Callable[[LogRow], bool]) -> bool:
        """Move to the nearest matching row after or before the cursor. Return whether there is one."""
        rows = self.rows.rows
        indexes = range(self.cursor + direction, len(rows) if direction > 0 else -1, direction)
        index = next((index for index in indexes if matches(rows[index])), None)
        if index is not None:
            self.move_to(index, centre=True)
        return index is not None

    def action_go_to_end(self) -> None:
        super().action_go_to_end()
        self.stays_at_end = True

    def action_shift(self, direction: int) -> None:
        columns = self._shift_columns + direction * _SIDEWAYS_STEP_COLUMNS
        self._shift_columns = max(0, min(columns, _MAX_SIDEWAYS_COLUMNS))
        self.refresh()

    def on_resize(self, event: events.Resize) -> None:
        if self.stays_at_end:
            self.scroll_to_row(self.cursor - self.size.height + 1)

    def notify_style_update(self) -> None:
        super().notify_style_update()
        self._strips.clear()

    def render_line(self, y: int) -> Strip:
        index, width = self.scroll_offset.y + y, self.line_width
        if index >= len(self.rows.rows) or self._row_layout is None:
            is_hint_line = y == 1 and not self.rows.rows
            line: Line = ((f"  {self.empty_text}", Role.MUTED),) if is_hint_line else ()
            return to_strip(line, width, get_palette(self), self.rich_style)
        row = self.rows.rows[index]
        key = (row, len(row.entries), index == self.cursor, width, self._shift_columns)
        if key not in self._strips:
            self._strips[key] = self._make_strip(
                render_row(row, self._row_layout), index == self.cursor, width
            )
        return self._strips[key]

    def _make_strip(self, line: Line, has_cursor: bool, width: int) -> Strip:
        palette, end = get_palette(self), self._shift_columns + width
        style = self.rich_style + palette.cursor if has_cursor else self.rich_style
        strip = to_strip(truncate_line(line, end), end, palette, style)
        return strip.crop(self._shift_columns, end) if self._shift_columns else strip
