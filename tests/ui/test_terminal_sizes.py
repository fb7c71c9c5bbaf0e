"""What stays readable, and what can be answered, when the terminal has another size or shows a notice."""

import pytest
from textual import events

from etcdtui.errors import EtcdTuiError
from etcdtui.procedures.engine.events import StepChanged
from etcdtui.procedures.states import StepState
from etcdtui.ui.dialogs.question import AnswerOption, QuestionScreen
from tests.support.ui import dashboard_views, fakes
from tests.support.ui.driver import Size, drive_app, in_tier
from tests.support.ui.frames import assert_frame
from tests.support.ui.timers import CLOCK

LONG_TITLE = f"Take the backup on {dashboard_views.LONG_NAMES[0]} now"
TOO_SMALL = "The terminal is too small."
OPTIONS = (AnswerOption("keep", "k", "Keep"), AnswerOption("stop", "s", "Stop", dangerous=True))


@pytest.mark.tier("ci")
async def test_backup_locations_that_fit_80_columns_fit_every_wider_screen() -> None:
    async with drive_app(size=(80, 36)) as driver:
        for width in (80, 119, 120, 130, 150):
            await driver.resize(width, 36)
            assert "▲ only masternode1, masternode2" in driver.text, width
        assert driver.app.dashboard.detail.display


@pytest.mark.tier("ci")
async def test_long_step_title_is_complete_in_the_list_at_every_width_and_on_the_dashboard() -> None:
    async with drive_app(
        procedures=fakes.FakeProcedures(planned=fakes.make_backup_plan(title=LONG_TITLE))
    ) as driver:
        await driver.open_plan()
        steps = driver.app.screen.query_one("#steps")
        for width in (80, 109, 110, 120, 200):
            await driver.resize(width, 30)
            x, y, columns, rows = steps.content_region
            shown = "".join(line[x : x + columns] for line in driver.text.splitlines()[y : y + rows])
            assert LONG_TITLE.replace(" ", "") in shown.replace(" ", "").replace("confirm", ""), width
        await driver.resize(80, 24)
        await driver.press("enter")
        await driver.emit([StepChanged("check", StepState.DONE), StepChanged("take", StepState.RUNNING)])
        await driver.press("escape")
        assert driver.screen_name == "DashboardScreen"
        assert LONG_TITLE.replace(" ", "") in "".join(driver.text.split()) and "(V to view)" in driver.text


@pytest.mark.parametrize("size", [(80, 24), in_tier("ci", (120, 36))])
async def test_notice_has_its_own_line_and_covers_no_finding(size: Size) -> None:
    async with drive_app(fakes.make_member_down_view(), size) as driver:
        before = driver.text
        driver.app.notify("A short notice.", timeout=600, markup=False)
        await driver.wait_for_text("A short notice.")
        await driver.wait_until(lambda: driver.text.splitlines()[-3].startswith("╰"))
        assert "A short notice." in driver.text.splitlines()[-2] and "Do not reboot other" in driver.text
        assert_frame(driver.app, f"notice-{size[0]}x{size[1]}")
        await driver.pilot.click("Toast")
        await driver.wait_until(lambda: driver.text == before)


@pytest.mark.tier("ci")
async def test_notice_on_a_plan_leaves_the_members_and_the_footer_visible() -> None:
    async with drive_app() as driver:
        await driver.open_plan()
        *_, members, footer = driver.text.splitlines()
        driver.app.notify("A short notice.", timeout=600, markup=False)
        await driver.wait_until(lambda: driver.text.splitlines()[-3::2] == [members, footer])


@pytest.mark.parametrize("gets_event", [in_tier("ci", True), False])
async def test_table_behind_a_dialog_follows_the_size_of_the_terminal(gets_event: bool) -> None:
    async with drive_app() as driver:
        driver.app.show_error(EtcdTuiError("It failed."))
        await driver.settle()
        if not gets_event:
            driver.app.dashboard.members.disable_messages(events.Resize)
        await driver.resize(130, 36)
        assert "ENDPOINT" in driver.text and "It failed." in driver.text
        await driver.resize(80, 24)
        assert "ENDPOINT" not in driver.text and "PODS" in driver.text


async def test_resize_takes_effect_even_if_the_process_is_held_up(monkeypatch: pytest.MonkeyPatch) -> None:
    def read_late_clock() -> float:
        CLOCK.now += 0.01  # longer than Textual delays a resize
        return CLOCK.now

    async with drive_app() as driver:
        monkeypatch.setattr("textual._time.get_time", read_late_clock)
        await driver.resize(130, 36)
        assert "ENDPOINT" in driver.text


@pytest.mark.tier("ci")
async def test_keys_that_do_not_fit_the_footer_are_in_the_border_of_the_active_pane() -> None:
    async with drive_app() as driver:
        lines = driver.text.splitlines()
        assert ": Command ─" in lines[7] and "m Maintenance" in lines[-1] and "x Mark" in lines[-1]
        await driver.press("x")
        lines = driver.text.splitlines()
        assert "m Maintenance  : Command" in lines[8] and "x Unmark" in lines[-1]
        await driver.pilot.click(offset=(lines[8].index("Command"), 8))
        await driver.wait_for_screen("CommandLineScreen")
        await driver.press("escape")
        await driver.resize(200, 55)
        assert driver.text.count(": Command") == 1


@pytest.mark.tier("ci")
async def test_question_that_is_cut_off_cannot_be_answered_until_the_terminal_grows() -> None:
    answers: list[str | None] = []
    async with drive_app(size=(40, 10)) as driver:
        driver.app.push_screen(QuestionScreen("Stop it?", ["A sentence. " * 12], OPTIONS), answers.append)
        await driver.wait_until(lambda: TOO_SMALL in driver.text)
        assert "40×10" in driver.text and "60×20" in driver.text and "Stop it?" not in driver.text
        await driver.press("s", "enter")
        await driver.pilot.click("#option-stop")
        assert not answers
        await driver.resize(60, 20)
        assert TOO_SMALL not in driver.text and "Stop it?" in driver.text
        await driver.press("s")
        assert not answers, "the question has only just become readable"
        driver.time[0] += 2
        await driver.press("s")
        assert answers == ["stop"]


@pytest.mark.tier("ci")
async def test_short_question_and_error_are_usable_at_40x10() -> None:
    answers: list[str | None] = []
    async with drive_app(size=(40, 10)) as driver:
        driver.app.push_screen(QuestionScreen("Stop it?", ["Nothing is lost."], OPTIONS), answers.append)
        await driver.wait_until(lambda: "Nothing is lost." in driver.text and TOO_SMALL not in driver.text)
        await driver.press("s")
        assert answers == ["stop"]
        driver.app.show_error(EtcdTuiError("A sentence. " * 30, "The end."))
        await driver.wait_for_text("Close")
        await driver.press("pagedown")
        assert "The end." in driver.text and "Close" in driver.text


@pytest.mark.tier("ci")
async def test_plan_cannot_be_started_at_40x10_but_can_be_left() -> None:
    async with drive_app(size=(40, 10)) as driver:
        await driver.start_plan()
        assert TOO_SMALL in driver.text and driver.procedures.handle is None
        await driver.press("escape")
        assert driver.screen_name == "DashboardScreen"
        await driver.open_plan()
        await driver.resize(80, 24)
        driver.time[0] += 2
        await driver.press("enter")
        await driver.wait_until(lambda: driver.procedures.handle)
        await driver.resize(40, 10)
        assert TOO_SMALL not in driver.text, "progress is shown at any size"


@pytest.mark.tier("ci")
@pytest.mark.parametrize("keys", [("H",), ("4", "enter")], ids=["health", "finding"])
async def test_short_page_shows_the_members_only_on_a_large_screen(keys: tuple[str, ...]) -> None:
    async with drive_app(size=(200, 55)) as driver:
        await driver.press(*keys)
        await driver.wait_for_text("Members · ● HEALTHY")
        await driver.show_view(fakes.make_member_down_view())
        await driver.wait_for_text("✗ down 12 s")
        await driver.resize(80, 24)
        assert "Members ·" not in driver.text
