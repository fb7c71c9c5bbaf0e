"""Plans the undo of a restore, however far that got.

If the restored etcd never started, the old files are moved back. Otherwise clients may have seen its higher
revision, so the old data is restored like a backup.
"""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import ClassVar

from etcdtui.advice_text import Advice
from etcdtui.errors import EtcdTuiError, NotAllowed
from etcdtui.guidance.current_hints import format_cli_command, format_key
from etcdtui.guidance.hints import cite_hint
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.planning.risks import AcceptableRisk
from etcdtui.procedures.engine.conditions import select_steps
from etcdtui.procedures.engine.debug_pods import list_reachable_hosts
from etcdtui.procedures.engine.history import RunHistory, build_history
from etcdtui.procedures.engine.jobs.unfinished_jobs import (
    check_no_job_running,
    list_unfinished_jobs,
    require_no_known_running_job,
)
from etcdtui.procedures.engine.procedure import ClusterAccess, Condition, Gate, Procedure, Step
from etcdtui.procedures.engine.run_ids import format_name_timestamp
from etcdtui.procedures.journal.reader import RunRecord
from etcdtui.procedures.kinds import RESTORE_KINDS
from etcdtui.procedures.move_aside import can_move_data_out
from etcdtui.procedures.permission_check import require_permissions
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.registry import read_decision, rebuild_procedure
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.change_report import has_changes_to_undo
from etcdtui.procedures.restore.conditions import iter_restore_conditions
from etcdtui.procedures.restore.decision import (
    UNDO_KIND,
    ControlPlaneNode,
    QuorumDecision,
    RestoreDecision,
    RestoreTargets,
)
from etcdtui.procedures.restore.earlier_runs import (
    find_later_undo,
    list_abandoned_predecessors,
    list_related_runs,
    require_undoable_restore,
)
from etcdtui.procedures.restore.returning.record import read_records
from etcdtui.procedures.restore.revision_bump import summarize_client_restarts
from etcdtui.procedures.restore.script_output import may_have_started_etcd
from etcdtui.procedures.restore.step_order import (
    make_backup_restore_steps,
    make_steps_for_decision,
    mark_restore_stages,
)
from etcdtui.procedures.restore.steps.checks.final_checks import describe_missing_nodes
from etcdtui.procedures.restore.steps.move_back import check_manifest_usable
from etcdtui.procedures.restore.steps.restart_ovn import summarize_ovn_restart
from etcdtui.procedures.restore.steps.returned_hosts import make_watch, summarize_watch
from etcdtui.procedures.restore.surveying.host_state import check_no_manifest_copy
from etcdtui.procedures.restore.surveying.survey import survey_hosts
from etcdtui.procedures.restore.transfers import TransferPlanner, summarize_host_verification
from etcdtui.procedures.restore.undo.data_origin import (
    check_not_restored_again,
    has_been_idle,
    require_restored_data,
)
from etcdtui.procedures.restore.undo.full_disks import name_full_disks
from etcdtui.procedures.restore.undo.restore_lock import check_restore_lock_kept, is_locked_by
from etcdtui.procedures.restore.undo.undo_by_restore import (
    decide_second_restore,
    find_old_data,
    iter_kept_data_locations,
)
from etcdtui.procedures.restore.undo.undo_decision import UndoDecision, UndoParameters
from etcdtui.procedures.restore.undo.undo_files import check_data_is_of_one_cluster, locate_moved_files
from etcdtui.procedures.restore.undo.undo_gate import (
    UndoOutlook,
    add_restore_age,
    describe_undo_by_restore,
    make_undo_by_restore_gate,
    make_undo_gate,
)
from etcdtui.procedures.restore.undo.undo_steps import list_move_back_conditions, make_move_back_steps
from etcdtui.procedures.states import Ending
from etcdtui.procedures.takeover.transfer import abandon_for_undo
from etcdtui.text import format_duration, sanitize

KIND = UNDO_KIND


@dataclass(frozen=True, slots=True)
class UndoRequest:
    """A request to undo a restore.

    With ``abandon``, an unfinished restore is abandoned first, which may take a few seconds.
    """

    run_id: str
    abandon: bool = False
    verifies_fully: bool = False
    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        """Plan the undo. Raises JournalError or NotAllowed."""
        run = context.journal.read_run(self.run_id)
        require_undoable_restore(run, context.list_runs(), context.now)
        must_abandon = self.abandon and (run.is_resumable or run.is_retriable)
        _require_ended_restore(run, will_be_abandoned=must_abandon)
        procedure = _plan_undo(context, run, TransferPlanner(context.cluster.runner, self.verifies_fully))
        # Only now, because a refused plan must not abandon the run. It keeps its lock until the undo takes
        # that over, so that nobody else can get in between.
        if must_abandon:
            require_permissions(context.cluster, procedure.steps)
            abandon_for_undo(context.cluster, context.journal, run)
        return procedure


def _require_ended_restore(run: RunRecord, *, will_be_abandoned: bool) -> None:
    if run.kind not in RESTORE_KINDS:
        raise NotAllowed(
            f"“{sanitize(run.title)}” is not a restore.",
            "Choose a restore in the journal.",
            code=Refusal.BAD_REQUEST,
        )
    if run.is_alive:
        raise NotAllowed(
            f"“{sanitize(run.title)}” is being run by {sanitize(str(run.who))} right now.",
            "Stop it first.",
            code=Refusal.BUSY,
        )
    if (run.is_resumable or run.is_retriable) and not will_be_abandoned:
        raise NotAllowed(
            f"“{sanitize(run.title)}” has not finished, and holds the cluster's lock.",
            "Abandon it first, giving the undo as the reason.",
            code=Refusal.UNFINISHED_RUN,
        )


def _plan_undo(context: PlanContext, run: RunRecord, transfer_planner: TransferPlanner) -> Procedure:
    cluster, procedure_id = context.cluster, context.make_run_id(KIND)
    restore = rebuild_procedure(run).decision
    assert isinstance(restore, RestoreDecision | QuorumDecision)
    history = build_history(run.entries)
    if not _has_started_moving_files(make_steps_for_decision(restore), history):
        raise NotAllowed(
            f"“{sanitize(run.title)}” did not stop or move anything, so there is nothing to undo.",
            code=Refusal.NOTHING_TO_DO,
        )
    earlier_undos = list_related_runs(run, context.list_runs())
    undo = _make_undo_parameters(context, run, restore, earlier_undos)
    require_no_known_running_job(cluster.runner, undo.open)
    decision = (
        UndoDecision(undo, quorum=restore)
        if isinstance(restore, QuorumDecision)
        else UndoDecision(undo, restore)
    )
    if move_back := _find_files_to_move_back(cluster, restore, undo, earlier_undos):
        if not (manifests := check_no_manifest_copy(context.view, restore)).allowed:
            raise NotAllowed(manifests.reason, "Then plan again.", code=Refusal.NO_HOST)
        if has_been_idle(run, context.now):  # otherwise, the survey would only prolong the outage
            origin = require_restored_data(survey_hosts(cluster), run, restore, context.list_runs())
            decision = replace(decision, data_origin=origin)
        return build(procedure_id, run.cluster_label, replace(decision, undo=move_back))
    if undo.has_quorum and not undo.may_have_started_etcd and not _list_begun_restores(earlier_undos):
        raise NotAllowed(
            f"{run.cluster_label} has quorum, and the restored etcd never started. Moving the old files "
            "back now could cost quorum or newer data.",
            Advice(
                cite_hint(
                    "Abandon the restore",
                    format_key(WriteKey.RESUME),
                    ", which frees its lock, and repair or replace the members that are still down.",
                ),
                "To see what it moved, run:",
                format_cli_command("journal", run.id),
            ),
            code=Refusal.CLUSTER_RUNS,
        )
    survey = survey_hosts(cluster)
    decision = replace(decision, data_origin=require_restored_data(survey, run, restore, context.list_runs()))
    other_locations = _list_other_data_locations(context, run, restore, undo, earlier_undos)
    old_data = find_old_data(cluster, survey, restore, history, other_locations)
    second_restore, reasons = decide_second_restore(
        context, survey, old_data, undo.since or run.first_started_at
    )
    second_restore = transfer_planner.add_transfers(second_restore, is_suspect=not old_data.had_quorum)
    risks = _list_second_undo_risks(context, run)
    second_restore = replace(second_restore, accept=(*risks, *second_restore.accept))
    procedure = build(procedure_id, run.cluster_label, replace(decision, second_restore=second_restore))
    warning = Advice(*(risk.sentence for risk in risks), procedure.warning)
    return replace(
        procedure, reasons=(*procedure.reasons, *reasons), warning=warning, unread=survey.unread_sources
    )


def _list_second_undo_risks(context: PlanContext, run: RunRecord) -> tuple[AcceptableRisk, ...]:
    """The user may not know that a colleague has already undone the restore that they have in mind."""
    later_undo = find_later_undo(run, context.list_runs())
    if later_undo is None:
        return ()
    sentence = (
        f"The last restore was already undone {format_duration(context.now - later_undo.updated_at)} ago by "
        f"{sanitize(str(later_undo.who))}. This undoes an earlier one, from "
        f"{format_duration(context.now - run.first_started_at)} ago."
    )
    return (AcceptableRisk("earlier", "Accept undoing an earlier restore", sentence, "go further back"),)


def _has_started_moving_files(steps: Sequence[Step], history: RunHistory) -> bool:
    """Return whether any step that moves files was started."""
    started_steps = (step for step in steps if history.get_step(step.key).has_started)
    return any(change.path for step in started_steps for change in step.changes or ())


def _make_undo_parameters(
    context: PlanContext, run: RunRecord, restore: RestoreTargets, earlier_undos: Sequence[RunRecord]
) -> UndoParameters:
    """Collect what the undo needs to know from the records of the restore and of its abandoned undos."""
    history = build_history(run.entries)
    script = history.get_step(step_keys.SCRIPT)
    # Moving back covers only the hosts that the restore has stopped.
    has_cleared_host = any(record.is_moving for record in read_records(restore, history.watched).values())
    script_start_times = [
        entry.at for entry in run.entries if entry.step == step_keys.SCRIPT and entry.kind == "command"
    ]
    undo = UndoParameters(
        stamp=format_name_timestamp(context.now),
        started_at=run.first_started_at,
        owner=f"its first owner, then {run.who}" if history.predecessors else str(run.who),
        locking_run=run.id if run.ending is not Ending.DONE and is_locked_by(context.view, run.id) else "",
        ran=script.has_started,
        was_restore_finished=run.ending is Ending.DONE and not any(map(has_changes_to_undo, earlier_undos)),
        since=max(script_start_times, default=0.0),
        open=tuple(job for record in (run, *earlier_undos) for job in list_unfinished_jobs(record.entries)),
        beside=tuple(
            node.host for node in restore.stopped_nodes if can_move_data_out(context.view, node.host)
        ),
        has_quorum=assess_cluster(context.view).health.quorum.has_majority,
        failed_before_etcd=script.has_started and not may_have_started_etcd(script) and not has_cleared_host,
    )
    # With the same paths, this undo finds the files that an abandoned one has moved away.
    for earlier in filter(None, (read_decision(run, UndoDecision) for run in earlier_undos)):
        return replace(undo, stamp=earlier.undo.stamp, beside=earlier.undo.beside)
    return undo


def _find_files_to_move_back(
    cluster: ClusterAccess, restore: RestoreTargets, undo: UndoParameters, earlier_undos: Sequence[RunRecord]
) -> UndoParameters | None:
    """Return the parameters for moving the old files back, or None if that is unsafe or would not work."""
    if undo.may_have_started_etcd or _list_begun_restores(earlier_undos):
        return None
    reachable_hosts = list_reachable_hosts(cluster.view())
    if any(node.host not in reachable_hosts for node in restore.stopped_nodes):
        return None
    files = locate_moved_files(restore, undo)

    def can_start(node: ControlPlaneNode) -> bool:
        locations = (*files.list_manifest_sources(node, "etcd"), node.get_manifest_path("etcd"))
        return check_manifest_usable(node, "etcd", locations, cluster).allowed

    try:
        bare_hosts = tuple(node.host for node in restore.stopped_nodes if not files.find_data(cluster, node))
        files = replace(files, undo=replace(undo, bare=bare_hosts))
        is_one_cluster = check_data_is_of_one_cluster(files, cluster).allowed
        starting_count = sum(map(can_start, files.nodes_with_data))
    except EtcdTuiError as error:
        raise NotAllowed(
            f"The old files could not be checked. {error.message}", "Try again.", code=Refusal.STALE_DATA
        ) from error
    needed_count = restore.cluster_size // 2 + 1 if files.expects_quorum else 1
    return files.undo if is_one_cluster and starting_count >= needed_count else None


def _list_begun_restores(earlier_undos: Sequence[RunRecord]) -> list[RestoreDecision]:
    """List the second restores of abandoned undos that have moved anything."""
    decisions = (read_decision(run, UndoDecision) for run in earlier_undos if has_changes_to_undo(run))
    return [decision.second_restore for decision in decisions if decision and decision.second_restore]


def _list_other_data_locations(
    context: PlanContext,
    run: RunRecord,
    restore: RestoreTargets,
    undo: UndoParameters,
    earlier_undos: Sequence[RunRecord],
) -> list[tuple[str, str]]:
    """List the hosts and directories to which other runs may have moved the data from before the restore."""
    predecessors = list_abandoned_predecessors(run, context.list_runs())
    movers = [decision for earlier in predecessors if (decision := read_decision(earlier, RestoreTargets))]
    in_place = restore.stopped_nodes
    if undo.may_have_started_etcd:
        # An abandoned undo may have moved it back, without starting etcd yet.
        histories = (build_history(run.entries) for run in earlier_undos if has_changes_to_undo(run))
        history = next(histories, RunHistory())
        in_place = tuple(
            node
            for node in in_place
            if history.get_step(step_keys.name_data_return(node.host)).has_started
            and not history.get_step(step_keys.name_manifest_return(node.host)).has_started
        )
    else:
        movers += [locate_moved_files(restore, undo).targets, *_list_begun_restores(earlier_undos)]
    moved = (location for mover in movers for location in iter_kept_data_locations(mover))
    return [*moved, *((node.host, node.member_directory) for node in in_place)]


def build(procedure_id: str, cluster: str, decision: UndoDecision) -> Procedure:
    restore, second_restore = decision.undone_restore, decision.second_restore
    if second_restore is None:
        files = locate_moved_files(restore, decision.undo)
        *moves, last_wait = make_move_back_steps(files)
        steps = (*moves, name_full_disks(last_wait, files))
        conditions = list_move_back_conditions(files, steps)
        outlook = files.outlook
        summary = outlook.summary
        reason = "The restored etcd never started, so the old files are moved back. Nothing is deleted."
    else:
        outlook = describe_undo_by_restore(second_restore)
        steps = _make_second_restore_steps(procedure_id, second_restore, outlook)
        restarts = (*summarize_ovn_restart(steps), *summarize_client_restarts(second_restore))
        summary = (*outlook.summary, *summarize_watch(second_restore))
        summary += (*summarize_host_verification(second_restore), *restarts)
        conditions = tuple(iter_restore_conditions(second_restore, steps))
        reason = "The old data is restored like a backup, so that etcd's revision does not go backwards."
    undo, origin = decision.undo, decision.data_origin
    steps = tuple(
        replace(step, make_gate=add_restore_age(step.make_gate, undo.started_at, undo.owner, origin.doubt))
        if step.key == step_keys.CONFIRMATION and step.make_gate
        else step
        for step in steps
    )
    if origin.cluster_id:
        conditions += (
            Condition(
                "not restored again", check_not_restored_again(origin), frozenset({step_keys.CONFIRMATION})
            ),
        )
    if undo.locking_run:
        later_keys = select_steps(steps, after=step_keys.CONFIRMATION)
        check = check_restore_lock_kept(undo.locking_run, procedure_id, later_keys)
        conditions = (Condition("restore's lock", check, frozenset({step_keys.CONFIRMATION})), *conditions)
    hosts = [node.host for node in (second_restore or restore).stopped_nodes]
    if jobs := [job for job in decision.undo.open if job.host in hosts]:
        conditions = (
            Condition(
                "no job running", check_no_job_running(jobs), select_steps(steps, last=step_keys.CONFIRMATION)
            ),
            *conditions,
        )
    procedure = Procedure(
        KIND,
        procedure_id,
        cluster,
        f"Undo {restore.description}",
        decision,
        steps,
        (reason,),
        summary=summary,
        outage=outlook.outage,
        conditions=conditions,
        watch=make_watch(second_restore) if second_restore else None,
        incomplete=describe_missing_nodes(second_restore) if second_restore else "",
        warning=f"{outlook.warning} {origin.doubt}".strip(),
        works_on_full_disks=second_restore is None,
        noun="undo",
        inherits_changes=not decision.undo.was_restore_finished,
        prepares_without_lock=bool(undo.locking_run),
        keep_off=tuple(
            n.node or n.host for n in (second_restore.powered_off_others if second_restore else ())
        ),
    )
    return mark_restore_stages(procedure)


def _make_second_restore_steps(
    procedure_id: str, decision: RestoreDecision, outlook: UndoOutlook
) -> tuple[Step, ...]:
    """Return the steps of a restore, with one question about both the stop and the loss."""

    def adapt_gate(step: Step) -> Step:
        if step.key == step_keys.CONFIRMATION:
            return replace(
                step,
                title=f"Confirm stopping {decision.cluster_label}",
                explanation="The current data is moved away and kept on the hosts.",
                gate=make_undo_gate(decision, outlook),
                make_gate=make_undo_by_restore_gate(decision),
                reconfirm_until=step_keys.name_pod_stop(
                    decision.recovery.host
                ),  # it may keep writing until then
            )
        if step.key == step_keys.SCRIPT:
            return replace(step, gate=Gate(), make_gate=None, covered_gate=None)
        return step

    return tuple(map(adapt_gate, make_backup_restore_steps(procedure_id, decision)))
