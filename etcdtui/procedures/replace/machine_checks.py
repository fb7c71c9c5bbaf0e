"""Checks of the control plane's Machines, which other people and a machine set may change at any time."""

from etcdtui.advice_text import Advice, ShellCommand, punctuate
from etcdtui.errors import NotFound
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.operators.open_items import advise_binding_claim
from etcdtui.openshift import machine_api
from etcdtui.openshift.json_values import text_at
from etcdtui.openshift.machine_api import Machine, MachinePhase, describe_machine_set
from etcdtui.openshift.node_lists import fetch_control_plane_nodes
from etcdtui.procedures.cluster_checks import advise_new_plan
from etcdtui.procedures.engine.deferred import deferred, precheck
from etcdtui.procedures.engine.procedure import OBSTACLES_FACT, KubernetesApi, StepContext
from etcdtui.procedures.replace.checks import advise_abandoning, check_not_rejoined
from etcdtui.procedures.replace.decision import MachineReplacement, ReplaceDecision
from etcdtui.procedures.replace.steps.operator_steps import list_if_supported
from etcdtui.text import join_with_and, sanitize

OTHER_MACHINE_FACT = "other_machine"  # the planned Machine was not created, because another takes its place


@deferred
def check_deleted(context: StepContext, decision: ReplaceDecision) -> CheckResult:
    """Check that the old Machine is gone or is being deleted."""
    name = decision.platform.machine
    machine = _fetch_machine(context.get_api_client(), name)
    if machine is None:
        return CheckResult(True, f"The machine {name} is gone.")
    if machine.uid != decision.platform.machine_uid:
        return CheckResult(True, f"The old machine {name} is gone; a new one has its name.")
    if machine.deleting:
        return CheckResult(True, f"The machine {name} is being deleted.")
    return CheckResult(False, f"The machine {name} still exists.")


@deferred
def check_gone(context: StepContext, decision: ReplaceDecision) -> CheckResult:
    machine = fetch_old_machine(context, decision)
    if machine is None:
        return CheckResult(True, f"The machine {decision.platform.machine} is gone.")
    return CheckResult(False, machine.description)


def fetch_old_machine(context: StepContext, decision: ReplaceDecision) -> Machine | None:
    machine = _fetch_machine(context.get_api_client(), decision.platform.machine)
    return machine if machine and machine.uid == decision.platform.machine_uid else None


@precheck(Refusal.STATE_CHANGED)
def check_failed_machines_unused(context: StepContext, decision: ReplaceDecision) -> CheckResult:
    """Check that no member runs on the Node that a failed Machine would take with it."""
    member_names = {row.member.name for row in assess_cluster(context.view()).health.members}
    api = context.get_api_client()
    failed = [m for m in _list_live_machines(api) if m.uid in decision.platform.failed_machines.values()]
    for machine in failed:
        if member_names & {*machine.node_names}:
            return CheckResult(False, f"A member runs on the machine {machine.name}. {advise_new_plan()}")
    other_names = {machine.node for machine in failed} - {"", decision.target.name}
    for node in fetch_control_plane_nodes(api.get_list) if other_names else ():
        if node.ready and node.name in other_names:
            return CheckResult(False, f"The node {sanitize(node.name)} is Ready again. {advise_new_plan()}")
    return CheckResult(True, "No member runs on a failed machine.")


@deferred
def check_failed_machines_deleted(context: StepContext, decision: ReplaceDecision) -> CheckResult:
    uids = decision.platform.failed_machines
    for machine in _list_live_machines(context.get_api_client()):
        if machine.uid in uids.values():
            return CheckResult(False, f"The machine {machine.name} still exists.")
    return CheckResult(True, f"Deleted {join_with_and(list(uids))}.")


def add_machine_progress(context: StepContext, decision: ReplaceDecision, result: CheckResult) -> CheckResult:
    """Add the state of the new Machines to a result. Waiting does not help once all of them have failed."""
    if decision.platform.rebuild is MachineReplacement.BY_HAND:
        return result
    api = context.get_api_client()
    machines = [machine for machine in _list_live_machines(api) if not machine.node]
    # Somebody else may have provided the successor, if the planned one is not among them.
    planned_name = text_at(decision.platform.successor, "metadata", "name") or decision.platform.existing_host
    if decision.platform.bare_metal or any(machine.name == planned_name for machine in machines):
        machines = [machine for machine in machines if machine.name == planned_name]
    messages = [result.reason, *(machine.description for machine in machines)]
    obstacles = [claim for machine in machines for claim in machine.unbound_claims]
    if obstacles:
        messages.append(punctuate(advise_binding_claim(obstacles[0], context.view().hints)))
    if decision.platform.rebuild is MachineReplacement.MACHINE_SET:
        messages.append(describe_machine_set(list_if_supported(api, machine_api.MACHINE_SETS_PATH)))
        if not machines:  # the set fails on a deleted Machine without a Node, but says so only much later
            messages += [machine.description for machine in _list_machines(api) if machine.deleting]
        blockers = {} if machines else _explain_machine_set_blockers(context)
        messages += blockers.values()
        obstacles += blockers
    if machines and not any(machine.is_usable for machine in machines):
        messages.append(advise_new_plan())
        obstacles += [machine.name for machine in machines]
    return CheckResult(False, Advice(*messages), {OBSTACLES_FACT: obstacles} if obstacles else {})


def _explain_machine_set_blockers(context: StepContext) -> dict[str, str]:
    """Say what to do about each Machine whose Node is gone. A set creates nothing while there is one."""
    api = context.get_api_client()
    machines = _list_live_machines(api)
    node_names = {node.name for node in fetch_control_plane_nodes(api.get_list)}
    member_list = context.view().members.value
    advice: dict[str, str] = {}
    for machine in machines:
        if member_list is None or not machine.node or machine.node in node_names:
            continue
        name, node = sanitize(machine.name), sanitize(machine.node)
        step: str = Advice(
            "If its host is gone for good, run:",
            ShellCommand(f"oc delete machine -n {machine_api.NAMESPACE} {name}", is_held=True),
        )
        if any(member.name == machine.node for member in member_list.members):
            step = f"Restart the kubelet on {node}, which registers it again."
        advice[machine.name] = Advice(
            f"The machine set creates nothing while the Node of {name} is missing.", step
        )
    return advice


@precheck(Refusal.STATE_CHANGED)
def check_deletable(context: StepContext, decision: ReplaceDecision) -> CheckResult:
    """Check that no member runs on the old Machine, and that it will be replaced as planned."""
    name, api = decision.platform.machine, context.get_api_client()
    machine = fetch_old_machine(context, decision)
    if machine is None or machine.deleting:
        return CheckResult(True, f"The machine {name} is already deleted.")
    if machine.node and machine.node != decision.target.name:
        return CheckResult(
            False,
            f"The machine {name} now belongs to {sanitize(machine.node)}, not to {decision.name}. "
            f"{advise_abandoning()}",
            code=Refusal.OTHER_HOST,
        )
    if decision.platform.rebuild is MachineReplacement.MACHINE_SET and not _is_machine_set_active(api):
        return CheckResult(
            False,
            Advice(
                f"The control plane machine set is no longer active, so nothing would replace {name}. "
                "Set its state to Active, then try again:",
                ShellCommand(f"oc edit controlplanemachineset -n {machine_api.NAMESPACE}"),
            ),
        )
    return check_not_rejoined(decision, context.view())


@deferred
def check_replacement_exists(context: StepContext, decision: ReplaceDecision) -> CheckResult:
    """Check that no Machine has to be created, whoever has provided the new one."""
    name, api = decision.platform.successor["metadata"]["name"], context.get_api_client()
    if _fetch_machine(api, name):
        return CheckResult(True, f"The machine {name} exists.")
    usable = [machine.name for machine in _list_live_machines(api) if not _is_unusable(decision, machine)]
    if len(usable) >= _count_planned_machines(decision, context):
        reason = f"the control plane already has {sanitize(join_with_and(usable), 400)}"
    elif _is_machine_set_active(api):
        reason = "the control plane machine set is now active, and creates the new machine"
    else:
        return CheckResult(False, f"There is no machine {name} yet.")
    return CheckResult(True, f"{name} is not needed: {reason}.", {OTHER_MACHINE_FACT: True})


@precheck(Refusal.STATE_CHANGED)
def check_machine_count(context: StepContext, decision: ReplaceDecision) -> CheckResult:
    """Check that the Machine that is still to be created would not be one too many."""
    machines = _list_live_machines(context.get_api_client())
    if decision.is_exchange or decision.keeps_node_for_successor:  # the old one goes later
        machines = [machine for machine in machines if machine.uid != decision.platform.machine_uid]
    planned_count = _count_planned_machines(decision, context)
    if len(machines) < planned_count:
        return CheckResult(True, f"The control plane has {len(machines)} of {planned_count} machines.")
    replacement = check_replacement_exists(decision)(context)
    if replacement.allowed:
        return replacement
    unusable = " ".join(sanitize(machine.name) for machine in machines if _is_unusable(decision, machine))
    return CheckResult(
        False,
        Advice(
            f"The control plane already has {len(machines)} machines. Delete the failed one, then try again:",
            ShellCommand(f"oc delete machine -n {machine_api.NAMESPACE} {unusable}"),
        ),
    )


def _count_planned_machines(decision: ReplaceDecision, context: StepContext) -> int:
    # Another member may have been missing when the plan was made.
    replicas = context.view().last_platform.seen_etcd_operator.replicas
    return max(decision.final_voter_count, decision.platform.size, replicas)


def _is_unusable(decision: ReplaceDecision, machine: Machine) -> bool:
    """Return whether this is the old Machine, or one whose host could not be created."""
    never_started = machine.phase is MachinePhase.FAILED and not machine.node
    return never_started or machine.uid == decision.platform.machine_uid


def _list_live_machines(api: KubernetesApi) -> list[Machine]:
    return [machine for machine in _list_machines(api) if not machine.deleting]


def _list_machines(api: KubernetesApi) -> list[Machine]:
    machines = map(machine_api.parse_machine, api.get_list(machine_api.MACHINES_PATH))
    return [machine for machine in machines if machine and machine.control_plane]


def _fetch_machine(api: KubernetesApi, name: str) -> Machine | None:
    try:
        return machine_api.parse_machine(api.get(machine_api.build_machine_path(name)))
    except NotFound:
        return None


def _is_machine_set_active(api: KubernetesApi) -> bool:
    return machine_api.has_active_machine_set(list_if_supported(api, machine_api.MACHINE_SETS_PATH))
