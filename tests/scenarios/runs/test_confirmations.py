"""Which questions a replacement and a restore ask. Starting the plan is one more confirmation."""

import shutil
from dataclasses import replace

import pytest

from etcdtui.errors import Unreachable
from etcdtui.lab.object_store import NODES
from etcdtui.procedures.engine.procedure import uncover_gates
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.restore import plan as restore_plan
from etcdtui.procedures.restore.surveying import databases
from etcdtui.procedures.states import StepState, UserChoice
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.faults import inject
from tests.sim.user import User
from tests.support.procedures.replacements import CRASHING, GONE, OFF, list_changing_keys, planned
from tests.support.procedures.unchecked import replace_unchecked
from tests.support.restore.simulated import (
    back_up,
    leave_after,
    lose_quorum,
    raise_revision,
)

pytestmark = pytest.mark.tier("ci")
BOTH_OFF = "masternode2 and masternode3 are off"


def list_confirmations(user):
    return [question.gate.phrase or question.step for question in user.questions if question.gate]


def list_gated_steps(plan):
    return [step.key for step in plan.steps if step.gate.prompt]


def lose_two_hosts(cluster, etcdtui):
    back_up(cluster, etcdtui)
    for name in (NODE_2, NODE_3):
        cluster.hosts[name].power_off()
    etcdtui.wait(60)


@pytest.mark.parametrize(
    ("fault", "expected"), [(CRASHING, [NODE_3]), (OFF, [NODE_3, "prod-master-2", "csr client"])]
)
def test_replacement_with_a_recent_backup_asks_only_about_losses_and_the_new_host(simulate, fault, expected):
    cluster, etcdtui = simulate()
    etcdtui.take_backup()
    etcdtui.complete(planned(fault)(cluster, etcdtui), User())
    assert list_confirmations(etcdtui.user) == expected


@pytest.mark.parametrize("is_first_step_done", [False, True])
def test_replacement_of_a_removed_member_asks_once_before_its_first_change(simulate, is_first_step_done):
    cluster, etcdtui = simulate(machines="none")
    etcdtui.take_backup()
    inject(cluster, GONE, NODE_3)
    cluster.remove_member(NODE_3)
    etcdtui.wait(60)
    plan = etcdtui.plan(ReplaceRequest(node=NODE_3))
    first, second, *_ = routine = [key for key in list_changing_keys(plan) if key != "host"]
    if is_first_step_done:
        cluster.delete_object(NODES, NODE_3)
    etcdtui.complete(plan, User().at("host", StepState.WAITING, lambda: cluster.build_host(3)))
    asked = [key for key in list_confirmations(etcdtui.user) if key in routine]
    assert asked == [second if is_first_step_done else first]


def test_name_of_a_removed_members_machine_covers_the_steps_that_follow(simulate):
    cluster, etcdtui = simulate()
    etcdtui.take_backup()
    inject(cluster, GONE, NODE_3)
    cluster.remove_member(NODE_3)
    etcdtui.wait(60)
    plan = etcdtui.plan(ReplaceRequest(node=NODE_3))
    etcdtui.complete(plan, User())
    assert not {"old node", "secrets", "machine new"} & set(list_confirmations(etcdtui.user))


def test_restore_question_says_if_the_loss_cannot_be_counted(simulate):
    plan = simulate(lose_quorum)[1].plan_restore(host=NODE_1)
    uncounted = restore_plan.build(plan.id, plan.cluster, replace(plan.decision, counted=False))
    assert "Loss" not in dict(plan.get_step("begin").gate.facts)
    assert "cannot be counted" in dict(uncounted.get_step("begin").gate.facts)["Loss"]


def test_serving_certificate_is_asked_about_if_this_run_did_not_admit_its_node(simulate):
    _, etcdtui = simulate(planned(OFF))
    plan = etcdtui.prepared
    steps = tuple(replace(step, key="elsewhere") if step.key == "csr client" else step for step in plan.steps)
    etcdtui.complete(replace_unchecked(plan, steps=steps), User(takes_backup=False))
    assert {"csr serving", "csr late"} & set(list_confirmations(etcdtui.user))


@pytest.mark.parametrize(("release", "from_backup"), [("4.16", True), ("4.19", True), ("4.19", False)])
def test_restore_without_quorum_asks_twice_before_anything_stops(simulate, release, from_backup):
    cluster, etcdtui = simulate(lose_two_hosts, release=release)
    plan = (etcdtui.plan_restore if from_backup else etcdtui.plan_quorum_restore)(host=NODE_1)
    running = []
    etcdtui.complete(
        plan, User().at("begin", StepState.WAITING, lambda: running.extend(cluster.running_origins))
    )
    assert list_confirmations(etcdtui.user) == [BOTH_OFF, plan.decision.phrase] and running == [NODE_1]
    assert plan.get_step("begin").gate.action == "Stop etcd and restore"


def test_restore_of_a_working_cluster_keeps_the_phrase_for_that_risk(simulate):
    _, etcdtui = simulate(back_up)
    plan = etcdtui.plan_restore(host=NODE_1)
    etcdtui.run(plan, leave_after("restore"))
    assert list_confirmations(etcdtui.user) == ["take prod back", plan.decision.phrase]


@pytest.mark.parametrize("release", ["4.16", "4.19"])
@pytest.mark.parametrize("host", [NODE_1, NODE_2])
def test_restore_asks_again_if_more_is_lost_than_was_confirmed(simulate, release, host):
    cluster, etcdtui = simulate(lose_quorum, release=release)
    user = User().at("begin", StepState.DONE, lambda: raise_revision([cluster.hosts[host]], 50))
    etcdtui.run(etcdtui.plan_restore(host=NODE_1), user.answers("restore", UserChoice.STOP))
    first, second = (question.gate for question in user.questions[-2:])
    assert second.has_changed and second.prompt != first.prompt
    assert not cluster.list_changes("cluster-restore.sh")


def test_restore_that_loses_a_host_while_counting_the_loss_fails_and_asks_after_a_retry(
    simulate, monkeypatch
):
    cluster, etcdtui = simulate(lose_quorum, release="4.16")
    read_database_file = databases.read_database_file

    def lose_connection_once(*args):
        monkeypatch.setattr(databases, "read_database_file", read_database_file)
        raise Unreachable("The connection was lost.")

    user = User().at("begin", StepState.DONE, lambda: raise_revision([cluster.hosts[NODE_2]], 50))
    user.at(
        "raise",
        StepState.DONE,
        lambda: monkeypatch.setattr(databases, "read_database_file", lose_connection_once),
    )
    etcdtui.run(etcdtui.plan_restore(host=NODE_1), user.answers("restore", UserChoice.RETRY, UserChoice.STOP))
    failure, question = user.questions[-2:]
    assert "The connection was lost." in failure.message and UserChoice.SKIP not in failure.choices
    assert question.gate.refresh().has_changed and not cluster.list_changes("cluster-restore.sh")


def test_restore_resumed_without_its_plan_asks_before_the_script_and_the_network_restart(simulate):
    _, etcdtui = simulate(lose_two_hosts, release="4.16")
    plan = etcdtui.plan_restore(host=NODE_1)
    assert {"restore", "ovn"} <= set(list_gated_steps(uncover_gates(plan))) - set(list_gated_steps(plan))


def test_phrases_of_two_backups_from_the_same_minute_differ(simulate):
    cluster, etcdtui = simulate()
    cluster.advance(60 - cluster.now % 60)
    etcdtui.take_backup()
    etcdtui.take_backup()
    first, second = (
        etcdtui.plan_restore(backup=backup.stamp).decision for backup in etcdtui.monitor.view().known_backups
    )
    assert first.backup.taken // 60 == second.backup.taken // 60 and first.phrase != second.phrase


@pytest.mark.parametrize("last_step", ["begin", f"stop etcd {NODE_2}"])
def test_resumed_restore_asks_again_before_it_stops_a_working_cluster(simulate, last_step):
    cluster, etcdtui = simulate(back_up)
    plan = etcdtui.plan_restore(host=NODE_1)
    etcdtui.run(plan, leave_after(last_step))
    cluster.advance(3600)
    etcdtui.wait(30)
    running = list(cluster.running_origins)
    etcdtui.resume(plan, User().leave_at("begin", StepState.WAITING))
    assert not cluster.list_changes("cluster-restore.sh") and list(cluster.running_origins) == running
    etcdtui.resume(plan, leave_after("restore"))
    assert list_confirmations(etcdtui.user) == [plan.decision.phrase]
    assert cluster.list_changes("cluster-restore.sh")


def record_changes_at_questions(cluster, user):
    """Return a list that gets each question, with the number of changes made before it."""
    asked = []

    def record(event):
        if getattr(event, "gate", None):
            asked.append((event.gate, len(cluster.changes)))

    user.when(record, lambda: None, required=False)
    return asked


@pytest.mark.parametrize(("fault", "phrases"), [(CRASHING, [NODE_3]), (OFF, [NODE_3, "prod-master-2"])])
def test_replacement_asks_for_its_phrases_before_its_backup_and_nothing_else(simulate, fault, phrases):
    cluster, etcdtui = simulate()
    plan, user = planned(fault)(cluster, etcdtui), User()
    asked = record_changes_at_questions(cluster, user)
    etcdtui.complete(plan, user)
    own_questions = [(gate.phrase, count) for gate, count in asked if "Approve" not in gate.action]
    assert own_questions == [(phrase, 0) for phrase in phrases]
    assert cluster.list_changes("cluster-backup.sh")


def test_restore_asks_nothing_after_its_first_change(simulate):
    _, etcdtui = simulate(back_up, release="4.19")
    plan = etcdtui.plan_restore(host=NODE_1)
    etcdtui.complete(plan, User())
    assert etcdtui.user.questions[-1].step == "begin" and ("take", StepState.DONE) in etcdtui.user.states


def test_early_phrase_is_asked_again_if_a_backup_would_now_be_lost(simulate):
    cluster, etcdtui = simulate()
    etcdtui.take_backup()
    plan = planned(OFF)(cluster, etcdtui)

    def lose_local_backups():
        shutil.rmtree(etcdtui.directory / "backups")
        etcdtui.monitor.refresh_backup_listings(10)

    user = User().at("remove", StepState.DONE, lose_local_backups)
    etcdtui.run(plan, user.answers("machine old", UserChoice.PROCEED, UserChoice.STOP))
    first, second = (question.gate for question in user.questions if question.step == "machine old")
    assert (first.has_changed, second.has_changed) == (False, True) and "Backup" in dict(second.facts)
    assert "prod-master-2" in cluster.live_machines


def test_resumed_replacement_asks_for_its_remaining_phrases_again(simulate):
    cluster, etcdtui = simulate()
    plan = planned(OFF)(cluster, etcdtui)
    etcdtui.run(plan, User().leave_at("remove", StepState.DONE))
    user, change_count = User(), len(cluster.changes)
    asked = record_changes_at_questions(cluster, user)
    etcdtui.resume(plan, user)
    assert (asked[0][0].phrase, asked[0][1]) == ("prod-master-2", change_count)
