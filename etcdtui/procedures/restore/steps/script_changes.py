"""The changes that OpenShift's restore scripts make on the recovery host: expected ones and actual ones."""

from collections.abc import Iterable
from dataclasses import replace

from etcdtui.guidance.current_hints import format_key
from etcdtui.guidance.hints import cite_hint
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.procedures.engine.changes import ChangesFromHistory, StepChange
from etcdtui.procedures.engine.history import StepHistory
from etcdtui.procedures.restore.decision import RestoreTargets
from etcdtui.procedures.restore.script_output import ScriptProgress, parse_script_progress
from etcdtui.procedures.restore.source import RestoreSource
from etcdtui.procedures.restore.steps.moved_files import (
    UNDO_ORDER_DATA,
    make_data_move_change,
    make_manifest_move_change,
)

COPY_BYTES_PER_SECOND = 100 << 20  # for a copy within one host; used for time estimates


def estimate_script_seconds(decision: RestoreTargets) -> float:
    """Return how long the script usually takes once the pods have stopped, in seconds."""
    return 15.0 + decision.data_size / COPY_BYTES_PER_SECOND


def list_script_changes(decision: RestoreTargets) -> tuple[StepChange, ...]:
    """Return the changes that the script makes if it completes."""
    if decision.source is RestoreSource.MEMBER_IN_PLACE:
        description = (
            f"etcd keeps using the old data; a copy from before the restore is in {decision.previous_data}"
        )
        undo = f"only {format_key(WriteKey.UNDO_RESTORE)} can restore the copy"
        recovery = decision.recovery
        locations = (decision.previous_data,)
        return (
            StepChange(
                description,
                undo,
                recovery.host,
                undo_order=UNDO_ORDER_DATA,
                path=recovery.member_directory,
                undo_sources=locations,
            ),
        )
    manifest_changes = [_make_old_manifest_change(decision, pod) for pod in _list_pods_of_script(decision)]
    # Once the script has completed, moving files back by hand would make the revision go backwards.
    changes = (_make_old_data_change(decision), *manifest_changes)
    return tuple(replace(change, undo=format_key(WriteKey.UNDO_RESTORE)) for change in changes)


def _list_pods_of_script(decision: RestoreTargets) -> tuple[str, ...]:
    return () if decision.stops_all_pods_first else decision.non_etcd_pods_to_stop


def _make_old_data_change(decision: RestoreTargets) -> StepChange:
    """Declare the move of the old data. A later restore may move it again, but the safety copy stays."""
    return make_data_move_change(
        decision.recovery, decision.previous_data, "etcd's old data", later_destination=decision.copied_data
    )


def _make_old_manifest_change(decision: RestoreTargets, pod: str) -> StepChange:
    """Declare the script's move of a pod's manifest. etcd's manifest is moved before the script runs."""
    destination = decision.get_old_manifest_path(pod)
    return make_manifest_move_change(decision.recovery, pod, destination, f"the old manifest of {pod}")


def make_script_change_reporter(decision: RestoreTargets) -> ChangesFromHistory:
    """Return a function that reports the script's changes, as far as its output shows them."""

    def list_changes(history: StepHistory) -> Iterable[StepChange]:
        progress = parse_script_progress(history.all_output)
        host = decision.recovery.host
        _, _, script_name = decision.script_path.rpartition("/")
        script_label = f"the script {script_name}"
        has_no_exit_code = not history.statuses or (history.announced and history.status is None)
        if has_no_exit_code:
            yield _make_still_running_change(decision, script_label)
            return
        succeeded = 0 in history.statuses
        moved_files = succeeded or bool(progress.moved_manifests) or progress.old_data_moved
        outcome = "was run" if succeeded else f"exited with code {history.statuses[-1]}"
        if moved_files:
            # Turn the sentence into a clause, without its capital letter and full stop.
            detail = f": {progress.message[0].lower()}{progress.message[1:-1]}"
        else:
            detail = ", without changing anything"
        yield StepChange(f"{script_label} {outcome}{detail}", host=host)
        if moved_files:
            yield from _iter_moves_from_progress(decision, progress, succeeded=succeeded)

    return list_changes


def _make_still_running_change(decision: RestoreTargets, script_label: str) -> StepChange:
    description = f"{script_label} was started and may still be running"
    if decision.source.uses_snapshot:
        description += (
            f"; it moves manifests to {decision.moved_manifests} and the old data to {decision.previous_data}"
        )
    return StepChange(
        description,
        cite_hint("first resume this restore", format_key(WriteKey.RESUME), " and let the script finish"),
        decision.recovery.host,
    )


def _iter_moves_from_progress(
    decision: RestoreTargets, progress: ScriptProgress, *, succeeded: bool
) -> Iterable[StepChange]:
    """Yield the moves that the script made. A move is certain only if the script's output shows it."""
    if decision.source is RestoreSource.MEMBER_IN_PLACE:
        yield from list_script_changes(decision)
        return
    if succeeded or progress.old_data_moved:
        yield replace(_make_old_data_change(decision), is_certain=progress.old_data_moved)
    for pod in _list_pods_of_script(decision):
        # The script moves the old data only after it has moved all manifests.
        is_certain = progress.old_data_moved or pod in progress.moved_manifests
        yield replace(_make_old_manifest_change(decision, pod), is_certain=is_certain)


def describe_script_cancellation() -> str:
    return f"The script stops halfway. To undo what it did: {format_key(WriteKey.UNDO_RESTORE)}."
