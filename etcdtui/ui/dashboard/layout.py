"""Layout of the dashboard: which panes are visible, and where. Pure arithmetic, no widgets.

Panes are admitted in a fixed order until one does not fit, so a larger terminal never has fewer of them.
They are placed from the top in the order of their numbers.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import NamedTuple

MEMBERS, LATENCY, BACKUPS, FINDINGS, GRAPHS, EVENTS, DETAIL = 1, 2, 3, 4, 5, 6, 7
STACKED_PANES = (LATENCY, BACKUPS, FINDINGS)  # from top to bottom, to the left of the detail pane
_ADMITTED_PANES = (LATENCY, FINDINGS, BACKUPS, EVENTS)
PANE_TITLES = {
    MEMBERS: "1 Members",
    LATENCY: "2 Latency (ms)",
    BACKUPS: "3 Backups",
    FINDINGS: "4 Findings",
    GRAPHS: "5 Graphs",
    EVENTS: "6 Recent events",
}

STANDARD_SCREEN_COLUMNS = 80  # beside the detail pane, the backups can always have this many
MIN_DETAIL_COLUMNS, PREFERRED_DETAIL_COLUMNS = 40, 50
DETAIL_MIN_SCREEN_COLUMNS = STANDARD_SCREEN_COLUMNS + MIN_DETAIL_COLUMNS
MIN_STACK_COLUMNS = 70  # beside the detail pane
STACK_WIDTH_PERCENT = 55
STACK_STEP_COLUMNS = 5  # so that the panes do not move whenever an age gains a digit

BORDER_LINES = 2
TABLE_FRAME_LINES = BORDER_LINES + 1  # with the column titles
MIN_PANE_LINES = 5
MIN_GRAPH_LINES, PREFERRED_GRAPH_LINES = 8, 12
PREFERRED_DETAIL_LINES = 14  # the checks of a healthy member
MIN_EVENT_LINES, FAULT_EVENT_LINES, PREFERRED_EVENT_LINES = 2, 6, 12
MIN_BACKUP_ROWS, PREFERRED_BACKUP_ROWS = 3, 10
MIN_FINDING_LINES = 1
MAX_RESERVED_FINDING_LINES = 8  # more urgent lines than these push out the graphs, but no other pane
HOLD_SECONDS = 30.0
# These follow the findings, which come and go in an incident. The rows of the tables do not.
_HELD_FIELDS = (
    "finding_lines",
    "urgent_lines",
    "narrow_finding_lines",
    "event_lines",
    "narrow_event_lines",
    "fault_detail_lines",
    "has_failed_member",
    "has_past_fault",
)


class PaneArea(NamedTuple):
    """The cells that a pane covers, including its border."""

    x: int
    y: int
    width: int
    height: int


@dataclass(frozen=True, slots=True)
class PaneContents:
    """The lines that each pane has to show, without borders and column titles.

    ``member_lines`` includes the verdicts on marked members. ``urgent_lines`` are those of the findings that
    should be visible without scrolling. They and the ``narrow_…`` lines are wrapped to
    ``calculate_guaranteed_width``. ``backup_columns`` is the width of a backups pane that cuts nothing.
    """

    member_lines: int = 3
    latency_lines: int = 3
    backup_rows: int = MIN_BACKUP_ROWS
    finding_lines: int = 2
    urgent_lines: int = 0
    narrow_finding_lines: int = 0
    event_lines: int = 1  # at the width of the screen
    narrow_event_lines: int = 1
    fault_detail_lines: int = 0  # of a failed member, wherever the cursor is, so that it moves no pane
    backup_columns: int = 0
    empty_panes: tuple[int, ...] = ()  # shown only while they are selected
    has_failed_member: bool = False  # the findings and the detail then matter more than the graphs
    has_past_fault: bool = False  # the events then get the spare lines, and beside a failed member come first


class RecentContents:
    """Keeps the panes from moving back and forth: they get room at once, but give it up only later."""

    def __init__(self) -> None:
        self._seen_at: dict[PaneContents, float] = {}
        self._width = 0

    def record(self, contents: PaneContents, width: int, now: float) -> None:
        self._seen_at = self._select_recent(width, now) | {contents: now}
        self._width = width

    def _select_recent(self, width: int, now: float) -> dict[PaneContents, float]:
        earlier = self._seen_at if width == self._width else {}
        return {seen: at for seen, at in earlier.items() if now - at < HOLD_SECONDS}

    def widen(self, contents: PaneContents, width: int, now: float) -> PaneContents:
        """Return the most that each pane has recently needed at this width."""
        recent = [contents, *self._select_recent(width, now)]
        peaks = {name: max(getattr(seen, name) for seen in recent) for name in _HELD_FIELDS}
        # The events stay once they have appeared. The other panes stay away while their data is patchy.
        empty_panes = {pane for seen in recent for pane in seen.empty_panes}
        if any(EVENTS not in seen.empty_panes for seen in recent):
            empty_panes.discard(EVENTS)
        return replace(contents, **peaks, empty_panes=tuple(sorted(empty_panes)))


def calculate_stack_width(screen_width: int, backup_columns: int = 0) -> int:
    """Return the width of the latency, backups and findings panes. It grows if the backups need more."""
    if screen_width < DETAIL_MIN_SCREEN_COLUMNS:
        return screen_width
    wanted_width = -(-backup_columns // STACK_STEP_COLUMNS) * STACK_STEP_COLUMNS
    max_width = max(STANDARD_SCREEN_COLUMNS, screen_width - PREFERRED_DETAIL_COLUMNS)
    return max(MIN_STACK_COLUMNS, screen_width * STACK_WIDTH_PERCENT // 100, min(wanted_width, max_width))


def calculate_guaranteed_width(screen_width: int) -> int:
    """Return the width that the stacked panes have on this screen and on every wider one.

    They become narrower when the detail pane appears. What they show is therefore chosen for this width.
    """
    return min(screen_width, calculate_stack_width(max(screen_width, DETAIL_MIN_SCREEN_COLUMNS)))


def arrange_panes(
    width: int,
    height: int,
    contents: PaneContents,
    *,
    selected: int = FINDINGS,
    maximised: int = 0,
    notice_lines: int = 0,
) -> dict[int, PaneArea]:
    """Return the area of each visible pane. Together they cover ``width`` by ``height`` cells.

    The members and the ``selected`` one of the stacked panes are always visible, unless a pane is maximised.
    ``notice_lines`` at the bottom are left free. They are taken from the graphs if possible, so that the
    panes above them do not move for a short notice.
    """
    if notice_lines:
        areas = arrange_panes(width, height, contents, selected=selected, maximised=maximised)
        graphs = areas.get(GRAPHS)
        if graphs is not None and graphs.height - notice_lines >= MIN_PANE_LINES:
            areas[GRAPHS] = graphs._replace(height=graphs.height - notice_lines)
            if (detail := areas.get(DETAIL)) and graphs.width < width:
                areas[DETAIL] = detail._replace(height=detail.height - notice_lines)
            if events := areas.get(EVENTS):
                areas[EVENTS] = events._replace(y=events.y - notice_lines)
            return areas
        height = max(0, height - notice_lines)
    if maximised:
        pane = GRAPHS if maximised == LATENCY else maximised  # the graphs are the large view of the latencies
        return {pane: PaneArea(0, 0, width, height)}
    stack_width = calculate_stack_width(width, contents.backup_columns)
    has_detail = stack_width < width
    heights = _admit_panes(height, contents, selected)
    beside_detail = _list_panes_beside_detail(heights, height, contents) if has_detail else ()
    heights = _share_spare_lines(heights, height, contents, selected, beside_detail)
    areas = {MEMBERS: PaneArea(0, 0, width, heights[MEMBERS])}
    stack_top = y = heights[MEMBERS]
    for pane in sorted(heights.keys() - {MEMBERS}):
        areas[pane] = PaneArea(0, y, stack_width if pane in beside_detail else width, heights[pane])
        y += heights[pane]
    if has_detail:
        detail_height = sum(heights[pane] for pane in beside_detail)
        areas[DETAIL] = PaneArea(stack_width, stack_top, width - stack_width, detail_height)
    return areas


def _admit_panes(height: int, contents: PaneContents, selected: int) -> dict[int, int]:
    """Return the panes that fit, each with the least height that it needs."""
    urgent_lines = max(contents.urgent_lines, MIN_FINDING_LINES)
    min_heights = {
        LATENCY: max(contents.latency_lines, 1) + TABLE_FRAME_LINES,
        BACKUPS: 1 + TABLE_FRAME_LINES,
        FINDINGS: min(urgent_lines, MAX_RESERVED_FINDING_LINES) + BORDER_LINES,
    }
    max_members_height = max(height - MIN_PANE_LINES, height // 2)
    members_height = min(max(contents.member_lines, 1) + TABLE_FRAME_LINES, max_members_height)
    backups_height = min(max(contents.backup_rows, 1), MIN_BACKUP_ROWS) + TABLE_FRAME_LINES
    selected_height = backups_height if selected == BACKUPS else min_heights[selected]
    heights = {MEMBERS: members_height, selected: min(selected_height, height - members_height)}
    event_lines = max(contents.narrow_event_lines, 1)
    min_heights[EVENTS] = min(event_lines, MIN_EVENT_LINES) + BORDER_LINES
    latency, findings, backups, events = ((pane, min_heights[pane]) for pane in _ADMITTED_PANES)
    requests = [latency, findings, backups, (BACKUPS, backups_height), events]
    if contents.has_failed_member:
        requests = [latency, findings, events, (BACKUPS, backups_height)]
        urgent_lines = max(urgent_lines, contents.narrow_finding_lines)
    if contents.has_failed_member and contents.has_past_fault:
        fault_events = (EVENTS, min(event_lines, FAULT_EVENT_LINES) + BORDER_LINES)
        requests[:3] = [findings, events, fault_events, latency]
    requests += [(FINDINGS, urgent_lines + BORDER_LINES), (GRAPHS, MIN_GRAPH_LINES)]
    for pane, lines in requests:
        if pane in contents.empty_panes:
            continue
        lines = max(lines, heights.get(pane, 0)) if pane == BACKUPS else lines
        if sum({**heights, pane: lines}.values()) > height:
            break
        heights[pane] = lines
    return heights


def _list_panes_beside_detail(
    min_heights: Mapping[int, int], height: int, contents: PaneContents
) -> list[int]:
    """The graphs and the events below them have the full width, unless that would cut a fault's detail."""
    wide_panes = {MEMBERS, GRAPHS, EVENTS} & min_heights.keys()
    detail_lines = height - sum(min_heights[pane] for pane in wide_panes) - BORDER_LINES
    if GRAPHS not in min_heights or detail_lines < contents.fault_detail_lines:
        wide_panes = {MEMBERS}
    return [pane for pane in min_heights if pane not in wide_panes]


def _share_spare_lines(
    min_heights: Mapping[int, int],
    height: int,
    contents: PaneContents,
    selected: int,
    beside_detail: Sequence[int],
) -> dict[int, int]:
    """Give the spare lines to the panes that have more to show. Usually, the graphs get the rest."""
    heights = dict(min_heights)

    def grow(pane: int, wanted_height: int) -> None:
        if pane in heights:
            heights[pane] += max(0, min(wanted_height - heights[pane], height - sum(heights.values())))

    findings_height = max(contents.finding_lines, MIN_FINDING_LINES) + BORDER_LINES
    event_lines = contents.narrow_event_lines if EVENTS in beside_detail else contents.event_lines
    events_height = min(max(event_lines, 1), PREFERRED_EVENT_LINES) + BORDER_LINES
    # Their lines were reserved for panes that may be narrower than they are.
    for pane, needed_height in ((FINDINGS, findings_height), (EVENTS, events_height)):
        if pane in heights:
            heights[pane] = min(heights[pane], needed_height)
    if contents.has_failed_member and EVENTS in heights:  # what is wrong now comes before how it began
        spare_event_lines = max(0, heights[EVENTS] - MIN_EVENT_LINES - BORDER_LINES)
        heights[EVENTS] -= min(spare_event_lines, findings_height - heights.get(FINDINGS, findings_height))
    backups_height = min(contents.backup_rows, PREFERRED_BACKUP_ROWS) + TABLE_FRAME_LINES
    if selected == BACKUPS:
        grow(BACKUPS, backups_height)
    grow(FINDINGS, findings_height)
    if GRAPHS not in heights:
        if contents.has_past_fault:
            grow(EVENTS, events_height)
        grow(BACKUPS, contents.backup_rows + TABLE_FRAME_LINES)
        grow(max(heights), height)  # the lowest pane
        return heights

    def grow_detail(wanted_height: int) -> None:
        """The panes beside it must grow with it. The backups come first, as they may have more to show."""
        for pane, limit in ((BACKUPS, backups_height), (FINDINGS, height)):
            missing_lines = wanted_height - sum(heights[other] for other in beside_detail)
            if pane in beside_detail and GRAPHS not in beside_detail:
                grow(pane, min(limit, heights[pane] + missing_lines))

    if contents.fault_detail_lines:
        grow_detail(contents.fault_detail_lines + BORDER_LINES)
    if contents.has_past_fault:
        grow(EVENTS, events_height)
    grow(GRAPHS, PREFERRED_GRAPH_LINES)
    grow(BACKUPS, backups_height)
    grow(EVENTS, events_height)
    grow_detail(PREFERRED_DETAIL_LINES)
    grow(GRAPHS, height)
    return heights
