"""The pair of files that cluster-backup.sh writes for each backup."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from enum import StrEnum
from functools import cached_property
from typing import Final

from etcdtui.model.backups.time_taken import OUR_CLOCK, HostClock, Moment, taken_at

DIRTY: Final = "__POSSIBLY_DIRTY__"
"""The marker in the file names of a backup that was taken with --force."""

PRE_RESTORE_PREFIX: Final = "before-restore-"
"""The name prefix of the directory in which a restore saves the previous state."""

_PACKED = re.compile(r"\.db\.(?:gz|zip|zst|xz|bz2)\Z")
_NAME = re.compile(
    r"^(?P<kind>snapshot|static_kuberesources)_(?P<stamp>\d{4}-\d\d-\d\d_\d{6})"
    rf"(?P<dirty>{DIRTY})?\.(?P<ext>db|tar\.gz|db\.(?:gz|zip|zst|xz|bz2))(?P<part>\.part)?\Z"
)


@dataclass(frozen=True, slots=True)
class FoundFile:
    """A file in a backup directory. ``modified`` is in epoch seconds, and ``mode`` has permission bits."""

    host: str
    directory: str
    name: str
    size: int
    modified: float
    mode: int = 0o600


class Completeness(StrEnum):
    """Completeness of a file set. Only COMPLETE counts as a backup."""

    COMPLETE = "2 files"
    WRITING = "being written"
    ONLY_SNAPSHOT = "only the snapshot"
    ONLY_RESOURCES = "only the resources"
    PACKED = "packed"
    HALF_WRITTEN = "half-written"
    EMPTY = "empty file"


@dataclass(frozen=True)
class BackupSet:
    """The files of one backup on one host, grouped by their time stamp, which is in the host's local time.

    Properties are cached, because every screen update reads them from all sets, and there may be thousands.
    """

    host: str
    directory: str
    stamp: str
    files: tuple[FoundFile, ...]
    dirty: bool = False
    writing: bool = False
    clock: HostClock = OUR_CLOCK

    @cached_property
    def moment(self) -> Moment | None:
        """Time of the backup; None if the stamp is not a date."""
        written = self.snapshot.modified if self.snapshot else self.finished
        return taken_at(self.stamp, written - self.clock.ahead, self.clock)

    @property
    def taken(self) -> float | None:
        """Time of the backup in epoch seconds."""
        return self.moment.at if self.moment else None

    @cached_property
    def snapshot(self) -> FoundFile | None:
        return next(
            (f for f in self.files if f.name.startswith("snapshot_") and f.name.endswith(".db")), None
        )

    @property
    def packed(self) -> FoundFile | None:
        """A snapshot that was compressed manually. Its contents are unknown until it is decompressed."""
        return next((f for f in self.files if _PACKED.search(f.name)), None)

    @cached_property
    def resources(self) -> FoundFile | None:
        return next((f for f in self.files if f.name.endswith(".tar.gz")), None)

    @property
    def partial(self) -> bool:
        return any(f.name.endswith(".part") for f in self.files)

    @cached_property
    def completeness(self) -> Completeness:
        """Completeness by names and sizes. A snapshot consists of 512-byte blocks and a 32-byte digest."""
        if self.writing:
            return Completeness.WRITING
        if self.partial:
            return Completeness.HALF_WRITTEN
        snapshot, resources = self.snapshot, self.resources
        if any(f.size == 0 for f in self.files):
            return Completeness.EMPTY
        if snapshot is not None and snapshot.size % 512 != 32:
            return Completeness.HALF_WRITTEN
        if snapshot is None and self.packed:
            return Completeness.PACKED
        if snapshot is None:
            return Completeness.ONLY_RESOURCES
        if resources is None:
            return Completeness.ONLY_SNAPSHOT
        return Completeness.COMPLETE

    @property
    def complete(self) -> bool:
        return self.completeness is Completeness.COMPLETE

    @property
    def size(self) -> int:
        """Total size of its files in bytes."""
        return sum(f.size for f in self.files)

    @property
    def finished(self) -> float:
        """Epoch seconds of the last write to any file."""
        return max((f.modified for f in self.files), default=0.0)


def stamp_of(name: str) -> str:
    """Return the time stamp in the name of a backup file, or "" for any other file."""
    match = _NAME.match(name)
    return match["stamp"] if match else ""


def join(
    files: Iterable[FoundFile],
    *,
    writing: frozenset[tuple[str, str]] = frozenset(),
    clocks: Mapping[str, HostClock] | None = None,
) -> tuple[BackupSet, ...]:
    """Group files into sets, newest first. Files with unknown names are ignored.

    ``writing`` holds the host and stamp of each backup that is being written. ``clocks`` maps hosts to their
    clocks.
    """
    known = clocks or {}
    groups: dict[tuple[str, str, str, bool], list[FoundFile]] = {}
    for file in files:
        match = _NAME.match(file.name)
        if match is None:
            continue
        key = (file.host, file.directory, match["stamp"], match["dirty"] is not None)
        groups.setdefault(key, []).append(file)
    sets = [
        BackupSet(
            host,
            directory,
            stamp,
            tuple(sorted(files_of_set, key=lambda f: f.name)),
            dirty,
            (host, stamp) in writing,
            known.get(host, OUR_CLOCK),
        )
        for (host, directory, stamp, dirty), files_of_set in groups.items()
    ]
    return tuple(sorted(sets, key=lambda s: (s.taken or 0.0, s.stamp, s.host), reverse=True))
