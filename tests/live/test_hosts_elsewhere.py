"""Hosts in another time zone, with old data that an earlier release left in etcd's directory."""

from __future__ import annotations

import time
from collections.abc import Iterator
from pathlib import Path

import pytest

from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.leftover_data import LeftoversRequest
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending
from tests.live.guiding import Guided
from tests.live.labs import Lab
from tests.live.watched import Watched, watched
from tests.waiting import HANGS

pytestmark = [pytest.mark.live, pytest.mark.long]

HOST = "masternode2"
OLD = "member-replaced-2026-09-01_120000"


@pytest.fixture
def cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Watched]:
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    monkeypatch.setenv("TZ", "America/Los_Angeles")
    time.tzset()
    with (
        Lab(keys=100, pace=0.3, release="newest", timezone="Asia/Taipei") as lab,
        watched(lab, tmp_path) as watch,
    ):
        yield watch
    monkeypatch.undo()
    time.tzset()


def test_a_backup_by_hand_has_its_age_and_old_data_is_moved_out(cluster: Watched, tmp_path: Path) -> None:
    cluster.healthy()
    layout, runner = cluster.cluster.get_layout(HOST), cluster.cluster.runner(HOST)
    data = Path(layout.resolve(layout.data))
    (data / OLD / "snap").mkdir(parents=True)
    words = (layout.resolve(layout.backup_script), layout.resolve(layout.backups))
    assert runner.run((*layout.sudo, *words), timeout=HANGS).ok
    cluster.cluster.refresh()
    seen = cluster.until(
        lambda seen: seen.view.known_backups and any("leftovers" in f.key for f in seen.findings)
    )
    (backup,) = seen.view.known_backups
    assert backup.manifest is None and backup.backup_time is not None and backup.backup_time.certain
    assert 0 <= seen.view.now - (backup.taken_at or 0.0) < HANGS
    assert seen.finding("leftovers").subject == HOST
    made = Operations(cluster.cluster, tmp_path).plan(LeftoversRequest(), seen.view)
    finished = Guided(cluster, made, Journal(tmp_path / "journal")).run()
    assert finished.ending is Ending.DONE, finished.message
    assert {path.name for path in data.iterdir()} <= {"member", "revision.json"}
    assert (data.parent / f"etcd-{OLD.removeprefix('member-')}" / "snap").is_dir()
    cluster.until(lambda seen: not any("leftovers" in f.key for f in seen.findings))
