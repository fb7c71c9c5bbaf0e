"""Formats the times and durations of log entries, in local time."""

import time

from etcdtui.model.logs.rows import LogRow
from etcdtui.text import format_short_duration


def format_log_time(at: float, *, date: bool = False, milliseconds: bool = False) -> str:
    """Format a time as 02:47:03, optionally with the date before it and milliseconds after it."""
    seconds, microseconds = divmod(round(at * 1e6), 1_000_000)
    text = time.strftime("%Y-%m-%d %H:%M:%S" if date else "%H:%M:%S", time.localtime(seconds))
    return f"{text}.{microseconds // 1000:03d}" if milliseconds else text


def format_time_zone(at: float) -> str:
    return time.strftime("%Z", time.localtime(at))


def is_same_day(at: float, other_at: float) -> bool:
    return time.localtime(at)[:3] == time.localtime(other_at)[:3]


def format_took(seconds: float | None) -> str:
    """Format a duration compactly, such as 0.4ms, 133ms, 2.1s or 3min. Return an empty string for None."""
    if seconds is None:
        return ""
    if seconds < 0.00995:
        return f"{seconds * 1000:.1f}ms"
    if seconds < 0.9995:
        return f"{seconds * 1000:.0f}ms"
    if seconds < 99.95:
        return f"{seconds:.1f}s"
    return f"{seconds / 60:.0f}min"


def format_line_count(count: int) -> str:
    return "1 line" if count == 1 else f"{count:,} lines"


def format_repetitions(row: LogRow) -> str:
    """Describe a folded row, as in "×14 in 3 min". Return an empty string for a single entry."""
    count = len(row.entries)
    if count == 1:
        return ""
    if row.shown.kind.is_block:
        return f"{count:,} lines"
    span_seconds = row.entries[-1].at - row.at
    return f"×{count:,} in {format_short_duration(span_seconds)}" if span_seconds >= 1 else f"×{count:,}"
