"""The decision on a member that is marked for removal.

The dashboard imports this module at start-up, so it imports little.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING

from etcdtui.refusals import Refusal

if TYPE_CHECKING:
    from etcdtui.procedures.engine.procedure import ManualCommand


class Standing(StrEnum):
    """The outcome of a judgement."""

    ALLOWED = "allowed"
    DISCOURAGED = "not recommended"  # allowed, but a smaller repair is enough
    EXAMINING = "being examined"
    WAITS = "waits"  # for another marked member
    NEEDLESS = "healthy"
    REFUSED = "refused"


@dataclass(frozen=True, slots=True)
class Judgement:
    """The decision on a removal.

    ``message`` gives the decision and its reason, and ``quorum_after`` describes the quorum after the
    removal. ``hint`` is the alternative. ``warning`` is a reason against a removal that is allowed, and
    ``better_command`` is what to run instead. ``is_removal_only`` means that the member is not replaced.
    """

    standing: Standing
    sentence: str
    arithmetic: str = ""
    hint: str = ""
    only_removed: bool = False
    warning: str = ""
    instead: ManualCommand | None = None
    code: Refusal = Refusal.STALE_DATA  # if it is not allowed

    @property
    def allowed(self) -> bool:
        return self.standing in {Standing.ALLOWED, Standing.DISCOURAGED}
