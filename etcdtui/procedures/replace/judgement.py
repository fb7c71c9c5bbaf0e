"""What a mark and a plan show of a replacement's obstacles.

The dashboard imports this module at start-up, so it imports little.
"""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING

from etcdtui.guidance.refusals import Refusal

if TYPE_CHECKING:
    from etcdtui.procedures.engine.procedure import ManualCommand


class RemovalStatus(StrEnum):
    """The outcome of a judgement."""

    ALLOWED = "allowed"
    DISCOURAGED = "not recommended"  # allowed, but a smaller repair is enough
    DIAGNOSING = "being examined"
    WAITING = "waits"  # for another marked member
    UNNECESSARY = "healthy"
    REFUSED = "refused"


@dataclass(frozen=True, slots=True)
class RemovalJudgement:
    """The decision on a removal.

    ``message`` gives the decision and its reason, and ``quorum_after`` describes the quorum after the
    removal. ``hint`` is the alternative. ``warning`` is a reason against a removal that is allowed, and
    ``better_command`` is what to run instead. ``is_removal_only`` means that the member is not replaced.
    """

    status: RemovalStatus
    message: str
    quorum_after: str = ""
    hint: str = ""
    is_removal_only: bool = False
    warning: str = ""
    better_command: ManualCommand | None = None
    code: Refusal = Refusal.STALE_DATA  # if it is not allowed

    @property
    def allowed(self) -> bool:
        return self.status in {RemovalStatus.ALLOWED, RemovalStatus.DISCOURAGED}
