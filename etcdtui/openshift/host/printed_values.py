"""Parsers for what several host scripts print: lines by their first word, disk space, OpenSSL's dates."""

import re
import ssl
from collections.abc import Iterable, Mapping, Sequence

from etcdtui.model.cluster.platform import DiskSpace

_DF_PATTERN = re.compile(r"\s(\d{1,20})\s+(-?\d{1,20})\s+(-?\d{1,20})\s+(?:\d+%|-)\s+(/.*)")


def group_by_keyword(lines: Iterable[str]) -> dict[str, list[str]]:
    """Group lines by their first word, keeping the rest of each line."""
    sections: dict[str, list[str]] = {}
    for line in lines:
        keyword, _, rest = line.partition(" ")
        sections.setdefault(keyword, []).append(rest)
    return sections


def get_first_line(sections: Mapping[str, Sequence[str]], keyword: str) -> str:
    return next(iter(sections.get(keyword, ())), "").strip()


def parse_disk_space(blocks: str, inodes: str = "") -> DiskSpace | None:
    """Parse a line of ``df -Pk``, and one of ``df -Pi`` for the same disk. Return None if invalid."""
    block_match = _DF_PATTERN.search(" " + blocks)
    if block_match is None:
        return None
    total_kib, _used_kib, free_kib, mount_point = block_match.groups()
    inodes_free = None
    if inode_match := _DF_PATTERN.search(" " + inodes):
        total_inodes, _used_inodes, free_inodes, _ = inode_match.groups()
        if int(total_inodes):  # filesystems without a fixed number of inodes (btrfs) report 0 of 0
            inodes_free = max(0, int(free_inodes))
    return DiskSpace(
        path=mount_point.strip(),
        total=int(total_kib) * 1024,
        free=max(0, int(free_kib)) * 1024,
        inodes_free=inodes_free,
    )


def parse_openssl_date(text: str) -> float | None:
    """Parse a date such as ``Nov 23 02:00:04 2026 GMT`` into epoch seconds. Return None if invalid."""
    try:
        return float(ssl.cert_time_to_seconds(text.strip()))
    except ValueError:
        return None
