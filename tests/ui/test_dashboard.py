"""The detail pane and the footer follow the cursor, and every pane responds to the mouse."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import pytest
from textual import events
from textual.widget import Widget

from etcdtui.model.cluster.health import assess_cluster_health
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding, Severity
from etcdtui.model.sources.problems import Fault, Problem
from etcdtui.model.sources.readings import Reading
from etcdtui.procedures.repair.member_plan import RepairRequest
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.ui.dashboard.header import MAX_CONNECTING_SECONDS, is_connecting
from tests.support.ui import dashboard_views, fake_backups, fakes
from tests.support.ui.driver import AppDriver, drive_app
from tests.support.ui.frames import assert_frame

MEDIUM, LARGE = (120, 36), (200, 55)


def get_footer(driver: AppDriver) -> str:
    return driver.text.splitlines()[-1]


def read_pane(driver: AppDriver, pane: Widget) -> str:
    """Return the visible words of a pane and its border, separated by single spaces."""
    x, y, width, height = pane.region
    lines = (line[x + 1 : x + width - 1] for line in driver.text.splitlines()[y : y + height])
    return " ".join(" ".join(lines).split())


async def click_text(driver: AppDriver, text: str) -> None:
    y, line = next((y, line) for y, line in enumerate(driver.text.splitlines()) if text in line)
    await driver.pilot.click(offset=(line.index(text), y))
    await driver.settle()


async def turn_wheel(driver: AppDriver, pane: Widget) -> None:
    await driver.pilot._post_mouse_events([events.MouseScrollDown], pane, offset=(5, 2))
    await driver.settle()


@pytest.mark.parametrize("size", [(80, 24), MEDIUM, LARGE])
@pytest.mark.parametrize(
    ("name", "make_view"),
    [("incident", dashboard_views.make_wiped_member_view), ("crowded", dashboard_views.make_crowded_view)],
)
async def test_dashboard_matches_its_frame(
    name: str, make_view: Callable[[], ClusterView], size: tuple[int, int]
) -> None:
    async with drive_app(make_view(), size) as driver:
        assert_frame(driver.app, f"{name}-{size[0]}x{size[1]}")


@pytest.mark.parametrize(
    "make_view", [dashboard_views.make_wiped_member_view, dashboard_views.make_crowded_view]
)
async def test_growing_the_terminal_removes_no_pane_or_column(make_view: Callable[[], ClusterView]) -> None:
    shown: set[str] = set()
    async with drive_app(make_view(), (60, 24)) as driver:
        dashboard = driver.app.dashboard
        for size in ((80, 24), (80, 36), (115, 36), (116, 36), MEDIUM, (150, 40), LARGE):
            await driver.pilot.resize_terminal(*size)
            await driver.settle()
            before = shown
            shown = {str(pane.id) for pane in (*dashboard.panes.values(), dashboard.detail) if pane.display}
            shown |= {title for title in ("P50", "LOCAL", "FSYNC", "COMMIT") if title in driver.text}
            for table in (dashboard.members, dashboard.backups):
                shown |= set(table.column_titles) if table.display else set()
            assert before <= shown, size
    assert {"detail", "graphs", "ID", "ENDPOINT", "OF QUOTA", "TERM"} <= shown


async def test_detail_follows_the_cursor_without_probing(tmp_path: Path) -> None:
    backups = fake_backups.make_view_with_backups(tmp_path)
    view = replace(dashboard_views.make_wiped_member_view(), hosts=backups.hosts, locations=backups.locations)
    async with drive_app(view, LARGE) as driver:
        for keys, expected in (
            ((), "✗ TCP ports closed"),
            (("k",), "● Healthy follower"),
            (("k",), "✓ Raft leader"),
            (("2",), "LOCAL answered by the member alone"),
            (("3",), "403 Forbidden"),
            (("j", "j", "j"), "Locations local ✓ verified nexus ✓ verified"),
            (("4",), "Related alert: etcdMembersDown"),
        ):
            await driver.press(*keys)
            detail = read_pane(driver, driver.app.dashboard.detail)
            assert expected in detail and "masternode1 elected leader" in detail
        assert not [call for call in driver.cluster.calls if call.startswith("probe")]


async def test_events_include_a_failure_that_came_and_went_behind_another_page() -> None:
    async with drive_app(size=LARGE) as driver:
        await driver.press("question_mark")
        await driver.show_view(replace(fakes.make_member_down_view(), now=fakes.NOW + 1))
        await driver.show_view(fakes.make_healthy_view(now=fakes.NOW + 9))
        await driver.press("escape")
        detail = read_pane(driver, driver.app.dashboard.detail)
        assert detail.index("07:00:09 ✓ Cleared: masternode3") < detail.index("07:00:01 ✗ masternode3")


@pytest.mark.parametrize("pane", ["1", "4"])
@pytest.mark.parametrize(
    ("make_view", "first_key", "expected_request"),
    [
        (dashboard_views.make_wiped_member_view, "X Replace", ReplaceRequest(0xA3, (0xA3,))),
        (dashboard_views.make_stopped_kubelet_view, "F Repair", RepairRequest(0xA3)),
    ],
)
async def test_footer_starts_with_the_key_that_the_finding_names(
    pane: str, make_view: Callable[[], ClusterView], first_key: str, expected_request: object
) -> None:
    async with drive_app(make_view()) as driver:
        await driver.press("g", "G" if pane == "1" else "4")
        assert get_footer(driver).startswith(f" {first_key} ") and "x Mark" in get_footer(driver)
        assert f"Press {first_key[0]} on masternode3" in read_pane(driver, driver.app.dashboard.findings)
        await driver.press(first_key[0])
        await driver.wait_until(lambda: driver.procedures.requests)
        assert driver.procedures.requests == [expected_request]


async def test_footer_offers_neither_repair_nor_replacement_for_a_healthy_member() -> None:
    async with drive_app(dashboard_views.make_wiped_member_view(), MEDIUM) as driver:
        await driver.press("g")
        footer = get_footer(driver)
        assert "m Maintenance" in footer and "Repair" not in footer and "Replace" not in footer


async def test_replace_key_leaves_no_mark_and_prefers_a_marked_member() -> None:
    async with drive_app(dashboard_views.make_wiped_member_view()) as driver:
        await driver.press("X")
        await driver.wait_until(lambda: driver.screen_name == "ProcedureScreen")
        await driver.press("escape")
        assert not driver.app.marks.is_marked(0xA3)
        await driver.press("x")
        assert "x Unmark" in get_footer(driver)
        await driver.press("g")
        assert "X Replace marked" in get_footer(driver)
        await driver.press("X")
        await driver.wait_until(lambda: len(driver.procedures.requests) == 2)
        assert driver.procedures.requests == [ReplaceRequest(0xA3, (0xA3,))] * 2


async def test_read_only_footer_recommends_the_diagnosis() -> None:
    cluster = fakes.FakeCluster(dashboard_views.make_wiped_member_view(), read_only=True)
    async with drive_app(cluster=cluster, size=MEDIUM) as driver:
        assert get_footer(driver).startswith(" ⏎ Diagnose  l Logs") and "X Replace" not in driver.text
        await driver.press("4", "X")
        assert "read-only" in driver.text and not driver.procedures.requests


async def test_hidden_pane_opens_with_a_click_on_its_tab() -> None:
    async with drive_app() as driver:
        await click_text(driver, "3 Backups")
        assert driver.app.focused is driver.app.dashboard.backups and "[3 Backups]" in driver.text
        await click_text(driver, "5 Graphs")
        assert driver.app.focused is driver.app.dashboard.graphs


async def test_click_on_a_key_below_the_detail_presses_it() -> None:
    async with drive_app(dashboard_views.make_wiped_member_view(), MEDIUM) as driver:
        await click_text(driver, "X Replace")
        await driver.wait_until(lambda: driver.procedures.requests == [ReplaceRequest(0xA3, (0xA3,))])


async def test_first_click_selects_a_row_of_another_pane_and_the_second_opens_it() -> None:
    async with drive_app(size=MEDIUM) as driver:
        await click_text(driver, "11-23 02:00:00")
        assert "Backup 2026-11-23 02:00" in read_pane(driver, driver.app.dashboard.detail)
        await click_text(driver, "11-23 02:00:00")
        assert driver.screen_name == "BackupScreen"


async def test_clicks_on_a_column_title_sort_reverse_and_restore_the_order() -> None:
    async with drive_app() as driver:
        for expected in ("ROLE↑", "ROLE↓", "ROLE "):
            await click_text(driver, "ROLE")
            assert expected in driver.text


async def test_click_on_a_latency_row_selects_its_member() -> None:
    async with drive_app() as driver:
        await driver.pilot.click("#latency", offset=(4, 3))
        await driver.settle()
        assert "▸ masternode2" in driver.text


async def test_click_on_the_banner_opens_its_finding() -> None:
    async with drive_app(fakes.make_no_quorum_view()) as driver:
        await click_text(driver, "Quorum lost")
        assert driver.screen_name == "MemberScreen"


async def test_wheel_moves_the_cursor_of_a_short_table_and_scrolls_a_long_one() -> None:
    async with drive_app(dashboard_views.make_crowded_view(), MEDIUM) as driver:
        members, backups = driver.app.dashboard.members, driver.app.dashboard.backups
        await turn_wheel(driver, members)
        assert members.cursor == 1 and "Healthy follower" in driver.text
        await turn_wheel(driver, backups)
        assert backups.scroll_offset.y > 0


async def test_backup_cursor_stays_on_the_newest_until_it_is_moved() -> None:
    def make_view(count: int) -> ClusterView:
        view = fakes.make_healthy_view(now=fakes.NOW + 10 * count)
        return dashboard_views.with_regular_backups(view, count, step_seconds=10)

    async with drive_app(make_view(1), MEDIUM) as driver:
        await driver.show_view(make_view(2))
        assert "▸ 11-23 07:00:10" in driver.text
        await driver.press("3", "j")
        await driver.show_view(make_view(3))
        assert "▸ 11-23 07:00:00" in driver.text


async def test_backups_show_their_year_once_they_are_half_a_year_old() -> None:
    view = dashboard_views.with_regular_backups(fakes.make_healthy_view(), 2, step_seconds=100 * fakes.DAY)
    async with drive_app(view, MEDIUM) as driver:
        assert " 08-15 07:00:00" in driver.text and " 2026-05-07 07:00" in driver.text


async def test_locations_start_with_the_copies_that_survive_the_cluster(tmp_path: Path) -> None:
    async with drive_app(fake_backups.make_view_with_backups(tmp_path), LARGE) as driver:
        assert "local, nexus, masternode1" in driver.text


async def test_pods_are_unknown_for_a_member_whose_host_is_unreachable() -> None:
    view = fakes.with_unresponsive_member(fakes.make_healthy_view(), 2)
    link = Reading(0.012, view.now - 12, Problem(Fault.SILENT, "No answer."), view.now - 12)
    view = replace(view, hosts=(*view.hosts[:2], replace(view.hosts[2], link=link)))
    async with drive_app(view) as driver:
        assert read_pane(driver, driver.app.dashboard.members).count("4/4") == 2


async def test_host_columns_are_empty_for_a_host_whose_facts_are_outdated() -> None:
    async with drive_app(fakes.make_stale_view(), LARGE) as driver:
        assert read_pane(driver, driver.app.dashboard.members).count("80G of 120G 900 d left") == 2


async def test_good_news_is_left_out_unless_it_is_about_the_last_backup() -> None:
    codes = (FindingCode.HEALTHY, FindingCode.DISK_LATENCY, FindingCode.BACKUP_GOOD)
    findings = tuple(Finding(code, code, Severity.GOOD, f"About {code}.") for code in codes)
    async with drive_app(size=LARGE) as driver:
        driver.app.collect_findings = lambda view, health: findings
        await driver.show_view(fakes.make_healthy_view())
        assert driver.app.dashboard.findings.keys == [FindingCode.BACKUP_GOOD]
        findings = findings[:2]
        await driver.show_view(fakes.make_healthy_view())
        await driver.press("4")
        assert "Nothing needs your attention." in driver.text
        assert "3/3 members healthy" in read_pane(driver, driver.app.dashboard.detail)


@pytest.mark.parametrize(
    ("waited", "problem", "expected"),
    [
        (10.0, None, True),
        (MAX_CONNECTING_SECONDS, None, False),
        (10.0, Problem(Fault.LOGIN, "Permission denied."), False),
    ],
)
def test_late_readings_mean_connecting_unless_a_source_has_failed(
    waited: float, problem: Problem | None, expected: bool
) -> None:
    view = fakes.make_healthy_view()
    hosts = tuple(replace(host, link=replace(host.link, problem=problem)) for host in view.hosts)
    now = view.now + 5  # all readings of the members are outdated by then
    view = replace(view, now=now, started=now - waited, hosts=hosts, api=Reading(), api_configured=False)
    assert is_connecting(view, assess_cluster_health(view)) is expected
