"""OpenShift's etcd alerts, and what they mean. Their names appear in JSON output."""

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
ALERTS_BY_NAME["etcdHighNumberOfFailedHTTPRequests"] = (Alert.REQUESTS_FAIL,)  # these two up to OpenShift 4.8
ALERTS_BY_NAME["etcdHTTPRequestsSlow"] = (Alert.READS_SLOW, Alert.WRITES_SLOW)

# For ``search_loosely``: the description and the summary of each alert, which people quote without its name.
# Source: cluster-etcd-operator's rules in 4.9 to 4.22, and etcd's mixin before that.
_CLUSTER = "etcd cluster(?: [a-z-]{1,30}:)?"
_HTTP_FAILURE = "(?:q?get|put|post|delete|head) failed"
DESCRIPTION_BY_NAME = {
    "etcdMembersDown": f"{_CLUSTER} members are down",
    "etcdInsufficientMembers": f"{_CLUSTER} insufficient members"
    "|etcd is reporting (?:fewer instances are available|that a majority of instances)",
    "etcdNoLeader": "etcd cluster [a-z-]{1,30}: member .{1,100}? has no leader|etcd cluster has no leader",
    "etcdHighFsyncDurations": "99th percentile fs?ync durations",
    "etcdHighCommitDurations": "99th percentile commit durations",
    "etcdMemberCommunicationSlow": "member communication with .{1,60}? is taking"
    f"|{_CLUSTER} member communication is slow",
    "etcdGRPCReadRequestsSlow": "99th percentile of gRPC read requests|etcd grpc read requests are slow",
    "etcdGRPCWriteRequestsSlow": "99th percentile of gRPC write requests|etcd grpc write requests are slow",
    "etcdGRPCRequestsSlow": "99th percentile of gRPC requests is|etcd grpc requests are slow"
    "|gRPC requests to [a-z]{1,30} are taking",
    # Both protocols have a method "put", but only the alert for gRPC starts with the cluster.
    "etcdHighNumberOfFailedGRPCRequests": "high number of failed grpc requests"
    f"|% of requests for (?!{_HTTP_FAILURE})[a-z]{{1,30}} failed on etcd instance"
    f"|{_CLUSTER} [0-9.]{{1,20}}% of requests for put failed",
    "etcdHighNumberOfFailedHTTPRequests": f"% of requests for {_HTTP_FAILURE} on etcd instance"
    "|etcd has high number of failed HTTP requests",
    "etcdHTTPRequestsSlow": "etcd instance .{0,100}?HTTP requests (?:to [a-z]{1,10} )?are slow",
    "etcdHighNumberOfFailedProposals": "proposal failures within the last|high number of proposal failures",
    "etcdHighNumberOfLeaderChanges": r"\d (?:average )?leader changes within the last"
    "|has high number of leader changes",
    "etcdDatabaseQuotaLowSpace": r"database size (?:exceeds|is \d+% of) the defined quota"
    f"|{_CLUSTER} database is (?:running full|using >=)",
    "etcdExcessiveDatabaseGrowth": "Observed surge in etcd writes|based on write observations within"
    f"|{_CLUSTER} database (?:growing very fast|size increased by 50)",
    "etcdDatabaseHighFragmentationRatio": "database size in use (?:on instance|is less than 50%)",
    "etcdSignerCAExpirationWarning": "signer ca .{1,60}? to have less than two years"
    "|etcd signer ca is about to expire",
    "etcdSignerCAExpirationCritical": "signer ca .{1,60}? to have less than (?:a |one )?year"
    "|etcd has critical signer ca expiration",
}

_START_MEMBERS = "Find out why each failed member is down, and reboot no other control plane node."
_CHECK_DISK = "Check the member's storage, and what else uses it. Never remove a member because it is slow."
_CHECK_LOAD = "Check the members' disks, CPUs and network, and the clients with the most requests."
_CHECK_SPACE = (
    "See what fills the database, and delete what is not needed. If all members are healthy, then "
    "defragment them one at a time."
)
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
    Alert.GROWTH: (
        "the database is growing so fast that it may reach its quota",
        "See which objects fill the database, and which client writes them.",
    ),
    Alert.FRAGMENTATION: (
        "much of the database file is unused",
        "If all members are healthy, defragment one at a time, and the leader last.",
    ),
    Alert.SIGNER_WARNING: ("a signer of etcd's certificates expires within two years", _ROTATE_SIGNER),
    Alert.SIGNER_CRITICAL: ("a signer of etcd's certificates expires within a year", _ROTATE_SIGNER),
}
