"""The application: shows the state of the cluster, opens screens and dispatches messages."""

from __future__ import annotations

import gc
import os
import sys
import time
from collections.abc import Callable
from dataclasses import replace
from typing import Any, ClassVar

from textual import events, on
from textual.await_complete import AwaitComplete
from textual.driver import Driver
from textual.screen import ModalScreen, Screen
from textual.widgets import Input

from etcdtui.errors import EtcdTuiError
from etcdtui.model.cluster.health import ClusterHealth, judge
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.finding import Finding
from etcdtui.text import clean_lines
from etcdtui.ui.actions import CommandProvider, VerbActions
from etcdtui.ui.background import CallEnded, close_within
from etcdtui.ui.base import BaseScreen
from etcdtui.ui.dashboard.header import first_look
from etcdtui.ui.dashboard.screen import DashboardScreen
from etcdtui.ui.dialogs.host_key_prompt import HostKeys, key_of, offered
from etcdtui.ui.documents.document import DocumentScreen
from etcdtui.ui.members.marks import Marks
from etcdtui.ui.messages import (
    Chosen,
    FindingChosen,
    LatencyChosen,
    MemberChosen,
    ProcedureMoved,
    SpanChosen,
    TroubleChosen,
    ViewChanged,
)
from etcdtui.ui.ports import ClusterPort, ContextsPort, FindFindings, ProcedurePort
from etcdtui.ui.procedure.controller import Control
from etcdtui.ui.procedure.guard_debt import GuardReminders
from etcdtui.ui.rendering import styled_text as looks
from etcdtui.ui.rendering.ascii import driver_for_terminal
from etcdtui.ui.screen_state import ScreenState, ShowsState
from etcdtui.ui.theme import CALM
from etcdtui.ui.widgets.key_debounce import DebouncedDialog
from etcdtui.ui.widgets.type_ahead import TypedAhead

GATHER = 0.08  # members respond one after another, so wait for further changes
SHORTEST = 0.25  # minimum seconds between two updates of the screen
CLOSING = 0.8  # seconds to wait for connections to close on exit
LOADED = 8.0  # by then, all required modules are loaded
TURN = 0.0005  # the longest that a busy thread may delay a key press, in seconds


def _findings(view: ClusterView, health: ClusterHealth) -> tuple[Finding, ...]:
    from etcdtui.model.findings.all_rules import find  # not needed for the first frame

    return find(view, health)


class EtcdTui(VerbActions):
    """The application for one etcd cluster."""

    # The first screen is not pushed, so its style sheet has to be loaded here.
    CSS_PATH: ClassVar[Any] = ["styles/app.tcss", "styles/dashboard.tcss"]
    TITLE = "etcdtui"
    COMMANDS: ClassVar[set[Any]] = {CommandProvider}

    def __init__(
        self,
        cluster: ClusterPort,
        procedures: ProcedurePort[Any],
        findings: FindFindings = _findings,
        *,
        contexts: ContextsPort | None = None,
        clock: Callable[[], float] = time.monotonic,
        tick: float = 1.0,
        driver_class: type[Driver] | None = None,
    ) -> None:
        colour = "NO_COLOR" not in os.environ
        # Textual renders NO_COLOR as shades of grey unless it uses the terminal's own colours.
        super().__init__(
            driver_class=driver_class or driver_for_terminal(), ansi_color=None if colour else True
        )
        self.cluster, self.procedures, self.findings, self.clock = cluster, procedures, findings, clock
        self.contexts = contexts
        self.register_theme(CALM)
        if not os.environ.get("TEXTUAL_THEME"):
            self.theme = CALM.name
        self.stylesheet.set_variables(self.get_css_variables())
        self.palette = self._palette()
        self.dashboard = DashboardScreen(cluster.colour)
        self.control = Control(self, self.dashboard)
        self.host_keys = HostKeys(self)
        self.marks = Marks()
        self.debts = GuardReminders(self, self.control)
        self._every = tick
        self._painted = -1.0
        self._due = False
        self._news = False
        self._held_since: float | None = None
        self._typed_ahead = TypedAhead()

    def get_default_screen(self) -> Screen[None]:
        return self.dashboard

    def on_mount(self) -> None:
        self.theme_changed_signal.subscribe(self, lambda _: self._repaint_all())
        self.call_after_refresh(self._begin)

    def _begin(self) -> None:
        """Start the monitors and timers. This waits for the first frame, because imports and connections are
        slow.
        """
        self.cluster.start(self._changed)
        self.update_state()
        self.set_interval(self._every, self._tick)
        self.set_timer(LOADED, _set_aside)
        sys.setswitchinterval(TURN)
        self.control.ask_about_interrupted()

    def on_unmount(self) -> None:
        def close() -> None:
            self.procedures.close()  # first, so that the engine can record that it stopped following
            self.cluster.close()

        close_within(close, CLOSING)

    # screen state

    def _changed(self) -> None:
        """Post a ViewChanged message, from any thread.

        Only one message is pending at a time, because waking the event loop is expensive.
        """
        if not self._news:
            self._news = True
            self.post_message(ViewChanged())

    @on(ViewChanged)
    def _view_changed(self) -> None:
        """Schedule a screen update soon, but no more often than a reader can follow."""
        self._news = False
        if not self._due:
            self._due = True
            self.set_timer(max(GATHER, self._painted + SHORTEST - self.clock()), self.update_state)

    def _tick(self) -> None:
        """Update the screen so that ages keep counting, unless a change has just updated it."""
        if self.clock() - self._painted > 0.9 * self._every:
            self.update_state()

    def update_state(self) -> None:
        self._due, self._painted = False, self.clock()
        if not self.screen_stack:
            return  # the app is closing
        fresh = self.look()
        if not fresh.first_look:
            self.extend_timeline(fresh.view.now, fresh.findings)
        if self._held_since is None or self.state is None:
            self.state = fresh
        else:
            self.state = replace(self.state, held=self.clock() - self._held_since)
        view, held = self.state.view, self.state.held or 0.0
        self.state = replace(self.state, marks=self.marks.judged(view, view.now + held))
        self.examine_marked()
        self._show()
        self.host_keys.ask()
        self.control.ask_about_the_next()
        self.debts.ask()

    def look(self) -> ScreenState:
        view = self.cluster.view()
        view = replace(view, history=view.history.add_events(self.control.started))
        health = judge(view)
        for name in self.marks.let_go(view):
            if self.control.running:
                continue  # the procedure reports it itself, and may be asking a question
            self.notify(f"{name} is no longer a member and has been unmarked.", timeout=8, markup=False)
        if first_look(view, health):
            return ScreenState(view, health, read_only=self.cluster.read_only, first_look=True)
        found = [one for one in self.findings(view, health) if not self.control.shows(one)]
        findings = offered(found, self.cluster.unknown_host_keys())
        return ScreenState(view, health, findings, None, self.cluster.read_only)

    def action_pause(self) -> None:
        """Pause or resume the screen."""
        self._held_since = self.clock() if self._held_since is None else None
        self.update_state()

    def _show(self) -> None:
        """Update the top screen, and those visible behind a dialog."""
        self.dashboard.show_running(self.control.lines)
        for screen in reversed(self.screen_stack):
            if isinstance(screen, ShowsState) and self.state is not None:
                screen.show_state(self.state)
            if not isinstance(screen, ModalScreen):
                return

    def pop_screen(self) -> AwaitComplete:
        """Close the top screen and update the one below it, which got no updates while it was hidden."""
        closing = super().pop_screen()
        self._show()
        return closing

    def _palette(self) -> looks.Palette:
        return looks.palette(self.theme_variables, badge=self.cluster.colour, colour=not self.no_color)

    def _repaint_all(self) -> None:
        self.get_css_variables()
        self.palette = self._palette()
        for screen in self.screen_stack:
            screen.refresh()
            for widget in screen.walk_children():
                widget.refresh()

    async def on_event(self, event: events.Event) -> None:
        """Drop input that reaches a newly opened dialog, because it was meant for the previous screen."""
        if isinstance(event, events.Key | events.Paste) and not event.is_forwarded:
            if self.screen_stack and isinstance(self.screen, DebouncedDialog) and self.screen.deaf():
                return
            if isinstance(event, events.Key):
                self._typed_ahead.came(event, self.focused)
            else:  # fields have one line, and control characters would reach the terminal
                event.text = next((line for line in clean_lines(event.text) if line.strip()), "")
        await super().on_event(event)

    def on_key(self, event: events.Key) -> None:
        field = self.focused if isinstance(self.focused, Input) else getattr(self.screen, "field", None)
        if self._typed_ahead.sent_on(event, field):
            event.prevent_default()  # Textual's own handler would search for a binding
        elif isinstance(self.screen, BaseScreen):
            self.screen.explain_key(event)

    # messages of panes and screens

    @on(TroubleChosen)
    def _trouble_chosen(self, event: TroubleChosen) -> None:
        self.tell(EtcdTuiError(event.problem.message, event.problem.hint))

    @on(SpanChosen)
    def _span_chosen(self, event: SpanChosen) -> None:
        self.cluster.look_back(event.seconds)

    @on(MemberChosen)
    @on(FindingChosen)
    @on(LatencyChosen)
    def _chosen(self, event: Chosen) -> None:
        from etcdtui.ui.members.details import describer
        from etcdtui.ui.members.screen import MemberScreen

        if self.state is None or isinstance(self.screen, DocumentScreen):
            return
        finding, member_id = None, None
        if isinstance(event, FindingChosen):
            finding = next((f for f in self.state.findings if f.key == event.key), None)
            member_id = finding.member_id if finding else None
        elif isinstance(event, MemberChosen):
            member_id = event.member_id
        key = key_of(finding, self.cluster.unknown_host_keys()) if finding else None
        if key is not None:
            self.host_keys.about(key)
        elif member_id is not None:
            self.push_screen(MemberScreen(member_id, self.state))
        elif not isinstance(event, MemberChosen):
            self.push_screen(DocumentScreen(describer(event)))

    @on(ProcedureMoved)
    def _procedure_moved(self) -> None:
        if self.screen_stack and self.control.drain():
            self.debts.look_again()

    @on(CallEnded)
    def _call_ended(self, event: CallEnded) -> None:
        if self.screen_stack:
            event.then()


def _set_aside() -> None:
    """Exclude long-lived objects from garbage collection, whose repeated scans would delay keys."""
    gc.unfreeze()  # release the objects of a previously opened cluster
    gc.collect()
    gc.freeze()
