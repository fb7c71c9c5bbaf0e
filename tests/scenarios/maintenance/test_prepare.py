"""Two nodes never have a yes at the same time."""

import json

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.reservation import RESERVATION_SECONDS
from etcdtui.procedures.engine.events import UserAnswer
from etcdtui.procedures.maintenance import reservations
from etcdtui.procedures.maintenance.one_node import MaintenanceRequest
from etcdtui.procedures.maintenance.prepare import PrepareRequest
from etcdtui.procedures.repair.defragment_plan import DefragmentRequest
from etcdtui.procedures.repair.member_plan import RepairRequest
from etcdtui.procedures.states import Ending, StepState, UserChoice
from tests.search.agreement.cold_start import run_command
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.console import YesFlag
from tests.sim.faults import inject, keep_restarting
from tests.sim.user import User


def prepare(etcdtui, member_id):
    """Return the code of a no, or None for a yes."""
    try:
        plan = etcdtui.plan(PrepareRequest(member_id))
    except NotAllowed as refusal:
        return refusal.code
    return etcdtui.run(plan, YesFlag(plan)).code


def reserve_second_node(cluster, etcdtui):
    assert prepare(etcdtui, 0xA2) is None


def reboot(cluster, name):
    cluster.hosts[name].power_off()
    cluster.advance(60)
    cluster.hosts[name].power_on()


def test_leader_gets_its_yes_after_a_backup_and_the_move_of_leadership(simulate):
    cluster, etcdtui = simulate()
    finished = etcdtui.complete(etcdtui.plan(PrepareRequest(0xA1)))
    assert f"{NODE_1} can go down now." in finished.message
    # The simulated members have no counters, so a write is seen only if it falls between the last two polls.
    assert [x.reason for x in finished.obstacles if not x.reason.startswith("no write was seen")] == []
    assert cluster.etcd.quorum.leader_id != 0xA1 and len(list(etcdtui.directory.rglob("*.db"))) == 1


@pytest.mark.parametrize("member_id", [0xA2, 0xA3], ids=["same node", "other node"])
def test_colleague_gets_no_yes_until_the_node_has_rebooted_and_returned(simulate, member_id):
    cluster, _ = simulate(reserve_second_node)
    _, colleague = simulate.start_on(cluster)
    assert prepare(colleague, member_id) is Refusal.NODE_RESERVED
    reboot(cluster, NODE_2)
    assert prepare(colleague, member_id) is not None
    cluster.advance(120)
    assert prepare(colleague, member_id) is None


def test_yes_outlasts_a_restart_of_etcd_and_ends_when_it_expires(simulate):
    cluster, etcdtui = simulate(reserve_second_node)
    cluster.hosts[NODE_2].end_etcd(0)
    cluster.advance(RESERVATION_SECONDS - 120)
    assert prepare(etcdtui, 0xA3) is Refusal.NODE_RESERVED
    cluster.advance(120)
    assert prepare(etcdtui, 0xA3) is None


def test_yes_can_be_given_back_but_that_of_a_colleague_only_on_purpose(simulate, monkeypatch):
    _, etcdtui = simulate(reserve_second_node)
    monkeypatch.setattr(reservations, "get_current_process", lambda: "other@laptop")
    assert "not reserved" in reservations.release_node(etcdtui.monitor, NODE_3, may_be_foreign=True)
    with pytest.raises(NotAllowed):
        reservations.release_node(etcdtui.monitor, NODE_2, may_be_foreign=False)
    assert prepare(etcdtui, 0xA3) is Refusal.NODE_RESERVED
    reservations.release_node(etcdtui.monitor, NODE_2, may_be_foreign=True)
    assert prepare(etcdtui, 0xA3) is None


@pytest.mark.parametrize("seed", range(4))
def test_only_one_of_three_parallel_runs_gets_a_yes_and_takes_a_backup(simulate, seed):
    cluster, first = simulate(seed=seed)
    programs = [first, *(simulate.start_on(cluster)[1] for _ in range(2))]
    plans = [
        program.plan(PrepareRequest(id_)) for program, id_ in zip(programs, (0xA1, 0xA2, 0xA3), strict=True)
    ]
    users = [YesFlag(plan) for plan in plans]
    for program, plan, user in zip(programs, plans, users, strict=True):
        user.program, user.run = program, program.operations.run(plan, user)
    cluster.advance(300)
    assert sorted(user.events[-1].code or "" for user in users) == ["", *[Refusal.NODE_RESERVED] * 2]
    assert sum(len(list(program.directory.rglob("*.db"))) for program in programs) == 1
    assert not any(program.operations.list_interrupted_runs() for program in programs)


def test_two_users_who_each_miss_another_host_still_exclude_each_other(simulate):
    cluster, etcdtui = simulate()
    cluster.hosts[NODE_3].ssh_fault = "refused"
    etcdtui.wait(30)
    assert prepare(etcdtui, 0xA2) is None
    cluster.hosts[NODE_3].ssh_fault, cluster.hosts[NODE_1].ssh_fault = "", "refused"
    _, colleague = simulate.start_on(cluster)
    colleague.wait(30)
    assert prepare(colleague, 0xA3) is Refusal.NODE_RESERVED
    cluster.hosts[NODE_2].ssh_fault = "refused"
    colleague.wait(60)
    assert prepare(colleague, 0xA3) is not None


def test_member_that_keeps_being_restarted_is_left_to_the_key(simulate):
    cluster, etcdtui = simulate()
    etcdtui.take_backup()
    keep_restarting(cluster, NODE_2, 137, 300)
    while not (cluster.hosts[NODE_2].etcd.attempt > 3 and len(cluster.voting_hosts) == 3):
        cluster.advance(60)
    etcdtui.wait(20)
    assert prepare(etcdtui, 0xA2) is Refusal.MEMBER_UNHEALTHY
    assert not etcdtui.plan(MaintenanceRequest(0xA2)).warning


def test_preparation_that_fails_gives_its_reservation_back(simulate):
    cluster, etcdtui = simulate()
    cluster.script_failures[""] = "it is broken"
    assert prepare(etcdtui, 0xA2) is Refusal.NO_BACKUP
    cluster.script_failures.clear()
    assert prepare(etcdtui, 0xA3) is None


def test_reservation_holds_back_work_that_can_wait_but_no_repair(simulate):
    cluster, etcdtui = simulate(reserve_second_node)
    cluster.set_database_size(live=48 << 10, free=100 << 20)
    with pytest.raises(NotAllowed, match="reserved"):
        etcdtui.plan(DefragmentRequest())
    assert "reserved" in etcdtui.plan(MaintenanceRequest(0xA3)).warning
    inject(cluster, "stopped", NODE_3)
    etcdtui.complete(etcdtui.plan(RepairRequest(0xA3)))


def test_key_reserves_its_node_for_as_long_as_it_asks_for_the_reboot(simulate):
    cluster, etcdtui = simulate()
    etcdtui.take_backup()
    _, colleague = simulate.start_on(cluster)
    user, codes = User().answers("down", *[None] * 10), []

    def ask_later():
        cluster.scheduler.wait(RESERVATION_SECONDS + 600)
        codes.append(prepare(colleague, 0xA3))
        user.run.answer(UserAnswer(UserChoice.STOP))

    user.at("down", StepState.WAITING, lambda: cluster.process.start_thread("colleague", ask_later))
    assert etcdtui.run(etcdtui.plan(MaintenanceRequest(0xA2)), user).ending is Ending.CANCELLED
    assert (codes, prepare(colleague, 0xA3)) == ([Refusal.NODE_RESERVED], None)


def test_command_waits_for_the_previous_node_and_every_reason_has_a_code(simulate):
    cluster, etcdtui = simulate()

    def run(line):
        output = run_command(cluster, etcdtui.directory, f"maintenance {line} --json")
        lines = output.stdout.splitlines()
        return output.exit_code, json.loads(lines[-1] if "--prepare" in line else output.stdout)

    assert run(f"{NODE_2} --prepare")[0] == 1 and cluster.changes == []
    assert run(f"{NODE_2} --prepare --yes")[0] == 0
    for line in (NODE_1, f"{NODE_1} --prepare --wait 0 --yes"):
        exit_code, answer = run(line)
        codes = [reason["code"] for reason in answer["reasons"]]
        assert (exit_code, codes[0], all(codes)) == (1, "node-reserved", True)
    cluster.process.start_thread("user", lambda: (cluster.scheduler.wait(200), reboot_later(cluster)))
    exit_code, answer = run(f"{NODE_1} --prepare --yes")
    assert (exit_code, answer["reasons"], len(cluster.voting_hosts)) == (0, [], 3)
    assert cluster.hosts[NODE_2].last_boot


def test_await_ends_with_the_reboot_and_says_why_a_node_is_not_back(simulate):
    cluster, etcdtui = simulate(reserve_second_node)

    def wait_for(name, seconds):
        output = run_command(
            cluster, etcdtui.directory, f"maintenance {name} --await --wait {seconds} --json"
        )
        return output.exit_code, output.json.get("code")

    assert (wait_for(NODE_3, 10), wait_for(NODE_2, 10)) == ((2, "bad-request"), (2, "not-rebooted"))
    cluster.hosts[NODE_2].power_off()
    assert wait_for(NODE_2, 30) == (2, "member-unhealthy")
    cluster.hosts[NODE_2].power_on()
    assert (wait_for(NODE_2, 300), len(cluster.voting_hosts)) == ((0, None), 3)


def reboot_later(cluster):
    cluster.hosts[NODE_2].power_off()
    cluster.scheduler.wait(60)
    cluster.hosts[NODE_2].power_on()
