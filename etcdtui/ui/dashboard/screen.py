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

from etcdtui.model.cluster.backup_inventory import owed_anywhere
from etcdtui.ui import bindings as keys
from etcdtui.ui.base import BaseScreen
from etcdtui.ui.dashboard.backups import BackupsPane
from etcdtui.ui.dashboard.findings import FindingsPane, one_line
from etcdtui.ui.dashboard.header import Banner, HeaderBar, beside_the_banner
from etcdtui.ui.dashboard.latency import LatencyPane
from etcdtui.ui.dashboard.layout import (
    FINDINGS,
    GRAPHS,
    MEMBERS,
    Arrangement,
    arrange,
    members_width,
    pane_width,
)
from etcdtui.ui.dashboard.members import MembersPane
from etcdtui.ui.graphs.pane import GraphsPane
from etcdtui.ui.messages import ViewChanged
from etcdtui.ui.rendering.styled_text import Line, wrap
from etcdtui.ui.rendering.symbols import asked_through
from etcdtui.ui.screen_state import ScreenState
from etcdtui.ui.widgets.bar import Bar, Builder
from etcdtui.ui.widgets.clipboard import copy_text
from etcdtui.ui.widgets.footer import KeyLine
from etcdtui.ui.widgets.table import Table


class DashboardScreen(BaseScreen):
    """Shows the state of the cluster in panes, which the number keys select."""

    BINDINGS: ClassVar[list[BindingType]] = list(keys.DASHBOARD)
    AUTO_FOCUS = "#members"
    HORIZONTAL_BREAKPOINTS = [(0, "-narrow"), (110, "-normal"), (150, "-wide")]  # noqa: RUF012
    VERTICAL_BREAKPOINTS = [(0, "-short"), (36, "-tall")]  # noqa: RUF012

    def __init__(self, colour: str = "") -> None:
        super().__init__()
        self.header, self.banner = HeaderBar(id="header", most=4), Banner(id="banner", most=9)
        self.members, self.latency = MembersPane(), LatencyPane()
        self.backups, self.findings = BackupsPane(), FindingsPane()
        self.running, self.worst = Bar(id="running", most=1), Bar(id="worst", most=2)
        self.filter_input = Input(
            id="filter", compact=True, placeholder="filter (Enter to keep, Esc to clear)"
        )
        self.graphs = GraphsPane()
        self.panes: dict[int, Widget] = dict(
            enumerate((self.members, self.latency, self.backups, self.findings, self.graphs), 1)
        )
        self._box = Container(*self.panes.values(), id="panes")
        self._selected, self._grown = FINDINGS, 0
        self._arrangement: Arrangement | None = None
        self._state: ScreenState | None = None
        self._owed = False  # a store lacks a verified backup
        self._filtered: Table[object] | None = None
        if colour:
            self.add_class(f"-cluster-{colour}")

    def compose(self) -> ComposeResult:
        yield self.header
        yield self.banner
        yield self._box
        yield self.running
        yield self.worst
        yield self.filter_input
        yield KeyLine()

    def on_mount(self) -> None:
        self.filter_input.display = False
        for bar in (self.banner, self.running, self.worst):
            bar.set_line(())

    def show_state(self, state: ScreenState) -> None:
        self._state = state
        with self.app.batch_update():
            self.header.show(state)
            self.banner.show(state)
            self.members.show(state.view, state.health, state.marks)
            self.backups.show(state.view)
            self.findings.show(beside_the_banner(state))
            self.worst.set_builder(self._worst)
            self.latency.show(state.view, state.health)
            self._rearrange()
            self.graphs.show(state)
            self._subtitles()
        if self._owed != bool(owed_anywhere(state.view)):
            self._owed = not self._owed
            self.refresh_bindings()

    def show_running(self, build: Builder) -> None:
        """Show the progress of the running procedure. The bar is hidden if there is none."""
        before = len(self.running.lines)
        self.running.set_builder(build)
        if len(self.running.lines) != before:
            self._rearrange()

    def on_screen_resume(self) -> None:
        """Update the panes, because the view may have changed while another screen was on top."""
        self.post_message(ViewChanged())

    def on_descendant_focus(self) -> None:
        """Remember the focused pane, so that it stays visible if the terminal shrinks."""
        number = self._focused_pane()
        # members are always shown, and graphs only if all panes fit
        if number not in (MEMBERS, GRAPHS):
            self._selected = number

    def on_resize(self, event: events.Resize) -> None:
        self.call_after_refresh(self._rearrange)

    @property
    def active_bindings(self) -> dict[str, ActiveBinding]:
        """The active bindings. The upload key always works, but is shown only when a store lacks a backup."""
        found = super().active_bindings
        if not self._owed:
            for key, active in found.items():
                if active.binding.action == "app.upload":
                    found[key] = active._replace(binding=replace(active.binding, show=False))
        return found

    def list_explained(self) -> list[Binding]:
        return [*keys.DASHBOARD, *(keys.MEMBERS if self.members.has_focus else ())]

    def action_pane(self, number: int) -> None:
        """Focus a pane. The graphs open at full size, and the next number key restores the other panes."""
        self._grown = number if number == GRAPHS or self._grown not in (0, GRAPHS) else 0
        if number not in (MEMBERS, GRAPHS):
            self._selected = number
        self._go_to(number)

    def action_grow(self) -> None:
        number = self._grown or self._focused_pane()
        self._grown = 0 if self._grown else number
        self._go_to(number)

    def _go_to(self, number: int) -> None:
        self._rearrange()
        shown = self._arrangement.shown if self._arrangement else (number,)
        self.set_focus(self.panes[number if number in shown else shown[0]])

    def action_filter(self) -> None:
        pane = self.panes[self._focused_pane()]
        if not isinstance(pane, Table):
            self.notify("Only members and backups can be filtered.", markup=False)
            return
        self._filtered = pane
        self.filter_input.value = pane.filter
        self.filter_input.display = True
        self.set_focus(self.filter_input)

    def action_back(self) -> None:
        if self.filter_input.display:
            self._end_filter(keep=False)
            return
        pane = self.panes[self._focused_pane()]
        if self._grown:
            self.action_grow()
        elif isinstance(pane, Table) and pane.filter:
            pane.set_filter("")
            self._subtitles()

    def action_copy(self) -> None:
        pane = self.panes[self._focused_pane()]
        text = pane.text if isinstance(pane, LatencyPane | GraphsPane) else ""
        if isinstance(pane, Table | FindingsPane):
            text = pane.current_text()
        copy_text(self, text)

    @on(Input.Changed, "#filter")
    def _typed(self, event: Input.Changed) -> None:
        if self._filtered is not None and self.filter_input.display:
            self._filtered.set_filter(event.value)
            self._subtitles()

    @on(Input.Submitted, "#filter")
    def _kept(self, event: Input.Submitted) -> None:
        event.stop()
        self._end_filter(keep=True)

    def _end_filter(self, *, keep: bool) -> None:
        pane, self._filtered = self._filtered, None
        self.filter_input.display = False
        if pane is not None:
            if not keep:
                pane.set_filter("")
            self.set_focus(pane)
        self._subtitles()

    def _focused_pane(self) -> int:
        for number, pane in self.panes.items():
            if pane.has_focus or pane is self._filtered:
                return number
        return 1

    def _worst(self, width: int) -> list[Line]:
        """Render the most severe finding on one line if the findings pane is hidden."""
        state, arrangement = self._state, self._arrangement
        if state is None or arrangement is None or FINDINGS in arrangement.shown:
            return []
        line = one_line(beside_the_banner(state))
        return wrap(line, width, 2) if line else []

    def _subtitles(self) -> None:
        for pane in (self.members, self.backups):
            shown, all_of_them = pane.count
            words = [f"/{pane.filter}  {shown} of {all_of_them}"] if pane.filter else []
            if pane is self.members and self._state is not None:
                words.append(asked_through(self._state.view))
            if pane is self.backups and all_of_them and not pane.filter:
                words.append(str(all_of_them))
            title = "  ".join(word for word in words if word)
            if pane.border_subtitle != title.replace("[", r"\["):
                pane.border_subtitle = title.replace("[", r"\[")

    def _rearrange(self) -> None:
        space = self.size
        rows = self.members.lines(members_width(space.width) - 3) if self._state else 3
        bars = [self.header, self.banner, self.running, self.worst]
        used = 1 + sum(len(bar.lines) for bar in bars)
        new = arrange(
            space.width,
            space.height - used,
            members=rows,
            latency=self.latency.wanted(pane_width(space.width) - 4),
            selected=self._selected,
            grown=self._grown,
            count=len(self._state.health.members) if self._state else 0,
            urgent=self.findings.urgent_lines(pane_width(space.width) - 4),
        )
        if new == self._arrangement:
            return
        self._arrangement = new
        self._box.set_class(new.square, "-square")
        for number, pane in self.panes.items():
            pane.display = number in new.shown
            pane.styles.height = "1fr" if new.square or new.height(number) is None else new.height(number)
        if new.square:
            self._box.styles.grid_rows = f"{new.height(MEMBERS)} 1fr {new.height(GRAPHS) or 0}"
        self.worst.set_builder(self._worst)
        if self.focused is None or not self.focused.display:
            self.set_focus(self.panes[new.shown[0]])
