"""The steps and checks that retire a healthy member once its successor votes."""

from dataclasses import replace

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.errors import NotAllowed
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.failure_evidence import collect_view_evidence
from etcdtui.model.membership.members import Member
from etcdtui.model.obstacles.obstacle import Action, ObstacleKind, find_blocker
from etcdtui.model.sources.unknown import Unknown, UnknownReason, list_unknown
from etcdtui.openshift import machine_api
from etcdtui.openshift.machine_api import Machine, MachinePhase
from etcdtui.openshift.node_lists import fetch_nodes
from etcdtui.procedures.cluster_checks import advise_new_plan, describe_api_wait
from etcdtui.procedures.engine.conditions import CheckState, get_check_state, refuse_as_unknown
from etcdtui.procedures.engine.deferred import deferred, precheck
from etcdtui.procedures.engine.effects import Effect
from etcdtui.procedures.engine.procedure import (
    OBSTACLES_FACT,
    Gate,
    Goal,
    LocalWork,
    ManualCommand,
    ManualTask,
    Step,
    StepContext,
)
from etcdtui.procedures.obstacle_checks import (
    Intent,
    refuse_for,
)
from etcdtui.procedures.operator.goals import check_control_plane_settled
from etcdtui.procedures.operator.wait import OperatorWait
from etcdtui.procedures.pod_watch import WatchedPods, is_any_node, watch_pods
from etcdtui.procedures.replace import checks, machine_checks
from etcdtui.procedures.replace.decision import MachineReplacement, ReplaceDecision
from etcdtui.procedures.replace.host_names import describe_kept_hosts, describe_old_host
from etcdtui.procedures.replace.steps import machine_steps
from etcdtui.procedures.replace.steps.operator_steps import NEW_MEMBER_PHASE, list_if_supported
from etcdtui.procedures.states import GateKind
from etcdtui.text import join_with_and, sanitize

RETIREMENT_PHASE = "Retire the old member"
POWER_OFF_TIMEOUT = 1800.0  # seconds, including the drain


def make_settle_step() -> Step:
    return Step(
        key="settle",
        title="Wait for the rollout",
        explanation="No host may go down while the operators restart their pods one by one.",
        phase=NEW_MEMBER_PHASE,
        action=LocalWork(checks.do_nothing),
        goal=watch_pods(OperatorWait(check_control_plane_settled).as_goal(), WatchedPods(is_any_node)),
        changes=(),
        skippable=False,
    )


def make_delete_machine_step(decision: ReplaceDecision, host_summary: str) -> Step:
    explanation = "The etcd operator keeps the member until its successor votes, and then removes it."
    if decision.leaves_before_successor or not decision.needs_successor:
        explanation = "The etcd operator removes the member at once, because enough others vote."
    gate = Gate(
        GateKind.PHRASE,
        decision.platform.machine,
        f"Delete the machine {decision.platform.machine}? This cannot be undone.",
        facts=(("Member", f"{decision.name}, healthy"), ("Host", host_summary), ("Then", explanation)),
        action="Delete",
    )
    return replace(
        machine_steps.make_delete_machine_step(decision),
        explanation=explanation,
        gate=gate,
        skippable=False,
    )


def make_await_removal_step(decision: ReplaceDecision) -> Step:
    return Step(
        key="removed",
        title=f"Wait until {decision.name} is removed",
        explanation="The etcd operator removes it when all members are healthy and no rollout is running. "
        "Do not remove the Machine's hook.",
        phase=RETIREMENT_PHASE,
        action=LocalWork(checks.do_nothing),
        goal=watch_pods(
            OperatorWait(members=checks.check_member_removed(decision)).as_goal(),
            WatchedPods(lambda node: node != decision.name),
        ),
        changes=(),
        cancel_note="The operator continues.",
        skippable=False,
    )


def make_power_off_step(decision: ReplaceDecision) -> Step:
    """Build the step in which the user stops the old host. The operator would add a running one again."""
    commands = (
        ManualCommand(f"oc adm drain {decision.name} --ignore-daemonsets --delete-emptydir-data --force"),
        ManualCommand("sudo systemctl poweroff", decision.host),
    )
    kept_hosts = describe_kept_hosts(
        decision, also="the new host" if decision.is_exchange and decision.needs_successor else ""
    )
    return Step(
        key="power off",
        title=f"Drain and power off {decision.name}",
        explanation=f"Power off {describe_old_host(decision)}, and take it out of the load balancers. "
        f"Keep {kept_hosts} running. {decision.platform.note}".strip(),
        action=ManualTask(commands),
        effects=Effect.POWERS_OFF_HOST,
        already_done=_check_powered_off(decision),
        goal=Goal(_check_powered_off(decision), POWER_OFF_TIMEOUT, needs_pod=False),
        skippable=False,
    )


@deferred
def _check_powered_off(context: StepContext, decision: ReplaceDecision) -> CheckResult:
    view = context.view()
    others = checks.check_others_healthy(decision)(context)
    if not others.allowed and decision.is_exchange:
        message = f"Keep {decision.name} running, or start it again. {others.reason}"
        is_certain = get_check_state(others) is CheckState.BROKEN
        return CheckResult(False, message, {OBSTACLES_FACT: ["another member"]} if is_certain else {})
    node = view.platform.find_node(decision.target.name)
    if isinstance(node, Unknown) and node.reason is UnknownReason.NOT_NEEDED:  # its member is gone
        nodes = fetch_nodes(context.get_api_client().get_list, [decision.target.name], is_large=True)
        node = next(
            (n for n in (*nodes.control_plane, *nodes.others) if n.name == decision.target.name), None
        )
    if isinstance(node, Unknown):
        return CheckResult(False, describe_api_wait(node))
    if node and not node.is_kubelet_silent:
        return CheckResult(False, f"The kubelet of {decision.name} is still reporting.")
    evidence = collect_view_evidence(view, decision.target)
    if sign_of_life := next((item.description for item in evidence if not item.is_down), ""):
        return CheckResult(False, f"So far {sign_of_life}.")
    return CheckResult(True, f"{decision.name} no longer answers.")


@precheck(Refusal.MEMBER_UNHEALTHY)
def check_all_members_healthy(context: StepContext, decision: ReplaceDecision) -> CheckResult:
    """Check the old member too, because the operator adds none while any is unhealthy."""
    view, member_id = context.view(), decision.target.id
    obstacles = Intent(Action.EXCHANGE, member_id, decision.name).list_obstacles(view)
    blocker = find_blocker(obstacle for obstacle in obstacles if member_id in obstacle.member_ids)
    if blocker and blocker.kind is ObstacleKind.UNKNOWN:
        return refuse_for(blocker)
    health = assess_cluster(view).health
    if blocker or (health.members and health.find_member(member_id) is None):
        return CheckResult(False, f"{decision.name} is no longer a healthy member. {advise_new_plan()}")
    if 0 < health.quorum.voters < decision.platform.size:
        return CheckResult(False, f"A member is missing, and must be replaced first. {advise_new_plan()}")
    return checks.check_others_healthy(decision)(context)


@precheck(Refusal.QUORUM_AT_RISK)
def check_deletion_is_orderly(context: StepContext, decision: ReplaceDecision) -> CheckResult:
    """Check that deleting the Machine leaves its member running until the operator has removed it."""
    machine, api = machine_checks.fetch_old_machine(context, decision), context.get_api_client()
    if machine is None or machine.deleting or checks.check_member_removed(decision)(context).allowed:
        return CheckResult(True, f"{decision.name} is already leaving.")
    obstacle = ""
    if refusal := refuse_unless_hook_holds(machine, decision.target):
        is_failed = machine.phase is MachinePhase.FAILED  # a new plan does without the hook
        obstacle = Advice(refusal.message, advise_new_plan() if is_failed else refusal.hint)
    view = context.view()
    if unread := list_unknown(view.platform.nodes, view.platform.machines):
        return refuse_as_unknown(describe_api_wait(*unread), Refusal.NO_API)
    nodes = assess_cluster(view).nodes
    if others := [node.name for node in nodes if node.row and node.is_being_deleted]:
        obstacle = f"The machine of {join_with_and(sorted(others))} is being deleted. Finish that first."
    elif (
        decision.platform.rebuild is MachineReplacement.MACHINE_SET and not decision.platform.failed_machines
    ):
        fault = machine_api.describe_machine_set_fault(list_if_supported(api, machine_api.MACHINE_SETS_PATH))
        obstacle = f"{fault} Fix that, then try again." if fault else obstacle
    return CheckResult(not obstacle, obstacle or f"The etcd operator's hook protects {machine.name}.")


def refuse_unless_hook_holds(machine: Machine, member: Member) -> NotAllowed | None:
    """Return why deleting the Machine would not wait until the etcd operator has removed the member."""
    if machine.deleting:
        return None
    hint = "Drain the node and power its host off, then replace it as a failed member."
    if not machine.is_protected_by_etcd_hook:
        reason = (
            "The Machine needs a Node and the etcd operator's hook, and must not have the annotation "
            f"{machine_api.SKIP_DRAIN_ANNOTATION}."
        )
        if machine.phase is not MachinePhase.FAILED:
            hint = Advice(
                "Fix that first:", ShellCommand(f"oc edit machine -n {machine_api.NAMESPACE} {machine.name}")
            )
    elif member.host_address not in machine.addresses:
        reason = f"The hook needs the address {sanitize(member.host_address)}, which the Machine lacks."
    else:
        return None
    message = f"Deleting {machine.name} would stop its member at once. {reason}"
    return NotAllowed(message, hint, code=Refusal.QUORUM_AT_RISK)
