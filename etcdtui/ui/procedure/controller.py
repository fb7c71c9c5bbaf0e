"""Controls the single active procedure: plan, show, start, answer, cancel. Its
screen may be closed and reopened."""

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


SOON = 0.3  # seconds after which the user needs feedback to a key
UNCLEAR_RUN_NOTICE_SECONDS = 30.0  # long enough to copy its command


class Control:
    """Belongs to the app, not to a screen, because a run continues when its screen is closed."""

    def __init__(self, app: BaseApp, dashboard: DashboardScreen) -> None:
        self.app, self.procedures, self.dashboard = app, app.procedures, dashboard
        self.run: ShownRun | None = None
        self._events: deque[tuple[ShownRun, Event]] = deque()  # filled from any thread
        self.started: deque[history.Event] = deque(maxlen=history.MOST_EVENTS)  # for the graphs
        self._planning = False
        self._announced = False  # the notification about planning is visible
        self._unseen = False  # it ended while its screen was closed
        self._earlier: Sequence[Interrupted] = ()  # interrupted runs still to ask about
        self._asking = False  # the list of interrupted runs is being read
        self._wanted = False  # requested by the user, who also needs to know if there is none

    @property
    def running(self) -> bool:
        return self.run is not None and self.run.running

    @property
    def idle(self) -> bool:
        """Whether no procedure is running, being planned, visible, or waiting for a question."""
        return not (self.running or self._planning or self._earlier or self._asking or self._screen())

    def lines(self, width: int) -> list[Line]:
        """For the dashboard: the planned or running procedure, or one that ended unseen."""
        if self._planning:
            return [(("● ", Role.ADVICE), ("Planning…", Role.STRONG))]
        if self.run is None or not (self.run.running or self._unseen):
            return []
        # Read-only mode refuses b, and leaves only maintenance to run.
        return [self.run.line(width, "m" if self.app.cluster.read_only else "b")]

    def shows(self, finding: Finding) -> bool:
        """Whether it is about the lock of the procedure that runs here, which has a line of its own."""
        return self.run is not None and self.run.running and finding.key == f"lock-{self.run.procedure.id}"

    def reopen(self) -> bool:
        """Show the procedure that the dashboard's line is about; False if there is none."""
        if not (self.running or self._unseen):
            return False
        self.show()
        return True

    def plan(
        self, request: Callable[[], PlanRequest], then: Callable[[Procedure], Procedure] = lambda made: made
    ) -> None:
        """Plan a procedure and show it; a running one takes precedence. Both functions are called in
        another thread; ``then`` may change the plan."""
        self._plan(lambda: then(self.procedures.plan(request())), "plan")

    def _plan(
        self, plan: Callable[[], Procedure], name: str, *, past: Sequence[StepChanged] | None = None
    ) -> None:
        """Plan one procedure at a time, and none while another runs: that one is shown. ``past`` is for a
        resumed run; ``plan`` fills it with the steps that are already settled."""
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
        """Notify where the dashboard, which shows it at once, is not visible."""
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
        """Start the plan, if it is the one that was shown."""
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
        """Apply the engine's queued events; returns True if they ended the run."""
        run = self.run
        ended = run is None or run.finished is not None
        while self._events:
            told, event = self._events.popleft()
            told.apply(event)
            self._answer_for_the_user(told, event)
        # seen on its screen, the end is no news any more
        if run is not None and run.finished is not None and not ended:
            self.app.cluster.refresh()
            self._unseen = not self._screen()
            if run.finished.ending is not Ending.DONE:
                self._read_changes(run)
        self._moved()
        return not ended and run is not None and run.finished is not None

    def ask_about_interrupted(self, *, wanted: bool = False) -> None:
        """Ask about interrupted runs, at the start and on request."""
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
                ("Commands on hosts continue. The next start of etcdtui offers to resume.",),
                (Option("stay", "s", "Stay"), Option("leave", "l", "Quit anyway", dangerous=True)),
                title="Quit?",
            ),
            lambda choice: leave() if choice == "leave" else None,
        )

    def _read_changes(self, run: ShownRun) -> None:
        """Read the remaining changes of an unfinished restore from its record."""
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
        """Confirm a cancellation for the user, who has already confirmed it on the screen."""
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
        self.app.update_state()  # asks about them, or about what comes next

    def ask_about_the_next(self) -> None:
        """Ask about the first interrupted run when nothing else is active; the
        others follow, unless it is resumed."""
        from etcdtui.ui.dialogs.question import AskScreen, Option

        if not self._earlier or self.running or self._planning or self._screen() or self.app.busy:
            return
        first, rest = self._earlier[0], self._earlier[1:]
        self._earlier = ()
        sentences = [first.truth] if first.truth else []
        if first.truth and not first.recorded:  # a recorded state may be outdated
            sentences = [f"What is true now: {first.truth}"]
        if rest:
            sentences.append(f"{len(rest)} more after this one.")
        read_only = self.app.cluster.read_only
        options = [Option("leave", "l", "Decide later")]
        if not (read_only and first.locked):
            options.append(Option("abandon", "a", "Abandon…"))
        if read_only:
            sentences.append("Read-only: to resume it, start without --read-only.")
        else:
            options.append(Option("resume", "r", "Resume"))
        if first.puts_back and not read_only:
            options.insert(2, Option("put-back", "p", "Put all back…"))
            sentences.append("What it moved away can be put back.")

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
            words = "What it moved away stays there. :undo puts everything back."
            self.app.notify(words, timeout=12, markup=False)
        self._interrupted(rest)
