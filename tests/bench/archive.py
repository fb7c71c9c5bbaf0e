"""The size of the archive from `.ci/bundle`, and its start against that of this virtual environment."""

import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

from etcdtui.lab.demo import Lab
from tests.bench.launch import HEALTHY_VERDICT
from tests.bench.report import Result, format_milliseconds, median
from tests.support.releases import ROOT
from tests.support.terminal import TerminalProgram, make_environment

MAX_MEGABYTES, MAX_RATIO = 70, 1.2


def run_benchmark(directory: Path, quick: bool) -> Iterator[Result]:
    archive = ROOT / subprocess.check_output([ROOT / ".ci/bundle"], text=True).splitlines()[-1]
    megabytes = archive.stat().st_size / 1e6
    yield Result("archive", f"{megabytes:.0f} MB", f"≤ {MAX_MEGABYTES} MB", megabytes <= MAX_MEGABYTES)
    subprocess.run(["tar", "-xzf", archive, "-C", directory], check=True)
    commands = {
        "archive": [str(directory / archive.name.removesuffix(".tar.gz") / "etcdtui")],
        "virtual environment": [sys.executable, "-m", "etcdtui"],
    }
    times: dict[str, list[float]] = {name: [] for name in commands}
    with Lab() as lab:
        for _ in range(1 + (6 if quick else 16)):
            for name, command in commands.items():
                times[name].append(_time_verdict([*command, "--config", str(lab.config)], directory))
    times = {name: seconds[1:] for name, seconds in times.items()}  # the first start fills the caches
    ratio = median(times["archive"]) / median(times["virtual environment"])
    raw = [format_milliseconds(name, seconds) for name, seconds in times.items()]
    yield Result.from_ratio("the archive's first verdict", ratio, "a virtual environment", MAX_RATIO, raw)


def _time_verdict(command: list[str], directory: Path) -> float:
    with TerminalProgram(command, make_environment(directory), columns=120, lines=36) as program:
        return program.expect_text(*HEALTHY_VERDICT) - program.started_at
