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
from tests.support.clusters.views import NOW
from tests.support.procedures.fake_replacement import (
    FAILED_MEMBER_ID,
    FakeApi,
    FakeReplacementCluster,
    make_confirming_user,
    make_view_with_member_down,
)
from tests.support.procedures.fakes import CrashingJournal, FakeUser, Killed, run_procedure

pytestmark = pytest.mark.tier("ci")

MAX_JOURNAL_LINES = 140  # more than an uninterrupted run writes


def count_removals(context: FakeReplacementCluster) -> int:
    return sum(1 for argv in context.write_commands if "remove" in argv)


def run_crash_and_resume(
    context: FakeReplacementCluster, tmp_path: Path, crash_line: int, timing: str
) -> Journal:
    """Run until the crash, then resume from the record."""
    plan = context.plan()
    journal = Journal(tmp_path)
    try:
        finished, _ = run_procedure(
            plan, CrashingJournal(tmp_path, crash_line, timing), context=context, user=make_confirming_user()
        )
        assert finished.ending is Ending.DONE
        return journal
    except Killed:
        pass
    reminders = guard_reminder.find_guard_reminders(journal.list_runs("prod"))
    assert bool(reminders) or not context.fake_api.is_guard_off
    runs = journal.list_runs("prod")
    again = rebuild_for_resume(runs[0]) if runs else plan
    finished, _ = run_procedure(again, journal, context=context, user=make_confirming_user())
    assert finished.ending is Ending.DONE, finished.message
    return journal


CRASH_POINTS = [
    *((crash_line, "after") for crash_line in range(1, MAX_JOURNAL_LINES)),
    *((crash_line, "before") for crash_line in range(1, MAX_JOURNAL_LINES, 5)),
    *((crash_line, "torn") for crash_line in range(3, MAX_JOURNAL_LINES, 5)),
]


@pytest.mark.parametrize(("crash_line", "timing"), CRASH_POINTS)
def test_lost_machine_replacement_resumes_after_a_kill_at_any_journal_line(
    tmp_path: Path, crash_line: int, timing: str
) -> None:
    context = FakeReplacementCluster()
    journal = run_crash_and_resume(context, tmp_path, crash_line, timing)
    assert count_removals(context) == 1 and FAILED_MEMBER_ID not in {m.id for m in context.members}
    assert not context.fake_api.is_guard_off and not guard_reminder.find_guard_reminders(
        journal.list_runs("prod")
    )
    assert context.fake_api.writes.count(("create", "prod-master-3")) == 1
    assert context.fake_api.writes.count(("delete", "prod-master-2")) == 1
    assert not context.lock_holders


@pytest.mark.parametrize("crash_line", range(1, MAX_JOURNAL_LINES, 3))
def test_crash_loop_replacement_resumes_after_a_kill_at_any_journal_line(
    tmp_path: Path, crash_line: int
) -> None:
    context = FakeReplacementCluster(make_view_with_member_down(crashing=True))
    run_crash_and_resume(context, tmp_path, crash_line, "after")
    assert (
        count_removals(context) == 1
        and len(context.write_commands) == 3
        and not context.fake_api.is_guard_off
    )
    assert "manifest-kept" in context.host_state and "data-kept" in context.host_state


def test_crash_points_cover_every_line_of_an_uninterrupted_run(tmp_path: Path) -> None:
    for number, view in enumerate((make_view_with_member_down(), make_view_with_member_down(crashing=True))):
        directory = tmp_path / str(number)
        context = FakeReplacementCluster(view)
        run_procedure(context.plan(), Journal(directory), context=context, user=make_confirming_user())
        assert len(Journal(directory).read_run("replace-1").entries) < MAX_JOURNAL_LINES


def interrupt_after(context: FakeReplacementCluster, journal: Journal, step: str) -> FakeUser:
    """Run a replacement, and leave it once ``step`` is done."""
    user = make_confirming_user()
    user.reactions.append(
        (
            lambda e: isinstance(e, StepChanged) and e.step == step and e.state is StepState.DONE,
            lambda engine: engine.leave(),
        )
    )
    run_procedure(context.plan(), journal, context=context, user=user)
    return user


def test_reminder_left_by_an_abandoned_run_is_cleared_by_enabling_the_quorum_guard(tmp_path: Path) -> None:
    context, journal = FakeReplacementCluster(), Journal(tmp_path)
    interrupt_after(context, journal, "guard off")
    assert context.fake_api.is_guard_off
    journal.abandon("replace-1", "the member came back", NOW)
    (reminder,) = guard_reminder.find_guard_reminders(journal.list_runs("prod"))
    description = reminder.describe(reminder.since + 600)
    assert "has been off for 10 min" in description and "“Replace masternode3 in prod”" in description
    plan = guard_reminder.plan_enable_guard(reminder, procedure_id="debt-1")
    assert isinstance(plan.steps[0].action, LocalWork) and "oc patch etcd/cluster" in " ".join(
        plan.steps[0].argv
    )
    finished, _ = run_procedure(plan, journal, context=context, user=make_confirming_user())
    assert finished.ending is Ending.DONE and not context.fake_api.is_guard_off
    assert guard_reminder.find_guard_reminders(journal.list_runs("prod")) == ()


@pytest.mark.parametrize("crash_line", range(1, MAX_JOURNAL_LINES, 5))
def test_guard_reminder_is_recorded_before_the_guard_is_turned_off(tmp_path: Path, crash_line: int) -> None:
    context = FakeReplacementCluster()
    try:
        run_procedure(
            context.plan(),
            CrashingJournal(tmp_path, crash_line, "after"),
            context=context,
            user=make_confirming_user(),
        )
    except Killed:
        runs = Journal(tmp_path).list_runs("prod")
        written = [e for r in runs for e in r.entries if e.kind == "work" and e.step == "guard off"]
        assert bool(written) or not context.fake_api.is_guard_off
        assert bool(guard_reminder.find_guard_reminders(runs)) or not context.fake_api.is_guard_off


def test_no_guard_reminder_exists_if_the_guard_was_never_turned_off(tmp_path: Path) -> None:
    context, journal = FakeReplacementCluster(objects=FakeApi.openshift("4.9.1")), Journal(tmp_path)
    interrupt_after(context, journal, "remove")
    assert guard_reminder.find_guard_reminders(journal.list_runs("prod")) == ()


def test_lock_is_kept_until_the_interrupted_run_is_resumed_and_finishes(tmp_path: Path) -> None:
    context, journal = FakeReplacementCluster(), Journal(tmp_path)
    interrupt_after(context, journal, "remove")
    assert set(context.lock_holders.values()) == {"replace-1"}
    run_procedure(
        rebuild_for_resume(journal.read_run("replace-1")),
        journal,
        context=context,
        user=make_confirming_user(),
    )
    assert not context.lock_holders


def test_resume_after_the_removal_does_not_prompt_for_the_name_again(tmp_path: Path) -> None:
    context, journal = FakeReplacementCluster(), Journal(tmp_path)
    interrupt_after(context, journal, "remove")
    user = make_confirming_user()
    finished, _ = run_procedure(
        rebuild_for_resume(journal.read_run("replace-1")), journal, context=context, user=user
    )
    assert finished.ending is Ending.DONE and "remove" not in [q.step for q in user.questions]
    assert count_removals(context) == 1


def test_resume_skips_the_removal_if_the_member_was_removed_externally(tmp_path: Path) -> None:
    context, journal = FakeReplacementCluster(), Journal(tmp_path)
    interrupt_after(context, journal, "guard off")
    context.set_members([m for m in context.members if m.id != FAILED_MEMBER_ID])
    finished, user = run_procedure(
        rebuild_for_resume(journal.read_run("replace-1")),
        journal,
        context=context,
        user=make_confirming_user(),
    )
    assert finished.ending is Ending.DONE and count_removals(context) == 0
    assert "remove" not in [q.step for q in user.questions]
