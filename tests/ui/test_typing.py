"""Keys that come early, late or twice, and text that is pasted."""

from __future__ import annotations

import pytest
from textual import events

from etcdtui.errors import EtcdTuiError
from etcdtui.model.backups.locations import Backup
from etcdtui.ui.backups.compare_dialog import CompareWithScreen
from etcdtui.ui.dialogs.question import AnswerOption, QuestionScreen
from etcdtui.ui.widgets.key_debounce import DEBOUNCE_SECONDS
from tests.ui import fakes
from tests.ui.driving import Driven, burst, driven


def question() -> QuestionScreen:
    return QuestionScreen("Sure?", (), (AnswerOption("no", "n", "No"),))


async def opened(it: Driven, screen: object) -> None:
    """Open the screen above the help, which must stay open."""
    await it.press("question_mark")
    it.app.push_screen(screen)  # type: ignore[call-overload]
    await it.until(lambda: it.app.screen is screen and it.app.focused is not None)
    it.time[0] += 1


@pytest.mark.parametrize("keys", ["nn", "\r\r"])
async def test_an_answer_given_twice_closes_one_question(keys: str) -> None:
    async with driven() as it:
        await opened(it, question())
        burst(it.app, keys)
        await it.settle()
        assert it.screen_name == "HelpScreen"


async def test_what_is_closed_twice_closes_nothing_below() -> None:
    """Textual closes the screen on top, and ends the program where none is left to close."""
    async with driven() as it:
        known: tuple[Backup, ...] = it.app.dashboard.backups._backups
        dialogs = (
            question(),
            CompareWithScreen(known[0], known[1:], "prod"),
        )
        for dialog in dialogs:
            it.app.push_screen(dialog)  # type: ignore[arg-type]
            await it.until(lambda: it.app.screen is dialog)  # noqa: B023
            dialog.dismiss(None)
            dialog.dismiss(None)
            await it.settle()
            assert it.screen_name == "DashboardScreen"
        it.app.show_error(EtcdTuiError("It failed."))
        await it.until(lambda: "It failed." in it.text)
        burst(it.app, "\r\r")
        await it.settle()
        assert it.app.is_running and it.screen_name in ("DashboardScreen", "MemberScreen")


async def test_a_key_may_come_before_a_question_is_drawn() -> None:
    async with driven() as it:
        it.app.push_screen(question())
        burst(it.app, "n")
        await it.settle()
        assert it.screen_name == "QuestionScreen", "it was meant for the screen before"
        it.time[0] += 1
        await it.press("n")
        assert it.screen_name == "DashboardScreen"


async def test_typing_that_goes_on_never_starts_a_plan_that_comes_up() -> None:
    async with driven() as it:
        await it.press("b")
        await it.until(lambda: it.screen_name == "ProcedureScreen")
        for key in ("j", "k", "enter"):
            it.time[0] += 0.8 * DEBOUNCE_SECONDS
            await it.pilot.press(key)
        await it.settle()
        assert it.procedures.ran == [] and "This plan has only just appeared" in it.text
        it.time[0] += 1.1 * DEBOUNCE_SECONDS
        await it.pilot.press("enter")
        await it.until(lambda: it.procedures.ran)


NONSENSE = "\r\n\x1b[2J\x1b]0;owned\x07 [/red] \u202egnp\nrm -rf /\n" + "x" * 5000


@pytest.mark.parametrize(
    "keys",
    [
        ("slash",),
        ("3", "slash"),
        ("colon",),
        ("3", "o"),
        ("ctrl+p",),
    ],
)
async def test_what_is_pasted_is_one_line_of_text(keys: tuple[str, ...]) -> None:
    async with driven() as it:
        await it.press(*keys)
        it.app.post_message(events.Paste(NONSENSE))
        await it.until(lambda: "[/red]" in it.text)
        assert not {"\x1b", "\x07", "\u202e"} & set(it.text)
        await it.press("enter", "escape", "escape")
        assert it.app.is_running and "rm -rf" not in it.text


async def test_a_phrase_can_be_pasted_with_its_line_break() -> None:
    async with driven(procedures=fakes.FakeProcedures(fakes.backup_plan(phrase=True))) as it:
        await it.press("b")
        await it.until(lambda: it.screen_name == "ProcedureScreen")
        await it.press("enter")
        await it.emit(fakes.to_the_gate())
        it.app.post_message(events.Paste("\n  prod\n"))
        await it.until(lambda: "prod" in it.app.screen.query_one("#typed").value)  # type: ignore[attr-defined]
        await it.press("enter")
        await it.until(lambda: it.procedures.handle and it.procedures.handle.answers)


async def test_a_long_message_is_read_to_its_end() -> None:
    async with driven() as it:
        it.app.show_error(EtcdTuiError("A sentence of an error that goes on. " * 45 + "The end."))
        await it.until(lambda: it.screen_name == "ErrorScreen")
        assert "The end." not in it.text and "Close" in it.text
        await it.press(*["pagedown"] * 4)
        assert "The end." in it.text


async def test_a_small_screen_shows_every_answer_of_a_long_question() -> None:
    answers = [AnswerOption(key, key, f"Answer of some length {key}") for key in "abcd"]
    async with driven(size=(60, 20)) as it:
        it.app.push_screen(QuestionScreen("Sure?", ["A sentence. " * 60], answers))
        await it.until(lambda: it.screen_name == "QuestionScreen")
        await it.until(lambda: all(answer.label in it.text for answer in answers))
