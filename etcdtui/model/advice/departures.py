"""Finds control plane nodes that still respond, but are going down or soon will. Pure.

A drain can take a long time between cordoning a node and rebooting it. Taking a second node down in the
meantime loses quorum.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass

from etcdtui.model.advice.reasons import Reason, no, ok, warn
from etcdtui.model.cluster.platform import ApiFacts, NodeFacts, NodeUpdate, PoolFacts
from etcdtui.refusals import Refusal
from etcdtui.text import clean, counted


def departures(facts: ApiFacts, name: str) -> Iterator[Reason]:
    """Yield the reasons for and against taking the node ``name`` down, given the other nodes' state."""
    own = next((node for node in facts.nodes if node.name == name), None)
    others = [f"{one.reason} {one.step}" for one in leaving(facts) if one.node != name]
    # A departing node already explains why its pool is updating.
    rolling = [] if others else [why for pool in facts.pools or () if (why := _rollout(pool, facts, own))]
    yield from (no(sentence, Refusal.UPDATE_RUNNING) for sentence in others or rolling)
    if own is not None:
        yield from _itself(own)
    for pool in facts.pools or ():
        if pool.paused and pool.updated != pool.nodes:
            yield warn(f"An update is pending in the paused {pool.name} machine config pool. Keep it paused.")
        elif pool.degraded:
            yield warn(f"The {pool.name} machine config pool is degraded.")
    if facts.pools is None:
        yield warn("It is unknown whether the machine-config operator is about to update nodes.")
    elif not others and not rolling:
        yield ok("No other control plane node is cordoned, being updated or deleted.")


@dataclass(frozen=True, slots=True)
class Departure:
    """A node that is going down, with the reason and what to do about it."""

    node: str
    reason: str
    step: str


def leaving(facts: ApiFacts) -> tuple[Departure, ...]:
    """Return the nodes that are going down."""
    return tuple(Departure(node.name, *why) for node in facts.nodes if (why := _why(node)))


def _why(node: NodeFacts) -> tuple[str, str] | None:
    """Return why the node is going down and what to do about it, or None if it is not going down."""
    name = clean(node.name, 100)
    if node.deleting:
        return f"{name} is being deleted.", "Wait until another node has taken its place."
    if node.update is NodeUpdate.FAILED:
        return f"{name} could not be updated and may be drained again.", "Fix the update first."
    if node.update is NodeUpdate.RUNNING:
        return f"{name} is being updated by the machine-config operator.", "Wait until it is back."
    if node.cordoned:
        return f"{name} is cordoned.", f"Finish its maintenance, then run `oc adm uncordon {name}`."
    return None


def _itself(own: NodeFacts) -> Iterator[Reason]:
    name = clean(own.name, 100)
    if own.deleting:
        yield warn(f"{name} is being deleted.")
    if own.update is NodeUpdate.RUNNING:
        yield warn(f"The machine-config operator is updating {name} and will reboot it.")
    elif own.update is NodeUpdate.FAILED:
        yield warn(f"The machine-config operator could not update {name} and will try again.")
    elif own.cordoned:
        yield ok(f"{name} is cordoned.")


def _rollout(pool: PoolFacts, facts: ApiFacts, own: NodeFacts | None) -> str:
    """Return why the machine-config operator may soon take down another node of the pool, or "" if it will
    not.

    It updates one node at a time, so no other node is next while it updates the target node. A pool also
    reports "updating" for a node that is merely cordoned or not Ready.
    """
    if pool.paused or (own is not None and own.update is not NodeUpdate.NONE):
        return ""
    if pool.updated != pool.nodes:
        done = f"{pool.updated} of {counted(pool.nodes, 'node')} done"
        wait = f"Uncordon {clean(own.name, 100)}, then wait" if own is not None and own.cordoned else "Wait"
        return f"The {pool.name} machine config pool is updating ({done}). {wait} until it has finished."
    if pool.updating and all(node.ready and not node.cordoned for node in facts.nodes):
        return f"The {pool.name} machine config pool is about to update its nodes. Wait until it is done."
    return ""
