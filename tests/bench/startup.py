"""Time from the start of the process until a key acts, and until the verdict."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

from etcdtui.lab.demo import Lab
from tests.bench.baseline import VERSIONS, alternate_versions, compare_times, run_version
from tests.bench.report import Result, median

HEALTHY_VERDICT = (re.compile("HEALTHY|WARNING"), "3/3 healthy")  # a lab without a backup gets a warning
MAX_RATIO = 1.0  # of the baseline


def run_benchmark(lab: Lab, directory: Path, quick: bool) -> Iterator[Result]:
    for version in VERSIONS:
        _time_verdict(version, lab, directory)  # compiles the program and leaves an inventory
    for name, measure in (("keys act", _time_first_key), ("first verdict", _time_verdict)):
        times: dict[str, list[float]] = {version: [] for version in VERSIONS}
        for version in alternate_versions(6 if quick else 16):
            times[version].append(measure(version, lab, directory))
        yield compare_times(name, times, median, MAX_RATIO)


def _time_first_key(version: str, lab: Lab, directory: Path) -> float:
    """Return the seconds until the effect of keys that are typed at once."""
    with run_version(version, directory, lab.config) as program:
        program.send(":zqxj")
        # The terminal's own echo has the same text, but comes before the panes.
        return program.expect_text(re.compile("1 Members.*:zqxj", re.DOTALL)) - program.started_at


def _time_verdict(version: str, lab: Lab, directory: Path) -> float:
    with run_version(version, directory, lab.config) as program:
        return program.expect_text(*HEALTHY_VERDICT) - program.started_at
