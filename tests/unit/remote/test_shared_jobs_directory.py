"""SSH users and debug pods share a host's jobs and lock. These tests use real user IDs and need root."""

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
from tests.support.waiting import WAIT_TIMEOUT, poll_until

OTHER_UIDS = sorted({user.pw_uid for user in pwd.getpwall() if user.pw_uid > 0})
if os.getuid() != 0 or len(OTHER_UIDS) < 3:
    pytest.skip("needs root, and three other users to act as", allow_module_level=True)

pytestmark = pytest.mark.tier("ci")  # the README's command does not run as root

USERS = {"debug pod": 0, "core": OTHER_UIDS[0], "second user": OTHER_UIDS[1]}
CI_PAIRS = {("debug pod", "core"), ("core", "debug pod"), ("core", "second user")}
UNPRIVILEGED_UID = OTHER_UIDS[2]
JANE = LockClaim("replace-a", "jane@laptop", "Replace m3", "prod")
JOHN = LockClaim("replace-b", "john@desk", "Replace m2", "prod")
SUDO_USERS = [pwd.getpwuid(uid).pw_name for uid in OTHER_UIDS[:2]]
SUDO_STUB = f"""#!/bin/sh
case "$*" in
  "-n -U {SUDO_USERS[0]} -l sh" | "-n -U {SUDO_USERS[1]} -l sh") exit 0;;
  "-n -U "*) exit 1;;
esac
shift; exec "$@"
"""


@dataclass
class UserRunner:
    """Runs commands as one user, and those that begin with sudo as root."""

    layout: Layout
    uid: int
    host: str = "masternode1"

    def run(self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"") -> CommandResult:
        sudo, command = split_sudo_prefix(argv)
        env = {"PATH": f"{self.layout.root}:{os.defpath}"}
        if sudo and self.uid:
            env["SUDO_UID"] = str(self.uid)
        user = 0 if sudo else self.uid
        result = subprocess.run(
            command, input=stdin, user=user, env=env, cwd="/", capture_output=True, timeout=timeout
        )
        return CommandResult(tuple(argv), result.returncode, result.stdout, result.stderr)


@pytest.fixture
def layout() -> Iterator[Layout]:
    # Other users cannot enter pytest's own directories.
    with tempfile.TemporaryDirectory(dir="/tmp") as root:
        os.chmod(root, 0o1777)
        Path(root, "sudo").write_text(SUDO_STUB)
        Path(root, "sudo").chmod(0o755)
        yield Layout(root=root, jobs="/etcdtui")


def make_job(layout: Layout, name: str) -> Job:
    """Return a job that runs while the file ``name`` exists and then exits with status 5."""
    Path(layout.root, name).touch()
    argv = ("sh", "-c", 'while [ -e "$0" ]; do sleep 0.05; done; exit 5', f"{layout.root}/{name}")
    return Job(name, layout.resolve(layout.jobs), (*layout.sudo, *argv))


@pytest.mark.parametrize("sudo", [Layout().sudo, ()], ids=["as root", "as the login, like the releases"])
@pytest.mark.parametrize(
    ("first", "second"),
    [
        pytest.param(*pair, marks=() if pair in CI_PAIRS else pytest.mark.tier("all"))
        for pair in permutations(USERS, 2)
    ],
)
def test_job_and_lock_can_be_managed_by_a_user_other_than_their_creator(layout, first, second, sudo):
    first_user, second_user = UserRunner(layout, USERS[first]), UserRunner(layout, USERS[second])
    lock.acquire_lock(first_user, replace(layout, sudo=sudo), JANE, WAIT_TIMEOUT)
    background_jobs.start_job(first_user, make_job(replace(layout, sudo=sudo), "take"), WAIT_TIMEOUT)

    held = lock.acquire_lock(second_user, layout, JOHN, WAIT_TIMEOUT)
    assert (held.result, held.lock.owner) == (LockResult.HELD, JANE.operator)
    assert lock.acquire_lock(second_user, layout, JANE, WAIT_TIMEOUT).result is LockResult.MINE
    job = make_job(layout, "take")
    assert background_jobs.start_job(second_user, job, WAIT_TIMEOUT) == "already"
    assert background_jobs.poll_job(second_user, job).state == "running"
    Path(layout.root, "take").unlink()
    poll_until(lambda: background_jobs.poll_job(second_user, job).state != "running")
    assert background_jobs.poll_job(second_user, job).status == 5
    background_jobs.remove_job_record(second_user, job, WAIT_TIMEOUT)
    assert lock.release_lock(second_user, layout, JANE.run, WAIT_TIMEOUT).result is LockResult.GONE
    assert os.listdir(job.directory) == []

    job = make_job(layout, "next")
    assert background_jobs.start_job(second_user, job, WAIT_TIMEOUT) == "started"
    assert background_jobs.cancel_job(first_user, job, WAIT_TIMEOUT).state == "ended"


@pytest.mark.parametrize("user", USERS)
@pytest.mark.parametrize(
    ("link", "expected"), [(False, f"belongs to user {UNPRIVILEGED_UID}"), (True, "link")]
)
def test_jobs_directory_of_an_unprivileged_user_is_refused_until_the_suggested_command_is_run(
    layout, user, link, expected
):
    login, directory = UserRunner(layout, USERS[user]), layout.resolve(layout.jobs)
    Path(layout.root, "of-root").mkdir(0o700)
    plant = ("ln", "-s", "of-root") if link else ("mkdir", "-m", "700")
    assert UserRunner(layout, UNPRIVILEGED_UID).run((*plant, directory), timeout=WAIT_TIMEOUT).ok
    with pytest.raises(CommandFailed, match=expected):
        background_jobs.start_job(login, make_job(layout, "take"), WAIT_TIMEOUT)
    with pytest.raises(CommandFailed, match=expected) as refusal:
        lock.acquire_lock(login, layout, JANE, WAIT_TIMEOUT)
    assert os.listdir(directory) == []
    assert login.run(refusal.value.hint.partition(": ")[2].split(), timeout=WAIT_TIMEOUT).ok
    assert lock.acquire_lock(login, layout, JANE, WAIT_TIMEOUT).result is LockResult.TAKEN
