"""Decides whether a node can go down while others are cordoned, updated or deleted. Pure.

A drain can take a long time between cordoning a node and rebooting it. Taking a second node down in the
meantime loses quorum.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from etcdtui.guidance.refusals import Refusal
from etcdtui.model.advice.reasons import WeightedReason, make_blocker, make_ok_reason, make_warning
from etcdtui.model.cluster.departures import find_departures
from etcdtui.model.cluster.platform import NodeFacts, NodeUpdate, PoolFacts
from etcdtui.model.sources.unknown import Unknown, get_seen
from etcdtui.text import format_count, sanitize


def check_departing_nodes(
    nodes: Sequence[NodeFacts], pools: Sequence[PoolFacts] | Unknown, name: str
) -> Iterator[WeightedReason]:
    """Yield the reasons for and against taking the node ``name`` down, given the other nodes' state."""
    target_node = next((node for node in nodes if node.name == name), None)
    other_departures = [
        f"{departure.reason} {departure.next_step}"
        for departure in find_departures(nodes)
        if departure.node != name
    ]
    rollouts: list[str] = []
    if not other_departures:  # a departing node already explains why its pool is updating
        for pool in get_seen(pools, ()):
            description = _describe_pool_rollout(pool, nodes, target_node)
            if description:
                rollouts.append(description)
    yield from (make_blocker(message, Refusal.UPDATE_RUNNING) for message in other_departures or rollouts)
    if target_node is not None:
        yield from _check_target_node(target_node)
    for pool in get_seen(pools, ()):
        if pool.paused and pool.updated != pool.nodes:
            yield make_warning(
                f"An update is pending in the paused {pool.name} machine config pool. Keep it paused."
            )
        elif pool.degraded:
            yield make_warning(f"The {pool.name} machine config pool is degraded.")
    if isinstance(pools, Unknown):
        yield make_warning("It is unknown whether the machine-config operator is about to update nodes.")
    elif not other_departures and not rollouts:
        yield make_ok_reason("No other control plane node is cordoned, being updated or deleted.")


def _check_target_node(target_node: NodeFacts) -> Iterator[WeightedReason]:
    """Yield what is already happening to the node that is to be taken down."""
    name = sanitize(target_node.name, 100)
    if target_node.deleting:
        yield make_warning(f"{name} is being deleted.")
    if target_node.update is NodeUpdate.RUNNING:
        yield make_warning(f"The machine-config operator is updating {name} and will reboot it.")
    elif target_node.update is NodeUpdate.FAILED:
        yield make_warning(f"The machine-config operator could not update {name} and will try again.")
    elif target_node.cordoned:
        yield make_ok_reason(f"{name} is cordoned.")


def _describe_pool_rollout(pool: PoolFacts, nodes: Sequence[NodeFacts], target_node: NodeFacts | None) -> str:
    """Return why the machine-config operator may soon take down another node of the pool, or "" if it will
    not.

    It updates one node at a time, so no other node is next while it updates the target node. A pool also
    reports "updating" for a node that is merely cordoned or not Ready.
    """
    if pool.paused or (target_node is not None and target_node.update is not NodeUpdate.NONE):
        return ""
    if pool.updated != pool.nodes:
        progress = f"{pool.updated} of {format_count(pool.nodes, 'node')} done"
        action = (
            f"Uncordon {sanitize(target_node.name, 100)}, then wait"
            if target_node is not None and target_node.cordoned
            else "Wait"
        )
        return (
            f"The {pool.name} machine config pool is updating ({progress}). {action} until it has finished."
        )
    if pool.updating and all(node.ready and not node.cordoned for node in nodes):
        return f"The {pool.name} machine config pool is about to update its nodes. Wait until it is done."
    return ""
