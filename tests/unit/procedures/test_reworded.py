"""Every message is reworded, and every decision stays the same: no logic depends on text for people."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import replace
from pathlib import Path
from typing import Any, cast

import pytest

from etcdtui.errors import EtcdTuiError
from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.advice.surviving_data import Survivor
from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.sources.problems import Problem
from etcdtui.procedures.engine.procedure import Failure, Gate, Goal, JobStatus, Step, StepContext
from etcdtui.procedures.engine.session import RunSession
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.replace import guard_reminder
from etcdtui.procedures.restore import undo_plan
from etcdtui.procedures.restore.change_report import list_changes
from etcdtui.procedures.restore.steps.final_checks import make_final_check_steps
from etcdtui.procedures.restore.steps.safety_backup import make_fresh_backup_steps
from etcdtui.procedures.states import Ending, GateKind, UserChoice
from tests import procedures
from tests.procedures import Human, UserAnswer, check_step, procedure, run
from tests.replacing import Situation, one_down, willing
from tests.restoring import Restoring, Typist, decided
from tests.support.backups import plan as test_backup_plan
from tests.support.restore.crashes import digest

__all__ = ["digest"]

OTHER = "Other words."
WORDED: dict[type, tuple[str, ...]] = {
    CheckResult: ("reason",),
    Problem: ("message", "hint"),
    Failure: ("message", "continue_message"),
    JobStatus: ("message", "alarm"),
    ClusterHealth: ("summary",),
    Survivor: ("error",),
    Gate: ("prompt",),
    Step: ("title", "explanation", "cancel_note"),
    Goal: ("alternatives",),
    EtcdTuiError: ("message", "hint"),
}
"""The fields that hold messages, by class. An empty message stays empty."""


@contextmanager
def other_words() -> Iterator[None]:
    """Replace every message that is created, shown or recorded within the block."""
    with pytest.MonkeyPatch.context() as patch:
        for kind, names in WORDED.items():
            patch.setattr(kind, "__init__", _reworded(kind.__init__, names))  # type: ignore[misc]
        change = RunSession.set_step_state

        def recorded(
            session: RunSession, step: Step, state: Any, sentence: str = "", *more: Any, **named: Any
        ) -> None:
            change(session, step, state, OTHER if sentence else "", *more, **named)

        patch.setattr(RunSession, "set_step_state", recorded)
        yield


def _reworded(made: Callable[..., None], names: tuple[str, ...]) -> Callable[..., None]:
    def init(self: Any, *values: Any, **named: Any) -> None:
        made(self, *values, **named)
        for name in names:
            if getattr(self, name):
                object.__setattr__(self, name, OTHER)

    return init


def same(decide: Callable[[Path], object], folder: Path) -> object:
    """Check that the outcome is the same with both wordings, and return it."""
    plain = decide(folder / "plain")
    with other_words():
        reworded = decide(folder / "reworded")
    assert reworded == plain
    return plain


def told(human: Human) -> list[tuple[str, str, tuple[UserChoice, ...]]]:
    """Return every state of every step, with the choices that were offered."""
    return [(e.step, e.state.value, e.choices) for e in human.events if isinstance(e, procedures.StepChanged)]


HALFWAY = ("manifests", "data")


@pytest.mark.parametrize("fail", ["", *HALFWAY])
def test_a_restore_and_its_undoing(tmp_path: Path, fail: str) -> None:
    def decide(folder: Path) -> object:
        hosts = Restoring(folder)
        hosts.jobs.fail = fail
        made = hosts.procedure
        human = Typist(made)
        if fail in HALFWAY:
            human.stuck = ["", "", "", ""]  # a failure is not tried again
        finished, _ = hosts.run(made, human=human)
        run_ = hosts.journal.read_run(made.id)
        changed = [(c.host, c.undo, c.moved_to, c.is_certain, c.undo_order) for c in list_changes(run_)]
        restored = dict(hosts.one.paths), dict(hosts.two.paths)
        if finished.ending is not Ending.DONE:
            hosts.journal.abandon(made.id, "So.", 1.0)
        back = undo_plan.plan_undo(
            hosts.journal.read_run(made.id), procedure_id="undo-1", stamp="20260921-160000"
        )
        back = replace(back, steps=tuple(s for s in back.steps if s.key != "quorum"), lockless=True)
        undone, again = hosts.run(back)
        return (
            *(finished.ending, told(human), hosts.one.did, hosts.two.did, restored, changed),
            *([(s.key, s.host, s.argv) for s in back.steps], undone.ending, told(again), hosts.old),
        )

    found = cast(tuple[Any, ...], same(decide, tmp_path))
    assert found[0] is (Ending.FAILED if fail in HALFWAY else Ending.DONE)
    assert found[-3] is Ending.DONE and found[-1] is True, "everything is as before"


@pytest.mark.parametrize("crashing", [False, True])
def test_a_replacement(tmp_path: Path, crashing: bool) -> None:
    def decide(folder: Path) -> object:
        context, journal, human = Situation(one_down(crashing=crashing)), Journal(folder), willing()
        made = context.plan()
        finished, _ = run(made, journal, context=context, human=human)
        steps = [(s.key, s.host, s.argv, s.gate.kind, s.gate.phrase) for s in made.steps]
        owed = len(guard_reminder.find_guard_reminders(journal.list_runs("prod")))
        return finished.ending, steps, told(human), context.ran, context.api_.wrote, owed

    found = cast(tuple[Any, ...], same(decide, tmp_path))
    assert found[0] is Ending.DONE and found[3]


@pytest.mark.parametrize("files", [(*test_backup_plan.OLD, *test_backup_plan.GOOD), test_backup_plan.OLD])
def test_a_backup(tmp_path: Path, files: tuple[str, ...]) -> None:
    def decide(folder: Path) -> object:
        runner = test_backup_plan.runner_with(test_backup_plan.listing(*files))
        ending, _, human = test_backup_plan.taken(folder, runner, UserAnswer(UserChoice.STOP))
        return ending, told(human), list(dict.fromkeys(runner.ran))  # a check is repeated as time allows

    found = cast(tuple[Any, ...], same(decide, tmp_path))
    assert found[0] is (Ending.DONE if files != test_backup_plan.OLD else Ending.FAILED)


def test_what_a_restore_asks_for_what_it_found_before(tmp_path: Path) -> None:
    """Whether clients hold stale watches, and whether a fresh backup is missing."""

    def decide(folder: Path) -> object:
        asked = []
        for revision in (6, 1_000_000_006):
            world = procedures.FakeWorld()
            world.ended = {
                "etcd": CheckResult(True, "It answers at revision 7.", {"revision": revision}),
                "safe": CheckResult(True, "It is kept.", {"revision": 900}),
                "past": CheckResult(True, "A watch was answered with 410 Gone.", {"answer": "GONE"}),
                "fresh": CheckResult(True, "Passed over: no room.", {"not_needed": True}),
            }
            steps = (*make_final_check_steps(decided()), *make_fresh_backup_steps(decided()))
            context = cast(StepContext, world)
            asked += [
                (s.key, s.make_gate(context).kind) for s in steps if s.key == "watchers" and s.make_gate
            ]
        return asked

    assert same(decide, tmp_path) == [("watchers", GateKind.CONFIRM), ("watchers", GateKind.NONE)]


def test_a_step_that_reads_a_sentence_is_noticed(tmp_path: Path) -> None:
    def reads(context: StepContext) -> CheckResult:
        return CheckResult("revision 5" in context.get_step_message("first"), "It was read.")

    def decide(folder: Path) -> object:
        first = check_step(key="first", prechecks=(procedures.yes("It is at revision 5."),))
        made = procedure(first, check_step(key="second", prechecks=(reads,)))
        finished, human = run(made, Journal(folder), UserAnswer(UserChoice.STOP))
        return finished.ending, told(human)

    with pytest.raises(AssertionError):
        same(decide, tmp_path)
