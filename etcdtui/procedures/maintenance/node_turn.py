"""The checks of one node's turn: whether it may go down, whether it has rebooted, and whether it is back."""

import time
from collections.abc import Collection
from dataclasses import dataclass, field, replace

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.errors import Cancelled
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.platform import NodeFacts
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.obstacles.api_server_rules import is_api_server_ready
from etcdtui.model.obstacles.obstacle import Action
from etcdtui.model.obstacles.reservation_rules import (
    list_open_reservations,
    list_reservations,
    observe_boot_id,
)
from etcdtui.model.planning.member_return import (
    check_member_recovered,
    describe_member_problem,
    describe_other_unhealthy_members,
    find_down_member,
)
from etcdtui.model.planning.node_maintenance import MaintenanceVerdict, check_take_down
from etcdtui.procedures.engine.conditions import refuse_as_unknown
from etcdtui.procedures.engine.procedure import OBSTACLES_FACT, TASK_WITHDRAWN_FACT, Reporter, StepContext
from etcdtui.procedures.engine.session import Stopwatch
from etcdtui.procedures.maintenance import reservations
from etcdtui.procedures.maintenance.decision import MaintenanceDecision
from etcdtui.procedures.take_down import REFRESH_TIMEOUT, observe_for_take_down
from etcdtui.text import format_duration

STAY_HEALTHY_SECONDS = 5.0  # for which a returned member must stay healthy
MIN_POLL_INTERVAL, MAX_POLL_INTERVAL = 1.0, 20.0
PROBE_INTERVAL = 10.0  # seconds between probes while the user may reboot a node
BOOT_ID_FACT = "boot_id"
_LASTING_REFUSALS = frozenset(
    {
        Refusal.NO_BACKUP,
        Refusal.BAD_REQUEST,
        Refusal.MANAGED_ELSEWHERE,
        Refusal.READ_ONLY,
        Refusal.NEEDS_SSH,
        Refusal.NO_ACCESS,
        Refusal.OTHER_CLUSTER,
    }
)


def choose_pause(waited: Stopwatch) -> float:
    """Each poll asks every host, so they become rarer in a long wait."""
    return max(MIN_POLL_INTERVAL, min(waited.seconds / 15, MAX_POLL_INTERVAL))


def can_pass_by_waiting(view: ClusterView, code: Refusal) -> bool:
    """A cluster of one or two members can never spare one."""
    return code not in _LASTING_REFUSALS and len(assess_cluster(view).health.members) not in (1, 2)


@dataclass(slots=True)
class NodeTurn:
    """The times are in epoch seconds. They are lost when a run is resumed, unlike the boot ID."""

    run_id: str
    decision: MaintenanceDecision
    # In a rolling run only a new boot ID counts. Otherwise, a member that merely restarts would let the next
    # node go down beside a reboot that is still to come.
    is_rolling: bool = False
    action: Action = Action.PATCH
    verdict: MaintenanceVerdict | None = field(default=None, init=False)  # of the last check
    refusal: Refusal | None = field(default=None, init=False)  # why its last work failed
    down_since: float | None = field(default=None, init=False)
    healthy_since: float | None = field(default=None, init=False)  # without an interruption
    outage_seconds: float | None = field(default=None, init=False)
    _probed_view: ClusterView | None = field(default=None, init=False)

    def format_key(self, name: str) -> str:
        return f"{name} {self.decision.name}" if self.is_rolling else name

    def observe_boot_id(self, view: ClusterView) -> str:
        return observe_boot_id(view, view.find_host(self.decision.host))

    # -- Before it goes down

    def _judge(self, context: StepContext, view: ClusterView, excused: Collection[Refusal]) -> CheckResult:
        """``excused`` are the reasons that a later step of the run removes."""
        decision = self.decision
        moves = decision.move is not None and not context.get_step_history(self.format_key("move")).is_settled
        verdict = self.verdict = check_take_down(
            view, decision.member, leadership_moves=moves, excused=excused, action=self.action
        )
        # The plan has a row for each check, so this names only what speaks against it.
        further = (verdict.blockers or verdict.warnings)[1:]
        message = Advice(verdict.message, *(obstacle.sentence for obstacle in further))
        if verdict.is_unknown:
            return refuse_as_unknown(message)
        if not verdict.allowed:
            return CheckResult(False, message, code=verdict.blockers[0].code)
        return CheckResult(True, message, {BOOT_ID_FACT: self.observe_boot_id(view)})

    def reserve_and_check(self, context: StepContext, excused: Collection[Refusal] = ()) -> CheckResult:
        """Give the yes, if the full check allows it once the node is reserved. The view must be fresh."""
        if not self.decision.reserves:
            return self._judge(context, observe_for_take_down(context), excused)
        result = self._judge(context, context.view(), {Refusal.NO_BACKUP})  # the backups are not listed yet
        if not result.allowed:
            return result
        self.verdict, view = None, context.view()
        if any(other.run != self.run_id for other in list_reservations(view)):
            view = observe_for_take_down(context)  # only a probe shows that its API server is back
        reserved = reservations.reserve_node(context, view, self.run_id, self.decision.member)
        if not reserved.allowed:
            return replace(
                reserved, reason=Advice(f"Do not take {self.decision.name} down:", reserved.reason)
            )
        view = observe_for_take_down(context)
        result = self._judge(context, view, excused)
        if result.allowed and not reservations.has_reservation(view, self.run_id):
            result = refuse_as_unknown(
                f"The reservation of {self.decision.name} is not confirmed. Try again."
            )
        if not result.allowed:
            reservations.release_own(context, self.run_id)
        return result

    def wait_for_turn(
        self, context: StepContext, report: Reporter, seconds: float, excused: Collection[Refusal] = ()
    ) -> CheckResult:
        """Its result is no yes yet, because the backup or the move of leadership may be missing."""
        if any(x.run == self.run_id for x in list_open_reservations(context.refresh_view(REFRESH_TIMEOUT))):
            reservations.release_own(context, self.run_id)  # the user has skipped the previous node
        result = self.wait_for_yes(context, report, seconds, excused)
        return replace(result, reason=f"{self.decision.name} is reserved.") if result.allowed else result

    def wait_for_yes(
        self, context: StepContext, report: Reporter, seconds: float, excused: Collection[Refusal] = ()
    ) -> CheckResult:
        self.refusal = None
        waited, last_reason = Stopwatch(context.runtime), ""
        while True:
            context.refresh_view(REFRESH_TIMEOUT)
            result = self.reserve_and_check(context, excused)
            if result.allowed:
                return result
            if waited.seconds >= seconds or not can_pass_by_waiting(context.view(), result.code):
                self.refusal = result.code
                return result
            if result.reason != last_reason:
                report.log(last_reason := result.reason)
            if report.cancelled.wait(choose_pause(waited)):
                raise Cancelled("Stopped waiting.")

    def keep_reservation(self, context: StepContext, view: ClusterView) -> CheckResult:
        if not self.decision.reserves or reservations.has_reservation(view, self.run_id):
            return CheckResult(True, "")
        return reservations.reserve_node(context, view, self.run_id, self.decision.member)

    # -- While the user reboots it

    def check_can_still_go_down(self, context: StepContext) -> CheckResult:
        went_down = self.check_went_down(context)
        return went_down if went_down.allowed else self.reserve_and_check(context)

    def check_went_down(self, context: StepContext) -> CheckResult:
        """Check that the node has rebooted, is down, or was down earlier in this run."""
        view, name = context.view(), self.decision.name
        is_down = self.note_outage(view)
        if self.has_rebooted(context, view):
            return CheckResult(True, f"{name} has rebooted.")
        if self.is_rolling:
            has_gone = is_down and not self.observe_boot_id(view)
        else:
            has_gone = self.down_since is not None
        if not has_gone:
            return CheckResult(False, f"{name} is still up.")
        warning = describe_other_unhealthy_members(view, self.decision.member)
        return CheckResult(True, Advice(self.describe_outage(view), warning))

    def watch_for_reboot(self, context: StepContext) -> CheckResult:
        went_down = self.check_went_down(context)
        return went_down if went_down.allowed else self._check_yes_still_holds(context, went_down.reason)

    def _check_yes_still_holds(self, context: StepContext, message: str) -> CheckResult:
        """Return ``message`` as the reason to wait, unless the user must no longer reboot the node."""
        if self._probed_view is None or not 0 <= context.now() - self._probed_view.now < PROBE_INTERVAL:
            self._probed_view = observe_for_take_down(context)
            self.note_outage(self._probed_view)
        view = replace(context.view(), probes=self._probed_view.probes)
        verdict = check_take_down(view, self.decision.member)
        if not verdict.allowed:
            return CheckResult(False, verdict.message, {TASK_WITHDRAWN_FACT: True})
        kept = self.keep_reservation(context, view)
        refusal = Advice(f"Do not take {self.decision.name} down:", kept.reason)
        return CheckResult(
            False, message if kept.allowed else refusal, {TASK_WITHDRAWN_FACT: not kept.allowed}
        )

    def has_rebooted(self, context: StepContext, view: ClusterView) -> bool:
        before = context.get_fact(self.format_key("check"), BOOT_ID_FACT)
        return bool(before) and self.observe_boot_id(view) not in ("", before)

    def note_outage(self, view: ClusterView) -> bool:
        row = find_down_member(view, self.decision.member)
        if row is not None and self.down_since is None:
            self.down_since = row.since if row.since is not None else view.now
        return row is not None

    def describe_outage(self, view: ClusterView) -> str:
        self.note_outage(view)
        if self.down_since is None:
            return f"{self.decision.name} is not known to be down."
        since = time.strftime("%H:%M:%S", time.localtime(self.down_since))
        return f"{self.decision.name} has been down since {since}."

    # -- Until it is back

    def check_is_back(self, context: StepContext, *, is_attended: bool = True) -> CheckResult:
        """Check that the member has caught up and stays healthy, and that the cluster has settled."""
        view, name = context.view(), self.decision.name
        warning = describe_other_unhealthy_members(view, self.decision.member)
        recovered = check_member_recovered(view, self.decision.member)
        is_down = self.note_outage(view)
        if not recovered.allowed:
            self.healthy_since = None
            state = (
                Advice(self.describe_outage(view), describe_member_problem(view, self.decision.member))
                if is_down
                else recovered.reason
            )
            return CheckResult(False, Advice(state, warning))
        if self.is_rolling and not self.has_rebooted(context, view):
            return self._check_yes_still_holds(context, f"{name} is not seen to have rebooted.")
        if self.healthy_since is None:
            self.healthy_since = view.now
        if view.now - self.healthy_since < STAY_HEALTHY_SECONDS:
            progress = f"{name} is healthy; checking that it stays so for {STAY_HEALTHY_SECONDS:.0f} s."
            return CheckResult(False, Advice(progress, warning))
        if self.is_rolling and not (settled := self._check_settled(context, is_attended)).allowed:
            return replace(settled, reason=Advice(settled.reason, warning))
        if self.down_since is None:
            return CheckResult(True, Advice(recovered.reason, warning))
        self.outage_seconds = self.healthy_since - self.down_since
        duration = f"It was down for {format_duration(self.outage_seconds)}."
        return CheckResult(True, Advice(recovered.reason, duration, warning))

    def _check_settled(self, context: StepContext, is_attended: bool) -> CheckResult:
        decision = self.decision
        node = context.view().platform.find_node(decision.node)
        if isinstance(node, NodeFacts) and node.cordoned and not node.update:
            manual = decision.make_oc_command(f"adm uncordon {decision.node}")
            uncordon = ShellCommand(manual.command, manual.host)
            message = Advice(f"{decision.name} is back, but it is still cordoned. Uncordon it:", uncordon)
            return CheckResult(False, message, {} if is_attended else {OBSTACLES_FACT: ["cordon"]})
        view = observe_for_take_down(context)
        row = assess_cluster(view).health.find_member(decision.member)
        if row is not None and is_api_server_ready(view, row) is False:
            return CheckResult(False, f"etcd on {decision.name} is healthy, but its API server is not ready.")
        blockers = check_take_down(view, decision.member).blockers
        unsettled = [x.message for x in blockers if x.code in (Refusal.ROLLOUT_RUNNING, Refusal.NO_API)]
        return CheckResult(not unsettled, Advice(f"{decision.name} is back.", *unsettled[:1]))
