"""Derives each member's state from its own report, or from its failure to respond."""

from __future__ import annotations

from dataclasses import dataclass, replace
from enum import StrEnum

from etcdtui.model.cluster.measurements.latency import LatencySeries, percentile
from etcdtui.model.cluster.platform import PodFacts
from etcdtui.model.cluster.view import ClusterView, EndpointView, HostView
from etcdtui.model.members import EndpointStatus, Member
from etcdtui.model.problems import Fault, Problem
from etcdtui.text import age

SLOW_READ = 0.1  # etcd logs "apply request took too long" from 100 ms
LAGGING = 1000  # a member further behind the leader has not caught up
RECENT, FEWEST = 5, 3
CALM = 10  # this many fast samples in a row end any slow period


class MemberState(StrEnum):
    """The state of a member in a word or two. Symbols and colours are left to the user interface."""

    HEALTHY = "healthy"
    SLOW = "slow"
    LEARNER = "learner"
    ALARM = "alarm"
    NO_LEADER = "no leader"
    ISOLATED = "no quorum"  # responds, but cannot confirm reads with the others
    DOWN = "down"  # nothing is listening
    SILENT = "no answer"
    TLS = "TLS error"
    FOREIGN = "other cluster"  # the responding process is not the listed member
    UNSTARTED = "unstarted"
    UNKNOWN = "unknown"


WELL = frozenset({MemberState.HEALTHY, MemberState.SLOW})
VOTING = WELL | {MemberState.ALARM}  # an alarm blocks writes, but not votes
DENYING = frozenset({MemberState.NO_LEADER, MemberState.ISOLATED})


@dataclass(frozen=True, slots=True)
class MemberHealth:
    """A row of the member table.

    Ages are in seconds, and ``lag`` is in raft entries behind the leader. ``since`` is when the problem
    started. ``predates_monitoring`` means that the problem already existed at the first reading, so it may be
    older than ``since``.
    """

    member: Member
    state: MemberState
    problem: Problem | None = None
    since: float | None = None
    status: EndpointStatus | None = None  # last known status, see ``age``
    age: float | None = None
    current: bool = False  # whether ``status`` is up to date
    lag: int | None = None
    endpoint: EndpointView | None = None
    host: HostView | None = None
    pod: PodFacts | None = None
    found_so: bool = False

    def lasted(self, now: float) -> str:
        """Return how long the problem has lasted, such as "at least 5m", or "" if there is no problem."""
        if self.problem is None or self.since is None:
            return ""
        prefix = "at least " if self.found_so else ""
        return f"{prefix}{age(now - self.since)}"

    @property
    def well(self) -> bool:
        return self.state in WELL

    @property
    def votes(self) -> bool:
        """Whether the member recently confirmed a read with the quorum."""
        return self.state in VOTING

    @property
    def runs(self) -> bool:
        """Whether the member is responding now, with or without quorum."""
        return self.current and self.state is not MemberState.FOREIGN

    @property
    def quota(self) -> int | None:
        """The database quota in bytes, from the member's status or, before etcd 3.6, from its metrics."""
        metrics = self.endpoint.metrics.value if self.endpoint else None
        return (self.status.quota if self.status else None) or (metrics.quota if metrics else None)

    @property
    def role(self) -> str:
        """The member's role: "leader", "follower" or "learner", or empty if it is unknown."""
        if self.member.learner:
            return "learner"
        if not self.current or self.status is None or not self.status.leader_id:
            return ""
        return "leader" if self.status.is_leader else "follower"


def member_rows(view: ClusterView) -> tuple[MemberHealth, ...]:
    """Return a row for every listed member: voters first, sorted by name, then learners."""
    listed = view.members.value.members if view.members.value else ()
    leader = _leader(view)
    rows = _dated(view, [_row(view, member, leader) for member in listed])
    return tuple(sorted(rows, key=lambda r: (r.member.learner, r.member.name or "~", r.member.id)))


def _dated(view: ClusterView, rows: list[MemberHealth]) -> list[MemberHealth]:
    """Take the start time of a failure that predates the first reading from the etcd operator.

    This applies only if exactly one member has failed, and not if the operator noticed the failure later than
    we did.
    """
    degraded = view.api.value.condition("EtcdMembersDegraded") if view.api.value else None
    failed = [row for row in rows if not row.votes and not row.member.learner]
    if degraded is None or degraded.status != "True" or not degraded.changed or len(failed) != 1:
        return rows
    if failed[0].since is not None and failed[0].since <= degraded.changed:
        return rows
    known = replace(failed[0], since=degraded.changed, found_so=False)
    return [known if row is failed[0] and row.found_so else row for row in rows]


def is_slow(series: LatencySeries) -> bool:
    """Return whether the series ends in a slow period.

    A slow period starts when the median of the recent samples exceeds the threshold. It ends after as many
    consecutive fast samples as it had slow ones, because a process that is short of CPU often responds in
    time.
    """
    samples = series.samples
    if not any(one is not None and one > SLOW_READ for one in samples[-CALM:]):
        return False
    slow = quick = 0
    for end, sample in enumerate(samples, 1):
        if sample is None or sample <= SLOW_READ:
            quick += 1
            if quick >= min(slow, CALM):
                slow = 0
        elif slow:
            slow, quick = slow + 1, 0
        elif _is_mostly_slow(samples[:end][-RECENT:]):
            slow, quick = FEWEST, 0
    return slow > 0


def _is_mostly_slow(samples: tuple[float | None, ...]) -> bool:
    answered = [one for one in samples if one is not None]
    return len(answered) >= FEWEST and (percentile(answered, 0.5) or 0.0) > SLOW_READ


def _leader(view: ClusterView) -> EndpointView | None:
    for endpoint in view.endpoints:
        status = endpoint.status.current(view.now, endpoint.fresh)
        if status is not None and status.is_leader:
            return endpoint
    return None


def _row(view: ClusterView, member: Member, leader: EndpointView | None) -> MemberHealth:
    endpoint = view.endpoint_of(member)
    host = view.host_of(member)
    api = view.api.value
    pod = api.pod_on(member.name) if api and member.name and view.holds_name(member) else None
    if endpoint is None:
        state = MemberState.UNKNOWN if member.started else MemberState.UNSTARTED
        return MemberHealth(member, state, host=host, pod=pod)
    status = endpoint.status.value
    current = endpoint.status.current(view.now, endpoint.fresh) is not None
    state, problem, since = _state(view, member, endpoint)
    return MemberHealth(
        member,
        state,
        problem,
        since,
        status,
        endpoint.status.age(view.now),
        current,
        _lag(endpoint, leader) if current else None,
        endpoint,
        host,
        pod,
        problem is not None and endpoint.status.at is None,
    )


def _lag(endpoint: EndpointView, leader: EndpointView | None) -> int | None:
    """Return how many raft entries the member was behind the leader when it was queried.

    Comparing with a newer sample of the leader would measure the load on the cluster instead of the member's
    lag.
    """
    if leader is None or endpoint.status.value is None or endpoint.status.at is None:
        return None
    indexes = leader.indexes
    if not indexes and leader.status.value is not None:
        indexes = ((endpoint.status.at, leader.status.value.raft_index),)
    before = [index for at, index in indexes if at <= endpoint.status.at]
    if not before:
        before = [index for _, index in indexes[:1]]
    return max(0, before[-1] - endpoint.status.value.raft_applied) if before else None


def _state(
    view: ClusterView, member: Member, endpoint: EndpointView
) -> tuple[MemberState, Problem | None, float | None]:
    status = endpoint.status.current(view.now, endpoint.fresh)
    if status is None:
        problem = endpoint.status.problem
        if problem is None:
            return MemberState.UNKNOWN, None, None
        return _STATE_OF.get(problem.fault, MemberState.UNKNOWN), problem, endpoint.status.since
    stranger = _stranger(view, member, status)
    if stranger is not None:
        return MemberState.FOREIGN, stranger, None
    if not status.leader_id:
        problem = Problem(Fault.NO_LEADER, f"{member.label} is responding, but has no leader.")
        return MemberState.NO_LEADER, problem, endpoint.reads.since
    if member.learner or status.learner:
        return MemberState.LEARNER, None, None
    reads = endpoint.reads.current(view.now, endpoint.fresh)
    if reads is None or reads.linearizable is None:
        if endpoint.reads.problem is None and endpoint.reads.at is None:
            return MemberState.UNKNOWN, None, None
        problem = endpoint.reads.problem or Problem(
            Fault.NO_QUORUM_READ, f"{member.label} has not completed a quorum read recently."
        )
        return MemberState.ISOLATED, problem, endpoint.reads.since
    if status.own_alarms:
        return MemberState.ALARM, None, None
    # Use serializable reads, because a slow leader delays the linearizable reads of all members.
    return (MemberState.SLOW if is_slow(endpoint.serializable) else MemberState.HEALTHY), None, None


def _stranger(view: ClusterView, member: Member, status: EndpointStatus) -> Problem | None:
    """Return a problem if a different member responds at this member's address, and None otherwise."""
    listed = view.members.value
    if listed is None or not member.listed:
        return None
    if listed.cluster_id and status.cluster_id and status.cluster_id != listed.cluster_id:
        return Problem(
            Fault.ODD,
            f"{member.label} is not at its address: the etcd responding there belongs to cluster "
            f"{status.cluster_id:x}, not {listed.cluster_id:x}.",
            "It was restored or bootstrapped on its own. Stop it before clients write to both clusters.",
        )
    if status.member_id and status.member_id != member.id:
        return Problem(
            Fault.ODD,
            f"{member.label} is not at its address: the member responding there is {status.member_id:x}, "
            f"not {member.hex_id}.",
            "Compare the member list with the hosts before you change anything.",
        )
    return None


_STATE_OF = {
    Fault.REFUSED: MemberState.DOWN,
    Fault.UNREACHABLE: MemberState.DOWN,
    Fault.DROPPED: MemberState.DOWN,
    Fault.SILENT: MemberState.SILENT,
    Fault.TLS: MemberState.TLS,
    Fault.NO_LEADER: MemberState.NO_LEADER,
}
