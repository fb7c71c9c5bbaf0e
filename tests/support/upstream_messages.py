"""Messages as etcd and OpenShift print them. They are taken from upstream's source, never from our patterns.

Source: etcd 3.4 to 3.6, and cluster-etcd-operator 4.5 to 4.22. Each maps to words of its right explanation.
"""

_INVALID_REQUESTS = """
    key is not provided; value is provided; lease is provided; too many operations in txn request
    duplicate key given in txn request; invalid client api version; invalid sort option; lease already exists
    too large lease TTL; unknown method
"""
_ERRORS_OF_ROLES = """
    root user does not exist; root user does not have root role; user name already exists; user name is empty
    user name not found; role name already exists; role name not found; role name is empty; permission denied
    authentication failed, invalid user ID or password; permission not given; role is not granted to the user
    permission is not granted to the role; authentication is not enabled; invalid auth token
    invalid auth management; revision of auth store is old
"""
_ERRORS_OF_DOWNGRADES = """
    wrong downgrade target version format; invalid downgrade target version; no inflight downgrade job
    cluster version not found during downgrade; cluster has a downgrade job in progress
"""


def _split(texts: str) -> list[str]:
    return [text.strip() for line in texts.strip().splitlines() for text in line.split(";")]


_SERVER_ERRORS = {
    **dict.fromkeys(_split(_INVALID_REQUESTS), "in this form"),
    **dict.fromkeys(_split(_ERRORS_OF_ROLES), "users and roles"),
    **dict.fromkeys(_split(_ERRORS_OF_DOWNGRADES), "downgrade"),
    "key not found": "does not exist",
    "mvcc: required revision has been compacted": "older than the history",
    "mvcc: required revision is a future revision": "is newer",
    "mvcc: database space exceeded": "quota|NOSPACE",
    "no space": "quota",
    "requested lease not found": "lease has expired",
    "watch canceled": "cancelled",
    "request canceled": "cancelled",
    "request cancelled": "cancelled",
    "member ID already exist": "ID is already listed",
    "Peer URLs already exists": "same address",
    "re-configuration failed due to not enough started members": "too few members have started",
    "given member URLs are invalid": "URL is not valid",
    "member not found": "no member has that ID",
    "can only promote a learner member": "is not a learner",
    "can only promote a learner member which is in sync with leader": "not caught up",
    "too many learner members in cluster": "as many learners",
    "cluster ID mismatch": "another cluster",
    "request is too large": "larger than",
    "too many requests": "backlog",
    "no leader": "has no leader",
    "not leader": "is not the leader",
    "leader changed": "new leader",
    "not capable": "not ready",
    "server stopped": "shutting down",
    "request timed out": "did not confirm",
    "context deadline exceeded": "did not confirm",
    "request timed out, possibly due to previous leader failure": "during an election",
    "request timed out, possibly due to connection lost": "lost its connection",
    "request timed out, waiting for the applied index took too long": "too far behind",
    "request timed out, leader transfer took too long": "did not become the leader",
    "unhealthy cluster": "too few members are connected",
    "rpc not supported for learner": "is a learner",
    "corrupt cluster": "CORRUPT",
    "bad leader transferee": "was to become the leader",
}
SERVER_ERRORS = {f"etcdserver: {text}": words for text, words in _SERVER_ERRORS.items()} | {
    "raft proposal dropped": "pass a write on",
    "membership: ID removed": "no member has that ID",
}

_PART = "/home/core/backup/snapshot.db.part"
SNAPSHOT_ERRORS = {
    "snapshot must be requested to one selected node, not multiple [https://192.0.2.11:2379 "
    "https://192.0.2.12:2379]": "several endpoints",
    f"could not open {_PART} (open {_PART}: permission denied)": "could not be created",
    f"could not rename {_PART} to /home/core/backup/snapshot.db (file exists)": "could not be created",
    "could not write snapshot: unexpected EOF": "to its end",
    f"could not fsync snapshot: sync {_PART}: input/output error": "to its end",
    f"could not close file descriptor: close {_PART}: input/output error": "to its end",
    "sha256 checksum not found [bytes: 1048576]": "without its checksum",
    "snapshot missing hash but --skip-hash-check=false": "no checksum",
    "expected sha256 [12 200 7], got [99 1 43]": "does not match its checksum",
    "snapshot file integrity check failed. 2 errors found.": "file is damaged",
    "cannot get hash of bucket key": "file is damaged",
    'nil bucket: "key"': "file is damaged",
    'cannot hash bucket name: "key" err: short write': "file is damaged",
    'cannot hash bucket key: "a" err: short write': "file is damaged",
    'cannot parse revision key: "a" err: index out of range': "file is damaged",
    'cannot unmarshal value, key: "a" value: "b" err: unexpected EOF': "file is damaged",
    'error during bucket key iteration, name: "key" err: unexpected EOF': "file is damaged",
    "cannot write bucket key : short write": "file is damaged",
    "cannot write to bucket short write": "file is damaged",
    "invalid database": "not a whole etcd database",
    'data-dir "/var/lib/etcd" exists': "already in use",
    'data-dir "/var/lib/etcd" not empty or could not be read': "already in use",
    'wal-dir "/var/lib/etcd/member/wal" exists': "already in use",
    "--mark-compacted required if --revision-bump > 0": "only together",
    "snapshot save expects one argument <filename>": "exactly one file",
    "snapshot restore requires exactly one argument": "exactly one file",
    "snapshot status requires exactly one argument": "exactly one file",
    'couldn\'t find local name "cp-a" in the initial cluster configuration': "does not agree",
    "--initial-cluster has cp-a=https://192.0.2.11:2380 but missing from "
    "--initial-advertise-peer-urls=http://localhost:2380": "does not agree",
    "Deprecated: Use `etcdutl snapshot status` instead.": "only a notice",
}

_JOB = 'etcd cluster "etcd":'
_ON = "on etcd instance 192.0.2.12:9979"
ALERT_DESCRIPTIONS = {
    f"{_JOB} members are down (1).": "etcdMembersDown",
    f"{_JOB} insufficient members (1).": "etcdInsufficientMembers",
    "etcd is reporting fewer instances are available than are needed (1).": "etcdInsufficientMembers",
    f"{_JOB} member 192.0.2.12:9979 has no leader.": "etcdNoLeader",
    f"{_JOB} 99th percentile fsync durations are 0.74s {_ON}.": "etcdHighFsyncDurations",
    f"{_JOB} 99th percentile fync durations are 0.74s {_ON}.": "etcdHighFsyncDurations",
    f"{_JOB} 99th percentile commit durations 0.6s {_ON}.": "etcdHighCommitDurations",
    f"{_JOB} member communication with 2222bbbb2222bbbb is taking 0.2s {_ON}.": "etcdMemberCommunicationSlow",
    f"{_JOB} 99th percentile of gRPC requests is 1.5s {_ON} for Txn method.": "etcdGRPCRequestsSlow",
    f"{_JOB} gRPC requests to Txn are taking 0.4s {_ON}.": "etcdGRPCRequestsSlow",
    f"{_JOB} 99th percentile of gRPC read requests is 4s {_ON}.": "etcdGRPCReadRequestsSlow",
    f"{_JOB} 99th percentile of gRPC write requests is 6s {_ON}.": "etcdGRPCWriteRequestsSlow",
    f"{_JOB} 12.5% of requests for Range failed {_ON}.": "etcdHighNumberOfFailedGRPCRequests",
    f"{_JOB} 12.5% of requests for Put failed {_ON}.": "etcdHighNumberOfFailedGRPCRequests",
    f"3.5% of requests for GET failed {_ON}": "etcdHighNumberOfFailedHTTPRequests",
    f"3.5% of requests for PUT failed {_ON}": "etcdHighNumberOfFailedHTTPRequests",
    "etcd instance 192.0.2.12:9979 HTTP requests to GET are slow.": "etcdHTTPRequestsSlow",
    f"{_JOB} 7 proposal failures within the last 30 minutes {_ON}.": "etcdHighNumberOfFailedProposals",
    f"{_JOB} 5.5 average leader changes within the last 10 minutes.": "etcdHighNumberOfLeaderChanges",
    f"{_JOB} 4 leader changes within the last 15 minutes.": "etcdHighNumberOfLeaderChanges",
    f"{_JOB} database size exceeds the defined quota {_ON}, please defrag": "etcdDatabaseQuotaLowSpace",
    f"{_JOB} database size is 65% of the defined quota {_ON}, please defrag": "etcdDatabaseQuotaLowSpace",
    f"{_JOB} Observed surge in etcd writes leading to 50% increase": "etcdExcessiveDatabaseGrowth",
    f"{_JOB} Predicting running out of disk space in the next four hours, based on write observations within "
    f"the past four hours {_ON}": "etcdExcessiveDatabaseGrowth",
    f"{_JOB} database size in use on instance 192.0.2.12:9979 is 41% of the actual allocated disk space": (
        "etcdDatabaseHighFragmentationRatio"
    ),
    'etcd is reporting the signer ca "etcd-signer" to have less than two years ((700 days) of validity': (
        "etcdSignerCAExpirationWarning"
    ),
    'etcd is reporting the signer ca "etcd-signer" to have less than year ((300 days) of validity left.': (
        "etcdSignerCAExpirationCritical"
    ),
}

_EVICTION = "(will retry after 5s): Cannot evict pod as it would violate the pod's disruption budget."
PLATFORM_MESSAGES = {
    "Unable to apply 4.16.12: the cluster operator etcd is degraded": "holds up an update",
    "Cluster operators authentication, etcd, kube-apiserver are degraded": "holds up an update",
    "Unable to apply 4.12.9: wait has exceeded 40 minutes for these operators: etcd": "is waiting for",
    "Working towards 4.14.1: 106 of 859 done (12% complete), waiting on etcd, kube-apiserver": "waiting",
    'Precondition "EtcdRecentBackup" failed because of "ControllerStarted"': "operator's backup",
    "[-]etcd failed: reason withheld": "API server's check",
    "[-]etcd-readiness failed: reason withheld": "API server's check",
    f'error when evicting pods/"etcd-guard-cp-a" -n "openshift-etcd" {_EVICTION}': "Do not force the drain",
    f'error when evicting pod "etcd-quorum-guard-5c8d7f-x2v9q" {_EVICTION}': "Do not force the drain",
    "Drain operation currently blocked by: [{Name:EtcdQuorumOperator Owner:clusteroperator/etcd}]": "member",
    'Detected leader change increase of 2.2 over 5 minutes on "AWS"; disk metrics are: a=0.02': "elections",
    "EtcdMembersProgressing: 2 of 3 members are available, NAME-PENDING-192.0.2.13 has not started": "added",
    "NodeInstallerProgressing: 1 node is at revision 7; 2 nodes are at revision 8": "rolling out",
    "StaticPodsAvailable: 0 nodes are active; 3 nodes are at revision 0": "not yet installed",
    "still waiting for three healthy etcd members": "bootstrap member",
    "UnsupportedConfigOverridesUpgradeable: setting: [useUnsupportedUnsafeNonHANonProductionUnstableEtcd]": (
        "block an update"
    ),
}

# The names of the conditions, without "Degraded". The second group quotes the errors of other programs.
CONTROLLER_CONDITIONS = """
    BackingResourceController BootstrapTeardown ClusterMemberController ClusterMemberRemovalController
    ConfigObservation DefragController EnvVarController EtcdCertSignerController EtcdEndpoints
    EtcdMemberIPMigrator EtcdMembersController EtcdMembers EtcdStaticResources FSyncController GuardController
    HostEndpoints2 InstallerController MachineDeletionHooksController ManagementState
    MissingStaticPodController MonitoringResourceController PacemakerHealthCheck PeriodicBackupController
    QuorumGuardController ResourceSyncController RevisionController ScriptController TNFJobControllers
    TargetConfigController UpgradeBackupController
""".split()  # noqa: SIM905
QUOTING_CONDITIONS = """
    InstallerPodContainerWaiting InstallerPodNetworking InstallerPodPending NodeController NodeInstaller
    StartupMonitorPod StartupMonitorPodContainerExcessiveRestarts StaticPodFallbackRevision StaticPods
""".split()  # noqa: SIM905
# What a controller can report under its own name, whatever its job is
SHARED_CONDITION_MESSAGES = {
    "cluster is unhealthy: 2 of 3 members are available, cp-b is unhealthy": "cp-b",
    "2 of 3 members are available, NAME-PENDING-192.0.2.13 has not started": "has not started",
    "unhealthy members found during reconciling members": "health check",
    "etcd cluster has quorum of 2 which is not fault tolerant: [{Member:ID:1}]": "quorum guard",
    "CheckSafeToScaleCluster found 2 healthy member(s) out of the 3 required by the HAScalingStrategy": (
        "quorum guard"
    ),
    "CheckSafeToScaleCluster 3 nodes are required, but only 2 are available": "quorum guard",
    "could not get etcd member list: etcdserver: leader changed": "new leader",
    "giving up getting a cached client after 3 tries": "no answer|cannot list|health check",
    "node lister not synced": "",
}
CONDITION_MESSAGES = {
    "DefragController reconciliation failed: cluster is unhealthy: 2 of 3 members are available, cp-b is "
    "unhealthy": "fails its health check",
    "message: degraded after 3 attempts at defragmenting all etcd members": "keeps failing",
    "DefragControllerDegraded: degraded after 3 attempts at defragmenting all etcd members": "keeps failing",
    "FSyncControllerDegraded: etcd disk metrics exceeded known thresholds:  fsync duration value: 4.1, ": (
        "faster disks"
    ),
    'NodeControllerDegraded: The master nodes not ready: node "cp-b" not ready since 2025-05-06 09:00:00 '
    "+0000 UTC because NodeStatusUnknown (Kubelet stopped posting node status.)": "Bring back the node",
    'InstallerPodNetworkingDegraded: Pod "installer-8-cp-b" on node "cp-b" observed degraded networking: '
    "failed to create pod network sandbox": "Repair the network",
    "ManagementStateDegraded: Unmanaged is not supported for etcd operator": "back to Managed",
    'StaticPodsDegraded: pod/etcd-cp-b container "etcd" is terminated: Error: etcdserver: no leader': (
        "failing container"
    ),
}
