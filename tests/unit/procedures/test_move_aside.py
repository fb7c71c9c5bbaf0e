"""Moving a manifest aside, with real files."""

from __future__ import annotations

import subprocess
from pathlib import Path

from etcdtui.procedures.move_aside import build_move_command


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
