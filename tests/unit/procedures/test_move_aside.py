"""Moving a manifest or a member's data aside, with real files."""

import os
import subprocess
import tempfile
from pathlib import Path

import pytest

from etcdtui.procedures.move_aside import build_move_command
from etcdtui.shell import load_script


def run_move(source: Path, target: Path) -> int:
    return subprocess.run(build_move_command((), str(source), str(target)), capture_output=True).returncode


def test_move_can_be_repeated_and_never_overwrites_the_target(tmp_path: Path) -> None:
    source, target = tmp_path / "etcd-pod.yaml", tmp_path / "kept"
    source.write_text("first")
    assert run_move(source, target) == 0 and run_move(source, target) == 0, "resumed after the move"
    assert target.read_text() == "first" and not source.exists()
    source.write_text("second")
    run_move(source, target)
    assert target.read_text() == "first" and source.read_text() == "second"


@pytest.mark.parametrize("is_mount_point", [False, True])
def test_data_leaves_its_directory_unless_that_is_a_mount_point(tmp_path: Path, is_mount_point: bool) -> None:
    if is_mount_point and (not os.path.ismount("/dev/shm") or tmp_path.is_relative_to("/dev/shm")):
        pytest.skip("there is no second mount")
    data, beside, inside = (tmp_path / name for name in ("etcd/member", "etcd-old", "etcd/member-old"))
    with tempfile.TemporaryDirectory(dir="/dev/shm" if is_mount_point else tmp_path) as directory:
        data.parent.symlink_to(directory)
        data.mkdir()
        subprocess.run(
            ("sh", "-c", load_script("replace/move_data"), "move", data, beside, inside), check=True
        )
        assert [path for path in (data, beside, inside) if path.exists()] == [
            inside if is_mount_point else beside
        ]
