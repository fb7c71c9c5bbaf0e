"""The Node of a host that is replaced: its deletion, and the static pods on its successor.

While the old Node exists, the operators' installers wait for it. A new host with the same name cannot take it
over either: OVN-Kubernetes rejects that host, and the operators install nothing there.
"""

import re
from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.operators.open_items import advise_on_unready_node
from etcdtui.model.cluster.platform import CONTROL_PLANE_OPERATORS, OperatorFacts
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.unknown import Unknown, UnknownReason, get_seen
from etcdtui.openshift import oc_command
from etcdtui.openshift.api_objects import NODES_PATH
from etcdtui.openshift.host.static_pod_state import API_SERVER
from etcdtui.openshift.node_lists import fetch_control_plane_nodes
from etcdtui.openshift.permissions import list_write_permissions
from etcdtui.procedures.cluster_checks import advise_new_plan, describe_api_wait
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.deferred import deferred, precheck
from etcdtui.procedures.engine.effects import Effect
from etcdtui.procedures.engine.procedure import (
    ApiWrites,
    Gate,
    Goal,
    LocalWork,
    Step,
    StepContext,
    Write,
    pass_with_warnings,
    plan_deletion_by_uid,
)
from etcdtui.procedures.pod_watch import WatchedPods, watch_pods
from etcdtui.procedures.replace.checks import (
    check_not_rejoined,
    do_nothing,
)
from etcdtui.procedures.replace.decision import ReplaceDecision
from etcdtui.procedures.replace.steps.operator_steps import (
    FINAL_PHASE,
    fetch_uid,
)
from etcdtui.procedures.states import GateKind
from etcdtui.text import join_with_and, sanitize

STATIC_PODS_TIMEOUT_SECONDS = 1800.0  # the API servers restart one after another
_OTHER_OPERATORS = tuple(name for name in CONTROL_PLANE_OPERATORS if name != "etcd")


def make_node_deletion_steps(decision: ReplaceDecision) -> tuple[Step, ...]:
    """Build the step that deletes the old Node, unless there is none to delete.

    It comes after the member's removal, and before the secrets.
    """
    if not decision.platform.node_uid:
        return ()
    explanation = "Every rollout waits for it, and a new host cannot take it over."
    if decision.keeps_node_for_successor:
        explanation = "It has held the rollout back, which now goes to the new node before the voters."
    return (_make_node_deletion_step(decision, explanation),)


def make_blocking_node_steps(decision: ReplaceDecision) -> Iterator[Step]:
    """Build the steps that delete the Nodes of other lost hosts. Their Machines are left alone."""
    for other in decision.list_blocking_nodes():
        explanation = (
            f"{other.name} is down and has no voter, and every rollout waits for it. If its host starts "
            "again, it registers a new Node."
        )
        yield replace(
            _make_node_deletion_step(other, explanation),
            key=f"old node {other.name}",
            effects=Effect.DELETES_OTHER_NODE,
            subjects=frozenset({decision.target, other.target}),
        )


def _make_node_deletion_step(decision: ReplaceDecision, explanation: str) -> Step:
    """Build the step that deletes the old Node by its UID. A node that is Ready is kept."""
    name = decision.target.name
    path = f"{NODES_PATH}/{name}"
    check_gone = _check_old_node_gone(decision)

    def list_missing(context: StepContext) -> Iterator[Write]:
        uid = fetch_uid(context.get_api_client(), path)  # first, so that it is not that of a newer Node
        if uid and not check_gone(context).allowed:
            yield plan_deletion_by_uid(path, uid)

    return Step(
        key="old node",
        title=f"Delete the old node {name}",
        explanation=explanation,
        action=ApiWrites(
            list_missing,
            check_gone,
            oc_command.build_oc_command("delete", path),
            list_write_permissions("delete", path),
        ),
        effects=Effect.DELETES_NODE,
        gate=Gate(GateKind.CONFIRM, prompt=f"Delete the old node {name} from the cluster?", action="Delete"),
        already_done=check_gone,
        changes=(StepChange(f"the node {name} is deleted from the cluster"),),
    )


@deferred
def _check_old_node_gone(context: StepContext, decision: ReplaceDecision) -> CheckResult:
    """Check that no old Node is left to delete: it is gone, is a new one, or is Ready and therefore kept."""
    name, planned_uid = decision.target.name, decision.platform.node_uid
    api = context.get_api_client()
    node = next((node for node in fetch_control_plane_nodes(api.get_list) if node.name == name), None)
    if node is None:
        return CheckResult(True, f"There is no node {name} any more.")
    if planned_uid and fetch_uid(api, f"{NODES_PATH}/{name}") != planned_uid:
        return CheckResult(True, f"The old node {name} is gone; a new one has its name.")
    if node.ready:
        return pass_with_warnings(
            f"The node {name} is Ready, so it is kept.", _advise_on_ready_node(decision)
        )
    return CheckResult(False, f"The node {name} still exists and is not Ready.")


def _advise_on_ready_node(decision: ReplaceDecision) -> str:
    if decision.platform.machine:
        return ""
    return "To rebuild its host after all, power it off, abandon this run and plan again."


@deferred
def check_node_unused(context: StepContext, decision: ReplaceDecision) -> CheckResult:
    """Check that no new member runs on the old Node, if that is still to be deleted."""
    unused = check_not_rejoined(decision, context.view())
    if unused.allowed:
        return unused
    gone = _check_old_node_gone(decision)(context)
    return gone if gone.allowed else unused


@precheck(Refusal.STATE_CHANGED)
def check_node_still_down(context: StepContext, decision: ReplaceDecision) -> CheckResult:
    """Check that a lost host has not returned. Its etcd may take a while longer to answer."""
    nodes = fetch_control_plane_nodes(context.get_api_client().get_list)
    if any(node.name == decision.target.name and node.ready for node in nodes):
        return CheckResult(
            False,
            f"The node {decision.name} is Ready again, so its member may return. {advise_new_plan()}",
        )
    return CheckResult(True, f"The node {decision.name} is not Ready.")


def describe_unready_nodes(view: ClusterView, ignored: Collection[str] = ()) -> str:
    """Describe the control plane nodes that hold up every rollout, and what to do about them.

    Returns "" if there are none.
    """
    nodes = get_seen(view.last_platform.nodes, ())
    names = [node.name for node in nodes if not node.ready and node.name not in ignored]
    if not names:
        return ""
    name_list = join_with_and([sanitize(name) for name in names])
    return Advice(
        f"The etcd operator's rollout waits for every node that is not Ready: {name_list}.",
        advise_on_unready_node(view, names[0]),
    )


def make_static_pods_steps(decisions: Sequence[ReplaceDecision]) -> tuple[Step, ...]:
    """Build the step that waits for the rest of the control plane on the new hosts, if there are any."""
    if not any(decision.gets_new_node for decision in decisions):
        return ()
    planned_names = {member.name for member in decisions[0].members}
    kept_names = planned_names - {decision.target.name for decision in decisions if decision.gets_new_node}
    step = Step(
        key="static pods",
        title="Wait for the other static pods",
        explanation="Their operators install the API server, controller manager and scheduler on a new host.",
        phase=FINAL_PHASE,
        action=LocalWork(do_nothing),
        goal=watch_pods(
            Goal(_check_static_pods(kept_names), STATIC_PODS_TIMEOUT_SECONDS), WatchedPods(pod=API_SERVER)
        ),
        changes=(),
        cancel_note="The operators continue.",
    )
    return (step,)


@deferred
def _check_static_pods(context: StepContext, kept_names: Collection[str]) -> CheckResult:
    """Check that the operators of the other static pods have finished, and report no fault on a new node.

    ``kept_names`` are the nodes that were not replaced.
    """
    facts = context.view().platform
    if isinstance(facts.nodes, Unknown):
        return CheckResult(False, describe_api_wait(facts.nodes))
    if isinstance(facts.operators, Unknown) and facts.operators.reason is not UnknownReason.FORBIDDEN:
        return CheckResult(False, describe_api_wait(facts.operators))
    new_names = [node.name for node in facts.nodes if node.name not in kept_names]
    operators = [operator for operator in get_seen(facts.operators, ()) if operator.name in _OTHER_OPERATORS]
    for operator in operators:
        if not operator.available or operator.progressing or _is_degraded_on(operator, new_names):
            return CheckResult(False, f"Waiting for {operator.name}: {sanitize(operator.message, 200)}")
    # A fault elsewhere may be older than the replacement, and waiting would never clear it.
    settled = [operator.name for operator in operators if not operator.degraded]
    unconfirmed = [name for name in _OTHER_OPERATORS if name not in settled]
    message = f"The operators of {join_with_and(settled)} report no rollout and no fault." if settled else ""
    if not unconfirmed:
        return CheckResult(True, message)
    return pass_with_warnings(
        message,
        Advice(
            f"Degraded or unreadable: {join_with_and(unconfirmed)}. Run:",
            ShellCommand("oc get clusteroperators"),
        ),
    )


def _is_degraded_on(operator: OperatorFacts, node_names: Sequence[str]) -> bool:
    """Return whether the operator is degraded on one of these nodes. Only its message names a missing pod."""
    patterns = (rf"{re.escape(name)}(?![\w-])" for name in node_names)
    return operator.degraded and any(re.search(pattern, operator.message) for pattern in patterns)
