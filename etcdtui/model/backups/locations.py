"""Backup locations (hosts, this machine and stores), the copies in them, and backups with all their copies.

A host keeps its own backups in a single directory. Copies on another host, on this machine and in stores have
one directory per backup (``format_backup_directory_name``), which in a store is below the cluster's name.
This module is pure.
"""

import posixpath
from dataclasses import dataclass, field
from enum import StrEnum
from functools import cached_property
from typing import Final

from etcdtui.model.backups.copy_readings import SnapshotContents
from etcdtui.model.backups.file_names import ENCRYPTED_SUFFIX
from etcdtui.model.backups.host_files import (
    PRE_RESTORE_PREFIX,
    PRE_UPDATE_PREFIX,
    BackupSet,
    Completeness,
    ListedFile,
)
from etcdtui.model.backups.manifest import Manifest, ManifestFile
from etcdtui.model.backups.origin import RunningCluster, identify_origin
from etcdtui.model.backups.time_taken import BackupTime, compute_backup_age
from etcdtui.model.backups.verification import ADDED_DIGEST_CHECK, REHEARSAL_CHECK, Check, CheckOutcome
from etcdtui.model.sources.readings import Reading

_AGE_NONCE_BYTES = 16  # at the start of the encrypted payload
_AGE_CHUNK_BYTES = 64 * 1024
_AGE_TAG_BYTES = 16  # added to each chunk
_AGE_HEADER_BYTES_RANGE = range(100, 64 * 1024)  # from one recipient to hundreds

LOCAL_LABEL = "local"  # this machine, in a list of locations
MAX_LEASE_AGE_SECONDS = 20.0  # each kubelet renews one every 10 s


class LocationKind(StrEnum):
    """The kinds of backup location, in display order."""

    HOST = "host"
    LOCAL = "here"
    STORE = "store"


@dataclass(frozen=True, slots=True)
class Location:
    """A backup location.

    ``name`` is the host or the store, or "here" for this machine. It is what files, JSON and metrics have,
    whereas people see ``label`` or ``phrase``. ``on_host`` means that it is on this machine, which is a host
    of the cluster.
    """

    kind: LocationKind
    name: str = "here"
    on_host: bool = field(default=False, compare=False)

    @property
    def label(self) -> str:
        if self.kind is LocationKind.LOCAL:
            return LOCAL_LABEL
        return f"{self.kind}:{self.name}" if self.name == LOCAL_LABEL else self.name

    @property
    def phrase(self) -> str:
        """The location within a sentence: on this machine, on masternode2, in “nas”."""
        if self.kind is LocationKind.LOCAL:
            return "on this machine"
        return f"on {self.name}" if self.is_host else f"in “{self.name}”"

    @property
    def is_host(self) -> bool:
        return self.kind is LocationKind.HOST

    @property
    def is_on_cluster(self) -> bool:
        """Whether it would be lost with the cluster."""
        return self.is_host or self.on_host


LOCAL_MACHINE: Final = Location(LocationKind.LOCAL)


@dataclass(frozen=True, slots=True)
class BackupCopy:
    """The files of one backup in one location.

    ``file_set.host`` is the location's name, and ``file_set.directory`` is a directory or a prefix.
    ``manifest_error`` says why the manifest is invalid. If the copy is ``encrypted``, ``file_set`` has the
    original file names, without ENCRYPTED_SUFFIX, but the sizes of the encrypted files. ``contents``,
    ``damage`` and ``read_error`` come from a ``CopyReading``, and the latter also from a store's listing.
    """

    location: Location
    file_set: BackupSet
    manifest: Manifest | None = None
    manifest_error: str = ""
    encrypted: bool = False
    manifest_unread: bool = False  # the manifest exists but has not been read yet
    contents: SnapshotContents | None = None
    damage: str = ""
    read_error: str = ""

    @property
    def is_complete(self) -> bool:
        """Whether both files exist, by their names and sizes."""
        if not self.encrypted:
            return self.file_set.is_complete
        file_set = self.file_set
        has_both_files = file_set.snapshot is not None and file_set.resources is not None
        return (
            has_both_files
            and all(file.size for file in file_set.files)
            and not (file_set.has_partial_file or file_set.writing)
        )

    @property
    def is_packed(self) -> bool:
        """Whether it would be complete once its snapshot is unpacked."""
        return self.file_set.completeness is Completeness.COMPRESSED and self.file_set.resources is not None

    @property
    def has_both_files(self) -> bool:
        """Whether it is a backup, packed or not, as opposed to a part of one."""
        return self.is_complete or self.is_packed

    @property
    def matches_manifest(self) -> bool:
        """Whether a manifest exists and lists files with these names and sizes."""
        manifest = self.manifest
        if manifest is None or self.manifest_error:
            return False
        pairs = ((self.file_set.snapshot, manifest.snapshot), (self.file_set.resources, manifest.resources))
        return all(self._matches_recorded_file(stored, recorded) for stored, recorded in pairs)

    @property
    def is_verified(self) -> bool:
        """Whether the copy is complete and its sizes match those recorded by a successful verification."""
        is_good = self.manifest is not None and self.manifest.is_good and not self.damage
        return is_good and self.matches_manifest and self.is_complete

    @property
    def revision(self) -> int | None:
        if self.manifest is not None and self.matches_manifest:
            return self.manifest.revision
        return self.contents.revision if self.contents else None

    @property
    def known_fault(self) -> str:
        """Why a copy with both files cannot be restored, or "" if nothing is known against it."""
        if self.damage or self.read_error or self.manifest is None:
            return self.damage or self.read_error
        if not (self.matches_manifest or self.is_packed):  # a manifest describes the plain snapshot
            return "Its files do not match its manifest."
        failed = (check for check in self.manifest.checks if not (check.ok or check.is_origin_unknown))
        return next((check.message for check in failed), "")

    @property
    def is_usable(self) -> bool:
        """Whether it is verified, or may pass a verification. A packed copy has to be fetched first."""
        return self.has_both_files and not self.known_fault

    @property
    def trust_rank(self) -> tuple[bool, bool, bool]:
        """Lowest for a verified copy with etcdtui's own manifest, and highest for one with a fault."""
        return not self.is_usable, not self.is_verified, self.manifest is None or self.manifest.is_external

    def get_stored_name(self, file: ListedFile) -> str:
        """Return the name that a file actually has in this location."""
        return file.name + ENCRYPTED_SUFFIX if self.encrypted else file.name

    def _matches_recorded_file(self, stored: ListedFile | None, recorded: ManifestFile | None) -> bool:
        """Return whether a stored file has the name and size that the manifest implies."""
        if stored is None or recorded is None:
            return stored is None and recorded is None
        if not self.encrypted:
            return (stored.name, stored.size) == (recorded.name, recorded.size)
        if stored.name != recorded.name:
            return False
        recorded_sizes = {
            file.size for file in self._recorded_encrypted_files if file.name == self.get_stored_name(stored)
        }
        if recorded_sizes:
            return stored.size in recorded_sizes
        # The encrypted size was not recorded, so check that it is plausible for the age format.
        chunk_count = max(1, (recorded.size + _AGE_CHUNK_BYTES - 1) // _AGE_CHUNK_BYTES)
        payload_size = _AGE_NONCE_BYTES + recorded.size + chunk_count * _AGE_TAG_BYTES
        return stored.size - payload_size in _AGE_HEADER_BYTES_RANGE

    @property
    def _recorded_encrypted_files(self) -> tuple[ManifestFile, ...]:
        """Encrypted files that the manifest lists for this location; empty if none are listed."""
        copies = self.manifest.copies if self.manifest else ()
        return tuple(
            file for copy in copies if copy.location_name == self.location.name for file in copy.encrypted
        )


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
    def backup_time(self) -> BackupTime | None:
        """Time of the backup, from its manifest or else from the most reliable copy; None if unknown."""
        if self.manifest is not None and not self.manifest.is_external:
            return BackupTime(self.manifest.taken_at.timestamp(), certain=True)
        times = [copy.file_set.backup_time for copy in self.copies if copy.file_set.backup_time]
        of_files = min(
            times, key=lambda backup_time: (not backup_time.certain, backup_time.timestamp), default=None
        )
        # The host's clock may have been changed since, and then its files look newer than their data.
        written_at = next((copy.contents.last_write_time for copy in self.copies if copy.contents), None)
        if of_files and written_at and of_files.timestamp > written_at + MAX_LEASE_AGE_SECONDS:
            return BackupTime(written_at, certain=True)
        return of_files

    @property
    def taken_at(self) -> float | None:
        """Time of the backup in epoch seconds."""
        backup_time = self.backup_time
        return backup_time.timestamp if backup_time else None

    def age(self, now: float) -> float | None:
        """Return the seconds since the backup, or None if it has no date or one in the future by the local
        clock.
        """
        return compute_backup_age(self.taken_at, now)

    @property
    def is_complete(self) -> bool:
        return any(copy.is_complete for copy in self.copies)

    @property
    def is_packed(self) -> bool:
        return any(copy.is_packed for copy in self.copies)

    @property
    def has_both_files(self) -> bool:
        return any(copy.has_both_files for copy in self.copies)

    @cached_property
    def is_verified(self) -> bool:
        return any(copy.is_verified for copy in self.copies)

    @property
    def is_off_cluster(self) -> bool:
        """Whether a verified copy would survive the loss of the cluster."""
        return any(copy.is_verified and not copy.location.is_on_cluster for copy in self.copies)

    @property
    def location_phrases(self) -> tuple[str, ...]:
        return tuple(dict.fromkeys(copy.location.phrase for copy in self.copies))

    @property
    def location_labels(self) -> tuple[str, ...]:
        """Labels of its locations: hosts, this machine, stores."""
        return tuple(dict.fromkeys(copy.location.label for copy in self.copies))

    @property
    def size(self) -> int:
        """Size of its files in bytes, before encryption if known."""
        if self.manifest is not None:
            resources = self.manifest.resources
            return self.manifest.snapshot.size + (resources.size if resources else 0)
        return max((copy.file_set.size for copy in self.copies), default=0)

    @property
    def revision(self) -> int | None:
        """From its manifest or its contents; None if neither was read."""
        description = self.description
        return description.revision if description else None

    @property
    def member_ids(self) -> tuple[int, ...]:
        """The members in the snapshot; empty if unknown."""
        description = self.description
        return tuple(member.id for member in description.members) if description else ()

    @cached_property
    def description(self) -> Manifest | SnapshotContents | None:
        """What tells its revision and its cluster."""
        contents = (copy.contents for copy in self.copies)
        manifests_of_packed = (copy.manifest for copy in self.copies if copy.is_packed)
        return (
            self.manifest
            or next(filter(None, contents), None)
            or next(filter(None, manifests_of_packed), None)
        )

    @property
    def is_damaged(self) -> bool:
        """Whether damage was found, and no other copy may be intact."""
        return any(copy.damage for copy in self.copies) and not self.is_usable

    @property
    def is_usable(self) -> bool:
        return any(copy.is_usable for copy in self.copies)

    @property
    def is_database_copy(self) -> bool:
        """Whether it was made from a copy of etcd's database file instead of a snapshot."""
        return self.manifest is not None and any(
            check.name == ADDED_DIGEST_CHECK for check in self.manifest.checks
        )

    @cached_property
    def prepared_at(self) -> float | None:
        """When a restore or an undo last prepared to restore it, in epoch seconds."""
        return max(filter(None, (copy.file_set.prepared_at for copy in self.copies)), default=None)

    @property
    def is_made_by_restore(self) -> bool:
        """Whether a restore or an undo has made it from a database, so that only such runs have copies."""
        return all(copy.file_set.prepared_at for copy in self.copies)

    @cached_property
    def is_pre_restore(self) -> bool:
        """Whether a restore took it to save the previous state. Such a backup is forced, so it is always
        dirty.
        """
        return self._has_host_directory(PRE_RESTORE_PREFIX)

    @cached_property
    def is_pre_update(self) -> bool:
        """Whether OpenShift took it before an update. It is forced too, and no procedure removes any copy."""
        return self._has_host_directory(PRE_UPDATE_PREFIX)

    def _has_host_directory(self, prefix: str) -> bool:
        """The manifest still shows where it came from once that host is gone."""
        directories = [copy.file_set.directory for copy in self.copies if copy.location.is_host]
        directories += [copy.location for copy in self.manifest.copies] if self.manifest else []
        return any(posixpath.basename(path).startswith(prefix) for path in directories)

    @property
    def failed_rehearsal(self) -> Check | None:
        """The failed rehearsal check of any copy. It applies to all copies, since they are identical."""
        checks = (check for copy in self.copies if copy.manifest for check in copy.manifest.checks)
        for check in checks:
            if check.name == REHEARSAL_CHECK and check.outcome is CheckOutcome.FAILED:
                return check
        return None

    def find_copy(self, location: Location) -> BackupCopy | None:
        """Return the copy in ``location``, preferring a verified one if there are several."""
        matching = [copy for copy in self.copies if copy.location == location]
        return min(matching, key=lambda copy: copy.trust_rank, default=None)

    def is_foreign_to(self, cluster: RunningCluster) -> bool | None:
        """Return whether the backup belongs to another cluster, or None if that is unknown."""
        return identify_origin(self.description, cluster).is_foreign


@dataclass(frozen=True, slots=True)
class LocationView:
    """A backup location with its contents at the last listing.

    ``search_gap`` says which part of a store was not searched for the backups of a job, and what to do.
    """

    location: Location
    copies: Reading[tuple[BackupCopy, ...]] = field(default_factory=Reading)
    search_gap: str = ""

    @property
    def is_listed(self) -> bool:
        """Whether the listing is current."""
        return self.copies.problem is None and self.copies.value is not None
