"""Says when a backup can be taken, for every text that advises one."""

from etcdtui.model.cluster.health import ClusterHealth, HealthLevel
from etcdtui.model.cluster.operators.needed_restarts import count_restarts_without_quorum
from etcdtui.model.cluster.unread_sources import find_running_lock
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.unknown import get_seen


def describe_backup_delay(view: ClusterView, health: ClusterHealth) -> str:
    """Return a phrase such as "once quorum is back", or "" if the view shows no reason to wait."""
    if (lock := find_running_lock(view)) and lock.is_restore:
        return f"once the {lock.noun} has finished"
    if health.level is HealthLevel.NO_QUORUM:
        return "once quorum is back"
    if not any(row.is_voting for row in health.members):  # An alarm blocks writes, but not snapshots.
        return "as soon as a member is healthy"
    if get_seen(view.platform.progressing_operators, ()) or count_restarts_without_quorum(view, health):
        return "once the rollout has finished"
    return ""
