"""``etcdtui space`` compared with ``verify --contents`` by CPU time, on the snapshots of ``verification``."""

from __future__ import annotations

import os
import statistics
import sys
from collections.abc import Iterator
from pathlib import Path

from tests.bench.proof import CASES, make
from tests.bench.report import Result, load
from tests.data.record import found_binaries

GOAL, MEMORY = 1.5, 300.0


def run_program(*words: str) -> tuple[float, float]:
    """Seconds of processor time, and peak memory in MB."""
    silent = [(os.POSIX_SPAWN_OPEN, 1, os.devnull, os.O_WRONLY, 0)]
    argv = [sys.executable, "-m", "etcdtui", *words]
    _, status, usage = os.wait4(os.posix_spawn(sys.executable, argv, os.environ, file_actions=silent), 0)
    if status:
        raise RuntimeError(f"etcdtui {' '.join(words)} ended with {os.waitstatus_to_exitcode(status)}")
    return usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024


def measure(folder: Path, quick: bool) -> Iterator[Result]:
    """Measure both snapshots, which are kept in ``directory`` for later runs."""
    binaries = list(found_binaries().values())[-1]
    folder.mkdir(parents=True, exist_ok=True)
    for name in CASES:
        path = make(folder, name, binaries)
        rounds = [
            (*run_program("space", str(path)), run_program("verify", "--contents", str(path))[0])
            for _ in range(1 if quick else 3)
        ]
        ours, peaks, theirs = zip(*rounds, strict=True)
        spent, beside = statistics.median(ours), statistics.median(theirs)
        title = f"space of {path.name}, {path.stat().st_size >> 20} MiB"
        raw = [f"space {spent:.2f} s, verify --contents {beside:.2f} s", load()]
        yield Result(title, f"{spent / beside:.2f} × verify", f"≤ {GOAL}", spent <= beside * GOAL, raw)
        yield Result(f"memory of {title}", f"{max(peaks):.0f} MB", f"< {MEMORY:.0f} MB", max(peaks) < MEMORY)
