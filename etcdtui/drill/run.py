"""Runs a drill in a real lab: damages it, monitors it, and collects the facts."""

from __future__ import annotations

import json
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import TYPE_CHECKING, Any

from etcdtui.drill import collect as record
from etcdtui.drill.backups import open_for_backups
from etcdtui.drill.definitions import HANDS, Do, Drill
from etcdtui.drill.facts import Examined, Facts, State
from etcdtui.errors import CommandFailed, EtcdTuiError, NotAllowed
from etcdtui.lab.hosts.slow_process import require_strace
from etcdtui.openshift.paths import Layout
from etcdtui.procedures.journal.writer import Journal

if TYPE_CHECKING:
    from etcdtui.config.clusters import ClusterConfig
    from etcdtui.lab.demo import Lab

EVERY = 2.0  # seconds between two checks of the lab
SETTLING = 15.0  # seconds for the lab to complete what etcdtui reported as done
READY = 60.0  # seconds for the cluster to become healthy before the damage
Say = Callable[[str], None]


class DrillSession:
    """A drill in progress. ``state_dir`` is the directory that holds etcdtui's journal."""

    def __init__(self, drill: Drill, lab: Lab, config: ClusterConfig, state: Path) -> None:
        self.drill, self._lab, self._config, self._state = drill, lab, config, state
        self._before: dict[str, str] = {}
        self._began = self._hurt = 0.0
        self._reached: float | None = None
        self.examined: list[Examined] = []
        self._ending = threading.Event()
        self._watching: threading.Thread | None = None

    def set(self, say: Say) -> None:
        """Prepare and damage the lab. Raises EtcdTuiError."""
        if any(do.action == "slow-disk" for do in self.drill.hurt):
            require_strace()  # fail now, because retrying would not help
        self._before = record.members_of(self._when(lambda told: len(record.members_of(told)) > 0))
        if self.drill.backup:
            say("taking last night's backup")
            with open_for_backups(self._config, self._state) as back_up:
                back_up()
        for do in self.drill.since:
            self._patiently(do)
        self._patiently(Do("remember-keys"))
        for do in self.drill.hurt:
            self._patiently(do)
        self._hurt = time.time()

    def begin(self) -> None:
        """Start the clock, and start checking whether the goal is reached."""
        self._began = time.time()
        self._watching = threading.Thread(target=self._watch, name="drill", daemon=True)
        self._watching.start()

    def close(self) -> None:
        """Stop checking whether the goal is reached."""
        self._ending.set()
        if self._watching is not None:
            self._watching.join(10)

    def noted(self, seen: Examined) -> None:
        self.examined.append(seen)

    def hand(self, words: str) -> str:
        """Run a command of the form ``ACTION NODE`` in the lab and return its output. Raises EtcdTuiError."""
        action, _, node = words.strip().partition(" ")
        if action not in HANDS:
            raise NotAllowed(f"There is no action {action!r}.", f"Available actions: {', '.join(HANDS)}.")
        return self._lab.do(action, node.strip() or None)

    def state(self, *, keys: bool = True) -> State:
        """Return the current state of the lab. Raises EtcdTuiError."""
        return record.state_of(self._status(), self._locks(), self._compared() if keys else None)

    def settled(self) -> State:
        """Wait briefly for the goal to be reached, then return the lab's state. Raises EtcdTuiError."""
        end = time.monotonic() + SETTLING
        while (found := self.state()).lacks(self.drill.nodes) and time.monotonic() < end:
            time.sleep(1)
        return found

    def facts(self) -> Facts:
        """Return all facts that the evaluation needs. Raises EtcdTuiError."""
        runs = Journal(self._state / "journal").runs(self._config.name)
        state, status = self.settled(), self._status()
        well = not state.lacks(self.drill.nodes)
        return Facts(
            began=self._began,
            ended=time.time(),
            reached=(self._reached or time.time()) if well else None,
            state=state,
            examined=tuple(self.examined),
            deeds=record.deeds_of(runs, self._hurt),
            hands=record.hands_of(status, self._hurt),
            gone=record.gone(self._before, record.members_of(status)),
        )

    def _watch(self) -> None:
        while not self._ending.wait(EVERY):
            try:
                well = not self.state(keys=False).lacks_but_keys(self.drill.nodes)
                if well and self._reached is None:
                    well = not self.state().lacks(self.drill.nodes)
            except EtcdTuiError:
                continue
            self._reached = (self._reached or time.time()) if well else None

    def _status(self) -> dict[str, Any]:
        return dict(json.loads(self._lab.do("status")))

    def _compared(self) -> dict[str, Any] | None:
        try:
            return dict(json.loads(self._lab.do("compare-keys")))
        except EtcdTuiError:
            return None

    def _locks(self) -> tuple[str, ...]:
        nodes = self._lab.directory / "nodes"
        found = nodes.glob(f"*{Layout().jobs}/lock") if nodes.is_dir() else ()
        return tuple(sorted(path.relative_to(nodes).parts[0] for path in found))

    def _when(self, true: Callable[[dict[str, Any]], bool]) -> dict[str, Any]:
        end = time.monotonic() + READY
        while not true(told := self._status()):
            if time.monotonic() > end:
                raise CommandFailed("The lab's members did not become healthy.")
            time.sleep(0.3)
        return told

    def _patiently(self, do: Do) -> None:
        """Run a lab action, and retry while it fails. It may need healthy members, as during an election."""
        end = time.monotonic() + READY
        while True:
            try:
                self._lab.do(do.action, do.node or None)
                return
            except EtcdTuiError:
                if time.monotonic() > end:
                    raise
                time.sleep(0.5)
