"""Finds the messages in etcd's log that show a delay or explain one, with their times and durations.

Lines may be truncated, so they are not parsed as JSON.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from dataclasses import replace

from etcdtui.etcd.log_signatures import parse_time
from etcdtui.model.cluster.measurements.latency import HISTORY_WINDOW_SECONDS
from etcdtui.model.cluster.measurements.profile import LARGE_RESPONSE_BYTES, LogEvent, LogEventKind
from etcdtui.text import sanitize

# How each message starts. The patterns are valid both in Python and for ``grep -E``. The trace of a range is
# left out, because it repeats the warning about that request.
_MESSAGE_STARTS = {
    LogEventKind.SLOW_REQUEST: "apply request took too long",
    LogEventKind.SLOW_TRACE: r"trace\[[0-9]+\] (put|transaction|delete_range|linearizableReadLoop)",
    LogEventKind.SLOW_READ_INDEX: "waiting for ReadIndex response took too long",
    LogEventKind.FAILED_REQUEST: "timed out waiting for read index response",
    LogEventKind.SLOW_FSYNC: "slow fdatasync",
    LogEventKind.LATE_HEARTBEAT: "leader failed to send out heartbeat on time",
    LogEventKind.ELECTION: r"raft\.node: [0-9a-f]+ (elected|changed) leader",
    LogEventKind.LEADER_TRANSFER: r"leadership transfer|[0-9a-f]+ \[term [0-9]+\] received MsgTimeoutNow",
    LogEventKind.STARTED: "ready to serve client requests",
    LogEventKind.BACKUP_STARTED: "sending database snapshot to client",
    LogEventKind.BACKUP_FINISHED: "successfully sent database snapshot to client",
    LogEventKind.DEFRAG_STARTED: "defragmenting",
    LogEventKind.DEFRAG_FINISHED: "finished defragmenting|defragmented",
}
MESSAGE_FILTER = '"msg":"(' + "|".join(_MESSAGE_STARTS.values()) + ")"

_MAX_LINE_CHARS, _MAX_DISPLAYED_CHARS = 4000, 300
_MAX_CLOCK_ERROR_SECONDS = 10.0
_PATTERN_BY_KIND = {kind: re.compile(start) for kind, start in _MESSAGE_STARTS.items()}
_HEADER_PATTERN = re.compile(r'"ts":"([^"]+)".*?"msg":"([^"]*)')
_DURATION_PATTERN = re.compile(
    r'"(?:took|duration|exceeded-duration|retry-timeout|timeout)":"(?:(\d{1,4})m)?(\d{1,9}(?:\.\d+)?)(m?s)"'
)
_RESPONSE_SIZE_PATTERN = re.compile(r"range_response_count:\d+ size:(\d{1,12})")


def parse_log_events(
    counted_lines: Iterable[tuple[int, str]], now: float, clock_offset: float = 0.0
) -> tuple[LogEvent, ...]:
    """Return the events of the last minutes, at most one per kind and second, oldest first.

    Each line comes with the number of similar lines that it stands for. ``clock_offset`` is the host's clock
    minus this machine's.
    """
    events: dict[tuple[int, LogEventKind], LogEvent] = {}
    for count, line in counted_lines:
        event = _parse_line(line[:_MAX_LINE_CHARS], count, clock_offset)
        if event is None or not -_MAX_CLOCK_ERROR_SECONDS <= now - event.at <= HISTORY_WINDOW_SECONDS:
            continue
        key = (int(event.at), event.kind)
        if earlier := events.get(key):
            slowest = event if event.seconds > earlier.seconds else earlier
            event = replace(slowest, count=earlier.count + count)
        events[key] = event
    return tuple(
        replace(event, at=min(event.at, now), line=sanitize(event.line, _MAX_DISPLAYED_CHARS))
        for event in sorted(events.values(), key=lambda candidate: candidate.at)
    )


def _parse_line(line: str, count: int, clock_offset: float) -> LogEvent | None:
    header = _HEADER_PATTERN.search(line)
    if header is None:
        return None
    timestamp, message = header.groups()
    kind = next((kind for kind, pattern in _PATTERN_BY_KIND.items() if pattern.match(message)), None)
    logged_at = parse_time(timestamp)
    if kind is None or logged_at is None:
        return None
    if kind is LogEventKind.SLOW_REQUEST:
        size = _RESPONSE_SIZE_PATTERN.search(line)
        if '"error":"' in line:
            kind = LogEventKind.FAILED_REQUEST
        elif size and int(size[1]) >= LARGE_RESPONSE_BYTES:
            kind = LogEventKind.LARGE_READ
    seconds = 0.0
    if duration := _DURATION_PATTERN.search(line):
        minutes, number, unit = duration.groups()
        seconds = 60 * int(minutes or 0) + float(number) / (1000 if unit == "ms" else 1)
        message += f" ({seconds:.2f} s)"
    return LogEvent(kind, logged_at - clock_offset, seconds, count, message)
