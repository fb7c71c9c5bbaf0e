"""The outage of a restore on the rig, from the first stop to the first write through the API. Needs root."""

from __future__ import annotations

import os
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

from tests.bench.baseline import REPOSITORY
from tests.bench.report import Result, median
from tests.support.releases import extract_release

NAME = "outage of a restore"
RELEASE = "0.5.0"
RIG = str(REPOSITORY / "tests/rig/run")


def run_benchmark(directory: Path, quick: bool) -> Iterator[Result]:
    if os.geteuid():
        yield Result(NAME, "not measured: the rig needs root", "", None)
        return
    methods = {"script": "script", "current": REPOSITORY, RELEASE: extract_release(RELEASE, directory)}
    seconds: dict[str, list[float]] = {name: [] for name in methods}
    for name in (*methods, *(() if quick else ("current", "script") * 2)):
        seconds[name].append(measure_on_new_rig(str(methods[name])))
    ratios = {name: median(times) / median(seconds["script"]) for name, times in seconds.items()}
    raw = [f"{name}: {', '.join(map(str, seconds[name]))} s, {ratios[name]:.2f} ×" for name in methods]
    yield Result.from_ratio(NAME, ratios["current"], "a plain script", 1.2, raw)


def measure_on_new_rig(method: str) -> float:
    """A new rig is up sooner than the members of a restored one have joined."""
    with subprocess.Popen([RIG, "up"], stdout=subprocess.PIPE, text=True) as rig:
        try:
            if not any("Ctrl-C" in line for line in rig.stdout):
                sys.exit("The rig did not start.")
            argv = [RIG, "enter", "python", "-m", "tests.rig.timed_restore", method]
            return float(subprocess.check_output(argv, text=True))
        finally:
            rig.terminate()
