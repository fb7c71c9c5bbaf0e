"""The steps of a run as a list: one line for each phase."""

from __future__ import annotations

from rich.cells import cell_len

from etcdtui.procedures.engine.phases import PlanPhase
from etcdtui.procedures.engine.procedure import Gate, ManualTask, Step
from etcdtui.procedures.states import GateKind, StepState
from etcdtui.text import format_duration, sanitize
from etcdtui.ui.procedure.run_state import ACTIVE_STATES, DisplayedRun
from etcdtui.ui.rendering.styled_text import Paragraph, Role, Span, fit_to_width
from etcdtui.ui.rendering.symbols import STEP_SYMBOLS, STEP_WARNING_SYMBOL
from etcdtui.ui.widgets.item_list import ListEntry

MAX_TITLE_WIDTH = 52  # cells
MAX_PHRASE_LENGTH = 16  # longer phrases are not shown in the list
PREFIX_WIDTH = 7  # cells before a title: symbol and number
NOTE_GAP = 2  # cells between a title and its note

COMPLETED_STATES = frozenset({StepState.DONE, StepState.SKIPPED})


def make_step_entries(run: DisplayedRun, width: int) -> list[ListEntry]:
    """Return one entry for each phase: symbol, number, title, and the expected question or the result.

    A title is truncated if it leaves no space for that note.
    """
    titles = [sanitize(phase.title, 200) for phase in run.phases]
    title_width = min(MAX_TITLE_WIDTH, max(len(title) for title in titles))
    entries: list[ListEntry] = []
    for number, (phase, title) in enumerate(zip(run.phases, titles, strict=True), 1):
        row = _render_phase_row(run, phase, number, title, title_width, width - PREFIX_WIDTH)
        entries.append(ListEntry(phase.key, (Paragraph(row, PREFIX_WIDTH),)))
    return entries


def _render_phase_row(
    run: DisplayedRun, phase: PlanPhase, number: int, title: str, title_width: int, available_width: int
) -> tuple[Span, ...]:
    """Render a phase's symbol, number, title and note. Warnings and skipped steps change the symbol."""
    state, was_not_run = _combine_step_states(run, phase)
    symbol, role = STEP_SYMBOLS[state]
    if not run.has_started and state is StepState.PENDING:
        symbol = " "
    is_active = state in ACTIVE_STATES and not was_not_run
    note = "not run" if was_not_run else _format_phase_note(run, phase, state)
    if state is StepState.DONE and any(run.records[step.key].warning for step in phase.steps):
        symbol, role = STEP_WARNING_SYMBOL
        note = f"warning  {note}".rstrip()
    skipped_count = sum(run.records[step.key].skipped_by_user for step in phase.steps)
    if state is StepState.DONE and skipped_count:
        symbol, role = STEP_WARNING_SYMBOL
        note = f"{skipped_count} skipped  {note}".rstrip()
    note = f"{' ' * NOTE_GAP}{note}" if note else ""
    fitted_title = fit_to_width(title, min(title_width, available_width - cell_len(note)))
    return (
        (f" {symbol} ", role),
        (f"{number:>2}  ", Role.MUTED),
        (fitted_title, Role.STRONG if is_active else Role.PLAIN),
        (note, Role.WARN if state is StepState.WAITING else Role.MUTED),
    )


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
        return describe_user_input(phase.steps)
    if state is StepState.SKIPPED:
        return state.value
    state_label = "" if state in {StepState.DONE, StepState.RUNNING, StepState.VERIFYING} else state.value
    seconds = sum(run.get_step_seconds(step) for step in phase.steps)
    duration = format_duration(seconds) if seconds >= 1 or state in ACTIVE_STATES else ""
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
    if confirm_steps:
        return "confirm" if any(step.skip_if is None for step in confirm_steps) else "confirm if needed"
    return "manual" if any(isinstance(step.action, ManualTask) for step in steps) else ""


def _describe_phrase(gate: Gate) -> str:
    phrase = sanitize(gate.phrase)
    return f"type {phrase}" if len(phrase) <= MAX_PHRASE_LENGTH else "type a phrase"
