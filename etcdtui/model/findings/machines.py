"""Rules about the Machine API: a machine set that creates no successor, and a voter's faulty Machine."""

import json
import shlex
from collections.abc import Iterator, Sequence
from functools import partial

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.guidance.next_step import NextStep, NextStepKind, make_manual_step
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.model.cluster.health import ClusterHealth, HealthLevel
from etcdtui.model.cluster.nodes import join_nodes
from etcdtui.model.cluster.platform import MachineFacts, NodeFacts
from etcdtui.model.cluster.shared_hosts import find_shared_hosts
from etcdtui.model.cluster.unread_sources import may_procedure_be_running
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding, Rule, Severity
from etcdtui.model.membership.members import Member
from etcdtui.model.problems.ordering import list_problems
from etcdtui.model.sources.evidence_rows import make_rows
from etcdtui.model.sources.unknown import Unknown, get_seen, is_absent
from etcdtui.text import sanitize

LINK_OVERDUE_SECONDS = 600.0  # the node-link controller takes seconds, but is restarted in an update
_NAMESPACE_OPTION = "-n openshift-machine-api"


def check_machine_set(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report an active machine set that lacks a Machine and will not create one."""
    platform = view.platform
    machine_set, machines = get_seen(platform.machine_set, None), platform.machines
    if isinstance(machines, Unknown) or isinstance(platform.nodes, Unknown) or machine_set is None:
        return
    if sum(machine.is_usable for machine in machines) >= machine_set.replicas:
        return
    # The set can take hours to report this as its error. A run deletes a Node just before its Machine.
    is_blocked = not may_procedure_be_running(view) and any(
        machine.is_linked and not machine.deleting and is_absent(platform.find_node(machine.node))
        for machine in machines
    )
    if not (machine_set.fault or is_blocked):
        return
    step = _choose_machine_set_cure(view, health, machines)
    yield Finding(
        FindingCode.MACHINE_SET_STUCK,
        "machine-set",
        Severity.WARNING,
        "The control plane machine set is not creating the missing Machine.",
        make_rows(
            "Cause", machine_set.fault or "It creates nothing while the Node of any Machine is missing."
        ),
        step,
    )


def _choose_machine_set_cure(
    view: ClusterView, health: ClusterHealth, machines: Sequence[MachineFacts]
) -> NextStep:
    make_step = partial(NextStep, NextStepKind.MANUAL, problem=FindingCode.MACHINE_SET_STUCK)
    without_node = [m for m in machines if m.is_linked and is_absent(view.platform.find_node(m.node))]
    failed = [m for m in machines if m.failed and not (m.is_linked or m.deleting)]
    machine = min(without_node or failed, key=lambda candidate: candidate.deleting, default=None)
    if machine is None:
        return make_step(
            Advice(
                "To see why, run:", ShellCommand(f"oc describe controlplanemachineset {_NAMESPACE_OPTION}")
            )
        )
    name = sanitize(machine.name, 253)
    arguments = f"machine {_NAMESPACE_OPTION} {shlex.quote(name)}"
    reason = f"The Node of {name} is missing." if without_node else f"The machine {name} has failed."
    row = next((row for row in health.members if _may_run_on(row.member, machine)), None)
    command = ""
    if may_procedure_be_running(view):
        advice = "A running procedure may be dealing with this."
    elif row and row.is_voting and without_node and not machine.deleting:
        advice = f"Restart the kubelet on {sanitize(row.member.label)}, which registers it again."
    elif row and not row.is_voting and health.is_confirmed_by_etcd:
        advice = f"Diagnose {sanitize(row.member.label)} first."
    # A member may still run on it, and on bare metal the deletion erases the server.
    elif row or not health.is_confirmed_by_etcd or machine.deleting or machine.is_bare_metal:
        advice = Advice("To see its state, run:", ShellCommand(f"oc describe {arguments}"))
    else:
        command = f"oc delete {arguments}"
        advice = (
            Advice("If its host is gone for good, run:", ShellCommand(command))
            if without_node
            else Advice("Delete it:", ShellCommand(command))
        )
    return make_step(Advice(reason, advice), node=machine.node, command=command)


def _may_run_on(member: Member, machine: MachineFacts) -> bool:
    """A Machine that was never linked has only its addresses to go by."""
    return member.name == machine.node != "" or member.host_address in filter(None, machine.addresses)


def check_failed_machines(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report a healthy voter's Machine that has failed, as after the deletion of its BareMetalHost."""
    if health.level is not HealthLevel.HEALTHY or not health.is_confirmed_by_etcd:
        return
    machines = view.platform.machines
    if isinstance(machines, Unknown) or may_procedure_be_running(view):
        return
    if list_problems(view) or any(find_shared_hosts(machines)):  # these come first, and may be the cause
        return
    for node in join_nodes(view):
        machine = node.machine
        if node.row is None or machine is None or not machine.failed or node.is_being_deleted:
            continue
        key, code = WriteKey.EXCHANGE, FindingCode.MACHINE_FAILED
        message = view.hints.advise_node_command(key, node.name, "give it a successor", view.read_only)
        command = f"{key.command} {node.name}"
        yield Finding(
            code,
            f"failed-{machine.name}",
            Severity.WARNING,
            f"The Machine of {sanitize(node.name, 253)} is Failed, although its member is healthy.",
            make_rows("Machine", sanitize(machine.name, 253))
            + make_rows("Error", sanitize(machine.report) or "Its phase is Failed.")
            + make_rows("Risk", "The Machine API no longer manages this host."),
            NextStep(
                NextStepKind.EXCHANGE, message, node.member_id, node.name, command=command, problem=code
            ),
            node.name,
        )


def check_machine_links(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report a voter's Machine that has no nodeRef. The node-link controller can overlook a namesake Node."""
    if not health.is_confirmed_by_etcd or may_procedure_be_running(view):
        return
    machines = get_seen(view.platform.machines, ())
    voter_names = {row.member.name for row in health.members if row.is_voting}
    for node in get_seen(view.platform.nodes, ()):
        machine = _find_unlinked_machine(node, machines) if node.name in voter_names else None
        if machine is None or not (node.created_at and machine.created_at):
            continue
        if view.now - max(node.created_at, node.ready_changed_at, machine.created_at) < LINK_OVERDUE_SECONDS:
            continue
        name, node_name = sanitize(machine.name, 253), sanitize(node.name, 253)
        reference = {"kind": "Node", "name": node_name, "uid": sanitize(node.uid)}
        command = (
            f"oc patch machine {_NAMESPACE_OPTION} {shlex.quote(name)} --subresource=status --type=merge "
            f"-p {shlex.quote(json.dumps({'status': {'nodeRef': reference}}))}"
        )
        yield Finding(
            FindingCode.MACHINE_UNLINKED,
            f"unlinked-{machine.name}",
            Severity.WARNING,
            f"The machine {name} is not linked to its node {node_name}.",
            make_rows("Machine", "It has the node's address, but no nodeRef.")
            + make_rows("Risk", "If it were deleted, the etcd operator's hook would not protect the member."),
            make_manual_step("Link it", command),
            node.name,
        )


def _find_unlinked_machine(node: NodeFacts, machines: Sequence[MachineFacts]) -> MachineFacts | None:
    """Deleting a Machine deletes the Node that it refers to, so no other Machine may be this node's."""
    matches = [m for m in machines if node.address in m.addresses or (m.is_linked and m.node == node.name)]
    if len(matches) != 1 or not node.ready or node.deleting:
        return None
    is_shared = any(matches[0] in host.machines for host in find_shared_hosts(machines))
    return matches[0] if matches[0].provisioning and not is_shared else None


RULES: tuple[Rule, ...] = (check_machine_set, check_failed_machines, check_machine_links)
