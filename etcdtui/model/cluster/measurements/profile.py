"""A profile records what all members, their hosts and the links between them did in the same few seconds.

Rates are per second, and fractions range from 0 to 1.
"""

from __future__ import annotations

from dataclasses import dataclass

from etcdtui.model.membership.members import DiskMetrics
from etcdtui.model.sources.problems import Problem

PROFILE_MAX_AGE_SECONDS = 40.0  # a slow cluster is profiled more often than this
PROFILE_REUSE_SECONDS = 2.0  # a profile that finished this recently counts as new


@dataclass(frozen=True, slots=True)
class ProcessLoad:
    """The load of one process. ``owner`` is its pod or unit. ``cpu`` is in cores, and the rest in bytes."""

    pid: int
    name: str
    owner: str = ""
    cpu: float = 0.0
    written: float = 0.0
    memory: int = 0
    is_platform_process: bool = False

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


@dataclass(frozen=True, slots=True)
class HostLoad:
    """The load on a host.

    ``etcd`` is None if processes are not visible, for example from inside the etcd pod. ``other_processes``
    are the busiest processes apart from etcd.
    """

    idle: float = 1.0
    steal: float = 0.0
    memory_free: float = 1.0
    device: DeviceLoad | None = None
    etcd: EtcdLoad | None = None
    other_processes: tuple[ProcessLoad, ...] = ()


@dataclass(frozen=True, slots=True)
class ResourceScope:
    """A kind of Kubernetes object, in one namespace or in all namespaces."""

    kind: str
    namespace: str = ""

    def covers(self, other: ResourceScope) -> bool:
        """Return whether this scope includes ``other``.

        For some requests in a single namespace, the API server lists all objects of that kind from etcd.
        """
        return self.kind == other.kind and self.namespace in ("", other.namespace)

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


@dataclass(frozen=True, slots=True)
class MemberProfile:
    """The part of a profile that covers one member.

    ``response_delay`` is how many seconds longer than the fastest one its responses take on average, for
    requests that need no disk and are sent from its own host. ``problem`` says why a field is None.
    """

    member_id: int
    metrics: DiskMetrics | None = None
    response_delay: float | None = None
    host: HostLoad | None = None
    slow_ranges: tuple[SlowRange, ...] = ()
    problem: Problem | None = None


@dataclass(frozen=True, slots=True)
class PeerLink:
    """The shortest round trip from one member's host to another's peer port, in seconds."""

    source: int
    target: int
    seconds: float


@dataclass(frozen=True, slots=True)
class WriteSample:
    """A summary of ``count`` consecutive writes.

    It names the resource with the most bytes written, and that resource's most frequently written key.
    """

    count: int
    resource: ResourceScope
    resource_writes: int
    resource_bytes: int
    key: str
    key_writes: int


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
    could not be read.
    """

    at: float
    span: float = 0.0
    requests: tuple[AccountRequests, ...] = ()
    read_errors: tuple[str, ...] = ()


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
