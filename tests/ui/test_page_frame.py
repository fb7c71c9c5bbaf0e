"""What all pages share: the verdict, the running procedure, the global keys, and the way to the next step."""

import importlib
import pkgutil
from collections.abc import Iterator
from pathlib import Path

import pytest
from textual import events
from textual.screen import ModalScreen, Screen
from textual.widgets import Input

from etcdtui import ui
from etcdtui.cli.dashboard import report_unfinished_run
from etcdtui.errors import NotAllowed
from etcdtui.procedures.doctor.results import Checkup
from etcdtui.procedures.engine.finished import Finished
from etcdtui.procedures.replace.bare_metal.server import ServerChoice, ServerOptions, ServerRequired
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.states import Ending, UserChoice
from etcdtui.ui.backups.compare import CompareScreen
from etcdtui.ui.backups.object_page import ObjectScreen
from etcdtui.ui.doctor import DoctorScreen
from etcdtui.ui.members.node_page import NodeScreen
from etcdtui.ui.members.server_form import ServerScreen
from tests.support.logs.fake_reader import FakeLogReader
from tests.support.logs.sample_lines import make_slow_read
from tests.support.restore.builders import make_backup_copy, make_restore_survey, make_survivors
from tests.support.sample_inventories import make_ci_cluster, make_inventory
from tests.support.ui import fakes
from tests.support.ui.dashboard_views import make_view_without_member
from tests.support.ui.driver import AppDriver, drive_app, send_key_burst
from tests.support.ui.frames import assert_frame
from tests.support.ui.run_records import write_run_record

pytestmark = pytest.mark.tier("ci")

# From the dashboard, each command or key leads to another page.
ROUTES = (
    (":diagnose masternode1",), (":marks",), (":health",), (":hashes",), (":log",), (":export",), (":help",),
    (":manual", "slash"), (":help backup",), (":journal", "enter"), (":logs", "enter"), (":logs", "s"),
    (":space", "a"), (":backups", "enter"), (":find deployment prod/web",), (":restore", "b", "enter"),
    (":backup", "d"),
)  # fmt: skip


def refuse(_: object) -> None:
    raise NotAllowed("It is not possible.")


def list_page_classes(base: type = Screen) -> Iterator[type]:
    for subclass in base.__subclasses__():
        if subclass.__module__.startswith("etcdtui.") and not issubclass(subclass, ModalScreen):
            yield subclass
            yield from list_page_classes(subclass)


async def check_frame(driver: AppDriver) -> tuple[type, ...]:
    """Check the open page, and return the classes that it covers."""
    page = driver.app.screen
    assert not isinstance(page, ModalScreen), driver.text
    driver.app.clear_notifications()
    for view, verdict in ((fakes.make_no_quorum_view(), "NO QUORUM"), (fakes.make_healthy_view(), "HEALTHY")):
        await driver.show_view(view)
        lines = driver.text.splitlines()
        assert verdict in ("".join(lines[:2]) if page is driver.app.dashboard else lines[-2]), driver.text
    if isinstance(page.focused, Input):
        page.set_focus(None)
        await driver.wait_until(lambda: "? Help" in driver.footer)
    actions = [page.active_bindings[key].binding.action for key in ("question_mark", "colon", "V", "ctrl+c")]
    assert actions == ["app.help", "app.command_line", "app.view_run", "copy_or_quit"], page
    assert "escape" in page.active_bindings and "? Help" in driver.footer, driver.text
    return type(page).__mro__


async def test_every_kind_of_page_has_the_verdict_and_the_global_keys(tmp_path: Path) -> None:
    for module in pkgutil.walk_packages(ui.__path__, "etcdtui.ui."):
        importlib.import_module(module.name)
    procedures = fakes.FakeProcedures(
        survey_result=make_restore_survey(make_backup_copy(), surviving=make_survivors(900, 850, 800)),
        journal=[write_run_record(tmp_path, 1, "Backup", ago=60)],
        report_directory=tmp_path,
    )
    cluster = fakes.FakeCluster(
        fakes.make_healthy_view(),
        log_reader=FakeLogReader({"masternode1": [make_slow_read(fakes.NOW - 60, "300ms")]}),
    )
    cluster.inventory = make_inventory(make_ci_cluster(1))
    async with drive_app(cluster=cluster, procedures=procedures) as driver:
        covered = set(await check_frame(driver))
        for route in ROUTES:
            for step in route:
                await (driver.run_command(step[1:]) if step.startswith(":") else driver.press(step))
                if step == ":logs":
                    await driver.wait_for_text("● following")
                covered.update(await check_frame(driver))
            driver.app.action_home()
            await driver.settle()
        backup = driver.app.dashboard.backups.current
        server_required = ServerRequired("", ServerOptions("masternode3", ServerChoice(), "", True, {}))
        for page in (
            CompareScreen(backup, None, refuse),
            ObjectScreen("/kubernetes.io/configmaps/shop/theme", backup, None),
            DoctorScreen(lambda *_: Checkup(())),
            ServerScreen(server_required, lambda *_: None),
            NodeScreen("masternode3"),
        ):
            await driver.show_view(make_view_without_member())
            driver.app.push_screen(page)
            await driver.settle()
            covered.update(await check_frame(driver))
    assert not set(list_page_classes()) - covered, "add a route to each new page"


@pytest.mark.tier("quick")
async def test_diagnosis_shows_a_failure_of_another_member_and_the_running_procedure() -> None:
    async with drive_app() as driver:
        await driver.start_plan()
        await driver.emit(fakes.make_events_until_gate())
        await driver.run_command("diagnose masternode1")
        await driver.show_view(fakes.make_member_down_view())
        status = driver.text.splitlines()[-2]
        assert "DEGRADED" in status and "waiting for you" in status and "(V to view)" in status
        await driver.press("V")
        assert driver.screen_name == "ProcedureScreen" and "masternode3 down" in driver.text


async def test_enter_on_a_result_opens_the_next_plan_and_escape_returns_to_the_result() -> None:
    async with drive_app(make_view_without_member()) as driver:
        await driver.start_plan()
        await driver.emit(fakes.make_success_events())
        assert "⏎ Replace masternode3" in driver.text
        assert_frame(driver.app, "procedure-next-step-80x24")
        driver.time[0] += 1
        send_key_burst(driver.app, "\r" * 20)
        await driver.wait_for_text("nothing has run")
        assert driver.procedures.requests[-1] == ReplaceRequest(node="masternode3")
        assert len(driver.procedures.started) == 1 and "─Step 1─" in driver.text
        await driver.press("escape")
        assert "⏎ Replace masternode3" in driver.text
        await driver.show_view(fakes.make_healthy_view())
        assert "Replace" not in driver.text


@pytest.mark.parametrize(
    ("make_view", "is_backup_next", "offer"),
    [
        (fakes.make_healthy_view, True, "⏎ Take a backup"),
        (fakes.make_slow_disk_view, True, "⏎ Take a backup"),
        (fakes.make_slow_disk_view, False, ""),
        (fakes.make_member_down_view, True, "⏎ Diagnose masternode3"),
    ],
)
async def test_result_offers_its_own_task_unless_a_member_has_failed(
    make_view, is_backup_next, offer
) -> None:
    async with drive_app(make_view()) as driver:
        await driver.start_plan()
        await driver.emit([Finished(Ending.DONE, "Replaced.", is_backup_next=is_backup_next)])
        assert offer in driver.text if offer else not {"⏎", "→"} & set(driver.text)


@pytest.mark.parametrize("keys", [("ctrl+c",), ("c", "ctrl+c")])
async def test_questions_about_a_run_close_when_it_ends(keys: tuple[str, ...]) -> None:
    async with drive_app() as driver:
        await driver.start_plan()
        await driver.emit(fakes.make_events_until_gate())
        await driver.press(*keys)
        assert "is still running" in driver.words
        await driver.emit([Finished(Ending.DONE, "Replaced.")])
        assert driver.app.is_running and driver.screen_name == "ProcedureScreen"
        assert driver.answers == []


async def test_failed_run_offers_no_next_plan() -> None:
    async with drive_app(make_view_without_member()) as driver:
        await driver.start_plan()
        await driver.emit([Finished(Ending.FAILED, "It failed.")])
        assert "⏎" not in driver.text


async def test_commands_in_one_burst_run_in_order_across_pages() -> None:
    async with drive_app() as driver:
        send_key_burst(driver.app, ":journal\rq:diagnose masternode2\r:log\r")
        await driver.settle()
        _, member_page, log_page = driver.app.screen_stack
        assert member_page.target == 0xA2 and type(log_page).__name__ == "CommandLogScreen"


async def test_burst_never_starts_a_plan_however_slowly_its_keys_are_handled() -> None:
    async with drive_app() as driver:
        driver.app.clock = iter(range(2000, 100_000)).__next__  # each reading is a second later
        send_key_burst(driver.app, ":backup" + "\r" * 300)
        await driver.wait_for_screen("ProcedureScreen")
        assert not driver.procedures.started


async def test_pasted_command_waits_for_enter_and_only_opens_its_plan() -> None:
    async with drive_app() as driver:
        driver.app.post_message(events.Paste(":backup\n\n\n"))
        await driver.wait_for_screen("CommandLineScreen")
        assert driver.app.focused.value == "backup" and not driver.procedures.requests
        await driver.press("enter")
        assert driver.screen_name == "ProcedureScreen" and not driver.procedures.started


async def test_ctrl_c_in_a_field_asks_and_quitting_prints_the_step(
    capsys: pytest.CaptureFixture[str],
) -> None:
    async with drive_app(procedures=fakes.FakeProcedures(fakes.make_backup_plan(phrase=True))) as driver:
        await driver.start_plan()
        await driver.emit(fakes.make_events_until_gate())
        await driver.press("ctrl+c")
        assert "Stay  esc" in driver.text
        await driver.press("escape", "ctrl+c", "Q")
        assert driver.app._exit
    report_unfinished_run(driver.app)
    output = capsys.readouterr().out
    assert "was interrupted at step 2 of 3" in output and "To resume it" in output


async def test_question_shows_the_key_that_stops_the_run() -> None:
    async with drive_app() as driver:
        await driver.start_plan()
        await driver.emit(fakes.make_events_until_gate())
        assert "c Stop" in driver.footer
        await driver.press("c", "c")
        assert driver.answers[-1].choice is UserChoice.STOP


async def test_run_that_cannot_be_resumed_says_why_and_can_be_abandoned() -> None:
    procedures = fakes.FakeProcedures(interrupted_runs=[fakes.FakeInterruptedRun()])
    procedures.resume = refuse
    async with drive_app(procedures=procedures) as driver:
        await driver.wait_for_text("It is not possible.")
        await driver.press("a", *"old", "enter")
        await driver.wait_until(lambda: procedures.abandoned)


async def test_second_enter_after_a_command_does_not_start_the_plan_behind_it() -> None:
    async with drive_app() as driver:
        await driver.open_plan()
        await driver.press("colon")
        send_key_burst(driver.app, "refresh\r\r")
        await driver.wait_for_screen("ProcedureScreen")
        await driver.settle()
        assert not driver.procedures.started


@pytest.mark.parametrize(("key", "burst"), [("ctrl+c", "\r\r"), ("question_mark", "V\r")])
async def test_second_key_does_not_confirm_a_question_that_was_covered(key: str, burst: str) -> None:
    async with drive_app() as driver:
        await driver.start_plan()
        await driver.press(key)
        await driver.emit(fakes.make_events_until_gate())
        driver.time[0] += 1
        send_key_burst(driver.app, burst)
        await driver.wait_for_screen("ProcedureScreen")
        await driver.settle()
        assert not driver.answers


async def test_enter_held_on_a_result_does_not_start_the_next_plan() -> None:
    async with drive_app(make_view_without_member()) as driver:
        await driver.start_plan()
        await driver.emit(fakes.make_success_events())
        for delay in (1, 0.66, 0.1, 0.1, 0.1):  # a keyboard waits before it repeats
            driver.time[0] += delay
            await driver.press("enter")
            await driver.settle()
        assert len(driver.procedures.started) == 1
        driver.time[0] += 1
        await driver.press("enter")
        await driver.wait_until(lambda: len(driver.procedures.started) == 2)


async def test_repeating_the_back_key_does_not_quit_during_a_run() -> None:
    async with drive_app() as driver:
        await driver.start_plan()
        await driver.press("q", "q", "q")
        assert not driver.app._exit
