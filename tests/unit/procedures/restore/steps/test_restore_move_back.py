"""Moving real files back to where they were, within a file system and across file systems."""

import subprocess
import tempfile
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.guidance.check_result import CheckResult
from etcdtui.procedures.engine.procedure import HostJob, Step
from etcdtui.procedures.restore.steps.move_back import get_partial_copy_path, make_move_back_step
from tests.support.procedures.step_checks import evaluate_step_checks
from tests.support.restore.builders import make_move_back_plan
from tests.support.restore.sandbox import RestoreSandbox, sandbox

__all__ = ["sandbox"]

DB = 5 * b"a database"


@pytest.fixture
def other_filesystem(tmp_path: Path) -> Iterator[Path]:
    """A directory on another file system."""
    shared = Path("/dev/shm")
    if not shared.is_dir() or shared.stat().st_dev == tmp_path.stat().st_dev:
        pytest.skip("there is no second filesystem here")
    with tempfile.TemporaryDirectory(dir=shared) as name:
        yield Path(name)


def create_saved_data(directory: Path) -> Path:
    kept = directory / "member"
    (kept / "snap").mkdir(parents=True)
    (kept / "snap" / "db").write_bytes(DB)
    (kept / "wal").mkdir()
    return kept


def make_data_step(sandbox: RestoreSandbox, kept: Path) -> Step:
    node, sources = sandbox.recovery_host.node, (f"{kept}-gone", str(kept))
    return make_move_back_step(
        "data", "Put it back", "It was.", node, node.member_directory, sources, (), large=True
    )


def run_step_command(step: Step) -> subprocess.CompletedProcess[str]:
    return subprocess.run(step.argv, capture_output=True, text=True)


def check_step_done(sandbox: RestoreSandbox, step: Step) -> tuple[bool, str]:
    assert step.already_done is not None and step.already_done is step.goal.check
    result = step.already_done(sandbox.context)
    return result.allowed, result.reason


@pytest.fixture
def empty_target(sandbox: RestoreSandbox) -> Path:
    """The path of the data directory, which does not exist."""
    target = Path(sandbox.recovery_host.node.member_directory)
    target.rename(target.with_name("as-it-was"))
    return target


def test_data_on_another_filesystem_is_copied_and_then_renamed(
    sandbox: RestoreSandbox, empty_target: Path, other_filesystem: Path
) -> None:
    kept = create_saved_data(other_filesystem)
    step = make_data_step(sandbox, kept)
    assert isinstance(step.action, HostJob) and not check_step_done(sandbox, step)[0]
    assert "copying" in run_step_command(step).stdout
    assert check_step_done(sandbox, step)[0] and (empty_target / "snap" / "db").read_bytes() == DB
    assert not kept.exists() and (other_filesystem / "member.put-back" / "snap" / "db").read_bytes() == DB
    assert run_step_command(step).returncode == 0, "it may be run again"
    assert sorted(p.name for p in empty_target.parent.iterdir()) == ["as-it-was", "member"]
    assert sorted(p.name for p in other_filesystem.iterdir()) == ["member.put-back"]


def test_interrupted_copy_is_never_taken_for_complete_data(
    sandbox: RestoreSandbox, empty_target: Path, other_filesystem: Path, tmp_path: Path
) -> None:
    kept = create_saved_data(other_filesystem)
    step = make_data_step(sandbox, kept)
    killed = tmp_path / "bin" / "cp"
    killed.write_text(
        '#!/bin/sh\nfor to; do :; done\nmkdir -p "$to/snap"; echo a >"$to/snap/db"; kill -9 $PPID\n'
    )
    killed.chmod(0o755)
    assert run_step_command(step).returncode != 0
    assert not empty_target.exists() and Path(get_partial_copy_path(str(empty_target)), "snap", "db").exists()
    allowed, reason = check_step_done(sandbox, step)
    assert not allowed and "is only partly copied" in reason
    assert (kept / "snap" / "db").read_bytes() == DB, "the source is kept until the copy is complete"
    killed.unlink()
    assert run_step_command(step).returncode == 0
    assert check_step_done(sandbox, step)[0] and (empty_target / "snap" / "db").read_bytes() == DB
    assert not Path(get_partial_copy_path(str(empty_target))).exists()


def test_data_on_the_same_filesystem_is_renamed(
    sandbox: RestoreSandbox, empty_target: Path, tmp_path: Path
) -> None:
    kept = create_saved_data(tmp_path / "kept")
    inode = kept.stat().st_ino
    step = make_data_step(sandbox, kept)
    assert "moving" in run_step_command(step).stdout and empty_target.stat().st_ino == inode
    assert check_step_done(sandbox, step)[0] and not kept.exists()


def test_existing_data_is_never_overwritten(sandbox: RestoreSandbox, tmp_path: Path) -> None:
    kept, target = create_saved_data(tmp_path / "kept"), Path(sandbox.recovery_host.node.member_directory)
    before = (target / "snap" / "db").read_bytes()
    step = make_data_step(sandbox, kept)
    assert (
        run_step_command(step).returncode == 0
        and (target / "snap" / "db").read_bytes() == before
        and kept.exists()
    )
    Path(get_partial_copy_path(str(target))).mkdir()
    result = run_step_command(step)
    assert result.returncode == 1 and "the incomplete copy" in result.stderr
    assert not check_step_done(sandbox, step)[0]


def test_partial_copy_has_a_dotted_name_that_the_kubelet_ignores() -> None:
    assert get_partial_copy_path("/etc/kubernetes/manifests/etcd-pod.yaml") == (
        "/etc/kubernetes/manifests/.etcd-pod.yaml.etcdtui-part"
    )


def test_manifest_is_not_moved_back_while_the_data_is_incomplete(
    sandbox: RestoreSandbox, other_filesystem: Path
) -> None:
    sandbox.decision = replace(sandbox.decision, moved_data=str(other_filesystem / "etcd-backup"))
    sandbox.stop_all()
    sandbox.run_command("stop etcd masternode1")
    sandbox.run_command("safe")
    Path(sandbox.decision.moved_data).mkdir()
    subprocess.run(
        ["mv", sandbox.recovery_host.node.member_directory, sandbox.decision.previous_data], check=True
    )
    plan = make_move_back_plan(sandbox.decision, ran=True)
    sandbox.fake_context.step_results["data masternode1"] = CheckResult(True, "")
    step = plan.get_step("manifest etcd masternode1")
    Path(get_partial_copy_path(sandbox.recovery_host.node.member_directory)).mkdir()
    assert evaluate_step_checks(plan, step, sandbox.context)
