"""Controls the one active procedure: plans, shows, starts, answers and cancels it.

The procedure's screen can be closed and reopened at any time.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Sequence
from functools import partial
from typing import TYPE_CHECKING

from etcdtui.errors import EtcdTuiError, NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.measurements import history
from etcdtui.procedures.states import Ending, StepState, UserChoice
from etcdtui.ui.background import run_in_background
from etcdtui.ui.base import BaseApp, BaseScreen
from etcdtui.ui.messages import ProcedureUpdated, UndoRequested
from etcdtui.ui.ports import EngineHandle, InterruptedRun
from etcdtui.ui.rendering.styled_text import Line, Role

if TYPE_CHECKING:
    from etcdtui.model.findings.finding import Finding
    from etcdtui.procedures.engine.events import Event, StepChanged, UserAnswer
    from etcdtui.procedures.engine.procedure import Procedure
    from etcdtui.procedures.interruptions import UnclearRun
    from etcdtui.procedures.planning import PlanRequest
    from etcdtui.ui.procedure.run_state import DisplayedRun
    from etcdtui.ui.procedure.screen import ProcedureScreen


UNCLEAR_RUN_NOTICE_SECONDS = 30.0  # long enough to copy its command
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
        self._started: list[Procedure] = []
        self._result_unseen = False  # the run finished while its screen was closed
        self._pending_interrupted: Sequence[InterruptedRun] = ()  # runs still to prompt about
        self._reading_interrupted = False
        self._user_requested = False  # if so, also report that nothing was interrupted

    @property
    def is_running(self) -> bool:
        return self.run is not None and self.run.is_running

    @property
    def is_idle(self) -> bool:
        """Whether no procedure is running, being planned or on screen, and no resume prompt is pending."""
        return not (
            self.is_running
            or self._planning
            or self._pending_interrupted
            or self._reading_interrupted
            or self._find_procedure_screen()
        )

    @property
    def has_run_to_view(self) -> bool:
        """Whether a run is in progress, or has finished without the user seeing its result."""
        return self.is_running or self._result_unseen

    def render_status_lines(self, width: int) -> list[Line]:
        """Render the status line of a run that is being planned, is running, or has finished unseen."""
        if self._planning:
            return [(("● ", Role.ADVICE), ("Planning…", Role.STRONG))]
        if self.run is None or not (self.run.is_running or self._result_unseen):
            return []
        return self.run.render_status_lines(width)

    def was_started(self, procedure: Procedure) -> bool:
        return any(procedure is started for started in self._started)

    def is_own_lock_finding(self, finding: Finding) -> bool:
        """Return whether the finding is about the lock of our own run, which already has its own line."""
        return self.run is not None and self.run.is_running and finding.key == f"lock-{self.run.procedure.id}"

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
        self._start_planning(
            lambda: adjust_plan(self.procedures.plan(make_request())), "plan", handle_error=handle_error
        )

    def _start_planning(
        self,
        make_plan: Callable[[], Procedure],
        name: str,
        *,
        completed_steps: Sequence[StepChanged] | None = None,
        handle_error: Callable[[EtcdTuiError], bool] | None = None,
    ) -> None:
        """Start planning in a thread, unless planning is in progress. If a procedure is running, show it.

        ``completed_steps`` is given for a resumed run, and ``make_plan`` fills it.
        """
        if self.is_running:
            self.show_screen()
        elif not self._planning:
            self._planning = True
            self._update_screens()
            show_plan = partial(self._show_plan, completed_steps=completed_steps)
            plan_again = partial(
                self._start_planning,
                make_plan,
                name,
                completed_steps=completed_steps,
                handle_error=handle_error,
            )
            show_error = partial(
                self._handle_planning_error, plan_again=plan_again, handle_error=handle_error
            )
            run_in_background(self.app, make_plan, show_plan, show_error, name=name)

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
        else:
            self.app.pop_screen()

    def start(self, run: DisplayedRun) -> None:
        """Start the run, if it is the one that was shown and has not started yet."""
        if run is not self.run or run.has_started:
            return
        run.start()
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
        while self._events:
            event_run, event = self._events.popleft()
            event_run.apply_event(event)
            self._auto_confirm_cancellation(event_run, event)
        self._pass_on_plan_confirmation()
        if run is not None and not was_finished:
            needs_user = run.finished is not None or run.open_question not in (None, earlier_question)
            if needs_user and self.app.clock() - self._answered_at >= BELL_AFTER_SECONDS:
                self.app.bell()
        # The dashboard shows the result only if the user has not seen it on the run's own screen.
        if run is not None and run.finished is not None and not was_finished:
            self.app.cluster.refresh()
            self._result_unseen = not self._find_procedure_screen()
            if run.finished.ending is not Ending.DONE:
                self._read_changes(run)
        self._update_screens()
        return not was_finished and run is not None and run.finished is not None

    def check_interrupted_runs(self, *, user_requested: bool = False) -> None:
        """Look for interrupted runs in the background and prompt about them, at startup or on request."""
        if self.is_running:
            self.show_screen()
        elif not self._reading_interrupted:
            self._user_requested = user_requested
            self._reading_interrupted = True
            run_in_background(
                self.app,
                lambda: (self._list_interrupted_runs(), self.procedures.list_unattributed_runs()),
                lambda runs: self._handle_interrupted_runs(*runs),
                self._handle_journal_error,
                name="interrupted",
            )

    def _list_interrupted_runs(self) -> Sequence[InterruptedRun]:
        """Somebody else's run is offered only on request."""
        runs = self.procedures.list_interrupted_runs()
        try:
            foreign = self.procedures.find_foreign_run() if self._user_requested else None
        except NotAllowed:
            if runs:
                return runs
            raise
        return (foreign, *runs) if foreign else runs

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
                    AnswerOption("stay", "esc", "Stay", former_key="s"),
                    AnswerOption("leave", "q", "Quit anyway", dangerous=True, former_key="l"),
                ),
                title=QUIT_TITLE,
            ),
            lambda choice: quit_app() if choice == "leave" else None,
        )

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

    def _show_plan(
        self, procedure: Procedure, *, completed_steps: Sequence[StepChanged] | None = None
    ) -> None:
        from etcdtui.ui.procedure.run_state import DisplayedRun

        self._planning = False
        if not self.is_running:
            result = self.run if self.run and self.run.finished and self._find_procedure_screen() else None
            self.run = DisplayedRun(procedure, self.app.clock, resumed=completed_steps is not None)
            self.run.previous_result = result
            for event in completed_steps or ():
                self.run.apply_event(event)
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
        if not (isinstance(error, NotAllowed) and error.code is Refusal.OPERATOR_LAGGING):
            self.app.show_error(error)
            return
        question = QuestionScreen(
            error.message,
            (f"{error.hint} Press X to try again.".lstrip(),),
            (AnswerOption("close", "esc", "Close", former_key="c"), AnswerOption("again", "X", "Try again")),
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

    def _handle_journal_error(self, error: EtcdTuiError) -> None:
        self._reading_interrupted = False
        self.app.show_error(error)

    def _handle_interrupted_runs(
        self, runs: Sequence[InterruptedRun], unattributed_runs: Sequence[UnclearRun]
    ) -> None:
        for run in unattributed_runs:
            self.app.notify(run.message, severity="warning", timeout=UNCLEAR_RUN_NOTICE_SECONDS, markup=False)
        if unattributed_runs:
            self._user_requested = False  # so that "No interrupted procedure" does not follow
        self._queue_interrupted_prompts(runs)

    def _queue_interrupted_prompts(self, runs: Sequence[InterruptedRun]) -> None:
        self._pending_interrupted = runs
        self._reading_interrupted = False
        if self._user_requested and not runs:
            self.app.notify("No interrupted procedure.", timeout=4, markup=False)
        self._user_requested = False
        self.app.update_state()  # opens the next prompt that is due

    def prompt_for_next_interrupted(self) -> None:
        """Prompt about the first interrupted run once nothing else is active.

        Prompts for the other runs follow, unless the user resumes this one.
        """
        if (
            not self._pending_interrupted
            or self.is_running
            or self._planning
            or self._find_procedure_screen()
            or self.app.is_user_busy
        ):
            return
        from etcdtui.ui.dialogs.question import AnswerOption, QuestionScreen

        run, *remaining = self._pending_interrupted
        self._pending_interrupted = ()
        if run.takeover_phrase:
            self._prompt_to_take_over(run, remaining)
            return
        messages: list[str] = []
        if run.current_state:
            # A state from the journal may be outdated, so it is not called current.
            label = "" if run.state_from_record else "Current state: "
            messages.append(f"{label}{run.current_state}")
        if remaining:
            messages.append(f"{len(remaining)} more after this one.")
        read_only = self.app.cluster.read_only
        options = [AnswerOption("leave", "esc", "Decide later", former_key="l")]
        if not (read_only and run.holds_lock):  # releasing its lock would change the hosts
            options.append(AnswerOption("abandon", "a", "Abandon…"))
        if read_only:
            messages.append("To resume it, start etcdtui without --read-only.")
        else:
            if run.can_undo:
                options.append(AnswerOption("put-back", "p", "Undo…"))
                messages.append("The files that it moved can be moved back.")
            options.append(AnswerOption("resume", "r", "Resume"))

        def handle_choice(choice: str | None) -> None:
            if choice == "resume":
                self._plan_resume(run)
            elif choice == "abandon":
                self._prompt_to_abandon(run, remaining)
            elif choice == "put-back":
                self.app.post_message(UndoRequested(run.id))
            else:
                self._queue_interrupted_prompts(remaining)

        question = QuestionScreen(
            run.message, messages, options, details=tuple(run.details), title="Interrupted"
        )
        self.app.push_screen(question, handle_choice)

    def _prompt_to_take_over(self, run: InterruptedRun, remaining: Sequence[InterruptedRun]) -> None:
        from etcdtui.ui.dialogs.phrase import PhraseScreen

        def offer_own_run(own_run: InterruptedRun) -> None:
            self.app.clear_notifications()
            self.app.cluster.refresh()
            self._queue_interrupted_prompts([own_run, *remaining])

        def handle_phrase(phrase: str | None) -> None:
            if phrase is None:
                self._queue_interrupted_prompts(remaining)
                return
            self._reading_interrupted = True
            self.app.notify("Taking the run over…", timeout=10, markup=False)
            take_over = partial(self.procedures.take_over, run, phrase)
            run_in_background(self.app, take_over, offer_own_run, self._handle_journal_error, name="takeover")

        screen = PhraseScreen("Take this run over?", (run.message, run.current_state), run.takeover_phrase)
        self.app.push_screen(screen, handle_phrase)

    def _plan_resume(self, run: InterruptedRun) -> None:
        completed_steps: list[StepChanged] = []

        def make_plan() -> Procedure:
            procedure = self.procedures.resume(run)
            completed_steps.extend(self.procedures.list_completed_steps(run))
            return procedure

        self._start_planning(make_plan, "resume", completed_steps=completed_steps)

    def _prompt_to_abandon(self, run: InterruptedRun, remaining: Sequence[InterruptedRun]) -> None:
        """Ask for a reason and abandon the run. If the user goes back, prompt about the run again."""
        from etcdtui.ui.dialogs.reason import ReasonScreen

        def handle_reason(reason: str | None) -> None:
            if reason:
                run_in_background(
                    self.app,
                    lambda: self.procedures.abandon(run, reason),
                    lambda _: self._handle_abandoned(run, remaining),
                    self.app.show_error,
                    name="abandon",
                )
            else:
                self._queue_interrupted_prompts([run, *remaining])

        self.app.push_screen(ReasonScreen("Why abandon it?", run.message), handle_reason)

    def _handle_abandoned(self, run: InterruptedRun, remaining: Sequence[InterruptedRun]) -> None:
        if run.can_undo:
            message = "The files that it moved stay where they are. Use :undo to move them back."
            self.app.notify(message, timeout=12, markup=False)
        self._queue_interrupted_prompts(remaining)
