"""Stops the pods of all hosts and moves their data away; an unreachable host must be confirmed as off.

All manifests are moved before any container is stopped. OpenShift's scripts need no order among the pods, and
skip a manifest that is gone. They only require that all have stopped before any data is moved.

OpenShift's disable-etcd.sh is not used, because it waits for one host at a time.
"""

from collections.abc import Sequence
from dataclasses import replace

from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.sources.poll_scope import PollScope
from etcdtui.openshift.host.static_pod_state import build_start_kubelet_command
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.procedure import Gate, Goal, HostCommand, LocalWork, Step, StepContext
from etcdtui.procedures.move_aside import build_move_command, describe_mounted_data
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.decision import (
    ControlPlaneNode,
    RestoreTargets,
)
from etcdtui.procedures.restore.returning.first_key import FIRST_KEYS_ACCEPTED
from etcdtui.procedures.restore.script_progress import (
    SLOW_STOP_ADVICE,
)
from etcdtui.procedures.restore.steps.moved_files import (
    make_data_move_change,
    make_manifest_move_change,
)
from etcdtui.procedures.restore.steps.running_rollout import check_no_installer, is_stopped_after_majority
from etcdtui.procedures.restore.surveying.host_state import (
    check_manifest_moved,
    check_pods_stopped,
    check_same_filesystem,
    make_data_moved_check,
    make_host_identity_check,
    read_restore_host_state,
)
from etcdtui.procedures.states import GateKind
from etcdtui.procedures.static_pods import (
    MANUAL_STOP_ARGV,
    PodTarget,
    check_no_kubelet_stopped,
    list_kubelet_changes,
    start_stopped_kubelets,
    stop_pods,
)
from etcdtui.text import join_with_and

# etcd uses its whole grace period, and so does an API server without etcd. The other pods are quicker.
ESTIMATED_STOP_SECONDS_BY_POD = {"etcd": 35.0, "kube-apiserver": 130.0}
EMPTY_DATA_DIR_REASON = "A new member must start with an empty data directory."
_RETURN_FACT = (
    "If one is on",
    "until the script, the run stops; after that, it moves the host's old data aside without asking",
)
_FIRST_KEY_FACT = ("Unknown key", "for that, this run accepts a host's first SSH key, and sends it no secret")


def make_confirm_off_steps(decision: RestoreTargets) -> tuple[Step, ...]:
    """Return the step, if any, in which the user confirms that the unreachable hosts are powered off."""
    hosts = [node.host for node in decision.powered_off_others]
    return (_make_confirm_off_step(hosts),) if hosts else ()


def _make_confirm_off_step(hosts: Sequence[str]) -> Step:
    names = join_with_and(hosts)
    if len(hosts) == 1:
        subject = f"{names} is"
        prompt = f"Is {names} powered off? Check its console. It must stay off until the run ends."
    else:
        subject = f"{names} are"
        prompt = f"Are {names} powered off? Check each console. They must stay off until the run ends."
    return Step(
        key=step_keys.name_off_confirmation(hosts[0]),
        title=f"Confirm that {subject} off",
        explanation=f"{subject} unreachable. If etcd still ran there, it would form a second cluster.",
        host=hosts[0],
        gate=Gate(
            GateKind.PHRASE,
            f"{subject} off",
            prompt,
            facts=(_RETURN_FACT, _FIRST_KEY_FACT),
            action="Confirm",
            accepts={FIRST_KEYS_ACCEPTED: True},
        ),
        skippable=False,
    )


def format_affected_hosts(decision: RestoreTargets) -> str:
    """Return the affected hosts as text: the others, then the recovery host."""
    return join_with_and([node.host for node in decision.stopped_nodes])


def make_start_confirmation_step(title: str, explanation: str, gate: Gate) -> Step:
    """Return a step that only asks for confirmation.

    It is a separate step because a step whose work is already done would skip its gate.
    """
    return Step(key=step_keys.CONFIRMATION, title=title, explanation=explanation, gate=gate, skippable=False)


def estimate_stop_seconds(decision: RestoreTargets) -> float:
    """Return how long it usually takes to stop all hosts."""
    return ESTIMATED_STOP_SECONDS_BY_POD[_get_slowest_pod(decision)]


def _get_slowest_pod(decision: RestoreTargets) -> str:
    return "etcd" if decision.etcd_only else "kube-apiserver"


def make_stop_pods_steps(decision: RestoreTargets) -> tuple[Step, ...]:
    """Return the steps that move the manifests away, those of the slow pods first."""
    return tuple(
        _make_stop_pod_step(decision, node, pod)
        for pod in decision.pods_to_stop
        for node in decision.stopped_nodes
        if pod in decision.list_stopped_pods(node)
    )


def list_pod_targets(decision: RestoreTargets) -> list[PodTarget]:
    return [
        PodTarget(node.host, node.layout, decision.list_stopped_pods(node)) for node in decision.stopped_nodes
    ]


def make_start_kubelets_step(decision: RestoreTargets) -> Step:
    """It follows the manifests' move, because somebody may have stopped a kubelet to keep its etcd down."""
    targets = list_pod_targets(decision)
    return Step(
        key="start kubelets",
        title="Start any stopped kubelet",
        explanation="Each host needs it to run its new member.",
        action=LocalWork(
            start_stopped_kubelets(targets),
            build_start_kubelet_command(decision.recovery.layout, running=False),
        ),
        skip_if=check_no_kubelet_stopped(targets),
        polls=PollScope.MEMBERS,
        changes=(StepChange("stopped kubelets were started", planned="every kubelet is running"),),
        estimate=2.0,
        derive_changes=list_kubelet_changes,
    )


def make_recovery_kubelet_steps(decision: RestoreTargets) -> tuple[Step, ...]:
    """Find out before a working cluster is stopped whether the kubelet that it will depend on can start."""
    if not decision.had_quorum:
        return ()
    node = decision.recovery
    targets = [PodTarget(node.host, node.layout)]

    def check_unneeded(context: StepContext) -> CheckResult:
        result = check_no_kubelet_stopped(targets)(context)
        if result.allowed or "etcd" in read_restore_host_state(decision, node, context).running_containers:
            return result
        return CheckResult(True, "it would start the old etcd, so that is done later.")

    step = replace(
        make_start_kubelets_step(decision),
        key="start recovery kubelet",
        title="Start the kubelet if stopped",
        explanation="The restored etcd needs it. Running containers are not affected.",
        action=LocalWork(
            start_stopped_kubelets(targets), build_start_kubelet_command(node.layout, running=False)
        ),
        host=node.host,
        skip_if=check_unneeded,
    )
    return (step,)


def make_stop_containers_step(decision: RestoreTargets) -> Step:
    return Step(
        key=step_keys.PODS_STOPPED,
        title="Stop the pods' containers",
        explanation="They stop on all hosts at the same time, with their grace period. No data is moved "
        "until then.",
        action=LocalWork(stop_pods(list_pod_targets(decision)), MANUAL_STOP_ARGV),
        polls=PollScope.MEMBERS,
        goal=Goal(
            check_pods_stopped(decision),
            alternatives=SLOW_STOP_ADVICE.format(host="its host"),
            polls=PollScope.NOTHING,
            needs_pod=False,
        ),
        skippable=False,
        estimate=estimate_stop_seconds(decision),
        changes=(
            StepChange("the pods' containers were stopped", planned="the pods' containers are stopped"),
        ),
        derive_changes=lambda history: (),  # the moved manifests stand for it
    )


def make_move_data_step(
    decision: RestoreTargets, node: ControlPlaneNode, why: str = EMPTY_DATA_DIR_REASON
) -> Step:
    """Return the step that moves the data away, once nothing is using it."""
    destination = decision.get_moved_data_path(node)
    location_note = ""
    later_destination = ""
    stays_inside_data_directory = node.host not in decision.beside
    if stays_inside_data_directory:
        location_note = f" {describe_mounted_data(node.host, node.layout)}"
        # The :leftovers command may move it there later.
        later_destination = node.layout.build_old_data_path(f"restore-{decision.stamp}")
    return Step(
        key=step_keys.name_data_move(node.host),
        title=f"Move the data of {node.host}",
        explanation=f"{why}{location_note}",
        action=HostCommand((*node.layout.sudo, "mv", "-n", "-T", "--", node.member_directory, destination)),
        host=node.host,
        prechecks=(
            make_host_identity_check(node),
            check_same_filesystem(decision, node),
        ),
        already_done=make_data_moved_check(decision, node),
        polls=PollScope.MEMBERS,
        goal=Goal(make_data_moved_check(decision, node), polls=PollScope.NOTHING, needs_pod=False),
        skippable=False,
        estimate=1.0,
        changes=(make_data_move_change(node, destination, later_destination=later_destination),),
    )


def _make_stop_pod_step(decision: RestoreTargets, node: ControlPlaneNode, pod: str) -> Step:
    """Return the step that stops a pod by moving its manifest away."""
    installer_checks = (check_no_installer(decision, node),) if pod == "etcd" else ()
    # A request to an API that has just lost etcd hangs, and would lengthen the outage.
    needs_api = pod == "etcd" and not is_stopped_after_majority(decision, node)
    destination = decision.get_moved_manifest_path(node, pod)
    is_moved = check_manifest_moved(decision, node, pod)
    return Step(
        key=step_keys.name_pod_stop(node.host, pod),
        title=f"Stop {pod} on {node.host}",
        explanation="Without its manifest, the kubelet does not start it again.",
        action=HostCommand(build_move_command(node.layout.sudo, node.get_manifest_path(pod), destination)),
        host=node.host,
        prechecks=(make_host_identity_check(node), *installer_checks),
        polls=PollScope.EVERYTHING if needs_api else PollScope.MEMBERS,
        already_done=is_moved,
        goal=Goal(is_moved, polls=PollScope.NOTHING, needs_pod=False),
        skippable=False,
        estimate=1.0,
        changes=(make_manifest_move_change(node, pod, destination),),
    )
