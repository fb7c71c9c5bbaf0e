"""``etcdtui space`` compared with ``verify --contents`` by CPU time, on the snapshots of ``verification``."""

from __future__ import annotations

import statistics
from collections.abc import Iterator
from pathlib import Path

from tests.bench.extract import measure_command
from tests.bench.launch import compare_memory
from tests.bench.report import Result, describe_load
from tests.bench.verification import CASES, ensure_snapshot
from tests.data.record import find_etcd_binaries

MAX_SLOWDOWN, MAX_MEMORY_RATIO = 1.5, 9.0


def run_benchmark(directory: Path, quick: bool) -> Iterator[Result]:
    """Measure both snapshots, which are kept in ``directory`` for later runs."""
    binaries = list(find_etcd_binaries().values())[-1]
    directory.mkdir(parents=True, exist_ok=True)
    for name in CASES:
        path = ensure_snapshot(directory, name, binaries)
        rounds = [
            (*measure_command("space", str(path)), measure_command("verify", "--contents", str(path)).seconds)
            for _ in range(1 if quick else 3)
        ]
        space_times, peaks, verify_times = zip(*rounds, strict=True)
        space_seconds, verify_seconds = statistics.median(space_times), statistics.median(verify_times)
        title = f"space of {path.name}, {path.stat().st_size >> 20} MiB"
        raw = [f"space {space_seconds:.2f} s, verify --contents {verify_seconds:.2f} s", describe_load()]
        yield Result(
            title,
            f"{space_seconds / verify_seconds:.2f} × verify",
            f"≤ {MAX_SLOWDOWN}",
            space_seconds <= verify_seconds * MAX_SLOWDOWN,
            raw,
        )
        yield compare_memory(f"memory of {title}", max(peaks), MAX_MEMORY_RATIO)
