"""What becomes of an open run that is not resumed."""

from dataclasses import dataclass

from etcdtui.errors import NotAllowed
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.procedures.engine.cluster_changes import has_changed_cluster, list_nodes_kept_off
from etcdtui.procedures.engine.history import build_history
from etcdtui.procedures.engine.procedure import ManualTask, Step
from etcdtui.procedures.journal.reader import RunRecord
from etcdtui.procedures.kinds import RESTORE_KINDS
from etcdtui.procedures.registry import rebuild_for_resume, rebuild_procedure
from etcdtui.text import join_with_and, sanitize


@dataclass(frozen=True, slots=True)
class AbandonedWork:
    """What abandoning a run leaves to the user. Each is a sentence, or empty."""

    hosts_to_keep_off: str = ""  # only the run's lock tells others of them
    remaining_steps: str = ""


def choose_key_instead_of_resuming(run: RunRecord) -> WriteKey | None:
    """Return how to end an open run that this version cannot resume, or None if it can.

    It is also None if the record cannot be read. Its changes are then unknown, and the refusal has a hint.
    """
    try:
        rebuild_procedure(run)
    except NotAllowed:
        return None
    try:
        rebuild_for_resume(run)
    except NotAllowed:
        from etcdtui.procedures.restore.change_report import has_changes_to_undo  # loads the planners

        can_undo = run.kind in RESTORE_KINDS and has_changes_to_undo(run)
        return WriteKey.UNDO_RESTORE if can_undo else WriteKey.ABANDON
    return None


def describe_abandoned_work(run: RunRecord) -> AbandonedWork:
    """A run that has changed nothing leaves nothing. The journal shows one that cannot be rebuilt."""
    try:
        procedure = rebuild_procedure(run)
    except NotAllowed:
        return AbandonedWork()
    history = build_history(run.entries)
    if not has_changed_cluster(procedure, history):
        return AbandonedWork()
    keep_off = ""
    if nodes := list_nodes_kept_off(procedure, history):
        keep_off = (
            f"Keep {sanitize(join_with_and(nodes), 1000)} off, unless a next step says otherwise, "
            "because old members can form a second cluster."
        )
    # The recorded steps count: a run that cannot be resumed may have work left that ``build`` does not know.
    last_started = max(
        (index for index, step in enumerate(run.steps) if history.get_step(step.key).state), default=0
    )
    routine_keys = {step.key for step in procedure.steps if not _is_task(step)}
    steps = [
        step
        for step in run.steps[last_started:]
        if step.key not in routine_keys and not history.get_step(step.key).is_settled
    ]
    # Until its data is replaced, a restore leaves nothing to finish: the old cluster has to start again.
    script = procedure.irreversible_step
    if not steps or (script and not history.get_step(script).has_started):
        return AbandonedWork(keep_off)
    titles = join_with_and([f"“{sanitize(step.title, 200)}”" for step in steps])
    return AbandonedWork(
        keep_off, f"These tasks remain, and the cluster's next steps may not include them all: {titles}."
    )


def _is_task(step: Step) -> bool:
    return step.needs_condition or step.is_protective or isinstance(step.action, ManualTask)
