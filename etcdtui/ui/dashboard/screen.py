"""The dashboard screen: header, banner, panes, and the running procedure."""

from collections.abc import Sequence
from functools import partial
from typing import ClassVar

from textual import events, on
from textual.app import ComposeResult
from textual.binding import Binding, BindingType
from textual.containers import Container
from textual.content import Content
from textual.reactive import Reactive
from textual.widget import Widget
from textual.widgets import Input

from etcdtui.model.cluster.health import HealthLevel, MemberState
from etcdtui.model.cluster.measurements.history import READ_STEP_SECONDS
from etcdtui.model.cluster.nodes import ClusterNode
from etcdtui.model.cluster.storage.backup_inventory import find_all_pending_uploads
from etcdtui.model.findings.finding import Finding, list_failed_members
from etcdtui.procedures.reports.history.entry import Outcome
from etcdtui.text import format_count
from etcdtui.ui import keys
from etcdtui.ui.base import BaseScreen
from etcdtui.ui.dashboard.backups import BackupsPane
from etcdtui.ui.dashboard.borders import make_key_buttons, make_title_with_tabs
from etcdtui.ui.dashboard.detail import DetailPane
from etcdtui.ui.dashboard.events import describe_log_verdict, render_event
from etcdtui.ui.dashboard.events_pane import EventsPane
from etcdtui.ui.dashboard.findings import (
    FindingsPane,
    choose_empty_text,
    list_pane_findings,
    render_worst_finding,
)
from etcdtui.ui.dashboard.footer_keys import FILTER_KEYS, list_footer_keys
from etcdtui.ui.dashboard.header import Banner, HeaderBar, needs_banner
from etcdtui.ui.dashboard.latency import LatencyPane
from etcdtui.ui.dashboard.layout import (
    BACKUPS,
    BORDER_LINES,
    DETAIL,
    EVENTS,
    FINDINGS,
    GRAPHS,
    LATENCY,
    MEMBERS,
    PANE_TITLES,
    STACKED_PANES,
    TABLE_FRAME_LINES,
    PaneArea,
    PaneContents,
    RecentContents,
    arrange_panes,
    calculate_guaranteed_width,
    calculate_stack_width,
)
from etcdtui.ui.dashboard.members import MembersPane
from etcdtui.ui.dashboard.past import PastReader
from etcdtui.ui.dashboard.selection import Selection
from etcdtui.ui.graphs.pane import GraphsPane
from etcdtui.ui.messages import FindingChosen, ViewChanged
from etcdtui.ui.rendering.styled_text import Line, fit_to_width, to_plain_text, wrap_line
from etcdtui.ui.rendering.symbols import describe_query_host
from etcdtui.ui.screen_state import ScreenState
from etcdtui.ui.textual_private import CachedWidget
from etcdtui.ui.widgets.bar import Bar
from etcdtui.ui.widgets.clipboard import copy_text
from etcdtui.ui.widgets.cursor_view import CursorView
from etcdtui.ui.widgets.footer import KeyFooter, KeyHint
from etcdtui.ui.widgets.table import SortableTable

TABLE_MARGIN_COLUMNS = 3  # the borders and a scrollbar
TEXT_MARGIN_COLUMNS = 4  # the borders and the padding
SUBTITLE_MARGIN_COLUMNS = 8
MAX_WORST_FINDING_LINES = 2
FRESH_FAULT_SECONDS = 3600.0  # after this, its event no longer displaces other panes
FULL_SIZE_PANES = (GRAPHS, EVENTS)  # their keys maximise them
MAX_RUN_LINES = 3
TICK_JITTER_SECONDS = 0.2  # an update that is this much early counts as on time
DETAIL_KEYS = ("enter", "l", "c")  # shown below the detail, after the recommended key
OVERFLOW_KEYS = ("m", "colon")  # shown in a border if the footer has no room; no finding leads to them


class PaneContainer(Container, CachedWidget):
    """The background of the panes."""


class DashboardScreen(BaseScreen, CachedWidget):
    """Shows the state of the cluster in panes, which the number keys select."""

    BINDINGS: ClassVar[list[BindingType]] = [*keys.DASHBOARD, *keys.DASHBOARD_UNLISTED]
    AUTO_FOCUS = "#members"

    # The two panes repaint themselves when the focus moves. By default, the whole screen would too.
    focused: Reactive[Widget | None] = Reactive(None, repaint=False)

    def __init__(self, colour: str = "") -> None:
        super().__init__()
        self.header = HeaderBar(id="header", max_lines=4)
        self.banner = Banner(id="banner", max_lines=9)
        self.members = MembersPane()
        self.latency = LatencyPane()
        self.backups = BackupsPane()
        self.findings = FindingsPane()
        self.run_bar = Bar(id="running", max_lines=MAX_RUN_LINES)
        self.worst_finding_bar = Bar(id="worst", max_lines=MAX_WORST_FINDING_LINES)
        self.filter_input = Input(
            id="filter", compact=True, placeholder="filter (Enter to keep, Esc to clear)"
        )
        self.graphs = GraphsPane()
        self.events_pane = EventsPane()
        self.past_reader = PastReader()
        self.panes: dict[int, Widget] = dict(
            enumerate(
                (self.members, self.latency, self.backups, self.findings, self.graphs, self.events_pane), 1
            )
        )
        self.graphs.border_title = PANE_TITLES[GRAPHS]  # until it has something to draw
        self.detail = DetailPane()
        self._footer = KeyFooter(follows_bindings=False)  # Textual reports them twice for each focus change
        self._active_pane = MEMBERS  # it stays active while the filter or another window has the focus
        self._selected_pane = FINDINGS  # the stacked pane that is shown even if only one fits
        self._maximised_pane = 0  # 0 if no pane is maximised
        self._areas: dict[int, PaneArea] = {}
        self._recent_contents = RecentContents()
        self._subtitles: dict[Widget, Content] = {}
        self._footer_keys: Sequence[KeyHint] = ()
        self._footer_focus: Widget | None = None  # it matters because the filter takes keys from the app
        self._is_verdict_drawn = False
        self._graphs_drawn_at = 0.0  # the time of their view
        self._state: ScreenState | None = None
        self._upload_pending = False  # a store lacks a verified backup
        self._filtered_table: SortableTable[object] | None = None
        if colour:
            self.add_class(f"-cluster-{colour}")

    def compose(self) -> ComposeResult:
        yield self.header
        yield self.banner
        yield PaneContainer(*self.panes.values(), self.detail, id="panes")
        yield self.run_bar
        yield self.worst_finding_bar
        yield self.filter_input
        yield self._footer

    def on_mount(self) -> None:
        self.filter_input.display = False
        for bar in (self.banner, self.run_bar, self.worst_finding_bar):
            bar.set_line(())
        self._rearrange_panes()
        self._follow_selection()

    def show_state(self, state: ScreenState) -> None:
        self._state = state
        self._upload_pending = bool(find_all_pending_uploads(state.view))
        self.header.show_header(state)
        self.banner.show_banner(state)
        self.members.show_nodes(state.view, state.assessment.nodes, state.marks, needs_node=state.needs_node)
        self.backups.show_view(state.view, state.health)
        # While keys act on the selected finding, a worse one must not take the cursor from it.
        self.findings.stick_to_top = self._get_focused_pane_number() != FINDINGS
        self.findings.short_names = state.short_names
        self.findings.show_findings(list_pane_findings(state), choose_empty_text(state))
        self.latency.show_latencies(state.health, state.view.now, is_measured=state.view.host_gap is None)
        earlier_areas, are_events_open = self._areas, self._get_focused_pane_number() == EVENTS
        self._show_events(state, is_open=are_events_open)
        contents = self._rearrange_panes()
        if self._areas != earlier_areas:  # the events leave out the findings that are visible now
            self._show_events(state, is_open=are_events_open)
            contents = self._rearrange_panes()
        if not (state.is_connecting or self._maximised_pane or state.health.level is HealthLevel.UNKNOWN):
            self._recent_contents.record(contents, self.app.size.width, self.app.clock())
        self._follow_selection()
        self._update_graphs(state)
        if not self._is_verdict_drawn and not state.is_connecting:
            self.call_after_refresh(self._fill_remaining_panes)

    def _show_events(self, state: ScreenState, *, is_open: bool) -> None:
        """Whoever opens the pane wants the whole history."""
        self.events_pane.stick_to_top = not is_open
        if not state.is_connecting:
            visible = () if is_open else self._list_visible_findings(state)
            self.events_pane.show_events(state, {finding.key for finding in visible})

    def _fill_remaining_panes(self) -> None:
        """Draw the detail and the graphs for the first time. Their modules must not delay the verdict."""
        self._is_verdict_drawn = True
        if self._state is not None:
            self._rearrange_panes()
            self._follow_selection()
            self._update_graphs(self._state)

    def _update_graphs(self, state: ScreenState) -> None:
        """Redraw the graphs. While they are only in the background, once for each new point is enough."""
        is_point_due = (
            not 0 < state.view.now - self._graphs_drawn_at < READ_STEP_SECONDS - TICK_JITTER_SECONDS
        )
        if self.selection.pane == GRAPHS or self._maximised_pane or (self._is_verdict_drawn and is_point_due):
            self._graphs_drawn_at = state.view.now
            self.graphs.show_graphs(state)

    def show_status(self) -> None:
        """Show the progress of the running procedure. The bar is hidden if there is none."""
        previous_height = len(self.run_bar.lines)
        self.run_bar.set_builder(self.app.controller.render_status_lines)
        if len(self.run_bar.lines) != previous_height:
            self._rearrange_panes()

    def on_screen_resume(self) -> None:
        """Update the panes, because the view may have changed while another screen was on top."""
        self.post_message(ViewChanged())

    def on_descendant_focus(self) -> None:
        """Remember the focused pane, so that it stays visible if the terminal shrinks."""
        self._active_pane = self._get_focused_pane_number()
        if self._active_pane in STACKED_PANES:
            self._selected_pane = self._active_pane
        self._follow_selection()

    def on_resize(self, event: events.Resize) -> None:
        self._rearrange_panes()
        self.call_after_refresh(self._rearrange_panes)  # by then, the bars have been wrapped again

    def make_room_for_notices(self) -> None:
        self._rearrange_panes()

    def on_click(self, event: events.Click) -> None:
        if (
            self.banner.region.contains_point(event.screen_offset)
            and self._state is not None
            and self._state.findings
        ):
            self.post_message(FindingChosen(self._state.findings[0].key))
        elif self.worst_finding_bar.region.contains_point(event.screen_offset):
            self.action_pane(FINDINGS)

    @on(LatencyPane.MemberClicked)
    def _select_member(self, event: LatencyPane.MemberClicked) -> None:
        self.members.select_node(event.member_id)
        self._follow_selection()

    @property
    def selection(self) -> Selection:
        """The active pane and its selected row."""
        pane = self._get_focused_pane_number()
        rows = {
            MEMBERS: self.members.current,
            BACKUPS: self.backups.current,
            FINDINGS: self.findings.selected_finding,
        }
        return Selection(pane, rows.get(pane))

    def claim_selected_node(self) -> ClusterNode | None:
        """Return the node that a key acts on: that of the selected finding, or the one under the cursor.

        The cursor then stays on that node, so that the next key acts on the same one. Return None if the
        findings are active and the selected one has no node.
        """
        target = self.selection.target
        if target is None and self.selection.pane == FINDINGS:
            return None
        self.members.pin_cursor()
        if target is None or self._state is None:
            return self.members.current
        self.members.select_node(target)
        return self._state.find_node(target)

    @on(CursorView.Moved)
    def _follow_selection(self) -> None:
        """Update the detail pane, the footer and the borders for the selected row."""
        state, selection = self._state, self.selection
        if state is not None and self._is_verdict_drawn:
            has_detail = selection.pane not in FULL_SIZE_PANES
            self.detail.show_selection(
                state,
                selection if has_detail else Selection(MEMBERS, self.members.current),
                self._list_visible_findings(state),
            )
        self.graphs.highlight_member(_choose_highlighted_member(selection))
        footer_keys: Sequence[KeyHint] = FILTER_KEYS
        if not self.filter_input.display:
            footer_keys = list_footer_keys(
                state,
                selection,
                restriction=self.app.restriction,
                upload_pending=self._upload_pending,
                shows_run=self.app.controller.has_run_to_view,
            )
        if footer_keys != self._footer_keys or self.focused is not self._footer_focus:
            self._footer_keys, self._footer_focus = footer_keys, self.focused
            self._footer.update_keys()
        self._update_subtitles()

    def _list_visible_findings(self, state: ScreenState) -> list[Finding]:
        findings = [state.findings[0]] if needs_banner(state) else []
        if area := self._areas.get(FINDINGS):
            findings += self.findings.list_visible_findings(
                area.width - TEXT_MARGIN_COLUMNS, area.height - BORDER_LINES
            )
        return findings

    @property
    def footer_keys(self) -> Sequence[KeyHint]:
        return self._footer_keys

    def list_explained_bindings(self) -> list[Binding]:
        has_member_keys = self.members.has_focus or self.findings.has_focus
        return [*keys.DASHBOARD, *(keys.MEMBERS if has_member_keys else ())]

    def action_pane(self, number: int) -> None:
        """Focus a pane. Some open at full size, and the next number key restores the other panes."""
        stays_maximised = self._maximised_pane not in (0, *FULL_SIZE_PANES)  # the user had maximised a pane
        self._maximised_pane = number if number in FULL_SIZE_PANES or stays_maximised else 0
        if number == EVENTS:
            self.past_reader.request_read(self.app)
            if self._state:
                self._show_events(self._state, is_open=True)
        if number in STACKED_PANES:
            self._selected_pane = number
        self._focus_pane(number)

    def action_toggle_maximised(self) -> None:
        number = self._maximised_pane or self._get_focused_pane_number()
        self._maximised_pane = 0 if self._maximised_pane else number
        self._focus_pane(number)

    def _focus_pane(self, number: int) -> None:
        self._rearrange_panes()
        self.set_focus(
            self.panes[number if number in self._areas else min(self._areas)], scroll_visible=False
        )

    def action_filter(self) -> None:
        pane = self.panes[self._get_focused_pane_number()]
        if not isinstance(pane, SortableTable):
            self.notify("Only members and backups can be filtered.", markup=False)
            return
        self._filtered_table = pane
        self.filter_input.value = pane.filter
        self.filter_input.display = True
        self._rearrange_panes()
        self.set_focus(self.filter_input)

    def action_back(self) -> None:
        """Close the filter field, or else show all panes again, or else clear the focused pane's filter."""
        if self.filter_input.display:
            self._close_filter(keep=False)
            return
        pane = self.panes[self._get_focused_pane_number()]
        if self._maximised_pane:
            self.action_toggle_maximised()
        elif isinstance(pane, SortableTable) and pane.filter:
            pane.set_filter("")
            self._follow_selection()

    def action_copy(self) -> None:
        pane = self.panes[self._get_focused_pane_number()]
        text = pane.text if isinstance(pane, LatencyPane | GraphsPane) else ""
        if isinstance(pane, SortableTable | FindingsPane | EventsPane):
            text = pane.get_selected_text()
        copy_text(self, text)

    @on(Input.Changed, "#filter")
    def _apply_filter(self, event: Input.Changed) -> None:
        if self._filtered_table is not None and self.filter_input.display:
            self._filtered_table.set_filter(event.value)
            self._follow_selection()

    @on(Input.Submitted, "#filter")
    def _keep_filter(self, event: Input.Submitted) -> None:
        event.stop()
        self._close_filter(keep=True)

    def _close_filter(self, *, keep: bool) -> None:
        pane, self._filtered_table = self._filtered_table, None
        self.filter_input.display = False
        self._rearrange_panes()
        if pane is not None:
            if not keep:
                pane.set_filter("")
            self.set_focus(pane)
        self._follow_selection()

    def _get_focused_pane_number(self) -> int:
        for number, pane in self.panes.items():
            if pane is self.focused or pane is self._filtered_table:
                return number
        return self._active_pane

    def _render_worst_finding(self, width: int) -> list[Line]:
        line = render_worst_finding(list_pane_findings(self._state)) if self._state is not None else ()
        return wrap_line(line, width, 2)[:MAX_WORST_FINDING_LINES] if line else []

    @on(KeyFooter.DroppedKeysChanged)
    def _update_subtitles(self) -> None:
        """Show the filter, the query host, what is scrolled out of view, and the keys for the detail."""
        members_parts = [self._describe_filter(self.members)]
        if self._state is not None:
            members_parts.append(describe_query_host(self._state.view))
        backups_subtitle = self._describe_filter(self.backups)
        backups_area, findings_area = self._areas.get(BACKUPS), self._areas.get(FINDINGS)
        if (
            not backups_subtitle
            and backups_area
            and self.backups.count_rows() > backups_area.height - TABLE_FRAME_LINES
        ):
            _, backup_count = self.backups.row_counts
            backups_subtitle = format_count(backup_count, "backup")
        findings_subtitle = ""
        if findings_area:
            finding_lines = self.findings.count_lines(findings_area.width - TEXT_MARGIN_COLUMNS)
            if finding_lines > findings_area.height - BORDER_LINES:
                findings_subtitle = format_count(len(self.findings.items), "finding")
            elif EVENTS not in self._areas:
                findings_subtitle = self._describe_last_fault(findings_area.width)
        detail_keys = [hint for hint in self._footer_keys if hint.is_recommended or hint.key in DETAIL_KEYS]
        has_keys = self.selection.row is not None and not self.filter_input.display
        subtitles: dict[Widget, Content] = {
            self.members: Content("  ".join(part for part in members_parts if part)),
            self.backups: Content(backups_subtitle),
            self.findings: Content(findings_subtitle),
            self.events_pane: Content(describe_log_verdict(self._state) if self._state else ""),
            self.detail: make_key_buttons(tuple(detail_keys) if has_keys else ()),
        }
        if overflow_keys := self._list_overflow_keys():
            # A click on another pane's border would change the selection, and with it the keys.
            active_pane = self.panes[self.selection.pane]
            owner = active_pane if active_pane in subtitles else self.members
            parts = (make_key_buttons(tuple(overflow_keys)), subtitles[owner])
            subtitles[owner] = Content(" ──────── ").join(part for part in parts if part.plain)
        for pane, subtitle in subtitles.items():
            if subtitle != self._subtitles.get(pane):  # setting it repaints the whole pane
                pane.border_subtitle = subtitle if subtitle.plain else None
        self._subtitles = subtitles

    def _describe_last_fault(self, pane_width: int) -> str:
        event = next(
            (
                event
                for event in self.events_pane.events
                if event.is_fault and event.outcome is not Outcome.ONGOING
            ),
            None,
        )
        if self._state is None or event is None:
            return ""
        # The end of the line may be cut off, and it must not look like a present fault.
        text = f"Earlier: {to_plain_text(render_event(event, self._state.view.now).line)}"
        return fit_to_width(text, pane_width - SUBTITLE_MARGIN_COLUMNS).rstrip()

    def _list_overflow_keys(self) -> list[KeyHint]:
        return [hint for hint in self._footer.dropped_keys if hint.key in OVERFLOW_KEYS]

    @staticmethod
    def _describe_filter(table: MembersPane | BackupsPane) -> str:
        visible_count, total_count = table.row_counts
        return f"/{table.filter}  {visible_count} of {total_count}" if table.filter else ""

    def _measure_contents(self, width: int) -> PaneContents:
        if self._state is None or (not self._state.health.members and self._state.is_connecting):
            return PaneContents()  # those of a usual cluster, so that the panes do not jump when it responds
        guaranteed_width = calculate_guaranteed_width(width) - TEXT_MARGIN_COLUMNS
        backup_columns = self.backups.uncut_width + TABLE_MARGIN_COLUMNS
        stack_width = calculate_stack_width(width, backup_columns)
        has_failed_member = bool(list_failed_members(self._state.health))
        # The backups have their own pane, so beside a fault they are no reason to show the events.
        has_events = self.events_pane.has_more_than_backups if has_failed_member else self.events_pane.items
        return PaneContents(
            member_lines=self.members.count_lines(width - TABLE_MARGIN_COLUMNS),
            latency_lines=self.latency.count_lines(guaranteed_width),
            backup_rows=self.backups.count_rows(),
            finding_lines=self.findings.count_lines(stack_width - TEXT_MARGIN_COLUMNS),
            urgent_lines=self.findings.count_urgent_lines(guaranteed_width),
            narrow_finding_lines=self.findings.count_lines(guaranteed_width),
            backup_columns=backup_columns,
            empty_panes=_list_empty_panes(self._state) + (() if has_events else (EVENTS,)),
            event_lines=self.events_pane.measure_height(width - TEXT_MARGIN_COLUMNS),
            narrow_event_lines=self.events_pane.measure_height(guaranteed_width),
            fault_detail_lines=self._count_fault_detail_lines(self._state, width - stack_width),
            has_past_fault=any(
                event.is_fault
                and event.outcome is Outcome.RECORDED
                and self._state.view.now - event.start < FRESH_FAULT_SECONDS
                for event in self.events_pane.events
            ),
            has_failed_member=has_failed_member,
        )

    def _count_fault_detail_lines(self, state: ScreenState, pane_width: int) -> int:
        failed_ids = {row.member.id for row in list_failed_members(state.health)}
        if not (failed_ids and pane_width and self._is_verdict_drawn):
            return 0
        from etcdtui.ui.dashboard.detail_text import count_node_lines  # not for the first frame

        nodes = (node for node in state.assessment.nodes if node.member_id in failed_ids)
        width = pane_width - TEXT_MARGIN_COLUMNS
        return max((count_node_lines(state, node, width) for node in nodes), default=0)

    def _rearrange_panes(self) -> PaneContents:
        """Apply the layout for the current size and the recent contents, and return the present contents."""
        width, height = self.app.size
        bar_lines = max(1, len(self.header.lines)) + len(self.banner.lines) + len(self.run_bar.lines)
        height -= bar_lines + self.filter_input.display + 1  # and the footer
        present_contents = self._measure_contents(width)
        contents = self._recent_contents.widen(present_contents, width, self.app.clock())
        maximised = self._maximised_pane
        arrange = partial(
            arrange_panes, selected=self._selected_pane, maximised=maximised, notice_lines=self.notice_rows
        )
        areas = arrange(width, max(height, 0), contents)
        if FINDINGS in areas:
            self.worst_finding_bar.set_line(())
        else:
            self.worst_finding_bar.set_builder(self._render_worst_finding)
            height -= len(self.worst_finding_bar.lines)
            areas = arrange(width, max(height, 0), contents)
        if areas != self._areas:
            self._place_panes(areas)
            self.backups.limit_columns_to(
                None if maximised else calculate_guaranteed_width(width) - TABLE_MARGIN_COLUMNS
            )
            self._follow_selection()
        return present_contents

    def _place_panes(self, areas: dict[int, PaneArea]) -> None:
        self._areas = areas
        for number, pane in {**self.panes, DETAIL: self.detail}.items():
            pane.display = number in areas
            if area := areas.get(number):
                pane.styles.offset = (area.x, area.y)
                pane.styles.width, pane.styles.height = area.width, area.height
        titled_panes = [
            number for number in areas if number not in (GRAPHS, DETAIL)
        ]  # those two title themselves
        hidden_panes = [number for number in PANE_TITLES if number not in areas]
        for number in titled_panes:
            tabs = hidden_panes if number == titled_panes[-1] else ()
            self.panes[number].border_title = make_title_with_tabs(number, tabs)
        if self.focused is None or not self.focused.display:
            self.set_focus(self.panes[self._active_pane if self._active_pane in areas else min(areas)])


def _list_empty_panes(state: ScreenState) -> tuple[int, ...]:
    if state.view.host_gap is not None:
        return (LATENCY, BACKUPS) if state.view.history.series else (LATENCY, BACKUPS, GRAPHS)
    # Without quorum, every read fails. If the members still follow a leader, the latencies may show why.
    has_no_reads = state.health.level is HealthLevel.NO_QUORUM and not state.health.is_stalled_with_leader
    if has_no_reads:
        return (LATENCY,) if state.view.history.series else (LATENCY, GRAPHS)
    return ()


def _choose_highlighted_member(selection: Selection) -> str:
    """The cursor is always on some member, so only one with a fault dims the lines of the others."""
    row = selection.row.row if isinstance(selection.row, ClusterNode) else None
    return row.member.label if row is not None and row.state is not MemberState.HEALTHY else ""
