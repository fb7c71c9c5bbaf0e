"""CPU time on the hosts while the dashboard monitors the cluster,
including logins, all started programs, and what etcd takes to answer."""

import json
import time
from collections.abc import Iterator, Mapping
from pathlib import Path

from etcdtui.lab.demo import Lab
from tests.bench import process_usage
from tests.bench.launch import HEALTHY_VERDICT, SETTLE_SECONDS, start_dashboard
from tests.bench.report import Result

POLL_INTERVAL = 15.0  # seconds
MAX_CPU_RATIO = 0.25  # of the host's idle etcd


def run_benchmark(lab: Lab, directory: Path, quick: bool) -> Iterator[Result]:
    """etcd's overhead is its CPU while monitored, minus the mean of before and after."""
    name, goal = "CPU on the busiest host while it is watched", f"≤ {MAX_CPU_RATIO:g} ×"
    etcd_pids = {node: host["pid"] for node, host in json.loads(lab.run_action("status"))["nodes"].items()}
    span = POLL_INTERVAL * (2 if quick else 8)
    before = measure_shares(lab, etcd_pids, span / 2)
    with start_dashboard(lab.config, directory) as program:
        if program.wait_for_text(*HEALTHY_VERDICT, timeout=20) is None:
            yield Result(name, f"no verdict: {program.get_output_tail()}", goal, None)
            return
        time.sleep(SETTLE_SECONDS)
        watched = measure_shares(lab, etcd_pids, span)
    after = measure_shares(lab, etcd_pids, span / 2)
    if not any(ssh for ssh, _ in watched.values()):
        yield Result(name, "not measured: no OpenSSH server, or no /proc", goal, None)
        return
    costs, raw = [], []
    for node, (ssh, etcd) in watched.items():
        (_, first), (_, last) = before[node], after[node]
        idle = (first + last) / 2
        extra = etcd - idle
        costs.append((ssh + extra, idle))
        raw.append(
            f"{node}: SSH and its children {ssh * 1e3:.1f}, etcd's extra {extra * 1e3:.1f} "
            f"(unwatched {first * 1e3:.1f} before, {last * 1e3:.1f} after)"
        )
    cost, idle = max(costs)
    raw.append(f"in ms a second, over {span:.0f} s")
    yield Result.from_ratio(name, cost / idle, "its idle etcd", MAX_CPU_RATIO, raw)


def measure_shares(lab: Lab, etcd_pids: Mapping[str, int], span: float) -> dict[str, tuple[float, float]]:
    """For each host the share of a core that its SSH server with all children takes, and its etcd."""

    def read(node: str) -> tuple[float, float]:
        servers = process_usage.find_sshd_listeners(lab.directory / "nodes" / node)
        return process_usage.read_tree_cpu_seconds(servers) or 0.0, process_usage.read_cpu_seconds(
            etcd_pids[node]
        ) or 0.0

    first, started = {node: read(node) for node in etcd_pids}, time.monotonic()
    time.sleep(span)
    last, elapsed = {node: read(node) for node in etcd_pids}, time.monotonic() - started
    return {
        node: ((last[node][0] - ssh) / elapsed, (last[node][1] - etcd) / elapsed)
        for node, (ssh, etcd) in first.items()
    }
