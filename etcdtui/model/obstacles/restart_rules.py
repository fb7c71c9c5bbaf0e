"""The rule that a member may restart soon. A row of the table says what counts, and with what result.

A drain can take a long time between cordoning a node and rebooting it, and an update may never finish.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from enum import Flag, auto
from functools import partial

from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.departures import find_departures
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.operators.open_items import can_rollout_meet_restart, is_rollout_due
from etcdtui.model.cluster.platform import CONTROL_PLANE_OPERATORS, NodeFacts
from etcdtui.model.obstacles.obstacle import (
    OUTAGE_ACCEPTANCE,
    Acceptance,
    Obstacle,
    ObstacleKind,
    format_as_clause,
)
from etcdtui.model.obstacles.situation import Situation
from etcdtui.model.sources.unknown import (
    Unknown,
    UnknownReason,
    advise_on_rejected_login,
    describe_unknown,
    list_unknown,
)
from etcdtui.text import format_count, join_with_and, sanitize

RESTARTING_OPERATORS = (*CONTROL_PLANE_OPERATORS, "machine-config")
_WAIT_HINT = "Wait until it has finished."
_ROLLOUT_QUESTION = "an etcd rollout is pending"


class Restart(Flag):
    """The signs of a restart."""

    UPDATE = auto()
    DELETION = auto()
    CORDON = auto()
    POOL_UPDATE = auto()  # between two nodes
    ETCD_ROLLOUT = auto()  # running or pending
    OTHER_ROLLOUT = auto()  # of the rest of the control plane


def is_any_node(situation: Situation, name: str) -> bool:
    return True


def is_target(situation: Situation, name: str) -> bool:
    return name == situation.node.name


def is_other_node(situation: Situation, name: str) -> bool:
    return name != situation.node.name


def is_voting_target(situation: Situation, name: str) -> bool:
    return is_target(situation, name) and situation.target is not None and situation.target.is_voting


def is_voting_peer(situation: Situation, name: str) -> bool:
    """A node without a vote does not count, such as a new host that is updated when it first starts."""
    return any(row.member.name == name and row.is_voting for row in situation.peers)


@dataclass(frozen=True, slots=True)
class _RestartRule:
    kind: ObstacleKind
    signs: Restart
    covers: Callable[[Situation, str], bool] = is_any_node

    def __call__(self, situation: Situation) -> Iterator[Obstacle]:
        nodes = situation.view.platform.nodes
        if not isinstance(nodes, Unknown):
            yield from self._report_departures(situation, nodes)
            yield from self._report_pools(situation, nodes)
        elif Restart.UPDATE in self.signs:
            yield from self.report_unread(situation, "a node is being updated or deleted", nodes)
        if Restart.ETCD_ROLLOUT in self.signs:
            yield from self._report_rollouts(situation)

    def _make_obstacle(self, code: Refusal, reason: str, hint: str, acceptance: Acceptance) -> Obstacle:
        if self.kind is ObstacleKind.FAULT:
            # The JSON of maintenance has one code for every node that is leaving.
            return Obstacle(Refusal.UPDATE_RUNNING if code is Refusal.NODE_DELETING else code, reason, hint)
        reason = f"{reason}, so a member may go down"
        if self.kind is ObstacleKind.WARNING:
            return Obstacle.from_warning(code, reason)
        return Obstacle(code, reason, hint, kind=self.kind, acceptance=acceptance)

    def _report_departures(self, situation: Situation, nodes: Sequence[NodeFacts]) -> Iterator[Obstacle]:
        facts, nodes_by_name = situation.view.platform, {node.name: node for node in nodes}
        for departure in find_departures(nodes, situation.now, facts.seen_pools):
            sign, code, acceptance = _classify_departure(nodes_by_name[departure.node])
            if sign in self.signs and self.covers(situation, departure.node):
                reason = format_as_clause(departure.reason)
                yield self._make_obstacle(code, reason, departure.step.message, acceptance)
        if Restart.DELETION in self.signs:
            yield from self.report_unread(situation, "the Machine of a node is being deleted", facts.machines)

    def _report_pools(self, situation: Situation, nodes: Sequence[NodeFacts]) -> Iterator[Obstacle]:
        """A pool also reports "updating" for a node that is merely new, cordoned or not Ready."""
        if Restart.POOL_UPDATE not in self.signs:
            return
        facts = situation.view.platform
        question = "the machine-config operator is about to update nodes"
        yield from self.report_unread(situation, question, facts.pools)
        relevant = [n for n in nodes if self.covers(situation, n.name) or is_target(situation, n.name)]
        if any(node.update for node in relevant):
            return  # one node is updated at a time, so no other is next
        hint = _WAIT_HINT
        if any(node.cordoned and not node.deleting and is_target(situation, node.name) for node in nodes):
            hint = f"Uncordon {sanitize(situation.node.name, 100)}, then wait until it has finished."
        are_all_available = all(node.ready and not node.cordoned for node in nodes)
        for pool in (pool for pool in facts.seen_pools if not pool.paused):
            # A pool can count more nodes than were seen, so it is capped only if one was left out here.
            node_count = pool.nodes if len(relevant) == len(nodes) else min(pool.nodes, len(relevant))
            if pool.updated < node_count:
                state = f"is updating ({pool.updated} of {format_count(pool.nodes, 'node')} done)"
            elif pool.updating and are_all_available and pool.nodes == node_count:
                state = "is about to update its nodes"
            else:
                continue
            name = f"{pool.name} pool"
            acceptance = Acceptance(f"Accept the stuck update of the {name}", f"{name} is stuck", name)
            reason = f"the {pool.name} machine config pool {state}"
            yield self._make_obstacle(Refusal.UPDATE_RUNNING, reason, hint, acceptance)

    def _report_rollouts(self, situation: Situation) -> Iterator[Obstacle]:
        facts, is_due = situation.view.platform, is_rollout_due(situation.view)
        progressing = {operator.name for operator in facts.seen_operators if operator.progressing}
        if facts.seen_etcd_operator.nodes_behind:  # its ClusterOperator follows with a delay
            progressing.add("etcd")
        relevant = RESTARTING_OPERATORS if Restart.OTHER_ROLLOUT in self.signs else ("etcd",)
        if names := [name for name in relevant if name in progressing]:
            subject = "operator is" if len(names) == 1 else "operators are"
            reason = f"the {join_with_and(names)} {subject} rolling out"
        elif is_due is True:
            reason = "an etcd rollout is pending"
        else:
            sources = (facts.etcd_operator, facts.operators, facts.revision_voters)
            yield from self.report_unread(situation, _ROLLOUT_QUESTION, *sources)
            return
        acceptance = Acceptance("Accept a stuck rollout", "rollout is stuck")
        yield self._make_obstacle(Refusal.ROLLOUT_RUNNING, reason, _WAIT_HINT, acceptance)

    def report_unread(self, situation: Situation, question: str, *facts: object) -> Iterator[Obstacle]:
        for source in list_unknown(*facts):
            if self.kind is ObstacleKind.WARNING or source.reason is UnknownReason.NOT_CONFIGURED:
                continue
            if self.kind is ObstacleKind.FAULT and (source.is_late or situation.view.api_gap is not None):
                continue  # such a row also has ``require_api_read``, which says so once
            if situation.health.level is HealthLevel.NO_QUORUM and source.is_late:
                # The API cannot answer, so waiting is useless.
                source = replace(source, reason=UnknownReason.FAILED)
            is_forbidden = source.reason is UnknownReason.FORBIDDEN
            hint = "Use a login that can read it." if is_forbidden else "Try again when the API answers."
            yield Obstacle(
                Refusal.NO_API,
                f"it is unknown whether {question}. Not read: {describe_unknown([source])}",
                advise_on_rejected_login([source]) or hint,
                kind=ObstacleKind.UNCHECKED,
                source=source,
            )


refuse_restarts = partial(_RestartRule, ObstacleKind.FAULT)
accept_restarts = partial(_RestartRule, ObstacleKind.RISK)
warn_of_restarts = partial(_RestartRule, ObstacleKind.WARNING)


def accept_rollout_before_exchange(situation: Situation) -> Iterator[Obstacle]:
    """Once the member is leaving, rollouts are part of its exchange."""
    if is_voting_target(situation, situation.node.name) and not situation.node.is_being_deleted:
        yield from accept_restarts(Restart.ETCD_ROLLOUT)(situation)


def accept_rollout_beside_hung_target(situation: Situation) -> Iterator[Obstacle]:
    can_meet = can_rollout_meet_restart(situation.view, situation.node.member_id)
    if isinstance(can_meet, Unknown):
        yield from accept_restarts(Restart.ETCD_ROLLOUT).report_unread(situation, _ROLLOUT_QUESTION, can_meet)
    elif can_meet:
        reason = "an etcd rollout can restart another member before this one is back"
        yield Obstacle(Refusal.OUTAGE, reason, kind=ObstacleKind.RISK, acceptance=OUTAGE_ACCEPTANCE)


def _classify_departure(node: NodeFacts) -> tuple[Restart, Refusal, Acceptance]:
    name = sanitize(node.name, 100)
    if node.deleting:
        acceptance = Acceptance(f"Accept the stuck deletion of {name}", f"{name} is stuck", name)
        return Restart.DELETION, Refusal.NODE_DELETING, acceptance
    if node.update:
        acceptance = Acceptance(f"Accept the stuck update of {name}", f"{name} is stuck", name)
        return Restart.UPDATE, Refusal.UPDATE_RUNNING, acceptance
    acceptance = Acceptance(f"Accept that {name} is cordoned", f"{name} stays up", name)
    return Restart.CORDON, Refusal.UPDATE_RUNNING, acceptance
