"""The process of a restore is killed with SIGKILL, and the run is resumed."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from etcdtui.model.cluster.health import HealthLevel
from etcdtui.procedures.journal.reader import RunRecord
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.registry import rebuild_for_resume
from etcdtui.procedures.states import Ending
from tests.live.killed_runs import run_until_killed
from tests.live.lab_monitor import LabMonitor, monitor_lab
from tests.live.labs import Lab
from tests.live.versions import ETCD_DIRECTORIES, VERSIONS
from tests.support.labs.restore_runs import (
    PhraseTypingRun,
    plan_lab_restore,
    read_wanted_keys,
    run_lab_etcdctl,
    take_lab_backup,
)
from tests.support.waiting import WAIT_TIMEOUT

pytestmark = pytest.mark.live


@pytest.fixture
def monitor(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[LabMonitor]:
    """A lab whose restore script offers to raise the revision, with the oldest etcd, which cannot."""
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    with (
        Lab(keys=200, pace=0.2, release="4.12", etcd_dir=ETCD_DIRECTORIES[VERSIONS[0]]) as lab,
        monitor_lab(lab, tmp_path / "watch") as monitor,
    ):
        yield monitor


def assert_nothing_ran_twice(run: RunRecord) -> None:
    """Check that each job started once and each move finished once."""
    jobs = [e.step for e in run.entries if e.kind == "started"]
    assert len(jobs) == len(set(jobs)) and {"safe", "restore"} <= set(jobs), jobs
    moved = [e.step for e in run.entries if e.kind == "ended" and e.step.startswith(("stop ", "aside "))]
    assert len(moved) == len(set(moved)), moved


def assert_backup_restored(monitor: LabMonitor, before: set[str]) -> None:
    monitor.wait_until(
        lambda observed: observed.health.level is HealthLevel.HEALTHY and len(observed.health.members) == 3
    )
    assert read_wanted_keys(monitor) == before
    layout = monitor.cluster.get_layout("masternode1")
    lock = (*layout.sudo, "test", "-e", f"{layout.resolve(layout.jobs)}/lock")
    assert not monitor.cluster.runner("masternode1").run(lock, timeout=WAIT_TIMEOUT).ok


def back_up_and_add_key(monitor: LabMonitor, state: Path) -> set[str]:
    monitor.wait_until_healthy()
    run_lab_etcdctl(monitor, "put", "/wanted/before", "1")
    take_lab_backup(monitor, state)
    before = read_wanted_keys(monitor)
    run_lab_etcdctl(monitor, "put", "/wanted/after", "2")
    return before


def test_restore_killed_during_its_script_completes_without_repeats(
    monitor: LabMonitor, tmp_path: Path
) -> None:
    before = back_up_and_add_key(monitor, tmp_path)
    plan, journal = plan_lab_restore(monitor), Journal(tmp_path / "journal")
    run_until_killed(monitor, plan, tmp_path, "restore", "started")
    run = PhraseTypingRun(monitor, rebuild_for_resume(journal.read_run(plan.id)), journal)
    finished = run.run()
    assert finished.ending is Ending.DONE, (finished.message, run.failures)
    assert_nothing_ran_twice(journal.read_run(plan.id))
    assert_backup_restored(monitor, before)
