"""Helpers for restores on a lab: a run with automatic answers, a backup, a plan, and access to the keys."""

from __future__ import annotations

from itertools import count
from pathlib import Path

from etcdtui.errors import Unreachable
from etcdtui.etcd.commands import make_etcdctl_command
from etcdtui.openshift.host.host_output import parse_access
from etcdtui.openshift.host.host_scripts import build_access_script
from etcdtui.procedures.backup.backup_plan import BackupRequest
from etcdtui.procedures.engine.engine import Engine, Intervals
from etcdtui.procedures.engine.events import Event, Finished, StepChanged, UserAnswer
from etcdtui.procedures.engine.procedure import ManualTask, Procedure
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.restore import plan
from etcdtui.procedures.restore.survey import survey_hosts
from etcdtui.procedures.service import Operations
from etcdtui.procedures.states import Ending, GateKind, StepState, UserChoice
from tests.live.watched import Watched
from tests.waiting import GIVE_UP

NUMBERS = count(1)


class Typing:
    """A run that types every required phrase and records it."""

    def __init__(
        self,
        watch: Watched,
        procedure: Procedure,
        journal: Journal,
        left: set[str] | None = None,
        stop: str = "",
        *,
        onward: bool = False,
    ) -> None:
        self.procedure, self.left, self.stop, self.onward = procedure, left, stop, onward
        self.engine = Engine(
            procedure, watch.cluster, journal, self._emit, intervals=Intervals(refresh_timeout=2.0)
        )
        self.events: list[Event] = []
        self.typed: list[str] = []
        self.stuck: list[str] = []

    def run(self) -> Finished:
        return self.engine.run()

    def _emit(self, event: Event) -> None:
        self.events.append(event)
        if not isinstance(event, StepChanged):
            return
        if self.left is not None and event.state is StepState.RUNNING and event.step not in self.left:
            # Leave the run once during every step that runs something, as if the laptop were closed.
            self.left.add(event.step)
            self.engine.leave()
            return
        if event.step == self.stop:
            self.engine.leave()
            return
        if not event.choices:
            return
        step = self.procedure.get_step(event.step)
        if UserChoice.PROCEED in event.choices and self.onward and event.state is StepState.FAILED:
            self.engine.answer(UserAnswer(UserChoice.PROCEED, "", step.key))
        elif UserChoice.PROCEED in event.choices and event.state is StepState.WAITING:
            text = step.gate.phrase if step.gate.kind is GateKind.PHRASE else ""
            self.typed.append(text)
            self.engine.answer(UserAnswer(UserChoice.PROCEED, text, step.key))
        elif event.state is StepState.FAILED or not isinstance(step.action, ManualTask):
            self.stuck.append(f"{event.step}: {event.message}")
            self.engine.answer(UserAnswer(UserChoice.STOP, "", step.key))

    def sentence(self, step: str) -> str:
        return next(e.message for e in reversed(self.events) if isinstance(e, StepChanged) and e.step == step)


def on_etcd(watch: Watched, *words: str) -> str:
    """Run etcdctl on the first host that answers. Its container is looked up each time, as a rollout replaces
    it.
    """
    for name in ("masternode1", "masternode2", "masternode3"):
        layout, runner = watch.cluster.get_layout(name), watch.cluster.runner(name)
        try:
            done = runner.run(build_access_script(layout), timeout=GIVE_UP)
            access = parse_access(done.stdout, name).make_client_access(layout.sudo)
            done = runner.run(make_etcdctl_command(access, *words, timeout="10s"), timeout=GIVE_UP)
        except Unreachable:
            continue
        if done.ok:
            return done.stdout_text()
    raise AssertionError(done.stderr_text())


def backed_up(watch: Watched, state: Path) -> None:
    view = watch.healthy().view
    made = Operations(watch.cluster, state).plan(BackupRequest(), view)
    ended = Typing(watch, made, Journal(state / "journal")).run()
    assert ended.ending is Ending.DONE, ended.message
    watch.cluster.refresh_backup_listings(GIVE_UP)


def planned(watch: Watched, **wanted: str) -> Procedure:
    number = next(NUMBERS)
    return plan.plan_restore(
        survey_hosts(watch.cluster),
        watch.cluster.get_layout,
        procedure_id=f"restore-live-{number}",
        stamp=f"live-{number}",
        **wanted,  # type: ignore[arg-type]
    )


def keys(watch: Watched) -> set[str]:
    return set(on_etcd(watch, "get", "--prefix", "--keys-only", "/wanted/").split())
