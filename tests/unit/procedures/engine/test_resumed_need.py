"""A step that was interrupted after its announcement checks again whether it is needed."""

from unittest.mock import Mock

import pytest

from etcdtui.errors import Unreachable
from etcdtui.guidance.check_result import CheckResult
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.history import build_history
from etcdtui.procedures.engine.procedure import ApiWrites, Goal, Step
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.states import Ending, StepState
from tests.support.procedures.fakes import (
    FakeJobs,
    FakeUser,
    make_command_step,
    make_job_step,
    make_procedure,
    run_procedure,
)
from tests.support.procedures.work_steps import make_work_step

UNNEEDED = {"skip_if": lambda context: CheckResult(True, "it runs."), "changes": (StepChange("it changed"),)}
GOAL = Goal(lambda context: CheckResult(True, "It is off.", {"is_off": True}))


@pytest.fixture
def resume(tmp_path):
    def resume_after_announcement(step, jobs=None):
        journal, plan = Journal(tmp_path), make_procedure(step)
        writer, _ = journal.open_run(plan, 0.0)
        writer.write(0.0, "work" if step.action.kind == "work" else "command", step.key)
        writer.close()
        finished, _ = run_procedure(plan, journal, jobs=jobs)
        assert finished.ending is Ending.DONE and not finished.incomplete
        history = build_history(journal.read_run(plan.id).entries)
        return history.get_step(step.key), [change.clause for change in plan.list_changes(history)]

    return resume_after_announcement


def test_unneeded_work_is_not_repeated_and_keeps_its_possible_change(resume):
    work = Mock()
    step, changes = resume(make_work_step(work, **UNNEEDED))
    work.assert_not_called()
    assert (step.message, step.facts) == ("Not repeated: it runs.", {"not_repeated": True})
    assert changes == ["perhaps it changed"]


def test_work_that_is_still_needed_is_repeated(resume):
    work = Mock(return_value=CheckResult(True, "Restarted."))
    step, _ = resume(make_work_step(work, skip_if=lambda context: CheckResult(False, "It is down.")))
    assert (work.call_count, step.message) == (1, "Restarted.")


def test_unneeded_work_still_waits_for_its_goal(resume):
    step, _ = resume(make_work_step(Mock(side_effect=AssertionError), goal=GOAL, **UNNEEDED))
    assert (step.state, step.facts["is_off"]) == (StepState.DONE, True)


def test_command_that_made_itself_unneeded_is_done(resume):
    step, changes = resume(make_command_step(already_done=GOAL.check, **UNNEEDED))
    assert (step.state, step.statuses, changes) == (StepState.DONE, [], ["it changed"])


@pytest.mark.parametrize(
    ("read_back", "fact"),
    [
        (CheckResult(True, "Written."), "is_off"),
        (CheckResult(False, "Missing."), "not_needed"),
        (Unreachable("The API is down."), "not_repeated"),
    ],
)
def test_unneeded_write_is_not_sent_and_is_recorded_as_it_reads_back(resume, read_back, fact):
    action = ApiWrites(Mock(side_effect=AssertionError), Mock(side_effect=[read_back]), (), ())
    step, _ = resume(Step("write", "Write", "", action, goal=GOAL, **UNNEEDED))
    assert [name for name, value in step.facts.items() if value] == [fact]


def test_unneeded_job_that_never_started_is_skipped(resume):
    jobs = FakeJobs()
    step, _ = resume(make_job_step(**UNNEEDED), jobs)
    assert (jobs.started, step.facts) == ([], {"not_needed": True})


def test_running_job_is_followed_although_it_looks_unneeded(resume, tmp_path):
    jobs, user = FakeJobs(endless=True), FakeUser()
    user.reactions.append((lambda event: user.output.startswith("one"), lambda engine: engine.leave()))
    run_procedure(make_procedure(make_job_step()), Journal(tmp_path), user=user, jobs=jobs)
    jobs.endless = False
    step, changes = resume(make_job_step(**UNNEEDED), jobs)
    assert (jobs.started, step.statuses, changes) == (["test-1-long"], [0], ["it changed"])
