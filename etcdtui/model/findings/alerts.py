"""The names of OpenShift's etcd alerts. They appear in JSON output."""

from __future__ import annotations

from enum import StrEnum


class Alert(StrEnum):
    """An alert that corresponds to a finding. The alert may fire later, or at a higher threshold."""

    MEMBERS_DOWN = "etcdMembersDown"
    INSUFFICIENT_MEMBERS = "etcdInsufficientMembers"
    NO_LEADER = "etcdNoLeader"
    FSYNC = "etcdHighFsyncDurations"
    COMMIT = "etcdHighCommitDurations"
    PEERS_SLOW = "etcdMemberCommunicationSlow"
    READS_SLOW = "etcdGRPCReadRequestsSlow"
    WRITES_SLOW = "etcdGRPCWriteRequestsSlow"
    REQUESTS_FAIL = "etcdHighNumberOfFailedGRPCRequests"
    PROPOSALS_FAIL = "etcdHighNumberOfFailedProposals"
    LEADER_CHANGES = "etcdHighNumberOfLeaderChanges"
    QUOTA = "etcdDatabaseQuotaLowSpace"
    GROWTH = "etcdExcessiveDatabaseGrowth"
    FRAGMENTATION = "etcdDatabaseHighFragmentationRatio"
    SIGNER_WARNING = "etcdSignerCAExpirationWarning"
    SIGNER_CRITICAL = "etcdSignerCAExpirationCritical"
