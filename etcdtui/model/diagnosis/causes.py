"""The causes of a member's failure. Everything that depends on a cause is in its row of ``CAUSES``."""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum, Flag, StrEnum, auto

from etcdtui.guidance.hints import HintStyle, ReadKey
from etcdtui.model.cluster.platform import REBOOT_OVERDUE_SECONDS
from etcdtui.model.cluster.probes.probe import LogSignature
from etcdtui.model.sources.evidence_rows import EvidenceRows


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


class Trait(Flag):
    """What some causes have in common. Code outside the rules asks for a trait, and never lists causes."""

    # What kind of cause it is
    ROUTINE = auto()  # work in progress, which is not a fault
    RESTARTING = auto()  # etcd is on its way down or up
    JOINING = auto()  # a normal stage for a learner
    EARLY_WARNING = auto()  # nothing has failed yet, so it can wait while quorum is lost
    SLOW = auto()  # the member works, but another should lead
    CLIENT_LOAD = auto()  # the audit log shows who is to blame
    SLOWS_ALL_MEMBERS = auto()  # members that have it at the same time share one finding
    CLOCK = auto()  # about the host's clock
    CERTIFICATE = auto()  # about one of the member's certificates
    EXPLAINS_ABSENT_NODE = auto()  # a Node that is down or cordoned needs no finding of its own
    BLAMES_MEMBER = auto()  # a violated invariant is reported for the members that it names

    # How much is known
    UNEXAMINED = auto()  # the probes have no result, so the member's state is unknown
    INCONCLUSIVE = auto()  # the diagnosis has ended without finding a fault
    NO_PROCESS_FOUND = auto()  # all that may be known about an etcd that the kubelet does not start
    NEEDS_EVIDENCE = auto()  # the summary does not say what to do, so a refusal quotes the evidence
    OTHER_HOST = auto()  # what was read may come from another machine

    # What it means for a member that still votes
    ENDANGERS_VOTE = auto()  # it may stop at any moment, or could not reconnect
    HIDDEN_RISK = auto()  # only a probe finds it, and it is reported as a member at risk
    PREVENTS_RESTART = auto()  # it would not come back after a restart

    # Whether a failed member can return
    FATAL_DATA = auto()  # it exits at every start, even if its database is readable
    GONE = auto()  # it is no longer part of this cluster
    HOST_DOWN = auto()  # its host may come back
    DATA_UNCERTAIN = auto()  # its data may or may not be intact
    DATA_OUT_OF_REACH = auto()  # its data cannot be moved away now

    # Where its step goes among the next steps
    COMES_FIRST = auto()  # no member runs for long on this host, whether repaired, replaced or restored
    BREAKS_NEW_MEMBER = auto()  # a replacement would fail on this host too
    DEPENDENT = auto()  # it ends when another member's problem does
    CLUSTER_WIDE = auto()  # one step serves all nodes
    CHANGES_MEMBERS = auto()  # the step adds or removes a member
    STOPS_MEMBER = auto()  # the step takes its vote away for a while
    AFFECTS_API = auto()  # replacements and operators rely on the API, so it comes before them
    MAY_FOLLOW_SLOWNESS = auto()  # a slow member or host can cause it, and then comes first

    # What its repair needs
    NEEDS_SSH = auto()  # a debug pod needs a working kubelet, and planning does not create one
    NEEDS_KUBELET = auto()  # the repair stops or restarts etcd
    HAS_MANUAL_REPAIR = auto()  # the manual has a way that works while the planned one is blocked


_NO_TRAITS = Trait(0)


class RepairKind(Enum):
    """A repair that etcdtui can plan. It selects the steps, and the obstacles that block them."""

    START_KUBELET = auto()
    RESTART_FROZEN = auto()
    RESTART_HUNG = auto()  # unlike a frozen process, a hung one may still vote
    RESTORE_MANIFEST = auto()
    RENEW_INVALID_CERTIFICATE = auto()
    RENEW_EXPIRING_CERTIFICATE = auto()
    SYNC_CLOCK = auto()
    FREE_DISK = auto()
    CLEAR_NOSPACE = auto()


@dataclass(frozen=True, slots=True)
class Repair:
    kind: RepairKind
    goal: str  # completes "Press F to ..."


@dataclass(frozen=True, slots=True)
class CauseInfo:
    """The row of a cause: its default remedy, and how the rest of the program treats it.

    ``step`` is the next safe step and starts with a verb; see ``format_default_step``. ``command`` is ready
    to copy, and performs the step or shows what it needs. It must be run on the member's host unless
    ``runs_anywhere`` is set. Fields such as {id} and {disk} are replaced with the member's values.
    """

    advice: RecommendedAction
    step: str
    command: str = ""
    runs_anywhere: bool = False
    repair: Repair | None = None
    wait_seconds: float = 0.0  # how long it may take, if it ends by itself
    finding_code: str = ""  # the value of a ``FindingCode``, for a host's condition or a cause of slowness
    shared_summary: str = ""  # for a cause of slowness that all members have
    when_to_replace: str = "If it cannot be repaired, replace it"  # if a rule sets ``may_need_replacement``
    traits: Trait = _NO_TRAITS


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

CAUSES: dict[Cause, CauseInfo] = {
    Cause.HEALTHY: CauseInfo(RecommendedAction.LEAVE, "No action needed"),
    Cause.UNKNOWN: CauseInfo(
        RecommendedAction.LEAVE,
        "Read its log ({logs}), then diagnose again{again}. Do not remove it",
        traits=Trait.INCONCLUSIVE | Trait.NO_PROCESS_FOUND | Trait.NEEDS_EVIDENCE,
    ),
    Cause.STILL_PROBING: CauseInfo(
        RecommendedAction.WAIT,
        "Wait: a busy host responds slowly",
        wait_seconds=180.0,
        traits=Trait.UNEXAMINED,
    ),
    Cause.CANNOT_PROBE: CauseInfo(
        RecommendedAction.LEAVE,
        "First restore access to a host, over SSH or the API",
        traits=Trait.UNEXAMINED | Trait.INCONCLUSIVE | Trait.NEEDS_EVIDENCE,
    ),
    Cause.NOT_READ: CauseInfo(
        RecommendedAction.WAIT,
        "Wait a minute for the answer, then check again",
        wait_seconds=120.0,  # by then, a source has answered or failed
        traits=Trait.CLUSTER_WIDE,
    ),
    Cause.NOT_LISTED: CauseInfo(RecommendedAction.LEAVE, "Compare the member list with what you expect"),
    Cause.UNSTARTED: CauseInfo(
        RecommendedAction.WAIT,
        "Wait up to 10 minutes for it to start, or else remove it",
        wait_seconds=600.0,
        traits=Trait.JOINING | Trait.CHANGES_MEMBERS,
    ),
    Cause.STARTING: CauseInfo(
        RecommendedAction.WAIT,
        "Wait up to 6 minutes for it to start. Do not restart it",
        wait_seconds=360.0,  # the kubelet's back-off lasts up to 5 minutes
        traits=Trait.RESTARTING | Trait.JOINING,
    ),
    Cause.NOT_ADDED_YET: CauseInfo(
        RecommendedAction.WAIT,
        "Wait up to 30 minutes for the etcd operator to add it, then read the operator's log",
        "oc logs -n openshift-etcd-operator deploy/etcd-operator",
        runs_anywhere=True,
        wait_seconds=1800.0,  # several rollouts may come first
        traits=Trait.JOINING,
    ),
    Cause.CATCHING_UP: CauseInfo(
        RecommendedAction.WAIT,
        "Wait up to 10 minutes for it to catch up, then check its disk and network",
        runs_anywhere=True,
        wait_seconds=600.0,
        traits=Trait.JOINING,
    ),
    Cause.NO_QUORUM: CauseInfo(
        RecommendedAction.LEAVE, "Start the other members first", traits=Trait.DEPENDENT
    ),
    Cause.CUT_OFF: CauseInfo(
        RecommendedAction.REPAIR, "Open port 2380 between the control plane hosts, both ways"
    ),
    Cause.PEER_PORT_CLOSED: CauseInfo(
        RecommendedAction.REPAIR,
        "Open its peer port in the firewall. Do not replace the member",
        traits=Trait.BLAMES_MEMBER | Trait.PREVENTS_RESTART,
    ),
    Cause.STALE_ALARM: CauseInfo(
        RecommendedAction.REPAIR, "Disarm the alarm", DISARM_COMMAND, runs_anywhere=True
    ),
    Cause.API_STALE: CauseInfo(
        RecommendedAction.REPAIR,
        "Restart the API servers one at a time, then all their clients. If an undo by an earlier version "
        "caused this, restore the fresh backup that the undone restore took instead",
        traits=Trait.AFFECTS_API,
    ),
    Cause.API_ETCD_TLS: CauseInfo(
        RecommendedAction.REPAIR, "Issue a new client certificate. Do not restore", traits=Trait.AFFECTS_API
    ),
    Cause.API_CERTIFICATE_EXPIRED: CauseInfo(
        RecommendedAction.REPAIR,
        "Check the clock, and why the serving certificate is not renewed",
        traits=Trait.AFFECTS_API,
    ),
    Cause.API_STARTING: CauseInfo(
        RecommendedAction.WAIT,
        "Wait up to 5 minutes for an API server to become ready",
        wait_seconds=300.0,  # a new pod first waits for the old one to shut down
        traits=Trait.AFFECTS_API | Trait.MAY_FOLLOW_SLOWNESS,
    ),
    Cause.API_CRASHING: CauseInfo(
        RecommendedAction.REPAIR,
        "Fix what that container reports",
        traits=Trait.AFFECTS_API | Trait.MAY_FOLLOW_SLOWNESS,
    ),
    Cause.API_STOPPED: CauseInfo(
        RecommendedAction.REPAIR,
        "Find out who moved kube-apiserver-pod.yaml, then move it back",
        traits=Trait.AFFECTS_API,
    ),
    Cause.API_NOT_READY: CauseInfo(
        RecommendedAction.REPAIR,
        "Read the API server's log",
        traits=Trait.AFFECTS_API | Trait.MAY_FOLLOW_SLOWNESS,
    ),
    Cause.API_LOAD_BALANCER: CauseInfo(
        RecommendedAction.REPAIR, "Check the API's load balancer and DNS name", traits=Trait.AFFECTS_API
    ),
    Cause.API_UNREACHABLE: CauseInfo(
        RecommendedAction.REPAIR, "Check this machine's VPN, proxy and kubeconfig", traits=Trait.AFFECTS_API
    ),
    Cause.WRITES_STALLED: CauseInfo(
        RecommendedAction.REPAIR, "Check that large packets pass between the hosts (MTU). Do not restore"
    ),
    Cause.NETWORK: CauseInfo(
        RecommendedAction.REPAIR, "Repair its network path (firewall, route, interface)"
    ),
    Cause.ADDRESS_REUSED: CauseInfo(
        RecommendedAction.REPLACE,
        "Find out whose machine it is, then replace the member",
        traits=Trait.OTHER_HOST | Trait.HOST_DOWN,
    ),
    Cause.FORMER_MEMBER: CauseInfo(
        RecommendedAction.REMOVE,
        "Remove it from the member list",
        "etcdctl member remove {id}",
        runs_anywhere=True,
        traits=Trait.GONE | Trait.CHANGES_MEMBERS,
    ),
    Cause.OTHER_CLUSTER: CauseInfo(
        RecommendedAction.REPLACE,
        "Stop it before clients write to it, then replace the member",
        traits=Trait.GONE,
    ),
    Cause.MACHINE_GONE: CauseInfo(RecommendedAction.REPLACE, "Replace the member", traits=Trait.GONE),
    Cause.NODE_DOWN: CauseInfo(
        RecommendedAction.REPAIR,
        "Check its power, network and address",
        when_to_replace="Replace it only if its machine will not come back",
        traits=Trait.HOST_DOWN | Trait.DATA_OUT_OF_REACH,
    ),
    Cause.MANIFEST_MISSING: CauseInfo(
        RecommendedAction.REPAIR,
        "Find out who moved etcd-pod.yaml, then move it back",
        repair=Repair(RepairKind.RESTORE_MANIFEST, "move etcd-pod.yaml back"),
    ),
    Cause.PROCESS_EXITED: CauseInfo(
        RecommendedAction.RESTART,
        "Restart the kubelet, which starts etcd",
        "sudo systemctl restart kubelet",
        repair=Repair(RepairKind.START_KUBELET, "start the kubelet, which starts etcd"),
        traits=Trait.NO_PROCESS_FOUND | Trait.NEEDS_SSH,
    ),
    Cause.KUBELET_STOPPED: CauseInfo(
        RecommendedAction.REPAIR,
        "Start the kubelet",
        START_KUBELET_COMMAND,
        repair=Repair(RepairKind.START_KUBELET, "start the kubelet"),
        traits=Trait.HIDDEN_RISK | Trait.PREVENTS_RESTART | Trait.COMES_FIRST | Trait.NEEDS_SSH,
    ),
    Cause.KUBELET_FAILING: CauseInfo(
        RecommendedAction.REPAIR,
        "Keep the member. Find out why its kubelet cannot run",
        "systemctl status kubelet",
        traits=Trait.HIDDEN_RISK | Trait.PREVENTS_RESTART,
    ),
    Cause.RUNTIME_DOWN: CauseInfo(
        RecommendedAction.REPAIR,
        "Keep the member. Find out why its container runtime fails",
        "systemctl status crio",
        traits=Trait.HIDDEN_RISK | Trait.PREVENTS_RESTART,
    ),
    Cause.POD_BLOCKED: CauseInfo(
        RecommendedAction.REPAIR,
        "Fix what that container reports. Do not replace the member",
        traits=Trait.NEEDS_EVIDENCE,
    ),
    Cause.NOT_MOUNTED: CauseInfo(
        RecommendedAction.REPAIR,
        "Keep the member. Find out why the disk is not mounted, and mount it",
        "systemctl status {mount}",
        when_to_replace="Replace it only if the disk is lost",
        traits=Trait.DATA_UNCERTAIN | Trait.DATA_OUT_OF_REACH,
    ),
    Cause.WRONG_HOSTNAME: CauseInfo(
        RecommendedAction.REPAIR,
        "Keep the member. Set its host name, then restart the kubelet",
        "sudo hostnamectl set-hostname {name}",
        traits=Trait.OTHER_HOST,
    ),
    Cause.RESOURCE_LIMIT: CauseInfo(
        RecommendedAction.REPAIR, "Raise the limit that its log names. Do not replace the member"
    ),
    Cause.CRASH_LOOP: CauseInfo(
        RecommendedAction.REPAIR,
        "Read its log ({logs}) and the evidence from its host",
        wait_seconds=120.0,  # only for a run that has outlived the one before
        when_to_replace="Replace it only as a last resort",
        traits=Trait.NEEDS_EVIDENCE | Trait.ENDANGERS_VOTE | Trait.HIDDEN_RISK | Trait.DATA_UNCERTAIN,
    ),
    Cause.ETCD_BUG: CauseInfo(
        RecommendedAction.REPAIR,
        "Keep the member. Report the stack in its log ({logs}), and update etcd",
        when_to_replace="If the others run the same version, replace it as a last resort",
        traits=Trait.NEEDS_EVIDENCE | Trait.ENDANGERS_VOTE | Trait.HIDDEN_RISK,
    ),
    Cause.FROZEN: CauseInfo(
        RecommendedAction.RESTART,
        "Stop its container so the kubelet restarts it",
        "sudo crictl stop {container}",
        repair=Repair(RepairKind.RESTART_FROZEN, "restart its etcd"),
        traits=Trait.NEEDS_KUBELET,
    ),
    Cause.DEFRAGMENTING: CauseInfo(
        RecommendedAction.WAIT,
        "Wait up to 10 minutes for it to finish. Do not restart it",
        wait_seconds=600.0,
        traits=Trait.ROUTINE,
    ),
    Cause.HUNG: CauseInfo(
        RecommendedAction.RESTART,
        "Stop its container so the kubelet restarts it",
        "sudo crictl stop {container}",
        repair=Repair(RepairKind.RESTART_HUNG, "restart its etcd"),
        traits=Trait.NEEDS_KUBELET,
    ),
    Cause.DATA_WIPED: CauseInfo(
        RecommendedAction.REPLACE,
        "Replace the member: it cannot rejoin with its old ID",
        traits=Trait.FATAL_DATA,
    ),
    Cause.DATA_DAMAGED: CauseInfo(RecommendedAction.REPLACE, "Replace the member", traits=Trait.FATAL_DATA),
    Cause.FILESYSTEM_ERROR: CauseInfo(
        RecommendedAction.REPAIR,
        "Repair the disk first: a new member would fail on it too",
        "sudo journalctl -k -p err",
        traits=Trait.DATA_UNCERTAIN,
    ),
    Cause.OUT_OF_MEMORY: CauseInfo(
        RecommendedAction.REPAIR,
        "Keep the member. Free up memory, or raise its limit",
        "ps -eo rss,comm --sort=-rss | head",
        traits=Trait.ENDANGERS_VOTE | Trait.HIDDEN_RISK,
    ),
    Cause.DIVERGED: CauseInfo(
        RecommendedAction.REPLACE,
        "Compare and snapshot all members ({hashes}), then replace the one that differs",
        traits=Trait.BLAMES_MEMBER | Trait.FATAL_DATA | Trait.NEEDS_KUBELET | Trait.HAS_MANUAL_REPAIR,
    ),
    Cause.REMOVED: CauseInfo(
        RecommendedAction.REPLACE, "Replace the member: it has to be added again", traits=Trait.FATAL_DATA
    ),
    Cause.MISCONFIGURED: CauseInfo(RecommendedAction.REPAIR, "Put the member list into ETCD_INITIAL_CLUSTER"),
    Cause.ADDRESS_MISSING: CauseInfo(RecommendedAction.REPAIR, "Restore the host's IP address", "ip address"),
    Cause.PORT_TAKEN: CauseInfo(
        RecommendedAction.REPAIR,
        "Find the process that is using its ports, and stop or move it",
        "sudo ss -tanp '( sport = :2379 or sport = :2380 or sport = :9978 )'",
    ),
    Cause.STRAY_PROCESS: CauseInfo(
        RecommendedAction.REPAIR,
        "Keep the member. Find and end that process, so that the pod can start etcd",
        "sudo ss -tlnp '( sport = :2379 or sport = :2380 )'",
        traits=Trait.ENDANGERS_VOTE | Trait.HIDDEN_RISK | Trait.STOPS_MEMBER,
    ),
    Cause.DATABASE_LOCKED: CauseInfo(
        RecommendedAction.REPAIR,
        "Stop the other process that has its database open",
        "sudo lslocks -o PID,COMMAND,PATH | grep {disk}",
    ),
    Cause.CERTIFICATE_FILES: CauseInfo(
        RecommendedAction.REPAIR, "Put its own certificates and keys back ({certificates})"
    ),
    Cause.WRITE_DENIED: CauseInfo(
        RecommendedAction.REPAIR, "Check its data directory's owner, mode and mount", "sudo ls -ldZ {disk}"
    ),
    Cause.CERTIFICATE_EXPIRED: CauseInfo(
        RecommendedAction.REPAIR,
        "Renew it. Do not replace the member",
        repair=Repair(RepairKind.RENEW_INVALID_CERTIFICATE, "renew its certificates"),
        finding_code="certificate-expired",
        traits=Trait.CERTIFICATE | Trait.ENDANGERS_VOTE | Trait.NEEDS_KUBELET | Trait.HAS_MANUAL_REPAIR,
    ),
    Cause.CERTIFICATE_NOT_YET_VALID: CauseInfo(
        RecommendedAction.REPAIR, "Compare the hosts' clocks", "chronyc tracking"
    ),
    Cause.CERTIFICATE_UNTRUSTED: CauseInfo(
        RecommendedAction.REPAIR,
        _REISSUE_CERTIFICATE_STEP,
        repair=Repair(RepairKind.RENEW_INVALID_CERTIFICATE, "renew its certificates"),
        traits=Trait.CERTIFICATE | Trait.ENDANGERS_VOTE | Trait.NEEDS_KUBELET | Trait.HAS_MANUAL_REPAIR,
    ),
    Cause.CERTIFICATE_NAME_MISMATCH: CauseInfo(
        RecommendedAction.REPAIR,
        _REISSUE_CERTIFICATE_STEP,
        repair=Repair(RepairKind.RENEW_INVALID_CERTIFICATE, "renew its certificates"),
        traits=Trait.CERTIFICATE | Trait.ENDANGERS_VOTE | Trait.NEEDS_KUBELET | Trait.HAS_MANUAL_REPAIR,
    ),
    Cause.TLS: CauseInfo(RecommendedAction.REPAIR, "Check each host's certificates ({certificates})"),
    Cause.CERTIFICATE_EXPIRING: CauseInfo(
        RecommendedAction.REPAIR,
        _REISSUE_CERTIFICATE_STEP,
        _DELETE_SECRET_COMMAND,
        runs_anywhere=True,
        repair=Repair(RepairKind.RENEW_EXPIRING_CERTIFICATE, "renew its certificates"),
        finding_code="certificate-expires",
        traits=Trait.EARLY_WARNING | Trait.CERTIFICATE | Trait.NEEDS_KUBELET,
    ),
    Cause.CLOCK_SKEW: CauseInfo(
        RecommendedAction.REPAIR,
        "Set its clock",
        "sudo chronyc makestep",
        repair=Repair(RepairKind.SYNC_CLOCK, "sync it with its time server"),
        finding_code="clock-off",
        traits=Trait.CLOCK | Trait.COMES_FIRST | Trait.BREAKS_NEW_MEMBER | Trait.NEEDS_SSH,
    ),
    Cause.NO_TIME_SERVER: CauseInfo(
        RecommendedAction.REPAIR,
        "Restart chrony, then check its time servers",
        "sudo systemctl restart chronyd",
        repair=Repair(RepairKind.SYNC_CLOCK, "start or check chrony"),
        finding_code="no-time-server",
        traits=Trait.EARLY_WARNING | Trait.CLOCK | Trait.NEEDS_SSH,
    ),
    Cause.DISK_FULL: CauseInfo(
        RecommendedAction.REPAIR,
        "Free up disk space now. Do not delete etcd's own files",
        "sudo du -xhd2 {disk} | sort -h | tail",
        repair=Repair(RepairKind.FREE_DISK, "free space"),
        finding_code="disk-full",
        traits=Trait.ENDANGERS_VOTE | Trait.COMES_FIRST | Trait.BREAKS_NEW_MEMBER | Trait.NEEDS_SSH,
    ),
    Cause.DISK_ALMOST_FULL: CauseInfo(
        RecommendedAction.REPAIR,
        "Free up disk space. Do not delete etcd's own files",
        "sudo du -xhd2 {disk} | sort -h | tail",
        repair=Repair(RepairKind.FREE_DISK, "free space"),
        finding_code="disk-low",
        traits=Trait.EARLY_WARNING | Trait.NEEDS_SSH,
    ),
    Cause.SLOW_DISK: CauseInfo(
        RecommendedAction.REPAIR,
        "Check its storage. Do not back up from this member",
        finding_code="disk-slow",
        shared_summary="All members have slow disks",
        traits=Trait.SLOW,
    ),
    Cause.SHORT_OF_CPU: CauseInfo(
        RecommendedAction.REPAIR,
        "Give its host more CPU. Do not remove the member",
        shared_summary="All members are short of CPU",
        traits=Trait.SLOW,
    ),
    Cause.SHORT_OF_MEMORY: CauseInfo(
        RecommendedAction.REPAIR,
        "Give its host more memory. Do not remove the member",
        shared_summary="All members' hosts are short of memory",
        traits=Trait.SLOW,
    ),
    Cause.SLOW_NETWORK: CauseInfo(
        RecommendedAction.REPAIR,
        "Check the network between the hosts",
        finding_code="network-slow",
        traits=Trait.SLOW,
    ),
    Cause.LARGE_READS: CauseInfo(
        RecommendedAction.REPAIR,
        _CHECK_AUDIT_LOG_STEP,
        finding_code="client-load",
        traits=Trait.CLIENT_LOAD | Trait.SLOWS_ALL_MEMBERS,
    ),
    Cause.WRITE_LOAD: CauseInfo(
        RecommendedAction.REPAIR, _CHECK_AUDIT_LOG_STEP, finding_code="client-load", traits=Trait.CLIENT_LOAD
    ),
    Cause.COMPACTING: CauseInfo(
        RecommendedAction.WAIT,
        "Wait up to 10 minutes. If it lasts or returns, see what changes most: {space}",
        wait_seconds=600.0,
        traits=Trait.SLOWS_ALL_MEMBERS,
    ),
    Cause.SENDING_SNAPSHOT: CauseInfo(
        RecommendedAction.WAIT,
        "Wait up to 10 minutes for the backup, then find the job that is taking it",
        wait_seconds=600.0,
        traits=Trait.ROUTINE | Trait.SLOWS_ALL_MEMBERS,
    ),
    Cause.WAITING_FOR_MEMBER: CauseInfo(
        RecommendedAction.LEAVE, "Diagnose the slow member first", traits=Trait.DEPENDENT
    ),
    Cause.SLOW: CauseInfo(
        RecommendedAction.REPAIR,
        "Check if its machine is paused or migrating. Do not remove it",
        shared_summary="Clients of all members are delayed, cause unknown",
        traits=Trait.SLOW | Trait.SLOWS_ALL_MEMBERS,
    ),
    Cause.HOST_OVERLOADED: CauseInfo(
        RecommendedAction.WAIT, "Wait, then diagnose again{again}. Do not restart etcd"
    ),
    Cause.QUOTA: CauseInfo(
        RecommendedAction.REPAIR,
        "Compact, defragment, then disarm the alarm",
        repair=Repair(RepairKind.CLEAR_NOSPACE, "free space (compact, defragment, disarm the alarm)"),
        traits=Trait.CLUSTER_WIDE | Trait.HAS_MANUAL_REPAIR,
    ),
    Cause.WRONG_PEER_URL: CauseInfo(
        RecommendedAction.REPAIR,
        "Correct its URL, in the etcdctl container of a healthy member",
        "etcdctl member update {id} --peer-urls={peer_url}",
        runs_anywhere=True,
        traits=Trait.PREVENTS_RESTART,
    ),
    Cause.STOPPING: CauseInfo(
        RecommendedAction.WAIT,
        "Wait up to 3 minutes for it to stop and start again",
        wait_seconds=180.0,
        traits=Trait.RESTARTING,
    ),
    Cause.ROLLOUT: CauseInfo(
        RecommendedAction.WAIT,
        "Wait up to 5 minutes for it to come back",
        wait_seconds=300.0,
        traits=Trait.ROUTINE,
    ),
    Cause.NODE_UPDATE: CauseInfo(
        RecommendedAction.WAIT,
        "Wait up to 20 minutes for it to come back",
        wait_seconds=REBOOT_OVERDUE_SECONDS,
        traits=Trait.ROUTINE | Trait.EXPLAINS_ABSENT_NODE,
    ),
    Cause.NO_MEMBER: CauseInfo(RecommendedAction.REPAIR, "Add a member on it", traits=Trait.CHANGES_MEMBERS),
    Cause.GUARD_BLOCKS: CauseInfo(
        RecommendedAction.REPAIR, "Turn the quorum guard off until all members vote", runs_anywhere=True
    ),
    Cause.NODE_LOST: CauseInfo(
        RecommendedAction.REPAIR,
        "If it is gone for good, delete it",
        runs_anywhere=True,
        traits=Trait.EXPLAINS_ABSENT_NODE | Trait.CHANGES_MEMBERS,
    ),
    Cause.NODE_MISSING: CauseInfo(RecommendedAction.REPLACE, "Add a node"),
    Cause.MACHINE_MISSING: CauseInfo(
        RecommendedAction.REPLACE, "Give it a Machine and a member", traits=Trait.CHANGES_MEMBERS
    ),
    Cause.CSR_PENDING: CauseInfo(
        RecommendedAction.REPAIR, "Review and approve it", traits=Trait.CLUSTER_WIDE
    ),
    Cause.POD_MISSING: CauseInfo(
        RecommendedAction.REPAIR,
        "Force a redeployment of etcd",
        runs_anywhere=True,
        traits=Trait.CLUSTER_WIDE,
    ),
    Cause.EXCHANGE: CauseInfo(
        RecommendedAction.WAIT,
        "Wait up to an hour for the exchange to finish",
        wait_seconds=3600.0,
        traits=Trait.ROUTINE,
    ),
    Cause.EXCHANGE_UNFINISHED: CauseInfo(
        RecommendedAction.REPLACE, "Finish the exchange", traits=Trait.EXPLAINS_ABSENT_NODE
    ),
}
_TRAITS_BY_CAUSE: dict[str | None, Trait] = {cause: info.traits for cause, info in CAUSES.items()}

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
    return bool(_TRAITS_BY_CAUSE.get(cause, _NO_TRAITS) & traits)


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
