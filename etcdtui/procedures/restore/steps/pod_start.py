"""Gets the kubelet to start the new pods, and waits for their etcd."""

from dataclasses import replace

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.errors import Unreachable
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.sources.poll_scope import PollScope
from etcdtui.openshift.containers import ETCD_POD_FILTER
from etcdtui.openshift.host.static_pod_state import build_start_kubelet_command
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.deferred import deferred, deferred_work, precheck
from etcdtui.procedures.engine.procedure import (
    Check,
    Goal,
    LocalWork,
    Reporter,
    Step,
    StepContext,
)
from etcdtui.procedures.pod_watch import WatchedPods, watch_pods
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.decision import ControlPlaneNode, RestoreTargets
from etcdtui.procedures.restore.script_output import advise_new_plan, advise_undo
from etcdtui.procedures.restore.steps.hanging_api_servers import ALL_STOPPED_FACT
from etcdtui.procedures.restore.surveying.host_state import (
    make_host_identity_check,
    read_restore_host_state,
)
from etcdtui.procedures.static_pods import (
    KUBELET_START_SECONDS,
    NOT_RESTARTED_FACT,
    PodTarget,
    check_pods_started,
    read_pods,
    start_pods,
)

ETCD_START_TIMEOUT = 300.0  # seconds
RESTART_AFTER_SECONDS = 45.0  # for the kubelet, which no API server holds up once they are stopped
USUAL_START_SECONDS = 60.0
ESTIMATED_START_SECONDS = 30.0  # from the start of its pod until etcd answers


def make_pod_start_step(decision: RestoreTargets, key: str = step_keys.START_RESTORE_POD) -> Step:
    node = decision.recovery
    targets = [PodTarget(node.host, node.layout, decision.pods_to_stop)]
    change = StepChange(
        "its kubelet was restarted", host=node.host, planned="the kubelet is restarted if needed"
    )
    return Step(
        key=key,
        title=f"Start etcd's pod on {node.host}",
        explanation="The kubelet is restarted if it has never reached the API, or does not start the pod.",
        action=LocalWork(
            _start_etcd_pod(decision, targets[0], key), build_start_kubelet_command(node.layout, running=True)
        ),
        host=node.host,
        skip_if=_check_restart_unneeded(targets[0]),
        prechecks=(make_host_identity_check(node),),
        polls=PollScope.NOTHING,
        estimate=25.0,
        changes=(change,),
        derive_changes=lambda history: (
            replace(change, is_certain=history.succeeded and not history.facts.get(NOT_RESTARTED_FACT)),
        ),
    )


@deferred_work
def _start_etcd_pod(
    context: StepContext, report: Reporter, decision: RestoreTargets, target: PodTarget, key: str
) -> CheckResult:
    is_usual_pod = key == step_keys.START_USUAL_POD
    api_stop_key = step_keys.STOP_API_SERVERS_AGAIN if is_usual_pod else step_keys.STOP_API_SERVERS
    are_servers_stopped = not decision.etcd_only or context.get_fact(api_stop_key, ALL_STOPPED_FACT)
    restart_after_seconds = RESTART_AFTER_SECONDS if are_servers_stopped else KUBELET_START_SECONDS
    return start_pods([target], restart_after_seconds)(context, report)


@deferred
def _check_restart_unneeded(context: StepContext, target: PodTarget) -> CheckResult:
    if _are_pods_started(context, target):
        return CheckResult(True, "the kubelet has already started etcd's pod.")
    return CheckResult(False, f"etcd's pod has not been seen to start on {target.host}.")


def _are_pods_started(context: StepContext, target: PodTarget) -> bool:
    state = read_pods(context, target)
    return "etcd" in state.manifest_times and not state.list_unstarted_pods(target.pods)


@precheck(Refusal.STATE_CHANGED)
def check_etcd_manifest_exists(context: StepContext, decision: RestoreTargets) -> CheckResult:
    node = decision.recovery
    path = node.get_manifest_path("etcd")
    if path in read_restore_host_state(decision, node, context, with_containers=False).manifests:
        return CheckResult(True, f"{path} is on {node.host}.")
    return CheckResult(False, f"Somebody has moved {path} on {node.host} away. {advise_new_plan()}")


def make_etcd_start_goal(decision: RestoreTargets, check_etcd: Check) -> Goal:
    """Return the goal that ``check_etcd`` passes on the recovery host."""
    node = decision.recovery
    waiting = CheckResult(False, f"The kubelet on {node.host} has not started etcd's pod yet.")

    def check(context: StepContext) -> CheckResult:
        try:
            result = check_etcd(context)
        except Unreachable:  # without a container, the host may have no etcdctl
            if _is_pod_unstarted(context, node):
                return waiting
            raise
        return waiting if not result.allowed and _is_pod_unstarted(context, node) else result

    goal = Goal(
        check,
        ETCD_START_TIMEOUT,
        usual_seconds=USUAL_START_SECONDS,
        alternatives=Advice(
            f"Keep waiting, or see what the kubelet is doing on {node.host}:",
            ShellCommand("sudo journalctl -u kubelet"),
            ShellCommand(f"sudo crictl ps -a {ETCD_POD_FILTER}"),
            advise_undo(decision),
        ),
        polls=PollScope.NOTHING,
    )
    return watch_pods(goal, WatchedPods(hosts=(node.host,), ends_outage=True))


def _is_pod_unstarted(context: StepContext, node: ControlPlaneNode) -> bool:
    return not check_pods_started([PodTarget(node.host, node.layout)])(context).allowed
