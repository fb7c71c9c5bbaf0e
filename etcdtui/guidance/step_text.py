"""What the dashboard and the command line show below the sentence of a step or a refusal."""

from etcdtui.advice_text import Advice, find_runnable_command, list_commands
from etcdtui.guidance.next_step import NextStep


def format_manual_command(command: str, host: str) -> str:
    """The host is a comment, so that it may be copied with the command."""
    return f"$ {command}   # on {host}" if host else f"$ {command}"


def commands_to_json(*texts: str) -> dict[str, object]:
    """Return the JSON fields for the commands that the texts hold."""
    return {"command": find_runnable_command(*texts), "commands": list_commands(*texts)}


def list_step_details(step: NextStep | None, shown_text: str) -> list[str]:
    """Return a line for each part of the step that ``shown_text`` lacks. The lines are not sanitized."""
    if step is None:
        return []
    lines = _list_missing_parts(step, shown_text, "Next step:")
    if step.fallback is not None:
        lines += _list_missing_parts(step.fallback, Advice(shown_text, *lines), "If that is impossible:")
    return lines


def _list_missing_parts(step: NextStep, shown_text: str, lead_in: str) -> list[str]:
    if step.message.removesuffix(".").casefold() not in shown_text.casefold():
        return [Advice(lead_in, step.instruction)]
    shown_commands = list_commands(shown_text)
    return [command for command in list_commands(step.instruction) if command not in shown_commands]
