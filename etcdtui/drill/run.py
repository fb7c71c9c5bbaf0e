"""Runs a drill in a real lab: damages it, monitors it, and collects the facts."""

from __future__ import annotations

import json
import threading
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

from etcdtui.drill import fact_collection
from etcdtui.drill.backups import open_backup_session
from etcdtui.drill.definitions import MANUAL_ACTIONS, Drill, DrillAction
from etcdtui.drill.facts import DrillFacts, LabState, RecordedDiagnosis
from etcdtui.errors import CommandFailed, EtcdTuiError, NotAllowed
from etcdtui.lab.hosts.slow_process import require_strace
from etcdtui.lab.timing import SETUP_TIMEOUT
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.journal.writer import Journal

if TYPE_CHECKING:
    from etcdtui.config.clusters import ClusterConfig
    from etcdtui.lab.demo import Lab

GOAL_CHECK_INTERVAL = 2.0  # seconds between two checks of the lab
SETTLE_TIMEOUT = 15.0  # seconds for the lab to complete what etcdtui reported as done
MONITOR_STOP_TIMEOUT = 10  # seconds
RETRY_INTERVAL = 0.5
ProgressCallback = Callable[[str], None]


class DrillSession:
    """A drill in progress. ``state_dir`` is the directory that holds etcdtui's journal."""

    def __init__(self, drill: Drill, lab: Lab, config: ClusterConfig, state_dir: Path) -> None:
        self.drill = drill
        self._lab = lab
        self._config = config
        self._state_dir = state_dir
        self._original_members: dict[str, str] = {}
        self._started_at = self._damaged_at = 0.0
        self._goal_reached_at: float | None = None
        self.diagnoses: list[RecordedDiagnosis] = []
        self._stop_requested = threading.Event()
        self._monitor_thread: threading.Thread | None = None

    def prepare(self, on_progress: ProgressCallback) -> None:
        """Record the lab's members and keys, take a backup if the drill has one, and inject the faults.

        Raises EtcdTuiError.
        """
        if any(action.action == "slow-disk" for action in self.drill.faults):
            require_strace()  # fail now, because retrying would not help
        self._original_members = _retry_setup(self._read_member_names)
        if self.drill.has_backup:
            on_progress("taking last night's backup")
            with open_backup_session(self._config, self._state_dir) as take_backup:
                _retry_setup(take_backup)
        for action in (*self.drill.actions_after_backup, DrillAction("remember-keys"), *self.drill.faults):
            _retry_setup(partial(self._lab.run_action, action.action, action.node or None))
        self._damaged_at = time.time()

    def start(self) -> None:
        """Start the clock, and start checking whether the goal is reached."""
        self._started_at = time.time()
        self._monitor_thread = threading.Thread(target=self._monitor_goal, name="drill", daemon=True)
        self._monitor_thread.start()

    def close(self) -> None:
        """Stop checking whether the goal is reached."""
        self._stop_requested.set()
        if self._monitor_thread is not None:
            self._monitor_thread.join(MONITOR_STOP_TIMEOUT)

    def record_diagnosis(self, diagnosis: RecordedDiagnosis) -> None:
        self.diagnoses.append(diagnosis)

    def run_manual_action(self, command: str) -> str:
        """Run a command of the form ``ACTION NODE`` in the lab and return its output. Raises EtcdTuiError."""
        action, _, node = command.strip().partition(" ")
        if action not in MANUAL_ACTIONS:
            raise NotAllowed(
                f"There is no action {action!r}.", f"Available actions: {', '.join(MANUAL_ACTIONS)}."
            )
        return self._lab.run_action(action, node.strip() or None)

    def read_state(self, *, compare_keys: bool = True) -> LabState:
        """Return the current state of the lab. Raises EtcdTuiError."""
        status = self._read_status()
        locked_hosts = self._find_locked_hosts()
        key_comparison = self._compare_keys() if compare_keys else None
        return fact_collection.build_lab_state(status, locked_hosts, key_comparison)

    def wait_for_settled_state(self) -> LabState:
        """Wait briefly for the goal to be reached, then return the lab's state. Raises EtcdTuiError."""
        deadline = time.monotonic() + SETTLE_TIMEOUT
        state = self.read_state()
        while state.list_unmet_goals(self.drill.node_count) and time.monotonic() < deadline:
            time.sleep(1)
            state = self.read_state()
        return state

    def collect_facts(self) -> DrillFacts:
        """Return all facts that the evaluation needs. Raises EtcdTuiError."""
        runs = Journal(self._state_dir / "journal").list_runs(self._config.name)
        state = self.wait_for_settled_state()
        status = self._read_status()
        goal_reached = not state.list_unmet_goals(self.drill.node_count)
        goal_reached_at = None
        if goal_reached:
            goal_reached_at = self._goal_reached_at or time.time()  # the monitor may not have noticed yet
        return DrillFacts(
            started_at=self._started_at,
            finished_at=time.time(),
            goal_reached_at=goal_reached_at,
            state=state,
            diagnoses=tuple(self.diagnoses),
            procedures=fact_collection.collect_procedure_runs(runs, self._damaged_at),
            manual_actions=fact_collection.collect_manual_actions(status, self._damaged_at),
            removed_members=fact_collection.find_removed_members(
                self._original_members, fact_collection.map_member_names(status)
            ),
        )

    def _monitor_goal(self) -> None:
        """Poll the lab and record when the goal was reached. Forget that time if the lab breaks again."""
        while not self._stop_requested.wait(GOAL_CHECK_INTERVAL):
            try:
                state = self.read_state(compare_keys=False)
                goal_reached = not state.list_unmet_goals_except_keys(self.drill.node_count)
                # Comparing the keys is slow, so it is done only when everything else is in order.
                if goal_reached and self._goal_reached_at is None:
                    goal_reached = not self.read_state().list_unmet_goals(self.drill.node_count)
            except EtcdTuiError:
                continue
            if not goal_reached:
                self._goal_reached_at = None
            elif self._goal_reached_at is None:
                self._goal_reached_at = time.time()

    def _read_status(self) -> dict[str, Any]:
        return dict(json.loads(self._lab.run_action("status")))

    def _compare_keys(self) -> dict[str, Any] | None:
        try:
            return dict(json.loads(self._lab.run_action("compare-keys")))
        except EtcdTuiError:
            return None

    def _find_locked_hosts(self) -> tuple[str, ...]:
        """Return the names of the hosts that have a lock."""
        nodes_dir = self._lab.nodes_directory
        lock_paths = nodes_dir.glob(f"*{Layout().jobs}/lock") if nodes_dir.is_dir() else ()
        return tuple(sorted(path.relative_to(nodes_dir).parts[0] for path in lock_paths))

    def _read_member_names(self) -> dict[str, str]:
        if names := fact_collection.map_member_names(self._read_status()):
            return names
        raise CommandFailed("The lab's members did not become healthy.")


def _retry_setup[T](work: Callable[[], T]) -> T:
    """Repeat the work while it fails, as it does during an election or on an overloaded machine."""
    deadline = time.monotonic() + SETUP_TIMEOUT
    while True:
        try:
            return work()
        except EtcdTuiError:
            if time.monotonic() > deadline:
                raise
            time.sleep(RETRY_INTERVAL)
