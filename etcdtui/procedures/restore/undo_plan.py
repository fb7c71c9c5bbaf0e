"""Plans an undo, which moves the data and manifests from before a restore back on every host.

An undo is offered for as long as those files exist, however far the restore got.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import ClassVar

from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.view import ClusterView
from etcdtui.procedures.engine.history import RunHistory, build_history
from etcdtui.procedures.engine.procedure import Procedure, Step
from etcdtui.procedures.engine.run_ids import format_name_timestamp
from etcdtui.procedures.engine.unfinished_jobs import (
    RunnerLookup,
    describe_known_running_job,
    list_unfinished_jobs,
)
from etcdtui.procedures.journal.reader import JournalEntry, RunRecord
from etcdtui.procedures.kinds import RESTORE_KINDS
from etcdtui.procedures.move_aside import can_move_data_out
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.registry import rebuild_procedure
from etcdtui.procedures.restore.change_report import add_change_report
from etcdtui.procedures.restore.decision import UNDO_KIND, QuorumDecision, RestoreDecision, RestoreTargets
from etcdtui.procedures.restore.earlier_runs import require_undoable_restore
from etcdtui.procedures.restore.script_output import SCRIPT_STEP_KEY
from etcdtui.procedures.restore.step_order import make_steps_for_decision
from etcdtui.procedures.restore.undo_steps import (
    UndoParameters,
    check_no_second_cluster,
    list_stopped_hosts,
    make_undo_steps,
)
from etcdtui.procedures.states import StepState
from etcdtui.text import join_with_and, sanitize

KIND = UNDO_KIND
ABANDON_REASON = "It is being undone."  # recorded when an unfinished restore is abandoned for its undo
_WAIT_FOR_SCRIPT_HINT = "Resume that run until its result is known, then undo it."
_SECOND_CLUSTER_HINT = "Stop etcd there and remove the member, then plan the undo again."


@dataclass(frozen=True, slots=True)
class UndoDecision:
    """The undo's parameters, and the decision of the restore or quorum restore that it undoes."""

    undo: UndoParameters
    restore: RestoreDecision | None = None
    quorum: QuorumDecision | None = None

    @property
    def undone_restore(self) -> RestoreTargets:
        decision = self.restore or self.quorum
        if decision is None:
            raise ValueError("it names no restore")
        return decision

    @property
    def stamp(self) -> str:
        return self.undone_restore.stamp


@dataclass(frozen=True, slots=True)
class UndoRequest:
    """A request to undo a restore.

    With ``abandon``, an unfinished restore is abandoned first, which may take a few seconds.
    """

    run_id: str
    abandon: bool = False
    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        """Plan the undo. Raises JournalError or NotAllowed."""
        cluster, journal, now = context.cluster, context.journal, context.now
        run = journal.read_run(self.run_id)
        require_undoable_restore(run, context.list_runs(), now)
        must_abandon = self.abandon and (run.is_resumable or run.is_retriable)
        recorded_run = run
        # Plan as if it were already abandoned, because a refused plan must not abandon it.
        if must_abandon:
            entry = JournalEntry(run.id, now, "abandoned", "", {"reason": ABANDON_REASON})
            recorded_run = replace(run, entries=(*run.entries, entry))
        procedure = plan_undo(
            recorded_run,
            procedure_id=context.make_run_id(KIND),
            stamp=format_name_timestamp(now),
            view=context.view,
            get_runner=cluster.runner,
        )
        if must_abandon:
            # The run keeps its lock until the undo takes it over, so that nobody else can get in between.
            journal.abandon(run.id, ABANDON_REASON, now)
        return procedure


def plan_undo(
    run: RunRecord,
    *,
    procedure_id: str,
    stamp: str,
    view: ClusterView | None = None,
    get_runner: RunnerLookup | None = None,
) -> Procedure:
    """Plan the undo of ``run``, a restore that has finished, stopped or been interrupted.

    ``view`` is the current view. With ``get_runner``, the hosts are checked for running jobs. Raises
    NotAllowed.
    """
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
    if run.is_resumable or run.is_retriable:
        raise NotAllowed(
            f"“{sanitize(run.title)}” has not finished, and holds the cluster's lock.",
            "Abandon it first, giving the undo as the reason.",
            code=Refusal.UNFINISHED_RUN,
        )
    decision: RestoreDecision | QuorumDecision = rebuild_procedure(run).decision
    steps = make_steps_for_decision(decision)
    history = build_history(run.entries)
    if not _has_started_moving_files(steps, history):
        raise NotAllowed(
            f"“{sanitize(run.title)}” did not stop or move anything, so there is nothing to undo.",
            code=Refusal.NOTHING_TO_DO,
        )
    undo = _make_undo_parameters(run, decision, steps, history, stamp, view)
    script_history = history.get_step(SCRIPT_STEP_KEY)
    script_job_tracked = any(job.step == SCRIPT_STEP_KEY for job in undo.open)
    script_was_started = script_history.announced or script_history.job_started
    # A tracked job is checked on its host below. Without one, there is no way to tell.
    if script_was_started and script_history.status is None and not script_job_tracked:
        raise NotAllowed(
            f"The script of “{sanitize(run.title)}” may still be running on {decision.recovery.host}.",
            _WAIT_FOR_SCRIPT_HINT,
            code=Refusal.BUSY,
        )
    running_jobs_message = describe_known_running_job(get_runner, undo.open) if get_runner else ""
    if running_jobs_message:
        raise NotAllowed(running_jobs_message, _WAIT_FOR_SCRIPT_HINT, code=Refusal.BUSY)
    if view is not None:
        second_cluster_check = check_no_second_cluster(decision, undo, view)
        if not second_cluster_check.allowed:
            raise NotAllowed(second_cluster_check.reason, _SECOND_CLUSTER_HINT, code=Refusal.CLUSTER_RUNS)
    if isinstance(decision, QuorumDecision):
        return build(procedure_id, run.cluster, UndoDecision(undo, quorum=decision))
    return build(procedure_id, run.cluster, UndoDecision(undo, restore=decision))


def _has_started_moving_files(steps: Sequence[Step], history: RunHistory) -> bool:
    """Return whether any step that moves files was started."""
    started_steps = (step for step in steps if history.get_step(step.key).has_started)
    return any(change.path for step in started_steps for change in step.changes or ())


def _make_undo_parameters(
    run: RunRecord,
    decision: RestoreTargets,
    steps: Sequence[Step],
    history: RunHistory,
    stamp: str,
    view: ClusterView | None,
) -> UndoParameters:
    """Collect what the undo needs to know from the restore's record."""
    nodes = list_stopped_hosts(decision)
    script_start_times = [
        entry.at for entry in run.entries if entry.step == SCRIPT_STEP_KEY and entry.kind == "command"
    ]
    # If a host had no data when it was stopped, any data on it now belongs to the restored cluster.
    finished_steps = (step for step in steps if history.get_step(step.key).state is StepState.DONE)
    hosts_without_data = {
        step.host for step in finished_steps if history.get_step(step.key).facts.get("no_data") is True
    }
    return UndoParameters(
        stamp=stamp,
        ran=history.get_step(SCRIPT_STEP_KEY).has_started,
        since=max(script_start_times, default=0.0),
        open=list_unfinished_jobs(run.entries),
        bare=tuple(node.host for node in nodes if node.host in hosts_without_data),
        beside=tuple(node.host for node in nodes if view is None or can_move_data_out(view, node.host)),
    )


def build(procedure_id: str, cluster: str, decision: UndoDecision) -> Procedure:
    restore, undo = decision.undone_restore, decision.undo
    reasons = (
        "Files that the restore created are moved away, not deleted.",
        "Files that the script unpacked for the static pods are kept, as they are from the same release.",
    )
    summary = (
        ("Hosts", join_with_and([node.host for node in list_stopped_hosts(restore)])),
        ("Lost", "what was written since the restore; it is kept on the hosts"),
        ("Result", f"{restore.cluster} as it was before {restore.description}"),
    )
    steps = make_undo_steps(restore, undo)
    title = f"Undo {restore.description}"
    return add_change_report(
        Procedure(KIND, procedure_id, cluster, title, decision, steps, reasons, summary=summary)
    )
