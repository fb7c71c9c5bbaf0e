"""The contract of every Runner: local, OpenSSH's sshd, a paramiko server, and a pod in a lab."""

from __future__ import annotations

import contextlib
import os
import random
import re
import threading
import time

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from etcdtui.errors import TimedOut, UnexpectedOutput, Unreachable
from etcdtui.remote.command_wrapping import wrap_to_exit_on_eof
from etcdtui.remote.kubernetes.api_client import ApiClient
from etcdtui.remote.kubernetes.pod_exec import ExecTarget
from etcdtui.remote.kubernetes.pod_runner import PodRunner
from etcdtui.remote.local import LocalRunner
from etcdtui.remote.ping import Ping
from tests.live.labs import Lab
from tests.live.reach_sshd import SSHD, ParamikoServer, Sshd, running
from tests.waiting import GIVE_UP, HANGS, SOON, soon, until

pytestmark = pytest.mark.live


@pytest.fixture(scope="module", params=["local", "sshd", "paramiko", "pod"])
def place(request, tmp_path_factory):
    if request.param == "local":
        yield LocalRunner
        return
    if request.param == "pod":
        with Lab(nodes=1, ssh="none", keys=0, release="newest") as lab:
            api = ApiClient(str(lab.directory / "kubeconfig"))
            api.load()
            pod = ExecTarget("masternode1", "openshift-etcd", "etcd-masternode1", "etcdctl")
            yield lambda: PodRunner(pod, lambda: api)
            api.close()
        return
    if request.param == "sshd" and not SSHD:
        pytest.skip("no sshd on this machine")
    server = (Sshd if request.param == "sshd" else ParamikoServer)(tmp_path_factory.mktemp("server"))
    yield server.runner
    server.stop()


@pytest.fixture
def runner(place):
    runner = place()
    yield runner
    runner.close()


def unique() -> str:
    """Return a sleep duration that no other process on this machine uses."""
    return f"6{random.randrange(10**6)}"


def test_a_command_answers_with_status_and_both_outputs(runner):
    done = runner.run(("sh", "-c", "echo out; echo err >&2; exit 3"), timeout=GIVE_UP)
    assert (done.status, done.stdout, done.stderr) == (3, b"out\n", b"err\n")
    assert done.argv == ("sh", "-c", "echo out; echo err >&2; exit 3")


def test_an_unknown_command_is_a_status(runner):
    done = runner.run(("no-such-command",), timeout=GIVE_UP)
    assert done.status == 127
    assert b"no-such-command" in done.stderr


@settings(max_examples=15, suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(st.lists(st.text(st.characters(exclude_characters="\0", exclude_categories=("Cs",))), max_size=4))
def test_words_arrive_as_they_are(runner, words):
    done = runner.run(("printf", "%s\\0", "", *words), timeout=GIVE_UP)
    assert done.stdout_text().split("\0")[1:-1] == words


def test_much_on_both_outputs_does_not_deadlock(runner):
    script = "head -c 3000000 /dev/zero; head -c 3000000 /dev/zero >&2; echo end"
    done = runner.run(("sh", "-c", script), timeout=GIVE_UP)
    assert (len(done.stdout), len(done.stderr)) == (3000004, 3000000)


def test_much_input_comes_back(runner):
    data = random.randbytes(5_000_000)
    assert runner.run(("cat",), timeout=GIVE_UP, stdin=data).stdout == data


def test_input_that_nobody_reads_is_no_error(runner):
    assert runner.run(("true",), timeout=GIVE_UP, stdin=b"x" * 3_000_000).ok


def test_input_ends(runner):
    assert runner.run(("cat",), timeout=GIVE_UP).stdout == b""


@pytest.mark.parametrize("script", ["exec sleep {}", "while :; do echo x; sleep 0.1; done; sleep {}"])
def test_the_deadline_is_absolute_and_nothing_stays(runner, script):
    mark = unique()
    runner.run(("true",), timeout=GIVE_UP)
    with soon(), pytest.raises(TimedOut, match="did not finish within 1 s"):
        runner.run(("sh", "-c", script.format(mark)), timeout=1)
    until(lambda: not running("sleep", mark))


def test_output_is_bounded(runner):
    with pytest.raises(UnexpectedOutput, match="more than 100000 bytes"):
        runner.run(("yes",), timeout=GIVE_UP, limit=100_000)


def test_a_stream_talks_and_ends(runner):
    stream = runner.stream(("sh", "-c", "echo start >&2; cat; exit 4"), timeout=GIVE_UP)
    stream.send(b"one\n", GIVE_UP)
    assert stream.receive(GIVE_UP) == b"one\n"
    assert stream.status() is None
    with pytest.raises(TimedOut, match="sent no output"):
        stream.receive(0.1)
    stream.send(b"two\n", GIVE_UP)
    assert stream.receive(GIVE_UP) == b"two\n"

    def complained() -> bool:
        with contextlib.suppress(TimedOut):  # stderr arrives separately, during a receive
            stream.receive(0.05)
        return stream.stderr() == b"start\n"

    until(complained)
    stream.close()
    stream.close()
    with pytest.raises(Unreachable):
        stream.receive(GIVE_UP)
    with pytest.raises(Unreachable):
        stream.send(b"x", GIVE_UP)


def test_a_stream_tells_its_end_and_status(runner):
    stream = runner.stream(("sh", "-c", "echo all; echo why >&2; exit 7"), timeout=GIVE_UP)
    got = b""
    while block := stream.receive(GIVE_UP):
        got += block
    assert got == b"all\n"
    until(lambda: stream.status() == 7)
    assert stream.stderr() == b"why\n"
    stream.close()


def test_a_stream_that_floods_its_errors_still_gives_its_output(runner):
    stream = runner.stream(("sh", "-c", "head -c 12000000 /dev/zero >&2; echo out"), timeout=GIVE_UP)
    assert stream.receive(GIVE_UP) == b"out\n"
    assert len(stream.stderr()) == 65536
    stream.close()


def test_a_stream_carries_much(runner):
    stream = runner.stream(("head", "-c", "30000000", "/dev/zero"), timeout=GIVE_UP)
    size = 0
    while block := stream.receive(GIVE_UP):
        size += len(block)
    assert size == 30_000_000
    stream.close()


def test_a_stream_takes_no_more_than_is_read(runner):
    stream = runner.stream(("sleep", "20"), timeout=GIVE_UP)
    with pytest.raises(TimedOut, match="accepted no more input"):
        stream.send(bytes(30_000_000), 0.5)
    stream.close()


@pytest.mark.parametrize("call", ["run", "receive"])
def test_close_from_another_thread_ends_calls_at_once(place, call):
    runner = place()
    stream = runner.stream(("cat",), timeout=GIVE_UP)
    started = threading.Event()
    ended: list[BaseException] = []

    def work() -> None:
        started.set()
        try:
            # The host ends the command by itself, shortly after the test's own limit.
            stream.receive(HANGS) if call == "receive" else runner.run(("sleep", "90"), timeout=90)
        except BaseException as exc:
            ended.append(exc)

    thread = threading.Thread(target=work)
    thread.start()
    started.wait()
    time.sleep(0.2)  # until the call has really started; there is no signal for that
    runner.close()
    thread.join(SOON)
    assert isinstance(ended[0], Unreachable)
    assert re.search("etcdtui has disconnected|etcdtui closed|stopped by etcdtui", str(ended[0]))
    stream.close()
    with pytest.raises(Unreachable, match="disconnected from that host"):
        runner.run(("true",), timeout=GIVE_UP)


def test_a_tethered_command_ends_with_its_input(runner):
    mark = unique()
    stream = runner.stream(wrap_to_exit_on_eof(("sleep", mark)), timeout=GIVE_UP)
    until(lambda: running("sleep", mark))
    stream.close()
    until(lambda: not running("sleep", mark))


def test_a_tethered_command_passes_bytes_and_status(runner):
    stream = runner.stream(wrap_to_exit_on_eof(("sh", "-c", "read a; echo got $a; exit 5")), timeout=GIVE_UP)
    stream.send(b"this\n", GIVE_UP)
    assert stream.receive(GIVE_UP) == b"got this\n"
    assert stream.receive(GIVE_UP) == b""
    until(lambda: stream.status() == 5)
    stream.close()


def test_echo_measures_the_way(runner):
    echo = Ping(runner)
    trips = [echo.ping(GIVE_UP) for _ in range(5)]
    assert all(0 < trip < 1 for trip in trips)
    echo.close()
    assert echo.ping(GIVE_UP) > 0
    echo.close()


def test_many_threads_at_once(runner):
    answers: list[bytes] = []

    def work(number: int) -> None:
        answers.append(runner.run(("sh", "-c", f"sleep 0.2; echo {number}"), timeout=GIVE_UP).stdout)

    threads = [threading.Thread(target=work, args=(n,)) for n in range(16)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert sorted(answers) == sorted(b"%d\n" % n for n in range(16))


def test_nothing_is_left_open(place):
    def open_files() -> set[tuple[str, int]]:
        """Return identities, not a count: files that earlier tests left open may be closed meanwhile."""
        found = set()
        for fd in os.listdir("/proc/self/fd"):
            with contextlib.suppress(OSError):  # closed since it was listed
                found.add((fd, os.fstat(int(fd)).st_ino))
        return found

    def once() -> None:
        runner = place()
        runner.run(("true",), timeout=GIVE_UP)
        runner.stream(("cat",), timeout=GIVE_UP).close()
        runner.close()

    once()
    until(lambda: threading.active_count() <= 40)
    before = open_files()
    for _ in range(3):
        once()
    if place is LocalRunner:
        until(lambda: open_files() <= before, "a file stays open")
    else:
        until(lambda: len(open_files() - before) <= 2)
