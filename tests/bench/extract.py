"""``etcdtui extract`` of one namespace and of everything, by processor time and peak memory.

The snapshot has 1 GiB of applications.
"""

import statistics
import subprocess
import sys
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import NamedTuple

from tests.bench.application_objects import format_namespace, write_applications
from tests.bench.report import Result

SNAPSHOT_BYTES = 1 << 30
# A process inherits the peak memory of its parent, so a small one starts the program.
_LAUNCHER = """
import resource, subprocess, sys
assert subprocess.call(sys.argv[1:], stdout=subprocess.DEVNULL) in (0, 1)  # 1 reports a warning
usage = resource.getrusage(resource.RUSAGE_CHILDREN)
print(usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024)
"""


class Usage(NamedTuple):
    seconds: float
    megabytes: float


def measure_command(*args: str, rounds: int = 1, env: Mapping[str, str] | None = None) -> Usage:
    """Return the median processor time and the highest peak memory of an etcdtui command."""
    command = [sys.executable, "-S", "-c", _LAUNCHER, sys.executable, "-m", "etcdtui", *args]
    outputs = [subprocess.check_output(command, env=env) for _ in range(rounds)]
    seconds, megabytes = zip(*(map(float, output.split()) for output in outputs), strict=True)
    return Usage(statistics.median(seconds), max(megabytes))


def run_benchmark(directory: Path, quick: bool) -> Iterator[Result]:
    """The snapshot is kept in ``directory`` for later runs."""
    directory.mkdir(parents=True, exist_ok=True)
    if not (path := directory / "applications.db").exists():
        write_applications(path, SNAPSHOT_BYTES)
    for name, args in (("all", ()), ("one namespace", ("-n", format_namespace(7)))):
        usage = measure_command("extract", str(path), *args, rounds=1 if quick else 3)
        measured = f"{usage.seconds:.1f} s of CPU, in {usage.megabytes:.0f} MB"
        yield Result.from_figure(f"extract of {name} from 1 GiB", measured)
