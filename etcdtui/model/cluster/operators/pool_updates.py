"""Finds the machine config pools whose update has yet to reboot a voter. Pure.

The machine-config operator starts the next node as soon as no node of the pool is unavailable. The
disruption budget of etcd allows one drain however few Nodes there are. So a lost Node holds an update back
only until it is deleted.
"""

import json
from collections.abc import Collection
from typing import Any

from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.platform import PAUSE_MARK, NodeFacts, PoolFacts
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.unknown import get_seen


def list_pending_pools(view: ClusterView, ignored: Collection[str] = ()) -> list[PoolFacts]:
    """Return the pools, paused or not, in which a node other than the ``ignored`` ones may be outdated.

    A pool only counts its nodes, so an ignored node is left out only if it is seen to be in its update.
    """
    nodes = get_seen(view.platform.nodes, ())
    ignored_count = sum(1 for node in nodes if node.update and node.name in ignored)
    pools = view.platform.seen_pools
    if nodes:  # a pool still counts a deleted Node for some seconds
        ignored_count += max(0, sum(pool.nodes for pool in pools) - len(nodes))
    outdated = [pool for pool in pools if pool.updated < pool.nodes]
    return outdated if sum(pool.nodes - pool.updated for pool in outdated) > ignored_count else []


def find_unpaused_pool(view: ClusterView, ignored: Collection[str] = ()) -> PoolFacts | None:
    """Return a pending pool whose update a pause would hold back."""
    return next((pool for pool in list_pending_pools(view, ignored) if not pool.paused), None)


def list_updating_voters(view: ClusterView) -> list[NodeFacts]:
    """Return the Nodes of voting members whose update has begun. A pause does not stop those."""
    names = {row.member.name for row in assess_cluster_health(view).members if row.is_voting}
    return [node for node in get_seen(view.platform.nodes, ()) if node.update and node.name in names]


def build_pause_patch(*, paused: bool, mark: str = "") -> dict[str, Any]:
    """A ``mark`` is set with the pause, and removed with it."""
    patch: dict[str, Any] = {"spec": {"paused": paused}}
    return {**patch, "metadata": {"annotations": {PAUSE_MARK: mark if paused else None}}} if mark else patch


def format_pause_command(pool: str, *, paused: bool, mark: str = "") -> str:
    patch = json.dumps(build_pause_patch(paused=paused, mark=mark))
    return f"oc patch machineconfigpool/{pool} --type=merge -p '{patch}'"


def list_forgettable_pauses(view: ClusterView) -> list[PoolFacts]:
    """Return the paused pools whose update is waiting, or that a replacement has paused."""
    pending = list_pending_pools(view)
    return [pool for pool in view.platform.seen_pools if pool.paused and (pool.pause_mark or pool in pending)]
