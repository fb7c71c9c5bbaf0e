"""The steps of a run as a list: one line for each phase."""

from __future__ import annotations

from rich.cells import cell_len

from etcdtui.procedures.engine.phases import Phase
from etcdtui.procedures.engine.procedure import Gate, ManualTask, Step
from etcdtui.procedures.states import GateKind, StepState
from etcdtui.text import age, clean
from etcdtui.ui.procedure.run_state import ACTIVE, ShownRun
from etcdtui.ui.rendering.styled_text import Paragraph, Role, Span, fit
from etcdtui.ui.rendering.symbols import STEP, WARNED
from etcdtui.ui.widgets.item_list import Item

TITLE = 52  # cells
PHRASE = 16  # longer phrases are not shown in the list
LEAD = 7  # cells before a title: symbol and number
GAP = 2  # cells between a title and its note

SETTLED = frozenset({StepState.DONE, StepState.SKIPPED})


def rows(run: ShownRun, width: int) -> list[Item]:
    """Return one entry for each phase: symbol, number, title, and the expected question or the result.

    A title is truncated if it leaves no space for that note.
    """
    titles = [clean(phase.title, 200) for phase in run.phases]
    column = min(TITLE, max(len(title) for title in titles))
    return [
        Item(phase.key, (Paragraph(_row(run, phase, number, title, column, width - LEAD), LEAD),))
        for number, (phase, title) in enumerate(zip(run.phases, titles, strict=True), 1)
    ]


def _row(run: ShownRun, phase: Phase, number: int, title: str, column: int, room: int) -> tuple[Span, ...]:
    state, left = _state(run, phase)
    sign, role = STEP[state]
    if not run.started and state is StepState.TO_COME:
        sign = " "
    strong = state in ACTIVE and not left
    note = "not run" if left else _note(run, phase, state)
    if state is StepState.DONE and any(run.records[step.key].warning for step in phase.steps):
        (sign, role), note = WARNED, f"warning  {note}".rstrip()
    omitted = sum(run.records[step.key].omitted for step in phase.steps)
    if state is StepState.DONE and omitted:
        (sign, role), note = WARNED, f"{omitted} skipped  {note}".rstrip()
    note = f"{' ' * GAP}{note}" if note else ""
    return (
        (f" {sign} ", role),
        (f"{number:>2}  ", Role.MUTED),
        (fit(title, min(column, room - cell_len(note))), Role.STRONG if strong else Role.PLAIN),
        (note, Role.WARN if state is StepState.WAITING else Role.MUTED),
    )


def _state(run: ShownRun, phase: Phase) -> tuple[StepState, bool]:
    """Return the combined state of the phase's steps, and whether the run finished before the phase ran."""
    records = [run.records[step.key] for step in phase.steps]
    ended = run.finished is not None
    if ended and any(record.checked or record.state is StepState.WAITING for record in records):
        return StepState.WAITING, True
    if any(record.checked for record in records):
        return StepState.RUNNING, False
    states = [record.state for record in records]
    for state in (StepState.FAILED, StepState.CANCELLED, *ACTIVE):
        if state in states:
            return state, False
    if all(state in SETTLED for state in states):
        return StepState.SKIPPED if StepState.DONE not in states else StepState.DONE, False
    if any(state in SETTLED for state in states) and run.running:
        return StepState.RUNNING, False
    return StepState.TO_COME, False


def _note(run: ShownRun, phase: Phase, state: StepState) -> str:
    if state is StepState.TO_COME:
        return asks(phase.steps)
    if state is StepState.SKIPPED:
        return state.value
    word = "" if state in {StepState.DONE, StepState.RUNNING, StepState.VERIFYING} else state.value
    seconds = sum(run.elapsed_of(step) for step in phase.steps)
    took = age(seconds) if seconds >= 1 or state in ACTIVE else ""
    done = sum(1 for step in phase.steps if run.records[step.key].state in SETTLED)
    part = f"{done} of {len(phase.steps)}" if state in ACTIVE and len(phase.steps) > 1 else ""
    return "  ".join(words for words in (word, part, took) if words)


def asks(steps: tuple[Step, ...]) -> str:
    """Describe the most demanding thing that the user has to do in these steps."""
    phrase = next((step.gate for step in steps if step.gate.kind is GateKind.PHRASE), None)
    if phrase is not None:
        return _typed(phrase)
    confirmed = [step for step in steps if step.gate.kind is GateKind.CONFIRM]
    if confirmed:
        return "confirm" if any(step.skip_if is None for step in confirmed) else "confirm if needed"
    return "manual" if any(isinstance(step.action, ManualTask) for step in steps) else ""


def _typed(gate: Gate) -> str:
    phrase = clean(gate.phrase)
    return f"type {phrase}" if len(phrase) <= PHRASE else "type a phrase"
