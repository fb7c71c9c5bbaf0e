"""The outage of a restore on the rig, as a client of the API sees it. Needs root."""

import os
from collections.abc import Collection, Iterator

from tests.bench.report import Result, median
from tests.bench.rigs import run_on_new_rig

BACKUP_PART, SURVIVOR_PART = PARTS = ("outage", "outage-survivor")


def run_benchmark(parts: Collection[str], quick: bool) -> Iterator[Result]:
    if os.geteuid():
        yield Result("the outage of a restore", "not measured: the rig needs root", "", None)
        return
    rounds = range(1 if quick else 3)
    if BACKUP_PART in parts:
        pairs = [[measure_on_new_rig("backup", way) for way in ("etcdtui", "script")] for _ in rounds]
        own, script = zip(*pairs, strict=True)
        raw = [f"etcdtui: {own} s", f"script: {script} s"]
        ratio = median(own) / median(script)
        yield Result.from_ratio("from the start of a restore to a write", ratio, "script", 0.5, raw)
    if SURVIVOR_PART in parts:
        seconds = [measure_on_new_rig("survivor", "etcdtui") for _ in rounds]
        title = "time without the API in a quorum restore"
        yield Result(title, f"{median(seconds):g} s", "", None, [f"etcdtui: {seconds} s"])


def measure_on_new_rig(data: str, method: str) -> float:
    # quorum-restore.sh is used only with a raft snapshot.
    return float(run_on_new_rig("tests.rig.timed_restore", data, method, ETCD_SNAPSHOT_COUNT="100"))
