"""Restarts OVN-Kubernetes on every node after a restore of OpenShift 4.11 to 4.17, before other members join.

Its databases on the nodes are newer than the backup, and are never updated again, whatever the revision.

Nodes are restarted one at a time, because that takes them offline. The steps differ from 4.14 on.
"""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.guidance.check_result import CheckResult
from etcdtui.openshift import ovn
from etcdtui.openshift.api_objects import CLUSTER_VERSION_PATH, NODES_PATH, parse_nodes, parse_version
from etcdtui.openshift.node_lists import MIN_NODES_TO_SELECT, fetch_by_name
from etcdtui.openshift.permissions import OVN_RESTART_PERMISSIONS, make_permission
from etcdtui.openshift.releases import OvnCleanup, get_ovn_cleanup
from etcdtui.procedures.engine.api_writes import send_writes
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.procedure import (
    Gate,
    Goal,
    LabelledLines,
    LocalWork,
    ManualTask,
    Reporter,
    Step,
    StepContext,
    Work,
    cover_gate,
    plan_deletion_by_uid,
)
from etcdtui.procedures.engine.retry import retry_while_unreachable
from etcdtui.procedures.restore.decision import ControlPlaneNode, RestoreDecision, RestoreTargets
from etcdtui.procedures.restore.steps.rollout import get_expected_node_names
from etcdtui.procedures.restore.surveying.host_state import make_host_identity_check
from etcdtui.procedures.states import GateKind
from etcdtui.remote.runner import CommandResult
from etcdtui.text import join_with_and, sanitize

CHOICE_STEP_KEY, MANUAL_STEP_KEY = "network", "ovn by hand"
CONTROL_PLANE_STEP_KEY, WORKERS_STEP_KEY = "ovn", "ovn workers"
API_ANSWER_TIMEOUT = 120.0  # seconds
NODE_RESET_TIMEOUT = 120.0  # seconds for the services of one node to restart
POD_READY_TIMEOUT = 600.0
POLL_INTERVAL = 2.0
RESTARTED_MESSAGE = "OVN-Kubernetes was restarted"
RESTART_PLANNED_MESSAGE = "OVN-Kubernetes is restarted"
OPENSHIFT_DOC_TITLE = "“Restoring to a previous cluster state”"
_CLEANUP_FACT = "cleanup"
_RESTART_REASON = "Its databases are newer than the backup."


def make_ovn_restart_steps(decision: RestoreDecision) -> tuple[Step, ...]:
    """Return the steps for every release, of which the first one chooses those that run.

    The documented order is the control plane pods, the recovery host, the other control plane hosts, then all
    other nodes.
    """
    if not decision.ovn:
        return ()
    return (
        _make_choice_step(),
        *(
            replace(step, skip_if=_check_not_chosen(OvnCleanup.PER_NODE))
            for step in _make_per_node_steps(decision)
        ),
        _make_manual_ovn_step(),
    )


def _make_per_node_steps(decision: RestoreDecision) -> tuple[Step, ...]:
    nodes = (decision.recovery, *decision.reachable_others)
    return (
        cover_gate(_make_ovn_control_plane_step(decision)),
        *(cover_gate(_make_ovn_node_step(decision, node)) for node in nodes),
        _make_ovn_workers_step(decision),
    )


def summarize_ovn_restart(steps: Sequence[Step]) -> LabelledLines:
    """Return the plan's line about the restarts that run without a question, if there are any."""
    if not any(step.key == CONTROL_PLANE_STEP_KEY for step in steps):
        return ()
    return (("Network", "with OVN-Kubernetes, each node is offline for about a minute"),)


def was_ovn_restarted(decision: RestoreTargets, context: StepContext) -> bool:
    """Return whether this run restarted OVN-Kubernetes on every node."""
    keys = (CONTROL_PLANE_STEP_KEY, *map(_name_node_step, decision.stopped_nodes), WORKERS_STEP_KEY)
    per_node = (context.get_fact(key, "restarted") for key in keys)
    return bool(context.get_fact(MANUAL_STEP_KEY, "restarted")) or all(per_node)


def _make_choice_step() -> Step:
    return Step(
        key=CHOICE_STEP_KEY,
        title="Check the release and network type",
        explanation="They decide whether and how OVN-Kubernetes is restarted.",
        goal=Goal(
            _choose_cleanup,
            API_ANSWER_TIMEOUT,
            alternatives=f"If you skip this, follow {OPENSHIFT_DOC_TITLE} for OVN-Kubernetes yourself.",
            needs_pod=False,
        ),
        permissions=(make_permission("get", ovn.NETWORK_PATH), make_permission("get", CLUSTER_VERSION_PATH)),
    )


def _choose_cleanup(context: StepContext) -> CheckResult:
    """Ask the restored cluster, because nothing may have answered when the restore was planned."""
    api = context.get_api_client()
    network = ovn.get_network_type(api.get(ovn.NETWORK_PATH))
    if network and network != ovn.OVN_NETWORK_TYPE:
        return CheckResult(True, f"The network is {sanitize(network, 60)}, so nothing needs to be restarted.")
    version, _ = parse_version(api.get(CLUSTER_VERSION_PATH))
    cleanup = get_ovn_cleanup(version)
    need = "needs a restart" if cleanup else "needs no restart"
    message = f"OpenShift {sanitize(version, 60)} {need} of OVN-Kubernetes."
    return CheckResult(True, message, {_CLEANUP_FACT: str(cleanup or "")})


@deferred
def _check_not_chosen(context: StepContext, cleanup: OvnCleanup) -> CheckResult:
    if context.get_fact(CHOICE_STEP_KEY, "skipped"):
        return CheckResult(True, f"the release was not read. Follow {OPENSHIFT_DOC_TITLE} yourself.")
    is_chosen = context.get_fact(CHOICE_STEP_KEY, _CLEANUP_FACT) == cleanup
    return CheckResult(not is_chosen, f"it is for OVN-Kubernetes on OpenShift {cleanup}.")


def _make_ovn_control_plane_step(decision: RestoreDecision) -> Step:
    off_names = frozenset(node.node for node in decision.missing_nodes)
    return Step(
        key=CONTROL_PLANE_STEP_KEY,
        title="Restart the OVN-Kubernetes control plane",
        explanation=f"OpenShift {OvnCleanup.PER_NODE} needs this after every restore.",
        action=LocalWork(
            lambda context, report: _recreate_pods(
                context, report, ovn.CONTROL_PLANE_APP, get_expected_node_names(decision), off_names
            ),
            argv=("oc", "-n", ovn.NAMESPACE, "delete", "pod", "-l", f"app={ovn.CONTROL_PLANE_APP}"),
        ),
        gate=Gate(
            GateKind.CONFIRM,
            prompt=f"Restart the {ovn.CONTROL_PLANE_APP} pods? OpenShift needs it after a restore.",
            optional=True,
            action="Restart",
        ),
        cancel_note="The new pods start anyway.",
        estimate=60.0,
        changes=(StepChange(RESTARTED_MESSAGE, planned=RESTART_PLANNED_MESSAGE),),
        permissions=OVN_RESTART_PERMISSIONS,
    )


def _name_node_step(node: ControlPlaneNode) -> str:
    return f"ovn {node.host}"


def _make_ovn_node_step(decision: RestoreDecision, node: ControlPlaneNode) -> Step:
    host = node.host
    return Step(
        key=_name_node_step(node),
        title=f"Restart OVN-Kubernetes on {host}",
        explanation=_RESTART_REASON,
        action=LocalWork(_make_node_restart_work(node), argv=ovn.build_reset_command(node.layout)),
        host=host,
        gate=Gate(
            GateKind.CONFIRM,
            prompt=f"Restart OVN-Kubernetes on {host}? Its pods lose the network for about a minute.",
            optional=True,
            action="Restart",
        ),
        prechecks=(make_host_identity_check(node),),
        estimate=60.0,
        changes=(StepChange(RESTARTED_MESSAGE, host=host, planned=RESTART_PLANNED_MESSAGE),),
        permissions=OVN_RESTART_PERMISSIONS,
    )


def _make_node_restart_work(node: ControlPlaneNode) -> Work:
    """Return the work that removes a node's OVN databases, restarts Open vSwitch and recreates its pod."""
    argv = ovn.build_reset_command(node.layout)

    is_reset = False

    def reset(context: StepContext, report: Reporter) -> CommandResult:
        report.check_before_change()
        return context.runner(node.host).run(argv, timeout=NODE_RESET_TIMEOUT)

    def restart_ovn_on_node(context: StepContext, report: Reporter) -> CheckResult:
        # The reset may drop the host's network. The work starts again after that outage, and must not cause
        # the next one.
        nonlocal is_reset
        if not is_reset:
            result = retry_while_unreachable(report, partial(reset, context, report), node.host)
            if not result.ok:
                return CheckResult(False, f"Open vSwitch on {node.host} failed to restart: {result.reason}.")
            is_reset = True
            report.log(f"Removed the OVN databases on {node.host} and restarted Open vSwitch.")
        return _recreate_pods(context, report, ovn.NODE_APP, frozenset({node.node}))

    return restart_ovn_on_node


def _fetch_pods(context: StepContext, app: str, node: str = "") -> tuple[ovn.OvnPod, ...]:
    query = [("labelSelector", f"app={app}")]
    if node:
        query.append(("fieldSelector", f"spec.nodeName={node}"))
    return ovn.parse_pods(context.get_api_client().get_list(ovn.PODS_PATH, query), app)


def _recreate_pods(
    context: StepContext,
    report: Reporter,
    app: str,
    nodes: frozenset[str],
    off_nodes: frozenset[str] = frozenset(),
) -> CheckResult:
    """Delete the pods of ``app`` on ``nodes``, and wait until new ones are ready there.

    Control plane pods on hosts that are off are replaced elsewhere, so this does not wait for them to
    terminate.
    """

    def list_pods() -> tuple[ovn.OvnPod, ...]:
        node = min(nodes) if app == ovn.NODE_APP and len(nodes) == 1 else ""
        return retry_while_unreachable(report, partial(_fetch_pods, context, app, node))

    nodes_text = f" on {join_with_and(sorted(nodes))}"
    old_pods = [pod for pod in list_pods() if pod.node in nodes or app == ovn.CONTROL_PLANE_APP]
    if not old_pods:
        return CheckResult(False, f"The API lists no {app} pod{nodes_text}.")
    old_uids = {pod.uid for pod in old_pods}
    # The pod of a deleted Node is listed for a while beside the one that has replaced it.
    replica_count = sum(pod.node in nodes | off_nodes for pod in old_pods)
    wanted_count = min(max(1, replica_count), len(nodes))
    send_writes(context, report, lambda _: (plan_deletion_by_uid(pod.path, pod.uid) for pod in old_pods))
    deadline = context.now() + POD_READY_TIMEOUT
    shown_failures: set[str] = set()
    while True:
        new_pods = [pod for pod in list_pods() if pod.uid not in old_uids and pod.node in nodes]
        ready_pods = [pod for pod in new_pods if pod.ready]
        for failure in sorted({pod.failure for pod in new_pods if pod.failure} - shown_failures):
            shown_failures.add(failure)
            report.log(failure)
        message = f"{len(ready_pods)} of {wanted_count} new {app} pods{nodes_text} are ready."
        if len(ready_pods) >= wanted_count:
            return CheckResult(True, message, {"restarted": True})
        if context.now() > deadline:
            return CheckResult(
                False,
                Advice(f"{message} Check with:", ShellCommand(f"oc -n {ovn.NAMESPACE} get pods -o wide")),
            )
        if report.cancelled.wait(POLL_INTERVAL):
            return CheckResult(False, f"Stopped watching. {message}")


def _make_ovn_workers_step(decision: RestoreDecision) -> Step:
    recovery = decision.recovery
    command = ovn.format_worker_cleanup_command(recovery.node or recovery.host, recovery.layout)
    check = check_workers_restarted(decision, [])
    return Step(
        key=WORKERS_STEP_KEY,
        title="Restart OVN-Kubernetes on worker nodes",
        explanation="etcdtui has no SSH access to these nodes. "
        f"Run the command where ssh can reach them and {recovery.host}.",
        action=ManualTask(argv=("sh", "-c", command)),
        already_done=check,
        goal=Goal(check, POD_READY_TIMEOUT, needs_pod=False),
    )


def _list_new_pods(context: StepContext, decision: RestoreDecision, node: str = "") -> list[ovn.OvnPod]:
    return [pod for pod in _fetch_pods(context, ovn.NODE_APP, node) if pod.created > decision.backup.taken]


def _refuse_for_workers(names: str, new_pods: Sequence[ovn.OvnPod]) -> CheckResult:
    failure = next((pod.failure for pod in new_pods if pod.failure), "")
    return CheckResult(False, Advice(failure, f"OVN-Kubernetes has not been restarted yet on {names}."))


@deferred
def check_workers_restarted(
    context: StepContext, decision: RestoreDecision, awaited: list[str]
) -> CheckResult:
    """Check that every worker node has a pod that was created after the restore.

    In the restored cluster, all earlier pods are older than the backup. In a large cluster, ``awaited`` keeps
    the remaining workers between calls, and the whole lists are read again only once the last one is done.
    """
    if awaited and fetch_by_name(context.get_api_client().get_list, NODES_PATH, awaited[-1:]):
        last = awaited[-1]
        new_pods = _list_new_pods(context, decision, last)
        if not any(pod.ready and pod.node == last for pod in new_pods):
            others = f" and up to {len(awaited) - 1} more" if len(awaited) > 1 else ""
            return _refuse_for_workers(f"{sanitize(last)}{others}", new_pods)
    node_objects = context.get_api_client().get_list(NODES_PATH)
    control_plane_nodes = {node.name for node in parse_nodes(node_objects)}  # it skips worker nodes
    all_nodes = {str((item.get("metadata") or {}).get("name")) for item in node_objects}
    workers = all_nodes - control_plane_nodes
    new_pods = _list_new_pods(context, decision)
    remaining_workers = sorted(workers - {pod.node for pod in new_pods if pod.ready})
    awaited[:] = remaining_workers if len(workers) >= MIN_NODES_TO_SELECT else ()
    if remaining_workers:
        return _refuse_for_workers(sanitize(join_with_and(remaining_workers), 300), new_pods)
    message = "Every other node has a new OVN-Kubernetes pod." if workers else "There are no other nodes."
    return CheckResult(True, message, {"restarted": True})


def _make_manual_ovn_step() -> Step:
    return Step(
        key=MANUAL_STEP_KEY,
        title=f"Restart OVN-Kubernetes ({OvnCleanup.MANUAL})",
        explanation=f"{_RESTART_REASON} Before the other members join, follow {OPENSHIFT_DOC_TITLE} in the "
        "documentation of your release, starting at “OVN-Kubernetes”.",
        action=ManualTask(),
        skip_if=_check_not_chosen(OvnCleanup.MANUAL),
        gate=Gate(GateKind.CONFIRM, prompt="Has OVN-Kubernetes been restarted on every node?"),
        prechecks=(lambda context: CheckResult(True, "You confirmed it.", {"restarted": True}),),
    )
