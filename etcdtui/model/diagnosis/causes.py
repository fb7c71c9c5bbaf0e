"""The causes of a member's failure. Everything that depends on a cause is in its row in ``cause_table``."""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum

from etcdtui.guidance.hints import HintStyle, ReadKey
from etcdtui.model.cluster.probes.probe import LogSignature
from etcdtui.model.diagnosis.cause_info import (
    NO_TRAITS,
    CauseInfo,
    RecommendedAction,
    Repair,
    RepairKind,
    Trait,
)
from etcdtui.model.diagnosis.cause_table import DISARM_COMMAND, INFO_BY_CAUSE_NAME, START_KUBELET_COMMAND
from etcdtui.model.sources.evidence_rows import EvidenceRows

__all__ = [
    "DISARM_COMMAND",
    "START_KUBELET_COMMAND",
    "CauseInfo",
    "RecommendedAction",
    "Repair",
    "RepairKind",
    "Trait",
]


class Confidence(StrEnum):
    """How certain a diagnosis is."""

    CERTAIN = "certain"  # independent sources agree
    LIKELY = "likely"  # one source says so, and none disagrees
    UNSURE = "unsure"  # too few responses, or sources disagree


class Cause(StrEnum):
    """What is wrong with a member. The values appear in JSON output and in the journal, and must never
    change.
    """

    HEALTHY = "nothing"
    UNKNOWN = "unknown"
    STILL_PROBING = "still-asking"
    NOT_LISTED = "not-listed"
    UNSTARTED = "never-started"
    STARTING = "starting"
    NOT_ADDED_YET = "not-added-yet"
    CATCHING_UP = "catching-up"
    NO_QUORUM = "no-quorum"
    CUT_OFF = "cut-off"
    PEER_PORT_CLOSED = "peer-port-closed"
    WRITES_STALLED = "writes-stalled"
    STALE_ALARM = "alarm-of-removed-member"
    API_STALE = "api-stale"
    NETWORK = "network"
    ADDRESS_REUSED = "address-reused"
    FORMER_MEMBER = "former-member"
    OTHER_CLUSTER = "another-cluster"
    MACHINE_GONE = "machine-gone"
    NODE_DOWN = "node-down"
    MANIFEST_MISSING = "manifest-taken-away"
    PROCESS_EXITED = "process-ended"
    KUBELET_STOPPED = "kubelet-stopped"
    KUBELET_FAILING = "kubelet-failing"
    RUNTIME_DOWN = "runtime-down"
    POD_BLOCKED = "pod-blocked"
    NOT_MOUNTED = "disk-not-mounted"
    WRONG_HOSTNAME = "wrong-host-name"
    RESOURCE_LIMIT = "resource-limit"
    CRASH_LOOP = "crash-loop"
    ETCD_BUG = "etcd-bug"
    FROZEN = "frozen"
    DEFRAGMENTING = "being-defragmented"
    HUNG = "hangs"
    DATA_WIPED = "data-wiped"
    DATA_DAMAGED = "data-damaged"
    FILESYSTEM_ERROR = "file-system-error"
    OUT_OF_MEMORY = "out-of-memory"
    DIVERGED = "data-diverged"
    REMOVED = "removed"
    MISCONFIGURED = "misconfigured"
    ADDRESS_MISSING = "address-gone"
    PORT_TAKEN = "port-taken"
    DATABASE_LOCKED = "database-locked"
    CERTIFICATE_FILES = "certificate-files"
    WRITE_DENIED = "not-allowed-to-write"
    CERTIFICATE_EXPIRED = "certificate-expired"
    CERTIFICATE_NOT_YET_VALID = "certificate-not-yet-valid"
    CERTIFICATE_UNTRUSTED = "certificate-of-a-foreign-authority"
    CERTIFICATE_NAME_MISMATCH = "certificate-for-another-name"
    TLS = "tls-refused"
    CERTIFICATE_EXPIRING = "certificate-expires-soon"
    CLOCK_SKEW = "clock-off"
    NO_TIME_SERVER = "clock-without-a-time-server"
    DISK_FULL = "disk-full"
    DISK_ALMOST_FULL = "disk-almost-full"
    SLOW_DISK = "slow-disk"
    SHORT_OF_CPU = "short-of-cpu"
    SHORT_OF_MEMORY = "short-of-memory"
    SLOW_NETWORK = "slow-network"
    LARGE_READS = "expensive-requests"
    WRITE_LOAD = "write-load"
    COMPACTING = "compacting"
    SENDING_SNAPSHOT = "sending-snapshot"
    WAITING_FOR_MEMBER = "waits-for-member"
    SLOW = "slow"
    HOST_OVERLOADED = "host-overloaded"
    QUOTA = "quota-reached"
    CANNOT_PROBE = "cannot-be-asked"
    WRONG_PEER_URL = "wrong-peer-url"
    STOPPING = "stopping"
    ROLLOUT = "rollout"
    NODE_UPDATE = "node-update"
    EXCHANGE = "node-exchange"
    EXCHANGE_UNFINISHED = "exchange-unfinished"
    NO_MEMBER = "no-member"
    GUARD_BLOCKS = "blocked-by-quorum-guard"
    NODE_LOST = "node-lost"
    NODE_MISSING = "node-missing"
    MACHINE_MISSING = "machine-missing"
    CSR_PENDING = "csr-pending"
    POD_MISSING = "pod-missing"
    NOT_READ = "not-read"
    STRAY_PROCESS = "process-outside-pod"
    API_ETCD_TLS = "api-etcd-tls"
    API_CERTIFICATE_EXPIRED = "api-certificate-expired"
    API_STARTING = "api-starting"
    API_CRASHING = "api-crash-loop"
    API_STOPPED = "api-stopped"
    API_NOT_READY = "api-not-ready"
    API_LOAD_BALANCER = "api-load-balancer"
    API_UNREACHABLE = "api-unreachable"

    @property
    def label(self) -> str:
        return self.replace("-", " ").replace("cpu", "CPU")

    @property
    def info(self) -> CauseInfo:
        return CAUSES[self]


CAUSES: dict[Cause, CauseInfo] = {Cause[name]: info for name, info in INFO_BY_CAUSE_NAME.items()}
_TRAITS_BY_CAUSE: dict[str | None, Trait] = {cause: info.traits for cause, info in CAUSES.items()}

CHECK_HOST_LOAD_STEP = "Check its log, and the load on its host. Do not remove the member"
DIAGNOSE_AGAIN_STEP = "Diagnose it again while it is slow. Do not remove the member"
STOP_BEFORE_REPLACING_ADVICE = (
    "Before you replace it, stop its etcd by moving etcd-pod.yaml out of /etc/kubernetes/manifests."
)
START_KUBELET_WITHOUT_API_STEP = "Start the kubelet over SSH or from the console"
FIND_OVERLOAD_STEP = "Look for heavy load from clients, or slow disks. Do not restart or restore etcd"


def format_default_step(cause: Cause, hints: HintStyle) -> str:
    """Return the cause's default step, with the keys or commands filled in."""
    return cause.info.step.format(
        logs=hints.format_key(ReadKey.LOGS),
        hashes=hints.format_key(ReadKey.HASHES),
        space=hints.format_key(ReadKey.SPACE),
        certificates=hints.format_help_command("certificates"),
        again=hints.choose_wording(" (r)", ""),
        audit=hints.format_key_hint("press a in the diagnosis", "diagnose --audit"),
    )


def has_trait(cause: str | None, traits: Trait) -> bool:
    """Return whether ``cause`` has any of the traits. The code of a finding, or None, has none."""
    return bool(_TRAITS_BY_CAUSE.get(cause, NO_TRAITS) & traits)


def list_causes(traits: Trait) -> tuple[Cause, ...]:
    """Return the causes that have any of the traits."""
    return tuple(cause for cause in Cause if has_trait(cause, traits))


class CulpritKind(StrEnum):
    """The kind of thing that is to blame for slowness. The values appear in JSON output."""

    DEVICE = "device"
    PROCESS = "process"
    MEMBER = "member"
    RESOURCE = "resource"
    ACCOUNT = "account"


@dataclass(frozen=True, slots=True)
class Culprit:
    kind: CulpritKind
    name: str


@dataclass(frozen=True, slots=True)
class Diagnosis:
    """The result of a diagnosis rule.

    ``summary`` states the problem in one line, and ``reasons`` are the evidence for it, the deciding row
    first. If set, ``step``, ``command`` and ``advice`` override the cause's defaults.

    ``based_on_timeout`` means that the diagnosis relies on missing responses. A busy host looks the same, so
    it is not final until all timeouts have expired.
    """

    cause: Cause
    summary: str
    reasons: EvidenceRows = ()
    confidence: Confidence = Confidence.LIKELY
    step: str = ""
    command: str | None = None  # empty for no command
    advice: RecommendedAction | None = None
    based_on_timeout: bool = False
    culprits: tuple[Culprit, ...] = ()
    alternative_causes: tuple[Cause, ...] = ()  # causes that the evidence does not rule out
    log_entries: tuple[LogSignature, ...] = ()  # the log messages that the diagnosis relies on
    is_manual: bool = False  # the usual repair for the cause does not apply
    shows_corruption: bool = False  # etcd found data and could not decode it
    may_need_replacement: bool = False  # if the recommended checks find nothing that can be repaired


def capitalize_summary(summary: str, member_name: str) -> str:
    """Capitalize ``summary`` to start a sentence, unless it starts with "etcd" or the member's name."""
    if summary.startswith((member_name, "etcd ")):
        return summary
    return f"{summary[:1].upper()}{summary[1:]}"
