"""Layout of the dashboard: which panes are visible, and their heights. Pure arithmetic, no widgets."""

from __future__ import annotations

from dataclasses import dataclass

MEMBERS, LATENCY, BACKUPS, FINDINGS, GRAPHS = 1, 2, 3, 4, 5
GRID_MIN_COLUMNS = 110  # from this width on, the panes form a two-by-two grid
ALL_PANES_MIN_LINES = 36  # from this height on, all four panes fit in one column
MIN_GRAPH_LINES = 15  # graphs on the dashboard need this height, and leave as much to the panes above
MAX_GRAPHED_MEMBERS = 5  # more lines are hard to tell apart in a small graph
MIN_PANE_LINES = 5
MEMBERS_WIDTH_PERCENT = 58  # in the grid; must match grid-columns in dashboard.tcss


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
    return width - calculate_members_width(width) if width >= GRID_MIN_COLUMNS else width


def calculate_members_width(width: int) -> int:
    """Return the width of the members pane on a screen of this width."""
    return width * MEMBERS_WIDTH_PERCENT // 100 if width >= GRID_MIN_COLUMNS else width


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
        pane = GRAPHS if maximised == LATENCY else maximised  # the graphs are the large view of the latencies
        return PaneLayout(is_grid=False, visible_panes=(pane,))
    # Add the lines for borders and the table header.
    member_lines = max(member_lines, 1) + 3
    latency_lines = max(latency_lines, 1) + 2
    urgent_lines += 2
    if width >= GRID_MIN_COLUMNS:
        return _arrange_in_grid(height, max(member_lines, latency_lines), urgent_lines, member_count)
    return _arrange_in_column(height, member_lines, latency_lines, urgent_lines, selected)


def _arrange_in_grid(height: int, top_lines: int, urgent_lines: int, member_count: int) -> PaneLayout:
    """Arrange four panes two by two, with the graphs below them if they fit."""
    max_top_height = max(height * 6 // 10, MIN_PANE_LINES)
    top_height = max(min(top_lines, max_top_height), MIN_PANE_LINES)
    remaining = height - top_height
    graphs_height = min(remaining // 2, remaining - urgent_lines)
    panes = [MEMBERS, LATENCY, BACKUPS, FINDINGS]
    heights = {MEMBERS: top_height}
    if graphs_height >= MIN_GRAPH_LINES and member_count <= MAX_GRAPHED_MEMBERS:
        panes.append(GRAPHS)
        heights[GRAPHS] = graphs_height
    return PaneLayout(is_grid=True, visible_panes=tuple(panes), heights=tuple(heights.items()))


def _arrange_in_column(
    height: int, member_lines: int, latency_lines: int, urgent_lines: int, selected: int
) -> PaneLayout:
    """Stack as many panes as fit, always including the members and the selected pane."""
    member_lines = min(member_lines, max(height - MIN_PANE_LINES, MIN_PANE_LINES))
    lines_below_latency = height - member_lines - latency_lines
    lower_pane = selected if selected in (LATENCY, BACKUPS, FINDINGS) else FINDINGS
    min_lower_lines = max(MIN_PANE_LINES, urgent_lines) if lower_pane == FINDINGS else MIN_PANE_LINES
    heights = {MEMBERS: member_lines, LATENCY: latency_lines}
    if height >= ALL_PANES_MIN_LINES and lines_below_latency >= 2 * MIN_PANE_LINES:
        panes = [MEMBERS, LATENCY, BACKUPS, FINDINGS]
    elif lines_below_latency >= min_lower_lines:
        panes = [MEMBERS, LATENCY, FINDINGS if lower_pane == LATENCY else lower_pane]
    else:
        panes = [MEMBERS, lower_pane]
        heights = {MEMBERS: member_lines}
    return PaneLayout(is_grid=False, visible_panes=tuple(panes), heights=tuple(heights.items()))
