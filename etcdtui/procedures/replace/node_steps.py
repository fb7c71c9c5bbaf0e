"""The Node of a host that is replaced: its deletion, and the static pods on its successor.

While the old Node exists, the operators' installers wait for it. A new host with the same name cannot take it
over either: OVN-Kubernetes rejects that host, and the operators install nothing there.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence

from etcdtui.model.advice.unsettled import advise_on_unready_node
from etcdtui.model.cluster.platform import OPERATORS, OperatorFacts
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.cluster.view import FRESH_API, ClusterView
from etcdtui.openshift import oc_command as oc
from etcdtui.openshift.api_objects import NODES, parse_nodes
from etcdtui.procedures.engine.changes import Change
from etcdtui.procedures.engine.deferred import deferred, precheck
from etcdtui.procedures.engine.patience import patiently
from etcdtui.procedures.engine.procedure import (
    Check,
    Gate,
    Goal,
    LocalWork,
    Reporter,
    Step,
    StepContext,
    pass_with,
)
from etcdtui.procedures.replace.checks import advise_abandoning, only_watched, removed
from etcdtui.procedures.replace.decision import ReplaceDecision
from etcdtui.procedures.replace.operator_steps import LAST, delete_exactly, uid_of, unless
from etcdtui.procedures.states import GateKind
from etcdtui.refusals import Refusal
from etcdtui.text import clean, listed

STATIC_PODS_TIMEOUT_SECONDS = 1800.0  # the API servers restart one after another
_OTHER_OPERATORS = tuple(name for name in OPERATORS if name != "etcd")


def build_early_deletion(decision: ReplaceDecision) -> tuple[Step, ...]:
    """Build the node's deletion at its documented position: after the removal, before secrets and rebuild."""
    if not decision.platform.node_uid:
        return ()
    why = (
        "Every rollout waits for it, and a new host cannot take it over. The operator may then restart the "
        "other members one by one, which can interrupt the API for a short time."
    )
    return (_build_deletion(decision, why, (removed(decision), _check_no_namesake(decision))),)


def build_late_deletion(decision: ReplaceDecision) -> tuple[Step, ...]:
    """Build the node's deletion for older records, which have it after the new host has joined."""
    if decision.platform.node_uid is not None:
        return ()
    why = "If the new host has another name, every rollout waits for the old node."
    return (_build_deletion(decision, why, ()),)


def _build_deletion(decision: ReplaceDecision, why: str, prechecks: tuple[Check, ...]) -> Step:
    name = decision.target.name
    path = f"{NODES}/{name}"
    is_gone = _check_old_node_gone(decision)

    def delete(context: StepContext, report: Reporter) -> CheckResult:
        api = patiently(report, context.objects)
        uid = patiently(report, lambda: uid_of(api, path))
        if not patiently(report, lambda: is_gone(context)).allowed:
            delete_exactly(api, path, uid, report)
        return patiently(report, lambda: is_gone(context))

    gate = Gate(GateKind.CONFIRM, prompt=f"Delete the old node {name} from the cluster?", action="Delete")
    return Step(
        key="old node",
        title=f"Delete the old node {name}",
        why=why,
        action=LocalWork(delete, argv=oc.command("delete", path)),
        gate=gate,
        ask=unless(is_gone, gate),
        prechecks=prechecks,
        already_done=is_gone,
        changes=(Change(f"the node {name} is deleted from the cluster"),),
    )


@deferred
def _check_old_node_gone(context: StepContext, decision: ReplaceDecision) -> CheckResult:
    name, planned_uid = decision.target.name, decision.platform.node_uid
    api = context.objects()
    node = next((node for node in parse_nodes(api.get_list(NODES)) if node.name == name), None)
    if node is None:
        return CheckResult(True, f"There is no node {name} any more.")
    if planned_uid and uid_of(api, f"{NODES}/{name}") != planned_uid:
        return CheckResult(True, f"The old node {name} is gone; a new one has its name.")
    if node.ready:
        return pass_with(f"The node {name} is Ready, so it is kept.", _advise_on_ready_node(decision))
    return CheckResult(False, f"The node {name} still exists and is not Ready.")


def _advise_on_ready_node(decision: ReplaceDecision) -> str:
    if decision.platform.node_uid is None or decision.platform.machine:
        return ""
    return f"If you rebuild its host, power it off first and run: oc delete node {decision.target.name}"


@precheck(Refusal.NOTHING_TO_DO)
def _check_no_namesake(context: StepContext, decision: ReplaceDecision) -> CheckResult:
    member_list = context.view().members.value
    members = member_list.members if member_list else ()
    if any(member.name == decision.target.name and member.id != decision.target.id for member in members):
        return CheckResult(
            False,
            f"{decision.name} is a member again, so its node will not be deleted. {advise_abandoning()}",
        )
    return CheckResult(True, f"No new member is called {decision.name}.")


def describe_dead_nodes(view: ClusterView, ignored: Collection[str] = ()) -> str:
    """Describe the control plane nodes that hold up every rollout, and what to do about them.

    Returns "" if there are none.
    """
    nodes = view.api.value.nodes if view.api.value else ()
    names = [node.name for node in nodes if not node.ready and node.name not in ignored]
    if not names:
        return ""
    shown = listed([clean(name) for name in names])
    return (
        f"The etcd operator's rollout waits for every node that is not Ready: {shown}. "
        f"{advise_on_unready_node(view, names[0])}"
    )


def build_static_pods_check(decisions: Sequence[ReplaceDecision]) -> tuple[Step, ...]:
    """Build the step that waits for the rest of the control plane on the new hosts, if there are any."""
    if not any(decision.gets_new_node for decision in decisions):
        return ()
    planned_names = {member.name for member in decisions[0].members}
    kept_names = planned_names - {decision.target.name for decision in decisions if decision.gets_new_node}
    step = Step(
        key="static pods",
        title="Wait for the other static pods",
        why="Their operators install the API server, controller manager and scheduler on a new host.",
        phase=LAST,
        action=LocalWork(only_watched),
        verify=Goal(_check_static_pods(kept_names), STATIC_PODS_TIMEOUT_SECONDS),
        changes=(),
        cancel="The operators continue.",
        added_later=True,
    )
    return (step,)


@deferred
def _check_static_pods(context: StepContext, kept_names: Collection[str]) -> CheckResult:
    view = context.view()
    facts = view.api.current(view.now, FRESH_API)
    if facts is None:
        return CheckResult(False, "The API does not answer; waiting for it.")
    new_names = [node.name for node in facts.nodes if node.name not in kept_names]
    operators = [operator for operator in facts.operators if operator.name in _OTHER_OPERATORS]
    for operator in operators:
        if not operator.available or operator.progressing or _is_degraded_on(operator, new_names):
            return CheckResult(False, f"Waiting for {operator.name}: {clean(operator.message, 200)}")
    # A fault elsewhere may be older than the replacement, and waiting would never clear it.
    settled = [operator.name for operator in operators if not operator.degraded]
    doubtful = [name for name in _OTHER_OPERATORS if name not in settled]
    sentence = f"The operators of {listed(settled)} report no rollout and no fault." if settled else ""
    if not doubtful:
        return CheckResult(True, sentence)
    return pass_with(sentence, f"Degraded or unreadable: {listed(doubtful)}. Run: oc get clusteroperators")


def _is_degraded_on(operator: OperatorFacts, node_names: Sequence[str]) -> bool:
    """Return whether the operator is degraded on one of these nodes. Only its message names a missing pod."""
    patterns = (rf"{re.escape(name)}(?![\w-])" for name in node_names)
    return operator.degraded and any(re.search(pattern, operator.message) for pattern in patterns)
