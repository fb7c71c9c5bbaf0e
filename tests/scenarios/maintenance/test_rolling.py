"""A rolling run reboots each node once, the leader last, and stops at a node that does not return."""

from unittest import mock

import pytest

from etcdtui.errors import NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.lab.object_store import ETCDS, NODES
from etcdtui.openshift.operators import build_redeployment_patch
from etcdtui.procedures.engine.events import Progress
from etcdtui.procedures.maintenance.prepare import PrepareRequest
from etcdtui.procedures.maintenance.rolling import RollingRequest
from etcdtui.procedures.states import Ending, StepState, UserChoice
from tests.search.agreement.cold_start import run_command
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.console import YesFlag
from tests.sim.faults import inject, start_rollout
from tests.sim.reboot_commands import RebootCommands
from tests.sim.sweeps import complete_with_kills
from tests.sim.user import User
from tests.support.tiers import parametrize_by_tier

ORDER = [NODE_2, NODE_3, NODE_1]


@pytest.fixture
def night(simulate):
    cluster, etcdtui = simulate()

    def require_safe_start(host):
        assert len(cluster.voting_hosts) == 3 and cluster.etcd.quorum.leader_id != host.data.member_id

    with RebootCommands(cluster, require_safe_start).installed() as commands:
        yield cluster, etcdtui, commands


def run_unattended(etcdtui, command, **options):
    plan = etcdtui.plan(RollingRequest(command, **options))
    return plan, etcdtui.run(plan, YesFlag(plan))


def test_command_reboots_each_node_after_one_backup_and_the_leader_last(night):
    cluster, etcdtui, commands = night
    _, finished = run_unattended(etcdtui, "reboot")
    assert (finished.ending, finished.incomplete, commands.rebooted) == (Ending.DONE, "", ORDER)
    assert len(list(etcdtui.directory.rglob("*.db"))) == 1
    assert not list(etcdtui.directory.glob("etcdtui/commands/*"))
    assert not any(path.endswith("/reservation") for host in cluster.hosts.values() for path in host.files)


@pytest.mark.tier("ci")
@pytest.mark.parametrize("absence", [0, 600])
def test_run_that_is_killed_at_every_step_reboots_each_node_once(night, absence):
    cluster, etcdtui, commands = night
    plan = etcdtui.plan(RollingRequest("reboot"))
    steps = complete_with_kills(etcdtui, plan, User, lambda: cluster.advance(absence))
    assert {f"down {name}" for name in ORDER} <= steps
    assert commands.started == commands.rebooted == ORDER


@parametrize_by_tier(("command", "seconds"), [("reboot", 1), ("reboot", 30), ("drain", 100)], quick=[0])
def test_run_that_is_killed_during_the_second_command_does_not_repeat_it(night, command, seconds):
    cluster, etcdtui, commands = night
    plan = etcdtui.plan(RollingRequest(command))

    def kill_soon():
        cluster.process.start_thread("kill", lambda: (cluster.scheduler.wait(seconds), etcdtui.kill()))

    assert etcdtui.run(plan, User().at(f"down {NODE_3}", StepState.RUNNING, kill_soon)) is None
    etcdtui.start()
    with pytest.raises(NotAllowed) as refusal:
        etcdtui.plan(RollingRequest(command))
    assert refusal.value.code is Refusal.UNFINISHED_RUN
    assert etcdtui.resume(plan).ending is Ending.DONE
    assert commands.started == commands.rebooted == ORDER


def test_node_that_does_not_return_stops_the_run_with_its_diagnosis(night):
    cluster, etcdtui, commands = night
    commands.stays_off.add(NODE_3)
    plan, finished = run_unattended(etcdtui, "reboot", wait_seconds=600)
    assert (finished.ending, commands.started) == (Ending.STOPPED, ORDER[:2])
    assert f"{NODE_3} has not returned" in finished.message and "machine is stopped" in finished.message
    assert f"Not rebooted: {NODE_1}." in finished.message
    cluster.hosts[NODE_3].power_on()
    cluster.advance(120)
    assert (etcdtui.resume(plan).ending, commands.started) == (Ending.DONE, ORDER)


def test_member_that_crashes_after_its_reboot_stops_the_run_with_its_diagnosis(night):
    cluster, etcdtui, commands = night

    def boot_with_damage(host):
        host.power_on()
        inject(cluster, "db", host.name, settle_seconds=0)

    commands.power_on = boot_with_damage
    _, finished = run_unattended(etcdtui, "reboot")
    assert (finished.ending, commands.started) == (Ending.STOPPED, [NODE_2])
    assert "database corrupt" in finished.message


def test_failed_command_leaves_nothing_in_the_way_of_a_corrected_one(night):
    _, etcdtui, commands = night
    plan, finished = run_unattended(etcdtui, "typo")
    assert (finished.ending, finished.code, commands.started) == (
        Ending.REFUSED,
        Refusal.NOT_REBOOTED,
        [NODE_2],
    )
    assert "exited with code 127" in finished.message and not etcdtui.operations.can_resume(plan.id)
    assert run_unattended(etcdtui, "reboot")[1].ending is Ending.DONE


def test_failed_command_is_reported_at_once_while_its_node_stays_reserved(night):
    cluster, etcdtui, _ = night
    plan = etcdtui.plan(RollingRequest("typo"))
    user = YesFlag(plan)
    user.at(f"down {NODE_2}", StepState.RUNNING, lambda: cluster.process.start_thread("", kill_soon))

    def kill_soon():
        cluster.scheduler.wait(10)
        etcdtui.kill()

    assert etcdtui.run(plan, user) is None
    assert user.last_line.startswith("warning") and "exited with code 127" in user.last_line
    assert any(path.endswith("/reservation") for path in cluster.hosts[NODE_1].files)


def test_command_that_succeeds_without_a_reboot_keeps_its_node_reserved(night):
    _, etcdtui, commands = night
    _, finished = run_unattended(etcdtui, "schedule", wait_seconds=100)
    assert (finished.ending, finished.code, commands.rebooted) == (Ending.STOPPED, Refusal.NOT_REBOOTED, [])
    with pytest.raises(NotAllowed) as refusal:
        etcdtui.plan(PrepareRequest(0xA3))
    assert refusal.value.code is Refusal.NODE_RESERVED


def test_resume_does_not_repeat_a_command_that_has_succeeded(night):
    _, etcdtui, commands = night
    plan, _ = run_unattended(etcdtui, "nothing", wait_seconds=100)
    assert (etcdtui.resume(plan).code, commands.started) == (Refusal.NOT_REBOOTED, [NODE_2])


@pytest.mark.parametrize(("is_rollout", "is_resumed"), [(False, False), (False, True), (True, False)])
def test_command_is_stopped_if_another_member_goes_down(night, is_rollout, is_resumed):
    cluster, etcdtui, commands = night
    plan = etcdtui.plan(RollingRequest("drain"))

    def fail_later():
        cluster.scheduler.wait(30)
        start_rollout(cluster) if is_rollout else cluster.hosts[NODE_3].power_off()
        if is_resumed:
            etcdtui.kill()

    user = User().at(
        f"down {NODE_2}", StepState.RUNNING, lambda: cluster.process.start_thread("", fail_later)
    )
    finished = etcdtui.run(plan, user) or etcdtui.resume(plan)
    cluster.advance(300)
    assert (finished.ending, finished.code, commands.rebooted) == (Ending.STOPPED, Refusal.QUORUM_AT_RISK, [])


@pytest.mark.tier("ci")
@pytest.mark.parametrize(("command", "step", "seconds"), [("patch", "down", 3900), ("reboot", "back", 0)])
def test_colleague_cannot_start_a_second_rolling_run(night, simulate, command, step, seconds):
    cluster, etcdtui, _ = night
    _, colleague = simulate.start_on(cluster)
    state = StepState.RUNNING if seconds else StepState.DONE

    def kill_later():
        cluster.scheduler.wait(seconds)
        etcdtui.kill()

    user = User().at(f"{step} {NODE_2}", state, lambda: cluster.process.start_thread("", kill_later))
    assert etcdtui.run(etcdtui.plan(RollingRequest(command)), user) is None
    with pytest.raises(NotAllowed, match="is rebooting the nodes in turn"):
        colleague.plan(RollingRequest("reboot"))


def test_next_node_waits_until_the_command_has_ended(night):
    _, etcdtui, commands = night
    _, finished = run_unattended(etcdtui, "hang", wait_seconds=300)
    assert (finished.ending, finished.code, commands.started) == (Ending.STOPPED, Refusal.BUSY, [NODE_2])


def test_node_that_stays_cordoned_stops_an_unattended_run_at_once(night):
    cluster, etcdtui, commands = night

    def boot_cordoned(host):
        cluster.store.update(NODES, host.name, lambda node: {**node, "spec": {"unschedulable": True}})
        host.power_on()

    commands.power_on, started_at = boot_cordoned, cluster.now
    _, finished = run_unattended(etcdtui, "reboot")
    assert finished.ending is Ending.STOPPED and f"oc adm uncordon {NODE_2}" in finished.message
    assert cluster.now - started_at < 600


def test_checklist_takes_a_restart_of_etcd_for_no_reboot_and_notices_a_short_one(night):
    cluster, etcdtui, commands = night
    user = User()

    def restart_etcd_then_reboot(host):
        host.crash_lines = ("panic: boom",)
        host.end_etcd(0)
        cluster.scheduler.wait(60)
        host.crash_lines = ()
        cluster.scheduler.wait(300)
        assert user.states[-1] == (f"down {NODE_2}", StepState.WAITING)
        commands.reboot(host)

    def blink(host):
        commands.rebooted.append(host.name)
        host.power_off()
        host.power_on()

    first = cluster.hosts[NODE_2]
    user.at(
        f"down {NODE_2}",
        StepState.WAITING,
        lambda: cluster.process.start_thread("user", lambda: restart_etcd_then_reboot(first)),
    )
    for name in ORDER[1:]:
        user.at(f"down {name}", StepState.WAITING, lambda name=name: blink(cluster.hosts[name]))
    etcdtui.complete(etcdtui.plan(RollingRequest()), user)
    assert (commands.started, commands.rebooted) == ([], ORDER)


def force_redeployment(cluster):
    cluster.store.patch(ETCDS, "cluster", build_redeployment_patch("by somebody else"))


def crash_other_api_servers(cluster):
    for name in (NODE_1, NODE_3):
        cluster.hosts[name].api_fault = "crash"


@pytest.mark.parametrize("endanger", [force_redeployment, crash_other_api_servers])
def test_checklist_takes_its_request_back_when_the_answer_changes(night, endanger):
    cluster, etcdtui, _ = night
    user = User().at(f"down {NODE_2}", StepState.WAITING, lambda: endanger(cluster))
    user.when(
        lambda event: isinstance(event, Progress) and f"Do not take {NODE_2} down" in event.awaiting,
        lambda: user.run.leave(),
    )
    started_at = cluster.now
    etcdtui.run(etcdtui.plan(RollingRequest()), user)
    assert cluster.now - started_at < 90


def test_forced_redeployment_is_refused_before_its_operator_reports_it(night):
    cluster, etcdtui, _ = night
    with mock.patch.object(cluster.operators, "step"):
        force_redeployment(cluster)
        with pytest.raises(NotAllowed, match="an etcd rollout is pending"):
            etcdtui.plan(RollingRequest("reboot", wait_seconds=0))
    cluster.advance(1200)
    assert run_unattended(etcdtui, "reboot")[1].ending is Ending.DONE


def test_cleared_reason_for_a_redeployment_is_seen_by_a_new_process(night, tmp_path):
    cluster, etcdtui, _ = night
    force_redeployment(cluster)
    cluster.advance(1200)
    etcdtui.take_backup()
    with mock.patch.object(cluster.operators, "step"):
        cluster.store.patch(ETCDS, "cluster", build_redeployment_patch(""))
        assert "An etcd rollout is pending" in run_command(cluster, tmp_path, f"maintenance {NODE_2}").text


def test_checklist_that_is_stopped_before_any_reboot_leaves_no_open_run_and_no_reservation(night):
    _, etcdtui, _ = night
    user = User().answers(f"down {NODE_2}", UserChoice.STOP)
    assert etcdtui.run(etcdtui.plan(RollingRequest()), user).ending is Ending.CANCELLED
    assert not etcdtui.operations.list_interrupted_runs()
    etcdtui.complete(etcdtui.plan(PrepareRequest(0xA3)))


@pytest.mark.parametrize(
    ("options", "fault", "code"),
    [({}, "stopped", Refusal.MEMBER_UNHEALTHY), ({"ssh": False}, "", Refusal.NEEDS_SSH)],
)
def test_run_is_refused_before_its_backup(simulate, options, fault, code):
    cluster, etcdtui = simulate(**options)
    if fault:
        inject(cluster, fault, NODE_1)
    with pytest.raises(NotAllowed) as refusal:
        etcdtui.plan(RollingRequest("reboot"))
    assert refusal.value.code is code
