"""The app of a drill or the demo, in which the lab can do a run's manual steps."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any

from etcdtui.errors import EtcdTuiError
from etcdtui.ui.app import EtcdTui
from etcdtui.ui.background import run_in_background
from etcdtui.ui.ports import ClusterPort, FindingsCollector, ProcedurePort

if TYPE_CHECKING:
    from etcdtui.procedures.engine.procedure import Procedure, Step

LabWork = Callable[[], str]
"""Changes the lab, and says what it did. It blocks, and raises EtcdTuiError."""
LabWorkFinder = Callable[["Procedure", "Step"], LabWork | None]


class LabTui(EtcdTui):
    def __init__(
        self,
        cluster: ClusterPort,
        procedures: ProcedurePort[Any],
        findings: FindingsCollector,
        find_work: LabWorkFinder,
    ) -> None:
        super().__init__(cluster, procedures, findings)
        self._find_work = find_work
        self._work_in_progress = ""
        # A run takes a moment to notice the result, and a second key press must not rebuild the new host.
        self._done_steps: set[tuple[str, str]] = set()

    def find_lab_action(self, procedure: Procedure, step: Step) -> Callable[[], None] | None:
        work = self._find_work(procedure, step)
        if work is None or self._work_in_progress or (procedure.id, step.key) in self._done_steps:
            return None

        def do_step() -> str:
            message = work()
            self._done_steps.add((procedure.id, step.key))
            return message

        return partial(self._start_work, step.title, do_step)

    def _start_work(self, title: str, work: LabWork) -> None:
        self._work_in_progress = title
        self.notify(f"{title}…", timeout=120, markup=False)
        run_in_background(self, work, self._report_success, self._report_failure, name="lab")

    def _report_success(self, message: str) -> None:
        self._finish_work()
        self.notify(message, timeout=6, markup=False)

    def _report_failure(self, error: EtcdTuiError) -> None:
        self._finish_work()
        self.show_error(error)

    def _finish_work(self) -> None:
        self._work_in_progress = ""
        self.clear_notifications()
        self.cluster.refresh()
