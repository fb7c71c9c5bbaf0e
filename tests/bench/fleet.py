"""The time of ``status --all`` for 20 clusters, against that of ``status`` for one of them.

All entries reach one lab through one link with the limits of a VPN. The lab does the work of all 20 clusters
on the measured machine, and needs several times the CPU of etcdtui for that. With few cores, the ratio is
therefore the lab's. The second figure is etcdtui's own cost.
"""

import json
import re
import resource
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, replace
from pathlib import Path

from etcdtui.lab.demo import Lab
from tests.bench.launch import make_measuring_environment
from tests.bench.report import Result, median
from tests.bench.vpn.link import SlowLink

CLUSTER_COUNT = 20
MAX_RATIO = 2.0


@dataclass(frozen=True, slots=True)
class TimedRun:
    seconds: float
    cpu_seconds: float  # of etcdtui and its children
    output: str


def run_benchmark(lab: Lab, directory: Path, quick: bool) -> Iterator[Result]:
    directory = directory / "fleet"
    with SlowLink() as link:
        entry = link.write_config(lab.config, directory, has_login=True).read_text()

        def time_status(count: int, *arguments: str) -> TimedRun:
            copies = (re.sub(r"(?<=\[clusters\.)lab\b", f"lab{number}", entry) for number in range(count))
            config = directory / f"{count}.toml"
            config.write_text("\n".join(copies))
            return _time_command(["--config", str(config), "status", "--json", *arguments], directory)

        time_status(2, "--all")  # compiles the program
        start_ups, singles, ones, pairs = [], [], [], []
        for _ in range(3 if quick else 7):
            start_ups.append(_time_command(["--version"], directory))
            singles.append(time_status(1))
            ones.append(time_status(1, "--all"))
            pairs.append(time_status(2, "--all"))
        fleet = time_status(CLUSTER_COUNT, "--all")  # last, because it may overload the lab
    start_up = median([run.seconds for run in start_ups])
    single = median([run.seconds for run in singles]) - start_up
    verdicts = Counter(row["verdict"] for row in json.loads(fleet.output)["clusters"])
    raw = [
        _describe_runs("start-up", start_ups),
        _describe_runs("one alone", singles),
        _describe_runs("all", [fleet]),
        f"verdicts: {dict(verdicts)}",
    ]
    name = f"status --all, {CLUSTER_COUNT} clusters"
    result = Result.from_ratio(name, (fleet.seconds - start_up) / single, "one alone", MAX_RATIO, raw)
    # A wrong answer meets no goal, however soon it comes.
    yield result if set(verdicts) == {"HEALTHY"} else replace(result, met=False)
    further = median([pair.cpu_seconds - one.cpu_seconds for one, pair in zip(ones, pairs, strict=True)])
    share = further / median([run.cpu_seconds for run in singles])
    yield Result.from_figure(
        "CPU of etcdtui for each further cluster",
        f"{further:.2f} s, {share:.2f} × that of one alone",
        _describe_runs("--all with one", ones),
        _describe_runs("--all with two", pairs),
    )


def _time_command(arguments: list[str], directory: Path) -> TimedRun:
    argv = [sys.executable, "-m", "etcdtui", *arguments]
    cpu_before, started_at = _read_child_cpu(), time.monotonic()
    result = subprocess.run(
        argv, env=make_measuring_environment(directory), stdout=subprocess.PIPE, text=True, check=False
    )
    return TimedRun(time.monotonic() - started_at, _read_child_cpu() - cpu_before, result.stdout)


def _read_child_cpu() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def _describe_runs(name: str, runs: list[TimedRun]) -> str:
    return f"{name}: " + ", ".join(f"{run.seconds:.1f} s ({run.cpu_seconds:.1f} s CPU)" for run in runs)
