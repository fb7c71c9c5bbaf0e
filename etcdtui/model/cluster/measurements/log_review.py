"""What etcd's logs record over their whole length, as opposed to what is measured now."""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum


class EpisodeKind(StrEnum):
    """The values appear in JSON output."""

    SLOWNESS = "slowness"
    NO_LEADER = "no-leader"
    ELECTIONS = "elections"
    CRASHES = "crashes"
    KILLS = "kills"  # runs that ended without a word, as after SIGKILL or a power failure
    RESTART_LOOP = "restart-loop"


@dataclass(frozen=True, slots=True)
class LoggedHarm:
    """A period in epoch seconds that no routine event explains.

    ``kind`` is a value of ``EpisodeKind``, and ``description`` says what happened, as in "crashed 3 times".
    """

    member: str
    kind: str
    start: float
    end: float
    description: str
    is_severe: bool = False
    shows_slow_disk: bool = False


@dataclass(frozen=True, slots=True)
class LogReview:
    """``start`` is the time of the oldest line. The harms are sorted oldest first."""

    start: float
    harms: tuple[LoggedHarm, ...] = ()
    members: tuple[str, ...] = ()  # whose logs had any lines
