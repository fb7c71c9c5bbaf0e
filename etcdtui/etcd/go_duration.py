"""Durations as Go prints them, in etcd's logs and etcdctl's output."""

from __future__ import annotations

import re

_PART_PATTERN = re.compile(r"(\d{1,9}(?:\.\d{0,12})?)(ns|[µμu]s|ms|s|m|h)")
_SECONDS_BY_UNIT = {"ns": 1e-9, "µs": 1e-6, "μs": 1e-6, "us": 1e-6, "ms": 1e-3, "s": 1, "m": 60, "h": 3600}


def parse_go_duration(text: str) -> float | None:
    """Return the seconds in a duration such as 5.2ms, 1m2.5s or 812µs, or None if it is not one."""
    total, position = 0.0, 0
    while match := _PART_PATTERN.match(text, position):
        total += float(match[1]) * _SECONDS_BY_UNIT[match[2]]
        position = match.end()
    return total if text and position == len(text) else None
