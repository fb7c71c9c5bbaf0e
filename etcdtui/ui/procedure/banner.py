"""Title and banner of a procedure: a warning, a question, a failure, or the end."""

from __future__ import annotations

from etcdtui.procedures.engine.procedure import ManualCommand, ManualTask
from etcdtui.procedures.states import Choice, Ending, GateKind, StepState
from etcdtui.text import age, clean
from etcdtui.ui.procedure.run_state import ShownRun
from etcdtui.ui.rendering.styled_text import Line, Role, Span, spread, wrap
from etcdtui.ui.rendering.symbols import sign_of

WHY = {Choice.SKIP: "Why are you skipping this step?", Choice.BREAK: "Why are you breaking this lock?"}


def title(run: ShownRun, width: int) -> list[Line]:
    """Render the procedure's title and its progress."""
    name: Line = ((clean(run.procedure.title, 200), Role.STRONG),)
    return [line for part in spread(name, (_state(run),), width) for line in wrap(part, width, 2)]


def _state(run: ShownRun) -> Span:
    step = run.current
    if run.finished is not None:
        sign, role = sign_of(run.finished)
        return f"{sign} {run.finished.word} · {age(run.elapsed)}", role
    if not run.started:
        return "interrupted earlier" if run.resumed else "plan · nothing has run", Role.MUTED
    if step is None:
        return "starting", Role.ADVICE
    place = f"step {run.number(step)} of {len(run.phases)} · "
    if run.cancelling:
        return f"{place}stopping", Role.WARN
    if run.choices():
        return f"{place}waiting for you", Role.WARN
    return f"{place}{age(run.elapsed)}", Role.ADVICE


def kind_of_banner(run: ShownRun) -> str:
    """Return the style that colours the banner: "waiting", "bad" or "done"."""
    if run.finished is not None:
        if run.finished.left:
            return "waiting"  # amber: something remains to be done
        if run.finished.ending is Ending.DONE:
            return "done"
        return "bad" if run.finished.ending in {Ending.FAILED, Ending.REFUSED} else "waiting"
    step = run.current
    if step is not None and run.choices() and run.records[step.key].state is StepState.FAILED:
        return "bad"
    return "waiting"


def banner(run: ShownRun, width: int) -> list[Line]:
    """Render the warning, question, failure or result of a run. Return nothing if it needs no attention."""
    if run.finished is not None:
        sign, role = sign_of(run.finished)
        return _wrap_sentence(((f"{sign} ", role), (clean(run.finished.sentence, 4000), Role.STRONG)), width)
    if not run.started:
        return _before(run, width)
    step = run.current
    if step is None or not run.choices():
        return []
    record, gate = run.records[step.key], run.gate
    sentence = gate.refresh().prompt if record.sentence in ("", gate.prompt) else record.sentence
    words = clean(sentence or step.title, 4000)
    if record.state is StepState.FAILED:
        return _wrap_sentence((("✗ ", Role.BAD), (words, Role.STRONG)), width)
    final = gate.kind is GateKind.PHRASE
    asks: Span = ("✗ ", Role.BAD) if final else ("⏸ ", Role.WARN)
    return _wrap_sentence((asks, (words, Role.BAD if final else Role.STRONG)), width)


def _before(run: ShownRun, width: int) -> list[Line]:
    made = run.procedure
    if run.resumed:
        words = "This run was interrupted. Completed steps are kept and will not be repeated."
        return _wrap_sentence((("⏸ ", Role.WARN), (words, Role.STRONG)), width)
    if not made.warning:
        return []
    lines = _wrap_sentence(
        (("▲ NOT RECOMMENDED: ", Role.WARN), (clean(made.warning, 1000), Role.WARN)), width
    )
    return [*lines, *command_lines(made.instead, width, "y to copy")] if made.instead else lines


def command_lines(command: ManualCommand, width: int, more: str = "") -> list[Line]:
    """Render a command on its own line, ready to copy, with its host on the right."""
    left: Line = (("  $ ", Role.MUTED), (clean(command.command, 2000), Role.STRONG))
    where = f"on {clean(command.host, 100)}" if command.host else "where you run oc"
    right: Line = ((f"{where} · {more}" if more else where, Role.MUTED),)
    lines = spread(left, right, width)
    if len(lines) == 1:
        return lines
    return [*wrap(left, width, 4), (("    ", Role.PLAIN), *right)]


def _wrap_sentence(line: Line, width: int) -> list[Line]:
    return wrap(line, width, 2)


def by_human(run: ShownRun) -> bool:
    """Return whether the current step is waiting for the user to do something by hand."""
    step = run.current
    return (
        step is not None
        and isinstance(step.action, ManualTask)
        and run.records[step.key].state is StepState.WAITING
    )
