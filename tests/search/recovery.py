"""What the user does once the run has stopped: resume, undo or abandon, and follow etcdtui's advice."""

from contextlib import nullcontext, suppress
from enum import StrEnum

from etcdtui.advice_text import find_runnable_command
from etcdtui.errors import EtcdTuiError, NotAllowed
from etcdtui.guidance.next_step import NextStepKind
from etcdtui.guidance.refusals import Refusal
from etcdtui.lab.hosts.fleet import PowerState
from etcdtui.lab.object_store import NODES
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.invariants.checks import Invariant
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.planning.restore_advice import RestoreNeed
from etcdtui.monitoring.diagnoses import diagnose_members
from etcdtui.procedures.node_csrs.csr_plan import CsrRequest
from etcdtui.procedures.repair.member_plan import RepairRequest
from etcdtui.procedures.repair.nospace_plan import NospaceRequest
from etcdtui.procedures.replace.guard_reminder import GuardRequest, find_external_reminders
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.restore.plan import RestoreRequest
from etcdtui.procedures.restore.quorum_plan import QuorumRequest
from etcdtui.procedures.restore.undo.undo_plan import UndoRequest
from etcdtui.procedures.states import Ending
from tests.search import by_hand, copies, truth, users
from tests.search.advice.manual_steps import Impossible, take_manual_step
from tests.search.attendant import Attendant
from tests.search.case import Login, Policy, Trait
from tests.search.half_done_starts import OLD_MEMBER_ID
from tests.search.old_objects import list_object_faults
from tests.search.properties import Property, Violation
from tests.search.proposals import press_enter
from tests.sim.api_scripts import offers_api
from tests.sim.etcd import EtcdError

MAX_ROUNDS, MAX_IDLE_ROUNDS = 12, 4  # after the latter, an unprepared user calls for help
MAX_RECOVERY_SECONDS = 8 * 3600.0
QUIET_SECONDS = 360.0  # longer than the kubelet's back-off
_REQUESTS = {
    NextStepKind.REPAIR: lambda step: RepairRequest(step.member_id),
    NextStepKind.REPLACE: lambda step: ReplaceRequest(step.member_id, node=step.node),
    NextStepKind.EXCHANGE: lambda step: ReplaceRequest(step.member_id, exchange=True),
    NextStepKind.APPROVE: lambda step: CsrRequest(),
}
_PROBLEMS_OF_LOGIN = (Cause.API_LOAD_BALANCER, Cause.API_UNREACHABLE, FindingCode.API_UNAVAILABLE)


class Cure(StrEnum):
    ETCDTUI = "etcdtui"
    BY_HAND = "by hand"  # where etcdtui names a manual step
    NO_DATA = "no data"  # nothing usable was left


class CorrectRefusal(StrEnum):
    NO_HOST = "every host is off"
    NO_LOGIN = "the cure needs the API, and neither the user nor a host has a working login"


def recover(world, run, policy):
    """Bring the cluster back to health after ``run``, which is None if its plan was refused."""
    cluster = world.cluster
    world.patch_night.wait_for_colleagues()
    if world.cures:
        world.log("faults stop")
        world.end_faults()
        cluster.advance(60)
    if run:
        _finish_run(world, run, policy)
    if cure := _treat_until_healthy(world):
        return cure
    if world.is_unaided:
        if cluster.api.is_up or world.referee.data.list_data_within_reach():
            world.correct_refusal = _require_correct_refusal(world)
        users.get_help(world)
        if cure := _treat_until_healthy(world):
            return cure
    kind = run.request.kind if run else "a refusal"
    violated = Property.RECOVERY if truth.explain_ill_health(cluster, world.size) else Property.NO_OLD_OBJECTS
    raise Violation(violated, f"after {kind}, {_explain_remaining_fault(world)}")


def _require_correct_refusal(world):
    """Return why no program could help, by the true state and the codes of the refusals. Raises Violation."""
    cluster, codes = world.cluster, world.refusal_codes
    has_login = world.user.login is not Login.NONE and cluster.api.find_error() is None
    if not truth.list_live_hosts(cluster) and Refusal.NO_HOST in codes:
        refusal = CorrectRefusal.NO_HOST
    elif cluster.api.is_up and not (has_login or offers_api(cluster)) and Refusal.NO_API in codes:
        refusal = CorrectRefusal.NO_LOGIN
    else:
        obstacle = max(world.obstacles, key=world.obstacles.count, default="no step is possible")
        raise Violation(Property.NO_DEAD_END, f"{_explain_remaining_fault(world)}: {obstacle}")
    world.log(f"correctly refused: {refusal}")
    return refusal


def _treat_until_healthy(world):
    """Return None if the user gets no further."""
    cluster, idle_count = world.cluster, 0
    world.obstacles.clear()
    world.refusal_codes.clear()
    deadline = cluster.now + MAX_RECOVERY_SECONDS
    for _ in range(MAX_ROUNDS):
        if _wait_for_health(world):
            _enable_guard(world)
            _resume_pool(world)
            return Cure.BY_HAND if world.is_finished_by_hand else Cure.ETCDTUI
        if cluster.now > deadline or (world.is_unaided and idle_count == MAX_IDLE_ROUNDS):
            break
        was_host_missing = any(Refusal.NO_HOST in obstacle for obstacle in world.obstacles)
        obstacle_count = len(world.obstacles)
        if not world.uses_ssh:  # the API reaches only hosts that work
            world.start_etcdtui()
        if cluster.state is None and (was_host_missing or not world.is_unaided):
            by_hand.configure_lost_hosts(world)
        by_hand.bind_address_claims(world)
        world.etcdtui.wait(60)
        idle_count = 0 if _treat_cluster(world) else idle_count + 1
        del world.obstacles[obstacle_count + 1 :]  # the others are those of the last resorts
        if idle_count and not cluster.api.is_up and not _has_usable_data(world):
            return Cure.NO_DATA
    return None


def _explain_remaining_fault(world):
    cluster = world.cluster
    fault = truth.explain_ill_health(cluster, world.size)
    if fault or all(run.procedure.kind != "replace" for run in world.runs.values()):
        return fault
    return next(iter(list_object_faults(cluster)), "")


def _wait_for_health(world):
    """Wait for as long as the cluster makes progress by itself."""
    cluster, started_at = world.cluster, world.cluster.now
    while _explain_remaining_fault(world):
        quiet_seconds = cluster.now - max(started_at, world.referee.quorum_changed_at)
        if quiet_seconds > QUIET_SECONDS * (1 + world.is_finished_by_hand) or cluster.now - started_at > 3600:
            return False
        cluster.advance(cluster.step_seconds)
    return True


def _finish_run(world, run, policy=Policy.RESUME):
    operations, run_id = world.etcdtui.operations, run.procedure.id
    if run.ending is Ending.DONE:
        return
    if not operations.can_resume(run_id):
        if run.ending is Ending.STOPPED:
            raise Violation(Property.NEXT_STEP, f"{run.request.kind} stopped, and cannot be resumed")
        return
    can_undo = run.is_restore and not run.undone
    resumes = policy is Policy.RESUME or (policy is Policy.UNDO and not can_undo)
    if resumes and Attendant(world, run).attend(resumes=True).ending is Ending.DONE:
        return
    # With quorum, the operator can finish a restore that has no way forward.
    if can_undo and (policy is Policy.UNDO or not world.cluster.api.is_up) and policy is not Policy.ABANDON:
        try_request(world, UndoRequest(run_id, abandon=True))
    abandon_run(world, run)


def abandon_run(world, run):
    operations = world.etcdtui.operations
    for _ in range(3):
        if not operations.can_resume(run.procedure.id):
            return
        try:
            world.abandon(operations.get_interruption(run.procedure.id), "It cannot go on.")
        except NotAllowed as refusal:
            world.log(f"refused: {refusal}")
            Attendant(world, run).attend(resumes=True)
        else:
            world.log(f"abandoned: {run.procedure.title}")
            world.cluster.advance(10)
            return
    raise Violation(Property.NEXT_STEP, f"{run.request.kind} can neither be finished nor abandoned")


def try_request(world, request, advised=()):
    """Plan and run a request, or the one that its refusal names. Return whether anything was changed."""
    try:
        run = world.plan(request)
    except EtcdTuiError as error:
        world.log(f"refused: {request.kind}: {error}")
        _note_refusal(world, f"{request.kind} is refused", error)
        if isinstance(request, UndoRequest) and getattr(error, "code", None) is Refusal.CLUSTER_RUNS:
            _give_up_undo(world)
        step = error.next_step if isinstance(error, NotAllowed) else None
        if step and step.kind is NextStepKind.MANUAL and world.is_unaided:
            return take_step(world, step)
        if step is None or step.kind not in _REQUESTS:
            return False
        next_request = _REQUESTS[step.kind](step)
        if advised.count(next_request) > 1:  # the cluster may have changed during the first round
            raise Violation(Property.NEXT_STEP, f"the refusal of {request.kind} leads in a circle") from error
        return try_request(world, next_request, (*advised, request))
    change_count = len(world.cluster.changes)
    Attendant(world, run).attend()
    _finish_run(world, run, Policy.ABANDON)
    return len(world.cluster.changes) > change_count


def _note_refusal(world, summary, error):
    code = getattr(error, "code", type(error).__name__)
    world.obstacles.append(f"{summary} ({code})")
    world.refusal_codes.add(code)


def _treat_cluster(world):
    """Take the mildest step that etcdtui offers. Return whether there was one."""
    cluster = world.cluster
    if len(cluster.etcd.quorums) > 1:  # the referee allows that only for hosts that were confirmed to be off
        view = world.etcdtui.monitor.refresh_view(10)
        if not assess_cluster_health(view).find_violation(Invariant.ONE_CLUSTER):
            raise Violation(Property.NEXT_STEP, "a second cluster is not reported")
        world.log("by hand: stop the old cluster, and restart the API servers")
        world.is_finished_by_hand = True
        old = min(
            cluster.etcd.quorums, key=lambda q: (q.state.origin != world.original_origin, q.state.revision)
        )
        for host in old.hosts:
            host.power_off(PowerState.DESTROYED)
        world.referee.data.note_commit(cluster.state)  # the user has chosen whose writes to give up
        by_hand.restart_api_servers(cluster)  # they may have cached the other cluster's data
        return True
    if world.is_unaided and take_step(world, next(iter(_read_next_steps(world)), None)):
        return True
    if world.is_unaided and not cluster.api.is_up:
        return try_proposed_restore(world) or _try_undo(world)
    if not cluster.api.is_up:
        survey = world.etcdtui.operations.survey_for_restore
        return (
            any(try_request(world, RepairRequest(member_id)) for member_id in _list_stopped_ids(cluster))
            or try_request(world, QuorumRequest(survey()))
            or try_request(world, RestoreRequest(survey()))
            or _try_undo(world)
        )
    failed_ids = [member.id for member in by_hand.list_failed_members(cluster)]
    failed_ids += [
        h.etcd.data.member_id for h in cluster.etcd.quorum.hosts if cluster.check_serving_certificate(h)
    ]
    requests = [*map(RepairRequest, failed_ids), *map(ReplaceRequest, failed_ids)]
    if len(failed_ids) > 1:
        requests.append(ReplaceRequest(failed_ids[0], tuple(failed_ids)))
    if cluster.state.alarms:
        requests.append(NospaceRequest())
    if any(try_request(world, request) for request in requests):
        return True
    if cluster.state and cluster.state.alarms and failed_ids:
        world.log("by hand: free space, as the manual describes for a cluster with a failed member")
        world.is_finished_by_hand = True
        by_hand.free_database_space(cluster)
        return False
    return _follow_advice(world)


def _is_undo_offered(world):
    return any(run.should_undo for run in world.etcdtui.operations.list_interrupted_runs())


def _give_up_undo(world):
    """As its refusal says, abandon a restore that has kept its lock for the undo."""
    operations = world.etcdtui.operations
    for interruption in operations.list_interrupted_runs():
        if interruption.should_undo:
            operations.abandon(interruption, "It cannot be undone.")
            world.log("abandoned: the restore that cannot be undone")


def _try_undo(world):
    run_ids = [id_ for id_, run in world.runs.items() if run.is_restore]
    if not world.user.is_prepared:  # :undo takes no argument
        with suppress(EtcdTuiError):
            record = world.etcdtui.operations.find_restore_to_undo()
            run_ids = [id_ for id_ in run_ids if record and id_ == record.id]
    return any(try_request(world, UndoRequest(id_)) for id_ in run_ids)


def try_proposed_restore(world):
    """Press Enter on the restore's first page, unless that says that no restore is needed."""
    try:
        options = world.etcdtui.operations.load_restore_options(None)
        if options.advice.need is RestoreNeed.NO:
            world.log(f"no restore is needed: {options.advice.reason}")
            world.obstacles.append("no restore is said to be needed")
            return False
        request = press_enter(world, options)
    except EtcdTuiError as error:
        world.log(f"refused: {error}")
        _note_refusal(world, "nothing is proposed", error)
        return take_step(world, getattr(error, "next_step", None))
    return try_request(world, request)


def _read_next_steps(world):
    """An unprepared user can do nothing about the login, and takes no backups."""
    steps = assess_cluster(diagnose_members(world.etcdtui.monitor)).next_steps
    if world.is_unaided:
        steps = [s for s in steps if not is_side_issue(s)]
    step = next(iter(steps), None)
    world.log(f"advice: {step.kind} {step.problem}: {step.message}" if step else "advice: none")
    return steps


def is_side_issue(step):
    return step.problem in _PROBLEMS_OF_LOGIN or _is_about_backups(step)


def _is_about_backups(step):
    return step.problem.startswith("backup")


def _follow_advice(world):
    """Take the assessment's first next step. Return whether that has changed anything."""
    steps = _read_next_steps(world)
    step = next(iter(steps), None)
    is_about_members = step is not None and step.kind in (*_REQUESTS, NextStepKind.WAIT, NextStepKind.MANUAL)
    is_about_members = is_about_members and not _is_about_backups(step)
    if step and "retire its member instead" in step.instruction and _retire_surplus_member(world):
        return True
    if take_step(world, step) or (not is_about_members and _retire_surplus_member(world)):
        return True
    if not is_about_members and _plan_abandoned_replacement_again(world):
        return True
    # A refusal that rests on a stale API server says to restart that first.
    return take_step(world, next((later for later in steps[1:] if later.problem == Cause.API_STALE), None))


def _plan_abandoned_replacement_again(world):
    """Nothing misses a deleted node of a control plane that has grown, so the user has to name it."""
    state = world.cluster.state
    if Trait.GROWN not in world.traits or state is None or len(state.voters) >= world.size:
        return False
    names = [
        name for run in world.runs.values() if run.ending is not Ending.DONE for name in sorted(run.targets)
    ]
    return any(try_request(world, ReplaceRequest(node=name)) for name in names)


def _retire_surplus_member(world):
    """An added successor looks like growth, so the user has to remember the exchange."""
    state = world.cluster.state
    if state is None or len(truth.list_serving_hosts(world.cluster)) <= world.size:
        return False
    member_ids = [getattr(run.request, "member_id", None) for run in world.runs.values()]
    member_id = next(filter(state.find_member, (*member_ids, OLD_MEMBER_ID)), state.voters[-1].id)
    world.log("chosen: retire the member that has a successor")
    return try_request(world, ReplaceRequest(member_id, retire=True))


def take_step(world, step):
    if step is None:
        return False
    world.read(repr(step))
    if step.kind in _REQUESTS:
        return try_request(world, _REQUESTS[step.kind](step))
    if step.kind is NextStepKind.UNDO or (step.kind is NextStepKind.RESUME and _is_undo_offered(world)):
        return _try_undo(world)
    if step.kind is NextStepKind.GUARD:
        return _run_guard_command(world)
    if step.kind is NextStepKind.WAIT:
        world.cluster.advance(min(step.wait_seconds or 0.0, QUIET_SECONDS))
    elif step.kind is NextStepKind.MANUAL and step.problem == Cause.HUNG and step.command:
        return by_hand.restart_hung_member(world, step)
    elif step.kind is NextStepKind.MANUAL:
        # The simulated user restarts all API servers at once. Any other outage from advice is etcdtui's.
        is_users_outage = step.problem == Cause.API_STALE
        try:
            with world.referee.outages.watch_injection() if is_users_outage else nullcontext():
                has_helped = take_manual_step(world.cluster, step) or _uncordon_node(world.cluster, step)
        except Impossible:
            return take_step(world, step.fallback)
        except EtcdError:
            return False
        world.is_finished_by_hand |= has_helped
        return has_helped
    return False


def _uncordon_node(cluster, step):
    """It is not among the manual steps, because no fault of the other searches needs it."""
    is_advised = find_runnable_command(step.instruction) == f"oc adm uncordon {step.node}"
    if is_possible := is_advised and cluster.api.is_up and step.node in cluster.voting_hosts:
        cluster.store.patch(NODES, step.node, {"spec": {"unschedulable": False}})
    return is_possible


def _list_stopped_ids(cluster):
    hosts = truth.list_live_hosts(cluster)
    return [h.data.member_id for h in hosts if h.data and not h.data.damage and not h.is_etcd_working]


def _has_usable_data(world):
    cluster = world.cluster
    hosts = truth.list_live_hosts(cluster)
    has_survivor = any(host.data and not host.data.damage for host in hosts)
    has_backup = any(not copy.host for copy in copies.list_snapshots(cluster, world.directory / "backups"))
    if not world.user.is_prepared:
        is_any_off = any(host.power is PowerState.OFF for host in cluster.hosts.values())
        if (hosts and world.referee.data.list_data_within_reach()) or (world.lasting_cures and is_any_off):
            return True
    return bool(hosts) and (has_backup or has_survivor)


def _enable_guard(world):
    cluster = world.cluster
    if world.has_foreign_override:
        return
    for _ in range(3):
        if not truth.read_facts(cluster).is_guard_off:
            return
        reminders = world.etcdtui.operations.list_guard_reminders()
        if not reminders and not _has_turned_guard_off(world.etcdtui.journal):  # as :guard does
            reminders = find_external_reminders(world.etcdtui.monitor.refresh_view(10))
        for reminder in reminders[:1]:
            try_request(world, GuardRequest(reminder))
        cluster.advance(30)
    raise Violation(Property.NEXT_STEP, "the reminder does not turn the quorum guard on")


def _run_guard_command(world):
    """Do what :guard does. Return whether that has changed anything."""
    reminders = world.etcdtui.operations.list_guard_reminders()
    reminders = reminders or find_external_reminders(world.etcdtui.monitor.refresh_view(10))
    return any(try_request(world, GuardRequest(reminder)) for reminder in reminders[:1])


def _resume_pool(world):
    """Once nothing else is wrong, a pause that has outlived its run is reported, with a step that ends it."""
    cluster = world.cluster
    if not cluster.is_pool_paused or cluster.machine_config.is_updated:
        return
    while world.lasting_cures:
        world.lasting_cures.pop()()
    world.let_operators_finish()
    for _ in range(MAX_IDLE_ROUNDS):  # the step rightly waits for the end of a rollout
        assessment = assess_cluster(world.etcdtui.wait(QUIET_SECONDS))
        if not any(step.kind is NextStepKind.WAIT for step in assessment.next_steps):
            break
    step = next((step for step in assessment.next_steps if step.problem == FindingCode.POOL_PAUSED), None)
    if not take_step(world, step):
        detail = " | ".join(finding.summary for finding in assessment.findings)
        raise Violation(Property.NO_LEFTOVERS, "nothing reports the pool that is still paused", detail)


def _has_turned_guard_off(journal):
    entries = (entry for run in journal.list_runs() for entry in run.entries)
    return any(entry.kind == "work" and entry.step.startswith("guard off") for entry in entries)
