"""Runs a drill in a real lab: damages it, monitors it, and collects the facts."""

from __future__ import annotations

import json
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Any

from etcdtui.drill import fact_collection
from etcdtui.drill.backups import open_backup_session
from etcdtui.drill.definitions import MANUAL_ACTIONS, Drill, DrillAction
from etcdtui.drill.facts import DrillFacts, LabState, RecordedDiagnosis
from etcdtui.errors import CommandFailed, EtcdTuiError, NotAllowed
from etcdtui.lab.hosts.slow_process import require_strace
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.journal.writer import Journal

if TYPE_CHECKING:
    from etcdtui.config.clusters import ClusterConfig
    from etcdtui.lab.demo import Lab

GOAL_CHECK_INTERVAL = 2.0  # seconds between two checks of the lab
SETTLE_TIMEOUT = 15.0  # seconds for the lab to complete what etcdtui reported as done
HEALTHY_TIMEOUT = 60.0  # seconds for the cluster to become healthy before the damage
ProgressCallback = Callable[[str], None]


class DrillSession:
    """A drill in progress. ``state_dir`` is the directory that holds etcdtui's journal."""

    def __init__(self, drill: Drill, lab: Lab, config: ClusterConfig, state_dir: Path) -> None:
        self.drill, self._lab, self._config, self._state_dir = drill, lab, config, state_dir
        self._original_members: dict[str, str] = {}
        self._started_at = self._damaged_at = 0.0
        self._goal_reached_at: float | None = None
        self.diagnoses: list[RecordedDiagnosis] = []
        self._stop_requested = threading.Event()
        self._monitor_thread: threading.Thread | None = None

    def prepare(self, on_progress: ProgressCallback) -> None:
        """Prepare and damage the lab. Raises EtcdTuiError."""
        if any(action.action == "slow-disk" for action in self.drill.faults):
            require_strace()  # fail now, because retrying would not help
        self._original_members = fact_collection.map_member_names(
            self._wait_for_status(lambda status: len(fact_collection.map_member_names(status)) > 0)
        )
        if self.drill.has_backup:
            on_progress("taking last night's backup")
            with open_backup_session(self._config, self._state_dir) as take_backup:
                take_backup()
        for action in self.drill.actions_after_backup:
            self._run_with_retries(action)
        self._run_with_retries(DrillAction("remember-keys"))
        for action in self.drill.faults:
            self._run_with_retries(action)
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
            self._monitor_thread.join(10)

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
        return fact_collection.build_lab_state(
            self._read_status(), self._find_locked_hosts(), self._compare_keys() if compare_keys else None
        )

    def wait_for_settled_state(self) -> LabState:
        """Wait briefly for the goal to be reached, then return the lab's state. Raises EtcdTuiError."""
        deadline = time.monotonic() + SETTLE_TIMEOUT
        while (state := self.read_state()).list_unmet_goals(
            self.drill.node_count
        ) and time.monotonic() < deadline:
            time.sleep(1)
        return state

    def collect_facts(self) -> DrillFacts:
        """Return all facts that the evaluation needs. Raises EtcdTuiError."""
        runs = Journal(self._state_dir / "journal").list_runs(self._config.name)
        state, status = self.wait_for_settled_state(), self._read_status()
        goal_reached = not state.list_unmet_goals(self.drill.node_count)
        return DrillFacts(
            started_at=self._started_at,
            finished_at=time.time(),
            goal_reached_at=(self._goal_reached_at or time.time()) if goal_reached else None,
            state=state,
            diagnoses=tuple(self.diagnoses),
            procedures=fact_collection.collect_procedure_runs(runs, self._damaged_at),
            manual_actions=fact_collection.collect_manual_actions(status, self._damaged_at),
            removed_members=fact_collection.find_removed_members(
                self._original_members, fact_collection.map_member_names(status)
            ),
        )

    def _monitor_goal(self) -> None:
        while not self._stop_requested.wait(GOAL_CHECK_INTERVAL):
            try:
                goal_reached = not self.read_state(compare_keys=False).list_unmet_goals_except_keys(
                    self.drill.node_count
                )
                if goal_reached and self._goal_reached_at is None:
                    goal_reached = not self.read_state().list_unmet_goals(self.drill.node_count)
            except EtcdTuiError:
                continue
            self._goal_reached_at = (self._goal_reached_at or time.time()) if goal_reached else None

    def _read_status(self) -> dict[str, Any]:
        return dict(json.loads(self._lab.run_action("status")))

    def _compare_keys(self) -> dict[str, Any] | None:
        try:
            return dict(json.loads(self._lab.run_action("compare-keys")))
        except EtcdTuiError:
            return None

    def _find_locked_hosts(self) -> tuple[str, ...]:
        nodes_dir = self._lab.directory / "nodes"
        lock_paths = nodes_dir.glob(f"*{Layout().jobs}/lock") if nodes_dir.is_dir() else ()
        return tuple(sorted(path.relative_to(nodes_dir).parts[0] for path in lock_paths))

    def _wait_for_status(self, condition: Callable[[dict[str, Any]], bool]) -> dict[str, Any]:
        deadline = time.monotonic() + HEALTHY_TIMEOUT
        while not condition(status := self._read_status()):
            if time.monotonic() > deadline:
                raise CommandFailed("The lab's members did not become healthy.")
            time.sleep(0.3)
        return status

    def _run_with_retries(self, action: DrillAction) -> None:
        """Run a lab action, and retry while it fails. It may need healthy members, as during an election."""
        deadline = time.monotonic() + HEALTHY_TIMEOUT
        while True:
            try:
                self._lab.run_action(action.action, action.node or None)
                return
            except EtcdTuiError:
                if time.monotonic() > deadline:
                    raise
                time.sleep(0.5)
