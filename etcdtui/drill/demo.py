"""What the demo adds to a lab: initial backups, a menu of faults, and milder findings."""

from __future__ import annotations

import json
import threading
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Self

from etcdtui.config.clusters import ClusterConfig
from etcdtui.drill.backups import PLACES, open_for_backups
from etcdtui.errors import CommandFailed, EtcdTuiError
from etcdtui.lab.action_registry import On
from etcdtui.lab.demo import Lab
from etcdtui.lab.faults.actions import ACTIONS
from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.all_rules import find
from etcdtui.model.findings.codes import Code
from etcdtui.model.findings.finding import Finding, Severity
from etcdtui.monitoring import Cluster
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.planning import PlanRequest
from etcdtui.procedures.service import Operations
from etcdtui.ui.ports import MenuEntry

BACKUPS = 3
SLOWEST = 300.0  # seconds; changing the quota restarts every member


@dataclass(frozen=True, slots=True)
class Fault:
    """A lab action in the demo's menu, with a hint about what to try next."""

    action: str
    then: str


FAULTS = {
    "Heal everything": Fault("heal", ""),
    "Stop a member": Fault("stop", "enter: diagnose it; F: repair"),
    "Switch a host off": Fault("power-off", "m on another: safe to reboot?"),
    "Damage a member's data": Fault("damage-data", "x, then X: replace it"),
    "Expire a certificate": Fault("expire-cert", "enter on the member, then F"),
    "Slow down a disk": Fault("slow-disk", "5: graphs; enter on the member"),
    "Let a controller run away": Fault("runaway", ":space shows what is growing"),
    "Fill the database": Fault("fill-database", "F on a member: free space"),
    "Delete a namespace": Fault("delete-namespace", "R: restore (healing will not)"),
    "Lose the quorum": Fault("quorum-loss", "R: is a restore needed?"),
}
MENU = tuple(MenuEntry(name, fault.then) for name, fault in FAULTS.items())


class Demo:
    """A context manager that takes the demo's initial backups.

    The first backup finishes before the dashboard opens. The others follow in the background until the user
    does something.
    """

    def __init__(
        self, lab: Lab, config: ClusterConfig, state: Path, say: Callable[[str], None] = print
    ) -> None:
        self._lab, self._config, self._state, self._say = lab, config, state, say
        self._has_one, self._enough = threading.Event(), threading.Event()
        self._backups = threading.Thread(target=self._take_backups, name="demo-backups", daemon=True)
        self._show: Callable[[], None] = lambda: None

    def __enter__(self) -> Self:
        self._backups.start()
        try:
            self._has_one.wait()
        except KeyboardInterrupt:
            # Otherwise the backup would write into the lab's directory while it is being removed.
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        if self._backups.is_alive():
            self._say("waiting for the backup to finish")
        self.end_backups()

    def operate(self, cluster: Cluster) -> Operations:
        """Return the operations for the dashboard's cluster, and refresh that cluster after each backup."""
        self._show = cluster.refresh
        return _DemoOperations(cluster, self._state, self.end_backups)

    def apply(self, name: str) -> str:
        """Run a menu entry. One that needs a node gets the last healthy member. Raises EtcdTuiError."""
        self.end_backups()
        action = FAULTS[name].action
        if ACTIONS[action].on is On.LAB:
            return self._lab.do(action, timeout=SLOWEST)
        nodes = json.loads(self._lab.do("status"))["nodes"]
        healthy = [node for node, told in nodes.items() if told["etcd"] == "healthy"]
        if not healthy:
            raise CommandFailed("No member is healthy.", "Press ! and heal the lab first.")
        return self._lab.do(action, healthy[-1], timeout=SLOWEST)

    def end_backups(self) -> None:
        """Start no more backups, and wait for the one that is running."""
        self._enough.set()
        self._backups.join()

    def _take_backups(self) -> None:
        try:
            # A failed backup shows up in the journal and the findings. The demo is still useful without it.
            with suppress(EtcdTuiError), open_for_backups(self._config, self._state) as back_up:
                for _ in range(BACKUPS):
                    if self._enough.is_set():
                        break
                    back_up()
                    self._has_one.set()
                    self._show()
        finally:
            self._has_one.set()


class _DemoOperations(Operations):
    """Operations that stop the demo's backups first, so that those never overlap with a procedure."""

    def __init__(self, cluster: Cluster, state: Path, end_backups: Callable[[], None]) -> None:
        super().__init__(cluster, state)
        self._end_backups, self._is_first = end_backups, True

    def plan(self, request: PlanRequest, view: ClusterView | None = None) -> Procedure:
        if self._is_first:
            self._end_backups()
            # The view may still show the job of the last backup
            self._cluster.look_at_places(PLACES)
            self._is_first = False
        return super().plan(request, view)


def find_in_lab(view: ClusterView, health: ClusterHealth) -> tuple[Finding, ...]:
    """Return the usual findings, without the advice to upgrade the lab's etcd."""
    return _quieten(find(view, health), {Code.ETCD_DEFECT}, "The lab's etcd is old, which is fine here.")


def find_in_demo(view: ClusterView, health: ClusterHealth) -> tuple[Finding, ...]:
    """Return the lab's findings, without advice about the speed of this machine.

    Warnings are kept, such as the one caused by the slow disk in the fault menu.
    """
    mild = {Code.DISK_LATENCY, Code.QUORUM_SLOW}
    under_way = (Code.UPLOAD_MISSING, Severity.ADVICE)  # the demo is still taking that backup
    found = tuple(one for one in find_in_lab(view, health) if (one.code, one.severity) != under_way)
    return _quieten(found, mild, "This machine is slower than a real control plane.")


def _quieten(found: tuple[Finding, ...], codes: set[Code], sentence: str) -> tuple[Finding, ...]:
    """Replace the advice with these codes by one final, harmless finding that quotes it as evidence."""
    quiet = [one for one in found if one.code in codes and one.severity is Severity.ADVICE]
    if not quiet:
        return found
    evidence = " ".join(one.sentence for one in quiet)
    line = Finding(quiet[0].code, quiet[0].key, Severity.GOOD, sentence, evidence)
    return (*(one for one in found if one not in quiet), line)
