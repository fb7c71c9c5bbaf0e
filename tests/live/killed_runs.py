"""A replacement or repair whose process is killed with SIGKILL again and again."""

from __future__ import annotations

import json
import os
import signal
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path

from etcdtui.child_processes.processes import make_python_environment
from etcdtui.procedures.journal.reader import RunRecord
from etcdtui.procedures.journal.writer import Journal
from tests.live.lab_monitor import LabMonitor
from tests.live.replacement_runs import FAILED_NODE
from tests.support.waiting import WAIT_TIMEOUT

ROOT = Path(__file__).parents[2]
STARTED_STATES, FINISHED_STATES = frozenset({"running"}), frozenset({"done", "skipped"})


class KilledRun:
    """A procedure whose process is killed once for each step and each state in ``kill_states``.

    ``kill_points`` lists where that happened, in order. With ``repair`` the member is repaired, not replaced.
    """

    def __init__(
        self,
        monitor: LabMonitor,
        state_directory: Path,
        kill_states: frozenset[str] = STARTED_STATES | FINISHED_STATES,
        *,
        repair: bool = False,
    ) -> None:
        self.monitor, self.state_directory, self.kill_states = monitor, state_directory, kill_states
        self._args = [
            str(monitor.lab.config),
            str(state_directory),
            FAILED_NODE,
            *(["repair"] if repair else []),
        ]
        self.kill_points: list[tuple[str, str]] = []
        self.resume_messages: list[str] = []
        self.ending = ""

    def run_until_killed(self, should_kill: Callable[[str, str], bool]) -> bool:
        """Run a process and kill it at the first step state for which ``should_kill`` holds. Return whether
        it was killed.
        """
        child = subprocess.Popen(
            [sys.executable, "-m", "tests.live.replacement_process", *self._args],
            stdout=subprocess.PIPE,
            text=True,
            cwd=ROOT,
            env=make_python_environment(),
        )
        assert child.stdout is not None
        try:
            for line in child.stdout:
                event = json.loads(line)
                if "resumed" in event:
                    self.resume_messages.append(event["resumed"])
                elif "ending" in event:
                    self.ending = f"{event['ending']}: {event['message']}"
                elif should_kill(event["step"], event["state"]):
                    os.kill(child.pid, signal.SIGKILL)
                    assert child.wait(WAIT_TIMEOUT) == -signal.SIGKILL
                    self.kill_points.append((event["step"], event["state"]))
                    return True
            assert child.wait(WAIT_TIMEOUT) == 0
            return False
        finally:
            if child.poll() is None:
                child.kill()
                child.wait()
            child.stdout.close()

    def is_new_kill_point(self, step: str, state: str) -> bool:
        return state in self.kill_states and (step, state) not in self.kill_points

    @property
    def run(self) -> RunRecord:
        (run,) = Journal(self.state_directory / "journal").list_runs("lab")
        return run
