"""Stops the other hosts and moves their data away; an unreachable host must be confirmed as off."""

from __future__ import annotations

from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.health import HealthLevel, assess_cluster_health
from etcdtui.procedures.engine.deferred import precheck
from etcdtui.procedures.engine.procedure import Check, Gate, Goal, HostCommand, Step, StepContext
from etcdtui.procedures.move_aside import build_move_command, describe_mounted_data
from etcdtui.procedures.restore.decision import (
    HAS_QUORUM_RISK,
    QUORUM_UNKNOWN_RISK,
    ControlPlaneNode,
    RestoreTargets,
)
from etcdtui.procedures.restore.host_state import (
    check_host_is_off,
    check_pod_stopped,
    check_same_filesystem,
    list_pod_containers,
    make_data_moved_check,
    make_host_identity_check,
    read_restore_host_state,
)
from etcdtui.procedures.restore.steps.moved_files import make_data_move_change, make_manifest_move_change
from etcdtui.procedures.restore.steps.running_rollout import check_no_installer
from etcdtui.procedures.states import GateKind
from etcdtui.text import join_with_and

STOP_TIMEOUT_BY_POD = {"etcd": 120.0, "kube-apiserver": 300.0}
"""Seconds for the kubelet to stop a pod. etcdctl takes half a minute, and the API server two minutes."""
DEFAULT_STOP_TIMEOUT = 90.0
USUAL_STOP_SECONDS_BY_CONTAINER = {"etcd": 40.0, "etcdctl": 40.0, "kube-apiserver": 150.0}
"""The usual seconds until a container has stopped. etcd took about 30 on a busy host."""
DEFAULT_USUAL_STOP_SECONDS = 40.0
ESTIMATED_STOP_SECONDS_BY_POD = {"etcd": 35.0, "kube-apiserver": 130.0}
"""Seconds to stop a pod, including the kubelet's delay."""
DEFAULT_ESTIMATED_STOP_SECONDS = 15.0
EMPTY_DATA_DIR_REASON = "A new member must start with an empty data directory."

SLOW_STOP_ADVICE = (
    "Keep waiting, read its log on {host} (sudo crictl logs ID), or stop it there (sudo crictl stop ID), "
    "which loses no data."
)


def get_usual_stop_seconds(container: str) -> float:
    """Return how many seconds a container usually takes to stop."""
    return USUAL_STOP_SECONDS_BY_CONTAINER.get(container, DEFAULT_USUAL_STOP_SECONDS)


def make_confirm_off_steps(decision: RestoreTargets) -> tuple[Step, ...]:
    """Return a step for each unreachable host, in which the user confirms that it is powered off."""
    return tuple(
        Step(
            key=f"off {node.host}",
            title=f"Confirm that {node.host} is off",
            explanation=f"{node.host} is unreachable. If etcd still ran there, "
            "it would form a second cluster.",
            host=node.host,
            gate=Gate(
                GateKind.PHRASE,
                f"{node.host} is off",
                f"Is {node.host} powered off? Check its console. It must stay off until it is rebuilt.",
                action="Confirm",
            ),
            prechecks=(check_host_is_off(decision, node),),
            skippable=False,
        )
        for node in decision.powered_off_others
    )


def make_stop_other_hosts_steps(decision: RestoreTargets) -> tuple[Step, ...]:
    """Return the steps that stop all other hosts, one at a time."""
    steps = [make_confirm_stop_step(decision, "etcd and the API")]
    for node in decision.reachable_others:
        steps += make_stop_host_steps(decision, node, *list_stop_checks(decision, node))
    return tuple(steps)


def format_affected_hosts(decision: RestoreTargets) -> str:
    """Return the affected hosts as text: the others, then the recovery host."""
    return join_with_and([node.host for node in (*decision.reachable_others, decision.recovery)])


def make_start_confirmation_step(title: str, explanation: str, gate: Gate, *prechecks: Check) -> Step:
    """Return a step that only asks for confirmation.

    It is a separate step because a step whose work is already done would skip its gate.
    """
    return Step(
        key="begin", title=title, explanation=explanation, gate=gate, prechecks=prechecks, skippable=False
    )


def make_confirm_stop_step(decision: RestoreTargets, components: str) -> Step:
    """Return the confirmation before anything is stopped, even if only on the recovery host.

    ``components`` names what is stopped.
    """
    cluster_name = decision.cluster
    if may_have_had_quorum(decision):
        explanation = f"{cluster_name} will be down until the restore is complete."
    else:
        explanation = f"{cluster_name} has already lost quorum."
    gate = Gate(
        GateKind.PHRASE,
        decision.cluster_label,
        f"Stop {components} on {format_affected_hosts(decision)}? All data is kept.",
        facts=(("Down", f"until {decision.description} is done"),),
        action="Stop",
    )
    return make_start_confirmation_step(
        f"Confirm stopping {decision.cluster_label}", explanation, gate, check_quorum_still_lost(decision)
    )


def may_have_had_quorum(decision: RestoreTargets) -> bool:
    """Return whether the cluster had, or may have had, quorum at planning time.

    If so, the user accepted that risk by typing a phrase.
    """
    return any(risk.key in (HAS_QUORUM_RISK, QUORUM_UNKNOWN_RISK) for risk in decision.accept)


@precheck(Refusal.CLUSTER_RUNS)
def check_quorum_still_lost(
    context: StepContext, decision: RestoreTargets, *, stopping_started: bool = False
) -> CheckResult:
    """Check that quorum has not returned since planning, or that the user accepted restoring a working
    cluster.

    With ``stopping_started``, other hosts are already stopped, so an unknown quorum passes too.
    """
    health = assess_cluster_health(context.view())
    if health.level is HealthLevel.NO_QUORUM:
        return CheckResult(True, f"etcd has no quorum. {health.summary}")
    if may_have_had_quorum(decision):
        return CheckResult(True, f"You accepted that {decision.cluster} may have quorum. {health.summary}")
    if health.level is HealthLevel.UNKNOWN and stopping_started:
        return CheckResult(True, f"Quorum is unknown. {health.summary}")
    if health.level is HealthLevel.UNKNOWN:
        return CheckResult(
            False,
            "Quorum was lost when this was planned, but its state is unknown now: "
            f"{health.summary} Check the cluster, then plan again.",
        )
    subject = "nothing more" if stopping_started else "nothing"
    return CheckResult(
        False,
        f"Quorum has returned, so {subject} will be stopped. "
        f"{health.summary} Plan again if a restore is still needed.",
    )


def list_stop_checks(decision: RestoreTargets, node: ControlPlaneNode) -> tuple[Check, ...]:
    return make_can_stop_check(decision, node), check_no_installer(decision, node)


def make_can_stop_check(decision: RestoreTargets, node: ControlPlaneNode) -> Check:
    """Return the last check before etcd on a host is stopped.

    After a crash and a resume, hours may have passed since the confirmation, and the cluster may be working
    again.
    """
    hosts_in_stop_order = (*decision.reachable_others, decision.recovery)
    is_first_host = node.host == hosts_in_stop_order[0].host
    check_quorum_lost = check_quorum_still_lost(decision, stopping_started=not is_first_host)

    def check(context: StepContext) -> CheckResult:
        if node.get_manifest_path("etcd") not in read_restore_host_state(decision, node, context).manifests:
            return CheckResult(True, f"etcd on {node.host} is already stopping: its manifest is gone.")
        return check_quorum_lost(context)

    return check


def make_stop_host_steps(
    decision: RestoreTargets,
    node: ControlPlaneNode,
    *first_prechecks: Check,
    why: str = EMPTY_DATA_DIR_REASON,
) -> list[Step]:
    """Return the steps that stop one host's pods in the documented order, then move its data away.

    ``first_prechecks`` run right before the first pod is stopped. ``why`` explains why the data is moved.
    """
    first_pod, *other_pods = decision.pods_to_stop
    return [
        make_stop_pod_step(decision, node, first_pod, *first_prechecks),
        *(make_stop_pod_step(decision, node, pod) for pod in other_pods),
        make_move_data_step(decision, node, why),
    ]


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
        key=f"aside {node.host}",
        title=f"Move the data of {node.host}",
        explanation=f"{why}{location_note}",
        action=HostCommand((*node.layout.sudo, "mv", "-n", "-T", "--", node.member_directory, destination)),
        host=node.host,
        prechecks=(
            make_host_identity_check(node),
            *(check_pod_stopped(decision, node, pod) for pod in decision.pods_to_stop),
            check_same_filesystem(decision, node),
        ),
        already_done=make_data_moved_check(decision, node),
        goal=Goal(make_data_moved_check(decision, node)),
        skippable=False,
        estimate=1.0,
        changes=(make_data_move_change(node, destination, later_destination=later_destination),),
    )


def make_stop_pod_step(
    decision: RestoreTargets, node: ControlPlaneNode, pod: str, *extra_checks: Check
) -> Step:
    """Return the step that stops a pod by moving its manifest away, after running ``extra_checks``."""
    destination = decision.get_moved_manifest_path(node, pod)
    stopped_check = check_pod_stopped(decision, node, pod)
    return Step(
        key=f"stop {pod} {node.host}",
        title=f"Stop {pod} on {node.host}",
        explanation="The kubelet stops a pod whose manifest is moved away.",
        action=HostCommand(build_move_command(node.layout.sudo, node.get_manifest_path(pod), destination)),
        host=node.host,
        prechecks=(make_host_identity_check(node), *extra_checks),
        already_done=stopped_check,
        goal=Goal(
            stopped_check,
            STOP_TIMEOUT_BY_POD.get(pod, DEFAULT_STOP_TIMEOUT),
            usual_seconds=max(
                get_usual_stop_seconds(name) for name in (pod, *list_pod_containers(decision, pod))
            ),
            alternatives=SLOW_STOP_ADVICE.format(host=node.host),
        ),
        skippable=False,
        estimate=ESTIMATED_STOP_SECONDS_BY_POD.get(pod, DEFAULT_ESTIMATED_STOP_SECONDS),
        changes=(make_manifest_move_change(node, pod, destination),),
    )
