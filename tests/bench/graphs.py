"""CPU time and memory of the program while all graphs are open."""

from __future__ import annotations

import time
from collections.abc import Iterator
from pathlib import Path

from etcdtui.lab.demo import Lab
from tests.bench import process_usage
from tests.bench.baseline import (
    SETTLE_SECONDS,
)
from tests.bench.idle_cpu import measure_core_share
from tests.bench.launch import make_environment, start_dashboard
from tests.bench.report import Result, median
from tests.bench.startup import HEALTHY_VERDICT

MAX_CPU_RATIO, MAX_MEMORY_GROWTH = 1.5, 1.02


def run_benchmark(lab: Lab, directory: Path, quick: bool) -> Iterator[Result]:
    with start_dashboard(lab.config, make_environment(directory), columns=160, lines=50) as program:
        program.expect_text(*HEALTHY_VERDICT)
        time.sleep(SETTLE_SECONDS)
        dashboard_share = measure_core_share(program)  # meanwhile, every graph gets a line
        program.time_key("5", "Database size")
        before = process_usage.read_resident_megabytes(program.pid)
        share = median([measure_core_share(program) for _ in range(1 if quick else 5)])
        after = process_usage.read_resident_megabytes(program.pid)
    raw = [f"{share:.1%} of a core against {dashboard_share:.1%}"]
    yield Result.from_ratio(
        "CPU with all graphs open, 160×50", share / dashboard_share, "the dashboard", MAX_CPU_RATIO, raw
    )
    if before and after:
        raw = [f"{before:.1f} → {after:.1f} MB"]
        yield Result.from_ratio(
            "memory with all graphs open", after / before, "that at first", MAX_MEMORY_GROWTH, raw
        )
