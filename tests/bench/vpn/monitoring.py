"""The bytes of an idle dashboard and the time of `status`, with 500 Nodes behind the slow link."""

import json
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

from etcdtui.lab.demo import Lab
from tests.bench.launch import SETTLE_SECONDS, make_measuring_environment
from tests.bench.report import Result, describe_load
from tests.bench.vpn.large_api import serve_lab_objects
from tests.bench.vpn.link import SlowLink
from tests.rig.layout import KUBERNETES, OPENSHIFT
from tests.support.large_cluster import add_workers
from tests.support.terminal import TerminalProgram

NODE_COUNT, REQUEST_COUNT = 500, 5000
MAX_MEGABYTES_PER_MINUTE, MAX_STATUS_RATIO = 1.0, 1.5
WITH_LOGIN, SSH_ALONE = ROUTES = ("with a login", "by SSH alone")
WATCH_SECONDS = 150  # a multiple of the polling intervals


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
    if not (KUBERNETES.exists() and OPENSHIFT.exists()):
        yield Result("monitoring a large cluster", "not measured: see tests/rig/README.md", "", None)
        return
    with Lab(keys=500) as lab, serve_lab_objects(lab, directory / "large-api") as api:
        small = {route: _time_status(lab, directory, route) for route in ROUTES}
        add_workers(api, NODE_COUNT - 3, REQUEST_COUNT)
        large = {route: _time_status(lab, directory, route) for route in ROUTES}
        for route in ROUTES:
            run = large[route]
            ratio = run.seconds / small[route].seconds
            raw = [f"{run}; with 3 Nodes {small[route]}"]
            yield Result(
                f"status with {NODE_COUNT} Nodes, {route}",
                f"{ratio:.2f} × its time with 3",
                f"≤ {MAX_STATUS_RATIO} ×, and everything read",
                ratio <= MAX_STATUS_RATIO and run.verdict == "HEALTHY" and not run.not_read,
                [*raw, describe_load()],
            )
        yield from _watch_dashboards(lab, directory)


@contextmanager
def _connect(lab: Lab, parent: Path, route: str) -> Iterator[_Laptop]:
    directory = Path(tempfile.mkdtemp(prefix="monitoring-", dir=parent))
    env = make_measuring_environment(parent) | {"XDG_STATE_HOME": str(directory / "state")}
    with SlowLink() as link:
        config = link.write_config(lab.config, directory, has_login=route == WITH_LOGIN)
        config.write_text(re.sub(r"\ncontext = .*", "", config.read_text()))
        yield _Laptop(link, [sys.executable, "-P", "-m", "etcdtui", "--config", str(config)], env)


def _time_status(lab: Lab, directory: Path, route: str) -> _StatusRun:
    """Return the faster of two runs, as the first compiles the program."""
    runs = []
    for _ in range(2):
        with _connect(lab, directory, route) as laptop:
            started_at = time.monotonic()
            argv = [*laptop.argv, "status", "--json"]
            report = json.loads(
                subprocess.run(argv, env=laptop.env, stdout=subprocess.PIPE, check=False).stdout
            )
            seconds, megabytes = time.monotonic() - started_at, laptop.link.total_bytes / 1e6
        not_read = [gap["name"] or gap["source"] for gap in report["not_read"]]
        runs.append(_StatusRun(seconds, megabytes, report["verdict"], not_read))
    return min(runs)


def _watch_dashboards(lab: Lab, directory: Path) -> Iterator[Result]:
    """Run both routes side by side, each on its own link."""
    with ExitStack() as stack:
        links, programs = {}, {}
        for route in ROUTES:
            laptop = stack.enter_context(_connect(lab, directory, route))
            links[route] = laptop.link
            programs[route] = stack.enter_context(
                TerminalProgram(laptop.argv, laptop.env, columns=120, lines=36)
            )
        for program in programs.values():
            assert program.wait_for_text("3/3 healthy", timeout=90), program.get_output_tail()
        time.sleep(SETTLE_SECONDS)
        before = {route: link.total_bytes for route, link in links.items()}
        time.sleep(WATCH_SECONDS)
        for route, link in links.items():
            rate = (link.total_bytes - before[route]) / 1e6 * 60 / WATCH_SECONDS
            yield Result(
                f"the idle dashboard with {NODE_COUNT} Nodes, {route}",
                f"{rate:.2f} MB a minute, down and up",
                f"≤ {MAX_MEGABYTES_PER_MINUTE:g} MB",
                rate <= MAX_MEGABYTES_PER_MINUTE,
            )
