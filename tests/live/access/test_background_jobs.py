"""Jobs that outlive their connection: locally, through sshd, and on hosts with few tools."""

import os
import random
import shutil
import signal
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from etcdtui.errors import CommandFailed, NotAllowed, UnexpectedOutput
from etcdtui.remote.background_jobs import (
    MAX_POLL_OUTPUT_BYTES,
    Job,
    cancel_job,
    poll_job,
    remove_job_record,
    start_job,
)
from etcdtui.remote.local import LocalRunner
from tests.live.ssh_servers import SSHD, Sshd, find_processes, is_connected, stop_on_exit
from tests.support.waiting import WAIT_TIMEOUT, poll_until

pytestmark = [pytest.mark.live, pytest.mark.tier("ci")]

TOOLS = (
    *("sh", "sleep", "cat", "echo", "date", "mkdir", "mv", "rm", "head", "tail", "wc", "sed", "awk"),
    *("ps", "tr", "kill", "true", "printf", "ls", "id"),
)


class MinimalPathRunner(LocalRunner):
    """This machine with only some programs on its PATH."""

    def __init__(self, directory: Path, *extra_tools: str) -> None:
        super().__init__("bare")
        directory.mkdir()
        for name in (*TOOLS, *extra_tools):
            # This interpreter itself: what the PATH calls python3 may be a wrapper that needs other tools.
            path = os.path.realpath(sys.executable) if name == "python3" else shutil.which(name)
            if path:
                (directory / name).symlink_to(path)
        self.path = str(directory)

    def run(self, argv, **options):
        return super().run(("/usr/bin/env", f"PATH={self.path}", *argv), **options)


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    if not SSHD:
        pytest.skip("no sshd on this machine")
    with stop_on_exit(Sshd(tmp_path_factory.mktemp("server"))) as server:
        yield server


@pytest.fixture(params=["local", "sshd", "perl", "python3"])
def runner(request, tmp_path):
    if request.param == "local":
        runner = LocalRunner()
    elif request.param == "sshd":
        runner = request.getfixturevalue("server").runner()
    else:
        if not shutil.which(request.param):
            pytest.skip(f"no {request.param} on this machine")
        runner = MinimalPathRunner(tmp_path / "bin", request.param)
    yield runner
    runner.close()


@pytest.fixture
def make_job(tmp_path):
    def make(*argv: str, id: str = "job-1") -> Job:
        return Job(id, str(tmp_path / "jobs"), argv)

    return make


def wait_for_job_end(runner, job, **options):
    poll_until(lambda: poll_job(runner, job).state != "running")
    return poll_job(runner, job, **options)


def make_unique_seconds() -> str:
    return f"6{random.randrange(10**6)}"


def test_job_reports_its_state_output_and_status_from_start_to_removal(runner, make_job, tmp_path):
    os.mkfifo(gate := tmp_path / "gate")
    start_time = int(time.time()) - 1
    job = make_job("sh", "-c", f"echo err >&2; echo one; cat {gate}; printf '\\0\\377'; exit 5")
    assert poll_job(runner, job).state == "absent"
    assert start_job(runner, job, WAIT_TIMEOUT) == "started"
    assert start_job(runner, job, WAIT_TIMEOUT) == "already"
    poll_until(lambda: poll_job(runner, job).stdout)
    first = poll_job(runner, job)
    assert (first.state, first.status, first.stdout, first.stderr) == ("running", None, b"one\n", b"err\n")
    gate.write_text("")
    poll_until(lambda: poll_job(runner, job).state == "ended")
    last = poll_job(runner, job, first.stdout_offset, first.stderr_offset)
    assert (last.state, last.status, last.stdout, last.stderr) == ("ended", 5, b"\0\xff", b"")
    assert last.stdout_offset == 6
    assert 0 <= last.elapsed <= time.time() - start_time
    assert start_time <= last.started <= time.time()
    assert start_job(runner, job, WAIT_TIMEOUT) == "already"
    assert Path(job.directory, job.id).stat().st_mode & 0o777 == 0o700
    remove_job_record(runner, job, WAIT_TIMEOUT)
    assert poll_job(runner, job).state == "absent"


def test_same_command_started_twice_at_once_runs_once(make_job):
    runner, jobs = LocalRunner(), [make_job("sleep", "600", id=name) for name in ("one", "other")]
    with ThreadPoolExecutor() as pool:
        starts = [pool.submit(start_job, runner, job, WAIT_TIMEOUT) for job in jobs]
    states = sorted(poll_job(runner, job).state for job in jobs)
    for job in jobs:
        cancel_job(runner, job, WAIT_TIMEOUT)
    assert states == ["absent", "running"]
    assert [isinstance(start.exception(), CommandFailed) for start in starts].count(True) == 1


def test_job_arguments_arrive_unchanged(runner, make_job):
    args = ("", "a b", "c'd\"e", "$HOME", "new\nline", "*", "ü")
    job = make_job("printf", "%s\\0", *args)
    start_job(runner, job, WAIT_TIMEOUT)
    assert wait_for_job_end(runner, job).stdout.decode().split("\0")[:-1] == list(args)
    record = Path(job.directory, job.id, "argv").read_bytes()
    assert tuple(record.decode().split("\0")[:-1]) == job.argv


def test_large_job_output_is_returned_over_several_polls(runner, make_job):
    job = make_job("sh", "-c", "head -c 600000 /dev/zero; head -c 1000 /dev/zero >&2")
    start_job(runner, job, WAIT_TIMEOUT)
    wait_for_job_end(runner, job)
    out = err = polls = 0
    has_more = True
    while has_more:
        state = poll_job(runner, job, out, err)
        assert len(state.stdout) + len(state.stderr) <= MAX_POLL_OUTPUT_BYTES
        out, err, has_more, polls = state.stdout_offset, state.stderr_offset, state.has_more_output, polls + 1
    assert (out, err, polls) == (600000, 1000, 3)


def test_polling_a_job_returns_the_total_size_of_the_files_with_a_given_prefix(runner, make_job, tmp_path):
    (tmp_path / "snapshot_a.db").write_bytes(bytes(1000))
    (tmp_path / "snapshot_b.tar").write_bytes(bytes(234))
    (tmp_path / "other").write_bytes(bytes(99))
    job = make_job("true")
    start_job(runner, job, WAIT_TIMEOUT)
    assert poll_job(runner, job, measure_prefix=str(tmp_path / "snapshot_")).measured_bytes == 1234
    assert poll_job(runner, job, measure_prefix=str(tmp_path / "none_")).measured_bytes == 0
    assert poll_job(runner, job).measured_bytes is None
    (tmp_path / "member.part/snap").mkdir(parents=True)
    (tmp_path / "member.part/wal").mkdir()
    (tmp_path / "member.part/snap/db").write_bytes(bytes(400))
    (tmp_path / "member.part/wal/0 1.wal").write_bytes(bytes(64))
    assert poll_job(runner, job, measure_prefix=str(tmp_path / "member.part")).measured_bytes == 464, (
        "a directory counts with everything in it"
    )


def test_cancel_ends_the_job_and_all_its_children(runner, make_job):
    seconds = make_unique_seconds()
    job = make_job("sh", "-c", f"sleep {seconds} & sleep {seconds}")
    start_job(runner, job, WAIT_TIMEOUT)
    poll_until(lambda: len(find_processes("sleep", seconds)) == 2)
    with pytest.raises(NotAllowed, match="is still running"):
        remove_job_record(runner, job, WAIT_TIMEOUT)
    state = cancel_job(runner, job, WAIT_TIMEOUT)
    assert (state.state, state.status) == ("ended", 143)
    poll_until(lambda: not find_processes("sleep", seconds))
    assert cancel_job(runner, job, WAIT_TIMEOUT).status == 143
    remove_job_record(runner, job, WAIT_TIMEOUT)


def test_cancel_kills_a_job_that_ignores_sigterm(runner, make_job):
    seconds = make_unique_seconds()
    job = make_job("sh", "-c", f"trap '' TERM; echo ready; sleep {seconds}; sleep {seconds}; sleep {seconds}")
    start_job(runner, job, WAIT_TIMEOUT)
    poll_until(lambda: poll_job(runner, job).stdout)
    state = cancel_job(runner, job, WAIT_TIMEOUT, grace_seconds=1)
    assert (state.state, state.status) == ("ended", 137)
    poll_until(lambda: not find_processes("sleep", seconds))


def test_killed_job_is_reported_as_vanished_once_its_children_are_gone(runner, make_job):
    seconds = make_unique_seconds()
    job = make_job("sleep", seconds)
    start_job(runner, job, WAIT_TIMEOUT)
    poll_until(lambda: find_processes("sleep", seconds))
    wrapper = int(Path(job.directory, job.id, "pid").read_text().split()[0])
    os.kill(wrapper, signal.SIGKILL)
    # Its child is still running, so the job has not vanished.
    assert poll_job(runner, job).state == "running"
    os.kill(find_processes("sleep", seconds)[0], signal.SIGKILL)
    poll_until(lambda: poll_job(runner, job).state == "vanished")
    assert poll_job(runner, job).status is None
    remove_job_record(runner, job, WAIT_TIMEOUT)


def test_just_started_job_counts_as_running_before_it_has_a_pid(runner, make_job):
    """If it were reported as vanished, it would be started a second time."""
    job = make_job("sleep", make_unique_seconds())
    record = Path(job.directory, job.id)
    record.parent.mkdir(mode=0o700)
    record.mkdir()
    for ago, state in ((20, "running"), (100, "vanished")):
        (record / "start").write_text(f"{int(time.time()) - ago}\n")
        assert poll_job(runner, job).state == state


def test_job_from_before_a_reboot_is_reported_as_vanished(runner, make_job):
    """Its PID now belongs to another process, and its token to another boot."""
    job = make_job("sleep", make_unique_seconds())
    start_job(runner, job, WAIT_TIMEOUT)
    record = Path(job.directory, job.id, "pid")
    pid, token = record.read_text().split()
    record.write_text(f"{pid} 0000{token[4:]}\n")
    assert poll_job(runner, job).state == "vanished"
    record.write_text(f"{pid} {token}\n")
    cancel_job(runner, job, WAIT_TIMEOUT)


def test_job_record_names_the_user_who_started_it(runner, make_job):
    job = make_job("true")
    start_job(runner, job, WAIT_TIMEOUT, started_by="anna@laptop\nx")
    assert Path(job.directory, job.id, "by").read_text() == "anna@laptop x\n"
    wait_for_job_end(runner, job)


def test_job_is_not_started_when_its_record_cannot_be_written(runner, make_job, tmp_path):
    (tmp_path / "file").write_text("")
    job = Job("x", str(tmp_path / "file" / "jobs"), ("true",))
    with pytest.raises(CommandFailed, match=r"the job x was not started in .*directory"):
        start_job(runner, job, WAIT_TIMEOUT)


def test_job_is_not_started_on_a_host_without_setsid_perl_or_python(tmp_path, make_job):
    runner = MinimalPathRunner(tmp_path / "bin")
    with pytest.raises(CommandFailed, match="without setsid, perl or python3"):
        start_job(runner, make_job("true"), WAIT_TIMEOUT)
    assert not (tmp_path / "jobs").exists()
    runner.close()


def test_garbled_job_status_raises_an_unexpected_output_error(make_job):
    class GarbledRunner(LocalRunner):
        def run(self, argv, **options):
            return super().run(("echo", "etcdtui-job 1 running maybe"), **options)

    runner = GarbledRunner()
    with pytest.raises(UnexpectedOutput, match="unreadable"):
        poll_job(runner, make_job("true"))
    runner.close()


def test_greeting_of_the_login_shell_is_not_part_of_the_job_output(make_job):
    class GreetingRunner(LocalRunner):
        def run(self, argv, **options):
            return super().run(("sh", "-c", 'echo "Welcome!"; exec "$@"', "sh", *argv), **options)

    runner = GreetingRunner()
    job = make_job("echo", "hello")
    assert start_job(runner, job, WAIT_TIMEOUT) == "started"
    assert wait_for_job_end(runner, job).stdout == b"hello\n"
    runner.close()


def test_job_survives_the_loss_of_its_connection(tmp_path, make_job):
    if not SSHD:
        pytest.skip("no sshd on this machine")
    with stop_on_exit(Sshd(tmp_path / "server")) as server:
        runner = server.runner()
        os.mkfifo(gate := tmp_path / "gate")
        job = make_job("sh", "-c", f"cat {gate}; echo survived")
        start_job(runner, job, WAIT_TIMEOUT)
        server.signal(signal.SIGKILL, *server.sessions())
        poll_until(lambda: not is_connected(runner))
        runner.close()
        runner = server.runner()
        assert poll_job(runner, job).state == "running"
        gate.write_text("")
        assert wait_for_job_end(runner, job).stdout == b"survived\n"
        runner.close()


def test_jobs_directory_is_created_with_mode_700(runner, tmp_path):
    job = Job("job-1", str(tmp_path / "var" / "tmp" / "jobs") + "/", ("true",))
    start_job(runner, job, WAIT_TIMEOUT)
    wait_for_job_end(runner, job)
    assert (tmp_path / "var" / "tmp" / "jobs").stat().st_mode & 0o777 == 0o700


def make_symlink(directory):
    directory.with_name("elsewhere").mkdir(0o700)
    directory.symlink_to(directory.with_name("elsewhere"))


def make_dangling_symlink(directory):
    directory.symlink_to(directory.with_name("nowhere"))


def make_regular_file(directory):
    directory.write_text("")


def make_group_writable(directory):
    directory.mkdir()
    directory.chmod(0o770)


def make_writable_by_all(directory):
    directory.mkdir()
    directory.chmod(0o1707)


def make_owned_by_other_user(directory):
    if os.getuid() != 0:
        pytest.skip("only root can change the owner of a directory")
    directory.mkdir(0o700)
    os.chown(directory, 65534, 65534)


@pytest.mark.parametrize("slash", ["", "/"])
@pytest.mark.parametrize(
    ("make", "message"),
    [
        (make_symlink, "symbolic link"),
        (make_dangling_symlink, "symbolic link"),
        (make_regular_file, "not a directory"),
        (make_group_writable, "others may write"),
        (make_writable_by_all, "others may write"),
        (make_owned_by_other_user, "belongs to user 65534"),
    ],
)
def test_jobs_directory_that_is_not_private_is_refused(tmp_path, make, message, slash):
    directory = tmp_path / "jobs"
    make(directory)
    runner = LocalRunner()
    job = Job("job-1", f"{directory}{slash}", ("true",))
    try:
        for call in (
            lambda: start_job(runner, job, WAIT_TIMEOUT),
            lambda: poll_job(runner, job),
            lambda: cancel_job(runner, job, WAIT_TIMEOUT),
            lambda: remove_job_record(runner, job, WAIT_TIMEOUT),
        ):
            with pytest.raises(CommandFailed, match=message) as caught:
                call()
            assert caught.value.hint
    finally:
        runner.close()
    assert not directory.is_dir() or list(directory.iterdir()) == []
    assert not directory.with_name("nowhere").exists()
