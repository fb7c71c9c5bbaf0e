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
from tests.live.guiding import GONE
from tests.live.watched import Watched
from tests.waiting import GIVE_UP

ROOT = Path(__file__).parents[2]
BEGUN, ENDED = frozenset({"running"}), frozenset({"done", "skipped"})


class Victim:
    """A procedure whose process is killed once for each step and each state in ``mortal``.

    ``killed`` lists where that happened, in order. With ``repair`` the member is repaired, not replaced.
    """

    def __init__(
        self, watch: Watched, ours: Path, mortal: frozenset[str] = BEGUN | ENDED, *, repair: bool = False
    ) -> None:
        self.watch, self.ours, self.mortal = watch, ours, mortal
        self._words = [str(watch.lab.config), str(ours), GONE, *(["repair"] if repair else [])]
        self.killed: list[tuple[str, str]] = []
        self.resumed: list[str] = []
        self.ending = ""

    def life(self, fatal: Callable[[str, str], bool]) -> bool:
        """Run a process and kill it at the first step state for which ``fatal`` holds. Return whether it was
        killed.
        """
        child = subprocess.Popen(
            [sys.executable, "-m", "tests.live.guided_process", *self._words],
            stdout=subprocess.PIPE,
            text=True,
            cwd=ROOT,
            env=make_python_environment(),
        )
        assert child.stdout is not None
        try:
            for line in child.stdout:
                told = json.loads(line)
                if "resumed" in told:
                    self.resumed.append(told["resumed"])
                elif "ending" in told:
                    self.ending = f"{told['ending']}: {told['message']}"
                elif fatal(told["step"], told["state"]):
                    os.kill(child.pid, signal.SIGKILL)
                    assert child.wait(GIVE_UP) == -signal.SIGKILL
                    self.killed.append((told["step"], told["state"]))
                    return True
            assert child.wait(GIVE_UP) == 0
            return False
        finally:
            if child.poll() is None:
                child.kill()
                child.wait()
            child.stdout.close()

    def at_every_step(self, step: str, state: str) -> bool:
        return state in self.mortal and (step, state) not in self.killed

    @property
    def run(self) -> RunRecord:
        (found,) = Journal(self.ours / "journal").list_runs("lab")
        return found
