"""Which keys are disabled in read-only mode and for saved files, and the messages that say so."""

from enum import Enum

from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.ui.commands import COMMANDS, LIVE_ACTIONS, WRITE_ACTIONS
from etcdtui.ui.rendering.styled_text import Line, Role

READ_ONLY_HINT = "To do that, start without --read-only and without read_only in the configuration."
READ_ONLY_BADGE: Line = ((" ", Role.PLAIN), (" READ-ONLY ", Role.NOTICE))
READ_ONLY_NOTICE: Line = (*READ_ONLY_BADGE, (" start without --read-only to change anything", Role.PLAIN))
SAVED_FILES_HINT = "Start etcdtui without --from to work on the cluster."
SAVED_FILES_BADGE: Line = ((" ", Role.PLAIN), (" SAVED ", Role.NOTICE))


class Restriction(Enum):
    """What the dashboard may not do."""

    NONE = "", frozenset[str]()
    READ_ONLY = "read-only", WRITE_ACTIONS
    SAVED_FILES = "saved", LIVE_ACTIONS

    def disables(self, action: str) -> bool:
        """``action`` is one of the app or of a screen."""
        return action.removeprefix("app.") in self.value[1]

    @property
    def notice(self) -> Line:
        if self is Restriction.SAVED_FILES:
            return (*SAVED_FILES_BADGE, (" start without --from to work on the cluster", Role.PLAIN))
        return READ_ONLY_NOTICE if self is Restriction.READ_ONLY else ()

    def make_error(self, cluster_name: str, action: str) -> NotAllowed:
        """Return the error for an action that is disabled."""
        help_text = next(
            (command.help for command in COMMANDS if command.action == action.removeprefix("app.")), ""
        )
        purpose = help_text.partition(";")[0]  # the rest says how it works
        detail = f" Disabled: {purpose[:1].lower()}{purpose[1:]}." if purpose else ""
        if self is Restriction.SAVED_FILES:
            return NotAllowed(f"These are saved files.{detail}", SAVED_FILES_HINT, code=Refusal.READ_ONLY)
        return NotAllowed(
            f"{cluster_name} is open read-only.{detail}", READ_ONLY_HINT, code=Refusal.READ_ONLY
        )
