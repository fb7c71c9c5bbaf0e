"""Starts the static pods that the script left stopped.

In some 4.x releases, cluster-restore.sh restarts pods from a list that it never fills. Only etcd comes up
then, and the API stays down.
"""

from etcdtui.guidance.check_result import CheckResult
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.procedure import Gate, Goal, HostCommand, Step, StepContext
from etcdtui.procedures.restore.decision import RestoreTargets
from etcdtui.procedures.restore.surveying.host_state import (
    RestoreHostState,
    make_host_identity_check,
    read_restore_host_state,
)
from etcdtui.procedures.states import GateKind
from etcdtui.shell import load_script
from etcdtui.text import join_with_and

_START_PODS_SCRIPT = load_script("restore/start_pods")
MANIFEST_CHECK_TIMEOUT = 10.0  # seconds


def make_start_pods_step(decision: RestoreTargets) -> Step:
    """Return the step that copies missing manifests back.

    It neither prompts nor runs a command if every manifest exists, which is the usual case.
    """
    recovery = decision.recovery
    host = recovery.host
    manifests_directory = recovery.layout.resolve(recovery.layout.manifests)
    manifest_names = [f"{pod}-pod.yaml" for pod in decision.non_etcd_pods_to_stop]
    copy_command = (
        *recovery.layout.sudo,
        "sh",
        "-c",
        _START_PODS_SCRIPT,
        "etcdtui-start",
        decision.moved_manifests,
        manifests_directory,
        *manifest_names,
    )
    return Step(
        key="manifests",
        title="Start the other pods",
        explanation="Some releases of the script start only etcd.",
        action=HostCommand(copy_command),
        host=host,
        # The plan shows ``gate``. When the step is reached, ``make_gate`` names the missing manifests.
        gate=Gate(GateKind.CONFIRM, prompt="You are asked only if a manifest is missing."),
        make_gate=lambda context: _make_copy_back_gate(
            decision, read_restore_host_state(decision, recovery, context)
        ),
        prechecks=(make_host_identity_check(recovery),),
        may_need_no_input=True,
        already_done=check_manifests_present(decision),
        goal=Goal(
            check_manifests_present(decision),
            MANIFEST_CHECK_TIMEOUT,
            alternatives=f"Copy what is missing on {host} to {manifests_directory}, from its newest revision "
            f"in {recovery.layout.resolve(recovery.layout.resources)}.",
            needs_pod=False,
        ),
        estimate=5.0,
        changes=(
            StepChange(
                f"missing manifests were copied back to {manifests_directory}",
                host=host,
                planned=f"missing manifests are back in {manifests_directory}",
            ),
        ),
    )


def _make_copy_back_gate(decision: RestoreTargets, state: RestoreHostState) -> Gate:
    missing = list_unstarted_pods(decision, state)
    manifests_text = "its manifest" if len(missing) == 1 else "their manifests"
    return Gate(
        GateKind.CONFIRM,
        prompt=f"The script did not start {join_with_and(missing)}. "
        f"Copy {manifests_text} back on {decision.recovery.host}?",
    )


def list_unstarted_pods(decision: RestoreTargets, state: RestoreHostState) -> list[str]:
    """List the pods that the script stopped but did not restart."""
    return [
        pod
        for pod in decision.non_etcd_pods_to_stop
        if decision.recovery.get_manifest_path(pod) not in state.manifests
    ]


@deferred
def check_manifests_present(context: StepContext, decision: RestoreTargets) -> CheckResult:
    """Check that every manifest is in the directory that the recovery host's kubelet reads."""
    state = read_restore_host_state(decision, decision.recovery, context)
    missing = list_unstarted_pods(decision, state)
    host = decision.recovery.host
    if not missing:
        return CheckResult(
            True, f"The manifests of {join_with_and(decision.non_etcd_pods_to_stop)} are present on {host}."
        )
    return CheckResult(False, f"On {host}, there is no manifest for {join_with_and(missing)}.")
