"""A run that is killed at any journal line resumes to the same result, and nothing runs twice."""

from __future__ import annotations

import tempfile
from dataclasses import dataclass, field, replace
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from etcdtui.guidance.check_result import CheckResult
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.events import Finished, StepChanged, UserAnswer
from etcdtui.procedures.engine.job_follower import is_job_of_run, make_job
from etcdtui.procedures.engine.procedure import Goal, Procedure
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.states import Ending, StepState, UserChoice
from etcdtui.remote.background_jobs import Job, JobState
from etcdtui.remote.runner import Runner
from tests.procedures import (
    CONFIRM,
    CutJournal,
    FakeJobs,
    FakeRunner,
    FakeWorld,
    Human,
    Killed,
    check_step,
    command_step,
    dropped,
    go,
    job_step,
    procedure,
    run,
    yes,
)

LINES = 40  # more than an uninterrupted run writes


@dataclass
class Host:
    """The state that survives when etcdtui is killed: the host's jobs and the commands that ran."""

    jobs: FakeJobs = field(default_factory=lambda: FakeJobs(needs=2))
    done: list[str] = field(default_factory=list)

    def __post_init__(self) -> None:
        self.jobs.on_end = lambda: self.done.append("long")

    def context(self) -> FakeWorld:
        runner = FakeRunner()
        runner.on("short-thing", does=lambda: self.done.append("short"), out="member 41\n")
        return FakeWorld(None, runner)

    def plan(self) -> Procedure:
        return procedure(
            check_step(prechecks=(yes(),)),
            job_step(
                gate=CONFIRM,
                prechecks=(yes(),),
                goal=Goal(lambda w: CheckResult("long" in self.done, "files")),
            ),
            command_step(already_done=lambda w: CheckResult("short" in self.done, "moved")),
            check_step(
                key="last",
                goal=Goal(
                    lambda w: CheckResult(
                        w.get_step_output("long").startswith("one"), "the long thing said one"
                    ),
                    0.5,
                ),
            ),
        )

    def once(self, journal: Journal) -> bool:
        """Run etcdtui once. Return False if it was killed."""
        try:
            finished, _human = run(
                self.plan(), journal, *([go()] * 9), context=self.context(), jobs=self.jobs
            )
        except Killed:
            return False
        assert finished.ending is Ending.DONE, finished
        assert finished.message == "the long thing said one"
        return True

    def check(self) -> None:
        assert self.jobs.begun == ["test-1-long"]
        assert sorted(self.done) == ["long", "short"]


@pytest.mark.parametrize("how", ["before", "torn", "after"])
@pytest.mark.parametrize("cut", range(1, LINES))
def test_killed_at_each_line(tmp_path: Path, cut: int, how: str) -> None:
    host = Host()
    ended = host.once(CutJournal(tmp_path, cut, how))
    journal = Journal(tmp_path)
    if not ended:
        assert all(r.is_unfinished or r.ending is Ending.DONE for r in journal.list_runs())
        assert not any(r.is_alive for r in journal.list_runs() if r.who.pid == 0)
        assert host.once(journal)
    host.check()
    assert journal.read_run("test-1").ending is Ending.DONE


@settings(max_examples=25)
@given(st.lists(st.tuples(st.integers(1, 25), st.sampled_from(["before", "torn", "after"])), max_size=5))
def test_killed_again_and_again(cuts: list[tuple[int, str]]) -> None:
    with tempfile.TemporaryDirectory() as folder:
        host = Host()
        for cut, how in cuts:
            host.once(CutJournal(Path(folder), cut, how))
        assert host.once(Journal(Path(folder)))
        host.check()


def test_an_uninterrupted_run_is_shorter_than_the_cuts(tmp_path: Path) -> None:
    host = Host()
    assert host.once(Journal(tmp_path))
    assert len(Journal(tmp_path).read_run("test-1").entries) < LINES - 1


def test_a_resumed_run_shows_its_output_from_the_beginning(tmp_path: Path) -> None:
    jobs = FakeJobs(endless=True)
    human = Human()
    human.on.append((lambda e: human.output.startswith("one"), lambda engine: engine.leave()))
    first, _ = run(procedure(job_step()), Journal(tmp_path), human=human, jobs=jobs)
    assert first.ending is Ending.STOPPED
    jobs.endless = False
    finished, again = run(procedure(job_step()), Journal(tmp_path), jobs=jobs)
    assert finished.ending is Ending.DONE
    assert again.output == "one\ntwo\nthree\n" and jobs.begun == ["test-1-long"]
    assert any(isinstance(e, StepChanged) and "Found its command" in e.message for e in again.events)


def test_a_resumed_run_waits_for_its_host(tmp_path: Path) -> None:
    host = Host()
    assert not host.once(CutJournal(tmp_path, 9, "after"))
    host.jobs.trouble["look"] = [dropped()] * 4
    assert host.once(Journal(tmp_path))
    host.check()


def test_a_cancel_cut_in_the_middle_is_finished(tmp_path: Path) -> None:
    jobs = FakeJobs(endless=True)

    class Cut(CutJournal):
        pass

    human = Human(UserAnswer(UserChoice.STOP))
    human.on.append(
        (
            lambda e: isinstance(e, StepChanged) and e.state is StepState.RUNNING,
            lambda engine: engine.cancel(),
        )
    )
    plan = procedure(job_step())
    # header, running, command, started, question, answer, cancelling
    with pytest.raises(Killed):
        run(plan, CutJournal(tmp_path, 7, "after"), human=human, jobs=jobs)
    assert not jobs.cancelled
    finished, _ = run(plan, Journal(tmp_path), jobs=jobs)
    assert finished.ending is Ending.CANCELLED and jobs.cancelled == ["test-1-long"]


def test_a_command_without_a_way_to_tell_is_asked_about(tmp_path: Path) -> None:
    runner = FakeRunner()
    runner.on("short-thing")
    context = FakeWorld(None, runner)
    plan = procedure(command_step())
    with pytest.raises(Killed):
        run(plan, CutJournal(tmp_path, 3, "after"), context=context)  # header, running, command
    finished, human = run(plan, Journal(tmp_path), UserAnswer(UserChoice.RETRY), context=context)
    assert "Check whether it ran" in human.questions[0].message
    assert finished.ending is Ending.DONE and len(runner.ran) == 1


def test_a_job_whose_record_is_gone_does_not_begin_again(tmp_path: Path) -> None:
    jobs = FakeJobs(endless=True)
    human = Human()
    human.on.append((lambda e: bool(human.awaited), lambda engine: engine.leave()))
    run(procedure(job_step()), Journal(tmp_path), human=human, jobs=jobs)
    jobs.lying.clear()
    _finished, again = run(procedure(job_step()), Journal(tmp_path), UserAnswer(UserChoice.STOP), jobs=jobs)
    assert "no longer has a record" in again.questions[0].message
    assert jobs.begun == ["test-1-long"]


def test_a_job_that_was_still_on_its_way_is_not_refused_for_its_own_work(tmp_path: Path) -> None:
    host = Host()
    host.jobs.trouble["before start"] = [Killed()]
    assert not host.once(Journal(tmp_path))

    def late(context: object) -> CheckResult:
        if not host.jobs.begun:
            host.jobs.start_job(FakeRunner(), make_job("test-1", step, 1), 1.0)
        return CheckResult(False, "the old data is in the way")

    plan = host.plan()
    step = plan.get_step("long")
    again = replace(plan, steps=tuple(replace(s, prechecks=(late,)) if s is step else s for s in plan.steps))
    finished, human = run(again, Journal(tmp_path), *([go()] * 9), context=host.context(), jobs=host.jobs)
    assert finished.ending is Ending.DONE, finished
    assert not [q for q in human.questions if q.state is StepState.FAILED]
    host.check()


class TestCancelled:
    """A job is cancelled after earlier steps have moved files on hosts."""

    ASIDE = StepChange("the manifest of etcd", "mv back", "masternode2", "/etc/kubernetes/aside.yaml")

    def stopped(
        self, journal: Journal, jobs: FakeJobs, *changes: StepChange
    ) -> tuple[Finished, Procedure, FakeWorld]:
        """Cancel the second step of a run. Return the result, the plan and the context."""
        runner = FakeRunner()
        runner.on("short-thing")
        context = FakeWorld(None, runner)
        plan = procedure(
            command_step(changes=changes, goal=Goal(yes(paths=["/etc/kubernetes/aside.yaml"]))), job_step()
        )
        human = Human(UserAnswer(UserChoice.STOP))
        human.on.append(
            (
                lambda e: isinstance(e, StepChanged) and (e.step, e.state) == ("long", StepState.RUNNING),
                lambda engine: engine.cancel(),
            )
        )
        finished, _ = run(plan, journal, human=human, jobs=jobs, context=context)
        return finished, plan, context

    def test_it_is_offered_again_while_files_are_moved_away(self, tmp_path: Path) -> None:
        journal, jobs = Journal(tmp_path), FakeJobs(endless=True)
        ended, plan, context = self.stopped(journal, jobs, self.ASIDE)
        assert ended.ending is Ending.STOPPED and ":resume offers to run it again" in ended.message
        assert journal.read_run("test-1").is_resumable
        jobs.endless = False
        finished, human = run(plan, journal, UserAnswer(UserChoice.RETRY), jobs=jobs, context=context)
        assert "exit code 143" in human.questions[0].message
        assert finished.ending is Ending.DONE and jobs.begun == ["test-1-long", "test-1-long-2"]

    def test_it_is_the_end_where_nothing_is_moved(self, tmp_path: Path) -> None:
        ended, _, _ = self.stopped(Journal(tmp_path), FakeJobs(endless=True))
        assert ended.ending is Ending.CANCELLED

    def test_one_that_had_succeeded_is_gone_on_with(self, tmp_path: Path) -> None:
        class TooLate(FakeJobs):
            def cancel_job(self, runner: Runner, job: Job, timeout: float) -> JobState:
                self.lying[job.id].status = 0
                return super().cancel_job(runner, job, timeout)

        journal, jobs = Journal(tmp_path), TooLate(endless=True)
        ended, plan, context = self.stopped(journal, jobs)
        assert ended.ending is Ending.STOPPED and "had succeeded before" in ended.message
        finished, _ = run(plan, journal, jobs=jobs, context=context)
        assert finished.ending is Ending.DONE and jobs.begun == ["test-1-long"]


def test_a_step_that_names_a_long_host_has_a_job_of_its_own_too() -> None:
    run = "quorum-restore-20261218-200503-ab12"
    host = "control-plane-{}.ocp-production.fra1.hosting.example.com"
    steps = [job_step(key=f"stop etcd {host.format(number)}") for number in range(3)]
    jobs = {make_job(run, step, attempt).id for step in steps for attempt in (1, 2)}
    assert len(jobs) == 6 and all(is_job_of_run(job, run) for job in jobs)
