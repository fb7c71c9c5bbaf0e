"""Steps from the first boot of the new host until its Node is Ready."""

from dataclasses import replace

from etcdtui.advice_text import Advice
from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.operators.open_items import advise_node_deletion
from etcdtui.model.cluster.operators.quorum_guard import (
    EXPECTED_REFUSAL_NOTE,
    advise_enabling_by_hand,
    is_guard_blocking,
    is_guard_needed_now,
)
from etcdtui.model.cluster.platform import NodeFacts
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.unknown import Unknown
from etcdtui.procedures.cluster_checks import describe_api_wait
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.procedure import Check, Goal, LocalWork, Step, StepContext
from etcdtui.procedures.replace import machine_checks
from etcdtui.procedures.replace.checks import do_nothing
from etcdtui.procedures.replace.decision import MachineReplacement, ReplaceDecision
from etcdtui.procedures.replace.steps import csr_steps, node_steps
from etcdtui.procedures.replace.steps.operator_steps import NEW_MEMBER_PHASE
from etcdtui.text import sanitize

MACHINE_BOOT_TIMEOUT = 1800.0  # seconds for a machine to be created and to boot
NODE_JOIN_TIMEOUT = 600.0


def make_join_steps(decision: ReplaceDecision) -> tuple[Step, ...]:
    if not decision.gets_new_node:
        return ()
    steps = [
        csr_steps.make_approval_step(decision, "csr client", "Approve the host's client certificate"),
        _make_node_registration_step(decision),
        csr_steps.make_approval_step(decision, "csr serving", "Approve the host's serving certificate"),
        _make_node_ready_step(decision),
    ]
    return tuple(replace(step, phase=_choose_phase(decision)) for step in steps)


def _choose_phase(decision: ReplaceDecision) -> str:
    platform = decision.platform
    if (
        platform.rebuild is not MachineReplacement.BY_HAND
        or platform.existing_host
        or platform.is_host_reinstalled
    ):
        return "Let the new host join"
    return "Install a new host, let it join" if decision.is_exchange else "Rebuild the host, let it join"


def make_late_approval_steps(decision: ReplaceDecision) -> tuple[Step, ...]:
    """Build one more approval step: a node may be Ready before it requests its serving certificate."""
    if not decision.gets_new_node:
        return ()
    return (
        replace(
            csr_steps.make_late_approval_step(decision),
            phase=NEW_MEMBER_PHASE,
        ),
    )


def make_new_host_step(decision: ReplaceDecision) -> Step:
    """Build the step that waits until the new host asks to join."""
    alternatives = ""
    if decision.platform.rebuild is not MachineReplacement.BY_HAND and not decision.platform.bare_metal:
        alternatives = "If the new machine never becomes a node, delete it, abandon this run, and plan again."
    return Step(
        key="host",
        title="Wait for the new host",
        explanation="It boots and asks to join the cluster, which takes minutes.",
        phase=_choose_phase(decision),
        action=LocalWork(do_nothing),
        goal=Goal(
            _check_csr_pending_or_node_ready(decision),
            MACHINE_BOOT_TIMEOUT,
            alternatives=alternatives,
            needs_pod=False,
        ),
        changes=(),
    )


def _make_node_registration_step(decision: ReplaceDecision) -> Step:
    explanation = "Its kubelet registers the node, then asks for a second certificate."
    return _make_wait_step(
        "registers", "Wait for the new node", explanation, _check_csr_pending_or_node_ready(decision)
    )


def _make_node_ready_step(decision: ReplaceDecision) -> Step:
    explanation = "etcd starts only on a Ready node."
    return _make_wait_step("node", "Wait until the node is Ready", explanation, _check_node_ready(decision))


def _make_wait_step(key: str, title: str, explanation: str, verify: Check) -> Step:
    """Build a step that changes nothing and waits until ``verify`` passes."""
    return Step(
        key=key,
        title=title,
        explanation=explanation,
        action=LocalWork(do_nothing),
        goal=Goal(verify, NODE_JOIN_TIMEOUT, needs_pod=False),
        changes=(),
    )


@deferred
def _check_csr_pending_or_node_ready(context: StepContext, decision: ReplaceDecision) -> CheckResult:
    """Check that a certificate request is pending or that the node is Ready."""
    ready = _check_new_node(decision, context)
    if ready.allowed:
        return ready
    pending = csr_steps.make_pending_request_check(decision)(context)
    if pending.allowed:
        return pending
    result = machine_checks.add_machine_progress(context, decision, ready)
    return replace(result, reason=Advice(result.reason, _describe_guard(context.view())))


def _describe_guard(view: ClusterView) -> str:
    if is_guard_needed_now(view):
        return advise_enabling_by_hand(view).message
    if is_guard_blocking(view.platform.seen_etcd_operator, assess_cluster(view).health):
        return EXPECTED_REFUSAL_NOTE
    return ""


@deferred
def _check_node_ready(context: StepContext, decision: ReplaceDecision) -> CheckResult:
    """Check that the new node is Ready, and that no NotReady node with the old name holds up the rollout."""
    view = context.view()
    state = _check_new_node(decision, context)
    nodes = view.platform.nodes
    if not state.allowed or isinstance(nodes, Unknown) or decision.keeps_node_for_successor:
        return state
    # The old host may have registered its node again before it was powered off.
    other_names = [node.name for node in nodes if node.name != decision.target.name]
    obstacle = node_steps.describe_unready_nodes(view, other_names)
    return CheckResult(False, f"{state.reason} {obstacle}") if obstacle else state


def _check_new_node(decision: ReplaceDecision, context: StepContext) -> CheckResult:
    """Check that there is a Ready control plane node that does not belong to a remaining member."""
    nodes = context.view().platform.nodes
    if isinstance(nodes, Unknown):
        return CheckResult(False, describe_api_wait(nodes))
    new_nodes = [node for node in nodes if node.name not in decision.other_node_names and not node.deleting]
    # Members replaced earlier in the same procedure have new nodes, too.
    all_ready_names = [node.name for node in new_nodes if node.ready]
    ready_names = all_ready_names[len(decision.replaced_earlier) :]
    if ready_names:
        return CheckResult(True, f"The node {ready_names[-1]} is Ready.")
    unready_nodes = [node for node in new_nodes if not node.ready]
    if unready_nodes:
        # Prefer a node with another name, because one with the old name may be the old node.
        unready = min(unready_nodes, key=lambda node: node.name == decision.target.name)
        reason = f" ({sanitize(unready.reason, 80)})" if unready.reason else ""
        advice = _advise_on_unready_node(decision, context, unready)
        return CheckResult(False, Advice(f"The node {unready.name} is not Ready yet{reason}.", advice))
    if decision.may_reuse_name or decision.platform.existing_host:
        return CheckResult(
            False,
            "There is no new node yet. If the new host was already running when the old node was deleted, "
            "restart its kubelet.",
        )
    return CheckResult(False, "There is no new node yet.")


def _advise_on_unready_node(decision: ReplaceDecision, context: StepContext, node: NodeFacts) -> str:
    """A new Node with the old name is not Ready at first either, and must be kept."""
    if not decision.may_reuse_name or node.name != decision.target.name:
        return ""
    if not node.is_kubelet_silent and not _is_older_than_installation(decision, context, node):
        return ""
    return Advice(
        "A node object that is older than its rebuilt host never becomes Ready. In that case, the host's "
        "kubelet needs a restart once that object is gone.",
        advise_node_deletion(context.view(), node.name),
    )


def _is_older_than_installation(decision: ReplaceDecision, context: StepContext, node: NodeFacts) -> bool:
    if decision.platform.existing_host:  # it was installed before this run
        return False
    return (node.changed_at or 0.0) < context.get_step_history(decision.format_step_key("host")).reached_at
