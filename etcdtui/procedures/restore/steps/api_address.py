"""Checks that the API's address leads to the restored API server.

The run can go on through a host's own oc, but kubelets and users need the address. Before OpenShift 4.18, the
documented procedure stops keepalived on the other hosts, because a virtual address may stay on one of them.
"""

from etcdtui.errors import EtcdTuiError
from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.cluster.probes.api_server import ApiServerInspection, Readiness
from etcdtui.monitoring.api_server_inspection import inspect_api_server
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.procedure import WARNING_FACT, Goal, Step, StepContext, pass_with_warnings
from etcdtui.procedures.restore.decision import RestoreTargets

STEP_KEY = "api address"
FAILOVER_SECONDS = 60.0  # for the health checks of a load balancer to notice the server


def make_check_address_step(decision: RestoreTargets) -> Step:
    return Step(
        key=STEP_KEY,
        title="Check the API's address",
        explanation="Kubelets and users reach the API through a load balancer or a virtual IP address.",
        host=decision.recovery.host,
        goal=Goal(_check_addresses(decision), 2 * FAILOVER_SECONDS, needs_pod=False),
        estimate=5.0,
    )


@deferred
def _check_addresses(context: StepContext, decision: RestoreTargets) -> CheckResult:
    """Wait for the internal address, which kubelets need. The run can do without the external one."""
    host, server = decision.recovery.host, _inspect_ready_server(decision, context)
    if server is None or not (server.internal_readiness or server.balanced_readiness):
        return pass_with_warnings("", f"The API's address could not be checked from {host}.")
    if fault := _format_address_fault(decision, server.internal_readiness):
        return CheckResult(False, f"Kubelets cannot reach the API. {fault}")
    if fault := _format_external_fault(decision, server):
        is_overdue = context.now() - context.get_step_history(STEP_KEY).reached_at > FAILOVER_SECONDS
        return pass_with_warnings("", fault) if is_overdue else CheckResult(False, fault)
    return CheckResult(True, f"The API's address answers from {host}.")


def describe_address_fault(decision: RestoreTargets, context: StepContext) -> str:
    """Say why the API's address gives no answer although the recovery host's server runs, or return ""."""
    server = _inspect_server(decision, context)
    if server is None or server.local_readiness is None:
        return ""
    if server.local_readiness.has_lost_etcd:
        return f"The API server on {server.host} is running, but cannot use etcd yet."
    return _format_external_fault(decision, server) if server.local_readiness.is_ready else ""


def list_address_tasks(decision: RestoreTargets, context: StepContext) -> list[str]:
    """Return the task of repairing the address, if the run found it broken and it still is."""
    server = _inspect_ready_server(decision, context) if context.get_fact(STEP_KEY, WARNING_FACT) else None
    fault = _format_external_fault(decision, server) if server else ""
    return [fault] if fault else []


def _inspect_ready_server(decision: RestoreTargets, context: StepContext) -> ApiServerInspection | None:
    """Return None unless the recovery host's own API server is seen to be ready."""
    server = _inspect_server(decision, context)
    return server if server and server.local_readiness and server.local_readiness.is_ready else None


def _inspect_server(decision: RestoreTargets, context: StepContext) -> ApiServerInspection | None:
    node = decision.recovery
    try:
        return inspect_api_server(context.runner(node.host), node.layout, node.host, node.node)
    except EtcdTuiError:
        return None


def _format_external_fault(decision: RestoreTargets, server: ApiServerInspection) -> str:
    """A host's kubeconfig does not trust a custom serving certificate, but then a server has answered."""
    address = server.balanced_readiness
    if address and "x509: certificate signed by unknown authority" in address.message:
        return ""
    return _format_address_fault(decision, address)


def _format_address_fault(decision: RestoreTargets, address: Readiness | None) -> str:
    if address is None or address.is_ready:
        return ""
    host = decision.recovery.host
    fault = (
        f"The API server on {host} is ready, but the API's address does not lead there "
        f"({address.message.rstrip('.')}). Check the load balancer and DNS."
    )
    if decision.etcd_only or not decision.reachable_others:
        return fault
    return (
        f"{fault} With a virtual IP address, do the documented step on the other hosts: move "
        f"{decision.recovery.layout.manifests}/keepalived.yaml away until the restore has ended, and remove "
        f"the address with “ip address del”. Then check that {host} has it."
    )
