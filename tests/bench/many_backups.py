"""The dashboard with a fake cluster that has very many backups: response time during updates.

``python -m tests.bench.many_backups COUNT`` shows it. Every two seconds a host reports its backups again, as
new objects with one change, so that every row must be rebuilt.
"""

from __future__ import annotations

import itertools
import sys
import threading
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from pathlib import Path

from etcdtui.model.backups.host_files import ListedFile
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.readings import Reading
from etcdtui.ui.app import EtcdTui
from etcdtui.ui.dashboard.backups import YEARLESS_DATE_MAX_AGE_SECONDS
from tests.bench.launch import PANE_TITLES, make_environment
from tests.bench.report import Result, describe_load, format_milliseconds
from tests.bench.terminal import TerminalProgram
from tests.support.ui import fakes

BACKUP_COUNT, MAX_RESPONSE_SECONDS = 5000, 0.1
NEWEST = datetime(2026, 11, 23, 2)
UPDATE_INTERVAL = 2.0  # seconds
# Each key, and the day that it brings into view.
KEYS = (("j", 1), ("k", 0), ("G", BACKUP_COUNT - 1), ("g", 0), ("S", 1), ("S", 1))
NAME, GOAL = (
    f"10 key to screen with {BACKUP_COUNT} backups, updated every {UPDATE_INTERVAL:g} s",
    "each ≤ 100 ms",
)


def make_view_with_backups(count: int, turn: int = 0) -> ClusterView:
    """One host with ``count`` backups, one for each day; the size of the newest changes each turn."""
    view, files = fakes.make_healthy_view(), list[ListedFile]()
    for day in range(count):
        stamp = (NEWEST - timedelta(days=day)).strftime("%Y-%m-%d_%H%M%S")
        size = (92 + (turn % 8 if day == 0 else 0)) * fakes.MIB + 32
        files.append(ListedFile("masternode1", "/b", f"snapshot_{stamp}.db", size, 0.0))
        files.append(ListedFile("masternode1", "/b", f"static_kuberesources_{stamp}.tar.gz", 70_000, 0.0))
    host, *others = view.hosts
    assert host.facts.value is not None
    facts = replace(host.facts.value, backups=tuple(files))
    empty_hosts = [
        replace(other, facts=Reading(fakes.make_host_facts(other.name), view.now)) for other in others
    ]
    return replace(view, hosts=(replace(host, facts=Reading(facts, view.now)), *empty_hosts))


@dataclass
class _FakeUpdatingCluster(fakes.FakeCluster):
    count: int = 0

    def start(self, on_change: Callable[[], None]) -> None:
        super().start(on_change)
        threading.Thread(target=self._publish_updates, daemon=True).start()

    def _publish_updates(self) -> None:
        # Like the cluster's own threads: builds and joins the list before it notifies the screen.
        for turn in itertools.count():
            view = make_view_with_backups(self.count, turn)
            _ = view.known_backups
            self.current_view = view
            self.on_change()
            time.sleep(UPDATE_INTERVAL)


def _format_day(day: int) -> str:
    """Return a backup's time as the table shows it. Only old backups have a year."""
    has_year = day * fakes.DAY > YEARLESS_DATE_MAX_AGE_SECONDS
    return (NEWEST - timedelta(days=day)).strftime("%Y-%m-%d %H:%M" if has_year else "%m-%d %H:%M:%S")


def run_benchmark(directory: Path, quick: bool) -> Iterator[Result]:
    """Goal 10. Every key must display a day that was not visible before, or repaint all."""
    argv = [sys.executable, "-m", "tests.bench.many_backups", str(BACKUP_COUNT)]
    with TerminalProgram(argv, make_environment(directory), columns=120, lines=36) as program:
        if program.wait_for_text(_format_day(0), timeout=30) is None:
            yield Result(NAME, f"never shown: {program.get_output_tail()}", GOAL, None)
            return
        time.sleep(UPDATE_INTERVAL)
        program.send("3")
        program.wait_for_text(PANE_TITLES[2], timeout=5)
        times_by_key: dict[str, list[float]] = {}
        missed = 0
        for _ in range(4 if quick else 25):
            for key, day in KEYS:
                seconds = _time_key(program, key, day)
                if seconds is None:
                    missed += 1
                else:
                    times_by_key.setdefault(key, []).append(seconds)
                time.sleep(0.0737)  # not a divisor of the time between updates
    if not times_by_key:
        yield Result(NAME, "no key got a response", GOAL, None)
        return
    slowest = max(max(times) for times in times_by_key.values())
    yield Result(
        NAME,
        f"slowest {slowest * 1e3:.0f} ms",
        GOAL,
        slowest <= MAX_RESPONSE_SECONDS and not missed,
        [
            *(format_milliseconds(key, times) for key, times in times_by_key.items()),
            f"not seen within 3 s: {missed}; {describe_load()}",
        ],
    )


def _time_key(program: TerminalProgram, key: str, day: int) -> float | None:
    """Seconds from a key until this day is displayed."""
    since = program.get_position()
    pressed = program.send(key)
    displayed_at = program.wait_for_text(_format_day(day), timeout=3, since=since)
    return None if displayed_at is None else displayed_at - pressed


if __name__ == "__main__":
    backup_count = int(sys.argv[1])
    EtcdTui(
        _FakeUpdatingCluster(make_view_with_backups(backup_count), count=backup_count), fakes.FakeProcedures()
    ).run()
