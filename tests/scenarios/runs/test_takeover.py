"""A run belongs to the cluster: others see it, get no advice against it, and can take it over."""

import json
import zlib
from contextlib import nullcontext

import pytest

from etcdtui.cli import resume
from etcdtui.cli.runs import headless
from etcdtui.errors import NotAllowed
from etcdtui.guidance.next_step import NextStepKind
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.lock import LOCK_STALE_SECONDS
from etcdtui.procedures.engine.finished_runs import read_finished_runs
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.reports.history.run_entries import list_run_entries
from etcdtui.procedures.reports.run_text import describe_next_step
from etcdtui.procedures.restore import step_keys
from etcdtui.procedures.restore.undo.undo_plan import UndoRequest
from etcdtui.procedures.states import Ending, StepState, UserChoice
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.faults import inject
from tests.sim.fixtures import SHORT_DELAYS
from tests.sim.user import User

ci = pytest.mark.tier("ci")
OPTIONS = {"release": "4.19", "delays": SHORT_DELAYS}


def lose_replacement(cluster, etcdtui):
    inject(cluster, "wal", NODE_3)
    etcdtui.wait(60)
    plan = etcdtui.plan(ReplaceRequest(0xA3))
    etcdtui.run(plan, User().kill_at("guard off", StepState.DONE))
    return plan


def lose_restore(cluster, etcdtui):
    etcdtui.take_backup()
    inject(cluster, "off", NODE_2, NODE_3)
    etcdtui.wait(60)
    plan = etcdtui.plan_restore()
    # The record on the host has the job after the next refresh of the lock.
    user = User().at("safe", StepState.VERIFYING, lambda: etcdtui.runtime.sleep(60))
    etcdtui.run(plan, user.kill_at("safe", StepState.DONE))
    return plan


def arrive(simulate, cluster, seconds=LOCK_STALE_SECONDS + 10, **options):
    cluster.advance(seconds)
    _, colleague = simulate.start_on(cluster, **options)
    colleague.wait(15)
    return colleague


def take_over(etcdtui, phrase="prod"):
    operations = etcdtui.operations
    return operations.resume(operations.take_over(operations.find_foreign_run(), phrase))


def edit_records(cluster, edit):
    for lock in (host.lock for host in cluster.hosts.values() if host.lock):
        progress, _, record = lock.shared.partition(b"\n")
        lock.shared = progress + b"\n" + zlib.compress(edit(zlib.decompress(record).decode()).encode())


def get_refusal(function, *args):
    with pytest.raises(NotAllowed) as refusal:
        function(*args)
    return refusal.value.code


def test_active_restore_is_the_only_advice_and_cannot_be_taken_over(simulate):
    cluster, _ = simulate(lose_restore, **OPTIONS)
    colleague = arrive(simulate, cluster, 0)
    assessment = assess_cluster(colleague.monitor.view())
    (step,) = assessment.next_steps
    assert step.kind is NextStepKind.WAIT and f"Keep {NODE_2} and {NODE_3} off" in step.message
    assert assessment.findings[0].next_step == step.message and assessment.get_step(0xA1) == step
    assert get_refusal(take_over, colleague) is Refusal.LOCKED


def test_takeover_needs_the_phrase_and_write_access(simulate):
    cluster, first = simulate(lose_replacement, **OPTIONS)
    assert get_refusal(take_over, arrive(simulate, cluster), "yes") is Refusal.BAD_REQUEST
    assert get_refusal(take_over, arrive(simulate, cluster, 0, read_only=True)) is Refusal.READ_ONLY
    assert set(cluster.lock_holders.values()) == {first.prepared.id}


def test_commands_in_the_record_are_not_run_and_the_first_machine_stays_out(simulate):
    cluster, first = simulate(lose_replacement, **OPTIONS)
    edit_records(cluster, lambda text: text.replace('"sudo","-n"', '"planted"'))
    second = arrive(simulate, cluster)
    plan = take_over(second)
    assert "planted" not in repr(plan.decision)
    second.complete(plan)
    assert first.run(first.prepared).ending is Ending.REFUSED
    assert not cluster.lock_holders and not first.operations.list_interrupted_runs()
    assert len(cluster.list_changes("member", "remove")) == 1


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("/usr/local/bin/cluster-restore.sh", "/tmp/planted"),
        ('"stamp":"', '"stamp":"../'),
        pytest.param('"name":"snapshot', '"name":"../snapshot', marks=ci),
        pytest.param('"kind":"restore"', '"kind":"prune"', marks=ci),
        pytest.param("{", "", marks=ci),
        pytest.param('"at":', '"at":9999999999', marks=ci),
        pytest.param('-safe"', '-safe/.."', marks=ci),
    ],
)
def test_unusable_record_is_refused_before_the_lock_moves(simulate, old, new):
    cluster, first = simulate(lose_restore, **OPTIONS)
    edit_records(cluster, lambda text: text.replace(old, new))
    assert get_refusal(take_over, arrive(simulate, cluster)) is Refusal.UNREADABLE_RECORD
    assert cluster.lock_holders == {NODE_1: first.prepared.id}


@ci
def test_restore_is_taken_over_twice_under_other_host_names(simulate):
    def rename(text):
        record = json.loads(text.replace(NODE_1, "first"))
        record["hosts"]["first"][0] = record["parameters"]["recovery"]["node"] = NODE_1
        return json.dumps(record)

    cluster, first = simulate(lose_restore, **OPTIONS)
    edit_records(cluster, rename)
    take_over(arrive(simulate, cluster))
    third = arrive(simulate, cluster)
    third.complete(take_over(third))
    assert cluster.voting_hosts == [NODE_1]
    assert get_refusal(first.plan, UndoRequest(first.prepared.id, abandon=True)) is Refusal.RUN_ENDED


@ci
def test_restore_that_was_taken_over_can_be_undone(simulate):
    cluster, _ = simulate(lose_restore, **OPTIONS)
    second = arrive(simulate, cluster)
    second.complete(second.plan(UndoRequest(take_over(second).id, abandon=True)))
    assert cluster.hosts[NODE_1].is_etcd_running and not cluster.lock_holders


@pytest.mark.parametrize(
    ("old", "new"),
    [('"step_keys":[', '"step_keys":["other",'), pytest.param('"version":"', '"version":"0.8.0+', marks=ci)],
)
def test_restore_that_cannot_be_resumed_stays_so_after_two_takeovers_and_is_undone(simulate, old, new):
    cluster, _ = simulate(lose_restore, **OPTIONS)
    edit_records(cluster, lambda text: text.replace(old, new))
    for _ in range(2):
        colleague = arrive(simulate, cluster)
        with pytest.raises(NotAllowed, match="cannot be resumed") as refusal:
            take_over(colleague)
        assert refusal.value.next_step.kind is NextStepKind.UNDO
    (step,) = assess_cluster(colleague.wait(LOCK_STALE_SECONDS + 30)).next_steps
    assert step.kind is NextStepKind.UNDO and f"Keep {NODE_2} and {NODE_3} off" in step.message
    colleague.complete(
        colleague.plan(UndoRequest(colleague.operations.find_restore_to_undo().id, abandon=True))
    )
    assert cluster.hosts[NODE_1].is_etcd_running and not cluster.lock_holders


@ci
@pytest.mark.parametrize("last_step", ["safe", step_keys.SCRIPT])
def test_abandoned_restore_names_the_hosts_to_keep_off_and_the_tasks_after_its_script(simulate, last_step):
    cluster, etcdtui = simulate(release="4.16", delays=SHORT_DELAYS)
    etcdtui.take_backup()
    inject(cluster, "off", NODE_2, NODE_3)
    etcdtui.wait(60)
    plan = etcdtui.plan_restore()
    etcdtui.run(plan, User().kill_at(last_step, StepState.DONE))
    etcdtui.start()
    interruption = etcdtui.operations.get_interruption(plan.id)
    work = interruption.abandoned_work
    assert f"Keep {NODE_2} and {NODE_3} off" in work.hosts_to_keep_off
    assert ("OVN" in work.remaining_steps) == bool(work.remaining_steps) == (last_step == step_keys.SCRIPT)
    etcdtui.operations.abandon(interruption, "no time")
    next_step = describe_next_step(etcdtui.journal.read_run(plan.id))
    assert work.hosts_to_keep_off in next_step and work.remaining_steps in next_step


@ci
def test_hung_job_of_a_dead_run_is_ended_and_run_again(simulate):
    def kill_during_script():
        if cluster.list_changes("disable-etcd.sh") or cluster.list_changes("quorum-restore.sh"):
            cluster.observers.remove(kill_during_script)
            first.kill()

    cluster, first = simulate(**OPTIONS)
    inject(cluster, "db", NODE_2, NODE_3)
    first.wait(60)
    cluster.script_failures["Waiting for container"] = "hang"
    cluster.observers.append(kill_during_script)
    first.run(first.plan_quorum_restore())
    second, user = arrive(simulate, cluster), User()
    cluster.script_failures = {}
    plan = take_over(second)
    user.when(lambda event: "Found its command" in getattr(event, "message", ""), lambda: user.run.cancel())
    user.answers(next(e.step for e in reversed(first.user.events)), UserChoice.STOP)
    assert second.run(plan, user).ending is Ending.STOPPED
    assert second.resume(plan, User(retries=1)).ending is Ending.DONE


@ci
def test_size_of_a_grown_control_plane_lasts_as_long_as_the_replacement(simulate):
    cluster, first = simulate(size=5, installed_size=3, **OPTIONS)
    inject(cluster, "machine gone", NODE_3)
    first.run(
        first.plan(ReplaceRequest(0xA3)), User(takes_backup=False).kill_at("machine old", StepState.DONE)
    )
    second = arrive(simulate, cluster)
    assert second.monitor.view().required_voters == 5
    second.operations.abandon(second.operations.get_interruption(take_over(second).id), "four will do")
    assert second.wait(600).required_voters == 3
    second.complete(second.plan(ReplaceRequest(node=NODE_3)), User(takes_backup=False))
    assert len(cluster.voting_hosts) == 5


@ci
def test_lock_that_a_finished_run_left_on_one_host_is_not_offered(simulate):
    cluster, first = simulate(lose_replacement, **OPTIONS)
    left_lock = cluster.hosts[NODE_2].lock
    first.resume(first.prepared)
    cluster.hosts[NODE_2].lock = left_lock
    assert arrive(simulate, cluster).operations.find_foreign_run() is None


@ci
def test_command_line_finishes_a_dead_run_and_is_refused_if_it_sees_none(simulate, monkeypatch, capsys):
    def run_in_virtual_time(console, start_engine):
        console.engine = start_engine(console.procedure, console)
        console.engine.wait(20_000)
        return console.finished

    def run_command(etcdtui, phrase="prod"):
        opened = nullcontext((etcdtui.monitor, etcdtui.operations))
        monkeypatch.setattr(resume, "open_cluster", lambda config: opened)
        config = etcdtui.monitor.config
        return resume.resume_procedure(config, None, yes=True, as_json=True, takeover_phrase=phrase)

    monkeypatch.setattr(headless, "run_headless", run_in_virtual_time)
    cluster, first = simulate(lose_restore, **OPTIONS)
    first.resume(first.prepared, User().kill_at("etcd", StepState.DONE))
    assert run_command(arrive(simulate, cluster, ssh=False)) == 2
    second = arrive(simulate, cluster, 0)
    assert run_command(second, "") == 0 and "--take-over prod" in capsys.readouterr().err
    assert run_command(second) in (0, 1)  # steps that were not needed count as skipped
    assert cluster.voting_hosts == [NODE_1] and not cluster.lock_holders


@ci
def test_run_that_was_taken_over_is_dated_from_its_first_start(simulate):
    cluster, owner = simulate(**OPTIONS)
    first_start = pytest.approx(owner.journal.read_run(lose_restore(cluster, owner).id).started_at, abs=30)
    colleague = arrive(simulate, cluster)
    colleague.complete(plan := take_over(colleague))
    (own,) = list_run_entries([colleague.journal.read_run(plan.id)], (), cluster.now)
    (from_hosts,) = list_run_entries((), read_finished_runs(colleague.monitor), cluster.now)
    assert own.start == from_hosts.start == first_start
    assert colleague.plan(UndoRequest(plan.id)).decision.undo.started_at == first_start
