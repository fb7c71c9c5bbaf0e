"""The engine in a fake context: every path that a step can take."""

import time
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from etcdtui.errors import AuthFailed, HostKeyChanged, TimedOut
from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.cluster.view import ClusterView
from etcdtui.procedures.engine.effects import Effect
from etcdtui.procedures.engine.engine import Engine
from etcdtui.procedures.engine.events import Progress, StepChanged, UserAnswer
from etcdtui.procedures.engine.jobs.job_follower import NO_STATUS
from etcdtui.procedures.engine.procedure import Failure, Gate, Goal, LocalWork, ManualTask, Step, StepContext
from etcdtui.procedures.engine.remaining_tasks import NEXT_STEPS_FACT
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.states import Ending, StepState, UserChoice
from etcdtui.remote.background_jobs import JobState
from tests.support.procedures.fakes import (
    CONFIRM_GATE,
    FAST_INTERVALS,
    PHRASE_GATE,
    FakeContext,
    FakeJobs,
    FakeRunner,
    FakeUser,
    answer_proceed,
    make_check_step,
    make_command_step,
    make_connection_reset,
    make_failing_check,
    make_job_step,
    make_passing_check,
    make_procedure,
    run_procedure,
)


@pytest.fixture
def journal(tmp_path: Path) -> Journal:
    return Journal(tmp_path / "journal")


def make_context(**response: object) -> FakeContext:
    runner = FakeRunner()
    runner.on("short-thing", **response)  # type: ignore[arg-type]
    return FakeContext(None, runner)


def test_procedure_marked_incomplete_ends_as_done_and_reports_what_is_missing(journal: Journal) -> None:
    plan = replace(make_procedure(make_command_step()), incomplete="2 masters are missing")
    finished, _ = run_procedure(plan, journal, context=make_context())
    assert (finished.ending, finished.incomplete) == (Ending.DONE, "2 masters are missing")
    assert finished.status_text == "done, 2 masters are missing"
    assert journal.list_runs()[0].ending is Ending.DONE
    refused, _ = run_procedure(
        replace(plan, id="other", steps=(make_check_step(prechecks=(make_failing_check(),)),)), journal
    )
    assert refused.incomplete == "", "it was not done"


def test_follow_up_advice_of_the_last_step_is_reported_again_after_a_resume(journal: Journal) -> None:
    last = Step(
        key="report",
        title="Report",
        explanation="",
        action=LocalWork(
            lambda context, report: CheckResult(True, "Done.", {NEXT_STEPS_FACT: ["Take a backup: b"]})
        ),
    )
    plan = make_procedure(make_command_step(), last)
    for _ in range(2):
        finished, _ = run_procedure(plan, journal, context=make_context())
        assert finished.next_steps == ("Take a backup: b",)


class TestPrechecks:
    def test_cluster_state_is_read_once_for_both_the_already_done_check_and_the_prechecks(
        self, journal: Journal
    ) -> None:
        """Nothing runs between them, and a refresh takes seconds when a host is off."""
        context = make_context()
        step = make_command_step(
            already_done=make_failing_check("Not yet."), prechecks=(make_passing_check("It is well."),)
        )
        assert run_procedure(make_procedure(step), journal, context=context)[0].ending is Ending.DONE
        assert context.refresh_count == 1

    def test_cluster_state_is_read_again_when_it_is_too_old_for_the_prechecks(self, journal: Journal) -> None:
        context, refresh_counts = make_context(), []

        def slow(_: StepContext) -> CheckResult:
            time.sleep(0.05)
            return CheckResult(False, "Not yet.")

        def precheck(_: StepContext) -> CheckResult:
            refresh_counts.append(context.refresh_count)  # on a slow machine, further refreshes follow
            return CheckResult(True, "It is well.")

        step = make_command_step(already_done=slow, prechecks=(precheck,))
        run_procedure(
            make_procedure(step),
            journal,
            context=context,
            intervals=replace(FAST_INTERVALS, max_precheck_age=0.01),
        )
        assert refresh_counts[0] == 2

    def test_retry_after_a_failed_precheck_reads_the_cluster_state_again(self, journal: Journal) -> None:
        fake_context = make_context()
        refresh_counts: list[int] = []

        def precheck(context: StepContext) -> CheckResult:
            refresh_counts.append(fake_context.refresh_count)
            return CheckResult(len(refresh_counts) > 1, "masternode3 is down.")

        step = make_command_step(already_done=make_failing_check("Not yet."), prechecks=(precheck,))
        run_procedure(
            make_procedure(make_command_step(key="first"), step),
            journal,
            UserAnswer(UserChoice.RETRY),
            context=fake_context,
        )
        assert refresh_counts[0] < refresh_counts[1]

    def test_step_that_is_already_done_does_not_run(self, journal: Journal) -> None:
        step = make_command_step(already_done=make_passing_check("It was so before."))
        finished, user = run_procedure(make_procedure(step), journal, context=FakeContext())
        assert finished.ending is Ending.DONE
        assert user.states == [("short", StepState.DONE)]
        assert finished.message == "It was so before."

    def test_failed_precheck_ends_the_run_as_refused_if_nothing_has_changed(self, journal: Journal) -> None:
        context = FakeContext()
        step = make_command_step(prechecks=(make_passing_check(), make_failing_check("masternode3 is down.")))
        finished, user = run_procedure(make_procedure(step), journal, context=context)
        assert (finished.ending, finished.message) == (Ending.REFUSED, "masternode3 is down.")
        assert context.refresh_count == 1
        assert user.states == [("short", StepState.FAILED)]

    def test_failed_precheck_after_a_command_offers_retry_or_stop(self, journal: Journal) -> None:
        results = [CheckResult(False, "Not yet."), CheckResult(True, "Now.")]
        second = make_check_step(prechecks=(lambda context: results.pop(0),))
        finished, user = run_procedure(
            make_procedure(make_command_step(), second),
            journal,
            UserAnswer(UserChoice.RETRY),
            context=make_context(),
        )
        assert finished.ending is Ending.DONE
        assert user.questions[0].choices == (UserChoice.RETRY, UserChoice.STOP)
        assert finished.message == "Now."

    def test_error_in_a_precheck_refuses_the_run_with_the_error_message(self, journal: Journal) -> None:
        def check(context: StepContext) -> CheckResult:
            raise AuthFailed("masternode2 rejected the login.", "Add the key.")

        finished, _ = run_procedure(make_procedure(make_command_step(prechecks=(check,))), journal)
        assert finished.message == "masternode2 rejected the login. Add the key."
        assert finished.ending is Ending.REFUSED


class TestGate:
    def test_step_runs_after_confirmation(self, journal: Journal) -> None:
        finished, user = run_procedure(
            make_procedure(make_command_step(gate=CONFIRM_GATE)),
            journal,
            answer_proceed(),
            context=make_context(),
        )
        assert finished.ending is Ending.DONE
        assert user.questions[0].message == "Do it?"

    def test_stopping_at_the_first_confirmation_cancels_the_run(self, journal: Journal) -> None:
        finished, _user = run_procedure(
            make_procedure(make_command_step(gate=CONFIRM_GATE)), journal, UserAnswer(UserChoice.STOP)
        )
        assert finished.ending is Ending.CANCELLED
        assert "Nothing has run" in finished.message

    def test_stopping_at_a_confirmation_after_a_command_has_run_ends_the_run_as_stopped(
        self, journal: Journal
    ) -> None:
        steps = (
            make_command_step(),
            make_command_step(key="second", gate=CONFIRM_GATE, may_need_no_input=True),
        )
        finished, _ = run_procedure(
            make_procedure(*steps), journal, UserAnswer(UserChoice.STOP), context=make_context()
        )
        assert finished.ending is Ending.STOPPED

    def test_later_phrase_is_not_asked_before_a_manual_task_is_done(self, journal: Journal) -> None:
        goal = Goal(make_passing_check(), 9)
        task = make_check_step(action=ManualTask(), goal=goal, effects=Effect.STOPS_ETCD)
        plan = make_procedure(task, make_command_step(gate=PHRASE_GATE))
        user = FakeUser()
        user.reactions.append((lambda event: bool(getattr(event, "gate", None)), Engine.leave))
        run_procedure(plan, journal, user=user)
        assert [question.step for question in user.questions if question.gate] == ["short"]

    def test_wrong_phrase_is_rejected_and_the_prompt_is_repeated(self, journal: Journal) -> None:
        answers = (answer_proceed("masternode3"), answer_proceed(""), answer_proceed(" masternode2 "))
        finished, user = run_procedure(
            make_procedure(make_command_step(gate=PHRASE_GATE)), journal, *answers, context=make_context()
        )
        assert finished.ending is Ending.DONE
        assert "You typed “masternode3”, not “masternode2”" in user.questions[1].message
        assert len(user.questions) == 3

    def test_answer_for_another_step_is_ignored(self, journal: Journal) -> None:
        def answer_twice(engine: Engine) -> None:
            engine.answer(UserAnswer(UserChoice.PROCEED, step="other"))
            engine.answer(UserAnswer(UserChoice.STOP, step="short"))

        user = FakeUser()
        user.reactions.append(
            (
                lambda e: isinstance(e, StepChanged) and e.state is StepState.WAITING,
                answer_twice,
            )
        )
        finished, _ = run_procedure(make_procedure(make_command_step(gate=CONFIRM_GATE)), journal, user=user)
        assert finished.ending is Ending.CANCELLED

    def test_answer_sent_before_the_prompt_does_not_count_as_confirmation(self, journal: Journal) -> None:
        user = FakeUser(UserAnswer(UserChoice.STOP))
        user.reactions.append(
            (
                lambda e: isinstance(e, StepChanged) and e.state is StepState.RUNNING,
                lambda engine: engine.answer(answer_proceed()),
            )
        )
        steps = (
            make_command_step(),
            make_command_step(key="second", gate=CONFIRM_GATE, may_need_no_input=True),
        )
        finished, _ = run_procedure(make_procedure(*steps), journal, user=user, context=make_context())
        assert finished.ending is Ending.STOPPED

    @pytest.mark.parametrize("asleep", [False, True])
    def test_prechecks_run_again_after_a_long_wait_for_confirmation(
        self, journal: Journal, monkeypatch: pytest.MonkeyPatch, asleep: bool
    ) -> None:
        clock = time.time

        def answer_late(engine: Engine) -> None:
            if asleep:  # the lid of a laptop was closed, which stops its monotonic clock
                monkeypatch.setattr(time, "time", lambda: clock() + 3600.0)
            else:
                time.sleep(0.6)  # longer than Intervals.max_precheck_age
            engine.answer(answer_proceed())

        results = [CheckResult(True, "Well."), CheckResult(False, "It went down meanwhile.")]
        user = FakeUser()
        user.reactions.append(
            (
                lambda e: isinstance(e, StepChanged) and e.state is StepState.WAITING,
                answer_late,
            )
        )
        step = make_command_step(gate=CONFIRM_GATE, prechecks=(lambda context: results.pop(0),))
        finished, _ = run_procedure(make_procedure(step), journal, user=user)
        assert (finished.ending, finished.message) == (Ending.REFUSED, "It went down meanwhile.")

    def test_cancelling_at_the_first_confirmation_ends_the_run_with_nothing_done(
        self, journal: Journal
    ) -> None:
        user = FakeUser()
        user.answers.append(lambda: user.engine.cancel() if user.engine else None)
        finished, _ = run_procedure(make_procedure(make_command_step(gate=CONFIRM_GATE)), journal, user=user)
        assert (finished.ending, finished.message) == (
            Ending.CANCELLED,
            "Stopped. Nothing has run.",
        )


class TestCommand:
    def test_successful_command_reports_its_output_and_finishes(self, journal: Journal) -> None:
        _finished, user = run_procedure(
            make_procedure(make_command_step()), journal, context=make_context(out="hello\n")
        )
        assert user.output == "hello\n"
        assert user.states == [
            ("short", StepState.RUNNING),
            ("short", StepState.DONE),
        ]

    def test_failed_command_shows_its_error_and_succeeds_on_retry(self, journal: Journal) -> None:
        runner = FakeRunner()
        runner.on("short-thing", status=3, err="\x1b[31mno such thing\nat all\n")
        context = FakeContext(None, runner)

        def fix_and_retry() -> None:
            runner.on("short-thing")
            assert user.engine is not None
            user.engine.answer(UserAnswer(UserChoice.RETRY))

        user = FakeUser(fix_and_retry)
        finished, _ = run_procedure(make_procedure(make_command_step()), journal, user=user, context=context)
        question = user.questions[0]
        assert question.state is StepState.FAILED
        assert "exit code 3" in question.message and "no such thing / at all" in question.message
        assert "\x1b" not in question.message
        assert finished.ending is Ending.DONE and len(runner.commands) == 2

    def test_stop_after_a_failed_command_ends_the_run_as_failed(self, journal: Journal) -> None:
        finished, _ = run_procedure(
            make_procedure(make_command_step()),
            journal,
            UserAnswer(UserChoice.STOP),
            context=make_context(status=1),
        )
        assert finished.ending is Ending.FAILED
        assert "and no output" in finished.message

    def test_skipping_a_failed_command_requires_a_reason(self, journal: Journal) -> None:
        answers = (UserAnswer(UserChoice.SKIP), UserAnswer(UserChoice.SKIP, "done by hand"))
        finished, user = run_procedure(
            make_procedure(make_command_step()), journal, *answers, context=make_context(status=1)
        )
        assert finished.ending is Ending.DONE
        assert "give a short reason" in user.questions[1].message
        assert user.states[-1] == ("short", StepState.SKIPPED)

    def test_skip_is_not_offered_for_a_mandatory_step(self, journal: Journal) -> None:
        step = make_command_step(skippable=False)
        answers = (UserAnswer(UserChoice.SKIP, "I want to"), UserAnswer(UserChoice.STOP))
        user = FakeUser(*answers[:1])
        user.reactions.append(
            (
                lambda e: isinstance(e, StepChanged) and e.state is StepState.FAILED,
                lambda engine: engine.answer(answers[1]),
            )
        )
        finished, _ = run_procedure(make_procedure(step), journal, user=user, context=make_context(status=1))
        assert UserChoice.SKIP not in user.questions[0].choices
        assert finished.ending is Ending.FAILED

    def test_dropped_connection_is_reported_as_an_unknown_outcome(self, journal: Journal) -> None:
        finished, user = run_procedure(
            make_procedure(make_command_step()),
            journal,
            UserAnswer(UserChoice.STOP),
            context=make_context(raises=make_connection_reset()),
        )
        assert (finished.ending, user.questions[0].choices) == (
            Ending.STOPPED,
            (UserChoice.RETRY, UserChoice.STOP),
        )
        assert "may or may not have run" in user.questions[0].message

    def test_known_failure_is_reported_with_the_steps_explanation(self, journal: Journal) -> None:
        step = make_command_step(
            explain=lambda status, output: f"It said {status}." if "disk" in output else ""
        )
        finished, _ = run_procedure(
            make_procedure(step),
            journal,
            UserAnswer(UserChoice.STOP),
            context=make_context(status=4, err="disk full"),
        )
        assert finished.message == "It said 4."

    def test_later_step_can_read_the_output_of_a_command(self, journal: Journal) -> None:
        later = make_check_step(
            goal=Goal(
                lambda context: CheckResult(
                    "41" in context.get_step_output("short"), context.get_step_output("short")
                )
            )
        )
        finished, _ = run_procedure(
            make_procedure(make_command_step(), later), journal, context=make_context(out="member 41")
        )
        assert finished.message == "member 41"


class TestVerify:
    def test_postcondition_of_a_step_is_polled_until_it_is_met(self, journal: Journal) -> None:
        polls = iter(range(10))
        step = make_command_step(
            goal=Goal(lambda context: CheckResult(next(polls) == 3, "count"), 5.0),
        )
        finished, user = run_procedure(make_procedure(step), journal, context=make_context())
        assert finished.ending is Ending.DONE
        assert ("short", StepState.VERIFYING) in user.states
        assert any("Checking the result" in text for text in user.awaited)

    def test_run_continues_if_the_postcondition_is_met_while_the_timeout_prompt_is_open(
        self, journal: Journal
    ) -> None:
        waits = [0]

        def check(context: StepContext) -> CheckResult:
            waits[0] += 1
            return CheckResult(waits[0] > 20, f"look {waits[0]}")

        step = make_command_step(
            goal=Goal(check, 0.03),
        )
        finished, user = run_procedure(make_procedure(step), journal, context=make_context())
        question = user.questions[0]
        assert question.choices == (UserChoice.WAIT, UserChoice.RETRY, UserChoice.SKIP, UserChoice.STOP)
        assert "still missing: look" in question.message
        assert finished.ending is Ending.DONE

    @pytest.mark.parametrize(
        ("answer", "ending", "runs"),
        [
            (UserAnswer(UserChoice.STOP), Ending.STOPPED, 1),
            (UserAnswer(UserChoice.SKIP, "seen by eye"), Ending.DONE, 1),
            (UserAnswer(UserChoice.WAIT), Ending.STOPPED, 1),
            (UserAnswer(UserChoice.RETRY), Ending.STOPPED, 2),
        ],
    )
    def test_answer_to_a_postcondition_timeout_decides_how_the_run_ends_and_whether_it_retries(
        self, journal: Journal, answer: UserAnswer, ending: Ending, runs: int
    ) -> None:
        context = make_context()
        step = make_command_step(
            goal=Goal(make_failing_check("Still not."), 0.03),
        )
        finished, _user = run_procedure(
            make_procedure(step), journal, answer, UserAnswer(UserChoice.STOP), context=context
        )
        assert finished.ending is ending
        assert len(context.runners["masternode2"].commands) == runs

    def test_last_postcondition_result_stays_visible_during_the_next_poll(self, journal: Journal) -> None:
        """Otherwise the reason would flicker with every refresh."""
        count = iter(range(9))
        context = make_context()

        def refresh_slowly(timeout: float, scope) -> ClusterView:
            time.sleep(0.05)
            return context.view()

        context.refresh_view = refresh_slowly  # type: ignore[method-assign]
        step = make_command_step(
            goal=Goal(lambda step_context: CheckResult(next(count) > 2, "2 of 3 pods."), 5.0), prechecks=()
        )
        finished, user = run_procedure(make_procedure(step), journal, context=context)
        assert finished.ending is Ending.DONE
        messages = [e.awaiting for e in user.events if isinstance(e, Progress)]
        first = next(n for n, text in enumerate(messages) if "2 of 3 pods." in text)
        assert all("2 of 3 pods." in text for text in messages[first:]), messages

    def test_polling_continues_after_an_error_in_the_postcondition_check(self, journal: Journal) -> None:
        calls = [0]

        def check(context: StepContext) -> CheckResult:
            calls[0] += 1
            if calls[0] < 3:
                raise TimedOut("masternode2 gives no answer.")
            return CheckResult(True, "There.")

        finished, _ = run_procedure(
            make_procedure(make_command_step(goal=Goal(check))), journal, context=make_context()
        )
        assert finished.message == "There."

    def test_verification_step_whose_postcondition_is_not_met_fails_the_run(self, journal: Journal) -> None:
        step = make_check_step(goal=Goal(make_failing_check("Half-written."), 0.02), skippable=False)
        finished, user = run_procedure(make_procedure(step), journal, UserAnswer(UserChoice.STOP))
        assert finished.ending is Ending.FAILED
        assert user.questions[0].state is StepState.FAILED
        assert "Half-written." in finished.message

    def test_manual_step_continues_automatically_once_its_postcondition_is_met(
        self, journal: Journal
    ) -> None:
        polls = iter(range(10))
        step = make_check_step(
            key="rebuild",
            action=ManualTask(),
            goal=Goal(lambda context: CheckResult(next(polls) > 3, "No."), 9),
        )
        finished, user = run_procedure(make_procedure(step), journal)
        assert user.states[0] == ("rebuild", StepState.WAITING)
        assert user.questions[0].choices == (UserChoice.SKIP, UserChoice.STOP)
        assert finished.ending is Ending.DONE


class TestJob:
    def test_job_is_followed_to_its_end_with_output_and_progress(self, journal: Journal) -> None:
        jobs = FakeJobs(measured_bytes=1000)
        finished, user = run_procedure(
            make_procedure(make_job_step(goal=Goal(make_passing_check("Two files.")))), journal, jobs=jobs
        )
        assert finished == finished.__class__(Ending.DONE, "Two files.")
        assert user.output == "one\ntwo\nthree\n"
        assert jobs.started == ["test-1-long"] == jobs.removed
        measured = [
            e.measured_bytes for e in user.events if isinstance(e, Progress) and e.measured_bytes is not None
        ]
        assert measured and max(measured) < 100, "older files do not count"

    def test_progress_does_not_drop_when_the_finished_file_is_renamed(self, journal: Journal) -> None:
        class Renamed(FakeJobs):
            def poll_job(self, *args: Any, **kwargs: Any) -> JobState:
                state = super().poll_job(*args, **kwargs)
                return replace(state, measured_bytes=0) if state.state == "ended" else state

        finished, user = run_procedure(
            make_procedure(make_job_step()), journal, jobs=Renamed(measured_bytes=0)
        )
        assert finished.ending is Ending.DONE
        measured = [
            e.measured_bytes for e in user.events if isinstance(e, Progress) and e.measured_bytes is not None
        ]
        assert measured[-1] == max(measured) > 0

    def test_job_is_followed_across_dropped_connections(self, journal: Journal) -> None:
        jobs = FakeJobs()
        jobs.errors["look"] = [
            None,
            None,
            make_connection_reset(),
            make_connection_reset(),
            None,
            TimedOut("masternode2: silence."),
        ]
        finished, user = run_procedure(make_procedure(make_job_step()), journal, jobs=jobs)
        assert finished.ending is Ending.DONE
        text = "the connection to masternode2 dropped; the command may still run there"
        assert any(text in awaited for awaited in user.awaited)
        assert user.output == "one\ntwo\nthree\n"
        assert jobs.started == ["test-1-long"]

    def test_job_is_not_started_twice_when_the_start_response_is_lost(self, journal: Journal) -> None:
        jobs = FakeJobs()
        jobs.errors["start"] = [make_connection_reset()]
        jobs.errors["look"] = [None, make_connection_reset(), make_connection_reset()]
        finished, _ = run_procedure(make_procedure(make_job_step()), journal, jobs=jobs)
        assert finished.ending is Ending.DONE and jobs.started == ["test-1-long"]

    def test_job_that_never_started_is_reported_and_retried_with_the_same_id(self, journal: Journal) -> None:
        jobs = FakeJobs()
        jobs.errors["before start"] = [make_connection_reset()]
        finished, user = run_procedure(
            make_procedure(make_job_step()), journal, UserAnswer(UserChoice.RETRY), jobs=jobs
        )
        assert "It did not run" in user.questions[0].message
        assert finished.ending is Ending.DONE and jobs.started == ["test-1-long"]

    def test_vanished_job_is_reported_and_retried_with_a_new_id(self, journal: Journal) -> None:
        jobs = FakeJobs(endless=True)
        user = FakeUser(UserAnswer(UserChoice.RETRY))

        def vanish(engine: object) -> None:
            first = jobs.records["test-1-long"]
            if not first.vanished:
                first.vanished, jobs.endless = True, False

        user.reactions.append((lambda e: isinstance(e, Progress) and "command on" in e.awaiting, vanish))
        finished, _ = run_procedure(make_procedure(make_job_step()), journal, jobs=jobs, user=user)
        assert "vanished without an exit code" in user.questions[0].message
        assert jobs.started == ["test-1-long", "test-1-long-2"]
        assert finished.ending is Ending.DONE

    def test_vanished_job_is_diagnosed_like_a_failed_job(self, journal: Journal) -> None:
        jobs, statuses = FakeJobs(endless=True), []

        def diagnose(context: StepContext, status: int, output: str) -> Failure:
            statuses.append(status)
            return Failure("It may have finished anyway.", can_retry=False, continue_message="Continued.")

        def vanish(engine: object) -> None:
            jobs.records["test-1-long"].vanished = True

        step = make_job_step(diagnose=diagnose, skippable=False)
        user = FakeUser(UserAnswer(UserChoice.STOP))
        user.reactions.append((lambda e: isinstance(e, Progress) and "command on" in e.awaiting, vanish))
        finished, _ = run_procedure(make_procedure(step), journal, jobs=jobs, user=user)
        assert (
            user.questions[0].choices == (UserChoice.PROCEED, UserChoice.STOP)
            and finished.ending is Ending.FAILED
        )
        finished, user = run_procedure(
            make_procedure(step), journal, UserAnswer(UserChoice.PROCEED), jobs=jobs
        )
        assert finished.ending is Ending.DONE and finished.message == "Continued."
        assert statuses == [NO_STATUS, NO_STATUS] and jobs.started == ["test-1-long"]

    def test_failed_job_ends_the_run_with_its_last_output(self, journal: Journal) -> None:
        finished, _user = run_procedure(
            make_procedure(make_job_step()), journal, UserAnswer(UserChoice.STOP), jobs=FakeJobs(status=1)
        )
        assert finished.ending is Ending.FAILED
        assert "three / warning" in finished.message

    def test_permanent_connection_error_prompts_the_user_instead_of_retrying(self, journal: Journal) -> None:
        jobs = FakeJobs()
        jobs.errors["look"] = [None, HostKeyChanged("masternode2 shows another host key.")]
        finished, user = run_procedure(
            make_procedure(make_job_step()), journal, UserAnswer(UserChoice.STOP), jobs=jobs
        )
        assert "another host key" in user.questions[0].message
        assert finished.ending is Ending.STOPPED and "is still running" in finished.message

    def test_detaching_from_a_run_keeps_its_job_running_and_the_run_resumable(self, journal: Journal) -> None:
        jobs = FakeJobs(endless=True)
        user = FakeUser()
        user.reactions.append((lambda e: isinstance(e, Progress), lambda engine: engine.leave()))
        finished, _ = run_procedure(make_procedure(make_job_step()), journal, jobs=jobs, user=user)
        assert finished.ending is Ending.STOPPED and not jobs.cancelled
        assert journal.read_run("test-1").is_resumable


class TestCancel:
    def make_cancelling_user(self, *answers: UserAnswer) -> FakeUser:
        user = FakeUser(*answers)
        once = [True]

        def cancel(engine: object) -> None:
            if once and user.engine:
                once.pop()
                user.engine.cancel()

        user.reactions.append((lambda e: isinstance(e, Progress) and "command on" in e.awaiting, cancel))
        return user

    def test_cancel_asks_for_confirmation_and_reports_any_leftovers(self, journal: Journal) -> None:
        jobs = FakeJobs(endless=True)
        user = self.make_cancelling_user(UserAnswer(UserChoice.STOP))
        step = make_job_step(after_cancel=make_passing_check("Nothing was left behind."))
        finished, _ = run_procedure(make_procedure(step), journal, jobs=jobs, user=user)
        assert user.questions[0].message.startswith("The long thing would be ended.")
        assert user.questions[0].choices == (UserChoice.STOP, UserChoice.WAIT)
        assert jobs.cancelled == ["test-1-long"]
        assert finished.ending is Ending.CANCELLED and "Nothing was left behind." in finished.message

    def test_cancel_is_retried_after_a_dropped_connection(self, journal: Journal) -> None:
        jobs = FakeJobs(endless=True)
        jobs.errors["cancel"] = [make_connection_reset(), make_connection_reset()]
        finished, _ = run_procedure(
            make_procedure(make_job_step()),
            journal,
            jobs=jobs,
            user=self.make_cancelling_user(UserAnswer(UserChoice.STOP)),
        )
        assert finished.ending is Ending.CANCELLED and jobs.cancelled == ["test-1-long"]

    def test_job_continues_when_the_cancel_is_not_confirmed(self, journal: Journal) -> None:
        jobs = FakeJobs(polls_needed=20)
        finished, _ = run_procedure(
            make_procedure(make_job_step()),
            journal,
            jobs=jobs,
            user=self.make_cancelling_user(UserAnswer(UserChoice.WAIT)),
        )
        assert finished.ending is Ending.DONE and not jobs.cancelled

    def test_run_stops_if_the_job_finishes_during_the_cancel_prompt(self, journal: Journal) -> None:
        jobs = FakeJobs(polls_needed=6)
        steps = (make_job_step(goal=Goal(make_passing_check())), make_command_step())
        finished, _ = run_procedure(
            make_procedure(*steps), journal, jobs=jobs, user=self.make_cancelling_user()
        )
        assert finished.ending is Ending.STOPPED


@pytest.mark.logs_exception("ZeroDivisionError")
def test_internal_error_shows_a_message_and_writes_the_traceback_to_the_journal(journal: Journal) -> None:
    def check(context: StepContext) -> CheckResult:
        raise ZeroDivisionError("division by zero")

    finished, _user = run_procedure(make_procedure(make_command_step(prechecks=(check,))), journal)
    assert finished.ending is Ending.FAILED
    assert "ZeroDivisionError" in finished.message and "Traceback" not in finished.message
    errors = [e for e in journal.read_run("test-1").entries if e.kind == "error"]
    assert "Traceback" in errors[0].get_text("traceback")


@pytest.mark.logs_exception("RuntimeError")
def test_error_in_the_event_listener_does_not_end_the_run(journal: Journal) -> None:
    class Broken(FakeUser):
        def __call__(self, event: object) -> None:
            raise RuntimeError("the screen is gone")

    finished, _ = run_procedure(
        make_procedure(make_command_step()), journal, user=Broken(), context=make_context()
    )
    assert finished.ending is Ending.DONE


def test_error_while_building_a_prompt_can_be_retried(journal: Journal) -> None:
    errors = [make_connection_reset()]

    def make_gate(context: StepContext) -> Gate:
        if errors:
            raise errors.pop()
        return CONFIRM_GATE

    answers = (UserAnswer(UserChoice.RETRY), answer_proceed())
    finished, user = run_procedure(
        make_procedure(make_command_step(make_gate=make_gate)), journal, *answers, context=make_context()
    )
    assert [question.state for question in user.questions] == [StepState.FAILED, StepState.WAITING]
    assert "the connection was reset" in user.questions[0].message
    assert finished.ending is Ending.DONE
