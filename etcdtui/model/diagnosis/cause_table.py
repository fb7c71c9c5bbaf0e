"""The causes of a member's failure, each with its code, its meaning and how the program treats it."""

from typing import Self

from etcdtui.guidance.public_code import PublicCode
from etcdtui.model.cluster.platform import REBOOT_OVERDUE_SECONDS
from etcdtui.model.diagnosis.cause_info import (
    CanReturn,
    CauseInfo,
    OnRestart,
    OnRestore,
    RecommendedAction,
    Repair,
    RepairKind,
    ReversibleCause,
    RoutineWork,
    Trait,
)

# Once the secret is deleted, the etcd operator issues a new certificate, but only while all members are
# healthy. A certificate that is already invalid therefore takes more than this command.
_DELETE_SECRET_COMMAND = "oc delete secret -n openshift-etcd {secret}"
_REISSUE_CERTIFICATE_STEP = "Have a new one issued. Do not replace the member"
_CHECK_AUDIT_LOG_STEP = "Identify the account from the audit log: {audit}"
DISARM_COMMAND = "etcdctl alarm disarm"
START_KUBELET_COMMAND = "sudo systemctl start kubelet"


class Cause(PublicCode):
    """What is wrong with a member. The codes appear in JSON output and in the journal, and must never change.

    A row is a call, because mypy does not check the items of a tuple against ``__new__``.
    """

    info: CauseInfo

    def __new__(cls, info: CauseInfo | str) -> Self:
        # A string is accepted only so that the type checker allows a lookup by code, which does not get here.
        if not isinstance(info, CauseInfo):
            raise TypeError(f"The cause {info} needs a CauseInfo.")
        cause = str.__new__(cls, info.code)
        cause._value_, cause.meaning, cause.step, cause.info = info.code, info.meaning, info.step, info
        return cause

    @property
    def label(self) -> str:
        return self.replace("-", " ").replace("cpu", "CPU")

    HEALTHY = CauseInfo(
        "nothing",
        "the member is healthy",
        RecommendedAction.LEAVE,
        "No action needed",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        traits=Trait.MAY_HIDE_SLOWNESS,
    )
    UNKNOWN = CauseInfo(
        "unknown",
        "no rule explains the evidence",
        RecommendedAction.LEAVE,
        "Read its log ({logs}), then diagnose again{again}. Do not remove it",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        explained_by=RoutineWork.ROLLOUT | RoutineWork.REBOOT,
        traits=Trait.INCONCLUSIVE | Trait.NO_PROCESS_FOUND | Trait.NEEDS_EVIDENCE,
    )
    STILL_PROBING = CauseInfo(
        "still-asking",
        "the probes have not finished",
        RecommendedAction.WAIT,
        "Wait: a busy host responds slowly",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        wait_seconds=180.0,
        traits=Trait.UNEXAMINED,
    )
    NOT_LISTED = CauseInfo(
        "not-listed",
        "the member is not in the member list",
        RecommendedAction.LEAVE,
        "Compare the member list with what you expect",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
    )
    UNSTARTED = CauseInfo(
        "never-started",
        "the member was added, but has never started",
        RecommendedAction.WAIT,
        "Wait up to 10 minutes for it to start, or else remove it",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        wait_seconds=600.0,
        traits=Trait.JOINING | Trait.CHANGES_MEMBERS,
    )
    STARTING = CauseInfo(
        "starting",
        "its etcd is starting",
        RecommendedAction.WAIT,
        "Wait up to 6 minutes for it to start. Do not restart it",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        wait_seconds=360.0,  # the kubelet's back-off lasts up to 5 minutes
        explained_by=RoutineWork.ROLLOUT | RoutineWork.REBOOT,
        traits=Trait.RESTARTING | Trait.JOINING,
    )
    NOT_ADDED_YET = CauseInfo(
        "not-added-yet",
        "the node is waiting for its member to be added",
        RecommendedAction.WAIT,
        "Wait up to 30 minutes for the etcd operator to add it, then read the operator's log",
        "oc logs -n openshift-etcd-operator deploy/etcd-operator",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        runs_anywhere=True,
        wait_seconds=1800.0,  # several rollouts may come first
        traits=Trait.JOINING,
    )
    CATCHING_UP = CauseInfo(
        "catching-up",
        "the member is behind the leader",
        RecommendedAction.WAIT,
        "Wait up to 10 minutes for it to catch up, then check its disk and network",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        runs_anywhere=True,
        wait_seconds=600.0,
        traits=Trait.JOINING | Trait.MAY_HIDE_SLOWNESS,
    )
    NO_QUORUM = CauseInfo(
        "no-quorum",
        "its etcd runs, but too few other members do",
        RecommendedAction.LEAVE,
        "Start the other members first",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        traits=Trait.DEPENDENT | Trait.MAY_HIDE_SLOWNESS,
    )
    CUT_OFF = CauseInfo(
        "cut-off",
        "its etcd runs, but cannot reach the other members",
        RecommendedAction.REPAIR,
        "Open port 2380 between the control plane hosts, both ways",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        explained_by=RoutineWork.ROLLOUT | RoutineWork.REBOOT,
    )
    PEER_PORT_CLOSED = CauseInfo(
        "peer-port-closed",
        "other hosts cannot connect to its peer port",
        RecommendedAction.REPAIR,
        "Open its peer port in the firewall. Do not replace the member",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.STAYS_DOWN,
        on_restore=OnRestore.NO_OBSTACLE,
        traits=Trait.BLAMES_MEMBER,
    )
    WRITES_STALLED = CauseInfo(
        "writes-stalled",
        "reads are served, but no write is committed",
        RecommendedAction.REPAIR,
        "Check that large packets pass between the hosts (MTU). Do not restore",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
    )
    STALE_ALARM = CauseInfo(
        "alarm-of-removed-member",
        "a removed member's CORRUPT alarm still blocks writes",
        RecommendedAction.REPAIR,
        "Disarm the alarm",
        DISARM_COMMAND,
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        runs_anywhere=True,
    )
    API_STALE = CauseInfo(
        "api-stale",
        "an API server's cache does not match etcd's data",
        RecommendedAction.REPAIR,
        "Restart the API servers one at a time, then all their clients",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        traits=Trait.AFFECTS_API,
    )
    NETWORK = CauseInfo(
        "network",
        "the network path to the member fails",
        RecommendedAction.REPAIR,
        "Repair its network path (firewall, route, interface)",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        explained_by=RoutineWork.REBOOT,
    )
    ADDRESS_REUSED = CauseInfo(
        "address-reused",
        "another machine seems to answer at its address",
        RecommendedAction.REPLACE,
        "Find out whose machine it is, then replace the member",
        can_return=CanReturn.HOST_DOWN,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        reversible_topics=(ReversibleCause.ADDRESS,),
        traits=Trait.OTHER_HOST,
    )
    FORMER_MEMBER = CauseInfo(
        "former-member",
        "no control plane node needs this member any more",
        RecommendedAction.REMOVE,
        "Remove it from the member list",
        "etcdctl member remove {id}",
        can_return=CanReturn.GONE,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        runs_anywhere=True,
        traits=Trait.CHANGES_MEMBERS,
    )
    OTHER_CLUSTER = CauseInfo(
        "another-cluster",
        "the etcd on its host belongs to another cluster",
        RecommendedAction.REPLACE,
        "Stop it before clients write to it, then replace the member",
        can_return=CanReturn.GONE,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
    )
    MACHINE_GONE = CauseInfo(
        "machine-gone",
        "its Machine or Node is gone",
        RecommendedAction.REPLACE,
        "Replace the member",
        can_return=CanReturn.GONE,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
    )
    NODE_DOWN = CauseInfo(
        "node-down",
        "its host does not answer, and may be off",
        RecommendedAction.REPAIR,
        "Check its power, network and address",
        can_return=CanReturn.HOST_DOWN,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        when_to_replace="Replace it only if its machine will not come back",
        explained_by=RoutineWork.REBOOT,
        traits=Trait.DATA_OUT_OF_REACH,
    )
    MANIFEST_MISSING = CauseInfo(
        "manifest-taken-away",
        "etcd's static pod manifest is missing or invalid",
        RecommendedAction.REPAIR,
        "Find out who moved etcd-pod.yaml, then move it back",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        repair=Repair(RepairKind.RESTORE_MANIFEST, "move etcd-pod.yaml back"),
        reversible_topics=(ReversibleCause.CONFIGURATION,),
    )
    MANIFEST_COPY = CauseInfo(
        "manifest-copy",
        "the kubelet also reads a copy of a static pod's manifest",
        RecommendedAction.REPAIR,
        "Move the copy out of /etc/kubernetes/manifests",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,  # ``require_no_manifest_copy`` also covers a host without a member
        finding_code="manifest-copy",
        reversible_topics=(ReversibleCause.CONFIGURATION,),
        traits=Trait.COMES_FIRST | Trait.EARLY_WARNING | Trait.STOPS_MEMBER,
    )
    PROCESS_EXITED = CauseInfo(
        "process-ended",
        "its etcd has stopped, and was not started again",
        RecommendedAction.RESTART,
        "Restart the kubelet, which starts etcd",
        "sudo systemctl restart kubelet",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        repair=Repair(RepairKind.START_KUBELET, "start the kubelet, which starts etcd"),
        explained_by=RoutineWork.BOOT,
        traits=Trait.NO_PROCESS_FOUND | Trait.NEEDS_SSH,
    )
    KUBELET_STOPPED = CauseInfo(
        "kubelet-stopped",
        "its kubelet is stopped, so nothing restarts etcd",
        RecommendedAction.REPAIR,
        "Start the kubelet",
        START_KUBELET_COMMAND,
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.STAYS_DOWN,
        on_restore=OnRestore.NO_OBSTACLE,
        repair=Repair(RepairKind.START_KUBELET, "start the kubelet"),
        traits=Trait.CURE_LEAVES_ETCD | Trait.HIDDEN_RISK | Trait.COMES_FIRST | Trait.NEEDS_SSH,
    )
    KUBELET_FAILING = CauseInfo(
        "kubelet-failing",
        "its kubelet cannot run",
        RecommendedAction.REPAIR,
        "Keep the member. Find out why its kubelet cannot run",
        "systemctl status kubelet",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.STAYS_DOWN,
        on_restore=OnRestore.HOLDS_PODS,
        reversible_topics=(ReversibleCause.CONFIGURATION,),
        explained_by=RoutineWork.BOOT,
        traits=Trait.CURE_LEAVES_ETCD | Trait.HIDDEN_RISK | Trait.DELAYS_OTHER_NODES,
    )
    RUNTIME_DOWN = CauseInfo(
        "runtime-down",
        "its container runtime is not working",
        RecommendedAction.REPAIR,
        "Keep the member. Find out why its container runtime fails",
        "systemctl status crio",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.STAYS_DOWN,
        on_restore=OnRestore.HOLDS_PODS,
        reversible_topics=(ReversibleCause.RUNTIME,),
        explained_by=RoutineWork.BOOT,
        traits=Trait.CURE_LEAVES_ETCD | Trait.HIDDEN_RISK,
    )
    BOOT_WAITING = CauseInfo(
        "boot-waiting",
        "its host has not finished booting, as when it waits for an image",
        RecommendedAction.REPAIR,
        "Keep the member. Find out why that unit does not finish",
        "systemctl list-jobs",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.STAYS_DOWN,
        on_restore=OnRestore.HOLDS_PODS,
        wait_seconds=600.0,
        reversible_topics=(ReversibleCause.RUNTIME,),
        explained_by=RoutineWork.BOOT,
        traits=Trait.CURE_LEAVES_ETCD | Trait.HIDDEN_RISK,
    )
    IMAGE_PULL_FAILING = CauseInfo(
        "image-pull-failing",
        "its host cannot pull the image that every pod needs",
        RecommendedAction.REPAIR,
        "Check the registry, its DNS, the proxy and the pull secret. A restore does not cure this",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.FAILS_ANY_DATA,
        reversible_topics=(ReversibleCause.RUNTIME,),
        traits=Trait.CURE_LEAVES_ETCD | Trait.BREAKS_NEW_MEMBER,
    )
    POD_BLOCKED = CauseInfo(
        "pod-blocked",
        "etcd's pod cannot start, as when an init container fails",
        RecommendedAction.REPAIR,
        "Fix what that container reports. Do not replace the member",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.MAY_FAIL_NEW_DATA,
        reversible_topics=(ReversibleCause.RUNTIME, ReversibleCause.CONFIGURATION),
        traits=Trait.NEEDS_EVIDENCE,
    )
    NOT_MOUNTED = CauseInfo(
        "disk-not-mounted",
        "etcd's disk is not mounted, or a mount hides its data",
        RecommendedAction.REPAIR,
        "Keep the member. Find out why the disk is not mounted, and mount it",
        "systemctl status {mount}",
        can_return=CanReturn.DATA_UNCERTAIN,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.MAY_FAIL_NEW_DATA,
        when_to_replace="Replace it only if the disk is lost",
        reversible_topics=(ReversibleCause.MOUNT, ReversibleCause.READ_ONLY, ReversibleCause.PERMISSIONS),
        traits=Trait.DATA_OUT_OF_REACH,
    )
    WRONG_HOSTNAME = CauseInfo(
        "wrong-host-name",
        "its host's name is not that of the node",
        RecommendedAction.REPAIR,
        "Keep the member. Set its host name, then restart the kubelet",
        "sudo hostnamectl set-hostname {name}",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        reversible_topics=(ReversibleCause.HOSTNAME,),
        traits=Trait.OTHER_HOST,
    )
    RESOURCE_LIMIT = CauseInfo(
        "resource-limit",
        "its etcd hits a limit of the host, such as open files",
        RecommendedAction.REPAIR,
        "Raise the limit that its log names. Do not replace the member",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.MAY_FAIL_NEW_DATA,
        reversible_topics=(ReversibleCause.CONFIGURATION,),
    )
    CRASH_LOOP = CauseInfo(
        "crash-loop",
        "its etcd keeps exiting or being restarted",
        RecommendedAction.REPAIR,
        "Read its log ({logs}) and the evidence from its host",
        can_return=CanReturn.DATA_UNCERTAIN,
        on_restart=OnRestart.ALREADY_AT_RISK,
        on_restore=OnRestore.NO_OBSTACLE,
        wait_seconds=120.0,  # only for a run that has outlived the one before
        when_to_replace="Replace it only as a last resort",
        traits=Trait.NEEDS_EVIDENCE | Trait.HIDDEN_RISK,
    )
    ETCD_BUG = CauseInfo(
        "etcd-bug",
        "its etcd crashes in a way that points to a bug in etcd",
        RecommendedAction.REPAIR,
        "Keep the member. Report the stack in its log ({logs}), and update etcd",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.ALREADY_AT_RISK,
        on_restore=OnRestore.NO_OBSTACLE,
        when_to_replace="If the others run the same version, replace it as a last resort",
        traits=Trait.NEEDS_EVIDENCE | Trait.HIDDEN_RISK,
    )
    FROZEN = CauseInfo(
        "frozen",
        "its etcd process is suspended",
        RecommendedAction.RESTART,
        "Stop its container so the kubelet restarts it",
        "sudo crictl stop {container}",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        repair=Repair(RepairKind.RESTART_FROZEN, "restart its etcd"),
        traits=Trait.NEEDS_KUBELET,
    )
    DEFRAGMENTING = CauseInfo(
        "being-defragmented",
        "its database is being defragmented",
        RecommendedAction.WAIT,
        "Wait up to 10 minutes for it to finish. Do not restart it",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        wait_seconds=600.0,
        traits=Trait.ROUTINE,
    )
    HUNG = CauseInfo(
        "hangs",
        "its etcd process runs, but does not respond",
        RecommendedAction.RESTART,
        "Stop its container so the kubelet restarts it",
        "sudo crictl stop {container}",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        repair=Repair(RepairKind.RESTART_HUNG, "restart its etcd"),
        explained_by=RoutineWork.ROLLOUT | RoutineWork.BOOT,
        traits=Trait.NEEDS_KUBELET | Trait.MAY_HIDE_SLOWNESS,
    )
    DATA_WIPED = CauseInfo(
        "data-wiped",
        "its data is gone, so it cannot rejoin with its old ID",
        RecommendedAction.REPLACE,
        "Replace the member: it cannot rejoin with its old ID",
        can_return=CanReturn.FATAL_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
    )
    DATA_MOVED = CauseInfo(
        "data-moved",
        "its data was moved away, as for a restore by hand",
        RecommendedAction.REPAIR,
        "Move its data back",
        can_return=CanReturn.DATA_UNCERTAIN,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        when_to_replace="Otherwise, replace the member",
    )
    RESTORE_BY_HAND = CauseInfo(
        "restore-by-hand",
        "its etcd runs on the data of an unfinished restore by hand",
        RecommendedAction.REPAIR,
        "Finish that restore, or stop its etcd and return to the earlier data",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
    )
    DATA_DAMAGED = CauseInfo(
        "data-damaged",
        "its database or write-ahead log is damaged",
        RecommendedAction.REPLACE,
        "Replace the member",
        can_return=CanReturn.FATAL_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
    )
    FILESYSTEM_ERROR = CauseInfo(
        "file-system-error",
        "its disk or file system reports errors",
        RecommendedAction.REPAIR,
        "Repair the disk, or power the host off and then replace the member",
        "sudo journalctl -k -p err",
        can_return=CanReturn.DATA_UNCERTAIN,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.MAY_FAIL_NEW_DATA,
        reversible_topics=(ReversibleCause.MOUNT, ReversibleCause.READ_ONLY),
    )
    OUT_OF_MEMORY = CauseInfo(
        "out-of-memory",
        "its etcd ran out of memory",
        RecommendedAction.REPAIR,
        "Keep the member. Free up memory, or raise its limit",
        "ps -eo rss,comm --sort=-rss | head",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.ALREADY_AT_RISK,
        on_restore=OnRestore.MAY_FAIL_NEW_DATA,
        reversible_topics=(ReversibleCause.MEMORY,),
        traits=Trait.HIDDEN_RISK,
    )
    DIVERGED = CauseInfo(
        "data-diverged",
        "its data differs from that of other members",
        RecommendedAction.REPLACE,
        "Compare and snapshot all members ({hashes}), then replace the one that differs",
        can_return=CanReturn.FATAL_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        traits=Trait.BLAMES_MEMBER | Trait.NEEDS_KUBELET | Trait.HAS_MANUAL_REPAIR,
    )
    REMOVED = CauseInfo(
        "removed",
        "the member was removed, but its host still has the old data",
        RecommendedAction.REPLACE,
        "Replace the member: it has to be added again",
        can_return=CanReturn.FATAL_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
    )
    MISCONFIGURED = CauseInfo(
        "misconfigured",
        "its etcd cannot start with its present settings",
        RecommendedAction.REPAIR,
        "Put the member list into ETCD_INITIAL_CLUSTER",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        reversible_topics=(ReversibleCause.CONFIGURATION,),
    )
    ADDRESS_MISSING = CauseInfo(
        "address-gone",
        "its host no longer has the address that etcd listens on",
        RecommendedAction.REPAIR,
        "Restore the host's IP address",
        "ip address",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.FAILS_ANY_DATA,
        reversible_topics=(ReversibleCause.ADDRESS,),
    )
    PORT_TAKEN = CauseInfo(
        "port-taken",
        "one of etcd's ports is already in use",
        RecommendedAction.REPAIR,
        "Find the process that is using its ports, and stop or move it",
        "sudo ss -tanp '( sport = :2379 or sport = :2380 or sport = :9978 )'",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.FAILS_ANY_DATA,
        reversible_topics=(ReversibleCause.ADDRESS,),
    )
    DATABASE_LOCKED = CauseInfo(
        "database-locked",
        "another process has its database open",
        RecommendedAction.REPAIR,
        "Stop the other process that has its database open",
        "sudo lslocks -o PID,COMMAND,PATH | grep {disk}",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.MAY_FAIL_NEW_DATA,
    )
    CERTIFICATE_FILES = CauseInfo(
        "certificate-files",
        "its etcd cannot load its certificates or keys",
        RecommendedAction.REPAIR,
        "Put its own certificates and keys back ({certificates})",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.FAILS_ANY_DATA,
        reversible_topics=(ReversibleCause.PERMISSIONS, ReversibleCause.CONFIGURATION),
    )
    WRITE_DENIED = CauseInfo(
        "not-allowed-to-write",
        "its etcd may not write to its data directory",
        RecommendedAction.REPAIR,
        "Check its data directory's owner, mode and mount",
        "sudo ls -ldZ {disk}",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.FAILS_ANY_DATA,
        reversible_topics=(ReversibleCause.MOUNT, ReversibleCause.READ_ONLY, ReversibleCause.PERMISSIONS),
    )
    CERTIFICATE_EXPIRED = CauseInfo(
        "certificate-expired",
        "its certificate, or the authority's, has expired",
        RecommendedAction.REPAIR,
        "Renew it. Do not replace the member",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.ALREADY_AT_RISK,
        on_restore=OnRestore.FAILS_ANY_DATA,
        repair=Repair(RepairKind.RENEW_INVALID_CERTIFICATE, "renew its certificates"),
        finding_code="certificate-expired",
        traits=Trait.CERTIFICATE | Trait.NEEDS_KUBELET | Trait.HAS_MANUAL_REPAIR,
    )
    CERTIFICATE_NOT_YET_VALID = CauseInfo(
        "certificate-not-yet-valid",
        "its certificate is not valid yet",
        RecommendedAction.REPAIR,
        "Compare the hosts' clocks",
        "chronyc tracking",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.FAILS_ANY_DATA,
    )
    CERTIFICATE_UNTRUSTED = CauseInfo(
        "certificate-of-a-foreign-authority",
        "its certificate's issuer is not trusted",
        RecommendedAction.REPAIR,
        _REISSUE_CERTIFICATE_STEP,
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.ALREADY_AT_RISK,
        on_restore=OnRestore.FAILS_ANY_DATA,
        repair=Repair(RepairKind.RENEW_INVALID_CERTIFICATE, "renew its certificates"),
        traits=Trait.CERTIFICATE | Trait.NEEDS_KUBELET | Trait.HAS_MANUAL_REPAIR,
    )
    CERTIFICATE_NAME_MISMATCH = CauseInfo(
        "certificate-for-another-name",
        "its certificate does not cover its address",
        RecommendedAction.REPAIR,
        _REISSUE_CERTIFICATE_STEP,
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.ALREADY_AT_RISK,
        on_restore=OnRestore.FAILS_ANY_DATA,
        repair=Repair(RepairKind.RENEW_INVALID_CERTIFICATE, "renew its certificates"),
        traits=Trait.CERTIFICATE | Trait.NEEDS_KUBELET | Trait.HAS_MANUAL_REPAIR,
    )
    TLS = CauseInfo(
        "tls-refused",
        "the TLS handshake fails for another or an unknown reason",
        RecommendedAction.REPAIR,
        "Check each host's certificates ({certificates})",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
    )
    CERTIFICATE_EXPIRING = CauseInfo(
        "certificate-expires-soon",
        "its certificate expires soon",
        RecommendedAction.REPAIR,
        _REISSUE_CERTIFICATE_STEP,
        _DELETE_SECRET_COMMAND,
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        runs_anywhere=True,
        repair=Repair(RepairKind.RENEW_EXPIRING_CERTIFICATE, "renew its certificates"),
        finding_code="certificate-expires",
        traits=Trait.EARLY_WARNING | Trait.CERTIFICATE | Trait.NEEDS_KUBELET,
    )
    CLOCK_SKEW = CauseInfo(
        "clock-off",
        "its host's clock is wrong",
        RecommendedAction.REPAIR,
        "Set its clock",
        "sudo chronyc makestep",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.MAY_FAIL_NEW_DATA,
        repair=Repair(RepairKind.SYNC_CLOCK, "sync it with its time server"),
        finding_code="clock-off",
        traits=Trait.CURE_LEAVES_ETCD
        | Trait.CLOCK
        | Trait.COMES_FIRST
        | Trait.BREAKS_NEW_MEMBER
        | Trait.NEEDS_SSH,
    )
    NO_TIME_SERVER = CauseInfo(
        "clock-without-a-time-server",
        "its host's clock follows no time server",
        RecommendedAction.REPAIR,
        "Restart chrony, then check its time servers",
        "sudo systemctl restart chronyd",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        repair=Repair(RepairKind.SYNC_CLOCK, "start or check chrony"),
        finding_code="no-time-server",
        traits=Trait.CURE_LEAVES_ETCD | Trait.EARLY_WARNING | Trait.CLOCK | Trait.NEEDS_SSH,
    )
    DISK_FULL = CauseInfo(
        "disk-full",
        "its etcd disk is full",
        RecommendedAction.REPAIR,
        "Free up disk space now. Do not delete etcd's own files",
        "sudo du -xhd2 {disk} | sort -h | tail",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.ALREADY_AT_RISK,
        on_restore=OnRestore.FAILS_ANY_DATA,
        repair=Repair(RepairKind.FREE_DISK, "free space"),
        finding_code="disk-full",
        traits=Trait.CURE_LEAVES_ETCD | Trait.COMES_FIRST | Trait.BREAKS_NEW_MEMBER | Trait.NEEDS_SSH,
    )
    DISK_ALMOST_FULL = CauseInfo(
        "disk-almost-full",
        "its etcd disk has little free space",
        RecommendedAction.REPAIR,
        "Free up disk space. Do not delete etcd's own files",
        "sudo du -xhd2 {disk} | sort -h | tail",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        repair=Repair(RepairKind.FREE_DISK, "free space"),
        finding_code="disk-low",
        traits=Trait.CURE_LEAVES_ETCD | Trait.EARLY_WARNING | Trait.NEEDS_SSH,
    )
    SLOW_DISK = CauseInfo(
        "slow-disk",
        "its disk delays etcd",
        RecommendedAction.REPAIR,
        "Check its storage. Do not back up from this member",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        finding_code="disk-slow",
        shared_summary="All members have slow disks",
        shared_suspects="their storage, or a job that runs on every host",
        traits=Trait.SLOW | Trait.MAY_FOLLOW_WRITE_LOAD,
    )
    SHORT_OF_CPU = CauseInfo(
        "short-of-cpu",
        "its etcd gets too little CPU time",
        RecommendedAction.REPAIR,
        "Give its host more CPU. Do not remove the member",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        shared_summary="All members are short of CPU",
        shared_suspects="their hypervisor, or a job that runs on every host",
        traits=Trait.SLOW | Trait.MAY_FOLLOW_WRITE_LOAD,
    )
    SHORT_OF_MEMORY = CauseInfo(
        "short-of-memory",
        "its host is short of memory",
        RecommendedAction.REPAIR,
        "Give its host more memory. Do not remove the member",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        shared_summary="All members' hosts are short of memory",
        shared_suspects="the size of the hosts, or a job that runs on each",
        reversible_topics=(ReversibleCause.MEMORY,),
        traits=Trait.SLOW,
    )
    SLOW_NETWORK = CauseInfo(
        "slow-network",
        "the network to other members is slow",
        RecommendedAction.REPAIR,
        "Check the network between the hosts",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        finding_code="network-slow",
        traits=Trait.SLOW,
    )
    LARGE_READS = CauseInfo(
        "expensive-requests",
        "a client's large reads slow it down",
        RecommendedAction.REPAIR,
        _CHECK_AUDIT_LOG_STEP,
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        finding_code="client-load",
        traits=Trait.CLIENT_LOAD | Trait.SLOWS_ALL_MEMBERS,
    )
    WRITE_LOAD = CauseInfo(
        "write-load",
        "a client's many writes slow it down",
        RecommendedAction.REPAIR,
        _CHECK_AUDIT_LOG_STEP,
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        finding_code="client-load",
        traits=Trait.CLIENT_LOAD,
    )
    COMPACTING = CauseInfo(
        "compacting",
        "a large compaction slows it down",
        RecommendedAction.WAIT,
        "Wait up to 10 minutes. If it lasts or returns, see what changes most: {space}",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        wait_seconds=600.0,
        traits=Trait.SLOWS_ALL_MEMBERS | Trait.MAY_FOLLOW_WRITE_LOAD,
    )
    SENDING_SNAPSHOT = CauseInfo(
        "sending-snapshot",
        "it is slow while it sends a snapshot, as for a backup",
        RecommendedAction.WAIT,
        "Wait up to 10 minutes for the backup, then find the job that is taking it",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        wait_seconds=600.0,
        traits=Trait.ROUTINE | Trait.SLOWS_ALL_MEMBERS,
    )
    WAITING_FOR_MEMBER = CauseInfo(
        "waits-for-member",
        "it is slow because another member is",
        RecommendedAction.LEAVE,
        "Diagnose the slow member first",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        traits=Trait.DEPENDENT,
    )
    SLOW = CauseInfo(
        "slow",
        "it delays clients, and no bottleneck was found",
        RecommendedAction.REPAIR,
        "Check if its machine is paused or migrating. Do not remove it",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        shared_summary="Clients of all members are delayed, cause unknown",
        shared_suspects="load from clients, their storage, their hypervisor or the network",
        traits=Trait.SLOW | Trait.SLOWS_ALL_MEMBERS | Trait.MAY_FOLLOW_WRITE_LOAD,
    )
    HOST_OVERLOADED = CauseInfo(
        "host-overloaded",
        "its host is up, but is overloaded or has a hung disk",
        RecommendedAction.WAIT,
        "Wait, then diagnose again{again}. Do not restart etcd",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        reversible_topics=(ReversibleCause.MEMORY,),
        explained_by=RoutineWork.REBOOT,
    )
    QUOTA = CauseInfo(
        "quota-reached",
        "the database has reached its quota",
        RecommendedAction.REPAIR,
        "Compact, defragment, then disarm the alarm",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        repair=Repair(RepairKind.CLEAR_NOSPACE, "free space (compact, defragment, disarm the alarm)"),
        traits=Trait.CLUSTER_WIDE | Trait.HAS_MANUAL_REPAIR,
    )
    CANNOT_PROBE = CauseInfo(
        "cannot-be-asked",
        "it could not be examined from any host",
        RecommendedAction.LEAVE,
        "First restore access to a host, over SSH or the API",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        traits=Trait.UNEXAMINED | Trait.INCONCLUSIVE | Trait.NEEDS_EVIDENCE,
    )
    WRONG_PEER_URL = CauseInfo(
        "wrong-peer-url",
        "the member list has a wrong peer URL for it",
        RecommendedAction.REPAIR,
        "Correct its URL, in the etcdctl container of a healthy member",
        "etcdctl member update {id} --peer-urls={peer_url}",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.STAYS_DOWN,
        on_restore=OnRestore.NO_OBSTACLE,
        runs_anywhere=True,
    )
    STOPPING = CauseInfo(
        "stopping",
        "its etcd is shutting down",
        RecommendedAction.WAIT,
        "Wait up to 3 minutes for it to stop and start again",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        wait_seconds=180.0,
        explained_by=RoutineWork.ROLLOUT | RoutineWork.REBOOT,
        traits=Trait.RESTARTING,
    )
    ROLLOUT = CauseInfo(
        "rollout",
        "it is restarting in a rollout",
        RecommendedAction.WAIT,
        "Wait up to 5 minutes for it to come back",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        wait_seconds=300.0,
        traits=Trait.ROUTINE,
    )
    NODE_UPDATE = CauseInfo(
        "node-update",
        "its node is down for an update or a reboot",
        RecommendedAction.WAIT,
        "Wait up to 20 minutes for it to come back",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        wait_seconds=REBOOT_OVERDUE_SECONDS,
        traits=Trait.ROUTINE | Trait.EXPLAINS_ABSENT_NODE,
    )
    EXCHANGE = CauseInfo(
        "node-exchange",
        "its node is being exchanged for another",
        RecommendedAction.WAIT,
        "Wait up to an hour for the exchange to finish",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        wait_seconds=3600.0,
        traits=Trait.ROUTINE,
    )
    EXCHANGE_UNFINISHED = CauseInfo(
        "exchange-unfinished",
        "an exchange of nodes has stopped halfway",
        RecommendedAction.REPLACE,
        "Finish the exchange",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        traits=Trait.EXPLAINS_ABSENT_NODE,
    )
    NO_MEMBER = CauseInfo(
        "no-member",
        "the node has no member, and none is being added",
        RecommendedAction.REPAIR,
        "Add a member on it",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        traits=Trait.CHANGES_MEMBERS,
    )
    GUARD_BLOCKS = CauseInfo(
        "blocked-by-quorum-guard",
        "the quorum guard blocks the rollout that would add it",
        RecommendedAction.REPAIR,
        "Turn the quorum guard off until all members vote",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        runs_anywhere=True,
    )
    NODE_LOST = CauseInfo(
        "node-lost",
        "a node without a running member is down or being deleted",
        RecommendedAction.REPAIR,
        "Replace it, if it is gone for good",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        runs_anywhere=True,
        traits=Trait.EXPLAINS_ABSENT_NODE | Trait.CHANGES_MEMBERS,
    )
    NODE_MISSING = CauseInfo(
        "node-missing",
        "the control plane lacks a node",
        RecommendedAction.REPLACE,
        "Add a node",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
    )
    MACHINE_MISSING = CauseInfo(
        "machine-missing",
        "the node has no Machine, so the operator ignores it",
        RecommendedAction.REPLACE,
        "Give it a Machine and a member",
        when_to_replace="If it is a leftover, retire it, which drains and deletes it",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        traits=Trait.CHANGES_MEMBERS,
    )
    CSR_PENDING = CauseInfo(
        "csr-pending",
        "the node's certificate request awaits approval",
        RecommendedAction.REPAIR,
        "Review and approve it",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        traits=Trait.CLUSTER_WIDE | Trait.DELAYS_OTHER_NODES,
    )
    POD_MISSING = CauseInfo(
        "pod-missing",
        "the node has no etcd pod, and no rollout is due",
        RecommendedAction.REPAIR,
        "Force a redeployment of etcd",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        runs_anywhere=True,
        traits=Trait.CLUSTER_WIDE,
    )
    NOT_READ = CauseInfo(
        "not-read",
        "a source that decides the next step has not been read",
        RecommendedAction.WAIT,
        "Wait a minute for the answer, then check again",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        wait_seconds=120.0,  # by then, a source has answered or failed
        traits=Trait.CLUSTER_WIDE,
    )
    STRAY_PROCESS = CauseInfo(
        "process-outside-pod",
        "an etcd process outside the pod holds the ports",
        RecommendedAction.REPAIR,
        "Keep the member. Find and end that process, so that the pod can start etcd",
        "sudo ss -tlnp '( sport = :2379 or sport = :2380 )'",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.ALREADY_AT_RISK,
        on_restore=OnRestore.HOLDS_PODS,
        traits=Trait.HIDDEN_RISK | Trait.STOPS_MEMBER,
    )
    API_ETCD_TLS = CauseInfo(
        "api-etcd-tls",
        "TLS between an API server and etcd fails",
        RecommendedAction.REPAIR,
        "Issue a new client certificate. Do not restore",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        traits=Trait.AFFECTS_API,
    )
    API_CERTIFICATE_EXPIRED = CauseInfo(
        "api-certificate-expired",
        "an API server's serving certificate has expired",
        RecommendedAction.REPAIR,
        "Check the clock, and why the serving certificate is not renewed",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        traits=Trait.AFFECTS_API,
    )
    API_STARTING = CauseInfo(
        "api-starting",
        "an API server is starting",
        RecommendedAction.WAIT,
        "Wait up to 5 minutes for an API server to become ready",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        wait_seconds=300.0,  # a new pod first waits for the old one to shut down
        traits=Trait.AFFECTS_API | Trait.MAY_FOLLOW_SLOWNESS,
    )
    API_CRASHING = CauseInfo(
        "api-crash-loop",
        "a container of an API server keeps failing",
        RecommendedAction.REPAIR,
        "Fix what that container reports",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        traits=Trait.AFFECTS_API | Trait.MAY_FOLLOW_SLOWNESS,
    )
    API_STOPPED = CauseInfo(
        "api-stopped",
        "the kubelet does not start an API server, or lacks its manifest",
        RecommendedAction.REPAIR,
        "Find out who moved kube-apiserver-pod.yaml, then move it back. A restore leaves it in "
        "/etc/kubernetes as kube-apiserver-pod.restore-*.yaml",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        traits=Trait.AFFECTS_API,
    )
    API_NOT_READY = CauseInfo(
        "api-not-ready",
        "an API server runs, but is not ready",
        RecommendedAction.REPAIR,
        "Read the API server's log",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        traits=Trait.AFFECTS_API | Trait.MAY_FOLLOW_SLOWNESS,
    )
    API_LOAD_BALANCER = CauseInfo(
        "api-load-balancer",
        "an API server is ready, but the API's address fails",
        RecommendedAction.REPAIR,
        "Check the API's load balancer and DNS name",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        traits=Trait.AFFECTS_API,
    )
    API_UNREACHABLE = CauseInfo(
        "api-unreachable",
        "the API is up, but this machine cannot use it",
        RecommendedAction.REPAIR,
        "Check this machine's VPN, proxy and kubeconfig",
        can_return=CanReturn.WITH_ITS_DATA,
        on_restart=OnRestart.NO_WORSE,
        on_restore=OnRestore.NO_OBSTACLE,
        traits=Trait.AFFECTS_API,
    )
