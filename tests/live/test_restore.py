"""A restore on a running control plane, from the advice to the final check."""

from __future__ import annotations

import json
from collections.abc import Iterator
from pathlib import Path

import pytest

from etcdtui.errors import EtcdTuiError
from etcdtui.model.advice.restore_advice import RestoreNeed, advise_restore
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.procedures.engine.events import StepChanged
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.registry import rebuild_for_resume
from etcdtui.procedures.restore import undo_plan
from etcdtui.procedures.restore.survey import survey_hosts
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending, StepState, UserChoice
from etcdtui.remote.etcd_data import read_database_position
from tests.live.lab_monitor import LabMonitor, monitor_lab
from tests.live.labs import Lab
from tests.live.replacement_runs import assert_no_old_data_left_behind, assert_settled, read_member_inode
from tests.support.labs.restore_runs import (
    RUN_NUMBERS,
    PhraseTypingRun,
    plan_lab_restore,
    read_wanted_keys,
    run_lab_etcdctl,
    take_lab_backup,
)
from tests.support.waiting import WAIT_TIMEOUT, poll_until

pytestmark = pytest.mark.live
ETCD_3_4_DIRECTORY = Path("/usr/bin")


@pytest.fixture(scope="module")
def lab() -> Iterator[Lab]:
    with Lab(keys=300, pace=0.2) as running:
        yield running


@pytest.fixture
def monitor(lab: Lab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[LabMonitor]:
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    with monitor_lab(lab, tmp_path) as monitor:
        yield monitor


@pytest.mark.tier("ci")
def test_restore_brings_back_the_backup_and_undo_brings_back_the_later_keys(
    monitor: LabMonitor, tmp_path: Path
) -> None:
    monitor.wait_until_healthy()
    run_lab_etcdctl(monitor, "put", "/wanted/before", "1")
    take_lab_backup(monitor, tmp_path)
    run_lab_etcdctl(monitor, "put", "/wanted/after", "2")
    run_lab_etcdctl(monitor, "del", "/wanted/before")
    old_inodes = {host.name: read_member_inode(monitor, host.name) for host in monitor.observe().view.hosts}
    plan = plan_lab_restore(monitor)
    run = PhraseTypingRun(monitor, plan, Journal(tmp_path / "journal"))
    finished = run.run()
    assert finished.ending is Ending.DONE, (finished.message, run.failures, run.events[-3:])
    decision = plan.decision
    assert (
        decision.phrase in run.typed_phrases
        and "lab" in run.typed_phrases
        and "take lab back" in run.typed_phrases
    )
    assert "keys of the backup" in run.get_last_message(
        "etcd"
    ) and "match the backup" in run.get_last_message("keys")
    assert "checksum verified" in run.get_last_message("fresh")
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

    undo = Operations(monitor.cluster, tmp_path).plan(undo_plan.UndoRequest(plan.id))
    run = PhraseTypingRun(monitor, undo, Journal(tmp_path / "journal"))
    finished = run.run()
    assert (finished.ending, finished.incomplete) == (Ending.DONE, ""), (finished.message, run.failures)
    assert read_wanted_keys(monitor) == {"/wanted/after"}
    assert_settled(monitor)


@pytest.mark.parametrize("stop", ["safe", "kubelet masternode1"], ids=["before the script", "after it"])
def test_undoing_a_stopped_restore_brings_back_the_keys_from_before_the_restore(
    monitor: LabMonitor, tmp_path: Path, stop: str
) -> None:
    monitor.wait_until_healthy()
    take_lab_backup(monitor, tmp_path)
    wanted = f"/wanted/before-it-was-stopped-at-{stop.partition(' ')[0]}"  # the cluster is the same for both
    run_lab_etcdctl(monitor, "put", wanted, "1")
    before = read_wanted_keys(monitor)
    plan, journal = plan_lab_restore(monitor), Journal(tmp_path / "journal")
    # Stop while nothing is running: before the script, or after it and before the remaining steps.
    run = PhraseTypingRun(monitor, plan, journal, stop_step=stop)
    finished = run.run()
    assert finished.ending is Ending.STOPPED and "To undo it" in finished.message
    if stop != "safe":
        assert wanted not in read_wanted_keys(monitor)
    operations = Operations(monitor.cluster, tmp_path)
    operations.abandon(operations.get_interruption(plan.id), "Everything is put back.")
    poll_until(lambda: not any(h.facts.value.lock for h in monitor.cluster.refresh_view(WAIT_TIMEOUT).hosts))
    undo_procedure = undo_plan.plan_undo(
        journal.read_run(plan.id), procedure_id=f"undo-{plan.id}", stamp=f"undo-{next(RUN_NUMBERS)}"
    )
    undo = PhraseTypingRun(monitor, undo_procedure, journal)
    finished = undo.run()
    assert finished.ending is Ending.DONE, (finished.message, undo.failures)
    assert "put lab back" in undo.typed_phrases
    monitor.wait_until(lambda s: s.health.level is HealthLevel.HEALTHY and len(s.health.members) == 3)
    assert read_wanted_keys(monitor) == before
    assert finished.incomplete == ""


def test_restore_can_proceed_after_its_script_fails_at_the_end(monitor: LabMonitor, tmp_path: Path) -> None:
    monitor.wait_until_healthy()
    run_lab_etcdctl(monitor, "put", "/wanted/late", "1")
    take_lab_backup(monitor, tmp_path)
    run_lab_etcdctl(monitor, "put", "/wanted/too-late", "2")
    before = read_wanted_keys(monitor)
    plan = plan_lab_restore(monitor)
    host = plan.decision.recovery.host
    monitor.lab.run_action("fail-restore", host)
    try:
        run = PhraseTypingRun(monitor, plan, Journal(tmp_path / "journal"), proceed_on_failure=True)
        finished = run.run()
    finally:
        monitor.lab.run_action("mend-restore", host)
    assert finished.ending is Ending.DONE, (finished.message, run.failures)
    offered = [e for e in run.events if isinstance(e, StepChanged) and e.state is StepState.FAILED]
    assert [e.choices for e in offered] == [(UserChoice.PROCEED, UserChoice.STOP)], offered
    assert "does not exist in" in offered[0].message and "it started the restored etcd" in offered[0].message
    monitor.wait_until(lambda s: s.health.level is HealthLevel.HEALTHY and len(s.health.members) == 3)
    assert read_wanted_keys(monitor) == before - {"/wanted/too-late"}


def test_restore_interrupted_at_every_step_completes_and_starts_each_job_once(
    monitor: LabMonitor, tmp_path: Path
) -> None:
    monitor.wait_until_healthy()
    run_lab_etcdctl(monitor, "put", "/wanted/again", "1")
    take_lab_backup(monitor, tmp_path)
    run_lab_etcdctl(monitor, "put", "/wanted/later", "2")
    before = read_wanted_keys(monitor)
    plan = plan_lab_restore(monitor)
    journal, interrupted_steps = Journal(tmp_path / "journal"), set[str]()
    procedure = plan
    for _ in range(2 * len(plan.steps)):
        run = PhraseTypingRun(monitor, procedure, journal, interrupted_steps)
        finished = run.run()
        if finished.ending is not Ending.STOPPED:
            break
        assert not run.failures, run.failures
        procedure = rebuild_for_resume(journal.read_run(plan.id))
    assert finished.ending is Ending.DONE, (finished.message, run.failures)
    assert {"prove", "deliver", "safe", "restore", "redeploy etcd"} <= interrupted_steps
    started = [e.step for e in journal.read_run(plan.id).entries if e.kind == "started"]
    assert sorted(started) == ["fresh", "restore", "safe", "take"], started  # each job ran once
    monitor.wait_until(lambda s: s.health.level is HealthLevel.HEALTHY and len(s.health.members) == 3)
    assert read_wanted_keys(monitor) == before - {"/wanted/later"}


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


@pytest.mark.parametrize("directory", [None, ETCD_3_4_DIRECTORY], ids=["new", "old"])
def test_restore_with_two_of_three_nodes_off_recovers_etcd_on_the_remaining_node(
    directory: Path | None, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    with Lab(keys=300, pace=0.2, etcd_dir=directory) as own_lab, monitor_lab(own_lab, tmp_path) as monitor:
        restore_with_two_nodes_off(monitor, tmp_path)


def restore_with_two_nodes_off(monitor: LabMonitor, tmp_path: Path) -> None:
    monitor.wait_until_healthy()
    run_lab_etcdctl(monitor, "put", "/wanted/last", "1")
    take_lab_backup(monitor, tmp_path)
    before = read_wanted_keys(monitor)
    monitor.lab.run_action("quorum-loss")
    monitor.wait_until(lambda s: s.health.level is HealthLevel.NO_QUORUM)
    monitor.wait_until(lambda s: sum(h.link.problem is not None for h in s.view.hosts) == 2)
    plan = plan_lab_restore(monitor)
    decision = plan.decision
    assert (
        decision.recovery.host == "masternode1"
        and len(decision.powered_off_others) == 2
        and not decision.reachable_others
    )
    run = PhraseTypingRun(monitor, plan, Journal(tmp_path / "journal"))
    finished = run.run()
    assert finished.ending is Ending.DONE, (finished.message, run.failures)
    assert {"masternode2 is off", "masternode3 is off"} <= set(run.typed_phrases)
    assert any(step.startswith("Rebuild masternode2 and masternode3") for step in finished.next_steps)
    assert read_wanted_keys(monitor) == before
    assert len(monitor.observe().health.members) == 1


def test_healing_the_lab_reports_hosts_that_came_back_with_the_cluster_from_before_the_restore(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    with Lab(keys=300, pace=0.2) as own_lab, monitor_lab(own_lab, tmp_path) as monitor:
        restore_with_two_nodes_off(monitor, tmp_path)
        # The pods start with their old data only if the restored member does not answer them.
        own_lab.run_action("freeze", "masternode1")
        own_lab.run_action("quorum-back")
        poll_until(
            lambda: json.loads(own_lab.run_action("status"))["nodes"]["masternode2"]["etcd"] == "healthy"
        )
        # No node is named, because the operator moves the old hosts to the restored cluster one by one.
        with pytest.raises(EtcdTuiError, match="The nodes are running separate clusters"):
            own_lab.run_action("heal")
