"""Replacing, exchanging or only removing a member of a running control plane."""

import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending, StepState
from tests.live.lab_client import MACHINES, LabClient
from tests.live.lab_monitor import LabMonitor, monitor_lab
from tests.live.labs import Lab
from tests.live.replacement_runs import (
    FAILED_NODE,
    AutoAnsweredRun,
    assert_member_replaced,
    assert_no_old_data_left_behind,
    assert_settled,
    is_reported_down,
    plan_on_fresh_data,
    plan_replacement,
    read_key_revisions,
    read_member_inode,
    replace_member,
)
from tests.live.simulated_twin import SimulatedTwin
from tests.live.ssh_only import list_writers, monitor_over_ssh
from tests.sim.faults import inject
from tests.support.procedures import replacements
from tests.support.waiting import PROBE_INTERVAL, poll_until

pytestmark = pytest.mark.live


@pytest.fixture
def monitor(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[LabMonitor]:
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    with Lab(keys=300, pace=0.3) as lab, monitor_lab(lab, tmp_path) as monitor:
        yield monitor


@pytest.mark.tier("ci")
def test_member_with_damaged_data_is_replaced_and_its_old_data_is_kept(monitor, simulate, tmp_path):
    twin = SimulatedTwin(monitor, simulate)
    before = read_key_revisions(monitor)
    monitor.lab.run_action("damage-data", FAILED_NODE)
    old_inode = read_member_inode(monitor, FAILED_NODE)
    run = replace_member(monitor, tmp_path)
    message = run.get_done_message("aside")
    assert "/etcd-replaced-20" in message and Path(message.split(" ")[6]).is_dir()
    assert_no_old_data_left_behind(monitor, FAILED_NODE, old_inode)
    assert before <= read_key_revisions(monitor)

    inject(twin.cluster, "db", FAILED_NODE)
    twin.etcdtui.complete(twin.etcdtui.plan(replacements.REQUEST), replacements.make_user())
    twin.assert_same_state()


def test_lost_machine_is_replaced_with_only_ssh(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    with Lab(keys=300, pace=0.3) as lab, monitor_over_ssh(lab, tmp_path) as monitor:
        monitor.wait_until_healthy()
        before = read_key_revisions(monitor)
        lab.run_action("destroy-node", FAILED_NODE)
        run = replace_member(monitor, tmp_path)
        assert "Approved: csr-" in run.get_done_message("csr client")
        assert LabClient(lab).list_nodes() == ["masternode1", "masternode2", "masternode4"]
        assert "secrets" in run.started_steps and "guard off" not in run.started_steps
        assert list_writers(lab) == {"system:admin"}
        assert before <= read_key_revisions(monitor)


def test_leftover_member_without_a_node_is_removed_and_not_replaced(
    monitor: LabMonitor, tmp_path: Path
) -> None:
    monitor.wait_until_healthy()
    monitor.lab.run_action("leftover-member")
    monitor.wait_until(lambda observed: any(not row.member.started for row in observed.health.members))
    run = replace_member(monitor, tmp_path, name="", guard=False)
    assert run.plan.title.startswith("Remove unstarted https://127.0.0.1:9")
    assert not {"guard off", "secrets", "host"} & {step.key for step in run.plan.steps}


def test_replacement_that_was_left_after_a_manual_removal_is_finished_as_advised(monitor, tmp_path):
    client, operations = LabClient(monitor.lab), Operations(monitor.cluster, tmp_path)
    before = read_key_revisions(monitor)
    target = monitor.observe().member(FAILED_NODE).member.id
    monitor.lab.run_action("manifest-away", FAILED_NODE)
    poll_until(lambda: not client.ssh(FAILED_NODE, "sudo crictl ps -q --name '^etcd$'"))
    shutil.rmtree(client.root(FAILED_NODE) / "var/lib/etcd/member")
    poll_until(
        lambda: client.try_etcdctl("masternode1", f"member remove {target:x}"), interval=PROBE_INTERVAL
    )

    commands = []

    def is_replacement_advised():
        commands[:] = [step.get("command") for step in monitor.run_status_command()[1]["next_steps"]]
        return commands[:1] == [f":replace {FAILED_NODE}"]

    poll_until(is_replacement_advised, lambda: commands, interval=PROBE_INTERVAL)
    plan = plan_on_fresh_data(monitor.cluster, operations, ReplaceRequest(node=FAILED_NODE))
    assert not {"remove", "old node", "machine old"} & {step.key for step in plan.steps}
    AutoAnsweredRun(monitor, plan, Journal(tmp_path / "journal")).complete()
    assert_settled(monitor)
    assert_member_replaced(monitor, operations, target)
    assert before <= read_key_revisions(monitor)


def test_exchange_adds_a_fourth_voter_before_the_operator_removes_the_old_one(monitor, tmp_path):
    client, operations = LabClient(monitor.lab), Operations(monitor.cluster, tmp_path)
    before = read_key_revisions(monitor)
    target = monitor.observe().member("masternode3").member.id
    plan = plan_on_fresh_data(monitor.cluster, operations, ReplaceRequest(target, exchange=True))
    at_deletion = {}
    hooks = {("machine old", StepState.RUNNING): lambda: at_deletion.update(client.read_status())}
    run = AutoAnsweredRun(monitor, plan, Journal(tmp_path / "journal"), hooks)
    run.complete()
    assert [member["learner"] for member in at_deletion["members"]] == [False] * 4
    assert at_deletion["guard"] == "on" and "Approved: csr-" in run.get_done_message("csr client")
    assert_member_replaced(monitor, operations, target)
    assert client.list_nodes() == ["masternode1", "masternode2", "masternode4"]
    assert len(client.get(MACHINES)["items"]) == 3 and before <= read_key_revisions(monitor)


def test_node_whose_successor_already_votes_is_retired_and_nothing_is_created(monitor, tmp_path):
    client, operations = LabClient(monitor.lab), Operations(monitor.cluster, tmp_path)
    before, journal = read_key_revisions(monitor), Journal(tmp_path / "journal")
    target = monitor.observe().member("masternode3").member.id
    exchange = plan_on_fresh_data(monitor.cluster, operations, ReplaceRequest(target, exchange=True))
    hooks = {("settle", StepState.DONE): lambda: left_run.engine.leave()}
    left_run = AutoAnsweredRun(monitor, exchange, journal, hooks)
    assert left_run.run().ending is Ending.STOPPED
    operations.abandon(operations.get_interruption(exchange.id), "continued by hand")
    assert [member["learner"] for member in client.read_status()["members"]] == [False] * 4

    plan = plan_on_fresh_data(monitor.cluster, operations, ReplaceRequest(node="masternode3", retire=True))
    AutoAnsweredRun(monitor, plan, journal).complete()
    assert_settled(monitor)
    assert_member_replaced(monitor, operations, target)
    assert client.list_nodes() == ["masternode1", "masternode2", "masternode4"]
    assert len(client.get(MACHINES)["items"]) == 3 and before <= read_key_revisions(monitor)


def test_two_failed_members_of_five_are_replaced_in_one_run(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    with Lab(nodes=5, keys=300, pace=0.3) as lab, monitor_lab(lab, tmp_path, voters=5) as monitor:
        client, operations = LabClient(lab), Operations(monitor.cluster, tmp_path)
        before = read_key_revisions(monitor)
        failed_ids = [monitor.observe().member(f"masternode{number}").member.id for number in (4, 5)]
        lab.run_action("damage-data", "masternode4")
        lab.run_action("destroy-node", "masternode5")
        monitor.wait_until(
            lambda observed: (
                observed.health.leader is not None
                and all(is_reported_down(monitor, member_id) for member_id in failed_ids)
            )
        )
        plan = plan_replacement(monitor, operations, *failed_ids)
        AutoAnsweredRun(monitor, plan, Journal(tmp_path / "journal")).complete()
        assert_settled(monitor)
        for member_id in failed_ids:
            assert_member_replaced(monitor, operations, member_id)
        assert client.list_nodes() == [f"masternode{number}" for number in (1, 2, 3, 4, 6)]
        assert client.read_status()["guard"] == "on" and before <= read_key_revisions(monitor)
