"""What the messages in the logs mean: their category in the summary, and the event that they announce."""

from __future__ import annotations

import re
from functools import lru_cache

from etcdtui.etcd.log_signatures import find_signatures
from etcdtui.model.logs.clock_skew import CLOCK_DRIFT_CODE
from etcdtui.model.logs.entries import LogEvent, LogLevel, MessageKind, WarningCategory
from etcdtui.model.logs.summary import UNKNOWN_CATEGORY_CODE
from etcdtui.text import sanitize

MAX_CLASSIFIED_CHARS = 400
_MAX_TITLE_CHARS = 70
_CACHE_SIZE = 8192
_MIN_FATAL_WEIGHT, _MIN_HARMFUL_WEIGHT = 80, 40  # of a log signature

# Settings, IDs, addresses, counts and durations. Digits at the end of a word, as in x509, belong to it.
_VARIABLE_PATTERN = re.compile(r"\b(?:ETCD_\w+=\S*|[0-9a-f]{12,}\b|\d[\w.µ]*)")
_GATEWAY_NOISE = "ignoring common name"  # etcd logs this for each query through its HTTP gateway.
_CLOSED_CONNECTION_PATTERN = re.compile(r'rejected connection.*(?:: EOF$|error "EOF")')
_CLOSED_CONNECTION_CATEGORY = WarningCategory(
    "closed-connection",
    "connection closed early",
    "Each check of the port causes one, but a burst can mean that clients give up.",
    is_harmless=True,
)
_EVENT_PATTERNS = (
    (LogEvent.ELECTION, re.compile(r"raft\.node: \S+ (?:elected|changed|lost) leader")),
    (
        LogEvent.START,
        re.compile(r"^starting an etcd server|^etcdmain: etcd Version|^Started .*(?:Kubelet|CRI-O)"),
    ),
    (
        LogEvent.STOP,
        re.compile(r"received signal; shutting down|signal, shutting down|^Stopped .*(?:Kubelet|CRI-O)"),
    ),
    (
        LogEvent.DEFRAGMENTATION,
        re.compile(r"^defragmenting$|^finished defragmenting directory|^defragmented$"),
    ),
)
# Text without a level, such as that of the start-up script, and systemd's messages about a unit.
_FAILURE_PATTERN = re.compile(r"^(?:error|failed|fatal)\b|: Failed with result|: Main process exited", re.I)


def _make_category(
    code: str, title: str, pattern: str, meaning: str, *, is_harmless: bool = False
) -> tuple[re.Pattern[str], WarningCategory]:
    return re.compile(pattern, re.IGNORECASE), WarningCategory(code, title, meaning, is_harmless)


# The first match counts.
_CATEGORIES = (
    _make_category(
        "slow-fsync",
        "slow disk flush",
        r"slow fdatasync|sync duration of",
        "A flush took over a second, so the disk was slow or the process was paused.",
    ),
    _make_category(
        "disk-full",
        "disk full",
        r"no space left on device",
        "A write failed, because the file system had no free space or no free inodes.",
    ),
    _make_category(
        "disk-error",
        "disk error",
        r"input/output error|read-only file system|structure needs cleaning",
        "The disk or its file system failed, or was mounted read-only.",
    ),
    _make_category(
        "database-full",
        "database at its quota",
        r"database space exceeded|alarm:NOSPACE|exceeded backend quota",
        "The database is full, so etcd rejects writes until the alarm is cleared.",
    ),
    _make_category(
        "slow-request",
        "slow request",
        r"apply request took too long|took too long \(.*\) to execute",
        "The request was large, or it had to wait for the disk, the CPU or a peer.",
    ),
    _make_category(
        "slow-response",
        "slow response",
        r"^request stats",
        "A client waited this long, often for a request that is also counted as slow.",
    ),
    _make_category(
        "late-heartbeat",
        "late heartbeat",
        r"failed to send out heartbeat on time|server is likely overloaded",
        "The leader was held up by its disk or CPU, which can cause an election.",
    ),
    _make_category(
        "slow-read-index",
        "read waited for the leader",
        r"ReadIndex response took too long|waiting for read index response|out-of-date read index"
        r"|failed to get read index",
        "The leader was missing, overloaded or cut off, so a read had to wait.",
    ),
    _make_category(
        "no-leader",
        "no leader",
        r"is starting a new election at term|lost leader|no leader|quorum is not active",
        "The member had no leader, which is normal for a moment during a handover.",
    ),
    _make_category(
        "send-buffer-full",
        "messages to a peer dropped",
        r"(?:sending|receiving) buffer is full",
        "A peer or the network to it was too slow or down, so messages were dropped.",
    ),
    _make_category(
        CLOCK_DRIFT_CODE,
        "clock drift",
        r"high clock drift|clock difference against peer",
        "A peer's clock differed by over a second, or the link to it was very slow.",
    ),
    _make_category(
        "cluster-id-mismatch",
        "cluster ID mismatch",
        r"cluster ID mismatch",
        "A peer belongs to another cluster, as after a restore of only some members.",
    ),
    _make_category(
        "data-mismatch",
        "data differs between members",
        r"found data inconsistency|found hash mismatch|found different hash|alarm:CORRUPT",
        "The members hold different data at the same revision.",
    ),
    _make_category(
        "removed-peer",
        "removed member connecting",
        r"remote peer because it was removed",
        "A member that was removed is still running and trying to connect.",
    ),
    _make_category(
        "unknown-peer",
        "unknown member connecting",
        r"failed to find remote peer in cluster",
        "An unknown peer connected, which is normal for a moment while a member starts.",
    ),
    _make_category(
        "tls",
        "TLS failure",
        r"x509: |tls: ",
        "A TLS handshake failed, for example because a certificate has expired.",
    ),
    _make_category(
        "peer-unreachable",
        "peer unreachable",
        r"prober detected unhealthy|lost (?:the )?TCP streaming connection|peer (?:\S+ )?became inactive"
        r"|failed to reach the peer|^failed to get version|health check for peer",
        "Another member could not be reached, because it or the network was down.",
    ),
    _make_category(
        "unsafe-membership-change",
        "membership change refused",
        r"rejecting member (?:add|remove|promote)",
        "etcd refused to change the membership, because too few members were healthy.",
    ),
    _make_category(
        "grpc-connection",
        "gRPC connection failed",
        r"grpc: addrConn|grpc: Server\.|failed to (?:send|receive) .*gRPC stream",
        "A gRPC connection failed, which is common while a client or member restarts.",
    ),
    _make_category(
        "startup-notice",
        "start-up notice",
        r"unrecognized environment variable|simple token is not cryptographically|check file permission"
        r"|running http and grpc server on single port|is deprecated",
        "etcd logs this about its configuration at every start.",
        is_harmless=True,
    ),
    _make_category(
        "peer-stream",
        "peer stream opened or closed",
        r"(?:established|stopped|closed) (?:an? |the )?(?:existing )?TCP streaming connection",
        "Some versions of etcd log routine changes of peer connections as warnings.",
        is_harmless=True,
    ),
)
_CRASH_MEANING = "The process stopped with this error."
_UNKNOWN_MEANING = "etcdtui has no explanation for this message."


@lru_cache(maxsize=_CACHE_SIZE)
def classify_message(level: LogLevel | None, message: str) -> MessageKind:
    """Return the kind of a message, which includes its error. ``level`` is None for text without one."""
    return _classify_template(level, _VARIABLE_PATTERN.sub("0", message))


@lru_cache(maxsize=_CACHE_SIZE)
def _classify_template(level: LogLevel | None, template: str) -> MessageKind:
    if _GATEWAY_NOISE in template:
        return MessageKind(LogLevel.NOISE, template)
    if _CLOSED_CONNECTION_PATTERN.search(template):
        return MessageKind(LogLevel.NOISE, template, _CLOSED_CONNECTION_CATEGORY)
    if level is None:
        level = _infer_level(template)
    event = next((event for event, pattern in _EVENT_PATTERNS if pattern.search(template)), LogEvent.NONE)
    category = _choose_category(level, template)
    return MessageKind(level, template, category, event, category is not None and not category.is_harmless)


def _infer_level(template: str) -> LogLevel:
    signatures = find_signatures([template], running=False)
    weight = signatures[0].weight if signatures else 0
    if weight >= _MIN_FATAL_WEIGHT or _FAILURE_PATTERN.search(template):
        return LogLevel.ERROR
    return LogLevel.WARN if weight >= _MIN_HARMFUL_WEIGHT else LogLevel.INFO


def _choose_category(level: LogLevel, template: str) -> WarningCategory | None:
    if level < LogLevel.WARN and "lost leader" not in template and "a new election" not in template:
        return None  # Raft logs the loss of a leader as mere information.
    title = sanitize(template.partition(": ")[0] if level < LogLevel.FATAL else template, _MAX_TITLE_CHARS)
    if level is LogLevel.FATAL:
        return WarningCategory("crash", _mask_numbers(title), _CRASH_MEANING)
    for pattern, category in _CATEGORIES:
        if pattern.search(template):
            return category
    return WarningCategory(UNKNOWN_CATEGORY_CODE, _mask_numbers(title), _UNKNOWN_MEANING)


def _mask_numbers(template: str) -> str:
    return _VARIABLE_PATTERN.sub("#", template)
