"""Controls the one active procedure: plans, shows, starts, answers and cancels it.

The procedure's screen can be closed and reopened at any time.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Sequence
from functools import partial
from typing import TYPE_CHECKING

from etcdtui.errors import EtcdTuiError
from etcdtui.model.cluster.measurements import history
from etcdtui.procedures.engine.events import Event, StepChanged, UserAnswer
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.states import Choice, Ending, StepState
from etcdtui.ui.background import in_background
from etcdtui.ui.base import BaseApp
from etcdtui.ui.dashboard.screen import DashboardScreen
from etcdtui.ui.messages import ProcedureMoved, UndoWanted
from etcdtui.ui.ports import EngineHandle, Interrupted
from etcdtui.ui.procedure.run_state import ShownRun
from etcdtui.ui.rendering.styled_text import Line, Role

if TYPE_CHECKING:
    from etcdtui.model.findings.finding import Finding
    from etcdtui.procedures.interruptions import UnclearRun
    from etcdtui.procedures.planning import PlanRequest
    from etcdtui.ui.procedure.screen import ProcedureScreen


SOON = 0.3  # after this time, a key press needs visible feedback
UNCLEAR_RUN_NOTICE_SECONDS = 30.0  # long enough to copy its command


class Control:
    """Controls the active run. The app owns it, because a run continues when its screen is closed."""

    def __init__(self, app: BaseApp, dashboard: DashboardScreen) -> None:
        self.app, self.procedures, self.dashboard = app, app.procedures, dashboard
        self.run: ShownRun | None = None
        self._events: deque[tuple[ShownRun, Event]] = deque()  # filled from any thread
        self.started: deque[history.Event] = deque(maxlen=history.MOST_EVENTS)  # for the graphs
        self._planning = False
        self._announced = False
        self._unseen = False  # the run finished while its screen was closed
        self._earlier: Sequence[Interrupted] = ()  # runs still to prompt about
        self._asking = False
        self._wanted = False  # if so, also report that nothing was interrupted

    @property
    def running(self) -> bool:
        return self.run is not None and self.run.running

    @property
    def idle(self) -> bool:
        """Whether no procedure is running, being planned or on screen, and no resume prompt is pending."""
        return not (self.running or self._planning or self._earlier or self._asking or self._screen())

    def lines(self, width: int) -> list[Line]:
        """Render the dashboard's line for a run that is being planned, is running, or has finished unseen."""
        if self._planning:
            return [(("● ", Role.ADVICE), ("Planning…", Role.STRONG))]
        if self.run is None or not (self.run.running or self._unseen):
            return []
        # Read-only mode disables b, and maintenance (m) is the only procedure that it can run.
        return [self.run.line(width, "m" if self.app.cluster.read_only else "b")]

    def shows(self, finding: Finding) -> bool:
        """Return whether the finding is about the lock of our own run, which already has its own line."""
        return self.run is not None and self.run.running and finding.key == f"lock-{self.run.procedure.id}"

    def reopen(self) -> bool:
        """Show the run that the dashboard's status line refers to. Return False if there is none."""
        if not (self.running or self._unseen):
            return False
        self.show()
        return True

    def plan(
        self, request: Callable[[], PlanRequest], then: Callable[[Procedure], Procedure] = lambda made: made
    ) -> None:
        """Plan a procedure and show it. If one is already running, show that instead.

        ``make_request`` and ``adjust_plan`` are called in another thread.
        """
        self._plan(lambda: then(self.procedures.plan(request())), "plan")

    def _plan(
        self, plan: Callable[[], Procedure], name: str, *, past: Sequence[StepChanged] | None = None
    ) -> None:
        """Start planning in a thread, unless planning is in progress. If a procedure is running, show it.

        ``completed_steps`` is given for a resumed run, and ``make_plan`` fills it.
        """
        if self.running:
            self.show()
        elif not self._planning:
            self._planning = True
            self._moved()
            if self.app.screen is not self.dashboard:
                self.app.set_timer(SOON, self._say_that_it_plans)
            shown = partial(self._planned, past=past)
            in_background(self.app, plan, shown, self._not_planned, name=name)

    def _say_that_it_plans(self) -> None:
        """Show a "Planning…" notification, for screens that hide the dashboard's status line."""
        if self._planning:
            self._announced = True
            self.app.notify("Planning…", timeout=60, markup=False)

    def _planning_ended(self) -> None:
        self._planning = False
        if self._announced:
            self._announced = False
            self.app.clear_notifications()

    def show(self) -> None:
        from etcdtui.ui.procedure.screen import ProcedureScreen

        self._unseen = False
        if self.run is None:
            return
        screen = self._screen()
        if screen is not None:
            self.app.back_to(screen)
            screen.take(self.run)
        else:
            self.app.push_screen(ProcedureScreen(self.run))
        self.dashboard.show_running(self.lines)

    def start(self, run: ShownRun) -> None:
        """Start the run, if it is the one that was shown and has not started yet."""
        if run is not self.run or run.started:
            return
        run.start()
        self.started.append(history.Event(self.app.cluster.view().now, False, run.procedure.title))

        def started(handle: EngineHandle) -> None:
            run.handle = handle
            if run.cancelling:
                handle.cancel()

        in_background(
            self.app,
            lambda: self.procedures.run(run.procedure, partial(self._emit, run)),
            started,
            lambda error: self._not_started(run, error),
            name="run",
        )
        self._moved()

    def answer(self, answer: UserAnswer) -> None:
        if self.run is not None and self.run.handle is not None:
            self.run.records[answer.step].answer(answer.choice)
            if answer.choice is not Choice.STOP:
                self.run.cancelling = False  # the procedure continues
            self.run.handle.answer(answer)
            self._moved()

    def cancel(self, run: ShownRun, step: str) -> None:
        """Cancel this step, which the user has confirmed."""
        if run is self.run and run.running:
            run.cancelling, run.consented = True, step
            if run.handle is not None:
                run.handle.cancel()
            self._moved()

    def drain(self) -> bool:
        """Apply the engine's queued events, and return True if they finished the run."""
        run = self.run
        ended = run is None or run.finished is not None
        while self._events:
            told, event = self._events.popleft()
            told.apply(event)
            self._answer_for_the_user(told, event)
        # The dashboard shows the result only if the user has not seen it on the run's own screen.
        if run is not None and run.finished is not None and not ended:
            self.app.cluster.refresh()
            self._unseen = not self._screen()
            if run.finished.ending is not Ending.DONE:
                self._read_changes(run)
        self._moved()
        return not ended and run is not None and run.finished is not None

    def ask_about_interrupted(self, *, wanted: bool = False) -> None:
        """Look for interrupted runs in the background and prompt about them, at startup or on request."""
        if self.running:
            self.show()
        elif not self._asking:
            self._wanted = wanted
            self._asking = True
            in_background(
                self.app,
                lambda: (self.procedures.interrupted(), self.procedures.unattributed()),
                lambda found: self._show_interrupted(*found),
                self._not_asked,
                name="interrupted",
            )

    def ask_before_leaving(self, leave: Callable[[], None]) -> None:
        from etcdtui.ui.dialogs.question import AskScreen, Option

        if self.run is None or isinstance(self.app.screen, AskScreen):
            return
        self.app.push_screen(
            AskScreen(
                f"{self.run.procedure.title} is still running.",
                ("Commands on the hosts keep running. You can resume the next time you start etcdtui.",),
                (Option("stay", "s", "Stay"), Option("leave", "l", "Quit anyway", dangerous=True)),
                title="Quit?",
            ),
            lambda choice: leave() if choice == "leave" else None,
        )

    def _read_changes(self, run: ShownRun) -> None:
        """Read from the journal which changes an unfinished restore has left behind."""
        if run.changed is not None:
            return
        run.changed = ()

        def told(changed: Sequence[str]) -> None:
            run.changed = tuple(changed)
            self._moved()

        in_background(
            self.app,
            lambda: self.procedures.changed_by(run.procedure.id),
            told,
            lambda _: None,
            name="changes",
        )

    def _emit(self, run: ShownRun, event: Event) -> None:
        self._events.append((run, event))
        self.app.post_message(ProcedureMoved())

    def _answer_for_the_user(self, run: ShownRun, event: Event) -> None:
        """Answer the engine's question whether to stop, since the user has already confirmed that."""
        if run is not self.run or not run.cancelling or not isinstance(event, StepChanged):
            return
        asked = event.state is StepState.WAITING and set(event.choices) == {Choice.STOP, Choice.WAIT}
        if asked and run.consented == event.step:
            self.answer(UserAnswer(Choice.STOP, "", event.step))

    def _planned(self, procedure: Procedure, *, past: Sequence[StepChanged] | None = None) -> None:
        self._planning_ended()
        if not self.running:
            self.run = ShownRun(procedure, self.app.clock, resumed=past is not None)
            for settled in past or ():
                self.run.apply(settled)
        self.show()

    def _not_planned(self, error: EtcdTuiError) -> None:
        self._planning_ended()
        self._moved()
        self.app.tell(error)

    def _not_started(self, run: ShownRun, error: EtcdTuiError) -> None:
        if run is self.run:
            self.run = None
        self.app.action_home()
        self.app.tell(error)

    def _moved(self) -> None:
        screen = self._screen()
        if screen is not None:
            screen.show_run()
        self.dashboard.show_running(self.lines)

    def _screen(self) -> ProcedureScreen | None:
        from etcdtui.ui.procedure.screen import ProcedureScreen

        return next((s for s in self.app.screen_stack if isinstance(s, ProcedureScreen)), None)

    def _not_asked(self, error: EtcdTuiError) -> None:
        self._asking = False
        self.app.tell(error)

    def _show_interrupted(self, runs: Sequence[Interrupted], unclear: Sequence[UnclearRun]) -> None:
        for run in unclear:
            self.app.notify(run.message, severity="warning", timeout=UNCLEAR_RUN_NOTICE_SECONDS, markup=False)
        self._wanted = self._wanted and not unclear
        self._interrupted(runs)

    def _interrupted(self, runs: Sequence[Interrupted]) -> None:
        self._earlier, self._asking = runs, False
        if self._wanted and not runs:
            self.app.notify("No interrupted procedure.", timeout=4, markup=False)
        self._wanted = False
        self.app.update_state()  # opens the next prompt that is due

    def ask_about_the_next(self) -> None:
        """Prompt about the first interrupted run once nothing else is active.

        Prompts for the other runs follow, unless the user resumes this one.
        """
        from etcdtui.ui.dialogs.question import AskScreen, Option

        if not self._earlier or self.running or self._planning or self._screen() or self.app.busy:
            return
        first, rest = self._earlier[0], self._earlier[1:]
        self._earlier = ()
        sentences = [first.truth] if first.truth else []
        if first.truth and not first.recorded:  # a recorded state may be outdated
            sentences = [f"Current state: {first.truth}"]
        if rest:
            sentences.append(f"{len(rest)} more after this one.")
        read_only = self.app.cluster.read_only
        options = [Option("leave", "l", "Decide later")]
        if not (read_only and first.locked):
            options.append(Option("abandon", "a", "Abandon…"))
        if read_only:
            sentences.append("To resume it, start etcdtui without --read-only.")
        else:
            options.append(Option("resume", "r", "Resume"))
        if first.puts_back and not read_only:
            options.insert(2, Option("put-back", "p", "Undo…"))
            sentences.append("The files that it moved can be moved back.")

        def chosen(choice: str | None) -> None:
            if choice == "resume":
                self._resume(first)
            elif choice == "abandon":
                self._abandon(first, rest)
            elif choice == "put-back":
                self.app.post_message(UndoWanted(first.id))
            else:
                self._interrupted(rest)

        question = AskScreen(
            first.sentence, sentences, options, details=tuple(first.details), title="Interrupted"
        )
        self.app.push_screen(question, chosen)

    def _resume(self, run: Interrupted) -> None:
        past: list[StepChanged] = []

        def plan() -> Procedure:
            made = self.procedures.resume(run)
            past.extend(self.procedures.settled(run))
            return made

        self._plan(plan, "resume", past=past)

    def _abandon(self, run: Interrupted, rest: Sequence[Interrupted]) -> None:
        from etcdtui.ui.dialogs.reason import ReasonScreen

        def reasoned(reason: str | None) -> None:
            if reason:
                in_background(
                    self.app,
                    lambda: self.procedures.abandon(run, reason),
                    lambda _: self._abandoned(run, rest),
                    self.app.tell,
                    name="abandon",
                )
            else:
                self._interrupted([run, *rest])

        self.app.push_screen(ReasonScreen("Why abandon it?", run.sentence), reasoned)

    def _abandoned(self, run: Interrupted, rest: Sequence[Interrupted]) -> None:
        if run.puts_back:
            words = "The files that it moved stay where they are. Use :undo to move them back."
            self.app.notify(words, timeout=12, markup=False)
        self._interrupted(rest)
