"""The log view in the dashboard, and on its own."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import replace

import pytest

from etcdtui.model.logs.request import LogRequest, LogSource
from etcdtui.model.logs.rows import LogFilter
from etcdtui.ui.logs.screen import LogScreen
from etcdtui.ui.logs.viewer_app import LogViewerApp
from tests.support.logs.fake_reader import FakeLogReader
from tests.support.logs.sample_lines import MEMBER_IDS, make_election, make_line, make_noise, make_slow_read
from tests.support.ui.driver import AppDriver, Size, drive, drive_app, in_tier
from tests.support.ui.fakes import NOW, FakeCluster, make_healthy_view
from tests.support.ui.frames import assert_frame

START = NOW - 3000
LINES = {
    "masternode1": [
        make_line(START, "info", "finished scheduled compaction", took="41ms"),
        *(make_noise(START + seconds) for seconds in range(0, 3000, 100)),
        make_election(START + 2030, MEMBER_IDS[0], MEMBER_IDS[0]),
    ],
    "masternode2": [
        make_line(START + 1900, "warn", "slow fdatasync", took="1.8s", expected_duration="1s"),
        *(make_slow_read(START + 1905 + number**1.5, f"{300 + 70 * number}ms") for number in range(24)),
        make_election(START + 2031, MEMBER_IDS[1], MEMBER_IDS[0]),
        make_line(START + 2400, "error", "failed to save [red]\x1b[2J", error="input/output error"),
        make_line(START + 2900, "info", "saved snapshot", snapshot_index=12),
    ],
}


@asynccontextmanager
async def open_logs(size: Size = (80, 24)) -> AsyncIterator[AppDriver]:
    cluster = FakeCluster(make_healthy_view(), log_reader=FakeLogReader(LINES, failed_host="masternode3"))
    async with drive_app(cluster=cluster, size=size) as driver:
        await driver.run_command("logs")
        await driver.wait_for_text("● following")
        yield driver


def get_current_text(driver: AppDriver) -> str:
    screen = driver.app.screen
    assert isinstance(screen, LogScreen)
    return row.shown.text if (row := screen.row_list.current_row) else ""


@pytest.mark.parametrize("size", [(80, 24), in_tier("ci", (160, 50))])
async def test_log_view_and_summary_match_their_frames(size: Size) -> None:
    async with open_logs(size) as driver:
        await driver.press("g", "j", "j")
        assert_frame(driver.app, f"logs-{size[0]}x{size[1]}")
        await driver.press("s")
        await driver.wait_for_text("slow disk flush")
        assert_frame(driver.app, f"log-summary-{size[0]}x{size[1]}")


@pytest.mark.tier("ci")
async def test_cursor_follows_new_lines_until_it_is_moved() -> None:
    async with open_logs() as driver:
        reader = driver.cluster.log_reader
        reader.add_lines(
            "masternode1", [make_line(NOW, "info", f"new {'x' * number}") for number in range(40)]
        )
        await driver.wait_for_text(f"INFO  new {'x' * 39}")
        await driver.press("e")
        reader.add_lines(
            "masternode1", [make_line(START + 1, "info", "late"), make_line(NOW + 1, "info", "newest")]
        )
        await driver.wait_for_text("72 lines")
        assert "failed to save" in get_current_text(driver) and "○ paused" in driver.text
        await driver.press("f")
        assert "newest" in get_current_text(driver)


@pytest.mark.tier("ci")
async def test_clearing_a_search_keeps_the_cursor_on_its_line() -> None:
    async with open_logs() as driver:
        await driver.press("slash", *"fdata", "enter")
        await driver.wait_for_text("/fdata · 1 line")
        await driver.press("g", "escape")
        await driver.wait_for_text("saved snapshot")
        assert "slow fdatasync" in get_current_text(driver)
        await driver.press("enter")
        assert "expected-duration" in driver.text and "As logged" in driver.text


@pytest.mark.tier("ci")
async def test_summary_leads_to_the_slowest_line_of_a_warning() -> None:
    async with open_logs() as driver:
        await driver.press("s")
        await driver.wait_for_text("slow disk flush")
        await driver.press("j", "j", "enter", "z")
        await driver.wait_for_text("slow request · unfolded")
        assert '"took":"1910ms"' in get_current_text(driver) and "fdatasync" not in driver.text


@pytest.mark.tier("ci")
async def test_summary_sets_aside_what_a_new_defragmentation_explains_and_leads_to_it() -> None:
    async with drive_app(
        cluster=FakeCluster(make_healthy_view(), log_reader=FakeLogReader({"a": []}))
    ) as driver:
        await driver.run_command("logs")
        await driver.wait_for_text("● following")
        await driver.press("s")
        finished = make_line(NOW, "info", "finished defragmenting directory", took="500ms")
        driver.cluster.log_reader.add_lines("a", [finished, make_slow_read(NOW + 0.1)])
        await driver.wait_for_text("It explains: slow request ×1")
        assert "▲" not in driver.text
        await driver.press("enter")
        await driver.wait_until(lambda: get_current_text(driver) == finished)


@pytest.mark.tier("ci")
async def test_only_the_shown_log_is_read_and_nothing_after_closing() -> None:
    async with open_logs() as driver:
        collectors = driver.cluster.log_reader.collectors
        assert collectors.pop(0).stopped.is_set()  # that of the recent events
        for count, key in enumerate("pKCCt", 2):
            await driver.press(key)
            await driver.wait_until(lambda count=count: len(collectors) == count)  # type: ignore[misc]
        sources = [LogSource(name) for name in ("etcd", "previous", "kubelet", "crio", "etcd", "etcd")]
        assert [collector.request.source for collector in collectors] == sources
        spans = [collector.request.span_seconds for collector in collectors]
        assert spans == [3600, None, 3600, 3600, 3600, 21600]
        assert [collector.stopped.is_set() for collector in collectors] == [True] * 5 + [False]
        await driver.press("escape")
        await driver.wait_until(collectors[-1].stopped.is_set)


@pytest.mark.tier("ci")
async def test_l_shows_one_member_whose_keys_still_work() -> None:
    async with drive_app(cluster=FakeCluster(make_healthy_view(), log_reader=FakeLogReader(LINES))) as driver:
        await driver.press("1", "g", "l")
        await driver.wait_for_text("scheduled compaction")
        assert "fdatasync" not in driver.text
        await driver.press("2")
        await driver.wait_for_text("fdatasync")
        await driver.press("d")
        assert "Peer URLs" in driver.text and "masternode2" in driver.text.splitlines()[0]


async def test_viewer_without_a_cluster_has_help_and_exits_on_q() -> None:
    reader = replace(FakeLogReader(LINES), is_live=False)
    app = LogViewerApp(lambda: LogScreen(reader, LogRequest(), LogFilter()))
    async with drive(app, (80, 40)) as driver:
        await driver.wait_for_text("saved snapshot")
        await driver.press("question_mark")
        await driver.wait_for_text("Show the kubelet's journal")
        await driver.press("q", "q")
    assert app.return_code == 0


@pytest.mark.tier("ci")
async def test_dashboard_opens_with_an_earlier_stall_and_enter_shows_it_in_the_log() -> None:
    reader = FakeLogReader(LINES, failed_host="masternode3")
    async with drive_app(cluster=FakeCluster(make_healthy_view(), log_reader=reader)) as driver:
        await driver.wait_for_text("masternode2 had waits of up to 1.8s")
        await driver.press("6")
        assert "Incomplete logs 06:10:00 to " in driver.text
        assert "? Cannot read the log of masternode3." in driver.text and len(reader.collectors) == 1
        await driver.press("enter")
        rows = driver.app.screen.row_list
        await driver.wait_until(lambda: rows.current_row and rows.current_row.at == START + 1900)
