"""Finds the messages in etcd's log that show a delay or explain one, with their times and durations.

Lines may be truncated, so they are not parsed as JSON.
"""

import re
from collections.abc import Iterable
from dataclasses import replace

from etcdtui.etcd.go_duration import parse_go_duration
from etcdtui.etcd.logs.catalogue import DELAYS, KNOWN_MESSAGES
from etcdtui.etcd.logs.line_formats import parse_allowed_heartbeat_pause, parse_log_time
from etcdtui.model.cluster.measurements.latency import HISTORY_WINDOW_SECONDS
from etcdtui.model.cluster.measurements.profile import LARGE_RESPONSE_BYTES, LogEvent, LogEventKind
from etcdtui.text import sanitize

_MESSAGE_STARTS = "|".join(known.pattern.replace("^", "") for known in KNOWN_MESSAGES if known.delay)
MESSAGE_FILTER = f'"msg":"({_MESSAGE_STARTS})'  # for grep -E

_MAX_LINE_CHARS, _MAX_DISPLAYED_CHARS = 4000, 300
_MAX_CLOCK_ERROR_SECONDS = 10.0
_HEADER_PATTERN = re.compile(r'"ts":"([^"]+)".*?"msg":"([^"]*)')
_TRACE_FIELDS_PATTERN = re.compile(r'","trace_id":(\d+),"operation":"')  # before etcd 3.7, in the message
_DURATION_PATTERN = re.compile(r'"(?:took|duration|exceeded-duration|retry-timeout|timeout)":"([^"]+)"')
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
    header = _HEADER_PATTERN.search(_TRACE_FIELDS_PATTERN.sub(r"[\1] ", line))
    if header is None:
        return None
    timestamp, message = header.groups()
    kind = DELAYS.match_start(message)
    if kind is None or (logged_at := parse_log_time(timestamp)) is None:
        return None
    if kind is LogEventKind.SLOW_REQUEST:
        size = _RESPONSE_SIZE_PATTERN.search(line)
        if '"error":"' in line:
            kind = LogEventKind.FAILED_REQUEST
        elif size and int(size[1]) >= LARGE_RESPONSE_BYTES:
            kind = LogEventKind.LARGE_READ
    seconds = 0.0
    if duration := _DURATION_PATTERN.search(line):
        seconds = parse_go_duration(duration[1]) or 0.0
        if kind is LogEventKind.LATE_HEARTBEAT:
            seconds += parse_allowed_heartbeat_pause(line)
        message += f" ({seconds:.2f} s)"
    return LogEvent(kind, logged_at - clock_offset, seconds, count, message)
