"""What the plans share that go on without a user: their refusal, their backup and their leadership moves."""

from dataclasses import replace

from etcdtui.errors import EtcdTuiError, NotAllowed
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import MemberHealth
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.obstacles.obstacle import Action
from etcdtui.model.obstacles.reservation_rules import list_open_reservations, report_reservation
from etcdtui.model.planning.node_maintenance import MaintenanceVerdict, TakeDownRefused, check_take_down
from etcdtui.procedures.backup import backup_plan
from etcdtui.procedures.backup.decision import BackupDecision
from etcdtui.procedures.engine.procedure import Check, Condition, Step, StepContext
from etcdtui.procedures.maintenance import reservations, steps
from etcdtui.procedures.maintenance.decision import MaintenanceDecision, decide_reboot
from etcdtui.procedures.maintenance.node_turn import NodeTurn
from etcdtui.procedures.member import leadership
from etcdtui.procedures.planning import PlanContext

BACKUP_PHASE = "Take a backup"
_OMITTED_BACKUP_STEPS = ("check", "verdict")  # the run has its own


def judge_without_backup(view: ClusterView, row: MemberHealth) -> MaintenanceVerdict:
    return check_take_down(
        view, row.member.id, leadership_moves=True, excused={Refusal.NO_BACKUP}, action=Action.PATCH
    )


def require_take_down(view: ClusterView, row: MemberHealth) -> MaintenanceVerdict:
    verdict = judge_without_backup(view, row)
    if not verdict.allowed:
        raise TakeDownRefused(verdict)
    if own := list_open_reservations(view):  # the question allows the node itself to go down
        obstacle = report_reservation(view, own[0])
        raise TakeDownRefused(MaintenanceVerdict(False, obstacle.message, (obstacle,)))
    reservations.require_reservable(view)
    return verdict


def decide_unattended_reboot(
    context: PlanContext, view: ClusterView, row: MemberHealth
) -> MaintenanceDecision:
    """Any member may be leading when its turn comes. A follower would then hand back to today's leader."""
    health = assess_cluster(view).health
    successor = health.leader
    if successor is None or successor.member.id == row.member.id:
        others = (other for other in health.members if other is not row and other.is_voting)
        successor = leadership.choose_dependable_leader(view, row.member.id) or next(others)
    try:
        move = leadership.prepare_transfer(row, successor, context.cluster.find_etcdctl)
    except EtcdTuiError as exc:
        raise NotAllowed(
            f"Leadership cannot be moved: {exc.message}", exc.hint, code=Refusal.NO_HOST
        ) from exc
    return decide_reboot(view, row, move, context.cluster.get_layout, reserves=True)


def make_leadership_steps(turn: NodeTurn, *, skippable: bool) -> list[Step]:
    title = f"Move leadership if {turn.decision.name} leads"
    return [replace(step, title=title, skippable=skippable) for step in steps.make_leadership_steps(turn)]


def decide_backup(context: PlanContext, view: ClusterView) -> BackupDecision:
    """It is copied to the stores. Nothing is pruned before a maintenance."""
    cluster = context.cluster
    plan = backup_plan.plan_backup(
        view,
        cluster.get_layout,
        cluster.backup_locations,
        procedure_id="",
        now=context.now,
        leaving_hosts=[host.name for host in view.hosts if not host.access_method.has_host_access],
    )
    return replace(plan.get_decision(BackupDecision), thin=False)


def make_backup_steps(
    run_id: str, cluster: str, decision: BackupDecision | None, has_backup: Check
) -> tuple[tuple[Step, ...], tuple[Condition, ...]]:
    """Return the steps and conditions of a backup that is left out if ``has_backup`` passes by then."""
    if decision is None:
        return (), ()
    backup = backup_plan.build(run_id, cluster, decision)
    kept_steps = (
        replace(step, phase=BACKUP_PHASE, skip_if=has_backup if step.key == "take" else _check_not_taken)
        for step in backup.steps
        if step.key not in _OMITTED_BACKUP_STEPS
    )
    return tuple(kept_steps), backup.conditions


def _check_not_taken(context: StepContext) -> CheckResult:
    return CheckResult(context.get_fact("take", "not_needed") is True, "no backup was needed.")
