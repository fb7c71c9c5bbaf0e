"""Asks for the obstacles of a restore on each host, and names the repair for each. No I/O."""

from collections.abc import Iterable
from dataclasses import replace

from etcdtui.advice_text import Advice, attach_command, punctuate
from etcdtui.errors import NotAllowed
from etcdtui.guidance.next_step import NextStep, NextStepKind
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.nodes import ClusterNode, find_member_node
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.obstacles.obstacle import Action, Obstacle, find_blocker
from etcdtui.model.obstacles.table import list_obstacles
from etcdtui.model.planning.full_disks import add_disk_contents
from etcdtui.model.planning.risks import AcceptableRisk, list_risks
from etcdtui.procedures.container_runtime import LATE_RUNTIME_ADVICE
from etcdtui.procedures.restore.surveying.survey_data import find_member_on_host, is_host_reachable


def list_host_obstacles(view: ClusterView, host: HostView, action: Action) -> list[Obstacle]:
    member = find_member_on_host(view, host)
    node = find_member_node(view, member.id) if member else None
    return list_obstacles(view, action, node or ClusterNode(host.name, host=host))


def list_restore_obstacles(view: ClusterView, recovery_host: str) -> list[Obstacle]:
    """Return the obstacles on every host that responds. The others are confirmed to be off."""
    return [
        obstacle
        for host in view.hosts
        if is_host_reachable(host)
        for obstacle in list_host_obstacles(
            view, host, Action.RESTORE if host.name == recovery_host else Action.REJOIN
        )
    ]


def find_common_obstacle(view: ClusterView) -> NotAllowed | None:
    """Return the refusal for a fault that stands in the way of a restore, whichever host runs it."""
    blocker = find_blocker(list_restore_obstacles(view, recovery_host=""))
    return make_refusal(view, blocker) if blocker else None


def require_stoppable_hosts(view: ClusterView) -> None:
    if refusal := find_common_obstacle(view):
        raise refusal


def make_refusal(view: ClusterView, obstacle: Obstacle) -> NotAllowed:
    cure = _find_cure(view, obstacle)
    hint = Advice(punctuate(cure.instruction), "Then plan again.") if cure else obstacle.hint
    if obstacle.diagnosis and obstacle.diagnosis.based_on_timeout:
        hint = Advice("A busy host answers late, so first plan again in a minute.", hint)
        if obstacle.diagnosis.cause is Cause.RUNTIME_DOWN:
            hint = Advice(
                LATE_RUNTIME_ADVICE,
                "Then plan again. If it never answers, see",
                view.hints.format_help_command("safety"),
            )
    elif len(view.hosts) > 1:
        hint = Advice(hint, "If it cannot be repaired, power the host off.")
    message = add_disk_contents(obstacle.sentence, view, obstacle.diagnosis)
    return NotAllowed(message, hint, code=obstacle.code, next_step=cure)


def list_host_risks(view: ClusterView, obstacles: Iterable[Obstacle]) -> tuple[AcceptableRisk, ...]:
    """Return the risks among the obstacles, each with the repair that would avoid it."""
    risks = []
    for obstacle in obstacles:
        cure = _find_cure(view, obstacle)
        advice = Advice("To avoid that, repair it first.", cure.message) if cure else ""
        risks += [replace(risk, sentence=Advice(risk.sentence, advice)) for risk in list_risks([obstacle])]
    return tuple(risks)


def _find_cure(view: ClusterView, obstacle: Obstacle) -> NextStep | None:
    diagnosis, assessment = obstacle.diagnosis, assess_cluster(view)
    if diagnosis is None:
        return None
    cure, problem = assessment.choose_cure(diagnosis), assessment.find_problem(diagnosis.member_id)
    is_hidden = problem is not None and problem.cause is not diagnosis.cause
    if cure is None or cure.kind is not NextStepKind.REPAIR or not (is_hidden and diagnosis.command):
        return cure
    # A repair treats only the member's main problem, such as its missing data.
    message = attach_command(Advice(diagnosis.step, f"on {cure.node}"), diagnosis.command, diagnosis.host)
    return replace(
        cure, kind=NextStepKind.MANUAL, message=message, command=diagnosis.command, host=diagnosis.host
    )
