"""Steps that run inside etcdtui (progress, cancellation, retries), and gates that are built on demand."""

import threading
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
from tests.support.procedures.fakes import (
    FAST_INTERVALS,
    FakeJobs,
    FakeUser,
    make_check_step,
    make_connection_reset,
    make_failing_check,
    make_job_step,
    make_passing_check,
    make_procedure,
    run_procedure,
)
from tests.support.procedures.work_steps import make_work_step
from tests.support.waiting import WAIT_TIMEOUT, poll_until


@pytest.fixture
def journal(tmp_path: Path) -> Journal:
    return Journal(tmp_path / "journal")


def test_in_process_step_reports_its_log_progress_and_result(journal: Journal) -> None:
    user = FakeUser()

    def list_updates() -> list[Progress]:
        return [e for e in user.events if isinstance(e, Progress) and e.measured_bytes is not None]

    def work(context: StepContext, report: Reporter) -> CheckResult:
        report.log("first file")
        report.report_progress(TransferProgress("snapshot.db", 5, 10, 2.5, 2.0))
        poll_until(list_updates)
        return CheckResult(True, "Both files are here.")

    finished, _ = run_procedure(make_procedure(make_work_step(work)), journal, user=user)
    assert (finished.ending, finished.message) == (Ending.DONE, "Both files are here.")
    assert user.output == "first file\n"
    updates = list_updates()
    assert (updates[-1].measured_bytes, updates[-1].total, updates[-1].rate, updates[-1].seconds_left) == (
        5,
        10,
        2.5,
        2.0,
    )
    assert "snapshot.db" in updates[-1].awaiting


@pytest.mark.parametrize("failure", ["error", "verdict"])
def test_failed_in_process_step_can_be_retried(journal: Journal, failure: str) -> None:
    tries: list[int] = []

    def work(context: StepContext, report: Reporter) -> CheckResult:
        tries.append(1)
        if len(tries) == 1:
            if failure == "error":
                raise NotAllowed("The store is full.", "Make room.")
            return CheckResult(False, "The store is full.")
        return CheckResult(True, "It is there.")

    finished, user = run_procedure(
        make_procedure(make_work_step(work)), journal, UserAnswer(UserChoice.RETRY)
    )
    assert finished.message == "It is there."
    assert "The store is full." in user.questions[0].message
    assert len(tries) == 2


def test_skipped_step_is_listed_as_not_done_in_the_final_message(journal: Journal) -> None:
    def work(context: StepContext, report: Reporter) -> CheckResult:
        raise NotAllowed("The store is down.")

    finished, _ = run_procedure(
        make_procedure(
            make_work_step(work), make_check_step(prechecks=(make_passing_check("All else is well."),))
        ),
        journal,
        UserAnswer(UserChoice.SKIP, "later"),
    )
    assert (finished.ending, finished.message) == (
        Ending.DONE,
        "Not done: “Bring it off”. All else is well.",
    )


def test_cancelled_in_process_step_stops_and_can_be_resumed(journal: Journal) -> None:
    stopped: list[bool] = []
    user = FakeUser()

    def work(context: StepContext, report: Reporter) -> CheckResult:
        assert user.engine is not None
        user.engine.cancel()
        stopped.append(report.cancelled.wait(WAIT_TIMEOUT))
        raise Cancelled("It was stopped.", "What came is kept.")

    plan = make_procedure(make_work_step(work))
    finished, _ = run_procedure(plan, journal, user=user)
    assert finished.ending is Ending.STOPPED
    assert stopped == [True]
    again, _ = run_procedure(
        make_procedure(make_work_step(lambda context, report: CheckResult(True, "Whole."))), journal
    )
    assert again.message == "Whole."


def make_optional_gate(prompt: str) -> Gate:
    return Gate(GateKind.CONFIRM, prompt=prompt, optional=True)


def test_confirmation_built_at_run_time_shows_its_prompt(journal: Journal) -> None:
    step = make_work_step(
        lambda context, report: CheckResult(True, "3 are gone."),
        make_gate=lambda context: make_optional_gate("Delete 3?"),
    )
    finished, user = run_procedure(make_procedure(step), journal, UserAnswer(UserChoice.PROCEED))
    assert user.questions[0].message == "Delete 3?"
    assert finished.message == "3 are gone."


def test_step_does_not_prompt_if_there_is_nothing_to_confirm(journal: Journal) -> None:
    step = make_work_step(
        lambda context, report: CheckResult(True, "Nothing to delete."), make_gate=lambda context: Gate()
    )
    finished, user = run_procedure(make_procedure(step), journal)
    assert not user.questions
    assert finished.message == "Nothing to delete."


def test_declining_an_optional_confirmation_skips_only_that_step(journal: Journal) -> None:
    def never(context: StepContext, report: Reporter) -> CheckResult:
        raise AssertionError("it was refused")

    finished, user = run_procedure(
        make_procedure(
            make_work_step(never, make_gate=lambda context: make_optional_gate("Delete 3?")),
            make_check_step(prechecks=(make_passing_check("Good."),)),
        ),
        journal,
        UserAnswer(UserChoice.NO),
    )
    assert finished.message == "Good."
    assert ("bring", StepState.SKIPPED) in user.states


def test_refusal_after_opening_a_debug_pod_leaves_nothing_to_resume(journal: Journal) -> None:
    """The pod is deleted when the run ends."""
    pod = make_work_step(
        lambda context, report: CheckResult(True, "It is open."), key="open m1", transient=True
    )
    finished, user = run_procedure(
        make_procedure(pod, make_check_step(prechecks=(make_failing_check("A rollout is running."),))),
        journal,
    )
    assert (finished.ending, finished.message) == (Ending.REFUSED, "A rollout is running.")
    assert not user.questions and not journal.read_run("test-1").is_resumable


def test_cancelled_in_process_step_makes_no_further_changes(journal: Journal) -> None:
    """The thread that does the work may outlast the run."""
    user, changed, work_finished = FakeUser(), [0], threading.Event()

    def work(context: StepContext, report: Reporter) -> CheckResult:
        try:
            while changed[0] < 2:
                report.check_before_change()
                changed[0] += 1
                assert user.engine is not None
                user.engine.cancel()
                assert report.cancelled.wait(WAIT_TIMEOUT)
        finally:
            work_finished.set()
        return CheckResult(True, "Both are gone.")

    finished, _ = run_procedure(make_procedure(make_work_step(work)), journal, user=user)
    assert work_finished.wait(WAIT_TIMEOUT)
    assert (finished.ending, changed) == (Ending.STOPPED, [1])


def test_prechecks_run_again_if_the_host_was_unreachable_before_the_job_started(journal: Journal) -> None:
    results = [CheckResult(True, "Well."), CheckResult(False, "The disk is full by now.")]
    jobs = FakeJobs(errors={"look": [make_connection_reset()]})
    step = make_job_step(prechecks=(lambda context: results.pop(0),))
    finished, _ = run_procedure(
        make_procedure(step), journal, jobs=jobs, intervals=replace(FAST_INTERVALS, max_precheck_age=0.01)
    )
    assert (finished.ending, finished.message) == (Ending.REFUSED, "The disk is full by now.")
    assert jobs.started == []


def test_postcondition_timeout_of_an_in_process_step_does_not_mention_a_command(journal: Journal) -> None:
    step = make_work_step(lambda *_: CheckResult(True, ""), goal=Goal(make_failing_check("No member."), 0.02))
    finished, user = run_procedure(make_procedure(step), journal, UserAnswer(UserChoice.STOP))
    assert user.questions[0].message.endswith("the result is still missing: No member.")
    assert finished.ending is Ending.STOPPED and "command" not in user.questions[0].message


def test_last_log_line_of_an_in_process_step_is_shown_as_its_progress(tmp_path):
    line, shown = "1 of 3 members are healthy.", threading.Event()

    def work(context, report):
        report.log(line)
        shown.wait()
        return CheckResult(True, "Done.")

    user = FakeUser()
    user.reactions.append((lambda event: line in getattr(event, "awaiting", ""), lambda engine: shown.set()))
    run_procedure(
        make_procedure(Step("wait", "Wait", "Because.", LocalWork(work))), Journal(tmp_path), user=user
    )
    assert {text for text in user.awaited if text} == {line}


def test_all_prechecks_are_repeated_until_a_rollout_has_finished(journal: Journal) -> None:
    calls, waiting = [], refuse_during_rollout("A rollout runs.")
    results = iter([waiting, waiting, waiting, CheckResult(True, "None runs.")])
    prechecks = (lambda _: calls.append("first") or CheckResult(True, "Fine."), lambda _: next(results))
    step = make_work_step(lambda *_: calls.append("work") or CheckResult(True, "Done."), prechecks=prechecks)
    plan = make_procedure(step)
    finished, user = run_procedure(
        plan, journal, intervals=replace(FAST_INTERVALS, rollout_timeout=WAIT_TIMEOUT)
    )
    assert finished.ending is Ending.DONE and calls == [*["first"] * 4, "work"]
    assert any(isinstance(event, Progress) and event.awaiting == waiting.reason for event in user.events)
    assert [entry.get_text("reason") for entry in journal.read_run(plan.id).entries].count(
        waiting.reason
    ) == 1


def test_run_is_refused_if_a_rollout_does_not_finish_in_time(journal: Journal) -> None:
    step = make_work_step(
        lambda *_: CheckResult(True, ""), prechecks=(lambda _: refuse_during_rollout("It is stuck."),)
    )
    finished, _ = run_procedure(
        make_procedure(step), journal, intervals=replace(FAST_INTERVALS, rollout_timeout=0.05)
    )
    assert (finished.ending, finished.code) == (Ending.REFUSED, Refusal.ROLLOUT_RUNNING)
