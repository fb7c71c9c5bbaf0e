"""Splits a line into time, level and message, for each format that etcd, the kubelet and CRI-O write."""

import json
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from datetime import UTC, datetime

from etcdtui.etcd.go_duration import parse_go_duration
from etcdtui.model.logs.entries import LogLevel

ISO_TIME = r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:[.,]\d+)?(?:Z|[+-]\d\d:?\d\d)"
COLOUR_PATTERN = re.compile(r"\x1b\[[\d;]*m")
MONTHS = ("Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec")
MAX_EPOCH_SECONDS = 4e9  # Later times are corrupt, and some could not be formatted.
_DAY_SECONDS = 86400

LEVELS_BY_NAME = {
    **dict.fromkeys(("debug", "trace", "d", "t"), LogLevel.DEBUG),
    **dict.fromkeys(("info", "notice", "i", "n"), LogLevel.INFO),
    **dict.fromkeys(("warn", "warning", "w"), LogLevel.WARN),
    **dict.fromkeys(("error", "dpanic", "e"), LogLevel.ERROR),
    **dict.fromkeys(("fatal", "panic", "critical", "f", "c"), LogLevel.FATAL),
}
_SLASHED_TIME = r"(?P<time>\d{4}/\d\d/\d\d \d\d:\d\d:\d\d(?:\.\d+)?)"
_HEADER_PATTERNS = tuple(
    re.compile(pattern)
    for pattern in (
        r"(?P<level>[IWEF])(?P<month>\d\d)(?P<day>\d\d) (?P<clock>[\d:.]{8,}) +\d+ [^ \]]+\] ",  # klog
        r"(?P<time>\d{4}-\d\d-\d\d \d\d:\d\d:\d\d\.\d+) (?P<level>[TDINWEC]) \| ",  # etcd up to 3.4
        rf"(?:raft)?{_SLASHED_TIME} (?P<level>DEBUG|INFO|WARN|WARNING|ERROR|FATAL|PANIC): ",  # raft, gRPC
        rf"(?P<level>INFO|WARNING|ERROR|FATAL): {_SLASHED_TIME} ",  # older gRPC
        rf"{_SLASHED_TIME} ",  # Go's standard logger
        rf"(?P<time>{ISO_TIME})\t(?P<level>[a-zA-Z]+)\t(?:\S+\.go:\d+\t)?",  # zap's console format
        r'time="(?P<time>[^"]+)" level=(?P<level>\w+) msg=',  # CRI-O
    )
)
_QUOTED_PATTERN = re.compile(r'"([^"\\]*(?:\\.[^"\\]*)*)"(.*)', re.DOTALL)
_TRUNCATED_FIELD_PATTERN = re.compile(r'"([\w-]+)": ?"([^"\\]*(?:\\.[^"\\]*)*)')
_EXPECTED_DURATION_PATTERN = re.compile(r'"expected-duration": ?"([^"]+)"')
_HEARTBEAT_INTERVAL_PATTERN = re.compile(r"exceeded the (\S+) timeout for ")
KLOG_PATTERN = re.compile(r"[IWEF]\d{4} ")  # of oc, an operator or the kubelet, but never of etcd
PANIC_PREFIXES = ("panic: ", "fatal error: ", "unexpected fault address", "SIGQUIT: ", "SIGSEGV: ")


@dataclass(frozen=True, slots=True)
class SplitLine:
    """The parts of a line. ``at`` and ``level`` are None if it has none. Nothing is sanitized."""

    message: str
    at: float | None = None
    level: LogLevel | None = None
    fields: Mapping[str, object] = field(default_factory=dict)

    @property
    def message_with_error(self) -> str:
        parts = (self.message, self.fields.get("remote-addr"), self.fields.get("error"))
        return ": ".join(part for part in parts if isinstance(part, str))


def split_line(text: str, reference_time: float) -> SplitLine:
    """Split a line without its runtime or journal prefix. A time without a year gets ``reference_time``'s."""
    if text.startswith("{") and (split := _split_json(text)) is not None:
        return split
    match = next(filter(None, (pattern.match(text) for pattern in _HEADER_PATTERNS)), None)
    if match is None:
        return SplitLine(text)
    parts = match.groupdict()
    if "month" in parts:
        at = parse_time_without_year(int(parts["month"]), int(parts["day"]), parts["clock"], reference_time)
    else:
        at = parse_log_time(parts["time"].replace("/", "-").removesuffix(" UTC"))
    message = text[match.end() :]
    if quoted := _QUOTED_PATTERN.match(message):  # structured klog and CRI-O put fields after the message
        unescaped = quoted[1].replace('\\"', '"')
        message = f"{unescaped}:{quoted[2]}" if quoted[2] else unescaped
    return SplitLine(message, at, LEVELS_BY_NAME.get(parts.get("level", "").lower()))


def extract_message(line: str) -> str:
    """Return the readable text of a line: for zap JSON, its message and error. It is not sanitized."""
    split = _split_json(line) if line.startswith("{") else None
    return line if split is None else split.message_with_error


def _split_json(text: str) -> SplitLine | None:
    try:
        fields = json.loads(text)
    except ValueError, RecursionError:
        fields = dict(_TRUNCATED_FIELD_PATTERN.findall(text))
    message = fields.pop("msg", None)
    if not isinstance(message, str):
        return None
    level = LEVELS_BY_NAME.get(str(fields.pop("level", "")).lower())
    return SplitLine(message, parse_log_time(str(fields.pop("ts", ""))), level, fields)


def parse_log_time(text: str) -> float | None:
    """Parse an ISO 8601 time, which is UTC unless it has a zone, or epoch seconds. Return None if invalid."""
    try:
        if text[4:5] == "-":
            moment = datetime.fromisoformat(text)
            at = (moment if moment.tzinfo else moment.replace(tzinfo=UTC)).timestamp()
        else:
            at = float(text)
    except ValueError, OverflowError:
        return None
    return at if 0 <= at < MAX_EPOCH_SECONDS else None


def parse_time_without_year(month: int, day: int, clock: str, reference_time: float) -> float | None:
    """Return the latest such UTC time that is at most a day after ``reference_time``, or None if invalid."""
    latest = reference_time + _DAY_SECONDS
    latest_year = datetime.fromtimestamp(latest, UTC).year
    for year in (latest_year, latest_year - 1):
        at = parse_log_time(f"{year}-{month:02d}-{day:02d}T{clock}")
        if at is not None and at <= latest:
            return at
    return None


def parse_allowed_heartbeat_pause(text: str) -> float:
    """Return the seconds that a late heartbeat's line leaves out, because it reports only the excess."""
    if match := _EXPECTED_DURATION_PATTERN.search(text):
        return parse_go_duration(match[1]) or 0.0
    if match := _HEARTBEAT_INTERVAL_PATTERN.search(text):  # etcd allows two intervals.
        return 2 * (parse_go_duration(match[1]) or 0.0)
    return 0.0
