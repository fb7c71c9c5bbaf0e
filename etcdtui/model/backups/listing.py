"""Builds the backups of one location from its files and manifests. Pure."""

import json
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace

from etcdtui.model.backups.file_names import ENCRYPTED_SUFFIX, format_manifest_name
from etcdtui.model.backups.host_files import DIRTY_MARKER, BackupSet, ListedFile, group_files_into_sets
from etcdtui.model.backups.locations import BackupCopy, Location
from etcdtui.model.backups.manifest import MANIFEST_SUFFIX, BadManifest, Manifest, manifest_from_json
from etcdtui.text import sanitize

WRITE_IDLE_SECONDS = 120.0  # an incomplete backup that is unchanged for this long was interrupted
MAX_MANIFEST_BYTES = 256 * 1024  # real manifests are smaller than 20 KiB


@dataclass(frozen=True, slots=True)
class ManifestReading:
    """A parsed manifest, or a message that says why it is invalid."""

    manifest: Manifest | None = None
    error: str = ""


def parse_manifest(raw: bytes, name: str) -> ManifestReading:
    """Parse the manifest file ``name``."""
    if len(raw) > MAX_MANIFEST_BYTES:
        return ManifestReading(error=f"{sanitize(name)} is far too large for a manifest.")
    try:
        return ManifestReading(manifest_from_json(json.loads(raw)))
    except BadManifest as error:
        return ManifestReading(error=f"{sanitize(name)}: {error}")
    except ValueError, RecursionError:
        return ManifestReading(
            error=f"{sanitize(name)} is not valid JSON. It is truncated, or was written by something else."
        )


def is_manifest(file: ListedFile) -> bool:
    return file.name.startswith("snapshot_") and file.name.endswith(MANIFEST_SUFFIX)


def build_backup_copies(
    location: Location,
    files: Iterable[ListedFile],
    readings: Mapping[ListedFile, ManifestReading],
    now: float,
) -> tuple[BackupCopy, ...]:
    """Return the backups in ``location``, newest first. Manifests that ``readings`` lacks count as not yet
    read.

    Incomplete files that changed shortly before ``now`` (epoch seconds) count as being written. A manifest
    without files, as an interrupted removal leaves it, becomes an empty set.
    """
    plain_files: list[ListedFile] = []
    encrypted_files: list[ListedFile] = []
    manifests: dict[tuple[str, str], ListedFile] = {}
    for file in files:
        if is_manifest(file):
            manifests[file.directory, file.name] = file
        elif file.name.endswith(ENCRYPTED_SUFFIX):
            encrypted_files.append(replace(file, name=file.name.removesuffix(ENCRYPTED_SUFFIX)))
        else:
            plain_files.append(file)
    copies = [
        _make_copy(location, backup, encrypted, manifests, readings, now)
        for encrypted, file_group in ((False, plain_files), (True, encrypted_files))
        for backup in group_files_into_sets(file_group)
    ]
    used_manifests = {(copy.file_set.directory, format_manifest_name(copy.file_set)) for copy in copies}
    orphans = [file for key, file in manifests.items() if key not in used_manifests and file in readings]
    copies += [_make_orphan_copy(location, file, readings[file]) for file in orphans]
    if len(copies) < 2:  # as in each local directory, which saves working out its time
        return tuple(copies)
    return tuple(
        sorted(
            copies,
            key=lambda copy: (copy.file_set.taken_at or 0.0, copy.file_set.directory, copy.encrypted),
            reverse=True,
        )
    )


def _make_orphan_copy(location: Location, file: ListedFile, reading: ManifestReading) -> BackupCopy:
    """Return a copy without files, for a manifest whose files are gone."""
    stamp = file.name.removeprefix("snapshot_").removesuffix(MANIFEST_SUFFIX)
    dirty = stamp.endswith(DIRTY_MARKER)
    empty_set = BackupSet(file.host, file.directory, stamp.removesuffix(DIRTY_MARKER), (), dirty)
    return BackupCopy(location, empty_set, reading.manifest, reading.error)


def _make_copy(
    location: Location,
    backup: BackupSet,
    encrypted: bool,
    manifests: Mapping[tuple[str, str], ListedFile],
    readings: Mapping[ListedFile, ManifestReading],
    now: float,
) -> BackupCopy:
    """Combine a file set with its manifest. An incomplete set that just changed counts as being written."""
    manifest_file = manifests.get((backup.directory, format_manifest_name(backup)))
    # None means that there is a manifest, but it has not been read yet.
    reading = readings.get(manifest_file) if manifest_file is not None else ManifestReading()
    copy = BackupCopy(
        location,
        backup,
        reading.manifest if reading else None,
        reading.error if reading else "",
        encrypted,
        manifest_unread=reading is None,
    )
    if not copy.is_complete and abs(now - backup.last_modified) < WRITE_IDLE_SECONDS:
        return replace(copy, file_set=replace(backup, writing=True))
    return copy
