"""A run that stays open hides no emergency, locks nobody out, and changes nothing that was not confirmed."""

from dataclasses import replace

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.guidance.next_step import NextStepKind
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.lock import LOCK_STALE_SECONDS, Lock, RunProgress, RunState
from etcdtui.model.obstacles.shared_run import find_shared_run
from etcdtui.monitoring.diagnoses import diagnose_members
from etcdtui.procedures.engine.events import UserAnswer
from etcdtui.procedures.repair.member_plan import RepairRequest
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.restore.undo.undo_plan import UndoRequest
from etcdtui.procedures.states import Ending, StepState, UserChoice
from tests.search import by_hand
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.faults import inject
from tests.sim.fixtures import SHORT_DELAYS
from tests.sim.jobs import HostLock
from tests.sim.user import User

ci = pytest.mark.tier("ci")
OPTIONS = {"release": "4.19", "delays": SHORT_DELAYS}
DAY = 86400


def take_backup(cluster, etcdtui):
    etcdtui.take_backup()


def arrive(simulate, cluster):
    _, colleague = simulate.start_on(cluster)
    colleague.wait(30)
    return colleague


def list_steps(etcdtui):
    etcdtui.wait(30)
    return assess_cluster(diagnose_members(etcdtui.monitor)).next_steps


def read_progress(etcdtui):
    return find_shared_run(etcdtui.wait(1)).lock.progress


def start(etcdtui, plan, user):
    user.program, user.run = etcdtui, etcdtui.operations.run(plan, user)
    return user


def take_over(etcdtui):
    return etcdtui.operations.take_over(etcdtui.operations.find_foreign_run(), "prod")


def leave_replacement_at_its_question(cluster, etcdtui):
    inject(cluster, "wal", NODE_3)
    etcdtui.wait(60)
    plan = etcdtui.plan(ReplaceRequest(0xA3))
    etcdtui.run(plan, User().leave_at("guard off", StepState.DONE))
    resumed = etcdtui.operations.resume(etcdtui.operations.get_interruption(plan.id))
    user = start(etcdtui, resumed, User().answers("remove", None))
    cluster.advance_until(lambda: user.has_reacted)
    return plan, user


def confirm(user):
    question = user.questions[-1]
    user.run.answer(UserAnswer(UserChoice.PROCEED, question.gate.phrase, question.step))


@pytest.mark.parametrize("cancels", [False, pytest.param(True, marks=ci)])
def test_restore_that_is_declined_after_its_preparation_leaves_nothing_open(simulate, cancels):
    cluster, etcdtui = simulate(take_backup, **OPTIONS)
    user = User().answers("begin", None if cancels else UserChoice.STOP)
    user.at("begin", StepState.WAITING, lambda: cancels and user.run.cancel())
    assert etcdtui.run(etcdtui.plan_restore(), user).ending is Ending.CANCELLED
    assert not cluster.lock_holders and not etcdtui.operations.list_interrupted_runs()


@ci
def test_question_that_the_command_line_cannot_answer_keeps_the_run_without_its_lock(simulate):
    cluster, etcdtui = simulate(take_backup, **OPTIONS)
    plan = etcdtui.plan_restore()
    etcdtui.run(plan, User().answers("begin", UserAnswer(UserChoice.STOP, is_automatic=True)))
    assert etcdtui.operations.can_resume(plan.id) and not cluster.lock_holders


@ci
def test_lost_quorum_is_repaired_beside_a_dead_restore_that_changed_nothing(simulate):
    cluster, first = simulate(take_backup, **OPTIONS)
    plan = first.plan_restore()
    first.run(plan, User().kill_at("begin", StepState.WAITING))
    cluster.scheduler.skip(3 * DAY)
    colleague = arrive(simulate, cluster)
    assert colleague.operations.find_foreign_run().should_close
    assert read_progress(colleague).changed_nodes == ()
    inject(cluster, "stopped", NODE_2, NODE_3)
    step = list_steps(colleague)[0]
    assert step.kind is NextStepKind.REPAIR
    colleague.complete(colleague.plan(RepairRequest(step.member_id)))
    assert len(cluster.voting_hosts) == 2 and set(cluster.lock_holders.values()) == {plan.id}


@pytest.mark.parametrize("fault", ["stopped", pytest.param("clock", marks=ci)])
def test_replacement_waits_for_a_repair_that_began_during_its_question(simulate, fault):
    cluster, first = simulate(**OPTIONS)
    _, owner = leave_replacement_at_its_question(cluster, first)
    colleague = arrive(simulate, cluster)
    progress = read_progress(colleague)
    assert (progress.state, progress.changed_nodes) == (RunState.ASKING, (NODE_3,))
    inject(cluster, fault, NODE_2)
    step = list_steps(colleague)[0]
    assert (step.kind, step.node) == (NextStepKind.REPAIR, NODE_2)
    repair = colleague.plan(RepairRequest(0xA2))
    user = start(colleague, repair, User().answers(repair.steps[0].key, None))
    cluster.advance_until(lambda: user.has_reacted)
    confirm(owner)
    cluster.advance(100)
    assert repair.title in owner.awaited[-1] and not cluster.list_changes("member", "remove")
    confirm(user)
    owner.run.wait(4000)
    assert user.events[-1].ending is owner.events[-1].ending is Ending.DONE
    assert len(cluster.voting_hosts) == 3 and not cluster.lock_holders


@ci
@pytest.mark.parametrize("is_killed", [True, False])
def test_lock_returns_from_a_repair_that_nobody_attends(simulate, is_killed):
    cluster, first = simulate(**OPTIONS)
    leave_replacement_at_its_question(cluster, first)
    second = arrive(simulate, cluster)
    inject(cluster, "kubelet", NODE_2)
    repair = second.plan(RepairRequest(0xA2))
    user = start(second, repair, User().answers(repair.steps[0].key, None))
    cluster.advance_until(lambda: user.has_reacted)
    if is_killed:
        second.kill()
    cluster.advance(LOCK_STALE_SECONDS + 60)
    run = take_over(arrive(simulate, cluster))
    assert set(cluster.lock_holders.values()) == {run.id}


@ci
def test_repair_that_would_undo_a_restore_is_neither_advised_nor_run(simulate):
    cluster, first = simulate(take_backup, **OPTIONS)
    first.run(first.plan_restore(), User().leave_at("stopped", StepState.DONE))
    colleague = arrive(simulate, cluster)
    assert [step.kind for step in list_steps(colleague)] == [NextStepKind.RESUME]
    first.wait(30)
    assert first.run(first.plan(RepairRequest(0xA2))).code is Refusal.LOCKED
    assert not cluster.hosts[NODE_2].is_etcd_running


@ci
@pytest.mark.parametrize("is_killed", [True, False])
def test_repair_is_refused_while_a_job_of_the_run_is_running(simulate, is_killed):
    cluster, first = simulate(**OPTIONS)
    inject(cluster, "wal", NODE_3)
    first.wait(60)
    cluster.script_failures["Snapshot saved"] = "hang"
    start(first, first.plan(ReplaceRequest(0xA3)), User())
    cluster.advance_until(lambda: cluster.started_jobs)
    if is_killed:
        first.kill()
    cluster.advance(LOCK_STALE_SECONDS + 60)
    inject(cluster, "kubelet", NODE_1)
    colleague = arrive(simulate, cluster)
    assert colleague.run(colleague.plan(RepairRequest(0xA1))).code is Refusal.LOCKED


def test_unanswered_question_is_taken_over_after_five_minutes(simulate):
    cluster, first = simulate(**OPTIONS)
    _, owner = leave_replacement_at_its_question(cluster, first)
    colleague = arrive(simulate, cluster)
    with pytest.raises(NotAllowed):
        take_over(colleague)
    cluster.advance(LOCK_STALE_SECONDS)
    assert list_steps(colleague)[0].kind is NextStepKind.RESUME
    run = take_over(colleague)
    confirm(owner)
    owner.run.wait(60)
    assert owner.events[-1].code is Refusal.LOCKED and not cluster.list_changes("member", "remove")
    colleague.complete(colleague.operations.resume(run))


@ci
@pytest.mark.parametrize("days", [0, 14])
def test_restore_that_was_finished_by_hand_asks_before_it_disrupts_and_can_be_closed(simulate, days):
    cluster, first = simulate(take_backup, **OPTIONS | {"release": "4.16"})
    first.run(first.plan_restore(host=NODE_1), User().kill_at("etcd", StepState.DONE))
    cluster.advance(400)
    cluster.set_quorum_guard(off=True)
    for resource in by_hand.OPERATOR_BY_POD.values():
        by_hand.redeploy(cluster, resource)
    cluster.advance(2000)
    cluster.set_quorum_guard(off=False)
    cluster.advance(300)
    cluster.scheduler.skip(days * DAY)
    colleague, change_count = arrive(simulate, cluster), len(cluster.changes)
    run = take_over(colleague)
    colleague.run(colleague.operations.resume(run), User().answers(f"kubelet {NODE_1}", UserChoice.STOP))
    assert len(cluster.changes) == change_count
    colleague.wait(10)
    assert run.should_close and colleague.operations.get_interruption(run.id).should_close


@pytest.mark.parametrize("has_pods", [False, pytest.param(True, marks=ci)])
def test_open_restore_is_to_be_resumed_and_can_be_closed_only_with_all_static_pods(simulate, has_pods):
    cluster, etcdtui = simulate(take_backup, **OPTIONS | {"release": "4.16"})
    plan = etcdtui.plan_restore()
    etcdtui.run(plan, User().kill_at("redeploy etcd", StepState.VERIFYING))
    cluster.advance(1500)
    cluster.set_quorum_guard(off=False)
    for resource in by_hand.OPERATOR_BY_POD.values() if has_pods else ():
        by_hand.redeploy(cluster, resource)
    cluster.advance(1500 * has_pods)
    cluster.scheduler.skip(DAY)
    etcdtui.start()
    step = list_steps(etcdtui)[0]
    assert len(cluster.voting_hosts) == 3
    assert step.kind is NextStepKind.RESUME and "Continue" in step.message
    assert etcdtui.operations.get_interruption(plan.id).should_close is has_pods


@ci
def test_confirmation_that_is_typed_days_later_is_asked_again(simulate):
    cluster, etcdtui = simulate(take_backup, **OPTIONS)
    user = User().answers("begin", None).answers(f"stop etcd {NODE_2}", UserChoice.STOP)
    start(etcdtui, etcdtui.plan_restore(host=NODE_1), user)
    cluster.advance_until(lambda: user.questions and user.questions[-1].step == "begin")
    cluster.scheduler.skip(3 * DAY)
    confirm(user)
    user.run.wait(600)
    assert "3 days" in dict(user.questions[-1].gate.facts)["Backup"]
    assert len(cluster.voting_hosts) == 3 and not cluster.lock_holders


@ci
def test_advice_on_a_restore_that_awaits_its_undo_beside_quorum_also_offers_to_give_it_up(simulate):
    cluster, etcdtui = simulate(take_backup, **OPTIONS)
    plan = etcdtui.plan_restore(host=NODE_1)
    etcdtui.run(plan, User().leave_at(f"stop etcd {NODE_2}", StepState.DONE))
    etcdtui.plan(UndoRequest(plan.id, abandon=True))
    step = list_steps(etcdtui)[0]
    assert len(cluster.voting_hosts) >= 2
    assert (step.kind, step.command) == (NextStepKind.RESUME, ":resume") and "for good" in step.message
    (run,) = etcdtui.operations.list_interrupted_runs()
    assert run.can_undo
    etcdtui.operations.abandon(run, "The present data stays.")
    assert not cluster.lock_holders
    assert not {NextStepKind.UNDO, NextStepKind.RESUME} & {step.kind for step in list_steps(etcdtui)}


@ci
def test_restore_that_was_abandoned_for_its_undo_can_only_be_undone_by_a_colleague(simulate):
    cluster, first = simulate(take_backup, **OPTIONS)
    plan = first.plan_restore()
    first.run(plan, User().leave_at("stopped", StepState.DONE))
    first.plan(UndoRequest(plan.id, abandon=True))
    assert list_steps(first)[0].kind is NextStepKind.UNDO
    first.kill()
    cluster.advance(LOCK_STALE_SECONDS)
    colleague = arrive(simulate, cluster)
    run = take_over(colleague)
    assert run.should_undo and run.can_undo
    with pytest.raises(NotAllowed):
        colleague.operations.resume(run)
    colleague.complete(colleague.plan(UndoRequest(run.id, abandon=True)))
    assert len(cluster.voting_hosts) == 3 and not cluster.lock_holders


def leave_restore_after_its_script(etcdtui):
    etcdtui.run(plan := etcdtui.plan_restore(), User().leave_at("restore", StepState.DONE))
    return plan


@ci
def test_undo_that_is_declined_after_its_preparation_leaves_the_restores_lock(simulate):
    cluster, etcdtui = simulate(take_backup, **OPTIONS)
    restore = leave_restore_after_its_script(etcdtui)
    undo = etcdtui.plan(UndoRequest(restore.id, abandon=True))
    finished = etcdtui.run(undo, User().answers("begin", UserChoice.STOP))
    assert "The restore is still unfinished" in finished.message
    assert set(cluster.lock_holders.values()) == {restore.id}


@ci
def test_undo_of_a_restore_whose_lock_was_freed_takes_its_own_for_the_preparation(simulate):
    cluster, etcdtui = simulate(take_backup, **OPTIONS)
    restore = leave_restore_after_its_script(etcdtui)
    etcdtui.operations.abandon(*etcdtui.operations.list_interrupted_runs(), "It is undone instead.")
    etcdtui.wait(30)
    etcdtui.run(undo := etcdtui.plan(UndoRequest(restore.id)), User().leave_at("begin", StepState.WAITING))
    assert set(cluster.lock_holders.values()) == {undo.id}


@ci
def test_undo_stops_nothing_if_the_restores_lock_has_gone_during_its_question(simulate):
    def release_locks():
        for host in cluster.hosts.values():
            host.lock = None

    cluster, etcdtui = simulate(take_backup, **OPTIONS)
    undo = etcdtui.plan(UndoRequest(leave_restore_after_its_script(etcdtui).id, abandon=True))
    moves = cluster.list_changes("mv")
    etcdtui.run(undo, User().at("begin", StepState.WAITING, release_locks))
    assert "no longer seen" in etcdtui.user.questions[-1].message and cluster.list_changes("mv") == moves


@pytest.mark.parametrize(
    "key", [f"stop etcd {NODE_1}", pytest.param("raise", marks=ci), pytest.param("restore", marks=ci)]
)
def test_host_rejects_a_change_if_the_lock_was_lost_after_the_last_check(simulate, key):
    def lose_lock():
        cluster.hosts[NODE_1].lock = HostLock("restore-other", int(cluster.now), int(cluster.now))
        change_counts.append(len(cluster.changes))

    (cluster, etcdtui), change_counts = simulate(take_backup, **OPTIONS), []
    etcdtui.run(etcdtui.plan_restore(host=NODE_1), User().at(key, StepState.RUNNING, lose_lock))
    assert change_counts == [len(cluster.changes)]


@ci
def test_hosts_that_were_confirmed_off_are_not_advised_on_while_the_restore_can_continue(simulate):
    cluster, first = simulate(take_backup, **OPTIONS)
    inject(cluster, "off", NODE_2, NODE_3)
    first.wait(60)
    first.run(first.plan_restore(), User().leave_at("begin", StepState.WAITING))
    assert [step.kind for step in list_steps(arrive(simulate, cluster))] == [NextStepKind.RESUME]


@ci
def test_declined_restore_keeps_the_lock_of_a_half_done_one_that_it_replaced(simulate):
    _, etcdtui = simulate(take_backup, **OPTIONS)
    plan = etcdtui.plan_restore()
    etcdtui.run(plan, User().leave_at("stopped", StepState.DONE))
    etcdtui.plan(UndoRequest(plan.id, abandon=True))
    etcdtui.run(etcdtui.plan_restore(), User().answers("begin", UserChoice.STOP))
    assert sorted(read_progress(etcdtui).changed_nodes) == [NODE_1, NODE_2, NODE_3]


@ci
def test_old_restore_that_has_yet_to_turn_the_guard_on_is_not_offered_for_closing(simulate):
    cluster, first = simulate(take_backup, **OPTIONS)
    first.run(first.plan_restore(), User().kill_at("members", StepState.DONE))
    cluster.scheduler.skip(DAY)
    assert not arrive(simulate, cluster).operations.find_foreign_run().should_close


@ci
def test_run_stays_visible_when_a_repair_also_locks_a_host_that_it_had_not(simulate):
    cluster, first = simulate(**OPTIONS)
    plan, _ = leave_replacement_at_its_question(cluster, first)
    second = arrive(simulate, cluster)
    first.kill()
    cluster.hosts[NODE_1].lock = None
    inject(cluster, "kubelet", NODE_2)
    repair = second.plan(RepairRequest(0xA2))
    user = start(second, repair, User().answers(repair.steps[0].key, None))
    cluster.advance_until(lambda: user.has_reacted)
    assert find_shared_run(second.wait(1)).lock.run == plan.id


@ci
def test_certificate_requests_of_the_new_node_are_left_to_its_stopped_replacement(simulate):
    cluster, etcdtui = simulate(**OPTIONS)
    inject(cluster, "machine gone", NODE_3)
    etcdtui.run(etcdtui.plan(ReplaceRequest(0xA3)), User().answers("csr client", UserChoice.STOP))
    cluster.advance(1200)
    assert list_steps(etcdtui)[0].kind is NextStepKind.RESUME


@ci
def test_restart_of_a_hung_restore_pod_is_refused_and_its_data_can_be_restored(simulate):
    cluster, etcdtui = simulate(take_backup, **OPTIONS)
    etcdtui.run(etcdtui.plan_restore(), User().leave_at("etcd", StepState.DONE))
    (member,) = cluster.state.members
    inject(cluster, "frozen", member.name)
    etcdtui.wait(60)
    with pytest.raises(NotAllowed) as refusal:
        etcdtui.plan(RepairRequest(member.id))
    assert refusal.value.next_step.fallback.kind is NextStepKind.RESTORE
    etcdtui.operations.abandon(etcdtui.operations.list_interrupted_runs()[0], "It hangs.")
    with pytest.raises(NotAllowed) as refusal:  # the data from before the restore is newer
        etcdtui.plan_quorum_restore()
    assert refusal.value.code is Refusal.NO_HOST and member.name in refusal.value.hint
    etcdtui.complete(etcdtui.plan_quorum_restore(host=member.name))


@ci
def test_members_that_a_restore_has_stopped_are_described_as_its_work(simulate):
    cluster, first = simulate(take_backup, **OPTIONS)
    colleague = arrive(simulate, cluster)
    first.run(first.plan_restore(), User().kill_at("raise", StepState.DONE))
    colleague.wait(30)
    findings = assess_cluster(diagnose_members(colleague.monitor)).findings
    assert [finding.summary for finding in findings if finding.code == "member-failed"] == [
        f"etcd on {name} is out of service during the restore." for name in (NODE_1, NODE_2, NODE_3)
    ]


@pytest.mark.parametrize(
    ("state", "changed_nodes", "is_advised"),
    [
        (RunState.CHANGING, (NODE_1,), False),
        (RunState.FAILED, (NODE_1,), True),
        (RunState.PREPARING, (), True),
    ],
)
def test_repair_without_quorum_is_held_back_only_while_a_restore_changes_nodes(
    simulate, state, changed_nodes, is_advised
):
    cluster, etcdtui = simulate(**OPTIONS)
    for name in (NODE_1, NODE_2):
        inject(cluster, "frozen", name)
    etcdtui.wait(30)
    view = diagnose_members(etcdtui.monitor)
    progress = RunProgress(can_be_taken_over=True, state=state, changed_nodes=changed_nodes)
    lock = Lock("restore-1", "root@vm", "Restore prod", "prod", 40.0, 1.0, progress=progress)
    hosts = tuple(
        replace(host, facts=host.facts.with_value(replace(host.facts.value, lock=lock), view.now))
        for host in view.hosts
    )
    steps = assess_cluster(replace(view, hosts=hosts)).next_steps
    assert ((NextStepKind.REPAIR, NODE_2) in [(step.kind, step.node) for step in steps]) is is_advised
