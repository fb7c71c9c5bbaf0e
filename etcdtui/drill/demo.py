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
from etcdtui.errors import EtcdTuiError
from etcdtui.lab.demo import Lab
from etcdtui.model.cluster.view import ClusterView
from etcdtui.monitoring import Cluster
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.planning import PlanRequest
from etcdtui.procedures.service import Operations
from etcdtui.ui.ports import MenuEntry

INITIAL_BACKUP_COUNT = 3
FAULT_TIMEOUT = 300.0  # seconds; changing the quota restarts every member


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
        self._offered_faults: dict[str, DemoFault] = {}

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
        output = self._lab.run_action(fault.action, fault.node, timeout=FAULT_TIMEOUT)
        return f"{output}\n{fault.next_step}" if fault.next_step else output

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
