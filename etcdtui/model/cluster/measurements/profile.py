"""A profile: what all members, their hosts and the links between them did in the same few seconds.

Rates are per second, shares from 0 to 1.
"""

from __future__ import annotations

from dataclasses import dataclass

from etcdtui.model.members import DiskMetrics
from etcdtui.model.problems import Problem

FRESH_PROFILE = 40.0  # seconds; a slow cluster is profiled more often than that
PROFILE_SHARED = 2.0  # seconds after its end in which a profile counts as new


@dataclass(frozen=True, slots=True)
class ProcessLoad:
    """``owner``: its pod or unit. ``vital``: part of the platform. ``cpu`` in cores, the others in bytes."""

    pid: int
    name: str
    owner: str = ""
    cpu: float = 0.0
    written: float = 0.0
    memory: int = 0
    vital: bool = False

    @property
    def label(self) -> str:
        return f"{self.name} ({self.owner or f'PID {self.pid}'})"


@dataclass(frozen=True, slots=True)
class DeviceLoad:
    """The block device of etcd's data. ``write_time``: mean seconds for a write, queue included."""

    name: str
    written: float = 0.0
    write_time: float = 0.0
    busy: float = 0.0


@dataclass(frozen=True, slots=True)
class EtcdLoad:
    """etcd's process. Seconds that its threads ran, and waited for a CPU; ``throttled``: share of the
    scheduler's periods in which it used up a quota; ``faults``: pages that it had to read from disk."""

    running: float = 0.0
    waiting: float = 0.0
    throttled: float = 0.0
    faults: float = 0.0
    written: float = 0.0


@dataclass(frozen=True, slots=True)
class HostLoad:
    """``etcd`` is None where processes cannot be seen, as from its pod. ``others``: the busiest beside it."""

    idle: float = 1.0
    steal: float = 0.0
    memory_free: float = 1.0
    device: DeviceLoad | None = None
    etcd: EtcdLoad | None = None
    others: tuple[ProcessLoad, ...] = ()


@dataclass(frozen=True, slots=True)
class Resource:
    """A kind of object, in one namespace or in all."""

    kind: str
    namespace: str = ""

    def covers(self, other: Resource) -> bool:
        """The API server lists all of a kind from etcd for some requests of one namespace."""
        return self.kind == other.kind and self.namespace in ("", other.namespace)

    def __str__(self) -> str:
        return f"{self.kind} in {self.namespace}" if self.namespace else self.kind


@dataclass(frozen=True, slots=True)
class SlowRange:
    """Reads of one resource that etcd logged as slow. ``objects`` and ``size``: of the largest answer."""

    resource: Resource
    count: int
    objects: int
    size: int


@dataclass(frozen=True, slots=True)
class MemberProfile:
    """``lateness``: mean seconds by which its answers that need no disk exceed the quickest, asked on its own
    host. ``problem``: why a part is None."""

    member_id: int
    metrics: DiskMetrics | None = None
    lateness: float | None = None
    host: HostLoad | None = None
    ranges: tuple[SlowRange, ...] = ()
    problem: Problem | None = None


@dataclass(frozen=True, slots=True)
class Link:
    """The shortest round trip from one member's host to another's peer port, in seconds."""

    source: int
    target: int
    seconds: float


@dataclass(frozen=True, slots=True)
class WriteSample:
    """Of ``count`` writes in a row: the resource with the most bytes, and its key that was written most."""

    count: int
    resource: Resource
    resource_writes: int
    resource_bytes: int
    key: str
    key_writes: int


@dataclass(frozen=True, slots=True)
class AccountRequests:
    """Like requests of one account in the audit logs. ``seconds``: the API servers' time for them all."""

    account: str
    verb: str
    resource: Resource
    count: int
    seconds: float


@dataclass(frozen=True, slots=True)
class Audit:
    """The ends of the API servers' audit logs. ``span``: seconds that they cover; ``unread``: a reason for
    each host without one."""

    at: float
    span: float = 0.0
    requests: tuple[AccountRequests, ...] = ()
    unread: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Profile:
    """``at``: its end, in epoch seconds."""

    at: float
    members: tuple[MemberProfile, ...] = ()
    links: tuple[Link, ...] = ()
    writes: WriteSample | None = None

    def member(self, member_id: int) -> MemberProfile | None:
        return next((one for one in self.members if one.member_id == member_id), None)
