"""State of a run for the screen, built from the engine's events."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field

from rich.cells import cell_len

from etcdtui.procedures.engine.events import Event, Finished, Output, Progress, StepChanged
from etcdtui.procedures.engine.phases import Phase, phases_of
from etcdtui.procedures.engine.procedure import Gate, Procedure, Step
from etcdtui.procedures.states import Choice, StepState
from etcdtui.text import age, clean, clean_lines, size
from etcdtui.ui.ports import EngineHandle
from etcdtui.ui.rendering.styled_text import Line, Role, Span, fit, width_of
from etcdtui.ui.rendering.symbols import STEP, sign_of

KEPT = 1000  # for each step
ACTIVE = frozenset({StepState.WAITING, StepState.RUNNING, StepState.VERIFYING})


@dataclass
class StepRecord:
    """The state of a step."""

    state: StepState = StepState.TO_COME
    sentence: str = ""
    warning: str = ""  # of a step that is done
    choices: tuple[Choice, ...] = ()
    gate: Gate | None = None  # built when the step was reached
    output: list[tuple[str, bool]] = field(default_factory=list)  # (line, from stderr)
    open_line: bool = False
    elapsed: float = 0.0  # seconds in the current state, or in total once the step has finished
    ran: float = 0.0  # time spent running, before the verification
    told: float = 0.0  # when ``elapsed`` was last updated, by the app's clock
    measured: int | None = None
    total: int | None = None
    rate: float | None = None  # bytes per second
    left: float | None = None
    awaiting: str = ""
    asked: float = 0.0  # when the wait for an answer started, by the app's clock
    answered: bool = False
    omitted: bool = False  # skipped or declined

    @property
    def checked(self) -> bool:
        """Whether its prechecks are running, either for the first time or again after an answer."""
        asked = self.state is StepState.WAITING and self.answered
        return asked or (self.state is StepState.TO_COME and self.awaiting != "")

    def answer(self, choice: Choice) -> None:
        """Record that the user has answered. A failed step that is retried no longer counts as failed."""
        self.answered = True
        if self.state is StepState.FAILED and choice is not Choice.STOP:
            self.state = StepState.WAITING


class ShownRun:
    """A procedure that is planned, running or finished.

    ``clock`` returns seconds. ``resumed`` means that it continues an interrupted run, so some of its steps
    may be done already.
    """

    def __init__(self, procedure: Procedure, clock: Callable[[], float], *, resumed: bool = False) -> None:
        self.procedure = procedure
        self.resumed = resumed
        self.clock = clock
        self.handle: EngineHandle | None = None
        self.finished: Finished | None = None
        self.changed: tuple[str, ...] | None = None  # None until they are read
        self.cancelling = False
        self.consented: str | None = None  # the key of a step
        self.began: float | None = None
        self.ended: float | None = None
        self.records = {step.key: StepRecord() for step in procedure.steps}
        self.phases = phases_of(procedure.steps)

    @property
    def started(self) -> bool:
        return self.began is not None

    @property
    def running(self) -> bool:
        return self.started and self.finished is None

    @property
    def current(self) -> Step | None:
        """The step that is running, being checked or waiting. Otherwise, the last step that started."""
        records = self.records
        begun = [s for s in self.procedure.steps if records[s.key].state is not StepState.TO_COME]
        checked = [s for s in self.procedure.steps if records[s.key].checked]
        for step in reversed((*begun, *checked)):
            record = records[step.key]
            if record.state in ACTIVE or record.choices or record.checked:
                return step
        return begun[-1] if begun else None

    def phase(self, step: Step) -> Phase:
        return next(phase for phase in self.phases if step in phase.steps)

    def number(self, step: Step) -> int:
        """Return the number of the step's phase, counting from 1."""
        return self.phases.index(self.phase(step)) + 1

    @property
    def gate(self) -> Gate:
        """The current question, which is of kind NONE if there is none."""
        step = self.current
        if step is None or Choice.GO not in self.choices():
            return Gate()
        record = self.records[step.key]
        return (record.gate or step.gate) if record.state is StepState.WAITING else Gate()

    @property
    def ahead(self) -> Gate:
        """The question that follows the current step's checks, if already known."""
        step = self.current
        if step is None or not self.running or step.ask is not None:
            return Gate()
        record = self.records[step.key]
        return step.gate if record.checked and record.state is StepState.TO_COME else Gate()

    @property
    def elapsed(self) -> float:
        if self.began is None:
            return 0.0
        return (self.ended if self.ended is not None else self.clock()) - self.began

    def elapsed_of(self, step: Step) -> float:
        """Return the seconds spent in the step, extrapolated since the last progress event."""
        record = self.records[step.key]
        counts = record.state in ACTIVE and self.running
        return record.elapsed + (self.clock() - record.told if counts and record.told else 0.0)

    def choices(self) -> tuple[Choice, ...]:
        """Return the answers that are possible now."""
        step = self.current
        if step is None or not self.running or self.records[step.key].answered:
            return ()
        return self.records[step.key].choices

    def start(self, handle: EngineHandle | None = None) -> None:
        self.began = self.clock()
        self.handle = handle

    def apply(self, event: Event) -> None:
        """Apply an event. Events of unknown steps are ignored."""
        if isinstance(event, Finished):
            self.finished = event
            self.ended = self.clock()
            return
        record = self.records.get(event.step)
        if record is None:
            return
        if isinstance(event, StepChanged):
            self._change(record, event)
        elif isinstance(event, Output):
            self._print(record, event)
        elif isinstance(event, Progress):
            record.elapsed, record.told = event.elapsed, self.clock()
            record.measured = event.measured if event.measured is not None else record.measured
            record.total, record.rate, record.left = event.total, event.rate, event.left
            record.awaiting = event.awaiting

    def _change(self, record: StepRecord, event: StepChanged) -> None:
        so_far = record.elapsed + (self.clock() - record.told if record.told else 0.0)
        if record.state is StepState.RUNNING:
            record.ran += so_far
            record.elapsed, record.told, so_far = 0.0, self.clock(), 0.0
        asks = event.state is StepState.WAITING and record.state is StepState.TO_COME
        if asks or event.state in {StepState.RUNNING, StepState.VERIFYING}:
            record.elapsed, record.told = 0.0, self.clock()
        elif event.state in {StepState.DONE, StepState.FAILED, StepState.SKIPPED, StepState.CANCELLED}:
            record.elapsed, record.told, record.ran = record.ran + so_far, 0.0, 0.0
        record.state = StepState.SKIPPED if event.found_done else event.state
        record.omitted = event.state is StepState.SKIPPED and not event.needless
        record.sentence, record.choices = event.sentence, event.choices
        record.gate, record.warning = event.gate, event.warning
        record.awaiting = ""
        record.asked, record.answered = self.clock(), False

    def _print(self, record: StepRecord, event: Output) -> None:
        lines = clean_lines(event.text)
        ended = lines[-1] == ""
        if ended:
            lines.pop()
        if record.open_line and lines and record.output and record.output[-1][1] == event.stderr:
            before, _ = record.output.pop()
            lines[0] = before + lines[0]
        record.output += [(line, event.stderr) for line in lines]
        record.open_line = not ended
        del record.output[:-KEPT]

    def line(self, width: int, key: str = "b") -> Line:
        """Render the run on one line of at most ``width`` cells, dropping the least important parts.

        ``key`` is the key that opens the run's screen.
        """
        hint: Span = (f"  ({key} to view)", Role.MUTED)
        if self.finished is not None:
            sign, role = sign_of(self.finished)
            words = clean(self.finished.sentence)
            room = width - cell_len(f"{sign} {hint[0]}")
            words = fit(words, room) if cell_len(words) > room else words
            return self._short((f"{sign} ", role), ((words, Role.PLAIN),), (), hint, width)
        step = self.current
        if step is None:
            return self._short(("● ", Role.ADVICE), (("starting", Role.PLAIN),), (), hint, width)
        record = self.records[step.key]
        shown = StepState.RUNNING if record.checked else record.state
        sign, role = STEP[shown]
        facts = [
            "checking" if record.checked else shown.value,
            age(self.elapsed_of(step)) if record.elapsed or record.told else "",
            size(record.measured) if record.measured is not None else "",
        ]
        words = "  ".join(part for part in facts if part)
        state: Line = (
            (f"step {self.number(step)} of {len(self.phases)} · ", Role.PLAIN),
            (words, role if shown is StepState.WAITING else Role.STRONG),
        )
        place: Line = ((f"{clean(step.title)} · ", Role.PLAIN),)
        return self._short((f"{sign} ", role), state, place, hint, width)

    def _short(self, sign: Span, state: Line, place: Line, hint: Span, width: int) -> Line:
        title: Span = (f"{clean(self.procedure.title, 60)} · ", Role.PLAIN)
        for line in ((sign, title, *place, *state, hint), (sign, title, *state, hint), (sign, *state, hint)):
            if width_of(line) <= width:
                return line
        return sign, *state
