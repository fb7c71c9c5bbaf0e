"""Chooses the backup that a restore proposes: the newest data of this cluster, whoever saved it. Pure."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from etcdtui.model.backups.locations import Backup, BackupCopy
from etcdtui.model.cluster.storage.backup_inventory import find_unavailable_locations, is_from_other_cluster
from etcdtui.model.cluster.storage.surviving_data import is_same_cluster
from etcdtui.model.cluster.view import ClusterView


def find_proposed_backup(view: ClusterView, *, without: Backup | None = None) -> Backup | None:
    """Return the backup that a restore uses by default, verified or not.

    One that a restore saved holds the state that was given up, and one from before an update may be years
    old. Both must be chosen by name.
    """
    regular = (backup for backup in view.known_backups if not (backup.is_pre_restore or backup.is_pre_update))
    return find_best_backup(view, (backup for backup in regular if backup is not without))


def find_best_backup(view: ClusterView, backups: Iterable[Backup]) -> Backup | None:
    """Return the one with the newest data among those that can be restored now. They come newest first."""
    usable = [
        backup
        for backup in backups
        if list_usable_copies(view, backup) and not is_from_other_cluster(view, backup)
    ]
    confirmed = [backup for backup in usable if not _is_last_resort(view, backup)]
    return _find_newest_data(view, confirmed or usable)


def list_usable_copies(view: ClusterView, backup: Backup) -> list[BackupCopy]:
    """Return the copies that can be fetched now, and are not known to be damaged."""
    unavailable = find_unavailable_locations(view)
    return [copy for copy in backup.copies if copy.is_usable and copy.location not in unavailable]


def _is_last_resort(view: ClusterView, backup: Backup) -> bool:
    """An unread backup is not doubted, because its verification will show its cluster."""
    has_doubtful_origin = backup.revision is not None and is_from_other_cluster(view, backup) is None
    return has_doubtful_origin or backup.failed_rehearsal is not None


def _find_newest_data(view: ClusterView, backups: Sequence[Backup]) -> Backup | None:
    """Times choose the etcd cluster, since a restore starts a new one. Within it, revisions decide."""
    by_time = sorted(backups, key=lambda backup: backup.age(view.now) is None)
    latest = next(iter(by_time), None)
    if latest is None or latest.revision is None:
        return latest
    comparable = (
        backup for backup in by_time if is_same_cluster(backup.member_ids, latest.member_ids) is not False
    )
    return max(comparable, key=lambda backup: (backup.revision or 0, not backup.dirty))
