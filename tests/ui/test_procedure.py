"""The procedure screen: gates, choices, leaving and cancelling. The test plays the part of the engine."""

from __future__ import annotations

import re
from dataclasses import replace

import pytest

from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding, Severity
from etcdtui.procedures.engine.events import Event, Finished, Output, Progress, StepChanged, UserAnswer
from etcdtui.procedures.engine.procedure import Step
from etcdtui.procedures.states import Ending, StepState, UserChoice
from etcdtui.ui.widgets.item_list import ItemList
from tests.ui import fakes
from tests.ui.driving import Driven, driven

pytestmark = pytest.mark.long


async def opened(it: Driven) -> None:
    await it.press("b")
    await it.until(lambda: it.screen_name == "ProcedureScreen")


async def at_the_gate(it: Driven) -> None:
    await opened(it)
    await it.press("enter")
    await it.emit(fakes.to_the_gate())
    it.time[0] += 2


def answers(it: Driven) -> list[UserAnswer]:
    assert it.procedures.handle is not None
    return it.procedures.handle.answers


async def test_the_plan_is_shown_and_nothing_runs() -> None:
    async with driven(size=(120, 36)) as it:
        await opened(it)
        assert "masternode2 (follower)" in it.text and "nothing has run" in it.text
        await it.press("j", "d")
        assert it.screen_name == "StepDetailsScreen"
        assert "sudo -n /usr/local/bin/cluster-backup.sh /home/core/assets/backup" in it.text
        assert "saves the snapshot and the static pod resources" in it.text
        await it.press("escape", "escape")
        assert it.screen_name == "DashboardScreen"
        assert not it.procedures.ran


async def test_enter_starts_once() -> None:
    async with driven() as it:
        await opened(it)
        await it.press("enter", "enter", "enter")
        await it.until(lambda: it.procedures.ran)
        assert len(it.procedures.ran) == 1


async def test_a_confirmation_is_not_passed_by_the_same_keystroke() -> None:
    async with driven() as it:
        await opened(it)
        await it.press("enter")
        await it.emit(fakes.to_the_gate())
        await it.press("enter")
        assert answers(it) == []
        it.time[0] += 1
        await it.press("enter")
        assert answers(it) == [UserAnswer(UserChoice.PROCEED, "", "take")]
        await it.press("enter")
        assert len(answers(it)) == 1, "one answer for one question"


async def test_a_wrong_phrase_is_never_sent() -> None:
    async with driven(procedures=fakes.FakeProcedures(fakes.backup_plan(phrase=True))) as it:
        await at_the_gate(it)
        await it.press("enter")
        await it.press(*"Prod", "enter")
        assert answers(it) == []
        assert "That does not match. Type “prod”." in it.text
        # The wrong phrase stays visible until the next key replaces it.
        assert it.app.screen.query_one("#typed").value == "Prod"  # type: ignore[attr-defined]
        await it.press(*"prod", "enter")
        assert answers(it) == [UserAnswer(UserChoice.PROCEED, "prod", "take")]


async def test_what_is_to_be_typed_is_told_where_the_question_is_too_long_for_its_lines() -> None:
    async with driven(procedures=fakes.FakeProcedures(fakes.backup_plan(phrase=True))) as it:
        await opened(it)
        await it.press("enter")
        long = "A sentence that goes on and on. " * 15 + "Type prod to remove it."
        asked = StepChanged("take", StepState.WAITING, long, (UserChoice.PROCEED, UserChoice.STOP))
        await it.emit([*fakes.to_the_gate()[:-1], asked])
        assert it.app.screen.query_one("#typed").placeholder == "type prod here"  # type: ignore[attr-defined]


async def test_how_long_a_question_waits_is_counted_on() -> None:
    async with driven() as it:
        await at_the_gate(it)
        it.time[0] += 93
        it.app.screen.show_run()  # type: ignore[attr-defined]
        await it.settle()
        assert re.search(r"waiting for you +1 min", it.text), it.text


async def test_a_name_that_is_typed_fast_is_not_dropped() -> None:
    async with driven(procedures=fakes.FakeProcedures(fakes.backup_plan(phrase=True))) as it:
        await opened(it)
        await it.press("enter")
        await it.emit(fakes.to_the_gate())
        await it.press(*"prod", "enter")
        assert answers(it) == [UserAnswer(UserChoice.PROCEED, "prod", "take")]


def typed(it: Driven) -> str:
    field = it.app.screen.query_one("#typed")
    return field.value if field.display else "no input field"  # type: ignore[attr-defined, no-any-return]


def checked() -> list[Event]:
    """Return the events of a step whose checks are still running before its gate."""
    return [*fakes.to_the_gate()[:2], Progress("take", 1.0, None, "fresh data from every source")]


async def test_letters_typed_while_the_checks_run_stay_and_confirm_nothing_before_they_have_ended() -> None:
    async with driven(procedures=fakes.FakeProcedures(fakes.backup_plan(phrase=True))) as it:
        await opened(it)
        await it.press("enter")
        await it.emit(checked())
        assert "Checking. You can type prod now" in it.text
        await it.press(*"prod")
        await it.emit([Progress("take", 2.0, None, "the checks before this step")])
        assert typed(it) == "prod"
        await it.press("enter")
        assert "still running: nothing has been confirmed" in it.text
        await it.emit(fakes.to_the_gate()[2:])
        assert typed(it) == "prod" and "still running" not in it.text
        assert answers(it) == [], "the earlier enter does not confirm"
        await it.press("enter")
        assert answers(it) == [], "nor does an enter right after the checks"
        assert "have just finished" in it.text
        it.time[0] += 1
        await it.press("enter")
        assert answers(it) == [UserAnswer(UserChoice.PROCEED, "prod", "take")]


async def test_what_was_typed_for_a_step_that_is_refused_is_not_there_when_it_asks_again() -> None:
    async with driven(procedures=fakes.FakeProcedures(fakes.backup_plan(phrase=True))) as it:
        await opened(it)
        await it.press("enter")
        await it.emit(checked())
        await it.press(*"prod")
        ways = (UserChoice.RETRY, UserChoice.STOP)
        await it.emit([StepChanged("take", StepState.FAILED, "masternode3 is down.", ways)])
        assert typed(it) == "no input field"
        await it.emit(fakes.to_the_gate()[2:])
        assert typed(it) == ""


async def test_what_will_be_confirmed_is_told_while_the_checks_run_and_enter_says_that_they_do() -> None:
    plan = fakes.backup_plan()
    take = plan.get_step("take")
    optional = replace(take, gate=replace(take.gate, optional=True, prompt="Take it now?"))
    steps = tuple(optional if step is take else step for step in plan.steps)
    for key in ("enter", "n"):
        async with driven(procedures=fakes.FakeProcedures(replace(plan, steps=steps))) as it:
            await opened(it)
            await it.press("enter")
            await it.emit(checked())
            assert "Take it now? Checking first…" in " ".join(it.text.split())
            await it.press(key)
            assert "still running: nothing has been confirmed" in it.text
            it.time[0] += 1
            await it.emit(
                [
                    StepChanged(
                        "take", StepState.WAITING, "", (UserChoice.PROCEED, UserChoice.NO, UserChoice.STOP)
                    )
                ]
            )
            it.time[0] += 1
            await it.press("r")
            assert answers(it) == []


async def test_nothing_is_asked_ahead_where_the_question_depends_on_the_checks() -> None:
    plan = fakes.backup_plan(phrase=True)
    take = plan.get_step("take")
    asks = replace(take, make_gate=lambda context: take.gate)
    steps = tuple(asks if step is take else step for step in plan.steps)
    async with driven(procedures=fakes.FakeProcedures(replace(plan, steps=steps))) as it:
        await opened(it)
        await it.press("enter")
        await it.emit(checked())
        assert typed(it) == "no input field" and "c Stop the backup" in it.text


async def test_step_with_a_warning_has_no_check_mark() -> None:
    async with driven() as it:
        await at_the_gate(it)
        await it.emit([StepChanged("take", StepState.DONE, "1 refused.", warning="1 refused.")])
        (line,) = [line for line in it.text.splitlines() if "▲  2" in line]
        assert "warning" in line and "✓  1" in it.text


async def test_what_is_done_and_has_left_something_is_not_shown_as_whole() -> None:
    async with driven() as it:
        await at_the_gate(it)
        await it.emit([Finished(Ending.DONE, "prod is restored.", "2 nodes are missing")])
        assert "▲ done, 2 nodes are missing" in it.text and "✓ done" not in it.text
        gate = it.app.screen.query_one("#banner")
        assert gate.has_class("-waiting") and not gate.has_class("-done")
    async with driven() as it:
        await at_the_gate(it)
        await it.press("escape")
        await it.emit([Finished(Ending.DONE, "prod is restored.", "2 nodes are missing")])
        (line,) = [line for line in it.text.splitlines() if "prod is restored." in line]
        assert "▲" in line and "✓" not in line


async def test_a_space_that_nobody_sees_makes_no_phrase_wrong() -> None:
    async with driven(procedures=fakes.FakeProcedures(fakes.backup_plan(phrase=True))) as it:
        await at_the_gate(it)
        await it.press("space", *"prod", "space", "enter")
        assert answers(it) == [UserAnswer(UserChoice.PROCEED, "prod", "take")]


async def test_the_step_that_asks_stays_in_sight_where_its_question_takes_lines_from_the_list() -> None:
    plan = fakes.backup_plan(phrase=True)
    more = tuple(Step(f"more {n}", f"Step {n}", "Why.") for n in range(20))
    plan = replace(plan, steps=(*more, *plan.steps))
    async with driven(size=(80, 24), procedures=fakes.FakeProcedures(plan)) as it:
        await opened(it)
        await it.press("enter")
        steps = it.app.screen.query_one(ItemList)
        before = steps.size.height
        steps.move_cursor_to(steps.items[-1].key)
        await it.press()
        await it.emit(fakes.to_the_gate())
        await it.press()
        assert steps.size.height < before
        rows = [
            row
            for row, (number, _) in enumerate(steps._wrapped_lines)
            if steps._item_indexes[number] == steps.cursor
        ]
        top = steps.scroll_offset.y
        assert top <= rows[0] and rows[-1] < top + steps.size.height


async def test_a_phrase_may_hold_every_letter() -> None:
    async with driven(procedures=fakes.FakeProcedures(fakes.backup_plan(phrase=True))) as it:
        await at_the_gate(it)
        await it.press(*"crwxsqyjk")
        assert it.app.screen.query_one("#typed").value == "crwxsqyjk"  # type: ignore[attr-defined]
        assert it.screen_name == "ProcedureScreen"
        assert answers(it) == []


async def stuck(it: Driven) -> None:
    await at_the_gate(it)
    await it.emit([fakes.done()[0], *fakes.stuck()])
    it.time[0] += 2


async def test_a_step_before_which_it_was_stopped_is_not_shown_at_work() -> None:
    async with driven() as it:
        await at_the_gate(it)
        await it.press("s")
        assert answers(it) == [UserAnswer(UserChoice.STOP, "", "take")]
        await it.emit([Finished(Ending.STOPPED, "Stopped before “Take the backup”.")])
        assert "not run" in it.text and "●" not in it.text


async def test_retry_wait_and_stop() -> None:
    for key, choice in (("r", UserChoice.RETRY), ("w", UserChoice.WAIT), ("s", UserChoice.STOP)):
        async with driven() as it:
            await stuck(it)
            await it.press(key)
            assert answers(it) == [UserAnswer(choice, "", "verify")]


async def test_a_failed_step_that_is_tried_again_is_not_shown_as_failed() -> None:
    async with driven() as it:
        await stuck(it)
        assert "✗  3" in it.text
        await it.press("r")
        assert "●  3" in it.text and "failed" not in it.text


async def test_the_dashboard_tells_what_runs_after_an_answer() -> None:
    async with driven() as it:
        await at_the_gate(it)
        await it.press("enter", "escape")
        assert "checking" in it.text and "waiting for you" not in it.text


async def test_nobody_is_told_to_wait_for_his_own_procedure() -> None:
    """Its lock is on the hosts, but the procedure may be waiting for this very user."""
    async with driven() as it:
        run = fakes.backup_plan().id
        it.app.collect_findings = lambda view, health: (
            Finding(FindingCode.LOCK_HELD, f"lock-{run}", Severity.ADVICE, "Running: it."),
        )
        await it.look(fakes.healthy())
        assert "Running: it." in it.text
        await at_the_gate(it)
        await it.press("escape")
        await it.look(fakes.healthy())
        assert "Running: it." not in it.text and "waiting for you" in it.text


async def test_in_read_only_mode_the_dashboard_names_a_key_that_shows_what_runs() -> None:
    async with driven(cluster=fakes.FakeCluster(fakes.healthy(), read_only=True)) as it:
        await it.press("m")
        await it.until(lambda: it.screen_name == "ProcedureScreen")
        await it.press("enter")
        await it.emit(fakes.to_the_gate())
        await it.press("escape")
        assert "(m to view)" in it.text
        await it.look(fakes.one_down())  # the node that was taken down
        await it.press("G", "m")
        assert it.screen_name == "ProcedureScreen"


async def test_skipping_needs_a_reason() -> None:
    async with driven() as it:
        await stuck(it)
        await it.press("x", "enter")
        assert answers(it) == []
        assert "A reason is required" in it.text
        await it.press("escape", "x", *"seen by eye", "enter")
        assert answers(it) == [UserAnswer(UserChoice.SKIP, "seen by eye", "verify")]


async def test_breaking_the_lock_of_another_needs_a_reason() -> None:
    async with driven() as it:
        await at_the_gate(it)
        said = "john@desk began “Replace m2” on prod 9 min ago; last sign of life 6 min ago."
        ways = (UserChoice.BREAK_LOCK, UserChoice.RETRY, UserChoice.STOP)
        await it.emit([StepChanged("take", StepState.FAILED, said, ways)])
        it.time[0] += 2
        assert "last sign of life 6 min ago" in it.text and "Break the lock" in it.text
        await it.press("b", "enter")
        assert "Why are you breaking this lock?" in it.text
        assert answers(it) == []
        await it.press(*"his laptop died", "enter")
        assert answers(it) == [UserAnswer(UserChoice.BREAK_LOCK, "his laptop died", "take")]


async def test_choices_that_are_not_offered_do_nothing() -> None:
    async with driven() as it:
        await at_the_gate(it)
        await it.emit(fakes.at_work())
        await it.press("r", "w", "x", "s", "enter")
        assert answers(it) == []


async def test_cancelling_asks_with_the_steps_sentence() -> None:
    async with driven() as it:
        await at_the_gate(it)
        await it.emit(fakes.at_work())
        await it.press("c")
        assert it.screen_name == "QuestionScreen"
        assert "Stops the script on masternode2" in it.text
        await it.press("enter")
        assert it.screen_name == "ProcedureScreen"
        assert it.procedures.handle is not None
        assert not it.procedures.handle.cancelled, "the default answer keeps it running"
        await it.press("c", "c")
        assert it.procedures.handle.cancelled
        assert "stopping" in it.text


async def test_a_command_that_has_ended_is_no_more_called_written_in_part() -> None:
    async with driven() as it:
        await at_the_gate(it)
        await it.emit(fakes.at_work())
        assert "40M of about 92M" in it.text
        await it.emit([StepChanged("take", StepState.VERIFYING)])
        assert "40M of about 92M" not in it.text, it.text


async def test_it_goes_on_while_its_screen_is_closed() -> None:
    async with driven() as it:
        await at_the_gate(it)
        await it.emit(fakes.at_work())
        await it.press("escape")
        assert it.screen_name == "DashboardScreen"
        assert "running  12 s  40M" in it.text
        await it.press("b")
        await it.until(lambda: it.screen_name == "ProcedureScreen")
        assert "43 %" in it.text
        assert len(it.procedures.ran) == 1
        await it.press("escape")
        await it.emit(fakes.done())
        assert "Backup 2026-11-23_070000 is on masternode2" in it.text
        assert "refresh" in it.cluster.calls
        await it.press("b")
        await it.until(lambda: it.screen_name == "ProcedureScreen")
        assert "✓ done" in it.text
        await it.press("escape")
        assert "2026-11-23_070000" not in it.text


async def test_a_long_result_on_the_dashboard_keeps_the_key_that_shows_it() -> None:
    async with driven() as it:
        await at_the_gate(it)
        await it.press("escape")
        await it.emit([Finished(Ending.DONE, "A result that is longer than the line of the dashboard. " * 3)])
        (line,) = [line for line in it.text.splitlines() if "A result that" in line]
        assert line.endswith("…  (b to view)")


async def test_leaving_while_it_runs_asks() -> None:
    async with driven() as it:
        await at_the_gate(it)
        await it.press("escape", "q")
        assert it.screen_name == "QuestionScreen"
        await it.press("enter")
        assert it.app.is_running
        await it.press("ctrl+q", "l")
        await it.until(lambda: not it.app.is_running or it.app._exit)


async def test_looking_at_another_step() -> None:
    async with driven() as it:
        await stuck(it)
        await it.press("k", "k")
        await it.emit([StepChanged("verify", StepState.RUNNING, "Looking again.")])
        await it.press("d")
        assert "A backup of a cluster without a leader" in it.text, "the user's choice stays"


async def test_a_failed_end_stays_to_be_read() -> None:
    async with driven() as it:
        await at_the_gate(it)
        await it.emit([Finished(Ending.FAILED, "The script ended with exit code 1 [/red].")])
        assert "exit code 1 [/red]" in it.text
        await it.press("c", "s", "enter")
        assert it.screen_name == "ProcedureScreen"


async def test_an_interrupted_run_is_asked_about() -> None:
    procedures = fakes.FakeProcedures(earlier=[fakes.FakeInterrupted()])
    async with driven(procedures=procedures) as it:
        await it.until(lambda: it.screen_name == "QuestionScreen")
        assert "interrupted 14 min ago at step 2 of 3" in it.text
        assert "Current state:" in it.text
        await it.press("r")
        await it.until(lambda: it.screen_name == "ProcedureScreen")
        assert not procedures.ran, "resuming shows the plan first"
        assert "othing has" not in it.text, "some steps have already run"
        assert "Completed steps are kept" in it.text


async def test_what_was_done_before_it_was_interrupted_is_shown_as_done_before_it_goes_on() -> None:
    done = [
        StepChanged("check", StepState.DONE, "All members are healthy."),
        StepChanged("take", StepState.DONE, "Taken."),
    ]
    plan = fakes.backup_plan(phrase=True)  # the phrase belongs to a completed step
    procedures = fakes.FakeProcedures(plan, earlier=[fakes.FakeInterrupted()], past=done)
    async with driven(procedures=procedures) as it:
        await it.until(lambda: it.screen_name == "QuestionScreen")
        await it.press("r")
        await it.until(lambda: it.screen_name == "ProcedureScreen")
        assert "✓  1" in it.text and "✓  2" in it.text and "✓  3" not in it.text
        assert not procedures.ran, "and it still waits for enter"
        assert "You type" not in it.text


async def test_what_was_known_when_it_was_interrupted_is_not_called_true_now() -> None:
    earlier = fakes.FakeInterrupted(
        current_state="The last thing known: etcd has no quorum.", state_from_record=True
    )
    async with driven(procedures=fakes.FakeProcedures(earlier=[earlier])) as it:
        await it.until(lambda: it.screen_name == "QuestionScreen")
        assert "The last thing known: etcd has no quorum." in it.text and "Current state" not in it.text


async def test_an_interrupted_run_can_be_left_alone() -> None:
    async with driven(procedures=fakes.FakeProcedures(earlier=[fakes.FakeInterrupted()])) as it:
        await it.until(lambda: it.screen_name == "QuestionScreen")
        await it.press("escape")
        assert it.screen_name == "DashboardScreen"


async def test_abandoning_needs_a_reason() -> None:
    procedures = fakes.FakeProcedures(earlier=[fakes.FakeInterrupted()])
    async with driven(procedures=procedures) as it:
        await it.until(lambda: it.screen_name == "QuestionScreen")
        await it.press("a")
        await it.press("enter")
        assert it.screen_name == "ReasonScreen" and "A reason is required" in it.text
        await it.press("escape")
        assert it.screen_name == "QuestionScreen", "the question returns"
        await it.press("a", *"done by hand", "enter")
        await it.until(lambda: procedures.abandoned)
        assert procedures.abandoned[0][1] == "done by hand"
    assert procedures.closed


async def test_after_an_answer_the_step_no_longer_waits_for_you() -> None:
    """The checks that follow the answer may take seconds."""
    async with driven() as it:
        await at_the_gate(it)
        assert "waiting for you" in it.text and "⏸ Take the backup" in it.text
        await it.press("enter")
        await it.emit([Progress("take", 5.0, None, "fresh data from every source")])
        assert "waiting for you" not in it.text and "⏸" not in it.text


async def test_the_step_at_work_stays_in_sight() -> None:
    """Steps above it take more lines once they are done, and the lines below the list come and go."""
    many = [Step(f"s{n}", f"Step of a longer name, number {n}", "Why.") for n in range(30)]
    plan = replace(fakes.backup_plan(), steps=tuple(many))
    async with driven(procedures=fakes.FakeProcedures(plan)) as it:
        await opened(it)
        await it.press("enter")
        for n in range(24):
            await it.emit([StepChanged(f"s{n}", StepState.RUNNING)])
            it.time[0] += 3
            await it.emit(
                [Progress(f"s{n}", 3.0, None, "confirmation that it worked; last seen: " + "word " * 20)]
            )
            assert f"● {n + 1:>2}  Step" in it.text, it.text
            await it.emit([StepChanged(f"s{n}", StepState.DONE, "Done.")])


async def test_an_end_that_is_too_long_for_its_lines_stands_in_full_on_the_page_of_its_step() -> None:
    async with driven() as it:
        await at_the_gate(it)
        why = "masternode2 does not answer on its port, and that is said at some length here. " * 30
        await it.emit([Finished(Ending.STOPPED, f"{why}Its lock stays on the hosts.")])
        assert "press d for the rest" in it.text
        await it.press("d")
        it.app.screen.body.scroll_to(y=20, animate=False)  # type: ignore[attr-defined]
        await it.settle()
        assert "Its lock stays on the hosts." in " ".join(it.text.split())


async def test_what_is_to_be_typed_is_never_cut_off() -> None:
    plan = fakes.backup_plan(phrase=True)
    async with driven(procedures=fakes.FakeProcedures(plan)) as it:
        await at_the_gate(it)
        long = (
            "Removing masternode4 would leave 3 of 4 voters well, quorum 3 (now 3 of 5, quorum 3): allowed. "
            "One at a time: masternode5 only after it. It cannot be undone: masternode4 comes back only as "
            "a new member. You can stop here."
        )
        await it.emit([StepChanged("take", StepState.WAITING, long, (UserChoice.PROCEED, UserChoice.STOP))])
        assert "You can stop here." in it.text and "Type prod and press Enter" in it.text


async def test_a_failure_that_can_be_gone_on_with_says_so_and_a_lone_enter_is_enough() -> None:
    async with driven(procedures=fakes.FakeProcedures(fakes.backup_plan(phrase=True)), size=(80, 24)) as it:
        await opened(it)
        await it.press("enter")
        said = (
            "The restored etcd was started on masternode1, though the script failed. Go on: etcd is checked "
            "next, then missing manifests are put back. Or stop here, and :undo puts everything back. "
            "cluster-restore.sh on masternode1 ended with exit code 1."
        )
        await it.emit([StepChanged("take", StepState.FAILED, said, (UserChoice.PROCEED, UserChoice.STOP))])
        it.time[0] += 2
        assert "is checked next" in it.text and "Retry" not in it.text
        await it.press("enter")
        assert answers(it) == [UserAnswer(UserChoice.PROCEED, "", "take")]


async def test_the_command_of_a_step_is_copied() -> None:
    async with driven() as it:
        await opened(it)
        await it.press("j", "y")
        assert "sudo -n /usr/local/bin/cluster-backup.sh /home/core/assets/backup" in it.app.clipboard


async def test_what_stopping_does_is_read_to_its_end() -> None:
    plan = fakes.backup_plan()
    long = "To undo it: sudo mv " + "/etc/kubernetes/a-long-name " * 6 + "/the-end"
    plan = replace(plan, steps=tuple(replace(step, cancel_note=long) for step in plan.steps))
    async with driven(procedures=fakes.FakeProcedures(plan)) as it:
        await at_the_gate(it)
        await it.emit(fakes.at_work())
        await it.press("c")
        assert "To undo it" in it.text and "/the-end" in it.text


OPERATOR_REPORT = (
    "1 of 3 members are healthy; masternode2 is not in the list yet and masternode3 is not in the list yet. "
    "The operator reports MissingStaticPodControllerDegraded: static pod lifecycle failure - static pod: "
    "etcd in namespace: openshift-etcd for revision: 7 on node: masternode2 didn't show up, waited: 3m0s. "
    "The operator reports RevisionControllerDegraded: CheckSafeToScaleCluster found 1 healthy member(s) "
    "out of the 3 required by the HAScalingStrategy, so the quorum guard is still blocking the next revision."
)
LONG_QUESTION = f"After 10 min the result is still missing: {OPERATOR_REPORT} {'Read its log. ' * 15}".strip()
ALL_CHOICES = (UserChoice.WAIT, UserChoice.RETRY, UserChoice.SKIP, UserChoice.STOP)


@pytest.mark.parametrize(
    ("events", "texts"),
    [
        (
            [
                StepChanged("take", StepState.RUNNING),
                Output("take", "An earlier line.\n" * 30),
                Progress("take", 9.0, None, OPERATOR_REPORT),
            ],
            [OPERATOR_REPORT, "● 2 Take the backup"],
        ),
        (
            [StepChanged("take", StepState.VERIFYING), Progress("take", 9.0, None, OPERATOR_REPORT)],
            [OPERATOR_REPORT],
        ),
        (
            [StepChanged("take", StepState.WAITING, LONG_QUESTION, ALL_CHOICES)],
            [LONG_QUESTION, "s Stop here and keep"],
        ),
        (
            [StepChanged("take", StepState.FAILED, LONG_QUESTION, ALL_CHOICES)],
            [LONG_QUESTION, "s Stop here and keep"],
        ),
        (
            [
                Finished(
                    Ending.DONE, OPERATOR_REPORT, "1 node is missing", (OPERATOR_REPORT, "Take a backup.")
                )
            ],
            [f"{OPERATOR_REPORT} Next 1 {OPERATOR_REPORT} 2 Take a backup."],
        ),
    ],
    ids=["local work", "goal", "overdue", "failed", "next steps"],
)
async def test_long_text_of_a_step_is_readable_whole_at_80x24(events: list[Event], texts: list[str]) -> None:
    async with driven(size=(80, 24)) as it:
        await opened(it)
        await it.press("enter")
        await it.emit(events)
        shown = " ".join(it.text.split())
        assert all(text in shown for text in texts), it.text
        assert "esc Back" in it.text.splitlines()[-1]
