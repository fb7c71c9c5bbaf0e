"""Says when the etcd operator's quorum guard protects the cluster, and when it is in the way. Pure.

While no failure is tolerated, the guard keeps the operator from restarting the voters. The operator does not
ask it while any Node is behind the latest revision, as a new Node is. So it blocks a new member only on a
Node that the operator already knows.
"""

import json

from etcdtui.advice_text import Advice, lower_first
from etcdtui.guidance.next_step import NextStep, NextStepKind, make_manual_step
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.cluster.control_plane_size import decide_size
from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.operators.degraded_conditions import GUARD_REFUSAL, get_meaning, list_degraded
from etcdtui.model.cluster.operators.guard_patch import build_guard_on_patch
from etcdtui.model.cluster.platform import QUORUM_GUARD_OVERRIDE, NodeFacts, OperatorCondition, OperatorReport
from etcdtui.model.cluster.platform_facts import EtcdOperatorFacts
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.unknown import Unknown, get_seen

# The operator caches the members' health for a minute, and its conditions lag by up to two.
GUARD_REPORT_SECONDS = 180.0
_GUARD_OFF_PATCH = json.dumps({"spec": {"unsupportedConfigOverrides": {QUORUM_GUARD_OVERRIDE: True}}})
GUARD_OFF_COMMAND = f"oc patch etcd/cluster --type=merge -p '{_GUARD_OFF_PATCH}'"
EXPECTED_REFUSAL_NOTE = "The etcd operator is Degraded as expected: the quorum guard holds back its restarts."


def is_guard_blocking(report: OperatorReport, health: ClusterHealth) -> bool:
    """Return whether the guard is on, and refuses a revision because no failure is tolerated."""
    refuses = any(map(_is_refusal_of_guard, list_degraded(report.conditions)))
    is_guard_off = isinstance(report, EtcdOperatorFacts) and report.quorum_guard_off
    return refuses and not is_guard_off and not health.quorum.fault_tolerance


def _is_refusal_of_guard(condition: OperatorCondition) -> bool:
    return get_meaning(condition) is GUARD_REFUSAL or condition.type == "RevisionControllerDegraded"


def is_blocked_by_guard(view: ClusterView, node: NodeFacts) -> bool:
    """Return whether the guard refuses, although the operator has had time to accept this Node.

    A Node that is older than the refusal has not lifted it, and never will. During a rollout, most releases
    do not ask the guard, so a refusal counts only once it has had time to clear.
    """
    operator = view.platform.seen_etcd_operator
    if not node.ready or not is_guard_blocking(operator, assess_cluster_health(view)):
        return False
    if operator.nodes_behind:
        progress = operator.find_condition("NodeInstallerProgressing")
        opened_at = progress.changed_at if progress and progress.status == "True" else None
        return view.now - max(opened_at or 0.0, node.ready_changed_at) >= GUARD_REPORT_SECONDS
    refusals = filter(_is_refusal_of_guard, list_degraded(operator.conditions))
    is_known = any(0 < node.created_at < (refusal.changed_at or 0.0) for refusal in refusals)
    return is_known or view.now - node.ready_changed_at >= GUARD_REPORT_SECONDS


def find_blocked_node(view: ClusterView) -> NodeFacts | None:
    """Return a Node that the guard keeps from getting a member. Nothing else is a reason to turn it off."""
    health = assess_cluster_health(view)
    names = {row.member.name for row in health.members}
    nodes = get_seen(view.platform.nodes, ()) if health.is_confirmed_by_etcd else ()
    return next((n for n in nodes if n.name not in names and is_blocked_by_guard(view, n)), None)


def is_guard_needed_now(view: ClusterView) -> bool:
    """Return whether the guard is off while a host is lost, so that a revision would take the API down.

    A member that is replaced on a Ready Node needs it off, and so does the only member after a restore.
    """
    health, nodes = assess_cluster_health(view), view.platform.nodes
    if not view.platform.seen_etcd_operator.quorum_guard_off or isinstance(nodes, Unknown):
        return False
    can_write = health.is_confirmed_by_etcd and health.quorum.has_majority and not health.write_outage
    voting_names = {row.member.name for row in health.members if row.is_voting}
    lacks_voter = bool(health.expected_members) or len(voting_names) < len(health.members)
    is_node_waiting = any(node.ready and node.name not in voting_names for node in nodes)
    needs_every_vote = len(voting_names) > 1 and not health.quorum.fault_tolerance
    return can_write and lacks_voter and needs_every_vote and not is_node_waiting


def advise_enabling_quorum_guard(view: ClusterView, health: ClusterHealth) -> NextStep:
    instruction = view.hints.format_instruction(
        WriteKey.QUORUM_GUARD, "turn the quorum guard on", view.read_only
    )
    lacks_voter = health.expected_members or not all(row.is_voting for row in health.members)
    count = health.expected_members or len(health.members)
    # After a restore, the operator's last report still counts the members that the restore has dropped.
    is_report_in_doubt = not health.is_confirmed_by_etcd and count < decide_size(view).minimum
    if is_report_in_doubt or (lacks_voter and not is_guard_needed_now(view)):
        members = "members" if is_report_in_doubt else f"{count} members"
        instruction = Advice(f"When all {members} are voting,", lower_first(instruction))
    command = view.hints.format_command(WriteKey.QUORUM_GUARD)
    return NextStep(NextStepKind.GUARD, instruction, command=command, is_due=not is_report_in_doubt)


def advise_enabling_by_hand(view: ClusterView) -> NextStep:
    """Return the step for a cluster whose lock an open replacement holds."""
    message = "Turn the quorum guard on, or the operator restarts the last voters"
    keeps_others = view.platform.seen_etcd_operator.has_other_overrides is not False
    patch = json.dumps(build_guard_on_patch(keeps_others=keeps_others))
    return make_manual_step(message, f"oc patch etcd/cluster --type=merge -p '{patch}'", changes_nothing=True)
