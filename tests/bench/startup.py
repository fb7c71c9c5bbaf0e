"""Time from the start of the process until the first frame, and until the verdict.

Both are compared with the first frame of an empty Textual app, which is started in turns with the dashboard.
"""

from __future__ import annotations

import sys
from collections.abc import Iterator, Mapping
from pathlib import Path

from etcdtui.lab.demo import Lab
from tests.bench.launch import EMPTY_APP_TEXT, PANE_TITLES, make_environment, start_dashboard, start_empty_app
from tests.bench.report import Result, describe_load, format_milliseconds, median
from tests.bench.terminal import TerminalProgram

HEALTHY_VERDICT = ("HEALTHY", "3/3 healthy")
HEAVY_MODULES = ("paramiko", "kubernetes")
MAX_FRAME_RATIO, MAX_VERDICT_RATIO = 1.5, 3.0
START_TIMEOUT = 30.0  # seconds


def run_benchmark(lab: Lab, directory: Path, quick: bool) -> Iterator[Result]:
    """Goals 4 and 5."""
    env = make_environment(directory)
    frame_goal = f"≤ {MAX_FRAME_RATIO:g} ×, without {' and '.join(HEAVY_MODULES)}"
    with start_dashboard(lab.config, env) as program:  # compiles the program and leaves an inventory
        cold = program.wait_for_text(*HEALTHY_VERDICT, timeout=START_TIMEOUT)
        cold_start_text = (
            f"{cold - program.started_at:.2f} s" if cold else f"no verdict: {program.get_output_tail()}"
        )
    _time_empty_app(env)  # compiles whatever only the empty app imports
    frames, verdicts, baseline_times, missed, machine_load = [], [], [], 0, describe_load()
    for _ in range(4 if quick else 12):
        empty_app_seconds = _time_empty_app(env)
        with start_dashboard(lab.config, env) as program:
            frame = program.wait_for_text(*PANE_TITLES, timeout=START_TIMEOUT)
            verdict = program.wait_for_text(*HEALTHY_VERDICT, timeout=START_TIMEOUT)
        if frame is None or verdict is None or empty_app_seconds is None:
            missed += 1
            continue
        baseline_times.append(empty_app_seconds)
        frames.append(frame - program.started_at)
        verdicts.append(verdict - program.started_at)
    if not frames:
        yield Result("4 first frame", f"never seen, {cold_start_text}", frame_goal, None)
        return
    baseline = median(baseline_times)
    loaded = _list_heavy_imports(lab.config, directory, env)
    frame_ratio, verdict_ratio = median(frames) / baseline, median(verdicts) / baseline
    yield Result(
        "4 first frame after the start of the process",
        f"{frame_ratio:.2f} × an empty Textual app; imported by then: {', '.join(loaded) or 'neither'}",
        frame_goal,
        frame_ratio <= MAX_FRAME_RATIO and not loaded,
        [
            format_milliseconds("first frame", frames),
            format_milliseconds("empty Textual app", baseline_times),
            machine_load,
        ],
    )
    yield Result(
        "5 verdict on the screen, when started again",
        f"{verdict_ratio:.2f} × the first frame of an empty Textual app",
        f"≤ {MAX_VERDICT_RATIO:g} ×",
        verdict_ratio <= MAX_VERDICT_RATIO,
        [
            format_milliseconds("verdict", verdicts),
            f"the very first start (no inventory, nothing compiled): {cold_start_text}; never seen: "
            f"{missed} times",
            describe_load(),
        ],
    )


def _time_empty_app(env: Mapping[str, str]) -> float | None:
    """Return the seconds until the first frame of an empty Textual app, or None if it shows none."""
    with start_empty_app(env) as program:
        frame = program.wait_for_text(EMPTY_APP_TEXT, timeout=START_TIMEOUT)
    return None if frame is None else frame - program.started_at


def _list_heavy_imports(config: Path, directory: Path, env: Mapping[str, str]) -> list[str]:
    """Slow modules that are loaded before the first frame."""
    modules_file = directory / "modules"
    argv = [sys.executable, "-m", "tests.bench.first_frame", str(config), str(modules_file)]
    with TerminalProgram(argv, env, columns=120, lines=36) as program:
        program.wait_for_exit(15)
    names = (
        set(modules_file.read_text().split())
        if modules_file.exists()
        else {"no list was written, so perhaps all"}
    )
    return [name for name in (*HEAVY_MODULES, *(n for n in names if " " in n)) if name in names]
