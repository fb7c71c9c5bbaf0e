"""Offset of a host's clock, from the times that a script printed at its start and end.

The script ran between the request and its response. So the host's clock is ahead of the local one by at most
its first time minus the time of the request, and by at least its last time minus the time of the response.
The duration of the script does not matter, only that of the connection and the start of a shell.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from dataclasses import dataclass

from etcdtui.model.cluster.platform import CLOCK_LIMIT

_ZONE = re.compile(r"([+-])(\d\d)([0-5]\d)\Z")
VAGUE = 1.5  # if the two bounds are at most this far apart, their midpoint counts as exact
_DATE = re.compile(r"(\d{9,12})(?:\.(\d{1,9}))?\Z")


@dataclass(frozen=True, slots=True)
class Asked:
    """Start and end of a script by the local clock, in epoch seconds."""

    began: float
    ended: float


def first_time(lines: Iterable[str]) -> float | None:
    """Return the first time in these lines, in epoch seconds.

    A time in whole seconds counts as the middle of that second.
    """
    for line in lines:
        match = _DATE.match(line.strip())
        if match:
            return int(match[1]) + (float(f"0.{match[2]}") if match[2] else 0.5)
    return None


def utc_offset(zone: str) -> int | None:
    """Parse the output of ``date +%z`` into local time minus UTC in seconds. Return None if it is invalid."""
    match = _ZONE.match(zone)
    if match is None:
        return None
    seconds = int(match[2]) * 3600 + int(match[3]) * 60
    return -seconds if match[1] == "-" else seconds


def measure(first: Iterable[str], last: Iterable[str], asked: Asked | None) -> tuple[float | None, float]:
    """Return the host clock minus the local clock, and the margin of error, in seconds.

    For a slow response the offset is None unless both bounds show that the clock is wrong. ``start_lines``
    and ``end_lines`` are the output lines with the times at the start and the end of the script.
    """
    began, ended = first_time(first), first_time(last)
    if began is None or asked is None:
        return None, 0.0
    most = began - asked.began
    least = (began if ended is None else ended) - asked.ended
    middle, error = (least + most) / 2, (most - least) / 2
    if abs(most - least) <= VAGUE:
        return middle, 0.0
    # The bounds are in the wrong order if the local clock was set back in the meantime.
    return (middle, error) if 0 < error < abs(middle) - CLOCK_LIMIT else (None, 0.0)
