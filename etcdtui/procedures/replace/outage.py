"""Predicts whether a replacement restarts a voter that quorum needs. No I/O.

The quorum guard prevents that, but it is not asked while a rollout is open. Such a rollout stays at a Node
without a voter, and so does the drain of an update. Once the last of those Nodes is deleted, both go on to
the voters.
"""

from collections.abc import Sequence
from dataclasses import dataclass

from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.operators.open_items import is_rollout_due
from etcdtui.model.cluster.operators.pool_updates import list_updating_voters
from etcdtui.model.cluster.operators.quorum_guard import is_guard_blocking
from etcdtui.model.cluster.quorum import USUAL_NODE_COUNT
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.planning.outage import REBOOT_OUTAGE_SECONDS, RESTART_OUTAGE_SECONDS, Outage
from etcdtui.model.sources.unknown import Unknown, get_seen, list_unknown
from etcdtui.openshift.machine_placement import has_static_address
from etcdtui.openshift.releases import get_release_features
from etcdtui.procedures.replace.decision import MachineReplacement, ReplaceDecision
from etcdtui.text import join_with_and, sanitize


@dataclass(frozen=True, slots=True)
class Forecast:
    """An outage that the user has to accept. ``cause`` is one or more sentences."""

    outage: Outage
    cause: str


def list_remaining_voters(decisions: Sequence[ReplaceDecision]) -> list[str]:
    return [member.name for member in decisions[-1].remaining_members if not member.learner]


def has_spare_vote(decisions: Sequence[ReplaceDecision]) -> bool:
    """Return whether a voter can restart between the last removal and the first addition."""
    return len(list_remaining_voters(decisions)) >= USUAL_NODE_COUNT


def list_deleted_nodes(decisions: Sequence[ReplaceDecision]) -> set[str]:
    """Return the names of the Nodes that the plan deletes, itself or with their Machines."""
    names: set[str] = set()
    for decision in decisions:
        platform = decision.platform
        names.update(platform.blocking_nodes, platform.failed_nodes.values())
        if platform.node_uid or platform.machine:
            names.add(decision.target.name)
    return names


def forecast_outage(view: ClusterView, decisions: Sequence[ReplaceDecision]) -> Forecast | None:
    """Return the outage that the whole plan leads to, or None if there is none."""
    first, last = decisions[0], decisions[-1]
    if not first.platform.operator:
        return None
    if (first.needs_successor or first.is_exchange) and last.final_voter_count < USUAL_NODE_COUNT:
        outage = Outage(2 * last.final_voter_count * RESTART_OUTAGE_SECONDS, "in all, as the voters restart")
        return Forecast(
            outage, "The operator restarts each voter, and quorum needs all until there are three."
        )
    if first.is_exchange or has_spare_vote(decisions):
        return None
    if not first.keeps_node_for_successor and (forecast := forecast_deletion(view, decisions)):
        return forecast
    return forecast_update(view, decisions)


def forecast_update(view: ClusterView, decisions: Sequence[ReplaceDecision]) -> Forecast | None:
    """Return the outage from a voter's update, whose drain goes on once the successor is there."""
    names, voters = _name_updating_voters(view), list_remaining_voters(decisions)
    if not names:
        return None
    outage = _estimate_reboot(names)
    if any(node.name not in voters for node in get_seen(view.platform.nodes, ())):
        outage = Outage(REBOOT_OUTAGE_SECONDS, f"if {names} reboots before the rollout has ended")
    return Forecast(outage, f"The update of {names} has begun, and a pause does not stop its reboot.")


def find_unread_fact(view: ClusterView, decisions: Sequence[ReplaceDecision]) -> Unknown | None:
    """Return what was not read, and could show an outage where ``forecast_outage`` has found none."""
    first, facts = decisions[0], view.platform
    if not first.platform.operator or first.is_exchange or has_spare_vote(decisions):
        return None
    is_due = is_rollout_due(view) if facts.seen_etcd_operator.quorum_guard_off else False
    return next(iter(list_unknown(facts.etcd_operator, facts.nodes, is_due)), None)


def _name_updating_voters(view: ClusterView) -> str:
    return join_with_and([sanitize(node.name, 100) for node in list_updating_voters(view)])


def _estimate_restarts(voter_count: int) -> Outage:
    parts = "in two outages " if voter_count == 2 else ""
    return Outage(voter_count * RESTART_OUTAGE_SECONDS, f"{parts}after the removal")


def _estimate_reboot(names: str) -> Outage:
    return Outage(REBOOT_OUTAGE_SECONDS, f"when the update reboots {names}")


def forecast_deletion(
    view: ClusterView, decisions: Sequence[ReplaceDecision], *, is_guard_doubted: bool = False
) -> Forecast | None:
    """Return the outage from whatever reaches the last voters once the plan has deleted its Nodes."""
    first, voters = decisions[0], list_remaining_voters(decisions)
    operator, deleted = view.platform.seen_etcd_operator, list_deleted_nodes(decisions)
    others = [node.name for node in get_seen(view.platform.nodes, ()) if node.name not in voters]
    if any(name not in deleted for name in others):
        return None
    if others and (names := _name_updating_voters(view)):
        cause = f"The update of {names} has begun, and only the lost node holds its reboot back."
        return Forecast(_estimate_reboot(names), cause)
    # Without the quorum guard, the operator is faster than a person who reads the plan.
    is_open = bool(operator.nodes_behind) or (operator.quorum_guard_off and is_rollout_due(view) is True)
    if is_open:
        reason = "An etcd rollout is open, so the quorum guard is not asked."
    elif get_release_features(first.platform.version).has_quorum_guard is False:
        reason = "This release has no quorum guard."
    elif first.platform.guard or (operator.quorum_guard_off and not first.platform.keeps_guard):
        reason = "The quorum guard is off."
    elif is_guard_doubted or (not first.has_member and _is_node_leaving_unguarded(view, others)):
        reason = "The operator does not report that its quorum guard holds."
    else:
        return None
    seconds = len(voters) * RESTART_OUTAGE_SECONDS
    if not others and not first.has_member:
        return Forecast(Outage(seconds, "in all, during the open rollout"), reason) if is_open else None
    cause = f"{reason} The operator will restart the last voters"
    if first.needs_successor and others and first.platform.rebuild is not MachineReplacement.MACHINE_SET:
        cause += ", unless a host with another name registers first"
    return Forecast(_estimate_restarts(len(voters)), f"{cause}.")


def _is_node_leaving_unguarded(view: ClusterView, names: Sequence[str]) -> bool:
    """A plan cannot wait for the guard if a Machine that somebody has deleted is taking the Node with it."""
    assessment = assess_cluster(view)
    is_leaving = any(node.name in names and node.is_being_deleted for node in assessment.nodes)
    is_held = is_guard_blocking(view.platform.seen_etcd_operator, assessment.health)
    return is_leaving and is_rollout_due(view) is not False and not is_held


def should_delete_machine_first(decisions: Sequence[ReplaceDecision]) -> bool:
    """A server is not destroyed with its Machine, which goes only once the disks are wiped."""
    platform = decisions[0].platform
    has_both = bool(platform.machine and platform.node_uid) and not platform.bare_metal
    return has_both and platform.keeps_guard and len(decisions) == 1


def should_keep_node(view: ClusterView, decisions: Sequence[ReplaceDecision]) -> bool:
    """Return whether the old Node can hold a rollout back until its successor has registered.

    Only a Machine that the plan or somebody else creates is known to come under another name and address.
    """
    first, platform = decisions[0], decisions[0].platform
    if len(decisions) > 1 or first.is_exchange or not first.gets_new_node or has_spare_vote(decisions):
        return False
    if platform.rebuild is not MachineReplacement.MACHINE_API or platform.bare_metal:
        return False
    if platform.needs_address_binding or has_static_address(platform.successor):
        return False
    node = get_seen(view.platform.find_node(first.target.name), None)
    is_node_kept = bool(platform.node_uid) and node is not None and not (node.ready or node.deleting)
    is_complete = first.final_voter_count >= USUAL_NODE_COUNT
    return is_node_kept and is_complete and forecast_deletion(view, decisions) is not None
