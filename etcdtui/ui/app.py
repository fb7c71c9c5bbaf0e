"""The application: shows the state of the cluster, opens screens and dispatches messages."""

import gc
import sys
import time
from collections.abc import Callable
from dataclasses import replace
from functools import partial
from typing import Any, ClassVar

from textual import on
from textual.await_complete import AwaitComplete
from textual.driver import Driver
from textual.screen import ModalScreen, Screen
from textual.timer import Timer

from etcdtui.errors import EtcdTuiError
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.findings.finding import NO_HOSTS_FINDING_KEY
from etcdtui.monitoring.readiness import are_members_queried, is_view_complete
from etcdtui.ui.actions import AppActions, CommandProvider
from etcdtui.ui.background import CallFinished, close_with_timeout
from etcdtui.ui.base import BaseScreen
from etcdtui.ui.dashboard.events_pane import EventsPane
from etcdtui.ui.dashboard.header import is_connecting
from etcdtui.ui.dashboard.screen import DashboardScreen
from etcdtui.ui.dialogs.host_key_prompt import HostKeyPrompts, add_host_key_steps, find_host_key
from etcdtui.ui.members.marks import MarkedMembers
from etcdtui.ui.members.node_ref import (
    get_step_target,
)
from etcdtui.ui.messages import (
    DetailsRequest,
    FindingChosen,
    LatencyChosen,
    MemberChosen,
    NodeRequested,
    ProblemChosen,
    ProcedureUpdated,
    SpanChosen,
    ViewChanged,
)
from etcdtui.ui.ports import ClusterPort, ContextsPort, FindingsCollector, ProcedurePort
from etcdtui.ui.procedure.controller import ProcedureController
from etcdtui.ui.procedure.guard_prompt import QuorumGuardPrompts
from etcdtui.ui.screen_state import ScreenState, ShowsState
from etcdtui.ui.terminal_app import GIL_SWITCH_INTERVAL, TerminalApp

UPDATE_DELAY_SECONDS = 0.08  # members respond one after another, so wait for further changes
MIN_UPDATE_INTERVAL = 0.25  # minimum seconds between two updates of the screen
CONNECTING_UPDATE_INTERVAL = 0.5  # the same before the first verdict, which drawing would delay
# The check loads many modules, so this must be longer than it usually takes to log in and get a verdict.
MAX_JOURNAL_CHECK_DELAY_SECONDS = 3.0
TYPED_AHEAD_TIMEOUT = 0.3  # seconds for which keys that were typed during the start may delay monitoring
CLOSE_TIMEOUT = 0.8  # seconds to wait for connections to close on exit
GC_FREEZE_DELAY_SECONDS = 8.0  # by then, all required modules are loaded
GC_THRESHOLD_OBJECTS = 10_000  # the objects of a refresh are freed before a collection would scan them
GC_FULL_THRESHOLD = 1  # only a full collection frees a closed screen, and Python's 10 lets 20 MB pile up


class EtcdTui(AppActions, TerminalApp):
    """The application for one etcd cluster."""

    # The first screen is not pushed, so its style sheet has to be loaded here.
    CSS_PATH: ClassVar[Any] = ["styles/app.tcss", "styles/dashboard.tcss"]
    TITLE = "etcdtui"
    COMMANDS: ClassVar[set[Any]] = {CommandProvider}

    def __init__(
        self,
        cluster: ClusterPort,
        procedures: ProcedurePort[Any],
        findings: FindingsCollector = lambda assessment: assessment.findings,
        *,
        contexts: ContextsPort | None = None,
        clock: Callable[[], float] = time.monotonic,
        tick: float = 1.0,
        driver_class: type[Driver] | None = None,
    ) -> None:
        super().__init__(driver_class)
        self.cluster = cluster
        self.procedures = procedures
        self.collect_findings = findings
        self.clock = clock
        self.contexts = contexts
        self.palette = self.make_palette(cluster.colour)
        self.dashboard = DashboardScreen(cluster.colour)
        self.controller = ProcedureController(self)
        self.host_key_prompts = HostKeyPrompts(self)
        self.marks = MarkedMembers()
        self.guard_prompts = QuorumGuardPrompts(self, self.controller)
        self._tick_interval = tick
        self._last_update_at = -1.0
        self._update_timer: Timer | None = None  # after a change
        self._tick_timer: Timer | None = None  # without one, for ages and routine measurements
        self._change_posted = False
        self._paused_since: float | None = None
        self._is_journal_checked = False
        self._awaits_first_verdict = False  # set while the header says CONNECTING

    def get_default_screen(self) -> Screen[None]:
        return self.dashboard

    def on_mount(self) -> None:
        self.theme_changed_signal.subscribe(self, lambda _: self._repaint_all())
        self.call_after_refresh(self._input_queue.call_when_idle, self._start_monitoring, TYPED_AHEAD_TIMEOUT)

    def _start_monitoring(self) -> None:
        """Start the monitors and timers.

        This is called after the first frame and the first keys, which its imports would delay.
        """
        self.cluster.start(self._post_view_changed)
        self.update_state()
        self.set_timer(GC_FREEZE_DELAY_SECONDS, _freeze_long_lived_objects)
        sys.setswitchinterval(GIL_SWITCH_INTERVAL)
        self.set_timer(MAX_JOURNAL_CHECK_DELAY_SECONDS, self._check_journal_once)

    def _check_journal_once(self) -> None:
        """Look for interrupted runs. This loads many modules, so it waits for the first verdict."""
        if not self._is_journal_checked and self.screen_stack:
            self._is_journal_checked = True
            self.controller.check_interrupted_runs()

    def on_unmount(self) -> None:
        def close() -> None:
            self.procedures.close()  # first, so that the engine can record that it stopped following
            self.cluster.close()

        close_with_timeout(close, CLOSE_TIMEOUT)

    # screen state

    def _post_view_changed(self) -> None:
        """Post a ViewChanged message, from any thread.

        Only one message is pending at a time, because waking the event loop is expensive.
        """
        if not self._change_posted:
            self._change_posted = True
            self.post_message(ViewChanged())

    @on(ViewChanged)
    def _schedule_update(self) -> None:
        """Schedule a screen update soon, but no more often than a reader can follow."""
        self._change_posted = False
        min_interval = MIN_UPDATE_INTERVAL
        if self._awaits_first_verdict:
            view = self.cluster.view()
            if are_members_queried(view) or is_view_complete(view):
                self.update_state()  # there is nothing more to wait for
                return
            min_interval = CONNECTING_UPDATE_INTERVAL
        if self._update_timer is None:
            seconds_until_allowed = self._last_update_at + min_interval - self.clock()
            delay = max(UPDATE_DELAY_SECONDS, seconds_until_allowed)
            self._update_timer = self.set_timer(delay, self.update_state)

    def update_state(self) -> None:
        if self._tick_timer is not None:
            self._tick_timer.stop()
        if self.screen_stack:
            # It repeats, because Textual skips a timer that starts late, and the screen must not stand still.
            self._tick_timer = self.set_interval(self._tick_interval, self._show_current_state)
        self._show_current_state()

    def _show_current_state(self) -> None:
        if self._update_timer is not None:
            self._update_timer.stop()
            self._update_timer = None
        self._last_update_at = self.clock()
        if not self.screen_stack:
            return  # the app is closing
        current_state = self.read_current_state()
        self._awaits_first_verdict = current_state.is_connecting
        if not current_state.is_connecting:
            self.extend_timeline(current_state)
        if self._timeline is not None:
            past, runs = self.dashboard.past_reader.poll(self, current_state.view, self.controller.is_running)
            current_state = replace(current_state, finding_events=self._timeline.events, past=past, runs=runs)
        self.live_state = current_state
        if self._paused_since is None or self.state is None:
            self.state = current_state
        else:  # paused: keep the old state, and only count the time
            self.state = replace(self.state, paused_seconds=self.clock() - self._paused_since)
        view = self.state.view
        paused_seconds = self.state.paused_seconds or 0.0
        self.state = replace(self.state, marks=self.marks.judge_all(view, view.now + paused_seconds))
        self.diagnose_marked_members()
        self._update_visible_screens()
        self.host_key_prompts.prompt_if_due()
        self.controller.interrupted.offer_if_due()
        if self._is_journal_checked:  # an interrupted run is more urgent than the quorum guard
            self.guard_prompts.prompt_if_due()
        elif not self._awaits_first_verdict:
            self.call_after_refresh(self._check_journal_once)

    def read_current_state(self) -> ScreenState:
        view = self.cluster.view()
        if self.controller.start_events:  # without a copy, the watchers can share the assessment
            view = replace(view, history=view.history.add_events(self.controller.start_events))
        health = assess_cluster(view).health
        for notice in self.marks.drop_outdated_marks(view):
            if self.controller.is_running:
                continue  # the procedure reports it itself, and may be asking a question
            self.notify(notice, timeout=8, markup=False)
        if is_connecting(view, health):
            return ScreenState(view, health, read_only=self.cluster.read_only, is_connecting=True)
        visible_findings = [
            finding
            for finding in self.collect_findings(assess_cluster(view))
            if not self.controller.is_own_lock_finding(finding)
        ]
        findings = add_host_key_steps(visible_findings, self.cluster.unknown_host_keys())
        return ScreenState(view, health, findings, read_only=self.cluster.read_only)

    def action_pause(self) -> None:
        """Pause or resume the screen."""
        self._paused_since = self.clock() if self._paused_since is None else None
        self.update_state()

    def _update_visible_screens(self) -> None:
        """Update the top screen, and those visible behind a dialog."""
        for screen in reversed(self.screen_stack):
            if isinstance(screen, BaseScreen):
                screen.show_status()
            if isinstance(screen, ShowsState) and self.state is not None:
                screen.show_state(self.state)
            if not isinstance(screen, ModalScreen):
                return

    def pop_screen(self) -> AwaitComplete:
        """Close the top screen and update the one below it, which got no updates while it was hidden."""
        closing = super().pop_screen()
        self._update_visible_screens()
        return closing

    def _repaint_all(self) -> None:
        self.get_css_variables()  # as a side effect, updates theme_variables for the palette
        self.palette = self.make_palette(self.cluster.colour)
        for screen in self.screen_stack:
            screen.refresh()
            for widget in screen.walk_children():
                widget.refresh()

    # messages of panes and screens

    @on(ProblemChosen)
    def _show_location_problem(self, event: ProblemChosen) -> None:
        self.show_error(EtcdTuiError(event.problem.message, event.problem.hint))

    @on(SpanChosen)
    def _set_history_span(self, event: SpanChosen) -> None:
        self.cluster.set_history_span(event.seconds)

    @on(EventsPane.MomentChosen)
    def _open_log_at_moment(self, event: EventsPane.MomentChosen) -> None:
        from etcdtui.ui.logs.cluster_screen import ClusterLogScreen

        if self.screen is self.dashboard:
            self.push_screen(ClusterLogScreen(self, moment=event.at))

    @on(NodeRequested)
    def _ask_for_node(self) -> None:
        if self.screen is self.dashboard:
            self.action_connect_to_node()

    @on(LatencyChosen)
    def _open_member_latencies(self) -> None:
        self.action_details()

    @on(MemberChosen)
    @on(FindingChosen)
    def _open_details(self, event: DetailsRequest) -> None:
        """Open the page for the chosen member or finding, or the prompt for a host key."""
        from etcdtui.ui.documents.document import DocumentScreen
        from etcdtui.ui.members.details import make_finding_document
        from etcdtui.ui.members.node_page import NodeScreen

        if self.state is None or isinstance(self.screen, DocumentScreen):
            return
        if isinstance(event, MemberChosen):
            self.open_node_page(event.target)
            return
        if event.key == NO_HOSTS_FINDING_KEY:
            self._ask_for_node()
            return
        finding = next((candidate for candidate in self.state.findings if candidate.key == event.key), None)
        host_key = find_host_key(finding, self.cluster.unknown_host_keys()) if finding else None
        step_node = self.state.find_node(get_step_target(finding.step)) if finding and finding.step else None
        build_document = partial(make_finding_document, key=event.key)
        if host_key is not None:
            self.host_key_prompts.prompt_for_keys([host_key])
        elif finding is not None and finding.member_id is not None:
            self.open_node_page(finding.member_id)
        elif step_node is not None and step_node.row is None:
            self.push_screen(NodeScreen(step_node.name, build_document))
        else:
            self.push_screen(DocumentScreen(build_document))

    @on(ProcedureUpdated)
    def _apply_procedure_events(self) -> None:
        if self.screen_stack and self.controller.apply_queued_events():
            self._update_visible_screens()  # a question about the run closes
            self.guard_prompts.schedule_check()

    @on(CallFinished)
    def _run_background_callback(self, event: CallFinished) -> None:
        if self.screen_stack:
            event.callback()


def _freeze_long_lived_objects() -> None:
    """Exclude long-lived objects from garbage collection, whose repeated scans would delay keys."""
    gc.unfreeze()  # release the objects of a previously opened cluster
    gc.collect()
    gc.freeze()
    gc.set_threshold(GC_THRESHOLD_OBJECTS, gc.get_threshold()[1], GC_FULL_THRESHOLD)
    gc.enable()  # the command line suspends it for the start
