"""The user who only ever takes the first next step."""

from dataclasses import dataclass

from etcdtui.errors import EtcdTuiError
from etcdtui.guidance.next_step import NextStep, NextStepKind
from etcdtui.guidance.refusals import Refusal
from etcdtui.lab.object_store import NODES
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.planning.restore_advice import RestoreNeed
from etcdtui.monitoring.diagnoses import diagnose_members
from etcdtui.openshift.csrs import AUTO_APPROVAL_SECONDS
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.restore.advice import advise_on_survey
from etcdtui.procedures.states import Ending, StepState
from tests.search import by_hand
from tests.search.advice import judge
from tests.search.advice.commands import list_diagnosed_ids, type_command
from tests.search.advice.judge import Failure
from tests.search.advice.manual_steps import Impossible, take_manual_step
from tests.search.advice.refusals import ask_for_refusal
from tests.search.advice.states import STATES, compute_seed
from tests.search.attendant import Attendant
from tests.search.properties import Violation
from tests.search.proposals import press_enter
from tests.search.referee import Referee
from tests.search.starts import RELEASES, back_up, write_keys
from tests.search.trial import describe_crash
from tests.sim.cluster import NODE_3
from tests.sim.etcd import EtcdError
from tests.sim.faults import SETTLE_SECONDS
from tests.support.advised_names import list_rejected_commands
from tests.support.procedures.replacements import make_user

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
    growth = {"size": state.size, "installed_size": 3} if state.size > 3 else {}
    try:
        with trials.copy_world(history, seed, release=release, machines=state.machines, **growth) as world:
            timeline = world.timeline
            is_watching = seed % 5 < 2
            _arrange(world, state, is_watching=is_watching)
            follower = Follower(world, is_watching=is_watching, follows_refusals=state.follows_refusals)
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
    if is_watching or state.abandons_exchange:
        world.start_etcdtui()
    if state.abandons_exchange:
        _abandon_exchange(world.etcdtui)
    state.arrange(cluster)
    cluster.advance(SETTLE_SECONDS)
    world.referee = Referee(world)
    world.has_foreign_override = True  # the judge checks that the guard is on in the end
    if not is_watching:
        world.start_etcdtui()
    world.etcdtui.wait(20)


def _abandon_exchange(etcdtui):
    plan = etcdtui.plan(ReplaceRequest(OLD_MEMBER_ID, exchange=True))
    etcdtui.run(plan, make_user().leave_at("settle", StepState.DONE))
    etcdtui.operations.abandon(etcdtui.operations.get_interruption(plan.id), "It is continued by hand.")


def _describe(step):
    return f"{step.kind} {step.problem}".strip() if step else "nothing"


def _identify(step):
    return step.kind, step.problem, step.node, step.command


def _make_own_step(kind, node, member_id=None):
    """Return what the user types without being advised to."""
    target = f"{member_id:x}" if member_id else node
    command = f":{kind} {target}" if target else "etcdtui replace --dry-run"
    return NextStep(kind, "", member_id, node, command)


def _choose_plan(cluster, view):
    if member := cluster.last_agreed_state.find_member(OLD_MEMBER_ID):
        kind = NextStepKind.EXCHANGE if judge.can_vote_again(cluster, member) else NextStepKind.REPLACE
        return _make_own_step(kind, NODE_3, OLD_MEMBER_ID)
    names = (node.name for node in assess_cluster(view).nodes if node.row is None)
    return next((_make_own_step(NextStepKind.REPLACE, name) for name in names), None)


class Follower:
    """A user who ``is_watching`` has the dashboard open, and restores what Enter proposes there."""

    def __init__(self, world, *, is_watching, follows_refusals):
        self._is_watching, self._follows_refusals = is_watching, follows_refusals
        self._world, self._cluster = world, world.cluster
        self._taken = set()  # each step, with the true state in which it was taken
        self._done_at, self._impossible = {}, set()  # of manual steps
        self._acted_at = self._advised_at = self._cluster.now
        self._advice, self._wait_seconds = None, NOTICE_SECONDS
        self._diagnosed_ids, self._view = [], None

    def follow(self):
        """Return once the cluster is healthy, or has turned out to have no host left. Raises Violation."""
        while not (self._impossible and judge.are_all_hosts_destroyed(self._cluster)):
            step = self._read_first_step(from_refusal=self._follows_refusals)
            faults = judge.list_remaining_faults(self._cluster, self._world.size)
            if step is None and not faults:
                return
            if step is None and self._has_only_added_successor():
                member_id = self._cluster.get_member_id(NODE_3)
                self._run_command(_make_own_step(NextStepKind.EXCHANGE, NODE_3, member_id))
            elif step is None:
                self._wait(Violation(Failure.NO_STEP, faults[0]))
            elif step.kind is NextStepKind.WAIT:
                self._wait(Violation(Failure.OVERDUE, _describe(step)))
            elif self._cluster.now - self._done_at.get(self._advice, 0.0) < EFFECT_SECONDS:
                self._cluster.advance(POLL_SECONDS)
            else:
                self._act(step)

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
        while step := _choose_plan(self._cluster, self._read_view()):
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

    def _read_view(self):
        self._view = diagnose_members(self._world.etcdtui.monitor, extra_ids=self._diagnosed_ids)
        self._diagnosed_ids = []
        return self._view

    def _read_first_step(self, *, from_refusal=False):
        self._world.etcdtui.monitor.refresh_backup_listings()
        view = self._read_view()
        judge.check_maintenance(self._cluster, view)
        if rejected := list_rejected_commands(view):
            raise Violation(Failure.REFUSED, "an advised command", rejected[0])
        assessment = assess_cluster(view)
        step = next(iter(assessment.next_steps), None)
        if from_refusal:
            step = ask_for_refusal(self._world, view) or step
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

    def _act(self, step):
        cluster = self._cluster
        situation = (self._advice, judge.read_situation(cluster, self._world.size))
        if situation in self._taken or len(self._taken) > MAX_ACTIONS:
            raise Violation(Failure.CIRCLE, _describe(step))
        self._taken.add(situation)
        if step.problem == FindingCode.BACKUP_UNVERIFIED:  # the user may verify that one, or take another
            self._run_command(NextStep(NextStepKind.BACKUP, step.message, command="etcdtui backup"))
        elif step.kind is NextStepKind.MANUAL:
            self._work_by_hand(step)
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
        cluster = self._cluster
        before = judge.read_situation(cluster, self._world.size)
        try:
            if step.kind is NextStepKind.DIAGNOSE:
                self._diagnosed_ids = list_diagnosed_ids(self._view, step.command)
                return
            run = self._world.plan(self._make_request(step))
        except EtcdTuiError as error:
            raise Violation(Failure.REFUSED, _describe(step), str(error)) from error
        judge.check_planned_size(self._view, run)
        finished = Attendant(self._world, run, on_delay=self._help_run).attend()
        if finished.ending is not Ending.DONE:
            raise Violation(Failure.STUCK, _describe(step), finished.message)
        if not judge.has_helped(cluster, self._world.size, step, before):
            raise Violation(Failure.NO_PROGRESS, _describe(step), finished.message)

    def _make_request(self, step):
        world = self._world
        if step.kind is NextStepKind.REPLACE:
            judge.check_replacement(self._cluster, step)
        elif step.kind is NextStepKind.RESTORE:
            judge.check_restore(self._cluster)
        if step.kind is NextStepKind.RESTORE and self._is_watching:
            request = press_enter(world)
        else:
            world.log(f"typed: {step.command}")
            request = type_command(world.etcdtui, self._view, step.command)
        if step.kind is NextStepKind.RESTORE:
            world.proposed_request, advice = request, advise_on_survey(request.survey)
            if advice.need is RestoreNeed.NO:
                raise Violation(Failure.REFUSED, "restore advises against itself", advice.answer)
        return request
