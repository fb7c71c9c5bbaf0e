"""The commands that a gate shows."""

from __future__ import annotations

import shlex

from etcdtui.procedures.engine.gate_commands import list_confirmed_steps
from etcdtui.procedures.engine.procedure import Gate, LocalWork, ManualCommand, Procedure, Step
from etcdtui.procedures.states import GateKind
from etcdtui.text import clean, command_line, counted
from etcdtui.ui.procedure.banner import command_lines
from etcdtui.ui.rendering.styled_text import Line, Role, first_of, wrap

MAX_COMMAND_LINES = 3  # of one command; the details page has it in full
MAX_LIST_LINES = 7  # of several commands


def command_of(step: Step) -> str:
    """Return the step's exact command, as it would be typed in a shell."""
    return shlex.join(step.argv)


def render_gate_commands(procedure: Procedure, step: Step, gate: Gate, width: int) -> list[Line]:
    """Render the gate's key command, or else as many of the commands that confirming runs as fit."""
    details_key = "tab, d" if gate.kind is GateKind.PHRASE else "d"
    if gate.command:
        return command_lines(ManualCommand(gate.command, step.host), width, f"{details_key}: full command")
    confirmed_steps = list_confirmed_steps(procedure, step)
    if not confirmed_steps:
        return [(("  Confirming runs no command.", Role.MUTED),)]
    lines: list[Line] = []
    for position, confirmed in enumerate(confirmed_steps):
        command = _render_command(confirmed, width, details_key)
        if lines and len(lines) + len(command) > MAX_LIST_LINES:
            rest = counted(len(confirmed_steps) - position, "more step")
            return [*lines, ((f"  and {rest} · {details_key}: all commands", Role.MUTED),)]
        lines += command
    return lines


def _render_command(step: Step, width: int, details_key: str) -> list[Line]:
    if step.by_hand:
        return [line for command in step.by_hand for line in command_lines(command, width)]
    if not step.argv:
        if not isinstance(step.action, LocalWork):
            return []
        title = (f"  {clean(step.title, 200)}", Role.STRONG)
        return wrap((title, ("  done by etcdtui itself, without a command", Role.MUTED)), width, 4)
    shown = command_line(step.argv)
    lines = command_lines(ManualCommand(shown, step.host), width)
    if len(lines) <= MAX_COMMAND_LINES + 1 and shown == command_of(step):
        return lines
    whole = command_lines(ManualCommand(shown, step.host), width, f"{details_key}: full command")
    return [*first_of(whole[:-1], MAX_COMMAND_LINES, width), whole[-1]]
