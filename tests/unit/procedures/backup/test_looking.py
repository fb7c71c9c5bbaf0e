"""Looking into backups that are here, with recorded snapshots; the pure parts of comparing and listing."""

from __future__ import annotations

from pathlib import Path

import pytest

from etcdtui.errors import Cancelled, NotAllowed
from etcdtui.etcd.snapshot.contents import Contents
from etcdtui.etcd.snapshot.verify import prove
from etcdtui.model.backups.contents import Change, Comparison
from etcdtui.model.backups.diff import What, differences, filtered, groups
from etcdtui.model.backups.locations import Backup
from etcdtui.procedures.backup.inspect import (
    ReadProgress,
    SearchResult,
    compare,
    compare_with_live,
    contents,
    copy_here,
    prove_again,
    search,
    snapshot_here,
)
from tests.recorded import VERSIONS
from tests.shelved import encrypted, on_host, shelved
from tests.snapshotfiles import REAL

OLD, NEW = VERSIONS


@pytest.fixture
def backup(tmp_path: Path) -> Backup:
    return shelved(tmp_path, "2026-11-23_020000", OLD)


def test_what_is_in_it(backup: Backup) -> None:
    look = ReadProgress()
    assert contents(backup, look).keys == 74
    assert look.what == "snapshot_2026-11-23_020000.db" and look.total > 0


def test_only_what_is_here_and_readable_is_looked_into(tmp_path: Path) -> None:
    assert copy_here(on_host("2026-11-23_020000")) is None
    assert copy_here(encrypted(tmp_path)) is None
    with pytest.raises(NotAllowed, match="2026-11-23_020000 is not on this machine"):
        contents(on_host("2026-11-23_020000"), ReadProgress())


def test_proven_again(backup: Backup) -> None:
    again = prove_again(backup, ReadProgress())
    assert again.good
    assert [check.name for check in again.checks][-2:] == ["manifest", "manifest"]
    copy = copy_here(backup)
    assert copy is not None and copy.set.snapshot is not None
    path = Path(copy.set.directory) / copy.set.snapshot.name
    path.write_bytes(REAL[NEW])
    again = prove_again(backup, ReadProgress())
    assert again.snapshot.good and not again.good
    assert "is not the file that was verified then" in again.against[0].sentence


def test_what_is_shown_to_be_bad_no_longer_counts_as_proven(backup: Backup) -> None:
    copy = copy_here(backup)
    assert copy is not None and copy.set.snapshot is not None
    folder = Path(copy.set.directory)
    assert prove_again(backup, ReadProgress()).good
    assert list(folder.glob("*.manifest.json"))
    (folder / copy.set.snapshot.name).write_bytes(REAL[OLD][:-5] + b"xxxxx")
    again = prove_again(backup, ReadProgress())
    assert not again.snapshot.good
    assert "not verified any more" in again.against[-1].sentence
    assert not list(folder.glob("*.manifest.json")) and list(folder.glob("*.refuted"))


def test_half_a_backup_is_never_good(tmp_path: Path) -> None:
    half = shelved(tmp_path, "2026-11-23_020000", OLD, resources=False, proven=False)
    assert not prove_again(half, ReadProgress()).good


def test_stopped(backup: Backup) -> None:
    look = ReadProgress()
    look.stop()
    for call in (contents, prove_again):
        with pytest.raises(Cancelled):
            call(backup, look)
    with pytest.raises(Cancelled):
        search([backup], "deployment prod/web", look, lambda found: None)


class Noted(ReadProgress):
    """Remembers everything it was told."""

    def __init__(self) -> None:
        super().__init__()
        self.told: list[tuple[str, int, int]] = []

    def at(self, what: str, done: int = 0, total: int = 0) -> None:
        super().at(what, done, total)
        self.told.append((what, done, total))


def test_two_compared_and_one_with_the_cluster(tmp_path: Path, backup: Backup) -> None:
    other = shelved(tmp_path, "2026-11-24_020000", OLD)
    found = compare(backup, other, ReadProgress())
    assert found.found == () and found.unchanged == 74
    look, path = Noted(), snapshot_here(other)
    same = compare_with_live(backup, lambda progress, cancelled: Contents(path), look)
    facts = prove(path).facts
    assert facts and (same.found, same.unchanged, same.revision) == ((), 74, facts.last_revision)
    assert any(done for _, done, _ in look.told)


def test_an_object_in_all_backups_that_are_here(tmp_path: Path, backup: Backup) -> None:
    told: list[SearchResult] = []
    broken = shelved(tmp_path, "2026-11-22_020000", NEW)
    copy = copy_here(broken)
    assert copy is not None and copy.set.snapshot is not None
    (Path(copy.set.directory) / copy.set.snapshot.name).write_bytes(b"nothing")
    search([backup, broken], "deploy prod/web", ReadProgress(), told.append)
    first, second = told
    assert [entry.text for entry in first.entries] == ["/kubernetes.io/deployments/prod/web"]
    assert not second.entries and second.trouble


def test_differences_are_counted_by_namespace_and_kind() -> None:
    comparison = Comparison(
        (Change("/registry/pods/prod/a", None, (9, 0)), Change("/registry/pods/prod/b", None, (9, 1))),
        (Change("/registry/nodes/n1", (3, 0), (8, 0)),),
        (Change("/kubernetes.io/config.openshift.io/clusterversions/version", (2, 0), None),),
        7,
    )
    found = differences(comparison)
    assert found.unchanged == 7
    assert found.counts() == {What.ADDED: 2, What.CHANGED: 1, What.REMOVED: 1}
    assert [(g.namespace, g.kind, g.added, g.changed, g.removed) for g in groups(found.found)] == [
        ("prod", "pods", 2, 0, 0),
        ("", "config.openshift.io/clusterversions", 0, 0, 1),
        ("", "nodes", 0, 1, 0),
    ]
    assert [d.change.key for d in filtered(found.found, " PROD/B ")] == ["/registry/pods/prod/b"]
    assert filtered(found.found, "") is found.found
