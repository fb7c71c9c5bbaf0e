"""Backup locations (hosts, this machine and stores), the copies in them, and backups with all their copies.

A host keeps its own backups in a single directory. Copies on another host, on this machine and in stores have
one directory per backup (``format_backup_directory_name``), which in a store is below the cluster's name.
This module is pure.
"""

from __future__ import annotations

import posixpath
from dataclasses import dataclass, field
from enum import StrEnum
from functools import cached_property
from typing import Final

from etcdtui.model.backups.file_names import AGE
from etcdtui.model.backups.host_files import PRE_RESTORE_PREFIX, BackupSet, FoundFile
from etcdtui.model.backups.manifest import File, Manifest
from etcdtui.model.backups.origin import RunningCluster, identify
from etcdtui.model.backups.time_taken import Moment, age_of
from etcdtui.model.backups.verification import ADDED_DIGEST, RESTORED, Check, Outcome
from etcdtui.model.readings import Reading

_CHUNK = 64 * 1024  # encryption adds a 16-byte tag to each chunk
_HEADERS = range(100, 64 * 1024)  # from one recipient to hundreds


class LocationKind(StrEnum):
    """The kinds of backup location, in display order."""

    HOST = "host"
    HERE = "here"
    STORE = "store"


@dataclass(frozen=True, slots=True)
class Location:
    """A backup location.

    ``name`` is the host or the store, or "here" for this machine. ``on_host`` means that this machine is
    itself a host of the cluster.
    """

    kind: LocationKind
    name: str = "here"
    on_host: bool = field(default=False, compare=False)

    @property
    def label(self) -> str:
        return "here" if self.kind is LocationKind.HERE else self.name

    @property
    def is_host(self) -> bool:
        return self.kind is LocationKind.HOST

    @property
    def on_cluster(self) -> bool:
        """Whether it would be lost with the cluster."""
        return self.is_host or self.on_host


HERE: Final = Location(LocationKind.HERE)


@dataclass(frozen=True, slots=True)
class BackupCopy:
    """The files of one backup in one location.

    ``file_set.host`` is the location's name, and ``file_set.directory`` is a directory or a prefix.
    ``manifest_error`` says why the manifest is invalid. If the copy is ``encrypted``, ``file_set`` has the
    original file names, without ENCRYPTED_SUFFIX, but the sizes of the encrypted files.
    """

    place: Location
    set: BackupSet
    manifest: Manifest | None = None
    trouble: str = ""
    encrypted: bool = False
    unread: bool = False  # the manifest exists but has not been read yet

    @property
    def complete(self) -> bool:
        """Whether both files exist, by their names and sizes."""
        if not self.encrypted:
            return self.set.complete
        there = self.set
        both = there.snapshot is not None and there.resources is not None
        return both and all(f.size for f in there.files) and not (there.partial or there.writing)

    @property
    def fits(self) -> bool:
        """Whether a manifest exists and lists files with these names and sizes."""
        manifest = self.manifest
        if manifest is None or self.trouble:
            return False
        pairs = ((self.set.snapshot, manifest.snapshot), (self.set.resources, manifest.resources))
        return all(self._is(found, file) for found, file in pairs)

    @property
    def proven(self) -> bool:
        """Whether the copy is complete and its sizes match those recorded by a successful verification."""
        return self.manifest is not None and self.manifest.good and self.fits and self.complete

    def stored_name(self, file: FoundFile) -> str:
        """Return the name that a file actually has in this location."""
        return file.name + AGE if self.encrypted else file.name

    def _is(self, stored: FoundFile | None, recorded: File | None) -> bool:
        if stored is None or recorded is None:
            return stored is None and recorded is None
        if not self.encrypted:
            return (stored.name, stored.size) == (recorded.name, recorded.size)
        if stored.name != recorded.name:
            return False
        exact = {file.size for file in self._sealed if file.name == self.stored_name(stored)}
        if exact:
            return stored.size in exact
        sealed = recorded.size + 16 + 16 * max(1, -(-recorded.size // _CHUNK))
        return stored.size - sealed in _HEADERS

    @property
    def _sealed(self) -> tuple[File, ...]:
        """Encrypted files that the manifest lists for this location; empty if none are listed."""
        copies = self.manifest.copies if self.manifest else ()
        return tuple(file for copy in copies if copy.place == self.place.name for file in copy.encrypted)


@dataclass(frozen=True)
class Backup:
    """A backup with its copies in all locations. ``manifest`` comes from a verified copy if there is one.

    Properties are cached for the same reason as in ``BackupSet``.
    """

    stamp: str
    dirty: bool
    copies: tuple[BackupCopy, ...]
    manifest: Manifest | None = None

    @cached_property
    def moment(self) -> Moment | None:
        """Time of the backup, from its manifest or else from the most reliable copy; None if unknown."""
        if self.manifest is not None:
            return Moment(self.manifest.taken.timestamp(), True)
        found = [moment for copy in self.copies if (moment := copy.set.moment)]
        return min(found, key=lambda moment: (not moment.sure, moment.at), default=None)

    @property
    def taken(self) -> float | None:
        """Time of the backup in epoch seconds."""
        moment = self.moment
        return moment.at if moment else None

    def age(self, now: float) -> float | None:
        """Return the seconds since the backup, or None if it has no date or one in the future by the local
        clock.
        """
        return age_of(self.taken, now)

    @property
    def complete(self) -> bool:
        return any(copy.complete for copy in self.copies)

    @cached_property
    def proven(self) -> bool:
        return any(copy.proven for copy in self.copies)

    @property
    def off_cluster(self) -> bool:
        """Whether a verified copy would survive the loss of the cluster."""
        return any(copy.proven and not copy.place.on_cluster for copy in self.copies)

    @property
    def places(self) -> tuple[str, ...]:
        """Labels of its locations: hosts, this machine, stores."""
        return tuple(dict.fromkeys(copy.place.label for copy in self.copies))

    @property
    def size(self) -> int:
        """Size of its files in bytes, before encryption if known."""
        if self.manifest is not None:
            resources = self.manifest.resources
            return self.manifest.snapshot.size + (resources.size if resources else 0)
        return max((copy.set.size for copy in self.copies), default=0)

    @property
    def revision(self) -> int | None:
        return self.manifest.revision if self.manifest else None

    @property
    def database_copy(self) -> bool:
        """Whether it was made from a copy of etcd's database file instead of a snapshot."""
        return self.manifest is not None and any(c.name == ADDED_DIGEST for c in self.manifest.checks)

    @cached_property
    def pre_restore(self) -> bool:
        """Whether a restore took it to save the previous state. Such a backup is forced, so it is always
        dirty.
        """
        directories = (copy.set.directory for copy in self.copies if copy.place.is_host)
        return any(posixpath.basename(path).startswith(PRE_RESTORE_PREFIX) for path in directories)

    @property
    def failed_rehearsal(self) -> Check | None:
        """The failed rehearsal check of any copy. It applies to all copies, since they are identical."""
        checks = (check for copy in self.copies if copy.manifest for check in copy.manifest.checks)
        return next((c for c in checks if c.name == RESTORED and c.outcome is Outcome.FAILED), None)

    def copy_in(self, place: Location) -> BackupCopy | None:
        """Return the copy in ``location``, preferring a verified one if there are several."""
        there = [copy for copy in self.copies if copy.place == place]
        return next((copy for copy in there if copy.proven), there[0] if there else None)

    def foreign(self, cluster: RunningCluster) -> bool | None:
        """Return whether the backup belongs to another cluster, or None if that is unknown."""
        return identify(self.manifest, cluster).foreign


@dataclass(frozen=True, slots=True)
class LocationView:
    """A backup location with its contents at the last listing."""

    place: Location
    sets: Reading[tuple[BackupCopy, ...]] = field(default_factory=Reading)

    @property
    def listed(self) -> bool:
        """Whether the listing is current."""
        return self.sets.problem is None and self.sets.value is not None
