"""Derives each member's state from its own report, or from its failure to respond."""

from dataclasses import dataclass, replace
from enum import StrEnum

from etcdtui.model.cluster.identity_key import cache_per_view
from etcdtui.model.cluster.invariants.revisions import compare_revisions
from etcdtui.model.cluster.measurements.latency import LatencySeries, compute_percentile
from etcdtui.model.cluster.platform import PodFacts
from etcdtui.model.cluster.view import ClusterView, EndpointView, HostView
from etcdtui.model.membership.members import EndpointStatus, Member
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.unknown import Unknown, get_seen
from etcdtui.text import format_short_duration

SLOW_READ_SECONDS = 0.1  # etcd logs "apply request took too long" from 100 ms
MAX_LAG_ENTRIES = 1000  # a member further behind the leader has not caught up
MEDIAN_WINDOW_SAMPLES, MIN_MEDIAN_SAMPLES = 5, 3
RECOVERY_SAMPLES = 10  # this many fast samples in a row end any slow period


class MemberState(StrEnum):
    """The state of a member in a word or two. Symbols and colours are left to the user interface."""

    HEALTHY = "healthy"
    SLOW = "slow"
    LEARNER = "learner"
    ALARM = "alarm"
    DIVERGED = "data differs"  # votes, but its revision contradicts the majority
    NO_LEADER = "no leader"
    ISOLATED = "no quorum"  # responds, but cannot confirm reads with the others
    DOWN = "down"  # nothing is listening
    UNRESPONSIVE = "no answer"
    TLS_ERROR = "TLS error"
    FOREIGN = "other cluster"  # the responding process is not the listed member
    UNSTARTED = "unstarted"
    UNKNOWN = "unknown"


HEALTHY_STATES = frozenset({MemberState.HEALTHY, MemberState.SLOW})
# An alarm blocks writes, but not votes.
VOTING_STATES = HEALTHY_STATES | {MemberState.ALARM, MemberState.DIVERGED}
NO_QUORUM_STATES = frozenset({MemberState.NO_LEADER, MemberState.ISOLATED})
# Seen to take no part in the cluster. One whose certificate clients reject may still apply every write.
_DETACHED_STATES = NO_QUORUM_STATES | {
    MemberState.DOWN,
    MemberState.UNRESPONSIVE,
    MemberState.FOREIGN,
    MemberState.UNSTARTED,
}


@dataclass(frozen=True, slots=True)
class MemberHealth:
    """A row of the member table.

    Ages are in seconds, and ``lag`` is in raft entries behind the leader. ``since`` is when the problem
    started. ``predates_monitoring`` means that the problem already existed at the first reading, so it may be
    older than ``since``.
    """

    member: Member
    state: MemberState
    problem: SourceFailure | None = None
    since: float | None = None
    status: EndpointStatus | None = None  # last known status, see ``age``
    age: float | None = None
    is_current: bool = False  # whether ``status`` is up to date
    lag: int | None = None
    endpoint: EndpointView | None = None
    host: HostView | None = None
    pod: PodFacts | None = None  # as last seen; ``view.platform`` tells an absent one from an unknown one
    predates_monitoring: bool = False

    def format_problem_duration(self, now: float) -> str:
        """Return how long the problem has lasted, such as "at least 5m", or "" if there is no problem."""
        if self.problem is None or self.since is None:
            return ""
        if self.predates_monitoring and now == self.since:  # as in saved files that do not date it
            return ""
        prefix = "at least " if self.predates_monitoring else ""
        return f"{prefix}{format_short_duration(now - self.since)}"

    @property
    def is_healthy(self) -> bool:
        return self.state in HEALTHY_STATES

    @property
    def is_voting(self) -> bool:
        """Whether the member recently confirmed a read with the quorum."""
        return self.state in VOTING_STATES

    @property
    def is_detached(self) -> bool:
        return self.state in _DETACHED_STATES

    @property
    def is_running(self) -> bool:
        """Whether the member is responding now, with or without quorum."""
        return self.is_current and self.state is not MemberState.FOREIGN

    @property
    def has_only_nospace_alarm(self) -> bool:
        has_alarm = self.state is MemberState.ALARM
        return has_alarm and self.status is not None and self.status.alarms == ("NOSPACE",)

    @property
    def quota(self) -> int | None:
        """The database quota in bytes, from the member's status or, before etcd 3.6, from its metrics."""
        if self.status and self.status.quota:
            return self.status.quota
        metrics = self.endpoint.metrics.value if self.endpoint else None
        return metrics.quota if metrics else None

    @property
    def is_far_below_quota(self) -> bool:
        """A NOSPACE alarm stays after space was freed, and after the member that raised it was removed."""
        return bool(self.status and self.quota and self.status.db_size < self.quota / 2)

    @property
    def role(self) -> str:
        """The member's role: "leader", "follower" or "learner", or empty if it is unknown."""
        if self.member.learner:
            return "learner"
        if not self.is_current or self.status is None or not self.status.leader_id:
            return ""
        return "leader" if self.status.is_leader else "follower"


@cache_per_view
def build_member_rows(view: ClusterView) -> tuple[MemberHealth, ...]:
    """Return a row for every listed member: voters first, sorted by name, then learners."""
    members = view.members.value.members if view.members.value else ()
    leader = _find_leader_endpoint(view)
    rows = _backdate_failure_from_operator(
        view, [_build_member_row(view, member, leader) for member in members]
    )
    diverged_ids = compare_revisions(view).minority_ids
    rows = [
        replace(row, state=MemberState.DIVERGED) if row.is_healthy and row.member.id in diverged_ids else row
        for row in rows
    ]
    # "~" sorts members without a name last.
    return tuple(sorted(rows, key=lambda row: (row.member.learner, row.member.name or "~", row.member.id)))


def _backdate_failure_from_operator(view: ClusterView, rows: list[MemberHealth]) -> list[MemberHealth]:
    """Return the rows, with the operator's start time for a failure that began before monitoring did.

    This applies only if exactly one member has failed, and not if the operator noticed the failure later than
    we did.
    """
    degraded = view.last_platform.seen_etcd_operator.find_condition("EtcdMembersDegraded")
    failed = [row for row in rows if not row.is_voting and not row.member.learner]
    if degraded is None or degraded.status != "True" or not degraded.changed_at or len(failed) != 1:
        return rows
    (failed_row,) = failed
    if failed_row.since is not None and failed_row.since <= degraded.changed_at:
        return rows
    # During a rolling reboot, the condition may still be about the previous node.
    if not failed_row.predates_monitoring or failed_row.member.name not in degraded.message:
        return rows
    backdated = replace(failed_row, since=degraded.changed_at, predates_monitoring=False)
    return [backdated if row is failed_row else row for row in rows]


def is_latency_slow(series: LatencySeries) -> bool:
    """Return whether the series ends in a slow period.

    A slow period starts when the median of the recent samples exceeds the threshold. It ends after as many
    consecutive fast samples as it had slow ones, because a process that is short of CPU often responds in
    time.
    """
    samples = series.samples
    if not any(
        latency is not None and latency > SLOW_READ_SECONDS for latency in samples[-RECOVERY_SAMPLES:]
    ):
        return False
    slow_count = fast_count = 0  # slow_count is 0 outside a slow period
    for end, sample in enumerate(samples, 1):
        if sample is None or sample <= SLOW_READ_SECONDS:
            fast_count += 1
            if fast_count >= min(slow_count, RECOVERY_SAMPLES):
                slow_count = 0
        elif slow_count:
            slow_count += 1
            fast_count = 0
        elif _is_mostly_slow(samples[:end][-MEDIAN_WINDOW_SAMPLES:]):  # a slow period starts
            slow_count = MIN_MEDIAN_SAMPLES
            fast_count = 0
    return slow_count > 0


def _is_mostly_slow(samples: tuple[float | None, ...]) -> bool:
    successful = [latency for latency in samples if latency is not None]
    return (
        len(successful) >= MIN_MEDIAN_SAMPLES
        and (compute_percentile(successful, 0.5) or 0.0) > SLOW_READ_SECONDS
    )


def _find_leader_endpoint(view: ClusterView) -> EndpointView | None:
    for endpoint in view.endpoints:
        status = endpoint.status.get_if_fresh(view.now, endpoint.max_age)
        if status is not None and status.is_leader:
            return endpoint
    return None


def _build_member_row(view: ClusterView, member: Member, leader: EndpointView | None) -> MemberHealth:
    endpoint = view.find_endpoint(member)
    host = view.find_member_host(member)
    pod = None
    if member.name and view.is_name_owner(member):
        pod = get_seen(view.last_platform.find_pod_on_node(member.name), None)
    if endpoint is None:
        state = MemberState.UNKNOWN if member.started else MemberState.UNSTARTED
        return MemberHealth(member, state, host=host, pod=pod)
    status = endpoint.status.value
    is_current = endpoint.status.get_if_fresh(view.now, endpoint.max_age) is not None
    state, problem, since = _determine_state(view, member, endpoint)
    return MemberHealth(
        member,
        state,
        problem,
        since,
        status,
        age=endpoint.status.age(view.now),
        is_current=is_current,
        lag=_compute_lag(endpoint, leader) if is_current and not _lacks_index(view, endpoint) else None,
        endpoint=endpoint,
        host=host,
        pod=pod,
        predates_monitoring=problem is not None and (endpoint.status.read_at is None or bool(view.pasted)),
    )


def _lacks_index(view: ClusterView, endpoint: EndpointView) -> bool:
    return view.pasted is not None and not (endpoint.status.value and endpoint.status.value.raft_applied)


def _compute_lag(endpoint: EndpointView, leader: EndpointView | None) -> int | None:
    """Return how many raft entries the member was behind the leader when it was queried.

    Comparing with a newer sample of the leader would measure the load on the cluster instead of the member's
    lag.
    """
    if leader is None or endpoint.status.value is None or endpoint.status.read_at is None:
        return None
    history = leader.raft_index_history  # oldest first
    earlier_indexes = [index for timestamp, index in history if timestamp <= endpoint.status.read_at]
    if earlier_indexes:
        leader_index = earlier_indexes[-1]
    elif history:  # all samples of the leader are newer, so the oldest is the closest
        _, leader_index = history[0]
    elif leader.status.value is not None:
        leader_index = leader.status.value.raft_index
    else:
        return None
    return max(0, leader_index - endpoint.status.value.raft_applied)


def _determine_state(
    view: ClusterView, member: Member, endpoint: EndpointView
) -> tuple[MemberState, SourceFailure | None, float | None]:
    """Return the member's state, its problem if it has one, and the time when that problem started."""
    status = endpoint.status.get_if_fresh(view.now, endpoint.max_age)
    if status is None:
        problem = endpoint.status.problem
        if problem is None:
            return MemberState.UNKNOWN, None, None
        if problem.fault is Fault.NOT_SAVED and endpoint.reads.value is not None:
            return MemberState.HEALTHY, None, None  # Only its health check was pasted, and it passed.
        return _STATE_BY_FAULT.get(problem.fault, MemberState.UNKNOWN), problem, endpoint.status.failing_since
    identity_problem = _check_member_identity(view, member, status)
    if identity_problem is not None:
        return MemberState.FOREIGN, identity_problem, None
    if not status.leader_id:
        problem = SourceFailure(Fault.NO_LEADER, f"{member.label} is responding, but has no leader.")
        return MemberState.NO_LEADER, problem, endpoint.reads.failing_since
    if member.learner or status.learner:
        return MemberState.LEARNER, None, None
    reads = endpoint.reads.get_if_fresh(view.now, endpoint.max_age)
    if reads is None or reads.linearizable is None:
        if reads is None and endpoint.reads.problem is None:  # a reading that expired is no failure
            return MemberState.UNKNOWN, None, None
        problem = endpoint.reads.problem or SourceFailure(
            Fault.NO_QUORUM_READ, f"{member.label} has not completed a quorum read recently."
        )
        return MemberState.ISOLATED, problem, endpoint.reads.failing_since
    if status.own_alarms:
        return MemberState.ALARM, None, None
    # Use serializable reads, because a slow leader delays the linearizable reads of all members.
    state = MemberState.SLOW if is_latency_slow(endpoint.serializable) else MemberState.HEALTHY
    return state, None, None


def _check_member_identity(view: ClusterView, member: Member, status: EndpointStatus) -> SourceFailure | None:
    """Return a problem if a different member responds at this member's address, and None otherwise."""
    member_list = view.member_list
    if isinstance(member_list, Unknown) or not member.listed:
        return None
    if status.cluster_id and status.cluster_id != member_list.cluster_id:
        return SourceFailure(
            Fault.UNEXPECTED_RESPONSE,
            f"{member.label} is not at its address: the etcd responding there belongs to cluster "
            f"{status.cluster_id:x}, not {member_list.cluster_id:x}.",
            "It was restored or bootstrapped on its own. Stop it before clients write to both clusters.",
        )
    if status.member_id and status.member_id != member.id:
        return SourceFailure(
            Fault.UNEXPECTED_RESPONSE,
            f"{member.label} is not at its address: the member responding there is {status.member_id:x}, "
            f"not {member.hex_id}.",
            "Compare the member list with the hosts before you change anything.",
        )
    return None


_STATE_BY_FAULT = {
    Fault.REFUSED: MemberState.DOWN,
    Fault.UNREACHABLE: MemberState.DOWN,
    Fault.DROPPED: MemberState.DOWN,
    Fault.SILENT: MemberState.UNRESPONSIVE,
    Fault.TLS: MemberState.TLS_ERROR,
    Fault.NO_LEADER: MemberState.NO_LEADER,
}
