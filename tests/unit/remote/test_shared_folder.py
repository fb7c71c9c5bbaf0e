"""SSH users and debug pods share a host's jobs and lock. These tests use real user IDs and need root."""

from __future__ import annotations

import os
import pwd
import subprocess
import tempfile
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import permutations
from pathlib import Path

import pytest

from etcdtui.errors import CommandFailed
from etcdtui.openshift.paths import Layout
from etcdtui.remote import background_jobs, lock
from etcdtui.remote.background_jobs import Job
from etcdtui.remote.command_wrapping import split_sudo_prefix
from etcdtui.remote.lock import LockClaim, LockResult
from etcdtui.remote.runner import CommandResult
from tests.waiting import GIVE_UP, until

OTHERS = sorted({user.pw_uid for user in pwd.getpwall() if user.pw_uid > 0})
if os.getuid() != 0 or len(OTHERS) < 3:
    pytest.skip("needs root, and three other users to act as", allow_module_level=True)

USERS = {"debug pod": 0, "core": OTHERS[0], "second user": OTHERS[1]}
UNPRIVILEGED = OTHERS[2]
JANE = LockClaim("replace-a", "jane@laptop", "Replace m3", "prod")
JOHN = LockClaim("replace-b", "john@desk", "Replace m2", "prod")
SUDO = f"""#!/bin/sh
case "$*" in
  "-n -U {pwd.getpwuid(OTHERS[0]).pw_name} -l sh" | "-n -U {pwd.getpwuid(OTHERS[1]).pw_name} -l sh") exit 0;;
  "-n -U "*) exit 1;;
esac
shift; exec "$@"
"""


@dataclass
class Login:
    """Runs commands as one user, and those that begin with sudo as root."""

    layout: Layout
    uid: int
    host: str = "masternode1"

    def run(self, argv: Sequence[str], *, timeout: float) -> CommandResult:
        sudo, command = split_sudo_prefix(argv)
        env = {"PATH": f"{self.layout.root}:{os.defpath}"}
        if sudo and self.uid:
            env["SUDO_UID"] = str(self.uid)
        user = 0 if sudo else self.uid
        done = subprocess.run(command, user=user, env=env, cwd="/", capture_output=True, timeout=timeout)
        return CommandResult(tuple(argv), done.returncode, done.stdout, done.stderr)


@pytest.fixture
def layout() -> Iterator[Layout]:
    # Other users cannot enter pytest's own directories.
    with tempfile.TemporaryDirectory(dir="/tmp") as root:
        os.chmod(root, 0o1777)
        Path(root, "sudo").write_text(SUDO)
        Path(root, "sudo").chmod(0o755)
        yield Layout(root=root, jobs="/etcdtui")


def make_job(layout: Layout, name: str) -> Job:
    """Return a job that runs while the file ``name`` exists and then exits with status 5."""
    Path(layout.root, name).touch()
    words = ("sh", "-c", 'while [ -e "$0" ]; do sleep 0.05; done; exit 5', f"{layout.root}/{name}")
    return Job(name, layout.resolve(layout.jobs), (*layout.sudo, *words))


@pytest.mark.parametrize("sudo", [Layout().sudo, ()], ids=["as root", "as the login, like the releases"])
@pytest.mark.parametrize(("first", "second"), list(permutations(USERS, 2)))
def test_job_and_lock_made_by_one_way_are_continued_by_another(layout, first, second, sudo) -> None:
    one, other = Login(layout, USERS[first]), Login(layout, USERS[second])
    lock.acquire_lock(one, replace(layout, sudo=sudo), JANE, GIVE_UP)
    background_jobs.start_job(one, make_job(replace(layout, sudo=sudo), "take"), GIVE_UP)

    held = lock.acquire_lock(other, layout, JOHN, GIVE_UP)
    assert (held.result, held.lock.owner) == (LockResult.HELD, JANE.operator)
    assert lock.acquire_lock(other, layout, JANE, GIVE_UP).result is LockResult.MINE
    job = make_job(layout, "take")
    assert background_jobs.start_job(other, job, GIVE_UP) == "already"
    assert background_jobs.poll_job(other, job).state == "running"
    Path(layout.root, "take").unlink()
    until(lambda: background_jobs.poll_job(other, job).state != "running")
    assert background_jobs.poll_job(other, job).status == 5
    background_jobs.remove_job_record(other, job, GIVE_UP)
    assert lock.release_lock(other, layout, JANE.run, GIVE_UP).result is LockResult.GONE
    assert os.listdir(job.directory) == []

    job = make_job(layout, "next")
    assert background_jobs.start_job(other, job, GIVE_UP) == "started"
    assert background_jobs.cancel_job(one, job, GIVE_UP).state == "ended"


@pytest.mark.parametrize("way", USERS)
@pytest.mark.parametrize(("link", "why"), [(False, f"belongs to user {UNPRIVILEGED}"), (True, "link")])
def test_what_an_unprivileged_user_planted_is_refused_until_the_hint_is_followed(layout, way, link, why):
    login, folder = Login(layout, USERS[way]), layout.resolve(layout.jobs)
    Path(layout.root, "of-root").mkdir(0o700)
    plant = ("ln", "-s", "of-root") if link else ("mkdir", "-m", "700")
    assert Login(layout, UNPRIVILEGED).run((*plant, folder), timeout=GIVE_UP).ok
    with pytest.raises(CommandFailed, match=why):
        background_jobs.start_job(login, make_job(layout, "take"), GIVE_UP)
    with pytest.raises(CommandFailed, match=why) as refusal:
        lock.acquire_lock(login, layout, JANE, GIVE_UP)
    assert os.listdir(folder) == []
    assert login.run(refusal.value.hint.partition(": ")[2].split(), timeout=GIVE_UP).ok
    assert lock.acquire_lock(login, layout, JANE, GIVE_UP).result is LockResult.TAKEN
