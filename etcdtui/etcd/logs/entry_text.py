"""Describes an entry for people: its message, the key that it is about, and its other fields."""

import json
import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from etcdtui.etcd.logs.line_formats import split_line
from etcdtui.model.logs.entries import LogEntry, LogEvent
from etcdtui.text import format_size, sanitize

MAX_SHOWN_CHARS = 600  # of the message, and of the details
_MEMBER_ID_PATTERN = re.compile(r"\b[0-9a-f]{12,16}\b")
_OWN_ID_PATTERN = re.compile(r'(?:"local-member-id":"|raft\.node: )([0-9a-f]{12,16})\b')
_KEY_PATTERN = re.compile(r'(?:\bkey:\\?"|[{ ](?:range_begin|key):(?=/))([^";\\]+)')
_RESPONSE_PATTERN = re.compile(r"range_response_count:(\d{1,12}) size:(\d{1,15})")
_TRACE_PATTERN = re.compile(r"^trace\[\d+\]")
_LEADER_PATTERN = re.compile(r"(elected|lost|changed) leader (?:from (\S+) to )?(\S+) at term (\d+)")
_KEY_PREFIXES = ("/kubernetes.io/", "/openshift.io/", "/registry/")
_LEADING_FIELDS = ("error", "remote-peer-id", "peer-id", "remote-member-id", "to", "remote-addr")
# These are shown in other ways, or are the same on every line.
_HIDDEN_FIELDS = frozenset(
    {
        "caller",
        "logger",
        "took",
        "duration",
        "expected-duration",
        "local-member-id",
        "cluster-id",
        "stacktrace",
    }
)


@dataclass(frozen=True, slots=True)
class EntryText:
    """``message`` and ``details`` are sanitized and name members instead of IDs. The rest is as logged."""

    message: str
    details: str
    key: str
    logged_message: str
    fields: Mapping[str, object]


def describe_entry(entry: LogEntry, names_by_id: Mapping[str, str]) -> EntryText:
    split = split_line(entry.text, entry.at)
    fields = split.fields
    request = str(fields.get("request") or fields.get("request content") or fields.get("detail") or "")
    key_match = _KEY_PATTERN.search(request or split.message)
    key = key_match[1] if key_match else ""
    message = _TRACE_PATTERN.sub("trace", split.message)
    if entry.kind.event and (event_text := _describe_event(entry.kind.event, message, fields)):
        message, details = event_text, ""
    elif key and request:
        details = _describe_request(request, key, fields)
    else:
        details = _format_fields(fields)

    def make_readable(text: str) -> str:
        named = _MEMBER_ID_PATTERN.sub(lambda match: names_by_id.get(match[0], match[0]), text)
        is_plain = len(named) <= MAX_SHOWN_CHARS and named.isascii() and named.isprintable()
        return named if is_plain else sanitize(named, MAX_SHOWN_CHARS)  # which is slow for a whole screen

    return EntryText(make_readable(message), make_readable(details), key, split.message, fields)


def format_field_value(value: object) -> str:
    return value if isinstance(value, str) else json.dumps(value, ensure_ascii=False)


def _format_fields(fields: Mapping[str, object]) -> str:
    names = dict.fromkeys((*(name for name in _LEADING_FIELDS if name in fields), *fields))
    return " ".join(
        f"{name}={format_field_value(fields[name])}"
        for name in names
        if name not in _HIDDEN_FIELDS and fields[name] != ""
    )


def _describe_request(request: str, key: str, fields: Mapping[str, object]) -> str:
    """Describe a slow request, as in "range secrets/ (9,120 keys, 61M)"."""
    verb = next((verb for verb in ("txn", "put", "delete_range", "compaction") if f"{verb}:<" in request), "")
    if "range" in str(fields.get("prefix")):
        verb = "count" if "count_only:true" in request else "range"
    prefix = next((prefix for prefix in _KEY_PREFIXES if key.startswith(prefix) and key != prefix), "")
    parts = [verb, key.removeprefix(prefix)]
    if response := _RESPONSE_PATTERN.search(str(fields.get("response"))):
        count, size = int(response[1]), format_size(int(response[2]))
        parts.append(f"({count:,} keys, {size})" if count > 1 else f"({size})")
    if error := fields.get("error"):
        parts.append(f"error={error}")
    return " ".join(filter(None, parts))


def _describe_event(event: LogEvent, message: str, fields: Mapping[str, object]) -> str:
    """Reword a mark, or return an empty string if its message is clear as it is."""
    if event is LogEvent.ELECTION and (match := _LEADER_PATTERN.search(message)):
        change, former_leader, leader, term = match.groups()
        if change == "lost":
            return f"lost the leader {leader}, term {term}"
        former_note = f" (was {former_leader})" if former_leader else ""
        return f"{leader} elected leader, term {term}{former_note}"
    if event is LogEvent.START and "etcd-version" in fields:
        return f"etcd {fields['etcd-version']} starting"
    if event is LogEvent.STOP and "signal" in fields:
        return f"etcd stopping (signal: {fields['signal']})"
    if event is LogEvent.DEFRAGMENTATION:
        size = fields.get("current-db-size")
        stage = "started" if message == "defragmenting" else "finished"
        return f"defragmentation {stage} (database: {size})" if size else f"defragmentation {stage}"
    return ""


def find_own_member_ids(entries: Iterable[LogEntry]) -> dict[str, str]:
    """Return the host for each member ID that a member logged as its own."""
    # Slow requests are most of a large log, and never name the member.
    matches = ((_OWN_ID_PATTERN.search(entry.text), entry.host) for entry in entries if entry.took is None)
    return {match[1]: host for match, host in matches if match}
