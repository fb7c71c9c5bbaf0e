"""Chooses the backup to read objects from when the user names none: the one that a restore would propose."""

from etcdtui.advice_text import Advice
from etcdtui.errors import NotAllowed
from etcdtui.guidance.current_hints import format_key
from etcdtui.guidance.hints import ReadKey
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.backups.locations import LOCAL_MACHINE, Backup
from etcdtui.model.cluster.storage.unlisted_locations import find_unlisted_locations
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.planning.backup_proposal import (
    describe_missing_proposal,
    find_best_backup,
    find_proposed_backup,
    find_unreachable_newer_backup,
)
from etcdtui.model.sources.unknown import describe_unknown, list_unknown
from etcdtui.procedures.backup.local_backups import find_local_copy
from etcdtui.text import join_with_and, sanitize


def require_proposed_backup(view: ClusterView) -> Backup:
    """Raises NotAllowed if there is none, or if a newer one is known that cannot be read now."""
    proposed = find_proposed_backup(view)
    if proposed is None:
        if gap := list_unknown(find_unlisted_locations(view).get(LOCAL_MACHINE)):
            message = f"Could not list the backups on {describe_unknown(gap)}."
            raise NotAllowed(message, "Check the backup directory, then try again.", code=Refusal.STALE_DATA)
        raise NotAllowed(
            describe_missing_proposal(view),
            Advice("To list all backups:", format_key(ReadKey.BACKUPS)),
            code=Refusal.NO_BACKUP,
        )
    if newer := find_unreachable_newer_backup(view, proposed):
        raise NotAllowed(
            f"The newest backup of {sanitize(view.name)}, {describe_backup(newer)}, cannot be read now.",
            f"Try again when it can, or name the older backup {proposed.stamp}.",
            code=Refusal.STALE_DATA,
        )
    return proposed


def find_local_backup(view: ClusterView, stamp: str) -> Backup | None:
    """Return the backup with this stamp whose plain files are on this machine. Several may share a stamp."""
    local = (backup for backup in view.known_backups if backup.stamp == stamp)
    return find_best_backup(view, (b for b in local if (copy := find_local_copy(b)) and copy.is_usable))


def describe_backup(backup: Backup) -> str:
    return f"{backup.stamp} ({sanitize(join_with_and(backup.location_labels))})"
