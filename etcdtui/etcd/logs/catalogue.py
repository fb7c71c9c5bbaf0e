"""The known messages in etcd's log, and what each means to the diagnosis, the log view and slowness.

They are taken from etcd 3.4 to 3.6, and from the start-up program that OpenShift runs before it.
"""

import re
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from functools import cached_property

from etcdtui.etcd.logs import categories
from etcdtui.model.cluster.measurements.profile import LogEventKind
from etcdtui.model.cluster.probes.probe import FATAL_LOG_WEIGHT
from etcdtui.model.logs.entries import LogEvent, WarningCategory

_HARMFUL_WEIGHT = 40
_CAPITAL_PATTERN = re.compile(r"(?<!\\)[A-Z]")  # in a pattern, unless it names a class of characters
_ANCHOR_PATTERN = re.compile(r"(?<!\[)\^")


@dataclass(frozen=True, slots=True)
class Symptom:
    """What a message says about a member. The diagnosis rules know it by its ``name``."""

    name: str
    weight: int
    description: str
    needs_crash: bool = False  # etcd uses the same words for what it repairs or survives

    @property
    def can_be_fatal(self) -> bool:
        return self.weight >= FATAL_LOG_WEIGHT

    @property
    def is_harmful(self) -> bool:
        return self.weight >= _HARMFUL_WEIGHT


@dataclass(frozen=True, slots=True)
class KnownMessage:
    """A message and its meanings.

    ``pattern`` is searched in the message and its error, in any case. With a ``delay``, it also selects lines
    on the host, so it must be valid for ``grep -E`` and match the start of the message as etcd spells it.
    """

    pattern: str
    symptom: Symptom | None = None
    category: WarningCategory | None = None
    event: LogEvent | None = None
    delay: LogEventKind | None = None


SERVING = Symptom("serves", 12, "it is serving clients")
STOP_SIGNAL = Symptom("ended", 10, "it was stopped")
REMOVED = Symptom("removed", 95, "removed from the cluster, but started with its old data")
_WRITE_DENIED = Symptom("forbidden", 93, "data directory not writable")
DENIED_WITHOUT_PATH = replace(_WRITE_DENIED, weight=92)  # it may be a harmless warning of the start script
_NO_LEADER = Symptom("elections", 40, "it has no leader")
_SLOW_REQUESTS = Symptom("slow-apply", 15, "slow requests")
_PEER_DOWN = Symptom("peer-down", 20, "a peer is unreachable")
WAITING_FOR_DATABASE = Symptom("opening", 11, "it is waiting to open its database")
INVALID_SETTING = Symptom("flags", 86, "its configuration is invalid")
DAMAGED_LOG = Symptom("wal", 90, "write-ahead log corrupt or incomplete", needs_crash=True)
# No message shows these, but only where and when etcd died; see ``crashes.py``.
DAMAGED_DATABASE = Symptom("damaged", 90, "database corrupt", needs_crash=True)
FILE_OPERATION_REFUSED = Symptom("file-refused", 89, "its file system refused an operation", needs_crash=True)
# Their weight is low, because the next start may succeed.
ETCD_BUG = Symptom("bug", 14, "a bug in etcd")
BAD_PAGE = Symptom("bad-page", 14, "its database may be damaged")
DATABASE_PANIC = Symptom("database-panic", 14, "either a bug in etcd or a fault in its database")
OUTSIDE_ERROR = Symptom("outside", 14, "an error outside etcd")
UNEXPLAINED_CRASH = Symptom("crash", 13, "it crashed")

# Of the matching messages that have a certain kind of meaning, the first counts.
KNOWN_MESSAGES = (
    # Storage. These errors are more telling than the message that they are attached to.
    KnownMessage(r"no space left on device", Symptom("full", 92, "disk full"), category=categories.DISK_FULL),
    KnownMessage(
        # A .part file is a snapshot that etcdctl is saving, maybe on another disk.
        r"(?<!\.part: )input/output error|structure needs cleaning",
        Symptom("filesystem", 93, "its disk or file system is failing"),
        category=categories.DISK_ERROR,
    ),
    KnownMessage(r"read-only file system", _WRITE_DENIED, category=categories.DISK_ERROR),
    KnownMessage(
        r"database space exceeded|alarm:NOSPACE|exceeded backend quota|etcdserver: no space",
        Symptom("quota", 47, "its database is at the quota"),
        category=categories.DATABASE_FULL,
    ),
    # Delays. A slow request quotes its key, which may contain any of the words below.
    KnownMessage(
        r"slow fdatasync|sync duration of",
        Symptom("slow-flush", 46, "a flush took over a second"),
        category=categories.SLOW_FSYNC,
        delay=LogEventKind.SLOW_FSYNC,
    ),
    KnownMessage(
        r"apply request took too long|took too long \(.*\) to execute",
        _SLOW_REQUESTS,
        category=categories.SLOW_REQUEST,
        delay=LogEventKind.SLOW_REQUEST,
    ),
    KnownMessage(r"^request stats", category=categories.SLOW_RESPONSE),
    # The trace of a range is left out, because it repeats the warning about that request.
    # From etcd 3.7, its number and its operation are fields.
    KnownMessage(
        r'trace(\[[0-9]+\] |","trace_id":[0-9]+,"operation":")'
        r"(put|transaction|delete_range|linearizableReadLoop)",
        delay=LogEventKind.SLOW_TRACE,
    ),
    # etcd blames the disk here without measuring it.
    KnownMessage(
        r"(leader )?failed to send out heartbeat on time|server is likely overloaded",
        Symptom("slow-disk", 45, "its disk or CPU is too slow"),
        category=categories.LATE_HEARTBEAT,
        delay=LogEventKind.LATE_HEARTBEAT,
    ),
    KnownMessage(
        r"waiting for ReadIndex response took too long",
        _SLOW_REQUESTS,
        category=categories.SLOW_READ_INDEX,
        delay=LogEventKind.SLOW_READ_INDEX,
    ),
    KnownMessage(
        r"timed out waiting for read index response",
        category=categories.SLOW_READ_INDEX,
        delay=LogEventKind.FAILED_REQUEST,
    ),
    KnownMessage(r"out-of-date read index|failed to get read index", category=categories.SLOW_READ_INDEX),
    # The host and the configuration. These also keep etcd from opening intact data.
    KnownMessage(r"out of memory|cannot allocate memory", Symptom("memory", 93, "its host is out of memory")),
    KnownMessage(
        r"open /\S+\.(crt|key|pem): |failed to find any PEM data|private key does not match",
        Symptom("files", 93, "certificate files unusable"),
    ),
    KnownMessage(
        r"/[^\s/]*: permission denied|(open|mkdir|write|rename|remove) .*operation not permitted",
        _WRITE_DENIED,
    ),
    KnownMessage(r"(?<!auth: )(?<!etcdserver: )permission denied", DENIED_WITHOUT_PATH),
    KnownMessage(
        r"too many open files|file too large|disk quota exceeded|failed to create new OS thread",
        Symptom("limit", 93, "it reached a resource limit"),
    ),
    KnownMessage(r"no locks available", Symptom("no-locks", 93, "its file system cannot lock files")),
    KnownMessage(
        r"file already locked|(failed to|cannot) open database.*(timeout|resource temporarily unavailable)",
        Symptom("locked", 93, "another process has locked its data", needs_crash=True),
    ),
    KnownMessage(
        r"db file is flocked by another process|another etcd process is using"
        r"|waiting for it to exit before starting",
        WAITING_FOR_DATABASE,
    ),
    KnownMessage(
        r"bind: cannot assign requested address", Symptom("address", 88, "its address is not on this host")
    ),
    KnownMessage(r"bind: address already in use", Symptom("port", 87, "its port is in use")),
    KnownMessage(
        r"flag provided but not defined|invalid (boolean )?value .* for (flag |-|ETCD_)"
        r"|(failed to verify|error verifying) flags|conflicting environment variable",
        INVALID_SETTING,
    ),
    KnownMessage(
        r"member count is unequal|error validating peerURLs",
        Symptom("unequal", 90, "ETCD_INITIAL_CLUSTER does not match the member list"),
    ),
    KnownMessage(
        r"disallowed custom content in v2store|cluster cannot be downgraded|invalid downgrade"
        r"|incompatible with current running cluster|failed to validate schema",
        Symptom("version", 89, "this version of etcd rejects its data or cluster", needs_crash=True),
    ),
    # Membership and data.
    KnownMessage(
        r"permanently removed from the cluster|data-dir used by this member must be removed", REMOVED
    ),
    # A new log has at most one entry per member. A longer log was not wiped but truncated.
    KnownMessage(
        r"tocommit\(\d+\) is out of range \[lastIndex\(\d\)"
        r"|dataDir has been destroyed and must be removed from the cluster",
        Symptom("wiped", 94, "its data was deleted", needs_crash=True),
    ),
    KnownMessage(
        r"has already been bootstrapped",
        Symptom("bootstrapped", 94, "its data was deleted", needs_crash=True),
    ),
    KnownMessage(
        r"found data inconsistency|found hash mismatch|found different hash|alarm:CORRUPT"
        r"|checkInitialHashKV failed",
        Symptom("diverged", 91, "its data differs from the other members'", needs_crash=True),
        category=categories.DATA_MISMATCH,
    ),
    # The leader knows of entries that this member has acknowledged and no longer has.
    KnownMessage(r"tocommit\(\d+\) is out of range", DAMAGED_LOG),
    KnownMessage(
        r"not found in member list.*check operator logs",
        Symptom("unlisted", 72, "it is not in the member list yet"),
    ),
    KnownMessage(
        r"is unstarted but previous members dataDir exists: archiving to",
        Symptom("archived", 71, "it archived the data of a former member"),
    ),
    KnownMessage(
        r"cluster ID mismatch",
        Symptom("alien", 70, "it belongs to another cluster"),
        category=categories.CLUSTER_ID_MISMATCH,
    ),
    KnownMessage(r"could not find local cluster id", Symptom("cluster-id", 55, "its data has no cluster ID")),
    KnownMessage(
        r"remote peer because it was removed",
        Symptom("peer-removed", 42, "a removed member is trying to connect"),
        category=categories.REMOVED_PEER,
    ),
    KnownMessage(r"failed to find remote peer in cluster", category=categories.UNKNOWN_PEER),
    KnownMessage(r"rejecting member (?:add|remove|promote)", category=categories.UNSAFE_MEMBERSHIP_CHANGE),
    # Leadership.
    KnownMessage(
        r"raft\.node: [0-9a-f]+ lost leader",
        _NO_LEADER,
        category=categories.NO_LEADER,
        event=LogEvent.ELECTION,
    ),
    KnownMessage(
        r"is starting a new election at term|lost leader|no leader|quorum is not active",
        _NO_LEADER,
        category=categories.NO_LEADER,
    ),
    KnownMessage(
        r"raft\.node: [0-9a-f]+ (elected|changed) leader",
        event=LogEvent.ELECTION,
        delay=LogEventKind.ELECTION,
    ),
    KnownMessage(
        r"leadership transfer|[0-9a-f]+ \[term [0-9]+\] received MsgTimeoutNow",
        delay=LogEventKind.LEADER_TRANSFER,
    ),
    # Logged every few seconds from its start until it has joined a quorum.
    KnownMessage(
        r"failed to publish local member|etcdserver: publish error",
        Symptom("unjoined", 19, "it has not joined a quorum since its start"),
        category=categories.NOT_JOINED,
    ),
    # Connections.
    KnownMessage(r"(?:sending|receiving) buffer is full", category=categories.SEND_BUFFER_FULL),
    KnownMessage(
        r"high clock drift|clock difference against peer",
        Symptom("clock", 48, "its clock differs from a peer's"),
        category=categories.CLOCK_DRIFT,
    ),
    KnownMessage(
        r"rejected connection.*(has expired|not yet valid)|(x509|tls): .*(has expired|not yet valid)",
        Symptom("client-expired", 60, "it is rejecting an expired certificate"),
        category=categories.TLS,
    ),
    KnownMessage(
        r"(x509|tls): .*(unknown authority|unknown certificate authority)",
        Symptom("untrusted", 58, "it is rejecting a certificate from an unknown CA"),
        category=categories.TLS,
    ),
    KnownMessage(
        r"x509: certificate is valid for|doesn't contain any IP SANs|not valid for any names",
        Symptom("misnamed", 57, "it is rejecting a certificate for another name"),
        category=categories.TLS,
    ),
    KnownMessage(
        r"rejected connection.*(tls|x509)|error: tls",
        Symptom("tls", 50, "it rejected a connection (TLS)"),
        category=categories.TLS,
    ),
    KnownMessage(r"x509: |tls: ", category=categories.TLS),
    KnownMessage(r"rejected connection.*connection reset by peer", category=categories.RESET_CONNECTION),
    KnownMessage(
        r"prober detected unhealthy|lost (?:the )?TCP streaming connection|peer (?:\S+ )?became inactive"
        r"|failed to reach the peer|^failed to get version|health check for peer",
        _PEER_DOWN,
        category=categories.PEER_UNREACHABLE,
    ),
    KnownMessage(r"cannot get the version of member", category=categories.PEER_UNREACHABLE),
    KnownMessage(
        r"(grpc server due to error|serving from embedded etcd failed).*"
        r"(use of closed network connection|server closed|listener closed)",
        category=categories.LISTENER_CLOSED,
    ),
    KnownMessage(r"failed to dial|dial tcp .*(refused|no route|timeout)", _PEER_DOWN),
    KnownMessage(
        r"grpc: addrConn|grpc: Server\.|failed to (?:send|receive) .*gRPC stream",
        category=categories.GRPC_CONNECTION,
    ),
    KnownMessage(
        r"(?:established|stopped|closed) (?:an? |the )?(?:existing )?TCP streaming connection",
        category=categories.PEER_STREAM,
    ),
    # Routine work.
    KnownMessage(r"found invalid file.* revision\.json( |$)", category=categories.REVISION_FILE),
    KnownMessage(r"found invalid file", category=categories.STRAY_FILE),
    KnownMessage(
        r"unrecognized environment variable|simple token is not cryptographically|check file permission"
        r"|running http and grpc server on single port|is deprecated",
        category=categories.STARTUP_NOTICE,
    ),
    KnownMessage(
        r"^starting an etcd server|^etcdmain: etcd Version|^Started .*(?:Kubelet|CRI-O)", event=LogEvent.START
    ),
    KnownMessage(r"ready to serve client requests", SERVING, delay=LogEventKind.STARTED),
    KnownMessage(r"serving client traffic", SERVING),
    KnownMessage(r"received signal; shutting down|signal, shutting down", STOP_SIGNAL, event=LogEvent.STOP),
    KnownMessage(r"^Stopped .*(?:Kubelet|CRI-O)", event=LogEvent.STOP),
    KnownMessage(r"^sending database snapshot to client", delay=LogEventKind.BACKUP_STARTED),
    KnownMessage(r"^successfully sent database snapshot to client", delay=LogEventKind.BACKUP_FINISHED),
    KnownMessage(r"^defragmenting", event=LogEvent.DEFRAGMENTATION, delay=LogEventKind.DEFRAG_STARTED),
    KnownMessage(
        r"^finished defragmenting|^defragmented",
        event=LogEvent.DEFRAGMENTATION,
        delay=LogEventKind.DEFRAG_FINISHED,
    ),
)


class _MessageIndex[Meaning]:
    """Looks up one kind of meaning."""

    def __init__(self, get_meaning: Callable[[KnownMessage], Meaning | None]) -> None:
        self._get_meaning = get_meaning

    @cached_property
    def _patterns(self) -> list[tuple[re.Pattern[str], Meaning]]:
        """The patterns in lower case, which is faster than ``re.IGNORECASE``."""
        return [
            (re.compile(_CAPITAL_PATTERN.sub(lambda match: match[0].lower(), known.pattern)), meaning)
            for known in KNOWN_MESSAGES
            if (meaning := self._get_meaning(known)) is not None
        ]

    @cached_property
    def _unanchored_patterns(self) -> list[tuple[re.Pattern[str], Meaning]]:
        return [
            (re.compile(_ANCHOR_PATTERN.sub("", known.pattern)), meaning) for known, meaning in self._patterns
        ]

    def search(self, message: str) -> Meaning | None:
        text = message.lower()
        return next((meaning for pattern, meaning in self._patterns if pattern.search(text)), None)

    def list_matches(self, message: str) -> Iterator[tuple[re.Match[str], Meaning]]:
        """Yield the messages anywhere in a line, whose prefix may have any form."""
        text = message.lower()
        patterns = self._unanchored_patterns
        return ((match, meaning) for pattern, meaning in patterns if (match := pattern.search(text)))

    def match_start(self, message: str) -> Meaning | None:
        text = message.lower()
        return next((meaning for pattern, meaning in self._patterns if pattern.match(text)), None)


MESSAGES = _MessageIndex[KnownMessage](lambda known: known)
SYMPTOMS = _MessageIndex[Symptom](lambda known: known.symptom)
CATEGORIES = _MessageIndex[WarningCategory](lambda known: known.category)
EVENTS = _MessageIndex[LogEvent](lambda known: known.event)
DELAYS = _MessageIndex[LogEventKind](lambda known: known.delay)
