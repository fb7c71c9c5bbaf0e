"""Stops the other hosts and moves their data away; an unreachable host must be confirmed as off."""

from __future__ import annotations

from etcdtui.procedures.engine.procedure import Gate, Goal, HostCommand, Step
from etcdtui.procedures.move_aside import build_move_command, describe_mounted_data
from etcdtui.procedures.restore.decision import (
    ControlPlaneNode,
    RestoreTargets,
)
from etcdtui.procedures.restore.steps.moved_files import make_data_move_change, make_manifest_move_change
from etcdtui.procedures.restore.steps.running_rollout import check_no_installer
from etcdtui.procedures.restore.surveying.host_state import (
    check_pod_stopped,
    check_same_filesystem,
    list_pod_containers,
    make_data_moved_check,
    make_host_identity_check,
)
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
    """Return the steps in which the user confirms that the unreachable hosts are powered off."""
    hosts = [node.host for node in decision.powered_off_others]
    if hosts and decision.merges_questions:
        return (_make_confirm_off_step(*hosts),)
    return tuple(map(_make_confirm_off_step, hosts))


def _make_confirm_off_step(*hosts: str) -> Step:
    names = join_with_and(hosts)
    if len(hosts) == 1:
        subject = f"{names} is"
        prompt = f"Is {names} powered off? Check its console. It must stay off until it is rebuilt."
    else:
        subject = f"{names} are"
        prompt = f"Are {names} powered off? Check each console. They must stay off until they are rebuilt."
    return Step(
        key=f"off {hosts[0]}",
        title=f"Confirm that {subject} off",
        explanation=f"{subject} unreachable. If etcd still ran there, it would form a second cluster.",
        host=hosts[0],
        gate=Gate(GateKind.PHRASE, f"{subject} off", prompt, action="Confirm"),
        skippable=False,
    )


def make_stop_other_hosts_steps(decision: RestoreTargets) -> tuple[Step, ...]:
    """Return the steps that stop all other hosts, one at a time."""
    steps = [make_confirm_stop_step(decision, "etcd and the API")]
    for node in decision.reachable_others:
        steps += make_stop_host_steps(decision, node)
    return tuple(steps)


def format_affected_hosts(decision: RestoreTargets) -> str:
    """Return the affected hosts as text: the others, then the recovery host."""
    return join_with_and([node.host for node in decision.stopped_nodes])


def make_start_confirmation_step(title: str, explanation: str, gate: Gate) -> Step:
    """Return a step that only asks for confirmation.

    It is a separate step because a step whose work is already done would skip its gate.
    """
    return Step(key="begin", title=title, explanation=explanation, gate=gate, skippable=False)


def make_confirm_stop_step(decision: RestoreTargets, components: str) -> Step:
    """Return the confirmation before anything is stopped, even if only on the recovery host.

    ``components`` names what is stopped.
    """
    cluster_name = decision.cluster
    if decision.may_have_had_quorum:
        explanation = f"{cluster_name} will be down until the restore is complete."
    else:
        explanation = f"{cluster_name} has already lost quorum."
    gate = Gate(
        GateKind.PHRASE,
        decision.cluster_label,
        f"Stop {components} on {format_affected_hosts(decision)}? All data is kept.",
        facts=(("Down", f"until {decision.description} is done"),),
        action="Stop etcd",
    )
    return make_start_confirmation_step(f"Confirm stopping {decision.cluster_label}", explanation, gate)


def estimate_stop_seconds(decision: RestoreTargets) -> float:
    """Return how long it usually takes to stop all hosts."""
    return len(decision.stopped_nodes) * sum(
        ESTIMATED_STOP_SECONDS_BY_POD.get(pod, DEFAULT_ESTIMATED_STOP_SECONDS)
        for pod in decision.pods_to_stop
    )


def make_stop_host_steps(
    decision: RestoreTargets, node: ControlPlaneNode, why: str = EMPTY_DATA_DIR_REASON
) -> list[Step]:
    """Return the steps that stop one host's pods in the documented order, then move its data away.

    ``why`` explains why the data is moved.
    """
    stop_steps = (make_stop_pod_step(decision, node, pod) for pod in decision.pods_to_stop)
    return [*stop_steps, make_move_data_step(decision, node, why)]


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
            check_same_filesystem(decision, node),
        ),
        already_done=make_data_moved_check(decision, node),
        goal=Goal(make_data_moved_check(decision, node)),
        skippable=False,
        estimate=1.0,
        changes=(make_data_move_change(node, destination, later_destination=later_destination),),
    )


def make_stop_pod_step(decision: RestoreTargets, node: ControlPlaneNode, pod: str) -> Step:
    """Return the step that stops a pod by moving its manifest away."""
    installer_checks = (check_no_installer(decision, node),) if pod == "etcd" else ()
    destination = decision.get_moved_manifest_path(node, pod)
    stopped_check = check_pod_stopped(decision, node, pod)
    return Step(
        key=f"stop {pod} {node.host}",
        title=f"Stop {pod} on {node.host}",
        explanation="The kubelet stops a pod whose manifest is moved away.",
        action=HostCommand(build_move_command(node.layout.sudo, node.get_manifest_path(pod), destination)),
        host=node.host,
        prechecks=(make_host_identity_check(node), *installer_checks),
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
