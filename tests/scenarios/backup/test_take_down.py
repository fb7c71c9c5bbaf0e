"""A backup and the maintenance check agree on which node may go down, and work that can wait does so."""

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.guidance.next_step import NextStepKind
from etcdtui.guidance.refusals import Refusal
from etcdtui.lab.object_store import MACHINES, NODES
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.backups.retention import RetentionRule
from etcdtui.model.planning.node_maintenance import check_take_down, describe_refused_members
from etcdtui.monitoring.diagnoses import diagnose_members
from etcdtui.procedures.backup import prune_steps, second_node
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.repair.defragment_plan import DefragmentRequest
from etcdtui.procedures.repair.member_plan import RepairRequest
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.states import StepState
from etcdtui.procedures.take_down import observe_for_take_down
from tests.search.statements import list_nodes_that_can_go_down
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.faults import inject, keep_restarting
from tests.sim.machines import build_machine
from tests.sim.operators import DAY
from tests.sim.user import User
from tests.support.tiers import parametrize_by_tier

KIB, MIB = 1 << 10, 1 << 20


def ask(etcdtui, member_id):
    return check_take_down(observe_for_take_down(etcdtui.monitor), member_id)


def list_answers(etcdtui):
    return [list_nodes_that_can_go_down(etcdtui.user.messages[key]) for key in ("answer", "verdict")]


def crash_api_servers(cluster, *names):
    for name in names:
        cluster.hosts[name].api_fault = "crash"


def test_backup_beside_a_member_between_two_crashes_lets_only_that_member_go_down(simulate):
    cluster, etcdtui = simulate()
    keep_restarting(cluster, NODE_3, 137)
    etcdtui.take_backup()
    assert list_answers(etcdtui) == [[NODE_3], [NODE_3]]
    assert not ask(etcdtui, 0xA2).allowed


def test_node_with_the_last_working_api_server_must_stay_up(simulate):
    cluster, etcdtui = simulate()
    crash_api_servers(cluster, NODE_1, NODE_3)
    etcdtui.take_backup()
    assert list_answers(etcdtui) == [[NODE_3, NODE_1]] * 2
    assert [blocker.code for blocker in ask(etcdtui, 0xA2).blockers] == [Refusal.LAST_API_SERVER]
    assert ask(etcdtui, 0xA3).warnings[0].code is Refusal.LAST_API_SERVER


@pytest.mark.tier("ci")
@pytest.mark.parametrize("is_degraded", [False, True])
def test_api_servers_that_cannot_be_inspected_are_named(simulate, is_degraded):
    cluster, etcdtui = simulate(ssh=False)
    etcdtui.take_backup()
    if is_degraded:
        cluster.operators.other_conditions["kube-apiserver"] = "Degraded"
    verdict = ask(etcdtui, 0xA2)
    (obstacle,) = (obstacle for obstacle in verdict.obstacles if obstacle.code is Refusal.LAST_API_SERVER)
    assert (not verdict.allowed, "operator reports" in obstacle.reason) == (is_degraded, is_degraded)
    etcdtui.take_backup()
    assert all("API server" in etcdtui.user.messages[key] for key in ("answer", "verdict"))


@pytest.mark.tier("ci")
def test_failed_api_server_beside_an_unchecked_one_keeps_the_third_node_up(simulate):
    cluster, etcdtui = simulate()
    etcdtui.take_backup()
    crash_api_servers(cluster, NODE_1, NODE_3)
    cluster.hosts[NODE_3].ssh_fault = "silent"
    etcdtui.wait(30)
    assert f"{NODE_3} could not be checked" in ask(etcdtui, 0xA2).blockers[0].reason


def test_early_answer_uses_the_probes_of_the_copy(simulate):
    _, etcdtui = simulate()
    probe_member, steps = etcdtui.monitor.probe_member, []

    def note_probe(member_id, on_progress):
        steps.append(etcdtui.user.states[-1][0])
        return probe_member(member_id, on_progress)

    etcdtui.monitor.probe_member = note_probe
    etcdtui.take_backup()
    assert len(list_answers(etcdtui)[0]) == 3 and steps and "answer" not in steps


@pytest.mark.tier("ci")
def test_early_answer_probes_again_after_a_slow_verification(simulate):
    cluster, etcdtui = simulate()

    def crash_and_wait():
        crash_api_servers(cluster, NODE_1, NODE_3)
        etcdtui.runtime.sleep(60)

    etcdtui.complete(etcdtui.plan(BackupRequest()), User().at("prove", StepState.DONE, crash_and_wait))
    assert NODE_2 not in list_answers(etcdtui)[0]


def test_view_without_probes_refuses_members_but_never_allows_one(simulate):
    cluster, etcdtui = simulate()
    etcdtui.take_backup()
    assert not describe_refused_members(etcdtui.wait(15))
    cluster.store.patch(NODES, NODE_2, {"spec": {"unschedulable": True}})
    refusals = describe_refused_members(etcdtui.wait(15))
    assert NODE_1 in refusals and NODE_3 in refusals and not list_nodes_that_can_go_down(refusals)


@parametrize_by_tier(
    ("ssh", "is_second", "step", "state"),
    [
        (ssh, is_second, *moment)
        for ssh in (True, False)
        for is_second in (True, False)
        for moment in (
            ("answer", StepState.DONE),
            ("second node", StepState.RUNNING),
            ("manifest", StepState.DONE),
        )
    ],
    quick=[0],
)
def test_reboot_of_a_named_node_does_not_fail_the_backup(simulate, ssh, is_second, step, state):
    rule = RetentionRule(count=1)
    cluster, etcdtui = simulate(ssh=ssh, rule=rule, rule_on_hosts=rule)
    etcdtui.take_backup()
    plan = etcdtui.plan(BackupRequest())
    name = plan.decision.second if is_second else plan.decision.host
    finished = etcdtui.complete(plan, User().at(step, state, cluster.hosts[name].power_off))
    assert name in list_answers(etcdtui)[0] and not list_answers(etcdtui)[1]
    assert StepState.FAILED not in dict(etcdtui.user.states).values()
    assert (f"There is no copy on {name}" in finished.message) == (is_second and step != "manifest")


@pytest.mark.tier("ci")
def test_reboot_of_a_host_that_is_being_pruned_does_not_fail_the_backup(simulate, monkeypatch):
    cluster, etcdtui = simulate(rule_on_hosts=RetentionRule(count=1))
    request, remove = BackupRequest(NODE_2, second_node=False), prune_steps.remove_backup_copy
    etcdtui.complete(etcdtui.plan(request))

    def reboot_and_remove(context, copy):
        cluster.hosts[NODE_2].power_off()
        remove(context, copy)

    monkeypatch.setattr(prune_steps, "remove_backup_copy", reboot_and_remove)
    etcdtui.complete(etcdtui.plan(request))
    assert f"{NODE_2} has stopped responding" in etcdtui.user.messages["thin"]


@pytest.mark.tier("ci")
def test_second_copy_that_fails_on_our_own_link_can_be_retried(simulate, monkeypatch):
    cluster, etcdtui = simulate()
    copy_to_host = second_node.copy_to_host

    def copy_while_offline(*arguments):
        for host in cluster.hosts.values():
            host.ssh_fault = "silent"
        cluster.api.is_unreachable = True
        copy_to_host(*arguments)

    monkeypatch.setattr(second_node, "copy_to_host", copy_while_offline)
    etcdtui.run(etcdtui.plan(BackupRequest()))
    assert ("second node", StepState.FAILED) in etcdtui.user.states


# -- Work that can wait


def leave_replacement_waiting(cluster, etcdtui):
    etcdtui.take_backup()
    inject(cluster, "machine gone", NODE_3)
    etcdtui.run(etcdtui.plan(ReplaceRequest(0xA3)), User().leave_at("host", StepState.WAITING))
    cluster.advance(1500)


def remove_member_by_hand(cluster, etcdtui):
    inject(cluster, "off", NODE_3)
    cluster.remove_member(NODE_3)
    cluster.advance(1500)


def list_repair_steps(etcdtui):
    steps = assess_cluster(diagnose_members(etcdtui.monitor)).next_steps
    return [step for step in steps if step.kind is NextStepKind.REPAIR]


@parametrize_by_tier("lose_member", [remove_member_by_hand, leave_replacement_waiting], quick=[0])
def test_routine_work_waits_while_a_member_is_missing(simulate, lose_member):
    cluster, etcdtui = simulate(machines="none")
    lose_member(cluster, etcdtui)
    cluster.hosts[NODE_2].certificates["serving"].not_after = cluster.now + 100 * DAY
    cluster.set_database_size(live=48 * KIB, free=100 * MIB)
    etcdtui.wait(30)
    assert not list_repair_steps(etcdtui)
    for request in (RepairRequest(0xA2), DefragmentRequest()):
        with pytest.raises(NotAllowed, match="a member is missing") as refusal:
            etcdtui.plan(request)
        assert refusal.value.next_step or "status" in refusal.value.hint


@pytest.mark.tier("ci")
def test_failed_machine_beside_a_complete_control_plane_is_no_missing_member(simulate):
    cluster, etcdtui = simulate()
    etcdtui.take_backup()
    cluster.store.create(MACHINES, build_machine("left-over") | {"status": {"phase": "Failed"}})
    view = etcdtui.wait(120)
    assert "left-over" in [node.name for node in assess_cluster(view).nodes]
    assert ask(etcdtui, 0xA2).allowed


@pytest.mark.tier("ci")
def test_urgent_defragmentation_is_finished_although_its_first_turn_ends_the_urgency(simulate):
    cluster, etcdtui = simulate(machines="none")
    leave_replacement_waiting(cluster, etcdtui)
    cluster.set_database_size(live=48 * KIB, free=int(0.7 * cluster.etcd.quota))
    follower = next(
        host for host in cluster.etcd.quorum.hosts if host.data.member_id != cluster.etcd.quorum.leader_id
    )
    follower.data.file_bytes = int(0.8 * cluster.etcd.quota)
    etcdtui.wait(30)
    etcdtui.complete(etcdtui.plan(DefragmentRequest()))
    assert len(cluster.list_changes("defrag")) == 2


@pytest.mark.tier("ci")
def test_renewal_that_cannot_wait_announces_its_outage(simulate):
    cluster, etcdtui = simulate(machines="none")
    leave_replacement_waiting(cluster, etcdtui)
    cluster.hosts[NODE_2].certificates["serving"].not_after = cluster.now + 3 * DAY
    etcdtui.wait(30)
    assert list_repair_steps(etcdtui)
    assert etcdtui.plan(RepairRequest(0xA2)).outage


@pytest.mark.tier("ci")
def test_routine_work_does_not_borrow_the_lock_of_an_open_run(simulate):
    cluster, etcdtui = simulate(release="4.19")
    etcdtui.take_backup()
    user = User().when(lambda event: cluster.lock_holders, lambda: etcdtui.kill())
    etcdtui.run(etcdtui.plan_restore(), user)
    etcdtui.start()
    cluster.hosts[NODE_2].certificates["serving"].not_after = cluster.now + 100 * DAY
    cluster.set_database_size(live=48 * KIB, free=100 * MIB)
    etcdtui.wait(30)
    assert not list_repair_steps(etcdtui)
    for request in (RepairRequest(0xA2), DefragmentRequest()):
        with pytest.raises(NotAllowed, match="restore is still open"):
            etcdtui.plan(request)
