"""Ends the kubelet's back-off for the API server, once etcd is back.

A server that starts without etcd exits after 20 s, and the kubelet waits twice as long before each further
start, up to five minutes. A new kubelet starts it at once.
"""

from functools import partial

from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.sources.poll_scope import PollScope
from etcdtui.openshift.host.static_pod_state import API_SERVER, HostPods, build_start_kubelet_command
from etcdtui.parallel import Value, call_for_each
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.deferred import deferred, deferred_work
from etcdtui.procedures.engine.procedure import LocalWork, Reporter, Step, StepContext
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.decision import RestoreTargets
from etcdtui.procedures.restore.surveying.host_state import make_host_identity_check
from etcdtui.procedures.static_pods import (
    KUBELET_START_SECONDS,
    POLL_INTERVAL,
    QUERY_TIMEOUT,
    PodTarget,
    list_kubelet_changes,
    read_pods,
    start_kubelets,
)

MAX_BACKOFF_WAIT_SECONDS = 25.0  # about what a restart of the kubelet costs


def make_end_backoff_step(decision: RestoreTargets) -> Step:
    node = decision.recovery
    argv = build_start_kubelet_command(node.layout, running=True)
    return Step(
        key=step_keys.START_API_SERVER,
        title="Start an API server",
        explanation="After failed starts, a kubelet waits up to 5 min. A restart of the kubelet ends that.",
        action=LocalWork(_end_backoff(decision), argv, is_fallback=True),
        host=node.host,
        skip_if=_check_no_backoff(decision),
        estimate=10.0,
        polls=PollScope.NOTHING,
        changes=(
            StepChange("its kubelet was restarted", host=node.host, planned="an API server is running"),
        ),
        derive_changes=list_kubelet_changes,
    )


@deferred
def _check_no_backoff(context: StepContext, decision: RestoreTargets) -> CheckResult:
    if not _find_backoff(context, decision):
        return CheckResult(True, "the API was not seen to wait for a kubelet.")
    return CheckResult(False, "No API server is running.")


@deferred_work
def _end_backoff(context: StepContext, report: Reporter, decision: RestoreTargets) -> CheckResult:
    node, deadline = decision.recovery, context.runtime.monotonic() + MAX_BACKOFF_WAIT_SECONDS
    report.log("Waiting for a kubelet to start its API server again")
    while state := _find_backoff(context, decision):
        is_new = state.has_new_kubelet((), KUBELET_START_SECONDS)
        if (context.runtime.monotonic() >= deadline and not is_new) or report.cancelled.wait(POLL_INTERVAL):
            report.check_before_change()
            if not (identity := make_host_identity_check(node)(context)).allowed:
                return identity
            if _find_backoff(context, decision):  # the checks may have taken long
                return start_kubelets(context, [PodTarget(node.host, node.layout)], running=True)
    return CheckResult(True, "The kubelet did not have to be restarted.")


def _find_backoff(context: StepContext, decision: RestoreTargets) -> HostPods | None:
    """Return the recovery host's pods if etcd runs there, and no API server is seen to run anywhere."""
    targets = (PodTarget(node.host, node.layout, ("etcd", API_SERVER)) for node in decision.stopped_nodes)
    outcomes = call_for_each(
        "reading a host", partial(read_pods, context), targets, QUERY_TIMEOUT, context.runtime
    )
    states = {
        target.host: outcome.value for target, outcome in outcomes.items() if isinstance(outcome, Value)
    }
    if any(state.find_running(API_SERVER) for state in states.values()):
        return None
    own = states.get(decision.recovery.host)
    return own if own and own.find_running("etcd") and own.has_exited(API_SERVER) else None
