"""LocalRunner. Behaviour that all runners share is tested in tests/live."""

from __future__ import annotations

import signal
import time

import pytest

from etcdtui.child_processes.processes import wait_for_exit
from etcdtui.errors import TimedOut
from etcdtui.remote.local import LocalRunner
from etcdtui.remote.local_process import LocalProcess
from tests.waiting import GIVE_UP, until


def lives(pid: str) -> bool:
    """Return whether the process exists and is not a zombie."""
    return not wait_for_exit([int(pid)], 0)


@pytest.fixture
def runner():
    runner = LocalRunner("here")
    yield runner
    runner.close()


def test_it_has_a_name(runner):
    assert runner.host == "here"


def test_a_signal_is_told_as_a_shell_does(runner):
    assert runner.run(("sh", "-c", "kill -9 $$"), timeout=GIVE_UP).status == 128 + signal.SIGKILL


def test_what_cannot_be_started_is_a_status(runner, tmp_path):
    file = tmp_path / "file"
    file.write_text("")
    assert runner.run((str(file),), timeout=GIVE_UP).status == 126
    assert runner.run((str(tmp_path / "none"),), timeout=GIVE_UP).status == 127


def test_those_who_do_not_listen_are_killed_with_the_rest(runner, tmp_path):
    pids = tmp_path / "pids"
    script = f"trap '' TERM; sleep 60 & echo $! $$ >{pids}; wait; wait; sleep 60"
    with pytest.raises(TimedOut, match=r"On here, sh -c .* did not finish within 0\.5 s"):
        runner.run(("sh", "-c", script), timeout=0.5)
    until(lambda: not any(lives(pid) for pid in pids.read_text().split()))


def test_a_child_in_the_background_keeps_the_outputs_open(runner):
    with pytest.raises(TimedOut):
        runner.run(("sh", "-c", "sleep 60 &"), timeout=0.3)
    assert runner.run(("sh", "-c", "sleep 60 >/dev/null 2>&1 & kill $!"), timeout=GIVE_UP).ok


def test_a_result_that_waited_for_this_process_counts(runner, monkeypatch):
    """After Ctrl-Z, the deadline has passed but the output is still waiting to be read."""
    wait = LocalProcess.wait_for_io

    def late(process, deadline, writing=False):
        ready = wait(process, GIVE_UP + time.monotonic(), writing)
        until(lambda: time.monotonic() > deadline)
        return ready

    monkeypatch.setattr(LocalProcess, "wait_for_io", late)
    assert runner.run(("echo", "done"), timeout=0.2).stdout_text() == "done\n"
