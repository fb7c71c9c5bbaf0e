"""CPU time and memory of the program while all graphs are open."""

from __future__ import annotations

import time
from collections.abc import Iterator
from pathlib import Path

from etcdtui.lab.demo import Lab
from tests.bench import processes
from tests.bench.program import dashboard, environment
from tests.bench.report import Result, load
from tests.bench.start import VERDICT

NAME, GOAL = "all graphs open, 160×50", "≤ 6 % of a core, ≤ 2 MB more"
SETTLE = 30.0  # until every graph has a line


def measure(lab: Lab, folder: Path, quick: bool) -> Iterator[Result]:
    with dashboard(lab.config, environment(folder), columns=160, lines=50) as program:
        program.when(*VERDICT, timeout=20)
        program.send("5")
        if program.when("Database size", timeout=20) is None:
            yield Result(NAME, f"no graphs: {program.last_words()}", GOAL, None)
            return
        time.sleep(SETTLE)
        before, small, began = (
            processes.seconds(program.pid),
            processes.resident(program.pid),
            time.monotonic(),
        )
        time.sleep(20 if quick else 90)
        after, large = processes.seconds(program.pid), processes.resident(program.pid)
        took = time.monotonic() - began
    if before is None or after is None or small is None or large is None:
        yield Result(NAME, "not measured: the program is gone, or there is no /proc", GOAL, None)
        return
    share = (after - before) / took
    measured = f"{share * 100:.1f} % of a core, {small:.1f} → {large:.1f} MB"
    yield Result(NAME, measured, GOAL, share <= 0.06 and large - small <= 2, [f"over {took:.0f} s", load()])
