"""CPU time on the hosts while the dashboard monitors the cluster,
including logins, all started programs, and what etcd takes to answer."""

from __future__ import annotations

import json
import time
from collections.abc import Iterator, Mapping
from pathlib import Path

from etcdtui.lab.demo import Lab
from tests.bench import processes
from tests.bench.program import dashboard, environment
from tests.bench.report import Result, load
from tests.bench.start import VERDICT

FIRST = 20.0  # until every host has been polled once
ROUND = 15.0  # seconds
GOAL = 0.005


def measure(lab: Lab, folder: Path, quick: bool) -> Iterator[Result]:
    """Measure goal 8. etcd's overhead is its CPU while monitored, minus the mean of before and after."""
    name, goal = "8 CPU on the busiest host while it is watched", f"≤ {GOAL * 1e3:g} ms a second"
    etcds = {node: host["pid"] for node, host in json.loads(lab.run_action("status"))["nodes"].items()}
    span = ROUND * (2 if quick else 8)
    before = _measure_shares(lab, etcds, span / 2)
    with dashboard(lab.config, environment(folder)) as program:
        if program.when(*VERDICT, timeout=20) is None:
            yield Result(name, f"no verdict: {program.last_words()}", goal, None)
            return
        time.sleep(FIRST)
        watched = _measure_shares(lab, etcds, span)
    after = _measure_shares(lab, etcds, span / 2)
    if not any(ssh for ssh, _ in watched.values()):
        yield Result(name, "not measured: no OpenSSH server, or no /proc", goal, None)
        return
    costs, raw = [], []
    for node, (ssh, etcd) in watched.items():
        (_, first), (_, last) = before[node], after[node]
        extra = etcd - (first + last) / 2
        costs.append(ssh + extra)
        raw.append(
            f"{node}: SSH and its children {ssh * 1e3:.1f}, etcd's extra {extra * 1e3:.1f} "
            f"(unwatched {first * 1e3:.1f} before, {last * 1e3:.1f} after)"
        )
    most = max(costs)
    yield Result(
        name, f"{most * 1e3:.1f} ms a second", goal, most <= GOAL, [*raw, f"over {span:.0f} s", load()]
    )


def _measure_shares(lab: Lab, etcds: Mapping[str, int], span: float) -> dict[str, tuple[float, float]]:
    """For each host the share of a core that its SSH server with all children takes, and its etcd."""

    def read(node: str) -> tuple[float, float]:
        servers = processes.listeners(lab.directory / "nodes" / node)
        return processes.family_seconds(servers) or 0.0, processes.seconds(etcds[node]) or 0.0

    first, began = {node: read(node) for node in etcds}, time.monotonic()
    time.sleep(span)
    last, took = {node: read(node) for node in etcds}, time.monotonic() - began
    return {
        node: ((last[node][0] - ssh) / took, (last[node][1] - etcd) / took)
        for node, (ssh, etcd) in first.items()
    }
