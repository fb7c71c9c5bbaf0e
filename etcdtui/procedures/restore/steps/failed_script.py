"""Describes the recovery host after OpenShift's restore script failed or was cancelled, and what to do.

A script may fail after it has started the restored etcd. It must not run again then, because it would treat
the restored data as the old data. The following steps check whether that etcd holds the backup.
"""

from __future__ import annotations

from etcdtui.errors import EtcdTuiError
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.openshift import releases
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.procedure import Examine, Failure, StepContext
from etcdtui.procedures.restore.decision import RestoreTargets
from etcdtui.procedures.restore.host_state import HostState, in_crictl, state_of
from etcdtui.procedures.restore.script_output import SCRIPT_STEP, advise_undo, ended, heard
from etcdtui.text import listed


def examine(decided: RestoreTargets, script: str = releases.RESTORE) -> Examine:
    """Return a function that works out what a failure of ``script`` left on the recovery host."""

    def look(world: StepContext, status: int, output: str) -> Failure:
        progress = heard(output)
        how = ended(decided, script, status, output)
        if status >= 0 and not progress.stopped and not progress.destroyed:
            return Failure(f"{how} It did not change anything.")
        try:
            state = state_of(decided, decided.recovery, world)
        except EtcdTuiError as exc:
            return Failure(f"{how} {progress.sentence} The state of the host is unknown: {exc.message}")
        if not restored_starts(decided, state):
            return Failure(f"{how} {progress.sentence} {_running(decided, state)} {advise_undo()}")
        then = "" if decided.etcd_only else ", then missing manifests are copied back"
        return Failure(
            f"The script failed, but it started the restored etcd on {decided.recovery.host}. If you "
            f"continue, etcd is checked next{then}. {how} {advise_undo()}",
            retry=False,
            onward=f"{how} The restored etcd was started anyway, but is not responding yet.",
        )

    return look


@deferred
def left(world: StepContext, decided: RestoreTargets) -> CheckResult:
    """Report the state of the recovery host after the script was cancelled."""
    told = heard(world.output_of(SCRIPT_STEP))
    now = _running(decided, state_of(decided, decided.recovery, world))
    return CheckResult(False, f"{told.sentence} {now} {advise_undo()}")


@deferred
def started_already(world: StepContext, decided: RestoreTargets) -> CheckResult:
    """Check whether an earlier attempt started the restored etcd, in which case the script must not run
    again.
    """
    started = heard(world.output_of(SCRIPT_STEP)).restoring
    if started and restored_starts(decided, state_of(decided, decided.recovery, world)):
        return CheckResult(True, f"The restored etcd was already started on {decided.recovery.host}.")
    return CheckResult(False, "The script has not started a restored etcd yet.")


def restored_starts(decided: RestoreTargets, state: HostState) -> bool:
    """Return whether the script has installed etcd's manifest.

    The old one was moved away before the script ran, so any manifest that exists is the script's.
    """
    return decided.recovery.manifest("etcd") in state.manifests


def _running(decided: RestoreTargets, state: HostState) -> str:
    host = decided.recovery.host
    if restored_starts(decided, state):
        return f"The restored etcd was started on {host}."
    if not state.runtime:
        return f"crictl on {host} is not responding."
    if state.running:
        runs = "is" if len(state.running) == 1 else "are"
        return f"{listed(state.running)} {runs} still running on {host}{in_crictl(state, state.running)}."
    return f"{'No etcd container' if decided.etcd_only else 'Nothing'} is running on {host} now."
