"""The rule that a recent verified backup is stored off the cluster."""

from collections.abc import Iterator

from etcdtui.advice_text import Advice
from etcdtui.guidance.hints import cite_hint
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.backups.locations import Backup
from etcdtui.model.cluster.storage.backup_delay import describe_backup_delay
from etcdtui.model.cluster.storage.backup_inventory import (
    describe_outdating_event,
    find_latest_verified_backup,
    is_from_other_cluster,
    list_own_backups,
)
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.obstacles.obstacle import Obstacle
from etcdtui.model.obstacles.situation import Situation
from etcdtui.text import format_duration, join_with_and

MAX_LISTING_AGE_SECONDS = 900.0  # how long the listing of an off-cluster location counts as current


def require_recent_backup(situation: Situation) -> Iterator[Obstacle]:
    view = situation.view
    when = describe_backup_delay(view, situation.health) or "first"
    hints = [cite_hint(f"Take one {when}", view.hints.format_write_key(WriteKey.BACKUP, view.read_only))]
    newest = _find_newest_backup(view)
    if newest is None:
        reason = describe_newest_backup(view)
        if last_verified := find_latest_verified_backup(view):
            hints.append(f"The last one is only {join_with_and(last_verified.location_phrases)}.")
        backups = list(_iter_off_cluster_backups(view))
        if backups and all(backup.age(view.now) is None for backup in backups):
            hints.append(f"Backup {backups[0].stamp} is dated in the future.")
    elif event := describe_outdating_event(view, newest):
        reason = f"the last verified backup off the cluster is from before {event}"
    elif (newest.age(view.now) or 0.0) > view.max_backup_age:
        reason = f"{describe_newest_backup(view)}, but the limit is {format_duration(view.max_backup_age)}"
    else:
        return
    unlisted = [
        location_view.location.label
        for location_view in view.locations
        if not location_view.location.is_on_cluster
        and location_view.copies.get_if_fresh(view.now, MAX_LISTING_AGE_SECONDS) is None
    ]
    if unlisted:
        hints.append(f"{join_with_and(unlisted)} cannot be listed now.")
    yield Obstacle(Refusal.NO_BACKUP, reason, Advice(*hints))


def describe_newest_backup(view: ClusterView) -> str:
    """Return a clause about the backup that the rule judges."""
    newest = _find_newest_backup(view)
    if newest is None:
        return "no verified backup is stored off the cluster"
    age, locations = format_duration(newest.age(view.now)), _list_off_cluster_locations(view, newest)
    return f"the last verified backup off the cluster is {age} old ({join_with_and(locations)})"


def _find_newest_backup(view: ClusterView) -> Backup | None:
    usable = (
        backup
        for backup in _iter_off_cluster_backups(view)
        if backup.age(view.now) is not None and _list_off_cluster_locations(view, backup)
    )
    return next(usable, None)  # they come newest first


def _iter_off_cluster_backups(view: ClusterView) -> Iterator[Backup]:
    return (
        backup
        for backup in list_own_backups(view)
        if backup.is_off_cluster and not backup.dirty and is_from_other_cluster(view, backup) is False
    )


def _list_off_cluster_locations(view: ClusterView, backup: Backup) -> list[str]:
    """Return the off-cluster locations that hold a verified copy and were listed recently."""
    fresh_locations = {
        location_view.location
        for location_view in view.locations
        if location_view.copies.get_if_fresh(view.now, MAX_LISTING_AGE_SECONDS) is not None
    }
    return [
        copy.location.label
        for copy in backup.copies
        if copy.is_verified and not copy.location.is_on_cluster and copy.location in fresh_locations
    ]
