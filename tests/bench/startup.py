"""Time from the start of the process until the first frame, until keys act, and until the verdict."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

from etcdtui.lab.demo import Lab
from tests.bench.baseline import CURRENT, run_version
from tests.bench.launch import FOOTER_TEXT, PANE_TITLES, make_environment, time_empty_app
from tests.bench.report import Result, format_milliseconds, median

HEALTHY_VERDICT = (re.compile("HEALTHY|WARNING"), "3/3 healthy")  # a lab without a backup gets a warning
MAX_FRAME_RATIO, MAX_VERDICT_RATIO = 1.4, 3.5  # of an empty Textual app
REFERENCE = "an empty Textual app"


def run_benchmark(lab: Lab, directory: Path, quick: bool) -> Iterator[Result]:
    env = make_environment(directory)
    _time_start(lab, directory)  # compiles the program and leaves an inventory
    time_empty_app(env)  # compiles whatever only the empty app imports
    rounds = [(*_time_start(lab, directory), time_empty_app(env)) for _ in range(6 if quick else 16)]
    frames, footers, verdicts, empty_frames = zip(*rounds, strict=True)
    unit = median(empty_frames)
    raw = [
        format_milliseconds("first frame", frames),
        format_milliseconds(REFERENCE, empty_frames),
        format_milliseconds("keys act", footers) + f"; {median(footers) / unit:.2f} ×",
    ]
    yield Result.from_ratio("first frame", median(frames) / unit, REFERENCE, MAX_FRAME_RATIO, raw)
    raw = [format_milliseconds("first verdict", verdicts)]
    yield Result.from_ratio("first verdict", median(verdicts) / unit, REFERENCE, MAX_VERDICT_RATIO, raw)


def _time_start(lab: Lab, directory: Path) -> list[float]:
    """Return the seconds until the panes' outline, the footer and the verdict appear."""
    with run_version(CURRENT, directory, lab.config) as program:
        program.expect_text(*HEALTHY_VERDICT)
        stages = (PANE_TITLES, (FOOTER_TEXT,), HEALTHY_VERDICT)
        return [program.expect_text(*texts) - program.started_at for texts in stages]
