"""Time from the start of the process until a key acts, and until the verdict."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

from etcdtui.lab.demo import Lab
from tests.bench.baseline import CURRENT, run_version
from tests.bench.launch import make_environment, time_empty_app
from tests.bench.report import Result, format_milliseconds, median

HEALTHY_VERDICT = (re.compile("HEALTHY|WARNING"), "3/3 healthy")  # a lab without a backup gets a warning
MAX_KEY_RATIO, MAX_VERDICT_RATIO = 2.5, 3.5  # of an empty Textual app
REFERENCE = "an empty Textual app"


def run_benchmark(lab: Lab, directory: Path, quick: bool) -> Iterator[Result]:
    env = make_environment(directory)
    _time_verdict(lab, directory)  # compiles the program and leaves an inventory
    time_empty_app(env)  # compiles whatever only the empty app imports
    rounds = [
        (_time_first_key(lab, directory), _time_verdict(lab, directory), time_empty_app(env))
        for _ in range(6 if quick else 16)
    ]
    keys, verdicts, empty_frames = zip(*rounds, strict=True)
    unit = median(empty_frames)
    raw = [format_milliseconds("keys act", keys), format_milliseconds(REFERENCE, empty_frames)]
    yield Result.from_ratio("keys act", median(keys) / unit, REFERENCE, MAX_KEY_RATIO, raw)
    raw = [format_milliseconds("first verdict", verdicts)]
    yield Result.from_ratio("first verdict", median(verdicts) / unit, REFERENCE, MAX_VERDICT_RATIO, raw)


def _time_first_key(lab: Lab, directory: Path) -> float:
    """Return the seconds until the effect of keys that are typed at once."""
    with run_version(CURRENT, directory, lab.config) as program:
        program.send(":zqxj")
        # The terminal's own echo has the same text, but comes before the panes.
        return program.expect_text(re.compile("1 Members.*:zqxj", re.DOTALL)) - program.started_at


def _time_verdict(lab: Lab, directory: Path) -> float:
    with run_version(CURRENT, directory, lab.config) as program:
        return program.expect_text(*HEALTHY_VERDICT) - program.started_at
