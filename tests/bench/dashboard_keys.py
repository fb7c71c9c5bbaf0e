"""The time from a key to the screen on the dashboard, also while all hosts are frozen."""

from __future__ import annotations

import math
import time
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path

from etcdtui.lab.demo import Lab
from tests.bench.baseline import (
    BASELINE,
    CURRENT,
    SETTLE_SECONDS,
    alternate_versions,
    compare_times,
    run_version,
)
from tests.bench.launch import PANE_TITLES
from tests.bench.report import Result, format_milliseconds, p95
from tests.bench.startup import HEALTHY_VERDICT
from tests.bench.terminal import TerminalProgram

MAX_KEY_RATIO = 1.1  # of the baseline
MAX_FROZEN_RATIO = 1.5  # of the time while the hosts respond
MAX_EXIT_RATIO = 1.0  # of the time until the first verdict
PAUSE_SECONDS = 0.137  # not a divisor of a second, to cover all times between two frames


def compare_with_baseline(lab: Lab, directory: Path, quick: bool) -> Iterator[Result]:
    times: dict[str, list[float]] = defaultdict(list)
    with (
        run_version(BASELINE, directory, lab.config) as baseline,
        run_version(CURRENT, directory, lab.config) as current,
    ):
        for program in (baseline, current):
            program.expect_text(*HEALTHY_VERDICT)
        time.sleep(SETTLE_SECONDS)
        for version in alternate_versions(20 if quick else 75):
            times[version] += time_pane_keys(current if version == CURRENT else baseline, 1)
    yield compare_times("key to screen on the dashboard", times, p95, MAX_KEY_RATIO)


def measure_with_frozen_hosts(lab: Lab, directory: Path, quick: bool) -> Iterator[Result]:
    nodes, rounds = [f"masternode{n}" for n in (1, 2, 3)], 6 if quick else 20
    with run_version(CURRENT, directory, lab.config) as program:
        start_seconds = program.expect_text(*HEALTHY_VERDICT) - program.started_at
        time.sleep(SETTLE_SECONDS)
        before = time_pane_keys(program, rounds)
        try:
            for node in nodes:
                lab.run_action("freeze-ssh", node)
            time.sleep(1.0)
            frozen = time_pane_keys(program, rounds)
            pressed_at = program.send("q")
            exit_seconds = (program.wait_for_exit(15) or math.inf) - pressed_at
        finally:
            for node in nodes:
                lab.run_action("thaw-ssh", node)
    name = "key to screen while every SSH server is frozen"
    raw = [format_milliseconds("frozen", frozen), format_milliseconds("before", before)]
    yield Result.from_ratio(name, p95(frozen) / p95(before), "the p95 before", MAX_FROZEN_RATIO, raw)
    raw = [f"{exit_seconds:.2f} s against {start_seconds:.2f} s"]
    yield Result.from_ratio("quitting then", exit_seconds / start_seconds, "the start", MAX_EXIT_RATIO, raw)


def time_pane_keys(program: TerminalProgram, rounds: int) -> list[float]:
    """Focus each pane in turn, which repaints its title."""
    times = []
    for number in (2, 3, 4, 1) * rounds:
        times.append(program.time_key(str(number), PANE_TITLES[number - 1]))
        time.sleep(PAUSE_SECONDS)
    return times
