"""Parsers for what several host scripts print: lines by their first word, disk space, OpenSSL's dates."""

from __future__ import annotations

import calendar
import re
from collections.abc import Iterable, Mapping, Sequence

from etcdtui.model.cluster.platform import DiskSpace

_DF = re.compile(r"\s(\d{1,20})\s+(-?\d{1,20})\s+(-?\d{1,20})\s+(?:\d+%|-)\s+(/.*)")
_DATE = re.compile(r"([A-Z][a-z]{2}) +(\d{1,2}) (\d\d):(\d\d):(\d\d) ([1-9]\d{3}) GMT\Z")
_MONTHS = ("Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec")


def by_word(lines: Iterable[str]) -> dict[str, list[str]]:
    """Group lines by their first word, keeping the rest of each line."""
    found: dict[str, list[str]] = {}
    for line in lines:
        word, _, rest = line.partition(" ")
        found.setdefault(word, []).append(rest)
    return found


def first_line(found: Mapping[str, Sequence[str]], word: str) -> str:
    return next(iter(found.get(word, ())), "").strip()


def disk_space(blocks: str, inodes: str = "") -> DiskSpace | None:
    """Parse a line of ``df -Pk``, and one of ``df -Pi`` for the same disk. Return None if invalid."""
    space = _DF.search(" " + blocks)
    if space is None:
        return None
    names = _DF.search(" " + inodes)
    return DiskSpace(
        path=space[4].strip(),
        total=int(space[1]) * 1024,
        free=max(0, int(space[3])) * 1024,
        # Filesystems without a fixed number of inodes (btrfs) report 0 of 0.
        inodes_free=max(0, int(names[3])) if names and int(names[1]) else None,
    )


def openssl_date(text: str) -> float | None:
    """Parse a date such as ``Nov 23 02:00:04 2026 GMT`` into epoch seconds. Return None if invalid."""
    match = _DATE.match(text.strip())
    if match is None or match[1] not in _MONTHS:
        return None
    day, hour, minute, second, year = (int(match[i]) for i in range(2, 7))
    return float(calendar.timegm((year, _MONTHS.index(match[1]) + 1, day, hour, minute, second, 0, 0, 0)))
