"""Everything that depends on a cause, in one row for each.

The keys are the names in ``Cause``, which reads its rows from here and so cannot be imported.
"""

from __future__ import annotations

from etcdtui.model.cluster.platform import REBOOT_OVERDUE_SECONDS
from etcdtui.model.diagnosis.cause_info import CauseInfo, RecommendedAction, Repair, RepairKind, Trait

# Once the secret is deleted, the etcd operator issues a new certificate, but only while all members are
# healthy. A certificate that is already invalid therefore takes more than this command.
_DELETE_SECRET_COMMAND = "oc delete secret -n openshift-etcd {secret}"
_REISSUE_CERTIFICATE_STEP = "Have a new one issued. Do not replace the member"
_CHECK_AUDIT_LOG_STEP = "Identify the account from the audit log: {audit}"
DISARM_COMMAND = "etcdctl alarm disarm"
START_KUBELET_COMMAND = "sudo systemctl start kubelet"

INFO_BY_CAUSE_NAME: dict[str, CauseInfo] = {
    "HEALTHY": CauseInfo(RecommendedAction.LEAVE, "No action needed"),
    "UNKNOWN": CauseInfo(
        RecommendedAction.LEAVE,
        "Read its log ({logs}), then diagnose again{again}. Do not remove it",
        traits=Trait.INCONCLUSIVE | Trait.NO_PROCESS_FOUND | Trait.NEEDS_EVIDENCE,
    ),
    "STILL_PROBING": CauseInfo(
        RecommendedAction.WAIT,
        "Wait: a busy host responds slowly",
        wait_seconds=180.0,
        traits=Trait.UNEXAMINED,
    ),
    "CANNOT_PROBE": CauseInfo(
        RecommendedAction.LEAVE,
        "First restore access to a host, over SSH or the API",
        traits=Trait.UNEXAMINED | Trait.INCONCLUSIVE | Trait.NEEDS_EVIDENCE,
    ),
    "NOT_READ": CauseInfo(
        RecommendedAction.WAIT,
        "Wait a minute for the answer, then check again",
        wait_seconds=120.0,  # by then, a source has answered or failed
        traits=Trait.CLUSTER_WIDE,
    ),
    "NOT_LISTED": CauseInfo(RecommendedAction.LEAVE, "Compare the member list with what you expect"),
    "UNSTARTED": CauseInfo(
        RecommendedAction.WAIT,
        "Wait up to 10 minutes for it to start, or else remove it",
        wait_seconds=600.0,
        traits=Trait.JOINING | Trait.CHANGES_MEMBERS,
    ),
    "STARTING": CauseInfo(
        RecommendedAction.WAIT,
        "Wait up to 6 minutes for it to start. Do not restart it",
        wait_seconds=360.0,  # the kubelet's back-off lasts up to 5 minutes
        traits=Trait.RESTARTING | Trait.JOINING,
    ),
    "NOT_ADDED_YET": CauseInfo(
        RecommendedAction.WAIT,
        "Wait up to 30 minutes for the etcd operator to add it, then read the operator's log",
        "oc logs -n openshift-etcd-operator deploy/etcd-operator",
        runs_anywhere=True,
        wait_seconds=1800.0,  # several rollouts may come first
        traits=Trait.JOINING,
    ),
    "CATCHING_UP": CauseInfo(
        RecommendedAction.WAIT,
        "Wait up to 10 minutes for it to catch up, then check its disk and network",
        runs_anywhere=True,
        wait_seconds=600.0,
        traits=Trait.JOINING,
    ),
    "NO_QUORUM": CauseInfo(RecommendedAction.LEAVE, "Start the other members first", traits=Trait.DEPENDENT),
    "CUT_OFF": CauseInfo(
        RecommendedAction.REPAIR, "Open port 2380 between the control plane hosts, both ways"
    ),
    "PEER_PORT_CLOSED": CauseInfo(
        RecommendedAction.REPAIR,
        "Open its peer port in the firewall. Do not replace the member",
        traits=Trait.BLAMES_MEMBER | Trait.PREVENTS_RESTART,
    ),
    "STALE_ALARM": CauseInfo(
        RecommendedAction.REPAIR, "Disarm the alarm", DISARM_COMMAND, runs_anywhere=True
    ),
    "API_STALE": CauseInfo(
        RecommendedAction.REPAIR,
        "Restart the API servers one at a time, then all their clients. If an undo by an earlier version "
        "caused this, restore the fresh backup that the undone restore took instead",
        traits=Trait.AFFECTS_API,
    ),
    "API_ETCD_TLS": CauseInfo(
        RecommendedAction.REPAIR, "Issue a new client certificate. Do not restore", traits=Trait.AFFECTS_API
    ),
    "API_CERTIFICATE_EXPIRED": CauseInfo(
        RecommendedAction.REPAIR,
        "Check the clock, and why the serving certificate is not renewed",
        traits=Trait.AFFECTS_API,
    ),
    "API_STARTING": CauseInfo(
        RecommendedAction.WAIT,
        "Wait up to 5 minutes for an API server to become ready",
        wait_seconds=300.0,  # a new pod first waits for the old one to shut down
        traits=Trait.AFFECTS_API | Trait.MAY_FOLLOW_SLOWNESS,
    ),
    "API_CRASHING": CauseInfo(
        RecommendedAction.REPAIR,
        "Fix what that container reports",
        traits=Trait.AFFECTS_API | Trait.MAY_FOLLOW_SLOWNESS,
    ),
    "API_STOPPED": CauseInfo(
        RecommendedAction.REPAIR,
        "Find out who moved kube-apiserver-pod.yaml, then move it back",
        traits=Trait.AFFECTS_API,
    ),
    "API_NOT_READY": CauseInfo(
        RecommendedAction.REPAIR,
        "Read the API server's log",
        traits=Trait.AFFECTS_API | Trait.MAY_FOLLOW_SLOWNESS,
    ),
    "API_LOAD_BALANCER": CauseInfo(
        RecommendedAction.REPAIR, "Check the API's load balancer and DNS name", traits=Trait.AFFECTS_API
    ),
    "API_UNREACHABLE": CauseInfo(
        RecommendedAction.REPAIR, "Check this machine's VPN, proxy and kubeconfig", traits=Trait.AFFECTS_API
    ),
    "WRITES_STALLED": CauseInfo(
        RecommendedAction.REPAIR, "Check that large packets pass between the hosts (MTU). Do not restore"
    ),
    "NETWORK": CauseInfo(RecommendedAction.REPAIR, "Repair its network path (firewall, route, interface)"),
    "ADDRESS_REUSED": CauseInfo(
        RecommendedAction.REPLACE,
        "Find out whose machine it is, then replace the member",
        traits=Trait.OTHER_HOST | Trait.HOST_DOWN,
    ),
    "FORMER_MEMBER": CauseInfo(
        RecommendedAction.REMOVE,
        "Remove it from the member list",
        "etcdctl member remove {id}",
        runs_anywhere=True,
        traits=Trait.GONE | Trait.CHANGES_MEMBERS,
    ),
    "OTHER_CLUSTER": CauseInfo(
        RecommendedAction.REPLACE,
        "Stop it before clients write to it, then replace the member",
        traits=Trait.GONE,
    ),
    "MACHINE_GONE": CauseInfo(RecommendedAction.REPLACE, "Replace the member", traits=Trait.GONE),
    "NODE_DOWN": CauseInfo(
        RecommendedAction.REPAIR,
        "Check its power, network and address",
        when_to_replace="Replace it only if its machine will not come back",
        traits=Trait.HOST_DOWN | Trait.DATA_OUT_OF_REACH,
    ),
    "MANIFEST_MISSING": CauseInfo(
        RecommendedAction.REPAIR,
        "Find out who moved etcd-pod.yaml, then move it back",
        repair=Repair(RepairKind.RESTORE_MANIFEST, "move etcd-pod.yaml back"),
    ),
    "PROCESS_EXITED": CauseInfo(
        RecommendedAction.RESTART,
        "Restart the kubelet, which starts etcd",
        "sudo systemctl restart kubelet",
        repair=Repair(RepairKind.START_KUBELET, "start the kubelet, which starts etcd"),
        traits=Trait.NO_PROCESS_FOUND | Trait.NEEDS_SSH,
    ),
    "KUBELET_STOPPED": CauseInfo(
        RecommendedAction.REPAIR,
        "Start the kubelet",
        START_KUBELET_COMMAND,
        repair=Repair(RepairKind.START_KUBELET, "start the kubelet"),
        traits=Trait.CURE_LEAVES_ETCD
        | Trait.HIDDEN_RISK
        | Trait.PREVENTS_RESTART
        | Trait.COMES_FIRST
        | Trait.NEEDS_SSH,
    ),
    "KUBELET_FAILING": CauseInfo(
        RecommendedAction.REPAIR,
        "Keep the member. Find out why its kubelet cannot run",
        "systemctl status kubelet",
        traits=Trait.CURE_LEAVES_ETCD | Trait.HIDDEN_RISK | Trait.PREVENTS_RESTART | Trait.HOLDS_PODS,
    ),
    "RUNTIME_DOWN": CauseInfo(
        RecommendedAction.REPAIR,
        "Keep the member. Find out why its container runtime fails",
        "systemctl status crio",
        traits=Trait.CURE_LEAVES_ETCD | Trait.HIDDEN_RISK | Trait.PREVENTS_RESTART | Trait.HOLDS_PODS,
    ),
    "BOOT_WAITING": CauseInfo(
        RecommendedAction.REPAIR,
        "Keep the member. Find out why that unit does not finish",
        "systemctl list-jobs",
        wait_seconds=600.0,
        traits=Trait.CURE_LEAVES_ETCD | Trait.HIDDEN_RISK | Trait.PREVENTS_RESTART | Trait.HOLDS_PODS,
    ),
    "IMAGE_PULL_FAILING": CauseInfo(
        RecommendedAction.REPAIR,
        "Check the registry, its DNS, the proxy and the pull secret. A restore does not cure this",
        traits=Trait.CURE_LEAVES_ETCD | Trait.FAILS_ANY_DATA | Trait.BREAKS_NEW_MEMBER,
    ),
    "POD_BLOCKED": CauseInfo(
        RecommendedAction.REPAIR,
        "Fix what that container reports. Do not replace the member",
        traits=Trait.NEEDS_EVIDENCE | Trait.MAY_FAIL_NEW_DATA,
    ),
    "NOT_MOUNTED": CauseInfo(
        RecommendedAction.REPAIR,
        "Keep the member. Find out why the disk is not mounted, and mount it",
        "systemctl status {mount}",
        when_to_replace="Replace it only if the disk is lost",
        traits=Trait.DATA_UNCERTAIN | Trait.DATA_OUT_OF_REACH | Trait.MAY_FAIL_NEW_DATA,
    ),
    "WRONG_HOSTNAME": CauseInfo(
        RecommendedAction.REPAIR,
        "Keep the member. Set its host name, then restart the kubelet",
        "sudo hostnamectl set-hostname {name}",
        traits=Trait.OTHER_HOST,
    ),
    "RESOURCE_LIMIT": CauseInfo(
        RecommendedAction.REPAIR,
        "Raise the limit that its log names. Do not replace the member",
        traits=Trait.MAY_FAIL_NEW_DATA,
    ),
    "CRASH_LOOP": CauseInfo(
        RecommendedAction.REPAIR,
        "Read its log ({logs}) and the evidence from its host",
        wait_seconds=120.0,  # only for a run that has outlived the one before
        when_to_replace="Replace it only as a last resort",
        traits=Trait.NEEDS_EVIDENCE | Trait.ENDANGERS_VOTE | Trait.HIDDEN_RISK | Trait.DATA_UNCERTAIN,
    ),
    "ETCD_BUG": CauseInfo(
        RecommendedAction.REPAIR,
        "Keep the member. Report the stack in its log ({logs}), and update etcd",
        when_to_replace="If the others run the same version, replace it as a last resort",
        traits=Trait.NEEDS_EVIDENCE | Trait.ENDANGERS_VOTE | Trait.HIDDEN_RISK,
    ),
    "FROZEN": CauseInfo(
        RecommendedAction.RESTART,
        "Stop its container so the kubelet restarts it",
        "sudo crictl stop {container}",
        repair=Repair(RepairKind.RESTART_FROZEN, "restart its etcd"),
        traits=Trait.NEEDS_KUBELET,
    ),
    "DEFRAGMENTING": CauseInfo(
        RecommendedAction.WAIT,
        "Wait up to 10 minutes for it to finish. Do not restart it",
        wait_seconds=600.0,
        traits=Trait.ROUTINE,
    ),
    "HUNG": CauseInfo(
        RecommendedAction.RESTART,
        "Stop its container so the kubelet restarts it",
        "sudo crictl stop {container}",
        repair=Repair(RepairKind.RESTART_HUNG, "restart its etcd"),
        traits=Trait.NEEDS_KUBELET,
    ),
    "DATA_WIPED": CauseInfo(
        RecommendedAction.REPLACE,
        "Replace the member: it cannot rejoin with its old ID",
        traits=Trait.FATAL_DATA,
    ),
    "DATA_DAMAGED": CauseInfo(RecommendedAction.REPLACE, "Replace the member", traits=Trait.FATAL_DATA),
    "FILESYSTEM_ERROR": CauseInfo(
        RecommendedAction.REPAIR,
        "Repair the disk, or power the host off and then replace the member",
        "sudo journalctl -k -p err",
        traits=Trait.DATA_UNCERTAIN | Trait.MAY_FAIL_NEW_DATA,
    ),
    "OUT_OF_MEMORY": CauseInfo(
        RecommendedAction.REPAIR,
        "Keep the member. Free up memory, or raise its limit",
        "ps -eo rss,comm --sort=-rss | head",
        traits=Trait.ENDANGERS_VOTE | Trait.HIDDEN_RISK | Trait.MAY_FAIL_NEW_DATA,
    ),
    "DIVERGED": CauseInfo(
        RecommendedAction.REPLACE,
        "Compare and snapshot all members ({hashes}), then replace the one that differs",
        traits=Trait.BLAMES_MEMBER | Trait.FATAL_DATA | Trait.NEEDS_KUBELET | Trait.HAS_MANUAL_REPAIR,
    ),
    "REMOVED": CauseInfo(
        RecommendedAction.REPLACE, "Replace the member: it has to be added again", traits=Trait.FATAL_DATA
    ),
    "MISCONFIGURED": CauseInfo(RecommendedAction.REPAIR, "Put the member list into ETCD_INITIAL_CLUSTER"),
    "ADDRESS_MISSING": CauseInfo(
        RecommendedAction.REPAIR, "Restore the host's IP address", "ip address", traits=Trait.FAILS_ANY_DATA
    ),
    "PORT_TAKEN": CauseInfo(
        RecommendedAction.REPAIR,
        "Find the process that is using its ports, and stop or move it",
        "sudo ss -tanp '( sport = :2379 or sport = :2380 or sport = :9978 )'",
        traits=Trait.FAILS_ANY_DATA,
    ),
    "STRAY_PROCESS": CauseInfo(
        RecommendedAction.REPAIR,
        "Keep the member. Find and end that process, so that the pod can start etcd",
        "sudo ss -tlnp '( sport = :2379 or sport = :2380 )'",
        traits=Trait.ENDANGERS_VOTE | Trait.HIDDEN_RISK | Trait.STOPS_MEMBER | Trait.HOLDS_PODS,
    ),
    "DATABASE_LOCKED": CauseInfo(
        RecommendedAction.REPAIR,
        "Stop the other process that has its database open",
        "sudo lslocks -o PID,COMMAND,PATH | grep {disk}",
        traits=Trait.MAY_FAIL_NEW_DATA,
    ),
    "CERTIFICATE_FILES": CauseInfo(
        RecommendedAction.REPAIR,
        "Put its own certificates and keys back ({certificates})",
        traits=Trait.FAILS_ANY_DATA,
    ),
    "WRITE_DENIED": CauseInfo(
        RecommendedAction.REPAIR,
        "Check its data directory's owner, mode and mount",
        "sudo ls -ldZ {disk}",
        traits=Trait.FAILS_ANY_DATA,
    ),
    "CERTIFICATE_EXPIRED": CauseInfo(
        RecommendedAction.REPAIR,
        "Renew it. Do not replace the member",
        repair=Repair(RepairKind.RENEW_INVALID_CERTIFICATE, "renew its certificates"),
        finding_code="certificate-expired",
        traits=Trait.CERTIFICATE
        | Trait.ENDANGERS_VOTE
        | Trait.NEEDS_KUBELET
        | Trait.HAS_MANUAL_REPAIR
        | Trait.FAILS_ANY_DATA,
    ),
    "CERTIFICATE_NOT_YET_VALID": CauseInfo(
        RecommendedAction.REPAIR, "Compare the hosts' clocks", "chronyc tracking", traits=Trait.FAILS_ANY_DATA
    ),
    "CERTIFICATE_UNTRUSTED": CauseInfo(
        RecommendedAction.REPAIR,
        _REISSUE_CERTIFICATE_STEP,
        repair=Repair(RepairKind.RENEW_INVALID_CERTIFICATE, "renew its certificates"),
        traits=Trait.CERTIFICATE
        | Trait.ENDANGERS_VOTE
        | Trait.NEEDS_KUBELET
        | Trait.HAS_MANUAL_REPAIR
        | Trait.FAILS_ANY_DATA,
    ),
    "CERTIFICATE_NAME_MISMATCH": CauseInfo(
        RecommendedAction.REPAIR,
        _REISSUE_CERTIFICATE_STEP,
        repair=Repair(RepairKind.RENEW_INVALID_CERTIFICATE, "renew its certificates"),
        traits=Trait.CERTIFICATE
        | Trait.ENDANGERS_VOTE
        | Trait.NEEDS_KUBELET
        | Trait.HAS_MANUAL_REPAIR
        | Trait.FAILS_ANY_DATA,
    ),
    "TLS": CauseInfo(RecommendedAction.REPAIR, "Check each host's certificates ({certificates})"),
    "CERTIFICATE_EXPIRING": CauseInfo(
        RecommendedAction.REPAIR,
        _REISSUE_CERTIFICATE_STEP,
        _DELETE_SECRET_COMMAND,
        runs_anywhere=True,
        repair=Repair(RepairKind.RENEW_EXPIRING_CERTIFICATE, "renew its certificates"),
        finding_code="certificate-expires",
        traits=Trait.EARLY_WARNING | Trait.CERTIFICATE | Trait.NEEDS_KUBELET,
    ),
    "CLOCK_SKEW": CauseInfo(
        RecommendedAction.REPAIR,
        "Set its clock",
        "sudo chronyc makestep",
        repair=Repair(RepairKind.SYNC_CLOCK, "sync it with its time server"),
        finding_code="clock-off",
        traits=Trait.CURE_LEAVES_ETCD
        | Trait.CLOCK
        | Trait.COMES_FIRST
        | Trait.BREAKS_NEW_MEMBER
        | Trait.NEEDS_SSH
        | Trait.MAY_FAIL_NEW_DATA,
    ),
    "NO_TIME_SERVER": CauseInfo(
        RecommendedAction.REPAIR,
        "Restart chrony, then check its time servers",
        "sudo systemctl restart chronyd",
        repair=Repair(RepairKind.SYNC_CLOCK, "start or check chrony"),
        finding_code="no-time-server",
        traits=Trait.CURE_LEAVES_ETCD | Trait.EARLY_WARNING | Trait.CLOCK | Trait.NEEDS_SSH,
    ),
    "DISK_FULL": CauseInfo(
        RecommendedAction.REPAIR,
        "Free up disk space now. Do not delete etcd's own files",
        "sudo du -xhd2 {disk} | sort -h | tail",
        repair=Repair(RepairKind.FREE_DISK, "free space"),
        finding_code="disk-full",
        traits=Trait.CURE_LEAVES_ETCD
        | Trait.ENDANGERS_VOTE
        | Trait.COMES_FIRST
        | Trait.BREAKS_NEW_MEMBER
        | Trait.NEEDS_SSH
        | Trait.FAILS_ANY_DATA,
    ),
    "DISK_ALMOST_FULL": CauseInfo(
        RecommendedAction.REPAIR,
        "Free up disk space. Do not delete etcd's own files",
        "sudo du -xhd2 {disk} | sort -h | tail",
        repair=Repair(RepairKind.FREE_DISK, "free space"),
        finding_code="disk-low",
        traits=Trait.CURE_LEAVES_ETCD | Trait.EARLY_WARNING | Trait.NEEDS_SSH,
    ),
    "SLOW_DISK": CauseInfo(
        RecommendedAction.REPAIR,
        "Check its storage. Do not back up from this member",
        finding_code="disk-slow",
        shared_summary="All members have slow disks",
        traits=Trait.SLOW,
    ),
    "SHORT_OF_CPU": CauseInfo(
        RecommendedAction.REPAIR,
        "Give its host more CPU. Do not remove the member",
        shared_summary="All members are short of CPU",
        traits=Trait.SLOW,
    ),
    "SHORT_OF_MEMORY": CauseInfo(
        RecommendedAction.REPAIR,
        "Give its host more memory. Do not remove the member",
        shared_summary="All members' hosts are short of memory",
        traits=Trait.SLOW,
    ),
    "SLOW_NETWORK": CauseInfo(
        RecommendedAction.REPAIR,
        "Check the network between the hosts",
        finding_code="network-slow",
        traits=Trait.SLOW,
    ),
    "LARGE_READS": CauseInfo(
        RecommendedAction.REPAIR,
        _CHECK_AUDIT_LOG_STEP,
        finding_code="client-load",
        traits=Trait.CLIENT_LOAD | Trait.SLOWS_ALL_MEMBERS,
    ),
    "WRITE_LOAD": CauseInfo(
        RecommendedAction.REPAIR, _CHECK_AUDIT_LOG_STEP, finding_code="client-load", traits=Trait.CLIENT_LOAD
    ),
    "COMPACTING": CauseInfo(
        RecommendedAction.WAIT,
        "Wait up to 10 minutes. If it lasts or returns, see what changes most: {space}",
        wait_seconds=600.0,
        traits=Trait.SLOWS_ALL_MEMBERS,
    ),
    "SENDING_SNAPSHOT": CauseInfo(
        RecommendedAction.WAIT,
        "Wait up to 10 minutes for the backup, then find the job that is taking it",
        wait_seconds=600.0,
        traits=Trait.ROUTINE | Trait.SLOWS_ALL_MEMBERS,
    ),
    "WAITING_FOR_MEMBER": CauseInfo(
        RecommendedAction.LEAVE, "Diagnose the slow member first", traits=Trait.DEPENDENT
    ),
    "SLOW": CauseInfo(
        RecommendedAction.REPAIR,
        "Check if its machine is paused or migrating. Do not remove it",
        shared_summary="Clients of all members are delayed, cause unknown",
        traits=Trait.SLOW | Trait.SLOWS_ALL_MEMBERS,
    ),
    "HOST_OVERLOADED": CauseInfo(
        RecommendedAction.WAIT, "Wait, then diagnose again{again}. Do not restart etcd"
    ),
    "QUOTA": CauseInfo(
        RecommendedAction.REPAIR,
        "Compact, defragment, then disarm the alarm",
        repair=Repair(RepairKind.CLEAR_NOSPACE, "free space (compact, defragment, disarm the alarm)"),
        traits=Trait.CLUSTER_WIDE | Trait.HAS_MANUAL_REPAIR,
    ),
    "WRONG_PEER_URL": CauseInfo(
        RecommendedAction.REPAIR,
        "Correct its URL, in the etcdctl container of a healthy member",
        "etcdctl member update {id} --peer-urls={peer_url}",
        runs_anywhere=True,
        traits=Trait.PREVENTS_RESTART,
    ),
    "STOPPING": CauseInfo(
        RecommendedAction.WAIT,
        "Wait up to 3 minutes for it to stop and start again",
        wait_seconds=180.0,
        traits=Trait.RESTARTING,
    ),
    "ROLLOUT": CauseInfo(
        RecommendedAction.WAIT,
        "Wait up to 5 minutes for it to come back",
        wait_seconds=300.0,
        traits=Trait.ROUTINE,
    ),
    "NODE_UPDATE": CauseInfo(
        RecommendedAction.WAIT,
        "Wait up to 20 minutes for it to come back",
        wait_seconds=REBOOT_OVERDUE_SECONDS,
        traits=Trait.ROUTINE | Trait.EXPLAINS_ABSENT_NODE,
    ),
    "NO_MEMBER": CauseInfo(RecommendedAction.REPAIR, "Add a member on it", traits=Trait.CHANGES_MEMBERS),
    "GUARD_BLOCKS": CauseInfo(
        RecommendedAction.REPAIR, "Turn the quorum guard off until all members vote", runs_anywhere=True
    ),
    "NODE_LOST": CauseInfo(
        RecommendedAction.REPAIR,
        "If it is gone for good, delete it",
        runs_anywhere=True,
        traits=Trait.EXPLAINS_ABSENT_NODE | Trait.CHANGES_MEMBERS,
    ),
    "NODE_MISSING": CauseInfo(RecommendedAction.REPLACE, "Add a node"),
    "MACHINE_MISSING": CauseInfo(
        RecommendedAction.REPLACE, "Give it a Machine and a member", traits=Trait.CHANGES_MEMBERS
    ),
    "CSR_PENDING": CauseInfo(RecommendedAction.REPAIR, "Review and approve it", traits=Trait.CLUSTER_WIDE),
    "POD_MISSING": CauseInfo(
        RecommendedAction.REPAIR,
        "Force a redeployment of etcd",
        runs_anywhere=True,
        traits=Trait.CLUSTER_WIDE,
    ),
    "EXCHANGE": CauseInfo(
        RecommendedAction.WAIT,
        "Wait up to an hour for the exchange to finish",
        wait_seconds=3600.0,
        traits=Trait.ROUTINE,
    ),
    "EXCHANGE_UNFINISHED": CauseInfo(
        RecommendedAction.REPLACE, "Finish the exchange", traits=Trait.EXPLAINS_ABSENT_NODE
    ),
}
