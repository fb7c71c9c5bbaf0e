"""LocalRunner. Behaviour that all runners share is tested in tests/live."""

import signal
import time

import pytest

from etcdtui.child_processes.processes import wait_for_exit
from etcdtui.errors import TimedOut
from etcdtui.remote.local import LocalRunner
from etcdtui.remote.local_process import LocalProcess
from tests.support.waiting import WAIT_TIMEOUT, make_processes_wait_for, poll_until


def is_running(pid: str) -> bool:
    """Return whether the process exists and is not a zombie."""
    return not wait_for_exit([int(pid)], 0)


@pytest.fixture
def runner():
    runner = LocalRunner("here")
    yield runner
    runner.close()


def test_runner_exposes_its_host_name(runner):
    assert runner.host == "here"


def test_command_killed_by_a_signal_exits_with_128_plus_the_signal(runner):
    assert runner.run(("sh", "-c", "kill -9 $$"), timeout=WAIT_TIMEOUT).status == 128 + signal.SIGKILL


def test_unexecutable_and_missing_commands_exit_with_126_and_127(runner, tmp_path):
    file = tmp_path / "file"
    file.write_text("")
    assert runner.run((str(file),), timeout=WAIT_TIMEOUT).status == 126
    assert runner.run((str(tmp_path / "none"),), timeout=WAIT_TIMEOUT).status == 127


def test_timeout_kills_all_processes_even_if_they_ignore_sigterm(runner, tmp_path, monkeypatch):
    pids = tmp_path / "pids"
    make_processes_wait_for(pids, monkeypatch)
    script = f"trap '' TERM; sleep 60 & echo $! $$ >{pids}; wait; wait; sleep 60"
    with pytest.raises(TimedOut, match=r"On here, sh -c .* did not finish within 0\.5 s"):
        runner.run(("sh", "-c", script), timeout=0.5)
    poll_until(lambda: not any(is_running(pid) for pid in pids.read_text().split()))


def test_background_child_that_keeps_stdout_open_causes_a_timeout(runner):
    with pytest.raises(TimedOut):
        runner.run(("sh", "-c", "sleep 60 &"), timeout=0.3)
    assert runner.run(("sh", "-c", "sleep 60 >/dev/null 2>&1 & kill $!"), timeout=WAIT_TIMEOUT).ok


def test_finished_commands_output_is_returned_even_after_the_deadline(runner, monkeypatch):
    """After Ctrl-Z, the deadline has passed but the output is still waiting to be read."""
    wait = LocalProcess.wait_for_io

    def wait_past_deadline(process, deadline, writing=False):
        ready = wait(process, WAIT_TIMEOUT + time.monotonic(), writing)
        poll_until(lambda: time.monotonic() > deadline)
        return ready

    monkeypatch.setattr(LocalProcess, "wait_for_io", wait_past_deadline)
    assert runner.run(("echo", "done"), timeout=0.2).stdout_text() == "done\n"
