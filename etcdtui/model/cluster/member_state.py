"""State of each member, from its own report or from its failure to respond. Pure."""

from __future__ import annotations

from dataclasses import dataclass, replace
from enum import StrEnum

from etcdtui.model.cluster.measurements.latency import LatencySeries, percentile
from etcdtui.model.cluster.platform import PodFacts
from etcdtui.model.cluster.view import ClusterView, EndpointView, HostView
from etcdtui.model.members import EndpointStatus, Member
from etcdtui.model.problems import Fault, Problem
from etcdtui.text import age

SLOW_READ = 0.1  # seconds; etcd logs "apply request took too long" from 100 ms
LAGGING = 1000  # raft entries behind the leader above which a member has not caught up
RECENT, FEWEST = 5, 3  # samples of a median
CALM = 10  # quick samples in a row that end even a long slow time


class MemberState(StrEnum):
    """State of a member in a word; signs and colours belong to the user interface."""

    HEALTHY = "healthy"
    SLOW = "slow"
    LEARNER = "learner"
    ALARM = "alarm"
    NO_LEADER = "no leader"
    ISOLATED = "no quorum"  # responds, but cannot confirm reads with the others
    DOWN = "down"  # nothing listens
    SILENT = "no answer"
    TLS = "TLS error"
    FOREIGN = "other cluster"  # the responding process is not the listed member
    UNSTARTED = "unstarted"
    UNKNOWN = "unknown"


WELL = frozenset({MemberState.HEALTHY, MemberState.SLOW})
VOTING = WELL | {MemberState.ALARM}  # an alarm stops writes, not votes
DENYING = frozenset({MemberState.NO_LEADER, MemberState.ISOLATED})


@dataclass(frozen=True, slots=True)
class MemberHealth:
    """A row of the member table. Ages in seconds; ``lag`` in raft entries behind the leader.

    ``since``: start of its problem. ``found_so``: the problem existed at the first reading and may be older.
    """

    member: Member
    state: MemberState
    problem: Problem | None = None
    since: float | None = None
    status: EndpointStatus | None = None  # last known status, see ``age``
    age: float | None = None
    current: bool = False  # ``status`` is current
    lag: int | None = None
    endpoint: EndpointView | None = None
    host: HostView | None = None
    pod: PodFacts | None = None
    found_so: bool = False

    def lasted(self, now: float) -> str:
        """Duration of its problem in words; empty without one."""
        if self.problem is None or self.since is None:
            return ""
        return f"{'at least ' * self.found_so}{age(now - self.since)}"

    @property
    def well(self) -> bool:
        return self.state in WELL

    @property
    def votes(self) -> bool:
        """Whether it recently confirmed a read with the others."""
        return self.state in VOTING

    @property
    def runs(self) -> bool:
        """Whether it responds now, also without a quorum."""
        return self.current and self.state is not MemberState.FOREIGN

    @property
    def quota(self) -> int | None:
        """Quota of its database in bytes: from its status, or before etcd 3.6 from its metrics."""
        metrics = self.endpoint.metrics.value if self.endpoint else None
        return (self.status.quota if self.status else None) or (metrics.quota if metrics else None)

    @property
    def role(self) -> str:
        """ "leader", "follower" or "learner"; empty if unknown."""
        if self.member.learner:
            return "learner"
        if not self.current or self.status is None or not self.status.leader_id:
            return ""
        return "leader" if self.status.is_leader else "follower"


def member_rows(view: ClusterView) -> tuple[MemberHealth, ...]:
    """All listed members: voters by name, then learners."""
    listed = view.members.value.members if view.members.value else ()
    leader = _leader(view)
    rows = _dated(view, [_row(view, member, leader) for member in listed])
    return tuple(sorted(rows, key=lambda r: (r.member.learner, r.member.name or "~", r.member.id)))


def _dated(view: ClusterView, rows: list[MemberHealth]) -> list[MemberHealth]:
    """Set the start of a failure from before the first reading, which the etcd operator
    knows. Only for a single failed member, and not if the operator noticed it later than we did."""
    degraded = view.api.value.condition("EtcdMembersDegraded") if view.api.value else None
    failed = [row for row in rows if not row.votes and not row.member.learner]
    if degraded is None or degraded.status != "True" or not degraded.changed or len(failed) != 1:
        return rows
    if failed[0].since is not None and failed[0].since <= degraded.changed:
        return rows
    known = replace(failed[0], since=degraded.changed, found_so=False)
    return [known if row is failed[0] and row.found_so else row for row in rows]


def is_slow(series: LatencySeries) -> bool:
    """A slow time begins when the median of the last samples exceeds the limit, and ends after as many quick
    ones in a row as it had slow ones: a process that is short of CPU often answers in time."""
    samples = series.samples
    if not any(one is not None and one > SLOW_READ for one in samples[-CALM:]):
        return False
    slow = quick = 0
    for end, sample in enumerate(samples, 1):
        if sample is None or sample <= SLOW_READ:
            quick += 1
            slow = 0 if quick >= min(slow, CALM) else slow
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
    """Raft entries behind the leader at the time this member was queried.

    A newer sample of the leader would show the load of the cluster instead of the member's lag.
    """
    if leader is None or endpoint.status.value is None or endpoint.status.at is None:
        return None
    indexes = leader.indexes
    if not indexes and leader.status.value is not None:
        indexes = ((endpoint.status.at, leader.status.value.raft_index),)
    before = [index for at, index in indexes if at <= endpoint.status.at] or [
        index for _, index in indexes[:1]
    ]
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
        problem = Problem(Fault.NO_LEADER, f"{member.label} answers, but has no leader.")
        return MemberState.NO_LEADER, problem, endpoint.reads.since
    if member.learner or status.learner:
        return MemberState.LEARNER, None, None
    reads = endpoint.reads.current(view.now, endpoint.fresh)
    if reads is None or reads.linearizable is None:
        if endpoint.reads.problem is None and endpoint.reads.at is None:
            return MemberState.UNKNOWN, None, None
        problem = endpoint.reads.problem or Problem(
            Fault.NO_QUORUM_READ, f"{member.label} has not confirmed a read with the others lately."
        )
        return MemberState.ISOLATED, problem, endpoint.reads.since
    if status.own_alarms:
        return MemberState.ALARM, None, None
    # Serializable reads: a slow leader delays the linearizable reads of all members.
    return (MemberState.SLOW if is_slow(endpoint.serializable) else MemberState.HEALTHY), None, None


def _stranger(view: ClusterView, member: Member, status: EndpointStatus) -> Problem | None:
    """The problem if another member responds at this member's address."""
    listed = view.members.value
    if listed is None or not member.listed:
        return None
    if listed.cluster_id and status.cluster_id and status.cluster_id != listed.cluster_id:
        return Problem(
            Fault.ODD,
            f"{member.label} is not at its address: another etcd answers there, of cluster "
            f"{status.cluster_id:x}, not {listed.cluster_id:x}.",
            "It was restored or bootstrapped alone: stop it before clients write to both.",
        )
    if status.member_id and status.member_id != member.id:
        return Problem(
            Fault.ODD,
            f"{member.label} is not at its address: another member answers there, {status.member_id:x}, not "
            f"{member.hex_id}.",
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
