"""Queries about the backups in a cluster view: their origin, the latest reliable one, and pending uploads."""

from __future__ import annotations

from collections.abc import Iterable
from functools import lru_cache

from etcdtui.model.backups.locations import HERE, Backup, BackupCopy, Location, LocationKind
from etcdtui.model.backups.origin import RunningCluster
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.identity_key import IdentityKey
from etcdtui.text import clean, listed


def foreign_to(view: ClusterView, backup: Backup) -> bool | None:
    """Return whether the backup belongs to a different cluster than the viewed one, or None if unknown."""
    return backup.foreign(identity_of(view))


def identity_of(view: ClusterView) -> RunningCluster:
    """Return the name, members and IDs that identify the viewed cluster."""
    listed = view.members.value
    etcd_id = f"{listed.cluster_id:x}" if listed and listed.cluster_id else ""
    return RunningCluster(view.name, listed.members if listed else (), view.openshift, etcd_id)


def silent(view: ClusterView) -> frozenset[Location]:
    """Return the locations that cannot be listed right now. What is known about them is from an earlier
    listing.
    """
    unseen = (h for h in view.hosts if h.link.problem or h.facts.problem or not _all_seen(h))
    hosts = {Location(LocationKind.HOST, h.name) for h in unseen}
    return frozenset(hosts | {p.place for p in view.places if not (p.place.is_host or p.listed)})


def _all_seen(host: HostView) -> bool:
    return host.facts.value is None or host.facts.value.whole


def looked_in(view: ClusterView) -> str:
    """Return a sentence that lists the directories searched on the hosts. It is shown when no backup was
    found.
    """
    facts = [host.facts.value for host in view.hosts if host.facts.value is not None]
    folders = dict.fromkeys(folder for known in facts for folder in known.searched)
    return f"Searched {clean(listed(list(folders)))} on the hosts." if folders else ""


def last_proven(view: ClusterView, *, off_cluster: bool = False) -> Backup | None:
    """Return the newest verified backup of this cluster.

    With ``off_cluster``, consider only backups that have a verified copy outside the cluster. Backups that
    may be dirty (taken with --force) and backups of unknown age are never returned.
    """
    ours = (backup for backup in _ours(view) if not backup.dirty and backup.age(view.now) is not None)
    return next((backup for backup in ours if backup.off_cluster or not off_cluster), None)


def owed(view: ClusterView, stores: Iterable[str]) -> tuple[tuple[Backup, str], ...]:
    """Return (backup, store name) for each verified local backup that still has to be uploaded, newest first.

    A store needs every backup of this cluster that is newer than its newest complete one, and always the
    newest local backup. Stores that cannot be listed are skipped because their contents are unknown.
    """
    listed_now = {seen.place for seen in view.places if seen.listed}
    ours, everything = IdentityKey(_ours(view)), IdentityKey(view.known_backups)
    asked = [place for name in stores if (place := Location(LocationKind.STORE, name)) in listed_now]
    return tuple((backup, place.name) for place in asked for backup in _lacking(place, ours, everything))


def download_source(view: ClusterView, backup: Backup, *, from_hosts: bool) -> BackupCopy | None:
    """Return the best complete remote copy to download the backup from.

    Copies on hosts are considered only with ``from_hosts``, because downloading one writes a manifest to the
    host.
    """
    copies = [
        c for c in backup.copies if c.complete and c.place != HERE and (from_hosts or not c.place.is_host)
    ]
    gone = silent(view)

    def order(copy: BackupCopy) -> tuple[bool, bool, bool, bool]:
        """Prefer available locations, then hosts, then verified copies, then unencrypted ones."""
        return copy.place in gone, not copy.place.is_host, not copy.proven, copy.encrypted

    return min(copies, key=order, default=None)


# Every redraw needs the results below, so they are cached and recomputed only when the backups change.


def _ours(view: ClusterView) -> tuple[Backup, ...]:
    """Return the verified backups of this cluster, newest first."""
    return _proven_of(IdentityKey(view.known_backups), identity_of(view))


@lru_cache(maxsize=16)
def _proven_of(backups: IdentityKey[tuple[Backup, ...]], cluster: RunningCluster) -> tuple[Backup, ...]:
    return tuple(b for b in backups.value if b.proven and b.foreign(cluster) is False)


@lru_cache(maxsize=32)
def _lacking(
    store: Location, ours: IdentityKey[tuple[Backup, ...]], everything: IdentityKey[tuple[Backup, ...]]
) -> tuple[Backup, ...]:
    here = [b for b in ours.value if (copy := b.copy_in(HERE)) and copy.proven]
    whole = [b for b in everything.value if (copy := b.copy_in(store)) and _whole(copy)]
    newest = max((b.taken or 0.0 for b in whole if not b.dirty), default=0.0)
    last = next((b for b in here if not b.dirty), None)  # a dirty backup does not replace a clean one
    return tuple(
        backup
        for backup in here
        if not ((copy := backup.copy_in(store)) and _whole(copy))
        and (backup is last or (backup.taken or 0.0) > newest)
    )


def owed_anywhere(view: ClusterView) -> tuple[tuple[Backup, str], ...]:
    """Return the pending uploads for every monitored store."""
    return owed(view, tuple(seen.place.name for seen in view.places if seen.place.kind is LocationKind.STORE))


def _whole(copy: BackupCopy) -> bool:
    """Return whether all three files have been uploaded.

    An invalid manifest counts as uploaded, because uploading it again would change nothing.
    """
    return copy.complete and (copy.manifest is not None or bool(copy.trouble) or copy.unread)
