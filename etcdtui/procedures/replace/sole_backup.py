"""Warns that a backup may be lost with a replaced host."""

from __future__ import annotations

from etcdtui.model.backups.locations import Location, LocationKind
from etcdtui.model.cluster.storage.backup_inventory import (
    find_latest_current_backup,
    find_newest_backup_if_only_on,
)
from etcdtui.model.cluster.storage.unlisted_locations import find_unlisted_locations
from etcdtui.model.cluster.view import ClusterView


def list_sole_copy_warnings(view: ClusterView, *hosts: str) -> list[str]:
    """Return a clause for each host that has the only copy of the newest backup, or may have it."""
    warnings = []
    for host in hosts:
        is_unlisted = Location(LocationKind.HOST, host) in find_unlisted_locations(view)
        if backup := find_newest_backup_if_only_on(view, (host,)):
            warnings.append(f"the newest, {backup.stamp}, is only on {host}")
        elif is_unlisted and find_latest_current_backup(view, off_cluster=True) is None:
            warnings.append(f"{host} could not be searched, and may have the only one")
    return warnings
