"""The choice of a directory for temporary files on this machine."""

import os
from pathlib import Path

import pytest

from etcdtui import temporary_space
from etcdtui.local_files import LocalFileError
from etcdtui.temporary_space import choose_credentials_directory, choose_temporary_directory

MIB = 1 << 20
VARIABLES = ("TMPDIR", "TEMP", "TMP")


@pytest.fixture(autouse=True)
def disks(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    free_mib = {"full": 0, "small": 2, "large": 100, "memory": 1000}
    for name in free_mib:
        (tmp_path / name).mkdir()
    monkeypatch.chdir(tmp_path)
    for variable in VARIABLES:
        monkeypatch.delenv(variable, raising=False)
    monkeypatch.setattr(temporary_space, "SYSTEM_DIRECTORIES", ("missing", "small", "large"))
    monkeypatch.setattr(temporary_space, "MEMORY_DIRECTORY", "memory")
    monkeypatch.setattr(
        os, "statvfs", lambda path: os.statvfs_result((MIB, MIB, 1000, *[free_mib[path.name]] * 7))
    )


def test_first_writable_directory_with_enough_space_is_chosen():
    assert choose_temporary_directory(MIB) == "small"
    assert choose_temporary_directory(50 * MIB) == "large"


def test_error_without_a_usable_directory_gives_each_reason():
    with pytest.raises(LocalFileError, match=r"missing cannot be written.*small has.*large has") as raised:
        choose_temporary_directory(200 * MIB)
    assert raised.value.disk_full and "TMPDIR" in raised.value.hint


@pytest.mark.parametrize("variable", VARIABLES)
def test_snapshot_never_leaves_a_full_tmpdir(monkeypatch, variable):
    monkeypatch.setenv(variable, "full")
    with pytest.raises(LocalFileError):
        choose_temporary_directory(MIB)


def test_credentials_go_to_memory_if_no_disk_is_usable(monkeypatch):
    monkeypatch.setenv("TMPDIR", "full")
    monkeypatch.setattr(temporary_space, "SYSTEM_DIRECTORIES", ("missing",))
    assert choose_credentials_directory() == "memory"
