"""A refresh of a cluster over persistent connections, as in the product, and with etcdctl."""

import contextlib
import math
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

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
from etcdtui.remote.runner import Runner
from tests.bench import process_usage
from tests.bench.report import Result, describe_load, format_milliseconds, median

REFRESH_INTERVAL = (
    0.05  # seconds between refreshes whose CPU time is counted, so that none uses a warm cache by accident
)


class Refresher:
    """One query host. ``refresh`` runs one round of all endpoint watchers in parallel."""

    def __init__(self, runner: Runner, name: str, layout: Layout) -> None:
        self.runner = runner
        completed = self.runner.run(build_access_script(layout), timeout=10)
        self._access = parse_access(completed.stdout, name)
        self._sudo = layout.sudo
        state = ClusterState(ClusterSettings("bench", True, False))
        selector = QueryHostSelector(state, lambda: None)
        selector.add_candidate(name, self.runner, self._access, self._sudo)
        state.set_endpoints(self._access.endpoints)
        self._watchers = [
            EndpointWatcher(url, state, selector, lambda listed, leader: None, lambda host: True)
            for url in self._access.endpoints
        ]
        self._pool = ThreadPoolExecutor(len(self._watchers))

    def refresh(self, *, members: bool = True, metrics: bool = False) -> None:
        """``members``: includes the member list of one endpoint. ``metrics``:
        includes the metrics of all members."""
        for number, watcher in enumerate(self._watchers):
            watcher._next_member_list_at = 0.0 if members and number == 0 else math.inf
            watcher._metrics._next_scrape_at = 0.0 if metrics else math.inf
        for future in [self._pool.submit(watcher.poll) for watcher in self._watchers]:
            future.result()

    def refresh_with_etcdctl(self) -> None:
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
def open_refresher(lab: Lab) -> Iterator[Refresher]:
    """Queries through the first host."""
    cluster = clusters.load_config(lab.config).get_cluster(None)
    host, options = cluster.hosts[0], cluster.ssh
    refresher = Refresher(create_host_runner(host, options), host.name, host.layout)
    try:
        for _ in range(5):
            refresher.refresh()
        yield refresher
    finally:
        refresher.close()


def run_benchmark(lab: Lab, quick: bool) -> Iterator[Result]:
    with open_refresher(lab) as refresher:
        yield _measure_wall_time(refresher, 10 if quick else 40)
        yield _measure_host_cpu(lab, refresher, 2 if quick else 6)


def _measure_wall_time(refresher: Refresher, rounds: int) -> Result:
    pipe_times, etcdctl_times, machine_load = [], [], describe_load()
    refresher.refresh_with_etcdctl()
    for _ in range(rounds):
        pipe_times += [time_call(refresher.refresh) for _ in range(3)]
        etcdctl_times.append(time_call(refresher.refresh_with_etcdctl))
    ratio = median(etcdctl_times) / median(pipe_times)
    return Result(
        "refresh of three endpoints, warm pipes against three etcdctl",
        f"{ratio:.1f} × faster",
        "≥ 12 ×",
        ratio >= 12,
        [
            format_milliseconds("pipes", pipe_times),
            format_milliseconds("etcdctl", etcdctl_times),
            machine_load,
        ],
    )


def _measure_host_cpu(lab: Lab, refresher: Refresher, blocks: int) -> Result:
    name = "the same refreshes' CPU on the host outside etcd"
    servers = process_usage.find_sshd_listeners(lab.directory)
    if not servers or process_usage.read_tree_cpu_seconds(servers) is None:
        return Result(name, "not measured: no OpenSSH server, or no /proc", "≤ 1/50", None)

    def measure_cpu(work: Callable[[], object], count: int) -> tuple[float, float]:
        before, local_before = process_usage.read_tree_cpu_seconds(servers) or 0.0, time.process_time()
        for _ in range(count):
            work()
            time.sleep(REFRESH_INTERVAL)
        local = time.process_time() - local_before
        time.sleep(0.2)  # time for ended processes to be reaped
        return ((process_usage.read_tree_cpu_seconds(servers) or 0.0) - before) / count, local / count

    pipe_times, etcdctl_times, with_metrics, idle = [], [], [], []
    for _ in range(blocks):
        pipe_times.append(measure_cpu(refresher.refresh, 60))
        etcdctl_times.append(measure_cpu(refresher.refresh_with_etcdctl, 5))
        with_metrics.append(measure_cpu(lambda: refresher.refresh(metrics=True), 10))
        idle.append(measure_cpu(lambda: None, 60))
    pipe_seconds, etcdctl_seconds, metrics_seconds = (
        median([host for host, _ in samples]) for samples in (pipe_times, etcdctl_times, with_metrics)
    )
    idle_seconds = median([host for host, _ in idle])
    ratio = pipe_seconds / etcdctl_seconds
    return Result(
        name,
        f"1/{1 / ratio:.0f}" if ratio > 0 else "nothing",
        "≤ 1/50",
        ratio <= 1 / 50,
        [
            f"a refresh through the pipes: {pipe_seconds * 1e3:.2f} ms of the host "
            f"({', '.join(f'{host * 1e3:.2f}' for host, _ in pipe_times)}; idle: {idle_seconds * 1e3:.2f}), "
            f"{median([local for _, local in pipe_times]) * 1e3:.1f} ms of ours, n={60 * blocks}",
            f"three etcdctl: {etcdctl_seconds * 1e3:.1f} ms of the host, "
            f"{median([local for _, local in etcdctl_times]) * 1e3:.1f} ms of ours, n={5 * blocks}",
            f"a refresh with all metrics (every 10 s): {metrics_seconds * 1e3:.2f} ms of the host, "
            f"{median([local for _, local in with_metrics]) * 1e3:.1f} ms of ours",
            describe_load(),
        ],
    )


def time_call(work: Callable[[], object]) -> float:
    """Duration of a call in seconds."""
    started = time.perf_counter()
    work()
    return time.perf_counter() - started
