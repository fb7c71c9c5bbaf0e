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
from etcdtui.drill.backups import LOCATION_POLL_TIMEOUT, open_backup_session
from etcdtui.errors import CommandFailed, EtcdTuiError
from etcdtui.lab.action_registry import ActionTarget
from etcdtui.lab.demo import Lab
from etcdtui.lab.faults.actions import ACTIONS
from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding, Severity
from etcdtui.monitoring import Cluster
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.planning import PlanRequest
from etcdtui.procedures.service import Operations
from etcdtui.ui.ports import MenuEntry

INITIAL_BACKUP_COUNT = 3
FAULT_TIMEOUT = 300.0  # seconds; changing the quota restarts every member


@dataclass(frozen=True, slots=True)
class DemoFault:
    """A lab action in the demo's menu, with a hint about what to try next."""

    action: str
    hint: str


FAULTS = {
    "Heal everything": DemoFault("heal", ""),
    "Stop a member": DemoFault("stop", "Diagnose it, then press F"),
    "Switch a host off": DemoFault("power-off", "Press m on another member"),
    "Damage a member's data": DemoFault("damage-data", "Press X to replace it"),
    "Expire a certificate": DemoFault("expire-cert", "Diagnose it, then press F"),
    "Slow down a disk": DemoFault("slow-disk", "Press 5 for the graphs"),
    "Let a controller run away": DemoFault("runaway", ":space shows what is growing"),
    "Fill the database": DemoFault("fill-database", "Press F to free space"),
    "Delete a namespace": DemoFault("delete-namespace", "Only a backup brings it back"),
    "Lose the quorum": DemoFault("quorum-loss", "Press R to see your options"),
}
FAULT_MENU = tuple(MenuEntry(name, fault.hint) for name, fault in FAULTS.items())


class Demo:
    """A context manager that takes the demo's initial backups.

    The first backup finishes before the dashboard opens. The others follow in the background until the user
    does something.
    """

    def __init__(
        self, lab: Lab, config: ClusterConfig, state_dir: Path, report: Callable[[str], None] = print
    ) -> None:
        self._lab = lab
        self._config = config
        self._state_dir = state_dir
        self._report = report
        self._first_backup_done = threading.Event()
        self._stop_requested = threading.Event()
        self._backup_thread = threading.Thread(target=self._take_backups, name="demo-backups", daemon=True)
        self._refresh_dashboard: Callable[[], None] = lambda: None

    def __enter__(self) -> Self:
        self._backup_thread.start()
        try:
            self._first_backup_done.wait()
        except KeyboardInterrupt:
            # Otherwise the backup would write into the lab's directory while it is being removed.
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        if self._backup_thread.is_alive():
            self._report("waiting for the backup to finish")
        self.stop_backups()

    def create_operations(self, cluster: Cluster) -> Operations:
        """Return the operations for the dashboard's cluster, and refresh that cluster after each backup."""
        self._refresh_dashboard = cluster.refresh
        return _DemoOperations(cluster, self._state_dir, self.stop_backups)

    def apply_fault(self, name: str) -> str:
        """Run the lab action of a menu entry, and return its output.

        An action that needs a node runs on the last healthy member. Raises EtcdTuiError.
        """
        self.stop_backups()
        action = FAULTS[name].action
        if ACTIONS[action].target is ActionTarget.LAB:
            return self._lab.run_action(action, timeout=FAULT_TIMEOUT)
        nodes = json.loads(self._lab.run_action("status"))["nodes"]
        healthy = [node for node, node_status in nodes.items() if node_status["etcd"] == "healthy"]
        if not healthy:
            raise CommandFailed("No member is healthy.", "Press ! and heal the lab first.")
        return self._lab.run_action(action, healthy[-1], timeout=FAULT_TIMEOUT)

    def stop_backups(self) -> None:
        """Start no more backups, and wait for the one that is running."""
        self._stop_requested.set()
        self._backup_thread.join()

    def _take_backups(self) -> None:
        """Take the initial backups one after another, until all are done or a stop is requested."""
        try:
            # A failed backup shows up in the journal and the findings. The demo is still useful without it.
            with suppress(EtcdTuiError), open_backup_session(self._config, self._state_dir) as take_backup:
                for _ in range(INITIAL_BACKUP_COUNT):
                    if self._stop_requested.is_set():
                        break
                    take_backup()
                    self._first_backup_done.set()
                    self._refresh_dashboard()
        finally:
            self._first_backup_done.set()  # __enter__ must not keep waiting if the first backup failed


class _DemoOperations(Operations):
    """Operations that stop the demo's backups first, so that those never overlap with a procedure."""

    def __init__(self, cluster: Cluster, state_dir: Path, stop_backups: Callable[[], None]) -> None:
        super().__init__(cluster, state_dir)
        self._stop_backups = stop_backups
        self._is_first_plan = True

    def plan(self, request: PlanRequest, view: ClusterView | None = None) -> Procedure:
        if self._is_first_plan:
            self._stop_backups()
            # Without a refresh, the view may still show the job of the last backup.
            self._cluster.refresh_backup_listings(LOCATION_POLL_TIMEOUT)
            self._is_first_plan = False
        return super().plan(request, view)


def collect_lab_findings(view: ClusterView, health: ClusterHealth) -> tuple[Finding, ...]:
    """Return the usual findings, without the advice to upgrade the lab's etcd."""
    return _collapse_advice(
        collect_findings(view, health),
        {FindingCode.ETCD_DEFECT},
        "The lab's etcd is old, which is fine here.",
    )


def collect_demo_findings(view: ClusterView, health: ClusterHealth) -> tuple[Finding, ...]:
    """Return the lab's findings, without advice about the speed of this machine.

    Warnings are kept, such as the one caused by the slow disk in the fault menu.
    """
    latency_codes = {FindingCode.DISK_LATENCY, FindingCode.QUORUM_SLOW}
    upload_in_progress = (FindingCode.UPLOAD_MISSING, Severity.ADVICE)  # the demo is still taking that backup
    findings = tuple(
        finding
        for finding in collect_lab_findings(view, health)
        if (finding.code, finding.severity) != upload_in_progress
    )
    return _collapse_advice(findings, latency_codes, "This machine is slower than a real control plane.")


def _collapse_advice(
    findings: tuple[Finding, ...], codes: set[FindingCode], message: str
) -> tuple[Finding, ...]:
    """Replace the advice that has one of ``codes`` with a single GOOD finding at the end of the list.

    That finding shows ``message``, and quotes the advice as its evidence.
    """
    advice = [
        finding for finding in findings if finding.code in codes and finding.severity is Severity.ADVICE
    ]
    if not advice:
        return findings
    evidence = " ".join(finding.summary for finding in advice)
    summary = Finding(advice[0].code, advice[0].key, Severity.GOOD, message, evidence)
    other_findings = [finding for finding in findings if finding not in advice]
    return (*other_findings, summary)
