"""One fetch serves every command, wherever the backup is."""

import gzip
import json
import lzma
import os
import shutil
from contextlib import nullcontext
from dataclasses import replace
from functools import partial
from pathlib import Path
from unittest.mock import Mock

import pytest

from etcdtui.cli import main
from etcdtui.cli.backup import automatic_fetch
from etcdtui.config.clusters import ClusterConfig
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

CI = pytest.mark.tier("ci")


@pytest.fixture
def start(simulate, tmp_path):
    def start(place, pack=None, **options):
        (tmp_path / "nas").mkdir()
        store = ConfiguredStore("nas", partial(DirectoryStore, "nas", tmp_path / "nas"))
        cluster, etcdtui = simulate(stores=(store,), **options)
        target = {"here": etcdtui.directory / "backups", "store": tmp_path / "nas/prod"}.get(place)
        stamp = take_cron_backup(cluster, NODE_2, copy_to=target, keep_on_host=not target)
        if pack and target:
            pack_in_directory(target, pack)
        elif pack:
            pack_on_host(cluster, stamp, pack)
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
    with pytest.raises(NotAllowed, match="already on this machine and verified"):
        etcdtui.plan(FetchRequest(stamp))
    snapshot = Path(find_recovery_source(etcdtui.monitor.refresh_backup_listings(), stamp).snapshot)
    assert cluster.etcd.is_snapshot_intact(snapshot.read_bytes()) and cluster.changes == changes
    assert [file.stat().st_mode & 0o777 for file in snapshot.parent.iterdir()] == [0o600] * 2


def test_fetch_of_a_truncated_packed_backup_leaves_no_files(start):
    _, etcdtui, stamp = start("host", pack_truncated)
    finished = etcdtui.run(etcdtui.plan(FetchRequest(stamp)))
    assert finished.ending is Ending.FAILED and "truncated" in finished.message
    assert not list(etcdtui.directory.glob("backups/*"))


@pytest.mark.parametrize("command", ["verify", "rehearse", "extract", "space"])
def test_command_fetches_a_stamp_that_this_machine_lacks(command, monkeypatch):
    operations = Mock(**{"plan.side_effect": NotAllowed("Not found.", code=Refusal.NO_BACKUP)})
    monkeypatch.setattr(automatic_fetch, "find_cluster_config", lambda _: ClusterConfig("prod"))
    monkeypatch.setattr(automatic_fetch, "open_cluster", lambda _: nullcontext((Mock(), operations)))
    assert main.main([command, "2026-01-01_000000"]) == 64
    operations.plan.assert_called_once_with(FetchRequest("2026-01-01_000000"))


def pack_on_host(cluster, stamp, pack=lzma.compress):
    files, path = cluster.hosts[NODE_2].files, f"{LAYOUT.backups}/snapshot_{stamp}.db"
    file = files.pop(path)
    files[f"{path}.xz"] = replace(file, content=pack(file.content))


def pack_in_directory(directory, pack=lzma.compress):
    (path,) = directory.rglob("*.db")
    times = (path.stat().st_mtime,) * 2
    path.write_bytes(pack(path.read_bytes()))
    os.utime(path.rename(f"{path}.xz"), times)


def pack_truncated(content):
    return lzma.compress(content)[:-9]


@CI
def test_restore_asks_to_fetch_a_newer_packed_backup_and_then_uses_it(start):
    cluster, etcdtui, older = start("host")
    newer = take_cron_backup(cluster, NODE_2)
    pack_on_host(cluster, newer)
    etcdtui.wait(120)
    with pytest.raises(NeedsFetch) as refusal:
        etcdtui.plan_restore()
    assert refusal.value.stamp == newer
    assert etcdtui.plan_restore(backup=older).decision.backup.stamp == older
    etcdtui.complete(etcdtui.plan(FetchRequest(newer)))
    backup = etcdtui.plan_restore().decision.backup
    assert (backup.stamp, backup.skipped) == (newer, "")


@CI
@pytest.mark.parametrize("fault", ["damaged", "unavailable"])
def test_fetch_avoids_a_faulty_packed_copy_unless_it_is_selected(start, tmp_path, fault):
    cluster, etcdtui, _ = start("host")
    stamp = take_cron_backup(cluster, NODE_2, copy_to=tmp_path / "nas/prod")
    pack_on_host(cluster, stamp)
    pack_in_directory(tmp_path / "nas", pack_truncated)
    etcdtui.wait(120)
    stored = etcdtui.monitor.refresh_backup_listings().known_backups[0].copies[0]
    plan = etcdtui.plan(FetchRequest(stamp))
    assert plan.decision.store == "nas"
    if fault == "damaged":
        etcdtui.run(plan)
    else:
        shutil.rmtree(tmp_path / "nas")
    etcdtui.monitor.refresh_backup_listings()
    assert etcdtui.plan(FetchRequest(stamp)).decision.host == NODE_2
    assert etcdtui.plan(FetchRequest(stamp, packed_copy=stored)).decision.store == "nas"


@CI
@pytest.mark.parametrize("place", ["store", "here"])
@pytest.mark.parametrize("is_changed", [False, True])
def test_packed_backup_is_compared_with_its_manifest_and_stays_verified(start, tmp_path, place, is_changed):
    cluster, etcdtui, _ = start("host")
    etcdtui.take_backup()
    for host in cluster.hosts.values():
        host.files.remove(LAYOUT.backups)
    directories = {"here": etcdtui.directory / "backups", "store": tmp_path / "nas/prod"}
    directory = directories.pop(place)
    shutil.rmtree(*directories.values())
    pack_in_directory(directory)
    if is_changed:
        (resources,) = directory.rglob("*.tar.gz")
        resources.write_bytes(gzip.compress(gzip.decompress(resources.read_bytes()), mtime=7))
    etcdtui.wait(120)
    (backup,) = etcdtui.monitor.refresh_backup_listings().known_backups
    finished = etcdtui.run(etcdtui.plan(FetchRequest(backup.stamp)))
    if is_changed:
        assert finished.ending is Ending.FAILED and "not the one in its manifest" in finished.message
    else:
        with pytest.raises(NotAllowed, match="already on this machine and verified"):
            etcdtui.plan(FetchRequest(backup.stamp))


@CI
@pytest.mark.parametrize("damage", ["packed", "checksum", "truncated"])
def test_damaged_remote_backup_gives_the_usual_failed_result(start, damage, monkeypatch, capsys):
    cluster, etcdtui, stamp = start("host", pack_truncated if damage == "packed" else None)
    files, path = cluster.hosts[NODE_2].files, f"{LAYOUT.backups}/snapshot_{stamp}.db"
    if damage != "packed":
        digest = bytes(32) if damage == "checksum" else b""
        files[path] = replace(files[path], content=files[path].content[:-32] + digest)
        etcdtui.wait(120)
    session = nullcontext((etcdtui.monitor, Mock(plan=etcdtui.plan)))
    monkeypatch.setattr(automatic_fetch, "find_cluster_config", lambda _: etcdtui.monitor.config)
    monkeypatch.setattr(automatic_fetch, "open_cluster", lambda _: session)
    monkeypatch.setattr("etcdtui.cli.runs.headless.Console", lambda plan, **_: plan)
    monkeypatch.setattr("etcdtui.cli.runs.headless.run_headless", lambda plan, _: etcdtui.run(plan))
    for command, results, verdict in (("verify", "files", "good"), ("rehearse", "rehearsals", "restored")):
        assert main.main([command, "--json", stamp]) == 1
        (result,) = json.loads(capsys.readouterr().out)[results]
        assert (result["file"], result[verdict]) == (f"{NODE_2}:{LAYOUT.backups}", False)
