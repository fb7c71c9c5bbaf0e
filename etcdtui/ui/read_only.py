"""Messages for read-only mode, which disables the keys that change the cluster."""

from __future__ import annotations

from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.ui.commands import COMMANDS, WRITE_ACTIONS
from etcdtui.ui.rendering.styled_text import Line, Role

READ_ONLY_HINT = "To do that, start without --read-only and without read_only in the configuration."
READ_ONLY_BADGE: Line = ((" ", Role.PLAIN), (" READ-ONLY ", Role.NOTICE))
READ_ONLY_NOTICE: Line = (*READ_ONLY_BADGE, (" start without --read-only to change anything", Role.PLAIN))


def is_write_action(action: str) -> bool:
    """Return whether read-only mode disables this action of the app or of a screen."""
    return action.removeprefix("app.") in WRITE_ACTIONS


def make_read_only_error(cluster_name: str, action: str) -> NotAllowed:
    """Return the error for an action that read-only mode disables."""
    help_text = next(
        (command.help for command in COMMANDS if command.action == action.removeprefix("app.")), ""
    )
    lowercase_help = help_text[:1].lower() + help_text[1:]
    detail = f" Disabled: {lowercase_help}." if help_text else ""
    return NotAllowed(f"{cluster_name} is open read-only.{detail}", READ_ONLY_HINT, code=Refusal.READ_ONLY)
