"""The time from a key to the screen on the dashboard."""

import time
from collections.abc import Iterator
from pathlib import Path

from etcdtui.lab.demo import Lab
from tests.bench.launch import HEALTHY_VERDICT, SETTLE_SECONDS, start_dashboard
from tests.bench.report import Result, p95

PANE_TITLES = ("1 Members", "2 Latency", "3 Backups", "4 Findings")
PAUSE_SECONDS = 0.137  # not a divisor of a second, to cover all times between two frames


def run_benchmark(lab: Lab, directory: Path, quick: bool) -> Iterator[Result]:
    """Focus each pane in turn, which repaints its title."""
    times = []
    with start_dashboard(lab.config, directory) as program:
        program.expect_text(*HEALTHY_VERDICT)
        time.sleep(SETTLE_SECONDS)
        for number in (2, 3, 4, 1) * (20 if quick else 75):
            times.append(program.time_key(str(number), PANE_TITLES[number - 1]))
            time.sleep(PAUSE_SECONDS)
    yield Result.from_times("key to screen on the dashboard", times, p95)
