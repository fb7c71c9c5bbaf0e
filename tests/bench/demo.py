"""The demo beside that of a release: its first verdict, and the steps of three drills."""

from __future__ import annotations

import json
import sys
from collections.abc import Collection, Iterator
from pathlib import Path

from tests.bench.baseline import REPOSITORY
from tests.bench.launch import make_environment
from tests.bench.report import Result, median
from tests.bench.startup import HEALTHY_VERDICT
from tests.bench.terminal import EXPECT_TIMEOUT, TerminalProgram
from tests.support.releases import extract_release

RELEASE, POWER_CUT_RELEASE = "0.5.0", "0.7.0"
START_PART, POWER_CUT_PART = "demo-start", "demo-power-cut"
DRILL_BY_PART = {"demo-replace": "crash-loop", "demo-quorum": "quorum-lost"}
PARTS = (START_PART, *DRILL_BY_PART, POWER_CUT_PART)
MAX_RATIO = 0.5
DRILL_TIMEOUT = 900.0
POWER_CUT_GOALS = (("answer", "from R to its answer", 1 / 4), ("checks", "checks before the script", 1 / 8))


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
    if POWER_CUT_PART in parts:
        yield from _measure_power_cut(directory, 1 if quick else 3)


def _measure_power_cut(directory: Path, round_count: int) -> Iterator[Result]:
    sources = {"current": REPOSITORY, POWER_CUT_RELEASE: extract_release(POWER_CUT_RELEASE, directory)}
    rounds = [
        {name: _play(source, directory, "power_cut_player.py") for name, source in sources.items()}
        for _ in range(round_count)
    ]
    for key, title, max_ratio in POWER_CUT_GOALS:
        seconds = {name: [results[name][key] for results in rounds] for name in sources}
        raw = [f"{name}: {', '.join(f'{value:.1f}' for value in seconds[name])} s" for name in sources]
        ratio = median(seconds["current"]) / median(seconds[POWER_CUT_RELEASE])
        yield Result.from_ratio(f"power-cut, {title}", ratio, POWER_CUT_RELEASE, max_ratio, raw)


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
    runs = _play(source, directory, "drill_player.py", drill)
    return {name: sum(steps.values()) for name, steps in runs.items()}


def _play(source: Path, directory: Path, player: str, *args: str) -> dict:
    result_file, script = directory / "result.json", Path(__file__).with_name(player)
    with _start_python(source, directory, str(script), *args, str(result_file)) as program:
        program.send("\nend\n")
        program.wait_for_exit(DRILL_TIMEOUT)
        assert program.process.returncode == 0, program.text()[-3000:]
    return json.loads(result_file.read_text())
