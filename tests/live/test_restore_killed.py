"""A restore ends the same when it is killed at every step, or when SSH drops at every step or freezes."""

from __future__ import annotations

import json
import os
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from etcdtui.child_processes.processes import make_python_environment
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.procedures.engine.events import Event, StepChanged, UserAnswer
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.reader import RunRecord
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.states import Ending, StepState, UserChoice
from tests.live.lab_monitor import LabMonitor, monitor_lab
from tests.live.labs import Lab
from tests.support.labs.restore_runs import (
    PhraseTypingRun,
    plan_lab_restore,
    read_wanted_keys,
    run_lab_etcdctl,
    take_lab_backup,
)
from tests.support.waiting import WAIT_TIMEOUT

pytestmark = pytest.mark.live

ROOT = Path(__file__).parents[2]
MAX_KILLS = 90  # more than there are kill points
MID_STEP_KILL_DELAYS = {
    "prove": 0.2,
    "fresh": 1.0,
    "safe": 0.2,
    "restore": 2.0,
    "redeploy etcd": 4.0,
    "take": 1.0,
}
"""The steps that are killed a second time while they run, with the delay in seconds."""
FREEZE_SECONDS = 60.0


@pytest.fixture
def monitor(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[LabMonitor]:
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    with Lab(keys=200, pace=0.2) as lab, monitor_lab(lab, tmp_path / "watch") as monitor:
        yield monitor


class KilledRestore:
    """A restore whose process is killed at each step in ``kill_steps``. ``kill_points`` lists where, in
    order."""

    def __init__(self, monitor: LabMonitor, state: Path, plan: Procedure, kill_steps: set[str]) -> None:
        self.monitor, self.state, self.id, self.kill_steps = monitor, state, plan.id, kill_steps
        self.journal = Journal(state / "journal")
        record, _ = self.journal.open_run(plan, time.time())
        record.close()
        self.kill_points: list[tuple[str, str]] = []
        self.ending, self.final_message, self.last_step_message = "", "", ""

    def run_until_killed(self) -> bool:
        """Run a process until it is killed or ends. Return whether it was killed."""
        child = subprocess.Popen(
            [
                *(sys.executable, "-m", "tests.live.restore_process"),
                *(str(self.monitor.lab.config), str(self.state), self.id),
            ],
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            cwd=ROOT,
            env=make_python_environment(),
        )
        assert child.stdout is not None and child.stderr is not None
        try:
            for line in child.stdout:
                event = json.loads(line)
                if "ending" in event:
                    self.ending, self.final_message = event["ending"], event["message"]
                    continue
                kill_point = (event["step"], event["state"])
                self.last_step_message = f"{event['step']}: {event['message']}"
                middle = (event["step"], "in the middle")
                if kill_point[0] not in self.kill_steps:
                    continue
                if kill_point[0] not in {step for step, _ in self.kill_points}:
                    return self._kill(child, kill_point)
                if (
                    kill_point[1] == "running"
                    and kill_point[0] in MID_STEP_KILL_DELAYS
                    and middle not in self.kill_points
                ):
                    time.sleep(MID_STEP_KILL_DELAYS[kill_point[0]])
                    return self._kill(child, middle)
            assert child.wait(WAIT_TIMEOUT) == 0, child.stderr.read()
            return False
        finally:
            if child.poll() is None:
                child.kill()
                child.wait()
            child.stdout.close()
            child.stderr.close()

    def _kill(self, child: subprocess.Popen[str], kill_point: tuple[str, str]) -> bool:
        os.kill(child.pid, signal.SIGKILL)
        assert child.wait(WAIT_TIMEOUT) == -signal.SIGKILL
        self.kill_points.append(kill_point)
        return True

    @property
    def run(self) -> RunRecord:
        return self.journal.read_run(self.id)


def assert_nothing_ran_twice(run: RunRecord) -> None:
    """Check that each job started once and each move finished once."""
    jobs = [e.step for e in run.entries if e.kind == "started"]
    assert len(jobs) == len(set(jobs)) and {"safe", "restore"} <= set(jobs), jobs
    moved = [e.step for e in run.entries if e.kind == "ended" and e.step.startswith(("stop ", "aside "))]
    assert len(moved) == len(set(moved)), moved


def assert_backup_restored(monitor: LabMonitor, before: set[str]) -> None:
    monitor.wait_until(
        lambda observed: observed.health.level is HealthLevel.HEALTHY and len(observed.health.members) == 3
    )
    assert read_wanted_keys(monitor) == before
    monitor.wait_until_healthy()  # the last SSH outage may not be over yet
    layout = monitor.cluster.get_layout("masternode1")
    lock = (*layout.sudo, "test", "-e", f"{layout.resolve(layout.jobs)}/lock")
    assert not monitor.cluster.runner("masternode1").run(lock, timeout=WAIT_TIMEOUT).ok


def back_up_and_add_key(monitor: LabMonitor, state: Path) -> set[str]:
    monitor.wait_until_healthy()
    run_lab_etcdctl(monitor, "put", "/wanted/before", "1")
    take_lab_backup(monitor, state)
    before = read_wanted_keys(monitor)
    run_lab_etcdctl(monitor, "put", "/wanted/after", "2")
    return before


@pytest.mark.parametrize("part", ["before the script", "from the script on"])
def test_restore_killed_at_and_during_every_step_completes_without_repeats(
    monitor: LabMonitor, tmp_path: Path, part: str
) -> None:
    before = back_up_and_add_key(monitor, tmp_path)
    plan = plan_lab_restore(monitor)
    steps = [step.key for step in plan.steps]
    script = steps.index("restore")
    kill_steps = set(steps[:script] if part == "before the script" else steps[script:])
    killed_restore = KilledRestore(monitor, tmp_path, plan, kill_steps)
    kills = 0
    while killed_restore.run_until_killed():
        kills += 1
        assert kills < MAX_KILLS, killed_restore.kill_points[-10:]
        assert killed_restore.run.is_resumable, (
            killed_restore.kill_points[-1],
            killed_restore.run.last_message,
        )
    assert killed_restore.ending == Ending.DONE.value, (
        killed_restore.ending,
        killed_restore.final_message,
        killed_restore.last_step_message,
        killed_restore.kill_points[-3:],
    )
    assert {step for step, _ in killed_restore.kill_points} == kill_steps
    middle = {step for step, when in killed_restore.kill_points if when == "in the middle"}
    assert middle >= ({"restore", "redeploy etcd"} & kill_steps or {"safe"})
    assert_nothing_ran_twice(killed_restore.run)
    assert_backup_restored(monitor, before)


class SshDroppingRun(PhraseTypingRun):
    """A run that drops SSH at the start of every step that runs or verifies something."""

    def __init__(
        self, monitor: LabMonitor, plan: Procedure, journal: Journal, drop_ssh: Callable[[str], None]
    ) -> None:
        super().__init__(monitor, plan, journal)
        self.drop_ssh, self.disrupted_steps = drop_ssh, set[str]()

    def _emit(self, event: Event) -> None:
        if (
            isinstance(event, StepChanged)
            and event.state in (StepState.RUNNING, StepState.VERIFYING)
            and event.step not in self.disrupted_steps
        ):
            self.disrupted_steps.add(event.step)
            self.drop_ssh(event.step)
        if isinstance(event, StepChanged) and event.state is StepState.FAILED and len(self.failures) < 60:
            # SSH is back after a few seconds, so a user would retry.
            choice = next((c for c in (UserChoice.RETRY, UserChoice.WAIT) if c in event.choices), None)
            if choice is not None:
                self.events.append(event)
                self.failures.append(f"{event.step}: {event.message}")
                time.sleep(1)
                self.engine.answer(UserAnswer(choice, "", event.step))
                return
        super()._emit(event)


def test_restore_completes_when_ssh_drops_at_every_step_and_freezes_during_the_script(
    monitor: LabMonitor, tmp_path: Path
) -> None:
    before = back_up_and_add_key(monitor, tmp_path)
    plan = plan_lab_restore(monitor)
    recovery = plan.decision.recovery.host
    timers: list[threading.Thread] = []

    def drop_ssh(step: str) -> None:
        host = plan.get_step(step).host or recovery
        if step == "restore":
            monitor.lab.run_action("freeze-ssh", recovery)
            timer = threading.Timer(FREEZE_SECONDS, lambda: monitor.lab.run_action("thaw-ssh", recovery))
        else:
            monitor.lab.run_action("stop-ssh", host)
            timer = threading.Timer(2.0, lambda: monitor.lab.run_action("start-ssh", host))
        timer.start()
        timers.append(timer)

    run = SshDroppingRun(monitor, plan, Journal(tmp_path / "journal"), drop_ssh)
    finished = run.run()
    for thread in timers:
        thread.join()
    assert finished.ending is Ending.DONE, (finished.message, run.failures[-3:])
    assert {"fresh", "safe", "restore", "etcd", "members", "redeploy etcd"} <= run.disrupted_steps
    assert_nothing_ran_twice(Journal(tmp_path / "journal").read_run(plan.id))
    assert_backup_restored(monitor, before)
