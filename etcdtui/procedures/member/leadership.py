"""Transfers leadership to another member, as a procedure of its own or as a step of other procedures."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import ClassVar

from etcdtui.errors import EtcdTuiError, NotAllowed
from etcdtui.etcd import stderr_causes as causes
from etcdtui.etcd.commands import ClientAccess, move_leader
from etcdtui.model.cluster.health import MemberHealth, in_words, judge
from etcdtui.model.cluster.member_state import LAGGING
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.next_leader import heir
from etcdtui.procedures.engine.changes import Change
from etcdtui.procedures.engine.deferred import deferred, precheck
from etcdtui.procedures.engine.procedure import Gate, Goal, HostCommand, Procedure, Step, StepContext
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.states import GateKind
from etcdtui.refusals import Refusal
from etcdtui.text import clean

KIND = "leadership"

Etcdctl = Callable[[], tuple[str, ClientAccess]]
"""Returns a host that has etcdctl, and how to call etcdctl there. Raises Unreachable."""


@dataclass(frozen=True, slots=True)
class Move:
    """A transfer of leadership: the new leader, the host, and the command."""

    to: int
    name: str
    host: str
    argv: tuple[str, ...]


def move(leader: MemberHealth, to: MemberHealth, etcdctl: Etcdctl) -> Move:
    """Prepare the transfer from ``leader`` to ``new_leader``.

    Raises Unreachable if no host can run etcdctl.
    """
    host, access = etcdctl()
    # Only the leader itself can transfer leadership, so etcdctl must query its endpoint.
    url = leader.endpoint.url if leader.endpoint else leader.member.client_urls[0]
    return Move(to.member.id, to.member.label, host, move_leader(access, to.member.id, url))


@dataclass(frozen=True, slots=True)
class LeadershipDecision:
    leader: int
    leader_name: str
    move: Move


@dataclass(frozen=True, slots=True)
class LeadershipRequest:
    """A request to make this member the leader or, if it already leads, the best other member."""

    member_id: int
    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        return plan(context.view, self.member_id, context.cluster.etcdctl, procedure_id=context.new_id(KIND))


def plan(view: ClusterView, member_id: int, etcdctl: Etcdctl, *, procedure_id: str) -> Procedure:
    """Plan to make this member the leader or, if it already leads, the best other member.

    Raises NotAllowed.
    """
    health = judge(view)
    row, leader = health.member(member_id), health.leader
    if row is None:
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
    to = heir(view, member_id) if leader is row else row
    if to is None:
        raise NotAllowed(
            f"No other member can lead now, so {leader.member.label} stays leader.",
            "The others must be healthy and close behind the leader.",
            code=Refusal.MEMBER_UNHEALTHY,
        )
    fit = may_lead(view, to.member.id, to.member.label)
    if not fit.allowed:
        raise NotAllowed(fit.reason, f"{leader.member.label} stays leader.", code=Refusal.MEMBER_UNHEALTHY)
    try:
        decided = LeadershipDecision(leader.member.id, leader.member.label, move(leader, to, etcdctl))
    except EtcdTuiError as exc:
        raise NotAllowed(
            f"Leadership cannot be moved: {exc.message}", exc.hint, code=Refusal.NO_HOST
        ) from exc
    reasons = [fit.reason]
    if leader is row:
        reasons.append(f"{to.member.label} is the healthiest and most up-to-date follower.")
    return build(procedure_id, view.name, decided, tuple(reasons))


def build(
    procedure_id: str, cluster: str, decided: LeadershipDecision, reasons: tuple[str, ...] = ()
) -> Procedure:
    name, moved = decided.leader_name, decided.move
    step = Step(
        key="move",
        title=f"Move leadership to {moved.name}",
        why="It takes milliseconds and needs no election. Clients may have to retry a request.",
        action=HostCommand(moved.argv, explain=explain(moved)),
        host=moved.host,
        gate=_gate(name, moved),
        prechecks=(still_leads(decided.leader, name), fit_to_lead(moved)),
        already_done=leads(moved),
        verify=Goal(leads(moved)),
        skippable=False,
        changes=(led_by(moved, name),),
    )
    return Procedure(
        *(KIND, procedure_id, cluster, f"Move leadership of {cluster}", decided, (step,), reasons),
        summary=(("From", name), ("To", moved.name), ("Effect", "no election, no data loss")),
        action="Move",
        noun="move",
    )


def led_by(moved: Move, before: str) -> Change:
    """Declare the change made by a step that moves leadership away from ``previous_leader``."""
    return Change(f"{moved.name} becomes leader", f":leader {before}")


def _gate(name: str, moved: Move) -> Gate:
    return Gate(
        GateKind.CONFIRM,
        prompt=f"Move leadership from {name} to {moved.name}?",
        command=f"etcdctl move-leader {moved.to:x}",
        action="Move",
    )


def may_lead(view: ClusterView, member_id: int, name: str) -> CheckResult:
    """Check that the member can become leader, according to the view."""
    row = judge(view).member(member_id)
    if row is None or not row.well or row.role != "follower":
        state = in_words(row.state) if row and not row.well else "is not a follower now"
        return CheckResult(False, f"{name} {state}: it cannot become leader.")
    if row.lag is None or row.lag > LAGGING:
        return CheckResult(False, f"{name} is too far behind to become leader.")
    return CheckResult(True, f"{name} can become leader.")


@precheck(Refusal.MEMBER_UNHEALTHY)
def fit_to_lead(world: StepContext, moved: Move) -> CheckResult:
    return may_lead(world.view(), moved.to, moved.name)


@precheck(Refusal.STATE_CHANGED)
def still_leads(world: StepContext, member_id: int, name: str) -> CheckResult:
    """Check that the member to which the command is sent is still the leader."""
    leader = judge(world.view()).leader
    if leader is None:
        return CheckResult(False, "There is no known leader right now.")
    if leader.member.id != member_id:
        return CheckResult(False, f"{leader.member.label} leads now, not {name}. Make a new plan.")
    return CheckResult(True, f"{name} leads.")


@deferred
def another_leads(world: StepContext, member_id: int, name: str) -> CheckResult:
    """Check that another member is the leader, so that this one can stop."""
    leader = judge(world.view()).leader
    if leader is None:
        return CheckResult(False, "There is no known leader right now.")
    if leader.member.id == member_id:
        return CheckResult(False, f"{name} still leads.")
    return CheckResult(True, f"{leader.member.label} leads now, not {name}.")


@deferred
def leads(world: StepContext, moved: Move) -> CheckResult:
    leader = judge(world.view()).leader
    if leader is None:
        return CheckResult(False, "There is no known leader right now.")
    if leader.member.id != moved.to:
        return CheckResult(False, f"{leader.member.label} leads, not {moved.name}.")
    return CheckResult(True, f"{moved.name} leads now.")


def explain(moved: Move) -> Callable[[int, str], str]:
    """Return a function that turns known failures of the command into error messages."""

    def words(status: int, output: str) -> str:
        problem = causes.explain(output)
        if problem is None:
            return ""
        return (
            f"Leadership was not moved. etcdctl on {moved.host} exited with code {status}: "
            f"{problem.message}. Last output: “{clean(causes.last_words(output))}”."
        )

    return words
