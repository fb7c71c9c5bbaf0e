"""The causes of a member's failure. Everything that depends on a cause is in its row in ``cause_table``."""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum

from etcdtui.advice_text import Advice, ShellCommand, attach_command
from etcdtui.guidance.hints import HintStyle, ReadKey
from etcdtui.guidance.public_code import PublicCode
from etcdtui.model.cluster.disruption import Disruption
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


class Cause(PublicCode):
    """What is wrong with a member. The values appear in JSON output and in the journal, and must never
    change.
    """

    HEALTHY = "nothing", "the member is healthy"
    UNKNOWN = "unknown", "no rule explains the evidence"
    STILL_PROBING = "still-asking", "the probes have not finished"
    NOT_LISTED = "not-listed", "the member is not in the member list"
    UNSTARTED = "never-started", "the member was added, but has never started"
    STARTING = "starting", "its etcd is starting"
    NOT_ADDED_YET = "not-added-yet", "the node is waiting for its member to be added"
    CATCHING_UP = "catching-up", "the member is behind the leader"
    NO_QUORUM = "no-quorum", "its etcd runs, but too few other members do"
    CUT_OFF = "cut-off", "its etcd runs, but cannot reach the other members"
    PEER_PORT_CLOSED = "peer-port-closed", "other hosts cannot connect to its peer port"
    WRITES_STALLED = "writes-stalled", "reads are served, but no write is committed"
    STALE_ALARM = "alarm-of-removed-member", "a removed member's CORRUPT alarm still blocks writes"
    API_STALE = "api-stale", "an API server's cache does not match etcd's data"
    NETWORK = "network", "the network path to the member fails"
    ADDRESS_REUSED = "address-reused", "another machine seems to answer at its address"
    FORMER_MEMBER = "former-member", "no control plane node needs this member any more"
    OTHER_CLUSTER = "another-cluster", "the etcd on its host belongs to another cluster"
    MACHINE_GONE = "machine-gone", "its Machine or Node is gone"
    NODE_DOWN = "node-down", "its host does not answer, and may be off"
    MANIFEST_MISSING = "manifest-taken-away", "etcd's static pod manifest is missing or invalid"
    PROCESS_EXITED = "process-ended", "its etcd has stopped, and was not started again"
    KUBELET_STOPPED = "kubelet-stopped", "its kubelet is stopped, so nothing restarts etcd"
    KUBELET_FAILING = "kubelet-failing", "its kubelet cannot run"
    RUNTIME_DOWN = "runtime-down", "its container runtime is not working"
    BOOT_WAITING = "boot-waiting", "its host has not finished booting, as when it waits for an image"
    IMAGE_PULL_FAILING = "image-pull-failing", "its host cannot pull the image that every pod needs"
    POD_BLOCKED = "pod-blocked", "etcd's pod cannot start, as when an init container fails"
    NOT_MOUNTED = "disk-not-mounted", "etcd's disk is not mounted, or a mount hides its data"
    WRONG_HOSTNAME = "wrong-host-name", "its host's name is not that of the node"
    RESOURCE_LIMIT = "resource-limit", "its etcd hits a limit of the host, such as open files"
    CRASH_LOOP = "crash-loop", "its etcd keeps exiting or being restarted"
    ETCD_BUG = "etcd-bug", "its etcd crashes in a way that points to a bug in etcd"
    FROZEN = "frozen", "its etcd process is suspended"
    DEFRAGMENTING = "being-defragmented", "its database is being defragmented"
    HUNG = "hangs", "its etcd process runs, but does not respond"
    DATA_WIPED = "data-wiped", "its data is gone, so it cannot rejoin with its old ID"
    DATA_DAMAGED = "data-damaged", "its database or write-ahead log is damaged"
    FILESYSTEM_ERROR = "file-system-error", "its disk or file system reports errors"
    OUT_OF_MEMORY = "out-of-memory", "its etcd ran out of memory"
    DIVERGED = "data-diverged", "its data differs from that of other members"
    REMOVED = "removed", "the member was removed, but its host still has the old data"
    MISCONFIGURED = "misconfigured", "its etcd cannot start with its present settings"
    ADDRESS_MISSING = "address-gone", "its host no longer has the address that etcd listens on"
    PORT_TAKEN = "port-taken", "one of etcd's ports is already in use"
    DATABASE_LOCKED = "database-locked", "another process has its database open"
    CERTIFICATE_FILES = "certificate-files", "its etcd cannot load its certificates or keys"
    WRITE_DENIED = "not-allowed-to-write", "its etcd may not write to its data directory"
    CERTIFICATE_EXPIRED = "certificate-expired", "its certificate, or the authority's, has expired"
    CERTIFICATE_NOT_YET_VALID = "certificate-not-yet-valid", "its certificate is not valid yet"
    CERTIFICATE_UNTRUSTED = "certificate-of-a-foreign-authority", "its certificate's issuer is not trusted"
    CERTIFICATE_NAME_MISMATCH = "certificate-for-another-name", "its certificate does not cover its address"
    TLS = "tls-refused", "the TLS handshake fails for another or an unknown reason"
    CERTIFICATE_EXPIRING = "certificate-expires-soon", "its certificate expires soon"
    CLOCK_SKEW = "clock-off", "its host's clock is wrong"
    NO_TIME_SERVER = "clock-without-a-time-server", "its host's clock follows no time server"
    DISK_FULL = "disk-full", "its etcd disk is full"
    DISK_ALMOST_FULL = "disk-almost-full", "its etcd disk has little free space"
    SLOW_DISK = "slow-disk", "its disk delays etcd"
    SHORT_OF_CPU = "short-of-cpu", "its etcd gets too little CPU time"
    SHORT_OF_MEMORY = "short-of-memory", "its host is short of memory"
    SLOW_NETWORK = "slow-network", "the network to other members is slow"
    LARGE_READS = "expensive-requests", "a client's large reads slow it down"
    WRITE_LOAD = "write-load", "a client's many writes slow it down"
    COMPACTING = "compacting", "a large compaction slows it down"
    SENDING_SNAPSHOT = "sending-snapshot", "it is slow while it sends a snapshot, as for a backup"
    WAITING_FOR_MEMBER = "waits-for-member", "it is slow because another member is"
    SLOW = "slow", "it delays clients, and no bottleneck was found"
    HOST_OVERLOADED = "host-overloaded", "its host is up, but is overloaded or has a hung disk"
    QUOTA = "quota-reached", "the database has reached its quota"
    CANNOT_PROBE = "cannot-be-asked", "it could not be examined from any host"
    WRONG_PEER_URL = "wrong-peer-url", "the member list has a wrong peer URL for it"
    STOPPING = "stopping", "its etcd is shutting down"
    ROLLOUT = "rollout", "it is restarting in a rollout"
    NODE_UPDATE = "node-update", "its node is down for an update or a reboot"
    EXCHANGE = "node-exchange", "its node is being exchanged for another"
    EXCHANGE_UNFINISHED = "exchange-unfinished", "an exchange of nodes has stopped halfway"
    NO_MEMBER = "no-member", "the node has no member, and none is being added"
    GUARD_BLOCKS = "blocked-by-quorum-guard", "the quorum guard blocks the rollout that would add it"
    NODE_LOST = "node-lost", "a node without a running member is down or being deleted"
    NODE_MISSING = "node-missing", "the control plane lacks a node"
    MACHINE_MISSING = "machine-missing", "the node has no Machine, so the operator ignores it"
    CSR_PENDING = "csr-pending", "the node's certificate request awaits approval"
    POD_MISSING = "pod-missing", "the node has no etcd pod, and no rollout is due"
    NOT_READ = "not-read", "a source that decides the next step has not been read"
    STRAY_PROCESS = "process-outside-pod", "an etcd process outside the pod holds the ports"
    API_ETCD_TLS = "api-etcd-tls", "TLS between an API server and etcd fails"
    API_CERTIFICATE_EXPIRED = "api-certificate-expired", "an API server's serving certificate has expired"
    API_STARTING = "api-starting", "an API server is starting"
    API_CRASHING = "api-crash-loop", "a container of an API server keeps failing"
    API_STOPPED = "api-stopped", "the kubelet does not start an API server, or lacks its manifest"
    API_NOT_READY = "api-not-ready", "an API server runs, but is not ready"
    API_LOAD_BALANCER = "api-load-balancer", "an API server is ready, but the API's address fails"
    API_UNREACHABLE = "api-unreachable", "the API is up, but this machine cannot use it"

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
    template = cause.info.step
    values = {
        "logs": hints.format_key(ReadKey.LOGS),
        "hashes": hints.format_key(ReadKey.HASHES),
        "space": hints.format_key(ReadKey.SPACE),
        "certificates": hints.format_help_command("certificates"),
        "audit": hints.format_key_hint("press a in the diagnosis", "diagnose --audit"),
    }
    again = hints.choose_wording(" (r)", "")
    for name, hint in values.items():
        before, placeholder, after = template.partition(f"{{{name}}}")
        if placeholder and isinstance(hint, ShellCommand):  # It follows the sentence that would name the key.
            rest, _, later = after.removeprefix(")").format(again=again).partition(". ")
            return Advice(attach_command(before.rstrip(" (:") + rest, hint), later)
    return template.format(again=again, **values)


def has_trait(cause: str | None, traits: Trait) -> bool:
    """Return whether ``cause`` has any of the traits. The code of a finding, or None, has none."""
    return bool(_TRAITS_BY_CAUSE.get(cause, NO_TRAITS) & traits)


def list_causes(traits: Trait) -> tuple[Cause, ...]:
    """Return the causes that have any of the traits."""
    return tuple(cause for cause in Cause if has_trait(cause, traits))


_CAUSES_BY_DISRUPTION = {
    Disruption.MEMBER_AWAY: (
        None,
        Cause.UNKNOWN,
        Cause.STILL_PROBING,
        Cause.CANNOT_PROBE,
        Cause.NOT_READ,
        Cause.STARTING,
        Cause.SLOW,
        Cause.CATCHING_UP,
    ),
    Disruption.MEMBER_RESET: (
        Cause.MANIFEST_MISSING,
        Cause.DATA_WIPED,
        Cause.MISCONFIGURED,
        Cause.REMOVED,
        Cause.NOT_LISTED,
        Cause.FORMER_MEMBER,
        Cause.OTHER_CLUSTER,
        Cause.UNSTARTED,
        Cause.NOT_ADDED_YET,
    ),
    Disruption.HOST_AWAY: (Cause.NODE_DOWN, Cause.MACHINE_GONE),
    Disruption.NO_SERVICE: (Cause.NO_QUORUM,),
    Disruption.STOP: (Cause.STOPPING,),
    Disruption.RESTART: (Cause.ROLLOUT, Cause.NODE_UPDATE),
    Disruption.DEFRAGMENTATION: (Cause.DEFRAGMENTING,),
    Disruption.MEMBERSHIP: (Cause.EXCHANGE,),
}


def classify_cause(cause: Cause | None) -> Disruption:
    """Return as what a run, a rollout or a reboot may bring about this failure of a member."""
    return next((kind for kind, causes in _CAUSES_BY_DISRUPTION.items() if cause in causes), Disruption.OTHER)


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
