"""Defines the causes of a member's failure, the confidence of a diagnosis, and the remedy for each cause."""

from __future__ import annotations

from dataclasses import dataclass
from enum import StrEnum

from etcdtui.guidance.hints import HintStyle, ReadKey
from etcdtui.model.cluster.platform import REBOOT_OVERDUE_SECONDS
from etcdtui.model.cluster.probe import LogSignature


class Confidence(StrEnum):
    """How certain a diagnosis is."""

    CERTAIN = "certain"  # independent sources agree
    LIKELY = "likely"  # one source says so, and none disagrees
    UNSURE = "unsure"  # too few responses, or sources disagree


class RecommendedAction(StrEnum):
    """The action that is recommended for a member."""

    WAIT = "wait"
    RESTART = "restart"
    REPAIR = "repair in place"
    REPLACE = "replace"
    REMOVE = "remove"
    LEAVE = "do not touch"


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

    @property
    def label(self) -> str:
        return self.replace("-", " ").replace("cpu", "CPU")


@dataclass(frozen=True, slots=True)
class Remedy:
    """The default remedy for a cause.

    ``step`` is the next safe step and starts with a verb; see ``format_default_step``. ``command`` is ready
    to copy, and performs the step or shows what it needs. It must be run on the member's host unless
    ``runs_anywhere`` is set. Fields such as {id} and {disk} are replaced with the member's values.
    """

    advice: RecommendedAction
    step: str
    command: str = ""
    runs_anywhere: bool = False


# Once the secret is deleted, the etcd operator issues a new certificate, but only while all members are
# healthy. A certificate that is already invalid therefore takes more than this command.
_DELETE_SECRET_COMMAND = "oc delete secret -n openshift-etcd {secret}"
_REISSUE_CERTIFICATE_STEP = "Have a new one issued. Do not replace the member"
_CHECK_AUDIT_LOG_STEP = "Identify the account from the audit log: {audit}"
DIAGNOSE_AGAIN_STEP = "Diagnose it again while it is slow. Do not remove the member"
STOP_BEFORE_REPLACING_ADVICE = (
    "Before you replace it, stop its etcd by moving etcd-pod.yaml out of /etc/kubernetes/manifests."
)
DISARM_COMMAND = "etcdctl alarm disarm"
START_KUBELET_COMMAND = "sudo systemctl start kubelet"
START_KUBELET_WITHOUT_API_STEP = "Start the kubelet over SSH or from the console"

REMEDIES: dict[Cause, Remedy] = {
    Cause.HEALTHY: Remedy(RecommendedAction.LEAVE, "No action needed"),
    Cause.UNKNOWN: Remedy(
        RecommendedAction.LEAVE, "Read its log ({logs}), then diagnose again{again}. Do not remove it"
    ),
    Cause.STILL_PROBING: Remedy(RecommendedAction.WAIT, "Wait: a busy host responds slowly"),
    Cause.CANNOT_PROBE: Remedy(
        RecommendedAction.LEAVE, "First restore access to a host, over SSH or the API"
    ),
    Cause.NOT_READ: Remedy(RecommendedAction.WAIT, "Wait a minute for the answer, then check again"),
    Cause.NOT_LISTED: Remedy(RecommendedAction.LEAVE, "Compare the member list with what you expect"),
    Cause.UNSTARTED: Remedy(
        RecommendedAction.WAIT, "Wait up to 10 minutes for it to start, or else remove it"
    ),
    Cause.STARTING: Remedy(RecommendedAction.WAIT, "Wait up to 6 minutes for it to start. Do not restart it"),
    Cause.NOT_ADDED_YET: Remedy(
        RecommendedAction.WAIT,
        "Wait up to 30 minutes for the etcd operator to add it, then read the operator's log",
        "oc logs -n openshift-etcd-operator deploy/etcd-operator",
        runs_anywhere=True,
    ),
    Cause.CATCHING_UP: Remedy(
        RecommendedAction.WAIT,
        "Wait up to 10 minutes for it to catch up, then check its disk and network",
        runs_anywhere=True,
    ),
    Cause.NO_QUORUM: Remedy(RecommendedAction.LEAVE, "Start the other members first"),
    Cause.CUT_OFF: Remedy(
        RecommendedAction.REPAIR, "Open port 2380 between the control plane hosts, both ways"
    ),
    Cause.PEER_PORT_CLOSED: Remedy(
        RecommendedAction.REPAIR, "Open its peer port in the firewall. Do not replace the member"
    ),
    Cause.STALE_ALARM: Remedy(
        RecommendedAction.REPAIR, "Disarm the alarm", DISARM_COMMAND, runs_anywhere=True
    ),
    Cause.API_STALE: Remedy(
        RecommendedAction.REPAIR,
        "Restart the API servers one at a time, then all their clients. If an undo by an earlier version "
        "caused this, restore the fresh backup that the undone restore took instead",
    ),
    Cause.WRITES_STALLED: Remedy(
        RecommendedAction.REPAIR, "Check that large packets pass between the hosts (MTU). Do not restore"
    ),
    Cause.NETWORK: Remedy(RecommendedAction.REPAIR, "Repair its network path (firewall, route, interface)"),
    Cause.ADDRESS_REUSED: Remedy(
        RecommendedAction.REPLACE, "Find out whose machine it is, then replace the member"
    ),
    Cause.FORMER_MEMBER: Remedy(
        RecommendedAction.REMOVE,
        "Remove it from the member list",
        "etcdctl member remove {id}",
        runs_anywhere=True,
    ),
    Cause.OTHER_CLUSTER: Remedy(
        RecommendedAction.REPLACE, "Stop it before clients write to it, then replace the member"
    ),
    Cause.MACHINE_GONE: Remedy(RecommendedAction.REPLACE, "Replace the member"),
    Cause.NODE_DOWN: Remedy(RecommendedAction.REPAIR, "Check its power, network and address"),
    Cause.MANIFEST_MISSING: Remedy(
        RecommendedAction.REPAIR, "Find out who moved etcd-pod.yaml, then move it back"
    ),
    Cause.PROCESS_EXITED: Remedy(
        RecommendedAction.RESTART, "Restart the kubelet, which starts etcd", "sudo systemctl restart kubelet"
    ),
    Cause.KUBELET_STOPPED: Remedy(RecommendedAction.REPAIR, "Start the kubelet", START_KUBELET_COMMAND),
    Cause.KUBELET_FAILING: Remedy(
        RecommendedAction.REPAIR,
        "Keep the member. Find out why its kubelet cannot run",
        "systemctl status kubelet",
    ),
    Cause.RUNTIME_DOWN: Remedy(
        RecommendedAction.REPAIR,
        "Keep the member. Find out why its container runtime fails",
        "systemctl status crio",
    ),
    Cause.POD_BLOCKED: Remedy(
        RecommendedAction.REPAIR, "Fix what that container reports. Do not replace the member"
    ),
    Cause.NOT_MOUNTED: Remedy(
        RecommendedAction.REPAIR,
        "Keep the member. Find out why the disk is not mounted, and mount it",
        "systemctl status {mount}",
    ),
    Cause.WRONG_HOSTNAME: Remedy(
        RecommendedAction.REPAIR,
        "Keep the member. Set its host name, then restart the kubelet",
        "sudo hostnamectl set-hostname {name}",
    ),
    Cause.RESOURCE_LIMIT: Remedy(
        RecommendedAction.REPAIR, "Raise the limit that its log names. Do not replace the member"
    ),
    Cause.CRASH_LOOP: Remedy(
        RecommendedAction.REPAIR, "Read its log ({logs}) and the evidence from its host"
    ),
    Cause.ETCD_BUG: Remedy(
        RecommendedAction.REPAIR, "Keep the member. Report the stack in its log ({logs}), and update etcd"
    ),
    Cause.FROZEN: Remedy(
        RecommendedAction.RESTART,
        "Stop its container so the kubelet restarts it",
        "sudo crictl stop {container}",
    ),
    Cause.DEFRAGMENTING: Remedy(
        RecommendedAction.WAIT, "Wait up to 10 minutes for it to finish. Do not restart it"
    ),
    Cause.HUNG: Remedy(
        RecommendedAction.RESTART,
        "Stop its container so the kubelet restarts it",
        "sudo crictl stop {container}",
    ),
    Cause.DATA_WIPED: Remedy(
        RecommendedAction.REPLACE, "Replace the member: it cannot rejoin with its old ID"
    ),
    Cause.DATA_DAMAGED: Remedy(RecommendedAction.REPLACE, "Replace the member"),
    Cause.FILESYSTEM_ERROR: Remedy(
        RecommendedAction.REPAIR,
        "Repair the disk first: a new member would fail on it too",
        "sudo journalctl -k -p err",
    ),
    Cause.OUT_OF_MEMORY: Remedy(
        RecommendedAction.REPAIR,
        "Keep the member. Free up memory, or raise its limit",
        "ps -eo rss,comm --sort=-rss | head",
    ),
    Cause.DIVERGED: Remedy(
        RecommendedAction.REPLACE,
        "Compare and snapshot all members ({hashes}), then replace the one that differs",
    ),
    Cause.REMOVED: Remedy(RecommendedAction.REPLACE, "Replace the member: it has to be added again"),
    Cause.MISCONFIGURED: Remedy(RecommendedAction.REPAIR, "Put the member list into ETCD_INITIAL_CLUSTER"),
    Cause.ADDRESS_MISSING: Remedy(RecommendedAction.REPAIR, "Restore the host's IP address", "ip address"),
    Cause.PORT_TAKEN: Remedy(
        RecommendedAction.REPAIR,
        "Find the process that is using its ports, and stop or move it",
        "sudo ss -tanp '( sport = :2379 or sport = :2380 or sport = :9978 )'",
    ),
    Cause.DATABASE_LOCKED: Remedy(
        RecommendedAction.REPAIR,
        "Stop the other process that has its database open",
        "sudo lslocks -o PID,COMMAND,PATH | grep {disk}",
    ),
    Cause.CERTIFICATE_FILES: Remedy(
        RecommendedAction.REPAIR, "Put its own certificates and keys back ({certificates})"
    ),
    Cause.WRITE_DENIED: Remedy(
        RecommendedAction.REPAIR, "Check its data directory's owner, mode and mount", "sudo ls -ldZ {disk}"
    ),
    Cause.CERTIFICATE_EXPIRED: Remedy(RecommendedAction.REPAIR, "Renew it. Do not replace the member"),
    Cause.CERTIFICATE_NOT_YET_VALID: Remedy(
        RecommendedAction.REPAIR, "Compare the hosts' clocks", "chronyc tracking"
    ),
    Cause.CERTIFICATE_UNTRUSTED: Remedy(RecommendedAction.REPAIR, _REISSUE_CERTIFICATE_STEP),
    Cause.CERTIFICATE_NAME_MISMATCH: Remedy(RecommendedAction.REPAIR, _REISSUE_CERTIFICATE_STEP),
    Cause.TLS: Remedy(RecommendedAction.REPAIR, "Check each host's certificates ({certificates})"),
    Cause.CERTIFICATE_EXPIRING: Remedy(
        RecommendedAction.REPAIR, _REISSUE_CERTIFICATE_STEP, _DELETE_SECRET_COMMAND, runs_anywhere=True
    ),
    Cause.CLOCK_SKEW: Remedy(RecommendedAction.REPAIR, "Set its clock", "sudo chronyc makestep"),
    Cause.NO_TIME_SERVER: Remedy(
        RecommendedAction.REPAIR,
        "Restart chrony, then check its time servers",
        "sudo systemctl restart chronyd",
    ),
    Cause.DISK_FULL: Remedy(
        RecommendedAction.REPAIR,
        "Free up disk space now. Do not delete etcd's own files",
        "sudo du -xhd2 {disk} | sort -h | tail",
    ),
    Cause.DISK_ALMOST_FULL: Remedy(
        RecommendedAction.REPAIR,
        "Free up disk space. Do not delete etcd's own files",
        "sudo du -xhd2 {disk} | sort -h | tail",
    ),
    Cause.SLOW_DISK: Remedy(RecommendedAction.REPAIR, "Check its storage. Do not back up from this member"),
    Cause.SHORT_OF_CPU: Remedy(RecommendedAction.REPAIR, "Give its host more CPU. Do not remove the member"),
    Cause.SHORT_OF_MEMORY: Remedy(
        RecommendedAction.REPAIR, "Give its host more memory. Do not remove the member"
    ),
    Cause.SLOW_NETWORK: Remedy(RecommendedAction.REPAIR, "Check the network between the hosts"),
    Cause.LARGE_READS: Remedy(RecommendedAction.REPAIR, _CHECK_AUDIT_LOG_STEP),
    Cause.WRITE_LOAD: Remedy(RecommendedAction.REPAIR, _CHECK_AUDIT_LOG_STEP),
    Cause.COMPACTING: Remedy(
        RecommendedAction.WAIT,
        "Wait up to 10 minutes. If it lasts or returns, see what changes most: {space}",
    ),
    Cause.SENDING_SNAPSHOT: Remedy(
        RecommendedAction.WAIT, "Wait up to 10 minutes for the backup, then find the job that is taking it"
    ),
    Cause.WAITING_FOR_MEMBER: Remedy(RecommendedAction.LEAVE, "Diagnose the slow member first"),
    Cause.SLOW: Remedy(
        RecommendedAction.REPAIR, "Check if its machine is paused or migrating. Do not remove it"
    ),
    Cause.HOST_OVERLOADED: Remedy(
        RecommendedAction.WAIT, "Wait, then diagnose again{again}. Do not restart etcd"
    ),
    Cause.QUOTA: Remedy(RecommendedAction.REPAIR, "Compact, defragment, then disarm the alarm"),
    Cause.WRONG_PEER_URL: Remedy(
        RecommendedAction.REPAIR,
        "Correct its URL, in the etcdctl container of a healthy member",
        "etcdctl member update {id} --peer-urls={peer_url}",
        runs_anywhere=True,
    ),
    Cause.STOPPING: Remedy(RecommendedAction.WAIT, "Wait up to 3 minutes for it to stop and start again"),
    Cause.ROLLOUT: Remedy(RecommendedAction.WAIT, "Wait up to 5 minutes for it to come back"),
    Cause.NODE_UPDATE: Remedy(RecommendedAction.WAIT, "Wait up to 20 minutes for it to come back"),
    Cause.NO_MEMBER: Remedy(RecommendedAction.REPAIR, "Add a member on it"),
    Cause.GUARD_BLOCKS: Remedy(
        RecommendedAction.REPAIR, "Turn the quorum guard off until all members vote", runs_anywhere=True
    ),
    Cause.NODE_LOST: Remedy(
        RecommendedAction.REPAIR, "If it is gone for good, delete it", runs_anywhere=True
    ),
    Cause.NODE_MISSING: Remedy(RecommendedAction.REPLACE, "Add a node"),
    Cause.MACHINE_MISSING: Remedy(RecommendedAction.REPLACE, "Give it a Machine and a member"),
    Cause.CSR_PENDING: Remedy(RecommendedAction.REPAIR, "Review and approve it"),
    Cause.POD_MISSING: Remedy(RecommendedAction.REPAIR, "Force a redeployment of etcd", runs_anywhere=True),
    Cause.EXCHANGE: Remedy(RecommendedAction.WAIT, "Wait up to an hour for the exchange to finish"),
    Cause.EXCHANGE_UNFINISHED: Remedy(RecommendedAction.REPLACE, "Finish the exchange"),
}


FIND_OVERLOAD_STEP = "Look for heavy load from clients, or slow disks. Do not restart or restore etcd"


def format_default_step(cause: Cause, hints: HintStyle) -> str:
    """Return the cause's default step, with the keys or commands filled in."""
    return REMEDIES[cause].step.format(
        logs=hints.format_key(ReadKey.LOGS),
        hashes=hints.format_key(ReadKey.HASHES),
        space=hints.format_key(ReadKey.SPACE),
        certificates=hints.format_help_command("certificates"),
        again=hints.choose_wording(" (r)", ""),
        audit=hints.format_key_hint("press a in the diagnosis", "diagnose --audit"),
    )


CERTIFICATE_CAUSES = (
    Cause.CERTIFICATE_EXPIRED,
    Cause.CERTIFICATE_UNTRUSTED,
    Cause.CERTIFICATE_NAME_MISMATCH,
    Cause.CERTIFICATE_EXPIRING,
)
REPAIR_GOALS = {
    **dict.fromkeys(CERTIFICATE_CAUSES, "renew its certificates"),
    **dict.fromkeys((Cause.FROZEN, Cause.HUNG), "restart its etcd"),
    **dict.fromkeys((Cause.DISK_FULL, Cause.DISK_ALMOST_FULL), "free space"),
    Cause.PROCESS_EXITED: "start the kubelet, which starts etcd",
    Cause.KUBELET_STOPPED: "start the kubelet",
    Cause.MANIFEST_MISSING: "move etcd-pod.yaml back",
    Cause.CLOCK_SKEW: "sync it with its time server",
    Cause.NO_TIME_SERVER: "start or check chrony",
    Cause.QUOTA: "free space (compact, defragment, disarm the alarm)",
}
"""The causes for which etcdtui can plan a repair, and what that repair does."""

WAIT_SECONDS = {
    **dict.fromkeys((Cause.STILL_PROBING, Cause.STOPPING), 180.0),
    Cause.NOT_READ: 120.0,  # by then, a source has answered or failed
    Cause.STARTING: 360.0,  # the kubelet's back-off lasts up to 5 minutes
    **dict.fromkeys((Cause.UNSTARTED, Cause.CATCHING_UP, Cause.DEFRAGMENTING, Cause.COMPACTING), 600.0),
    Cause.CRASH_LOOP: 120.0,  # only for a run that has outlived the one before
    Cause.ROLLOUT: 300.0,
    Cause.SENDING_SNAPSHOT: 600.0,
    Cause.NOT_ADDED_YET: 1800.0,  # several rollouts may come first
    Cause.NODE_UPDATE: REBOOT_OVERDUE_SECONDS,
    Cause.EXCHANGE: 3600.0,
}
"""The causes that end by themselves, and how long they may take."""

ROUTINE_CAUSES = frozenset(
    {Cause.ROLLOUT, Cause.NODE_UPDATE, Cause.DEFRAGMENTING, Cause.EXCHANGE, Cause.SENDING_SNAPSHOT}
)
"""Work in progress, which is not a fault."""

CLIENT_LOAD_CAUSES = frozenset({Cause.LARGE_READS, Cause.WRITE_LOAD})

SLOW_CAUSES = frozenset(
    {Cause.SLOW_DISK, Cause.SHORT_OF_CPU, Cause.SHORT_OF_MEMORY, Cause.SLOW_NETWORK, Cause.SLOW}
)
"""Causes with which a member works, but slowly. A slow leader delays every write, so another should lead."""

FATAL_DATA_CAUSES = frozenset({Cause.DATA_DAMAGED, Cause.DATA_WIPED, Cause.DIVERGED, Cause.REMOVED})
"""Causes with which a member exits at every start, even if its database is readable."""

CAUSES_NEEDING_SSH = frozenset(
    {
        Cause.PROCESS_EXITED,
        Cause.KUBELET_STOPPED,
        Cause.CLOCK_SKEW,
        Cause.NO_TIME_SERVER,
        Cause.DISK_FULL,
        Cause.DISK_ALMOST_FULL,
    }
)
"""Causes whose repair needs SSH.

A debug pod needs a working kubelet. The other repairs need facts from the host, and planning does not create
a pod.
"""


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

    ``summary`` states the problem in one line, and ``reasons`` are the evidence for it. If set, ``step``,
    ``command`` and ``advice`` override the cause's defaults.

    ``based_on_timeout`` means that the diagnosis relies on missing responses. A busy host looks the same, so
    it is not final until all timeouts have expired.
    """

    cause: Cause
    summary: str
    reasons: tuple[str, ...] = ()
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
