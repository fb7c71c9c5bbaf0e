"""General evidence from the host of a failed member. None always means that something was not checked."""

from dataclasses import dataclass

KERNEL_LOG_SECONDS, KUBELET_LOG_SECONDS = 3600.0, 900.0
# Where OpenShift's documented restores put the data: that with cluster-restore.sh, and that with etcdctl
TMP_DATA_PATH, OLD_MEMBER_DATA_PATH = "/tmp/etcd/member", "/home/core/assets/old-member-data/member"
NOT_INSTALLED = "not installed"  # the state of a unit that systemd does not know


@dataclass(frozen=True, slots=True)
class PodContainer:
    """The newest instance of one container of the etcd pod."""

    name: str
    state: str = ""  # running, exited, created or waiting; empty if unknown
    is_init: bool = False
    restarts: int = 0
    exit_code: int | None = None
    reason: str = ""  # such as OOMKilled or ImagePullBackOff
    message: str = ""  # from the container runtime or the kubelet
    created: float | None = None  # epoch seconds by the host's clock
    last_lines: tuple[str, ...] = ()

    @property
    def has_failed(self) -> bool:
        return self.state != "running" and bool(self.exit_code)


@dataclass(frozen=True, slots=True)
class DataMounts:
    """The filesystems around etcd's data directory."""

    mount_point: str  # of the filesystem that holds the directory now
    filesystem: str = ""
    read_only_path: str = ""  # a read-only mount that holds the data, or part of it
    missing_path: str = ""  # where a filesystem should be mounted, but is not
    missing_source: str = ""  # what says so, such as "/etc/fstab lists it"
    # A mount on the data directory that no unit and no line of fstab declares. It hides what is below it.
    undeclared_path: str = ""
    units_checked: bool = True  # False if systemd did not say which mount units exist


@dataclass(frozen=True, slots=True)
class HostMessage:
    """A line from a host's journal or logs, and its age in seconds."""

    text: str
    age: float
    is_routine: bool = False  # an error that any trouble with the Kubernetes API causes


@dataclass(frozen=True, slots=True)
class PullFailure:
    registries: tuple[str, ...]  # mirrors first
    message: str


@dataclass(frozen=True, slots=True)
class HostEvidence:
    """What a host shows, whether or not a rule knows the cause. Ages are in seconds."""

    containers: tuple[PodContainer, ...] | None = None
    failed_units: tuple[str, ...] | None = None
    runtime_unit: str = ""  # crio or containerd; empty if systemd did not say
    runtime_state: str = ""  # of that unit
    runtime_timed_out: bool = False
    kernel_messages: tuple[HostMessage, ...] | None = None  # about memory and I/O, oldest first
    kubelet_errors: tuple[HostMessage, ...] | None = None  # general ones, those about etcd, a routine one
    kernel_log_seconds: float = KERNEL_LOG_SECONDS  # how far back each journal was read
    kubelet_log_seconds: float = KUBELET_LOG_SECONDS
    uptime: float | None = None
    memory_available: int | None = None  # bytes
    memory_total: int | None = None
    mounts: DataMounts | None = None
    data_permissions: str = ""  # owner and mode of the data directory
    moved_data: str = ""  # the directory of a database that somebody has moved away
    addresses: tuple[str, ...] | None = None
    manifest_age: float | None = None
    # Whether the manifest differs from all revisions that the operator has installed on the host.
    is_manifest_edited: bool | None = None
    log_before_boot: tuple[HostMessage, ...] | None = None  # etcd's last warnings, and its last line
    awaited_units: tuple[str, ...] | None = None  # those that start while the runtime's start is queued
    awaited_output: str = ""  # their last line
    pull_failure: PullFailure | None = None  # of those units or of etcd's sandbox, if one was seen
    moved_manifests: tuple[str, ...] | None = None  # of missing pods, where OpenShift's procedures put them
    lacks_crictl: bool = False

    def find_container(self, name: str) -> PodContainer | None:
        return next((container for container in self.containers or () if container.name == name), None)
