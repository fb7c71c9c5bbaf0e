"""Checks before maintenance that a recent verified backup is stored off the cluster. Pure."""

from __future__ import annotations

from collections.abc import Iterator

from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.advice.reasons import WeightedReason, make_blocker, make_ok_reason
from etcdtui.model.backups.locations import Backup
from etcdtui.model.cluster.storage.backup_inventory import (
    find_latest_verified_backup,
    is_from_before_restore,
    is_from_other_cluster,
)
from etcdtui.model.cluster.view import (
    ClusterView,
)
from etcdtui.text import format_duration, join_with_and

MAX_LISTING_AGE_SECONDS = 900.0  # how long the listing of an off-cluster location counts as current


def check_recent_backup(view: ClusterView) -> Iterator[WeightedReason]:
    """Check that a recent verified backup of this cluster is stored off the cluster."""
    off_cluster = [
        backup
        for backup in view.known_backups
        if backup.is_off_cluster and not backup.dirty and is_from_other_cluster(view, backup) is False
    ]
    aged_backups: list[tuple[float, Backup]] = []
    for backup in off_cluster:
        age = backup.age(view.now)
        if age is not None and _list_off_cluster_locations(view, backup):
            aged_backups.append((age, backup))
    unlisted = [
        location_view.location.label
        for location_view in view.locations
        if not location_view.location.is_on_cluster
        and location_view.copies.get_if_fresh(view.now, MAX_LISTING_AGE_SECONDS) is None
    ]
    unlisted_note = f" {join_with_and(unlisted)} cannot be listed now." if unlisted else ""
    advice = f"Take one first ({view.hints.format_write_key(WriteKey.BACKUP, view.read_only)})"
    if aged_backups:
        backup_age, newest = min(aged_backups, key=lambda aged: aged[0])
        description = (
            f"{format_duration(backup_age)} old ({join_with_and(_list_off_cluster_locations(view, newest))})"
        )
        if is_from_before_restore(view, newest):
            yield make_blocker(
                "The last verified backup off the cluster is from before a restore. "
                f"{advice}.{unlisted_note}",
                Refusal.NO_BACKUP,
            )
        elif backup_age <= view.max_backup_age:
            yield make_ok_reason(f"The last verified backup off the cluster is {description}.")
        else:
            limit = f"the limit is {format_duration(view.max_backup_age)}"
            yield make_blocker(
                f"The last verified backup off the cluster is {description}, but {limit}. "
                f"{advice}.{unlisted_note}",
                Refusal.NO_BACKUP,
            )
        return
    last_verified = find_latest_verified_backup(view)
    note = (
        f" The last one is only on {join_with_and(last_verified.location_labels)}." if last_verified else ""
    )
    if off_cluster and all(backup.age(view.now) is None for backup in off_cluster):
        note += f" Backup {off_cluster[0].stamp} is dated in the future."
    yield make_blocker(
        f"No verified backup is stored off the cluster. {advice}.{note}{unlisted_note}", Refusal.NO_BACKUP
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
