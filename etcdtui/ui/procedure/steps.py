"""The steps of a run as a list: one entry for each phase."""

from rich.cells import cell_len

from etcdtui.procedures.engine.phases import PlanPhase
from etcdtui.procedures.engine.procedure import Gate, ManualTask, Step
from etcdtui.procedures.states import GateKind, StepState
from etcdtui.text import format_short_duration, sanitize
from etcdtui.ui.procedure.run_state import ACTIVE_STATES, COMPLETED_STATES, DisplayedRun
from etcdtui.ui.rendering.styled_text import (
    Line,
    Paragraph,
    Role,
    Span,
    fit_to_width,
    measure_width,
    muted_line,
    to_plain_text,
    wrap_line,
)
from etcdtui.ui.rendering.symbols import STEP_SYMBOLS, STEP_WARNING_SYMBOL
from etcdtui.ui.widgets.item_list import ListEntry

MAX_ROW_WIDTH = 78  # cells; unless a title needs more, a note further right would be too far from it
MAX_PHRASE_LENGTH = 16  # longer phrases are not shown in the list
PREFIX_WIDTH = 7  # cells before a title: symbol and number
PART_PREFIX_WIDTH = PREFIX_WIDTH + 2
MIN_TITLE_WIDTH = 12  # cells
USUAL_NOTE_WIDTH = 12  # cells, as in "2 of 3  14 s"
NOTE_GAP = 2  # cells between a title and its note
MIN_PART_ROWS = 3  # with fewer spare rows, no parts are shown


def make_step_entries(
    run: DisplayedRun, width: int, *, spare_rows: int = 0, selected_key: str | None = None
) -> list[ListEntry]:
    """Return one entry for each phase: symbol, number, title, and the expected question or the result.

    ``spare_rows`` are used for the steps within the phases, starting with the selected phase.
    """
    width = min(width, max(MAX_ROW_WIDTH, measure_step_rows(run)))
    entries = _make_entries(run, width, _choose_visible_parts(run, spare_rows, selected_key))
    excess_rows = sum(len(entry.paragraphs) for entry in entries) - len(run.phases) - spare_rows
    if spare_rows > 0 and excess_rows > 0:  # some titles were wrapped
        return _make_entries(run, width, _choose_visible_parts(run, spare_rows - excess_rows, selected_key))
    return entries


def measure_step_rows(run: DisplayedRun) -> int:
    """Return the width that every title needs with a usual note. It does not change during a run."""
    rows = [(PREFIX_WIDTH, phase.title, phase.steps) for phase in run.phases]
    rows += [
        (PART_PREFIX_WIDTH, step.title, (step,))
        for phase in run.phases
        if len(phase.steps) > 1
        for step in phase.steps
    ]
    return max(
        prefix_width
        + cell_len(run.format_step_title(title, *steps))
        + NOTE_GAP
        + max(USUAL_NOTE_WIDTH, cell_len(describe_user_input(steps)))
        for prefix_width, title, steps in rows
    )


def _make_entries(
    run: DisplayedRun, width: int, parts_by_phase: dict[str, tuple[Step, ...]]
) -> list[ListEntry]:
    entries: list[ListEntry] = []
    for number, phase in enumerate(run.phases, 1):
        rows = _render_row(run, phase, width, number)
        if reason := explain_skipped_phase(run, phase):
            rows += wrap_line(muted_line(f"{' ' * PREFIX_WIDTH}{reason}"), width, PREFIX_WIDTH)
        parts = parts_by_phase.get(phase.key, ())
        for step in parts:
            rows += _render_row(run, PlanPhase(step.title, (step,)), width)
        if parts and len(parts) < len(phase.steps):
            rows.append(muted_line(f"{' ' * PREFIX_WIDTH}… {len(parts)} of {len(phase.steps)} shown"))
        entries.append(ListEntry(phase.key, tuple(Paragraph(row, PREFIX_WIDTH) for row in rows)))
    return entries


def _is_skipped(run: DisplayedRun, phase: PlanPhase) -> bool:
    return all(run.records[step.key].state is StepState.SKIPPED for step in phase.steps)


def explain_skipped_phase(run: DisplayedRun, phase: PlanPhase) -> str:
    """Return why none of its steps was needed. The others only follow from the first."""
    first = run.records[phase.key]
    if len(phase.steps) == 1 or not _is_skipped(run, phase) or first.already_done:
        return ""
    has_own_news = any(
        run.records[step.key].warning or run.records[step.key].skipped_by_user for step in phase.steps
    )
    return "" if has_own_news else run.format_prose(first.message).removeprefix("Skipped: ")


def _choose_visible_parts(
    run: DisplayedRun, spare_rows: int, selected_key: str | None
) -> dict[str, tuple[Step, ...]]:
    """Return the steps to list below each phase: the selected one first, then its neighbours."""
    selected_index = next((index for index, phase in enumerate(run.phases) if phase.key == selected_key), 0)
    ordered_phases = (*run.phases[selected_index:], *reversed(run.phases[:selected_index]))
    parts: dict[str, tuple[Step, ...]] = {}
    for phase in ordered_phases:
        steps = phase.steps
        if len(steps) == 1 or explain_skipped_phase(run, phase):
            continue
        if len(steps) > spare_rows:
            if spare_rows >= MIN_PART_ROWS:  # the last row says that steps are left out
                parts[phase.key] = _select_steps_around_current(run, steps, spare_rows - 1)
            break
        parts[phase.key] = steps
        spare_rows -= len(steps)
    return parts


def _select_steps_around_current(run: DisplayedRun, steps: tuple[Step, ...], count: int) -> tuple[Step, ...]:
    current_index = sum(run.records[step.key].state in COMPLETED_STATES for step in steps)
    first_index = max(0, min(current_index - count // 2, len(steps) - count))
    return steps[first_index : first_index + count]


def choose_step_symbol(run: DisplayedRun, step: Step) -> Span:
    return _describe_phase(run, PlanPhase(step.title, (step,)))[0]


def _describe_phase(run: DisplayedRun, phase: PlanPhase) -> tuple[Span, str, bool]:
    """Return a phase's symbol, its note, and whether it is active. Warnings and skips change the symbol."""
    state, was_not_run = _combine_step_states(run, phase)
    symbol = STEP_SYMBOLS[state]
    note = "not run" if was_not_run else _format_phase_note(run, phase, state)
    if state is StepState.DONE and any(run.records[step.key].warning for step in phase.steps):
        symbol = STEP_WARNING_SYMBOL
        note = f"warning  {note}".rstrip()
    skipped_count = sum(run.records[step.key].skipped_by_user for step in phase.steps)
    if state is StepState.DONE and skipped_count:
        symbol = STEP_WARNING_SYMBOL
        note = f"{skipped_count} skipped  {note}".rstrip()
    return symbol, note, state in ACTIVE_STATES and not was_not_run


def _render_row(run: DisplayedRun, phase: PlanPhase, width: int, number: int | None = None) -> list[Line]:
    """Render a line of the plan or, without a ``number``, a step within one. A long title is wrapped."""
    symbol, note, is_active = _describe_phase(run, phase)
    symbol_text, symbol_role = symbol
    title_role = Role.MUTED if number is None else Role.PLAIN
    if is_active:
        title_role = Role.STRONG
    prefix: Line = ((f"{' ' * PREFIX_WIDTH}{symbol_text} ", symbol_role),)
    if number is not None:
        if not run.has_started and symbol == STEP_SYMBOLS[StepState.PENDING]:
            symbol_text = " "
        prefix = ((f" {symbol_text} ", symbol_role), (f"{number:>2}  ", Role.MUTED))
    note = f"{' ' * NOTE_GAP}{note}" if note else ""
    prefix_width = measure_width(prefix)
    title_width = max(MIN_TITLE_WIDTH, width - prefix_width - cell_len(note))
    first_line, *other_lines = wrap_line(
        ((run.format_step_title(phase.title, *phase.steps), title_role),), title_width
    )
    title = fit_to_width(to_plain_text(first_line).rstrip(), title_width)
    is_waiting = symbol == STEP_SYMBOLS[StepState.WAITING]
    return [
        (*prefix, (title, title_role), (note, Role.WARN if is_waiting else Role.MUTED)),
        *(((" " * prefix_width, Role.PLAIN), *line) for line in other_lines),
    ]


def _combine_step_states(run: DisplayedRun, phase: PlanPhase) -> tuple[StepState, bool]:
    """Return the combined state of the phase's steps, and whether the run finished before the phase ran."""
    records = [run.records[step.key] for step in phase.steps]
    run_finished = run.finished is not None
    if run_finished and any(record.is_prechecking or record.state is StepState.WAITING for record in records):
        return StepState.WAITING, True
    if any(record.is_prechecking for record in records):
        return StepState.RUNNING, False
    states = [record.state for record in records]
    for state in (StepState.FAILED, StepState.CANCELLED, *ACTIVE_STATES):
        if state in states:
            return state, False
    if all(state in COMPLETED_STATES for state in states):
        combined_state = StepState.DONE if StepState.DONE in states else StepState.SKIPPED
        return combined_state, False
    if any(state in COMPLETED_STATES for state in states) and run.is_running:
        return StepState.RUNNING, False
    return StepState.PENDING, False


def _format_phase_note(run: DisplayedRun, phase: PlanPhase, state: StepState) -> str:
    """Return the note after a phase's title: the input that it will need, or its progress and duration."""
    if state is StepState.PENDING:
        confirmed_step = run.step_to_confirm_with_plan or run.confirmed_with_plan
        open_steps = (step for step in phase.steps if step.key not in run.confirmed_keys)
        return describe_user_input(tuple(step for step in open_steps if step is not confirmed_step))
    if state is StepState.SKIPPED:
        was_needed = not all(run.records[step.key].already_done for step in phase.steps)
        return state.value if was_needed else f"{state.value}, already done"
    state_label = "" if state in {StepState.DONE, StepState.RUNNING, StepState.VERIFYING} else state.value
    seconds = sum(run.get_working_seconds(step) for step in phase.steps)
    if state is StepState.WAITING:
        waiting_steps = (step for step in phase.steps if run.records[step.key].state is state)
        waiting = f"{state_label}  {format_short_duration(max(map(run.get_step_seconds, waiting_steps)))}"
        return f"{format_short_duration(seconds, 's')}, then {waiting}" if seconds >= 1 else waiting
    duration = format_short_duration(seconds, "s") if seconds >= 1 or state in ACTIVE_STATES else ""
    done_count = sum(1 for step in phase.steps if run.records[step.key].state in COMPLETED_STATES)
    progress = (
        f"{done_count} of {len(phase.steps)}" if state in ACTIVE_STATES and len(phase.steps) > 1 else ""
    )
    return "  ".join(text for text in (state_label, progress, duration) if text)


def describe_user_input(steps: tuple[Step, ...]) -> str:
    """Describe the most demanding thing that the user has to do in these steps."""
    phrase_gate = next((step.gate for step in steps if step.gate.kind is GateKind.PHRASE), None)
    if phrase_gate is not None:
        return _describe_phrase(phrase_gate)
    confirm_steps = [step for step in steps if step.gate.kind is GateKind.CONFIRM]
    manual_steps = [step for step in steps if isinstance(step.action, ManualTask)]
    if any(map(_is_input_certain, confirm_steps)):
        return "confirm"
    if any(map(_is_input_certain, manual_steps)):
        return "manual"
    if confirm_steps:
        return "confirm if needed"
    return "manual if needed" if manual_steps else ""


def _is_input_certain(step: Step) -> bool:
    return step.skip_if is None and not step.may_need_no_input


def _describe_phrase(gate: Gate) -> str:
    phrase = sanitize(gate.phrase)
    return f"type {phrase}" if len(phrase) <= MAX_PHRASE_LENGTH else "type a phrase"
