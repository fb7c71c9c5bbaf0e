"""Steps that open debug pods on hosts that can only be reached through the API.

They run before the other steps of a procedure. The pods are deleted when the procedure ends.
"""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace

from etcdtui.errors import EtcdTuiError
from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.cluster.access_method import AccessMethod
from etcdtui.model.cluster.view import ClusterView, HostView
from etcdtui.model.sources.unknown import Unknown, get_seen, is_absent
from etcdtui.openshift.debug_pod import build_oc_debug_command
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.deferred import deferred_work
from etcdtui.procedures.engine.procedure import LocalWork, Procedure, Reporter, Step, StepContext

REACH_FACT = "reach"  # recorded by a step that opened a pod
HOST_FACTS_TIMEOUT = 15.0  # seconds to wait for the host's state
POLL_TIMEOUT = 1.0  # seconds for each poll during that wait


def add_debug_pod_steps(
    procedure: Procedure, view: ClusterView, hosts: Collection[str] | None = None
) -> Procedure:
    """Return ``procedure`` with a leading step for each of ``hosts`` that currently needs a debug pod.

    By default these are the hosts on which its steps run. A procedure that takes locks also covers every
    other reachable host, because a second user could otherwise lock those.
    """
    if hosts is None:
        hosts = {step.host for step in procedure.steps}
        if procedure.needs_locks:
            hosts = {*hosts, *list_reachable_hosts(view)}
    nodes = {host.name: get_debug_pod_node(host) for host in view.hosts if host.name in hosts}
    return prepend_debug_pod_steps(procedure, {host: node for host, node in nodes.items() if node})


def get_debug_pod_node(host: HostView) -> str:
    """Return the node on which a debug pod for ``host`` would run, or "" if SSH reaches the host."""
    if host.access_method is AccessMethod.SSH:
        return ""
    return host.node or host.name


def has_debug_pod(context: StepContext, host: str) -> bool:
    """Return whether this run has opened a debug pod on ``host``."""
    return context.get_fact(f"open {host}", REACH_FACT) is not None


def list_reachable_hosts(view: ClusterView) -> frozenset[str]:
    """The API cannot reach a host whose Node is gone, whatever its last answer was."""
    return frozenset(
        host.name
        for host in view.hosts
        if host.link.problem is None and host.link.read_at and not _has_lost_node(view, host)
    )


def _has_lost_node(view: ClusterView, host: HostView) -> bool:
    node = get_debug_pod_node(host)
    return bool(node and get_seen(view.platform.nodes, ())) and is_absent(view.platform.find_node(node))


def prepend_debug_pod_steps(procedure: Procedure, nodes: Mapping[str, str]) -> Procedure:
    """Return ``procedure`` with a debug pod step for each host in front. ``nodes`` maps hosts to nodes."""
    pod_steps = [
        make_debug_pod_step(host, node, tuple(step.key for step in procedure.steps if step.host == host))
        for host, node in nodes.items()
    ]
    return replace(procedure, steps=(*pod_steps, *procedure.steps), debug_pods=nodes)


def make_debug_pod_step(host: str, node: str, needed_by: Sequence[str] | None = None) -> Step:
    """Make the step that opens a debug pod on ``host``, whose node is called ``node``.

    Once the steps in ``needed_by`` are over, a run can be resumed although that node has gone down.
    """
    return Step(
        key=f"open {host}",
        title=f"Start a debug pod on {host}",
        explanation=f"{host} is reachable only through the API. A privileged pod, "
        "like the one this command creates, "
        "gives access to the host's files. It uses the image of the etcd pod there. It is removed at the "
        "end, and exits by itself if etcdtui dies.",
        action=LocalWork(
            _open_debug_pod(host, node, needed_by), argv=build_oc_debug_command(node), transient=True
        ),
        host=host,
        cancel_note="Nothing else runs, and the pod is removed.",
        skippable=False,
        changes=(StepChange("a debug pod runs there until the run ends", host=host),),
    )


@deferred_work
def _open_debug_pod(
    context: StepContext, report: Reporter, host: str, node: str, needed_by: Sequence[str] | None
) -> CheckResult:
    """Open access to the host, and wait briefly until its state has been read that way."""
    try:
        access_method = context.open_host(host)
    except EtcdTuiError:
        is_needed = needed_by is None or not all(
            context.get_step_history(key).is_settled for key in needed_by
        )
        if is_needed or not _is_node_down(context.refresh_view(HOST_FACTS_TIMEOUT), node):
            raise
        return CheckResult(True, f"No pod was started: {host} is down, and no remaining step runs there.")
    deadline = context.runtime.monotonic() + HOST_FACTS_TIMEOUT
    while not _has_complete_facts(context.view().hosts, host) and context.runtime.monotonic() < deadline:
        context.refresh_view(POLL_TIMEOUT)
    transport = "a debug pod" if access_method is AccessMethod.DEBUG_POD else "SSH"
    return CheckResult(
        True, f"Commands run on {host} through {transport}.", {REACH_FACT: access_method.value}
    )


def _is_node_down(view: ClusterView, name: str) -> bool:
    nodes = view.platform.nodes
    return not isinstance(nodes, Unknown) and not any(node.name == name and node.ready for node in nodes)


def _has_complete_facts(hosts: Sequence[HostView], name: str) -> bool:
    facts = next((host.facts for host in hosts if host.name == name), None)
    return (
        facts is not None
        and facts.problem is None
        and facts.value is not None
        and facts.value.has_host_access
    )
