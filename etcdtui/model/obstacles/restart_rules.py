"""Rules about updates, deletions and rollouts, which may restart a member and may never finish."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from dataclasses import replace

from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.platform import NodeFacts, NodeUpdate
from etcdtui.model.obstacles.obstacle import Acceptance, Obstacle, ObstacleKind
from etcdtui.model.obstacles.situation import Situation
from etcdtui.model.sources.unknown import Unknown, UnknownReason, describe_unknown, list_unknown
from etcdtui.text import sanitize

_WAIT_HINT = "Try again when it has finished."


def accept_rollout(situation: Situation) -> Iterator[Obstacle]:
    facts = situation.view.platform
    operators = facts.seen_operators
    if facts.seen_etcd_operator.nodes_behind or any(o.name == "etcd" and o.progressing for o in operators):
        yield Obstacle(
            Refusal.ROLLOUT_RUNNING,
            "the etcd operator is rolling out a change, and may restart a member",
            _WAIT_HINT,
            kind=ObstacleKind.RISK,
            acceptance=Acceptance("Accept a stuck rollout", "rollout is stuck"),
        )
        return
    for source in list_unknown(facts.etcd_operator, facts.operators):
        yield from _report_unchecked(situation, source, "a rollout is about to restart a member")


def accept_departure_of_any_node(situation: Situation) -> Iterator[Obstacle]:
    return _report_departures(situation, lambda name: True)


def accept_departure_of_target(situation: Situation) -> Iterator[Obstacle]:
    return _report_departures(situation, lambda name: name == situation.node.name)


def accept_departure_of_peers(situation: Situation) -> Iterator[Obstacle]:
    """A node without a vote does not count, such as a new host that is updated when it first starts."""
    names = {row.member.name for row in situation.peers if row.is_voting}
    return _report_departures(situation, lambda name: name in names)


def accept_update_of_voting_target(situation: Situation) -> Iterator[Obstacle]:
    """Its deletion is no risk, because that is how an exchange retires it."""
    if situation.target is not None and situation.target.is_voting:
        yield from (o for o in accept_departure_of_target(situation) if o.code is Refusal.UPDATE_RUNNING)


def warn_of_restarts(situation: Situation) -> Iterator[Obstacle]:
    """These only warn during an alarm, because they cannot store their progress until it is cleared."""
    for obstacle in (*accept_rollout(situation), *accept_departure_of_any_node(situation)):
        if obstacle.kind is ObstacleKind.RISK:
            yield replace(obstacle, kind=ObstacleKind.WARNING, acceptance=None)


def _report_departures(situation: Situation, is_relevant: Callable[[str], bool]) -> Iterator[Obstacle]:
    nodes, machines = situation.view.platform.nodes, situation.view.platform.machines
    if isinstance(nodes, Unknown):
        yield from _report_unchecked(situation, nodes, "a node is being updated or deleted")
        return
    yield from (_make_risk(n) for n in nodes if (n.update or n.deleting) and is_relevant(n.name))
    if isinstance(machines, Unknown):
        yield from _report_unchecked(situation, machines, "the Machine of a node is being deleted")


def _make_risk(node: NodeFacts) -> Obstacle:
    name = sanitize(node.name, 100)
    if node.deleting:
        code, operation, state = Refusal.NODE_DELETING, "deletion", "is being deleted, and may go down"
    elif node.update is NodeUpdate.FAILED:
        code, operation, state = Refusal.UPDATE_RUNNING, "update", "failed to update, and may reboot"
    else:
        code, operation, state = Refusal.UPDATE_RUNNING, "update", "is being updated, and may reboot"
    acceptance = Acceptance(f"Accept the stuck {operation} of {name}", f"{name} is stuck", name)
    return Obstacle(code, f"{name} {state}", _WAIT_HINT, kind=ObstacleKind.RISK, acceptance=acceptance)


def _report_unchecked(situation: Situation, source: Unknown, question: str) -> Iterator[Obstacle]:
    if source.reason is UnknownReason.NOT_CONFIGURED:
        return
    if situation.health.level is HealthLevel.NO_QUORUM and source.is_late:
        source = replace(source, reason=UnknownReason.FAILED)  # the API cannot answer, so waiting is useless
    is_forbidden = source.reason is UnknownReason.FORBIDDEN
    yield Obstacle(
        Refusal.NO_API,
        f"it is unknown whether {question}. Not read: {describe_unknown([source])}",
        "Use a login that can read it." if is_forbidden else "Try again when the API answers.",
        kind=ObstacleKind.UNCHECKED,
        source=source,
    )
