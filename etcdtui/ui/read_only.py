"""Messages for read-only mode, which disables the keys that change the cluster."""

from __future__ import annotations

from etcdtui.errors import NotAllowed
from etcdtui.refusals import Refusal
from etcdtui.ui.commands import CHANGING, COMMANDS
from etcdtui.ui.rendering.styled_text import Line, Role

HOW = "To do that, start without --read-only and without read_only in the configuration."
BADGE: Line = ((" ", Role.PLAIN), (" READ-ONLY ", Role.NOTICE))
NOTICE: Line = (*BADGE, (" start without --read-only to change anything", Role.PLAIN))


def refuses(action: str) -> bool:
    """Return whether read-only mode disables this action of the app or of a screen."""
    return action.removeprefix("app.") in CHANGING


def explain(cluster: str, action: str) -> NotAllowed:
    """Return the error for an action that read-only mode disables."""
    what = next((one.help for one in COMMANDS if one.action == action.removeprefix("app.")), "")
    told = f" Disabled: {what[:1].lower()}{what[1:]}." if what else ""
    return NotAllowed(f"{cluster} is open read-only.{told}", HOW, code=Refusal.READ_ONLY)
