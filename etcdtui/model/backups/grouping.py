"""Groups copies that belong to the same backup. Pure."""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import replace
from weakref import WeakValueDictionary

from etcdtui.model.backups.copy_readings import CopyReading, make_files_key
from etcdtui.model.backups.locations import LOCAL_MACHINE, Backup, BackupCopy, Location, LocationKind
from etcdtui.model.backups.manifest import Manifest

_LOCATION_ORDER = {kind: number for number, kind in enumerate(LocationKind)}
# A change to one listing leaves thousands of backups as they were, with their cached properties. The key is
# the identity of a backup's copies, which cannot be reused while the backup holds them.
_backup_by_copies: WeakValueDictionary[tuple[int, ...], Backup] = WeakValueDictionary()


def apply_readings(copies: Iterable[BackupCopy], readings: Sequence[CopyReading]) -> list[BackupCopy]:
    """Give each copy what was learned from its files. A manifest beside them takes precedence."""
    if not readings:
        return list(copies)
    by_files = {make_files_key(reading.files): reading for reading in readings}

    def apply_reading(copy: BackupCopy) -> BackupCopy:
        reading = by_files.get(make_files_key(copy.file_set.files))
        if reading is None:
            return copy
        return replace(
            copy,
            manifest=copy.manifest or (None if copy.manifest_error else reading.manifest),
            contents=reading.contents,
            damage=reading.damage,
            read_error=copy.read_error or reading.error,
        )

    return [apply_reading(copy) for copy in copies]


def group_copies_into_backups(all_copies: Iterable[BackupCopy]) -> tuple[Backup, ...]:
    """Group copies into backups, newest first.

    Copies belong together if they have the same stamp, the same dirty marker and the same snapshot. Snapshots
    are compared by SHA-256 if both copies have a manifest, and otherwise by the sizes of both files. A copy
    on a host without a manifest adopts its backup's manifest, unless another host could be the source.
    Incomplete copies stay separate.
    """
    groups: dict[tuple[str, bool], list[BackupCopy]] = defaultdict(list)
    for copy in all_copies:
        groups[copy.file_set.stamp, copy.file_set.dirty].append(copy)
    backups = [
        _backup_by_copies.get(_identify_copies(copies)) or _make_backup(stamp, dirty, copies)
        for (stamp, dirty), group in groups.items()
        for copies in _split_by_backup(group)
    ]
    return tuple(
        sorted(
            backups,
            key=lambda backup: (backup.taken_at or 0.0, backup.stamp, backup.location_labels),
            reverse=True,
        )
    )


def _split_by_backup(group: list[BackupCopy]) -> list[list[BackupCopy]]:
    """Split copies that have the same stamp into one list for each backup."""
    if len(group) == 1:
        return [group]
    by_digest: dict[str, list[BackupCopy]] = {}
    separate: list[list[BackupCopy]] = []
    without_manifest: list[BackupCopy] = []
    for copy in group:
        if not copy.is_complete:
            separate.append([copy])
        elif copy.matches_manifest and copy.manifest is not None:
            by_digest.setdefault(copy.manifest.snapshot.sha256, []).append(copy)
        else:
            without_manifest.append(copy)
    # A copy without a manifest has no digest, so it is matched to a backup by the sizes of its files.
    by_size: dict[tuple[int, int], list[list[BackupCopy]]] = defaultdict(list)
    for copies in by_digest.values():
        by_size[_get_plain_sizes(copies[0])].append(copies)
    for copy in without_manifest:
        size_groups = by_size[_get_plain_sizes(copy)]
        same_size = [copies for copies in size_groups if _may_have_same_revision(copy, copies)]
        matching_group = _find_matching_group(copy, same_size)
        if copy.encrypted or (same_size and matching_group is None):
            separate.append([copy])
        elif matching_group is None:
            size_groups.append([copy])
        else:
            matching_group.append(copy)
    return [*separate, *(copies for size_groups in by_size.values() for copies in size_groups)]


def _may_have_same_revision(copy: BackupCopy, others: Sequence[BackupCopy]) -> bool:
    return copy.revision is None or all(other.revision in (None, copy.revision) for other in others)


def _find_matching_group(copy: BackupCopy, same_size: Sequence[list[BackupCopy]]) -> list[BackupCopy] | None:
    """Return the group of equally sized copies that this copy belongs to, or None if that is unclear.

    Snapshots that were taken on several hosts in the same second may have equal sizes.
    """
    taken_on_host = [copies for copies in same_size if _was_taken_on(copies[0].manifest, copy.location)]
    if taken_on_host:
        return taken_on_host[0]
    return same_size[0] if len(same_size) == 1 else None


def _make_backup(stamp: str, dirty: bool, copies: list[BackupCopy]) -> Backup:
    """Build a backup from its copies: choose its manifest, and give it to the original on the host."""
    trusted = _filter_trusted_copies([copy for copy in copies if copy.matches_manifest])
    # Prefer the local copy, because its manifest also records rehearsals.
    verified = sorted(
        (copy for copy in trusted if copy.is_verified),
        key=lambda copy: (copy.trust_rank, copy.location != LOCAL_MACHINE),
    )
    manifest = next((copy.manifest for copy in (*verified, *trusted)), None)
    if manifest is not None and len(copies) > 1:
        without_manifest = [
            copy
            for copy in copies
            if copy.location.is_host and copy.manifest is None and not copy.manifest_error
        ]
        originals = [copy for copy in without_manifest if _was_taken_on(manifest, copy.location)]
        copies = [replace(copy, manifest=manifest) if copy in originals else copy for copy in copies]
    ordered = sorted(
        copies,
        key=lambda copy: (_LOCATION_ORDER[copy.location.kind], copy.location.name, copy.file_set.directory),
    )
    backup = _backup_by_copies[_identify_copies(ordered)] = Backup(stamp, dirty, tuple(ordered), manifest)
    return backup


def _identify_copies(copies: Iterable[BackupCopy]) -> tuple[int, ...]:
    return tuple(sorted(map(id, copies)))


def _filter_trusted_copies(copies: list[BackupCopy]) -> list[BackupCopy]:
    """Return the copies with a manifest, except those that contradict a cluster ID read from the snapshot."""
    snapshot_ids = {
        copy.manifest.openshift_id
        for copy in copies
        if copy.manifest and copy.manifest.has_identity_from_snapshot
    }
    return [
        copy
        for copy in copies
        if copy.manifest and (not snapshot_ids or copy.manifest.openshift_id in snapshot_ids)
    ]


def _get_plain_sizes(copy: BackupCopy) -> tuple[int, int]:
    """Return the sizes of both files before encryption."""
    if copy.encrypted and copy.manifest is not None:
        resources = copy.manifest.resources
        return copy.manifest.snapshot.size, resources.size if resources else 0
    snapshot = copy.file_set.snapshot
    resources_file = copy.file_set.resources
    snapshot_size = snapshot.size if snapshot else 0
    resources_size = resources_file.size if resources_file else 0
    return snapshot_size, resources_size


def _was_taken_on(manifest: Manifest | None, location: Location) -> bool:
    if manifest is None or location.kind is not LocationKind.HOST:
        return False
    _, _, host_without_user = manifest.host.rpartition("@")
    return location.name in (manifest.member, manifest.host, host_without_user)
