"""The idle dashboard's CPU time against that of an earlier commit, and how often it assesses a view."""

from __future__ import annotations

import os
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path

from etcdtui.errors import EtcdTuiError
from etcdtui.lab.demo import Lab
from tests.bench import process_usage
from tests.bench.large_lab import run_large_lab
from tests.bench.launch import make_environment
from tests.bench.report import Result, describe_load
from tests.bench.steady_state import SETTLE_SECONDS
from tests.bench.terminal import TerminalProgram

REPOSITORY = Path(__file__).resolve().parents[2]
BASELINE_COMMIT = "585636e2"
MAX_CPU_RATIO = 0.6
WINDOW_SECONDS = 20  # a multiple of the interval at which the metrics and the API are read
COUNTING_SECONDS = 10
# With the real thresholds, a busy machine looks like a slow cluster, which the dashboard would profile.
STARTUP_DIRECTORY, SLOWNESS_FACTOR = "tests/support/child_startup", 100


def run_benchmark(directory: Path, member_counts: Sequence[int], quick: bool) -> Iterator[Result]:
    for members in member_counts:
        try:
            baseline = _export_baseline(directory / BASELINE_COMMIT)
            with run_large_lab(members) as lab:
                scratch = directory / f"idle-{members}"
                scratch.mkdir()
                yield _count_assessments(lab, members, scratch)  # first, as it also compiles the libraries
                yield _compare_cpu(lab, members, baseline, scratch, quick)
        except EtcdTuiError as error:
            name = f"the idle dashboard with {members} members"
            yield Result(name, f"not measured: {error}", f"≤ {MAX_CPU_RATIO} ×", None)


def _export_baseline(target: Path) -> Path:
    argv = ["git", "-C", str(REPOSITORY), "archive", BASELINE_COMMIT, "etcdtui", STARTUP_DIRECTORY]
    archive = subprocess.run(argv, capture_output=True, check=False)
    if archive.returncode:
        raise EtcdTuiError(f"git cannot export {BASELINE_COMMIT}.", "Use a clone with the full history.")
    target.mkdir(exist_ok=True)
    subprocess.run(["tar", "-x", "-C", str(target)], input=archive.stdout, check=True)
    return target


@contextmanager
def _run_idle_dashboard(
    lab: Lab, members: int, source: Path, scratch: Path, module_args: Sequence[str] = ("etcdtui",)
) -> Iterator[TerminalProgram]:
    env = make_environment(scratch.parent) | {
        "XDG_STATE_HOME": str(scratch / source.name),
        "PYTHONPATH": f"{source}{os.pathsep}{source / STARTUP_DIRECTORY}",
        "ETCDTUI_TEST_SLOWNESS_FACTOR": str(SLOWNESS_FACTOR),
    }
    # Without -P, the package in the current directory would take the place of the baseline.
    argv = [sys.executable, "-P", "-m", *module_args, "--config", str(lab.config)]
    with TerminalProgram(argv, env, columns=120, lines=36) as program:
        if program.wait_for_text(f"{members}/{members} healthy", timeout=90) is None:
            raise EtcdTuiError(f"The members were never all healthy: {program.get_output_tail()}")
        time.sleep(SETTLE_SECONDS)
        yield program
        if program.process.poll() is not None:
            raise EtcdTuiError(f"The dashboard has exited: {program.get_output_tail()}")


def _measure_core_share(program: TerminalProgram) -> float:
    before, started = process_usage.read_cpu_seconds(program.pid), time.monotonic()
    time.sleep(WINDOW_SECONDS)
    after = process_usage.read_cpu_seconds(program.pid)
    if before is None or after is None:
        raise EtcdTuiError("The CPU time cannot be read from /proc.")
    return (after - before) / (time.monotonic() - started)


def _compare_cpu(lab: Lab, members: int, baseline: Path, scratch: Path, quick: bool) -> Result:
    shares: dict[Path, list[float]] = {baseline: [], REPOSITORY: []}
    # The mirrored order cancels a steady change in the machine's load.
    for source in (baseline, REPOSITORY) if quick else (baseline, REPOSITORY, REPOSITORY, baseline):
        with _run_idle_dashboard(lab, members, source, scratch) as program:
            shares[source].append(_measure_core_share(program))
    ratio = sum(shares[REPOSITORY]) / sum(shares[baseline])
    details = [
        f"{label}: {', '.join(f'{share:.2%}' for share in shares[source])} of a core"
        for label, source in (("this version", REPOSITORY), (BASELINE_COMMIT, baseline))
    ]
    return Result(
        f"the idle dashboard with {members} members",
        f"{ratio:.2f} × the CPU of {BASELINE_COMMIT}",
        f"≤ {MAX_CPU_RATIO} ×",
        ratio <= MAX_CPU_RATIO,
        [*details, describe_load()],
    )


def _count_assessments(lab: Lab, members: int, scratch: Path) -> Result:
    calls_file = scratch / "assessments"
    module_args = ("tests.bench.counted_dashboard", str(calls_file))
    with _run_idle_dashboard(lab, members, REPOSITORY, scratch, module_args):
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
