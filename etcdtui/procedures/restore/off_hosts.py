"""Looks for signs of life on the hosts that a restore takes to be powered off.

A host is not off if its SSH port accepts or refuses a connection. A refusal by a jump host or a tunnel proves
nothing.
"""

from functools import partial

from etcdtui.errors import ConnectionRefused, EtcdTuiError, ForwardingRefused, TimedOut, Unreachable
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.failures import Fault
from etcdtui.monitoring.hosts.host_transport import HostTransport
from etcdtui.parallel import Value, call_for_each
from etcdtui.procedures.engine.conditions import refuse_as_unknown
from etcdtui.procedures.engine.deferred import precheck
from etcdtui.procedures.engine.procedure import StepContext
from etcdtui.procedures.restore.decision import ControlPlaneNode, RestoreTargets
from etcdtui.procedures.restore.returning.record import list_cleared_nodes
from etcdtui.procedures.restore.surveying.host_state import HOST_QUERY_TIMEOUT
from etcdtui.remote.runner import Runner

RESPONDING_FAULTS = frozenset(
    {Fault.TLS, Fault.DROPPED, Fault.NO_LEADER, Fault.NO_QUORUM_READ, Fault.UNEXPECTED_RESPONSE}
)
"""Faults which show that something is listening: it accepted the connection, or sent data."""

QUERY_HOST_FAULTS = frozenset({Fault.NOT_QUERIED, Fault.NO_TOOLS, Fault.LOGIN, Fault.PERMISSION})
"""Faults of the querying host, not of the queried one."""

_POWER_OFF_ADVICE = "Power the host off first, or it will form a second cluster."


@precheck(Refusal.CLUSTER_RUNS)
def check_hosts_are_off(context: StepContext, decision: RestoreTargets) -> CheckResult:
    """Check all hosts that are meant to be off, in parallel, because silence takes seconds."""
    view = context.view()
    # After a failed attempt of the script, the data of a host that came back meanwhile is out of use.
    cleared = list_cleared_nodes(decision, context.get_watched())
    nodes_by_check = {
        partial(check, context, view, node): node
        for check in (_check_host_is_off, _check_ports_are_closed)
        for node in decision.powered_off_others
        if node not in cleared
    }
    outcomes = call_for_each(
        "checking a host", lambda check: check(), nodes_by_check, runtime=context.runtime
    )
    reasons = []
    for node_check, node in nodes_by_check.items():
        outcome = outcomes[node_check]
        if not isinstance(outcome, Value):
            return refuse_as_unknown(f"It could not be checked whether {node.host} is off. Try again.")
        if not outcome.value.allowed:
            return outcome.value
        reasons.append(outcome.value.reason)
    return CheckResult(True, " ".join(filter(None, reasons)))


def has_sign_of_life(decision: RestoreTargets, view: ClusterView) -> bool:
    """Return whether monitoring has heard from one of those hosts, or from its etcd."""
    connected = {host.name for host in view.hosts if host.link.problem is None}
    return any(
        node.host in connected or not _check_etcd_is_silent(view, node, is_ssh_silent=True).allowed
        for node in decision.powered_off_others
    )


def shows_host_is_on(error: EtcdTuiError) -> bool:
    refused_by_host = isinstance(error, ConnectionRefused) and not isinstance(error, ForwardingRefused)
    return refused_by_host or not isinstance(error, Unreachable) or error.has_host_answered


def _check_host_is_off(context: StepContext, view: ClusterView, node: ControlPlaneNode) -> CheckResult:
    host = next((host for host in view.hosts if host.name == node.host), None)
    if host is None:  # its Node and its member are gone, and with them its address
        return CheckResult(True, f"{node.host} is no longer known, so only you can confirm that it is off.")
    error = _try_ssh(context, node.host)
    if error is None:
        return CheckResult(
            False,
            f"{node.host} responds over SSH again, and may have newer data. Nothing has been restored yet, "
            "so abandon this run and take the cluster's next step. To continue instead, power it off.",
        )
    if shows_host_is_on(error):
        return CheckResult(
            False,
            f"{node.host} is not off; it responded: {error.message} Power it off, or repair SSH and plan "
            "again. If another machine answers for its address, give it an unused one in clusters.toml.",
        )
    return _check_etcd_is_silent(view, node, is_ssh_silent=isinstance(error, TimedOut))


def _check_ports_are_closed(context: StepContext, view: ClusterView, node: ControlPlaneNode) -> CheckResult:
    """An etcd that starts without quorum answers no request, so only its open ports show that it runs."""
    members = view.members.value.members if view.members.value else ()
    member = next((member for member in members if node.client_url in member.client_urls), None)
    attempts = context.probe_member(member.id, lambda progress: None).attempts if member else ()
    if any(attempt.connected for attempt in attempts):
        message = f"etcd on {node.host} accepts connections, so it is not off. {_POWER_OFF_ADVICE}"
        return CheckResult(False, message)
    return CheckResult(True, "")


def get_ssh_runner(context: StepContext, host: str) -> Runner:
    """The transport may have fallen back to the API, whose errors say nothing about the host."""
    runner = context.runner(host)
    return runner.ssh if isinstance(runner, HostTransport) and runner.ssh is not None else runner


def _try_ssh(context: StepContext, host: str) -> EtcdTuiError | None:
    """Return the error of a login, or None if it works."""
    try:
        get_ssh_runner(context, host).run(("true",), timeout=HOST_QUERY_TIMEOUT)
    except EtcdTuiError as error:
        return error
    return None


def _check_etcd_is_silent(view: ClusterView, node: ControlPlaneNode, *, is_ssh_silent: bool) -> CheckResult:
    endpoint = next((candidate for candidate in view.endpoints if candidate.url == node.client_url), None)
    if endpoint is not None and endpoint.status.get_if_fresh(view.now, endpoint.max_age) is not None:
        return CheckResult(False, f"etcd on {node.host} is responding, so it is not off. {_POWER_OFF_ADVICE}")
    problem = endpoint.status.problem if endpoint is not None else None
    if problem is None or problem.fault in QUERY_HOST_FAULTS or problem.caused_by_query_host:
        etcd_state = "its etcd could not be checked"
    elif problem.fault in RESPONDING_FAULTS:
        return CheckResult(
            False,
            f"Something is responding at the client URL of {node.host}: {problem.message.rstrip('.')}. "
            f"{_POWER_OFF_ADVICE}",
        )
    elif problem.fault is Fault.REFUSED:
        etcd_state = "connections to its etcd are refused"
    elif is_ssh_silent:
        return CheckResult(True, f"Nothing on {node.host} responds.")
    else:
        etcd_state = "its etcd does not respond"
    return CheckResult(
        True, f"SSH does not reach {node.host}, and {etcd_state}. Only you can confirm that it is off."
    )
