"""Maintenance of one member: check whether it may go down, move leadership away, wait for its return.

etcdtui does not reboot anything itself. While it waits, it reports at once
if another member becomes unhealthy.
"""

from __future__ import annotations

import time
from dataclasses import dataclass, field, replace
from typing import ClassVar

from etcdtui.errors import EtcdTuiError, NotAllowed
from etcdtui.model.advice.maintenance import MaintenanceVerdict, may_take_down, safe_to_take_one_down
from etcdtui.model.advice.member_return import away, back, unhealthy_others
from etcdtui.model.advice.reasons import Weight
from etcdtui.model.cluster.health import MemberHealth, judge
from etcdtui.model.cluster.quorum import CheckResult
from etcdtui.model.cluster.view import FRESH_API, ClusterView
from etcdtui.model.diagnosis.next_leader import heir
from etcdtui.procedures.engine.deferred import precheck
from etcdtui.procedures.engine.procedure import (
    Gate,
    Goal,
    HostCommand,
    Labelled,
    ManualCommand,
    ManualTask,
    Procedure,
    Step,
    StepContext,
)
from etcdtui.procedures.member import leadership
from etcdtui.procedures.member.leadership import Etcdctl, Move
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.states import GateKind
from etcdtui.refusals import Refusal
from etcdtui.text import age

KIND = "maintenance"
STEADY = 5.0  # seconds for which a returned member must stay healthy
PLACES = 15.0  # seconds to wait for fresh listings of all backup locations
REMIND = 600.0  # seconds between reminders while a step waits


@dataclass(frozen=True, slots=True)
class MaintenanceDecision:
    """All decisions of a plan, as stored in its record. ``node`` is empty without an API."""

    member: int
    name: str
    host: str
    node: str
    move: Move | None = None


@dataclass(frozen=True, slots=True)
class MaintenanceRequest:
    """A request to check whether this member can go down now, and to wait for its return."""

    member_id: int
    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        return plan(context.view, self.member_id, context.cluster.etcdctl, procedure_id=context.new_id(KIND))


def plan(view: ClusterView, member_id: int, etcdctl: Etcdctl, *, procedure_id: str) -> Procedure:
    """Plan the maintenance of one member.

    If the member must not go down now, the plan carries a warning and its first step refuses. Raises
    NotAllowed for an unknown member.
    """
    row = judge(view).member(member_id)
    if row is None:
        raise NotAllowed(
            f"{view.name} has no known member {member_id:x}.",
            "Wait until its members are shown, then choose one of them.",
            code=Refusal.BAD_REQUEST,
        )
    move, unmoved = _move(view, row, etcdctl)
    answer = may_take_down(view, member_id, leadership_moves=move is not None)
    facts = view.api.current(view.now, FRESH_API)
    node = row.member.name if facts and any(n.name == row.member.name for n in facts.nodes) else ""
    host = row.host.name if row.host else row.member.name
    decided = MaintenanceDecision(member_id, row.member.label, host, node, move)
    made = build(procedure_id, view.name, decided, (*_reasons(answer), *unmoved))
    warning = "" if answer.allowed else answer.sentence
    return replace(made, summary=_summary(answer, move, unmoved), warning=warning)


def _move(view: ClusterView, row: MemberHealth, etcdctl: Etcdctl) -> tuple[Move | None, tuple[str, ...]]:
    """Return the leadership transfer, or the reason why there is none.

    Return neither if the member is not the leader.
    """
    if row.role != "leader":
        return None, ()
    to = heir(view, row.member.id)
    if view.read_only:
        return None, (f"{view.name} is open read-only, so leadership will not be moved first.",)
    if to is None:
        return None, ("No other member can lead now, so leadership will not be moved first.",)
    try:
        return leadership.move(row, to, etcdctl), ()
    except EtcdTuiError as exc:
        return None, (f"Leadership cannot be moved first: {exc.message}",)


def _reasons(answer: MaintenanceVerdict) -> tuple[str, ...]:
    """Return the verdict's message, then the reasons that it does not mention, most severe first."""
    # The verdict already gives the first reason of this weight.
    mentioned = Weight.WARNING if answer.allowed else Weight.NO
    signs = {Weight.NO: "No: ", Weight.WARNING: "Warning: ", Weight.OK: ""}
    rest = (
        f"{sign}{sentence}"
        for weight, sign in signs.items()
        for sentence in answer.of(weight)[1 if weight is mentioned else 0 :]
    )
    return (answer.sentence, *rest)


def _further(answer: MaintenanceVerdict) -> tuple[str, ...]:
    """Return the reasons against the maintenance except the first, which the verdict already gives."""
    return answer.of(Weight.NO)[1:]


def _summary(answer: MaintenanceVerdict, move: Move | None, unmoved: tuple[str, ...]) -> Labelled:
    """Return the summary rows: the verdict and its most important reasons."""
    if not answer.allowed:
        return tuple(("Also", sentence) for sentence in _further(answer)[:3])
    warnings = (*answer.of(Weight.WARNING), *unmoved)
    rest = answer.rest
    rows = [("Reboot", f"yes, after leadership moves to {move.name}" if move else "yes, now")]
    if rest:
        healthy_text = f"{rest.healthy} of {rest.voters} members stay healthy"
        rows.append(("Quorum", f"holds: {healthy_text}, {rest.needed} needed"))
    rows.extend(("Warning", sentence) for sentence in warnings[:2])
    return tuple(rows)


def build(
    procedure_id: str, cluster: str, decided: MaintenanceDecision, reasons: tuple[str, ...] = ()
) -> Procedure:
    name, watch = decided.name, _Watch(decided)
    steps = [
        Step(
            key="check",
            title=f"Check if {name} can go down",
            why="Quorum, health, rollouts, alarms and the last backup are checked again.",
            prechecks=(_may_go(decided),),
            skippable=False,
        ),
        Step(
            key="down",
            title=f"Reboot {name}",
            why="etcdtui does not reboot nodes. Run the commands while it watches.",
            action=ManualTask(_down(decided)),
            host=decided.host,
            prechecks=(watch.may_still_go,),
            already_done=watch.already_gone,
            verify=Goal(watch.gone, REMIND),
        ),
        Step(
            key="back",
            title=f"Bring {name} back",
            why="Its etcd, pod and node must be ready. Leave every other member alone until then.",
            action=ManualTask(_up(decided)),
            host=decided.host,
            verify=Goal(watch.returned, REMIND),
            cancel=f"{name} may still be down. Do not take another member down until it is back.",
        ),
        Step(
            key="next",
            title="Check which node is next",
            why="Take nodes down one at a time, and only when all others are healthy.",
            prechecks=(watch.next_one,),
            skippable=False,
        ),
    ]
    if decided.move is not None:
        steps.insert(1, _move_step(decided, decided.move))
    title = f"Take {name} down for maintenance"
    return Procedure(
        *(KIND, procedure_id, cluster, title, decided, tuple(steps), reasons),
        noun="maintenance",
    )


def _down(decided: MaintenanceDecision) -> tuple[ManualCommand, ...]:
    node = decided.node
    drain = (
        ManualCommand(f"oc adm cordon {node}"),
        ManualCommand(f"oc adm drain {node} --ignore-daemonsets --delete-emptydir-data"),
    )
    return (*(drain if node else ()), ManualCommand("sudo systemctl reboot", decided.host))


def _up(decided: MaintenanceDecision) -> tuple[ManualCommand, ...]:
    return (ManualCommand(f"oc adm uncordon {decided.node}"),) if decided.node else ()


def _move_step(decided: MaintenanceDecision, move: Move) -> Step:
    return Step(
        key="move",
        title=f"Move leadership to {move.name}",
        why=f"If {decided.name} goes down as leader, writes wait for an election.",
        action=HostCommand(move.argv, explain=leadership.explain(move)),
        host=move.host,
        gate=Gate(
            GateKind.CONFIRM,
            prompt=f"Move leadership to {move.name} first? Otherwise, writes wait for an election.",
            optional=True,
            command=f"etcdctl move-leader {move.to:x}",
            action="Move",
        ),
        prechecks=(_may_go(decided), leadership.fit_to_lead(move)),
        already_done=leadership.another_leads(decided.member, decided.name),
        verify=Goal(leadership.another_leads(decided.member, decided.name)),
        changes=(leadership.led_by(move, decided.name),),
    )


# -- checks


@precheck(Refusal.QUORUM_AT_RISK)
def _may_go(world: StepContext, decided: MaintenanceDecision) -> CheckResult:
    moves = decided.move is not None
    answer = may_take_down(world.look_at_places(PLACES), decided.member, leadership_moves=moves)
    told = _reasons(answer) if answer.allowed else (answer.sentence, *_further(answer))
    return CheckResult(answer.allowed, " ".join(told))


@dataclass(slots=True)
class _Watch:
    """Tracks when the member went down and when it returned, in epoch seconds.

    This state is lost when a run is resumed, so only later events are reported then.
    """

    decided: MaintenanceDecision
    since: float | None = field(default=None, init=False)
    # start of the current period of uninterrupted health
    well: float | None = field(default=None, init=False)
    length: float | None = field(default=None, init=False)

    def already_gone(self, world: StepContext) -> CheckResult:
        view = world.view()
        row = away(view, self.decided.member)
        if row is None:
            return CheckResult(False, f"{self.decided.name} is still up.")
        if self.since is None:
            self.since = row.since if row.since is not None else view.now
        return CheckResult(
            True, " ".join((self._away(), unhealthy_others(view, self.decided.member))).strip()
        )

    def may_still_go(self, world: StepContext) -> CheckResult:
        """Check that the member can still be taken down. One that is already down always passes."""
        seen = self.already_gone(world)
        return seen if seen.allowed else _may_go(self.decided)(world)

    def gone(self, world: StepContext) -> CheckResult:
        seen = self.already_gone(world)
        if seen.allowed or self.since is not None:
            return CheckResult(True, seen.reason if seen.allowed else self._away())
        answer = may_take_down(world.view(), self.decided.member)
        return CheckResult(False, answer.sentence)

    def returned(self, world: StepContext) -> CheckResult:
        view, member = world.view(), self.decided.member
        if self.since is None:
            self.already_gone(world)
        seen, ail = back(view, member), unhealthy_others(view, member)
        if not seen.allowed:
            self.well = None
            state = self._away() if away(view, member) is not None else seen.reason
            return CheckResult(False, f"{state} {ail}".strip())
        if self.well is None:
            self.well = view.now
        if view.now - self.well < STEADY:
            progress = f"{self.decided.name} is healthy; checking that it stays so for {STEADY:.0f} s."
            return CheckResult(False, f"{progress} {ail}".strip())
        if self.since is None:
            return CheckResult(True, f"{seen.reason} {ail}".strip())
        self.length = self.well - self.since
        return CheckResult(True, f"{seen.reason} It was down for {age(self.length)}. {ail}".strip())

    def next_one(self, world: StepContext) -> CheckResult:
        """Report which node can go next. This always passes, because this member's maintenance is done."""
        decided = self.decided
        long = f" after {age(self.length)}" if self.length is not None else ""
        safe = safe_to_take_one_down(world.look_at_places(PLACES), done=(decided.member,))
        is_back = back(world.view(), decided.member)
        said = f"{decided.name} is back{long}." if is_back.allowed else is_back.reason
        return CheckResult(True, f"{said} {safe.sentence}")

    def _away(self) -> str:
        since = time.strftime("%H:%M:%S", time.localtime(self.since))
        return f"{self.decided.name} has been down since {since}."
