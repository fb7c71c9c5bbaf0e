"""Transfers leadership to another member, as a procedure of its own or as a step of other procedures."""

from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import ClassVar

from etcdtui.advice_text import Advice
from etcdtui.errors import EtcdTuiError, NotAllowed
from etcdtui.etcd import stderr_causes
from etcdtui.etcd.commands import ClientAccess, make_move_leader_command
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import MemberHealth
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.slowness.next_leader import choose_next_leader
from etcdtui.model.obstacles.obstacle import Action, ObstacleKind, find_blocker
from etcdtui.procedures.cluster_checks import refuse_unconfirmed_member_list
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.conditions import refuse_as_unknown
from etcdtui.procedures.engine.deferred import deferred, precheck
from etcdtui.procedures.engine.procedure import (
    Condition,
    Gate,
    Goal,
    HostCommand,
    Procedure,
    Step,
    StepContext,
)
from etcdtui.procedures.obstacle_checks import (
    Intent,
    add_probes,
    name_missing_probes,
    observe_for,
    refuse_for,
)
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.states import GateKind
from etcdtui.text import sanitize

KIND = "leadership"

EtcdctlProvider = Callable[[], tuple[str, ClientAccess]]
"""Returns a host that has etcdctl, and how to call etcdctl there. Raises Unreachable."""


@dataclass(frozen=True, slots=True)
class LeadershipTransfer:
    """A transfer of leadership: the new leader, the host, and the command."""

    to: int
    name: str
    host: str
    argv: tuple[str, ...]


def prepare_transfer(
    leader: MemberHealth, new_leader: MemberHealth, etcdctl: EtcdctlProvider
) -> LeadershipTransfer:
    """Prepare the transfer from ``leader`` to ``new_leader``.

    Raises Unreachable if no host can run etcdctl.
    """
    host, access = etcdctl()
    # Only the leader itself can transfer leadership, so etcdctl must query its endpoint.
    url = leader.endpoint.url if leader.endpoint else leader.member.client_urls[0]
    return LeadershipTransfer(
        new_leader.member.id,
        new_leader.member.label,
        host,
        make_move_leader_command(access, new_leader.member.id, url),
    )


@dataclass(frozen=True, slots=True)
class LeadershipDecision:
    leader: int
    leader_name: str
    move: LeadershipTransfer


@dataclass(frozen=True, slots=True)
class LeadershipRequest:
    """A request to make this member the leader or, if it already leads, the best other member."""

    member_id: int
    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        return plan_leadership_transfer(
            add_probes(context).view,
            self.member_id,
            context.cluster.find_etcdctl,
            procedure_id=context.make_run_id(KIND),
        )


def plan_leadership_transfer(
    view: ClusterView, member_id: int, etcdctl: EtcdctlProvider, *, procedure_id: str
) -> Procedure:
    """Plan to make this member the leader or, if it already leads, the best other member.

    Raises NotAllowed.
    """
    health = assess_cluster(view).health
    member_health = health.find_member(member_id)
    leader = health.leader
    if member_health is None:
        raise NotAllowed(
            f"{view.name} has no known member {member_id:x}.",
            "Wait until its members are shown, then choose one of them.",
            code=Refusal.BAD_REQUEST,
        )
    if leader is None:
        raise NotAllowed(
            "There is no known leader, so leadership cannot be moved.",
            "Wait until one is elected.",
            code=Refusal.NO_LEADER,
        )
    already_leads = leader is member_health
    new_leader = choose_dependable_leader(view, member_id) if already_leads else member_health
    if new_leader is None:
        raise NotAllowed(
            f"No other member can lead now, so {leader.member.label} stays leader.",
            "Diagnose the others. A new leader must be healthy and close behind this one.",
            code=Refusal.MEMBER_UNHEALTHY,
        )
    eligibility = check_can_lead(view, new_leader.member.id, new_leader.member.label)
    if not eligibility.allowed:
        raise NotAllowed(
            eligibility.reason, f"{leader.member.label} stays leader.", code=Refusal.MEMBER_UNHEALTHY
        )
    try:
        decision = LeadershipDecision(
            leader.member.id, leader.member.label, prepare_transfer(leader, new_leader, etcdctl)
        )
    except EtcdTuiError as exc:
        raise NotAllowed(
            f"Leadership cannot be moved: {exc.message}", exc.hint, code=Refusal.NO_HOST
        ) from exc
    reasons = [eligibility.reason]
    if already_leads:
        reasons.append(f"{new_leader.member.label} is the healthiest and most up-to-date follower.")
    obstacles = Intent(Action.LEAD, new_leader.member.id).list_obstacles(view)
    return name_missing_probes(build(procedure_id, view.name, decision, tuple(reasons)), obstacles)


def build(
    procedure_id: str, cluster: str, decision: LeadershipDecision, reasons: tuple[str, ...] = ()
) -> Procedure:
    leader_name, transfer = decision.leader_name, decision.move
    step = Step(
        key="move",
        title=f"Move leadership to {transfer.name}",
        explanation="It takes milliseconds and needs no election. Clients may have to retry a request.",
        action=HostCommand(transfer.argv, explain=make_failure_explainer(transfer)),
        host=transfer.host,
        gate=_make_transfer_gate(leader_name, transfer),
        already_done=check_leadership_moved(transfer),
        goal=Goal(check_leadership_moved(transfer), needs_pod=False),
        skippable=False,
        changes=(make_leader_change(transfer, leader_name),),
    )
    return Procedure(
        KIND,
        procedure_id,
        cluster,
        f"Move leadership of {cluster}",
        decision,
        (step,),
        reasons,
        summary=(("From", leader_name), ("To", transfer.name), ("Effect", "no election, no data loss")),
        action="Move",
        noun="move",
        conditions=(
            Condition("same leader", check_still_leader(decision.leader, leader_name), frozenset({step.key})),
            make_new_leader_condition(transfer, step.key),
        ),
    )


def make_leader_change(transfer: LeadershipTransfer, previous_leader: str) -> StepChange:
    """Declare the change made by a step that moves leadership away from ``previous_leader``."""
    return StepChange(f"{transfer.name} becomes leader", f":leader {previous_leader}")


def _make_transfer_gate(leader_name: str, transfer: LeadershipTransfer) -> Gate:
    return Gate(
        GateKind.CONFIRM,
        prompt=f"Move leadership from {leader_name} to {transfer.name}?",
        command=f"etcdctl move-leader {transfer.to:x}",
        action="Move",
    )


def check_can_lead(view: ClusterView, member_id: int, name: str) -> CheckResult:
    """Check that the member can become leader, according to the view."""
    blocker = find_blocker(Intent(Action.LEAD, member_id, name).list_obstacles(view))
    if blocker is None:
        return CheckResult(True, f"{name} can become leader.")
    message = Advice(f"{blocker.sentence.rstrip('.')}: it cannot become leader.", blocker.hint)
    return refuse_for(blocker, message, Refusal.MEMBER_UNHEALTHY)


def choose_dependable_leader(view: ClusterView, leader_id: int) -> MemberHealth | None:
    """Return the best follower to take over or, if that is about to fail, any other that can."""
    best = choose_next_leader(view, leader_id)
    candidates = (best, *assess_cluster(view).health.members) if best else ()
    return next((row for row in candidates if check_can_lead(view, row.member.id, "").allowed), None)


def make_new_leader_condition(transfer: LeadershipTransfer, step_key: str) -> Condition:
    return Condition("new leader is eligible", _check_new_leader_is_eligible(transfer), frozenset({step_key}))


@precheck(Refusal.MEMBER_UNHEALTHY)
def _check_new_leader_is_eligible(context: StepContext, transfer: LeadershipTransfer) -> CheckResult:
    view = observe_for(context, Action.LEAD, ObstacleKind.FAULT)
    if not assess_cluster(view).health.members:
        return refuse_unconfirmed_member_list(view)
    result = check_can_lead(view, transfer.to, transfer.name)
    return (
        result
        if result.allowed
        else replace(result, reason=Advice(result.reason, "If that stays so, plan again."))
    )


@precheck(Refusal.STATE_CHANGED)
def check_still_leader(context: StepContext, member_id: int, name: str) -> CheckResult:
    """Check that the member to which the command is sent is still the leader."""
    leader = assess_cluster(context.view()).health.leader
    if leader is None:
        return refuse_as_unknown(
            "There is no known leader right now. Try again when one is elected.", Refusal.STATE_CHANGED
        )
    if leader.member.id != member_id:
        return CheckResult(False, f"{leader.member.label} leads now, not {name}. Make a new plan.")
    return CheckResult(True, f"{name} leads.")


@deferred
def check_other_member_leads(context: StepContext, member_id: int, name: str) -> CheckResult:
    """Check that another member is the leader, so that this one can stop."""
    leader = assess_cluster(context.view()).health.leader
    if leader is None:
        return CheckResult(False, "There is no known leader right now.")
    if leader.member.id == member_id:
        return CheckResult(False, f"{name} still leads.")
    return CheckResult(True, f"{leader.member.label} leads now, not {name}.")


@deferred
def check_leadership_moved(context: StepContext, transfer: LeadershipTransfer) -> CheckResult:
    leader = assess_cluster(context.view()).health.leader
    if leader is None:
        return CheckResult(False, "There is no known leader right now.")
    if leader.member.id != transfer.to:
        return CheckResult(False, f"{leader.member.label} leads, not {transfer.name}.")
    return CheckResult(True, f"{transfer.name} leads now.")


def make_failure_explainer(transfer: LeadershipTransfer) -> Callable[[int, str], str]:
    """Return a function that turns known failures of the command into error messages."""

    def explain_failure(exit_code: int, output: str) -> str:
        problem = stderr_causes.find_cause(output)
        if problem is None:
            return ""
        return (
            f"Leadership was not moved. etcdctl on {transfer.host} exited with code {exit_code}: "
            f"{problem.message}. Last output: “{sanitize(stderr_causes.find_last_error_line(output))}”."
        )

    return explain_failure
