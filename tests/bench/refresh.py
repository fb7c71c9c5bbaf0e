"""A refresh of a cluster over persistent connections, as in the product, and with etcdctl."""

from __future__ import annotations

import contextlib
import math
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path

from etcdtui.config import clusters
from etcdtui.etcd import commands
from etcdtui.lab.demo import Lab
from etcdtui.monitoring.cluster_state import ClusterSettings, ClusterState
from etcdtui.monitoring.hosts.connections import create_host_runner
from etcdtui.monitoring.hosts.query_host import QueryHostSelector
from etcdtui.monitoring.watchers.endpoint_watcher import EndpointWatcher
from etcdtui.openshift.host.host_output import parse_access
from etcdtui.openshift.host.host_scripts import build_access_script
from etcdtui.openshift.paths import Layout
from etcdtui.remote.ping import Ping
from etcdtui.remote.runner import Runner
from tests.bench import processes
from tests.bench.delay import LOOPBACK, delayed
from tests.bench.report import Result, load, median, milliseconds

WAY = 0.010  # seconds
PACE = 0.05  # seconds between refreshes whose CPU time is counted, so that none uses a warm cache by accident


class Talk:
    """One query host. ``refresh`` runs one round of all endpoint watchers in parallel."""

    def __init__(self, runner: Runner, name: str, layout: Layout) -> None:
        self.runner = runner
        completed = self.runner.run(build_access_script(layout), timeout=10)
        self._access = parse_access(completed.stdout, name)
        self._sudo = layout.sudo
        board = ClusterState(ClusterSettings("bench", True, False))
        selector = QueryHostSelector(board, lambda: None)
        selector.add_candidate(name, self.runner, self._access, self._sudo)
        board.set_endpoints(self._access.endpoints)
        self._watchers = [
            EndpointWatcher(url, board, selector, lambda listed, leader: None, lambda host: True)
            for url in self._access.endpoints
        ]
        self._pool = ThreadPoolExecutor(len(self._watchers))

    def refresh(self, *, members: bool = True, metrics: bool = False) -> None:
        """``members``: includes the member list of one endpoint. ``metrics``:
        includes the metrics of all members."""
        for number, watcher in enumerate(self._watchers):
            watcher._next_member_list_at = 0.0 if members and number == 0 else math.inf
            watcher._metrics._next_scrape_at = 0.0 if metrics else math.inf
        for done in [self._pool.submit(watcher.poll) for watcher in self._watchers]:
            done.result()

    def by_etcdctl(self) -> None:
        """Three commands in sequence: status, health and member list."""
        access = self._access.make_client_access(self._sudo)
        for build in (
            commands.make_endpoint_status_command,
            commands.make_endpoint_health_command,
            commands.make_member_list_command,
        ):
            completed = self.runner.run(build(access, self._access.endpoints), timeout=20)
            if not completed.ok:
                raise RuntimeError(completed.stderr_text())

    def close(self) -> None:
        for watcher in self._watchers:
            watcher.release()
        self._pool.shutdown()
        self.runner.close()


@contextlib.contextmanager
def talk(lab: Lab, port: int | None = None) -> Iterator[Talk]:
    """Queries through the first host, or through another ``port`` with the same host key."""
    cluster = clusters.load_config(lab.config).get_cluster(None)
    host, options = cluster.hosts[0], cluster.ssh
    if port is not None:
        known = Path(options.known_hosts or "").read_text()
        elsewhere = lab.directory / "known_hosts.delayed"
        elsewhere.write_text(known.replace(f"[{LOOPBACK}]:{host.port} ", f"[{LOOPBACK}]:{port} "))
        host, options = replace(host, port=port), replace(options, known_hosts=str(elsewhere))
    talking = Talk(create_host_runner(host, options), host.name, host.layout)
    try:
        for _ in range(5):
            talking.refresh()
        yield talking
    finally:
        talking.close()


def measure(lab: Lab, quick: bool) -> Iterator[Result]:
    """Goals 1 to 3."""
    with talk(lab) as talking:
        yield _wall(talking, 10 if quick else 40)
        yield _host_cpu(lab, talking, 2 if quick else 6)
    port = clusters.load_config(lab.config).get_cluster(None).hosts[0].port
    assert port is not None
    with delayed(port, WAY) as far, talk(lab, far) as talking:
        yield _far(talking, 15 if quick else 60)


def _wall(talking: Talk, rounds: int) -> Result:
    pipes, tools, busy = [], [], load()
    talking.by_etcdctl()
    for _ in range(rounds):
        pipes += [timed(talking.refresh) for _ in range(3)]
        tools.append(timed(talking.by_etcdctl))
    ratio = median(tools) / median(pipes)
    return Result(
        "1 refresh of three endpoints, warm pipes against three etcdctl",
        f"{ratio:.1f} × faster",
        "≥ 12 ×",
        ratio >= 12,
        [milliseconds("pipes", pipes), milliseconds("etcdctl", tools), busy],
    )


def _host_cpu(lab: Lab, talking: Talk, blocks: int) -> Result:
    name = "2 the same refreshes' CPU on the host outside etcd"
    servers = processes.listeners(lab.directory)
    if not servers or processes.family_seconds(servers) is None:
        return Result(name, "not measured: no OpenSSH server, or no /proc", "≤ 1/50", None)

    def spent(work: Callable[[], object], count: int) -> tuple[float, float]:
        before, mine = processes.family_seconds(servers) or 0.0, time.process_time()
        for _ in range(count):
            work()
            time.sleep(PACE)
        here = time.process_time() - mine
        time.sleep(0.2)  # time for ended processes to be reaped
        return ((processes.family_seconds(servers) or 0.0) - before) / count, here / count

    pipes, tools, pages, idle = [], [], [], []
    for _ in range(blocks):
        pipes.append(spent(talking.refresh, 60))
        tools.append(spent(talking.by_etcdctl, 5))
        pages.append(spent(lambda: talking.refresh(metrics=True), 10))
        idle.append(spent(lambda: None, 60))
    pipe, tool, page = (median([host for host, _ in some]) for some in (pipes, tools, pages))
    nothing = median([host for host, _ in idle])
    ratio = pipe / tool
    return Result(
        name,
        f"1/{1 / ratio:.0f}" if ratio > 0 else "nothing",
        "≤ 1/50",
        ratio <= 1 / 50,
        [
            f"a refresh through the pipes: {pipe * 1e3:.2f} ms of the host "
            f"({', '.join(f'{host * 1e3:.2f}' for host, _ in pipes)}; idle: {nothing * 1e3:.2f}), "
            f"{median([here for _, here in pipes]) * 1e3:.1f} ms of ours, n={60 * blocks}",
            f"three etcdctl: {tool * 1e3:.1f} ms of the host, "
            f"{median([here for _, here in tools]) * 1e3:.1f} ms of ours, n={5 * blocks}",
            f"a refresh with all metrics (every 10 s): {page * 1e3:.2f} ms of the host, "
            f"{median([here for _, here in pages]) * 1e3:.1f} ms of ours",
            load(),
        ],
    )


def _far(talking: Talk, rounds: int) -> Result:
    echo = Ping(talking.runner)
    ways, refreshes = [], []
    for _ in range(rounds):
        ways.append(echo.ping(5))
        refreshes.append(timed(talking.refresh))
    echo.close()
    way, refresh = median(ways), median(refreshes)
    goal = 1.5 * 2 * WAY + 0.015
    return Result(
        f"3 refresh {2 * WAY * 1e3:.0f} ms away",
        f"{refresh * 1e3:.1f} ms = {refresh / way:.2f} round trips",
        f"≤ {goal * 1e3:.0f} ms",
        refresh <= goal,
        [milliseconds("round trip", ways), milliseconds("refresh", refreshes), load()],
    )


def timed(work: Callable[[], object]) -> float:
    """Duration of a call in seconds."""
    began = time.perf_counter()
    work()
    return time.perf_counter() - began
