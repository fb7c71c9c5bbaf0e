"""The screen stays responsive with hanging sources, floods of updates and thousands of rows."""

import gc
import platform
import subprocess
import sys
import threading
from dataclasses import replace

import pytest
from textual._styles_cache import StylesCache
from textual.widget import Widget

from etcdtui.ui.app import EtcdTui
from etcdtui.ui.textual_private import CachedWidget
from etcdtui.ui.theme import LIGHT_THEME
from tests.support.ui import fakes
from tests.support.ui.driver import drive, drive_app
from tests.support.waiting import NO_HANG_SECONDS, assert_does_not_hang, poll_until

pytestmark = pytest.mark.tier("ci")


@pytest.mark.tier("quick")
async def test_dashboard_is_up_to_date_as_soon_as_the_covering_screen_closes() -> None:
    """A member that was repaired in the meantime is not shown as down, even for a moment."""
    async with drive_app(fakes.make_member_down_view()) as driver:
        await driver.press("question_mark")
        await driver.show_view(fakes.make_healthy_view())
        members = driver.app.dashboard.members
        assert any("down" in text for row in members._all_rows for text, _ in members._get_row_cells(row))
        driver.app.pop_screen()
        assert not any("down" in text for row in members._all_rows for text, _ in members._get_row_cells(row))


async def test_keys_and_quitting_do_not_wait_for_a_hanging_call() -> None:
    hang = threading.Event()
    cluster = fakes.FakeCluster(fakes.make_healthy_view(), hang=hang)
    try:
        with assert_does_not_hang():
            async with drive_app(cluster=cluster) as driver:
                await driver.press("H")
                assert "running for" in driver.text
                await driver.press("escape", "3")
                assert driver.app.focused is driver.app.dashboard.backups
                await driver.press("question_mark")
                assert driver.screen_name == "HelpScreen"
                await driver.press("escape", "q")
        poll_until(lambda: "close" in cluster.calls)
    finally:
        hang.set()


def test_process_exits_while_a_thread_hangs() -> None:
    """No thread may keep the interpreter alive."""
    code = (
        "import sys, threading, asyncio, time\n"
        f"sys.path[:0] = {sys.path!r}\n"
        "import tests.support.ui.fakes\n"
        "from etcdtui.ui.app import EtcdTui\n"
        "async def main():\n"
        "    view = tests.support.ui.fakes.make_healthy_view()\n"
        "    cluster = tests.support.ui.fakes.FakeCluster(view, hang=threading.Event())\n"
        "    app = EtcdTui(cluster, tests.support.ui.fakes.FakeProcedures())\n"
        "    async with app.run_test() as pilot:\n"
        "        await pilot.press('H')\n"
        "        await pilot.pause()\n"
        "        await pilot.press('escape', 'q')\n"
        "asyncio.run(main())\n"
    )
    subprocess.run([sys.executable, "-c", code], timeout=NO_HANG_SECONDS, check=True)


@pytest.mark.tier("quick")
async def test_flood_of_changes_causes_a_single_update(monkeypatch: pytest.MonkeyPatch) -> None:
    async with drive_app() as driver:
        states = []
        monkeypatch.setattr(driver.app.dashboard, "show_state", states.append)
        for _ in range(20):
            for _ in range(100):
                driver.cluster.on_change()
            await driver.settle()
        await driver.wait_until(lambda: states)
        assert len(states) == 1


@pytest.mark.tier("quick")
async def test_unchanged_view_is_not_repainted(monkeypatch: pytest.MonkeyPatch) -> None:
    async with drive_app() as driver:
        painted: list[object] = []
        for pane in driver.app.dashboard.panes.values():
            monkeypatch.setattr(pane, "refresh", lambda *a, p=pane, **k: painted.append(p.id))
        view = driver.cluster.current_view
        await driver.show_view(replace(view))
        assert painted == []


async def test_moving_the_focus_does_not_repaint_the_whole_dashboard(monkeypatch: pytest.MonkeyPatch) -> None:
    async with drive_app() as driver:
        dashboard, repaints = driver.app.dashboard, list[object]()
        monkeypatch.setattr(dashboard, "refresh", lambda *regions, **options: repaints.append(options))
        await driver.press("2")
        assert dashboard.latency.has_focus
        assert repaints == []


async def test_painted_line_does_not_refer_to_itself() -> None:
    async with drive_app() as driver:
        header = driver.app.dashboard.header
        line = header.refresh().render_lines(header.outer_size.region)[0]
        reference_count = sys.getrefcount(line)
        widths = [part.cell_length for part in line.divide([line.cell_length])]
        assert widths == [header.outer_size.width]
        assert sys.getrefcount(line) == reference_count


async def test_cached_lines_equal_a_full_repaint_after_changes_of_view_focus_and_theme() -> None:
    def assert_caches_are_current() -> None:
        for widget in driver.app.dashboard.query(CachedWidget):
            cached_lines = widget.render_lines(widget.outer_size.region)
            assert cached_lines == widget.refresh().render_lines(widget.outer_size.region), widget

    async with drive_app() as driver:
        for key in ("down", "4", "1"):
            await driver.press(key)
            assert_caches_are_current()
        await driver.show_view(fakes.make_member_down_view())
        assert_caches_are_current()
        driver.app.theme = LIGHT_THEME.name
        await driver.press("1")
        assert_caches_are_current()


async def test_widgets_and_painted_lines_of_closed_screens_are_garbage_collected() -> None:
    def count_widgets() -> int:
        gc.collect()
        return sum(isinstance(thing, Widget | StylesCache) for thing in gc.get_objects())

    async with drive_app() as driver:
        await driver.press("2", "1", "question_mark")
        await driver.press("escape")
        before = count_widgets()
        for _ in range(10):
            await driver.press("2", "1", "question_mark")  # which paints the help
            await driver.press("escape")
        assert count_widgets() <= before


@pytest.mark.skipif(platform.libc_ver()[0] != "glibc", reason="only glibc has a heap for each thread")
def test_threads_of_the_dashboard_share_one_heap() -> None:
    code = (
        "import ctypes, threading; from etcdtui.cli.dashboard import _share_one_heap; _share_one_heap();"
        "thread = threading.Thread(target=bytearray, args=[10_000]); thread.start(); thread.join();"
        "ctypes.pythonapi.malloc_stats()"
    )
    result = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert result.stderr.count("Arena") == 1


def test_importing_the_app_loads_no_ssh_or_kubernetes_library() -> None:
    code = (
        "import sys\n"
        f"sys.path[:0] = {sys.path!r}\n"
        "import etcdtui.ui.app\n"
        "print([m for m in ('paramiko', 'kubernetes', 'urllib3', 'cryptography') if m in sys.modules])\n"
    )
    completed = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert completed.stdout.strip() == "[]"


async def test_monitoring_starts_after_the_first_frame() -> None:
    sizes: list[str] = []

    class Late(fakes.FakeCluster):
        def start(self, on_change: object) -> None:
            sizes.append(app.screen.query_one("#members").region.size.__repr__())
            super().start(on_change)  # type: ignore[arg-type]

    app = EtcdTui(Late(fakes.make_healthy_view()), fakes.FakeProcedures())
    async with drive(app) as driver:
        await driver.wait_until(lambda: sizes)
    assert "width=0" not in sizes[0]


@pytest.mark.logs_exception("ValueError")
async def test_bug_in_a_background_call_is_reported_and_the_app_keeps_running() -> None:
    class Broken(fakes.FakeCluster):
        def run_etcdctl_health(self) -> tuple[str, str, str]:
            raise ValueError("odd [/red]")

    async with drive_app(cluster=Broken(fakes.make_healthy_view())) as driver:
        await driver.press("H")
        await driver.wait_for_text("Internal error in etcdtui")
        assert "odd [/red]" in driver.text
