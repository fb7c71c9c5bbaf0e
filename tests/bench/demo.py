"""The demo's first verdict, and the time that a restore takes to begin in the drill power-cut."""

import json
import sys
from collections.abc import Collection, Iterator
from pathlib import Path

from etcdtui.cli.drill import EXIT_GOAL_NOT_REACHED
from tests.bench.launch import HEALTHY_VERDICT
from tests.bench.report import Result, median
from tests.support.terminal import EXPECT_TIMEOUT, TerminalProgram, make_environment

START_PART, POWER_CUT_PART = PARTS = ("demo-start", "demo-power-cut")
DRILL_TIMEOUT = 900.0
POWER_CUT_FIGURES = {"answer": "from R to its answer", "checks": "checks before the script"}


def run_benchmark(parts: Collection[str], directory: Path, quick: bool) -> Iterator[Result]:
    directory, rounds = directory / "demo", range(1 if quick else 3)
    directory.mkdir()
    if START_PART in parts:
        _time_verdict(directory)  # compiles the program
        times = [_time_verdict(directory) for _ in rounds]
        yield Result.from_times("first verdict of the demo", times, median)
    if POWER_CUT_PART in parts:
        runs = [_play_power_cut(directory) for _ in rounds]
        for key, title in POWER_CUT_FIGURES.items():
            yield Result.from_times(f"power-cut, {title}", [run[key] for run in runs], median)


def _start_python(directory: Path, *args: str) -> TerminalProgram:
    return TerminalProgram([sys.executable, *args], make_environment(directory), columns=120, lines=36)


def _time_verdict(directory: Path) -> float:
    with _start_python(directory, "-m", "etcdtui", "demo") as program:
        seconds = program.expect_text(*HEALTHY_VERDICT) - program.started_at
        program.send("q")
        program.wait_for_exit(EXPECT_TIMEOUT)
        return seconds


def _play_power_cut(directory: Path) -> dict[str, float]:
    result_file, script = directory / "result.json", Path(__file__).with_name("power_cut_player.py")
    with _start_python(directory, "-P", str(script), str(result_file)) as program:
        program.send("\nend\n")
        program.wait_for_exit(DRILL_TIMEOUT)
        # The run is left before the drill's goal.
        assert program.process.returncode == EXIT_GOAL_NOT_REACHED, program.text()[-3000:]
    return json.loads(result_file.read_text())
