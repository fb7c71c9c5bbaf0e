"""Maintenance of one member: check whether it may go down, move leadership away, wait for its return.

etcdtui does not reboot anything itself. While it waits, it reports at once
if another member becomes unhealthy.
"""

from __future__ import annotations

import time
from collections.abc import Callable
from dataclasses import dataclass, field, replace
from typing import ClassVar

from etcdtui.advice_text import Advice
from etcdtui.errors import EtcdTuiError, NotAllowed
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import MemberHealth
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.planning.member_return import (
    check_member_recovered,
    describe_other_unhealthy_members,
    find_down_member,
)
from etcdtui.model.planning.node_maintenance import MaintenanceVerdict, check_take_down, check_take_down_any
from etcdtui.model.planning.outage import Outage
from etcdtui.model.sources.unknown import Unknown
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.engine.conditions import refuse_as_unknown
from etcdtui.procedures.engine.deferred import precheck
from etcdtui.procedures.engine.procedure import (
    Condition,
    Gate,
    Goal,
    HostCommand,
    LabelledLines,
    ManualCommand,
    ManualTask,
    Procedure,
    Step,
    StepContext,
)
from etcdtui.procedures.member import leadership
from etcdtui.procedures.member.leadership import EtcdctlProvider, LeadershipTransfer
from etcdtui.procedures.planning import PlanContext
from etcdtui.procedures.pod_watch import WatchedPods, watch_pods
from etcdtui.procedures.states import GateKind
from etcdtui.procedures.take_down import observe_for_take_down
from etcdtui.text import format_duration

KIND = "maintenance"
STAY_HEALTHY_SECONDS = 5.0  # seconds for which a returned member must stay healthy
REMINDER_INTERVAL = 600.0  # seconds between reminders while a step waits
MAX_SUMMARY_OBJECTIONS = 3
MAX_SUMMARY_WARNINGS = 2


@dataclass(frozen=True, slots=True)
class MaintenanceDecision:
    """All decisions of a plan, as stored in its record. ``node`` is empty without an API."""

    member: int
    name: str
    host: str
    node: str
    move: LeadershipTransfer | None = None
    host_kubeconfig: str = ""  # set if the user has no login that works
    oc_host: str = ""  # where that kubeconfig is; empty for the node's own host


@dataclass(frozen=True, slots=True)
class MaintenanceRequest:
    """A request to check whether this member can go down now, and to wait for its return."""

    member_id: int
    kind: ClassVar[str] = KIND

    def plan(self, context: PlanContext) -> Procedure:
        return plan_maintenance(
            observe_for_take_down(context.cluster),
            self.member_id,
            context.cluster.find_etcdctl,
            procedure_id=context.make_run_id(KIND),
            layout_of=context.cluster.get_layout,
        )


def plan_maintenance(
    view: ClusterView,
    member_id: int,
    etcdctl: EtcdctlProvider,
    *,
    procedure_id: str,
    layout_of: Callable[[str], Layout] = lambda _: Layout(),
) -> Procedure:
    """Plan the maintenance of one member.

    If the member must not go down now, the plan carries a warning and its first step refuses. Raises
    NotAllowed for an unknown member.
    """
    member_health = assess_cluster(view).health.find_member(member_id)
    if member_health is None:
        raise NotAllowed(
            f"{view.name} has no known member {member_id:x}.",
            "Wait until its members are shown, then choose one of them.",
            code=Refusal.BAD_REQUEST,
        )
    move, transfer_obstacles = _prepare_leadership_transfer(view, member_health, etcdctl)
    verdict = check_take_down(view, member_id, leadership_moves=move is not None)
    member_name = member_health.member.name
    nodes = view.last_platform.nodes
    # A node that was not seen yet must be drained all the same.
    is_api_node = (
        view.api_configured if isinstance(nodes, Unknown) else any(n.name == member_name for n in nodes)
    )
    node = member_name if is_api_node else ""
    host = member_health.host.name if member_health.host else member_name
    decision = MaintenanceDecision(member_id, member_health.member.label, host, node, move)
    if view.api_route.host and member_health.host:
        oc_host = _choose_oc_host(view, host)
        kubeconfig = f"{layout_of(oc_host).node_kubeconfigs}/localhost-recovery.kubeconfig"
        decision = replace(decision, host_kubeconfig=kubeconfig, oc_host=oc_host)
    procedure = build(procedure_id, view.name, decision, (*_list_reasons(verdict), *transfer_obstacles))
    warning = "" if verdict.allowed else verdict.message
    summary = _build_summary(verdict, move, transfer_obstacles)
    return replace(procedure, summary=summary, warning=warning, outage=_estimate_outage(verdict, decision))


def _estimate_outage(verdict: MaintenanceVerdict, decision: MaintenanceDecision) -> Outage | None:
    """Such a run is refused at its first step, but its plan must not call the reboot harmless."""
    loses_quorum = verdict.remaining_quorum is not None and not verdict.remaining_quorum.has_majority
    if loses_quorum or any(blocker.code is Refusal.LAST_API_SERVER for blocker in verdict.blockers):
        return Outage(None, f"for as long as {decision.name} is down", stops_etcd=loses_quorum)
    return None


def _choose_oc_host(view: ClusterView, rebooting_host: str) -> str:
    """Return a member's host that stays up, if there is one. The API of the one in use is known to work."""
    members = view.members.value.members if view.members.value else ()
    hosts = filter(None, map(view.find_member_host, members))
    others = [host.name for host in hosts if host.can_serve_api and host.name != rebooting_host]
    return view.api_route.host if view.api_route.host in others else next(iter(others), rebooting_host)


def _prepare_leadership_transfer(
    view: ClusterView, member_health: MemberHealth, etcdctl: EtcdctlProvider
) -> tuple[LeadershipTransfer | None, tuple[str, ...]]:
    """Return the leadership transfer, or the reason why there is none.

    Return neither if the member is not the leader.
    """
    if member_health.role != "leader":
        return None, ()
    new_leader = leadership.choose_dependable_leader(view, member_health.member.id)
    if view.read_only:
        return None, (f"{view.name} is open read-only, so leadership will not be moved first.",)
    if new_leader is None:
        return None, ("No other member can lead now, so leadership will not be moved first.",)
    try:
        return leadership.prepare_transfer(member_health, new_leader, etcdctl), ()
    except EtcdTuiError as exc:
        return None, (f"Leadership cannot be moved first: {exc.message}",)


def _list_reasons(verdict: MaintenanceVerdict) -> tuple[str, ...]:
    """Return the verdict's message, then the reasons that it does not mention, most severe first."""
    obstacles = [Advice("No:", blocker.message) for blocker in verdict.blockers]
    obstacles += [Advice("Warning:", warning.message) for warning in verdict.warnings]
    return (verdict.message, *obstacles[1:], *verdict.passed_checks)


def _build_summary(
    verdict: MaintenanceVerdict, move: LeadershipTransfer | None, transfer_obstacles: tuple[str, ...]
) -> LabelledLines:
    """Return the summary rows: the verdict and its most important reasons."""
    if not verdict.allowed:
        objections = [blocker.message for blocker in verdict.blockers[1:]]  # the warning has the first
        return tuple(("Also", reason) for reason in objections[:MAX_SUMMARY_OBJECTIONS])
    warnings = (*(warning.message for warning in verdict.warnings), *transfer_obstacles)
    remaining = verdict.remaining_quorum
    reboot_answer = f"yes, after leadership moves to {move.name}" if move else "yes, now"
    rows = [("Reboot", reboot_answer)]
    if remaining:
        healthy_text = f"{remaining.healthy} of {remaining.voters} members stay healthy"
        rows.append(("Quorum", f"holds: {healthy_text}, {remaining.needed} needed"))
    rows.extend(("Warning", reason) for reason in warnings[:MAX_SUMMARY_WARNINGS])
    return tuple(rows)


def build(
    procedure_id: str, cluster: str, decision: MaintenanceDecision, reasons: tuple[str, ...] = ()
) -> Procedure:
    name = decision.name
    tracker = _OutageTracker(decision)
    steps = [
        Step(
            key="check",
            title=f"Check if {name} can go down",
            explanation="Quorum, health, rollouts, alarms and the last backup are checked again.",
            prechecks=(_check_can_take_down(decision),),
            skippable=False,
        ),
        Step(
            key="down",
            title=f"Reboot {name}",
            explanation="etcdtui does not reboot nodes. Run the commands while it watches.",
            action=ManualTask(_list_reboot_commands(decision)),
            host=decision.host,
            already_done=tracker.check_is_down,
            goal=Goal(tracker.check_went_down, REMINDER_INTERVAL, needs_pod=False),
        ),
        Step(
            key="back",
            title=f"Bring {name} back",
            explanation="Its etcd, pod and node must be ready. Leave every other member alone until then.",
            action=ManualTask(_list_uncordon_commands(decision)),
            host=decision.host,
            goal=watch_pods(
                Goal(tracker.check_is_back, REMINDER_INTERVAL),
                WatchedPods(lambda node: node in (decision.node, decision.host)),
            ),
            cancel_note=f"{name} may still be down. Do not take another member down until it is back.",
        ),
        Step(
            key="next",
            title="Check which node is next",
            explanation="Take nodes down one at a time, and only when all others are healthy.",
            prechecks=(tracker.report_next_node,),
            skippable=False,
        ),
    ]
    conditions = [
        Condition("member can go down", tracker.check_can_still_take_down, frozenset({"move", "down"}))
    ]
    if decision.move is not None:
        conditions.append(leadership.make_new_leader_condition(decision.move, "move"))
        # Leadership moves between the check and the reboot.
        steps.insert(1, _make_leadership_step(decision, decision.move))
    title = f"Take {name} down for maintenance"
    return Procedure(
        KIND,
        procedure_id,
        cluster,
        title,
        decision,
        tuple(steps),
        reasons,
        conditions=tuple(conditions),
        noun="maintenance",
    )


def _list_reboot_commands(decision: MaintenanceDecision) -> tuple[ManualCommand, ...]:
    node = decision.node
    reboot = ManualCommand("sudo systemctl reboot", decision.host)
    if not node:  # without an API, there is no node to drain
        return (reboot,)
    return (
        _make_oc_command(decision, f"adm cordon {node}"),
        _make_oc_command(decision, f"adm drain {node} --ignore-daemonsets --delete-emptydir-data"),
        reboot,
    )


def _list_uncordon_commands(decision: MaintenanceDecision) -> tuple[ManualCommand, ...]:
    return (_make_oc_command(decision, f"adm uncordon {decision.node}"),) if decision.node else ()


def _make_oc_command(decision: MaintenanceDecision, arguments: str) -> ManualCommand:
    if not decision.host_kubeconfig:
        return ManualCommand(f"oc {arguments}")
    return ManualCommand(
        f"sudo oc --kubeconfig={decision.host_kubeconfig} {arguments}", decision.oc_host or decision.host
    )


def _make_leadership_step(decision: MaintenanceDecision, move: LeadershipTransfer) -> Step:
    return Step(
        key="move",
        title=f"Move leadership to {move.name}",
        explanation=f"If {decision.name} goes down as leader, writes wait for an election.",
        action=HostCommand(move.argv, explain=leadership.make_failure_explainer(move)),
        host=move.host,
        gate=Gate(
            GateKind.CONFIRM,
            prompt=f"Move leadership to {move.name} first? Otherwise, writes wait for an election.",
            optional=True,
            command=f"etcdctl move-leader {move.to:x}",
            action="Move",
        ),
        already_done=leadership.check_other_member_leads(decision.member, decision.name),
        goal=Goal(leadership.check_other_member_leads(decision.member, decision.name), needs_pod=False),
        changes=(leadership.make_leader_change(move, decision.name),),
    )


# -- checks


@precheck(Refusal.QUORUM_AT_RISK)
def _check_can_take_down(context: StepContext, decision: MaintenanceDecision) -> CheckResult:
    leadership_moves = decision.move is not None
    verdict = check_take_down(
        observe_for_take_down(context), decision.member, leadership_moves=leadership_moves
    )
    # The plan has a row for each check, so this names only what speaks against it.
    further = (verdict.blockers or verdict.warnings)[1:]
    message = Advice(verdict.message, *(obstacle.sentence for obstacle in further))
    return refuse_as_unknown(message) if verdict.is_unknown else CheckResult(verdict.allowed, message)


@dataclass(slots=True)
class _OutageTracker:
    """Tracks when the member went down and when it returned, in epoch seconds.

    This state is lost when a run is resumed, so only later events are reported then.
    """

    decision: MaintenanceDecision
    down_since: float | None = field(default=None, init=False)
    # start of the current period of uninterrupted health
    healthy_since: float | None = field(default=None, init=False)
    outage_seconds: float | None = field(default=None, init=False)

    def check_is_down(self, context: StepContext) -> CheckResult:
        """Check that the member is down, and record when it went down."""
        view = context.view()
        member_health = find_down_member(view, self.decision.member)
        if member_health is None:
            return CheckResult(False, f"{self.decision.name} is still up.")
        if self.down_since is None:
            self.down_since = member_health.since if member_health.since is not None else view.now
        outage_text = self._describe_outage()
        others_warning = describe_other_unhealthy_members(view, self.decision.member)
        return CheckResult(True, f"{outage_text} {others_warning}".strip())

    def check_can_still_take_down(self, context: StepContext) -> CheckResult:
        """Check that the member can still be taken down. One that is already down always passes."""
        down_check = self.check_is_down(context)
        return down_check if down_check.allowed else _check_can_take_down(self.decision)(context)

    def check_went_down(self, context: StepContext) -> CheckResult:
        """Check that the member is down, or was down earlier in this run."""
        down_check = self.check_is_down(context)
        if down_check.allowed:
            return CheckResult(True, down_check.reason)
        if self.down_since is not None:
            return CheckResult(True, self._describe_outage())
        verdict = check_take_down(context.view(), self.decision.member)
        return CheckResult(False, down_check.reason if verdict.allowed else verdict.message)

    def check_is_back(self, context: StepContext) -> CheckResult:
        """Check that the member has recovered and has stayed healthy for STAY_HEALTHY_SECONDS."""
        view, member_id = context.view(), self.decision.member
        if self.down_since is None:
            self.check_is_down(context)  # records down_since if the member is down now
        back_check = check_member_recovered(view, member_id)
        others_warning = describe_other_unhealthy_members(view, member_id)
        if not back_check.allowed:
            self.healthy_since = None
            is_still_down = find_down_member(view, member_id) is not None
            state = self._describe_outage() if is_still_down else back_check.reason
            return CheckResult(False, Advice(state, others_warning))
        if self.healthy_since is None:
            self.healthy_since = view.now
        if view.now - self.healthy_since < STAY_HEALTHY_SECONDS:
            progress = (
                f"{self.decision.name} is healthy; "
                f"checking that it stays so for {STAY_HEALTHY_SECONDS:.0f} s."
            )
            return CheckResult(False, f"{progress} {others_warning}".strip())
        if self.down_since is None:
            return CheckResult(True, Advice(back_check.reason, others_warning))
        self.outage_seconds = self.healthy_since - self.down_since
        return CheckResult(
            True,
            Advice(
                back_check.reason, f"It was down for {format_duration(self.outage_seconds)}.", others_warning
            ),
        )

    def report_next_node(self, context: StepContext) -> CheckResult:
        """Report which node can go next. This always passes, because this member's maintenance is done."""
        decision = self.decision
        duration_text = (
            f" after {format_duration(self.outage_seconds)}" if self.outage_seconds is not None else ""
        )
        next_verdict = check_take_down_any(observe_for_take_down(context), done=(decision.member,))
        back_check = check_member_recovered(context.view(), decision.member)
        status_text = f"{decision.name} is back{duration_text}." if back_check.allowed else back_check.reason
        return CheckResult(True, Advice(status_text, next_verdict.message))

    def _describe_outage(self) -> str:
        since = time.strftime("%H:%M:%S", time.localtime(self.down_since))
        return f"{self.decision.name} has been down since {since}."
