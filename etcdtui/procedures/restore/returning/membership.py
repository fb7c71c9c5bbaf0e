"""Decides whether a host that came back has a member in the restored cluster."""

from typing import Final

from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.invariants.checks import Invariant
from etcdtui.model.cluster.invariants.former_members import list_former_ids
from etcdtui.procedures.engine.procedure import StepContext
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.decision import ControlPlaneNode, RestoreDecision, RestoreTargets
from etcdtui.procedures.restore.returning.record import (
    read_records,
)
from etcdtui.procedures.restore.script_output import may_have_started_etcd
from etcdtui.procedures.restore.step_facts import get_safety_copy

RESTORED_ID_FACT: Final = "member_id"


def is_restored(context: StepContext) -> bool:
    return may_have_started_etcd(context.get_step_history(step_keys.SCRIPT))


def has_joined(context: StepContext, decision: RestoreTargets, node: ControlPlaneNode) -> bool:
    """Return whether a new member has started on the node. This needs neither a clock nor quorum."""
    record = read_records(decision, context.get_watched()).get(node)
    if record and record.has_joined:
        return True
    view = context.view()
    members = {member.id: member for member in view.members.value.members} if view.members.value else {}
    old_ids = {*list_old_ids(context, decision), *list_former_ids(view)}
    return context.get_fact(step_keys.FORMER_MEMBERS, RESTORED_ID_FACT) in members and any(
        member.started and member.name == node.node and member.id not in old_ids
        for member in members.values()
    )


def list_old_ids(context: StepContext, decision: RestoreTargets) -> set[int]:
    newest_ids = decision.newest_member_ids if isinstance(decision, RestoreDecision) else ()
    return {*get_safety_copy(context).member_ids, *newest_ids}


def is_claimed(context: StepContext, decision: RestoreTargets, node: ControlPlaneNode) -> bool:
    """Return whether the restored cluster has a member on the node, whose data is then left alone."""
    if has_joined(context, decision, node):
        return True
    health = assess_cluster(context.view()).health
    rows = {row.member.name: row for row in health.members if row.member.listed}
    recovery, row = rows.get(decision.recovery.node), rows.get(node.node)
    if not is_restored(context) or recovery is None or row is None:
        return False
    is_one_cluster = health.find_violation(Invariant.ONE_CLUSTER) is None
    # A quorum restore keeps the recovery member's ID, so the list may still be the old one.
    return is_one_cluster and recovery.is_voting and row.member.id not in list_old_ids(context, decision)
