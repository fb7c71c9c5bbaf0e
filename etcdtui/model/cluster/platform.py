"""Facts about hosts and the Kubernetes platform around etcd."""

from __future__ import annotations

import re
from dataclasses import dataclass
from enum import StrEnum
from typing import Final, Literal

from etcdtui.model.backups.host_files import FoundFile
from etcdtui.model.backups.time_taken import ASTRAY, HostClock
from etcdtui.model.cluster.lock import Lock
from etcdtui.model.cluster.restore_pod import RestorePod

GUARD_OVERRIDE: Final = "useUnsupportedUnsafeNonHANonProductionUnstableEtcd"  # turns the quorum guard off
FULL: Final = 0.98  # share of used disk space from which writes may fail


@dataclass(frozen=True, slots=True)
class DiskSpace:
    """Space of a filesystem in bytes and inodes."""

    path: str
    total: int
    free: int
    inodes_free: int | None = None

    @property
    def used_share(self) -> float:
        return 1 - self.free / self.total if self.total else 1.0

    @property
    def full(self) -> bool:
        """Whether writes may fail."""
        return (bool(self.total) and self.used_share >= FULL) or self.inodes_free == 0


@dataclass(frozen=True, slots=True)
class Certificate:
    """A certificate file on a host with its expiry, epoch seconds.

    A CA bundle expires with the signer in use. A rotation keeps the old one beside the new, and the end of
    one that is no longer used does no harm.
    """

    path: str
    not_after: float

    @property
    def bundle(self) -> bool:
        return "/configmaps/" in self.path

    @property
    def signer(self) -> str:
        """The secret of its authority."""
        metrics = re.search(r"metrics-ca-bundle\.crt$|metrics-proxy-|/etcd-serving-metrics-", self.path)
        return "etcd-metric-signer" if metrics else "etcd-signer"

    def is_capped_by(self, bundle: Certificate) -> bool:
        """Whether its signer ends no later than it does: a new certificate would gain nothing."""
        return bundle.bundle and bundle.signer == self.signer and bundle.not_after < self.not_after + 60


CLOCK_LIMIT: Final = 1.0  # seconds; from this difference etcd warns about a peer's clock
UNHEARD: Final = 3 * 3600.0
"""Seconds without a measurement after which a time server counts as lost; chrony polls every 17 min."""


@dataclass(frozen=True, slots=True)
class TimeSource:
    """The time server that a host's clock follows, empty without one.

    ``offset``: host clock minus the server's; ``silent``: time since the last measurement, both in seconds.
    ``instead``: what the host is set up to follow instead of a server. ``disabled``: chronyd must not run.
    """

    server: str = ""
    offset: float | None = None
    silent: float | None = None
    instead: Literal["", "PTP", "local"] = ""  # local: its own clock, which it serves to the others
    disabled: bool = False

    @property
    def lost(self) -> bool:
        """Whether the clock runs free: it drifts, mostly by a second within a day or two."""
        return (self.silent or 0) > UNHEARD if self.server else not self.instead

    @property
    def without_chrony(self) -> bool:
        """Whether the host is set up without chrony, which must not be started there."""
        return self.instead == "PTP" or (self.disabled and not self.server)


@dataclass(frozen=True, slots=True)
class HostFacts:
    """Facts from one reading of a host."""

    hostname: str
    clock_offset: float | None = None  # host clock minus local clock in seconds
    utc_offset: int | None = None  # the host's local time minus UTC in seconds
    data_disk: DiskSpace | None = None
    data_directory: str = ""  # etcd's
    data_mounted: bool = False  # etcd's data folder is a mount point: moving data out of it means copying
    pacemaker: bool = False  # it is set up on this host
    leftovers: tuple[str, ...] = ()  # files in the data folder that are not etcd's: a restore needs it empty
    backup_disk: DiskSpace | None = None
    manifests: tuple[str, ...] = ()
    certificates: tuple[Certificate, ...] = ()  # the member's own and the two CA bundles
    backup_directory: str = ""
    searched: tuple[str, ...] = ()  # folders searched for backups
    backups: tuple[FoundFile, ...] = ()
    backups_cut: int = 0  # number of files missing in ``backups`` because there are too many
    backup_script: bool = False
    etcdctl: str = ""  # "path", "container", or "" if missing
    openssl: bool = False
    running_jobs: tuple[str, ...] = ()
    # Start of the oldest running backup job by the host's clock; None without one.
    writing_since: float | None = None
    whole: bool = True  # if False, only etcd's pod was readable: backups, jobs and locks are unknown
    lock: Lock | None = None  # of a procedure that changes this host or all hosts
    # digest of file names and times in the searched folders; constant while nothing changes
    changes: str = ""
    time_source: TimeSource | None = None  # None without chrony
    clock_error: float = 0.0  # seconds by which ``clock_offset`` may be wrong after a slow answer
    restore_pod: RestorePod | None = None  # if etcd's manifest is one

    def shows_time(self, offset: float, error: float, limit: float = CLOCK_LIMIT) -> bool:
        """Whether its clock may agree with one that is ``offset`` seconds off, give or take ``error``."""
        own = self.clock_offset
        return own is not None and abs(own - offset) <= limit + error + self.clock_error

    @property
    def arbiter(self) -> bool:
        """Whether etcd runs here without an API server, as on the arbiter beside two masters."""
        return "etcd-pod.yaml" in self.manifests and "kube-apiserver-pod.yaml" not in self.manifests

    @property
    def clock(self) -> HostClock:
        """The clock that its file names and times follow, in whole seconds
        because the measurement is no finer."""
        offset = self.clock_offset or 0.0
        return HostClock(self.utc_offset, round(offset) if abs(offset) > ASTRAY else 0)


@dataclass(frozen=True, slots=True)
class Condition:
    """A condition in an operator's status. ``changed``: lastTransitionTime in epoch seconds."""

    type: str
    status: str
    reason: str = ""
    message: str = ""
    changed: float | None = None


class NodeUpdate(StrEnum):
    """Update state of a node. The machine-config operator drains a node and usually reboots it."""

    NONE = ""
    RUNNING = "running"
    FAILED = "failed"  # it is retried


@dataclass(frozen=True, slots=True)
class NodeFacts:
    """A control plane node in the API. ``deleting``: the Node or its Machine is being deleted."""

    name: str
    address: str
    ready: bool
    reason: str = ""
    cordoned: bool = False
    update: NodeUpdate = NodeUpdate.NONE
    deleting: bool = False
    disk_pressure: bool = False
    machine: str = ""  # the name of its Machine, if it has one


@dataclass(frozen=True, slots=True)
class PoolFacts:
    """A MachineConfigPool: nodes that are configured one after another.

    ``updating``: its condition, which is also True while a node is cordoned or not Ready.
    """

    name: str
    nodes: int
    updated: int
    updating: bool = False
    paused: bool = False
    degraded: bool = False


@dataclass(frozen=True, slots=True)
class PodFacts:
    """An etcd pod with the number of its ready and of all containers."""

    name: str
    node: str
    ready: int
    containers: int
    phase: str
    restarts: int = 0
    waiting: str = ""  # reason of a waiting container, for example CrashLoopBackOff
    restore_pod: RestorePod | None = None


OPERATORS: Final = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
"""Operators that roll out the static pods of a control plane."""


@dataclass(frozen=True, slots=True)
class OperatorFacts:
    """A cluster operator with its three conditions."""

    name: str
    available: bool
    progressing: bool
    degraded: bool
    message: str = ""


@dataclass(frozen=True, slots=True)
class OperatorWord:
    """The operator's condition EtcdMembersAvailable: "2 of 3 members are available, NAME is unhealthy"."""

    available: int
    members: int
    message: str
    changed: float | None = None  # epoch seconds


@dataclass(frozen=True, slots=True)
class ApiFacts:
    """Facts from one reading of the Kubernetes API."""

    version: str = ""
    cluster_id: str = ""
    updating: bool = False  # the update to ``version`` is not complete
    installed: float | None = None  # end of the installation in epoch seconds
    conditions: tuple[Condition, ...] = ()
    nodes: tuple[NodeFacts, ...] = ()
    other_nodes: tuple[NodeFacts, ...] = ()  # without a control plane role
    pods: tuple[PodFacts, ...] = ()
    operators: tuple[OperatorFacts, ...] = ()
    pools: tuple[PoolFacts, ...] | None = ()  # of the control plane; None if unreadable
    word: OperatorWord | None = None
    guard_off: bool = False  # the etcd operator rolls out changes even if the cluster tolerates no failure
    nodes_behind: tuple[str, ...] = ()  # not yet at the etcd operator's latest revision
    installing: str = ""  # the node that it is updating
    revision_voters: frozenset[int] | None = None  # member IDs in that revision; None if unknown
    lease_renewed: float | None = None  # of the etcd operator, in epoch seconds by its clock
    replicas: int = 0  # expected number of control plane nodes; 0 if unknown
    topology: str = ""  # of the control plane: HighlyAvailable, DualReplica, External, …; empty if unknown
    pending_csrs: int = 0  # kubelet certificate requests that wait for approval
    authenticated: bool = True  # the server's TLS certificate was verified
    # Sentences about unreadable parts of the API (missing permission or resource type).
    missing: tuple[str, ...] = ()

    def condition(self, kind: str) -> Condition | None:
        return next((c for c in self.conditions if c.type == kind), None)

    @property
    def release(self) -> tuple[int, ...]:
        """For example (4, 16); empty if unknown."""
        match = re.match(r"(\d{1,3})\.(\d{1,3})", self.version)
        return tuple(map(int, match.groups())) if match else ()

    @property
    def defragments(self) -> bool:
        """Whether the etcd operator defragments by itself, unless it was told not to."""
        return self.etcd_operator and self.release >= (4, 9) and self.topology != "SingleReplica"

    @property
    def etcd_operator(self) -> bool:
        """Whether OpenShift's operator manages etcd."""
        return bool(self.conditions or self.word) or any(one.name == "etcd" for one in self.operators)

    def node(self, name: str) -> NodeFacts | None:
        """The node with this name, whatever its role."""
        return next((n for n in (*self.nodes, *self.other_nodes) if n.name == name), None)

    def pod_on(self, node: str) -> PodFacts | None:
        return next((p for p in self.pods if p.node == node), None)
