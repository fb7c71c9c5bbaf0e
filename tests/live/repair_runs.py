"""Runs repairs with automatic answers."""

import subprocess
import sys

from etcdtui.errors import NotAllowed
from etcdtui.guidance.next_step import NextStepKind
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.monitoring import Cluster
from etcdtui.procedures.engine.engine import Engine
from etcdtui.procedures.engine.events import Event, StepChanged, UserAnswer
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.repair.member_plan import RepairRequest
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import GateKind, StepState, UserChoice
from tests.live.lab_monitor import LAB_INTERVALS, LabMonitor
from tests.live.labs import Lab
from tests.support.waiting import PROBE_INTERVAL, PROCEDURE_TIMEOUT, WAIT_TIMEOUT, poll_until


class RepairRun:
    """Confirms all questions except a backup."""

    def __init__(self, monitor: LabMonitor, plan: Procedure, journal: Journal) -> None:
        self.plan, self.events = plan, list[Event]()
        self.engine = Engine(plan, monitor.cluster, journal, self._emit, intervals=LAB_INTERVALS)

    def run(self) -> Finished:
        return self.engine.run()

    def _emit(self, event: Event) -> None:
        self.events.append(event)
        if not isinstance(event, StepChanged) or not event.choices:
            return
        gate = event.gate or self.plan.get_step(event.step).gate
        choice = next(
            c
            for c in (UserChoice.NO, UserChoice.PROCEED, UserChoice.RETRY, UserChoice.WAIT)
            if c in event.choices
        )
        phrase = gate.phrase if choice is UserChoice.PROCEED and gate.kind is GateKind.PHRASE else ""
        self.engine.answer(UserAnswer(choice, phrase, event.step))

    def get_done_message(self, step: str) -> str:
        return next(
            e.message
            for e in reversed(self.events)
            if isinstance(e, StepChanged) and e.step == step and e.state is StepState.DONE
        )


def plan_repair(cluster: Cluster, operations: Operations, name: str) -> Procedure:
    """Plan the repair that fits the member's fault, retrying while the cause is still being diagnosed."""
    refusals: list[NotAllowed] = []

    def try_to_plan() -> Procedure | None:
        rows = assess_cluster_health(view := cluster.refresh_view(WAIT_TIMEOUT)).members
        target = next((row.member.id for row in rows if row.member.name == name), None)
        try:
            return operations.plan(RepairRequest(target), view) if target is not None else None
        except NotAllowed as refusal:
            if not is_temporary(refusal):
                raise
            refusals.append(refusal)
            return None

    plan = poll_until(try_to_plan, lambda: refusals[-1:], interval=PROBE_INTERVAL)
    assert plan is not None
    return plan


def is_temporary(refusal: NotAllowed) -> bool:
    """Whether a busy machine explains the refusal: a slow member or an overloaded host is diagnosed first."""
    kind = refusal.next_step.kind if refusal.next_step is not None else None
    if refusal.code is Refusal.NO_REPAIR:
        return kind not in (NextStepKind.REPLACE, NextStepKind.RESTORE)
    return refusal.code is Refusal.STALE_DATA or kind is NextStepKind.WAIT


def kill_at_first_command(lab: Lab, *args: str) -> None:
    """Run ``etcdtui`` with these arguments, and kill it when its first command starts."""
    argv = [sys.executable, "-m", "etcdtui", *args, "--config", str(lab.config)]
    with subprocess.Popen(argv, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None
        output = ""
        for line in process.stdout:
            if line.startswith(StepState.RUNNING.value):
                process.kill()
                return
            output += line
    raise AssertionError(f"no step was started: {output}")


def resume_run(lab: Lab) -> str:
    """Output of ``etcdtui resume``, which must succeed."""
    argv = [sys.executable, "-m", "etcdtui", "resume", "--yes", "--config", str(lab.config)]
    result = subprocess.run(argv, capture_output=True, text=True, timeout=PROCEDURE_TIMEOUT, check=False)
    assert result.returncode == 0, result.stdout + result.stderr
    return result.stdout
