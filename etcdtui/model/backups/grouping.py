"""Groups copies that belong to the same backup. Pure."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import replace

from etcdtui.model.backups.locations import HERE, Backup, BackupCopy, Location, LocationKind
from etcdtui.model.backups.manifest import Manifest

_ORDER = {kind: number for number, kind in enumerate(LocationKind)}


def join_places(sets: Iterable[BackupCopy]) -> tuple[Backup, ...]:
    """Group copies into backups, newest first.

    Copies belong together if they have the same stamp, the same dirty marker and the same snapshot. Snapshots
    are compared by SHA-256 if both copies have a manifest, and otherwise by the sizes of both files. A copy
    on a host without a manifest adopts its backup's manifest, unless another host could be the source.
    Incomplete copies stay separate.
    """
    groups: dict[tuple[str, bool], list[BackupCopy]] = defaultdict(list)
    for placed in sets:
        groups[placed.set.stamp, placed.set.dirty].append(placed)
    backups = [
        _backup(stamp, dirty, copies) for (stamp, dirty), group in groups.items() for copies in _same(group)
    ]
    return tuple(sorted(backups, key=lambda b: (b.taken or 0.0, b.stamp, b.places), reverse=True))


def _same(group: list[BackupCopy]) -> list[list[BackupCopy]]:
    """Split copies that have the same stamp into one list for each backup."""
    if len(group) == 1:
        return [group]
    by_digest: dict[str, list[BackupCopy]] = {}
    alone: list[list[BackupCopy]] = []
    without_manifest: list[BackupCopy] = []
    for placed in group:
        if not placed.complete:
            alone.append([placed])
        elif placed.fits and placed.manifest is not None:
            by_digest.setdefault(placed.manifest.snapshot.sha256, []).append(placed)
        else:
            without_manifest.append(placed)
    by_size: dict[tuple[int, int], list[list[BackupCopy]]] = defaultdict(list)
    for copies in by_digest.values():
        by_size[_sizes(copies[0])].append(copies)
    for placed in without_manifest:
        same_size = by_size[_sizes(placed)]
        home = _home(placed, same_size)
        if placed.encrypted or (same_size and home is None):
            alone.append([placed])
        elif home is None:
            same_size.append([placed])
        else:
            home.append(placed)
    return [*alone, *(copies for same in by_size.values() for copies in same)]


def _home(placed: BackupCopy, same_size: Sequence[list[BackupCopy]]) -> list[BackupCopy] | None:
    """Return the group of equally sized copies that this copy belongs to, or None if that is unclear.

    Snapshots that were taken on several hosts in the same second may have equal sizes.
    """
    named = [copies for copies in same_size if _taken_on(copies[0].manifest, placed.place)]
    if named:
        return named[0]
    return same_size[0] if len(same_size) == 1 else None


def _backup(stamp: str, dirty: bool, copies: list[BackupCopy]) -> Backup:
    trusted = _believed([c for c in copies if c.fits])
    # Prefer the local copy, because its manifest also records rehearsals.
    proven = sorted((c for c in trusted if c.proven), key=lambda c: c.place != HERE)
    manifest = next((c.manifest for c in (*proven, *trusted)), None)
    if manifest is not None and len(copies) > 1:
        bare = [c for c in copies if c.place.is_host and c.manifest is None and not c.trouble]
        meant = [c for c in bare if _taken_on(manifest, c.place)]
        copies = [replace(c, manifest=manifest) if c in meant else c for c in copies]
    ordered = sorted(copies, key=lambda c: (_ORDER[c.place.kind], c.place.name, c.set.directory))
    return Backup(stamp, dirty, tuple(ordered), manifest)


def _believed(copies: list[BackupCopy]) -> list[BackupCopy]:
    """Return the copies with a manifest, except those that contradict a cluster ID read from the snapshot."""
    read = {c.manifest.openshift_id for c in copies if c.manifest and c.manifest.read_openshift}
    return [c for c in copies if c.manifest and (not read or c.manifest.openshift_id in read)]


def _sizes(placed: BackupCopy) -> tuple[int, int]:
    """Return the sizes of both files before encryption."""
    if placed.encrypted and placed.manifest is not None:
        resources = placed.manifest.resources
        return placed.manifest.snapshot.size, resources.size if resources else 0
    snapshot, resources_found = placed.set.snapshot, placed.set.resources
    return (snapshot.size if snapshot else 0), (resources_found.size if resources_found else 0)


def _taken_on(manifest: Manifest | None, place: Location) -> bool:
    if manifest is None or place.kind is not LocationKind.HOST:
        return False
    return place.name in (manifest.member, manifest.host, manifest.host.rpartition("@")[2])
