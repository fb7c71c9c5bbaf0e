"""The health of the whole cluster: a level, the quorum and a one-sentence summary."""

from dataclasses import dataclass, field
from enum import IntEnum

from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.invariants.checks import (
    Invariant,
    InvariantCheck,
    InvariantState,
    list_active_alarms,
)
from etcdtui.model.cluster.member_state import (
    MemberHealth,
    MemberState,
    is_latency_slow,
)
from etcdtui.model.cluster.platform import HostFacts
from etcdtui.model.cluster.quorum import Quorum
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.sources.failures import ACCESS_FAULTS
from etcdtui.model.sources.unknown import Unknown, UnknownReason

__all__ = [
    "ClusterHealth",
    "HealthLevel",
    "MemberHealth",
    "MemberState",
    "describe_member_state",
    "is_latency_slow",
]

ELECTION_SECONDS = 5.0  # twice the longest election timeout that OpenShift sets


class HealthLevel(IntEnum):
    """The health level of a cluster. Its value is the exit code of ``etcdtui status``."""

    HEALTHY = 0
    DEGRADED = 1
    NO_QUORUM = 2
    UNKNOWN = 3

    @property
    def label(self) -> str:
        return {0: "HEALTHY", 1: "DEGRADED", 2: "NO QUORUM", 3: "UNKNOWN"}[self.value]

    @property
    def json_value(self) -> str:
        """The ``verdict`` in JSON, as the manual gives it."""
        return "CANNOT TELL" if self is HealthLevel.UNKNOWN else self.label


@dataclass(frozen=True, slots=True)
class ClusterHealth:
    """The assessed health of a cluster.

    ``age`` is the number of seconds since the oldest confirmed read that the assessment relies on or, without
    such a read, since the latest known fact. ``expected_members`` is the number of control plane nodes if all
    voters are healthy but there are fewer voters than nodes; otherwise it is 0.
    """

    level: HealthLevel
    quorum: Quorum
    summary: str
    # "operator" if the status came from the API because etcd itself did not respond, and "output" if it
    # came from pasted output.
    source: str = "etcd"
    age: float | None = None
    members: tuple[MemberHealth, ...] = field(default=())
    expected_members: int = 0
    invariants: tuple[InvariantCheck, ...] = ()
    # Enough members run, and have been without quorum for no longer than an election takes.
    is_electing: bool = False

    @property
    def violations(self) -> tuple[InvariantCheck, ...]:
        return tuple(check for check in self.invariants if check.is_violated)

    def find_violation(self, invariant: Invariant) -> InvariantCheck | None:
        return next((check for check in self.violations if check.invariant is invariant), None)

    @property
    def has_pending_checks(self) -> bool:
        return any(check.state is InvariantState.PENDING for check in self.invariants)

    @property
    def has_space_again(self) -> bool:
        """Whether a NOSPACE alarm only needs to be disarmed. Members that are down do not count."""
        members = [row for row in self.members if not row.is_detached]
        return bool(members) and all(row.is_far_below_quota for row in members)

    @property
    def write_outage(self) -> str:
        """Why a cluster that has quorum takes no writes, in a few words. It is empty in all other cases."""
        if self.level is not HealthLevel.DEGRADED:
            return ""
        alarms = list_active_alarms(self.members)
        if "CORRUPT" in alarms:
            return "CORRUPT alarm"
        if "NOSPACE" in alarms:
            return "NOSPACE alarm" if self.has_space_again else "database full"
        if self.find_violation(Invariant.NO_ALARM):  # saved without any member's status
            return "alarm active"
        return "nothing commits" if self.find_violation(Invariant.WRITES_COMMIT) else ""

    @property
    def leader(self) -> MemberHealth | None:
        return next((row for row in self.members if row.role == "leader"), None)

    @property
    def is_stalled_with_leader(self) -> bool:
        """Whether reads time out although a majority follows the leader, as in an overloaded cluster.

        A leader that loses contact with a majority steps down within seconds, so this is not a partition.
        """
        leader = self.leader
        if self.level is not HealthLevel.NO_QUORUM or leader is None or not leader.is_running:
            return False
        following_count = sum(
            row.is_running and row.status is not None and row.status.leader_id == leader.member.id
            for row in self.members
            if not row.member.learner
        )
        return following_count >= self.quorum.needed

    def find_member(self, member_id: int) -> MemberHealth | None:
        return next((row for row in self.members if row.member.id == member_id), None)

    @property
    def all_voters_healthy(self) -> bool:
        """Whether all existing voters are healthy, even if the control plane has more nodes than voters."""
        if [check.invariant for check in self.violations] == [Invariant.API_CURRENT]:  # not etcd's fault
            return all(row.is_healthy for row in self.members if not row.member.learner)
        return self.level is HealthLevel.HEALTHY or self.expected_members > 0

    @property
    def is_confirmed_by_etcd(self) -> bool:
        """Whether the members themselves gave the verdict. The operator's report may be old."""
        return self.source == "etcd" and self.level is not HealthLevel.UNKNOWN

    @property
    def needs_second_opinion(self) -> bool:
        """Whether another query host might get a better result."""
        return self.level in (HealthLevel.NO_QUORUM, HealthLevel.UNKNOWN)


def is_host_outside_cluster(view: ClusterView, health: ClusterHealth, host: HostView) -> bool:
    """Return whether the host has neither a member nor a node, so it was replaced or is misconfigured."""
    nodes = view.platform.nodes
    if isinstance(nodes, Unknown) or not nodes or not health.members:
        return False
    known_names = {node.name for node in nodes}
    known_names |= {row.member.name for row in health.members}
    known_names |= {row.host.name for row in health.members if row.host is not None}
    return host.name not in known_names and host.node not in known_names


def describe_member_state(state: MemberState) -> str:
    """Return the phrase that follows a member's name in a sentence, such as "is not responding"."""
    return {
        MemberState.UNRESPONSIVE: "is not responding",
        MemberState.TLS_ERROR: "fails the TLS handshake",
        MemberState.ALARM: "has an alarm",
        MemberState.DIVERGED: "holds different data",
        MemberState.NO_LEADER: "has no leader",
        MemberState.ISOLATED: "cannot reach the quorum",
        MemberState.UNSTARTED: "never started",
        MemberState.FOREIGN: "is not the listed member",
        MemberState.UNKNOWN: "has not responded yet",
    }.get(state, f"is {state.value}")


def advise_on_api_access(view: ClusterView) -> str:
    """Return what to do if the API login is what prevents querying etcd, and "" otherwise."""
    if any(host.access_method is AccessMethod.SSH for host in view.hosts):
        return ""
    for problem in (view.api.problem, *(host.link.problem for host in view.hosts)):
        if problem is not None and problem.fault in ACCESS_FAULTS:
            return problem.hint
    if are_nodes_forbidden(view) and not view.hosts:
        return "Log in with the cluster-reader role, or specify a node: --ssh core@HOST"
    return ""


def are_nodes_forbidden(view: ClusterView) -> bool:
    nodes = view.platform.nodes
    return isinstance(nodes, Unknown) and nodes.reason is UnknownReason.FORBIDDEN


def is_local_clock_wrong(view: ClusterView, facts: HostFacts) -> bool:
    """Return whether all hosts agree with this host's clock, so that it is the local clock that is wrong."""
    with_clock = [
        host.facts.value
        for host in view.hosts
        if host.facts.value and host.facts.value.clock_offset is not None
    ]
    return len(with_clock) > 1 and all(
        host_facts.clock_agrees_with(facts.clock_offset or 0.0, facts.clock_error)
        for host_facts in with_clock
    )


def list_blocking_nospace_members(
    view: ClusterView, health: ClusterHealth, *, needs_operator: bool
) -> list[MemberHealth]:
    """Return the members whose NOSPACE alarm blocks a procedure.

    During the alarm the API rejects writes. A procedure needs them if it relies on the etcd operator
    (``needs_operator``), or if it reaches a host through a debug pod.
    """
    has_operator = view.last_platform.has_etcd_operator
    uses_operator = needs_operator and view.api_configured and has_operator is not False
    needs_api_writes = uses_operator or any(host.access_method is not AccessMethod.SSH for host in view.hosts)
    return [row for row in health.members if needs_api_writes and row.has_only_nospace_alarm]
