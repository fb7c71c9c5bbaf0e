"""The maintenance of one node that the user attends: check it, move leadership away, wait for its return.

While the run waits, it reports at once if another member becomes unhealthy.
"""

from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial
from typing import ClassVar

from etcdtui.advice_text import Advice
from etcdtui.errors import EtcdTuiError
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.health import MemberHealth
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.obstacles.obstacle import Action
from etcdtui.model.obstacles.reservation_rules import observe_boot_id
from etcdtui.model.planning.member_return import check_member_recovered
from etcdtui.model.planning.node_maintenance import MaintenanceVerdict, check_take_down, check_take_down_any
from etcdtui.model.planning.outage import Outage
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.engine.procedure import Condition, LabelledLines, Procedure, Step, StepContext
from etcdtui.procedures.maintenance import reservations, steps
from etcdtui.procedures.maintenance.decision import MaintenanceDecision, decide_reboot, require_member
from etcdtui.procedures.maintenance.node_turn import NodeTurn
from etcdtui.procedures.member import leadership
from etcdtui.procedures.member.leadership import EtcdctlProvider, LeadershipTransfer
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.take_down import observe_for_take_down
from etcdtui.text import format_duration

KIND = "maintenance"
MAX_SUMMARY_OBJECTIONS = 3
MAX_SUMMARY_WARNINGS = 2


@dataclass(frozen=True, slots=True)
class MaintenanceRequest:
    """A request to check whether this member can go down now, and to wait for its return."""

    member_id: int
    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        return plan_maintenance(
            observe_for_take_down(context.cluster),
            self.member_id,
            context.cluster.find_etcdctl,
            procedure_id=context.make_run_id(KIND),
            layout_of=context.cluster.get_layout,
        )


def plan_maintenance(
    view: ClusterView,
    member_id: int,
    etcdctl: EtcdctlProvider,
    *,
    procedure_id: str,
    layout_of: Callable[[str], Layout] = lambda _: Layout(),
) -> Procedure:
    """Plan the maintenance of one member.

    If the member must not go down now, the plan carries a warning and its first step refuses. Raises
    NotAllowed for an unknown member.
    """
    row = require_member(view, member_id)
    move, transfer_obstacles = _prepare_leadership_transfer(view, row, etcdctl)
    verdict = check_take_down(view, member_id, leadership_moves=move is not None)
    reserves = reservations.can_reserve(view) and bool(observe_boot_id(view, row.host))
    decision = decide_reboot(view, row, move, layout_of, reserves=reserves)
    procedure = build(procedure_id, view.name, decision, (*_list_reasons(verdict), *transfer_obstacles))
    warning = "" if verdict.allowed else verdict.message
    summary = _build_summary(verdict, move, transfer_obstacles)
    return replace(procedure, summary=summary, warning=warning, outage=_estimate_outage(verdict, decision))


def _estimate_outage(verdict: MaintenanceVerdict, decision: MaintenanceDecision) -> Outage | None:
    """Such a run is refused at its first step, but its plan must not call the reboot harmless."""
    loses_quorum = verdict.remaining_quorum is not None and not verdict.remaining_quorum.has_majority
    if loses_quorum or any(blocker.code is Refusal.LAST_API_SERVER for blocker in verdict.blockers):
        return Outage(None, f"for as long as {decision.name} is down", stops_etcd=loses_quorum)
    return None


def _prepare_leadership_transfer(
    view: ClusterView, member_health: MemberHealth, etcdctl: EtcdctlProvider
) -> tuple[LeadershipTransfer | None, tuple[str, ...]]:
    """Return the leadership transfer, or the reason why there is none.

    Return neither if the member is not the leader.
    """
    if member_health.role != "leader":
        return None, ()
    new_leader = leadership.choose_dependable_leader(view, member_health.member.id)
    if view.read_only:
        return None, (f"{view.name} is open read-only, so leadership will not be moved first.",)
    if new_leader is None:
        return None, ("No other member can lead now, so leadership will not be moved first.",)
    try:
        return leadership.prepare_transfer(member_health, new_leader, etcdctl), ()
    except EtcdTuiError as exc:
        return None, (f"Leadership cannot be moved first: {exc.message}",)


def _list_reasons(verdict: MaintenanceVerdict) -> tuple[str, ...]:
    """Return the verdict's message, then the reasons that it does not mention, most severe first."""
    obstacles = [Advice("No:", blocker.message) for blocker in verdict.blockers]
    obstacles += [Advice("Warning:", warning.message) for warning in verdict.warnings]
    return (verdict.message, *obstacles[1:], *verdict.passed_checks)


def _build_summary(
    verdict: MaintenanceVerdict, move: LeadershipTransfer | None, transfer_obstacles: tuple[str, ...]
) -> LabelledLines:
    """Return the summary rows: the verdict and its most important reasons."""
    if not verdict.allowed:
        objections = [blocker.message for blocker in verdict.blockers[1:]]  # the warning has the first
        return tuple(("Also", reason) for reason in objections[:MAX_SUMMARY_OBJECTIONS])
    warnings = (*(warning.message for warning in verdict.warnings), *transfer_obstacles)
    remaining = verdict.remaining_quorum
    reboot_answer = f"yes, after leadership moves to {move.name}" if move else "yes, now"
    rows = [("Reboot", reboot_answer)]
    if remaining:
        healthy_text = f"{remaining.healthy} of {remaining.voters} members stay healthy"
        rows.append(("Quorum", f"holds: {healthy_text}, {remaining.needed} needed"))
    rows.extend(("Warning", reason) for reason in warnings[:MAX_SUMMARY_WARNINGS])
    return tuple(rows)


def build(
    procedure_id: str, cluster: str, decision: MaintenanceDecision, reasons: tuple[str, ...] = ()
) -> Procedure:
    turn = NodeTurn(procedure_id, decision, action=Action.TAKE_DOWN)
    first_step = Step(
        key="check",
        title=f"Check if {decision.name} can go down",
        explanation="Quorum, health, rollouts, alarms and the last backup are checked again.",
        prechecks=(turn.reserve_and_check,),
        skippable=False,
    )
    last_step = Step(
        key="next",
        title="Check which node is next",
        explanation="Take nodes down one at a time, and only when all others are healthy.",
        prechecks=(partial(_report_next_node, turn),),
        skippable=False,
    )
    return Procedure(
        KIND,
        procedure_id,
        cluster,
        f"Take {decision.name} down for maintenance",
        decision,
        (first_step, *steps.make_leadership_steps(turn), *steps.make_manual_reboot_steps(turn), last_step),
        reasons,
        conditions=(
            Condition(steps.CAN_GO_DOWN, turn.check_can_still_go_down, frozenset({"move", "down"})),
            *steps.make_leadership_conditions(turn),
        ),
        conclude=partial(_conclude, turn),
        noun="maintenance",
    )


def _conclude(turn: NodeTurn, context: StepContext, finished: Finished) -> Finished:
    _release(turn, context)
    return finished


def _release(turn: NodeTurn, context: StepContext) -> None:
    if turn.decision.reserves and not context.view().read_only:
        reservations.release_own(context, turn.run_id)


def _report_next_node(turn: NodeTurn, context: StepContext) -> CheckResult:
    """This always passes, because this member's maintenance is done."""
    _release(turn, context)
    decision = turn.decision
    duration = f" after {format_duration(turn.outage_seconds)}" if turn.outage_seconds is not None else ""
    next_verdict = check_take_down_any(observe_for_take_down(context), done=(decision.member,))
    back_check = check_member_recovered(context.view(), decision.member)
    status_text = f"{decision.name} is back{duration}." if back_check.allowed else back_check.reason
    return CheckResult(True, Advice(status_text, next_verdict.message))
