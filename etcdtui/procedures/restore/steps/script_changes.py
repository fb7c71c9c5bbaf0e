"""Changes made by OpenShift's restore scripts on the recovery host: expected
ones, and those found in their output."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import replace

from etcdtui.model.write_keys import WriteKey
from etcdtui.procedures.engine.changes import Change, Changed
from etcdtui.procedures.engine.history import StepHistory
from etcdtui.procedures.restore.decision import QuorumDecision, RestoreTargets
from etcdtui.procedures.restore.script_output import ScriptProgress, heard
from etcdtui.procedures.restore.steps.moved_files import DATA, data_moved, manifest_moved

COPY_RATE = 100 << 20  # bytes per second for a copy within a host, for estimates


def script_estimate(decided: RestoreTargets) -> float:
    """Usual duration of the script, in seconds."""
    return 180.0 + decided.data_size / COPY_RATE


def script_changes(decided: RestoreTargets) -> tuple[Change, ...]:
    """The changes of a completed script."""
    if isinstance(decided, QuorumDecision):
        said = f"etcd continues in the old data; a copy of before is in {decided.previous_data}"
        undo, recovery = f"the copy is put back by {WriteKey.UNDO_RESTORE} alone", decided.recovery
        places = (decided.previous_data,)
        return (Change(said, undo, recovery.host, turn=DATA, path=recovery.data, places=places),)
    return (_data(decided), *_manifests(decided))


def _data(decided: RestoreTargets) -> Change:
    """A later restore may move it on; the safety copy stays."""
    kept, copy = decided.previous_data, decided.copied_data
    return data_moved(decided.recovery, kept, "the old data of etcd", later=copy)


def _manifests(decided: RestoreTargets) -> Iterator[Change]:
    for pod in decided.pods:
        if pod != "etcd":  # etcd's manifest is moved before the script runs
            kept = decided.stopped_manifest(pod)
            yield manifest_moved(decided.recovery, pod, kept, f"the old manifest of {pod}")


def changed_by_script(decided: RestoreTargets) -> Changed:
    """The changes according to the script's output, as far as known."""

    def changed(past: StepHistory) -> Iterable[Change]:
        progress, host = heard(past.printed), decided.recovery.host
        name = f"the script {decided.script.rpartition('/')[2]}"
        if not past.statuses or (past.announced and past.status is None):
            yield _running(decided, name)
            return
        ok = 0 in past.statuses
        moved = ok or bool(progress.stopped) or progress.destroyed
        how = "was run" if ok else f"ended with exit code {past.statuses[-1]}"
        words = (
            f": {progress.sentence[0].lower()}{progress.sentence[1:-1]}" if moved else ", without a change"
        )
        yield Change(f"{name} {how}{words}", host=host)
        if moved:
            yield from _moved(decided, progress, ok=ok)

    return changed


def _running(decided: RestoreTargets, name: str) -> Change:
    said = f"{name} was started and may still run"
    if not isinstance(decided, QuorumDecision):
        said += (
            f"; it moves manifests to {decided.moved_manifests} and the old data to {decided.previous_data}"
        )
    return Change(
        said,
        f"first resume this restore ({WriteKey.RESUME}), until the script has ended",
        decided.recovery.host,
    )


def _moved(decided: RestoreTargets, progress: ScriptProgress, *, ok: bool) -> Iterable[Change]:
    if isinstance(decided, QuorumDecision):
        yield from script_changes(decided)
        return
    if ok or progress.destroyed:
        yield replace(_data(decided), sure=progress.destroyed)
    for pod, change in zip((p for p in decided.pods if p != "etcd"), _manifests(decided), strict=True):
        yield replace(change, sure=progress.destroyed or pod in progress.stopped)


def warn_of_stop() -> str:
    return f"The script stops halfway. To undo what it did: {WriteKey.UNDO_RESTORE}."
