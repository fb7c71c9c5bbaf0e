"""State of a run for the screen, built from the engine's events."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from rich.cells import cell_len

from etcdtui.advice_text import change_sentences
from etcdtui.procedures.engine.cluster_changes import changes_cluster
from etcdtui.procedures.engine.events import Event, Notice, Output, Progress, StepChanged, UserAnswer
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.engine.phases import PlanPhase, group_into_phases
from etcdtui.procedures.engine.procedure import Gate, ManualTask, Procedure, Step
from etcdtui.procedures.kinds import RESTORE_KINDS
from etcdtui.procedures.run_outcome import RunEnd
from etcdtui.procedures.states import Ending, GateKind, StepState, UserChoice
from etcdtui.text import format_short_duration, format_size, sanitize, sanitize_lines
from etcdtui.ui import keys
from etcdtui.ui.ports import EngineHandle, InterruptedRun
from etcdtui.ui.rendering.host_roots import abbreviate_lab_directory
from etcdtui.ui.rendering.long_names import replace_names
from etcdtui.ui.rendering.styled_text import (
    Line,
    Role,
    Span,
    fit_to_width,
    measure_width,
    plain_line,
    wrap_line,
)
from etcdtui.ui.rendering.symbols import STEP_SYMBOLS, get_result_symbol

if TYPE_CHECKING:
    from etcdtui.procedures.reports.durations import EarlierDurations

MAX_OUTPUT_LINES = 1000  # for each step
PLAN_CONFIRMATION_SECONDS = 60.0  # if the checks take longer, the step that the plan confirmed asks again
COMPLETED_STATES = frozenset({StepState.DONE, StepState.SKIPPED})
ACTIVE_STATES = frozenset({StepState.WAITING, StepState.RUNNING, StepState.VERIFYING})
FINISHED_STATES = frozenset({StepState.DONE, StepState.FAILED, StepState.SKIPPED, StepState.CANCELLED})


@dataclass
class DisplayedStep:
    """The state of a step."""

    state: StepState = StepState.PENDING
    message: str = ""
    warning: str = ""  # of a step that is done
    choices: tuple[UserChoice, ...] = ()
    gate: Gate | None = None  # built when the step was reached
    output: list[tuple[str, bool]] = field(default_factory=list)  # (line, from stderr)
    last_line_incomplete: bool = False
    elapsed: float = 0.0  # seconds in the current state, or in total once the step has finished
    run_seconds: float = 0.0  # time spent running, before the verification
    working_seconds: float = 0.0  # up to its last event, including checks but not the wait for the user
    has_run: bool = False  # its action was started
    updated_at: float = 0.0  # when ``elapsed`` was last updated, by the app's clock
    measured_bytes: int | None = None
    total_bytes: int | None = None
    rate: float | None = None  # bytes per second
    seconds_left: float | None = None
    awaiting: str = ""
    prompted_at: float = 0.0  # when the wait for an answer started, by the app's clock
    answered: bool = False
    skipped_by_user: bool = False  # skipped or declined
    already_done: bool = False  # skipped because its goal was already reached

    @property
    def is_prechecking(self) -> bool:
        """Whether its prechecks are running, either for the first time or again after an answer."""
        was_answered = self.state is StepState.WAITING and self.answered
        return was_answered or (self.state is StepState.PENDING and self.awaiting != "")

    def record_answer(self, choice: UserChoice) -> None:
        """Record that the user has answered. A failed step that is retried no longer counts as failed."""
        self.answered = True
        if self.state is StepState.FAILED and choice is not UserChoice.STOP:
            self.state = StepState.WAITING


class DisplayedRun:
    """A procedure that is planned, running or finished.

    ``clock`` returns seconds. With an ``interruption``, it continues that run, so some of its steps
    may be done already.
    """

    def __init__(
        self, procedure: Procedure, clock: Callable[[], float], *, interruption: InterruptedRun | None = None
    ) -> None:
        self.procedure = procedure
        self.interruption = interruption
        self.resumed = interruption is not None
        self.clock = clock
        self.handle: EngineHandle | None = None
        self.finished: Finished | None = None
        self.remaining_changes: tuple[str, ...] | None = None  # None until they are read
        self.end: RunEnd | None = None  # read from the journal once it has finished
        self.notice = ""
        self.cancelling = False
        self.cancel_confirmed_for: str | None = None  # the key of a step
        self.started_at: float | None = None
        self.finished_at: float | None = None
        self.records = {step.key: DisplayedStep() for step in procedure.steps}
        self.phases = group_into_phases(procedure.steps)
        self.earlier: EarlierDurations | None = None  # None until the journal is read
        self.confirmed_with_plan: Step | None = None  # the step whose command the user saw before starting
        self.confirmed_keys: set[str] = set()  # of the steps that the user has confirmed early
        self.plan_full_verification: Callable[[], None] | None = None  # if its plan offers that
        self.previous_result: DisplayedRun | None = None  # the result from which this plan was opened
        self.short_names: dict[str, str] = {}  # set once, because nodes come and go during a run
        self._last_event_at = 0.0

    def format_prose(self, text: str, limit: int = 1000) -> str:
        """Sanitize a text, and shorten the demo's paths. Names stay whole, since the user may act on them."""
        return change_sentences(sanitize(text, limit), abbreviate_lab_directory)

    def format_step_title(self, title: str, *steps: Step) -> str:
        """A step that changes something, is confirmed or is done by hand names its target in full."""
        if any(
            step.changes or step.gate.kind is not GateKind.NONE or isinstance(step.action, ManualTask)
            for step in steps
        ):
            return sanitize(title, 200)
        return replace_names(self.format_prose(title, 200), self.short_names)

    @property
    def has_started(self) -> bool:
        return self.started_at is not None

    @property
    def is_running(self) -> bool:
        return self.has_started and self.finished is None

    @property
    def current_step(self) -> Step | None:
        """The step that is running, being checked or waiting. Otherwise, the last step that started."""
        records = self.records
        started_steps = [
            step for step in self.procedure.steps if records[step.key].state is not StepState.PENDING
        ]
        prechecking_steps = [step for step in self.procedure.steps if records[step.key].is_prechecking]
        for step in reversed((*started_steps, *prechecking_steps)):
            record = records[step.key]
            if record.state in ACTIVE_STATES or record.choices or record.is_prechecking:
                return step
        return started_steps[-1] if started_steps else None

    @property
    def reboot_answer(self) -> DisplayedStep | None:
        """The completed check of whether a node can reboot, while the run continues."""
        for step in self.procedure.steps:
            record = self.records[step.key]
            if step.answers_reboot and self.is_running and record.has_run and record.state is StepState.DONE:
                return record
        return None

    @property
    def optional_step(self) -> Step | None:
        """The running step, if the user can skip it."""
        step = self.current_step
        if step is None or not (step.is_optional and self.is_running):
            return None
        record = self.records[step.key]
        return step if record.state is StepState.RUNNING and not record.answered else None

    def find_phase(self, step: Step) -> PlanPhase:
        return next(phase for phase in self.phases if step in phase.steps)

    def get_phase_number(self, step: Step) -> int:
        """Return the number of the step's phase, counting from 1."""
        return self.phases.index(self.find_phase(step)) + 1

    @property
    def gate(self) -> Gate:
        """The current question, which is of kind NONE if there is none."""
        step = self.current_step
        if step is None or UserChoice.PROCEED not in self.list_choices():
            return Gate()
        record = self.records[step.key]
        if record.state is not StepState.WAITING:
            return Gate()
        return record.gate or step.gate

    def get_gate_subject(self, step: Step) -> Step:
        """Return the step that the question at ``step`` is about, which is a later one if it comes early."""
        return self.procedure.get_step(self.gate.step or step.key)

    @property
    def upcoming_gate(self) -> Gate:
        """The question that follows the current step's checks, if already known."""
        step = self.current_step
        if step is None or not self.is_running or step.make_gate is not None:
            return Gate()
        if step is self.confirmed_with_plan or step.key in self.confirmed_keys:
            return Gate()
        record = self.records[step.key]
        return step.gate if record.is_prechecking and record.state is StepState.PENDING else Gate()

    @property
    def elapsed(self) -> float:
        if self.started_at is None:
            return 0.0
        end = self.clock() if self.finished_at is None else self.finished_at
        return end - self.started_at

    def get_step_seconds(self, step: Step) -> float:
        """Return the seconds spent in the step, extrapolated since the last progress event."""
        record = self.records[step.key]
        if record.state in ACTIVE_STATES and self.is_running:
            return self._extrapolate_elapsed(record)
        return record.elapsed

    def get_working_seconds(self, step: Step) -> float:
        """Return the step's seconds as the journal counts them: with checks, without waiting for the user."""
        record = self.records[step.key]
        is_working = record.state in ACTIVE_STATES or record.is_prechecking
        if is_working and self.is_running and not self.list_choices():
            return record.working_seconds + self.clock() - self._last_event_at
        return record.working_seconds

    def _count_working_time(self, record: DisplayedStep, event: Event) -> None:
        """Add the time since the previous event to the step that sent this one."""
        now = self.clock()
        if self.is_running and record.state not in COMPLETED_STATES and not self.list_choices():
            record.working_seconds += now - self._last_event_at
            if isinstance(event, Progress) and record.state is StepState.RUNNING:
                # The job of a resumed run has started before this screen did.
                record.working_seconds = max(record.working_seconds, event.elapsed)
        self._last_event_at = now

    def record_answer(self, answer: UserAnswer) -> None:
        if answer.choice is UserChoice.PROCEED and self.gate.step:
            self.confirmed_keys.add(self.gate.step)
        self.records[answer.step].record_answer(answer.choice)
        self.withdraw_plan_confirmation()
        self._last_event_at = self.clock()

    def withdraw_plan_confirmation(self) -> None:
        """Let the step that was confirmed by starting the plan ask its question after all."""
        self.confirmed_with_plan = None

    @property
    def is_done_but_incomplete(self) -> bool:
        return self.finished is not None and bool(self.finished.incomplete)

    @property
    def has_changed_cluster(self) -> bool:
        return any(
            changes_cluster(self.procedure, step)
            and (self.records[step.key].has_run or self.records[step.key].state is StepState.DONE)
            for step in self.procedure.steps
        )

    @property
    def is_unfinished_restore(self) -> bool:
        has_ended_early = self.finished is not None and self.finished.ending is not Ending.DONE
        return has_ended_early and self.procedure.kind in RESTORE_KINDS and self.has_changed_cluster

    @property
    def step_to_confirm_with_plan(self) -> Step | None:
        """The only step that acts or asks, if starting the plan may also confirm it."""
        step, *other_steps = self.procedure.steps
        is_plain_question = step.gate.kind is GateKind.CONFIRM and step.make_gate is None
        is_new_plan = not (self.has_started or self.resumed or self.procedure.warning)
        has_more = any(other.action or other.gate.kind is not GateKind.NONE for other in other_steps)
        return step if is_plain_question and is_new_plan and not has_more else None

    @property
    def is_question_already_confirmed(self) -> bool:
        """Whether the open question is the very one that the user has just answered by starting the plan."""
        step = self.confirmed_with_plan
        return (
            step is not None
            and step is self.current_step
            and self.gate == step.gate
            and not self.cancelling
            and self.elapsed <= PLAN_CONFIRMATION_SECONDS
        )

    def _extrapolate_elapsed(self, record: DisplayedStep) -> float:
        """Return the step's elapsed seconds, including the time since they were last updated."""
        if not record.updated_at:
            return record.elapsed
        return record.elapsed + (self.clock() - record.updated_at)

    def list_choices(self) -> tuple[UserChoice, ...]:
        """Return the answers that are possible now."""
        step = self.current_step
        if step is None or not self.is_running or self.records[step.key].answered:
            return ()
        return self.records[step.key].choices

    @property
    def open_question(self) -> tuple[str, tuple[UserChoice, ...]] | None:
        """The key of the step that waits for the user, and the possible answers."""
        step, choices = self.current_step, self.list_choices()
        return (step.key, choices) if step and choices else None

    def start(self, handle: EngineHandle | None = None) -> None:
        self.started_at = self._last_event_at = self.clock()
        self.handle = handle

    def apply_event(self, event: Event) -> None:
        """Apply an event. Events of unknown steps are ignored."""
        if isinstance(event, Finished):
            self.finished = event
            self.finished_at = self.clock()
            return
        if isinstance(event, Notice):
            self.notice = event.message
            return
        record = self.records.get(event.step)
        if record is None:
            return
        self._count_working_time(record, event)
        if isinstance(event, StepChanged):
            self._apply_step_change(record, event)
        elif isinstance(event, Output):
            self._append_output(record, event)
        elif isinstance(event, Progress):
            record.elapsed = event.elapsed
            record.updated_at = self.clock()
            if event.measured_bytes is not None:
                record.measured_bytes = event.measured_bytes
            record.total_bytes = event.total
            record.rate = event.rate
            record.seconds_left = event.seconds_left
            record.awaiting = event.awaiting

    def _apply_step_change(self, record: DisplayedStep, event: StepChanged) -> None:
        self._update_step_timer(record, event.state)
        record.state = StepState.SKIPPED if event.already_done else event.state
        record.already_done = event.already_done
        record.skipped_by_user = event.state is StepState.SKIPPED and not event.not_needed
        if record.skipped_by_user:  # the run asks again
            self.confirmed_keys.clear()
        record.has_run = record.has_run or event.state is StepState.RUNNING
        record.message = event.message
        record.choices = event.choices
        record.gate = event.gate
        record.warning = event.warning
        record.awaiting = ""
        record.prompted_at = self.clock()
        record.answered = False

    def _update_step_timer(self, record: DisplayedStep, new_state: StepState) -> None:
        """Restart the step's timer for its new state, or stop it at the total if the step has finished."""
        seconds_in_state = self._extrapolate_elapsed(record)
        if record.state is StepState.RUNNING:
            record.run_seconds += seconds_in_state
            seconds_in_state = 0.0
            record.elapsed = 0.0
            record.updated_at = self.clock()
        starts_waiting = new_state is StepState.WAITING and record.state is StepState.PENDING
        if starts_waiting or new_state in {StepState.RUNNING, StepState.VERIFYING}:
            record.elapsed = 0.0
            record.updated_at = self.clock()
        elif new_state in FINISHED_STATES:
            record.elapsed = record.run_seconds + seconds_in_state
            record.updated_at = 0.0
            record.run_seconds = 0.0

    def _append_output(self, record: DisplayedStep, event: Output) -> None:
        """Append output to the step. An incomplete last line is continued if it is from the same stream."""
        lines = sanitize_lines(event.text)
        ends_with_newline = lines[-1] == ""
        if ends_with_newline:
            lines.pop()
        if record.last_line_incomplete and lines and record.output:
            partial_line, is_from_stderr = record.output[-1]
            if is_from_stderr == event.stderr:
                record.output.pop()
                lines[0] = partial_line + lines[0]
        record.output += [(line, event.stderr) for line in lines]
        record.last_line_incomplete = not ends_with_newline
        del record.output[:-MAX_OUTPUT_LINES]

    def describe_interruption(self) -> str:
        """Say where the run was when the app exited, and how to continue it."""
        position = "before its first step"
        if step := self.current_step:
            position = f"at step {self.get_phase_number(step)} of {len(self.phases)}: {sanitize(step.title)}"
        return (
            f"“{sanitize(self.procedure.title)}” was interrupted {position}.\n"
            "Its changes and any lock stay.\nTo resume it, start etcdtui for this cluster again."
        )

    def render_status_lines(self, width: int) -> list[Line]:
        """Render the run in ``width`` cells: on one line, unless the title of its step needs more."""
        hint = f"  ({keys.VIEW_RUN.key} to view)"
        step = self.current_step
        step_title = ""
        if self.finished is not None:
            symbol, symbol_role = get_result_symbol(self.finished)
            message = sanitize(self.finished.message)
            available_width = width - cell_len(f"{symbol} {hint}")
            if cell_len(message) > available_width:
                message = fit_to_width(message, available_width)
            status = plain_line(message)
        elif step is None:
            symbol, symbol_role = "●", Role.ADVICE
            status = plain_line("starting")
        else:
            record = self.records[step.key]
            symbol, symbol_role = STEP_SYMBOLS[StepState.RUNNING if record.is_prechecking else record.state]
            step_title = sanitize(step.title, 200)
            status = self._render_step_status(step)
        return self._fit_status((f"{symbol} ", symbol_role), step_title, status, hint, width)

    def _render_step_status(self, step: Step) -> Line:
        """Render the step's number, state, duration and bytes, as in "step 2 of 5 · running  12 s  4.0M"."""
        record = self.records[step.key]
        facts = ["checking" if record.is_prechecking else record.state.value]
        if record.elapsed or record.updated_at:
            facts.append(format_short_duration(self.get_step_seconds(step)))
        if record.measured_bytes is not None:
            facts.append(format_size(record.measured_bytes))
        is_waiting = record.state is StepState.WAITING and not record.is_prechecking
        facts_role = Role.WARN if is_waiting else Role.STRONG
        position = f"step {self.get_phase_number(step)} of {len(self.phases)} · "
        if self.reboot_answer:
            position = f"verified · {position}"
        return (position, Role.PLAIN), ("  ".join(facts), facts_role)

    def _fit_status(self, symbol: Span, step_title: str, status: Line, hint: str, width: int) -> list[Line]:
        """Join the parts. The run's title may be shortened or dropped, but never that of the step."""
        run_title = plain_line(f"{sanitize(self.procedure.title, 60)} · ")
        noun = self.procedure.noun
        short_title = plain_line(f"{noun[:1].upper()}{noun[1:]} · ")
        step_spans = plain_line(f"{step_title} · ") if step_title else ()
        ending: Line = (*status, (hint, Role.MUTED))
        for title in (run_title, short_title) if step_title else (run_title,):
            line = (symbol, *title, *step_spans, *ending)
            if measure_width(line) <= width:
                return [line]
        lines = [(symbol, *title, *ending) for title in (run_title, short_title if step_title else (), ())]
        first_line = next((line for line in lines if measure_width(line) <= width), (symbol, *status))
        return [first_line, *(wrap_line(plain_line(f"  {step_title}"), width, 2) if step_title else ())]
