"""Results of probing one member: connection attempts to its ports from all
hosts, and the state of its own host."""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum

from etcdtui.model.cluster.platform import DiskSpace, TimeSource
from etcdtui.model.problems import Problem

KILLED = frozenset({0, 130, 137, 143})  # exit codes of a process that was told to end, or killed


class Port(StrEnum):
    """Which of a member's two ports."""

    CLIENT = "client"
    PEER = "peer"


@dataclass(frozen=True, slots=True)
class Shown:
    """The certificate presented by a server. Dates in epoch seconds; ``names``: host
    names and addresses it is valid for."""

    subject: str = ""
    issuer: str = ""
    not_before: float | None = None
    not_after: float | None = None
    names: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Page:
    """An HTTP response."""

    status: int
    body: str = ""


@dataclass(frozen=True, slots=True)
class Try:
    """Connection attempt from one host to one port: TCP, TLS, HTTP. ``verified``: openssl's
    error code, 0 for a valid certificate."""

    host: str
    port: Port
    target: str  # address:port
    connected: bool = False
    certificate: Shown | None = None
    verified: int | None = None
    verdict: str = ""  # openssl's message for ``verified``
    health: Page | None = None
    readyz: Page | None = None
    problem: Problem | None = None  # why the attempt failed

    @property
    def trusted(self) -> bool:
        return self.certificate is not None and self.verified == 0


@dataclass(frozen=True, slots=True)
class Signature:
    """A known message in etcd's log. ``weight``: high for fatal ones; ``at``: epoch seconds."""

    name: str
    sentence: str
    line: str
    weight: int = 0
    at: float | None = None
    count: int = 1


class Startup(StrEnum):
    """Start-up phases of the container before etcd serves."""

    OVER = ""
    MEMBERS = "it asks the other members for the member list"
    PORTS = "it waits until its ports are free"
    DATABASE = "it waits to open its database"


@dataclass(frozen=True, slots=True)
class ContainerSeen:
    """An etcd container as reported by the container runtime."""

    id: str
    state: str = ""  # running, exited, created
    attempt: int = 0  # number of restarts by the kubelet
    exit_code: int | None = None
    started: float | None = None  # epoch seconds
    ended: float | None = None
    reason: str = ""
    # process state of the kernel: R and S run, T is stopped, D waits for a disk, Z is a zombie
    process: str = ""
    last_lines: tuple[str, ...] = ()
    signatures: tuple[Signature, ...] = ()
    startup: Startup = Startup.OVER  # the present phase, or the one in which it ended
    peer_url: str = ""  # of its member; empty if unknown

    @property
    def running(self) -> bool:
        return self.state == "running"

    @property
    def killed(self) -> bool:
        """It did not end by itself."""
        return not self.running and self.exit_code in KILLED

    @property
    def last_words(self) -> str:
        """The reason it ended: the message of a panic, otherwise the last log line."""
        panics = [line for line in self.last_lines if line.startswith(("panic: ", "fatal error: "))]
        return (panics or list(self.last_lines) or ["nothing"])[-1]


@dataclass(frozen=True, slots=True)
class DataSeen:
    """etcd's data folder. Sizes in bytes; None for missing parts."""

    path: str
    present: bool = False
    database: int | None = None
    wal_files: int | None = None
    rewritten: float | None = None  # last write to the new file of a defragmentation, epoch seconds
    rewritten_since: float | None = None  # creation of that file, if the file system tells


@dataclass(frozen=True, slots=True)
class HostSeen:
    """Present state of the member's own host."""

    name: str
    hostname: str = ""
    clock_offset: float | None = None  # host clock minus local clock in seconds
    manifest: bool | None = None  # whether etcd's static pod manifest is in the kubelet's folder
    manifest_path: str = ""
    runtime: bool = False  # whether the container runtime responded
    containers: tuple[ContainerSeen, ...] = ()  # newest first
    kubelet: str = ""  # state of the systemd unit: active, inactive, failed
    data: DataSeen | None = None
    disk: DiskSpace | None = None
    load: float | None = None  # runnable processes for each processor, averaged over a minute
    time_source: TimeSource | None = None  # None without chrony
    clock_error: float = 0.0  # seconds by which ``clock_offset`` may be wrong after a slow answer
    whole: bool = True  # False: seen from etcd's pod, which shows neither processes nor services

    @property
    def container(self) -> ContainerSeen | None:
        return self.containers[0] if self.containers else None

    @property
    def signatures(self) -> tuple[Signature, ...]:
        """Known log messages of all containers, highest weight first."""
        found: dict[str, Signature] = {}
        for signature in (s for container in self.containers for s in container.signatures):
            found.setdefault(signature.name, signature)
        return tuple(sorted(found.values(), key=lambda s: -s.weight))


# States of an instance in lower case. AWS's "terminated" is final; Google Cloud's is a stopped machine.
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
class MachineSeen:
    """The Machine of the member's node; without a name if the Machine API has none."""

    name: str = ""
    phase: str = ""  # Running, Failed, Deleting, …
    state: str = ""  # state reported by the provider: running, stopped, terminated
    message: str = ""
    bare_metal: bool = False  # without a cloud provider
    provider_kind: str = ""  # of its providerSpec

    @property
    def away(self) -> bool:
        """Whether it cannot be started again. A missing Machine does not show that: a host may have been
        installed by hand, and a deleted Machine takes its Node along."""
        state = self.state.lower()
        terminated = self.provider_kind == _AWS_KIND and state in ("terminated", "shutting-down")
        return terminated or state in _GONE_STATES or self.phase in ("Failed", "Deleting")

    @property
    def stopped(self) -> bool:
        state = self.state.lower()
        return state in _STOPPED_STATES or (self.provider_kind == _GCP_KIND and state == "terminated")


@dataclass(frozen=True, slots=True)
class Probe:
    """Probe results received so far. ``unasked``: unusable hosts with the reason."""

    began: float = 0.0  # epoch seconds
    tries: tuple[Try, ...] = ()
    own: HostSeen | None = None
    own_problem: Problem | None = None  # why its own host could not be read
    unasked: tuple[tuple[str, Problem], ...] = ()
    pending: tuple[str, ...] = ()  # descriptions of the outstanding results
    took: float | None = None  # seconds; None while results are outstanding
    machine: MachineSeen | None = None  # None: not queried, or the cluster has no Machines

    @property
    def complete(self) -> bool:
        return self.took is not None

    def of(self, port: Port) -> tuple[Try, ...]:
        return tuple(t for t in self.tries if t.port is port)
