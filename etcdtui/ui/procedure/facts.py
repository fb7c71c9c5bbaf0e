"""Facts behind a decision, or the progress of a step: the lines between banner and step list."""

from __future__ import annotations

from collections.abc import Sequence

from etcdtui.procedures.engine.procedure import Gate, HostJob, Labelled, ManualTask, Step
from etcdtui.procedures.states import Choice, GateKind, StepState
from etcdtui.text import age, clean, command_line, size
from etcdtui.ui.procedure.banner import WHY, by_human, command_lines
from etcdtui.ui.procedure.commands import command_of, render_gate_commands
from etcdtui.ui.procedure.run_state import ShownRun, StepRecord
from etcdtui.ui.rendering.styled_text import Line, Role, Span, first_of, wrap

LABEL = 9  # cells
BAR = 30  # cells
SETTLED = (StepState.DONE, StepState.SKIPPED)

CHOICES = {
    Choice.RETRY: ("r", "Retry the step"),
    Choice.WAIT: ("w", "Keep waiting"),
    Choice.SKIP: ("x", "Skip the step (asks for a reason)"),
    Choice.BREAK: ("b", "Break the lock (asks for a reason)"),
    Choice.STOP: ("s", "Stop here and keep the changes made so far"),
}

STILL = "The checks are still running: nothing has been confirmed."


def facts(
    run: ShownRun, width: int, height: int, *, reasoning: Choice | None = None, said: str = ""
) -> list[Line]:
    """Render the facts in at most ``height`` lines, including a blank line above.

    A blank line is also added below, unless an input field follows. ``reason_for`` is the choice whose reason
    is being typed.
    """
    typed = reasoning is not None or GateKind.PHRASE in {run.gate.kind, run.ahead.kind}
    lines = _facts(run, width, reasoning)
    if said:
        lines = [*wrap(((said, Role.BAD),), width), *lines]
    margin = [()] if lines and not typed else []
    decisive = _render_confirmation(run, width) if reasoning is None else []
    room = height - 1 - len(margin)
    # The command and the prompt are at the end, and are the last to be cut
    if len(lines) > room:
        kept = decisive[-max(1, room - 1) :]
        lines = [*shorten(lines[: len(lines) - len(kept)], room - len(kept)), *kept]
    return [(), *lines, *margin]


def shorten(lines: list[Line], height: int) -> list[Line]:
    """Cut the lines to ``height``. If any are dropped, the last line says where to find them."""
    if len(lines) <= height:
        return lines
    return [*lines[: max(0, height - 1)], (("  … press d for the rest", Role.MUTED),)]


def _facts(run: ShownRun, width: int, reasoning: Choice | None) -> list[Line]:
    step = run.current
    if run.finished is not None:
        return _next_steps(run.finished.next_steps, width)
    if not run.started:
        return _summary(run, width)
    if step is None:
        return [(("Starting…", Role.MUTED),)]
    if reasoning is not None:
        return [((f"{WHY[reasoning]} ", Role.STRONG), ("Press Enter to submit.", Role.MUTED))]
    gate = run.gate
    if gate.kind is not GateKind.NONE:
        basis = labelled(gate.refresh().facts, width) or _render_instructions(step, gate, width)
        return [*basis, *([()] if basis else []), *_render_confirmation(run, width)]
    if run.choices():
        return _stuck(run, step, width)
    if run.ahead.kind is not GateKind.NONE and not run.cancelling:
        return [*_ahead(run.ahead, width), *_progress(run, step, width)]
    return _progress(run, step, width)


def _next_steps(steps: Sequence[str], width: int) -> list[Line]:
    lines: list[Line] = [(("Next", Role.STRONG),)] if steps else []
    for number, words in enumerate(steps, 1):
        step = ((f" {number}  ", Role.KEY), (clean(words, 1000), Role.PLAIN))
        lines += wrap(step, width, 4)
    return lines


def _summary(run: ShownRun, width: int) -> list[Line]:
    made = run.procedure
    open_ = [step for step in made.steps if run.records[step.key].state not in SETTLED]  # of a resumed run
    phrases = [f"“{step.gate.phrase}”" for step in open_ if step.gate.kind is GateKind.PHRASE]
    typed = (("You type", ", ".join(dict.fromkeys(phrases))),) if phrases else ()
    if made.summary:
        return labelled((*made.summary, *typed), width)
    further = [why for why in made.reasons if why != made.warning][:3]
    reasons = [line for why in further for line in wrap(((clean(why, 400), Role.PLAIN),), width)]
    return [*reasons, *labelled(typed, width)]


def labelled(told: Labelled, width: int) -> list[Line]:
    """Render each fact in at most two lines, with its label in a separate column."""
    indent = max(LABEL, *(len(label) + 2 for label, _ in told)) if told else LABEL
    lines: list[Line] = []
    for label, words in told:
        line = ((f"{label:<{indent}}", Role.MUTED), (clean(words, 1000), Role.PLAIN))
        lines += first_of(wrap(line, width, indent), 2, width)
    return lines


def _render_instructions(step: Step, gate: Gate, width: int) -> list[Line]:
    """Render the step's reason as instructions, if the user has to do or check something by hand."""
    by_hand = step.action is None or isinstance(step.action, ManualTask)
    if not by_hand or step.ask is not None or step.why == gate.prompt:
        return []
    return wrap(((clean(step.why, 2000), Role.PLAIN),), width)


def _render_confirmation(run: ShownRun, width: int) -> list[Line]:
    """Render the commands of the current gate and the phrase to type. Return nothing if there is no gate."""
    step, gate = run.current, run.gate
    if step is None or gate.kind is GateKind.NONE:
        return []
    lines = render_gate_commands(run.procedure, step, gate, width)
    if gate.kind is GateKind.PHRASE:
        typed: Line = (
            ("Type ", Role.PLAIN),
            (clean(gate.phrase), Role.KEY),
            (" and press Enter:", Role.PLAIN),
        )
        lines += [*([()] if lines else []), typed]
    return lines


def _stuck(run: ShownRun, step: Step, width: int) -> list[Line]:
    """Render the commands to run by hand, if any, then the possible answers with their keys."""
    lines: list[Line] = []
    if by_human(run):
        lines += [line for command in step.by_hand for line in command_lines(command, width)]
        record = run.records[step.key]
        if record.awaiting not in record.sentence:  # otherwise the banner already shows it
            lines += [*([()] if lines else []), *_awaited(record, width)]
    choices = [(key, words) for choice, (key, words) in CHOICES.items() if choice in run.choices()]
    if lines and choices:
        lines.append(())
    if Choice.GO in run.choices():
        choices.insert(0, ("enter", "Continue"))
    return lines + [((f"  {key:<7}", Role.KEY), (words, Role.PLAIN)) for key, words in choices]


def _ahead(gate: Gate, width: int) -> list[Line]:
    """Render the upcoming question while its checks are still running."""
    if gate.kind is GateKind.PHRASE:
        words: Line = (
            ("Checking. You can type ", Role.PLAIN),
            (clean(gate.phrase), Role.KEY),
            (" now, and press Enter when prompted.", Role.PLAIN),
        )
    else:
        words = ((f"{clean(gate.prompt, 600)} ".lstrip(), Role.PLAIN), ("Checking first…", Role.WARN))
    return wrap(words, width, 2)


def _progress(run: ShownRun, step: Step, width: int) -> list[Line]:
    """Render the running step, its progress, what it is waiting for, and its command."""
    record = run.records[step.key]
    head: Line = (
        ("● ", Role.ADVICE),
        (clean(step.title, 200), Role.STRONG),
        (f"  {age(run.elapsed_of(step))}", Role.MUTED),
    )
    lines = wrap(head, width, 2)
    # The last measurement is smaller than the final size, so it is hidden after the command's end.
    ended = record.state in {StepState.VERIFYING, StepState.DONE}
    if record.measured is not None and (record.total or not ended):
        lines += wrap(_bytes(step, record), width, 2)
    lines += _awaited(record, width)
    if step.argv and record.state is StepState.RUNNING and not record.checked:
        command = (("  $ ", Role.MUTED), (clean(command_line(step.argv), 2000), Role.PLAIN))
        lines += first_of(wrap(command, width, 4), 2, width)
    return lines


def _awaited(record: StepRecord, width: int) -> list[Line]:
    if not record.awaiting:
        return []
    return wrap((("  ", Role.PLAIN), (clean(record.awaiting, 4000), Role.MUTED)), width, 2)


def _bytes(step: Step, record: StepRecord) -> Line:
    """Render the bytes transferred, the total, the rate and the time left."""
    measured = record.measured or 0
    expected = step.action.expected if isinstance(step.action, HostJob) else None
    total = record.total or expected or 0
    about = "" if record.total else "about "
    spans: list[Span] = [("  ", Role.PLAIN)]
    if total:
        share = min(1.0 if record.total else 0.99, measured / total)
        full = int(BAR * share)
        spans += [
            ("█" * full, Role.ADVICE),
            ("─" * (BAR - full), Role.MUTED),
            (f" {int(100 * share)} %", Role.STRONG),
        ]
    spans.append((f"  {size(measured)}", Role.STRONG))
    spans.append((f" of {about}{size(total)}" if total else " written", Role.MUTED))
    if record.rate:
        spans.append((f"  {size(int(record.rate))}/s", Role.PLAIN))
    if record.left is not None:
        spans.append((f"  {age(record.left)} left", Role.PLAIN))
    return tuple(spans)


def copied(run: ShownRun, steps: tuple[Step, ...]) -> str:
    """Return the text for the clipboard: the alternative command, the manual commands, or the exact ones."""
    if not run.started and run.procedure.instead is not None:
        return run.procedure.instead.command
    by_hand = [one.command for step in steps for one in step.by_hand]
    return "\n".join(by_hand or [command_of(step) for step in steps if step.argv])
