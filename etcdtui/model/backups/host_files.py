"""The pair of files that cluster-backup.sh writes for each backup."""

import re
import time
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from enum import StrEnum
from functools import cached_property
from typing import Final

from etcdtui.model.backups.time_taken import UNKNOWN_CLOCK, BackupTime, HostClock, resolve_backup_time

DIRTY_MARKER: Final = "__POSSIBLY_DIRTY__"
"""The marker in the file names of a backup that was taken with --force."""

PRE_RESTORE_PREFIX: Final = "before-restore-"
"""The name prefix of the directory in which a restore saves the previous state."""

PRE_UPDATE_PREFIX: Final = "upgrade-backup-"
"""The name prefix of the directory in which OpenShift saves a backup before an update."""

_RESTORE_DIRECTORY_PATTERN = re.compile(r"(?:/restore|-survivor|-undo)-(?P<stamp>\d{8}-\d{6})\Z")
_COMPRESSED_PATTERN = re.compile(r"\.db\.(?:gz|zip|zst|xz|bz2)\Z")
_FILE_NAME_PATTERN = re.compile(
    r"^(?P<kind>snapshot|static_kuberesources)_(?P<stamp>\d{4}-\d\d-\d\d_\d{6})"
    rf"(?P<dirty>{DIRTY_MARKER})?\.(?P<ext>db|tar\.gz|db\.(?:gz|zip|zst|xz|bz2))(?P<part>\.part)?\Z"
)


@dataclass(frozen=True, slots=True)
class ListedFile:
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
    COMPRESSED = "packed"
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
    files: tuple[ListedFile, ...]
    dirty: bool = False
    writing: bool = False
    clock: HostClock = UNKNOWN_CLOCK

    @cached_property
    def backup_time(self) -> BackupTime | None:
        """Time of the backup; None if the stamp is not a date."""
        written_at = self.snapshot.modified if self.snapshot else self.last_modified
        return resolve_backup_time(self.stamp, written_at - self.clock.seconds_ahead, self.clock)

    @property
    def taken_at(self) -> float | None:
        """Time of the backup in epoch seconds."""
        return self.backup_time.timestamp if self.backup_time else None

    @property
    def prepared_at(self) -> float | None:
        """When a restore or an undo wrote these files for its own use, or None for any other files."""
        match = _RESTORE_DIRECTORY_PATTERN.search(self.directory)
        if match is None:
            return None
        if match[0].startswith("/restore"):  # on a host, where the name may be in a colleague's time zone
            return self.last_modified - self.clock.seconds_ahead
        try:
            return time.mktime(time.strptime(match["stamp"], "%Y%m%d-%H%M%S"))
        except ValueError:
            return None

    @cached_property
    def snapshot(self) -> ListedFile | None:
        return next(
            (file for file in self.files if file.name.startswith("snapshot_") and file.name.endswith(".db")),
            None,
        )

    @property
    def compressed_snapshot(self) -> ListedFile | None:
        """A snapshot that was compressed manually. Its contents are unknown until it is decompressed."""
        return next((file for file in self.files if _COMPRESSED_PATTERN.search(file.name)), None)

    @cached_property
    def resources(self) -> ListedFile | None:
        return next((file for file in self.files if file.name.endswith(".tar.gz")), None)

    @property
    def has_partial_file(self) -> bool:
        return any(file.name.endswith(".part") for file in self.files)

    @cached_property
    def completeness(self) -> Completeness:
        """Completeness by names and sizes. A snapshot consists of 512-byte blocks and a 32-byte digest."""
        if self.writing:
            return Completeness.WRITING
        if self.has_partial_file:
            return Completeness.HALF_WRITTEN
        snapshot, resources = self.snapshot, self.resources
        if any(file.size == 0 for file in self.files):
            return Completeness.EMPTY
        if snapshot is not None and snapshot.size % 512 != 32:
            return Completeness.HALF_WRITTEN
        if snapshot is None and self.compressed_snapshot:
            return Completeness.COMPRESSED
        if snapshot is None:
            return Completeness.ONLY_RESOURCES
        if resources is None:
            return Completeness.ONLY_SNAPSHOT
        return Completeness.COMPLETE

    @property
    def is_complete(self) -> bool:
        return self.completeness is Completeness.COMPLETE

    @property
    def size(self) -> int:
        """Total size of its files in bytes."""
        return sum(file.size for file in self.files)

    @property
    def last_modified(self) -> float:
        """Epoch seconds of the last write to any file."""
        return max((file.modified for file in self.files), default=0.0)


def parse_stamp(name: str) -> str:
    """Return the time stamp in the name of a backup file, or "" for any other file."""
    match = _FILE_NAME_PATTERN.match(name)
    return match["stamp"] if match else ""


def group_files_into_sets(
    files: Iterable[ListedFile],
    *,
    writing: frozenset[tuple[str, str]] = frozenset(),
    clocks: Mapping[str, HostClock] | None = None,
) -> tuple[BackupSet, ...]:
    """Group files into sets, newest first. Files with unknown names are ignored.

    ``writing`` holds the host and stamp of each backup that is being written. ``clocks`` maps hosts to their
    clocks.
    """
    host_clocks = clocks or {}
    groups: dict[tuple[str, str, str, bool], list[ListedFile]] = {}
    for file in files:
        match = _FILE_NAME_PATTERN.match(file.name)
        if match is None:
            continue
        key = (file.host, file.directory, match["stamp"], match["dirty"] is not None)
        groups.setdefault(key, []).append(file)
    sets = [
        BackupSet(
            host,
            directory,
            stamp,
            tuple(sorted(files_of_set, key=lambda file: file.name)),
            dirty,
            (host, stamp) in writing,
            host_clocks.get(host, UNKNOWN_CLOCK),
        )
        for (host, directory, stamp, dirty), files_of_set in groups.items()
    ]
    if len(sets) < 2:  # as in each local directory, which saves working out its time
        return tuple(sets)
    return tuple(
        sorted(
            sets,
            key=lambda backup_set: (backup_set.taken_at or 0.0, backup_set.stamp, backup_set.host),
            reverse=True,
        )
    )
