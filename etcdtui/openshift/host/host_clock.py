"""Offset of a host's clock, from the times that a script printed at its start and end.

The script ran between the request and its response. So the host's clock is ahead of the local one by at most
its first time minus the time of the request, and by at least its last time minus the time of the response.
The duration of the script does not matter, only that of the connection and the start of a shell.
"""

import re
from collections.abc import Iterable
from dataclasses import dataclass

from etcdtui.model.cluster.platform import MAX_CLOCK_SKEW_SECONDS

_ZONE_PATTERN = re.compile(r"([+-])(\d\d)([0-5]\d)\Z")
MAX_EXACT_SPREAD_SECONDS = 1.5  # if the two bounds are at most this far apart, their midpoint counts as exact
_EPOCH_PATTERN = re.compile(r"(\d{9,12})(?:\.(\d{1,9}))?\Z")


@dataclass(frozen=True, slots=True)
class RequestTimes:
    """Start and end of a script by the local clock, in epoch seconds."""

    started: float
    finished: float


def parse_first_time(lines: Iterable[str]) -> float | None:
    """Return the first time in these lines, in epoch seconds.

    A time in whole seconds counts as the middle of that second.
    """
    for line in lines:
        match = _EPOCH_PATTERN.match(line.strip())
        if match:
            seconds, fraction = match.groups()
            return int(seconds) + (float(f"0.{fraction}") if fraction else 0.5)
    return None


def parse_utc_offset(zone: str) -> int | None:
    """Parse the output of ``date +%z`` into local time minus UTC in seconds. Return None if it is invalid."""
    match = _ZONE_PATTERN.match(zone)
    if match is None:
        return None
    sign, hours, minutes = match.groups()
    seconds = int(hours) * 3600 + int(minutes) * 60
    return -seconds if sign == "-" else seconds


def measure_clock_offset(
    start_lines: Iterable[str], end_lines: Iterable[str], request_times: RequestTimes | None
) -> tuple[float | None, float]:
    """Return the host clock minus the local clock, and the margin of error, in seconds.

    For a slow response the offset is None unless both bounds show that the clock is wrong. ``start_lines``
    and ``end_lines`` are the output lines with the times at the start and the end of the script.
    """
    host_start, host_end = parse_first_time(start_lines), parse_first_time(end_lines)
    if host_start is None or request_times is None:
        return None, 0.0
    upper_bound = host_start - request_times.started
    lower_bound = (host_start if host_end is None else host_end) - request_times.finished
    middle, error = (lower_bound + upper_bound) / 2, (upper_bound - lower_bound) / 2
    if abs(upper_bound - lower_bound) <= MAX_EXACT_SPREAD_SECONDS:
        return middle, 0.0
    # The error is negative if the local clock was set back in the meantime.
    is_certainly_skewed = 0 < error < abs(middle) - MAX_CLOCK_SKEW_SECONDS
    return (middle, error) if is_certainly_skewed else (None, 0.0)
