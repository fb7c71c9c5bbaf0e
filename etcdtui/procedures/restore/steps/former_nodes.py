"""Gives each host a Node of its own, if the restored data is from before a host was replaced.

Such data has the Node of the former host. Every rollout waits for that Node, and OVN-Kubernetes does not let
a new host with the same name take it over. A kubelet creates a missing Node only when it starts.
"""

from collections.abc import Sequence
from urllib.parse import urlsplit

from etcdtui.errors import Cancelled
from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.cluster.hostnames import is_same_host
from etcdtui.model.cluster.platform import NodeFacts
from etcdtui.openshift import ovn
from etcdtui.openshift.api_objects import NODES_PATH
from etcdtui.openshift.node_lists import fetch_control_plane_nodes
from etcdtui.openshift.permissions import make_permission
from etcdtui.procedures.engine.api_writes import send_writes
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.deferred import deferred_work
from etcdtui.procedures.engine.history import StepHistory
from etcdtui.procedures.engine.procedure import (
    LocalWork,
    Reporter,
    Step,
    StepContext,
    pass_with_warnings,
    plan_deletion_by_uid,
)
from etcdtui.procedures.engine.retry import RETRY_INTERVAL, retry_while_unreachable
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.decision import ControlPlaneNode, RestoreTargets
from etcdtui.procedures.restore.steps.paused_pools import PAUSED_FACT, POOL_PERMISSION, pause_pools
from etcdtui.procedures.restore.surveying.host_state import HOST_QUERY_TIMEOUT
from etcdtui.procedures.static_pods import PodTarget, list_kubelet_changes, start_kubelets
from etcdtui.text import join_with_and, sanitize

# A restored Node is Ready until the controller manager has started, and has missed its kubelet for 40 s.
SILENCE_TIMEOUT = 300.0
_DELETED_FACT = "deleted"


def make_former_nodes_step(decision: RestoreTargets) -> Step:
    return Step(
        key=step_keys.FORMER_NODES,
        title="Delete the nodes of replaced hosts",
        explanation="The restored data may have them. Updates of the nodes are paused first, and the hosts "
        "that took their place then register again.",
        action=LocalWork(_replace_former_nodes(decision)),
        estimate=2.0,
        changes=(StepChange("the nodes of replaced hosts are deleted"),),
        derive_changes=_list_changes,
        permissions=(make_permission("delete", NODES_PATH), POOL_PERMISSION),
    )


def _list_changes(history: StepHistory) -> list[StepChange]:
    names = history.facts.get(_DELETED_FACT, ())
    deletions = (StepChange(f"the node {name} of a replaced host was deleted") for name in names)
    pauses = (StepChange(f"the {name} pool was paused") for name in history.facts.get(PAUSED_FACT, ()))
    return [*pauses, *deletions, *list_kubelet_changes(history)]


@deferred_work
def _replace_former_nodes(context: StepContext, report: Reporter, decision: RestoreTargets) -> CheckResult:
    def fetch_nodes() -> Sequence[NodeFacts]:
        return retry_while_unreachable(
            report, lambda: fetch_control_plane_nodes(context.get_api_client().get_list)
        )

    paused = pause_pools(context, report, decision)  # a former Node may be all that holds an update back
    nodes, deadline = fetch_nodes(), context.now() + SILENCE_TIMEOUT
    while any(node.ready for node in _list_hostless(context, decision, nodes)) and context.now() < deadline:
        if report.cancelled.wait(RETRY_INTERVAL):
            raise Cancelled("Stopped while waiting for the nodes.")
        nodes = fetch_nodes()
    hostless = _list_hostless(context, decision, nodes)
    former = [node for node in hostless if not node.ready]
    former += retry_while_unreachable(report, lambda: _list_former_namesakes(context, decision, nodes))
    deletions = [plan_deletion_by_uid(f"{NODES_PATH}/{node.name}", node.uid) for node in former]
    send_writes(context, report, lambda _: deletions)

    hosts = (*decision.stopped_nodes, *decision.missing_nodes)
    deleted = [sanitize(node.name) for node in former]
    messages = [f"Deleted: {join_with_and(deleted)}." if deleted else "No node was deleted."]
    facts: dict[str, object] = {_DELETED_FACT: deleted, PAUSED_FACT: paused}
    messages += (f"The {name} pool is paused." for name in paused)
    kept = [node for node in nodes if node not in former]
    if unregistered := [host for host in decision.stopped_nodes if not any(_is_of(n, host) for n in kept)]:
        report.check_before_change()
        restart = start_kubelets(context, [PodTarget(n.host, n.layout) for n in unregistered], running=True)
        if not restart.allowed:
            return restart
        messages.append(restart.reason)
        facts |= restart.facts
    warnings = [
        f"{sanitize(node.name)} is Ready, but its host is unknown." for node in hostless if node.ready
    ]
    warnings += (
        f"{host.host} matches no node, so every node without a known host is kept."
        for host in decision.missing_nodes
        if not _list_nodes_of_off_host(context, host, nodes)
        and any(not any(_is_of(node, other) for other in hosts) for node in nodes)
    )
    result = pass_with_warnings(" ".join(messages), *warnings)
    return CheckResult(True, result.reason, {**result.facts, **facts})


def _list_hostless(
    context: StepContext, decision: RestoreTargets, nodes: Sequence[NodeFacts]
) -> list[NodeFacts]:
    """List none while a host that is off matches no Node, because any of them may be that host's."""
    off_nodes = [_list_nodes_of_off_host(context, host, nodes) for host in decision.missing_nodes]
    if not all(off_nodes):
        return []
    # While the run was interrupted, a new host may have registered.
    restored_at = context.get_step_history(step_keys.SCRIPT).reached_at or context.now()
    return [
        node
        for node in nodes
        if node.created_at < restored_at
        and not any(node in matches for matches in off_nodes)
        and not any(_is_of(node, host) for host in decision.stopped_nodes)
    ]


def _list_nodes_of_off_host(
    context: StepContext, host: ControlPlaneNode, nodes: Sequence[NodeFacts]
) -> list[NodeFacts]:
    """Its name may be a guess, so its addresses count too."""
    configured = (other.address for other in context.view().hosts if other.name == host.host)
    addresses = {host.host, urlsplit(host.client_url).hostname, *configured} - {""}
    return [node for node in nodes if _is_of(node, host) or node.address in addresses]


def _is_of(node: NodeFacts, host: ControlPlaneNode) -> bool:
    return is_same_host(node.name, host.node) or is_same_host(node.name, host.host)


def _list_former_namesakes(
    context: StepContext, decision: RestoreTargets, nodes: Sequence[NodeFacts]
) -> list[NodeFacts]:
    """List the Nodes that are seen to have another chassis ID than the host with their name."""
    return [
        node
        for host in decision.stopped_nodes
        for node in nodes
        if node.name == host.node
        and node.chassis_id
        and _read_chassis_id(context, host) not in ("", node.chassis_id)
    ]


def _read_chassis_id(context: StepContext, host: ControlPlaneNode) -> str:
    argv = (*host.layout.sudo, *ovn.READ_CHASSIS_COMMAND)
    result = context.runner(host.host).run(argv, timeout=HOST_QUERY_TIMEOUT)
    return result.stdout_text().strip().strip('"') if result.ok else ""
