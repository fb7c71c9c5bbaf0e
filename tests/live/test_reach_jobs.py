"""Jobs that outlive their connection: locally, through sshd, and on hosts with few tools."""

from __future__ import annotations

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
from tests.live.reach_sshd import SSHD, Sshd, connected, running, stopping
from tests.waiting import until

pytestmark = pytest.mark.live

TOOLS = (
    *("sh", "sleep", "cat", "echo", "date", "mkdir", "mv", "rm", "head", "tail", "wc", "sed", "awk"),
    *("ps", "tr", "kill", "true", "printf", "ls", "id"),
)


class FewTools(LocalRunner):
    """This machine with only some programs on its PATH."""

    def __init__(self, folder: Path, *more: str) -> None:
        super().__init__("bare")
        folder.mkdir()
        for name in (*TOOLS, *more):
            # This interpreter itself: what the PATH calls python3 may be a wrapper that needs other tools.
            path = os.path.realpath(sys.executable) if name == "python3" else shutil.which(name)
            if path:
                (folder / name).symlink_to(path)
        self.path = str(folder)

    def run(self, argv, **options):
        return super().run(("/usr/bin/env", f"PATH={self.path}", *argv), **options)


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    if not SSHD:
        pytest.skip("no sshd on this machine")
    with stopping(Sshd(tmp_path_factory.mktemp("server"))) as server:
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
        runner = FewTools(tmp_path / "bin", request.param)
    yield runner
    runner.close()


@pytest.fixture
def job(tmp_path):
    def make(*argv: str, id: str = "job-1") -> Job:
        return Job(id, str(tmp_path / "jobs"), argv)

    return make


def until_ended(runner, job, **options):
    until(lambda: poll_job(runner, job).state != "running")
    return poll_job(runner, job, **options)


def unique() -> str:
    return f"6{random.randrange(10**6)}"


def test_a_job_from_start_to_end(runner, job, tmp_path):
    os.mkfifo(gate := tmp_path / "gate")
    began = int(time.time()) - 1
    it = job("sh", "-c", f"echo err >&2; echo one; cat {gate}; printf '\\0\\377'; exit 5")
    assert poll_job(runner, it).state == "absent"
    assert start_job(runner, it, 10) == "started"
    assert start_job(runner, it, 10) == "already"
    until(lambda: poll_job(runner, it).stdout)
    first = poll_job(runner, it)
    assert (first.state, first.status, first.stdout, first.stderr) == ("running", None, b"one\n", b"err\n")
    gate.write_text("")
    until(lambda: poll_job(runner, it).state == "ended")
    last = poll_job(runner, it, first.stdout_offset, first.stderr_offset)
    assert (last.state, last.status, last.stdout, last.stderr) == ("ended", 5, b"\0\xff", b"")
    assert last.stdout_offset == 6
    assert 0 <= last.elapsed <= time.time() - began
    assert abs(last.started - time.time()) < 20
    assert start_job(runner, it, 10) == "already"
    assert Path(it.directory, it.id).stat().st_mode & 0o777 == 0o700
    remove_job_record(runner, it, 10)
    assert poll_job(runner, it).state == "absent"


def test_same_command_started_twice_at_once_runs_once(job):
    runner, both = LocalRunner(), [job("sleep", "600", id=name) for name in ("one", "other")]
    with ThreadPoolExecutor() as pool:
        starts = [pool.submit(start_job, runner, it, 60) for it in both]
    states = sorted(poll_job(runner, it).state for it in both)
    for it in both:
        cancel_job(runner, it, 60)
    assert states == ["absent", "running"]
    assert [isinstance(one.exception(), CommandFailed) for one in starts].count(True) == 1


def test_words_arrive_as_they_are(runner, job):
    words = ("", "a b", "c'd\"e", "$HOME", "new\nline", "*", "ü")
    it = job("printf", "%s\\0", *words)
    start_job(runner, it, 10)
    assert until_ended(runner, it).stdout.decode().split("\0")[:-1] == list(words)
    record = Path(it.directory, it.id, "argv").read_bytes()
    assert tuple(record.decode().split("\0")[:-1]) == it.argv


def test_much_output_comes_in_parts(runner, job):
    it = job("sh", "-c", "head -c 600000 /dev/zero; head -c 1000 /dev/zero >&2")
    start_job(runner, it, 10)
    until_ended(runner, it)
    out = err = looks = 0
    more = True
    while more:
        state = poll_job(runner, it, out, err)
        assert len(state.stdout) + len(state.stderr) <= MAX_POLL_OUTPUT_BYTES
        out, err, more, looks = state.stdout_offset, state.stderr_offset, state.has_more_output, looks + 1
    assert (out, err, looks) == (600000, 1000, 3)


def test_progress_is_measured(runner, job, tmp_path):
    (tmp_path / "snapshot_a.db").write_bytes(bytes(1000))
    (tmp_path / "snapshot_b.tar").write_bytes(bytes(234))
    (tmp_path / "other").write_bytes(bytes(99))
    it = job("true")
    start_job(runner, it, 10)
    assert poll_job(runner, it, measure_prefix=str(tmp_path / "snapshot_")).measured_bytes == 1234
    assert poll_job(runner, it, measure_prefix=str(tmp_path / "none_")).measured_bytes == 0
    assert poll_job(runner, it).measured_bytes is None
    (tmp_path / "member.part/snap").mkdir(parents=True)
    (tmp_path / "member.part/wal").mkdir()
    (tmp_path / "member.part/snap/db").write_bytes(bytes(400))
    (tmp_path / "member.part/wal/0 1.wal").write_bytes(bytes(64))
    assert poll_job(runner, it, measure_prefix=str(tmp_path / "member.part")).measured_bytes == 464, (
        "a directory counts with everything in it"
    )


def test_cancel_ends_everything_it_started(runner, job):
    mark = unique()
    it = job("sh", "-c", f"sleep {mark} & sleep {mark}")
    start_job(runner, it, 10)
    until(lambda: len(running("sleep", mark)) == 2)
    with pytest.raises(NotAllowed, match="is still running"):
        remove_job_record(runner, it, 10)
    state = cancel_job(runner, it, 20)
    assert (state.state, state.status) == ("ended", 143)
    until(lambda: not running("sleep", mark))
    assert cancel_job(runner, it, 20).status == 143
    remove_job_record(runner, it, 10)


def test_cancel_by_force(runner, job):
    mark = unique()
    it = job("sh", "-c", f"trap '' TERM; echo ready; sleep {mark}; sleep {mark}; sleep {mark}")
    start_job(runner, it, 10)
    until(lambda: poll_job(runner, it).stdout)
    state = cancel_job(runner, it, 20, grace_seconds=1)
    assert (state.state, state.status) == ("ended", 137)
    until(lambda: not running("sleep", mark))


def test_a_killed_job_vanished(runner, job):
    mark = unique()
    it = job("sleep", mark)
    start_job(runner, it, 10)
    until(lambda: running("sleep", mark))
    wrapper = int(Path(it.directory, it.id, "pid").read_text().split()[0])
    os.kill(wrapper, signal.SIGKILL)
    # Its child is still running, so the job has not vanished.
    assert poll_job(runner, it).state == "running"
    os.kill(running("sleep", mark)[0], signal.SIGKILL)
    until(lambda: poll_job(runner, it).state == "vanished")
    assert poll_job(runner, it).status is None
    remove_job_record(runner, it, 10)


def test_a_job_that_a_busy_host_is_still_starting_runs(runner, job):
    """If it were reported as vanished, it would be started a second time."""
    it = job("sleep", unique())
    record = Path(it.directory, it.id)
    record.parent.mkdir(mode=0o700)
    record.mkdir()
    for ago, state in ((20, "running"), (100, "vanished")):
        (record / "start").write_text(f"{int(time.time()) - ago}\n")
        assert poll_job(runner, it).state == state


def test_a_job_from_before_a_restart_vanished(runner, job):
    """Its PID now belongs to another process, and its token to another boot."""
    it = job("sleep", unique())
    start_job(runner, it, 10)
    record = Path(it.directory, it.id, "pid")
    pid, token = record.read_text().split()
    record.write_text(f"{pid} 0000{token[4:]}\n")
    assert poll_job(runner, it).state == "vanished"
    record.write_text(f"{pid} {token}\n")
    cancel_job(runner, it, 20)


def test_who_started_a_job_stands_beside_it(runner, job):
    it = job("true")
    start_job(runner, it, 10, started_by="anna@laptop\nx")
    assert Path(it.directory, it.id, "by").read_text() == "anna@laptop x\n"
    until_ended(runner, it)


def test_a_record_that_cannot_be_written(runner, job, tmp_path):
    (tmp_path / "file").write_text("")
    it = Job("x", str(tmp_path / "file" / "jobs"), ("true",))
    with pytest.raises(CommandFailed, match=r"the job x was not started in .*directory"):
        start_job(runner, it, 10)


def test_a_host_without_a_way_to_detach(tmp_path, job):
    runner = FewTools(tmp_path / "bin")
    with pytest.raises(CommandFailed, match="without setsid, perl or python3"):
        start_job(runner, job("true"), 10)
    assert not (tmp_path / "jobs").exists()
    runner.close()


def test_an_answer_that_makes_no_sense(job):
    class Liar(LocalRunner):
        def run(self, argv, **options):
            return super().run(("echo", "etcdtui-job 1 running maybe"), **options)

    runner = Liar()
    with pytest.raises(UnexpectedOutput, match="unreadable"):
        poll_job(runner, job("true"))
    runner.close()


def test_a_login_shell_that_talks(job):
    class Talker(LocalRunner):
        def run(self, argv, **options):
            return super().run(("sh", "-c", 'echo "Welcome!"; exec "$@"', "sh", *argv), **options)

    runner = Talker()
    it = job("echo", "hello")
    assert start_job(runner, it, 10) == "started"
    assert until_ended(runner, it).stdout == b"hello\n"
    runner.close()


def test_a_job_survives_its_connection(tmp_path, job):
    if not SSHD:
        pytest.skip("no sshd on this machine")
    with stopping(Sshd(tmp_path / "server")) as server:
        runner = server.runner()
        os.mkfifo(gate := tmp_path / "gate")
        it = job("sh", "-c", f"cat {gate}; echo survived")
        start_job(runner, it, 10)
        server.signal(signal.SIGKILL, *server.sessions())
        until(lambda: not connected(runner))
        runner.close()
        runner = server.runner()
        assert poll_job(runner, it).state == "running"
        gate.write_text("")
        assert until_ended(runner, it).stdout == b"survived\n"
        runner.close()


def test_the_folder_of_the_jobs_is_made_for_us_alone(runner, tmp_path):
    it = Job("job-1", str(tmp_path / "var" / "tmp" / "jobs") + "/", ("true",))
    start_job(runner, it, 10)
    until_ended(runner, it)
    assert (tmp_path / "var" / "tmp" / "jobs").stat().st_mode & 0o777 == 0o700


def a_link(folder):
    folder.with_name("elsewhere").mkdir(0o700)
    folder.symlink_to(folder.with_name("elsewhere"))


def a_link_to_nothing(folder):
    folder.symlink_to(folder.with_name("nowhere"))


def a_file(folder):
    folder.write_text("")


def for_the_group(folder):
    folder.mkdir()
    folder.chmod(0o770)


def for_the_world(folder):
    folder.mkdir()
    folder.chmod(0o1707)


def anothers(folder):
    if os.getuid() != 0:
        pytest.skip("only root can change the owner of a directory")
    folder.mkdir(0o700)
    os.chown(folder, 65534, 65534)


@pytest.mark.parametrize("slash", ["", "/"])
@pytest.mark.parametrize(
    ("make", "words"),
    [
        (a_link, "symbolic link"),
        (a_link_to_nothing, "symbolic link"),
        (a_file, "not a directory"),
        (for_the_group, "others may write"),
        (for_the_world, "others may write"),
        (anothers, "belongs to user 65534"),
    ],
)
def test_a_folder_that_is_not_ours_alone_is_refused(tmp_path, make, words, slash):
    folder = tmp_path / "jobs"
    make(folder)
    runner = LocalRunner()
    it = Job("job-1", f"{folder}{slash}", ("true",))
    try:
        for ask in (
            lambda: start_job(runner, it, 10),
            lambda: poll_job(runner, it),
            lambda: cancel_job(runner, it, 10),
            lambda: remove_job_record(runner, it, 10),
        ):
            with pytest.raises(CommandFailed, match=words) as caught:
                ask()
            assert caught.value.hint
    finally:
        runner.close()
    assert not folder.is_dir() or list(folder.iterdir()) == []
    assert not folder.with_name("nowhere").exists()
