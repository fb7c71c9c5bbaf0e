"""What pasted output of etcdctl and oc shows.

The view is built from these rows, and the usual rules judge it. They are kept because a table may be cut
short or filtered, and only they say what was shown.
"""

from dataclasses import dataclass
from enum import StrEnum

_LOOPBACK_HOSTS = ("127.0.0.1:", "localhost:", "[::1]:")


class OutputKind(StrEnum):
    MEMBERS = "etcdctl member list"
    STATUS = "etcdctl endpoint status"
    HEALTH = "etcdctl endpoint health"
    ALARMS = "etcdctl alarm list"
    PODS = "oc get pods"
    NODES = "oc get nodes"
    MACHINES = "oc get machines"
    CSRS = "oc get csr"
    OPERATORS = "oc get clusteroperators"
    CONTAINERS = "crictl ps"
    REPORT = "the etcd operator's message"
    ERROR = "an error message"


@dataclass(frozen=True, slots=True)
class PastedEndpoint:
    """One member in etcdctl's outputs. What they do not show is None. Sizes are in bytes, and rounded."""

    urls: tuple[str, ...]  # for clients; of a member that never started, for peers
    hex_id: str | None = None
    name: str | None = None
    is_started: bool | None = None  # None unless it is in the member list
    unknown_status: str | None = None  # in the member list, where etcdctl never prints it
    is_learner: bool | None = None
    is_leader: bool | None = None
    status_failure: str | None = None  # empty if it gave its status
    health_failure: str | None = None  # empty if it confirmed a read with the quorum
    errors: str | None = None  # those that it reports itself
    dial_error: str | None = None  # from the client's warning
    took: float | None = None
    version: str | None = None
    db_size: int | None = None
    db_in_use: int | None = None
    quota: int | None = None
    raft_term: int | None = None
    raft_index: int | None = None
    raft_applied: int | None = None
    status_number: int | None = None  # of the output that has its status
    member_id: int = 0  # in the view; a placeholder if its ID is not shown

    @property
    def label(self) -> str:
        return self.name or next(iter(self.urls), f"member {self.hex_id}")

    @property
    def is_listed(self) -> bool:
        return self.is_started is not None

    @property
    def has_passed(self) -> bool:
        return self.health_failure == "" and not self.fault

    @property
    def is_leaderless(self) -> bool:
        return "no leader" in f"{self.errors} {self.health_failure}"

    @property
    def alarms(self) -> tuple[str, ...]:
        return tuple(kind for kind in ("CORRUPT", "NOSPACE") if kind in (self.errors or ""))

    @property
    def fault(self) -> str:
        """What follows its label in a sentence, or "" if no fault of its own is shown."""
        if self.is_started is False:
            return "was added, but has not started"
        if self.is_leaderless:
            return "has no leader"
        if self.status_failure:
            return "did not answer"
        return "failed its health check" if self.health_failure else ""


@dataclass(frozen=True, slots=True)
class PastedRow:
    """Any other line of output. ``state`` is in its own words."""

    kind: OutputKind
    name: str
    state: str
    is_failing: bool = False
    concerns_etcd: bool = True  # unlike a worker, or the pod of an installer
    detail: str = ""
    meaning: str = ""  # of an error
    is_from_error: bool = False  # an alarm that no list has shown
    node: str = ""  # of a pod or a certificate request, if the row tells
    ready: int = 0  # These three count a pod's containers and their restarts.
    containers: int = 0
    restarts: int = 0


@dataclass(frozen=True, slots=True)
class PastedOutput:
    kinds: tuple[OutputKind, ...]
    endpoints: tuple[PastedEndpoint, ...]
    rows: tuple[PastedRow, ...]
    has_all_members: bool  # both ends of the member list are shown
    has_gaps: bool  # lines were left out
    has_start_of_nodes: bool = False  # The command lists every control plane node, and no line is unread.
    has_end_of_nodes: bool = False

    @property
    def members(self) -> tuple[PastedEndpoint, ...]:
        """The endpoints, without addresses that are seen to be no member's."""
        listed = tuple(endpoint for endpoint in self.endpoints if endpoint.is_listed)
        are_all_checked = all(member.has_passed or member.fault or member.is_learner for member in listed)
        return listed if self.has_all_members and are_all_checked else self.endpoints

    @property
    def is_member_list_known(self) -> bool:
        """Whether all members are shown, and every answer is known to be that of one of them."""
        return self.has_all_members and all(member.is_listed for member in self.members)

    def is_own_address(self, member: PastedEndpoint) -> bool:
        """Return whether a failure at this address is the member's. A wrong address fails too."""
        is_loopback = any(host in member.label for host in _LOOPBACK_HOSTS)
        return member.is_listed or not (self.has_all_members or is_loopback)

    def find_member(self, member_id: int) -> PastedEndpoint | None:
        return next((member for member in self.members if member.member_id == member_id), None)

    def list_rows(self, kind: OutputKind) -> list[PastedRow]:
        return [row for row in self.rows if row.kind is kind and row.concerns_etcd]

    @property
    def alarms(self) -> tuple[str, ...]:
        kinds = {row.state for row in self.list_failing(OutputKind.ALARMS)}
        return tuple(sorted(kinds.union(*(endpoint.alarms for endpoint in self.endpoints))))

    def list_failing(self, *kinds: OutputKind) -> list[PastedRow]:
        return [row for row in self.rows if row.kind in kinds and row.is_failing and row.concerns_etcd]
