"""The procedure screen: gates, choices, leaving and cancelling. The test plays the part of the engine."""

import re
from contextlib import AbstractAsyncContextManager
from dataclasses import replace

import pytest

from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding, Severity
from etcdtui.procedures.abandoning import AbandonedWork
from etcdtui.procedures.engine.events import Event, Output, Progress, StepChanged, UserAnswer
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.engine.procedure import Step
from etcdtui.procedures.engine.remaining_tasks import RemainingTask
from etcdtui.procedures.states import Ending, StepState, UserChoice
from etcdtui.ui.procedure.facts import render_facts
from etcdtui.ui.rendering.styled_text import to_plain_text
from etcdtui.ui.widgets.item_list import ItemList
from tests.support.ui import fakes
from tests.support.ui.driver import AppDriver, drive_app, in_tier
from tests.support.ui.frames import assert_frame
from tests.support.waiting import poll_until

pytestmark = pytest.mark.tier("ci")


def drive_phrase_plan() -> AbstractAsyncContextManager[AppDriver]:
    return drive_app(procedures=fakes.FakeProcedures(fakes.make_backup_plan(phrase=True)))


async def run_to_gate(driver: AppDriver) -> None:
    await driver.start_plan()
    await driver.emit(fakes.make_events_until_gate())
    driver.time[0] += 2


async def test_plan_is_shown_and_its_commands_are_copied_without_running_anything() -> None:
    async with drive_app(size=(120, 36)) as driver:
        await driver.open_plan()
        assert "masternode2 (follower)" in driver.text and "nothing has run" in driver.text
        await driver.press("j", "y")
        assert "sudo -n /usr/local/bin/cluster-backup.sh /home/core/assets/backup" in driver.app.clipboard
        await driver.press("d")
        assert driver.screen_name == "StepDetailsScreen"
        assert "sudo -n /usr/local/bin/cluster-backup.sh /home/core/assets/backup" in driver.text
        assert "saves the snapshot and the static pod resources" in driver.text
        await driver.press("escape", "escape")
        assert driver.screen_name == "DashboardScreen"
        assert not driver.procedures.started


@pytest.mark.tier("quick")
async def test_repeated_enter_starts_once_and_does_not_answer_a_confirmation_that_just_appeared() -> None:
    async with drive_app() as driver:
        await driver.open_plan()
        await driver.press("enter", "enter", "enter")
        assert len(driver.procedures.started) == 1
        await driver.emit(fakes.make_events_until_gate())
        await driver.press("enter")
        assert driver.answers == []
        driver.time[0] += 1
        await driver.press("enter")
        assert driver.answers == [UserAnswer(UserChoice.PROCEED, "", "take")]
        await driver.press("enter")
        assert len(driver.answers) == 1, "one answer for one question"


@pytest.mark.tier("quick")
async def test_only_the_right_phrase_is_passed_to_the_procedure_and_spaces_around_it_are_ignored() -> None:
    async with drive_phrase_plan() as driver:
        await run_to_gate(driver)
        await driver.press("enter", *"crwxsqyjk")
        assert get_typed_text(driver) == "crwxsqyjk", "these letters are shortcuts elsewhere"
        assert driver.screen_name == "ProcedureScreen"
        await driver.press("enter")
        await driver.press(*"Prod", "enter")
        assert driver.answers == []
        assert "That does not match. Type “prod”." in driver.text
        # The wrong phrase stays visible until the next key replaces it.
        assert get_typed_text(driver) == "Prod"
        await driver.press("space", *"prod", "space", "enter")
        assert driver.answers == [UserAnswer(UserChoice.PROCEED, "prod", "take")]


async def test_phrase_typed_right_after_the_confirmation_prompt_appears_is_accepted() -> None:
    async with drive_phrase_plan() as driver:
        await driver.start_plan()
        await driver.emit(fakes.make_events_until_gate())
        await driver.press(*"prod", "enter")
        assert driver.answers == [UserAnswer(UserChoice.PROCEED, "prod", "take")]


@pytest.mark.parametrize(("seconds", "rings"), [(1, 0), (60, 1)])
async def test_bell_rings_once_for_a_question_and_for_the_end_but_only_after_a_long_wait(
    monkeypatch: pytest.MonkeyPatch, seconds: int, rings: int
) -> None:
    async with drive_phrase_plan() as driver:
        bells: list[None] = []
        monkeypatch.setattr(driver.app, "bell", lambda: bells.append(None))
        await driver.start_plan()
        driver.time[0] += seconds
        await driver.emit(fakes.make_events_until_gate())
        await driver.emit(fakes.make_events_until_gate()[-1:])
        assert len(bells) == rings
        await driver.press(*"prod", "enter")
        driver.time[0] += seconds
        await driver.emit([Finished(Ending.DONE, "Done.")])
        assert len(bells) == 2 * rings


def get_typed_text(driver: AppDriver) -> str:
    field = driver.app.screen.query_one("#typed")
    return field.value if field.display else "no input field"  # type: ignore[attr-defined, no-any-return]


def make_precheck_events() -> list[Event]:
    """Return the events of a step whose checks are still running before its gate."""
    return [*fakes.make_events_until_gate()[:2], Progress("take", 1.0, None, "fresh data from every source")]


async def test_phrase_typed_during_the_prechecks_is_kept_but_can_be_submitted_only_after_them() -> None:
    async with drive_phrase_plan() as driver:
        await driver.start_plan()
        await driver.emit(make_precheck_events())
        assert "Checking. You can type prod now" in driver.text
        await driver.press(*"prod")
        await driver.emit([Progress("take", 2.0, None, "the checks before this step")])
        assert get_typed_text(driver) == "prod"
        await driver.press("enter")
        assert "still running: nothing has been confirmed" in driver.text
        await driver.emit(fakes.make_events_until_gate()[2:])
        assert get_typed_text(driver) == "prod" and "still running" not in driver.text
        assert driver.answers == [], "the earlier enter does not confirm"
        await driver.press("enter")
        assert driver.answers == [], "nor does an enter right after the checks"
        assert "have just finished" in driver.text
        driver.time[0] += 1
        await driver.press("enter")
        assert driver.answers == [UserAnswer(UserChoice.PROCEED, "prod", "take")]


async def test_typed_phrase_is_cleared_when_the_checks_fail() -> None:
    async with drive_phrase_plan() as driver:
        await driver.start_plan()
        await driver.emit(make_precheck_events())
        await driver.press(*"prod")
        choices = (UserChoice.RETRY, UserChoice.STOP)
        await driver.emit([StepChanged("take", StepState.FAILED, "masternode3 is down.", choices)])
        assert get_typed_text(driver) == "no input field"
        await driver.emit(fakes.make_events_until_gate()[2:])
        assert get_typed_text(driver) == ""


@pytest.mark.parametrize("key", [in_tier("quick", "enter"), "x"])
async def test_prompt_is_shown_during_the_checks_but_cannot_be_answered_yet(key: str) -> None:
    gate = replace(fakes.make_backup_plan().get_step("take").gate, optional=True, prompt="Take it now?")
    async with drive_app(procedures=fakes.FakeProcedures(fakes.make_backup_plan(gate=gate))) as driver:
        await driver.start_plan()
        await driver.emit(make_precheck_events())
        assert "Take it now? Checking first…" in driver.words
        await driver.press(key)
        assert "still running: nothing has been confirmed" in driver.text
        driver.time[0] += 1
        choices = (UserChoice.PROCEED, UserChoice.NO, UserChoice.STOP)
        await driver.emit([StepChanged("take", StepState.WAITING, "", choices)])
        driver.time[0] += 1
        await driver.press("r")
        assert driver.answers == []


async def test_phrase_cannot_be_typed_during_the_prechecks_if_the_confirmation_depends_on_them() -> None:
    plan = fakes.make_backup_plan(phrase=True, make_gate=lambda context: plan.get_step("take").gate)
    async with drive_app(procedures=fakes.FakeProcedures(plan)) as driver:
        await driver.start_plan()
        await driver.emit(make_precheck_events())
        assert get_typed_text(driver) == "no input field" and "c Stop the backup" in driver.text


async def test_step_and_procedure_with_a_warning_are_not_shown_as_a_full_success() -> None:
    async with drive_app() as driver:
        await run_to_gate(driver)
        await driver.emit([StepChanged("take", StepState.DONE, "1 refused.", warning="1 refused.")])
        (line,) = [line for line in driver.text.splitlines() if "▲  2" in line]
        assert "warning" in line and "✓  1" in driver.text
        await driver.press("escape")
        await driver.emit([Finished(Ending.DONE, "prod is restored.", "2 nodes are missing")])
        (line,) = [line for line in driver.text.splitlines() if "prod is restored." in line]
        assert "▲" in line and "✓" not in line
        await driver.open_plan()
        assert "▲ done, 2 nodes are missing" in driver.text and "✓ done" not in driver.text
        banner = driver.app.screen.query_one("#banner")
        assert banner.has_class("-waiting") and not banner.has_class("-done")


async def test_waiting_step_stays_visible_when_its_prompt_shrinks_the_list() -> None:
    plan = fakes.make_backup_plan(phrase=True)
    extra_steps = tuple(Step(f"more {n}", f"Step {n}", "Why.") for n in range(20))
    plan = replace(plan, steps=(*extra_steps, *plan.steps))
    async with drive_app(size=(80, 24), procedures=fakes.FakeProcedures(plan)) as driver:
        await driver.start_plan()
        steps = driver.app.screen.query_one(ItemList)
        before = steps.size.height
        steps.move_cursor_to(steps.items[-1].key)
        await driver.settle()
        await driver.emit(fakes.make_events_until_gate())
        assert steps.size.height < before
        rows = [
            row
            for row, (number, _) in enumerate(steps._wrapped_lines)
            if steps._item_indexes[number] == steps.cursor
        ]
        top = steps.scroll_offset.y
        assert top <= rows[0] and rows[-1] < top + steps.size.height


async def run_to_failure(driver: AppDriver) -> None:
    await run_to_gate(driver)
    await driver.emit([fakes.make_success_events()[0], *fakes.make_failure_events()])
    driver.time[0] += 2


async def test_step_is_shown_as_not_run_when_the_user_stops_at_its_confirmation() -> None:
    async with drive_app() as driver:
        await run_to_gate(driver)
        await driver.press("c", "c")
        assert driver.answers == [UserAnswer(UserChoice.STOP, "", "take")]
        await driver.emit([Finished(Ending.STOPPED, "Stopped before “Take the backup”.")])
        assert "not run" in driver.text and "●  2" not in driver.text and "● Take" not in driver.text


@pytest.mark.tier("quick")
async def test_failed_step_can_be_retried_awaited_or_stopped_and_is_skipped_only_with_a_reason() -> None:
    async with drive_app() as driver:
        await run_to_failure(driver)
        assert "✗  3" in driver.text
        await driver.press("x", "enter")
        assert driver.answers == [] and "A reason is required" in driver.text
        await driver.press("escape", "x", *"seen by eye", "enter")
        assert driver.answers == [UserAnswer(UserChoice.SKIP, "seen by eye", "verify")]
        for keys, choice in (("w", UserChoice.WAIT), ("r", UserChoice.RETRY), ("cc", UserChoice.STOP)):
            driver.answers.clear()
            await driver.emit(fakes.make_failure_events())
            driver.time[0] += 2
            await driver.press(*keys)
            assert driver.answers == [UserAnswer(choice, "", "verify")]
            if choice is UserChoice.RETRY:
                assert "●  3" in driver.text and "failed" not in driver.text


async def test_phrase_typed_at_a_failed_step_does_not_stop_the_run() -> None:
    async with drive_app() as driver:
        await run_to_failure(driver)
        await driver.press(*"static")
        assert driver.screen_name == "QuestionScreen" and "Stop the backup?" in driver.text
        await driver.press("enter")
        assert driver.screen_name == "ProcedureScreen" and driver.answers == []


async def test_stop_that_is_confirmed_after_the_run_has_moved_on_is_not_sent() -> None:
    async with drive_app() as driver:
        await run_to_gate(driver)
        await driver.press("c")
        await driver.emit([fakes.make_success_events()[0], *fakes.make_failure_events()])
        await driver.press("c")
        assert driver.answers == [] and "The run was not stopped" in driver.text


async def test_optional_step_is_skipped_with_the_same_key_as_a_failed_one() -> None:
    async with drive_app() as driver:
        await run_to_gate(driver)
        choices = (UserChoice.PROCEED, UserChoice.NO, UserChoice.STOP)
        await driver.emit([StepChanged("take", StepState.WAITING, "", choices)])
        driver.time[0] += 2
        assert "x Skip" in driver.footer
        await driver.press("x")
        assert driver.answers == [UserAnswer(UserChoice.NO, "", "take")]


async def test_lock_finding_is_hidden_for_the_users_own_procedure() -> None:
    """Its lock is on the hosts, but the procedure may be waiting for this very user."""
    async with drive_app() as driver:
        run = fakes.make_backup_plan().id
        driver.app.collect_findings = lambda assessment: (
            Finding(FindingCode.LOCK_HELD, f"lock-{run}", Severity.ADVICE, "Running: it."),
        )
        await driver.show_view(fakes.make_healthy_view())
        assert "Running: it." in driver.text
        await run_to_gate(driver)
        await driver.press("escape")
        await driver.show_view(fakes.make_healthy_view())
        assert "Running: it." not in driver.text and "waiting for you" in driver.text


async def test_read_only_dashboard_shows_which_key_reopens_a_running_maintenance_check() -> None:
    async with drive_app(read_only=True) as driver:
        await driver.press("m")
        await driver.wait_for_screen("ProcedureScreen")
        await driver.press("enter")
        await driver.emit(fakes.make_events_until_gate())
        await driver.press("escape")
        assert "(V to view)" in driver.text
        await driver.show_view(fakes.make_member_down_view())  # the node that was taken down
        await driver.press("G", "m")
        assert driver.screen_name == "ProcedureScreen"


@pytest.mark.tier("quick")
async def test_breaking_another_users_lock_requires_a_reason() -> None:
    async with drive_app() as driver:
        await run_to_gate(driver)
        message = "john@desk began “Replace m2” on prod 9 min ago; last sign of life 6 min ago."
        choices = (UserChoice.BREAK_LOCK, UserChoice.RETRY, UserChoice.STOP)
        await driver.emit([StepChanged("take", StepState.FAILED, message, choices)])
        driver.time[0] += 2
        assert "last sign of life 6 min ago" in driver.text and "Break the lock" in driver.text
        await driver.press("b", "enter")
        assert "Why are you breaking this lock?" in driver.text
        assert driver.answers == []
        await driver.press(*"his laptop died", "enter")
        assert driver.answers == [UserAnswer(UserChoice.BREAK_LOCK, "his laptop died", "take")]


@pytest.mark.tier("quick")
async def test_running_step_can_only_be_cancelled_after_a_question_that_explains_what_stops() -> None:
    async with drive_app() as driver:
        await run_to_gate(driver)
        await driver.emit(fakes.make_running_events())
        await driver.press("r", "w", "x", "enter")
        assert driver.answers == [], "these choices are not offered"
        await driver.press("c")
        assert driver.screen_name == "QuestionScreen"
        assert "Stops the script on masternode2" in driver.text
        await driver.press("enter")
        assert driver.screen_name == "ProcedureScreen"
        assert driver.procedures.handle is not None
        assert not driver.procedures.handle.cancelled, "the default answer keeps it running"
        await driver.press("c", "c")
        assert driver.procedures.handle.cancelled
        assert "stopping" in driver.text


async def test_procedure_keeps_running_while_its_screen_is_closed() -> None:
    async with drive_app() as driver:
        await run_to_gate(driver)
        await driver.emit(fakes.make_running_events())
        await driver.press("escape")
        assert driver.screen_name == "DashboardScreen"
        assert "running  12 s  40M" in driver.text
        await driver.open_plan()
        assert "43 %" in driver.text
        assert len(driver.procedures.started) == 1 and "40M of about 92M" in driver.text
        await driver.emit([StepChanged("take", StepState.VERIFYING)])
        assert "40M of about 92M" not in driver.text
        await driver.press("escape")
        await driver.emit(fakes.make_success_events())
        assert "Backup 2026-11-23_070000 is on masternode2" in driver.text
        assert "refresh" in driver.cluster.calls
        await driver.open_plan()
        assert "✓ done" in driver.text
        await driver.press("escape")
        assert "2026-11-23_070000" not in driver.text


async def test_dashboard_shows_the_checks_of_a_confirmed_step_and_keeps_the_key_beside_a_long_result() -> (
    None
):
    async with drive_app() as driver:
        await run_to_gate(driver)
        await driver.press("enter", "escape")
        assert "checking" in driver.text and "waiting for you" not in driver.text
        await driver.emit([Finished(Ending.DONE, "A result that is longer than the line. " * 5)])
        (line,) = [line for line in driver.text.splitlines() if "A result that" in line]
        assert line.endswith("…  (V to view)") and "V View run" in driver.footer


@pytest.mark.tier("quick")
async def test_quitting_during_a_procedure_asks_for_confirmation() -> None:
    async with drive_app() as driver:
        await run_to_gate(driver)
        await driver.press("escape", "q")
        assert driver.screen_name == "QuestionScreen"
        await driver.press("enter")
        assert driver.app.is_running
        await driver.press("ctrl+q", "Q")
        await driver.wait_until(lambda: not driver.app.is_running or driver.app._exit)


async def test_selected_step_stays_selected_when_another_step_changes() -> None:
    async with drive_app() as driver:
        await run_to_failure(driver)
        await driver.press("k", "k")
        await driver.emit([StepChanged("verify", StepState.RUNNING, "Looking again.")])
        await driver.press("d")
        assert "A backup of a cluster without a leader" in driver.text, "the user's choice stays"


async def test_screen_of_a_failed_procedure_stays_open() -> None:
    async with drive_app() as driver:
        await run_to_gate(driver)
        await driver.emit([Finished(Ending.FAILED, "The script ended with exit code 1 [/red].")])
        assert "exit code 1 [/red]" in driver.text
        await driver.press("c", "enter")
        assert driver.screen_name == "ProcedureScreen"


@pytest.mark.tier("quick")
async def test_startup_opens_an_interrupted_run_with_its_completed_steps_and_waits_for_r() -> None:
    done = [
        StepChanged("check", StepState.DONE, "All members are healthy."),
        StepChanged("take", StepState.DONE, "Taken."),
    ]
    plan = fakes.make_backup_plan(phrase=True)  # the phrase belongs to a completed step
    procedures = fakes.FakeProcedures(
        plan, interrupted_runs=[fakes.FakeInterruptedRun()], completed_steps=done
    )
    async with drive_app(procedures=procedures) as driver:
        await driver.wait_for_screen("ProcedureScreen")
        assert "interrupted 14 minutes ago at step 2 of 3" in driver.text and "Current state:" in driver.text
        assert_frame(driver.app, "procedure-interrupted-80x24")
        await driver.press("enter")  # which has always left it for later
        assert "✓  1" in driver.text and "✓  2" in driver.text and "✓  3" not in driver.text
        assert not procedures.started and "Press r to resume" in driver.text
        assert "You type" not in driver.text
        assert "othing has" not in driver.text and "Completed steps are kept" in driver.words
        await driver.press("r")
        assert procedures.started


async def test_last_known_state_of_an_interrupted_procedure_is_not_presented_as_current() -> None:
    interrupted = fakes.FakeInterruptedRun(
        current_state="The last thing known: etcd has no quorum.", state_from_record=True
    )
    async with drive_app(procedures=fakes.FakeProcedures(interrupted_runs=[interrupted])) as driver:
        await driver.wait_for_screen("ProcedureScreen")
        assert (
            "The last thing known: etcd has no quorum." in driver.text and "Current state" not in driver.text
        )
        await driver.press("escape")
        assert driver.screen_name == "DashboardScreen"


async def test_run_of_another_machine_is_taken_over_on_request_after_a_phrase(monkeypatch) -> None:
    procedures = fakes.FakeProcedures()
    monkeypatch.setattr(
        procedures, "find_foreign_run", lambda: fakes.FakeInterruptedRun(takeover_phrase="prod")
    )
    async with drive_app(procedures=procedures) as driver:
        await driver.press(*":resume", "enter")
        await driver.wait_for_screen("PhraseScreen")
        await driver.press(*"pro", "enter")
        assert driver.screen_name == "PhraseScreen" and "does not match" in driver.text
        await driver.press("d", "enter")
        await driver.wait_for_screen("ProcedureScreen")


async def test_repair_is_planned_after_pausing_a_waiting_replacement() -> None:
    procedures = fakes.FakeProcedures(planned=replace(fakes.make_backup_plan(), kind="replace"))
    async with drive_app(procedures=procedures) as driver:
        await run_to_gate(driver)
        run = driver.app.controller.run
        await driver.press("escape", *":fix masternode2", "enter")
        await driver.wait_for_screen("QuestionScreen")
        assert run.is_running
        await driver.press("p")
        await driver.wait_until(lambda: driver.app.controller.run is not run)
        assert run.finished.ending is Ending.STOPPED and procedures.requests[-1].kind == "repair"


async def test_abandoning_an_interrupted_procedure_shows_what_is_left_and_requires_a_reason() -> None:
    work = AbandonedWork("Keep masternode2 off.", "One task remains.")
    procedures = fakes.FakeProcedures(interrupted_runs=[fakes.FakeInterruptedRun(abandoned_work=work)])
    async with drive_app(procedures=procedures) as driver:
        await driver.wait_for_screen("ProcedureScreen")
        await driver.press("a")
        await driver.press("enter")
        assert driver.screen_name == "ReasonScreen" and "A reason is required" in driver.text
        assert work.hosts_to_keep_off in driver.text and work.remaining_steps in driver.text
        await driver.press("escape")
        assert driver.screen_name == "ProcedureScreen", "the run's page returns"
        await driver.press("a", *"done by hand", "enter")
        await driver.wait_until(lambda: procedures.abandoned)
        assert procedures.abandoned[0][1] == "done by hand"
    poll_until(lambda: procedures.closed)


async def test_step_counts_the_time_it_waits_for_the_user_until_it_is_answered() -> None:
    async with drive_app() as driver:
        await run_to_gate(driver)
        driver.time[0] += 93
        await driver.wait_until(lambda: re.search(r"waiting for you +1 min", driver.text))
        assert "‖ Take the backup" in driver.text
        await driver.press("enter")
        # The checks that follow the answer may take seconds.
        await driver.emit([Progress("take", 5.0, None, "fresh data from every source")])
        assert "waiting for you" not in driver.text and "‖" not in driver.text


async def test_running_step_stays_visible_in_a_long_plan() -> None:
    """Steps above it take more lines once they are done, and the lines below the list come and go."""
    steps = [Step(f"s{n}", f"Step of a longer name, number {n}", "Why.") for n in range(30)]
    plan = replace(fakes.make_backup_plan(), steps=tuple(steps))
    async with drive_app(procedures=fakes.FakeProcedures(plan)) as driver:
        await driver.start_plan()
        for n in range(24):
            await driver.emit([StepChanged(f"s{n}", StepState.RUNNING)])
            driver.time[0] += 3
            await driver.emit(
                [Progress(f"s{n}", 3.0, None, "confirmation that it worked; last seen: " + "word " * 20)]
            )
            assert f"● {n + 1:>2}  Step" in driver.text, driver.text
            await driver.emit([StepChanged(f"s{n}", StepState.DONE, "Done.")])


async def test_truncated_question_with_an_input_field_says_to_leave_the_field_first() -> None:
    async with drive_phrase_plan() as driver:
        await run_to_gate(driver)
        lines = render_facts(driver.app.controller.run, 80, 3)
        assert "  … press tab, d for the rest" in map(to_plain_text, lines)


async def test_truncated_final_message_is_shown_in_full_in_the_step_details() -> None:
    async with drive_app() as driver:
        await run_to_gate(driver)
        message = "masternode2 does not answer on its port, and that is said at some length here. " * 30
        await driver.emit([Finished(Ending.STOPPED, f"{message}Its lock stays on the hosts.")])
        assert "press d for the rest" in driver.text
        await driver.press("d")
        driver.app.screen.body.scroll_to(y=20, animate=False)  # type: ignore[attr-defined]
        await driver.settle()
        assert "Its lock stays on the hosts." in driver.words


async def test_phrase_prompt_is_not_cut_off_by_a_long_question() -> None:
    plan = fakes.make_backup_plan(phrase=True)
    async with drive_app(procedures=fakes.FakeProcedures(plan)) as driver:
        await run_to_gate(driver)
        long_text = (
            "Removing masternode4 would leave 3 of 4 voters well, quorum 3 (now 3 of 5, quorum 3): allowed. "
            "One at a time: masternode5 only after it. It cannot be undone: masternode4 comes back only as "
            "a new member. You can stop here."
        )
        await driver.emit(
            [StepChanged("take", StepState.WAITING, long_text, (UserChoice.PROCEED, UserChoice.STOP))]
        )
        assert "You can stop here." in driver.text and "Type prod and press Enter" in driver.text
        too_long = "A sentence that goes on and on. " * 15 + "Type prod to remove it."
        await driver.emit(
            [StepChanged("take", StepState.WAITING, too_long, (UserChoice.PROCEED, UserChoice.STOP))]
        )
        assert driver.app.screen.query_one("#typed").placeholder == "type prod here"


async def test_continuing_after_a_recoverable_failure_needs_no_confirmation_phrase() -> None:
    async with drive_phrase_plan() as driver:
        await driver.start_plan()
        message = (
            "The restored etcd was started on masternode1, though the script failed. Go on: etcd is checked "
            "next, then missing manifests are put back. Or stop here, and :undo puts everything back. "
            "cluster-restore.sh on masternode1 ended with exit code 1."
        )
        await driver.emit(
            [StepChanged("take", StepState.FAILED, message, (UserChoice.PROCEED, UserChoice.STOP))]
        )
        driver.time[0] += 2
        assert "is checked next" in driver.text and "Retry" not in driver.text
        await driver.press("enter")
        assert driver.answers == [UserAnswer(UserChoice.PROCEED, "", "take")]


async def test_long_explanation_of_what_cancelling_does_is_shown_in_full() -> None:
    plan = fakes.make_backup_plan()
    long_text = "To undo it: sudo mv " + "/etc/kubernetes/a-long-name " * 6 + "/the-end"
    plan = replace(plan, steps=tuple(replace(step, cancel_note=long_text) for step in plan.steps))
    async with drive_app(procedures=fakes.FakeProcedures(plan)) as driver:
        await run_to_gate(driver)
        await driver.emit(fakes.make_running_events())
        await driver.press("c")
        assert "To undo it" in driver.text and "/the-end" in driver.text


OPERATOR_REPORT = (
    "1 of 3 members are healthy; masternode2 is not in the list yet and masternode3 is not in the list yet. "
    "The operator reports MissingStaticPodControllerDegraded: static pod lifecycle failure - static pod: "
    "etcd in namespace: openshift-etcd for revision: 7 on node: masternode2 didn't show up, waited: 3m0s. "
    "The operator reports RevisionControllerDegraded: CheckSafeToScaleCluster found 1 healthy member(s) "
    "out of the 3 required by the HAScalingStrategy, so the quorum guard is still blocking the next revision."
)
LONG_QUESTION = f"After 10 min the result is still missing: {OPERATOR_REPORT} {'Read its log. ' * 15}".strip()
ALL_CHOICES = (UserChoice.WAIT, UserChoice.RETRY, UserChoice.SKIP, UserChoice.STOP)


PROGRESS = Progress("take", 9.0, None, OPERATOR_REPORT)
RESULT = Finished(
    Ending.DONE,
    OPERATOR_REPORT,
    "1 node is missing",
    (RemainingTask(OPERATOR_REPORT), RemainingTask("Take a backup.")),
)


@pytest.mark.parametrize(
    ("events", "texts"),
    [
        (
            [StepChanged("take", StepState.RUNNING), Output("take", "An earlier line.\n" * 30), PROGRESS],
            [OPERATOR_REPORT, "● 2 Take the backup"],
        ),
        ([StepChanged("take", StepState.VERIFYING), PROGRESS], [OPERATOR_REPORT]),
        *(
            (
                [StepChanged("take", state, LONG_QUESTION, ALL_CHOICES)],
                [LONG_QUESTION, "c Stop here and keep"],
            )
            for state in (StepState.WAITING, StepState.FAILED)
        ),
        ([RESULT], [f"{OPERATOR_REPORT} Now 1 {OPERATOR_REPORT} 2 Take a backup."]),
    ],
    ids=["local work", "goal", "overdue", "failed", "next steps"],
)
async def test_long_step_text_is_shown_in_full_at_80x24(events: list[Event], texts: list[str]) -> None:
    async with drive_app(size=(80, 24)) as driver:
        await driver.start_plan()
        await driver.emit(events)
        screen_text = driver.words
        assert all(text in screen_text for text in texts), driver.text
        assert "esc Back" in driver.footer
