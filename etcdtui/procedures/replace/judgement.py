"""Decision on a member marked for removal. The dashboard imports this at its start, so it imports little."""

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
    """Decision on a removal. ``sentence``: the decision and its reason,
    ``arithmetic``: the quorum after the removal.

    ``hint``: the alternative. ``warning``: a reason against an allowed removal. ``instead``: the better
    command. ``only_removed``: the member is not replaced.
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
