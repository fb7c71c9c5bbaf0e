"""OpenShift's alerts about etcd. The names are public: they stand in JSON."""

from __future__ import annotations

from enum import StrEnum


class Alert(StrEnum):
    """The alert that is about the same as a finding. It may fire later, or at a higher limit."""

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
