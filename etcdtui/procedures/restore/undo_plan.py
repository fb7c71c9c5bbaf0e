"""Plans an undo, which moves the data and manifests from before a restore back on every host.

An undo is offered for as long as those files exist, however far the restore got.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import ClassVar

from etcdtui.errors import NotAllowed
from etcdtui.model.cluster.view import ClusterView
from etcdtui.procedures.engine.history import RunHistory, history_of
from etcdtui.procedures.engine.procedure import Procedure, Step
from etcdtui.procedures.engine.run_ids import dated
from etcdtui.procedures.engine.unfinished_jobs import RunnerOf, known_living, unended
from etcdtui.procedures.journal.reader import Entry, RunRecord
from etcdtui.procedures.kinds import RESTORES
from etcdtui.procedures.move_aside import data_leaves
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.registry import rebuild
from etcdtui.procedures.restore.change_report import reporting
from etcdtui.procedures.restore.decision import UNDOING, QuorumDecision, RestoreDecision, RestoreTargets
from etcdtui.procedures.restore.earlier_runs import refuse_undone
from etcdtui.procedures.restore.script_output import SCRIPT_STEP
from etcdtui.procedures.restore.step_order import steps_of
from etcdtui.procedures.restore.undo_steps import Undo, no_second_cluster, stopped_hosts, undo_steps
from etcdtui.procedures.states import StepState
from etcdtui.refusals import Refusal
from etcdtui.text import clean, listed

KIND = UNDOING
PUT_BACK = "It is being undone."  # recorded when an unfinished restore is abandoned for its undo
_WAIT = "Resume that run until its result is known, then undo it."
_BESIDE = "Stop etcd there and remove the member, then plan the undo again."


@dataclass(frozen=True, slots=True)
class UndoDecision:
    """The undo's parameters, and the decision of the restore or quorum restore that it undoes."""

    undo: Undo
    restore: RestoreDecision | None = None
    quorum: QuorumDecision | None = None

    @property
    def before(self) -> RestoreTargets:
        before = self.restore or self.quorum
        if before is None:
            raise ValueError("it names no restore")
        return before

    @property
    def stamp(self) -> str:
        return self.before.stamp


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
        run = journal.read(self.run_id)
        refuse_undone(run, context.runs(), now)
        abandons = self.abandon and (run.resumable or run.retriable)
        recorded_run = run
        # Plan as if it were already abandoned, because a refused plan must not abandon it.
        if abandons:
            entry = Entry(run.id, now, "abandoned", "", {"reason": PUT_BACK})
            recorded_run = replace(run, entries=(*run.entries, entry))
        made = plan(
            recorded_run,
            procedure_id=context.new_id(KIND),
            stamp=dated(now),
            view=context.view,
            runner_of=cluster.runner,
        )
        if abandons:
            # The run keeps its lock until the undo takes it over, so that nobody else can get in between.
            journal.abandon(run.id, PUT_BACK, now)
        return made


def plan(
    run: RunRecord,
    *,
    procedure_id: str,
    stamp: str,
    view: ClusterView | None = None,
    runner_of: RunnerOf | None = None,
) -> Procedure:
    """Plan the undo of ``run``, a restore that has finished, stopped or been interrupted.

    ``view`` is the current view. With ``get_runner``, the hosts are checked for running jobs. Raises
    NotAllowed.
    """
    if run.kind not in RESTORES:
        raise NotAllowed(
            f"“{clean(run.title)}” is not a restore.",
            "Choose a restore in the journal.",
            code=Refusal.BAD_REQUEST,
        )
    if run.alive:
        raise NotAllowed(
            f"“{clean(run.title)}” is being run by {clean(str(run.who))} right now.",
            "Stop it first.",
            code=Refusal.BUSY,
        )
    if run.resumable or run.retriable:
        raise NotAllowed(
            f"“{clean(run.title)}” has not finished, and holds the cluster's lock.",
            "Abandon it first, giving the undo as the reason.",
            code=Refusal.UNFINISHED_RUN,
        )
    decided: RestoreDecision | QuorumDecision = rebuild(run).decided
    steps, history = steps_of(decided), history_of(run.entries)
    if not _has_moved(steps, history):
        raise NotAllowed(
            f"“{clean(run.title)}” did not stop or move anything, so there is nothing to undo.",
            code=Refusal.NOTHING_TO_DO,
        )
    undo = _decide(run, decided, steps, history, stamp, view)
    script = history.of(SCRIPT_STEP)
    asked = any(one.step == SCRIPT_STEP for one in undo.open)
    if (script.announced or script.confirmed) and script.status is None and not asked:
        raise NotAllowed(
            f"The script of “{clean(run.title)}” may still be running on {decided.recovery.host}.",
            _WAIT,
            code=Refusal.BUSY,
        )
    living = known_living(runner_of, undo.open) if runner_of else ""
    if living:
        raise NotAllowed(living, _WAIT, code=Refusal.BUSY)
    if view is not None:
        beside = no_second_cluster(decided, undo, view)
        if not beside.allowed:
            raise NotAllowed(beside.reason, _BESIDE, code=Refusal.CLUSTER_RUNS)
    if isinstance(decided, QuorumDecision):
        return build(procedure_id, run.cluster, UndoDecision(undo, quorum=decided))
    return build(procedure_id, run.cluster, UndoDecision(undo, decided))


def _has_moved(steps: Sequence[Step], history: RunHistory) -> bool:
    """Return whether any step that moves files was started."""
    begun = (step for step in steps if history.of(step.key).begun)
    return any(change.path for step in begun for change in step.changes or ())


def _decide(
    run: RunRecord,
    decided: RestoreTargets,
    steps: Sequence[Step],
    history: RunHistory,
    stamp: str,
    view: ClusterView | None,
) -> Undo:
    masters = stopped_hosts(decided)
    began = [entry.at for entry in run.entries if entry.step == SCRIPT_STEP and entry.kind == "command"]
    # If a host had no data when it was stopped, any data on it now belongs to the restored cluster.
    done = (step for step in steps if history.of(step.key).state is StepState.DONE)
    bare = {step.host for step in done if history.of(step.key).facts.get("no_data") is True}
    return Undo(
        stamp,
        history.of(SCRIPT_STEP).begun,
        max(began, default=0.0),
        unended(run.entries),
        tuple(m.host for m in masters if m.host in bare),
        tuple(m.host for m in masters if view is None or data_leaves(view, m.host)),
    )


def build(procedure_id: str, cluster: str, decided: UndoDecision) -> Procedure:
    before, undo = decided.before, decided.undo
    reasons = (
        "Files that the restore created are moved away, not deleted.",
        "Files that the script unpacked for the static pods are kept, as they are from the same release.",
    )
    summary = (
        ("Hosts", listed([m.host for m in stopped_hosts(before)])),
        ("Lost", "what was written since the restore; it is kept on the hosts"),
        ("Result", f"{before.cluster} as it was before {before.what}"),
    )
    steps = undo_steps(before, undo)
    return reporting(
        Procedure(
            *(KIND, procedure_id, cluster, f"Undo {before.what}", decided, steps, reasons),
            summary=summary,
        )
    )
