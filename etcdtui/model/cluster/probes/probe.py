"""The results of probing one member: connection attempts from every host, and the state of its own host."""

from dataclasses import dataclass
from enum import StrEnum

from etcdtui.model.cluster.platform import DiskSpace, TimeSource
from etcdtui.model.cluster.probes.api_server import ApiServerInspection
from etcdtui.model.cluster.probes.host_evidence import HostEvidence
from etcdtui.model.cluster.storage.disk_contents import DiskContents
from etcdtui.model.sources.failures import SourceFailure

FATAL_LOG_WEIGHT = 80  # a log message with at least this weight is fatal for the member
KILLED_EXIT_CODES = frozenset({0, 130, 137, 143})  # the process was asked to stop, or was killed


class Port(StrEnum):
    """One of a member's two ports."""

    CLIENT = "client"
    PEER = "peer"


@dataclass(frozen=True, slots=True)
class ServerCertificate:
    """The certificate that a server presented.

    Dates are in epoch seconds. ``names`` are the host names and addresses that it is valid for.
    """

    subject: str = ""
    issuer: str = ""
    not_before: float | None = None
    not_after: float | None = None
    names: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class HealthResponse:
    """The HTTP response of a health endpoint."""

    status: int
    body: str = ""


@dataclass(frozen=True, slots=True)
class ConnectionAttempt:
    """An attempt to connect from one host to one port, through TCP, TLS and HTTP.

    ``verify_code`` is openssl's error code, which is 0 for a valid certificate.
    """

    host: str
    port: Port
    target: str  # address:port
    connected: bool = False
    certificate: ServerCertificate | None = None
    verify_code: int | None = None
    verify_message: str = ""  # openssl's message for ``verify_code``
    health: HealthResponse | None = None
    readyz: HealthResponse | None = None
    problem: SourceFailure | None = None  # why the attempt failed

    @property
    def is_trusted(self) -> bool:
        return self.certificate is not None and self.verify_code == 0


class CrashPhase(StrEnum):
    """What etcd was doing when it died."""

    UNKNOWN = ""
    STARTING = "while starting"
    OPENING = "while opening its own files"
    APPLYING = "while applying a change"  # an entry of the raft log, or the leader's snapshot
    SERVING = "while running"
    STOPPING = "while stopping"


@dataclass(frozen=True, slots=True)
class CrashSite:
    phase: CrashPhase = CrashPhase.UNKNOWN
    place: str = ""  # the innermost function, or else the source line; empty if unknown


@dataclass(frozen=True, slots=True)
class LogSignature:
    """A known message in etcd's log. ``weight`` is high if it is fatal, and ``at`` is in epoch seconds."""

    name: str
    description: str
    line: str
    weight: int = 0
    at: float | None = None
    count: int = 1
    ended_run: bool = False  # etcd exited because of it
    site: CrashSite | None = None  # for a crash that no known message explains


class StartupPhase(StrEnum):
    """The phases that the container goes through before etcd serves requests."""

    FINISHED = ""
    FETCHING_MEMBERS = "it is fetching the member list from the other members"
    WAITING_FOR_PORTS = "it is waiting for its ports to become free"
    OPENING_DATABASE = "it is waiting to open its database"


@dataclass(frozen=True, slots=True)
class ContainerInfo:
    """An etcd container as reported by the container runtime."""

    id: str
    state: str = ""  # running, exited, created
    attempt: int = 0  # number of restarts by the kubelet
    exit_code: int | None = None
    started: float | None = None  # epoch seconds
    finished: float | None = None
    reason: str = ""
    # The kernel's process state: R and S are running, T is stopped, D is waiting for a disk, Z is a zombie.
    process_state: str = ""
    last_lines: tuple[str, ...] = ()
    signatures: tuple[LogSignature, ...] = ()
    startup: StartupPhase = StartupPhase.FINISHED  # the current phase, or the one in which it exited
    peer_url: str = ""  # the member's peer URL; empty if unknown
    is_cause_resolved: bool = False  # its log named why it exited, and a later run got past that
    failed_probe: str = ""  # "liveness" or "startup" if the kubelet stopped this run for that probe
    probe_kills: int = 0  # how many recent runs, up to this one, the kubelet stopped for a failed probe
    has_never_served: bool = False  # False too if its log does not reach back to etcd's start

    @property
    def is_running(self) -> bool:
        return self.state == "running"

    @property
    def was_killed(self) -> bool:
        """Whether the container was stopped from outside instead of exiting by itself."""
        return not self.is_running and self.exit_code in KILLED_EXIT_CODES

    @property
    def exit_message(self) -> str:
        """The reason why the container exited: its panic message, or else its last log line."""
        panics = [line for line in self.last_lines if line.startswith(("panic: ", "fatal error: "))]
        message = (panics or self.last_lines or ["not available"])[-1]
        # A panic repeats the message of an earlier line, but without the error.
        start = f"{message.removeprefix('panic: ')}: "
        return next((line for line in reversed(self.last_lines) if line.startswith(start)), message)

    @property
    def crash(self) -> LogSignature | None:
        """The crash that was judged by where and when it happened, if the run ended in one."""
        return next((signature for signature in self.signatures if signature.site), None)

    def find_signature(self, name: str) -> LogSignature | None:
        return next((signature for signature in self.signatures if signature.name == name), None)


@dataclass(frozen=True, slots=True)
class DataDirectoryInfo:
    """etcd's data directory. Sizes are in bytes, and None stands for a missing part."""

    path: str
    present: bool = False
    database_size: int | None = None
    wal_files: int | None = None
    # When a defragmentation last wrote to its new file, in epoch seconds.
    defrag_written_at: float | None = None
    # When that file was created, if the filesystem records it.
    defrag_started_at: float | None = None
    database_written_at: float | None = None  # epoch seconds


@dataclass(frozen=True, slots=True)
class CrashBeforeBoot:
    """etcd's last crash before its host was rebooted. Durations are in seconds."""

    restarts: int  # of the pod, including the one after the crash
    run: float  # that the crash ended
    host_uptime: float  # at that time
    next_run: float  # that the reboot ended


@dataclass(frozen=True, slots=True)
class HostInspection:
    """The current state of the member's own host."""

    name: str
    hostname: str = ""
    clock_offset: float | None = None  # host clock minus local clock in seconds
    # Whether etcd's static pod manifest is in the kubelet's directory.
    has_manifest: bool | None = None
    manifest_path: str = ""
    runtime_responded: bool = False  # whether the container runtime responded
    containers: tuple[ContainerInfo, ...] = ()  # newest first
    kubelet: str = ""  # state of the systemd unit: active, inactive, failed, restarting, masked
    data: DataDirectoryInfo | None = None
    disk: DiskSpace | None = None
    load: float | None = None  # runnable processes per CPU, averaged over a minute
    time_source: TimeSource | None = None  # None without chrony
    clock_error: float = 0.0  # possible error of ``clock_offset`` after a slow response
    # False if inspected from the etcd pod, which shows neither processes nor services.
    has_host_access: bool = True
    runtime_error: str = ""  # what crictl printed when it failed
    uptime: float | None = None  # seconds since the host booted
    disk_contents: DiskContents | None = None  # None if not measured, as on a disk that has space
    # When the manifest was written or moved there, by the host's clock. None if there is none, or if unknown.
    manifest_placed_at: float | None = None
    crash_before_boot: CrashBeforeBoot | None = None  # None too if the host does not show it

    @property
    def latest_container(self) -> ContainerInfo | None:
        return self.containers[0] if self.containers else None

    @property
    def signatures(self) -> tuple[LogSignature, ...]:
        """The newest occurrence of each known log message in all containers, highest weight first."""
        by_name = {entry.name: entry for run in reversed(self.containers) for entry in run.signatures}
        return tuple(sorted(by_name.values(), key=lambda entry: -entry.weight))


# Instance states in lower case. "terminated" is final on AWS, but means a stopped machine on Google Cloud.
_GONE_STATES = frozenset({"deleted", "deleting"})
_STOPPED_STATES = frozenset(
    {
        "stopped",
        "stopping",
        "suspended",
        "suspending",
        "deallocated",
        "deallocating",
        "poweredoff",
        "shutoff",
        "off",
    }
)
_AWS_KIND, _GCP_KIND = "AWSMachineProviderConfig", "GCPMachineProviderSpec"


@dataclass(frozen=True, slots=True)
class MachineInfo:
    """The Machine of the member's node. ``name`` is empty if the Machine API has no such Machine."""

    name: str = ""
    phase: str = ""  # Running, Failed, Deleting, …
    state: str = ""  # state reported by the provider: running, stopped, terminated
    message: str = ""
    provider_kind: str = ""  # the kind of its providerSpec

    @property
    def is_gone(self) -> bool:
        """Whether the machine can never be started again.

        A missing Machine is not evidence of that: the host may have been installed manually, and deleting a
        Machine also deletes its Node.
        """
        state = self.state.lower()
        terminated = self.provider_kind == _AWS_KIND and state in ("terminated", "shutting-down")
        return terminated or state in _GONE_STATES or self.phase in ("Failed", "Deleting")

    @property
    def is_stopped(self) -> bool:
        state = self.state.lower()
        return state in _STOPPED_STATES or (self.provider_kind == _GCP_KIND and state == "terminated")


@dataclass(frozen=True, slots=True)
class MemberProbeResult:
    """The probe results received so far. ``skipped_hosts`` are the hosts that could not be used, with the
    reason.
    """

    started_at: float = 0.0  # epoch seconds
    attempts: tuple[ConnectionAttempt, ...] = ()
    own_host: HostInspection | None = None
    own_host_problem: SourceFailure | None = None  # why its own host could not be read
    skipped_hosts: tuple[tuple[str, SourceFailure], ...] = ()
    pending: tuple[str, ...] = ()  # descriptions of the outstanding results
    duration: float | None = None  # seconds; None while results are outstanding
    # None if not queried, or if the cluster has no Machines.
    machine: MachineInfo | None = None
    host_evidence: HostEvidence | None = None  # collected only for a failed member
    unfinished: tuple[str, ...] = ()  # the results that were still outstanding when the probe ended
    api_server: ApiServerInspection | None = None  # on its host; only while the API is down beside etcd
    earlier_loop_run: float = 0.0  # seconds that a run lasted in a loop that an earlier probe has shown
    earlier_probation: float = 0.0  # seconds that etcd must stay up after a crash that one has shown

    @property
    def is_complete(self) -> bool:
        return self.duration is not None

    def get_attempts(self, port: Port) -> tuple[ConnectionAttempt, ...]:
        return tuple(attempt for attempt in self.attempts if attempt.port is port)
