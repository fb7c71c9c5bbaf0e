"""The codes of findings. The values appear in JSON output and must never change."""

from __future__ import annotations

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
        cls, value: str, meaning: str = "", rank: int = 0, step_order: StepOrder = StepOrder.OTHER
    ) -> FindingCode:
        code = str.__new__(cls, value)
        code._value_, code.meaning, code.rank, code.step_order = value, meaning, rank, step_order
        return code

    QUORUM_LOST = "quorum-lost", "too few members vote for etcd to take writes", 0, StepOrder.QUORUM
    HOSTED = "hosted", "the control plane is hosted, so etcd runs in another cluster", 0, StepOrder.ACCESS
    STATE_UNKNOWN = "state-unknown", "too little was read to tell whether etcd has quorum", 0
    ELECTION = "election", "no member confirms reads for the moment, as during an election", 0
    NO_TOLERANCE = "no-tolerance", "one more failure will lose quorum", 1
    MEMBERS_MISSING = "members-missing", "there are fewer voting members than there should be", 1
    RESTORE_POD = "restore-pod", "a member still runs in the pod that a restore started", 1
    HEALTHY = "healthy", "the members are healthy; it says how many may fail", 9
    WORK_IN_PROGRESS = "work-in-progress", "routine work, such as a rollout, affects a member", 1
    MEMBER_AT_RISK = "member-at-risk", "a voting member may stop, or would not start again", 2
    MEMBER_FAILED = "member-failed", "a member is down or unhealthy; its cause says why", 2
    ALARM_NOSPACE = "alarm-nospace", "the NOSPACE alarm is raised, so etcd rejects writes", 1
    ALARM_CORRUPT = "alarm-corrupt", "the CORRUPT alarm is raised", 1
    WRITES_STALLED = "writes-stalled", "members serve reads, but no write is committed", 1
    REVISIONS_DIFFER = "revisions-differ", "members that applied the same entries differ in revision", 2
    PEER_PORT_CLOSED = "peer-port-closed", "other hosts cannot connect to a member's peer port", 2
    API_OTHER_CLUSTER = "api-other-cluster", "the API is of another cluster", 0, StepOrder.ACCESS
    API_STALE = "api-stale", "an API server's cache does not match etcd's data", 2
    MEMBER_ERROR = "member-error", "a member reports an error in its status", 3
    LEARNER = "learner", "a member is a learner, and does not vote yet", 3
    VERSIONS_DIFFER = "versions-differ", "members run different versions of etcd", 4
    ETCD_DEFECT = "etcd-defect", "this version of etcd has a known defect", 6
    CLUSTER_IDS_DIFFER = "cluster-ids-differ", "the hosts run several clusters", 1, StepOrder.SECOND_CLUSTER
    OLD_CLUSTER_RUNS = (
        "old-cluster-runs",
        "a cluster that a restore replaced runs",
        0,
        StepOrder.SECOND_CLUSTER,
    )
    OLD_DATA_OFF = "old-data-off", "hosts that are off may have the data from before a restore", 1
    LEADERS_DIFFER = "leaders-differ", "members report different leaders", 3
    MEMBER_SLOW = "member-slow", "a member delays its clients", 3
    QUORUM_SLOW = "quorum-slow", "reads that need a quorum are slow", 4
    DISK_LATENCY = "disk-latency", "a disk's latency is above etcd's recommendation", 5
    DISK_SLOW = "disk-slow", "a slow disk delays clients", 3
    NETWORK_SLOW = "network-slow", "the network between members is slow", 3
    LEADER_CHANGES = "leader-changes", "the leader has changed repeatedly", 3
    CLIENT_LOAD = "client-load", "a client's large reads or many writes slow etcd down", 3
    REQUESTS_SLOW = "requests-slow", "clients' requests take too long", 3
    REQUESTS_FAIL = "requests-fail", "a share of the clients' requests fails", 3
    PROPOSALS_FAIL = "proposals-fail", "writes that a member proposed have failed", 3
    MEMBER_LAGS = "member-lags", "a member is many raft entries behind the leader", 3
    QUOTA_CRITICAL = "quota-critical", "a database has almost reached its quota", 2
    QUOTA_LOW = "quota-low", "a database uses a large share of its quota", 3
    FRAGMENTED = "fragmented", "a defragmentation would free much of a database file", 5
    DATABASE_GROWS = "database-grows", "the database is growing towards its quota", 3
    ALERT_FIRING = "alert-firing", "an etcd alert is firing in Prometheus (dashboard only)", 3
    API_UNAVAILABLE = "api-unavailable", "the Kubernetes API cannot be used", 3
    API_UNAUTHENTICATED = "api-unauthenticated", "the API server's identity is not verified", 3
    OPERATOR_DEGRADED = "operator-degraded", "a cluster operator is degraded or not available", 4
    OPERATOR_ENDPOINTS = "operator-endpoints", "the etcd operator uses addresses that no voter has", 2
    UPDATE_BACKUP_FAILED = "update-backup-failed", "the etcd operator's backup before an update has failed", 4
    OPERATOR_PROGRESSING = "operator-progressing", "an operator is rolling out a change", 5
    ROLLOUT_DUE = "rollout-due", "an etcd rollout is pending", 5
    ROLLOUT_STUCK = "rollout-stuck", "an etcd rollout is making no progress", 3
    QUORUM_GUARD_OFF = "quorum-guard-off", "the quorum guard is turned off", 4, StepOrder.QUORUM_GUARD
    UPDATE_NEEDS_VOTE = (
        "update-needs-vote",
        "an update will reboot a voter that quorum needs",
        1,
        StepOrder.QUORUM,
    )
    POOL_PAUSED = "pool-paused", "an update of the nodes was left paused", 4, StepOrder.PAUSED_UPDATE
    API_INCOMPLETE = "api-incomplete", "the API answers, but some of its parts were not read", 6
    NOT_READ = "not-read", "a source was not read, so a fault there would be missed", 6
    LOGGED_HARM = "logged-harm", "saved logs show that clients were delayed or failed earlier", 5
    QUOTED_MESSAGE = "quoted-message", "pasted text has a known message, which may be old", 3
    PASTED_OUTPUT = "pasted-output", "what pasted output shows, and what it cannot", 0
    OPERATOR_DISAGREES = "operator-disagrees", "the operator and etcd disagree on member health", 4
    NODES_DIFFER = "nodes-differ", "the member list does not match the control plane nodes", 4
    NODE_NOT_READY = "node-not-ready", "a control plane Node is not Ready", 3
    NODE_DISK_PRESSURE = "node-disk-pressure", "a node's kubelet evicts pods for lack of disk space", 3
    NODE_LEAVING = "node-leaving", "a node is about to restart or leave", 5, StepOrder.WORK_IN_PROGRESS
    MACHINE_SET_STUCK = "machine-set-stuck", "the machine set is not creating a missing Machine", 2
    MACHINE_FAILED = "machine-failed", "a control plane Machine has failed", 4
    MACHINE_UNLINKED = "machine-unlinked", "a Machine is not linked to its Node", 4
    HOST_SHARED = "host-shared", "several Machines refer to the same server", 4
    POD_MISSING = "pod-missing", "a control plane pod is missing on a node", 3
    POD_WAITING = "pod-waiting", "a container of an etcd pod is waiting to start", 3
    CSRS_PENDING = "csrs-pending", "nodes' CSRs await approval", 2, StepOrder.CERTIFICATE_REQUESTS
    HOST_UNREADABLE = "host-unreadable", "a host answers, but its files and disks cannot be read", 4
    HOST_LACKS_TOOLS = "host-lacks-tools", "a host lacks what is needed to query etcd from it", 5
    LOGIN_PENDING = "login-pending", "the SSH login to a host has not finished", 5
    EXEC_FORBIDDEN = "exec-forbidden", "the login may not run commands in etcd's pods", 3, StepOrder.ACCESS
    NO_HOST_REACHABLE = "no-host-reachable", "no host is reachable over SSH", 0, StepOrder.ACCESS
    HOST_NOT_IN_CLUSTER = "host-not-in-cluster", "a known host is not part of the cluster", 5
    HOST_UNREACHABLE = "host-unreachable", "a host cannot be reached", 3
    DISK_FULL = "disk-full", "etcd's disk on a host is full", 2
    DISK_LOW = "disk-low", "etcd's disk, or the disk for backups, has little free space", 3
    DISK_FILLS = "disk-fills", "a disk will soon be full at its present rate", 3
    LOCAL_CLOCK_OFF = "local-clock-off", "this machine's clock differs from those of the hosts", 4
    CLOCK_OFF = "clock-off", "a host's clock is wrong", 4
    NO_TIME_SERVER = "no-time-server", "a host's clock follows no time server", 4
    CERTIFICATE_EXPIRED = "certificate-expired", "one of etcd's certificates has expired", 2
    CERTIFICATE_EXPIRES = "certificate-expires", "one of etcd's certificates expires soon", 4
    SIGNER_EXPIRES = "signer-expires", "a certificate authority of etcd expires soon, or has expired", 4
    LOCK_UNCONFIRMED = "lock-unconfirmed", "a host had a lock when it was last reached", 5
    LOCK_LEFT = "lock-left", "an interrupted run still has the lock", 3, StepOrder.INTERRUPTED_PROCEDURE
    LOCK_HELD = "lock-held", "an active run has the lock", 5, StepOrder.RUNNING_PROCEDURE
    LEFTOVER_DATA = "leftover-data", "old data in etcd's directory would break a restore", 5
    BACKUP_INCOMPLETE = "backup-incomplete", "a backup on a host is incomplete", 5
    BACKUP_MISSING = "backup-missing", "no usable backup was found", 4, StepOrder.BACKUP
    BACKUP_AGE_UNKNOWN = "backup-age-unknown", "the last backup is dated in the future", 4
    BACKUPS_TOO_MANY = "backups-too-many", "a host has more backups than can be listed", 8
    BACKUP_GOOD = "backup-good", "a recent, verified backup exists off the cluster", 8
    BACKUP_OLD = (
        "backup-old",
        "the last backup is too old, or from before a restore or an update",
        4,
        StepOrder.BACKUP,
    )
    BACKUP_NOT_OFF_CLUSTER = "backup-not-off-cluster", "no recent backup has a copy off the cluster", 4
    BACKUP_UNVERIFIED = "backup-unverified", "no usable backup has been verified", 4
    BACKUP_ON_CLUSTER = "backup-on-cluster", "a backup exists only on the hosts", 8
    LOCATION_UNLISTED = "location-unlisted", "the backups in a location cannot be listed", 4
    UPLOAD_MISSING = "upload-missing", "a store lacks a backup that it should have", 5
    MANIFEST_MISMATCH = "manifest-mismatch", "a backup's files do not match its manifest", 4
    BACKUP_DIRTY = "backup-dirty", "a backup was taken by force, and may be inconsistent", 6
    INTERNAL_ERROR = "internal-error", "one of etcdtui's rules has failed, which is a bug", 9
