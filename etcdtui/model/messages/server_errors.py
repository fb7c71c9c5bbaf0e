"""The errors that etcd returns to a client.

Source: etcd 3.4 to 3.6, ``v3rpc/rpctypes/error.go`` and the errors of ``etcdserver`` and ``membership``.
"""

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.model.messages.known_error import KnownError
from etcdtui.model.sources.failures import Fault

_HEALTH_COMMAND = ShellCommand("etcdctl endpoint health --cluster -w table")
_CHECK_HEALTH = Advice(
    "Do not reboot a node. See which member is unhealthy, in an etcd pod:", _HEALTH_COMMAND
)
_CHECK_BEFORE_CHANGE = Advice(
    "Do not force the change. See which member is unhealthy, in an etcd pod:", _HEALTH_COMMAND
)
_MEMBERS_COMMAND = ShellCommand("etcdctl member list -w table")
_STATUS_COMMAND = ShellCommand("etcdctl endpoint status --cluster -w table")
_CHECK_SLOWNESS = Advice(
    "If it keeps happening, look for slow disks and elections in etcd's logs:",
    ShellCommand("oc logs -n openshift-etcd -l app=etcd -c etcd --prefix --tail=500"),
)
_MAY_BE_APPLIED = "A write that timed out may still have been applied."
_NO_FAULT = "It is no sign of a fault in the cluster."
_FIND_SENDER = "Nothing needs doing in etcd. Find the program that sent the request."

DATABASE_FULL = KnownError(
    "etcdserver: mvcc: database space exceeded|etcdserver: no space", "the database is at its quota"
)
# Where one message begins like another, the longer one comes first.
SERVER_ERRORS = (
    DATABASE_FULL,
    KnownError(
        "etcdserver: no leader",
        "the member has no leader",
        "That is normal for the seconds of an election. If it lasts, the member is cut off from the others, "
        "or the cluster has lost quorum.",
        _CHECK_HEALTH,
        Fault.NO_LEADER,
    ),
    KnownError(
        "etcdserver: leader changed",
        "a new leader was elected during the request",
        "The request can be repeated. One election is normal when a member restarts, as in an update. "
        "Frequent ones usually come from a slow disk, CPU or network.",
        _CHECK_SLOWNESS,
        Fault.NO_LEADER,
    ),
    KnownError(
        "etcdserver: request timed out, possibly due to previous leader failure",
        "the request timed out during an election",
        f"The former leader had stopped, or was too slow, usually because of its disk. {_MAY_BE_APPLIED}",
        _CHECK_SLOWNESS,
        Fault.NO_QUORUM_READ,
    ),
    KnownError(
        "etcdserver: request timed out, possibly due to connection lost",
        "the request timed out while the member had lost its connection to the leader or the majority",
        f"Usually other members were down, or the network between them had failed. {_MAY_BE_APPLIED}",
        _CHECK_HEALTH,
        Fault.NO_QUORUM_READ,
    ),
    KnownError(
        "etcdserver: request timed out, leader transfer took too long",
        "the chosen member did not become the leader in time",
        "Usually it is down, or behind the others.",
        Advice("See which member leads now, in an etcd pod:", _STATUS_COMMAND),
        Fault.NO_QUORUM_READ,
    ),
    KnownError(
        "etcdserver: request timed out, waiting for the applied index took too long",
        "the member was too far behind in applying writes to answer in time",
        "Usually its disk or CPU is too slow for the load, or it is being defragmented.",
        _CHECK_SLOWNESS,
        Fault.NO_QUORUM_READ,
    ),
    KnownError(
        "etcdserver: request timed out|etcdserver: context deadline exceeded",
        "the members did not confirm the request in time",
        "The usual causes are a slow disk and an election. If every request fails, quorum may be lost. "
        + _MAY_BE_APPLIED,
        fault=Fault.NO_QUORUM_READ,
    ),
    KnownError(
        "etcdserver: too many requests",
        "the member is rejecting requests until it has applied its backlog of writes",
        "Usually its disk or CPU is too slow for the load, or something writes far more than usual.",
    ),
    KnownError(
        "raft proposal dropped",
        "the member could not pass a write on to a leader",
        "Usually an election or a transfer of the leadership was under way.",
        _CHECK_SLOWNESS,
    ),
    KnownError(
        "etcdserver: server stopped",
        "the member was shutting down",
        "That is normal while its pod is restarted, as in a rollout, and after it was removed.",
        _CHECK_HEALTH,
    ),
    KnownError(
        "etcdserver: corrupt cluster",
        "the CORRUPT alarm is active, so requests are rejected",
        "etcd has found that the data of one member differs from that of the others.",
        Advice(
            "Do not disarm the alarm. See which member it names, in an etcd pod:",
            ShellCommand("etcdctl alarm list"),
        ),
    ),
    KnownError(
        "etcdserver: cluster ID mismatch",
        "the request was meant for another cluster",
        "Usually only some members were restored, or one was started as a new cluster.",
    ),
    KnownError(
        "etcdserver: not capable",
        "the member is not ready for this kind of request",
        "Usually it has just started, and has not yet learned the cluster's version from a quorum.",
        _CHECK_HEALTH,
    ),
    # Changes of the membership
    KnownError(
        "etcdserver: unhealthy cluster",
        "it refused to change the membership, because too few members are connected",
        "Usually another member is down or has only just started, so the change could cost quorum. Most "
        "versions add no member while a failed one is still listed.",
        _CHECK_BEFORE_CHANGE,
    ),
    KnownError(
        "re-configuration failed due to not enough started members",
        "it refused to change the membership, because too few members have started for a quorum afterwards",
        "Usually a member was added earlier, and has never started.",
        Advice("Do not force the change. Look for an unstarted member, in an etcd pod:", _MEMBERS_COMMAND),
    ),
    KnownError(
        "Peer URLs already exists|membership: peerURL exists",
        "a member with the same address is already listed",
        "Usually the old member of that node is still listed, or the etcd operator or an earlier try has "
        "already added the new one.",
        Advice("See which member has that peer URL, in an etcd pod:", _MEMBERS_COMMAND),
    ),
    KnownError(
        "etcdserver: member ID already exist|membership: ID exists",
        "a member with that ID is already listed",
        "Usually it was added twice.",
        Advice("See the current members, in an etcd pod:", _MEMBERS_COMMAND),
    ),
    KnownError(
        "etcdserver: member not found|membership: ID (?:not found|removed)",
        "no member has that ID",
        "Usually it has already been removed, or the ID is from an older list. etcdctl takes it in "
        "hexadecimal, but prints it in decimal in JSON.",
        Advice("See the current IDs, in an etcd pod:", _MEMBERS_COMMAND),
    ),
    KnownError(
        "etcdserver: given member URLs are invalid",
        "the member's peer URL is not valid",
        "It needs a scheme, a host and a port, and no path.",
        "Check the value of --peer-urls.",
    ),
    KnownError(
        "can only promote a learner member which is in sync",
        "the learner has not caught up with the leader, so it cannot vote yet",
        "That is normal while a member joins, and the etcd operator tries again. If it lasts, the learner "
        "is not running, or cannot reach the leader.",
        Advice("Wait a few minutes. Then compare the raft indexes, in an etcd pod:", _STATUS_COMMAND),
    ),
    KnownError(
        "can only promote a learner member",
        "the member is not a learner",
        "Usually the etcd operator has already promoted it.",
        Advice("See whether it votes, in an etcd pod:", _MEMBERS_COMMAND),
    ),
    KnownError(
        "too many learner members in cluster",
        "the cluster already has as many learners as it allows",
        "Usually a member that was added earlier is still joining, or has never started.",
        Advice("See which members are learners, in an etcd pod:", _MEMBERS_COMMAND),
    ),
    KnownError(
        "rpc not supported for learner",
        "the member is a learner, which serves few kinds of requests",
        "That is normal while a member joins. It ends when the learner is promoted.",
        Advice("If it lasts, see whether the learner is catching up, in an etcd pod:", _STATUS_COMMAND),
    ),
    KnownError(
        "etcdserver: not leader",
        "only the leader serves this request, and the member is not the leader",
        "This usually follows move-leader, or an election.",
        Advice("See which member leads, in an etcd pod:", _STATUS_COMMAND),
    ),
    KnownError(
        "etcdserver: bad leader transferee",
        "the member that was to become the leader is a learner, or is not listed",
        step=Advice("See the IDs of the voters, in an etcd pod:", _MEMBERS_COMMAND),
    ),
    # Answers to one request
    KnownError(
        "required revision has been compacted",
        "the requested revision is older than the history that etcd keeps",
        "The API server compacts the history every five minutes, and a watcher that falls behind starts "
        "again. It is also the answer to compacting one revision twice.",
        "Nothing needs doing, unless it is constant. Then look for a slow disk or an overloaded API server.",
        is_harmless=True,
    ),
    KnownError(
        "required revision is a future revision",
        "the requested revision is newer than the member's",
        "Usually the revision was mistyped, or a restore has taken the revision back.",
        Advice(
            "Compare the revisions of the members, in an etcd pod:",
            ShellCommand("etcdctl endpoint status --cluster -w json"),
        ),
    ),
    KnownError(
        "etcdserver: request is too large",
        "the request is larger than etcd accepts, which is 1.5 MiB by default",
        f"Usually one object, such as a ConfigMap or a custom resource, has grown too large. {_NO_FAULT}",
        "Nothing needs doing in etcd. Find the object that was being written.",
    ),
    KnownError(
        "etcdserver: requested lease not found",
        "the lease has expired or was revoked",
        "Single ones are normal. Many can follow a stall, an election or a restore.",
        _CHECK_SLOWNESS,
    ),
    KnownError(
        "etcdserver: request cancell?ed|etcdserver: watch canceled",
        "the request or watch was cancelled before it had finished",
        "That is normal when a connection ends, as at the restart of an API server or a member.",
        "Nothing needs doing, unless it is constant. Then look for a slow disk or an overloaded API server.",
        is_harmless=True,
    ),
    KnownError(
        "etcdserver: key not found",
        "the key that the request refers to does not exist",
        _NO_FAULT,
        _FIND_SENDER,
    ),
    KnownError(
        "etcdserver: (?:key is not provided|value is provided|lease is provided|invalid sort option"
        "|too many operations in txn request|duplicate key given in txn request|invalid client api version"
        "|lease already exists|too large lease TTL|unknown method)",
        "it does not accept the request in this form",
        _NO_FAULT,
        _FIND_SENDER,
    ),
    KnownError(
        "etcdserver: (?:permission (?:denied|not given|is not granted)|authentication failed"
        "|authentication is not enabled|invalid auth (?:token|management)|revision of auth store is old"
        "|root user does not (?:exist|have root role)|role is not granted"
        "|(?:user|role) name (?:already exists|is empty|not found))",
        "the request failed a check of etcd's own users and roles",
        "OpenShift does not use them, and relies on certificates alone. So this may be another etcd, or "
        "someone has turned them on.",
        Advice("See whether they are on, in an etcd pod:", ShellCommand("etcdctl auth status")),
    ),
    KnownError(
        "etcdserver: (?:(?:wrong|invalid) downgrade target version|cluster has a downgrade job in progress"
        "|no inflight downgrade job|cluster version not found during downgrade)",
        "it refused a request about a downgrade",
        "OpenShift does not support a downgrade of etcd.",
        Advice("Go no further with it. See the members' versions, in an etcd pod:", _STATUS_COMMAND),
    ),
)
