"""``etcdtui extract`` of one namespace and of everything, by processor time and peak memory.

The snapshots have 100 MiB and 1 GiB of applications. Times are compared within one run.
"""

from __future__ import annotations

import statistics
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from tests.bench.application_objects import format_namespace, write_applications
from tests.bench.launch import compare_memory
from tests.bench.report import Result, describe_load

SMALL_MEBIBYTES, LARGE_MEBIBYTES = 100, 1024
MAX_MEMORY_RATIO = 6.0
MAX_NAMESPACE_RATIO, MAX_FULL_RATIO = 1.0, 15.0  # of the time of verify --contents
MAX_GROWTH_RATIO = 1.25  # of the time per MiB of the small snapshot
# A process inherits the peak memory of its parent, so a small one starts the program.
_LAUNCHER = """
import resource, subprocess, sys
subprocess.run(sys.argv[1:], stdout=subprocess.DEVNULL, check=True)
usage = resource.getrusage(resource.RUSAGE_CHILDREN)
print(usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024)
"""


class Usage(NamedTuple):
    seconds: float
    megabytes: float


def measure_command(*args: str, rounds: int = 1) -> Usage:
    """Return the median processor time and the highest peak memory of an etcdtui command."""
    command = [sys.executable, "-S", "-c", _LAUNCHER, sys.executable, "-m", "etcdtui", *args]
    outputs = [subprocess.run(command, capture_output=True, check=True).stdout for _ in range(rounds)]
    seconds, megabytes = zip(*(map(float, output.split()) for output in outputs), strict=True)
    return Usage(statistics.median(seconds), max(megabytes))


def _compare_with_verify(title: str, usage: Usage, verify: Usage, max_ratio: float) -> Iterator[Result]:
    ratio = usage.seconds / verify.seconds
    raw = [f"extract {usage.seconds:.2f} s, verify --contents {verify.seconds:.2f} s", describe_load()]
    yield Result(title, f"{ratio:.2f} × verify", f"≤ {max_ratio:g}", ratio <= max_ratio, raw)
    yield compare_memory(f"memory of {title}", usage.megabytes, MAX_MEMORY_RATIO)


def run_benchmark(directory: Path, quick: bool) -> Iterator[Result]:
    """Measure the extraction. The snapshots are kept in ``directory`` for later runs."""
    directory.mkdir(parents=True, exist_ok=True)
    rounds = 1 if quick else 3
    seconds_per_mebibyte = {}
    for size in (SMALL_MEBIBYTES, LARGE_MEBIBYTES):
        if not (path := directory / f"applications-{size}.db").exists():
            write_applications(path, size << 20)
        verify = measure_command("verify", "--contents", str(path), rounds=rounds)
        full = measure_command("extract", str(path), rounds=rounds)
        seconds_per_mebibyte[size] = full.seconds / size
        yield from _compare_with_verify(f"extract of all {size} MiB", full, verify, MAX_FULL_RATIO)
        if size == LARGE_MEBIBYTES:
            one = measure_command("extract", str(path), "-n", format_namespace(7), rounds=rounds)
            title = f"extract of one namespace from {size} MiB"
            yield from _compare_with_verify(title, one, verify, MAX_NAMESPACE_RATIO)
    growth = seconds_per_mebibyte[LARGE_MEBIBYTES] / seconds_per_mebibyte[SMALL_MEBIBYTES]
    yield Result(
        f"time per MiB of extract at {LARGE_MEBIBYTES} MiB",
        f"{growth:.2f} × that at {SMALL_MEBIBYTES} MiB",
        f"≤ {MAX_GROWTH_RATIO}",
        growth <= MAX_GROWTH_RATIO,
    )
