"""Pages above the dashboard come to the front, and never show old numbers as current."""

from dataclasses import replace

import pytest

from etcdtui.model.sources.failures import Fault
from etcdtui.ui.members.screen import PROBE_INTERVAL
from tests.support.ui import fakes
from tests.support.ui.driver import drive_app


@pytest.mark.tier("ci")
async def test_new_plan_comes_to_the_front_when_an_earlier_plan_is_open_behind_another_page() -> None:
    async with drive_app() as driver:
        await driver.open_plan()
        await driver.press("question_mark", "colon", *"defrag", "enter")
        await driver.wait_for_screen("ProcedureScreen")
        assert len(driver.procedures.requests) == 2


@pytest.mark.tier("ci")
async def test_member_is_not_probed_while_its_page_is_behind_another_page() -> None:
    async with drive_app(fakes.make_member_down_view()) as driver:
        await driver.press("G", "enter")
        page = driver.app.screen
        await driver.wait_for_text("checked 0 s ago")
        await driver.press("question_mark")
        driver.time[0] += 2 * PROBE_INTERVAL
        page._refresh_diagnosis()  # type: ignore[attr-defined]
        assert driver.cluster.calls.count("probe a3") == 1
        await driver.press("escape")
        await driver.wait_until(lambda: driver.cluster.calls.count("probe a3") == 2)


async def test_pause_freezes_a_finding_page_but_not_a_member_page() -> None:
    async with drive_app() as driver:
        await driver.press("p", "4", "enter")
        assert driver.screen_name == "DocumentScreen" and "PAUSED" in driver.text.splitlines()[0]
        await driver.press("escape", "1", "G")
        await driver.show_view(fakes.make_member_down_view())
        assert "PAUSED" in driver.text and "DEGRADED" not in driver.text
        await driver.press("d")
        assert driver.screen_name == "MemberScreen"
        assert "✗ down" in driver.text.splitlines()[0] and "PAUSED" not in driver.text


@pytest.mark.tier("ci")
async def test_finding_page_shows_when_the_finding_is_resolved() -> None:
    async with drive_app(fakes.make_etcdctl_view()) as driver:
        finding = next(candidate for candidate in driver.app.state.findings if candidate.member_id is None)  # type: ignore[union-attr]
        driver.app.dashboard.findings.move_cursor_to(finding.key)
        await driver.press("4", "enter")
        assert driver.screen_name == "DocumentScreen" and "no longer applies" not in driver.text
        driver.app.collect_findings = lambda assessment: ()
        await driver.show_view(fakes.make_healthy_view())
        assert "no longer applies" in driver.text.splitlines()[0]


@pytest.mark.tier("ci")
async def test_latency_pane_is_up_to_date_after_being_hidden() -> None:
    async with drive_app(fakes.make_member_down_view()) as driver:
        await driver.press("f")
        assert not driver.app.dashboard.latency.display
        await driver.show_view(fakes.make_slow_disk_view())
        await driver.press("f")
        assert "202   180   223" in driver.text


@pytest.mark.tier("ci")
async def test_click_on_a_table_header_selects_no_row() -> None:
    names = [f"master-{n}" for n in range(30)]
    async with drive_app(fakes.make_healthy_view(names)) as driver:
        await driver.press("G")
        table = driver.app.dashboard.members
        assert table.scroll_offset.y > 0
        before = table.cursor
        await driver.pilot.click("#members", offset=(6, 1))
        await driver.settle()
        assert table.cursor == before


@pytest.mark.tier("ci")
async def test_confirmation_prompt_stays_visible_below_many_facts() -> None:
    facts = tuple((f"Fact {n}", "A long fact that takes more than one line. " * 3) for n in range(8))
    gate = fakes.make_backup_plan(phrase=True).get_step("take").gate
    plan = fakes.make_backup_plan(gate=replace(gate, facts=facts, command="etcdctl member remove a3"))
    async with drive_app(procedures=fakes.FakeProcedures(plan)) as driver:
        await driver.start_plan()
        await driver.emit(fakes.make_events_until_gate())
        assert "Type prod and press Enter:" in driver.text


@pytest.mark.tier("ci")
async def test_help_starts_with_the_keys_of_the_current_page() -> None:
    async with drive_app() as driver:
        await driver.press("J", "question_mark")
        lines = driver.text.splitlines()
        assert "On this page" in lines[2] and "Export an incident report" in driver.text
        await driver.press("escape", "escape", "b")
        await driver.wait_for_screen("ProcedureScreen")
        await driver.press("question_mark")
        page_keys = driver.text.partition("Everywhere")[0]
        assert "Start, or confirm the step" in page_keys and "Run the step again" not in page_keys


@pytest.mark.tier("ci")
async def test_dashboard_layout_is_correct_after_a_resize_behind_another_page() -> None:
    async with drive_app() as driver:
        before = driver.text
    async with drive_app(size=(160, 50)) as driver:
        await driver.press("question_mark")
        for size in ((60, 20), (80, 24)):
            await driver.resize(*size)
        await driver.press("escape")
        await driver.show_view(fakes.make_healthy_view())
        assert driver.text == before


async def test_cursor_stays_on_a_member_after_the_user_opened_it() -> None:
    async with drive_app(fakes.make_member_down_view()) as driver:
        assert "▸ masternode3" in driver.text
        await driver.press("d", "escape")
        await driver.show_view(
            fakes.with_unresponsive_member(fakes.make_member_down_view(), 0, fault=Fault.REFUSED)
        )
        assert "▸ masternode3" in driver.text, "the next key should act on the same member"


async def test_focus_and_a_moved_cursor_stay_when_quorum_is_lost() -> None:
    async with drive_app() as driver:
        latency = driver.app.dashboard.latency
        await driver.press("j", "tab")
        assert latency.has_focus
        await driver.show_view(fakes.make_member_down_view())
        assert "▸ masternode2" in driver.text
        await driver.show_view(fakes.make_no_quorum_view())
        assert latency.has_focus and latency.display


@pytest.mark.tier("ci")
async def test_key_suggested_by_a_finding_works_on_the_finding_page() -> None:
    async with drive_app() as driver:
        finding = next(
            candidate for candidate in driver.app.state.findings if candidate.next_step.startswith("Press b ")
        )  # type: ignore[union-attr]
        driver.app.dashboard.findings.move_cursor_to(finding.key)
        await driver.press("4", "enter")
        assert driver.screen_name == "DocumentScreen"
        await driver.open_plan()


@pytest.mark.tier("ci")
async def test_write_key_on_a_page_shows_a_notice_in_read_only_mode() -> None:
    async with drive_app(fakes.make_member_down_view(), read_only=True) as driver:
        for pane in "14":
            driver.app.clear_notifications()
            await driver.press("escape", pane, "enter", "b")
            assert driver.screen_name != "DashboardScreen" and not driver.procedures.requests
            (notification,) = driver.app._notifications
            assert "read-only" in notification.message
