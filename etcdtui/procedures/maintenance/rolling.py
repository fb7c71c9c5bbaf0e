"""A rolling run: one backup, and then each node in turn, with the leader last.

The user reboots each node, or else a command of theirs does.
"""

import os
from collections.abc import Collection, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import partial
from typing import ClassVar

from etcdtui.advice_text import Advice
from etcdtui.errors import NotAllowed
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.current_hints import choose_wording, format_cli_command
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.obstacles.reservation_rules import list_reservations
from etcdtui.model.planning.member_return import describe_member_problem
from etcdtui.monitoring.diagnoses import diagnose_members
from etcdtui.procedures.backup.decision import BackupDecision
from etcdtui.procedures.backup.recent_backup import check_fresh_backup
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.engine.procedure import (
    Condition,
    Gate,
    LocalWork,
    Procedure,
    Step,
    StepContext,
    cover_gate,
)
from etcdtui.procedures.journal.reader import RunRecord
from etcdtui.procedures.journal.writer import require_no_other_run
from etcdtui.procedures.maintenance import reservations, steps, unattended
from etcdtui.procedures.maintenance.decision import DEFAULT_WAIT_SECONDS, MaintenanceDecision
from etcdtui.procedures.maintenance.node_turn import NodeTurn
from etcdtui.procedures.maintenance.user_command import UserCommand
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.states import Ending, GateKind, StepState
from etcdtui.procedures.take_down import observe_for_take_down
from etcdtui.text import join_with_and, sanitize

KIND = "rolling"


@dataclass(frozen=True, slots=True)
class RollingDecision:
    nodes: tuple[MaintenanceDecision, ...]  # in order
    backup: BackupDecision | None
    wait_seconds: float  # for each node's yes, and for its return
    command: str = ""  # empty if the user reboots the nodes
    directory: str = ""  # in which it runs, also after a resume


@dataclass(frozen=True, slots=True)
class RollingRequest:
    command: str = ""
    wait_seconds: float = DEFAULT_WAIT_SECONDS
    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        runs = context.list_runs()
        _require_no_open_run(runs, context.now)
        view = observe_for_take_down(context.cluster)
        _require_no_foreign_run(view, {run.id for run in runs})
        # A node that is cordoned is the only one that can go first.
        rows = sorted(
            assess_cluster(view).health.members,
            key=lambda row: (row.role == "leader", not unattended.judge_without_backup(view, row).allowed),
        )
        if not rows:
            raise NotAllowed(f"No member of {view.name} is known.", code=Refusal.STALE_DATA)
        verdict = unattended.require_take_down(view, rows[0])
        fresh_backup = check_fresh_backup(context.cluster)
        decision = RollingDecision(
            tuple(unattended.decide_unattended_reboot(context, view, row) for row in rows),
            None if fresh_backup.allowed else unattended.decide_backup(context, view),
            self.wait_seconds,
            self.command,
            os.getcwd() if self.command else "",
        )
        summary = (
            ("Order", f"{', '.join(node.name for node in decision.nodes)} (leader)"),
            ("Backup", fresh_backup.reason if fresh_backup.allowed else "taken first"),
            ("Reboots", "by your command" if self.command else "by you, when the checklist says so"),
            *(("Warning", warning.message) for warning in verdict.warnings[:2]),
        )
        return replace(build(context.make_run_id(KIND), view.name, decision), summary=summary)


def format_resume_command(run: RunRecord) -> str:
    """A checklist goes on in the dashboard."""
    arguments = ("resume", run.id, "--yes") if run.parameters.get("command") else ()
    return format_cli_command(*arguments)


def _require_no_open_run(runs: Sequence[RunRecord], now: float) -> None:
    """Starting over would reboot its nodes again."""
    require_no_other_run(runs, KIND, now)
    if run := next((run for run in runs if run.kind == KIND and run.is_resumable), None):
        resume, close = format_resume_command(run), format_cli_command("resume", run.id, "--close")
        hint = Advice("To go on with it:", resume, "To start over instead, close it first:", close)
        raise NotAllowed(
            f"“{sanitize(run.title)}” is unfinished, and a new run would reboot its nodes again.",
            choose_wording("Run :resume to go on with it, or to abandon it.", hint),
            code=Refusal.UNFINISHED_RUN,
        )


def _require_no_foreign_run(view: ClusterView, own_ids: Collection[str]) -> None:
    """Such a run keeps its last reservation until it makes the next, or ends."""
    for other in list_reservations(view):
        if other.is_rolling and other.run not in own_ids:
            release = format_cli_command("maintenance", other.node, "--release", "--yes")
            raise NotAllowed(
                f"{other.owner} is rebooting the nodes in turn, and has reached {other.node}.",
                Advice("If that run is over, release its node:", release),
                code=Refusal.NODE_RESERVED,
            )


def build(procedure_id: str, cluster: str, decision: RollingDecision) -> Procedure:
    backup_steps, backup_conditions = unattended.make_backup_steps(
        procedure_id, cluster, decision.backup, check_fresh_backup
    )
    all_steps, conditions = [*backup_steps], [*backup_conditions]
    turns = [NodeTurn(procedure_id, node, is_rolling=True) for node in decision.nodes]
    commands = [
        UserCommand(turn, decision.command, decision.directory, decision.wait_seconds) for turn in turns
    ]
    for turn, command in zip(turns, commands, strict=True):
        all_steps += _make_node_steps(turn, command, decision)
        check = command.check_can_start if decision.command else turn.check_can_still_go_down
        keys = frozenset(map(turn.format_key, ("move", "down")))
        conditions.append(Condition(steps.CAN_GO_DOWN, check, keys, may_recover=True))
        conditions += steps.make_leadership_conditions(turn)
    last_step = Step(
        key="report",
        title="List the rebooted nodes",
        explanation="A node counts as rebooted once its host has another boot ID.",
        prechecks=(partial(_report_reboots, turns),),
        skippable=False,
    )
    return Procedure(
        KIND,
        procedure_id,
        cluster,
        f"Reboot the nodes of {cluster} in turn",
        decision,
        (*all_steps, last_step),
        conditions=tuple(conditions),
        conclude=partial(_conclude, turns, commands),
        noun="rolling run",
    )


def _make_node_steps(turn: NodeTurn, command: UserCommand, decision: RollingDecision) -> list[Step]:
    name = turn.decision.name
    check_step = Step(
        key=turn.format_key("check"),
        title=f"Check if {name} can go down",
        explanation="Quorum, health, rollouts, alarms and the last backup are checked again. No other node "
        "gets a yes from then on.",
        action=LocalWork(partial(turn.wait_for_turn, seconds=decision.wait_seconds)),
        skippable=False,
        changes=(),
    )
    if decision.command:
        command_step = Step(
            key=turn.format_key("down"),
            title=f"Run the command for {name}",
            explanation="It runs on this machine, with ETCDTUI_NODE and ETCDTUI_ADDRESS in its environment. "
            "The host's boot ID shows whether it has worked.",
            action=LocalWork(command.run, argv=("sh", "-c", decision.command)),
            gate=Gate(
                GateKind.CONFIRM,
                prompt=f"Reboot {name} with this command, unless it has been started already?",
                action="Reboot",
            ),
            cancel_note=f"The command is stopped, but {name} may still reboot.",
            skippable=False,
            changes=(StepChange(f"the command is run for {name}"),),
        )
        reboot_steps = [
            cover_gate(command_step),
            steps.make_return_step(turn, decision.wait_seconds, is_attended=False),
        ]
    else:
        reboot_steps = [*steps.make_manual_reboot_steps(turn)]
    move_steps = unattended.make_leadership_steps(turn, skippable=not decision.command)
    return [replace(step, phase=f"Reboot {name}") for step in (check_step, *move_steps, *reboot_steps)]


def _has_gone_down(turn: NodeTurn, context: StepContext) -> bool:
    return context.get_step_history(turn.format_key("down")).state is StepState.DONE


def _report_reboots(turns: Sequence[NodeTurn], context: StepContext) -> CheckResult:
    """The user may have skipped the wait for a node."""
    names = [
        turn.decision.name
        for turn in turns
        if context.get_step_history(turn.format_key("back")).succeeded
        or turn.has_rebooted(context, context.view())
    ]
    return CheckResult(True, f"Rebooted: {join_with_and(names) or 'no node'}.")


def _conclude(
    turns: Sequence[NodeTurn], commands: Sequence[UserCommand], context: StepContext, finished: Finished
) -> Finished:
    """A run that has rebooted a node stays open, whatever has stopped it, so that none is rebooted twice."""
    view = context.view()
    started = [
        turn
        for turn, command in zip(turns, commands, strict=True)
        if _has_gone_down(turn, context) or command.may_have_acted(view)
    ]
    if not started or _has_gone_down(started[-1], context):  # otherwise, its command may yet take it down
        reservations.release_own(context, turns[0].run_id)
    if finished.ending is Ending.DONE:
        with suppress(OSError):
            for command in commands:
                command.remove_files()
        return finished
    finished = replace(finished, code=finished.code or next((x.refusal for x in turns if x.refusal), None))
    if not started:  # A resume would repeat a mistyped command, perhaps after a corrected run.
        if finished.ending is Ending.FAILED:
            message = Advice(finished.message, "No node was rebooted. Remove the cause, and start again.")
            code = finished.code or Refusal.UNSPECIFIED
            return replace(finished, ending=Ending.REFUSED, code=code, message=message)
        return replace(finished, ending=Ending.CANCELLED) if finished.ending is Ending.STOPPED else finished
    is_back = context.get_step_history(started[-1].format_key("back")).is_settled
    diagnosis = (
        "" if is_back else describe_member_problem(diagnose_members(context), started[-1].decision.member)
    )
    untouched = [turn.decision.name for turn in turns if turn not in started]
    remaining = f"Not rebooted: {join_with_and(untouched)}." if untouched else ""
    message = Advice(finished.message, "" if diagnosis in finished.message else diagnosis, remaining)
    return replace(finished, ending=Ending.STOPPED, message=message)
