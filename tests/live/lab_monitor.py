"""A lab together with the Cluster that monitors it."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from etcdtui.config import clusters
from etcdtui.model.cluster.health import ClusterHealth, HealthLevel, MemberHealth
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.model.findings.finding import Finding
from etcdtui.monitoring import Cluster
from tests.live.labs import Lab
from tests.support.waiting import WAIT_TIMEOUT, poll_until

MIN_ROW_UPDATES = 3  # updates of a row until it counts as monitored


@dataclass(frozen=True)
class ObservedState:
    """State of a cluster at one instant, with verdict and findings."""

    view: ClusterView
    health: ClusterHealth
    findings: tuple[Finding, ...]

    def member(self, name: str) -> MemberHealth:
        return next(row for row in self.health.members if row.member.name == name)

    def get_finding(self, key: str) -> Finding:
        matches = [f for f in self.findings if f.key.startswith(key)]
        assert matches, [(f.key, f.summary) for f in self.findings]
        return matches[0]


class LabMonitor:
    def __init__(self, lab: Lab, cluster: Cluster, state: Path, voters: int = 3) -> None:
        self.lab, self.cluster, self.state, self.voters = lab, cluster, state, voters

    def observe(self) -> ObservedState:
        view = self.cluster.view()
        health = assess_cluster_health(view)
        return ObservedState(view, health, collect_findings(view, health))

    def wait_until(self, condition: Callable[[ObservedState], bool]) -> ObservedState:
        """Wait for the first state that meets the condition, and return it."""
        return poll_until(
            lambda: observed if condition(observed := self.observe()) else None, self._describe_timeout
        )

    def _describe_timeout(self) -> str:
        observed = self.observe()
        return (
            f"it did not come true: {observed.health.level.label} {observed.health.summary} "
            f"{[(r.member.name, r.state.value, str(r.problem)) for r in observed.health.members]} "
            f"{[(h.name, str(h.link.problem)) for h in observed.view.hosts]} {observed.view.api.problem}"
        )

    def wait_until_healthy(self) -> ObservedState:
        """Wait until everything is healthy, including the operator's report, based on current data."""
        tries = iter(range(10_000))

        def is_healthy(observed: ObservedState) -> bool:
            if next(tries) % 30 == 29:
                self.cluster.refresh()
            api = observed.view.api
            report = api.value.seen_etcd_operator.member_report if api.value and api.problem is None else None
            return (
                observed.health.level is HealthLevel.HEALTHY
                and observed.health.source == "etcd"
                and len(observed.health.members) == self.voters
                and all(host.link.problem is None for host in observed.view.hosts)
                and all(host.facts.value is not None for host in observed.view.hosts)
                and report is not None
                and report.available == self.voters
            )

        return self.wait_until(is_healthy)

    def wait_for_row_updates(self, names: set[str]) -> None:
        """Wait until the rows of these members have been updated repeatedly."""
        read_times: dict[str, set[float]] = {name: set() for name in names}

        def has_enough_updates(observed: ObservedState) -> bool:
            for row in observed.health.members:
                if row.member.name in names and row.endpoint and row.endpoint.status.read_at:
                    read_times[row.member.name].add(row.endpoint.status.read_at)
            return all(len(times) > MIN_ROW_UPDATES for times in read_times.values())

        self.wait_until(has_enough_updates)

    def run_status_command(self) -> tuple[int, dict[str, Any]]:
        """Exit code and output of ``etcdtui status --json`` in a separate process."""
        args = ["status", "--json", "--config", str(self.lab.config), "--timeout", "15"]
        result = subprocess.run(
            [sys.executable, "-m", "etcdtui", *args],
            capture_output=True,
            text=True,
            timeout=WAIT_TIMEOUT,
            env={**os.environ, "XDG_STATE_HOME": str(self.state)},
            check=False,
        )
        assert result.stdout, result.stderr
        status = json.loads(result.stdout)
        assert status["exit_code"] == result.returncode
        return result.returncode, status

    def heal(self) -> None:
        for action in ("api-up", "pool-updated"):
            self.lab.run_action(action)
        for node in ("masternode1", "masternode2", "masternode3"):
            for action in ("thaw-ssh", "start-ssh", "thaw", "fast", "right-cert", "start", "free-disk"):
                self.lab.run_action(action, node)


@contextmanager
def monitor_lab(lab: Lab, state: Path, voters: int = 3) -> Iterator[LabMonitor]:
    cluster = Cluster(clusters.load_config(lab.config).get_cluster(None), state / "etcdtui")
    cluster.start()
    monitor = LabMonitor(lab, cluster, state, voters)
    try:
        monitor.wait_until_healthy()
        yield monitor
    finally:
        cluster.close()
