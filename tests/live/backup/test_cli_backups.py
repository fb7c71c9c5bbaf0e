"""The output and exit codes of the backup commands on a running lab. The cases depend on their order."""

import shutil
import subprocess
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from pathlib import Path

import pytest

from tests.live.backup_lab import HOST, ROOT, BackupLab
from tests.live.labs import Lab
from tests.support.waiting import WAIT_TIMEOUT

pytestmark = pytest.mark.live

SHELF = """
[[clusters.lab.stores]]
kind = "directory"
name = "shelf"
path = "{path}"
keep = {{last = 1}}
"""


@pytest.fixture(scope="module")
def backup_lab(tmp_path_factory: pytest.TempPathFactory) -> Iterator[BackupLab]:
    directory = tmp_path_factory.mktemp("ground")
    (directory / "shelf").mkdir(mode=0o700)
    with Lab(keys=500) as lab:
        backup_lab = BackupLab(lab, directory, SHELF.format(path=directory / "shelf"))
        backup_lab.cluster.close()  # the command line monitors the lab itself
        yield backup_lab


def no_fault(backup_lab: BackupLab) -> AbstractContextManager[None]:
    return nullcontext()


@contextmanager
def missing_store(backup_lab: BackupLab) -> Iterator[None]:
    shelf = backup_lab.directory / "shelf"
    moved = shelf.rename(shelf.with_name("aside"))
    try:
        yield
    finally:
        moved.rename(shelf)


@contextmanager
def missing_resources_file(backup_lab: BackupLab) -> Iterator[None]:
    """Move the resources archive of the local backup away."""
    (packed,) = backup_lab.local_directory.glob("*/static_kuberesources_*")
    moved = packed.rename(backup_lab.directory / packed.name)
    try:
        yield
    finally:
        moved.rename(packed)


@contextmanager
def missing_local_copy(backup_lab: BackupLab) -> Iterator[None]:
    """Move the local backup away, and delete whatever is downloaded in its place afterwards."""
    directory = Path(find_local_backup_directory(backup_lab))
    moved = directory.rename(backup_lab.directory / directory.name)
    try:
        yield
    finally:
        shutil.rmtree(directory, ignore_errors=True)
        moved.rename(directory)


@contextmanager
def member_down(backup_lab: BackupLab) -> Iterator[None]:
    backup_lab.lab.run_action("stop", "masternode3")
    try:
        yield
    finally:
        backup_lab.lab.run_action("start", "masternode3")


def find_local_backup_directory(backup_lab: BackupLab) -> str:
    """Return the directory of the local backup, which replaces DIR in a command."""
    return str(next(path for path in sorted(backup_lab.local_directory.iterdir()) if path.is_dir()))


@pytest.mark.parametrize(
    ("situation", "command", "code", "message"),
    [
        (no_fault, "backups", 1, ""),
        (no_fault, "prune --yes", 0, "No backups needed to be removed."),
        (no_fault, "backup --store nosuch", 64, "There is no store nosuch. Known stores: outside and shelf."),
        (no_fault, "backup --host nosuch", 64, "There is no host nosuch. Known hosts: masternode1"),
        (no_fault, f"backup --host {HOST}", 0, "is verified and stored on"),
        (no_fault, "backups", 0, "✓ verified"),
        (no_fault, "verify DIR", 0, "is good"),
        (no_fault, "verify STAMP", 0, "is good"),
        (no_fault, "fetch STAMP", 0, "is already on this machine and verified."),
        (no_fault, "fetch 2020-01-01_000000", 2, "No backup called 2020-01-01_000000 was found."),
        (
            no_fault,
            "fetch --store nosuch STAMP",
            64,
            "There is no store nosuch. Known stores: outside and shelf.",
        ),
        (missing_local_copy, "fetch --store shelf STAMP", 0, "Both are in"),
        (no_fault, "rehearse STAMP", 0, "it matches the backup"),
        (no_fault, "rehearse last", 0, "The result is saved in snapshot_"),
        (no_fault, "maintenance masternode1", 0, "masternode1"),
        (no_fault, "maintenance nosuch", 64, "no node or member called nosuch"),
        (no_fault, "resume", 0, "Nothing on lab was interrupted."),
        (no_fault, "resume nosuch-1", 2, "nosuch-1"),
        (no_fault, "prune", 0, "No backups needed to be removed."),
        (missing_resources_file, "verify STAMP", 1, "The resources file of"),
        (missing_store, "backups", 0, "shelf could not be listed"),
        (missing_store, "prune --yes", 2, "shelf could not be listed"),
        (missing_store, f"backup --host {HOST}", 1, "shelf"),
        (no_fault, "prune", 1, "Remove 1 old backup"),
        (no_fault, "prune --yes", 0, "removed"),
        (no_fault, "prune --yes", 0, "No backups needed to be removed."),
        (member_down, "maintenance masternode1", 1, "masternode3"),
    ],
)
def test_backup_command_prints_its_message_and_exit_code(
    backup_lab: BackupLab,
    situation: Callable[[BackupLab], AbstractContextManager[None]],
    command: str,
    code: int,
    message: str,
) -> None:
    args = command.split()
    if args[-1] in ("DIR", "STAMP"):
        directory = Path(find_local_backup_directory(backup_lab))
        args[-1] = str(directory) if args[-1] == "DIR" else directory.name.removesuffix(f"-{HOST}")
    with situation(backup_lab):
        result = backup_lab.run_etcdtui(*args)
    assert result.returncode == code, result.stdout + result.stderr
    assert message in result.stdout + result.stderr
    assert "This is a bug" not in result.stderr


@pytest.mark.parametrize("redirection", ["> /dev/full", ">&-", "2>&1 >&- 2>&-", "| true"])
def test_prune_succeeds_when_its_output_cannot_be_written(backup_lab: BackupLab, redirection: str) -> None:
    shell = f'"$@" {redirection}; exit "${{PIPESTATUS[0]}}"'
    args = ["bash", "-c", shell, "bash", *backup_lab.build_argv("prune", "--yes")]
    result = subprocess.run(args, env=backup_lab.environment, cwd=ROOT, timeout=WAIT_TIMEOUT, check=False)
    assert result.returncode == 0
