"""SSH users and debug pods share the jobs and the lock of a host; with real user IDs, so only as root."""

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
from etcdtui.remote import jobs, lock
from etcdtui.remote.command_wrapping import split_sudo
from etcdtui.remote.jobs import Job
from etcdtui.remote.lock import Claim, LockResult
from etcdtui.remote.runner import Completed
from tests.waiting import GIVE_UP, until

OTHERS = sorted({user.pw_uid for user in pwd.getpwall() if user.pw_uid > 0})
if os.getuid() != 0 or len(OTHERS) < 3:
    pytest.skip("needs root, and three other users to act as", allow_module_level=True)

USERS = {"debug pod": 0, "core": OTHERS[0], "second user": OTHERS[1]}
UNPRIVILEGED = OTHERS[2]
JANE = Claim("replace-a", "jane@laptop", "Replace m3", "prod")
JOHN = Claim("replace-b", "john@desk", "Replace m2", "prod")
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

    def run(self, argv: Sequence[str], *, timeout: float) -> Completed:
        sudo, command = split_sudo(argv)
        env = {"PATH": f"{self.layout.root}:{os.defpath}"}
        if sudo and self.uid:
            env["SUDO_UID"] = str(self.uid)
        user = 0 if sudo else self.uid
        done = subprocess.run(command, user=user, env=env, cwd="/", capture_output=True, timeout=timeout)
        return Completed(tuple(argv), done.returncode, done.stdout, done.stderr)


@pytest.fixture
def layout() -> Iterator[Layout]:
    # Other users cannot enter pytest's own folders.
    with tempfile.TemporaryDirectory(dir="/tmp") as root:
        os.chmod(root, 0o1777)
        Path(root, "sudo").write_text(SUDO)
        Path(root, "sudo").chmod(0o755)
        yield Layout(root=root, jobs="/etcdtui")


def make_job(layout: Layout, name: str) -> Job:
    """A job that runs while the file ``name`` exists, then ends with 5."""
    Path(layout.root, name).touch()
    words = ("sh", "-c", 'while [ -e "$0" ]; do sleep 0.05; done; exit 5', f"{layout.root}/{name}")
    return Job(name, layout.at(layout.jobs), (*layout.sudo, *words))


@pytest.mark.parametrize("sudo", [Layout().sudo, ()], ids=["as root", "as the login, like the releases"])
@pytest.mark.parametrize(("first", "second"), list(permutations(USERS, 2)))
def test_job_and_lock_made_by_one_way_are_continued_by_another(layout, first, second, sudo) -> None:
    one, other = Login(layout, USERS[first]), Login(layout, USERS[second])
    lock.take(one, replace(layout, sudo=sudo), JANE, GIVE_UP)
    jobs.start(one, make_job(replace(layout, sudo=sudo), "take"), GIVE_UP)

    held = lock.take(other, layout, JOHN, GIVE_UP)
    assert (held.word, held.lock.who) == (LockResult.HELD, JANE.who)
    assert lock.take(other, layout, JANE, GIVE_UP).word is LockResult.MINE
    job = make_job(layout, "take")
    assert jobs.start(other, job, GIVE_UP) == "already"
    assert jobs.look(other, job).state == "running"
    Path(layout.root, "take").unlink()
    until(lambda: jobs.look(other, job).state != "running")
    assert jobs.look(other, job).status == 5
    jobs.forget(other, job, GIVE_UP)
    assert lock.lift(other, layout, JANE.run, GIVE_UP).word is LockResult.GONE
    assert os.listdir(job.directory) == []

    job = make_job(layout, "next")
    assert jobs.start(other, job, GIVE_UP) == "started"
    assert jobs.cancel(one, job, GIVE_UP).state == "ended"


@pytest.mark.parametrize("way", USERS)
@pytest.mark.parametrize(("link", "why"), [(False, f"belongs to user {UNPRIVILEGED}"), (True, "link")])
def test_what_an_unprivileged_user_planted_is_refused_until_the_hint_is_followed(layout, way, link, why):
    login, folder = Login(layout, USERS[way]), layout.at(layout.jobs)
    Path(layout.root, "of-root").mkdir(0o700)
    plant = ("ln", "-s", "of-root") if link else ("mkdir", "-m", "700")
    assert Login(layout, UNPRIVILEGED).run((*plant, folder), timeout=GIVE_UP).ok
    with pytest.raises(CommandFailed, match=why):
        jobs.start(login, make_job(layout, "take"), GIVE_UP)
    with pytest.raises(CommandFailed, match=why) as refusal:
        lock.take(login, layout, JANE, GIVE_UP)
    assert os.listdir(folder) == []
    assert login.run(refusal.value.hint.partition(": ")[2].split(), timeout=GIVE_UP).ok
    assert lock.take(login, layout, JANE, GIVE_UP).word is LockResult.TAKEN
