"""Finds what fills the disk of etcd's data: old member data, and the largest directories. No I/O."""

from dataclasses import dataclass

from etcdtui.model.cluster.storage.disk_contents import DiskContents, PathSize
from etcdtui.openshift.paths import Layout
from etcdtui.shell import load_script

_USAGE_SCRIPT = load_script("repair/disk_usage")
_MAX_DIRECTORIES = 40


@dataclass(frozen=True, slots=True)
class DiskUsage:
    """What takes up space on the disk.

    ``old_member_data`` is the data of replaced members, kept next to etcd's directory.
    """

    old_member_data: tuple[PathSize, ...] = ()
    contents: DiskContents | None = None  # None if nothing was measured


def build_usage_script(layout: Layout) -> tuple[str, ...]:
    """Return the command whose output ``parse_usage`` reads. It takes at most half a minute."""
    arguments = (layout.resolve(layout.data), layout.resolve("/var"))
    return (*layout.sudo, "sh", "-c", _USAGE_SCRIPT, "etcdtui-disk-usage", *arguments)


def parse_usage(lines: tuple[str, ...]) -> DiskUsage:
    """Parse the output of ``build_usage_script`` or of a member's probe. Other lines are skipped."""
    sizes_by_keyword: dict[str, list[PathSize]] = {"old": [], "folder": []}
    for line in lines:
        keyword, _, rest = line.partition(" ")
        kibibytes, _, path = rest.partition("\t")
        if keyword in sizes_by_keyword and kibibytes.isdecimal() and path.startswith("/"):
            sizes_by_keyword[keyword].append(PathSize(path, int(kibibytes) * 1024))
    contents = DiskContents(
        _drop_overlaps(sizes_by_keyword["folder"][:_MAX_DIRECTORIES]), "unmeasured" in lines
    )
    was_measured = contents.directories or contents.is_partial
    return DiskUsage(tuple(sizes_by_keyword["old"]), contents if was_measured else None)


def _drop_overlaps(directories: list[PathSize]) -> tuple[PathSize, ...]:
    """Return the large directories without counting any space twice.

    A directory gives way to a subdirectory that holds more than half of its size. Of the rest, only the
    outermost are kept.
    """
    deepest = [
        directory
        for directory in directories
        if not any(
            other.path.startswith(f"{directory.path}/") and other.size * 2 > directory.size
            for other in directories
        )
    ]
    return tuple(
        directory
        for directory in deepest
        if not any(directory.path.startswith(f"{other.path}/") for other in deepest)
    )


def build_remove_command(layout: Layout, paths: tuple[str, ...]) -> tuple[str, ...]:
    return (*layout.sudo, "rm", "-rf", "--", *paths)
