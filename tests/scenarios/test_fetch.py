"""One fetch serves every command, wherever the backup is."""

import lzma
import os
from contextlib import nullcontext
from dataclasses import replace
from functools import partial
from pathlib import Path
from unittest.mock import Mock

import pytest

from etcdtui.cli import main
from etcdtui.cli.backup import automatic_fetch
from etcdtui.errors import NeedsFetch, NotAllowed
from etcdtui.guidance.refusals import Refusal
from etcdtui.procedures.backup.downloads.fetch_plan import FetchRequest
from etcdtui.procedures.recover.plan import find_recovery_source
from etcdtui.procedures.states import Ending
from etcdtui.stores.backup_locations import ConfiguredStore
from etcdtui.stores.directory import DirectoryStore
from tests.sim.cluster import NODE_2
from tests.sim.cron_backups import take_cron_backup
from tests.sim.files import LAYOUT
from tests.support.tiers import parametrize_by_tier


@pytest.fixture
def start(simulate, tmp_path):
    def start(place, pack=None, **options):
        (tmp_path / "nas").mkdir()
        store = ConfiguredStore("nas", partial(DirectoryStore, "nas", tmp_path / "nas"))
        cluster, etcdtui = simulate(stores=(store,), **options)
        target = {"here": etcdtui.directory / "backups", "store": tmp_path / "nas/prod"}.get(place)
        stamp = take_cron_backup(cluster, NODE_2, copy_to=target, keep_on_host=not target)
        if pack and target:
            (path,) = target.rglob("*.db")
            times = (path.stat().st_mtime,) * 2
            path.write_bytes(pack(path.read_bytes()))
            os.utime(path.rename(f"{path}.xz"), times)
        elif pack:
            files, path = cluster.hosts[NODE_2].files, f"{LAYOUT.backups}/snapshot_{stamp}.db"
            file = files.pop(path)
            files[f"{path}.xz"] = replace(file, content=pack(file.content))
        etcdtui.wait(120)
        return cluster, etcdtui, stamp

    return start


@parametrize_by_tier(
    ("place", "pack"),
    [("host", None), ("host", lzma.compress), ("store", lzma.compress), ("here", lzma.compress)],
    quick=[0, 1],
)
def test_recovery_asks_for_a_fetch_and_can_use_its_result(start, place, pack):
    cluster, etcdtui, stamp = start(place, pack)
    changes = list(cluster.changes)
    with pytest.raises(NeedsFetch) as refusal:
        find_recovery_source(etcdtui.monitor.refresh_backup_listings(), stamp)
    etcdtui.complete(etcdtui.plan(FetchRequest(refusal.value.stamp)))
    snapshot = Path(find_recovery_source(etcdtui.monitor.refresh_backup_listings(), stamp).snapshot)
    assert cluster.etcd.is_snapshot_intact(snapshot.read_bytes()) and cluster.changes == changes
    assert [file.stat().st_mode & 0o777 for file in snapshot.parent.iterdir()] == [0o600] * 2


def test_fetch_of_a_truncated_packed_backup_leaves_no_files(start):
    _, etcdtui, stamp = start("host", lambda content: lzma.compress(content)[:-9])
    finished = etcdtui.run(etcdtui.plan(FetchRequest(stamp)))
    assert finished.ending is Ending.FAILED and "truncated" in finished.message
    assert not list(etcdtui.directory.glob("backups/*"))


@pytest.mark.parametrize("command", ["verify", "rehearse", "extract", "space"])
def test_command_fetches_a_stamp_that_this_machine_lacks(command, monkeypatch):
    operations = Mock(**{"plan.side_effect": NotAllowed("Not found.", code=Refusal.NO_BACKUP)})
    monkeypatch.setattr(automatic_fetch, "load_cluster_config", Mock())
    monkeypatch.setattr(automatic_fetch, "open_cluster", lambda _: nullcontext((Mock(), operations)))
    assert main.main([command, "2026-01-01_000000"]) == 64
    operations.plan.assert_called_once_with(FetchRequest("2026-01-01_000000"))
