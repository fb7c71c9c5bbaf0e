"""Facts about hosts and the Kubernetes platform around etcd."""

import re
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Final, Literal

from etcdtui.model.backups.host_files import ListedFile
from etcdtui.model.backups.time_taken import MTIME_TOLERANCE_SECONDS, HostClock
from etcdtui.model.cluster.lock import Lock
from etcdtui.model.cluster.reservation import Reservation
from etcdtui.model.cluster.restore_pod import RestorePod
from etcdtui.model.membership.members import Member, parse_url_host
from etcdtui.model.sources.unknown import Unknown

# The override that turns the quorum guard off.
QUORUM_GUARD_OVERRIDE: Final = "useUnsupportedUnsafeNonHANonProductionUnstableEtcd"
REBOOT_OVERDUE_SECONDS: Final = 1200.0  # as long as the alert etcdMembersDown waits
OPERATOR_LAG_SECONDS: Final = 360.0  # 3 minutes to regain a lease after an outage, and 100 s to report
DISK_FULL_FRACTION: Final = 0.98  # writes may fail from this usage on


@dataclass(frozen=True, slots=True)
class DiskSpace:
    """The total and free space of a filesystem in bytes, and its free inodes."""

    path: str
    total: int
    free: int
    inodes_free: int | None = None

    @property
    def used_fraction(self) -> float:
        return 1 - self.free / self.total if self.total else 1.0

    @property
    def is_full(self) -> bool:
        """Whether the disk is so full that writes may fail."""
        return (bool(self.total) and self.used_fraction >= DISK_FULL_FRACTION) or self.inodes_free == 0


@dataclass(frozen=True, slots=True)
class Certificate:
    """A certificate file on a host, with its expiry time in epoch seconds.

    A CA bundle expires with the signer that is in use. A rotation keeps the old signer next to the new one,
    and it does no harm when a signer that is no longer used expires.
    """

    path: str
    not_after: float

    @property
    def is_ca_bundle(self) -> bool:
        return "/configmaps/" in self.path

    @property
    def signer_secret(self) -> str:
        """The name of the secret that holds the certificate's signer."""
        is_metrics_certificate = re.search(
            r"metrics-ca-bundle\.crt$|metrics-proxy-|/etcd-serving-metrics-", self.path
        )
        return "etcd-metric-signer" if is_metrics_certificate else "etcd-signer"

    def is_capped_by(self, bundle: Certificate) -> bool:
        """Return whether this certificate's lifetime is limited by its signer in ``bundle``.

        That is so if the signer expires first or within a minute of it. Renewing it then gains nothing.
        """
        return (
            bundle.is_ca_bundle
            and bundle.signer_secret == self.signer_secret
            and bundle.not_after < self.not_after + 60
        )


MAX_CLOCK_SKEW_SECONDS: Final = 1.0  # etcd warns about a peer's clock from this difference on.
TIME_SERVER_LOST_SECONDS: Final = 3 * 3600.0
"""A time server counts as lost after this long without a measurement. chrony polls every 17 minutes."""


@dataclass(frozen=True, slots=True)
class TimeSource:
    """The time source of a host's clock. ``server`` is empty if the host has no time server.

    ``offset`` is the host's clock minus the server's, in seconds. ``alternative_source`` is what the host is
    configured to follow instead of a server. ``disabled`` means that chronyd must not run.
    """

    server: str = ""
    offset: float | None = None
    seconds_since_sync: float | None = None
    # "local" is the host's own clock, which it serves to the others.
    alternative_source: Literal["", "PTP", "local"] = ""
    disabled: bool = False

    @property
    def is_unsynchronized(self) -> bool:
        """Whether the clock is running free. It then drifts, typically by a second within a day or two."""
        if self.server:
            return (self.seconds_since_sync or 0) > TIME_SERVER_LOST_SECONDS
        return not self.alternative_source

    @property
    def reports_skew(self) -> bool:
        return abs(self.offset or 0.0) > MAX_CLOCK_SKEW_SECONDS

    @property
    def must_not_run_chrony(self) -> bool:
        """Whether the host is configured to work without chrony, so that chrony must not be started on it."""
        return self.alternative_source == "PTP" or (self.disabled and not self.server)


@dataclass(frozen=True, slots=True, order=True)
class ManifestCopy:
    """A file in the kubelet's directory that defines a control plane pod under another name than usual."""

    pod: str
    path: str


@dataclass(frozen=True, slots=True)
class HostFacts:
    """Facts from one reading of a host."""

    hostname: str
    clock_offset: float | None = None  # host clock minus local clock in seconds
    utc_offset: int | None = None  # the host's local time minus UTC in seconds
    data_disk: DiskSpace | None = None
    data_directory: str = ""  # etcd's data directory
    # If etcd's data directory is a mount point, moving data out of it requires a copy.
    # None if only etcd's pod was read, where it always is one.
    data_is_mount_point: bool | None = False
    has_pacemaker: bool = False  # whether pacemaker is configured on this host
    # Files in the data directory that are not etcd's. A restore needs the directory to be empty.
    leftover_files: tuple[str, ...] = ()
    backup_disk: DiskSpace | None = None
    manifests: tuple[str, ...] = ()
    # Static pods whose manifest names a revision directory that is missing or empty.
    pods_without_resources: tuple[str, ...] = ()
    certificates: tuple[Certificate, ...] = ()  # the member's own and the two CA bundles
    backup_directory: str = ""
    searched_directories: tuple[str, ...] = ()  # where backups were looked for
    backups: tuple[ListedFile, ...] = ()
    # The number of files left out of ``backups`` because there are too many.
    omitted_backup_files: int = 0
    has_backup_script: bool = False
    etcdctl: str = ""  # "path", "container", or "" if missing
    openssl: bool = False
    running_jobs: tuple[str, ...] = ()
    # When the oldest running backup job started, by the host's clock. None if no job is running.
    writing_since: float | None = None
    # If False, only the etcd pod was accessible, so backups, jobs and locks are unknown.
    has_host_access: bool = True
    lock: Lock | None = None  # held by a procedure that changes this host or all hosts
    # A digest of the file names and times in the searched directories. It changes only when they do.
    listing_digest: str = ""
    time_source: TimeSource | None = None  # None without chrony
    clock_error: float = 0.0  # possible error of ``clock_offset`` after a slow response
    restore_pod: RestorePod | None = None  # set if etcd's manifest is that of a restore pod
    job_directory_fault: str = ""  # why no job can be started, as a clause
    # The members that a restore with hosts off has superseded, as noted in this host's data
    former_members: tuple[int, ...] | Unknown = ()
    booted_at: float | None = field(default=None, compare=False)  # by the local clock
    manifest_copies: tuple[ManifestCopy, ...] | Unknown = ()
    boot_id: str = ""  # empty if it was not read
    chassis_id: str = ""  # of Open vSwitch; empty if it was not read
    reservation: Reservation | Unknown | None = None

    def clock_agrees_with(self, offset: float, error: float, limit: float = MAX_CLOCK_SKEW_SECONDS) -> bool:
        """Return whether the host's clock offset matches ``offset``, the offset of another clock.

        The two may differ by ``limit`` plus both measurement errors. ``error`` is that of the other clock.
        """
        own_offset = self.clock_offset
        return own_offset is not None and abs(own_offset - offset) <= limit + error + self.clock_error

    @property
    def is_arbiter(self) -> bool:
        """Whether etcd runs here without an API server, as on the arbiter next to two control plane nodes."""
        return "etcd-pod.yaml" in self.manifests and "kube-apiserver-pod.yaml" not in self.manifests

    @property
    def clock(self) -> HostClock:
        """The clock that the host's file names and times follow.

        Its offset is rounded to whole seconds, because the measurement is no more precise than that.
        """
        offset = self.clock_offset or 0.0
        return HostClock(self.utc_offset, round(offset) if abs(offset) > MTIME_TOLERANCE_SECONDS else 0)


@dataclass(frozen=True, slots=True)
class OperatorCondition:
    """A condition in an operator's status. ``changed_at`` is its lastTransitionTime in epoch seconds."""

    type: str
    status: str
    reason: str = ""
    message: str = ""
    changed_at: float | None = None


class NodeUpdate(StrEnum):
    """The update state of a node. The machine-config operator drains the node and usually reboots it."""

    NONE = ""
    RUNNING = "running"
    FAILED = "failed"  # the operator retries the update


@dataclass(frozen=True, slots=True)
class NodeFacts:
    """A control plane node in the API. ``deleting`` means that the Node or its Machine is being deleted."""

    name: str
    address: str
    ready: bool
    reason: str = ""
    cordoned: bool = False
    update: NodeUpdate = NodeUpdate.NONE
    deleting: bool = False
    disk_pressure: bool = False
    changed_at: float | None = None  # when its deletion began, or else when it was created
    ready_changed_at: float = field(default=0.0, compare=False)
    created_at: float = field(default=0.0, compare=False)
    cordoned_at: float = field(default=0.0, compare=False)
    uid: str = field(default="", compare=False)
    update_report: str = ""  # why its update fails, according to the machine-config operator
    message: str = field(default="", compare=False)  # of its Ready condition, unless it is Ready
    chassis_id: str = field(default="", compare=False)  # of the only host that OVN-Kubernetes accepts for it

    @property
    def is_kubelet_silent(self) -> bool:
        return not self.ready and self.reason in (
            "NodeStatusUnknown",
            "NodeStatusNeverUpdated",
            "unreachable",
        )

    def count_unready_seconds(self, now: float) -> float:
        return now - self.ready_changed_at if self.ready_changed_at and not self.ready else 0.0


@dataclass(frozen=True, slots=True)
class MachineFacts:
    """A control plane Machine. ``node`` is the name that its Node has or will have, if that is known."""

    name: str
    node: str = ""
    provisioning: bool = False
    deleting: bool = False
    changed_at: float | None = None  # as for a node
    failed: bool = False
    is_bare_metal: bool = False
    provider_id: str = ""
    report: str = ""  # what its controllers say is wrong
    unbound_claims: tuple[str, ...] = ()  # IPAddressClaims that wait for an administrator
    created_at: float = field(default=0.0, compare=False)
    is_linked: bool = False  # it has a nodeRef, which may outlive the Node
    addresses: tuple[str, ...] = ()

    @property
    def is_usable(self) -> bool:
        return not (self.deleting or self.failed)


@dataclass(frozen=True, slots=True)
class MachineSetFacts:
    """An active ControlPlaneMachineSet. ``fault`` is a sentence that says why it creates no Machine."""

    replicas: int
    fault: str = ""


PAUSE_MARK = "etcdtui/paused-by"  # an annotation that tells a run's pause from somebody else's


@dataclass(frozen=True, slots=True)
class PoolFacts:
    """A MachineConfigPool, whose nodes are updated one after another.

    ``updating`` is the pool's condition of that name, which is also true while a node is cordoned or not
    Ready.
    """

    name: str
    nodes: int
    updated: int
    updating: bool = False
    paused: bool = False
    degraded: bool = False
    updating_since: float = field(default=0.0, compare=False)
    report: str = field(default="", compare=False)  # the message of its most serious condition
    pause_mark: str = ""  # the stamp of the run that has paused it


@dataclass(frozen=True, slots=True)
class PodFacts:
    """An etcd pod. ``ready`` and ``containers`` count its ready containers and all its containers."""

    name: str
    node: str
    ready: int
    containers: int
    phase: str
    restarts: int = 0
    waiting: str = ""  # why a container is waiting, such as CrashLoopBackOff
    restore_pod: RestorePod | None = None
    etcd_exits: int = 0  # how often its etcd container has exited
    etcd_error: str = ""  # the last output or the exit code of that container's last run, if it failed
    etcd_started_at: float = field(default=0.0, compare=False)  # of that container, while it is running
    ready_changed_at: float = field(default=0.0, compare=False)

    @property
    def is_ready(self) -> bool:
        return 0 < self.containers <= self.ready


CONTROL_PLANE_OPERATORS: Final = ("etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler")
"""The operators that roll out the control plane's static pods."""


@dataclass(frozen=True, slots=True)
class OperatorFacts:
    """A cluster operator with its three conditions."""

    name: str
    available: bool
    progressing: bool
    degraded: bool
    message: str = ""
    recent_backup: str = ""  # the etcd operator's message about its backup before an update
    progressing_since: float | None = None
    recent_backup_node: str = ""
    recent_backup_at: float | None = None
    # What the messages of a control plane operator quote from its own resource.
    quoted: OperatorReport | None = None
    failing_since: float | None = None  # if that is known
    backup_failure: str | Unknown = ""  # why the backup before an update has failed

    @property
    def is_failing(self) -> bool:
        return self.degraded or not self.available


@dataclass(frozen=True, slots=True)
class OperatorMemberReport:
    """The operator's condition EtcdMembersAvailable: "2 of 3 members are available, NAME is unhealthy"."""

    available: int
    members: int
    message: str
    changed_at: float | None = None  # epoch seconds

    @property
    def failed_names(self) -> tuple[str, ...]:
        """The started members that it calls unhealthy."""
        return tuple(dict.fromkeys(re.findall(r", ([\w.-]{1,253}) is unhealthy", self.message)))

    def is_reported_failed(self, member: Member) -> bool:
        hosts = map(parse_url_host, member.peer_urls)
        names = [member.name] if member.name else [f"NAME-PENDING-{host}" for host in hosts]
        return any(map(self.is_name_reported_failed, names))

    def is_name_reported_failed(self, name: str) -> bool:
        return bool(
            re.search(rf"(?<![\w.-]){re.escape(name)} (?:is unhealthy|has not started)", self.message)
        )


@dataclass(frozen=True, slots=True)
class OperatorReport:
    """The conditions of an operator of static pods, and what their messages say."""

    conditions: tuple[OperatorCondition, ...] = ()
    member_report: OperatorMemberReport | None = None
    unready_nodes: tuple[NodeFacts, ...] = ()


@dataclass(frozen=True, slots=True)
class FailedInstaller:
    """An installer that failed on the latest revision. Before 4.8, the operator does not try it again."""

    node: str
    is_retried: bool
