"""Stops the API servers that have lost etcd, because they keep a kubelet from starting etcd's pod.

From OpenShift 4.18, such a server stays behind the load balancer, and its requests hang. A kubelet then waits
34 s before each container that it starts in turn, and a new kubelet waits 120 s before it mounts any volume.

The manifests stay, so the kubelets start the servers again whatever becomes of the run. The grace period is
skipped, because a server goes on accepting requests for its first 70 s, and has none that it could finish.
"""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from typing import Final

from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.planning.full_disks import is_disk_full
from etcdtui.model.sources.poll_scope import PollScope
from etcdtui.openshift.host.static_pod_state import API_SERVER, HostPods, StaticContainer, build_stop_command
from etcdtui.parallel import Value, call_for_each
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.deferred import deferred, deferred_work
from etcdtui.procedures.engine.procedure import LocalWork, Reporter, Step, StepContext, pass_with_warnings
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.decision import ControlPlaneNode, RestoreTargets
from etcdtui.procedures.static_pods import POLL_INTERVAL, QUERY_TIMEOUT, PodTarget, read_pods
from etcdtui.text import join_with_and

MANUAL_STOP_ARGV: Final = ("sudo", "crictl", "stop", "--timeout=0", "CONTAINER_ID")
ALL_STOPPED_FACT: Final = "all_stopped"
KILL_SECONDS = 5.0  # for which a large server may still be listed after its kill
HOST_READ_TIMEOUT = 10.0  # a host that is slower would cost more time than this step saves


def make_api_server_steps(
    decision: RestoreTargets,
    key: str = step_keys.STOP_API_SERVERS,
    starting_nodes: Sequence[ControlPlaneNode] = (),
) -> tuple[Step, ...]:
    """Return the step before that which starts etcd's pod, by default on the recovery host.

    Before OpenShift 4.18, a restore has stopped the API servers anyway.
    """
    if not decision.etcd_only:
        return ()
    starting_hosts = [node.host for node in starting_nodes or (decision.recovery,)]
    step = Step(
        key=key,
        title="Stop the API servers that hang",
        explanation="Without etcd they serve nothing, and a kubelet would wait minutes for them. "
        "They get no grace period, and start again by themselves.",
        action=LocalWork(_stop_hanging_servers(decision, starting_hosts), MANUAL_STOP_ARGV),
        skip_if=_check_none_hangs(decision, starting_hosts),
        estimate=3.0,
        polls=PollScope.NOTHING,
        changes=(StepChange("API servers were restarted", planned="API servers without etcd are restarted"),),
        derive_changes=lambda history: (),  # nothing is left to undo
    )
    return (step,)


@deferred
def _check_none_hangs(
    context: StepContext, decision: RestoreTargets, starting_hosts: Sequence[str]
) -> CheckResult:
    if servers := _find_hanging_servers(context, decision, starting_hosts):
        return CheckResult(False, f"The API server on {join_with_and(sorted(servers))} has no etcd.")
    return CheckResult(True, "no API server was seen to hold up etcd's start.")


@deferred_work
def _stop_hanging_servers(
    context: StepContext, report: Reporter, decision: RestoreTargets, starting_hosts: Sequence[str]
) -> CheckResult:
    """A failure only costs time, so it does not hold up the run."""
    report.check_before_change()
    servers = _find_hanging_servers(context, decision, starting_hosts)
    if not servers:
        return CheckResult(True, "No API server has to be stopped any more.")

    def stop_server(host: str) -> bool:
        command = build_stop_command(context.get_layout(host), [replace(servers[host], grace_seconds=0)])
        context.runner(host).run(command, timeout=QUERY_TIMEOUT)
        deadline = context.runtime.monotonic() + KILL_SECONDS
        while _read_host(context, host).find_running(API_SERVER) == servers[host]:
            if context.runtime.monotonic() >= deadline or report.cancelled.wait(POLL_INTERVAL):
                return False
        return True

    outcomes = call_for_each("stopping an API server", stop_server, sorted(servers), runtime=context.runtime)
    if failed := [host for host, outcome in outcomes.items() if outcome != Value(True)]:
        return pass_with_warnings(
            "",
            f"The API server on {join_with_and(failed)} was not seen to stop, which may delay etcd.",
        )
    facts = {ALL_STOPPED_FACT: len(outcomes) == len(decision.stopped_nodes)}
    return CheckResult(True, f"The API server was stopped on {join_with_and(list(outcomes))}.", facts)


def _find_hanging_servers(
    context: StepContext, decision: RestoreTargets, starting_hosts: Sequence[str]
) -> dict[str, StaticContainer]:
    """Return the server of each host, if it is seen to have no working etcd and is able to return."""
    view = context.view()
    unreachable = {host.name for host in view.hosts if host.link.problem}
    outcomes = call_for_each(
        "reading a host",
        partial(_read_host, context),
        (node.host for node in decision.stopped_nodes if node.host not in unreachable),
        HOST_READ_TIMEOUT,
        context.runtime,
    )
    states = {host: outcome.value for host, outcome in outcomes.items() if isinstance(outcome, Value)}
    if not any(states[host].is_awaiting_container("etcd") for host in starting_hosts if host in states):
        return {}
    hosts = [node.host for node in (decision.recovery, *decision.others)]  # one that was off may be back
    may_etcd_run = any(host not in states or states[host].find_running("etcd") for host in hosts)
    health = assess_cluster(context.refresh_view(HOST_READ_TIMEOUT, PollScope.MEMBERS)).health
    is_any_voting = any(row.is_voting for row in health.members)
    if is_any_voting or (may_etcd_run and health.level is not HealthLevel.NO_QUORUM):
        return {}
    return {
        host: server
        for host, state in states.items()
        if (server := state.find_running(API_SERVER)) and _can_server_return(view, host, state)
    }


def _read_host(context: StepContext, host: str) -> HostPods:
    return read_pods(context, PodTarget(host, context.get_layout(host), ("etcd", API_SERVER)))


def _can_server_return(view: ClusterView, host: str, state: HostPods) -> bool:
    return state.kubelet == "active" and API_SERVER in state.manifest_times and not is_disk_full(view, host)
