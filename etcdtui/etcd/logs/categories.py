"""The rows of a log's summary. Their codes appear in JSON output, and ``catalogue`` has their messages."""

from etcdtui.model.logs import warning_codes
from etcdtui.model.logs.clock_skew import CLOCK_DRIFT_CODE
from etcdtui.model.logs.entries import WarningCategory

SLOW_FSYNC = WarningCategory(
    warning_codes.SLOW_FSYNC,
    "slow disk flush",
    "A flush took over a second, so the disk was slow or the process was paused.",
)
DISK_FULL = WarningCategory(
    "disk-full", "disk full", "A write failed, because the file system had no free space or no free inodes."
)
DISK_ERROR = WarningCategory(
    "disk-error", "disk error", "The disk or its file system failed, or was mounted read-only."
)
DATABASE_FULL = WarningCategory(
    "database-full",
    "database at its quota",
    "The database is full, so etcd rejects writes until the alarm is cleared.",
)
SLOW_REQUEST = WarningCategory(
    warning_codes.SLOW_REQUEST,
    "slow request",
    "The request was large, or it had to wait for the disk, the CPU or a peer.",
)
SLOW_RESPONSE = WarningCategory(
    warning_codes.SLOW_RESPONSE,
    "slow response",
    "A client waited this long, often for a request that is also counted as slow.",
)
LATE_HEARTBEAT = WarningCategory(
    warning_codes.LATE_HEARTBEAT,
    "late heartbeat",
    "The leader was held up by its disk or CPU, which can cause an election.",
)
SLOW_READ_INDEX = WarningCategory(
    warning_codes.SLOW_READ_INDEX,
    "read waited for the leader",
    "The leader was missing, overloaded or cut off, so a read had to wait.",
)
NO_LEADER = WarningCategory(
    warning_codes.NO_LEADER,
    "no leader",
    "The member had no leader, and could serve no writes until it had one again.",
)
SEND_BUFFER_FULL = WarningCategory(
    warning_codes.SEND_BUFFER_FULL,
    "messages to a peer dropped",
    "A peer or the network to it was too slow or down, so messages were dropped.",
)
CLOCK_DRIFT = WarningCategory(
    CLOCK_DRIFT_CODE,
    "clock drift",
    "A peer's clock differed by over a second, or the link to it was very slow.",
)
CLUSTER_ID_MISMATCH = WarningCategory(
    "cluster-id-mismatch",
    "cluster ID mismatch",
    "A peer belongs to another cluster, as after a restore of only some members.",
)
DATA_MISMATCH = WarningCategory(
    "data-mismatch", "data differs between members", "The members hold different data at the same revision."
)
REMOVED_PEER = WarningCategory(
    "removed-peer",
    "removed member connecting",
    "A member that was removed is still running and trying to connect.",
)
UNKNOWN_PEER = WarningCategory(
    warning_codes.UNKNOWN_PEER,
    "unknown member connecting",
    "An unknown peer connected, which is normal for a moment while a member starts.",
)
TLS = WarningCategory(
    "tls", "TLS failure", "A TLS handshake failed, for example because a certificate has expired."
)
PEER_UNREACHABLE = WarningCategory(
    warning_codes.PEER_UNREACHABLE,
    "peer unreachable",
    "Another member could not be reached, because it or the network was down, or its name did not resolve.",
)
UNSAFE_MEMBERSHIP_CHANGE = WarningCategory(
    "unsafe-membership-change",
    "membership change refused",
    "etcd refused to change the membership, because too few members were healthy.",
)
GRPC_CONNECTION = WarningCategory(
    warning_codes.GRPC_CONNECTION,
    "gRPC connection failed",
    "A gRPC connection failed, which is common while a client or member restarts.",
)
LISTENER_CLOSED = WarningCategory(
    warning_codes.LISTENER_CLOSED,
    "port closed",
    "etcd stopped listening on a port, as it does at a shutdown.",
)
NOT_JOINED = WarningCategory(
    "not-joined", "waiting to join", "The member had started, but could not reach a quorum of the others."
)
STARTUP_NOTICE = WarningCategory(
    "startup-notice",
    "start-up notice",
    "etcd logs this about its configuration at every start.",
    is_harmless=True,
)
PEER_STREAM = WarningCategory(
    "peer-stream",
    "peer stream opened or closed",
    "Some versions of etcd log routine changes of peer connections as warnings.",
    is_harmless=True,
)
CLOSED_CONNECTION = WarningCategory(
    "closed-connection",
    "connection closed early",
    "Each check of the port causes one, but a burst can mean that clients give up.",
    is_harmless=True,
)
RESET_CONNECTION = WarningCategory(
    "reset-connection",
    "connection reset by the caller",
    "A caller hung up during the TLS handshake, as port checks do. Only a burst matters.",
    is_harmless=True,
)
REVISION_FILE = WarningCategory(
    "revision-file",
    "revision.json in the data directory",
    "The etcd operator keeps this file there. etcd ignores it, and says so at every start.",
    is_harmless=True,
)
STRAY_FILE = WarningCategory(
    "stray-file",
    "unknown file in the data directory",
    "etcd ignores this file, but it takes up space on etcd's disk.",
    is_harmless=True,
)
