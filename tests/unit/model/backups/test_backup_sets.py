"""Grouping files into backup sets, and telling complete sets from incomplete ones."""

from datetime import UTC, datetime

import pytest
from hypothesis import given
from hypothesis import strategies as st

from etcdtui.model.backups.host_files import BackupSet, Completeness, ListedFile, group_files_into_sets
from tests.support.recorded_output import HOSTILE_STRINGS

STAMP = "2026-11-23_020000"


def make_file(
    name: str, size: int = 544, *, host: str = "m1", directory: str = "/b", modified: float = 1.0
) -> ListedFile:
    return ListedFile(host, directory, name, size, modified)


def group_single_set(*files: ListedFile, writing: bool = False) -> BackupSet:
    (file_set,) = group_files_into_sets(files, writing=frozenset({("m1", STAMP)}) if writing else frozenset())
    return file_set


SNAPSHOT = make_file(f"snapshot_{STAMP}.db", modified=5.0)
RESOURCES = make_file(f"static_kuberesources_{STAMP}.tar.gz", 100, modified=7.0)


def test_snapshot_and_archive_form_a_complete_backup():
    file_set = group_single_set(SNAPSHOT, RESOURCES)
    assert file_set.is_complete and file_set.snapshot == SNAPSHOT and file_set.resources == RESOURCES
    assert (file_set.size, file_set.last_modified, file_set.dirty) == (644, 7.0, False)
    assert file_set.taken_at == datetime(2026, 11, 23, 2, 0, tzinfo=UTC).timestamp()


@pytest.mark.parametrize(
    ("files", "expected"),
    [
        ((SNAPSHOT,), Completeness.ONLY_SNAPSHOT),
        ((RESOURCES,), Completeness.ONLY_RESOURCES),
        ((make_file(SNAPSHOT.name, 0), RESOURCES), Completeness.EMPTY),
        ((SNAPSHOT, make_file(RESOURCES.name, 0)), Completeness.EMPTY),
        ((make_file(SNAPSHOT.name, 512), RESOURCES), Completeness.HALF_WRITTEN),
        ((make_file(SNAPSHOT.name, 543), RESOURCES), Completeness.HALF_WRITTEN),
        ((make_file(SNAPSHOT.name + ".part"), RESOURCES), Completeness.HALF_WRITTEN),
        ((SNAPSHOT, make_file(SNAPSHOT.name + ".part"), RESOURCES), Completeness.HALF_WRITTEN),
    ],
)
def test_backup_with_a_missing_empty_or_partial_file_is_incomplete(files, expected):
    file_set = group_single_set(*files)
    assert file_set.completeness is expected and not file_set.is_complete


def test_backup_is_incomplete_while_it_is_being_written():
    assert group_single_set(SNAPSHOT, RESOURCES, writing=True).completeness is Completeness.WRITING


def test_forced_backup_is_a_separate_set_marked_as_dirty():
    dirty = (
        make_file(f"snapshot_{STAMP}__POSSIBLY_DIRTY__.db"),
        make_file(f"static_kuberesources_{STAMP}__POSSIBLY_DIRTY__.tar.gz"),
    )
    sets = group_files_into_sets((SNAPSHOT, RESOURCES, *dirty))
    assert sorted(candidate.dirty for candidate in sets) == [False, True] and all(
        candidate.is_complete for candidate in sets
    )


def test_files_of_different_hosts_or_directories_are_not_grouped():
    other = make_file(RESOURCES.name, host="m2")
    elsewhere = make_file(RESOURCES.name, directory="/c")
    assert {candidate.completeness for candidate in group_files_into_sets((SNAPSHOT, other, elsewhere))} == {
        Completeness.ONLY_SNAPSHOT,
        Completeness.ONLY_RESOURCES,
    }


def test_backup_sets_are_sorted_newest_first():
    stamps = ["2025-01-01_000000", "2026-01-01_000000", "2025-12-31_235959"]
    file_sets = group_files_into_sets(make_file(f"snapshot_{stamp}.db") for stamp in stamps)
    assert [candidate.stamp for candidate in file_sets] == sorted(stamps, reverse=True)


def test_backup_with_an_invalid_date_in_its_name_has_no_time():
    assert group_single_set(make_file("snapshot_2026-13-45_999999.db")).taken_at is None


@pytest.mark.parametrize(
    "name",
    [
        "snapshot.db",
        "snapshot_2026-11-23.db",
        f"xsnapshot_{STAMP}.db",
        f"snapshot_{STAMP}.db\n",
        *HOSTILE_STRINGS,
    ],
)
def test_files_with_other_names_are_ignored(name):
    assert group_files_into_sets([make_file(name)]) == ()


@given(st.lists(st.tuples(st.text(max_size=40), st.integers(min_value=0)), max_size=5))
def test_arbitrary_file_names_cause_no_error(files):
    for backup in group_files_into_sets([SNAPSHOT, *(make_file(name, size) for name, size in files)]):
        assert backup.completeness and backup.size >= 0
