"""Controls the one active procedure: plans, shows, starts, answers and cancels it.

The procedure's screen can be closed and reopened at any time.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Sequence
from functools import partial
from typing import TYPE_CHECKING

from etcdtui.advice_text import Advice
from etcdtui.awaited import WaitTracker
from etcdtui.errors import EtcdTuiError, NeedsFetch, NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.measurements import history
from etcdtui.procedures.kinds import get_kind
from etcdtui.procedures.states import Ending, StepState, UserChoice
from etcdtui.ui import requests
from etcdtui.ui.background import run_in_background
from etcdtui.ui.base import BaseApp, BaseScreen
from etcdtui.ui.messages import ProcedureUpdated
from etcdtui.ui.ports import EngineHandle, InterruptedRun
from etcdtui.ui.procedure.interrupted import InterruptedRuns
from etcdtui.ui.rendering.styled_text import Line, Role
from etcdtui.ui.requests import make_fetch_request

if TYPE_CHECKING:
    from etcdtui.model.findings.finding import Finding
    from etcdtui.procedures.engine.events import Event, UserAnswer
    from etcdtui.procedures.engine.procedure import Procedure
    from etcdtui.procedures.planning import PlanRequest
    from etcdtui.procedures.run_outcome import RunEnd
    from etcdtui.ui.procedure.run_state import DisplayedRun
    from etcdtui.ui.procedure.screen import ProcedureScreen


LOCK_REREAD_SECONDS = 10.0  # for this long, the view may still have the lock of a finished run
QUIT_TITLE = "Quit?"
BELL_AFTER_SECONDS = 10.0  # since the last answer; by then the user may have looked away


class ProcedureController:
    """Controls the active run. The app owns it, because a run continues when its screen is closed."""

    def __init__(self, app: BaseApp) -> None:
        self.app, self.procedures = app, app.procedures
        self.run: DisplayedRun | None = None
        self._events: deque[tuple[DisplayedRun, Event]] = deque()  # filled from any thread
        self.start_events: deque[history.TimelineEvent] = deque(maxlen=history.MAX_EVENTS)  # for the graphs
        self._answered_at = 0.0
        self._planning = False
        self._plan_tracker = WaitTracker()
        self._started: list[Procedure] = []
        self._result_unseen = False  # the run finished while its screen was closed
        self._plan_after_pause: Callable[[], PlanRequest] | None = None
        self._after_fetch: tuple[Procedure, Callable[[], None]] | None = None
        self.interrupted = InterruptedRuns(app, self)

    @property
    def is_running(self) -> bool:
        return self.run is not None and self.run.is_running

    @property
    def is_busy(self) -> bool:
        """Whether a procedure is running, being planned or on screen."""
        return self.is_running or self._planning or self._find_procedure_screen() is not None

    @property
    def is_idle(self) -> bool:
        return not (self.is_busy or self.interrupted.is_pending)

    @property
    def has_run_to_view(self) -> bool:
        """Whether a run is in progress, or has finished without the user seeing its result."""
        return self.is_running or self._result_unseen

    def render_status_lines(self, width: int) -> list[Line]:
        """Render the status line of a run that is being planned, is running, or has finished unseen."""
        if self._planning:
            wait = self._plan_tracker.describe() or self.app.describe_planning_wait()
            return [(("● ", Role.ADVICE), (f"Planning: {wait}…", Role.STRONG))]
        if self.run is None or not (self.run.is_running or self._result_unseen):
            return []
        return self.run.render_status_lines(width)

    def was_started(self, procedure: Procedure) -> bool:
        return any(procedure is started for started in self._started)

    def is_own_lock_finding(self, finding: Finding) -> bool:
        """Return whether the finding is about the lock of our own run, which already has its own line."""
        run = self.run
        if run is None or finding.key != f"lock-{run.procedure.id}":
            return False
        if run.finished is None or run.finished.ending is not Ending.DONE:
            return run.is_running
        return self.app.clock() - (run.finished_at or 0.0) < LOCK_REREAD_SECONDS

    def reopen_screen(self) -> bool:
        """Show the run that the dashboard's status line refers to. Return False if there is none."""
        if not self.has_run_to_view:
            return False
        self.show_screen()
        return True

    def plan(
        self,
        make_request: Callable[[], PlanRequest],
        adjust_plan: Callable[[Procedure], Procedure] = lambda procedure: procedure,
        handle_error: Callable[[EtcdTuiError], bool] | None = None,
    ) -> None:
        """Plan a procedure and show it. If one is already running, show that instead.

        ``make_request`` and ``adjust_plan`` are called in another thread. ``handle_error`` returns True if
        it has shown why there is no plan.
        """
        if self.is_running:
            self.show_screen()
        elif not self._planning:
            self._planning = True
            self._update_screens()
            plan_again = partial(self.plan, make_request, adjust_plan, handle_error)
            plan_fully = partial(
                self.plan, lambda: requests.add_full_verification(make_request()), adjust_plan, handle_error
            )
            run_in_background(
                self.app,
                partial(self._plan_tracker.run, lambda: adjust_plan(self.procedures.plan(make_request()))),
                partial(self._show_new_plan, plan_fully=plan_fully),
                partial(self._handle_planning_error, plan_again=plan_again, handle_error=handle_error),
                name="plan",
            )

    def fetch_backup(self, stamp: str, then: Callable[[], None]) -> None:
        """Show the plan that fetches a backup, and call ``then`` if the user sees it through."""

        def remember_plan(procedure: Procedure) -> Procedure:
            self._after_fetch = procedure, then
            return procedure

        self.plan(partial(make_fetch_request, stamp), remember_plan)

    def plan_repair(self, make_request: Callable[[], PlanRequest]) -> None:
        """Work like ``plan``, but offer to pause a restore or a replacement that is waiting."""
        from etcdtui.ui.dialogs.question import AnswerOption, QuestionScreen

        run = self.run
        if run is None or not self._can_pause(run):
            self.plan(make_request)
            return

        def handle_choice(choice: str | None) -> None:
            if choice != "pause":
                return
            if run.handle is not None and self._can_pause(run):
                self._plan_after_pause = make_request
                run.handle.leave()
            else:
                self.plan(make_request)

        noun = run.procedure.noun
        question = QuestionScreen(
            f"“{run.procedure.title}” is waiting.",
            (f"A repair can run while the {noun} is paused. Continue it afterwards with :resume.",),
            (
                AnswerOption("stay", "esc", "Keep running"),
                AnswerOption("pause", "p", "Pause and plan the repair"),
            ),
            title=f"Pause the {noun}?",
            is_relevant=partial(self._can_pause, run),
        )
        self.app.push_screen(question, handle_choice)

    @staticmethod
    def _can_pause(run: DisplayedRun) -> bool:
        step = run.current_step
        if step is None or not (run.is_running and get_kind(run.procedure.kind).attended):
            return False
        return run.records[step.key].state is not StepState.RUNNING or not step.needs_condition

    def show_screen(self) -> None:
        from etcdtui.ui.procedure.screen import ProcedureScreen

        self._result_unseen = False
        if self.run is None:
            return
        screen = self._find_procedure_screen()
        if screen is not None:
            self.app.return_to_screen(screen)
            screen.switch_to_run(self.run)
        else:
            self.app.push_screen(ProcedureScreen(self.run))
        self._show_status()

    def close_screen(self) -> None:
        """Leave the run's page. A declined plan returns to the result that led to it."""
        if self.run is not None and not self.run.has_started and self.run.previous_result is not None:
            self.run = self.run.previous_result
            self.show_screen()
        elif screen := self._find_procedure_screen():
            self.app.return_to_screen(screen)
            self.app.pop_screen()

    def start(self, run: DisplayedRun) -> None:
        """Start the run, if it is the one that was shown, has not started, and is not being replaced."""
        if run is not self.run or run.has_started or self._planning:
            return
        run.start()
        if run.resumed:
            self.interrupted.drop_offers()
        self._started.append(run.procedure)
        self._answered_at = self.app.clock()
        now = self.app.cluster.view().now
        self.start_events.append(history.TimelineEvent(now, is_election=False, subject=run.procedure.title))

        def store_handle(handle: EngineHandle) -> None:
            run.handle = handle
            if run.cancelling:
                handle.cancel()
            self._pass_on_plan_confirmation()

        run_in_background(
            self.app,
            lambda: self.procedures.run(run.procedure, partial(self._queue_event, run)),
            store_handle,
            lambda error: self._handle_start_error(run, error),
            name="run",
        )
        self._update_screens()

    def answer(self, answer: UserAnswer) -> None:
        if self.run is not None and self.run.handle is not None:
            self.run.record_answer(answer)
            self._answered_at = self.app.clock()
            if answer.choice is not UserChoice.STOP:
                self.run.cancelling = False  # the procedure continues
            self.run.handle.answer(answer)
            self._update_screens()

    def cancel(self, run: DisplayedRun, step_key: str) -> None:
        """Cancel this step, which the user has confirmed."""
        if run is self.run and run.is_running:
            run.cancelling = True
            run.cancel_confirmed_for = step_key
            if run.handle is not None:
                run.handle.cancel()
            self._update_screens()

    def apply_queued_events(self) -> bool:
        """Apply the engine's queued events, and return True if they finished the run."""
        run = self.run
        was_finished = run is None or run.finished is not None
        earlier_question = run and run.open_question
        earlier_answer = run and run.reboot_answer
        while self._events:
            event_run, event = self._events.popleft()
            event_run.apply_event(event)
            self._auto_confirm_cancellation(event_run, event)
        self._pass_on_plan_confirmation()
        if run is not None and not was_finished:
            needs_user = run.finished is not None or run.open_question not in (None, earlier_question)
            needs_user = needs_user or run.reboot_answer is not earlier_answer
            if needs_user and self.app.clock() - self._answered_at >= BELL_AFTER_SECONDS:
                self.app.bell()
        # The dashboard shows the result only if the user has not seen it on the run's own screen.
        if run is not None and run.finished is not None and not was_finished:
            self.app.cluster.refresh()
            self._result_unseen = not self._find_procedure_screen()
            self._read_end(run)
            if run.finished.ending is not Ending.DONE:
                self._read_changes(run)
            elif self._after_fetch and self._after_fetch[0] is run.procedure and not self._result_unseen:
                self._after_fetch[1]()
            if make_request := self._plan_after_pause:
                self._plan_after_pause = None
                self.plan(make_request)
        self._update_screens()
        return not was_finished and run is not None and run.finished is not None

    def check_interrupted_runs(self, *, user_requested: bool = False) -> None:
        """Look for interrupted runs in the background and prompt about them, at startup or on request."""
        if self.is_running:
            self.show_screen()
        else:
            self.interrupted.check(user_requested=user_requested)

    def abandon(self, run: InterruptedRun) -> None:
        self.interrupted.ask_to_abandon(run)

    def undo(self, run_id: str) -> None:
        self.interrupted.undo(run_id)

    def confirm_quit(self, quit_app: Callable[[], None]) -> None:
        from etcdtui.ui.dialogs.question import AnswerOption, QuestionScreen

        screen = self.app.screen
        if self.run is None or (isinstance(screen, QuestionScreen) and screen.heading == QUIT_TITLE):
            return
        self.run.withdraw_plan_confirmation()
        self.app.push_screen(
            QuestionScreen(
                f"{self.run.procedure.title} is still running.",
                ("Commands on the hosts keep running. You can resume the next time you start etcdtui.",),
                (
                    AnswerOption("stay", "esc", "Stay"),
                    # Not q, which people repeat to go back.
                    AnswerOption("leave", "Q", "Quit anyway", dangerous=True),
                ),
                title=QUIT_TITLE,
                is_relevant=lambda: self.is_running,
            ),
            lambda choice: quit_app() if choice == "leave" else None,
        )

    def _read_end(self, run: DisplayedRun) -> None:
        def store_end(end: RunEnd | None) -> None:
            run.end = end
            self._update_screens()

        read = partial(self.procedures.read_run_end, run.procedure.id)
        run_in_background(self.app, read, store_end, lambda _: None, name="end")

    def _read_changes(self, run: DisplayedRun) -> None:
        """Read from the journal which changes an unfinished restore has left behind."""
        if run.remaining_changes is not None:
            return
        run.remaining_changes = ()

        def store_changes(changes: Sequence[str]) -> None:
            run.remaining_changes = tuple(changes)
            self._update_screens()

        run_in_background(
            self.app,
            lambda: self.procedures.describe_changes(run.procedure.id),
            store_changes,
            lambda _: None,
            name="changes",
        )

    def _queue_event(self, run: DisplayedRun, event: Event) -> None:
        self._events.append((run, event))
        self.app.post_message(ProcedureUpdated())

    def _pass_on_plan_confirmation(self) -> None:
        """Answer the question of the step whose command the user confirmed by starting the plan."""
        from etcdtui.procedures.engine.events import UserAnswer

        run = self.run
        if run is not None and run.confirmed_with_plan is not None and run.is_question_already_confirmed:
            self.answer(UserAnswer(UserChoice.PROCEED, "", run.confirmed_with_plan.key))

    def _auto_confirm_cancellation(self, run: DisplayedRun, event: Event) -> None:
        """Answer the engine's question whether to stop, since the user has already confirmed that."""
        from etcdtui.procedures.engine.events import StepChanged, UserAnswer

        if run is not self.run or not run.cancelling or not isinstance(event, StepChanged):
            return
        offers_stop_or_wait = set(event.choices) == {UserChoice.STOP, UserChoice.WAIT}
        asks_to_stop = event.state is StepState.WAITING and offers_stop_or_wait
        if asks_to_stop and run.cancel_confirmed_for == event.step:
            self.answer(UserAnswer(UserChoice.STOP, "", event.step))

    def _show_new_plan(self, procedure: Procedure, plan_fully: Callable[[], None]) -> None:
        from etcdtui.ui.procedure.run_state import DisplayedRun

        self._planning = False
        run = DisplayedRun(procedure, self.app.clock)
        if getattr(procedure.decision, "verifies_on_host", False):  # a restore or an undo
            run.plan_full_verification = plan_fully
        self.show_plan(run)

    def show_plan(self, run: DisplayedRun) -> None:
        """Show a run that has not started, unless another one is running."""
        if not self.is_running:
            if self.run is not None and self.run.finished is not None and self._find_procedure_screen():
                run.previous_result = self.run
            self.run = run
        self.show_screen()

    def _handle_planning_error(
        self,
        error: EtcdTuiError,
        plan_again: Callable[[], None],
        handle_error: Callable[[EtcdTuiError], bool] | None,
    ) -> None:
        """Show why there is no plan. If waiting is all that it takes, offer to plan again."""
        from etcdtui.ui.dialogs.question import AnswerOption, QuestionScreen

        self._planning = False
        self._update_screens()
        if handle_error is not None and handle_error(error):
            return
        if isinstance(error, NeedsFetch):
            self.fetch_backup(error.stamp, then=plan_again)
            return
        if not (isinstance(error, NotAllowed) and error.code is Refusal.OPERATOR_LAGGING):
            self.app.show_error(error)
            return
        question = QuestionScreen(
            error.message,
            (Advice(error.hint, "Press X to try again."),),
            (AnswerOption("close", "esc", "Close"), AnswerOption("again", "X", "Try again")),
            title="Not possible yet",
        )
        self.app.push_screen(question, lambda choice: plan_again() if choice == "again" else None)

    def _handle_start_error(self, run: DisplayedRun, error: EtcdTuiError) -> None:
        if run is self.run:
            self.run = None
        self.app.action_home()
        self.app.show_error(error)

    def _update_screens(self) -> None:
        screen = self._find_procedure_screen()
        if screen is not None:
            screen.show_run()
        self._show_status()

    def _show_status(self) -> None:
        for screen in self.app.screen_stack:
            if isinstance(screen, BaseScreen) and screen.is_current:
                screen.show_status()

    def _find_procedure_screen(self) -> ProcedureScreen | None:
        from etcdtui.ui.procedure.screen import ProcedureScreen

        return next((screen for screen in self.app.screen_stack if isinstance(screen, ProcedureScreen)), None)
