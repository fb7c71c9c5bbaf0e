"""Runs this version and an earlier commit in turns, because absolute times differ between machines."""

from __future__ import annotations

import os
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from functools import cache
from pathlib import Path

from tests.bench.launch import make_environment
from tests.bench.report import Result, format_milliseconds
from tests.bench.terminal import TerminalProgram
from tests.support.releases import extract_release

REPOSITORY = Path(__file__).resolve().parents[2]
BASELINE, CURRENT = VERSIONS = ("0.5.0", "current")
# With the real thresholds, a busy machine looks like a slow cluster, which the dashboard would profile.
STARTUP_DIRECTORY, SLOWNESS_FACTOR = "tests/support/child_startup", 100
SETTLE_SECONDS = 12.0  # after the verdict, until the work of the start is over


def alternate_versions(rounds: int) -> Iterator[str]:
    """Yield both versions in each round. The mirrored order cancels a steady change in the machine's load."""
    for number in range(rounds):
        yield from reversed(VERSIONS) if number % 2 else VERSIONS


@contextmanager
def run_version(
    version: str, directory: Path, config: Path, module_args: Sequence[str] = ("etcdtui",)
) -> Iterator[TerminalProgram]:
    """Run a version's dashboard, with its own state for each lab."""
    source = REPOSITORY if version == CURRENT else _export_baseline(directory)
    env = make_environment(directory) | {
        "XDG_STATE_HOME": str(config.parent / f"state-{version}"),
        "PYTHONPATH": f"{source}{os.pathsep}{source / STARTUP_DIRECTORY}",
        "ETCDTUI_TEST_SLOWNESS_FACTOR": str(SLOWNESS_FACTOR),
    }
    # Without -P, the package in the current directory would take the place of the baseline.
    argv = [sys.executable, "-P", "-m", *module_args, "--config", str(config)]
    with TerminalProgram(argv, env, columns=120, lines=36) as program:
        yield program


def compare_times(
    name: str,
    seconds_by_version: Mapping[str, Sequence[float]],
    statistic: Callable[[Sequence[float]], float],
    max_ratio: float,
) -> Result:
    ratio = statistic(seconds_by_version[CURRENT]) / statistic(seconds_by_version[BASELINE])
    raw = [format_milliseconds(version, seconds_by_version[version]) for version in VERSIONS]
    return Result.from_ratio(name, ratio, f"the {statistic.__name__} of {BASELINE}", max_ratio, raw)


@cache
def _export_baseline(directory: Path) -> Path:
    return extract_release(BASELINE, directory, STARTUP_DIRECTORY)
