"""Finding: the fact in one line, the next step in another, and the evidence, which `enter` opens."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from enum import StrEnum
from typing import TYPE_CHECKING

from etcdtui.model.cluster.health import ClusterHealth, Level, MemberHealth, MemberState
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.alerts import Alert
from etcdtui.model.findings.codes import Code
from etcdtui.model.members import Member
from etcdtui.way_on import WayOn

if TYPE_CHECKING:
    from etcdtui.model.diagnosis.causes import Cause

NO_HOST, NO_NETWORK = "no-host", "no-network"  # keys: no host lets us in; none can be reached at all
SLOW_DISK = "slow-disk"  # key of the finding about all members with slow flushes


class Severity(StrEnum):
    """From worst to best, in the order of declaration."""

    CRITICAL = "critical"
    WARNING = "warning"
    ADVICE = "advice"
    GOOD = "good"


@dataclass(frozen=True, slots=True)
class Finding:
    """``sentence``: the fact, ``next_step``: what to do, with its key.

    ``key`` tells findings of one code apart, and is constant while the problem lasts.
    ``effect_of``: keys of findings that explain this one; if one of them exists, this one becomes its
    evidence. ``member_id``: the member whose diagnosis `enter` opens. ``host_key``: fingerprint of an SSH
    host key that the user has to confirm. ``cause``: what the diagnosis of that member found.
    """

    code: Code
    key: str
    severity: Severity
    sentence: str
    evidence: str = ""
    next_step: str = ""
    subject: str = ""
    host_key: str = ""
    member_id: int | None = None
    effect_of: tuple[str, ...] = ()
    cause: Cause | None = None
    way: WayOn | None = None  # what ``next_step`` says, where it is about a member
    alert: Alert | None = None


Rule = Callable[[ClusterView, ClusterHealth], Iterator[Finding]]


def member_key(member: Member) -> str:
    """Key of the finding about a failed member."""
    return f"member-{member.hex_id}"


def slow_key(member: Member) -> str:
    """Key of the finding about a slow member."""
    return f"slow-{member.hex_id}"


def bottleneck_key(member: Member) -> str:
    """Key of the finding about the cause of a member's slowness."""
    return f"bottleneck-{member.hex_id}"


def failed_members(health: ClusterHealth) -> tuple[MemberHealth, ...]:
    """Voters that do not vote now, except those that were not queried yet."""
    return tuple(
        row
        for row in health.members
        if not row.votes and row.state not in (MemberState.LEARNER, MemberState.UNKNOWN)
    )


def only_leaderless(health: ClusterHealth, row: MemberHealth) -> bool:
    """Whether a member runs, and lacks only the leader that no member has without a quorum."""
    return row.runs and health.level is Level.NO_QUORUM
