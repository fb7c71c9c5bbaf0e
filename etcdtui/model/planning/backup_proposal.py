"""Chooses the backup that a restore proposes: the newest data of this cluster, whoever saved it. Pure."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

from etcdtui.model.backups.locations import Backup, BackupCopy
from etcdtui.model.cluster.storage.backup_inventory import (
    find_unavailable_locations,
    get_cluster_identity,
    is_from_other_cluster,
    list_doubted_backups,
    list_own_backups,
)
from etcdtui.model.cluster.storage.surviving_data import is_same_cluster
from etcdtui.model.cluster.storage.unlisted_locations import qualify_missing_backup
from etcdtui.model.cluster.view import ClusterView
from etcdtui.text import join_with_and, sanitize


def find_proposed_backup(view: ClusterView, *, without: Backup | None = None) -> Backup | None:
    """Return the backup that a restore uses by default, even if it is packed or not verified."""
    regular = _list_regular_backups(view)
    return find_best_backup(view, (backup for backup in regular if backup is not without))


def find_passed_over_backup(view: ClusterView) -> Backup | None:
    """Return the best of the usable backups that must be chosen by name."""
    own_backups = list_own_backups(view)
    best = find_best_backup(view, (b for b in own_backups if b.is_pre_restore or b.is_pre_update))
    doubted = (backup for backup in list_doubted_backups(view) if list_usable_copies(view, backup))
    return next(doubted, best)


def describe_missing_proposal(view: ClusterView) -> str:
    """Say why ``find_proposed_backup`` has no result."""
    name, backup = sanitize(view.name), find_passed_over_backup(view)
    if backup is None:
        return qualify_missing_backup(view, f"No usable backup of {name} was found")
    origin = "OpenShift took before an update" if backup.is_pre_update else "was taken just before a restore"
    if not (backup.is_pre_update or backup.is_pre_restore):
        origin = "has not been read, and may be another cluster's"
    return (
        f"{qualify_missing_backup(view, f'No regular backup of {name} was found')} "
        f"There is the backup {backup.stamp}, which {origin}. It is used only if you choose it."
    )


def iter_backups_to_search(view: ClusterView) -> Iterator[Backup]:
    """Yield the proposed backup, then the one that would be proposed without it, and so on."""
    remaining = _list_regular_backups(view)
    while best := find_best_backup(view, remaining):
        yield best
        remaining = [backup for backup in remaining if backup.stamp != best.stamp]


def find_best_backup(view: ClusterView, backups: Iterable[Backup]) -> Backup | None:
    """Return the one with the newest data among those that can be restored now. They come newest first."""
    own_ids = set(map(id, list_own_backups(view)))
    usable = [backup for backup in backups if id(backup) in own_ids and list_usable_copies(view, backup)]
    return _find_newest_data(view, _list_undoubted(view, usable) or usable)


def list_restore_choices(view: ClusterView) -> tuple[Backup, ...]:
    """Return what a restore lists: also those that it refuses, but an unpacked backup only once."""
    listed_ids = set(map(id, (*list_own_backups(view), *list_doubted_backups(view))))
    return tuple(
        backup
        for backup in view.known_backups
        if not backup.is_packed or id(backup) in listed_ids or is_from_other_cluster(view, backup)
    )


def find_unreachable_newer_backup(view: ClusterView, chosen: Backup) -> Backup | None:
    """Return the newest backup that is passed over for ``chosen`` only because it cannot be read now."""
    skipped = (
        backup
        for backup in _list_regular_backups(view)
        if (_is_newer(backup, chosen) or _was_restored_over(view, backup, chosen))
        and not list_usable_copies(view, backup)
        and list_undamaged_copies(backup)
    )
    return next(skipped, None)


def describe_doubted_newer_backups(view: ClusterView, chosen: Backup) -> str:
    """Name the backups that are passed over for ``chosen`` because their cluster is unknown, or return ""."""
    newer = [b for b in list_doubted_backups(view) if _is_newer(b, chosen) and list_undamaged_copies(b)]
    if not newer:
        return ""
    others = f" and {len(newer) - 1} more" if len(newer) > 1 else ""
    locations = sanitize(join_with_and(newer[0].location_phrases))
    return f"the newer backup {newer[0].stamp} {locations}{others}, unread and perhaps another cluster's"


def list_undamaged_copies(backup: Backup) -> list[BackupCopy]:
    """Return the copies that may be intact, even if they cannot be read from here."""
    return [copy for copy in backup.copies if replace(copy, read_error="").is_usable]


def list_usable_copies(view: ClusterView, backup: Backup) -> list[BackupCopy]:
    """Return the copies that can be fetched now, and are not known to be damaged."""
    unavailable = find_unavailable_locations(view)
    return [copy for copy in backup.copies if copy.is_usable and copy.location not in unavailable]


def _list_regular_backups(view: ClusterView) -> list[Backup]:
    """One that a restore saved holds the state that was given up, and one from before an update may be years
    old. Both must be chosen by name.
    """
    return [
        backup for backup in list_own_backups(view) if not (backup.is_pre_restore or backup.is_pre_update)
    ]


def _list_undoubted(view: ClusterView, backups: Sequence[Backup]) -> list[Backup]:
    """An unread backup is doubted only if reading a newer one did not show that one's cluster."""
    undoubted, is_newer_doubted = [], False
    for backup in backups:
        is_doubted = is_from_other_cluster(view, backup) is None and (
            backup.revision is not None or is_newer_doubted
        )
        is_newer_doubted = is_newer_doubted or is_doubted
        if not is_doubted and backup.failed_rehearsal is None:
            undoubted.append(backup)
    return undoubted


def _is_newer(backup: Backup, other: Backup) -> bool:
    if backup.revision and other.revision and is_same_cluster(backup.member_ids, other.member_ids):
        return backup.revision > other.revision
    return (backup.taken_at or 0.0) > (other.taken_at or 0.0)


def _was_restored_over(view: ClusterView, backup: Backup, other: Backup) -> bool:
    """An undo returns to older data, so the later backups of the undone cluster do not have its writes.

    A run may have ended before it used the files, so the members must show that the other cluster is gone.
    """
    if not backup.is_made_by_restore:  # choosing an older backup makes it no better than a newer one
        return False
    listed_ids = [member.id for member in get_cluster_identity(view).members]
    is_gone = is_same_cluster(other.member_ids, view.stored_member_ids or listed_ids) is False
    is_prepared_later = (backup.prepared_at or 0.0) > max(other.taken_at or 0.0, other.prepared_at or 0.0)
    return is_gone and is_prepared_later and not is_same_cluster(backup.member_ids, other.member_ids)


def _find_newest_data(view: ClusterView, backups: Sequence[Backup]) -> Backup | None:
    """Times choose the etcd cluster, since a restore starts a new one. Within it, revisions decide."""
    by_time = sorted(backups, key=lambda backup: backup.age(view.now) is None)
    latest = next(iter(by_time), None)
    if latest is None or latest.revision is None:
        return latest
    last_restored = max(backups, key=lambda backup: (backup.is_made_by_restore, backup.prepared_at or 0.0))
    if last_restored.revision is not None and _was_restored_over(view, last_restored, latest):
        latest = last_restored
    comparable = (
        backup for backup in by_time if is_same_cluster(backup.member_ids, latest.member_ids) is not False
    )
    return max(comparable, key=lambda backup: (backup.revision or 0, not backup.dirty))
