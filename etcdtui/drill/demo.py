"""What the demo adds to a lab: initial backups and a menu of faults."""

from __future__ import annotations

import json
import threading
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Self

from etcdtui.config.clusters import ClusterConfig
from etcdtui.drill.backups import LOCATION_POLL_TIMEOUT, open_backup_session
from etcdtui.drill.fault_menu import DemoFault, plan_faults
from etcdtui.drill.lab_findings import collect_demo_findings
from etcdtui.drill.pace import DEMO_INTERVALS
from etcdtui.errors import EtcdTuiError
from etcdtui.lab.demo import Lab
from etcdtui.model.assessment.assessment import Assessment
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.finding import Finding
from etcdtui.monitoring import Cluster
from etcdtui.monitoring.readiness import is_view_complete
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.planning import PlanRequest
from etcdtui.procedures.service import Operations
from etcdtui.ui.ports import MenuEntry

INITIAL_BACKUP_COUNT = 3
MAX_BACKUP_ATTEMPTS = 5
FIRST_VIEW_TIMEOUT = 5.0  # seconds for which the dashboard has the machine to itself


class Demo:
    """A context manager that takes the demo's initial backups.

    They start once the dashboard has its data, and end when the user does something. Any plan or fault
    waits for the first one, so that there is always a backup to restore.
    """

    def __init__(
        self, lab: Lab, config: ClusterConfig, state_dir: Path, report: Callable[[str], None] = print
    ) -> None:
        self._lab = lab
        self._config = config
        self._state_dir = state_dir
        self._report = report
        self._wanted_count = INITIAL_BACKUP_COUNT
        self._backup_thread: threading.Thread | None = None
        self._offered_faults: dict[str, DemoFault] = {}

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        # A running backup would write into the lab's directory while that is being removed.
        self._wanted_count = 0
        if self._is_backing_up:
            self._report("waiting for the backup to finish")
        self.stop_backups()

    @property
    def _is_backing_up(self) -> bool:
        return self._backup_thread is not None and self._backup_thread.is_alive()

    def create_operations(self, cluster: Cluster) -> Operations:
        """Return the operations for the dashboard's cluster, and start the backups."""
        self._backup_thread = threading.Thread(
            target=self._take_backups, args=(cluster,), name="demo-backups", daemon=True
        )
        self._backup_thread.start()
        return _DemoOperations(cluster, self._state_dir, self.stop_backups)

    def collect_findings(self, assessment: Assessment) -> tuple[Finding, ...]:
        return collect_demo_findings(assessment, is_backing_up=self._is_backing_up)

    def list_faults(self) -> tuple[MenuEntry, ...]:
        """Return the fault menu for the lab's current state. Blocks, and raises EtcdTuiError."""
        faults = plan_faults(json.loads(self._lab.run_action("status"))["nodes"])
        self._offered_faults = {fault.name: fault for fault in faults}
        return tuple(MenuEntry(fault.name, fault.hint) for fault in faults)

    def apply_fault(self, name: str) -> str:
        """Run an entry of the last menu on the node that it names, and return the lab's output.

        Raises EtcdTuiError.
        """
        self.stop_backups()
        fault = self._offered_faults[name]
        output = self._lab.run_action(fault.action, fault.node)
        return f"{output}\n{fault.next_step}" if fault.next_step else output

    def stop_backups(self) -> None:
        """Start no more backups after the first, and wait for the one that is running."""
        self._wanted_count = min(self._wanted_count, 1)
        if self._backup_thread is not None:
            self._backup_thread.join()

    def _take_backups(self, dashboard: Cluster) -> None:
        dashboard.wait(lambda view: not self._wanted_count or is_view_complete(view), FIRST_VIEW_TIMEOUT)
        if not self._wanted_count:
            return
        taken_count = 0
        with open_backup_session(self._config, self._state_dir) as take_backup:
            for _ in range(MAX_BACKUP_ATTEMPTS):
                if taken_count >= self._wanted_count:
                    break
                with suppress(EtcdTuiError):  # the journal and the findings show it
                    take_backup()
                    taken_count += 1
                dashboard.refresh()


class _DemoOperations(Operations):
    """Operations that stop the demo's backups first, so that those never overlap with a procedure."""

    def __init__(self, cluster: Cluster, state_dir: Path, stop_backups: Callable[[], None]) -> None:
        super().__init__(cluster, state_dir, DEMO_INTERVALS)
        self._stop_backups = stop_backups
        self._is_first_plan = True

    def plan(self, request: PlanRequest, view: ClusterView | None = None) -> Procedure:
        if self._is_first_plan:
            self._stop_backups()
            # Without a refresh, the view may still show the job of the last backup.
            self._cluster.refresh_backup_listings(LOCATION_POLL_TIMEOUT)
            self._is_first_plan = False
        return super().plan(request, view)
