"""Notices that a directory's share is not mounted. A backup would then land on this machine's own disk."""

import os
import re
import shlex
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from urllib.parse import quote

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.stores.base import StoreFault

FSTAB = Path("/etc/fstab")
UNIT_DIRECTORY = Path("/etc/systemd/system")
MOUNT_TABLE = Path("/proc/self/mounts")


def require_mounted(store_name: str, directory: Path, state_directory: Path | None = None) -> None:
    """Raise StoreFault if a mount that is configured, or was seen before, is missing under ``directory``."""
    real_directory = Path(os.path.realpath(directory))
    # Only the table shows a bind mount within one file system.
    mounted = set(_read_mount_points(MOUNT_TABLE))
    sources = dict(_list_configured_mounts())
    for path in (directory, real_directory):
        for point in (path, *path.parents):
            real_point = Path(os.path.realpath(point))
            if real_point in mounted or os.path.ismount(real_point):
                break
            if point in sources:
                raise StoreFault(
                    f"{store_name} is unavailable: nothing is mounted at {point}.",
                    f"Mount the share, or remove it from {sources[point]}.",
                )
    if state_directory is None:
        return
    # A share that is mounted by hand takes its subdirectories with it, and leaves only its mount point.
    record = state_directory / "mounts" / quote(str(real_directory), safe="")
    if os.path.ismount(real_directory):
        with suppress(OSError):  # a store must work without a state directory
            state_directory.mkdir(mode=0o700, parents=True, exist_ok=True)
            record.mkdir(parents=True, exist_ok=True)
    elif real_directory not in mounted and os.path.exists(record):
        raise StoreFault(
            f"{store_name} is unavailable: nothing is mounted at {directory} any more.",
            Advice(
                "Mount the share. If this is now an ordinary directory, run:",
                ShellCommand(shlex.join(("rmdir", str(record)))),
            ),
        )


def _list_configured_mounts() -> Iterator[tuple[Path, Path]]:
    """Yield each mount point with the file that names it."""
    yield from ((point, FSTAB) for point in _read_mount_points(FSTAB))
    for unit in UNIT_DIRECTORY.glob("*.mount"):
        for where in re.findall(r"^\s*Where\s*=\s*(/.*?)\s*$", _read_text(unit), re.MULTILINE):
            yield Path(where), unit


def _read_mount_points(table: Path) -> Iterator[Path]:
    """Read the second column of a file in the format of fstab, where a space is an octal escape."""
    for point in re.findall(r"^[ \t]*[^#\s]\S*[ \t]+(/\S*)", _read_text(table), re.MULTILINE):
        yield Path(re.sub(r"\\([0-7]{3})", lambda escape: chr(int(escape[1], 8)), point))


def _read_text(path: Path) -> str:
    try:
        return os.fsdecode(path.read_bytes())
    except OSError:
        return ""
