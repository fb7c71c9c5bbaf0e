"""Keys that come early, late or twice, and text that is pasted."""

import asyncio

import pytest
from textual import events
from textual._context import active_app

from etcdtui.errors import EtcdTuiError
from etcdtui.model.backups.locations import Backup
from etcdtui.ui.app import EtcdTui
from etcdtui.ui.backups.compare_dialog import CompareWithScreen
from etcdtui.ui.commands import COMMANDS
from etcdtui.ui.dialogs.question import AnswerOption, QuestionScreen
from etcdtui.ui.widgets.input_queue import MAX_WAIT_SECONDS, TYPING_PAUSE_SECONDS, InputQueue
from etcdtui.ui.widgets.key_debounce import DEBOUNCE_SECONDS
from tests.support.ui import fakes
from tests.support.ui.driver import AppDriver, drive_app, in_tier, send_key_burst
from tests.support.ui.timers import CLOCK, handle_messages

DROPPED = "your last keys were ignored"


def make_question() -> QuestionScreen:
    return QuestionScreen("Sure?", (), (AnswerOption("no", "n", "No"),))


async def open_above_help(driver: AppDriver, screen: object) -> None:
    """Open the screen above the help, which must stay open."""
    await driver.press("question_mark")
    driver.app.push_screen(screen)  # type: ignore[call-overload]
    await driver.wait_until(lambda: driver.app.screen is screen and driver.app.focused is not None)
    driver.time[0] += 1


@pytest.mark.parametrize("keys", [in_tier("ci", "nn"), "\r\r"])
async def test_answering_a_dialog_twice_closes_only_the_dialog(keys: str) -> None:
    async with drive_app() as driver:
        await open_above_help(driver, make_question())
        send_key_burst(driver.app, keys)
        await driver.settle()
        assert driver.screen_name == "HelpScreen"


@pytest.mark.tier("ci")
async def test_dismissing_a_dialog_twice_does_not_close_the_screen_below() -> None:
    """Textual closes the screen on top, and ends the program where none is left to close."""
    async with drive_app() as driver:
        known: tuple[Backup, ...] = driver.app.dashboard.backups._backups
        dialogs = (make_question(), CompareWithScreen(known[0], known[1:], driver.app.cluster.view()))
        for dialog in dialogs:
            driver.app.push_screen(dialog)  # type: ignore[arg-type]
            await driver.wait_until(lambda: driver.app.screen is dialog)  # noqa: B023
            dialog.dismiss(None)
            dialog.dismiss(None)
            await driver.settle()
            assert driver.screen_name == "DashboardScreen"
        driver.app.show_error(EtcdTuiError("It failed."))
        await driver.wait_for_text("It failed.")
        send_key_burst(driver.app, "\r\r")
        await driver.settle()
        assert driver.app.is_running and driver.screen_name in ("DashboardScreen", "MemberScreen")


async def test_key_sent_before_a_question_is_drawn_is_ignored() -> None:
    async with drive_app() as driver:
        driver.app.push_screen(make_question())
        send_key_burst(driver.app, "n")
        await driver.settle()
        assert driver.screen_name == "QuestionScreen", "it was meant for the screen before"
        driver.time[0] += 1
        await driver.press("n")
        assert driver.screen_name == "DashboardScreen"


@pytest.mark.tier("ci")
async def test_continued_typing_does_not_start_a_plan_that_just_appeared() -> None:
    async with drive_app() as driver:
        await driver.open_plan()
        for key in ("j", "k", "enter"):
            driver.time[0] += 0.8 * DEBOUNCE_SECONDS
            await driver.pilot.press(key)
        await driver.settle()
        assert driver.procedures.started == [] and "This plan has only just appeared" in driver.text
        driver.time[0] += 1.1 * DEBOUNCE_SECONDS
        await driver.pilot.press("enter")
        await driver.wait_until(lambda: driver.procedures.started)


async def test_late_keys_are_dropped_with_everything_up_to_the_next_pause() -> None:
    async with drive_app() as driver:
        send_key_burst(driver.app, ":")
        CLOCK.now += MAX_WAIT_SECONDS
        for key in "backq":  # without the colon, these would open a plan and quit
            await handle_messages()
            CLOCK.now += 0.8 * TYPING_PAUSE_SECONDS
            send_key_burst(driver.app, key)
        await driver.wait_for_text(DROPPED)
        assert driver.app.is_running and driver.screen_name == "DashboardScreen"
        CLOCK.now += TYPING_PAUSE_SECONDS
        await driver.press("question_mark")
        assert driver.screen_name == "HelpScreen"


@pytest.mark.parametrize(("lag", "is_dropped"), [(0.5, False), (1.5, True)])
async def test_esc_drops_the_keys_before_it_only_if_the_screen_lags(lag: float, is_dropped: bool) -> None:
    async with drive_app() as driver:
        send_key_burst(driver.app, "jj3?")
        driver.app.post_message(events.Key("escape", None))
        CLOCK.now += lag
        await driver.settle()
        assert driver.screen_name == "DashboardScreen"
        assert (DROPPED in driver.words) is is_dropped
        assert driver.app.dashboard.backups.has_focus_within is not is_dropped


async def test_late_text_reaches_its_field_but_a_late_enter_does_not() -> None:
    async with drive_app() as driver:
        await driver.press("colon")
        send_key_burst(driver.app, "back")
        driver.app.post_message(events.Paste("up"))
        send_key_burst(driver.app, "\r")
        CLOCK.now += MAX_WAIT_SECONDS
        await driver.settle()
        assert driver.app.focused.value == "backup" and DROPPED in driver.words


async def test_log_names_the_key_that_quit(caplog) -> None:
    caplog.set_level("INFO", "etcdtui")
    async with drive_app() as driver:
        await driver.run_command("quit")
    assert "because the user quit with the key enter on CommandLineScreen" in caplog.text


HOSTILE_PASTE = "\r\n\x1b[2J\x1b]0;owned\x07 [/red] \u202egnp\nrm -rf /\n" + "x" * 5000


@pytest.mark.parametrize(
    "keys",
    [("slash",), *(in_tier("ci", keys) for keys in (("3", "slash"), ("colon",), ("3", "o"), ("ctrl+p",)))],
)
async def test_pasted_text_is_reduced_to_a_single_plain_line(keys: tuple[str, ...]) -> None:
    async with drive_app() as driver:
        await driver.press(*keys)
        driver.app.post_message(events.Paste(HOSTILE_PASTE))
        await driver.wait_for_text("[/red]")
        assert not {"\x1b", "\x07", "\u202e"} & set(driver.text)
        await driver.press("enter", "escape", "escape")
        assert driver.app.is_running and "rm -rf" not in driver.text


@pytest.mark.tier("ci")
async def test_pasted_confirmation_phrase_is_accepted_despite_line_breaks() -> None:
    async with drive_app(procedures=fakes.FakeProcedures(fakes.make_backup_plan(phrase=True))) as driver:
        await driver.start_plan()
        await driver.emit(fakes.make_events_until_gate())
        driver.app.post_message(events.Paste("\n  prod\n"))
        await driver.wait_until(lambda: "prod" in driver.app.screen.query_one("#typed").value)  # type: ignore[attr-defined]
        await driver.press("enter")
        await driver.wait_until(lambda: driver.procedures.handle and driver.procedures.handle.answers)


@pytest.mark.tier("ci")
async def test_long_error_can_be_scrolled_to_its_end() -> None:
    async with drive_app() as driver:
        driver.app.show_error(EtcdTuiError("A sentence of an error that goes on. " * 45 + "The end."))
        await driver.wait_for_screen("ErrorScreen")
        assert "The end." not in driver.text and "Close" in driver.text
        await driver.press(*["pagedown"] * 4)
        assert "The end." in driver.text


@pytest.mark.tier("ci")
async def test_small_screen_shows_every_answer_to_a_long_question() -> None:
    answers = [AnswerOption(key, key, f"Answer of some length {key}") for key in "abcd"]
    async with drive_app(size=(60, 20)) as driver:
        driver.app.push_screen(QuestionScreen("Sure?", ["A sentence. " * 60], answers))
        await driver.wait_for_screen("QuestionScreen")
        await driver.wait_until(lambda: all(answer.label in driver.text for answer in answers))


@pytest.mark.tier("ci")
async def test_monitoring_starts_after_the_keys_that_were_typed_during_the_start(monkeypatch) -> None:
    typed_at_start = []
    monkeypatch.setattr("etcdtui.ui.app.TYPED_AHEAD_TIMEOUT", 3600)
    monkeypatch.setattr(EtcdTui, "on_load", lambda app: send_key_burst(app, ":logs"), raising=False)
    monkeypatch.setattr(
        fakes.FakeCluster, "start", lambda *_: typed_at_start.append(active_app.get().focused.value)
    )
    async with drive_app() as driver:
        await driver.wait_until(lambda: typed_at_start)
    assert typed_at_start == ["logs"]


@pytest.mark.tier("ci")
async def test_monitoring_starts_even_if_a_key_of_the_start_hangs(monkeypatch) -> None:
    monkeypatch.setattr(EtcdTui, "on_load", lambda app: send_key_burst(app, "jj"), raising=False)
    monkeypatch.setattr(InputQueue, "_wait_for_effect", lambda _: asyncio.Event().wait())
    async with drive_app() as driver:
        await driver.wait_until(lambda: "start" in driver.app.cluster.calls)
        assert driver.app.cluster.calls.count("start") == 1


@pytest.mark.tier("all")
@pytest.mark.parametrize("name", [command.name for command in COMMANDS if command.action != "quit"])
async def test_command_that_is_typed_during_the_start_does_not_end_the_app(monkeypatch, name) -> None:
    monkeypatch.setattr("etcdtui.ui.app.TYPED_AHEAD_TIMEOUT", 3600)
    monkeypatch.setattr(EtcdTui, "on_load", lambda app: send_key_burst(app, f":{name}\r"), raising=False)
    procedures = fakes.FakeProcedures()
    procedures.survey_result = EtcdTuiError("No host has answered.")
    async with drive_app(procedures=procedures) as driver:
        await driver.wait_until(lambda: "start" in driver.app.cluster.calls)
        await driver.settle()
        assert driver.app.is_running and driver.screen_name != "CommandLineScreen"
