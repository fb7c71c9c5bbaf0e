"""Refusal codes. The values are public: they appear in JSON and in the journal, and must never change."""

from etcdtui.guidance.public_code import PublicCode


class Refusal(PublicCode):
    """Why etcdtui does not do what was asked."""

    UNSPECIFIED = (
        "unspecified",
        "no other code applies; read the sentence",
        "Correct what the message names, then repeat the request.",
    )
    READ_ONLY = (
        "read-only",
        "the cluster is open in read-only mode",
        "Open the cluster without --read-only, and without read_only in clusters.toml.",
    )
    NOTHING_TO_DO = (
        "nothing-to-do",
        "the goal is already reached, or the action would not help",
        "No action needed.",
    )
    NO_QUORUM = (
        "no-quorum",
        "the action needs quorum, which is lost or unconfirmed",
        "Regain quorum first: diagnose the failed members, and take the first step.",
    )
    QUORUM_AT_RISK = (
        "quorum-at-risk",
        "the action could lose quorum",
        "Diagnose the other members, and take their steps first.",
    )
    STALE_DATA = (
        "stale-data",
        "a fact that the decision needs is unread or outdated",
        "Try again in a few seconds. If it lasts, check your access with doctor.",
    )
    NO_TIME_SERVER = (
        "no-time-server",
        "chrony cannot set the clock from a time server",
        "Give the host a time server that it can reach, then try again.",
    )
    NEEDS_SSH = (
        "needs-ssh",
        "the action needs SSH access to a host",
        "Set up SSH as core to that host, and name it with --ssh core@NODE.",
    )
    UPDATE_RUNNING = (
        "update-running",
        "a node is cordoned, or an update is running or pending",
        "Wait until the node's update has finished and it is uncordoned.",
    )
    ALARM = (
        "alarm",
        "an alarm is raised, or a check of the cluster's health has failed",
        "Diagnose the members, and clear the alarm as the diagnosis says.",
    )
    MEMBER_LEADS = "member-leads", "the member is the leader", "Move leadership to another member first."
    DISK_FULL = (
        "disk-full",
        "a disk has too little free space",
        "Free up space on that disk. Do not delete etcd's own files.",
    )
    DATABASE_FULL = (
        "database-full",
        "the database is at its quota",
        "Delete objects that you do not need, then compact and defragment.",
    )
    VERSION_DEFECT = (
        "version-defect",
        "a known defect of this etcd version makes the action risky",
        "Update etcd, or take a fresh backup and accept the risk.",
    )
    ROLLOUT_RUNNING = (
        "rollout-running",
        "an operator's rollout is running or pending",
        "Wait for the rollout to finish. If it is stuck, status says what to do.",
    )
    NODE_DELETING = (
        "node-deleting",
        "a control plane node is being deleted",
        "Wait until that node is gone and its successor votes.",
    )
    FILE_CHANGED = (
        "file-changed",
        "a file is missing, or differs from what was expected",
        "Put the expected file back, or make a new plan.",
    )
    NO_BACKUP = (
        "no-backup",
        "the backup that is needed was not found",
        "List the backups and choose another one, or take a new one.",
    )
    BAD_BACKUP = (
        "bad-backup",
        "the backup is damaged, incomplete or unverified",
        "Use another copy of the backup, or another backup.",
    )
    SEVERAL_BACKUPS = (
        "several-backups",
        "several backups match where one is needed",
        "Name one of the backups by its time stamp or its snapshot file.",
    )
    OVER_LIMIT = (
        "over-limit",
        "the input exceeds one of etcdtui's limits",
        "Pass a smaller part of the input.",
    )
    UNSAFE_ARCHIVE = (
        "unsafe-archive",
        "an archive has an entry that is unsafe to unpack",
        "Unpack only the backup's two files yourself, and pass their directory.",
    )
    ENCRYPTED = (
        "encrypted",
        "the backup must be decrypted first",
        "Pass the key with --identity FILE, or set age_identity in clusters.toml.",
    )
    OTHER_CLUSTER = (
        "other-cluster",
        "a backup, run, host or API is not shown to be of this cluster",
        "Use the kubeconfig, the hosts and the backups of one cluster.",
    )
    OTHER_HOST = (
        "other-host",
        "a host or Machine is not the one that was planned for",
        "Correct the host's address or name, then make a new plan.",
    )
    LOCKED = (
        "locked",
        "another run has the lock, or the lock cannot be confirmed",
        "See in status who has the lock, then wait for that run or take it over.",
    )
    NODE_RESERVED = (
        "node-reserved",
        "a node is reserved for a reboot, and has not returned from it",
        "Wait until that node has rebooted, or release it with maintenance --release.",
    )
    NOT_REBOOTED = (
        "not-rebooted",
        "the command has ended, and the node has not rebooted",
        "Make the command reboot the node, and try it on one node first.",
    )
    NO_REPAIR = (
        "no-repair",
        "etcdtui has no procedure that works in this state",
        "Diagnose the node, and take the manual step that it shows.",
    )
    MEMBER_UNHEALTHY = (
        "member-unhealthy",
        "a member is unhealthy, behind, or about to fail",
        "Diagnose that member, and take its step first.",
    )
    UNREADABLE_RECORD = (
        "unreadable-record",
        "a run's record is damaged, or does not fit this installation",
        "Use the version of etcdtui that wrote the record, or abandon the run.",
    )
    BUSY = (
        "busy",
        "another process, run or job is in the way",
        "Wait for the other work to finish, or stop it.",
    )
    UNSAFE_FILE = (
        "unsafe-file",
        "a file could expose secrets, or is not a regular file",
        "Choose a regular file in a directory that only you can access.",
    )
    FILE_EXISTS = (
        "file-exists",
        "an existing file would be overwritten or wrongly removed",
        "Check that file, and move it away if it is not needed.",
    )
    MANAGED_ELSEWHERE = (
        "managed-elsewhere",
        "something else manages this etcd or its machines",
        "Make the change through whatever manages this etcd.",
    )
    NO_LEADER = (
        "no-leader",
        "there is no known leader that the members agree on",
        "Wait for the election. If no leader appears, diagnose the members.",
    )
    NODE_NOT_READY = (
        "node-not-ready",
        "a Node that the action needs is not Ready",
        "Check that the host is on, and restart its kubelet.",
    )
    UNKNOWN_SCRIPT = (
        "unknown-script",
        "OpenShift's script is missing or not recognised",
        "Use a newer etcdtui, or follow OpenShift's documentation by hand.",
    )
    CLOCK_OFF = (
        "clock-off",
        "a wrong clock makes the age of backups uncertain",
        "Set the clock that is wrong, then try again.",
    )
    BAD_REQUEST = (
        "bad-request",
        "an argument is missing, or names nothing suitable",
        "Check the name against those that status or backups shows.",
    )
    RUN_ENDED = "run-ended", "the run has finished, or was abandoned or taken over", "Make a new plan."
    UNFINISHED_RUN = (
        "unfinished-run",
        "another run must be dealt with first",
        "Resume that run, undo it, or abandon it first.",
    )
    OWN_MOUNT = (
        "own-mount",
        "a mount prevents moving the data aside",
        "Move or delete the data by hand on that host.",
    )
    DIRECTORY_UNWRITABLE = (
        "backup-directory-unwritable",
        "root cannot write to a host's backup directory",
        "Make the host's backup directory writable, or set layout.backups.",
    )
    NO_HOST = (
        "no-host",
        "no suitable host is available",
        "Power a host on, or check your access to the hosts with doctor.",
    )
    NO_API = (
        "no-api",
        "the action needs the Kubernetes API",
        "Log in to the API, or give SSH access to a host. If it is down, diagnose it.",
    )
    CLUSTER_RUNS = (
        "cluster-runs",
        "etcd or the control plane still runs where it must not",
        "Stop what still runs on that host, or repair the cluster instead.",
    )
    STATE_CHANGED = (
        "state-changed",
        "the cluster is no longer as it was planned for",
        "Make a new plan for the present state.",
    )
    MEMBER_ALIVE = (
        "member-alive",
        "the member is running, or is not known to be down",
        "Exchange a healthy member instead. Otherwise, stop its etcd first.",
    )
    OPERATOR_LAGGING = (
        "operator-lagging",
        "an operator is unavailable or has not caught up",
        "Wait a few minutes for the operator, then read its log.",
    )
    NO_ACCESS = (
        "no-access",
        "the login lacks a permission or a way to reach etcd",
        "Use an administrator's kubeconfig or SSH. doctor names what is missing.",
    )
    DATA_MISSING = (
        "data-missing",
        "the data or object that is needed was not found",
        "Check the name, or use another backup.",
    )
    IMAGE_MISSING = (
        "image-missing",
        "a host lacks a container image that the procedure needs",
        "Make the registry reachable from that host, and pull the image there.",
    )
    NAMESPACE_TERMINATING = (
        "namespace-terminating",
        "the namespace is still being deleted",
        "Wait until the namespace is gone, or clear what blocks its deletion.",
    )
    ALL_REFUSED = (
        "all-refused",
        "the API refused every object of a recovery",
        "Correct what the API objects to, or extract the objects and edit them.",
    )
    SERVER_REQUIRED = (
        "server-required",
        "a server must be chosen for the new bare-metal node",
        "Choose a server for the new node in the plan.",
    )
    MEMBER_MISSING = (
        "member-missing",
        "the work can wait until a missing member is back",
        "Repair or replace the missing member first.",
    )
    LAST_API_SERVER = (
        "last-api-server",
        "no other node has a working API server",
        "Diagnose the other API servers, and repair one of them first.",
    )
    OUTAGE = (
        "outage",
        "the action takes etcd and the API down, which has to be accepted",
        "Make a new plan and accept its outage, or first remove the reason for it.",
    )
