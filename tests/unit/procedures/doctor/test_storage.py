"""What doctor concludes about a directory without writing to it."""

import os

import pytest

from etcdtui.procedures.doctor.results import DoctorCode, Topic
from etcdtui.procedures.doctor.storage import check_directory


@pytest.mark.parametrize(
    ("free_inodes", "flags", "code"),
    [(0, 0, DoctorCode.DISK_FULL), (9, os.ST_RDONLY, DoctorCode.DIRECTORY_UNWRITABLE)],
)
def test_directory_with_free_space_fails_if_read_only_or_out_of_inodes(
    tmp_path, monkeypatch, free_inodes, flags, code
):
    stats = os.statvfs_result((4096, 4096, 9, 9, 9, 9, free_inodes, free_inodes, flags, 255))
    monkeypatch.setattr(os, "statvfs", lambda _: stats)
    assert check_directory(Topic.STORE, tmp_path, 1).code is code
