"""The user who tries commands before reading any advice, and then does what the refusal says."""

import shlex

from etcdtui.errors import NotAllowed, NothingToDo
from etcdtui.guidance.next_step import NextStep, NextStepKind
from etcdtui.model.assessment.assessment import assess_cluster
from tests.search.advice import judge
from tests.search.advice.commands import type_command
from tests.search.advice.judge import Failure
from tests.search.properties import Violation


def ask_for_refusal(world, view):
    """Return the step that a refusal names, or else a repair that is accepted, or None.

    The user starts with the node whose problem comes last, where a refusal is most likely.
    """
    nodes = [problem.node for problem in assess_cluster(view).problems if problem.node.name]
    if not nodes:
        return None
    node = nodes[-1]
    name = shlex.quote(node.row.member.label if node.row else node.name)
    command = f"etcdtui fix {name}"
    refusal = _try_command(world, view, command)
    if refusal is None:
        return NextStep(NextStepKind.REPAIR, "", node.member_id, node.name, command)
    judge.check_refused_repair(world.cluster, node.name, refusal)
    if refusal.next_step is None and not isinstance(refusal, NothingToDo):
        raise Violation(Failure.DEAD_END, f"fix is refused with {refusal.code}", str(refusal))
    harsher = f"etcdtui replace {name} --dry-run" if world.cluster.state else "etcdtui restore --dry-run"
    second_refusal = _try_command(world, view, harsher)
    return (second_refusal and second_refusal.next_step) or refusal.next_step


def _try_command(world, view, command):
    try:
        world.etcdtui.plan(type_command(world.etcdtui, view, command))
    except NotAllowed as refusal:
        world.log(f"refused: {command}: {refusal}")
        return refusal
    return None
