"""CPU time and memory of the program while all graphs are open."""

from __future__ import annotations

import time
from collections.abc import Iterator
from pathlib import Path

from etcdtui.lab.demo import Lab
from tests.bench import process_usage
from tests.bench.launch import make_environment, start_dashboard
from tests.bench.report import Result, describe_load
from tests.bench.startup import HEALTHY_VERDICT

NAME, GOAL = "all graphs open, 160×50", "≤ 6 % of a core, ≤ 2 MB more"
SETTLE_SECONDS = 30.0  # until every graph has a line


def run_benchmark(lab: Lab, directory: Path, quick: bool) -> Iterator[Result]:
    with start_dashboard(lab.config, make_environment(directory), columns=160, lines=50) as program:
        program.wait_for_text(*HEALTHY_VERDICT, timeout=20)
        program.send("5")
        if program.wait_for_text("Database size", timeout=20) is None:
            yield Result(NAME, f"no graphs: {program.get_output_tail()}", GOAL, None)
            return
        time.sleep(SETTLE_SECONDS)
        cpu_before, memory_before, started = (
            process_usage.read_cpu_seconds(program.pid),
            process_usage.read_resident_megabytes(program.pid),
            time.monotonic(),
        )
        time.sleep(20 if quick else 90)
        cpu_after, memory_after = (
            process_usage.read_cpu_seconds(program.pid),
            process_usage.read_resident_megabytes(program.pid),
        )
        elapsed = time.monotonic() - started
    if cpu_before is None or cpu_after is None or memory_before is None or memory_after is None:
        yield Result(NAME, "not measured: the program is gone, or there is no /proc", GOAL, None)
        return
    share = (cpu_after - cpu_before) / elapsed
    measured = f"{share * 100:.1f} % of a core, {memory_before:.1f} → {memory_after:.1f} MB"
    yield Result(
        NAME,
        measured,
        GOAL,
        share <= 0.06 and memory_after - memory_before <= 2,
        [f"over {elapsed:.0f} s", describe_load()],
    )
