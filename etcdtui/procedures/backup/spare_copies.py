"""Decides which old backups the hosts can spare if the user has set no rule for them.

Nobody asked for this removal, so it must lose nothing: it takes only etcdtui's own backups, and only those
that are safe off the cluster.
"""

from collections.abc import Collection
from typing import Final

from etcdtui.model.backups.locations import LOCAL_MACHINE, Backup, BackupCopy, Location, LocationKind
from etcdtui.model.backups.retention import RetentionRule
from etcdtui.model.cluster.view import ClusterView
from etcdtui.procedures.backup.needed_copies import get_copy_key, has_verified_contents
from etcdtui.text import format_count, join_with_and, sanitize

KEPT_ON_HOSTS: Final = 2
DEFAULT_HOST_RULE: Final = RetentionRule(count=KEPT_ON_HOSTS)


def may_exceed_default(view: ClusterView, host: str) -> bool:
    """Return whether a host may have too many backups once ``host`` has taken another."""
    hosts = [backup.host for backup in view.backups]
    facts = next((known.facts.value for known in view.hosts if known.name == host), None)
    is_listed = facts is not None and facts.has_host_access
    return not is_listed or any(hosts.count(name) >= KEPT_ON_HOSTS for name in hosts)


def find_unspared_copies(
    view: ClusterView,
    expired: Collection[BackupCopy],
    leaving: Collection[BackupCopy],
    unlisted: Collection[Location],
) -> tuple[list[BackupCopy], str]:
    """Return those of the hosts' ``expired`` copies that must stay, and a message that says why.

    ``leaving`` are the copies that are about to be removed elsewhere.
    """
    if stores := [sanitize(store.name, 100) for store in unlisted if store.kind is LocationKind.STORE]:
        # The copy on this machine is not what the user relies on, and may end with its pod.
        unspared, reason = list(expired), f"{join_with_and(stores)} cannot be listed"
    else:
        leaving_keys = set(map(get_copy_key, leaving))
        backups = {get_copy_key(copy): backup for backup in view.known_backups for copy in backup.copies}
        unspared = [
            copy for copy in expired if not _stays_off_cluster(backups[get_copy_key(copy)], leaving_keys)
        ]
        reason = (
            "no verified copy stays off the cluster. "
            "To remove them anyway, set keep_on_hosts and prune with --cluster"
        )
    if not unspared:
        return [], ""
    count = format_count(len(unspared), "old backup")
    return unspared, f"The hosts keep {count}, because {reason}."


def _stays_off_cluster(backup: Backup, leaving_keys: Collection[tuple[Location, str, str]]) -> bool:
    copies = [
        copy
        for copy in backup.copies
        if copy.is_verified and not copy.location.is_on_cluster and get_copy_key(copy) not in leaving_keys
    ]
    # A store comes first, because it saves reading the local files.
    return any(copy.location != LOCAL_MACHINE for copy in copies) or any(map(has_verified_contents, copies))
