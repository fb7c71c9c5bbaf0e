"""Inspecting, verifying, searching and comparing local backups, using recorded snapshots."""

from pathlib import Path

import pytest

from etcdtui.errors import Cancelled, NotAllowed
from etcdtui.etcd.snapshot.contents import SnapshotReader
from etcdtui.etcd.snapshot.verify import verify_snapshot
from etcdtui.model.backups.contents import ChangedKey, SnapshotComparison
from etcdtui.model.backups.diff import ChangeType, filter_differences, group_differences, list_differences
from etcdtui.model.backups.locations import Backup
from etcdtui.monitoring.state_directory.verification_records import load_records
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
from tests.support.backups.local_backups import (
    make_host_only_backup,
    write_encrypted_backup,
    write_local_backup,
)
from tests.support.backups.snapshot_files import REAL_SNAPSHOTS
from tests.support.recorded_output import RECORDED_VERSIONS

OLD, NEW = RECORDED_VERSIONS


@pytest.fixture
def backup(tmp_path: Path) -> Backup:
    return write_local_backup(tmp_path, "2026-11-23_020000", OLD)


def test_summary_counts_the_keys_and_reports_progress(backup):
    progress = ReadProgress()
    assert summarise_backup(backup, progress).keys == 74
    assert progress.label == "snapshot_2026-11-23_020000.db" and progress.total > 0


def test_only_local_unencrypted_backups_can_be_inspected(tmp_path):
    assert find_local_copy(make_host_only_backup("2026-11-23_020000")) is None
    assert find_local_copy(write_encrypted_backup(tmp_path)) is None
    with pytest.raises(NotAllowed, match="2026-11-23_020000 is not on this machine"):
        summarise_backup(make_host_only_backup("2026-11-23_020000"), ReadProgress())


def test_reverification_fails_when_the_snapshot_no_longer_matches_the_manifest(backup):
    verification = reverify_backup(backup, ReadProgress())
    assert verification.is_good
    assert [check.name for check in verification.checks][-2:] == ["manifest", "manifest"]
    copy = find_local_copy(backup)
    assert copy is not None and copy.file_set.snapshot is not None
    path = Path(copy.file_set.directory) / copy.file_set.snapshot.name
    path.write_bytes(REAL_SNAPSHOTS[NEW])
    verification = reverify_backup(backup, ReadProgress())
    assert verification.snapshot.is_good and not verification.is_good
    assert "is not the file that was verified earlier" in verification.manifest_checks[0].message


def test_reverification_records_the_damage_of_a_corrupt_backup_and_renames_its_manifest(backup):
    copy = find_local_copy(backup)
    assert copy is not None and copy.file_set.snapshot is not None
    directory = Path(copy.file_set.directory)
    assert reverify_backup(backup, ReadProgress()).is_good
    assert list(directory.glob("*.manifest.json"))
    (directory / copy.file_set.snapshot.name).write_bytes(REAL_SNAPSHOTS[OLD][:-5] + b"xxxxx")
    verification = reverify_backup(backup, ReadProgress())
    assert not verification.snapshot.is_good
    assert [record.damage for record in load_records()] == [verification.damage]
    assert list(directory.glob("*.refuted")) and not list(directory.glob("*.manifest.json"))


def test_backup_without_static_resources_fails_reverification(tmp_path):
    incomplete = write_local_backup(tmp_path, "2026-11-23_020000", OLD, resources=False, verified=False)
    assert not reverify_backup(incomplete, ReadProgress()).is_good


def test_summarising_verifying_and_searching_a_backup_can_be_cancelled(backup):
    progress = ReadProgress()
    progress.stop()
    for call in (summarise_backup, reverify_backup):
        with pytest.raises(Cancelled):
            call(backup, progress)
    with pytest.raises(Cancelled):
        search_backups([backup], "deployment prod/web", progress, lambda result: None)


class RecordingProgress(ReadProgress):
    """Records every progress update."""

    def __init__(self) -> None:
        super().__init__()
        self.updates: list[tuple[str, int, int]] = []

    def update(self, label: str, done: int = 0, total: int = 0) -> None:
        super().update(label, done, total)
        self.updates.append((label, done, total))


def test_identical_backups_and_live_data_compare_as_unchanged(tmp_path, backup):
    other = write_local_backup(tmp_path, "2026-11-24_020000", OLD)
    differences = compare_backups(backup, other, ReadProgress())
    assert differences.entries == () and differences.unchanged == 74
    recorder, path = RecordingProgress(), require_local_snapshot(other)
    live_differences = compare_with_live(backup, lambda progress, cancelled: SnapshotReader(path), recorder)
    facts = verify_snapshot(path).facts
    assert facts and (live_differences.entries, live_differences.unchanged, live_differences.revision) == (
        (),
        74,
        facts.last_revision,
    )
    assert any(done for _, done, _ in recorder.updates)


def test_search_reports_matches_and_errors_for_each_backup(tmp_path, backup):
    results: list[SearchResult] = []
    broken = write_local_backup(tmp_path, "2026-11-22_020000", NEW)
    copy = find_local_copy(broken)
    assert copy is not None and copy.file_set.snapshot is not None
    (Path(copy.file_set.directory) / copy.file_set.snapshot.name).write_bytes(b"nothing")
    search_backups([backup, broken], "deploy prod/web", ReadProgress(), results.append)
    first, second = results
    assert [entry.text for entry in first.entries] == ["/kubernetes.io/deployments/prod/web"]
    assert not second.entries and second.error


def test_differences_are_counted_by_namespace_and_kind():
    comparison = SnapshotComparison(
        (
            ChangedKey("/registry/pods/prod/a", None, (9, 0)),
            ChangedKey("/registry/pods/prod/b", None, (9, 1)),
        ),
        (ChangedKey("/registry/nodes/n1", (3, 0), (8, 0)),),
        (ChangedKey("/kubernetes.io/config.openshift.io/clusterversions/version", (2, 0), None),),
        7,
    )
    differences = list_differences(comparison)
    assert differences.unchanged == 7
    assert differences.count_by_type() == {ChangeType.ADDED: 2, ChangeType.CHANGED: 1, ChangeType.REMOVED: 1}
    assert [
        (g.namespace, g.kind, g.added, g.changed, g.removed) for g in group_differences(differences.entries)
    ] == [
        ("prod", "pods", 2, 0, 0),
        ("", "config.openshift.io/clusterversions", 0, 0, 1),
        ("", "nodes", 0, 1, 0),
    ]
    assert [d.change.key for d in filter_differences(differences.entries, " PROD/B ")] == [
        "/registry/pods/prod/b"
    ]
    assert filter_differences(differences.entries, "") is differences.entries
