"""Replacement of a failed member's machine, through the Machine API or by the user."""

from __future__ import annotations

import shlex
from dataclasses import replace

from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.cluster.view import API_MAX_AGE_SECONDS, ClusterView
from etcdtui.openshift import oc_command
from etcdtui.openshift.machine_api import MACHINES_PATH, build_machine_path, format_yaml
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.deferred import deferred
from etcdtui.procedures.engine.procedure import (
    Check,
    Gate,
    Goal,
    LocalWork,
    ManualTask,
    Reporter,
    Step,
    StepContext,
)
from etcdtui.procedures.engine.retry import retry_while_unreachable
from etcdtui.procedures.replace import csr_steps, machine_checks, node_steps
from etcdtui.procedures.replace.checks import do_nothing
from etcdtui.procedures.replace.decision import MachineReplacement, ReplaceDecision
from etcdtui.procedures.replace.operator_steps import (
    NEW_MEMBER_PHASE,
    confirm_unless_done,
    delete_by_uid,
)
from etcdtui.procedures.states import GateKind
from etcdtui.text import sanitize

MACHINE_BOOT_TIMEOUT = 1800.0  # seconds for a machine to be created and to boot
NODE_JOIN_TIMEOUT = 600.0


def make_machine_steps(decision: ReplaceDecision) -> tuple[Step, ...]:
    """Build the steps that delete the machine, create a new one and wait for its node.

    There are no steps if the machine stays.
    """
    rebuild = decision.platform.rebuild
    if rebuild is MachineReplacement.NONE:
        return ()
    machine_steps: list[Step] = []
    if (
        rebuild in {MachineReplacement.MACHINE_API, MachineReplacement.MACHINE_SET}
        and decision.platform.machine
    ):
        machine_steps.append(_make_delete_machine_step(decision))
    if rebuild is MachineReplacement.MACHINE_API:
        machine_steps += [_make_show_machine_step(decision), _make_create_machine_step(decision)]
    if not decision.platform.operator:
        return (*machine_steps, _make_new_host_step(decision))
    join_steps = [
        _make_new_host_step(decision),
        csr_steps.make_approval_step(decision, "csr client", "Approve the host's client certificate"),
        _make_node_registration_step(decision),
        csr_steps.make_approval_step(decision, "csr serving", "Approve the host's serving certificate"),
        _make_node_ready_step(decision),
    ]
    if rebuild is MachineReplacement.BY_HAND:
        join_steps += node_steps.make_late_node_deletion_steps(decision)
        phase = "Rebuild the host, let it join"
    else:
        phase = "Let the new host join"
    return (*machine_steps, *(replace(step, phase=phase) for step in join_steps))


def make_late_approval_steps(decision: ReplaceDecision) -> tuple[Step, ...]:
    """Build one more approval step: a node may be Ready before it requests its serving certificate."""
    if not decision.gets_new_node:
        return ()
    return (
        replace(
            csr_steps.make_approval_step(decision, "csr late", "Approve late certificate requests"),
            phase=NEW_MEMBER_PHASE,
        ),
    )


def _make_delete_machine_step(decision: ReplaceDecision) -> Step:
    """Build the step that deletes the old Machine, after the user has typed its name."""
    name, uid = decision.platform.machine, decision.platform.machine_uid
    what_follows = (
        "The control plane machine set creates a new one."
        if decision.platform.rebuild is MachineReplacement.MACHINE_SET
        else "The next step creates a new one."
    )

    check_deleted = machine_checks.check_deleted(decision)

    def delete_machine(context: StepContext, report: Reporter) -> CheckResult:
        api = retry_while_unreachable(report, context.get_api_client)
        if not retry_while_unreachable(report, lambda: check_deleted(context)).allowed:
            delete_by_uid(api, build_machine_path(name), uid, report)
        return retry_while_unreachable(report, lambda: check_deleted(context))

    gate = Gate(
        GateKind.PHRASE,
        name,
        f"Delete the machine {name}? Its host and disk will be lost.",
        facts=(("Member", decision.name), ("Then", what_follows)),
        action="Delete",
    )
    return Step(
        key="machine old",
        title=f"Delete the machine {name}",
        explanation=f"{decision.name} ran on it. Its host and disk are deleted with it. {what_follows}",
        action=LocalWork(
            delete_machine, argv=oc_command.build_oc_command("delete", build_machine_path(name))
        ),
        gate=gate,
        make_gate=confirm_unless_done(check_deleted, gate),
        already_done=check_deleted,
        cancel_note="A deletion that has started continues.",
        changes=(StepChange(f"the machine {name} is deleted, with its host and disk", "cannot be undone"),),
    )


def _make_show_machine_step(decision: ReplaceDecision) -> Step:
    def print_manifest(context: StepContext, report: Reporter) -> CheckResult:
        for line in format_yaml(decision.platform.successor).splitlines():
            report.log(line)
        return CheckResult(True, "The output shows the new machine.")

    return Step(
        key="machine shown",
        title="Show the new machine",
        explanation=f"It is a copy of {decision.platform.machine} with a new name.",
        action=LocalWork(print_manifest),
        phase="Create the new machine",
        changes=(),
    )


def _make_create_machine_step(decision: ReplaceDecision) -> Step:
    """Build the step that creates the new Machine from the planned manifest, unless there is a new one."""
    body = decision.platform.successor
    name = str(body["metadata"]["name"])
    check_exists = machine_checks.check_replacement_exists(decision)

    def create_machine(context: StepContext, report: Reporter) -> CheckResult:
        api = retry_while_unreachable(report, lambda: context.get_api_client())

        def create_if_missing() -> None:
            if check_exists(context).allowed:
                return
            report.check_before_change()
            # That can take a while, and the API would not reject a second Machine with another name.
            if not check_exists(context).allowed:
                api.create(MACHINES_PATH, body)

        retry_while_unreachable(report, create_if_missing)
        return retry_while_unreachable(report, lambda: check_exists(context))

    gate = Gate(
        GateKind.CONFIRM,
        prompt=f"Create the machine {name}?",
        facts=(("Copy of", f"{decision.platform.machine} (press d to see it in full)"),),
        action="Create",
    )
    return Step(
        key="machine new",
        title=f"Create the machine {name}",
        explanation=f"It is a copy of {decision.platform.machine} with a new name.",
        action=LocalWork(create_machine, argv=oc_command.build_oc_command("create", MACHINES_PATH, body)),
        phase="Create the new machine",
        gate=gate,
        make_gate=confirm_unless_done(check_exists, gate),
        already_done=check_exists,
        cancel_note="A machine that has been requested is still created.",
        changes=(
            StepChange(
                f"the machine {name} is created",
                shlex.join(oc_command.build_oc_command("delete", build_machine_path(name))),
            ),
        ),
    )


def _make_new_host_step(decision: ReplaceDecision) -> Step:
    """Build the step that waits until the new host asks to join. The user may have to rebuild it."""
    rebuild = decision.platform.rebuild
    by_hand = rebuild is MachineReplacement.BY_HAND
    if by_hand:
        title = "Rebuild the host"
        explanation = _describe_manual_rebuild(decision)
    else:
        title = "Wait for the new host"
        explanation = "It boots and asks to join the cluster, which takes minutes."
    return Step(
        key="host",
        title=title,
        explanation=explanation,
        action=ManualTask() if by_hand else LocalWork(do_nothing),
        goal=Goal(_check_csr_pending_or_node_ready(decision), MACHINE_BOOT_TIMEOUT),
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
        goal=Goal(verify, NODE_JOIN_TIMEOUT),
        changes=(),
    )


def _describe_manual_rebuild(decision: ReplaceDecision) -> str:
    node = decision.target.name
    if not decision.platform.operator:
        return (
            f"Install a new host in place of {node}, the same way as the old one. Give it the same name "
            f"and address, and leave {decision.layout.resolve(decision.layout.data)} empty."
        )
    return (
        f"Boot a new host with empty disks and the control plane's Ignition config, the way {node} was built "
        "(BMC, PXE or ISO). Power the old host off first: it must not start again with its old disk."
    )


@deferred
def _check_csr_pending_or_node_ready(context: StepContext, decision: ReplaceDecision) -> CheckResult:
    """Check that a certificate request is pending or that the node is Ready."""
    ready = check_new_node(decision, context.view())
    if ready.allowed or not decision.platform.operator:
        return ready
    pending = csr_steps.make_pending_request_check(decision)(context)
    return pending if pending.allowed else ready


@deferred
def _check_node_ready(context: StepContext, decision: ReplaceDecision) -> CheckResult:
    """Check that the new node is Ready, and that no NotReady node with the old name holds up the rollout."""
    view = context.view()
    state = check_new_node(decision, view)
    facts = view.api.get_if_fresh(view.now, API_MAX_AGE_SECONDS)
    if not state.allowed or facts is None or decision.platform.node_uid is None:
        return state
    # The old host may have registered its node again before it was powered off.
    other_names = [node.name for node in facts.nodes if node.name != decision.target.name]
    obstacle = node_steps.describe_unready_nodes(view, other_names)
    return CheckResult(False, f"{state.reason} {obstacle}") if obstacle else state


def check_new_node(decision: ReplaceDecision, view: ClusterView) -> CheckResult:
    """Check that there is a Ready control plane node that does not belong to a remaining member."""
    if not decision.platform.operator:
        host = next((candidate for candidate in view.hosts if candidate.name == decision.host), None)
        if host is not None and host.link.problem is None and host.link.read_at is not None:
            return CheckResult(True, f"{decision.host} answers {host.access_method.via_phrase}.")
        return CheckResult(False, f"{decision.host or decision.name} does not answer yet.")
    facts = view.api.get_if_fresh(view.now, API_MAX_AGE_SECONDS)
    if facts is None:
        return CheckResult(False, "The API does not answer; waiting for it.")
    remaining_names = {member.name for member in decision.remaining_members}
    new_nodes = [node for node in facts.nodes if node.name not in remaining_names]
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
        advice = _advise_on_unready_node(decision, unready.name)
        return CheckResult(False, f"The node {unready.name} is not Ready yet{reason}.{advice}")
    if decision.platform.rebuild is MachineReplacement.BY_HAND:
        return CheckResult(
            False,
            "There is no new node yet. If the new host was already running when the old node was deleted, "
            "restart its kubelet.",
        )
    return CheckResult(False, "There is no new node yet.")


def _advise_on_unready_node(decision: ReplaceDecision, name: str) -> str:
    if decision.platform.rebuild is not MachineReplacement.BY_HAND or name != decision.target.name:
        return ""
    return (
        " A node object that is older than its rebuilt host never becomes Ready. In that case delete it, "
        f"then restart the host's kubelet: oc delete node {name}"
    )
