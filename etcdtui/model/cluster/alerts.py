"""OpenShift's etcd alerts, and what they mean. Their names appear in JSON output."""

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


# Keyed by Prometheus's alert name. Up to OpenShift 4.21, one alert covers both reads and writes.
ALERTS_BY_NAME: dict[str, tuple[Alert, ...]] = {alert.value: (alert,) for alert in Alert}
ALERTS_BY_NAME["etcdGRPCRequestsSlow"] = (Alert.READS_SLOW, Alert.WRITES_SLOW)
ALERTS_BY_NAME["etcdBackendQuotaLowSpace"] = (Alert.QUOTA,)  # up to OpenShift 4.9

_START_MEMBERS = "Find out why each failed member is down, and reboot no other control plane node."
_CHECK_DISK = "Check the member's storage, and what else uses it. Never remove a member because it is slow."
_CHECK_LOAD = "Check the members' disks, CPUs and network, and the clients with the most requests."
_CHECK_SPACE = "See what fills the database, delete what is not needed, and then defragment it."
_ROTATE_SIGNER = "From OpenShift 4.17, the operator rotates it. In 4.16, rotate it by hand."
_SLOW_REQUESTS = ("etcd answers requests slowly", _CHECK_LOAD)
# A clause on what each alert means, and what to do about it
EXPLANATION_BY_ALERT = {
    Alert.MEMBERS_DOWN: ("a member is down, or its peers cannot reach it", _START_MEMBERS),
    Alert.INSUFFICIENT_MEMBERS: ("Prometheus reaches too few members for a quorum", _START_MEMBERS),
    Alert.NO_LEADER: ("a member has no leader, so it serves no writes", _START_MEMBERS),
    Alert.FSYNC: ("a member's disk is slow to flush its write-ahead log", _CHECK_DISK),
    Alert.COMMIT: ("a member's disk is slow to commit its database", _CHECK_DISK),
    Alert.PEERS_SLOW: (
        "messages between the members are slow",
        "Check the network between the control plane nodes, and their CPU load.",
    ),
    Alert.READS_SLOW: _SLOW_REQUESTS,
    Alert.WRITES_SLOW: _SLOW_REQUESTS,
    Alert.REQUESTS_FAIL: ("many calls of one method fail", "Read the errors in that member's log."),
    Alert.PROPOSALS_FAIL: ("writes fail, as during elections or without quorum", _CHECK_LOAD),
    Alert.LEADER_CHANGES: (
        "the leader keeps changing, usually because of a slow disk, CPU or network",
        _CHECK_LOAD,
    ),
    Alert.QUOTA: ("the database is near its quota, at which etcd rejects writes", _CHECK_SPACE),
    Alert.GROWTH: ("the database is growing so fast that it may reach its quota", _CHECK_SPACE),
    Alert.FRAGMENTATION: (
        "much of the database file is unused",
        "Defragment one member at a time, and the leader last.",
    ),
    Alert.SIGNER_WARNING: ("a signer of etcd's certificates expires within two years", _ROTATE_SIGNER),
    Alert.SIGNER_CRITICAL: ("a signer of etcd's certificates expires within a year", _ROTATE_SIGNER),
}
