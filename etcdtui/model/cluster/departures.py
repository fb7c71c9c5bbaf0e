"""Finds control plane nodes that still respond, but are going down or soon will."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

from etcdtui.model.cluster.platform import REBOOT_OVERDUE_SECONDS, NodeFacts, NodeUpdate
from etcdtui.text import sanitize

DELETION_OVERDUE_SECONDS = 2 * 3600.0  # its successor has to join first


@dataclass(frozen=True, slots=True)
class Departure:
    """A node that is going down, with the reason and what to do about it."""

    node: str
    reason: str
    next_step: str
    ends_by_itself: bool
    is_overdue: bool = False


def find_departures(nodes: Iterable[NodeFacts], now: float = 0.0) -> tuple[Departure, ...]:
    """Return the nodes that are going down."""
    departures = (_find_departure(node, now) for node in nodes)
    return tuple(departure for departure in departures if departure is not None)


def _find_departure(node: NodeFacts, now: float) -> Departure | None:
    """Return why the node is going down and what to do about it, or None if it is not going down."""
    name = sanitize(node.name, 100)
    if node.update and not node.deleting and node.count_unready_seconds(now) > REBOOT_OVERDUE_SECONDS:
        next_step = f"To see why, run: oc describe node {name}"
        return Departure(node.name, f"The update of {name} is stuck.", next_step, False, is_overdue=True)
    if node.deleting and now - (node.changed_at or now) > DELETION_OVERDUE_SECONDS:
        next_step = "To see what holds it up, run: oc describe machines -n openshift-machine-api"
        return Departure(node.name, f"The deletion of {name} is stuck.", next_step, False, is_overdue=True)
    if node.deleting:
        reason = f"{name} is being deleted."
        next_step = "Wait until another node has taken its place."
    elif node.update is NodeUpdate.FAILED:
        reason = f"{name} could not be updated and may be drained again."
        next_step = "Fix the update first."
    elif node.update is NodeUpdate.RUNNING:
        reason = f"{name} is being updated by the machine-config operator."
        next_step = "Wait until it is back."
    elif node.cordoned:
        reason = f"{name} is cordoned."
        next_step = f"Finish its maintenance, then run `oc adm uncordon {name}`."
    else:
        return None
    return Departure(node.name, reason, next_step, node.deleting or node.update is NodeUpdate.RUNNING)
