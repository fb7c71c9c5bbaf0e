"""A run that is killed at any journal line resumes to the same result, and nothing runs twice."""

import tempfile
from dataclasses import dataclass, field, replace
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from etcdtui.guidance.check_result import CheckResult
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.events import StepChanged, UserAnswer
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.engine.jobs.job_follower import is_job_of_run, make_job
from etcdtui.procedures.engine.procedure import Goal, Procedure
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.states import Ending, StepState, UserChoice
from etcdtui.remote.background_jobs import Job, JobState
from etcdtui.remote.runner import Runner
from tests.support.procedures.fakes import (
    CONFIRM_GATE,
    CrashingJournal,
    FakeContext,
    FakeJobs,
    FakeRunner,
    FakeUser,
    Killed,
    answer_proceed,
    make_check_step,
    make_command_step,
    make_connection_reset,
    make_job_step,
    make_passing_check,
    make_procedure,
    run_procedure,
)
from tests.support.tiers import parametrize_by_tier

MAX_JOURNAL_LINES = 40  # more than an uninterrupted run writes


@dataclass
class PersistentHost:
    """The state that survives when etcdtui is killed: the host's jobs and the commands that ran."""

    jobs: FakeJobs = field(default_factory=lambda: FakeJobs(polls_needed=2))
    done: list[str] = field(default_factory=list)

    def __post_init__(self) -> None:
        self.jobs.on_finish = lambda: self.done.append("long")

    def make_context(self) -> FakeContext:
        runner = FakeRunner()
        runner.on("short-thing", side_effect=lambda: self.done.append("short"), out="member 41\n")
        return FakeContext(None, runner)

    def make_plan(self) -> Procedure:
        return make_procedure(
            make_check_step(prechecks=(make_passing_check(),)),
            make_job_step(
                gate=CONFIRM_GATE,
                prechecks=(make_passing_check(),),
                goal=Goal(lambda step_context: CheckResult("long" in self.done, "files")),
            ),
            make_command_step(already_done=lambda step_context: CheckResult("short" in self.done, "moved")),
            make_check_step(
                key="last",
                goal=Goal(
                    lambda step_context: CheckResult(
                        step_context.get_step_output("long").startswith("one"), "the long thing said one"
                    ),
                    0.5,
                ),
            ),
        )

    def run_once(self, journal: Journal) -> bool:
        """Run etcdtui once. Return False if it was killed."""
        try:
            finished, _user = run_procedure(
                self.make_plan(),
                journal,
                *([answer_proceed()] * 9),
                context=self.make_context(),
                jobs=self.jobs,
            )
        except Killed:
            return False
        assert finished.ending is Ending.DONE, finished
        assert finished.message == "the long thing said one"
        return True

    def assert_steps_ran_once(self) -> None:
        assert self.jobs.started == ["test-1-long"]
        assert sorted(self.done) == ["long", "short"]


@parametrize_by_tier("timing", ["before", "torn", "after"], quick=[1])
@pytest.mark.parametrize("crash_line", range(1, MAX_JOURNAL_LINES))
def test_run_killed_at_any_journal_line_resumes_without_repeating_a_step(
    tmp_path: Path, crash_line: int, timing: str
) -> None:
    host = PersistentHost()
    completed = host.run_once(CrashingJournal(tmp_path, crash_line, timing))
    journal = Journal(tmp_path)
    if not completed:
        assert all(r.is_unfinished or r.ending is Ending.DONE for r in journal.list_runs())
        assert not any(r.is_alive for r in journal.list_runs() if r.who.pid == 0)
        assert host.run_once(journal)
    host.assert_steps_ran_once()
    assert journal.read_run("test-1").ending is Ending.DONE


@pytest.mark.tier("ci")
@settings(max_examples=25)
@given(st.lists(st.tuples(st.integers(1, 25), st.sampled_from(["before", "torn", "after"])), max_size=5))
def test_run_killed_repeatedly_finishes_without_repeating_a_step(cuts: list[tuple[int, str]]) -> None:
    with tempfile.TemporaryDirectory() as directory:
        host = PersistentHost()
        for crash_line, timing in cuts:
            host.run_once(CrashingJournal(Path(directory), crash_line, timing))
        assert host.run_once(Journal(Path(directory)))
        host.assert_steps_ran_once()


def test_crash_points_cover_every_line_of_an_uninterrupted_run(tmp_path: Path) -> None:
    host = PersistentHost()
    assert host.run_once(Journal(tmp_path))
    assert len(Journal(tmp_path).read_run("test-1").entries) < MAX_JOURNAL_LINES - 1


def test_resumed_run_shows_the_job_output_from_the_beginning(tmp_path: Path) -> None:
    jobs = FakeJobs(endless=True)
    user = FakeUser()
    user.reactions.append((lambda e: user.output.startswith("one"), lambda engine: engine.leave()))
    first, _ = run_procedure(make_procedure(make_job_step()), Journal(tmp_path), user=user, jobs=jobs)
    assert first.ending is Ending.STOPPED
    jobs.endless = False
    finished, again = run_procedure(make_procedure(make_job_step()), Journal(tmp_path), jobs=jobs)
    assert finished.ending is Ending.DONE
    assert again.output == "one\ntwo\nthree\n" and jobs.started == ["test-1-long"]
    assert any(isinstance(e, StepChanged) and "Found its command" in e.message for e in again.events)


def test_resumed_run_waits_for_an_unreachable_host(tmp_path: Path) -> None:
    host = PersistentHost()
    assert not host.run_once(CrashingJournal(tmp_path, 9, "after"))
    host.jobs.errors["look"] = [make_connection_reset()] * 4
    assert host.run_once(Journal(tmp_path))
    host.assert_steps_ran_once()


def test_cancel_interrupted_by_a_crash_is_completed_on_resume(tmp_path: Path) -> None:
    jobs = FakeJobs(endless=True)

    class Cut(CrashingJournal):
        pass

    user = FakeUser(UserAnswer(UserChoice.STOP))
    user.reactions.append(
        (
            lambda e: isinstance(e, StepChanged) and e.state is StepState.RUNNING,
            lambda engine: engine.cancel(),
        )
    )
    plan = make_procedure(make_job_step())
    # header, running, command, started, question, answer, cancelling
    with pytest.raises(Killed):
        run_procedure(plan, CrashingJournal(tmp_path, 7, "after"), user=user, jobs=jobs)
    assert not jobs.cancelled
    finished, _ = run_procedure(plan, Journal(tmp_path), jobs=jobs)
    assert finished.ending is Ending.CANCELLED and jobs.cancelled == ["test-1-long"]


def test_resume_prompts_the_user_if_the_outcome_of_a_command_is_unknown(tmp_path: Path) -> None:
    runner = FakeRunner()
    runner.on("short-thing")
    context = FakeContext(None, runner)
    plan = make_procedure(make_command_step())
    with pytest.raises(Killed):
        run_procedure(
            plan, CrashingJournal(tmp_path, 3, "after"), context=context
        )  # header, running, command
    finished, user = run_procedure(plan, Journal(tmp_path), UserAnswer(UserChoice.RETRY), context=context)
    assert "Check whether it ran" in user.questions[0].message
    assert finished.ending is Ending.DONE and len(runner.commands) == 1


def test_job_is_not_restarted_when_its_record_on_the_host_is_gone(tmp_path: Path) -> None:
    jobs = FakeJobs(endless=True)
    user = FakeUser()
    user.reactions.append((lambda e: bool(user.awaited), lambda engine: engine.leave()))
    run_procedure(make_procedure(make_job_step()), Journal(tmp_path), user=user, jobs=jobs)
    jobs.records.clear()
    _finished, again = run_procedure(
        make_procedure(make_job_step()), Journal(tmp_path), UserAnswer(UserChoice.STOP), jobs=jobs
    )
    assert "no longer has a record" in again.questions[0].message
    assert jobs.started == ["test-1-long"]


def test_job_that_starts_late_is_followed_although_it_makes_the_precheck_fail(tmp_path: Path) -> None:
    host = PersistentHost()
    host.jobs.errors["before start"] = [Killed()]
    assert not host.run_once(Journal(tmp_path))

    def late(context: object) -> CheckResult:
        if not host.jobs.started:
            host.jobs.start_job(FakeRunner(), make_job("test-1", step, 1), 1.0)
        return CheckResult(False, "the old data is in the way")

    plan = host.make_plan()
    step = plan.get_step("long")
    again = replace(plan, steps=tuple(replace(s, prechecks=(late,)) if s is step else s for s in plan.steps))
    finished, user = run_procedure(
        again, Journal(tmp_path), *([answer_proceed()] * 9), context=host.make_context(), jobs=host.jobs
    )
    assert finished.ending is Ending.DONE, finished
    assert not [q for q in user.questions if q.state is StepState.FAILED]
    host.assert_steps_ran_once()


class TestCancelledJob:
    """A job is cancelled after earlier steps have moved files on hosts."""

    ASIDE = StepChange("the manifest of etcd", "mv back", "masternode2", "/etc/kubernetes/aside.yaml")

    def run_and_cancel(
        self, journal: Journal, jobs: FakeJobs, *changes: StepChange
    ) -> tuple[Finished, Procedure, FakeContext]:
        """Cancel the second step of a run. Return the result, the plan and the context."""
        runner = FakeRunner()
        runner.on("short-thing")
        context = FakeContext(None, runner)
        plan = make_procedure(
            make_command_step(
                changes=changes, goal=Goal(make_passing_check(paths=["/etc/kubernetes/aside.yaml"]))
            ),
            make_job_step(),
        )
        user = FakeUser(UserAnswer(UserChoice.STOP))
        user.reactions.append(
            (
                lambda e: isinstance(e, StepChanged) and (e.step, e.state) == ("long", StepState.RUNNING),
                lambda engine: engine.cancel(),
            )
        )
        finished, _ = run_procedure(plan, journal, user=user, jobs=jobs, context=context)
        return finished, plan, context

    def test_cancelled_job_can_be_retried_on_resume_if_files_are_still_moved_aside(
        self, tmp_path: Path
    ) -> None:
        journal, jobs = Journal(tmp_path), FakeJobs(endless=True)
        outcome, plan, context = self.run_and_cancel(journal, jobs, self.ASIDE)
        assert outcome.ending is Ending.STOPPED and "was terminated" in outcome.message
        assert journal.read_run("test-1").is_resumable
        jobs.endless = False
        finished, user = run_procedure(
            plan, journal, UserAnswer(UserChoice.RETRY), jobs=jobs, context=context
        )
        assert "exit code 143" in user.questions[0].message
        assert finished.ending is Ending.DONE and jobs.started == ["test-1-long", "test-1-long-2"]

    def test_cancel_is_final_when_no_files_were_moved(self, tmp_path: Path) -> None:
        outcome, _, _ = self.run_and_cancel(Journal(tmp_path), FakeJobs(endless=True))
        assert outcome.ending is Ending.CANCELLED

    def test_job_that_succeeded_before_the_cancel_is_not_repeated_on_resume(self, tmp_path: Path) -> None:
        class TooLate(FakeJobs):
            def cancel_job(self, runner: Runner, job: Job, timeout: float) -> JobState:
                self.records[job.id].status = 0
                return super().cancel_job(runner, job, timeout)

        journal, jobs = Journal(tmp_path), TooLate(endless=True)
        outcome, plan, context = self.run_and_cancel(journal, jobs)
        assert outcome.ending is Ending.STOPPED and "had succeeded before" in outcome.message
        finished, _ = run_procedure(plan, journal, jobs=jobs, context=context)
        assert finished.ending is Ending.DONE and jobs.started == ["test-1-long"]


def test_job_ids_are_unique_for_steps_with_long_host_names() -> None:
    run_id = "quorum-restore-20261218-200503-ab12"
    host = "control-plane-{}.ocp-production.fra1.hosting.example.com"
    steps = [make_job_step(key=f"stop etcd {host.format(number)}") for number in range(3)]
    jobs = {make_job(run_id, step, attempt).id for step in steps for attempt in (1, 2)}
    assert len(jobs) == 6 and all(is_job_of_run(job, run_id) for job in jobs)
