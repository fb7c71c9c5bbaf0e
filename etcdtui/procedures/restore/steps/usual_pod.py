"""Replaces the pod of quorum-restore.sh with etcd's usual pod, before any other member joins.

That pod drops all other members at every start, so a crash or a reboot would split the cluster. The operator
replaces it only after the others have joined, and not at all while a node is down.
"""

from dataclasses import replace

from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.nodes import ClusterNode
from etcdtui.model.obstacles.obstacle import Action, find_blocker
from etcdtui.model.obstacles.table import list_obstacles
from etcdtui.model.sources.poll_scope import PollScope
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.deferred import deferred, precheck
from etcdtui.procedures.engine.procedure import (
    HostCommand,
    LocalWork,
    Step,
    StepContext,
    refuse_during_rollout,
)
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.decision import QuorumDecision
from etcdtui.procedures.restore.steps.checks.check_etcd import find_recovery_etcd_access, read_restored_status
from etcdtui.procedures.restore.steps.hanging_api_servers import make_api_server_steps
from etcdtui.procedures.restore.steps.pod_start import (
    ESTIMATED_START_SECONDS,
    make_etcd_start_goal,
    make_pod_start_step,
)
from etcdtui.procedures.restore.steps.stop_hosts import ESTIMATED_STOP_SECONDS_BY_POD
from etcdtui.procedures.restore.surveying.host_state import make_host_identity_check, read_restore_host_state
from etcdtui.procedures.static_pods import MANUAL_STOP_ARGV, PodTarget, stop_pods
from etcdtui.shell import load_script


def make_usual_pod_steps(decision: QuorumDecision) -> tuple[Step, ...]:
    host = decision.recovery.host
    goal = replace(
        make_etcd_start_goal(decision, _check_usual_pod_runs(decision)),
        alternatives=f"Read the logs of the kubelet and the pod on {host}. Only if no other member has "
        f"joined, you can run {decision.script_path} there again, restart the kubelet, and skip this step. "
        "etcd must then not restart until the operator has replaced that pod.",
    )
    wait_step = Step(
        key="usual etcd",
        title="Wait for etcd's usual pod",
        explanation="This ends the second outage.",
        host=host,
        skip_if=_check_nothing_to_wait_for,
        goal=goal,
        estimate=ESTIMATED_START_SECONDS,
    )
    return (
        _make_replace_step(decision),
        _make_stop_step(decision),
        *make_api_server_steps(decision, step_keys.STOP_API_SERVERS_AGAIN),
        make_pod_start_step(decision, step_keys.START_USUAL_POD),
        wait_step,
    )


def _check_nothing_to_wait_for(context: StepContext) -> CheckResult:
    if context.get_fact(step_keys.INSTALL_USUAL_POD, "skipped"):
        return CheckResult(True, "the pod was not replaced.")
    return CheckResult(False, "The pod was replaced.")


def _make_replace_step(decision: QuorumDecision) -> Step:
    node = decision.recovery
    layout, host = node.layout, node.host
    script = ("sh", "-c", load_script("restore/usual_pod"), "etcdtui-usual-pod")
    paths = (
        node.get_manifest_path("etcd"),
        layout.resolve(layout.resources),
        decision.get_moved_manifest_path(node, "etcd"),
    )
    return Step(
        key=step_keys.INSTALL_USUAL_POD,
        title=f"Copy etcd's usual manifest on {host}",
        explanation="etcd and the API go down once more. The script's pod would drop all other members "
        "at every restart.",
        action=HostCommand((*layout.sudo, *script, *paths), repeatable=True),
        host=host,
        prechecks=(make_host_identity_check(node), _check_can_restart(decision)),
        already_done=_check_usual_pod_runs(decision),
        estimate=2.0,
        changes=(StepChange("etcd runs in its usual pod", host=host),),
    )


def _make_stop_step(decision: QuorumDecision) -> Step:
    node = decision.recovery
    return Step(
        key=step_keys.STOP_RESTORE_POD,
        title=f"Stop the script's pod on {node.host}",
        explanation="The kubelet would do that only after it has reached the API.",
        action=LocalWork(stop_pods([PodTarget(node.host, node.layout)]), MANUAL_STOP_ARGV),
        host=node.host,
        skip_if=_check_nothing_to_stop(decision),
        prechecks=(make_host_identity_check(node),),
        polls=PollScope.NOTHING,
        estimate=ESTIMATED_STOP_SECONDS_BY_POD["etcd"],
        changes=(
            StepChange("the script's pod was stopped", host=node.host, planned="the script's pod is stopped"),
        ),
    )


@precheck(Refusal.ROLLOUT_RUNNING)
def _check_can_restart(context: StepContext, decision: QuorumDecision) -> CheckResult:
    """Check that no other restart is under way. Members may have joined while the run was interrupted."""
    host = decision.recovery.host
    if read_restore_host_state(decision, decision.recovery, context).installer_running:
        return refuse_during_rollout(f"The etcd operator is installing a pod on {host}. Wait for it.")
    view, name = context.view(), decision.recovery.node
    node = next((node for node in assess_cluster(view).nodes if node.name == name), ClusterNode(name))
    if obstacle := find_blocker(list_obstacles(view, Action.RESTART_RESTORED, node)):
        return refuse_during_rollout(obstacle.message)
    return CheckResult(True, f"etcd on {host} can be restarted.")


@deferred
def _check_nothing_to_stop(context: StepContext, decision: QuorumDecision) -> CheckResult:
    if (result := _check_nothing_to_wait_for(context)).allowed:
        return result
    host = decision.recovery.host
    state = read_restore_host_state(decision, decision.recovery, context)
    if "etcdctl" in state.running_containers or (state.runtime_responded and not state.running_containers):
        return CheckResult(True, "it has already stopped.")
    return CheckResult(False, f"The script's pod has not stopped on {host} yet.")


@deferred
def _check_usual_pod_runs(context: StepContext, decision: QuorumDecision) -> CheckResult:
    host = decision.recovery.host
    # A restore pod has no container for etcdctl.
    if "etcdctl" not in read_restore_host_state(decision, decision.recovery, context).running_containers:
        return CheckResult(False, f"etcd's usual pod is not running on {host} yet.")
    status = read_restored_status(decision, context, find_recovery_etcd_access(decision, context))
    if isinstance(status, CheckResult):
        return status
    return CheckResult(True, f"etcd on {host} is running in its usual pod, and can be restarted safely.")
