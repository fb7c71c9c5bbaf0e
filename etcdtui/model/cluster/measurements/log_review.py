"""What etcd's logs record over their whole length, as opposed to what is measured now."""

from dataclasses import dataclass
from enum import StrEnum

from etcdtui.model.cluster.disruption import Disruption

RECENT_SECONDS = 6 * 3600.0  # how far back the events of a live cluster go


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
class LoggedEvent:
    """One line in the list of what happened. ``text`` is not sanitized."""

    start: float
    end: float
    text: str
    is_routine: bool = False
    is_election: bool = False
    is_severe: bool = False
    kind: Disruption = Disruption.OTHER
    members: tuple[str, ...] = ()  # to whom it happened
    meaning: str = ""  # of a category of warnings


@dataclass(frozen=True, slots=True)
class LoggedFault:
    """``code`` is that of a kind of warning or, if it ``is_fatal``, the name of a symptom."""

    member: str
    code: str
    title: str
    line: str  # the last one, which was logged at ``at``
    at: float
    count: int = 1
    meaning: str = ""
    is_fatal: bool = False


@dataclass(frozen=True, slots=True)
class LogReview:
    """``start`` is the time of the oldest line, or 0 without any. The harms are sorted oldest first."""

    start: float
    harms: tuple[LoggedHarm, ...] = ()
    members: tuple[str, ...] = ()  # whose logs had any lines
    events: tuple[LoggedEvent, ...] = ()
    verdict: str = ""  # a sentence about the warnings
    gaps: tuple[str, ...] = ()  # a sentence for each part that was not read
    read_at: float | None = None  # on a live cluster, whose logs go on
    warnings: tuple[LoggedEvent, ...] = ()  # one for each category and member, the most frequent first
    faults: tuple[LoggedFault, ...] = ()  # that no routine work explains
