"""What the demo adds to a lab: an initial backup and a menu of faults."""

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

MAX_BACKUP_ATTEMPTS = 5
FIRST_VIEW_TIMEOUT = 5.0  # seconds for which the dashboard has the machine to itself


class Demo:
    """A context manager that takes the demo's initial backup.

    It starts once the dashboard has its data. Any plan or fault waits for it, so that there is always a
    backup to restore.
    """

    def __init__(
        self, lab: Lab, config: ClusterConfig, state_dir: Path, report: Callable[[str], None] = print
    ) -> None:
        self._lab = lab
        self._config = config
        self._state_dir = state_dir
        self._report = report
        self._closing = threading.Event()
        self._backup_thread: threading.Thread | None = None
        self._offered_faults: dict[str, DemoFault] = {}

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        # A running backup would write into the lab's directory while that is being removed.
        self._closing.set()
        if self.is_backing_up:
            self._report("waiting for the backup to finish")
        self.wait_for_backup()

    @property
    def is_backing_up(self) -> bool:
        return self._backup_thread is not None and self._backup_thread.is_alive()

    def create_operations(self, cluster: Cluster) -> Operations:
        """Return the operations for the dashboard's cluster, and start the backup."""
        self._backup_thread = threading.Thread(
            target=self._take_backup, args=(cluster,), name="demo-backups", daemon=True
        )
        self._backup_thread.start()
        return _DemoOperations(cluster, self._state_dir, self.wait_for_backup)

    def collect_findings(self, assessment: Assessment) -> tuple[Finding, ...]:
        return collect_demo_findings(assessment, is_backing_up=self.is_backing_up)

    def list_faults(self) -> tuple[MenuEntry, ...]:
        """Return the fault menu for the lab's current state. Blocks, and raises EtcdTuiError."""
        faults = plan_faults(json.loads(self._lab.run_action("status"))["nodes"])
        self._offered_faults = {fault.name: fault for fault in faults}
        return tuple(MenuEntry(fault.name, fault.hint) for fault in faults)

    def apply_fault(self, name: str) -> str:
        """Run an entry of the last menu on the node that it names, and return the lab's output.

        Raises EtcdTuiError.
        """
        self.wait_for_backup()
        fault = self._offered_faults[name]
        output = self._lab.run_action(fault.action, fault.node)
        return f"{output}\n{fault.next_step}" if fault.next_step else output

    def wait_for_backup(self) -> None:
        if self._backup_thread is not None:
            self._backup_thread.join()

    def _take_backup(self, dashboard: Cluster) -> None:
        dashboard.wait(lambda view: self._closing.is_set() or is_view_complete(view), FIRST_VIEW_TIMEOUT)
        if self._closing.is_set():
            return
        with open_backup_session(self._config, self._state_dir) as take_backup:
            for _ in range(MAX_BACKUP_ATTEMPTS):
                if self._closing.is_set():
                    break
                with suppress(EtcdTuiError):  # the journal and the findings show it
                    take_backup()
                    break
        dashboard.refresh()


class _DemoOperations(Operations):
    """Operations that wait for the demo's backup, so that it never overlaps with a procedure."""

    def __init__(self, cluster: Cluster, state_dir: Path, wait_for_backup: Callable[[], None]) -> None:
        super().__init__(cluster, state_dir, DEMO_INTERVALS)
        self._wait_for_backup = wait_for_backup
        self._is_first_plan = True

    def plan(self, request: PlanRequest, view: ClusterView | None = None) -> Procedure:
        if self._is_first_plan:
            self._wait_for_backup()
            # Without a refresh, the view may still show the job of the last backup.
            self._cluster.refresh_backup_listings(LOCATION_POLL_TIMEOUT)
            self._is_first_plan = False
        return super().plan(request, view)
