"""If the restored etcd never started, the undo or the commands in the report move the old files back."""

import shlex
from dataclasses import replace
from unittest.mock import patch

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.procedures.engine.history import build_history
from etcdtui.procedures.restore.change_report import list_changes, summarise_changes
from etcdtui.procedures.restore.undo.undo_plan import UndoRequest
from etcdtui.procedures.states import Ending, StepState, UserChoice
from etcdtui.procedures.takeover import finished_restores
from etcdtui.procedures.takeover.transfer import UNDO_REASON
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.data import INSTALLATION, MemberData
from tests.sim.files import DATA, LAYOUT, MANIFESTS
from tests.sim.jobs import HostLock
from tests.sim.program import Etcdtui
from tests.sim.user import User
from tests.support.restore.simulated import (
    ALL_NODES,
    BEFORE_SCRIPT,
    CHANGING_STEPS,
    CONFIRMED,
    LATER_KEYS,
    SCRIPT_FAILURES,
    STOPPED,
    assert_old_files_are_in_place,
    back_up,
    delete_old_data,
    expect_restore,
    leave_after,
    leave_before,
    list_host_changes,
    lose_quorum,
    pick_for_ci,
    plan_undo,
    restore_after,
)
from tests.support.tiers import parametrize_by_tier

CI = pytest.mark.tier("ci")


def undo(cluster, etcdtui, restore):
    finished = etcdtui.complete(plan_undo(etcdtui, restore))
    assert_old_files_are_in_place(cluster)
    assert not cluster.lock_holders
    return finished


def assert_undo_is_refused(etcdtui, code, reason, *, abandon=True):
    with pytest.raises(NotAllowed, match=reason) as refusal:
        etcdtui.plan(UndoRequest(etcdtui.prepared.plan.id, abandon))
    assert refusal.value.code is code


@CI
@pytest.mark.parametrize("step", [f"stop etcd {NODE_1}", "raise"])
def test_undo_of_an_abandoned_restore_brings_back_the_old_quorum(simulate, step):
    cluster, etcdtui = simulate(restore_after(back_up, until=step))
    restore, operations = etcdtui.prepared.plan, etcdtui.operations
    assert "It can be undone" in etcdtui.prepared.finished.message
    assert_undo_is_refused(etcdtui, Refusal.UNFINISHED_RUN, "has not finished", abandon=False)
    operations.abandon(operations.get_interruption(restore.id), "Everything is put back.")
    cluster.advance_until(lambda: not cluster.lock_holders, limit=60)
    assert undo(cluster, etcdtui, restore).incomplete == "" and cluster.voting_hosts == ALL_NODES


def test_planning_the_undo_abandons_an_unfinished_restore_but_keeps_its_locks(simulate):
    cluster, etcdtui = simulate(STOPPED)
    restore = etcdtui.prepared.plan
    plan_undo(etcdtui, restore)
    cluster.advance(10)
    assert etcdtui.journal.read_run(restore.id).abandon_reason == UNDO_REASON
    assert cluster.lock_holders == dict.fromkeys(ALL_NODES, restore.id)


def test_restore_that_moved_nothing_cannot_be_undone(simulate):
    _, etcdtui = simulate(CONFIRMED)
    assert_undo_is_refused(etcdtui, Refusal.NOTHING_TO_DO, "nothing to undo")


@pytest.mark.parametrize(
    "stop", pick_for_ci(zip([*CHANGING_STEPS[1:], "moved manifests", "moved data"]), every=2)
)
def test_undo_and_the_reported_commands_both_put_back_the_files_of_a_partial_restore(simulate, stop):
    cluster, etcdtui = simulate(CONFIRMED)
    restore, has_failed = etcdtui.prepared.plan, stop in SCRIPT_FAILURES
    cluster.script_failures.update(SCRIPT_FAILURES.get(stop, {}))
    user = User().answers("restore", UserChoice.STOP) if has_failed else leave_before(stop)
    if stop == "restore":  # its first event comes when the script has started
        user = leave_after("raise")
    finished = etcdtui.resume(restore, user)
    assert finished.ending is (Ending.FAILED if has_failed else Ending.STOPPED)

    cluster.advance(10)  # a job that has started runs to its end
    cluster.script_failures.clear()
    run = etcdtui.journal.read_run(restore.id)
    changes = list_changes(run)
    assert summarise_changes(restore, build_history(run.entries)) in finished.message
    assert {c.host for c in changes if c.path} == {change[0] for change in cluster.list_changes("mv")}
    summary = " ".join(change.clause for change in changes if change.host == NODE_1)
    for text in ("/var/lib/etcd-backup/member", "it has moved the old data away"):
        assert (text in summary) is (stop == "moved data")

    if stop == "moved data":  # the script's next action starts etcd, and not every release announces it
        with expect_restore(cluster, LATER_KEYS):
            etcdtui.run(plan_undo(etcdtui, restore), leave_after("api"))
        return
    by_hand, _ = simulate.start_on(cluster.clone())
    for change in sorted((change for change in changes if change.undo), key=lambda change: change.undo_order):
        *command, source, target = shlex.split(change.undo)
        assert command[2:4] == ["mv", "-n"] and by_hand.hosts[change.host].files.move(source, target)
    assert_old_files_are_in_place(by_hand)
    undo(cluster, etcdtui, restore)


@pytest.mark.tier("ci")
def test_undo_does_not_wait_for_a_quorum_that_the_old_cluster_lacked(simulate):
    cluster, etcdtui = simulate(BEFORE_SCRIPT)
    host = cluster.hosts[NODE_2]
    user = User().at(f"data {NODE_2}", StepState.DONE, lambda: setattr(host, "kubelet", "inactive"))
    plan = plan_undo(etcdtui, etcdtui.prepared.plan)
    finished = etcdtui.complete(plan, user)
    assert "how to get quorum back" in etcdtui.operations.advise_after_run(plan.id).message
    assert (
        host.kubelet == "active"
        and "still without quorum" in finished.message
        and "Clients may" not in finished.message
    )
    gate = user.questions[0].gate
    assert gate.prompt.partition("? ")[2].startswith("This returns to a cluster without quorum.")
    assert dict(gate.facts)["Lost"].startswith("nothing") and "until quorum" in dict(gate.facts)["Outage"]
    assert_old_files_are_in_place(cluster)


@CI
def test_data_is_not_moved_back_while_etcd_may_run_on_any_host(simulate):
    cluster, etcdtui = simulate(BEFORE_SCRIPT)
    user = User().at(f"aside {NODE_1}", StepState.DONE, lambda: cluster.hosts[NODE_1].install("etcd", 8))
    finished = etcdtui.run(plan_undo(etcdtui, etcdtui.prepared.plan), user)
    assert f"{MANIFESTS['etcd']} is still on masternode1" in finished.message
    assert cluster.hosts[NODE_2].data is None


@CI
def test_members_with_data_are_moved_back_if_they_are_a_majority(simulate):
    cluster, etcdtui = simulate(STOPPED)
    delete_old_data(cluster, NODE_2)
    plan = plan_undo(etcdtui, etcdtui.prepared.plan)
    assert dict(plan.summary)["Result"].endswith("there is none on masternode2")
    etcdtui.run(plan, leave_after("begin"))
    assert etcdtui.resume(plan).ending is Ending.DONE
    assert cluster.running_origins == dict.fromkeys([NODE_1, NODE_3], INSTALLATION)


@CI
def test_old_data_is_restored_if_too_few_members_have_it_for_a_quorum(simulate):
    cluster, etcdtui = simulate(STOPPED)
    delete_old_data(cluster, NODE_2, NODE_3)
    with expect_restore(cluster, LATER_KEYS):
        etcdtui.run(plan_undo(etcdtui, etcdtui.prepared.plan), leave_after("api"))


@CI
def test_undo_uses_the_safety_copy_if_the_data_is_gone_after_a_failed_script(simulate):
    cluster, etcdtui = simulate(BEFORE_SCRIPT)
    cluster.script_failures.update(SCRIPT_FAILURES["moved manifests"])
    etcdtui.resume(etcdtui.prepared.plan)
    cluster.hosts[NODE_1].files.remove(DATA)
    undo(cluster, etcdtui, etcdtui.prepared.plan)


@CI
def test_manifest_whose_revision_was_pruned_is_not_moved_back(simulate):
    cluster, etcdtui = simulate(STOPPED)
    files = cluster.hosts[NODE_2].files
    files.remove(f"{LAYOUT.resources}/kube-scheduler-pod-7")
    etcdtui.complete(plan_undo(etcdtui, etcdtui.prepared.plan))
    assert "force a redeployment" in etcdtui.user.messages[f"manifest kube-scheduler {NODE_2}"]
    assert MANIFESTS["kube-scheduler"] not in files and cluster.voting_hosts == ALL_NODES


@CI
@pytest.mark.parametrize("step", [f"aside {NODE_1}", f"data {NODE_2}", f"manifest etcd {NODE_3}"])
@pytest.mark.parametrize("has_script_failed", [False, True])
def test_new_undo_finds_the_files_that_an_abandoned_one_has_moved(simulate, step, has_script_failed):
    cluster, etcdtui = simulate(STOPPED)
    if has_script_failed:
        cluster.script_failures.update(SCRIPT_FAILURES["moved manifests"])
        etcdtui.resume(etcdtui.prepared.plan)
    first = plan_undo(etcdtui, etcdtui.prepared.plan)
    etcdtui.run(first, leave_after(step))
    etcdtui.operations.abandon(etcdtui.operations.get_interruption(first.id), "a good reason")
    etcdtui.wait(60)
    undo(cluster, etcdtui, etcdtui.prepared.plan)
    assert cluster.voting_hosts == ALL_NODES


@CI
@pytest.mark.parametrize("name", [NODE_1, NODE_2])
def test_undo_does_not_mistake_newly_created_data_for_the_old_data(simulate, name):
    """A rollout was in progress, and started etcd again."""
    cluster, etcdtui = simulate(BEFORE_SCRIPT)
    plan, files = plan_undo(etcdtui, etcdtui.prepared.plan), cluster.hosts[name].files
    new_data = MemberData(0xB9, replace(cluster.hosts[NODE_3].data.state, origin="rollout"))
    finished = etcdtui.run(
        plan, User().at(f"aside {NODE_1}", StepState.DONE, lambda: files.update({DATA: new_data}))
    )
    assert finished.code is Refusal.STATE_CHANGED and f"Move {DATA} away, then try again" in finished.message
    files.remove(DATA)
    assert etcdtui.resume(plan).ending is Ending.DONE
    assert_old_files_are_in_place(cluster)


@CI
def test_undo_is_refused_if_a_colleague_has_restored_the_cluster_in_the_meantime(simulate, tmp_path):
    cluster, etcdtui = simulate(restore_after(back_up, until=f"aside {NODE_2}"))
    etcdtui.operations.abandon(etcdtui.operations.get_interruption(etcdtui.prepared.plan.id), "a good reason")
    etcdtui.wait(60)
    colleague = Etcdtui(cluster, tmp_path / "colleague")
    colleague.complete(colleague.plan_restore(host=NODE_1))
    etcdtui.wait(60)
    with patch.object(finished_restores, "read_finished_runs", return_value=[]):  # as after 0.6.0
        assert_undo_is_refused(etcdtui, Refusal.CLUSTER_RUNS, "has quorum")
    assert_undo_is_refused(etcdtui, Refusal.UNFINISHED_RUN, "ran later")


@CI
def test_undo_waits_for_a_quorum_that_has_returned_since_the_restore_was_planned(simulate):
    cluster, etcdtui = simulate(restore_after(lose_quorum, until=f"stop etcd {NODE_2}"))
    cluster.hosts[NODE_2].install("etcd", 7)
    cluster.hosts[NODE_2].is_partitioned = False
    etcdtui.wait(120)
    assert "without quorum" not in undo(cluster, etcdtui, etcdtui.prepared.plan).message
    assert cluster.voting_hosts == [NODE_1, NODE_2]


# -- a script whose end is not in the journal


def kill_during_script(simulate, attempt=1):
    cluster, etcdtui = simulate(BEFORE_SCRIPT)
    failures, user = cluster.script_failures, User()

    def hang():
        failures.clear()
        failures["starting restore-etcd"] = "hang"

    if attempt == 1:
        hang()
    else:
        failures.update(SCRIPT_FAILURES["moved manifests"])
        user.at("restore", StepState.FAILED, hang).answers("restore", UserChoice.RETRY)
    user.when(lambda _: len(cluster.list_changes("cluster-restore.sh")) == attempt, etcdtui.kill)
    etcdtui.resume(etcdtui.prepared.plan, user)
    etcdtui.start()
    return cluster, etcdtui


@parametrize_by_tier("attempt", [1, 2], quick=[1])
def test_undo_is_refused_while_the_script_of_any_attempt_is_running(simulate, attempt):
    cluster, etcdtui = kill_during_script(simulate, attempt)
    job = cluster.started_jobs[-1]
    assert_undo_is_refused(etcdtui, Refusal.BUSY, f"still running on masternode1 as job {job}")
    assert etcdtui.journal.read_run(etcdtui.prepared.plan.id).is_resumable


def test_undo_planned_while_the_host_is_unreachable_stops_nothing_beside_the_running_script(simulate):
    cluster, etcdtui = kill_during_script(simulate)
    host, changes = cluster.hosts[NODE_1], list_host_changes(cluster)
    host.ssh_fault = "refused"
    plan = plan_undo(etcdtui, etcdtui.prepared.plan)
    host.ssh_fault = ""
    assert etcdtui.run(plan).code is Refusal.CLUSTER_RUNS  # the host that it takes to be off answers again
    assert set(cluster.lock_holders.values()) == {etcdtui.prepared.plan.id}
    assert list_host_changes(cluster) == changes


def test_undo_is_refused_if_a_colleague_has_locked_a_host_since_it_was_planned(simulate):
    cluster, etcdtui = simulate(BEFORE_SCRIPT)
    plan, changes = plan_undo(etcdtui, etcdtui.prepared.plan), list_host_changes(cluster)
    cluster.hosts[NODE_2].lock = HostLock("restore-of-ann", int(cluster.now), int(cluster.now))
    finished = etcdtui.run(plan)
    assert (finished.ending, finished.code) == (Ending.REFUSED, Refusal.LOCKED)
    assert cluster.lock_holders[NODE_2] == "restore-of-ann" and list_host_changes(cluster) == changes


def test_undo_stops_nothing_if_the_host_of_the_running_script_returns_after_it_was_taken_to_be_off(simulate):
    cluster, etcdtui = kill_during_script(simulate)
    host, changes = cluster.hosts[NODE_1], list_host_changes(cluster)
    host.ssh_fault, host.is_partitioned = "silent", True

    def reconnect():
        host.ssh_fault, host.is_partitioned = "", False

    user = User().at(f"off {NODE_1}", StepState.DONE, reconnect)
    finished = etcdtui.run(plan_undo(etcdtui, etcdtui.prepared.plan), user)
    assert finished.code is Refusal.CLUSTER_RUNS and f"{NODE_1} responds over SSH again" in finished.message
    assert list_host_changes(cluster) == changes


@parametrize_by_tier("job_state", ["ended", "vanished", "absent"], quick=[0])
def test_script_that_no_longer_runs_does_not_block_the_undo(simulate, job_state):
    cluster, etcdtui = kill_during_script(simulate)
    host = cluster.hosts[NODE_1]
    cluster.script_failures.clear()
    if job_state == "ended":
        cluster.advance_until(lambda: host.jobs[cluster.started_jobs[-1]].state == "ended")
    else:
        host.power_off()
        host.power_on()
    if job_state == "absent":
        host.jobs.clear()
    etcdtui.run(plan_undo(etcdtui, etcdtui.prepared.plan), leave_after("begin"))
    assert ("begin", StepState.DONE) in etcdtui.user.states


def test_files_are_not_moved_back_beside_a_second_manifest(simulate):
    cluster, etcdtui = simulate(STOPPED)
    files, restore = cluster.hosts[NODE_2].files, etcdtui.prepared.plan
    path = f"{MANIFESTS['etcd']}.bak"
    files[path] = files[restore.decision.get_moved_manifest_path(restore.decision.recovery, "etcd")]
    etcdtui.wait(60)
    with pytest.raises(NotAllowed, match=path):
        plan_undo(etcdtui, restore)
    finished = etcdtui.resume(restore)
    assert finished.ending is not Ending.DONE and not cluster.list_changes("cluster-restore.sh")
