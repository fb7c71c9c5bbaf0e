"""Gets the kubelet to start etcd's new pod, and waits for that etcd.

The kubelet first tries to delete the old mirror pod, through API servers that hang without etcd. That can
take minutes. A restart ends the wait, and does not affect running containers. While the load balancer
still leads to those servers, the kubelet can hang again.
"""

from __future__ import annotations

from dataclasses import replace

from etcdtui.errors import Unreachable
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.sources.poll_scope import PollScope
from etcdtui.openshift.containers import ETCD_POD_FILTER
from etcdtui.openshift.host.printed_values import group_by_keyword
from etcdtui.openshift.json_values import parse_timestamp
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
from etcdtui.procedures.host_query import query_host_state
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.decision import ControlPlaneNode, RestoreTargets
from etcdtui.procedures.restore.script_output import advise_new_plan, advise_undo
from etcdtui.procedures.restore.surveying.host_state import (
    HOST_QUERY_TIMEOUT,
    make_host_identity_check,
    read_restore_host_state,
)
from etcdtui.shell import load_script

ETCD_START_TIMEOUT = 300.0  # seconds
USUAL_START_SECONDS = 60.0
KUBELET_RESTART_TIMEOUT = 120.0
# After each restart, the pod gets this long to start. It grows, so that a slow kubelet is not kept from it.
START_WAITS_SECONDS = (10.0, 15.0, 30.0, 0.0)
POLL_INTERVAL = 1.0
_FOUND_STARTED_FACT = "found_started"


def make_pod_start_step(decision: RestoreTargets, key: str = step_keys.START_RESTORE_POD) -> Step:
    node = decision.recovery
    argv = (*node.layout.sudo, "systemctl", "restart", "kubelet.service")
    change = StepChange("its kubelet was restarted", host=node.host, planned="the kubelet is restarted")
    return Step(
        key=key,
        title=f"Restart the kubelet on {node.host}",
        explanation="It would wait minutes for the API, which is down, before it starts etcd's pod.",
        action=LocalWork(_restart_kubelet(node, argv), argv),
        host=node.host,
        skip_if=_check_restart_unneeded(node),
        prechecks=(make_host_identity_check(node),),
        polls=PollScope.NOTHING,
        estimate=5.0,
        changes=(change,),
        derive_changes=lambda history: (
            replace(change, is_certain=history.succeeded and not history.facts.get(_FOUND_STARTED_FACT)),
        ),
        added_on_resume=True,
    )


@deferred_work
def _restart_kubelet(
    context: StepContext, report: Reporter, node: ControlPlaneNode, argv: tuple[str, ...]
) -> CheckResult:
    restarted = CheckResult(True, f"The kubelet on {node.host} was restarted.")
    outcome = CheckResult(
        True, f"The kubelet on {node.host} has started etcd's pod.", {_FOUND_STARTED_FACT: True}
    )
    for seconds in START_WAITS_SECONDS:
        report.check_before_change()
        if _is_pod_unstarted(context, node) is False:  # the checks may have taken long
            return outcome
        outcome = restarted
        result = context.runner(node.host).run(argv, timeout=KUBELET_RESTART_TIMEOUT)
        if not result.ok:
            return CheckResult(False, f"The kubelet on {node.host} failed to restart: {result.reason}.")
        report.log(restarted.reason)
        deadline = context.runtime.monotonic() + seconds
        while context.runtime.monotonic() < deadline and not report.cancelled.wait(POLL_INTERVAL):
            if _is_pod_unstarted(context, node) is False:
                return restarted
    return restarted


@deferred
def _check_restart_unneeded(context: StepContext, node: ControlPlaneNode) -> CheckResult:
    if (
        context.get_step_history(step_keys.API_STARTED).is_settled
        or _is_pod_unstarted(context, node) is False
    ):
        return CheckResult(True, "the kubelet has already started etcd's pod.")
    return CheckResult(False, f"etcd's pod has not been seen to start on {node.host}.")


@precheck(Refusal.STATE_CHANGED)
def check_etcd_manifest_exists(context: StepContext, decision: RestoreTargets) -> CheckResult:
    node = decision.recovery
    path = node.get_manifest_path("etcd")
    if path in read_restore_host_state(decision, node, context).manifests:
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

    return Goal(
        check,
        ETCD_START_TIMEOUT,
        usual_seconds=USUAL_START_SECONDS,
        alternatives=f"Keep waiting, or read the logs on {node.host} (sudo journalctl -u kubelet, "
        f"sudo crictl ps -a {ETCD_POD_FILTER}, sudo crictl logs ID). {advise_undo(decision)}",
        polls=PollScope.NOTHING,
    )


def _is_pod_unstarted(context: StepContext, node: ControlPlaneNode) -> bool | None:
    """Return whether no etcd container has started since the host got its manifest, or None if unknown."""
    script = ("sh", "-c", load_script("restore/pod_start"), "etcdtui-pod-start")
    argv = (*node.layout.sudo, *script, node.get_manifest_path("etcd"))
    values = group_by_keyword(query_host_state(context, node.host, argv, timeout=HOST_QUERY_TIMEOUT) or ())
    match values.get("written"), values.get("started"):
        case [_], None:
            return True
        case [written], [started] if written.isdecimal():
            started_at = parse_timestamp(started)
            return None if started_at is None else started_at < int(written)
    return None
