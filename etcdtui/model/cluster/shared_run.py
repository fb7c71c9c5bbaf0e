"""Finds the restore or replacement that the cluster is in the middle of, whoever runs it."""

from __future__ import annotations

from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.cluster.identity_key import cache_per_view
from etcdtui.model.cluster.lock import Lock
from etcdtui.model.cluster.unread_sources import find_running_lock
from etcdtui.model.cluster.view import ClusterView


@cache_per_view
def find_shared_run(view: ClusterView) -> Lock | None:
    """Return its freshest lock, if it is running or this user can continue it."""
    locks = [lock for host in view.hosts if isinstance(lock := view.observe_lock(host), Lock)]
    lock = min(locks, key=lambda lock: lock.seconds_since_refresh, default=find_running_lock(view))
    if lock is None or not (lock.is_restore or lock.is_replacement):
        return None
    if not lock.is_interrupted or lock.recovery_key is WriteKey.RESUME:
        return lock
    return lock if lock.progress.can_be_taken_over and not view.has_run_ended(lock) else None
