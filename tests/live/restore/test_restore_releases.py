"""A restore with the script of each OpenShift release: the restored keys, and what watchers see."""

import os
from pathlib import Path

import pytest

from etcdtui.etcd.snapshot.verify import verify_snapshot
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.registry import rebuild_for_resume
from etcdtui.procedures.restore.advice import advise_on_survey
from etcdtui.procedures.restore.quorum_plan import QuorumRequest
from etcdtui.procedures.restore.undo.undo_plan import UndoRequest
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending
from tests.live.killed_runs import run_until_killed
from tests.live.lab_monitor import LabMonitor, monitor_lab
from tests.live.labs import Lab
from tests.live.reflector import Reflector, list_current_objects
from tests.live.replacement_runs import assert_settled
from tests.live.versions import ETCD_DIRECTORIES, VERSIONS
from tests.support.labs.restore_runs import (
    PhraseTypingRun,
    plan_lab_restore,
    read_wanted_keys,
    run_lab_etcdctl,
    take_lab_backup,
)
from tests.support.waiting import poll_until

pytestmark = pytest.mark.live
# Names a directory with an etcd whose restore can raise the revision: 3.5.10 and later.
NEWER_ETCD = os.environ.get("ETCDTUI_TEST_NEWER_ETCD")
LAST_WRITTEN_KEY = "shop-production/late-order-039"  # what more-keys writes last


@pytest.fixture(autouse=True)
def own_directories(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))


@pytest.mark.parametrize("release", ["4.5", "4.10"])
def test_restore_with_two_of_three_nodes_off_recovers_etcd_on_the_remaining_node(
    release: str, tmp_path: Path
) -> None:
    """With the oldest etcd. test_restore.py runs the script of 4.12 to 4.16."""
    with (
        Lab(keys=300, pace=0.2, etcd_dir=ETCD_DIRECTORIES[VERSIONS[0]], release=release) as lab,
        monitor_lab(lab, tmp_path) as monitor,
    ):
        run_lab_etcdctl(monitor, "put", "/wanted/before", "1")
        take_lab_backup(monitor, tmp_path)
        run_lab_etcdctl(monitor, "put", "/wanted/after", "2")
        lab.run_action("quorum-loss")
        monitor.wait_until(lambda observed: observed.health.level is HealthLevel.NO_QUORUM)
        monitor.wait_until(lambda observed: sum(bool(host.link.problem) for host in observed.view.hosts) == 2)
        plan = plan_lab_restore(monitor)
        assert plan.decision.recovery.host == "masternode1" and len(plan.decision.powered_off_others) == 2
        run = PhraseTypingRun(monitor, plan, Journal(tmp_path / "journal"))
        finished = run.run()
        assert finished.ending is Ending.DONE, (finished.message, run.failures)
        assert "masternode2 and masternode3 are off" in run.typed_phrases
        assert any(step.startswith("Keep masternode2 and masternode3") for step in finished.next_steps)
        assert advises_client_restarts(finished), "this etcd cannot raise the revision"
        assert read_wanted_keys(monitor) == {"/wanted/before"}
        monitor.wait_until(lambda observed: len(observed.health.members) == 1)


@pytest.mark.skipif(not NEWER_ETCD, reason="ETCDTUI_TEST_NEWER_ETCD names no etcd of 3.5.10 or later")
def test_restore_killed_during_the_newest_script_completes_and_makes_watchers_relist(tmp_path: Path) -> None:
    with (
        Lab(keys=300, pace=0.2, etcd_dir=Path(NEWER_ETCD), release="newest") as lab,
        monitor_lab(lab, tmp_path) as monitor,
        Reflector(lab) as reflector,
    ):
        run_lab_etcdctl(monitor, "put", "/wanted/before", "1")
        take_lab_backup(monitor, tmp_path)
        run_lab_etcdctl(monitor, "put", "/wanted/after", "2")
        lab.run_action("more-keys")
        poll_until(lambda: LAST_WRITTEN_KEY in reflector.items)
        run_lab_etcdctl(monitor, "del", "/wanted/before")
        plan, journal = plan_lab_restore(monitor), Journal(tmp_path / "journal")
        run_until_killed(monitor, plan, tmp_path, "restore", "started")

        run = PhraseTypingRun(monitor, rebuild_for_resume(journal.read_run(plan.id)), journal)
        finished = run.run()
        assert (finished.ending, finished.incomplete) == (Ending.DONE, ""), (finished.message, run.failures)
        assert_each_job_started_once(journal, plan)
        monitor.wait_until_healthy()
        assert read_wanted_keys(monitor) == {"/wanted/before"}
        assert not advises_client_restarts(finished)
        poll_until(lambda: reflector.items == list_current_objects(lab))
        assert reflector.items and LAST_WRITTEN_KEY not in reflector.items and reflector.relists > 0


def assert_each_job_started_once(journal, plan):
    jobs = [entry.step for entry in journal.read_run(plan.id).entries if entry.kind == "started"]
    assert len(jobs) == len(set(jobs)) and {"safe", "restore"} <= set(jobs), jobs


def advises_client_restarts(finished: Finished) -> bool:
    return any(step.startswith("Restart clients") for step in finished.next_steps)


@pytest.mark.skipif(not NEWER_ETCD, reason="ETCDTUI_TEST_NEWER_ETCD names no etcd of 3.5.10 or later")
def test_survivors_database_is_restored_after_a_kill_and_the_undo_saves_the_present_data(
    tmp_path: Path,
) -> None:
    with (
        Lab(keys=300, pace=0.2, etcd_dir=Path(NEWER_ETCD), release="4.16") as lab,
        monitor_lab(lab, tmp_path) as monitor,
    ):
        run_lab_etcdctl(monitor, "put", "/wanted/before", "1")
        lab.run_action("quorum-loss")
        monitor.wait_until(lambda observed: observed.health.level is HealthLevel.NO_QUORUM)
        monitor.wait_until(lambda observed: sum(bool(host.link.problem) for host in observed.view.hosts) == 2)
        operations, journal = Operations(monitor.cluster, tmp_path), Journal(tmp_path / "journal")
        plan = operations.plan(QuorumRequest(operations.survey_for_restore()))
        run_until_killed(monitor, plan, tmp_path, "safe", "started")
        run_until_killed(monitor, plan, tmp_path, "restore", "started")
        run = PhraseTypingRun(monitor, rebuild_for_resume(journal.read_run(plan.id)), journal)
        finished = run.run()
        assert finished.ending is Ending.DONE, (finished.message, run.failures)
        assert_each_job_started_once(journal, plan)
        assert read_wanted_keys(monitor) == {"/wanted/before"} and not advises_client_restarts(finished)

        run_lab_etcdctl(monitor, "put", "/wanted/since", "2")
        undo = operations.plan(UndoRequest(plan.id))
        run = PhraseTypingRun(monitor, undo, journal)
        assert (run.run().ending, run.failures) == (Ending.DONE, [])
        assert read_wanted_keys(monitor) == {"/wanted/before"}
        (snapshot,) = Path(undo.decision.second_restore.fresh_backup_directory).glob("snapshot_*.db")
        assert verify_snapshot(snapshot).is_good and b"/wanted/since" in snapshot.read_bytes()


@pytest.mark.tier("ci")
def test_quorum_restore_keeps_the_survivors_keys_and_its_undo_drops_later_ones(tmp_path, monkeypatch):
    monkeypatch.setenv("ETCD_SNAPSHOT_COUNT", "20")  # or the survivor would be restored as a snapshot
    with Lab(keys=300, pace=0.2, release="newest") as lab, monitor_lab(lab, tmp_path) as monitor:
        plan = restore_from_survivor(monitor, tmp_path)
        restored_keys = read_wanted_keys(monitor)
        run_lab_etcdctl(monitor, "put", "/wanted/since", "3")
        undo = Operations(monitor.cluster, tmp_path).plan(UndoRequest(plan.id))
        run = PhraseTypingRun(monitor, undo, Journal(tmp_path / "journal"))
        finished = run.run()
        assert (finished.ending, finished.incomplete) == (Ending.DONE, ""), (finished.message, run.failures)
        monitor.wait_until_healthy()
        assert read_wanted_keys(monitor) == restored_keys


def restore_from_survivor(monitor: LabMonitor, state: Path) -> Procedure:
    monitor.wait_until_healthy()
    run_lab_etcdctl(monitor, "put", "/wanted/on-all", "1")
    monitor.lab.run_action("freeze", "masternode1")
    monitor.wait_until(lambda observed: not observed.member("masternode1").is_healthy)
    for number in range(20):
        run_lab_etcdctl(monitor, "put", f"/wanted/newer-{number}", "2")
    before = read_wanted_keys(monitor)
    monitor.lab.run_action("freeze", "masternode2")
    monitor.wait_until(lambda observed: observed.health.level is HealthLevel.NO_QUORUM)
    operations = Operations(monitor.cluster, state)
    survey = operations.survey_for_restore()
    assert advise_on_survey(survey).prefers_survivor
    plan = operations.plan(QuorumRequest(survey))
    decision = plan.decision
    assert plan.kind == "quorum-restore"
    assert decision.recovery.host in ("masternode2", "masternode3") and decision.accept == ()
    assert "the survivor's WAL" in decision.lost
    run = PhraseTypingRun(monitor, plan, Journal(state / "journal"))
    finished = run.run()
    assert finished.ending is Ending.DONE, (finished.message, run.failures, run.events[-3:])
    assert decision.phrase in run.typed_phrases and finished.incomplete == ""
    assert_settled(monitor)
    monitor.wait_until(
        lambda observed: observed.health.level is HealthLevel.HEALTHY and len(observed.health.members) == 3
    )
    assert read_wanted_keys(monitor) == before
    return plan
