"""The commands that a run shows, each with who runs it and where."""

import shlex

from etcdtui.advice_text import ShellCommand
from etcdtui.procedures.engine.gate_commands import list_confirmed_steps
from etcdtui.procedures.engine.procedure import Gate, LocalWork, ManualCommand, ManualTask, Procedure, Step
from etcdtui.procedures.plan_lines import format_fallback_note
from etcdtui.procedures.states import GateKind
from etcdtui.procedures.typed_command import format_typed_command, is_abridged
from etcdtui.text import format_count, sanitize
from etcdtui.ui.rendering.styled_text import Line, Role, Span, align_left_and_right, truncate_lines, wrap_line

MAX_COMMAND_LINES = 3  # of one command; the details page has it in full
MAX_LIST_LINES = 7  # of several commands


def format_exact_command(step: Step) -> str:
    """Return the step's exact command, quoted for a shell."""
    return shlex.join(step.argv)


def list_user_commands(step: Step) -> tuple[ManualCommand, ...]:
    """List the commands of a step that the user runs, and not etcdtui."""
    if isinstance(step.action, ManualTask) and step.argv:
        return (ManualCommand(format_typed_command(step.argv), step.host), *step.manual_commands)
    return step.manual_commands


def render_user_command(command: ManualCommand, width: int, hint: str = "") -> list[Line]:
    """Render a command that the user runs, ready to copy."""
    return _render_with_note(
        ShellCommand(command.command), _format_note("you run this", command.host, hint), width
    )


def render_own_command(command: str, host: str, width: int, hint: str = "") -> list[Line]:
    """Render a command that etcdtui runs."""
    return _render_with_note(command, _format_note("etcdtui runs this", host, hint), width)


def _format_note(who: str, host: str, hint: str) -> str:
    note = f"{who} on {sanitize(host, 100)}" if host else who
    return f"{note} · {hint}" if hint else note


def _render_with_note(command: str, note: str, width: int) -> list[Line]:
    """Render a command on its own line, with the note on the right or else below it."""
    left: Line = (("  $ ", Role.MUTED), (sanitize(command, 2000), Role.STRONG))
    right: Line = ((note, Role.MUTED),)
    lines = align_left_and_right(left, right, width)
    if len(lines) == 1:
        return lines
    is_copied = isinstance(command, ShellCommand)
    return [
        *(wrap_line(left[1:], width, 2) if is_copied else wrap_line(left, width, 4)),
        (("    ", Role.PLAIN), *right),
    ]


def render_gate_commands(procedure: Procedure, step: Step, gate: Gate, width: int) -> list[Line]:
    """Render the gate's main command, or else as many commands of the steps that it confirms as fit."""
    # While a phrase is being typed, Tab must first move the focus out of the input field.
    details_key = "tab, d" if gate.kind is GateKind.PHRASE else "d"
    if gate.command:
        return render_own_command(gate.command, step.host, width, f"{details_key}: full command")
    confirmed_steps = list_confirmed_steps(procedure, step)
    if not confirmed_steps:
        return [(("  Confirming runs no command.", Role.MUTED),)]
    lines: list[Line] = []
    for position, confirmed in enumerate(confirmed_steps):
        command = _render_command(confirmed, width, details_key)
        is_only_own_step = len(confirmed_steps) == 1 and confirmed is step
        if (confirmed.argv or confirmed.manual_commands) and not is_only_own_step:
            command = [*wrap_line((_format_title(confirmed),), width, 4), *command]
        if lines and len(lines) + len(command) > MAX_LIST_LINES:
            remaining = format_count(len(confirmed_steps) - position, "more step")
            return [*lines, ((f"  and {remaining} · {details_key}: all commands", Role.MUTED),)]
        lines += command
    return lines


def _format_title(step: Step) -> Span:
    return f"  {sanitize(step.title, 200)}", Role.PLAIN


def _render_command(step: Step, width: int, details_key: str) -> list[Line]:
    """Render what a step runs. If that is not the whole command, a hint says how to see all of it."""
    if user_commands := list_user_commands(step):
        return [line for command in user_commands for line in render_user_command(command, width)]
    if not step.argv:
        if not isinstance(step.action, LocalWork):
            return []
        note = sanitize(step.action.outline, 400) or "etcdtui does this itself"
        return truncate_lines(wrap_line((_format_title(step), (f"  {note}", Role.MUTED)), width, 4), 2, width)
    command = format_typed_command(step.argv) + format_fallback_note(step)
    lines = render_own_command(command, step.host, width)
    # One more line than the command's, because the note may be on a line of its own.
    if len(lines) <= MAX_COMMAND_LINES + 1 and not is_abridged(step.argv):
        return lines
    *command_lines, hint_line = render_own_command(command, step.host, width, f"{details_key}: full command")
    return [*truncate_lines(command_lines, MAX_COMMAND_LINES, width), hint_line]
