"""The commands that a gate shows."""

from __future__ import annotations

import shlex

from etcdtui.procedures.engine.gate_commands import list_confirmed_steps
from etcdtui.procedures.engine.procedure import Gate, LocalWork, ManualCommand, Procedure, Step
from etcdtui.procedures.states import GateKind
from etcdtui.text import format_count, format_shell_command, sanitize
from etcdtui.ui.procedure.banner import render_command_lines
from etcdtui.ui.rendering.styled_text import Line, Role, Span, truncate_lines, wrap_line

MAX_COMMAND_LINES = 3  # of one command; the details page has it in full
MAX_LIST_LINES = 7  # of several commands


def format_exact_command(step: Step) -> str:
    """Return the step's exact command, as it would be typed in a shell."""
    return shlex.join(step.argv)


def render_gate_commands(procedure: Procedure, step: Step, gate: Gate, width: int) -> list[Line]:
    """Render the gate's main command, or else as many commands of the steps that it confirms as fit."""
    # While a phrase is being typed, Tab must first move the focus out of the input field.
    details_key = "tab, d" if gate.kind is GateKind.PHRASE else "d"
    if gate.command:
        return render_command_lines(
            ManualCommand(gate.command, step.host), width, f"{details_key}: full command"
        )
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
    """Render what a step runs. A long command is shortened, with a hint on how to see all of it."""
    if step.manual_commands:
        return [line for command in step.manual_commands for line in render_command_lines(command, width)]
    if not step.argv:
        if not isinstance(step.action, LocalWork):
            return []
        return wrap_line(
            (_format_title(step), ("  done by etcdtui itself, without a command", Role.MUTED)), width, 4
        )
    short_command = format_shell_command(step.argv)
    lines = render_command_lines(ManualCommand(short_command, step.host), width)
    # One more line than the command's, because the host may be on a line of its own.
    if len(lines) <= MAX_COMMAND_LINES + 1 and short_command == format_exact_command(step):
        return lines
    *command_lines, hint_line = render_command_lines(
        ManualCommand(short_command, step.host), width, f"{details_key}: full command"
    )
    return [*truncate_lines(command_lines, MAX_COMMAND_LINES, width), hint_line]
