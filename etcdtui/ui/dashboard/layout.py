"""Layout of the dashboard: which panes are visible, and their heights. Pure arithmetic, no widgets."""

from __future__ import annotations

from dataclasses import dataclass

MEMBERS, LATENCY, BACKUPS, FINDINGS, GRAPHS = 1, 2, 3, 4, 5
GRID_MIN_COLUMNS = 110  # from this width on, the panes form a two-by-two grid
ALL_PANES_MIN_LINES = 36  # from this height on, all four panes fit in one column
MIN_GRAPH_LINES = 15  # graphs on the dashboard need this height, and leave as much to the panes above
MAX_GRAPHED_MEMBERS = 5  # more lines are hard to tell apart in a small graph
MIN_PANE_LINES = 5


@dataclass(frozen=True, slots=True)
class PaneLayout:
    """The visible panes. Those in ``heights`` have a fixed number of lines; the others share the rest."""

    is_grid: bool
    visible_panes: tuple[int, ...]
    heights: tuple[tuple[int, int], ...] = ()

    def get_height(self, pane: int) -> int | None:
        return dict(self.heights).get(pane)


def calculate_latency_width(width: int) -> int:
    """Return the width of the latency pane on a screen of this width."""
    return width - width * 58 // 100 if width >= GRID_MIN_COLUMNS else width


def calculate_members_width(width: int) -> int:
    """Return the width of the members pane on a screen of this width."""
    return width * 58 // 100 if width >= GRID_MIN_COLUMNS else width


def arrange_panes(
    width: int,
    height: int,
    *,
    member_lines: int,
    latency_lines: int,
    selected: int,
    maximised: int = 0,
    urgent_lines: int = 0,
    member_count: int = 0,
) -> PaneLayout:
    """Choose the visible panes and divide ``height`` among them.

    ``member_lines`` (including the verdicts on marked members), ``latency_lines`` and ``urgent_lines``
    (warnings and critical findings) count content only. The members pane is always visible, unless the user
    has maximised another pane.
    """
    if maximised:
        return PaneLayout(False, (GRAPHS if maximised == LATENCY else maximised,))
    # Add the lines for borders and the table header.
    member_lines = max(member_lines, 1) + 3
    latency_lines = max(latency_lines, 1) + 2
    if width >= GRID_MIN_COLUMNS:
        max_top_height = max(height * 6 // 10, MIN_PANE_LINES)
        top_height = max(min(max(member_lines, latency_lines), max_top_height), MIN_PANE_LINES)
        graphs_height = min((height - top_height) // 2, height - top_height - urgent_lines - 2)
        if graphs_height >= MIN_GRAPH_LINES and member_count <= MAX_GRAPHED_MEMBERS:
            return PaneLayout(True, (1, 2, 3, 4, 5), ((MEMBERS, top_height), (GRAPHS, graphs_height)))
        return PaneLayout(True, (1, 2, 3, 4), ((MEMBERS, top_height),))
    member_lines = min(member_lines, max(height - MIN_PANE_LINES, MIN_PANE_LINES))
    remaining = height - member_lines
    if height >= ALL_PANES_MIN_LINES and remaining - latency_lines >= 2 * MIN_PANE_LINES:
        return PaneLayout(False, (1, 2, 3, 4), ((MEMBERS, member_lines), (LATENCY, latency_lines)))
    lower_pane = selected if selected in (LATENCY, BACKUPS, FINDINGS) else FINDINGS
    if remaining - latency_lines >= max(MIN_PANE_LINES, urgent_lines + 2 if lower_pane == FINDINGS else 0):
        lower_pane = FINDINGS if lower_pane == LATENCY else lower_pane
        return PaneLayout(
            False, (MEMBERS, LATENCY, lower_pane), ((MEMBERS, member_lines), (LATENCY, latency_lines))
        )
    return PaneLayout(False, (MEMBERS, lower_pane), ((MEMBERS, member_lines),))
