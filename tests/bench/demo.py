"""The demo beside that of 0.5.0: its first verdict, and the steps of two drills."""

from __future__ import annotations

import json
import sys
from collections.abc import Collection, Iterator
from pathlib import Path

from tests.bench.baseline import REPOSITORY
from tests.bench.launch import make_environment
from tests.bench.outage import RELEASE
from tests.bench.report import Result, median
from tests.bench.startup import HEALTHY_VERDICT
from tests.bench.terminal import EXPECT_TIMEOUT, TerminalProgram
from tests.support.releases import extract_release

START_PART = "demo-start"
DRILL_BY_PART = {"demo-replace": "crash-loop", "demo-quorum": "quorum-lost"}
PARTS = (START_PART, *DRILL_BY_PART)
MAX_RATIO = 0.5
DRILL_TIMEOUT = 900.0
PLAYER = Path(__file__).with_name("drill_player.py")


def run_benchmark(parts: Collection[str], directory: Path, quick: bool) -> Iterator[Result]:
    directory = directory / "demo"
    directory.mkdir()
    sources = {"current": REPOSITORY, RELEASE: extract_release(RELEASE, directory)}
    if START_PART in parts:
        _compiling, *rounds = (
            {name: _time_verdict(source, directory) for name, source in sources.items()}
            for _ in range(2 if quick else 4)
        )
        medians = {name: median([seconds[name] for seconds in rounds]) for name in sources}
        yield _compare("first verdict of the demo", {name: {"start": medians[name]} for name in sources})
    for part, drill in DRILL_BY_PART.items():
        if part in parts:
            runs = {name: _time_drill(drill, source, directory) for name, source in sources.items()}
            yield _compare(f"steps of the drill {drill}", runs)


def _compare(title: str, seconds_by_version: dict[str, dict[str, float]]) -> Result:
    totals = {version: sum(seconds.values()) for version, seconds in seconds_by_version.items()}
    raw = [
        f"{version}: " + ", ".join(f"{name} {value:.1f} s" for name, value in seconds.items())
        for version, seconds in seconds_by_version.items()
    ]
    return Result.from_ratio(title, totals["current"] / totals[RELEASE], RELEASE, MAX_RATIO, raw)


def _start_python(source: Path, directory: Path, *args: str) -> TerminalProgram:
    # Without a safe path, the package in the current directory would take the place of the source.
    env = make_environment(directory) | {"PYTHONPATH": str(source), "PYTHONSAFEPATH": "1"}
    return TerminalProgram([sys.executable, *args], env, columns=120, lines=36)


def _time_verdict(source: Path, directory: Path) -> float:
    with _start_python(source, directory, "-m", "etcdtui", "demo") as program:
        seconds = program.expect_text(*HEALTHY_VERDICT) - program.started_at
        program.send("q")
        program.wait_for_exit(EXPECT_TIMEOUT)
        return seconds


def _time_drill(drill: str, source: Path, directory: Path) -> dict[str, float]:
    """Return the seconds of each procedure."""
    result_file = directory / "steps.json"
    with _start_python(source, directory, str(PLAYER), drill, str(result_file)) as program:
        program.send("\nend\n")
        program.wait_for_exit(DRILL_TIMEOUT)
        assert program.process.returncode == 0, program.text()[-3000:]
    return {name: sum(steps.values()) for name, steps in json.loads(result_file.read_text()).items()}
