"""What must hold before a host or its Machine is changed."""

import shlex
from collections.abc import Mapping

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.current_hints import format_key
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.openshift.api_objects import parse_nodes
from etcdtui.openshift.bare_metal.hosts import Fleet, parse_host
from etcdtui.openshift.bare_metal.manifests import KEEP_DISKS
from etcdtui.openshift.machine_api import NAMESPACE
from etcdtui.openshift.oc_command import build_oc_command
from etcdtui.procedures.engine.deferred import precheck
from etcdtui.procedures.engine.procedure import StepContext
from etcdtui.procedures.replace import checks
from etcdtui.procedures.replace.bare_metal.decision import BareMetalDecision, NewHost, OldHost
from etcdtui.procedures.replace.bare_metal.new_server import describe_duplicate
from etcdtui.procedures.replace.bare_metal.reading import fetch_fleet
from etcdtui.procedures.replace.decision import ReplaceDecision
from etcdtui.text import join_with_and

MACHINE_LOG_COMMAND = f"oc logs -n {NAMESPACE} deploy/machine-api-controllers -c machine-controller"


def get_hosts(decision: ReplaceDecision) -> BareMetalDecision:
    assert decision.platform.bare_metal is not None
    return decision.platform.bare_metal


def advise_planning_again() -> str:
    return f"Stop, abandon this run ({format_key(WriteKey.ABANDON)}) and plan again."


def _refuse(reason: str) -> CheckResult:
    return CheckResult(False, f"{reason} {advise_planning_again()}")


@precheck(Refusal.OTHER_HOST)
def check_old_host_unused(context: StepContext, decision: ReplaceDecision, old: OldHost) -> CheckResult:
    """Check that neither a running member nor another Node or Machine is on the host."""
    listed = context.view().members.value
    members = (*decision.remaining_members, *(listed.members if listed else ()))
    fleet = fetch_fleet(context.get_api_client(), members, decision.target.name)
    host = fleet.find_host(old.name, old.uid)
    if host is None or host.deleting:
        return CheckResult(True, f"The host {old.name} is deleted.")
    consumer = fleet.find_machine(host.consumer)
    if consumer and not consumer.control_plane:  # the steps then change nothing
        return CheckResult(True, f"The host {old.name} now belongs to a worker.")
    if user := fleet.describe_user(host, _list_old_uids(fleet, decision)):
        return _refuse(f"The host {old.name} is now used by {user}, so it is left alone.")
    if old.is_attempt or fleet.find_host_of_node(decision.target.name) not in (host, None):
        return CheckResult(True, f"No member runs on the host {old.name}.")
    if checks.check_member_removed(decision)(context).allowed:
        return checks.check_not_rejoined(decision, context.view())
    return checks.check_member_down(decision)(context)


def _list_old_uids(fleet: Fleet, decision: ReplaceDecision) -> tuple[str, ...]:
    """Include a Node that the old host has registered again unless Ready, and a lost successor's if down."""
    hosts = get_hosts(decision)
    lost_names = {old.attempt_node for old in hosts.old_hosts} & decision.platform.blocking_nodes.keys()
    uids = [
        node.uid
        for node in parse_nodes(list(fleet.nodes.values()))
        if (node.name == decision.target.name and not node.ready)
        or (node.name in lost_names and node.is_kubelet_silent)
    ]
    return (*hosts.old_uids, *uids)


@precheck(Refusal.OTHER_HOST)
def check_machines_own_nothing(
    context: StepContext, decision: ReplaceDecision, uids: Mapping[str, str]
) -> CheckResult:
    """Check that deleting the Machines deprovisions no host, and deletes no other member's Node."""
    fleet = fetch_fleet(context.get_api_client())
    member_names = {member.name for member in decision.remaining_members if member.name}
    for machine in fleet.machines:
        if uids.get(machine.name) != machine.uid or machine.deleting:
            continue
        host = fleet.find_host_of_machine(machine)
        if host and host.consumer == machine.name and not host.deleting:
            return _refuse(f"Deleting the machine {machine.name} would deprovision the host {host.name}.")
        if machine.node in member_names - {decision.target.name}:
            return _refuse(f"Deleting the machine {machine.name} would delete the node {machine.node}.")
    return CheckResult(True, "The old machines have no host.")


@precheck(Refusal.STATE_CHANGED)
def check_new_host_free(context: StepContext, decision: ReplaceDecision, new: NewHost) -> CheckResult:
    """Check that nobody else has taken or registered the chosen server, or provided another Machine."""
    fleet, planned = fetch_fleet(context.get_api_client()), get_hosts(decision)
    host = fleet.find_host(new.name, new.uid)
    for machine in fleet.machines:
        is_known = machine.name in planned.kept_machines or machine.uid in planned.old_uids
        is_planned = machine.name == new.machine and host and fleet.find_host_of_machine(machine) == host
        if machine.control_plane and not (is_known or is_planned or machine.deleting):
            return _refuse(f"Somebody else has created the machine {machine.name}.")
    if host is None and new.uid:
        return _refuse(f"The host {new.name} was deleted.")
    if host and host.consumer != new.machine:
        consumer = fleet.find_machine(host.consumer)
        if not new.uid or (consumer and consumer.uid not in planned.old_uids):
            return _refuse(f"The host {new.name} now belongs to {host.consumer or 'somebody else'}.")
    if host is None and (duplicate := describe_duplicate(fleet, parse_host(new.manifest), fleet.hosts)):
        return _refuse(f"The new server cannot be registered. {duplicate}")
    return CheckResult(True, f"The host {new.name} is free for {new.machine}.")


@precheck(Refusal.STATE_CHANGED)
def check_machine_missing(context: StepContext, decision: ReplaceDecision, new: NewHost) -> CheckResult:
    """Check that the new Machine is not one too many. Machines that share a host count once."""
    fleet, old_uids = fetch_fleet(context.get_api_client()), get_hosts(decision).old_uids
    # The plan leaves a lost successor's Machine alone if something else still used its host.
    kept_names = decision.platform.failed_nodes.keys() - decision.platform.failed_machines.keys()
    usable = [machine for machine in fleet.machines if machine.control_plane and machine.is_usable]
    others = [machine for machine in usable if machine.uid not in old_uids or machine.name in kept_names]
    host_uids = {host.uid for machine in others if (host := fleet.find_host_of_machine(machine))}
    if fleet.find_machine(new.machine) or len(host_uids) < decision.platform.size:
        return CheckResult(True, f"The control plane has a place for {new.machine}.")
    return _refuse(f"The control plane already has the machines {join_with_and([m.name for m in others])}.")


@precheck(Refusal.STATE_CHANGED)
def check_no_unplanned_erasure(context: StepContext, decision: ReplaceDecision) -> CheckResult:
    """Check that the deletion of the old Machine, once it goes ahead, erases only as announced."""
    is_announced = decision.is_removed_by_operator
    may_erase = {
        old.uid for old in get_hosts(decision).old_hosts if is_announced and old.is_erased_on_release
    }
    fleet = fetch_fleet(context.get_api_client())
    machine = fleet.find_machine(decision.platform.machine)
    host = fleet.find_host_of_machine(machine) if machine and (is_announced or machine.deleting) else None
    if host and host.is_erased_on_release and host.uid not in may_erase:
        command = shlex.join(build_oc_command("patch", host.path, {"spec": KEEP_DISKS}))
        return CheckResult(
            False,
            Advice(
                f"This would erase all disks of {host.name}. Turn cleaning off, then try again:",
                ShellCommand(command),
            ),
        )
    return CheckResult(True, "No other disks are erased than planned.")
