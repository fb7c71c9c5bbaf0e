"""Helpers for restores on a lab: a run with automatic answers, a backup, a plan, and access to the keys."""

from dataclasses import replace
from itertools import count
from pathlib import Path

from etcdtui.errors import Unreachable
from etcdtui.etcd.commands import make_etcdctl_command
from etcdtui.openshift.host.host_output import parse_access
from etcdtui.openshift.host.host_scripts import build_access_script
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.engine.engine import Engine
from etcdtui.procedures.engine.events import Event, StepChanged, UserAnswer
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.engine.procedure import ManualTask, Procedure
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.restore import plan
from etcdtui.procedures.restore.surveying.survey import survey_hosts
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending, StepState, UserChoice
from tests.live.lab_monitor import LAB_INTERVALS, LabMonitor
from tests.support.waiting import WAIT_TIMEOUT

RUN_NUMBERS = count(1)


class PhraseTypingRun:
    """A run that types every required phrase and records it."""

    def __init__(self, monitor: LabMonitor, procedure: Procedure, journal: Journal) -> None:
        self.procedure = procedure
        self.engine = Engine(
            procedure,
            monitor.cluster,
            journal,
            self._emit,
            intervals=replace(LAB_INTERVALS, refresh_timeout=2.0),
        )
        self.events: list[Event] = []
        self.typed_phrases: list[str] = []
        self.failures: list[str] = []

    def run(self) -> Finished:
        return self.engine.run()

    def _emit(self, event: Event) -> None:
        self.events.append(event)
        if not isinstance(event, StepChanged) or not event.choices:
            return
        step = self.procedure.get_step(event.step)
        if UserChoice.PROCEED in event.choices and event.state is StepState.WAITING:
            text = (event.gate or step.gate).phrase
            self.typed_phrases.append(text)
            self.engine.answer(UserAnswer(UserChoice.PROCEED, text, step.key))
        elif event.state is StepState.FAILED or not isinstance(step.action, ManualTask):
            self.failures.append(f"{event.step}: {event.message}")
            self.engine.answer(UserAnswer(UserChoice.STOP, "", step.key))

    def get_last_message(self, step: str) -> str:
        return next(e.message for e in reversed(self.events) if isinstance(e, StepChanged) and e.step == step)


def run_lab_etcdctl(monitor: LabMonitor, *args: str) -> str:
    """Run etcdctl on the first host that answers. Its container is looked up each time, as a rollout replaces
    it.
    """
    for name in ("masternode1", "masternode2", "masternode3"):
        layout, runner = monitor.cluster.get_layout(name), monitor.cluster.runner(name)
        try:
            result = runner.run(build_access_script(layout), timeout=WAIT_TIMEOUT)
            access = parse_access(result.stdout, name).make_client_access(layout.sudo)
            result = runner.run(make_etcdctl_command(access, *args, timeout="10s"), timeout=WAIT_TIMEOUT)
        except Unreachable:
            continue
        if result.ok:
            return result.stdout_text()
    raise AssertionError(result.stderr_text())


def take_lab_backup(monitor: LabMonitor, state: Path) -> None:
    view = monitor.wait_until_healthy().view
    backup_plan = Operations(monitor.cluster, state).plan(BackupRequest(), view)
    finished = PhraseTypingRun(monitor, backup_plan, Journal(state / "journal")).run()
    assert finished.ending is Ending.DONE, finished.message
    monitor.cluster.refresh_backup_listings(WAIT_TIMEOUT)


def plan_lab_restore(monitor: LabMonitor, **options: str) -> Procedure:
    number = next(RUN_NUMBERS)
    return plan.plan_restore(
        survey_hosts(monitor.cluster),
        monitor.cluster.get_layout,
        procedure_id=f"restore-live-{number}",
        stamp=f"live-{number}",
        **options,  # type: ignore[arg-type]
    )


def read_wanted_keys(monitor: LabMonitor) -> set[str]:
    return set(run_lab_etcdctl(monitor, "get", "--prefix", "--keys-only", "/wanted/").split())
