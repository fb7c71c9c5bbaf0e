"""Describes the recovery host after OpenShift's restore script failed or was cancelled, and what to do.

A script may fail after it has started the restored etcd. It must not run again then, because it would treat
the restored data as the old data. The following steps check whether that etcd holds the backup.
"""

from etcdtui.errors import EtcdTuiError
from etcdtui.guidance.check_result import CheckResult
from etcdtui.openshift import releases
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.procedure import Failure, FailureDiagnoser, StepContext
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.decision import RestoreTargets
from etcdtui.procedures.restore.script_output import advise_undo, describe_script_exit, parse_script_progress
from etcdtui.procedures.restore.surveying.host_state import (
    RestoreHostState,
    format_crictl_lines,
    read_restore_host_state,
)
from etcdtui.text import join_with_and


def make_failure_diagnoser(
    decision: RestoreTargets, script: str = releases.RESTORE_SCRIPT_NAME
) -> FailureDiagnoser:
    """Return a function that works out what a failure of ``script`` left on the recovery host."""

    def diagnose_failure(context: StepContext, exit_code: int, output: str) -> Failure:
        progress = parse_script_progress(output)
        exit_message = describe_script_exit(decision, script, exit_code, output)
        has_exit_code = exit_code >= 0  # it is negative if the script disappeared
        if has_exit_code and not progress.moved_manifests and not progress.old_data_moved:
            return Failure(f"{exit_message} It did not change anything.")
        try:
            state = read_restore_host_state(decision, decision.recovery, context)
        except EtcdTuiError as exc:
            return Failure(
                f"{exit_message} {progress.message} The state of the host is unknown: {exc.message}"
            )
        if not has_restored_etcd_manifest(decision, state):
            return Failure(
                f"{exit_message} {progress.message} {_describe_running_containers(decision, state)} "
                f"{advise_undo(decision)}"
            )
        next_text = "" if decision.etcd_only else ", then missing manifests are copied back"
        return Failure(
            f"The script failed, but it started the restored etcd on {decision.recovery.host}. If you "
            f"continue, etcd is checked next{next_text}. {exit_message} {advise_undo(decision)}",
            can_retry=False,
            continue_message=f"{exit_message} The restored etcd was started anyway, "
            "but is not responding yet.",
        )

    return diagnose_failure


@deferred
def report_state_after_cancel(context: StepContext, decision: RestoreTargets) -> CheckResult:
    """Report the state of the recovery host after the script was cancelled."""
    progress = parse_script_progress(context.get_step_output(step_keys.SCRIPT))
    state = read_restore_host_state(decision, decision.recovery, context)
    running_text = _describe_running_containers(decision, state)
    return CheckResult(False, f"{progress.message} {running_text} {advise_undo(decision)}")


@deferred
def check_restored_etcd_started(context: StepContext, decision: RestoreTargets) -> CheckResult:
    """Check whether an earlier attempt started the restored etcd. If so, the script must not run again."""
    progress = parse_script_progress(context.get_step_output(step_keys.SCRIPT))
    if progress.restore_pod_started:
        state = read_restore_host_state(decision, decision.recovery, context)
        if has_restored_etcd_manifest(decision, state):
            return CheckResult(True, f"The restored etcd was already started on {decision.recovery.host}.")
    return CheckResult(False, "The script has not started a restored etcd yet.")


def has_restored_etcd_manifest(decision: RestoreTargets, state: RestoreHostState) -> bool:
    """Return whether the script has installed etcd's manifest.

    The old one was moved away before the script ran, so any manifest that exists is the script's.
    """
    return decision.recovery.get_manifest_path("etcd") in state.manifests


def _describe_running_containers(decision: RestoreTargets, state: RestoreHostState) -> str:
    host = decision.recovery.host
    if has_restored_etcd_manifest(decision, state):
        return f"The restored etcd was started on {host}."
    if not state.runtime_responded:
        return f"crictl on {host} is not responding."
    if state.running_containers:
        verb = "is" if len(state.running_containers) == 1 else "are"
        return (
            f"{join_with_and(state.running_containers)} {verb} still running on "
            f"{host}{format_crictl_lines(state, state.running_containers)}."
        )
    subject = "No etcd container" if decision.etcd_only else "Nothing"
    return f"{subject} is running on {host} now."
