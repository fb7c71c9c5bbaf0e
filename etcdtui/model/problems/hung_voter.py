"""The last resort when quorum may need the vote of a hung member. No repair stops such a member."""

from collections.abc import Sequence
from dataclasses import replace

from etcdtui.advice_text import Advice, attach_command
from etcdtui.guidance.hints import cite_hint
from etcdtui.guidance.next_step import NextStep, NextStepKind
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.operators.open_items import find_restore_pods
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.obstacles.votes import has_unseen_vote
from etcdtui.model.problems.held_steps import hold_back_step, make_live_check
from etcdtui.model.problems.problem import NodeProblem


def choose_hung_voter_step(
    view: ClusterView, health: ClusterHealth, problems: Sequence[NodeProblem]
) -> tuple[NodeProblem, NextStep] | None:
    """Return the hung member to attend to by hand, and how.

    A node with another problem is left out, because its etcd may not start again.
    """
    hung = [
        problem
        for problem in problems
        if problem.cause is Cause.HUNG and problem.step.kind is NextStepKind.REPAIR
        if sum(other.node is problem.node for other in problems) == 1
    ]
    if not hung or not has_unseen_vote(health):
        return None
    # The leader is sure to be voting, so the restart of another member may cost no outage.
    leader_ids = {row.status.leader_id for row in health.members if row.is_voting and row.status}
    restore_pods = find_restore_pods(view)
    first = min(hung, key=lambda each: (each.node.name in restore_pods, each.node.member_id in leader_ids))
    return first, hold_back_step(view, health, first.node, _make_step(view, first))


def _make_step(view: ClusterView, problem: NodeProblem) -> NextStep:
    name, diagnosis = problem.node.name, problem.diagnosis
    step = replace(problem.step, kind=NextStepKind.MANUAL, command="")
    if pod := find_restore_pods(view).get(name):
        restore_key = view.hints.format_write_key(WriteKey.RESTORE, view.read_only)
        message = Advice(
            f"Do not restart {name}: it runs the restore pod, and {pod.restart_effect}.",
            cite_hint("If it does not recover, take a backup and restore that", restore_key),
        )
        return replace(step, message=message)
    danger = f"Quorum may need the vote of {name}"
    if diagnosis is None or not diagnosis.command:  # its host was not read, and may only be short of CPU
        check = make_live_check(view, f"{danger}. Before you restart it, check its host")
        return replace(check, member_id=step.member_id, node=name)
    sentence = (
        f"{danger}. If it still hangs in 2 minutes, take a backup, announce an outage of about 4 minutes, "
        "and restart its etcd"
    )
    command, host = diagnosis.command, diagnosis.host
    return replace(step, message=attach_command(sentence, command, host), command=command, host=host)
