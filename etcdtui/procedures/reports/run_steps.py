"""A recorded run as its plan showed it: the same steps and numbers, each with its time and result."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace

from etcdtui.errors import NotAllowed
from etcdtui.procedures.engine.history import StepHistory, build_history
from etcdtui.procedures.engine.item_groups import read_item_groups
from etcdtui.procedures.engine.phases import group_into_phases
from etcdtui.procedures.engine.procedure import (
    ALREADY_DONE_FACT,
    WARNING_FACT,
    Procedure,
    Step,
    describe_remaining_work,
)
from etcdtui.procedures.journal.reader import JournalEntry, RunRecord
from etcdtui.procedures.kinds import RESTORE_KINDS
from etcdtui.procedures.reports.durations import measure_step_seconds
from etcdtui.procedures.states import Ending, StepState, UserChoice
from etcdtui.text import format_shell_command, sanitize, sanitize_lines

MAX_OUTPUT_LINES = 10  # of a failed command; the raw records have the rest
MAX_MESSAGE_LENGTH = 2000
CONTINUED_NOTE = "Continued after the failure."
STOPPED_NOTE = "The user chose to stop here."


@dataclass(frozen=True, slots=True)
class StepResult:
    """What became of one line of a plan, or of one of its ``parts``. All texts are sanitised.

    ``state`` is PENDING if the step did not run, and RUNNING if it has no end. ``seconds`` leaves out the
    time spent waiting for the user. ``commands`` are pairs of host and command. ``output`` is set only for a
    command that failed.
    """

    key: str
    number: str
    title: str
    state: StepState
    started_at: float | None = None
    seconds: float = 0.0
    has_warning: bool = False
    message: str = ""
    commands: tuple[tuple[str, str], ...] = ()
    output: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()
    parts: tuple[StepResult, ...] = ()

    @property
    def reached_parts(self) -> tuple[StepResult, ...]:
        """All its parts, unless the run reached none of them."""
        return () if self.started_at is None else self.parts

    @property
    def summary(self) -> str:
        """The notes and the last message, as one paragraph."""
        return " ".join(filter(None, (*self.notes, self.message)))

    def describe_state(self, *, is_run_alive: bool) -> str:
        """Return the result in a word or two."""
        if self.state is StepState.PENDING:
            return self.state.value if is_run_alive else "not run"
        if self.state in (StepState.RUNNING, StepState.WAITING) and not is_run_alive:
            return "unfinished"
        if self.state is StepState.DONE and self.has_warning:
            return "warning"
        return "waiting" if self.state is StepState.WAITING else self.state.value


def list_step_results(run: RunRecord) -> tuple[StepResult, ...]:
    """Return one result for each line of the run's plan."""
    history, seconds = build_history(run.entries), measure_step_seconds(run.entries)
    entries_by_step: dict[str, list[JournalEntry]] = {}
    start_times: dict[str, float] = {}
    previous_time = run.first_started_at
    for entry in run.entries:
        entries_by_step.setdefault(entry.step, []).append(entry)
        start_times.setdefault(entry.step, previous_time)  # a step's first entry follows its first check
        previous_time = entry.at

    def make_result(step: Step, number: str) -> StepResult:
        entries = entries_by_step.get(step.key, [])
        result = _make_step_result(step, number, history.get_step(step.key), entries)
        return replace(result, started_at=start_times.get(step.key), seconds=seconds.get(step.key, 0.0))

    results: list[StepResult] = []
    for number, phase in enumerate(group_into_phases(_list_planned_steps(run)), 1):
        title = sanitize(phase.title, 200)
        if len(phase.steps) == 1:
            results.append(replace(make_result(phase.steps[0], str(number)), title=title))
        else:
            parts = [make_result(step, f"{number}.{part}") for part, step in enumerate(phase.steps, 1)]
            results.append(_combine_parts(str(number), title, parts))
    return tuple(results)


def describe_incompleteness(run: RunRecord) -> str:
    """Return what a run that is done has left to do, as its screen showed it at the end, or else ""."""
    if run.ending is not Ending.DONE or not run.steps:
        return ""
    # Only the plan of a restore or its undo leaves something out, and rebuilding a plan is slow.
    procedure = _try_to_rebuild(run) if run.kind in (*RESTORE_KINDS, "restore-undone") else None
    step_keys = [step.key for step in (procedure or run).steps]
    left_out = procedure.incomplete if procedure else ""
    return sanitize(describe_remaining_work(build_history(run.entries), step_keys, left_out), 200)


def _try_to_rebuild(run: RunRecord) -> Procedure | None:
    from etcdtui.procedures.registry import rebuild_procedure  # imports the modules of the run's kind

    try:
        return rebuild_procedure(run)
    except NotAllowed:
        return None


def _list_planned_steps(run: RunRecord) -> list[Step]:
    """Return the recorded steps with their phases, which a record lacks but its decision yields again.

    If the plan cannot be rebuilt, every step gets a line of its own.
    """
    procedure = _try_to_rebuild(run)
    rebuilt_steps = procedure.steps if procedure else ()
    phases = {step.key: step.phase for step in rebuilt_steps}
    steps, phase = [], ""
    for recorded in run.steps:
        phase = phases.get(recorded.key, phase)  # one that the rebuilt plan lacks must not split a phase
        steps.append(Step(recorded.key, recorded.title, "", phase=phase))
    # A record can have entries for a step that its header does not list.
    reached_keys = {entry.step for entry in run.entries}
    position = 0
    for step in rebuilt_steps:
        keys = [planned.key for planned in steps]
        if step.key in keys:
            position = keys.index(step.key) + 1
        elif step.key in reached_keys:
            steps.insert(position, step)
            position += 1
    return steps


def _make_step_result(
    step: Step, number: str, history: StepHistory, entries: Sequence[JournalEntry]
) -> StepResult:
    facts = history.facts
    output = [line for line in sanitize_lines(history.last_output) if line.strip()] if history.status else []
    state, message = _choose_state(history, was_reached=bool(entries)), history.message
    if state in (StepState.WAITING, StepState.CANCELLED) and _was_stopped_by_user(entries):
        state = StepState.CANCELLED if _has_begun(history, entries) else StepState.PENDING
        if history.state is StepState.WAITING:
            message = ""  # a question that is no longer open
    had_nothing_to_do = facts.get("not_needed") or facts.get("not_repeated")
    was_skipped_by_user = history.state is StepState.SKIPPED and not had_nothing_to_do
    entry_notes = (_describe_notable_entry(*pair) for pair in _pair_with_states(entries))
    group_notes = (group.format_line() for group in read_item_groups(facts) if group.note)
    return StepResult(
        step.key,
        number,
        sanitize(step.title, 200),
        state,
        has_warning=bool(facts.get(WARNING_FACT)) or was_skipped_by_user or _was_failure_accepted(entries),
        message=sanitize(message, MAX_MESSAGE_LENGTH),
        commands=tuple(dict.fromkeys(_read_command(entry) for entry in entries if entry.kind == "command")),
        output=tuple(output[-MAX_OUTPUT_LINES:]),
        notes=(*filter(None, entry_notes), *group_notes),
    )


def _pair_with_states(entries: Sequence[JournalEntry]) -> Iterator[tuple[JournalEntry, str]]:
    """Yield each entry of a step with the last state that was recorded up to it."""
    state = ""
    for entry in entries:
        if entry.kind == "state":
            state = entry.get_text("state")
        yield entry, state


def _is_answer(entry: JournalEntry, choice: UserChoice) -> bool:
    return entry.kind == "answer" and entry.get_text("choice") == choice


def _was_failure_accepted(entries: Sequence[JournalEntry]) -> bool:
    """Return whether the user continued although the last attempt had failed."""
    was_accepted = False
    for entry, state in _pair_with_states(entries):
        if entry.kind == "attempt":
            was_accepted = False
        elif state == StepState.FAILED and _is_answer(entry, UserChoice.PROCEED):
            was_accepted = True
    return was_accepted


def _was_stopped_by_user(entries: Sequence[JournalEntry]) -> bool:
    """Return whether the last question was answered with "Stop here", and no resumed run has asked again."""
    for entry in reversed(entries):
        if entry.kind == "answer" or entry.get_text("state") == StepState.WAITING:
            return _is_answer(entry, UserChoice.STOP)
    return False


def _has_begun(history: StepHistory, entries: Sequence[JournalEntry]) -> bool:
    """Return whether a command was announced, or a step without one began to wait for its result."""
    return history.has_started or any(entry.get_text("state") == StepState.VERIFYING for entry in entries)


def _choose_state(history: StepHistory, *, was_reached: bool) -> StepState:
    if history.facts.get(ALREADY_DONE_FACT) is True:
        return StepState.SKIPPED
    if history.state not in (None, StepState.RUNNING, StepState.VERIFYING):
        return history.state or StepState.PENDING
    if history.status:
        return StepState.FAILED
    return StepState.RUNNING if was_reached else StepState.PENDING


def _read_command(entry: JournalEntry) -> tuple[str, str]:
    argv = entry.facts.get("argv")
    arguments = [str(argument) for argument in argv] if isinstance(argv, list) else []
    return sanitize(entry.get_text("host"), 200), sanitize(format_shell_command(arguments), 1000)


def _describe_notable_entry(entry: JournalEntry, state: str) -> str:
    """Describe an entry that the step's last state does not tell, or return "" for any other."""
    if _is_answer(entry, UserChoice.STOP):
        return STOPPED_NOTE
    if _is_answer(entry, UserChoice.PROCEED):
        if state == StepState.FAILED:
            return CONTINUED_NOTE
        phrase = sanitize(entry.get_text("text"), 200)
        return f"Confirmed by typing “{phrase}”." if phrase else "Confirmed."
    if entry.kind == "attempt":
        return f"Attempt {sanitize(str(entry.facts.get('number')), 10)} was started."
    if entry.kind == "ended" and entry.facts.get("status") != 0:
        return f"The command ended with exit code {sanitize(str(entry.facts.get('status')), 10)}."
    if entry.kind in {"trouble", "lock broken"}:
        return sanitize(entry.get_text("sentence"), MAX_MESSAGE_LENGTH)
    return ""


def _combine_parts(number: str, title: str, parts: Sequence[StepResult]) -> StepResult:
    return StepResult(
        parts[0].key,
        number,
        title,
        _combine_states({part.state for part in parts}),
        started_at=min((part.started_at for part in parts if part.started_at is not None), default=None),
        seconds=sum(part.seconds for part in parts),
        has_warning=any(part.has_warning for part in parts),
        parts=tuple(parts),
    )


def _combine_states(states: set[StepState]) -> StepState:
    for state in (StepState.FAILED, StepState.CANCELLED, StepState.WAITING, StepState.RUNNING):
        if state in states:
            return state
    if StepState.PENDING in states:
        return StepState.PENDING if len(states) == 1 else StepState.RUNNING
    return StepState.DONE if StepState.DONE in states else StepState.SKIPPED
