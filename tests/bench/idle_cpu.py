"""The idle dashboard's CPU time against that of an earlier commit, and how often it assesses a view."""

from __future__ import annotations

import time
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from etcdtui.errors import EtcdTuiError
from etcdtui.lab.demo import Lab
from tests.bench import process_usage
from tests.bench.baseline import (
    BASELINE,
    CURRENT,
    SETTLE_SECONDS,
    VERSIONS,
    alternate_versions,
    run_version,
)
from tests.bench.large_lab import run_large_lab
from tests.bench.launch import compare_memory
from tests.bench.report import Result
from tests.bench.terminal import TerminalProgram

MAX_CPU_RATIO, MAX_MEMORY_RATIO = 1.1, 3.3
WINDOW_SECONDS = 20  # a multiple of the interval at which the metrics and the API are read
COUNTING_SECONDS = 10


def run_benchmark(directory: Path, member_counts: Sequence[int], quick: bool) -> Iterator[Result]:
    for members in member_counts:
        try:
            with run_large_lab(members) as lab:
                yield _count_assessments(lab, members, directory)  # first, as it also compiles the libraries
                yield from _compare_usage(lab, members, directory, quick)
        except EtcdTuiError as error:
            name = f"the idle dashboard with {members} members"
            yield Result(name, f"not measured: {error}", f"≤ {MAX_CPU_RATIO} ×", None)


@contextmanager
def _run_idle_dashboard(
    lab: Lab, members: int, version: str, directory: Path, module_args: Sequence[str] = ("etcdtui",)
) -> Iterator[TerminalProgram]:
    with run_version(version, directory, lab.config, module_args) as program:
        if program.wait_for_text(f"{members}/{members} healthy", timeout=90) is None:
            raise EtcdTuiError(f"The members were never all healthy: {program.get_output_tail()}")
        time.sleep(SETTLE_SECONDS)
        yield program
        if program.process.poll() is not None:
            raise EtcdTuiError(f"The dashboard has exited: {program.get_output_tail()}")


def measure_core_share(program: TerminalProgram) -> float:
    before, started = process_usage.read_cpu_seconds(program.pid), time.monotonic()
    time.sleep(WINDOW_SECONDS)
    after = process_usage.read_cpu_seconds(program.pid)
    if before is None or after is None:
        raise EtcdTuiError("The CPU time cannot be read from /proc.")
    return (after - before) / (time.monotonic() - started)


def _compare_usage(lab: Lab, members: int, directory: Path, quick: bool) -> Iterator[Result]:
    shares, megabytes = defaultdict(list), {}
    for version in alternate_versions(1 if quick else 2):
        with _run_idle_dashboard(lab, members, version, directory) as program:
            shares[version].append(measure_core_share(program))
            megabytes[version] = process_usage.read_resident_megabytes(program.pid)
    name, ratio = f"the idle dashboard with {members} members", sum(shares[CURRENT]) / sum(shares[BASELINE])
    raw = [
        f"{version}: {', '.join(f'{share:.2%}' for share in shares[version])} of a core"
        for version in VERSIONS
    ]
    yield Result.from_ratio(name, ratio, f"the CPU of {BASELINE}", MAX_CPU_RATIO, raw)
    if current_megabytes := megabytes[CURRENT]:
        yield compare_memory(f"memory of {name}", current_megabytes, MAX_MEMORY_RATIO)


def _count_assessments(lab: Lab, members: int, directory: Path) -> Result:
    calls_file = directory / "assessments"
    module_args = ("tests.bench.counted_dashboard", str(calls_file))
    with _run_idle_dashboard(lab, members, CURRENT, directory, module_args):
        startup_calls = len(calls_file.read_text().splitlines())
        time.sleep(COUNTING_SECONDS)
        calls = Counter(calls_file.read_text().splitlines()[startup_calls:])
    views = {call.split()[1] for call in calls}
    most_calls = max(calls.values(), default=0)
    return Result(
        f"assessments of one view with {members} members",
        f"at most {most_calls}",
        "1",
        most_calls == 1,
        [f"{len(views)} views were assessed in {COUNTING_SECONDS} s, by all threads together"],
    )
