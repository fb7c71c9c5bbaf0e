"""A replacement killed at any journal line resumes with a single removal, and keeps its guard reminder."""

from __future__ import annotations

from pathlib import Path

import pytest

from etcdtui.procedures.engine.events import StepChanged
from etcdtui.procedures.engine.procedure import LocalWork
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.registry import rebuild_for_resume
from etcdtui.procedures.replace import guard_reminder
from etcdtui.procedures.states import Ending, StepState
from tests.procedures import CutJournal, Human, Killed, run
from tests.replacing import DEAD, FakeApi, Situation, one_down, willing
from tests.views import NOW

pytestmark = pytest.mark.long

LINES = 140  # more than an uninterrupted run writes


def removals(context: Situation) -> int:
    return sum(1 for argv in context.ran if "remove" in argv)


def lives(context: Situation, tmp_path: Path, cut: int, how: str) -> Journal:
    """Run until the crash, then resume from the record."""
    made = context.plan()
    journal = Journal(tmp_path)
    try:
        finished, _ = run(made, CutJournal(tmp_path, cut, how), context=context, human=willing())
        assert finished.ending is Ending.DONE
        return journal
    except Killed:
        pass
    owed = guard_reminder.find_guard_reminders(journal.list_runs("prod"))
    assert bool(owed) or not context.api_.guard_off
    runs = journal.list_runs("prod")
    again = rebuild_for_resume(runs[0]) if runs else made
    finished, _ = run(again, journal, context=context, human=willing())
    assert finished.ending is Ending.DONE, finished.message
    return journal


CUTS = [
    *((cut, "after") for cut in range(1, LINES)),
    *((cut, "before") for cut in range(1, LINES, 5)),
    *((cut, "torn") for cut in range(3, LINES, 5)),
]


@pytest.mark.parametrize(("cut", "how"), CUTS)
def test_a_machine_gone_killed_at_each_line(tmp_path: Path, cut: int, how: str) -> None:
    context = Situation()
    journal = lives(context, tmp_path, cut, how)
    assert removals(context) == 1 and DEAD not in {m.id for m in context.members}
    assert not context.api_.guard_off and not guard_reminder.find_guard_reminders(journal.list_runs("prod"))
    assert context.api_.wrote.count(("create", "prod-master-3")) == 1
    assert context.api_.wrote.count(("delete", "prod-master-2")) == 1
    assert not context.locked


@pytest.mark.parametrize("cut", range(1, LINES, 3))
def test_a_crash_loop_killed_at_each_line(tmp_path: Path, cut: int) -> None:
    context = Situation(one_down(crashing=True))
    lives(context, tmp_path, cut, "after")
    assert removals(context) == 1 and len(context.ran) == 3 and not context.api_.guard_off
    assert "manifest-kept" in context.lying and "data-kept" in context.lying


def test_an_uninterrupted_run_is_shorter_than_the_cuts(tmp_path: Path) -> None:
    for number, view in enumerate((one_down(), one_down(crashing=True))):
        folder = tmp_path / str(number)
        context = Situation(view)
        run(context.plan(), Journal(folder), context=context, human=willing())
        assert len(Journal(folder).read_run("replace-1").entries) < LINES


def stopped_after(context: Situation, journal: Journal, step: str) -> Human:
    """Run a replacement, and leave it once ``step`` is done."""
    human = willing()
    human.on.append(
        (
            lambda e: isinstance(e, StepChanged) and e.step == step and e.state is StepState.DONE,
            lambda engine: engine.leave(),
        )
    )
    run(context.plan(), journal, context=context, human=human)
    return human


def test_a_debt_is_told_and_paid_by_itself(tmp_path: Path) -> None:
    context, journal = Situation(), Journal(tmp_path)
    stopped_after(context, journal, "guard off")
    assert context.api_.guard_off
    journal.abandon("replace-1", "the member came back", NOW)
    (debt,) = guard_reminder.find_guard_reminders(journal.list_runs("prod"))
    told = debt.describe(debt.since + 600)
    assert "has been off for 10 min" in told and "“Replace masternode3 in prod”" in told
    made = guard_reminder.plan_enable_guard(debt, procedure_id="debt-1")
    assert isinstance(made.steps[0].action, LocalWork) and "oc patch etcd/cluster" in " ".join(
        made.steps[0].argv
    )
    finished, _ = run(made, journal, context=context, human=willing())
    assert finished.ending is Ending.DONE and not context.api_.guard_off
    assert guard_reminder.find_guard_reminders(journal.list_runs("prod")) == ()


@pytest.mark.parametrize("cut", range(1, LINES, 5))
def test_a_debt_is_known_before_it_is_made(tmp_path: Path, cut: int) -> None:
    context = Situation()
    try:
        run(context.plan(), CutJournal(tmp_path, cut, "after"), context=context, human=willing())
    except Killed:
        runs = Journal(tmp_path).list_runs("prod")
        written = [e for r in runs for e in r.entries if e.kind == "work" and e.step == "guard off"]
        assert bool(written) or not context.api_.guard_off
        assert bool(guard_reminder.find_guard_reminders(runs)) or not context.api_.guard_off


def test_no_debt_without_a_guard_taken_off(tmp_path: Path) -> None:
    context, journal = Situation(objects=FakeApi.openshift("4.9.1")), Journal(tmp_path)
    stopped_after(context, journal, "remove")
    assert guard_reminder.find_guard_reminders(journal.list_runs("prod")) == ()


def test_the_lock_stays_while_it_may_be_gone_on_with(tmp_path: Path) -> None:
    context, journal = Situation(), Journal(tmp_path)
    stopped_after(context, journal, "remove")
    assert set(context.locked.values()) == {"replace-1"}
    run(rebuild_for_resume(journal.read_run("replace-1")), journal, context=context, human=willing())
    assert not context.locked


def test_resumed_after_the_removal_nothing_is_asked_by_name_again(tmp_path: Path) -> None:
    context, journal = Situation(), Journal(tmp_path)
    stopped_after(context, journal, "remove")
    human = willing()
    finished, _ = run(
        rebuild_for_resume(journal.read_run("replace-1")), journal, context=context, human=human
    )
    assert finished.ending is Ending.DONE and "remove" not in [q.step for q in human.questions]
    assert removals(context) == 1


def test_somebody_else_removed_it_meanwhile(tmp_path: Path) -> None:
    context, journal = Situation(), Journal(tmp_path)
    stopped_after(context, journal, "guard off")
    context.set_members([m for m in context.members if m.id != DEAD])
    finished, human = run(
        rebuild_for_resume(journal.read_run("replace-1")), journal, context=context, human=willing()
    )
    assert finished.ending is Ending.DONE and removals(context) == 0
    assert "remove" not in [q.step for q in human.questions]
