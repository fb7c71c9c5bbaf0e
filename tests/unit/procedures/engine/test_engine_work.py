"""Steps that run inside etcdtui (progress, cancellation, retries), and gates that are built on demand."""

from __future__ import annotations

import threading
import time
from dataclasses import replace
from pathlib import Path

import pytest

from etcdtui.errors import Cancelled, NotAllowed
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.local_files import TransferProgress
from etcdtui.procedures.engine.events import Progress, UserAnswer
from etcdtui.procedures.engine.procedure import (
    Gate,
    Goal,
    LocalWork,
    Reporter,
    Step,
    StepContext,
    refuse_during_rollout,
)
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.states import Ending, GateKind, StepState, UserChoice
from tests.procedures import (
    QUICK,
    FakeJobs,
    Human,
    check_step,
    dropped,
    job_step,
    no,
    procedure,
    run,
    yes,
)
from tests.support.procedures.engine_work import work_step
from tests.waiting import GIVE_UP


@pytest.fixture
def journal(tmp_path: Path) -> Journal:
    return Journal(tmp_path / "journal")


def test_its_words_bytes_and_lines_are_told(journal: Journal) -> None:
    def work(context: StepContext, report: Reporter) -> CheckResult:
        report.log("first file")
        report.report_progress(TransferProgress("snapshot.db", 5, 10, 2.5, 2.0))
        time.sleep(0.1)
        return CheckResult(True, "Both files are here.")

    finished, human = run(procedure(work_step(work)), journal)
    assert (finished.ending, finished.message) == (Ending.DONE, "Both files are here.")
    assert human.output == "first file\n"
    told = [e for e in human.events if isinstance(e, Progress) and e.measured_bytes is not None]
    assert told
    assert (told[-1].measured_bytes, told[-1].total, told[-1].rate, told[-1].seconds_left) == (
        5,
        10,
        2.5,
        2.0,
    )
    assert "snapshot.db" in told[-1].awaiting


@pytest.mark.parametrize("how", ["error", "verdict"])
def test_a_failure_may_be_tried_again(journal: Journal, how: str) -> None:
    tries: list[int] = []

    def work(context: StepContext, report: Reporter) -> CheckResult:
        tries.append(1)
        if len(tries) == 1:
            if how == "error":
                raise NotAllowed("The store is full.", "Make room.")
            return CheckResult(False, "The store is full.")
        return CheckResult(True, "It is there.")

    finished, human = run(procedure(work_step(work)), journal, UserAnswer(UserChoice.RETRY))
    assert finished.message == "It is there."
    assert "The store is full." in human.questions[0].message
    assert len(tries) == 2


def test_skipped_with_a_reason(journal: Journal) -> None:
    def work(context: StepContext, report: Reporter) -> CheckResult:
        raise NotAllowed("The store is down.")

    finished, _ = run(
        procedure(work_step(work), check_step(prechecks=(yes("All else is well."),))),
        journal,
        UserAnswer(UserChoice.SKIP, "later"),
    )
    assert (finished.ending, finished.message) == (
        Ending.DONE,
        "Not done: “Bring it off”. All else is well.",
    )


def test_cancelled_it_stops_and_may_be_resumed(journal: Journal) -> None:
    stopped: list[bool] = []
    human = Human()

    def work(context: StepContext, report: Reporter) -> CheckResult:
        assert human.engine is not None
        human.engine.cancel()
        stopped.append(report.cancelled.wait(GIVE_UP))
        raise Cancelled("It was stopped.", "What came is kept.")

    plan = procedure(work_step(work))
    finished, _ = run(plan, journal, human=human)
    assert finished.ending is Ending.STOPPED
    assert stopped == [True]
    again, _ = run(procedure(work_step(lambda context, report: CheckResult(True, "Whole."))), journal)
    assert again.message == "Whole."


def gate(words: str) -> Gate:
    return Gate(GateKind.CONFIRM, prompt=words, optional=True)


def test_a_gate_made_when_it_is_reached_says_what_is_true_then(journal: Journal) -> None:
    step = work_step(
        lambda context, report: CheckResult(True, "3 are gone."), make_gate=lambda context: gate("Delete 3?")
    )
    finished, human = run(procedure(step), journal, UserAnswer(UserChoice.PROCEED))
    assert human.questions[0].message == "Delete 3?"
    assert finished.message == "3 are gone."


def test_a_gate_that_has_nothing_to_ask_is_none(journal: Journal) -> None:
    step = work_step(
        lambda context, report: CheckResult(True, "Nothing to delete."), make_gate=lambda context: Gate()
    )
    finished, human = run(procedure(step), journal)
    assert not human.questions
    assert finished.message == "Nothing to delete."


def test_no_at_an_optional_gate_passes_over_the_step_alone(journal: Journal) -> None:
    def never(context: StepContext, report: Reporter) -> CheckResult:
        raise AssertionError("it was refused")

    finished, human = run(
        procedure(
            work_step(never, make_gate=lambda context: gate("Delete 3?")),
            check_step(prechecks=(yes("Good."),)),
        ),
        journal,
        UserAnswer(UserChoice.NO),
    )
    assert finished.message == "Good."
    assert ("bring", StepState.SKIPPED) in human.states


def test_a_refusal_after_a_debug_pod_was_opened_leaves_nothing_to_resume(journal: Journal) -> None:
    """The pod is deleted when the run ends."""
    pod = work_step(lambda context, report: CheckResult(True, "It is open."), key="open m1", transient=True)
    finished, human = run(procedure(pod, check_step(prechecks=(no("A rollout is running."),))), journal)
    assert (finished.ending, finished.message) == (Ending.REFUSED, "A rollout is running.")
    assert not human.questions and not journal.read_run("test-1").is_resumable


def test_cancelled_between_two_changes_it_makes_no_other(journal: Journal) -> None:
    """The thread that does the work may outlast the run."""
    human, changed, ended = Human(), [0], threading.Event()

    def work(context: StepContext, report: Reporter) -> CheckResult:
        try:
            while changed[0] < 2:
                report.check_before_change()
                changed[0] += 1
                assert human.engine is not None
                human.engine.cancel()
                assert report.cancelled.wait(GIVE_UP)
        finally:
            ended.set()
        return CheckResult(True, "Both are gone.")

    finished, _ = run(procedure(work_step(work)), journal, human=human)
    assert ended.wait(GIVE_UP)
    assert (finished.ending, changed) == (Ending.STOPPED, [1])


def test_a_job_whose_host_was_away_before_it_is_checked_again(journal: Journal) -> None:
    verdicts = [CheckResult(True, "Well."), CheckResult(False, "The disk is full by now.")]
    jobs = FakeJobs(trouble={"look": [dropped()]})
    step = job_step(prechecks=(lambda context: verdicts.pop(0),))
    finished, _ = run(procedure(step), journal, jobs=jobs, pace=replace(QUICK, max_precheck_age=0.01))
    assert (finished.ending, finished.message) == (Ending.REFUSED, "The disk is full by now.")
    assert jobs.begun == []


def test_of_work_that_only_waits_no_command_is_told(journal: Journal) -> None:
    step = work_step(lambda *_: CheckResult(True, ""), goal=Goal(no("No member."), 0.02))
    finished, human = run(procedure(step), journal, UserAnswer(UserChoice.STOP))
    assert human.questions[0].message.endswith("the result is still missing: No member.")
    assert finished.ending is Ending.STOPPED and "command" not in human.questions[0].message


def test_last_line_of_local_work_is_its_progress_unchanged(tmp_path):
    line, shown = "1 of 3 members are healthy.", threading.Event()

    def work(context, report):
        report.log(line)
        shown.wait()
        return CheckResult(True, "Done.")

    human = Human()
    human.on.append((lambda event: line in getattr(event, "awaiting", ""), lambda engine: shown.set()))
    run(procedure(Step("wait", "Wait", "Because.", LocalWork(work))), Journal(tmp_path), human=human)
    assert {text for text in human.awaited if text} == {line}


def test_refusal_that_passes_by_itself_is_waited_for_with_all_prechecks_repeated(journal: Journal) -> None:
    calls, waiting = [], refuse_during_rollout("A rollout runs.")
    results = iter([waiting, waiting, waiting, CheckResult(True, "None runs.")])
    prechecks = (lambda _: calls.append("first") or CheckResult(True, "Fine."), lambda _: next(results))
    step = work_step(lambda *_: calls.append("work") or CheckResult(True, "Done."), prechecks=prechecks)
    plan = procedure(step)
    finished, human = run(plan, journal, pace=replace(QUICK, rollout_timeout=GIVE_UP))
    assert finished.ending is Ending.DONE and calls == [*["first"] * 4, "work"]
    assert any(isinstance(event, Progress) and event.awaiting == waiting.reason for event in human.events)
    assert [entry.get_text("reason") for entry in journal.read_run(plan.id).entries].count(
        waiting.reason
    ) == 1


def test_refusal_that_does_not_pass_in_time_ends_a_run_that_has_changed_nothing(journal: Journal) -> None:
    step = work_step(
        lambda *_: CheckResult(True, ""), prechecks=(lambda _: refuse_during_rollout("It is stuck."),)
    )
    finished, _ = run(procedure(step), journal, pace=replace(QUICK, rollout_timeout=0.05))
    assert (finished.ending, finished.code) == (Ending.REFUSED, Refusal.ROLLOUT_RUNNING)
