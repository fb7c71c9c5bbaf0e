"""Time from the start of the process until a key acts."""

import re
from collections.abc import Iterator
from pathlib import Path

from etcdtui.lab.demo import Lab
from tests.bench.launch import HEALTHY_VERDICT, start_dashboard
from tests.bench.report import Result, median


def run_benchmark(lab: Lab, directory: Path, quick: bool) -> Iterator[Result]:
    with start_dashboard(lab.config, directory) as program:
        program.expect_text(*HEALTHY_VERDICT)  # compiles the program and leaves an inventory
    times = [_time_first_key(lab, directory) for _ in range(6 if quick else 16)]
    yield Result.from_times("from the start until keys work", times, median)


def _time_first_key(lab: Lab, directory: Path) -> float:
    """Return the seconds until the effect of keys that are typed at once."""
    with start_dashboard(lab.config, directory) as program:
        program.send(":zqxj")
        # The terminal's own echo has the same text, but comes before the panes.
        return program.expect_text(re.compile("1 Members.*:zqxj", re.DOTALL)) - program.started_at
