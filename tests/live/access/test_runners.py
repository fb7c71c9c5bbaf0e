"""The contract of every Runner: local, OpenSSH's sshd, a paramiko server, and a pod in a lab."""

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
from tests.live.ssh_servers import SSHD, ParamikoServer, Sshd, find_processes
from tests.support.waiting import (
    HANG_SECONDS,
    NO_HANG_SECONDS,
    WAIT_TIMEOUT,
    assert_does_not_hang,
    poll_until,
)

pytestmark = [pytest.mark.live, pytest.mark.tier("ci")]


@pytest.fixture(scope="module", params=["local", "sshd", "paramiko", "pod"])
def make_runner(request, tmp_path_factory):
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
def runner(make_runner):
    runner = make_runner()
    yield runner
    runner.close()


def make_unique_seconds() -> str:
    """Return a sleep duration that no other process on this machine uses."""
    return f"6{random.randrange(10**6)}"


def test_command_returns_its_status_stdout_and_stderr(runner):
    result = runner.run(("sh", "-c", "echo out; echo err >&2; exit 3"), timeout=WAIT_TIMEOUT)
    assert (result.status, result.stdout, result.stderr) == (3, b"out\n", b"err\n")
    assert result.argv == ("sh", "-c", "echo out; echo err >&2; exit 3")


def test_unknown_command_returns_status_127(runner):
    result = runner.run(("no-such-command",), timeout=WAIT_TIMEOUT)
    assert result.status == 127
    assert b"no-such-command" in result.stderr


@settings(max_examples=15, suppress_health_check=[HealthCheck.function_scoped_fixture])
@given(st.lists(st.text(st.characters(exclude_characters="\0", exclude_categories=("Cs",))), max_size=4))
def test_arguments_arrive_unchanged(runner, arguments):
    result = runner.run(("printf", "%s\\0", "", *arguments), timeout=WAIT_TIMEOUT)
    assert result.stdout_text().split("\0")[1:-1] == arguments


def test_large_stdout_and_stderr_do_not_deadlock(runner):
    script = "head -c 3000000 /dev/zero; head -c 3000000 /dev/zero >&2; echo end"
    result = runner.run(("sh", "-c", script), timeout=WAIT_TIMEOUT)
    assert (len(result.stdout), len(result.stderr)) == (3000004, 3000000)


def test_large_input_is_echoed_back_unchanged(runner):
    data = random.randbytes(5_000_000)
    assert runner.run(("cat",), timeout=WAIT_TIMEOUT, stdin=data).stdout == data


def test_command_succeeds_without_reading_its_input(runner):
    assert runner.run(("true",), timeout=WAIT_TIMEOUT, stdin=b"x" * 3_000_000).ok


def test_stdin_is_closed_when_no_input_is_given(runner):
    assert runner.run(("cat",), timeout=WAIT_TIMEOUT).stdout == b""


@pytest.mark.parametrize("script", ["exec sleep {}", "while :; do echo x; sleep 0.1; done; sleep {}"])
def test_timeout_ends_a_command_even_if_it_keeps_printing(runner, script):
    seconds = make_unique_seconds()
    runner.run(("true",), timeout=WAIT_TIMEOUT)
    with assert_does_not_hang(), pytest.raises(TimedOut, match="did not finish within 2 s"):
        runner.run(("sh", "-c", script.format(seconds)), timeout=2)
    poll_until(lambda: not find_processes("sleep", seconds))


def test_output_beyond_the_limit_raises_an_error(runner):
    with pytest.raises(UnexpectedOutput, match="more than 100000 bytes"):
        runner.run(("yes",), timeout=WAIT_TIMEOUT, limit=100_000)


def test_stream_sends_and_receives_until_it_is_closed(runner):
    stream = runner.stream(("sh", "-c", "echo start >&2; cat; exit 4"), timeout=WAIT_TIMEOUT)
    stream.send(b"one\n", WAIT_TIMEOUT)
    assert stream.receive(WAIT_TIMEOUT) == b"one\n"
    assert stream.status() is None
    with pytest.raises(TimedOut, match="sent no output"):
        stream.receive(0.1)
    stream.send(b"two\n", WAIT_TIMEOUT)
    assert stream.receive(WAIT_TIMEOUT) == b"two\n"

    def has_stderr() -> bool:
        with contextlib.suppress(TimedOut):  # stderr arrives separately, during a receive
            stream.receive(0.05)
        return stream.stderr() == b"start\n"

    poll_until(has_stderr)
    stream.close()
    stream.close()
    with pytest.raises(Unreachable):
        stream.receive(WAIT_TIMEOUT)
    with pytest.raises(Unreachable):
        stream.send(b"x", WAIT_TIMEOUT)


def test_finished_stream_reports_its_status_and_stderr(runner):
    stream = runner.stream(("sh", "-c", "echo all; echo why >&2; exit 7"), timeout=WAIT_TIMEOUT)
    output = b""
    while block := stream.receive(WAIT_TIMEOUT):
        output += block
    assert output == b"all\n"
    poll_until(lambda: stream.status() == 7)
    assert stream.stderr() == b"why\n"
    stream.close()


def test_stream_that_floods_stderr_still_delivers_its_stdout(runner):
    stream = runner.stream(("sh", "-c", "head -c 12000000 /dev/zero >&2; echo out"), timeout=WAIT_TIMEOUT)
    assert stream.receive(WAIT_TIMEOUT) == b"out\n"
    assert len(stream.stderr()) == 65536
    stream.close()


def test_stream_delivers_30_mb_of_output(runner):
    stream = runner.stream(("head", "-c", "30000000", "/dev/zero"), timeout=WAIT_TIMEOUT)
    size = 0
    while block := stream.receive(WAIT_TIMEOUT):
        size += len(block)
    assert size == 30_000_000
    stream.close()


def test_send_times_out_when_the_command_does_not_read(runner):
    stream = runner.stream(("sleep", "20"), timeout=WAIT_TIMEOUT)
    with pytest.raises(TimedOut, match="accepted no more input"):
        stream.send(bytes(30_000_000), 0.5)
    stream.close()


@pytest.mark.parametrize("call", ["run", "receive"])
def test_closing_a_runner_from_another_thread_ends_its_pending_calls_at_once(make_runner, call):
    runner = make_runner()
    stream = runner.stream(("cat",), timeout=WAIT_TIMEOUT)
    started, sleep = threading.Event(), ("sleep", f"90.{make_unique_seconds()}")
    errors: list[BaseException] = []

    def work() -> None:
        started.set()
        try:
            # The host ends the command by itself, shortly after the test's own limit.
            stream.receive(HANG_SECONDS) if call == "receive" else runner.run(sleep, timeout=90)
        except BaseException as exc:
            errors.append(exc)

    thread = threading.Thread(target=work)
    thread.start()
    started.wait()
    if call == "run":
        poll_until(lambda: find_processes(*sleep))
    time.sleep(0.2)  # until the call waits for output; there is no signal for that
    runner.close()
    thread.join(NO_HANG_SECONDS)
    assert isinstance(errors[0], Unreachable)
    assert re.search("etcdtui has disconnected|etcdtui closed|stopped by etcdtui", str(errors[0]))
    stream.close()
    with pytest.raises(Unreachable, match="disconnected from that host"):
        runner.run(("true",), timeout=WAIT_TIMEOUT)


def test_command_wrapped_to_exit_on_eof_ends_when_its_stream_is_closed(runner):
    seconds = make_unique_seconds()
    stream = runner.stream(wrap_to_exit_on_eof(("sleep", seconds)), timeout=WAIT_TIMEOUT)
    poll_until(lambda: find_processes("sleep", seconds))
    stream.close()
    poll_until(lambda: not find_processes("sleep", seconds))


def test_command_wrapped_to_exit_on_eof_passes_data_and_status_through(runner):
    stream = runner.stream(
        wrap_to_exit_on_eof(("sh", "-c", "read a; echo got $a; exit 5")), timeout=WAIT_TIMEOUT
    )
    stream.send(b"this\n", WAIT_TIMEOUT)
    assert stream.receive(WAIT_TIMEOUT) == b"got this\n"
    assert stream.receive(WAIT_TIMEOUT) == b""
    poll_until(lambda: stream.status() == 5)
    stream.close()


def test_ping_measures_the_round_trip_and_works_again_after_being_closed(runner):
    echo = Ping(runner)
    started = time.monotonic()
    trips = [echo.ping(WAIT_TIMEOUT) for _ in range(5)]
    assert min(trips) > 0 and sum(trips) <= time.monotonic() - started
    echo.close()
    assert echo.ping(WAIT_TIMEOUT) > 0
    echo.close()


def test_runner_serves_16_threads_concurrently(runner):
    answers: list[bytes] = []

    def work(number: int) -> None:
        answers.append(runner.run(("sh", "-c", f"sleep 0.2; echo {number}"), timeout=WAIT_TIMEOUT).stdout)

    threads = [threading.Thread(target=work, args=(n,)) for n in range(16)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    assert sorted(answers) == sorted(b"%d\n" % n for n in range(16))


def test_closed_runner_leaks_no_file_descriptors(make_runner):
    def list_open_files() -> set[tuple[str, int]]:
        """Return identities, not a count: files that earlier tests left open may be closed meanwhile."""
        descriptors = set()
        for fd in os.listdir("/proc/self/fd"):
            with contextlib.suppress(OSError):  # closed since it was listed
                descriptors.add((fd, os.fstat(int(fd)).st_ino))
        return descriptors

    def use_runner() -> None:
        runner = make_runner()
        runner.run(("true",), timeout=WAIT_TIMEOUT)
        runner.stream(("cat",), timeout=WAIT_TIMEOUT).close()
        runner.close()

    use_runner()  # the first use may open files that the process keeps
    before = list_open_files()
    for _ in range(3):
        use_runner()
    if make_runner is LocalRunner:
        poll_until(lambda: list_open_files() <= before, "a file stays open")
    else:
        poll_until(lambda: len(list_open_files() - before) <= 2)
