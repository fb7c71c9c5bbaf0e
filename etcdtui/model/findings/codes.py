"""The codes of findings. The values appear in JSON output and must never change."""

from __future__ import annotations

from enum import IntEnum, StrEnum, auto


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


class FindingCode(StrEnum):
    """The kind of a finding. Findings of equal severity are sorted by ``rank``, lowest first."""

    rank: int
    step_order: StepOrder

    def __new__(cls, value: str, rank: int = 0, step_order: StepOrder = StepOrder.OTHER) -> FindingCode:
        code = str.__new__(cls, value)
        code._value_, code.rank, code.step_order = value, rank, step_order
        return code

    QUORUM_LOST = "quorum-lost", 0, StepOrder.QUORUM
    HOSTED = "hosted", 0, StepOrder.ACCESS
    STATE_UNKNOWN = "state-unknown", 0
    ELECTION = "election", 0
    NO_TOLERANCE = "no-tolerance", 1
    MEMBERS_MISSING = "members-missing", 1
    RESTORE_POD = "restore-pod", 1
    HEALTHY = "healthy", 9
    WORK_IN_PROGRESS = "work-in-progress", 1
    MEMBER_AT_RISK = "member-at-risk", 2
    MEMBER_FAILED = "member-failed", 2
    ALARM_NOSPACE = "alarm-nospace", 1
    ALARM_CORRUPT = "alarm-corrupt", 1
    WRITES_STALLED = "writes-stalled", 1
    REVISIONS_DIFFER = "revisions-differ", 2
    PEER_PORT_CLOSED = "peer-port-closed", 2
    API_OTHER_CLUSTER = "api-other-cluster", 0, StepOrder.ACCESS
    API_STALE = "api-stale", 2
    MEMBER_ERROR = "member-error", 3
    LEARNER = "learner", 3
    VERSIONS_DIFFER = "versions-differ", 4
    ETCD_DEFECT = "etcd-defect", 6
    CLUSTER_IDS_DIFFER = "cluster-ids-differ", 1, StepOrder.SECOND_CLUSTER
    LEADERS_DIFFER = "leaders-differ", 3
    MEMBER_SLOW = "member-slow", 3
    QUORUM_SLOW = "quorum-slow", 4
    DISK_LATENCY = "disk-latency", 5
    DISK_SLOW = "disk-slow", 3
    NETWORK_SLOW = "network-slow", 3
    LEADER_CHANGES = "leader-changes", 3
    CLIENT_LOAD = "client-load", 3
    REQUESTS_SLOW = "requests-slow", 3
    REQUESTS_FAIL = "requests-fail", 3
    PROPOSALS_FAIL = "proposals-fail", 3
    MEMBER_LAGS = "member-lags", 3
    QUOTA_CRITICAL = "quota-critical", 2
    QUOTA_LOW = "quota-low", 3
    FRAGMENTED = "fragmented", 5
    DATABASE_GROWS = "database-grows", 3
    ALERT_FIRING = "alert-firing", 3
    API_UNAVAILABLE = "api-unavailable", 3
    API_UNAUTHENTICATED = "api-unauthenticated", 3
    OPERATOR_DEGRADED = "operator-degraded", 4
    OPERATOR_ENDPOINTS = "operator-endpoints", 2
    UPDATE_BACKUP_FAILED = "update-backup-failed", 4
    OPERATOR_PROGRESSING = "operator-progressing", 5
    ROLLOUT_DUE = "rollout-due", 5
    ROLLOUT_STUCK = "rollout-stuck", 3
    QUORUM_GUARD_OFF = "quorum-guard-off", 4, StepOrder.QUORUM_GUARD
    API_INCOMPLETE = "api-incomplete", 6
    NOT_READ = "not-read", 6
    LOGGED_HARM = "logged-harm", 5
    OPERATOR_DISAGREES = "operator-disagrees", 4
    NODES_DIFFER = "nodes-differ", 4
    NODE_NOT_READY = "node-not-ready", 3
    NODE_DISK_PRESSURE = "node-disk-pressure", 3
    NODE_LEAVING = "node-leaving", 5, StepOrder.WORK_IN_PROGRESS
    MACHINE_SET_STUCK = "machine-set-stuck", 2
    MACHINE_FAILED = "machine-failed", 4
    MACHINE_UNLINKED = "machine-unlinked", 4
    HOST_SHARED = "host-shared", 4
    POD_MISSING = "pod-missing", 3
    POD_WAITING = "pod-waiting", 3
    CSRS_PENDING = "csrs-pending", 2, StepOrder.CERTIFICATE_REQUESTS
    HOST_UNREADABLE = "host-unreadable", 4
    HOST_LACKS_TOOLS = "host-lacks-tools", 5
    LOGIN_PENDING = "login-pending", 5
    EXEC_FORBIDDEN = "exec-forbidden", 3, StepOrder.ACCESS
    NO_HOST_REACHABLE = "no-host-reachable", 0, StepOrder.ACCESS
    HOST_NOT_IN_CLUSTER = "host-not-in-cluster", 5
    HOST_UNREACHABLE = "host-unreachable", 3
    DISK_FULL = "disk-full", 2
    DISK_LOW = "disk-low", 3
    DISK_FILLS = "disk-fills", 3
    LOCAL_CLOCK_OFF = "local-clock-off", 4
    CLOCK_OFF = "clock-off", 4
    NO_TIME_SERVER = "no-time-server", 4
    CERTIFICATE_EXPIRED = "certificate-expired", 2
    CERTIFICATE_EXPIRES = "certificate-expires", 4
    SIGNER_EXPIRES = "signer-expires", 4
    LOCK_UNCONFIRMED = "lock-unconfirmed", 5
    LOCK_LEFT = "lock-left", 3, StepOrder.INTERRUPTED_PROCEDURE
    LOCK_HELD = "lock-held", 5, StepOrder.RUNNING_PROCEDURE
    LEFTOVER_DATA = "leftover-data", 5
    BACKUP_INCOMPLETE = "backup-incomplete", 5
    BACKUP_MISSING = "backup-missing", 4, StepOrder.BACKUP
    BACKUP_AGE_UNKNOWN = "backup-age-unknown", 4
    BACKUPS_TOO_MANY = "backups-too-many", 8
    BACKUP_GOOD = "backup-good", 8
    BACKUP_OLD = "backup-old", 4, StepOrder.BACKUP
    BACKUP_NOT_OFF_CLUSTER = "backup-not-off-cluster", 4
    BACKUP_UNVERIFIED = "backup-unverified", 4
    BACKUP_ON_CLUSTER = "backup-on-cluster", 8
    LOCATION_UNLISTED = "location-unlisted", 4
    UPLOAD_MISSING = "upload-missing", 5
    MANIFEST_MISMATCH = "manifest-mismatch", 4
    BACKUP_DIRTY = "backup-dirty", 6
    INTERNAL_ERROR = "internal-error", 9
