"""The outage of a restore on the rig, as a client of the API sees it. Needs root."""

from __future__ import annotations

import os
from collections.abc import Collection, Iterator
from pathlib import Path

from tests.bench.baseline import REPOSITORY
from tests.bench.report import Result, median
from tests.bench.rigs import run_on_new_rig
from tests.support.releases import extract_release

RELEASE = "0.7.0"
# The data that is restored, what is measured, and the highest ratio to each other method
CASE_BY_PART = {
    "outage": ("backup", "from the start of a restore to a write", {"script": 1.0, RELEASE: 0.5}),
    "outage-survivor": ("survivor", "time without the API in a quorum restore", {RELEASE: 0.5}),
}
PARTS = tuple(CASE_BY_PART)


def run_benchmark(parts: Collection[str], directory: Path, quick: bool) -> Iterator[Result]:
    methods = {"script": "script", "current": REPOSITORY, RELEASE: extract_release(RELEASE, directory)}
    for data, title, max_ratios in (CASE_BY_PART[part] for part in PARTS if part in parts):
        if os.geteuid():
            yield Result(title, "not measured: the rig needs root", "", None)
            continue
        seconds: dict[str, list[float]] = {name: [] for name in ("current", *max_ratios)}
        for name in [*seconds] * (1 if quick else 3):
            seconds[name].append(measure_on_new_rig(data, str(methods[name])))
        raw = [f"{name}: {', '.join(map(str, times))} s" for name, times in seconds.items()]
        for name, max_ratio in max_ratios.items():
            ratio = median(seconds["current"]) / median(seconds[name])
            yield Result.from_ratio(title, ratio, name, max_ratio, raw)


def measure_on_new_rig(data: str, method: str) -> float:
    # quorum-restore.sh is used only with a raft snapshot.
    return float(run_on_new_rig("tests.rig.timed_restore", data, method, ETCD_SNAPSHOT_COUNT="100"))
