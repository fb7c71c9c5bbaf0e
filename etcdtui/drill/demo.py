"""What the demo adds to a lab: its first backups, its menu of faults, and a quiet word on its old etcd."""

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
SLOWEST = 300.0  # seconds for a fault; a new quota restarts every member


@dataclass(frozen=True, slots=True)
class Fault:
    """An action of the lab, and what to try after it."""

    action: str
    then: str


FAULTS = {
    "Heal everything": Fault("heal", ""),
    "Stop a member": Fault("stop", "enter on it: why? F: repair"),
    "Switch a host off": Fault("power-off", "m on another: may it reboot?"),
    "Damage a member's data": Fault("damage-data", "x, then X: replace it"),
    "Expire a certificate": Fault("expire-cert", "enter on the member, then F"),
    "Slow down a disk": Fault("slow-disk", "5: graphs; enter on the member"),
    "Let a controller run away": Fault("runaway", ":space: what grows?"),
    "Fill the database": Fault("fill-database", "F on a member: free space"),
    "Delete a namespace": Fault("delete-namespace", "R: restore (healing does not)"),
    "Lose the quorum": Fault("quorum-loss", "R: is a restore needed?"),
}
MENU = tuple(MenuEntry(name, fault.then) for name, fault in FAULTS.items())


class Demo:
    """Context manager. The first backup ends before the screen opens, and the others follow behind it until
    the user does something."""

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
        except KeyboardInterrupt:  # else the backup would write into the lab's folder while that is removed
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        if self._backups.is_alive():
            self._say("waiting for the backup to end")
        self.end_backups()

    def operate(self, cluster: Cluster) -> Operations:
        """The procedures for the screen's cluster, which is told of each further backup."""
        self._show = cluster.refresh
        return _DemoOperations(cluster, self._state, self.end_backups)

    def apply(self, name: str) -> str:
        """Do an entry of the menu, to the last healthy member if it takes one. Raises EtcdTuiError."""
        self.end_backups()
        action = FAULTS[name].action
        if ACTIONS[action].on is On.LAB:
            return self._lab.do(action, timeout=SLOWEST)
        nodes = json.loads(self._lab.do("status"))["nodes"]
        healthy = [node for node, told in nodes.items() if told["etcd"] == "healthy"]
        if not healthy:
            raise CommandFailed("No member is healthy.", "Heal the lab first: !")
        return self._lab.do(action, healthy[-1], timeout=SLOWEST)

    def end_backups(self) -> None:
        """Begin no further one, and wait for the one that runs."""
        self._enough.set()
        self._backups.join()

    def _take_backups(self) -> None:
        try:
            # A failed one is in the journal and the findings; the demo is worth seeing without it.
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
    """No procedure of the user meets one of the demo's backups."""

    def __init__(self, cluster: Cluster, state: Path, end_backups: Callable[[], None]) -> None:
        super().__init__(cluster, state)
        self._end_backups, self._is_first = end_backups, True

    def plan(self, request: PlanRequest, view: ClusterView | None = None) -> Procedure:
        if self._is_first:
            self._end_backups()
            self._cluster.look_at_places(PLACES)  # the view may still show the last one's job
            self._is_first = False
        return super().plan(request, view)


def find_in_lab(view: ClusterView, health: ClusterHealth) -> tuple[Finding, ...]:
    """The usual findings, without the advice to upgrade the lab's etcd."""
    return _quieten(find(view, health), {Code.ETCD_DEFECT}, "The lab's etcd is old, which is fine here.")


def find_in_demo(view: ClusterView, health: ClusterHealth) -> tuple[Finding, ...]:
    """Nor is there advice on the speed of this machine. Warnings, as of the menu's slow disk, stay."""
    mild = {Code.DISK_LATENCY, Code.QUORUM_SLOW}
    under_way = (Code.UPLOAD_MISSING, Severity.ADVICE)  # of a backup that the demo is just taking
    found = tuple(one for one in find_in_lab(view, health) if (one.code, one.severity) != under_way)
    return _quieten(found, mild, "This machine is slower than a control plane.")


def _quieten(found: tuple[Finding, ...], codes: set[Code], sentence: str) -> tuple[Finding, ...]:
    """The advice of these codes becomes the evidence of one last line, which asks for nothing."""
    quiet = [one for one in found if one.code in codes and one.severity is Severity.ADVICE]
    if not quiet:
        return found
    evidence = " ".join(one.sentence for one in quiet)
    line = Finding(quiet[0].code, quiet[0].key, Severity.GOOD, sentence, evidence)
    return (*(one for one in found if one not in quiet), line)
