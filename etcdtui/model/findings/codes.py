"""The codes of findings. The values appear in JSON output and must never change."""

from enum import IntEnum, auto

from etcdtui.guidance.public_code import PublicCode


class StepOrder(IntEnum):
    """Where the step of a finding goes among the cluster's next steps."""

    # Until these are dealt with, a step for a node would fail or do harm.
    ACCESS = auto()
    RUNNING_PROCEDURE = auto()
    SECOND_CLUSTER = auto()
    INTERRUPTED_PROCEDURE = auto()
    QUORUM = auto()

    NODES = auto()  # the steps of model/problems

    # Other findings are often effects of a pending certificate request or of work in progress.
    CERTIFICATE_REQUESTS = auto()
    WORK_IN_PROGRESS = auto()
    OTHER = auto()

    # These are due only once all members vote and nothing is awaited.
    QUORUM_GUARD = auto()
    BACKUP = auto()
    PAUSED_UPDATE = auto()


class FindingCode(PublicCode):
    """The kind of a finding. Findings of equal severity are sorted by ``rank``, lowest first."""

    rank: int
    step_order: StepOrder

    def __new__(
        cls,
        value: str,
        meaning: str = "",
        step: str = "",
        rank: int = 0,
        step_order: StepOrder = StepOrder.OTHER,
    ) -> FindingCode:
        code = str.__new__(cls, value)
        code._value_, code.meaning, code.step = value, meaning, step
        code.rank, code.step_order = rank, step_order
        return code

    QUORUM_LOST = (
        "quorum-lost",
        "too few members vote for etcd to take writes",
        "Diagnose the failed members. Restore only if too few can return.",
        0,
        StepOrder.QUORUM,
    )
    HOSTED = (
        "hosted",
        "the control plane is hosted, so etcd runs in another cluster",
        "Open the management cluster, in which this etcd runs.",
        0,
        StepOrder.ACCESS,
    )
    STATE_UNKNOWN = (
        "state-unknown",
        "too little was read to tell whether etcd has quorum",
        "Check your access with doctor, or name a host with --ssh core@NODE.",
        0,
    )
    ELECTION = (
        "election",
        "no member confirms reads for the moment, as during an election",
        "Wait a few seconds for the election.",
        0,
    )
    NO_TOLERANCE = (
        "no-tolerance",
        "one more failure will lose quorum",
        "Repair or replace the failed member before you reboot any node.",
        1,
    )
    MEMBERS_MISSING = (
        "members-missing",
        "there are fewer voting members than there should be",
        "Diagnose the node that has no member.",
        1,
    )
    RESTORE_POD = (
        "restore-pod",
        "a member still runs in the pod that a restore started",
        "Finish the restore, or force a redeployment of etcd.",
        1,
    )
    HEALTHY = "healthy", "the members are healthy; it says how many may fail", "No action needed.", 9
    WORK_IN_PROGRESS = (
        "work-in-progress",
        "routine work, such as a rollout, affects a member",
        "Wait for it to finish, and do not reboot other nodes.",
        1,
    )
    MEMBER_AT_RISK = (
        "member-at-risk",
        "a voting member may stop, or would not start again",
        "Take the step of its cause before anything restarts it.",
        2,
    )
    MEMBER_FAILED = (
        "member-failed",
        "a member is down or unhealthy; its cause says why",
        "Diagnose the member, and take the step of its cause.",
        2,
    )
    ALARM_NOSPACE = (
        "alarm-nospace",
        "the NOSPACE alarm is raised, so etcd rejects writes",
        "Compact, defragment, then disarm the alarm, as fix does.",
        1,
    )
    ALARM_CORRUPT = (
        "alarm-corrupt",
        "the CORRUPT alarm is raised",
        "Compare the members' data, and replace the one that differs.",
        1,
    )
    WRITES_STALLED = (
        "writes-stalled",
        "members serve reads, but no write is committed",
        "Check that large packets pass between the hosts (MTU).",
        1,
    )
    REVISIONS_DIFFER = (
        "revisions-differ",
        "members that applied the same entries differ in revision",
        "Snapshot all members, then replace the one whose revision differs.",
        2,
    )
    PEER_PORT_CLOSED = (
        "peer-port-closed",
        "other hosts cannot connect to a member's peer port",
        "Open the member's peer port in the firewall.",
        2,
    )
    API_OTHER_CLUSTER = (
        "api-other-cluster",
        "the API is of another cluster",
        "Use this cluster's kubeconfig.",
        0,
        StepOrder.ACCESS,
    )
    API_STALE = (
        "api-stale",
        "an API server's cache does not match etcd's data",
        "Restart the API servers one at a time, then their clients.",
        2,
    )
    MEMBER_ERROR = (
        "member-error",
        "a member reports an error in its status",
        "Diagnose the member that reports it.",
        3,
    )
    LEARNER = (
        "learner",
        "a member is a learner, and does not vote yet",
        "Wait until it has caught up and is promoted.",
        3,
    )
    VERSIONS_DIFFER = (
        "versions-differ",
        "members run different versions of etcd",
        "Wait for the update, or find out why it has stopped.",
        4,
    )
    ETCD_DEFECT = (
        "etcd-defect",
        "this version of etcd has a known defect",
        "Update to a release that has the fix.",
        6,
    )
    CLUSTER_IDS_DIFFER = (
        "cluster-ids-differ",
        "the hosts run several clusters",
        "Decide which cluster to keep, and stop the other one.",
        1,
        StepOrder.SECOND_CLUSTER,
    )
    OLD_CLUSTER_RUNS = (
        "old-cluster-runs",
        "a cluster that a restore replaced runs",
        "Power off the hosts that run the old cluster.",
        0,
        StepOrder.SECOND_CLUSTER,
    )
    OLD_DATA_OFF = (
        "old-data-off",
        "hosts that are off may have the data from before a restore",
        "Keep them off, or start one at a time while the survivor is healthy.",
        1,
    )
    LEADERS_DIFFER = (
        "leaders-differ",
        "members report different leaders",
        "Wait 30 seconds, then check the network between the members.",
        3,
    )
    MEMBER_SLOW = "member-slow", "a member delays its clients", "Diagnose the member while it is slow.", 3
    QUORUM_SLOW = (
        "quorum-slow",
        "reads that need a quorum are slow",
        "Diagnose the members to find the slow disk or link.",
        4,
    )
    DISK_LATENCY = (
        "disk-latency",
        "a disk's latency is above etcd's recommendation",
        "Diagnose the member, and check its storage.",
        5,
    )
    DISK_SLOW = (
        "disk-slow",
        "a slow disk delays clients",
        "Find what else uses that disk, or give etcd faster storage.",
        3,
    )
    NETWORK_SLOW = (
        "network-slow",
        "the network between members is slow",
        "Check the network between the hosts.",
        3,
    )
    LEADER_CHANGES = (
        "leader-changes",
        "the leader has changed repeatedly",
        "Diagnose the members, and look for a slow disk or network.",
        3,
    )
    CLIENT_LOAD = (
        "client-load",
        "a client's large reads or many writes slow etcd down",
        "Find the account with diagnose --audit, and limit that client.",
        3,
    )
    REQUESTS_SLOW = (
        "requests-slow",
        "clients' requests take too long",
        "Diagnose the members while requests are slow.",
        3,
    )
    REQUESTS_FAIL = (
        "requests-fail",
        "a share of the clients' requests fails",
        "Read the errors in the member's log.",
        3,
    )
    PROPOSALS_FAIL = (
        "proposals-fail",
        "writes that a member proposed have failed",
        "Diagnose the members, and look for elections or a slow disk.",
        3,
    )
    MEMBER_LAGS = (
        "member-lags",
        "a member is many raft entries behind the leader",
        "Wait for it to catch up, then check its disk and network.",
        3,
    )
    QUOTA_CRITICAL = (
        "quota-critical",
        "a database has almost reached its quota",
        "Defragment now, and delete what fills the database.",
        2,
    )
    QUOTA_LOW = (
        "quota-low",
        "a database uses a large share of its quota",
        "See what fills the database with space, and defragment.",
        3,
    )
    FRAGMENTED = (
        "fragmented",
        "a defragmentation would free much of a database file",
        "Defragment the members at a quiet time.",
        5,
    )
    DATABASE_GROWS = (
        "database-grows",
        "the database is growing towards its quota",
        "See what grows with space, and stop the client that writes it.",
        3,
    )
    ALERT_FIRING = (
        "alert-firing",
        "an etcd alert is firing in Prometheus (dashboard only)",
        "Read the alert's page in the manual.",
        3,
    )
    API_UNAVAILABLE = (
        "api-unavailable",
        "the Kubernetes API cannot be used",
        "Check your login and connection, then diagnose the API servers.",
        3,
    )
    API_UNAUTHENTICATED = (
        "api-unauthenticated",
        "the API server's identity is not verified",
        "Add the cluster's certificate-authority-data to the kubeconfig.",
        3,
    )
    OPERATOR_DEGRADED = (
        "operator-degraded",
        "a cluster operator is degraded or not available",
        "Read the operator's conditions and its log.",
        4,
    )
    OPERATOR_ENDPOINTS = (
        "operator-endpoints",
        "the etcd operator uses addresses that no voter has",
        "Correct the list in the etcd-endpoints ConfigMap.",
        2,
    )
    UPDATE_BACKUP_FAILED = (
        "update-backup-failed",
        "the etcd operator's backup before an update has failed",
        "Fix the error in the log of the pod cluster-backup.",
        4,
    )
    OPERATOR_PROGRESSING = (
        "operator-progressing",
        "an operator is rolling out a change",
        "Wait for the rollout, and do not reboot nodes.",
        5,
    )
    ROLLOUT_DUE = "rollout-due", "an etcd rollout is pending", "Wait for the rollout to start and finish.", 5
    ROLLOUT_STUCK = (
        "rollout-stuck",
        "an etcd rollout is making no progress",
        "Read the installer's log on that node, and fix its error.",
        3,
    )
    QUORUM_GUARD_OFF = (
        "quorum-guard-off",
        "the quorum guard is turned off",
        "Turn the quorum guard on once all members vote.",
        4,
        StepOrder.QUORUM_GUARD,
    )
    UPDATE_NEEDS_VOTE = (
        "update-needs-vote",
        "an update will reboot a voter that quorum needs",
        "Pause the machine config pool until all members vote.",
        1,
        StepOrder.QUORUM,
    )
    POOL_PAUSED = (
        "pool-paused",
        "an update of the nodes was left paused",
        "Resume the pool, unless it is paused on purpose.",
        4,
        StepOrder.PAUSED_UPDATE,
    )
    API_INCOMPLETE = (
        "api-incomplete",
        "the API answers, but some of its parts were not read",
        "Check your permissions with doctor.",
        6,
    )
    NOT_READ = (
        "not-read",
        "a source was not read, so a fault there would be missed",
        "Add the missing source, or check the live cluster.",
        6,
    )
    LOGGED_HARM = (
        "logged-harm",
        "saved logs show that clients were delayed or failed earlier",
        "Read the summary of the logs, then check the live cluster.",
        5,
    )
    QUOTED_MESSAGE = (
        "quoted-message",
        "pasted text has a known message, which may be old",
        "Check on the live cluster whether it still applies.",
        3,
    )
    PASTED_OUTPUT = (
        "pasted-output",
        "what pasted output shows, and what it cannot",
        "Add the outputs that are missing, or check the live cluster.",
        0,
    )
    OPERATOR_DISAGREES = (
        "operator-disagrees",
        "the operator and etcd disagree on member health",
        "Wait a few minutes, then read the operator's log.",
        4,
    )
    NODES_DIFFER = (
        "nodes-differ",
        "the member list does not match the control plane nodes",
        "Diagnose the node or the member that has no counterpart.",
        4,
    )
    NODE_NOT_READY = (
        "node-not-ready",
        "a control plane Node is not Ready",
        "Check that the host is on, and that its kubelet runs.",
        3,
    )
    NODE_DISK_PRESSURE = (
        "node-disk-pressure",
        "a node's kubelet evicts pods for lack of disk space",
        "Free up space in /var on that host.",
        3,
    )
    NODE_LEAVING = (
        "node-leaving",
        "a node is about to restart or leave",
        "Find out why the node is leaving, and take no other node down.",
        5,
        StepOrder.WORK_IN_PROGRESS,
    )
    MACHINE_SET_STUCK = (
        "machine-set-stuck",
        "the machine set is not creating a missing Machine",
        "Delete the lost Machine, or bring its node back.",
        2,
    )
    MACHINE_FAILED = (
        "machine-failed",
        "a control plane Machine has failed",
        "Read the Machine's error, and exchange its node.",
        4,
    )
    MACHINE_UNLINKED = (
        "machine-unlinked",
        "a Machine is not linked to its Node",
        "Link the Machine to its Node.",
        4,
    )
    HOST_SHARED = (
        "host-shared",
        "several Machines refer to the same server",
        "Delete none of those Machines before you read the page bare-metal.",
        4,
    )
    POD_MISSING = (
        "pod-missing",
        "a control plane pod is missing on a node",
        "Force a redeployment by the pod's operator.",
        3,
    )
    POD_WAITING = (
        "pod-waiting",
        "a container of an etcd pod is waiting to start",
        "Read the pod's events to see what it waits for.",
        3,
    )
    CSRS_PENDING = (
        "csrs-pending",
        "nodes' CSRs await approval",
        "Review the requests, and approve those of your nodes.",
        2,
        StepOrder.CERTIFICATE_REQUESTS,
    )
    HOST_UNREADABLE = (
        "host-unreadable",
        "a host answers, but its files and disks cannot be read",
        "Check sudo and the login on that host with doctor.",
        4,
    )
    HOST_LACKS_TOOLS = (
        "host-lacks-tools",
        "a host lacks what is needed to query etcd from it",
        "No action needed as long as another host works.",
        5,
    )
    LOGIN_PENDING = (
        "login-pending",
        "the SSH login to a host has not finished",
        "Wait for the login, or lower ConnectTimeout in ssh_config.",
        5,
    )
    EXEC_FORBIDDEN = (
        "exec-forbidden",
        "the login may not run commands in etcd's pods",
        "Use an administrator's kubeconfig, or SSH.",
        3,
        StepOrder.ACCESS,
    )
    NO_HOST_REACHABLE = (
        "no-host-reachable",
        "no host is reachable over SSH",
        "Check your VPN and SSH key, and that the hosts are on.",
        0,
        StepOrder.ACCESS,
    )
    HOST_NOT_IN_CLUSTER = (
        "host-not-in-cluster",
        "a known host is not part of the cluster",
        "Remove the host from your configuration, if it has left for good.",
        5,
    )
    HOST_UNREACHABLE = (
        "host-unreachable",
        "a host cannot be reached",
        "Check that the host is on, and test your access with doctor.",
        3,
    )
    DISK_FULL = (
        "disk-full",
        "etcd's disk on a host is full",
        "Free up space on that disk now. Do not delete etcd's own files.",
        2,
    )
    DISK_LOW = (
        "disk-low",
        "etcd's disk, or the disk for backups, has little free space",
        "Free up space there, because backups and defragmentation need it.",
        3,
    )
    DISK_FILLS = (
        "disk-fills",
        "a disk will soon be full at its present rate",
        "Find what writes to that disk, and stop it.",
        3,
    )
    LOCAL_CLOCK_OFF = (
        "local-clock-off",
        "this machine's clock differs from those of the hosts",
        "Set this machine's clock.",
        4,
    )
    CLOCK_OFF = "clock-off", "a host's clock is wrong", "Set the host's clock with chrony.", 4
    NO_TIME_SERVER = (
        "no-time-server",
        "a host's clock follows no time server",
        "Restart chrony, then check its time servers.",
        4,
    )
    CERTIFICATE_EXPIRED = (
        "certificate-expired",
        "one of etcd's certificates has expired",
        "Renew the certificate. Do not replace the member.",
        2,
    )
    CERTIFICATE_EXPIRES = (
        "certificate-expires",
        "one of etcd's certificates expires soon",
        "Have a new certificate issued before it expires.",
        4,
    )
    SIGNER_EXPIRES = (
        "signer-expires",
        "a certificate authority of etcd expires soon, or has expired",
        "Rotate the authority, as the page certificates describes.",
        4,
    )
    LOCK_UNCONFIRMED = (
        "lock-unconfirmed",
        "a host had a lock when it was last reached",
        "Wait until that host responds, or ask the owner of the run.",
        5,
    )
    LOCK_LEFT = (
        "lock-left",
        "an interrupted run still has the lock",
        "Resume that run, undo it, or close it.",
        3,
        StepOrder.INTERRUPTED_PROCEDURE,
    )
    LOCK_HELD = (
        "lock-held",
        "an active run has the lock",
        "Wait for that run, or ask its owner.",
        5,
        StepOrder.RUNNING_PROCEDURE,
    )
    NODE_RESERVED = (
        "node-reserved",
        "a node is reserved for a reboot",
        "Wait until that node is back before you reboot another.",
        5,
    )
    MANIFEST_COPY = (
        "manifest-copy",
        "a host's kubelet also reads a copy of a static pod's manifest",
        "Move the copy out of /etc/kubernetes/manifests.",
        4,
    )
    LEFTOVER_DATA = (
        "leftover-data",
        "old data in etcd's directory would break a restore",
        "Move the old data out of etcd's directory.",
        5,
    )
    BACKUP_INCOMPLETE = (
        "backup-incomplete",
        "a backup on a host is incomplete",
        "Do not restore from it. Delete its files once you have a newer backup.",
        5,
    )
    BACKUP_MISSING = "backup-missing", "no usable backup was found", "Take a backup.", 4, StepOrder.BACKUP
    BACKUP_AGE_UNKNOWN = (
        "backup-age-unknown",
        "the last backup is dated in the future",
        "Correct the clock that is wrong, then take a backup.",
        4,
    )
    BACKUPS_TOO_MANY = (
        "backups-too-many",
        "a host has more backups than can be listed",
        "Copy old backups off the host and delete them there.",
        8,
    )
    BACKUP_GOOD = "backup-good", "a recent, verified backup exists off the cluster", "No action needed.", 8
    BACKUP_OLD = (
        "backup-old",
        "the last backup is too old, or from before a restore or an update",
        "Take a new backup.",
        4,
        StepOrder.BACKUP,
    )
    BACKUP_NOT_OFF_CLUSTER = (
        "backup-not-off-cluster",
        "no recent backup has a copy off the cluster",
        "Take a backup with etcdtui, which copies it off the cluster.",
        4,
    )
    BACKUP_UNVERIFIED = (
        "backup-unverified",
        "no usable backup has been verified",
        "Verify a backup, or take a new one.",
        4,
    )
    BACKUP_ON_CLUSTER = (
        "backup-on-cluster",
        "a backup exists only on the hosts",
        "Download the backup, or take one and copy it off.",
        8,
    )
    LOCATION_UNLISTED = (
        "location-unlisted",
        "the backups in a location cannot be listed",
        "Check the location's address and credentials with doctor.",
        4,
    )
    UPLOAD_MISSING = (
        "upload-missing",
        "a store lacks a backup that it should have",
        "Upload the backup to that store.",
        5,
    )
    MANIFEST_MISMATCH = (
        "manifest-mismatch",
        "a backup's files do not match its manifest",
        "Verify the backup before you restore from it.",
        4,
    )
    BACKUP_DIRTY = (
        "backup-dirty",
        "a backup was taken by force, and may be inconsistent",
        "Restore from another backup if you can.",
        6,
    )
    INTERNAL_ERROR = (
        "internal-error",
        "one of etcdtui's rules has failed, which is a bug",
        "Do that check by hand, and report the bug with a log from --log-file.",
        9,
    )
