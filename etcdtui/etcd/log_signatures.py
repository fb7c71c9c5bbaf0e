"""Known messages in etcd's log and their meaning.

Taken from the source and from logs of etcd 3.4 to 3.6, and of the start-up program that OpenShift runs before
it. Lines are zap JSON or plain text.
"""

from __future__ import annotations

import json
import re
from collections.abc import Iterable
from dataclasses import dataclass, replace
from datetime import UTC, datetime

from etcdtui.model.cluster.probe import LogSignature
from etcdtui.text import sanitize

LOG_WINDOW_SECONDS = 30.0  # only this many seconds at the end of a log are considered
SERVING_SIGNATURE = "serves"  # logged by an etcd that has finished starting
_MAX_LINE_CHARS = 300  # of a displayed line
_MESSAGE_PATTERN = re.compile(r'"msg":"((?:[^"\\]|\\.)*)"')  # for truncated lines
_TIMESTAMP_PATTERN = re.compile(r"\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(?:\.\d{1,9})?(?:Z|[+-]\d\d:?\d\d)?")


@dataclass(frozen=True, slots=True)
class _SignatureRule:
    name: str
    pattern: re.Pattern[str]
    weight: int
    description: str


def _make_rule(name: str, weight: int, pattern: str, description: str) -> _SignatureRule:
    return _SignatureRule(name, re.compile(pattern, re.IGNORECASE), weight, description)


# A weight of 80 or more is fatal for the member, 40 or more is harmful, and anything lower is informational.
# Each line counts only for the first rule that it matches.
_RULES = (
    _make_rule(
        "removed",
        95,
        r"permanently removed from the cluster|data-dir used by this member must be removed",
        "removed from the cluster, but started with its old data",
    ),
    _make_rule(
        "wiped",
        94,
        # A new log has at most one entry per member. A longer log was not wiped but truncated.
        r"tocommit\(\d+\) is out of range \[lastIndex\(\d\)"
        r"|dataDir has been destroyed and must be removed from the cluster",
        "its data was deleted",
    ),
    _make_rule(
        "bootstrapped",
        94,
        r"has already been bootstrapped",
        "its data was deleted",
    ),
    _make_rule(
        "unequal",
        90,
        r"member count is unequal|error validating peerURLs",
        "ETCD_INITIAL_CLUSTER does not match the member list",
    ),
    _make_rule("full", 92, r"no space left on device", "disk full"),
    _make_rule(
        "diverged",
        91,
        r"found data inconsistency with peers|found hash mismatch|checkInitialHashKV failed|alarm:CORRUPT",
        "its data differs from the other members'",
    ),
    # These come before "damaged", because they also keep etcd from opening an intact database.
    _make_rule(
        "filesystem", 93, r"input/output error|structure needs cleaning", "its disk or file system is failing"
    ),
    _make_rule("memory", 93, r"out of memory|cannot allocate memory", "its host is out of memory"),
    _make_rule(
        "files",
        93,
        r"open /\S+\.(crt|key|pem): |failed to find any PEM data|private key does not match",
        "certificate files unusable",
    ),
    _make_rule(
        "forbidden",
        93,
        r"permission denied|read-only file system|(open|mkdir|write|rename|remove) .*operation not permitted",
        "data directory not writable",
    ),
    _make_rule(
        "limit",
        93,
        r"too many open files|file too large|disk quota exceeded|failed to create new OS thread",
        "it reached a resource limit",
    ),
    _make_rule(
        "wal",
        90,
        r"wal(pb)?: .*(crc mismatch|not found|unexpected|corrupt)|state\.commit \d+ is out of range"
        r"|tocommit\(\d+\) is out of range"
        r"|cannot be repaired|max entry size limit exceeded",
        "write-ahead log corrupt or incomplete",
    ),
    _make_rule(
        "damaged",
        90,
        r"crc mismatch|invalid database|file size too small|page \d+ already freed"
        r"|freepages:|panic: (assertion failed|page |freelist|.*bbolt|.*bucket|.*unreachable)"
        r"|failed to recover v3 backend|snap(shot)?: .*(empty|corrupt|crc)"
        r"|snapshot file (path )?(doesn't exist|not found)"
        r"|unexpected fault address|panic: runtime error: (index|slice bounds) out of range"
        r"|invalid (page|checksum|meta)\b|checksum error|database.*version mismatch",
        "database corrupt",
    ),
    _make_rule(
        "address",
        88,
        r"bind: cannot assign requested address",
        "its address is not on this host",
    ),
    _make_rule("port", 87, r"bind: address already in use", "its port is in use"),
    _make_rule(
        "flags",
        86,
        r"flag provided but not defined|invalid (boolean )?value .* for (flag |-|ETCD_)"
        r"|(failed to verify|error verifying) flags|conflicting environment variable",
        "its configuration is invalid",
    ),
    _make_rule(
        "unlisted",
        72,
        r"not found in member list.*check operator logs",
        "it is not in the member list yet",
    ),
    _make_rule(
        "archived",
        71,
        r"is unstarted but previous members dataDir exists: archiving to",
        "it archived the data of a former member",
    ),
    _make_rule("alien", 70, r"cluster ID mismatch", "it belongs to another cluster"),
    _make_rule(
        "client-expired",
        60,
        r"rejected connection.*(has expired|not yet valid)|(x509|tls): .*(has expired|not yet valid)",
        "it is rejecting an expired certificate",
    ),
    _make_rule(
        "untrusted",
        58,
        r"(x509|tls): .*(unknown authority|unknown certificate authority)",
        "it is rejecting a certificate from an unknown CA",
    ),
    _make_rule(
        "misnamed",
        57,
        r"x509: certificate is valid for|doesn't contain any IP SANs|not valid for any names",
        "it is rejecting a certificate for another name",
    ),
    _make_rule(
        "cluster-id",
        55,
        r"could not find local cluster id",
        "its data has no cluster ID",
    ),
    _make_rule("tls", 50, r"rejected connection.*(tls|x509)|error: tls", "it rejected a connection (TLS)"),
    _make_rule("clock", 48, r"prober found high clock drift", "its clock differs from a peer's"),
    _make_rule("quota", 47, r"database space exceeded|alarm:NOSPACE", "its database is at the quota"),
    _make_rule(
        "slow-flush", 46, r"slow fdatasync|sync duration of .*expected less", "a flush took over a second"
    ),
    _make_rule(
        "slow-disk",  # etcd blames the disk here without measuring it
        45,
        r"failed to send out heartbeat on time|overloaded likely from slow disk",
        "its disk or CPU is too slow",
    ),
    _make_rule(
        "peer-removed",
        42,
        r"rejected stream from remote peer because it was removed",
        "a removed member is trying to connect",
    ),
    _make_rule(
        "elections",
        40,
        r"is starting a new election at term|lost leader|no leader",
        "it has no leader",
    ),
    _make_rule(
        "peer-down",
        20,
        r"prober detected unhealthy status|lost TCP streaming connection|peer became inactive"
        r"|failed to reach the peer|failed to dial|dial tcp .*(refused|no route|timeout)",
        "a peer is unreachable",
    ),
    _make_rule(
        "slow-apply", 15, r"apply request took too long|ReadIndex response took too long", "slow requests"
    ),
    _make_rule(
        SERVING_SIGNATURE,
        12,
        r"ready to serve client requests|serving client traffic",
        "it is serving clients",
    ),
    _make_rule("ended", 10, r"received signal|osutil.*signal|shutting down", "it was stopped"),
)


def find_signatures(
    lines: Iterable[str], *, running: bool, now: float | None = None
) -> tuple[LogSignature, ...]:
    """Return the known messages in ``lines``, most severe first, each with its latest line.

    ``lines`` must be oldest first. Only the last ``LOG_WINDOW_SECONDS`` count. They end at ``now`` (by the
    host's clock) for a running process, and at the last line for one that has exited.
    """
    messages = _parse_timed_messages(lines)
    times = [logged_at for logged_at, _ in messages if logged_at is not None]
    window_end = now if running and now is not None else max(times, default=None)
    signatures: dict[str, LogSignature] = {}
    for logged_at, message in messages:
        if window_end is not None and logged_at is not None and logged_at < window_end - LOG_WINDOW_SECONDS:
            continue
        rule = next((candidate for candidate in _RULES if candidate.pattern.search(message)), None)
        if rule is None:
            continue
        previous = signatures.get(rule.name)
        latest = LogSignature(
            rule.name, rule.description, sanitize(message, _MAX_LINE_CHARS), rule.weight, logged_at
        )
        signatures[rule.name] = replace(latest, count=previous.count + 1) if previous else latest
    return tuple(sorted(signatures.values(), key=lambda signature: -signature.weight))


def extract_message(line: str) -> str:
    """Return the readable text of a line: for zap JSON, its message and error. It is not sanitized."""
    entry = _parse_json_entry(line)
    if entry is not None:
        return _format_entry(entry)
    # A truncated line is not valid JSON, but its message may be complete.
    message_match = _MESSAGE_PATTERN.search(line) if line.startswith("{") else None
    return message_match[1] if message_match else line


def _parse_timed_messages(lines: Iterable[str]) -> list[tuple[float | None, str]]:
    """Return the time and message of each line. A line without a time gets that of the previous line."""
    messages: list[tuple[float | None, str]] = []
    last_time: float | None = None
    for line in lines:
        entry = _parse_json_entry(line)
        if entry is not None:
            last_time = parse_time(entry.get("ts")) or last_time
            messages.append((last_time, _format_entry(entry)))
        else:
            if match := _TIMESTAMP_PATTERN.match(line):
                last_time = parse_time(match[0]) or last_time
            messages.append((last_time, line))
    return messages


def _parse_json_entry(line: str) -> dict[str, object] | None:
    if not line.startswith("{"):
        return None
    try:
        entry = json.loads(line)
    except (ValueError, RecursionError):
        return None
    return entry if isinstance(entry, dict) else None


def _format_entry(entry: dict[str, object]) -> str:
    parts = [str(entry[key]) for key in ("msg", "remote-addr", "error") if isinstance(entry.get(key), str)]
    return ": ".join(parts)


def parse_time(timestamp: object) -> float | None:
    """Convert a number or an ISO 8601 string to epoch seconds, or return None. The default zone is UTC."""
    if isinstance(timestamp, int | float) and not isinstance(timestamp, bool):
        return float(timestamp)
    if not isinstance(timestamp, str):
        return None
    try:
        moment = datetime.fromisoformat(timestamp.replace(" ", "T"))
    except ValueError:
        return None
    return (moment if moment.tzinfo else moment.replace(tzinfo=UTC)).timestamp()
