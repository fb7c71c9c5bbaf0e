"""Does what one node needs for a yes, for a script that then reboots it. The node stays reserved."""

import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import ClassVar

from etcdtui.advice_text import Advice
from etcdtui.errors import NotAllowed
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.reservation import RESERVATION_SECONDS
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.planning.node_maintenance import check_take_down
from etcdtui.procedures.backup.decision import BackupDecision
from etcdtui.procedures.backup.recent_backup import LISTING_TIMEOUT
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.engine.procedure import (
    ClusterAccess,
    Condition,
    LocalWork,
    Procedure,
    Reporter,
    Step,
    StepContext,
)
from etcdtui.procedures.engine.session import Stopwatch
from etcdtui.procedures.maintenance import reservations, steps, unattended
from etcdtui.procedures.maintenance.decision import MaintenanceDecision, require_member
from etcdtui.procedures.maintenance.node_turn import NodeTurn, can_pass_by_waiting, choose_pause
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.states import Ending, StepState
from etcdtui.procedures.take_down import observe_for_take_down
from etcdtui.text import format_duration

KIND = "prepare"
LAST_CHECK_SECONDS = 10.0  # for the members to agree on their new leader


@dataclass(frozen=True, slots=True)
class PrepareDecision:
    node: MaintenanceDecision
    backup: BackupDecision | None
    wait_seconds: float  # for a run that has got ahead of this one


@dataclass(frozen=True, slots=True)
class PrepareRequest:
    member_id: int
    wait_seconds: float = 0.0
    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        view = observe_for_take_down(context.cluster)
        row = require_member(view, self.member_id)
        verdict = unattended.require_take_down(view, row)
        has_backup = _has_current_backup(view, self.member_id)
        decision = PrepareDecision(
            unattended.decide_unattended_reboot(context, view, row),
            None if has_backup else unattended.decide_backup(context, view),
            self.wait_seconds,
        )
        summary = (
            ("Backup", "a current one exists" if has_backup else "taken first"),
            ("Reserved", f"until it has rebooted, or for {format_duration(RESERVATION_SECONDS)}"),
            *(("Warning", warning.message) for warning in verdict.warnings),
        )
        return replace(build(context.make_run_id(KIND), view.name, decision), summary=summary)


def plan_when_possible(
    plan: Callable[[PrepareRequest], Procedure],
    cluster: ClusterAccess,
    member_id: int,
    seconds: float,
    on_wait: Callable[[NotAllowed, float], None],
) -> Procedure:
    """Wait before the plan is made, because its backup and its move depend on the state in which it starts.

    ``on_wait`` gets each new kind of refusal, and the seconds that remain. Raises NotAllowed.
    """
    waited, seen_codes = Stopwatch(cluster.runtime), set[Refusal]()
    while True:
        try:
            return plan(PrepareRequest(member_id, max(0.0, seconds - waited.seconds)))
        except NotAllowed as refusal:
            if waited.seconds >= seconds or not can_pass_by_waiting(cluster.view(), refusal.code):
                raise
            if refusal.code not in seen_codes:
                seen_codes.add(refusal.code)
                on_wait(refusal, seconds - waited.seconds)
        cluster.runtime.sleep(choose_pause(waited))


def build(procedure_id: str, cluster: str, decision: PrepareDecision) -> Procedure:
    turn, name = NodeTurn(procedure_id, decision.node), decision.node.name
    backup_steps, backup_conditions = unattended.make_backup_steps(
        procedure_id, cluster, decision.backup, partial(_check_current_backup, decision.node.member)
    )
    # The reservation comes first, so that only one of several parallel runs takes the backup.
    first_step = Step(
        key="check",
        title=f"Reserve {name}",
        explanation="It waits for any other node to return, and no other node gets a yes from then on.",
        action=LocalWork(
            partial(turn.wait_for_turn, seconds=decision.wait_seconds, excused={Refusal.NO_BACKUP})
        ),
        skippable=False,
        changes=(),
    )
    last_step = Step(
        key="yes",
        title=f"Check if {name} can go down",
        explanation="Quorum, health, rollouts, alarms and the last backup are checked again.",
        action=LocalWork(partial(_give_yes, turn), transient=True),  # a recorded yes would be outdated
        skippable=False,
        changes=(),
    )
    move_steps = unattended.make_leadership_steps(turn, skippable=False)
    return Procedure(
        KIND,
        procedure_id,
        cluster,
        f"Prepare {name} for a reboot",
        decision,
        (first_step, *backup_steps, *move_steps, last_step),
        conditions=(
            *backup_conditions,
            Condition(steps.CAN_GO_DOWN, turn.reserve_and_check, frozenset({"move"}), may_recover=True),
            *steps.make_leadership_conditions(turn),
        ),
        conclude=partial(_conclude, turn, [step.key for step in backup_steps]),
        noun="preparation",
    )


def _has_current_backup(view: ClusterView, member_id: int) -> bool:
    return all(x.code is not Refusal.NO_BACKUP for x in check_take_down(view, member_id).obstacles)


def _check_current_backup(member_id: int, context: StepContext) -> CheckResult:
    view = context.refresh_backup_listings(LISTING_TIMEOUT)
    return CheckResult(_has_current_backup(view, member_id), "a current backup exists.")


def _give_yes(turn: NodeTurn, context: StepContext, report: Reporter) -> CheckResult:
    end = time.strftime("%H:%M", time.localtime(context.now() + RESERVATION_SECONDS))
    result = turn.wait_for_yes(context, report, LAST_CHECK_SECONDS)
    if not result.allowed:
        return result
    return replace(result, reason=Advice(f"{turn.decision.name} is reserved until {end}.", result.reason))


def _conclude(
    turn: NodeTurn, backup_keys: Sequence[str], context: StepContext, finished: Finished
) -> Finished:
    """Without a yes, nothing is left to resume: the script asks again."""
    finished = replace(finished, obstacles=turn.verdict.obstacles if turn.verdict else ())
    if finished.ending is Ending.DONE:
        return finished
    reservations.release_own(context, turn.run_id)
    has_failed = {key for key in backup_keys if context.get_step_history(key).state is StepState.FAILED}
    code = finished.code or turn.refusal or (Refusal.NO_BACKUP if has_failed else None)
    if code is None and finished.ending is not Ending.FAILED:
        return replace(finished, ending=Ending.CANCELLED)
    return replace(finished, ending=Ending.REFUSED, code=code or Refusal.UNSPECIFIED)
