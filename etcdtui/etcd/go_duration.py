"""Durations as Go prints them, in etcd's logs and etcdctl's output."""

import durationpy


def parse_go_duration(text: str) -> float | None:
    """Return the seconds in a duration such as 5.2ms, 1m2.5s or 812µs, or None if it is not one."""
    try:
        return durationpy.from_str(text).total_seconds()
    except ValueError:
        return None
