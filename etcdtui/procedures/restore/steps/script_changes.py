"""The changes that OpenShift's restore scripts make on the recovery host, as expected and as found in their
output.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import replace

from etcdtui.model.write_keys import WriteKey
from etcdtui.procedures.engine.changes import Change, Changed
from etcdtui.procedures.engine.history import StepHistory
from etcdtui.procedures.restore.decision import QuorumDecision, RestoreTargets
from etcdtui.procedures.restore.script_output import ScriptProgress, heard
from etcdtui.procedures.restore.steps.moved_files import DATA, data_moved, manifest_moved

COPY_RATE = 100 << 20  # for a copy within one host; used for time estimates


def script_estimate(decided: RestoreTargets) -> float:
    """Return how long the script usually takes, in seconds."""
    return 180.0 + decided.data_size / COPY_RATE


def script_changes(decided: RestoreTargets) -> tuple[Change, ...]:
    """Return the changes that the script makes if it completes."""
    if isinstance(decided, QuorumDecision):
        said = f"etcd keeps using the old data; a copy from before the restore is in {decided.previous_data}"
        undo = f"only {WriteKey.UNDO_RESTORE} can move the copy back"
        recovery = decided.recovery
        places = (decided.previous_data,)
        return (Change(said, undo, recovery.host, turn=DATA, path=recovery.data, places=places),)
    return (_data(decided), *_manifests(decided))


def _data(decided: RestoreTargets) -> Change:
    """Declare the move of the old data. A later restore may move it again, but the safety copy stays."""
    return data_moved(decided.recovery, decided.previous_data, "etcd's old data", later=decided.copied_data)


def _manifests(decided: RestoreTargets) -> Iterator[Change]:
    for pod in decided.pods:
        if pod != "etcd":  # etcd's manifest is moved before the script runs
            kept = decided.stopped_manifest(pod)
            yield manifest_moved(decided.recovery, pod, kept, f"the old manifest of {pod}")


def changed_by_script(decided: RestoreTargets) -> Changed:
    """Return a function that reports the script's changes, as far as its output shows them."""

    def changed(past: StepHistory) -> Iterable[Change]:
        progress, host = heard(past.printed), decided.recovery.host
        name = f"the script {decided.script.rpartition('/')[2]}"
        if not past.statuses or (past.announced and past.status is None):
            yield _running(decided, name)
            return
        ok = 0 in past.statuses
        moved = ok or bool(progress.stopped) or progress.destroyed
        how = "was run" if ok else f"exited with code {past.statuses[-1]}"
        if moved:
            words = f": {progress.sentence[0].lower()}{progress.sentence[1:-1]}"
        else:
            words = ", without changing anything"
        yield Change(f"{name} {how}{words}", host=host)
        if moved:
            yield from _moved(decided, progress, ok=ok)

    return changed


def _running(decided: RestoreTargets, name: str) -> Change:
    said = f"{name} was started and may still be running"
    if not isinstance(decided, QuorumDecision):
        said += (
            f"; it moves manifests to {decided.moved_manifests} and the old data to {decided.previous_data}"
        )
    return Change(
        said,
        f"first resume this restore ({WriteKey.RESUME}) and let the script finish",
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
