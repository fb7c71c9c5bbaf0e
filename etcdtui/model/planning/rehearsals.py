"""Decides whether a backup should be rehearsed. The doctor and the result of a backup both rely on this."""

from enum import Enum, auto

from etcdtui.model.backups.locations import Backup
from etcdtui.model.backups.verification import REHEARSAL_CHECK
from etcdtui.model.cluster.storage.backup_inventory import (
    find_latest_verified_backup,
    is_from_other_cluster,
    list_own_backups,
)
from etcdtui.model.cluster.view import ClusterView

MAX_REHEARSED_AGE_SECONDS = 31 * 86400.0  # of the last backup that was rehearsed


class RehearsalState(Enum):
    """The state of a cluster's last rehearsal. All but CURRENT call for a new one."""

    CURRENT = auto()
    MISSING = auto()
    FAILED = auto()
    OLD = auto()


def find_last_rehearsed_backup(view: ClusterView) -> Backup | None:
    """Return the most recently taken backup of this cluster that passed or failed a rehearsal."""
    own_backups = (
        backup for backup in list_own_backups(view) if is_from_other_cluster(view, backup) is False
    )
    return next(
        (backup for backup in own_backups if backup.failed_rehearsal or _has_passed_rehearsal(backup)), None
    )


def assess_rehearsals(view: ClusterView) -> RehearsalState:
    rehearsed = find_last_rehearsed_backup(view)
    if rehearsed is None:
        return RehearsalState.MISSING
    if rehearsed.failed_rehearsal:
        return RehearsalState.FAILED
    last_verified = find_latest_verified_backup(view)
    if last_verified is not None and last_verified.stamp == rehearsed.stamp:
        return RehearsalState.CURRENT  # however old it is, there is no newer backup to rehearse
    age = rehearsed.age(view.now)
    is_too_old = age is None or age > MAX_REHEARSED_AGE_SECONDS
    return RehearsalState.OLD if is_too_old else RehearsalState.CURRENT


def _has_passed_rehearsal(backup: Backup) -> bool:
    checks = (check for copy in backup.copies if copy.manifest for check in copy.manifest.checks)
    return any(check.name == REHEARSAL_CHECK and check.ok for check in checks)
