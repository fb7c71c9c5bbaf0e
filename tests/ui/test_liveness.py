"""The screen stays responsive with hanging sources, floods of updates and thousands of rows."""

from __future__ import annotations

import gc
import subprocess
import sys
import threading
import time
from dataclasses import replace

import pytest
from textual.widget import Widget

from etcdtui.model.backups.host_files import ListedFile
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.readings import Reading
from etcdtui.ui.app import MIN_UPDATE_INTERVAL, EtcdTui
from tests.ui import fakes
from tests.ui.driving import driven, until
from tests.waiting import SOON, soon

pytestmark = pytest.mark.long


async def test_keys_act_while_a_source_hangs() -> None:
    cluster = fakes.FakeCluster(fakes.healthy(), hang=threading.Event())
    try:
        async with driven(cluster=cluster) as it:
            await it.press("H")
            assert "running for" in it.text
            await it.press("escape", "3")
            assert it.app.focused is it.app.dashboard.backups
            await it.press("question_mark")
            assert it.screen_name == "HelpScreen"
            assert not cluster.hang.is_set()  # type: ignore[union-attr]
            cluster.hang.set()  # type: ignore[union-attr]
    finally:
        cluster.hang.set()  # type: ignore[union-attr]


async def test_the_screen_below_is_up_to_date_when_the_one_above_closes() -> None:
    """A member that was repaired in the meantime is not shown as down, even for a moment."""
    async with driven(fakes.one_down()) as it:
        await it.press("question_mark")
        await it.look(fakes.healthy())
        members = it.app.dashboard.members
        assert any("down" in text for row in members._all_rows for text, _ in members._get_row_cells(row))
        it.app.pop_screen()
        assert not any("down" in text for row in members._all_rows for text, _ in members._get_row_cells(row))


async def test_leaving_does_not_wait_for_what_hangs() -> None:
    hang = threading.Event()
    cluster = fakes.FakeCluster(fakes.healthy(), hang=hang)
    try:
        with soon():
            async with driven(cluster=cluster) as it:
                await it.press("H", "escape", "q")
        assert "close" in cluster.calls
    finally:
        hang.set()


def test_the_program_ends_while_a_thread_hangs() -> None:
    """No thread may keep the interpreter alive."""
    code = (
        "import sys, threading, asyncio, time\n"
        f"sys.path[:0] = {sys.path!r}\n"
        "import tests.ui.fakes\n"
        "from etcdtui.ui.app import EtcdTui\n"
        "async def main():\n"
        "    view = tests.ui.fakes.healthy()\n"
        "    cluster = tests.ui.fakes.FakeCluster(view, hang=threading.Event())\n"
        "    app = EtcdTui(cluster, tests.ui.fakes.FakeProcedures())\n"
        "    async with app.run_test() as pilot:\n"
        "        await pilot.press('H')\n"
        "        await pilot.pause()\n"
        "        await pilot.press('escape', 'q')\n"
        "asyncio.run(main())\n"
    )
    subprocess.run([sys.executable, "-c", code], timeout=SOON, check=True)


async def test_a_flood_of_news_becomes_few_pictures() -> None:
    looks: list[float] = []

    class Counting(fakes.FakeCluster):
        def view(self) -> ClusterView:
            looks.append(time.monotonic())
            return super().view()

    cluster = Counting(fakes.healthy())
    app = EtcdTui(cluster, fakes.FakeProcedures(), tick=3600.0)
    async with app.run_test(size=(80, 24), notifications=True, tooltips=True) as pilot:
        await until(pilot, lambda: looks)
        await pilot.pause(0.2)
        looks.clear()
        began = time.monotonic()
        threads = [
            threading.Thread(target=lambda: [cluster.on_change() for _ in range(500)]) for _ in range(4)
        ]
        for thread in threads:
            thread.start()
        for thread in threads:
            thread.join()
        await until(pilot, lambda: looks)
        await pilot.pause(0.5)
        assert 1 <= len(looks) <= 2 * (1 + (time.monotonic() - began) / MIN_UPDATE_INTERVAL)


async def test_the_same_picture_is_not_painted_again(monkeypatch: pytest.MonkeyPatch) -> None:
    async with driven() as it:
        painted: list[object] = []
        for pane in it.app.dashboard.panes.values():
            monkeypatch.setattr(pane, "refresh", lambda *a, p=pane, **k: painted.append(p.id))
        view = it.cluster.shown
        await it.look(replace(view))
        assert painted == []


async def test_widgets_that_went_are_forgotten() -> None:
    def alive() -> int:
        gc.collect()
        return sum(isinstance(thing, Widget) for thing in gc.get_objects())

    async with driven() as it:
        await it.press("2", "1", "question_mark", "escape")
        before = alive()
        for _ in range(10):
            await it.press("2", "1", "question_mark", "escape")
        assert alive() <= before


def many(count: int) -> ClusterView:
    view = fakes.healthy()
    files: list[ListedFile] = []
    for n in range(count):
        stamp = f"20{10 + n // 336:02d}-{1 + n // 28 % 12:02d}-{1 + n % 28:02d}_020000"
        files.append(ListedFile("masternode1", "/b", f"snapshot_{stamp}.db", 92 * fakes.MIB + 32, 0.0))
        files.append(ListedFile("masternode1", "/b", f"static_kuberesources_{stamp}.tar.gz", 70_000, 0.0))
    host = view.hosts[0]
    facts = replace(host.facts.value, backups=tuple(files))  # type: ignore[type-var]
    return replace(view, hosts=(replace(host, facts=Reading(facts, view.now)), *view.hosts[1:]))


async def test_five_thousand_backups() -> None:
    async with driven(many(5000)) as it:
        table = it.app.dashboard.backups
        assert table.row_counts[1] == 5001
        await it.press("3", "G", "g", "pagedown", "s", "slash", *"2015-07", "enter")
        assert table.row_counts[0] == 28


def test_the_first_frame_needs_no_ssh_and_no_kubernetes() -> None:
    code = (
        "import sys\n"
        f"sys.path[:0] = {sys.path!r}\n"
        "import etcdtui.ui.app\n"
        "print([m for m in ('paramiko', 'kubernetes', 'urllib3', 'cryptography') if m in sys.modules])\n"
    )
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True)
    assert done.stdout.strip() == "[]"


async def test_the_cluster_starts_after_the_first_frame() -> None:
    seen: list[str] = []

    class Late(fakes.FakeCluster):
        def start(self, on_change: object) -> None:
            seen.append(app.screen.query_one("#members").region.size.__repr__())
            super().start(on_change)  # type: ignore[arg-type]

    app = EtcdTui(Late(fakes.healthy()), fakes.FakeProcedures())
    async with app.run_test() as pilot:
        await pilot.pause()
    assert seen and "width=0" not in seen[0]


@pytest.mark.logs_exception("ValueError")
async def test_a_defect_in_a_call_is_told_and_ends_nothing() -> None:
    class Broken(fakes.FakeCluster):
        def run_etcdctl_health(self) -> tuple[str, str, str]:
            raise ValueError("odd [/red]")

    async with driven(cluster=Broken(fakes.healthy())) as it:
        await it.press("H")
        await it.until(lambda: "Internal error in etcdtui" in it.text)
        assert "odd [/red]" in it.text
