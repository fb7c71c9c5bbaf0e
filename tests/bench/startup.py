"""Time from the start of the process until the first frame, and until the verdict."""

from __future__ import annotations

import re
import sys
from collections import defaultdict
from collections.abc import Iterator, Mapping
from pathlib import Path

from etcdtui.lab.demo import Lab
from tests.bench.baseline import (
    CURRENT,
    VERSIONS,
    alternate_versions,
    compare_times,
    run_version,
)
from tests.bench.launch import (
    PANE_TITLES,
    make_environment,
    time_empty_app,
)
from tests.bench.report import Result, format_milliseconds, median
from tests.bench.terminal import TerminalProgram

HEALTHY_VERDICT = (re.compile("HEALTHY|WARNING"), "3/3 healthy")  # a lab without a backup gets a warning
HEAVY_MODULES = ("paramiko", "kubernetes")
MAX_FRAME_RATIO = 1.5  # of an empty Textual app
MAX_VERDICT_RATIO = 1.0  # of the baseline


def run_benchmark(lab: Lab, directory: Path, quick: bool) -> Iterator[Result]:
    env = make_environment(directory)
    for version in VERSIONS:  # compiles the program and leaves an inventory
        with run_version(version, directory, lab.config) as program:
            program.expect_text(*HEALTHY_VERDICT)
    time_empty_app(env)  # compiles whatever only the empty app imports
    frames, empty_frames, verdicts = [], [], defaultdict(list)
    for version in alternate_versions(6 if quick else 16):
        with run_version(version, directory, lab.config) as program:
            verdicts[version].append(program.expect_text(*HEALTHY_VERDICT) - program.started_at)
        if version == CURRENT:
            frames.append(program.expect_text(*PANE_TITLES) - program.started_at)
            empty_frames.append(time_empty_app(env))
    loaded = _list_heavy_imports(lab.config, directory, env)
    frame_ratio = median(frames) / median(empty_frames)
    yield Result(
        "first frame",
        f"{frame_ratio:.2f} × an empty Textual app; imported by then: {', '.join(loaded) or 'neither'}",
        f"≤ {MAX_FRAME_RATIO:g} ×, without {' and '.join(HEAVY_MODULES)}",
        frame_ratio <= MAX_FRAME_RATIO and not loaded,
        [format_milliseconds("first frame", frames), format_milliseconds("empty Textual app", empty_frames)],
    )
    yield compare_times("first verdict", verdicts, median, MAX_VERDICT_RATIO)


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
