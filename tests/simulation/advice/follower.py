"""The user who only ever takes the first next step."""

from __future__ import annotations

from dataclasses import dataclass

from etcdtui.errors import EtcdTuiError
from etcdtui.guidance.next_step import NextStep, NextStepKind
from etcdtui.guidance.refusals import Refusal
from etcdtui.lab.object_store import NODES
from etcdtui.model.advice.restore_advice import RestoreNeed
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.monitoring.diagnoses import diagnose_members
from etcdtui.openshift.csrs import AUTO_APPROVAL_SECONDS
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.leftover_data import LeftoversRequest
from etcdtui.procedures.node_csrs.csr_plan import CsrRequest
from etcdtui.procedures.repair.member_plan import RepairRequest
from etcdtui.procedures.replace.guard_reminder import GuardReminder, GuardRequest
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.states import Ending
from tests.sim.cluster import NODE_3
from tests.sim.etcd import EtcdError
from tests.sim.faults import SETTLE_SECONDS
from tests.simulation import by_hand
from tests.simulation.advice import judge
from tests.simulation.advice.judge import Failure
from tests.simulation.advice.manual_steps import Impossible, take_manual_step
from tests.simulation.advice.states import STATES, compute_seed
from tests.simulation.attendant import Attendant
from tests.simulation.properties import Violation
from tests.simulation.proposals import press_enter
from tests.simulation.referee import Referee
from tests.simulation.starts import RELEASES, back_up, write_keys
from tests.simulation.trial import describe_crash

POLL_SECONDS, MAX_POLL_SECONDS = 45.0, 180.0
EFFECT_SECONDS = 400.0  # for a manual step to show: the kubelet's longest back-off, and a start
NOTICE_SECONDS = 120.0  # for the API and the operator to report a fault
MAX_IDLE_SECONDS = 2 * 3600.0  # of waits that take turns
MAX_ACTIONS = 30
OLD_MEMBER_ID = 0xA3
MAX_REFUSAL_SECONDS = 900.0  # a rollout restarts each member in turn
PASSING_REFUSALS = (
    Refusal.BUSY,
    Refusal.MEMBER_ALIVE,
    Refusal.OPERATOR_LAGGING,
    Refusal.MEMBER_UNHEALTHY,
    Refusal.NO_QUORUM,
    Refusal.NO_API,
    Refusal.QUORUM_AT_RISK,
    Refusal.ROLLOUT_RUNNING,
)


@dataclass(frozen=True)
class Result:
    name: str
    timeline: tuple[str, ...]
    signature: str = ""  # of the failure
    detail: str = ""


def follow_advice(trials, name, seed=0):
    state, seed, timeline = STATES[name], compute_seed(name) + seed, []
    release = state.release or RELEASES[seed % 2]
    history = back_up if state.has_backup else write_keys
    try:
        with trials.copy_world(history, seed, release=release, machines=state.machines) as world:
            timeline = world.timeline
            _arrange(world, state, is_watching=seed % 5 < 2)
            follower = Follower(world)
            if state.plans_at_once:
                follower.plan_at_once()
            follower.follow()
            return Result(name, tuple(timeline))
    except Violation as error:
        violation = error
    except Exception as error:
        violation = describe_crash(error)
    return Result(name, tuple(timeline), str(violation), violation.detail)


def _arrange(world, state, *, is_watching):
    """The referee judges only what etcdtui does afterwards."""
    cluster = world.cluster
    started = "before" if is_watching else "after"
    world.log(f"OpenShift {cluster.release.openshift_version}; etcdtui is started {started} the fault")
    cluster.observers.clear()
    if is_watching:
        world.start_etcdtui()
    state.arrange(cluster)
    cluster.advance(SETTLE_SECONDS)
    world.referee = Referee(world)
    world.has_foreign_override = True  # the judge checks that the guard is on in the end
    if not is_watching:
        world.start_etcdtui()
    world.etcdtui.wait(20)


def _describe(step):
    return f"{step.kind} {step.problem}".strip() if step else "nothing"


def _identify(step):
    return step.kind, step.problem, step.node, step.command


def _choose_plan(cluster, view):
    if member := cluster.last_agreed_state.find_member(OLD_MEMBER_ID):
        kind = NextStepKind.EXCHANGE if judge.can_vote_again(cluster, member) else NextStepKind.REPLACE
        return NextStep(kind, "", OLD_MEMBER_ID, NODE_3)
    names = (node.name for node in assess_cluster(view).nodes if node.row is None)
    return next((NextStep(NextStepKind.REPLACE, "", node=name) for name in names), None)


class Follower:
    def __init__(self, world):
        self._world, self._cluster = world, world.cluster
        self._taken = set()  # each step, with the true state in which it was taken
        self._done_at, self._impossible = {}, set()  # of manual steps
        self._acted_at = self._advised_at = self._cluster.now
        self._advice, self._wait_seconds = None, NOTICE_SECONDS
        self._diagnosed_ids = []

    def follow(self):
        """Return once the cluster is healthy, or has turned out to have no host left. Raises Violation."""
        while not (self._impossible and judge.are_all_hosts_destroyed(self._cluster)):
            step = self._read_first_step()
            faults = judge.list_remaining_faults(self._cluster, self._world.size)
            if step is None and not faults:
                return
            if step is None and self._has_only_added_successor():
                member_id = self._cluster.get_member_id(NODE_3)
                self._run_command(NextStep(NextStepKind.EXCHANGE, "", member_id, NODE_3))
            elif step is None:
                self._wait(Violation(Failure.NO_STEP, faults[0]))
            elif step.kind is NextStepKind.WAIT:
                self._wait(Violation(Failure.OVERDUE, _describe(step)))
            elif self._cluster.now - self._done_at.get(self._advice, 0.0) < EFFECT_SECONDS:
                self._cluster.advance(POLL_SECONDS)
            else:
                self._act(step, faults)

    def _has_only_added_successor(self):
        """Nothing tells that from a cluster that has grown, so the user has to remember the exchange."""
        cluster, node = self._cluster, self._cluster.store.find(NODES, NODE_3)
        if len(cluster.voting_hosts) <= self._world.size or NODE_3 not in cluster.voting_hosts or not node:
            return False
        has_deleted_machine = len(cluster.live_machines) < len(cluster.machines.list_masters())
        return not has_deleted_machine and not node.get("spec", {}).get("unschedulable")

    def plan_at_once(self):
        """Finish the third node with one plan, unless it has its successor or the plan must wait."""
        deadline = self._cluster.now + MAX_REFUSAL_SECONDS
        while step := _choose_plan(self._cluster, diagnose_members(self._world.etcdtui.monitor)):
            try:
                self._run_command(step)
            except Violation as violation:
                refusal = violation.__cause__
                if getattr(refusal, "code", None) not in PASSING_REFUSALS or self._cluster.now > deadline:
                    raise
                self._world.log(f"refused: {refusal}")
                self._cluster.advance(POLL_SECONDS)
                continue
            if faults := judge.list_remaining_faults(self._cluster, self._world.size):
                raise Violation(Failure.UNFINISHED, faults[0])
            break
        self._acted_at = self._advised_at = self._cluster.now

    def _read_first_step(self):
        monitor = self._world.etcdtui.monitor
        monitor.refresh_backup_listings()
        view = diagnose_members(monitor, extra_ids=self._diagnosed_ids)
        self._diagnosed_ids = []
        judge.check_maintenance(self._cluster, view)
        assessment = assess_cluster(view)
        step = next(iter(assessment.next_steps), None)
        while step is not None and _identify(step) in self._impossible:
            if step.fallback is None:
                raise Violation(Failure.DEAD_END, _describe(step))
            step = step.fallback
        advice = step and _identify(step)
        if advice != self._advice:
            self._advice, self._advised_at = advice, self._cluster.now
            self._wait_seconds = (step.wait_seconds or 0.0) if step else NOTICE_SECONDS
            self._world.log(f"found: {' | '.join(finding.summary for finding in assessment.findings[:4])}")
            self._world.log(f"advice: {_describe(step)}" + (f" {step.node}: {step.message}" if step else ""))
        return step

    def _wait(self, violation):
        waited = self._cluster.now - self._advised_at
        if self._advice is None and by_hand.list_pending_requests(self._cluster):
            self._wait_seconds = AUTO_APPROVAL_SECONDS + NOTICE_SECONDS  # until then, it may be a worker's
        if waited > self._wait_seconds:
            raise violation
        if self._cluster.now - self._acted_at > MAX_IDLE_SECONDS:
            raise Violation(Failure.CIRCLE, "one wait follows another")
        self._cluster.advance(
            min(max(POLL_SECONDS, waited), MAX_POLL_SECONDS, self._wait_seconds - waited + 1)
        )

    def _act(self, step, faults):
        cluster = self._cluster
        hosts = tuple((host, host.power, len(host.kubelet_certificates)) for host in cluster.hosts.values())
        situation = (self._advice, faults, hosts, cluster.last_agreed_state.members)
        if situation in self._taken or len(self._taken) > MAX_ACTIONS:
            raise Violation(Failure.CIRCLE, _describe(step))
        self._taken.add(situation)
        if step.kind is NextStepKind.MANUAL:
            self._work_by_hand(step)
        elif step.kind is NextStepKind.DIAGNOSE:
            self._diagnosed_ids = [step.member_id]
        else:
            self._run_command(step)
        self._acted_at = cluster.now

    def _work_by_hand(self, step):
        try:
            if not take_manual_step(self._cluster, step):
                raise Violation(Failure.USELESS, _describe(step))
        except EtcdError as error:
            raise Violation(Failure.REFUSED, _describe(step), str(error)) from error
        except Impossible:
            self._world.log("that is impossible")
            self._impossible.add(_identify(step))
        else:
            self._done_at[_identify(step)] = self._cluster.now
            self._cluster.advance(POLL_SECONDS)

    def _help_run(self):
        """A fault of a host may show only when a new member starts on it, while the run waits for that."""
        step = self._read_first_step()
        if step is None or step.kind is not NextStepKind.MANUAL or _identify(step) in self._done_at:
            return False
        self._work_by_hand(step)
        return True

    def _run_command(self, step):
        try:
            run = self._world.plan(self._make_request(step))
        except EtcdTuiError as error:
            raise Violation(Failure.REFUSED, _describe(step), f"{error} {error.hint}") from error
        finished = Attendant(self._world, run, on_delay=self._help_run).attend()
        if finished.ending is not Ending.DONE:
            raise Violation(Failure.STUCK, _describe(step), finished.message)

    def _make_request(self, step):
        match step.kind:
            case NextStepKind.REPAIR:
                return RepairRequest(step.member_id)
            case NextStepKind.REPLACE:
                judge.check_replacement(self._cluster, step)
                return ReplaceRequest(step.member_id) if step.member_id else ReplaceRequest(node=step.node)
            case NextStepKind.EXCHANGE:
                return ReplaceRequest(step.member_id, exchange=True)
            case NextStepKind.RESTORE:
                judge.check_restore(self._cluster)
                return self._choose_restore()
            case NextStepKind.APPROVE:
                return CsrRequest()
            case NextStepKind.GUARD:
                reminders = self._world.etcdtui.operations.list_guard_reminders()
                return GuardRequest(
                    next(iter(reminders), GuardReminder("", "prod", "", "", self._cluster.now))
                )
            case NextStepKind.BACKUP:
                return BackupRequest()
            case NextStepKind.LEFTOVERS:
                return LeftoversRequest()
        raise Violation(Failure.REFUSED, _describe(step), "There is no run to resume or undo.")

    def _choose_restore(self):
        """Take what Enter leads to on the restore's first page."""
        options = self._world.etcdtui.operations.load_restore_options(None)
        if options.advice.need is RestoreNeed.NO:
            raise Violation(Failure.REFUSED, "restore advises against itself", options.advice.answer)
        return press_enter(self._world, options)
