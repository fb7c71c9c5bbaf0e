"""Inspecting, verifying, searching and comparing local backups, using recorded snapshots."""

from __future__ import annotations

from pathlib import Path

import pytest

from etcdtui.errors import Cancelled, NotAllowed
from etcdtui.etcd.snapshot.contents import SnapshotReader
from etcdtui.etcd.snapshot.verify import verify_snapshot
from etcdtui.model.backups.contents import ChangedKey, SnapshotComparison
from etcdtui.model.backups.diff import ChangeType, filter_differences, group_differences, list_differences
from etcdtui.model.backups.locations import Backup
from etcdtui.procedures.backup.local_backups import (
    ReadProgress,
    SearchResult,
    compare_backups,
    compare_with_live,
    find_local_copy,
    require_local_snapshot,
    reverify_backup,
    search_backups,
    summarise_backup,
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
    assert summarise_backup(backup, look).keys == 74
    assert look.label == "snapshot_2026-11-23_020000.db" and look.total > 0


def test_only_what_is_here_and_readable_is_looked_into(tmp_path: Path) -> None:
    assert find_local_copy(on_host("2026-11-23_020000")) is None
    assert find_local_copy(encrypted(tmp_path)) is None
    with pytest.raises(NotAllowed, match="2026-11-23_020000 is not on this machine"):
        summarise_backup(on_host("2026-11-23_020000"), ReadProgress())


def test_proven_again(backup: Backup) -> None:
    again = reverify_backup(backup, ReadProgress())
    assert again.is_good
    assert [check.name for check in again.checks][-2:] == ["manifest", "manifest"]
    copy = find_local_copy(backup)
    assert copy is not None and copy.file_set.snapshot is not None
    path = Path(copy.file_set.directory) / copy.file_set.snapshot.name
    path.write_bytes(REAL[NEW])
    again = reverify_backup(backup, ReadProgress())
    assert again.snapshot.is_good and not again.is_good
    assert "is not the file that was verified earlier" in again.manifest_checks[0].message


def test_what_is_shown_to_be_bad_no_longer_counts_as_proven(backup: Backup) -> None:
    copy = find_local_copy(backup)
    assert copy is not None and copy.file_set.snapshot is not None
    folder = Path(copy.file_set.directory)
    assert reverify_backup(backup, ReadProgress()).is_good
    assert list(folder.glob("*.manifest.json"))
    (folder / copy.file_set.snapshot.name).write_bytes(REAL[OLD][:-5] + b"xxxxx")
    again = reverify_backup(backup, ReadProgress())
    assert not again.snapshot.is_good
    assert "no longer counts as verified" in again.manifest_checks[-1].message
    assert not list(folder.glob("*.manifest.json")) and list(folder.glob("*.refuted"))


def test_half_a_backup_is_never_good(tmp_path: Path) -> None:
    half = shelved(tmp_path, "2026-11-23_020000", OLD, resources=False, proven=False)
    assert not reverify_backup(half, ReadProgress()).is_good


def test_stopped(backup: Backup) -> None:
    look = ReadProgress()
    look.stop()
    for call in (summarise_backup, reverify_backup):
        with pytest.raises(Cancelled):
            call(backup, look)
    with pytest.raises(Cancelled):
        search_backups([backup], "deployment prod/web", look, lambda found: None)


class Noted(ReadProgress):
    """Records every progress update."""

    def __init__(self) -> None:
        super().__init__()
        self.told: list[tuple[str, int, int]] = []

    def update(self, label: str, done: int = 0, total: int = 0) -> None:
        super().update(label, done, total)
        self.told.append((label, done, total))


def test_two_compared_and_one_with_the_cluster(tmp_path: Path, backup: Backup) -> None:
    other = shelved(tmp_path, "2026-11-24_020000", OLD)
    found = compare_backups(backup, other, ReadProgress())
    assert found.entries == () and found.unchanged == 74
    look, path = Noted(), require_local_snapshot(other)
    same = compare_with_live(backup, lambda progress, cancelled: SnapshotReader(path), look)
    facts = verify_snapshot(path).facts
    assert facts and (same.entries, same.unchanged, same.revision) == ((), 74, facts.last_revision)
    assert any(done for _, done, _ in look.told)


def test_an_object_in_all_backups_that_are_here(tmp_path: Path, backup: Backup) -> None:
    told: list[SearchResult] = []
    broken = shelved(tmp_path, "2026-11-22_020000", NEW)
    copy = find_local_copy(broken)
    assert copy is not None and copy.file_set.snapshot is not None
    (Path(copy.file_set.directory) / copy.file_set.snapshot.name).write_bytes(b"nothing")
    search_backups([backup, broken], "deploy prod/web", ReadProgress(), told.append)
    first, second = told
    assert [entry.text for entry in first.entries] == ["/kubernetes.io/deployments/prod/web"]
    assert not second.entries and second.error


def test_differences_are_counted_by_namespace_and_kind() -> None:
    comparison = SnapshotComparison(
        (
            ChangedKey("/registry/pods/prod/a", None, (9, 0)),
            ChangedKey("/registry/pods/prod/b", None, (9, 1)),
        ),
        (ChangedKey("/registry/nodes/n1", (3, 0), (8, 0)),),
        (ChangedKey("/kubernetes.io/config.openshift.io/clusterversions/version", (2, 0), None),),
        7,
    )
    found = list_differences(comparison)
    assert found.unchanged == 7
    assert found.count_by_type() == {ChangeType.ADDED: 2, ChangeType.CHANGED: 1, ChangeType.REMOVED: 1}
    assert [
        (g.namespace, g.kind, g.added, g.changed, g.removed) for g in group_differences(found.entries)
    ] == [
        ("prod", "pods", 2, 0, 0),
        ("", "config.openshift.io/clusterversions", 0, 0, 1),
        ("", "nodes", 0, 1, 0),
    ]
    assert [d.change.key for d in filter_differences(found.entries, " PROD/B ")] == ["/registry/pods/prod/b"]
    assert filter_differences(found.entries, "") is found.entries
