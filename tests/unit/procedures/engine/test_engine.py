"""The engine in a fake context: every path that a step can take."""

from __future__ import annotations

import time
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from etcdtui.errors import AuthFailed, HostKeyChanged, TimedOut
from etcdtui.guidance.check_result import CheckResult
from etcdtui.model.cluster.view import ClusterView
from etcdtui.procedures.engine.engine import Engine
from etcdtui.procedures.engine.events import Progress, StepChanged, UserAnswer
from etcdtui.procedures.engine.job_follower import NO_STATUS
from etcdtui.procedures.engine.procedure import (
    NEXT_STEPS_FACT,
    Failure,
    Gate,
    Goal,
    LocalWork,
    ManualTask,
    Step,
    StepContext,
)
from etcdtui.procedures.journal.writer import Journal
from etcdtui.procedures.states import Ending, StepState, UserChoice
from etcdtui.remote.background_jobs import JobState
from tests.procedures import (
    CONFIRM,
    PHRASE,
    QUICK,
    FakeJobs,
    FakeRunner,
    FakeWorld,
    Human,
    check_step,
    command_step,
    dropped,
    go,
    job_step,
    no,
    procedure,
    run,
    yes,
)


@pytest.fixture
def journal(tmp_path: Path) -> Journal:
    return Journal(tmp_path / "journal")


def world_with(**answer: object) -> FakeWorld:
    runner = FakeRunner()
    runner.on("short-thing", **answer)  # type: ignore[arg-type]
    return FakeWorld(None, runner)


def test_what_is_left_though_it_is_done_is_told_with_the_end_and_it_counts_as_done(journal: Journal) -> None:
    made = replace(procedure(command_step()), incomplete="2 masters are missing")
    finished, _ = run(made, journal, context=world_with())
    assert (finished.ending, finished.incomplete) == (Ending.DONE, "2 masters are missing")
    assert finished.status_text == "done, 2 masters are missing"
    assert journal.list_runs()[0].ending is Ending.DONE
    refused, _ = run(replace(made, id="other", steps=(check_step(prechecks=(no(),)),)), journal)
    assert refused.incomplete == "", "it was not done"


def test_the_last_step_says_what_to_do_next_also_after_a_resume(journal: Journal) -> None:
    last = Step(
        key="report",
        title="Report",
        explanation="",
        action=LocalWork(
            lambda context, report: CheckResult(True, "Done.", {NEXT_STEPS_FACT: ["Take a backup: b"]})
        ),
    )
    made = procedure(command_step(), last)
    for _ in range(2):
        finished, _ = run(made, journal, context=world_with())
        assert finished.next_steps == ("Take a backup: b",)


class TestBefore:
    def test_one_look_serves_both_whether_it_is_so_already_and_what_must_be_so_before(
        self, journal: Journal
    ) -> None:
        """Nothing runs between them, and a refresh takes seconds when a host is off."""
        context = world_with()
        step = command_step(already_done=no("Not yet."), prechecks=(yes("It is well."),))
        assert run(procedure(step), journal, context=context)[0].ending is Ending.DONE
        assert context.looked == 1

    def test_a_look_of_some_seconds_ago_is_no_look(self, journal: Journal) -> None:
        context = world_with()

        def slow(context: StepContext) -> CheckResult:
            time.sleep(0.05)
            return CheckResult(False, "Not yet.")

        step = command_step(already_done=slow, prechecks=(yes("It is well."),))
        run(procedure(step), journal, context=context, pace=replace(QUICK, max_precheck_age=0.01))
        assert context.looked == 2

    def test_after_a_refusal_everything_is_looked_at_anew(self, journal: Journal) -> None:
        world = world_with()
        seen: list[int] = []

        def precheck(context: StepContext) -> CheckResult:
            seen.append(world.looked)
            return CheckResult(len(seen) > 1, "masternode3 is down.")

        step = command_step(already_done=no("Not yet."), prechecks=(precheck,))
        run(procedure(command_step(key="first"), step), journal, UserAnswer(UserChoice.RETRY), context=world)
        assert seen[0] < seen[1]

    def test_a_step_that_is_so_already_does_not_run(self, journal: Journal) -> None:
        step = command_step(already_done=yes("It was so before."))
        finished, human = run(procedure(step), journal, context=FakeWorld())
        assert finished.ending is Ending.DONE
        assert human.states == [("short", StepState.DONE)]
        assert finished.message == "It was so before."

    def test_a_refused_precheck_ends_it_when_nothing_has_been_changed(self, journal: Journal) -> None:
        context = FakeWorld()
        step = command_step(prechecks=(yes(), no("masternode3 is down.")))
        finished, human = run(procedure(step), journal, context=context)
        assert (finished.ending, finished.message) == (Ending.REFUSED, "masternode3 is down.")
        assert context.looked == 1
        assert human.states == [("short", StepState.FAILED)]

    def test_a_refused_precheck_after_a_command_asks(self, journal: Journal) -> None:
        verdicts = [CheckResult(False, "Not yet."), CheckResult(True, "Now.")]
        second = check_step(prechecks=(lambda context: verdicts.pop(0),))
        finished, human = run(
            procedure(command_step(), second), journal, UserAnswer(UserChoice.RETRY), context=world_with()
        )
        assert finished.ending is Ending.DONE
        assert human.questions[0].choices == (UserChoice.RETRY, UserChoice.STOP)
        assert finished.message == "Now."

    def test_an_error_in_a_precheck_is_a_refusal_in_its_words(self, journal: Journal) -> None:
        def check(context: StepContext) -> CheckResult:
            raise AuthFailed("masternode2 rejected the login.", "Add the key.")

        finished, _ = run(procedure(command_step(prechecks=(check,))), journal)
        assert finished.message == "masternode2 rejected the login. Add the key."
        assert finished.ending is Ending.REFUSED


class TestGate:
    def test_confirmed(self, journal: Journal) -> None:
        finished, human = run(procedure(command_step(gate=CONFIRM)), journal, go(), context=world_with())
        assert finished.ending is Ending.DONE
        assert human.questions[0].message == "Do it?"

    def test_stopped_before_anything_ran(self, journal: Journal) -> None:
        finished, _human = run(procedure(command_step(gate=CONFIRM)), journal, UserAnswer(UserChoice.STOP))
        assert finished.ending is Ending.CANCELLED
        assert "Nothing has run" in finished.message

    def test_stopped_after_something_ran(self, journal: Journal) -> None:
        steps = (command_step(), command_step(key="second", gate=CONFIRM))
        finished, _ = run(procedure(*steps), journal, UserAnswer(UserChoice.STOP), context=world_with())
        assert finished.ending is Ending.STOPPED

    def test_a_wrong_phrase_is_refused_and_asked_again(self, journal: Journal) -> None:
        answers = (go("masternode3"), go(""), go(" masternode2 "))
        finished, human = run(procedure(command_step(gate=PHRASE)), journal, *answers, context=world_with())
        assert finished.ending is Ending.DONE
        assert "You typed “masternode3”, not “masternode2”" in human.questions[1].message
        assert len(human.questions) == 3

    def test_an_answer_to_another_question_does_not_count(self, journal: Journal) -> None:
        def answer_twice(engine: Engine) -> None:
            engine.answer(UserAnswer(UserChoice.PROCEED, step="other"))
            engine.answer(UserAnswer(UserChoice.STOP, step="short"))

        human = Human()
        human.on.append(
            (
                lambda e: isinstance(e, StepChanged) and e.state is StepState.WAITING,
                answer_twice,
            )
        )
        finished, _ = run(procedure(command_step(gate=CONFIRM)), journal, human=human)
        assert finished.ending is Ending.CANCELLED

    def test_an_early_answer_passes_no_gate(self, journal: Journal) -> None:
        human = Human(UserAnswer(UserChoice.STOP))
        human.on.append(
            (
                lambda e: isinstance(e, StepChanged) and e.state is StepState.RUNNING,
                lambda engine: engine.answer(go()),
            )
        )
        steps = (command_step(), command_step(key="second", gate=CONFIRM))
        finished, _ = run(procedure(*steps), journal, human=human, context=world_with())
        assert finished.ending is Ending.STOPPED

    @pytest.mark.parametrize("asleep", [False, True])
    def test_everything_is_checked_again_after_a_long_wait(
        self, journal: Journal, monkeypatch: pytest.MonkeyPatch, asleep: bool
    ) -> None:
        clock = time.time

        def dawdle(engine: Engine) -> None:
            if asleep:  # the lid of a laptop was closed, which stops its monotonic clock
                monkeypatch.setattr(time, "time", lambda: clock() + 3600.0)
            else:
                time.sleep(0.6)  # longer than Intervals.max_precheck_age
            engine.answer(go())

        verdicts = [CheckResult(True, "Well."), CheckResult(False, "It went down meanwhile.")]
        human = Human()
        human.on.append(
            (
                lambda e: isinstance(e, StepChanged) and e.state is StepState.WAITING,
                dawdle,
            )
        )
        step = command_step(gate=CONFIRM, prechecks=(lambda context: verdicts.pop(0),))
        finished, _ = run(procedure(step), journal, human=human)
        assert (finished.ending, finished.message) == (Ending.REFUSED, "It went down meanwhile.")

    def test_cancel_at_a_gate(self, journal: Journal) -> None:
        human = Human()
        human.answers.append(lambda: human.engine.cancel() if human.engine else None)
        finished, _ = run(procedure(command_step(gate=CONFIRM)), journal, human=human)
        assert (finished.ending, finished.message) == (
            Ending.CANCELLED,
            "Stopped. Nothing has run.",
        )


class TestCommand:
    def test_output_and_end(self, journal: Journal) -> None:
        _finished, human = run(procedure(command_step()), journal, context=world_with(out="hello\n"))
        assert human.output == "hello\n"
        assert human.states == [
            ("short", StepState.RUNNING),
            ("short", StepState.DONE),
        ]

    def test_failure_then_retry(self, journal: Journal) -> None:
        runner = FakeRunner()
        runner.on("short-thing", status=3, err="\x1b[31mno such thing\nat all\n")
        context = FakeWorld(None, runner)

        def mend() -> None:
            runner.on("short-thing")
            assert human.engine is not None
            human.engine.answer(UserAnswer(UserChoice.RETRY))

        human = Human(mend)
        finished, _ = run(procedure(command_step()), journal, human=human, context=context)
        question = human.questions[0]
        assert question.state is StepState.FAILED
        assert "exit code 3" in question.message and "no such thing / at all" in question.message
        assert "\x1b" not in question.message
        assert finished.ending is Ending.DONE and len(runner.ran) == 2

    def test_failure_then_stop(self, journal: Journal) -> None:
        finished, _ = run(
            procedure(command_step()), journal, UserAnswer(UserChoice.STOP), context=world_with(status=1)
        )
        assert finished.ending is Ending.FAILED
        assert "and no output" in finished.message

    def test_a_skip_needs_a_reason(self, journal: Journal) -> None:
        answers = (UserAnswer(UserChoice.SKIP), UserAnswer(UserChoice.SKIP, "done by hand"))
        finished, human = run(procedure(command_step()), journal, *answers, context=world_with(status=1))
        assert finished.ending is Ending.DONE
        assert "give a short reason" in human.questions[1].message
        assert human.states[-1] == ("short", StepState.SKIPPED)

    def test_what_may_not_be_skipped_is_not_offered(self, journal: Journal) -> None:
        step = command_step(skippable=False)
        answers = (UserAnswer(UserChoice.SKIP, "I want to"), UserAnswer(UserChoice.STOP))
        human = Human(*answers[:1])
        human.on.append(
            (
                lambda e: isinstance(e, StepChanged) and e.state is StepState.FAILED,
                lambda engine: engine.answer(answers[1]),
            )
        )
        finished, _ = run(procedure(step), journal, human=human, context=world_with(status=1))
        assert UserChoice.SKIP not in human.questions[0].choices
        assert finished.ending is Ending.FAILED

    def test_a_dropped_connection_leaves_it_unknown(self, journal: Journal) -> None:
        finished, human = run(
            procedure(command_step()),
            journal,
            UserAnswer(UserChoice.STOP),
            context=world_with(raises=dropped()),
        )
        assert (finished.ending, human.questions[0].choices) == (
            Ending.STOPPED,
            (UserChoice.RETRY, UserChoice.STOP),
        )
        assert "may or may not have run" in human.questions[0].message

    def test_known_failures_are_explained(self, journal: Journal) -> None:
        step = command_step(explain=lambda status, said: f"It said {status}." if "disk" in said else "")
        finished, _ = run(
            procedure(step),
            journal,
            UserAnswer(UserChoice.STOP),
            context=world_with(status=4, err="disk full"),
        )
        assert finished.message == "It said 4."

    def test_later_steps_see_what_it_printed(self, journal: Journal) -> None:
        later = check_step(
            goal=Goal(
                lambda context: CheckResult(
                    "41" in context.get_step_output("short"), context.get_step_output("short")
                )
            )
        )
        finished, _ = run(procedure(command_step(), later), journal, context=world_with(out="member 41"))
        assert finished.message == "member 41"


class TestVerify:
    def test_polls_until_true(self, journal: Journal) -> None:
        seen = iter(range(10))
        step = command_step(
            goal=Goal(lambda context: CheckResult(next(seen) == 3, "count"), 5.0),
        )
        finished, human = run(procedure(step), journal, context=world_with())
        assert finished.ending is Ending.DONE
        assert ("short", StepState.VERIFYING) in human.states
        assert any("Checking the result" in words for words in human.awaited)

    def test_patience_ends_then_it_comes_true_by_itself(self, journal: Journal) -> None:
        waits = [0]

        def check(context: StepContext) -> CheckResult:
            waits[0] += 1
            return CheckResult(waits[0] > 20, f"look {waits[0]}")

        step = command_step(
            goal=Goal(check, 0.03),
        )
        finished, human = run(procedure(step), journal, context=world_with())
        question = human.questions[0]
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
    def test_each_choice(self, journal: Journal, answer: UserAnswer, ending: Ending, runs: int) -> None:
        context = world_with()
        step = command_step(
            goal=Goal(no("Still not."), 0.03),
        )
        finished, _human = run(procedure(step), journal, answer, UserAnswer(UserChoice.STOP), context=context)
        assert finished.ending is ending
        assert len(context.runners["masternode2"].ran) == runs

    def test_what_was_seen_last_stays_to_be_read_while_it_is_looked_again(self, journal: Journal) -> None:
        """Otherwise the reason would flicker with every refresh."""
        count = iter(range(9))
        context = world_with()

        def slowly(timeout: float) -> ClusterView:
            time.sleep(0.05)
            return context.view()

        context.refresh_view = slowly  # type: ignore[method-assign]
        step = command_step(
            goal=Goal(lambda seen: CheckResult(next(count) > 2, "2 of 3 pods."), 5.0), prechecks=()
        )
        finished, human = run(procedure(step), journal, context=context)
        assert finished.ending is Ending.DONE
        told = [e.awaiting for e in human.events if isinstance(e, Progress)]
        first = next(n for n, words in enumerate(told) if "2 of 3 pods." in words)
        assert all("2 of 3 pods." in words for words in told[first:]), told

    def test_an_error_while_verifying_is_not_yet(self, journal: Journal) -> None:
        calls = [0]

        def check(context: StepContext) -> CheckResult:
            calls[0] += 1
            if calls[0] < 3:
                raise TimedOut("masternode2 gives no answer.")
            return CheckResult(True, "There.")

        finished, _ = run(procedure(command_step(goal=Goal(check))), journal, context=world_with())
        assert finished.message == "There."

    def test_a_check_that_fails_ends_as_failed(self, journal: Journal) -> None:
        step = check_step(goal=Goal(no("Half-written."), 0.02), skippable=False)
        finished, human = run(procedure(step), journal, UserAnswer(UserChoice.STOP))
        assert finished.ending is Ending.FAILED
        assert human.questions[0].state is StepState.FAILED
        assert "Half-written." in finished.message

    def test_a_human_step_watches_and_goes_on_by_itself(self, journal: Journal) -> None:
        seen = iter(range(10))
        step = check_step(
            key="rebuild",
            action=ManualTask(),
            goal=Goal(lambda context: CheckResult(next(seen) > 3, "No."), 9),
        )
        finished, human = run(procedure(step), journal)
        assert human.states[0] == ("rebuild", StepState.WAITING)
        assert human.questions[0].choices == (UserChoice.SKIP, UserChoice.STOP)
        assert finished.ending is Ending.DONE


class TestJob:
    def test_followed_to_its_end(self, journal: Journal) -> None:
        jobs = FakeJobs(measured=1000)
        finished, human = run(procedure(job_step(goal=Goal(yes("Two files.")))), journal, jobs=jobs)
        assert finished == finished.__class__(Ending.DONE, "Two files.")
        assert human.output == "one\ntwo\nthree\n"
        assert jobs.begun == ["test-1-long"] == jobs.forgotten
        measured = [
            e.measured_bytes for e in human.events if isinstance(e, Progress) and e.measured_bytes is not None
        ]
        assert measured and max(measured) < 100, "older files do not count"

    def test_what_is_whole_and_has_got_its_name_is_not_unwritten(self, journal: Journal) -> None:
        class Renamed(FakeJobs):
            def poll_job(self, *args: Any, **named: Any) -> JobState:
                state = super().poll_job(*args, **named)
                return replace(state, measured_bytes=0) if state.state == "ended" else state

        finished, human = run(procedure(job_step()), journal, jobs=Renamed(measured=0))
        assert finished.ending is Ending.DONE
        measured = [
            e.measured_bytes for e in human.events if isinstance(e, Progress) and e.measured_bytes is not None
        ]
        assert measured[-1] == max(measured) > 0

    def test_survives_dropped_connections(self, journal: Journal) -> None:
        jobs = FakeJobs()
        jobs.trouble["look"] = [None, None, dropped(), dropped(), None, TimedOut("masternode2: silence.")]
        finished, human = run(procedure(job_step()), journal, jobs=jobs)
        assert finished.ending is Ending.DONE
        words = "the connection to masternode2 dropped; the command continues there"
        assert any(words in awaited for awaited in human.awaited)
        assert human.output == "one\ntwo\nthree\n"
        assert jobs.begun == ["test-1-long"]

    def test_a_start_whose_answer_was_lost(self, journal: Journal) -> None:
        jobs = FakeJobs()
        jobs.trouble["start"] = [dropped()]
        jobs.trouble["look"] = [None, dropped(), dropped()]
        finished, _ = run(procedure(job_step()), journal, jobs=jobs)
        assert finished.ending is Ending.DONE and jobs.begun == ["test-1-long"]

    def test_a_start_that_never_arrived_is_told_and_retried_under_the_same_name(
        self, journal: Journal
    ) -> None:
        jobs = FakeJobs()
        jobs.trouble["before start"] = [dropped()]
        finished, human = run(procedure(job_step()), journal, UserAnswer(UserChoice.RETRY), jobs=jobs)
        assert "It did not run" in human.questions[0].message
        assert finished.ending is Ending.DONE and jobs.begun == ["test-1-long"]

    def test_a_job_that_vanished(self, journal: Journal) -> None:
        jobs = FakeJobs(endless=True)
        human = Human(UserAnswer(UserChoice.RETRY))

        def vanish(engine: object) -> None:
            first = jobs.lying["test-1-long"]
            if not first.vanished:
                first.vanished, jobs.endless = True, False

        human.on.append((lambda e: isinstance(e, Progress) and "command on" in e.awaiting, vanish))
        finished, _ = run(procedure(job_step()), journal, jobs=jobs, human=human)
        assert "vanished without an exit code" in human.questions[0].message
        assert jobs.begun == ["test-1-long", "test-1-long-2"]
        assert finished.ending is Ending.DONE

    def test_a_job_that_vanished_is_looked_at_as_one_that_failed(self, journal: Journal) -> None:
        jobs, statuses = FakeJobs(endless=True), []

        def look(context: StepContext, status: int, said: str) -> Failure:
            statuses.append(status)
            return Failure("It may have finished anyway.", can_retry=False, continue_message="Continued.")

        def vanish(engine: object) -> None:
            jobs.lying["test-1-long"].vanished = True

        step = job_step(diagnose=look, skippable=False)
        human = Human(UserAnswer(UserChoice.STOP))
        human.on.append((lambda e: isinstance(e, Progress) and "command on" in e.awaiting, vanish))
        finished, _ = run(procedure(step), journal, jobs=jobs, human=human)
        assert (
            human.questions[0].choices == (UserChoice.PROCEED, UserChoice.STOP)
            and finished.ending is Ending.FAILED
        )
        finished, human = run(procedure(step), journal, UserAnswer(UserChoice.PROCEED), jobs=jobs)
        assert finished.ending is Ending.DONE and finished.message == "Continued."
        assert statuses == [NO_STATUS, NO_STATUS] and jobs.begun == ["test-1-long"]

    def test_a_failing_job(self, journal: Journal) -> None:
        finished, _human = run(
            procedure(job_step()), journal, UserAnswer(UserChoice.STOP), jobs=FakeJobs(status=1)
        )
        assert finished.ending is Ending.FAILED
        assert "three / warning" in finished.message

    def test_what_waiting_does_not_mend_is_asked_about(self, journal: Journal) -> None:
        jobs = FakeJobs()
        jobs.trouble["look"] = [None, HostKeyChanged("masternode2 shows another host key.")]
        finished, human = run(procedure(job_step()), journal, UserAnswer(UserChoice.STOP), jobs=jobs)
        assert "another host key" in human.questions[0].message
        assert finished.ending is Ending.STOPPED and "is still running" in finished.message

    def test_leaving_lets_it_go_on(self, journal: Journal) -> None:
        jobs = FakeJobs(endless=True)
        human = Human()
        human.on.append((lambda e: isinstance(e, Progress), lambda engine: engine.leave()))
        finished, _ = run(procedure(job_step()), journal, jobs=jobs, human=human)
        assert finished.ending is Ending.STOPPED and not jobs.cancelled
        assert journal.read_run("test-1").is_resumable


class TestCancel:
    def cancelling(self, *answers: UserAnswer) -> Human:
        human = Human(*answers)
        once = [True]

        def cancel(engine: object) -> None:
            if once and human.engine:
                once.pop()
                human.engine.cancel()

        human.on.append((lambda e: isinstance(e, Progress) and "command on" in e.awaiting, cancel))
        return human

    def test_asks_cancels_and_says_what_is_left(self, journal: Journal) -> None:
        jobs = FakeJobs(endless=True)
        human = self.cancelling(UserAnswer(UserChoice.STOP))
        step = job_step(after_cancel=yes("Nothing was left behind."))
        finished, _ = run(procedure(step), journal, jobs=jobs, human=human)
        assert human.questions[0].message.startswith("The long thing would be ended.")
        assert human.questions[0].choices == (UserChoice.STOP, UserChoice.WAIT)
        assert jobs.cancelled == ["test-1-long"]
        assert finished.ending is Ending.CANCELLED and "Nothing was left behind." in finished.message

    def test_over_a_dropped_connection(self, journal: Journal) -> None:
        jobs = FakeJobs(endless=True)
        jobs.trouble["cancel"] = [dropped(), dropped()]
        finished, _ = run(
            procedure(job_step()), journal, jobs=jobs, human=self.cancelling(UserAnswer(UserChoice.STOP))
        )
        assert finished.ending is Ending.CANCELLED and jobs.cancelled == ["test-1-long"]

    def test_thinking_better_of_it(self, journal: Journal) -> None:
        jobs = FakeJobs(needs=20)
        finished, _ = run(
            procedure(job_step()), journal, jobs=jobs, human=self.cancelling(UserAnswer(UserChoice.WAIT))
        )
        assert finished.ending is Ending.DONE and not jobs.cancelled

    def test_ended_while_being_asked_goes_no_further(self, journal: Journal) -> None:
        jobs = FakeJobs(needs=6)
        steps = (job_step(goal=Goal(yes())), command_step())
        finished, _ = run(procedure(*steps), journal, jobs=jobs, human=self.cancelling())
        assert finished.ending is Ending.STOPPED


@pytest.mark.logs_exception("ZeroDivisionError")
def test_a_defect_of_ours_is_a_sentence_and_a_traceback_in_the_journal(journal: Journal) -> None:
    def check(context: StepContext) -> CheckResult:
        raise ZeroDivisionError("division by zero")

    finished, _human = run(procedure(command_step(prechecks=(check,))), journal)
    assert finished.ending is Ending.FAILED
    assert "ZeroDivisionError" in finished.message and "Traceback" not in finished.message
    errors = [e for e in journal.read_run("test-1").entries if e.kind == "error"]
    assert "Traceback" in errors[0].get_text("traceback")


@pytest.mark.logs_exception("RuntimeError")
def test_a_screen_that_fails_does_not_end_it(journal: Journal) -> None:
    class Broken(Human):
        def __call__(self, event: object) -> None:
            raise RuntimeError("the screen is gone")

    finished, _ = run(procedure(command_step()), journal, human=Broken(), context=world_with())
    assert finished.ending is Ending.DONE


def test_a_question_whose_facts_cannot_be_read_is_tried_again(journal: Journal) -> None:
    troubles = [dropped()]

    def ask(context: StepContext) -> Gate:
        if troubles:
            raise troubles.pop()
        return CONFIRM

    answers = (UserAnswer(UserChoice.RETRY), go())
    finished, human = run(procedure(command_step(make_gate=ask)), journal, *answers, context=world_with())
    assert [asked.state for asked in human.questions] == [StepState.FAILED, StepState.WAITING]
    assert "the connection was reset" in human.questions[0].message
    assert finished.ending is Ending.DONE
