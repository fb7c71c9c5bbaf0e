"""A restore on a running control plane, from the advice to the final check."""

from collections.abc import Iterator
from pathlib import Path
from unittest import mock

import pytest

from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.planning.restore_advice import RestoreNeed, advise_restore
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.restore import host_choice
from etcdtui.procedures.restore.surveying.survey import survey_hosts
from etcdtui.procedures.restore.undo import undo_plan
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending
from etcdtui.remote.etcd_data import read_database_position
from tests.live.lab_monitor import LabMonitor, monitor_lab
from tests.live.labs import Lab
from tests.live.replacement_runs import assert_no_old_data_left_behind, assert_settled, read_member_inode
from tests.live.simulated_twin import SimulatedTwin
from tests.support.labs.restore_runs import (
    PhraseTypingRun,
    plan_lab_restore,
    read_wanted_keys,
    run_lab_etcdctl,
    take_lab_backup,
)
from tests.support.restore.simulated import back_up, plan_undo
from tests.support.waiting import WAIT_TIMEOUT

pytestmark = pytest.mark.live


@pytest.fixture
def lab() -> Iterator[Lab]:
    with Lab(keys=300, pace=0.2) as running:
        yield running


@pytest.fixture
def monitor(lab: Lab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[LabMonitor]:
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    with monitor_lab(lab, tmp_path) as monitor:
        yield monitor


def restore_backup(monitor, twin, tmp_path):
    """Restore the lab and its twin, check both, and return their plans."""
    take_lab_backup(monitor, tmp_path)
    run_lab_etcdctl(monitor, "put", "/wanted/after", "2")
    run_lab_etcdctl(monitor, "del", "/wanted/before")
    old_inodes = {host.name: read_member_inode(monitor, host.name) for host in monitor.observe().view.hosts}
    plan = plan_lab_restore(monitor)
    run = PhraseTypingRun(monitor, plan, Journal(tmp_path / "journal"))
    finished = run.run()
    assert finished.ending is Ending.DONE, (finished.message, run.failures, run.events[-3:])
    decision = plan.decision
    assert run.typed_phrases.count(decision.phrase) == 1 and "take lab back" in run.typed_phrases
    assert "keys of the backup" in run.get_last_message(
        "etcd"
    ) and "match the backup" in run.get_last_message("keys")
    assert "its checksum matches" in run.get_last_message("fresh")
    assert "written, read and deleted" in run.get_last_message("write")
    assert "check what was written" in " ".join(finished.next_steps) and list(
        (tmp_path / "state").rglob("restore-lab-*.md")
    )
    observed = monitor.wait_until(
        lambda s: s.health.level is HealthLevel.HEALTHY and len(s.health.members) == 3
    )
    assert read_wanted_keys(monitor) == {"/wanted/before"}
    # What was there before is kept, on every host.
    layout = monitor.cluster.get_layout(decision.recovery.host)
    safety_copy = read_database_position(
        monitor.cluster.runner(decision.recovery.host), layout.sudo, decision.safety_copy
    )
    assert safety_copy.position.revision > decision.backup.revision
    for node in decision.others:
        args = (*node.layout.sudo, "test", "-d", decision.get_moved_data_path(node))
        assert monitor.cluster.runner(node.host).run(args, timeout=WAIT_TIMEOUT).ok
    for name in (decision.recovery.host, *(m.host for m in decision.others)):
        assert_no_old_data_left_behind(monitor, name, old_inodes[name])
    # The recovery host never joins, so its pod has no reason to archive anything.
    assert {path.name for path in Path(layout.resolve(layout.data)).iterdir()} <= {"member", "revision.json"}
    assert observed.view.members.value is not None
    assert finished.incomplete == ""
    assert_settled(monitor)

    back_up(twin.cluster, twin.etcdtui)
    simulated_restore = twin.etcdtui.plan_restore(host=decision.recovery.host)
    twin.etcdtui.complete(simulated_restore)
    twin.assert_same_state()
    return plan, simulated_restore


@pytest.mark.tier("ci")
def test_restore_brings_back_the_backup_and_keeps_the_old_data(monitor, simulate, tmp_path):
    restore_backup(monitor, SimulatedTwin(monitor, simulate), tmp_path)


def test_undo_from_another_machine_brings_back_the_later_keys(monitor, simulate, tmp_path):
    twin = SimulatedTwin(monitor, simulate)
    plan, simulated_restore = restore_backup(monitor, twin, tmp_path)
    colleague = Operations(monitor.cluster, tmp_path / "colleague")
    assert colleague.find_restore_to_undo().id == plan.id
    undo = colleague.plan(undo_plan.UndoRequest(plan.id))
    run = PhraseTypingRun(monitor, undo, Journal(tmp_path / "colleague" / "journal"))
    finished = run.run()
    assert (finished.ending, finished.incomplete) == (Ending.DONE, ""), (finished.message, run.failures)
    assert read_wanted_keys(monitor) == {"/wanted/after"}
    assert_settled(monitor)
    assert Operations(monitor.cluster, tmp_path).find_restore_to_undo() is None
    # While the lab is being written to, any host can turn out to have the newest data.
    choose_host, undo_host = host_choice.choose_recovery_host, undo.decision.second_restore.recovery.host
    with mock.patch.object(
        host_choice, "choose_recovery_host", lambda *args: choose_host(*args[:-1], undo_host)
    ):
        simulated_undo = plan_undo(twin.etcdtui, simulated_restore)
    twin.etcdtui.complete(simulated_undo)
    twin.assert_same_state()


def test_stopped_members_are_ranked_by_the_data_on_their_disks(monitor: LabMonitor, tmp_path: Path) -> None:
    monitor.wait_until_healthy()
    take_lab_backup(monitor, tmp_path)
    monitor.lab.run_action("stop", "masternode1")
    for number in range(20):
        run_lab_etcdctl(monitor, "put", f"/newer/{number}", "x")
    for name in ("masternode2", "masternode3"):
        monitor.lab.run_action("stop", name)
    try:
        monitor.wait_until(lambda s: all(e.status.problem is not None for e in s.view.endpoints))
        survey = survey_hosts(monitor.cluster)
        advice = advise_restore(survey.view, survey.survivors, survey.view.known_backups)
        assert not any(s.running for s in advice.ranked_survivors) and all(
            s.is_usable for s in advice.ranked_survivors
        )
        assert advice.newest_survivor is not None and advice.newest_survivor.name in (
            "masternode2",
            "masternode3",
        )
        last = advice.ranked_survivors[-1]
        assert (
            last.name == "masternode1" and "revisions behind masternode" in advice.survivor_descriptions[-1]
        )
        assert advice.need is RestoreNeed.NO and "without a restore or data loss" in advice.reason
        assert advice.alternatives[0].title.startswith("Start etcd on ")
    finally:
        for name in ("masternode1", "masternode2", "masternode3"):
            monitor.lab.run_action("start", name)
