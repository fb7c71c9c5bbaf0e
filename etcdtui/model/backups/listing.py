"""Builds the backups of one location from its files and manifests. Pure."""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, replace

from etcdtui.model.backups.file_names import AGE, manifest_name
from etcdtui.model.backups.host_files import BackupSet, FoundFile, join
from etcdtui.model.backups.locations import BackupCopy, Location
from etcdtui.model.backups.manifest import SUFFIX, BadManifest, Manifest, from_json
from etcdtui.text import clean

ARRIVING = 120.0  # an incomplete backup that is unchanged for this long was interrupted
LARGEST = 256 * 1024  # real manifests are smaller than 20 KiB


@dataclass(frozen=True, slots=True)
class ManifestReading:
    """A parsed manifest, or a message that says why it is invalid."""

    manifest: Manifest | None = None
    trouble: str = ""


def parse_manifest(raw: bytes, name: str) -> ManifestReading:
    """Parse the manifest file ``name``."""
    if len(raw) > LARGEST:
        return ManifestReading(trouble=f"{clean(name)} is far too large for a manifest.")
    try:
        return ManifestReading(from_json(json.loads(raw)))
    except BadManifest as error:
        return ManifestReading(trouble=f"{clean(name)}: {error}")
    except (ValueError, RecursionError):
        return ManifestReading(
            trouble=f"{clean(name)} is not valid JSON. It is truncated, or was written by something else."
        )


def is_manifest(file: FoundFile) -> bool:
    return file.name.startswith("snapshot_") and file.name.endswith(SUFFIX)


def sets_in(
    place: Location, files: Iterable[FoundFile], read: Mapping[FoundFile, ManifestReading], now: float
) -> tuple[BackupCopy, ...]:
    """Return the backups in ``location``, newest first. Manifests that ``readings`` lacks count as not yet
    read.

    Incomplete files that changed shortly before ``now`` (epoch seconds) count as being written. A manifest
    without files, as an interrupted removal leaves it, becomes an empty set.
    """
    plain: list[FoundFile] = []
    sealed: list[FoundFile] = []
    manifests: dict[tuple[str, str], FoundFile] = {}
    for file in files:
        if is_manifest(file):
            manifests[file.directory, file.name] = file
        elif file.name.endswith(AGE):
            sealed.append(replace(file, name=file.name.removesuffix(AGE)))
        else:
            plain.append(file)
    copies = [
        _placed(place, backup, encrypted, manifests, read, now)
        for encrypted, some in ((False, plain), (True, sealed))
        for backup in join(some)
    ]
    whole = {(one.set.directory, manifest_name(one.set)) for one in copies}
    alone = [file for at, file in manifests.items() if at not in whole and file in read]
    copies += [_orphan(place, file, read[file]) for file in alone]
    return tuple(
        sorted(copies, key=lambda p: (p.set.taken or 0.0, p.set.directory, p.encrypted), reverse=True)
    )


def _orphan(place: Location, file: FoundFile, reading: ManifestReading) -> BackupCopy:
    mark = "__POSSIBLY_DIRTY__"
    stamp = file.name.removeprefix("snapshot_").removesuffix(SUFFIX)
    dirty = stamp.endswith(mark)
    made = BackupSet(file.host, file.directory, stamp.removesuffix(mark), (), dirty)
    return BackupCopy(place, made, reading.manifest, reading.trouble)


def _placed(
    place: Location,
    backup: BackupSet,
    encrypted: bool,
    manifests: Mapping[tuple[str, str], FoundFile],
    read: Mapping[FoundFile, ManifestReading],
    now: float,
) -> BackupCopy:
    beside = manifests.get((backup.directory, manifest_name(backup)))
    reading = read.get(beside, None) if beside is not None else ManifestReading()
    placed = BackupCopy(
        place,
        backup,
        reading.manifest if reading else None,
        reading.trouble if reading else "",
        encrypted,
        unread=reading is None,
    )
    if not placed.complete and abs(now - backup.finished) < ARRIVING:
        return replace(placed, set=replace(backup, writing=True))
    return placed
