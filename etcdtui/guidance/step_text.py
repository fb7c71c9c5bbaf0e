"""What the dashboard and the command line show below the sentence of a step or a refusal."""

from __future__ import annotations

from etcdtui.advice_text import list_commands
from etcdtui.guidance.next_step import NextStep, NextStepKind


def format_manual_command(command: str, host: str) -> str:
    """The host is a comment, so that it may be copied with the command."""
    return f"$ {command}   # on {host}" if host else f"$ {command}"


def commands_to_json(*texts: str) -> dict[str, object]:
    """Return the JSON fields for the commands that the texts hold."""
    commands = list_commands(*texts)
    return {"command": commands[0] if commands else None, "commands": commands}


def list_step_details(step: NextStep | None, shown_text: str) -> list[str]:
    """Return a line for each part of the step that ``shown_text`` lacks. The lines are not sanitized."""
    if step is None:
        return []
    lines = _list_missing_parts(step, shown_text, "Next step: ")
    if step.fallback is not None:
        lines += _list_missing_parts(step.fallback, " ".join((shown_text, *lines)), "If that is impossible: ")
    return lines


def _list_missing_parts(step: NextStep, shown_text: str, lead_in: str) -> list[str]:
    lines = []
    if step.message.removesuffix(".").casefold() not in shown_text.casefold():
        lines.append(f"{lead_in}{step.message}")
    if step.kind is NextStepKind.MANUAL and step.command:
        if step.command not in f"{shown_text} {step.message}":
            lines.append(format_manual_command(step.command, step.host))
        elif step.host:
            lines.append(f"Run that command on {step.host}.")
    return lines
