"""Time from the start of the process until the first frame, and until the verdict."""

from __future__ import annotations

import sys
from collections.abc import Iterator, Mapping
from pathlib import Path

from etcdtui.lab.demo import Lab
from tests.bench.launch import PANE_TITLES, make_environment, start_dashboard, time_python_startup
from tests.bench.report import Result, describe_load, format_milliseconds, median
from tests.bench.terminal import TerminalProgram

HEALTHY_VERDICT = ("HEALTHY", "3/3 healthy")
HEAVY_MODULES = ("paramiko", "kubernetes")


def run_benchmark(lab: Lab, directory: Path, quick: bool) -> Iterator[Result]:
    """Goals 4 and 5."""
    env = make_environment(directory)
    cold = None
    with start_dashboard(lab.config, env) as program:  # compiles the program and leaves an inventory
        cold = program.wait_for_text(*HEALTHY_VERDICT, timeout=30)
        cold_start_text = (
            f"{cold - program.started_at:.2f} s" if cold else f"none within 30 s: {program.get_output_tail()}"
        )
    frames, verdicts, baseline_times, missed, machine_load = [], [], [], 0, describe_load()
    for _ in range(4 if quick else 12):
        baseline_times += [time_python_startup(env) for _ in range(2)]
        with start_dashboard(lab.config, env) as program:
            frame = program.wait_for_text(*PANE_TITLES, timeout=10)
            verdict = program.wait_for_text(*HEALTHY_VERDICT, timeout=10)
            missed += frame is None or verdict is None
            if frame and verdict:
                frames.append(frame - program.started_at)
                verdicts.append(verdict - program.started_at)
    if not frames:
        yield Result("4 first frame", f"never seen, {cold_start_text}", "≤ 50 × python -c pass", None)
        return
    baseline = median(baseline_times)
    loaded = _list_heavy_imports(lab.config, directory, env)
    ratio = median(frames) / baseline
    yield Result(
        "4 first frame after the start of the process",
        f"{ratio:.1f} × python -c pass; imported by then: {', '.join(loaded) or 'neither'}",
        f"≤ 50 ×, without {' and '.join(HEAVY_MODULES)}",
        ratio <= 50 and not loaded,
        [
            format_milliseconds("first frame", frames),
            format_milliseconds("python -c pass", baseline_times),
            machine_load,
        ],
    )
    verdict_time = median(verdicts)
    yield Result(
        "5 verdict on the screen, when started again",
        f"{verdict_time:.2f} s = {verdict_time / baseline:.0f} × python -c pass",
        "≤ 2 s",
        verdict_time <= 2,
        [
            format_milliseconds("verdict", verdicts),
            f"the very first start (no inventory, nothing compiled): {cold_start_text}; never seen: "
            f"{missed} times",
            describe_load(),
        ],
    )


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
