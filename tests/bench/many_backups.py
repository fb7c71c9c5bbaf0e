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
from tests.bench.report import Result, format_milliseconds, p95
from tests.bench.terminal import TerminalProgram
from tests.support.ui import fakes

BACKUP_COUNT, REFERENCE_COUNT = 5000, 100
MAX_KEY_RATIO = 2.0
NEWEST = datetime(2026, 11, 23, 2)
UPDATE_INTERVAL = 2.0  # seconds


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
    few, many = (
        _time_keys(directory, count, 4 if quick else 25) for count in (REFERENCE_COUNT, BACKUP_COUNT)
    )
    name = f"key to screen with {BACKUP_COUNT} backups, updated every {UPDATE_INTERVAL:g} s"
    raw = [format_milliseconds(str(BACKUP_COUNT), many), format_milliseconds(str(REFERENCE_COUNT), few)]
    yield Result.from_ratio(name, p95(many) / p95(few), f"the p95 with {REFERENCE_COUNT}", MAX_KEY_RATIO, raw)


def _time_keys(directory: Path, count: int, rounds: int) -> list[float]:
    """Every key must display a day that was not visible before, or repaint all."""
    argv = [sys.executable, "-m", "tests.bench.many_backups", str(count)]
    times = []
    with TerminalProgram(argv, make_environment(directory), columns=120, lines=36) as program:
        program.expect_text(_format_day(0))
        time.sleep(UPDATE_INTERVAL)
        program.time_key("3", PANE_TITLES[2])
        for key, day in (("j", 1), ("k", 0), ("G", count - 1), ("g", 0), ("S", 1), ("S", 1)) * rounds:
            times.append(program.time_key(key, _format_day(day)))
            time.sleep(0.0737)  # not a divisor of the time between updates
    return times


if __name__ == "__main__":
    backup_count = int(sys.argv[1])
    EtcdTui(
        _FakeUpdatingCluster(make_view_with_backups(backup_count), count=backup_count), fakes.FakeProcedures()
    ).run()
