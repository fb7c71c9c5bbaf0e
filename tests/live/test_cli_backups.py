"""The output and exit codes of the backup commands on a running lab. The cases depend on their order."""

from __future__ import annotations

import shutil
import subprocess
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext
from pathlib import Path

import pytest

from tests.live.backing import HOST, ROOT, Ground
from tests.live.labs import Lab
from tests.waiting import GIVE_UP

pytestmark = [pytest.mark.live, pytest.mark.long]

SHELF = """
[[clusters.lab.stores]]
kind = "directory"
name = "shelf"
path = "{path}"
keep = {{last = 1}}
"""


@pytest.fixture(scope="module")
def ground(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Ground]:
    folder = tmp_path_factory.mktemp("ground")
    (folder / "shelf").mkdir(mode=0o700)
    with Lab(keys=500) as lab:
        ground = Ground(lab, folder, SHELF.format(path=folder / "shelf"))
        ground.cluster.close()  # the command line monitors the lab itself
        yield ground


def well(ground: Ground) -> AbstractContextManager[None]:
    return nullcontext()


@contextmanager
def shelf_gone(ground: Ground) -> Iterator[None]:
    shelf = ground.folder / "shelf"
    aside = shelf.rename(shelf.with_name("aside"))
    try:
        yield
    finally:
        aside.rename(shelf)


@contextmanager
def half_here(ground: Ground) -> Iterator[None]:
    """Move the resources archive of the local backup away."""
    (packed,) = ground.here.glob("*/static_kuberesources_*")
    aside = packed.rename(ground.folder / packed.name)
    try:
        yield
    finally:
        aside.rename(packed)


@contextmanager
def not_here(ground: Ground) -> Iterator[None]:
    """Move the local backup away, and delete whatever is downloaded in its place afterwards."""
    folder = Path(kept(ground))
    aside = folder.rename(ground.folder / folder.name)
    try:
        yield
    finally:
        shutil.rmtree(folder, ignore_errors=True)
        aside.rename(folder)


@contextmanager
def member_down(ground: Ground) -> Iterator[None]:
    ground.lab.run_action("stop", "masternode3")
    try:
        yield
    finally:
        ground.lab.run_action("start", "masternode3")


def kept(ground: Ground) -> str:
    """Return the directory of the local backup, which replaces DIR in a command."""
    return str(next(path for path in sorted(ground.here.iterdir()) if path.is_dir()))


@pytest.mark.parametrize(
    ("situation", "command", "code", "sentence"),
    [
        (well, "backups", 1, ""),
        (well, "prune --yes", 0, "No backups needed to be removed."),
        (well, "backup --store nosuch", 64, "There is no store nosuch. Known stores: outside and shelf."),
        (well, "backup --host nosuch", 64, "There is no host nosuch. Known hosts: masternode1"),
        (well, f"backup --host {HOST}", 0, "is verified and stored on"),
        (well, "backups", 0, "✓ verified"),
        (well, "verify DIR", 0, "is good"),
        (well, "verify STAMP", 0, "is good"),
        (well, "fetch STAMP", 0, "is already on this machine and verified."),
        (well, "fetch 2020-01-01_000000", 2, "No backup is called 2020-01-01_000000."),
        (
            well,
            "fetch --store nosuch STAMP",
            64,
            "There is no store nosuch. Known stores: outside and shelf.",
        ),
        (not_here, "fetch --store shelf STAMP", 0, "Both are in"),
        (well, "rehearse STAMP", 0, "it matches the backup"),
        (well, "rehearse last", 0, "The result is saved in snapshot_"),
        (well, "maintenance masternode1", 0, "masternode1"),
        (well, "maintenance nosuch", 64, "There is no member called nosuch"),
        (well, "resume", 0, "Nothing on lab was interrupted."),
        (well, "resume nosuch-1", 2, "nosuch-1"),
        (well, "prune", 0, "No backups needed to be removed."),
        (half_here, "verify STAMP", 1, "The resources file of"),
        (shelf_gone, "backups", 0, "shelf could not be listed"),
        (shelf_gone, "prune --yes", 2, "shelf could not be listed"),
        (shelf_gone, f"backup --host {HOST}", 1, "shelf"),
        (well, "prune", 1, "Remove 1 old backup"),
        (well, "prune --yes", 0, "removed"),
        (well, "prune --yes", 0, "No backups needed to be removed."),
        (member_down, "maintenance masternode1", 1, "masternode3"),
    ],
)
def test_what_it_says_and_how_it_ends(
    ground: Ground,
    situation: Callable[[Ground], AbstractContextManager[None]],
    command: str,
    code: int,
    sentence: str,
) -> None:
    words = command.split()
    if words[-1] in ("DIR", "STAMP"):
        folder = Path(kept(ground))
        words[-1] = str(folder) if words[-1] == "DIR" else folder.name.removesuffix(f"-{HOST}")
    with situation(ground):
        done = ground.etcdtui(*words)
    assert done.returncode == code, done.stdout + done.stderr
    assert sentence in done.stdout + done.stderr
    assert "This is a bug" not in done.stderr


@pytest.mark.parametrize("unread", ["> /dev/full", ">&-", "2>&1 >&- 2>&-", "| true"])
def test_a_run_ends_as_it_ends_though_nobody_reads_it(ground: Ground, unread: str) -> None:
    shell = f'"$@" {unread}; exit "${{PIPESTATUS[0]}}"'
    words = ["bash", "-c", shell, "bash", *ground.words("prune", "--yes")]
    done = subprocess.run(words, env=ground.environment, cwd=ROOT, timeout=GIVE_UP, check=False)
    assert done.returncode == 0
