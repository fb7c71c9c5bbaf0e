"""Hosts in another time zone, with old data that an earlier release left in etcd's directory."""

import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.leftover_data import LeftoversRequest
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending
from tests.live.lab_monitor import LabMonitor, monitor_lab
from tests.live.labs import Lab
from tests.live.replacement_runs import AutoAnsweredRun
from tests.support.waiting import HANG_SECONDS

pytestmark = pytest.mark.live

HOST = "masternode2"
LEFTOVER_NAME = "member-replaced-2026-09-01_120000"


@pytest.fixture
def monitor(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[LabMonitor]:
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    monkeypatch.setenv("TZ", "America/Los_Angeles")
    time.tzset()
    with (
        Lab(keys=100, pace=0.3, release="newest", timezone="Asia/Taipei") as lab,
        monitor_lab(lab, tmp_path) as monitor,
    ):
        yield monitor
    monkeypatch.undo()
    time.tzset()


def test_manual_backup_has_the_correct_age_and_leftover_data_is_moved_out(
    monitor: LabMonitor, tmp_path: Path
) -> None:
    monitor.wait_until_healthy()
    layout, runner = monitor.cluster.get_layout(HOST), monitor.cluster.runner(HOST)
    data = Path(layout.resolve(layout.data))
    (data / LEFTOVER_NAME / "snap").mkdir(parents=True)
    args = (layout.resolve(layout.backup_script), layout.resolve(layout.backups))
    assert runner.run((*layout.sudo, *args), timeout=HANG_SECONDS).ok
    monitor.cluster.refresh()
    observed = monitor.wait_until(
        lambda observed: observed.view.known_backups and any("leftovers" in f.key for f in observed.findings)
    )
    (backup,) = observed.view.known_backups
    assert backup.manifest is None and backup.backup_time is not None and backup.backup_time.certain
    assert 0 <= observed.view.now - (backup.taken_at or 0.0) < HANG_SECONDS
    assert observed.get_finding("leftovers").subject == HOST
    plan = Operations(monitor.cluster, tmp_path).plan(LeftoversRequest(), observed.view)
    finished = AutoAnsweredRun(monitor, plan, Journal(tmp_path / "journal")).run()
    assert finished.ending is Ending.DONE, finished.message
    assert {path.name for path in data.iterdir()} <= {"member", "revision.json"}
    assert (data.parent / f"etcd-{LEFTOVER_NAME.removeprefix('member-')}" / "snap").is_dir()
    monitor.wait_until(lambda observed: not any("leftovers" in f.key for f in observed.findings))
