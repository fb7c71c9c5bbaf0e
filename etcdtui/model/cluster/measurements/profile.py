"""A profile records what all members, their hosts and the links between them did in the same few seconds,
and what the members logged in the minutes before.

Rates are per second, and fractions range from 0 to 1.
"""

from collections.abc import Callable
from dataclasses import dataclass
from enum import StrEnum

from etcdtui.model.membership.members import DiskMetrics
from etcdtui.model.sources.failures import SourceFailure

PROFILE_MAX_AGE_SECONDS = 40.0  # a slow cluster is profiled more often than this
PROFILE_REUSE_SECONDS = 2.0  # a profile that finished this recently counts as new
LARGE_RESPONSE_BYTES = 1 << 20
# The kinds that have another name in etcd's keys than in the API.
_API_NAME_BY_KEY_NAME = {
    "accesstokens": "oauthaccesstokens",
    "authorizetokens": "oauthauthorizetokens",
    "clientauthorizations": "oauthclientauthorizations",
    "clients": "oauthclients",
    "useridentities": "identities",
    "controllers": "replicationcontrollers",
    "ingress": "ingresses",
}


@dataclass(frozen=True, slots=True)
class ProcessLoad:
    """The load of one process. ``owner`` is its pod or unit. ``cpu`` is in cores, and the rest in bytes.

    ``is_blocked`` means that it was waiting for a disk at both ends of the measurement.
    """

    pid: int
    name: str
    owner: str = ""
    cpu: float = 0.0
    written: float = 0.0
    memory: int = 0
    is_platform_process: bool = False
    read: float = 0.0
    is_blocked: bool = False

    @property
    def label(self) -> str:
        owner = self.owner or f"PID {self.pid}"
        return f"{self.name} ({owner})"


@dataclass(frozen=True, slots=True)
class DeviceLoad:
    """The load on the block device that holds etcd's data.

    ``write_time`` is the mean duration of a write in seconds, including the time in the queue.
    """

    name: str
    written: float = 0.0
    write_time: float = 0.0
    busy: float = 0.0
    read: float = 0.0


@dataclass(frozen=True, slots=True)
class EtcdLoad:
    """The load of the etcd process.

    ``running`` and ``waiting`` are the seconds that its threads ran and waited for a CPU. ``throttled`` is
    the fraction of scheduler periods in which it used up its CPU quota. ``faults`` counts the pages that it
    had to read from disk.
    """

    running: float = 0.0
    waiting: float = 0.0
    throttled: float = 0.0
    faults: float = 0.0
    written: float = 0.0
    read: float = 0.0
    memory: int = 0


@dataclass(frozen=True, slots=True)
class HostLoad:
    """The load on a host.

    ``etcd`` is None if processes are not visible, for example from inside the etcd pod. ``other_processes``
    are the busiest processes apart from etcd. ``memory_total`` is in bytes.
    """

    idle: float = 1.0
    steal: float = 0.0
    memory_free: float = 1.0
    device: DeviceLoad | None = None
    etcd: EtcdLoad | None = None
    other_processes: tuple[ProcessLoad, ...] = ()
    busy_cores: float = 0.0
    memory_total: int = 0
    kernel_round_trips: tuple[tuple[str, float], ...] = ()  # seconds, by the peer's address and port


@dataclass(frozen=True, slots=True)
class ResourceScope:
    """A kind of Kubernetes object, in one namespace or in all namespaces."""

    kind: str
    namespace: str = ""

    def covers(self, other: ResourceScope) -> bool:
        """Return whether this scope includes ``other``.

        For some requests in a single namespace, the API server lists all objects of that kind from etcd.
        """
        is_same_kind = other.kind in (self.kind, _API_NAME_BY_KEY_NAME.get(self.kind))
        return is_same_kind and self.namespace in ("", other.namespace)

    def __str__(self) -> str:
        return f"{self.kind} in {self.namespace}" if self.namespace else self.kind


@dataclass(frozen=True, slots=True)
class SlowRange:
    """The reads of one resource that etcd logged as slow. ``objects`` and ``size`` describe the largest
    response.
    """

    resource: ResourceScope
    count: int
    objects: int
    size: int


class LogEventKind(StrEnum):
    """A kind of log message that shows a delay, or explains one."""

    SLOW_REQUEST = "slow-apply"
    FAILED_REQUEST = "failed-request"
    LARGE_READ = "large-read"  # slow because of its own size
    SLOW_TRACE = "slow-trace"
    SLOW_READ_INDEX = "slow-read-index"
    SLOW_FSYNC = "slow-flush"
    LATE_HEARTBEAT = "late-heartbeat"
    ELECTION = "election"
    LEADER_TRANSFER = "leader-transfer"
    STARTED = "started"
    BACKUP_STARTED = "backup-started"
    BACKUP_FINISHED = "backup-finished"
    DEFRAG_STARTED = "defrag-started"
    DEFRAG_FINISHED = "defrag-finished"


@dataclass(frozen=True, slots=True)
class LogEvent:
    """``count`` log messages of one kind within a second, by this machine's clock.

    ``seconds`` and ``line`` are those of the slowest.
    """

    kind: LogEventKind
    at: float
    seconds: float = 0.0
    count: int = 1
    line: str = ""


@dataclass(frozen=True, slots=True)
class MemberProfile:
    """The part of a profile that covers one member.

    ``response_delay`` is how many seconds longer than the fastest one its responses take on average, for
    requests that need no disk and are sent from its own host, and ``response_delays`` has that for each
    request. ``lifetime`` covers the time since its process started. ``problem`` says why a part is missing.
    """

    member_id: int
    metrics: DiskMetrics | None = None
    response_delay: float | None = None
    host: HostLoad | None = None
    slow_ranges: tuple[SlowRange, ...] = ()
    problem: SourceFailure | None = None
    response_delays: tuple[float, ...] = ()
    log_events: tuple[LogEvent, ...] = ()  # oldest first
    lifetime: DiskMetrics | None = None
    is_log_truncated: bool = False

    @property
    def slices(self) -> tuple[DiskMetrics, ...]:
        """The metrics of each part of the profile, oldest first."""
        if self.metrics is None:
            return ()
        return tuple(metrics for _, metrics in self.metrics.intervals) or (self.metrics,)

    def shows_throughout(self, condition: Callable[[DiskMetrics], bool]) -> bool:
        """Return whether the condition holds at the start, at the end and on average, unlike in a burst."""
        return self.metrics is not None and all(
            map(condition, (self.slices[0], self.slices[-1], self.metrics))
        )


@dataclass(frozen=True, slots=True)
class PeerLink:
    """The round trips from one member's host to another's peer port, in seconds. None got through if there
    are none. ``kernel_round_trip`` is the time until TCP's acknowledgement, which needs no process.
    """

    source: int
    target: int
    round_trips: tuple[float, ...]
    kernel_round_trip: float | None = None


@dataclass(frozen=True, slots=True)
class WriteSample:
    """A summary of ``count`` consecutive writes.

    It names the resource with the most bytes written, and that resource's most frequently written key.
    ``key_version`` is how often that key has been written since it was created.
    """

    count: int
    resource: ResourceScope
    resource_writes: int
    resource_bytes: int
    key: str
    key_writes: int
    key_version: int = 0


@dataclass(frozen=True, slots=True)
class AccountRequests:
    """Similar requests by one account in the audit logs.

    ``seconds`` is the total time that the API servers spent on them.
    """

    account: str
    verb: str
    resource: ResourceScope
    count: int
    seconds: float


@dataclass(frozen=True, slots=True)
class AuditSample:
    """The most recent entries of the API servers' audit logs.

    ``span`` is the number of seconds that they cover. ``read_errors`` has a reason for each host whose log
    could not be read. ``is_outdated`` means that the logs have no recent entries.
    """

    at: float
    span: float = 0.0
    requests: tuple[AccountRequests, ...] = ()
    read_errors: tuple[str, ...] = ()
    is_outdated: bool = False


@dataclass(frozen=True, slots=True)
class Profile:
    """A profile of the cluster. ``at`` is when it finished, in epoch seconds."""

    at: float
    members: tuple[MemberProfile, ...] = ()
    links: tuple[PeerLink, ...] = ()
    writes: WriteSample | None = None

    def find_member(self, member_id: int) -> MemberProfile | None:
        return next(
            (member_profile for member_profile in self.members if member_profile.member_id == member_id), None
        )
