"""The bytes of an idle dashboard and the time of `status`, with 500 Nodes behind the slow link."""

from __future__ import annotations

import json
import os
import re
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

from etcdtui.lab.demo import Lab
from tests.bench.baseline import CURRENT, REPOSITORY, SETTLE_SECONDS, SLOWNESS_FACTOR, STARTUP_DIRECTORY
from tests.bench.launch import make_environment
from tests.bench.report import Result, describe_load
from tests.bench.terminal import TerminalProgram
from tests.bench.vpn.large_api import add_workers, serve_lab_objects
from tests.bench.vpn.link import SlowLink
from tests.rig.layout import KUBERNETES, OPENSHIFT
from tests.support.releases import extract_release

PREVIOUS = "0.6.0"
NODE_COUNT, REQUEST_COUNT = 500, 5000
MAX_MEGABYTES_PER_MINUTE, MAX_STATUS_RATIO, MAX_DETECTION_SECONDS = 1.0, 1.5, 2.0
WITH_LOGIN, SSH_ALONE = ROUTES = ("with a login", "by SSH alone")
FAULTY_NODE = "masternode3"


@dataclass(frozen=True)
class _Laptop:
    link: SlowLink
    argv: list[str]
    env: dict[str, str]


@dataclass(frozen=True, order=True)
class _StatusRun:
    seconds: float
    megabytes: float
    verdict: str
    not_read: list[str]

    def __str__(self) -> str:
        gaps = f"not read: {', '.join(self.not_read)}" if self.not_read else "everything read"
        return f"{self.seconds:.1f} s, {self.megabytes:.2f} MB, {self.verdict}, {gaps}"


def run_benchmark(directory: Path, quick: bool) -> Iterator[Result]:
    """A quick run leaves out the previous version."""
    if not (KUBERNETES.exists() and OPENSHIFT.exists()):
        yield Result("monitoring a large cluster", "not measured: see tests/rig/README.md", "", None)
        return
    versions = (CURRENT,) if quick else (PREVIOUS, CURRENT)
    cases = [(version, route) for version in versions for route in ROUTES]
    with Lab(keys=500) as lab, serve_lab_objects(lab, directory / "large-api") as api:
        small = {case: _time_status(lab, directory, *case, count=2) for case in cases}  # the first compiles
        add_workers(api, NODE_COUNT - 3, REQUEST_COUNT)
        large = {
            case: _time_status(lab, directory, *case, count=2 if CURRENT in case else 1) for case in cases
        }
        for route in ROUTES:
            run = large[CURRENT, route]
            ratio = run.seconds / small[CURRENT, route].seconds
            raw = [f"{v}: {large[v, route]}; with 3 Nodes {small[v, route]}" for v in versions]
            yield Result(
                f"status with {NODE_COUNT} Nodes, {route}",
                f"{ratio:.2f} × its time with 3",
                f"≤ {MAX_STATUS_RATIO} ×, and everything read",
                ratio <= MAX_STATUS_RATIO and run.verdict == "HEALTHY" and not run.not_read,
                [*raw, describe_load()],
            )
        for version in versions:
            yield from _watch_dashboards(lab, directory, version)


@contextmanager
def _connect(lab: Lab, parent: Path, version: str, route: str) -> Iterator[_Laptop]:
    directory = Path(tempfile.mkdtemp(prefix="monitoring-", dir=parent))
    source = REPOSITORY if version == CURRENT else parent / version
    if not (source / STARTUP_DIRECTORY).exists():
        extract_release(version, parent, STARTUP_DIRECTORY)
    env = make_environment(parent) | {
        "XDG_STATE_HOME": str(directory / "state"),
        "PYTHONPATH": f"{source}{os.pathsep}{source / STARTUP_DIRECTORY}",
        "ETCDTUI_TEST_SLOWNESS_FACTOR": str(SLOWNESS_FACTOR),
    }
    with SlowLink() as link:
        config = link.write_config(lab.config, directory, has_login=route == WITH_LOGIN)
        config.write_text(re.sub(r"\ncontext = .*", "", config.read_text()))
        yield _Laptop(link, [sys.executable, "-P", "-m", "etcdtui", "--config", str(config)], env)


def _time_status(lab: Lab, directory: Path, version: str, route: str, count: int) -> _StatusRun:
    """Return the fastest run."""
    runs = []
    for _ in range(count):
        with _connect(lab, directory, version, route) as laptop:
            started_at = time.monotonic()
            argv = [*laptop.argv, "status", "--json"]
            report = json.loads(
                subprocess.run(argv, env=laptop.env, stdout=subprocess.PIPE, check=False).stdout
            )
            seconds, megabytes = time.monotonic() - started_at, laptop.link.total_bytes / 1e6
        not_read = [gap["name"] or gap["source"] for gap in report["not_read"]]
        runs.append(_StatusRun(seconds, megabytes, report["verdict"], not_read))
    return min(runs)


def _watch_dashboards(lab: Lab, directory: Path, version: str) -> Iterator[Result]:
    """Run both routes side by side, each on its own link."""
    is_current = version == CURRENT
    seconds = 150 if is_current else 30  # multiples of the polling intervals
    with ExitStack() as stack:
        links, programs = {}, {}
        for route in ROUTES:
            laptop = stack.enter_context(_connect(lab, directory, version, route))
            links[route] = laptop.link
            programs[route] = stack.enter_context(
                TerminalProgram(laptop.argv, laptop.env, columns=120, lines=36)
            )
        for program in programs.values():
            assert program.wait_for_text("3/3 healthy", timeout=90), program.get_output_tail()
        time.sleep(SETTLE_SECONDS)
        before = {route: link.total_bytes for route, link in links.items()}
        time.sleep(seconds)
        for route, link in links.items():
            rate = (link.total_bytes - before[route]) / 1e6 * 60 / seconds
            yield Result(
                f"the idle dashboard ({version}) with {NODE_COUNT} Nodes, {route}",
                f"{rate:.2f} MB a minute, down and up",
                f"≤ {MAX_MEGABYTES_PER_MINUTE:g} MB" if is_current else "",
                rate <= MAX_MEGABYTES_PER_MINUTE if is_current else None,
            )
        if is_current:
            yield from _time_detection(lab, programs)


def _time_detection(lab: Lab, programs: dict[str, TerminalProgram]) -> Iterator[Result]:
    pid = json.loads(lab.run_action("status"))["nodes"][FAULTY_NODE]["pid"]
    positions = {route: program.get_position() for route, program in programs.items()}
    killed_at = time.monotonic()
    os.kill(pid, signal.SIGKILL)
    lab.run_action("stop", FAULTY_NODE)  # so that it is not restarted
    for route, program in programs.items():
        seconds = program.expect_text(re.compile("[0-2]/3 healthy"), since=positions[route]) - killed_at
        yield Result(
            f"a killed member is on the screen, {route}",
            f"{seconds:.2f} s",
            f"≤ {MAX_DETECTION_SECONDS:g} s",
            seconds <= MAX_DETECTION_SECONDS,
            [describe_load()],
        )
