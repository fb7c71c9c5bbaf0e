"""The dashboard screen: header, banner, panes, and the running procedure."""

from __future__ import annotations

from dataclasses import replace
from typing import ClassVar

from textual import events, on
from textual.app import ComposeResult
from textual.binding import ActiveBinding, Binding, BindingType
from textual.containers import Container
from textual.widget import Widget
from textual.widgets import Input

from etcdtui.model.cluster.backup_inventory import find_all_pending_uploads
from etcdtui.ui import keys
from etcdtui.ui.base import BaseScreen
from etcdtui.ui.dashboard.backups import BackupsPane
from etcdtui.ui.dashboard.findings import FindingsPane, render_worst_finding
from etcdtui.ui.dashboard.header import Banner, HeaderBar, list_findings_outside_banner
from etcdtui.ui.dashboard.latency import LatencyPane
from etcdtui.ui.dashboard.layout import (
    FINDINGS,
    GRAPHS,
    MEMBERS,
    PaneLayout,
    arrange_panes,
    calculate_latency_width,
    calculate_members_width,
)
from etcdtui.ui.dashboard.members import MembersPane
from etcdtui.ui.graphs.pane import GraphsPane
from etcdtui.ui.messages import ViewChanged
from etcdtui.ui.rendering.styled_text import Line, wrap_line
from etcdtui.ui.rendering.symbols import describe_query_host
from etcdtui.ui.screen_state import ScreenState
from etcdtui.ui.widgets.bar import Bar, LineBuilder
from etcdtui.ui.widgets.clipboard import copy_text
from etcdtui.ui.widgets.footer import KeyFooter
from etcdtui.ui.widgets.table import SortableTable


class DashboardScreen(BaseScreen):
    """Shows the state of the cluster in panes, which the number keys select."""

    BINDINGS: ClassVar[list[BindingType]] = list(keys.DASHBOARD)
    AUTO_FOCUS = "#members"
    HORIZONTAL_BREAKPOINTS = [(0, "-narrow"), (110, "-normal"), (150, "-wide")]  # noqa: RUF012
    VERTICAL_BREAKPOINTS = [(0, "-short"), (36, "-tall")]  # noqa: RUF012

    def __init__(self, colour: str = "") -> None:
        super().__init__()
        self.header = HeaderBar(id="header", max_lines=4)
        self.banner = Banner(id="banner", max_lines=9)
        self.members = MembersPane()
        self.latency = LatencyPane()
        self.backups = BackupsPane()
        self.findings = FindingsPane()
        self.run_bar = Bar(id="running", max_lines=1)
        self.worst_finding_bar = Bar(id="worst", max_lines=2)
        self.filter_input = Input(
            id="filter", compact=True, placeholder="filter (Enter to keep, Esc to clear)"
        )
        self.graphs = GraphsPane()
        self.panes: dict[int, Widget] = dict(
            enumerate((self.members, self.latency, self.backups, self.findings, self.graphs), 1)
        )
        self._pane_container = Container(*self.panes.values(), id="panes")
        self._selected_pane = FINDINGS
        self._maximised_pane = 0  # 0 if no pane is maximised
        self._pane_layout: PaneLayout | None = None
        self._state: ScreenState | None = None
        self._upload_pending = False  # a store lacks a verified backup
        self._filtered_table: SortableTable[object] | None = None
        if colour:
            self.add_class(f"-cluster-{colour}")

    def compose(self) -> ComposeResult:
        yield self.header
        yield self.banner
        yield self._pane_container
        yield self.run_bar
        yield self.worst_finding_bar
        yield self.filter_input
        yield KeyFooter()

    def on_mount(self) -> None:
        self.filter_input.display = False
        for bar in (self.banner, self.run_bar, self.worst_finding_bar):
            bar.set_line(())

    def show_state(self, state: ScreenState) -> None:
        self._state = state
        with self.app.batch_update():
            self.header.show_header(state)
            self.banner.show_banner(state)
            self.members.show_members(state.view, state.health, state.marks)
            self.backups.show_view(state.view)
            self.findings.show_findings(list_findings_outside_banner(state))
            self.worst_finding_bar.set_builder(self._render_worst_finding)
            self.latency.show_latencies(state.view, state.health)
            self._rearrange_panes()
            self.graphs.show_graphs(state)
            self._update_subtitles()
        upload_pending = bool(find_all_pending_uploads(state.view))
        if upload_pending != self._upload_pending:
            self._upload_pending = upload_pending
            self.refresh_bindings()

    def show_run_progress(self, build: LineBuilder) -> None:
        """Show the progress of the running procedure. The bar is hidden if there is none."""
        previous_height = len(self.run_bar.lines)
        self.run_bar.set_builder(build)
        if len(self.run_bar.lines) != previous_height:
            self._rearrange_panes()

    def on_screen_resume(self) -> None:
        """Update the panes, because the view may have changed while another screen was on top."""
        self.post_message(ViewChanged())

    def on_descendant_focus(self) -> None:
        """Remember the focused pane, so that it stays visible if the terminal shrinks."""
        number = self._get_focused_pane_number()
        # members are always shown, and graphs only if all panes fit
        if number not in (MEMBERS, GRAPHS):
            self._selected_pane = number

    def on_resize(self, event: events.Resize) -> None:
        self.call_after_refresh(self._rearrange_panes)

    @property
    def active_bindings(self) -> dict[str, ActiveBinding]:
        """The active bindings. The upload key always works, but is shown only when a store lacks a backup."""
        bindings = super().active_bindings
        if not self._upload_pending:
            for key, active in bindings.items():
                if active.binding.action == "app.upload":
                    bindings[key] = active._replace(binding=replace(active.binding, show=False))
        return bindings

    def list_explained_bindings(self) -> list[Binding]:
        return [*keys.DASHBOARD, *(keys.MEMBERS if self.members.has_focus else ())]

    def action_pane(self, number: int) -> None:
        """Focus a pane. The graphs open at full size, and the next number key restores the other panes."""
        stays_maximised = self._maximised_pane not in (0, GRAPHS)  # the user had maximised a pane
        self._maximised_pane = number if number == GRAPHS or stays_maximised else 0
        if number not in (MEMBERS, GRAPHS):
            self._selected_pane = number
        self._focus_pane(number)

    def action_toggle_maximised(self) -> None:
        number = self._maximised_pane or self._get_focused_pane_number()
        self._maximised_pane = 0 if self._maximised_pane else number
        self._focus_pane(number)

    def _focus_pane(self, number: int) -> None:
        self._rearrange_panes()
        visible_panes = self._pane_layout.visible_panes if self._pane_layout else (number,)
        self.set_focus(self.panes[number if number in visible_panes else visible_panes[0]])

    def action_filter(self) -> None:
        pane = self.panes[self._get_focused_pane_number()]
        if not isinstance(pane, SortableTable):
            self.notify("Only members and backups can be filtered.", markup=False)
            return
        self._filtered_table = pane
        self.filter_input.value = pane.filter
        self.filter_input.display = True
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
            self._update_subtitles()

    def action_copy(self) -> None:
        pane = self.panes[self._get_focused_pane_number()]
        text = pane.text if isinstance(pane, LatencyPane | GraphsPane) else ""
        if isinstance(pane, SortableTable | FindingsPane):
            text = pane.get_selected_text()
        copy_text(self, text)

    @on(Input.Changed, "#filter")
    def _apply_filter(self, event: Input.Changed) -> None:
        if self._filtered_table is not None and self.filter_input.display:
            self._filtered_table.set_filter(event.value)
            self._update_subtitles()

    @on(Input.Submitted, "#filter")
    def _keep_filter(self, event: Input.Submitted) -> None:
        event.stop()
        self._close_filter(keep=True)

    def _close_filter(self, *, keep: bool) -> None:
        pane, self._filtered_table = self._filtered_table, None
        self.filter_input.display = False
        if pane is not None:
            if not keep:
                pane.set_filter("")
            self.set_focus(pane)
        self._update_subtitles()

    def _get_focused_pane_number(self) -> int:
        for number, pane in self.panes.items():
            if pane.has_focus or pane is self._filtered_table:
                return number
        return MEMBERS

    def _render_worst_finding(self, width: int) -> list[Line]:
        """Render the most severe finding on one line if the findings pane is hidden."""
        state, layout = self._state, self._pane_layout
        if state is None or layout is None or FINDINGS in layout.visible_panes:
            return []
        line = render_worst_finding(list_findings_outside_banner(state))
        return wrap_line(line, width, 2) if line else []

    def _update_subtitles(self) -> None:
        """Show the filter, the query host and the number of backups in the borders of the two tables."""
        for pane in (self.members, self.backups):
            visible_count, total_count = pane.row_counts
            parts = [f"/{pane.filter}  {visible_count} of {total_count}"] if pane.filter else []
            if pane is self.members and self._state is not None:
                parts.append(describe_query_host(self._state.view))
            if pane is self.backups and total_count and not pane.filter:
                parts.append(str(total_count))
            subtitle = "  ".join(part for part in parts if part)
            subtitle = subtitle.replace("[", r"\[")  # Textual would read a bracket as markup
            if pane.border_subtitle != subtitle:
                pane.border_subtitle = subtitle

    def _rearrange_panes(self) -> None:
        """Choose the layout for the current size and content, and apply it if it has changed."""
        screen_size = self.size
        # The content widths exclude the borders, and the scrollbar or padding.
        members_width = calculate_members_width(screen_size.width) - 3
        latency_width = calculate_latency_width(screen_size.width) - 4  # the findings are just as wide
        member_lines = self.members.count_lines(members_width) if self._state else 3
        bars = [self.header, self.banner, self.run_bar, self.worst_finding_bar]
        reserved_lines = 1 + sum(len(bar.lines) for bar in bars)  # the footer and the bars
        layout = arrange_panes(
            screen_size.width,
            screen_size.height - reserved_lines,
            member_lines=member_lines,
            latency_lines=self.latency.count_lines(latency_width),
            selected=self._selected_pane,
            maximised=self._maximised_pane,
            member_count=len(self._state.health.members) if self._state else 0,
            urgent_lines=self.findings.count_urgent_lines(latency_width),
        )
        if layout == self._pane_layout:
            return
        self._pane_layout = layout
        self._pane_container.set_class(layout.is_grid, "-square")
        for number, pane in self.panes.items():
            pane.display = number in layout.visible_panes
            fixed_height = None if layout.is_grid else layout.get_height(number)
            pane.styles.height = "1fr" if fixed_height is None else fixed_height
        if layout.is_grid:
            self._pane_container.styles.grid_rows = (
                f"{layout.get_height(MEMBERS)} 1fr {layout.get_height(GRAPHS) or 0}"
            )
        self.worst_finding_bar.set_builder(self._render_worst_finding)
        if self.focused is None or not self.focused.display:
            self.set_focus(self.panes[layout.visible_panes[0]])
