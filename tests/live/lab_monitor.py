"""A lab together with the Cluster that monitors it."""

import json
import os
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any

from etcdtui.config import clusters
from etcdtui.model.cluster.health import ClusterHealth, HealthLevel, MemberHealth
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.unread_sources import (
    SourceKind,
    UnreadSource,
    describe_unread_sources,
    list_unread_sources,
)
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.model.findings.finding import Finding
from etcdtui.model.sources.unknown import UnknownReason
from etcdtui.monitoring import Cluster
from etcdtui.monitoring.readiness import are_invariants_checked, are_logins_finished
from etcdtui.procedures.engine.session import Intervals
from tests.live.labs import Lab
from tests.support.waiting import PROCEDURE_TIMEOUT, poll_until

MIN_ROW_UPDATES = 3  # updates of a row until it counts as monitored
OBSERVE_INTERVAL = 0.1  # seconds; each observation assesses the cluster, and holds up the watchers
REFRESH_INTERVAL = 3.0  # seconds; each refresh probes all hosts in full

# A lab's rollouts take seconds, so the pauses that suit a real cluster would be a large part of a test.
LAB_INTERVALS = Intervals(goal_poll_interval=0.5, max_goal_poll_interval=2.0, max_host_api_poll_interval=3.0)


@dataclass(frozen=True)
class ObservedState:
    """State of a cluster at one instant, with verdict and findings."""

    view: ClusterView
    health: ClusterHealth

    @cached_property
    def findings(self) -> tuple[Finding, ...]:
        return collect_findings(self.view, self.health)

    @property
    def is_fully_read(self) -> bool:
        """Whether every source has a current answer, unless waiting would not bring one."""
        view = self.view
        is_awaited = any(map(self._is_awaited, list_unread_sources(view)))
        return not is_awaited and are_logins_finished(view) and are_invariants_checked(view)

    def _is_awaited(self, source: UnreadSource) -> bool:
        if source.kind is SourceKind.CONTAINERS:  # only a probe reads them
            return False
        if source.kind is SourceKind.LOCATION:  # tests break stores, and delete debug pods
            host = self.view.find_host(source.name)
            return source.unknown.is_late and (host is None or host.access_method.has_host_access)
        return source.unknown.is_late or source.unknown.reason is UnknownReason.FAILED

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
        return ObservedState(view, assess_cluster_health(view))

    def wait_until(self, condition: Callable[[ObservedState], bool]) -> ObservedState:
        """Wait for the first state that meets the condition, and return it."""
        return poll_until(
            lambda: observed if condition(observed := self.observe()) else None,
            self._describe_timeout,
            interval=OBSERVE_INTERVAL,
        )

    def wait_until_read(self, condition: Callable[[ObservedState], bool] = lambda _: True) -> ObservedState:
        """Wait for a state that is fully read and meets the condition. Slow sources are polled meanwhile."""
        refresh_at = time.monotonic() + REFRESH_INTERVAL

        def is_met(observed: ObservedState) -> bool:
            nonlocal refresh_at
            if observed.is_fully_read and condition(observed):
                return True
            if time.monotonic() >= refresh_at:
                self.cluster.refresh()
                refresh_at = time.monotonic() + REFRESH_INTERVAL
            return False

        return self.wait_until(is_met)

    def _describe_timeout(self) -> str:
        observed = self.observe()
        return (
            f"it did not come true: {observed.health.level.label} {observed.health.summary} "
            f"{[(r.member.name, r.state.value, str(r.problem)) for r in observed.health.members]} "
            f"{[(h.name, str(h.link.problem)) for h in observed.view.hosts]} {observed.view.api.problem} "
            f"not read: {describe_unread_sources(observed.view) or 'nothing'}"
        )

    def wait_until_healthy(
        self, condition: Callable[[ObservedState], bool] = lambda _: True
    ) -> ObservedState:
        """Wait until everything is read and healthy, including the operator's report, and there is a leader.

        Use the state that this returns. On a busy machine, a later one may have an outdated source.
        """

        def is_healthy(observed: ObservedState) -> bool:
            api = observed.view.api
            report = api.value.seen_etcd_operator.member_report if api.value and api.problem is None else None
            return (
                observed.health.level is HealthLevel.HEALTHY
                and observed.health.source == "etcd"
                and observed.health.leader is not None
                and len(observed.health.members) == self.voters
                and all(row.is_current for row in observed.health.members)
                and all(host.link.problem is None for host in observed.view.hosts)
                and all(host.facts.value is not None for host in observed.view.hosts)
                and report is not None
                and report.available == self.voters
                and condition(observed)
            )

        return self.wait_until_read(is_healthy)

    def wait_for_leader(self) -> str:
        """Return the name of the leader, once one is known."""
        return self.wait_until(lambda observed: observed.health.leader is not None).health.leader.member.name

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
        args = ["status", "--json", "--config", str(self.lab.config), "--timeout", "45"]
        result = subprocess.run(
            [sys.executable, "-m", "etcdtui", *args],
            capture_output=True,
            text=True,
            timeout=PROCEDURE_TIMEOUT,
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
