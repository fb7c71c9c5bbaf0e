"""Finds out whether a backup may be lost with a replaced host."""

from __future__ import annotations

from etcdtui.model.backups.locations import Location, LocationKind
from etcdtui.model.cluster.storage.backup_inventory import (
    find_latest_current_backup,
    find_newest_backup_if_only_on,
)
from etcdtui.model.cluster.storage.unlisted_locations import find_unlisted_locations
from etcdtui.model.cluster.view import ClusterView
from etcdtui.procedures.replace.decision import Replacement
from etcdtui.text import join_with_and, sanitize


def list_sole_copy_warnings(view: ClusterView, *hosts: str) -> list[str]:
    """Return a clause for each host that has the only copy of the newest backup, or may have it."""
    warnings = []
    for host in map(view.resolve_host_name, hosts):
        is_unlisted = Location(LocationKind.HOST, host) in find_unlisted_locations(view)
        if backup := find_newest_backup_if_only_on(view, (host,)):
            warnings.append(f"the newest, {backup.stamp}, is only on {host}")
        elif is_unlisted and find_latest_current_backup(view, off_cluster=True) is None:
            warnings.append(f"{host} could not be searched, and may have the only one")
    return warnings


def list_discarded_hosts(replacement: Replacement) -> list[str]:
    """Leave out the hosts on which only etcd's data is renewed, because their backups stay."""
    return [member.host for member in replacement.members if member.gets_new_node or not member.stops_etcd]


def explain_required_backup(view: ClusterView, *hosts: str) -> str:
    """Return why a new backup has to take the place of what is lost with these hosts, or "" if none has."""
    hosts = tuple(map(view.resolve_host_name, hosts))  # a host may be matched to its node after the planning
    if backup := find_newest_backup_if_only_on(view, hosts):
        return f"the newest is only on {join_with_and(list(backup.location_labels))}"
    never_searched = [
        sanitize(host.name)
        for host in view.hosts
        if host.name in hosts and not (host.facts.value and host.facts.value.has_host_access)
    ]
    if never_searched and find_latest_current_backup(view, off_cluster=True) is None:
        return f"{join_with_and(never_searched)} may have the only one"
    return ""
