"""Finds what fills the disk of etcd's data: old member data, and the largest directories. No I/O."""

from __future__ import annotations

from dataclasses import dataclass

from etcdtui.openshift.paths import Layout
from etcdtui.shell import script

_USAGE = script("repair/disk_usage")
_FOLDERS = 40


@dataclass(frozen=True, slots=True)
class Usage:
    """A path with its size in bytes."""

    path: str
    size: int


@dataclass(frozen=True, slots=True)
class DiskUsage:
    """What takes up space on the disk.

    ``old_member_data`` is the data of replaced members, kept next to etcd's directory. ``directories`` are
    the largest ones, without overlaps.
    """

    old: tuple[Usage, ...] = ()
    folders: tuple[Usage, ...] = ()


def usage_script(layout: Layout) -> tuple[str, ...]:
    """Return the command whose output ``parse_usage`` reads. It takes at most half a minute."""
    arguments = (layout.at(layout.data), layout.at("/var"))
    return (*layout.sudo, "sh", "-c", _USAGE, "etcdtui-disk-usage", *arguments)


def parse_usage(lines: tuple[str, ...]) -> DiskUsage:
    told: dict[str, list[Usage]] = {"old": [], "folder": []}
    for line in lines:
        word, _, rest = line.partition(" ")
        number, _, path = rest.partition("\t")
        if word in told and number.isdecimal() and path.startswith("/"):
            told[word].append(Usage(path, int(number) * 1024))
    return DiskUsage(tuple(told["old"]), _apart(told["folder"][:_FOLDERS]))


def _apart(folders: list[Usage]) -> tuple[Usage, ...]:
    """Return, for each directory, the deepest subdirectory that still accounts for most of its size."""
    deepest = [
        one
        for one in folders
        if not any(other.path.startswith(f"{one.path}/") and other.size * 2 > one.size for other in folders)
    ]
    return tuple(
        one for one in deepest if not any(one.path.startswith(f"{other.path}/") for other in deepest)
    )


def remove(layout: Layout, paths: tuple[str, ...]) -> tuple[str, ...]:
    return (*layout.sudo, "rm", "-rf", "--", *paths)
