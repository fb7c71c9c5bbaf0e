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
from etcdtui.model.cluster.health import ClusterHealth, HealthLevel, MemberHealth, assess_cluster_health
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.all_rules import collect_findings
from etcdtui.model.findings.finding import Finding
from etcdtui.monitoring import Cluster
from tests.live.labs import Lab
from tests.waiting import GIVE_UP, until

RENEWED = 3  # updates of a row until it counts as monitored


@dataclass(frozen=True)
class Seen:
    """State of a cluster at one instant, with verdict and findings."""

    view: ClusterView
    health: ClusterHealth
    findings: tuple[Finding, ...]

    def member(self, name: str) -> MemberHealth:
        return next(row for row in self.health.members if row.member.name == name)

    def finding(self, key: str) -> Finding:
        found = [f for f in self.findings if f.key.startswith(key)]
        assert found, [(f.key, f.summary) for f in self.findings]
        return found[0]


class Watched:
    def __init__(self, lab: Lab, cluster: Cluster, state: Path, voters: int = 3) -> None:
        self.lab, self.cluster, self.state, self.voters = lab, cluster, state, voters

    def look(self) -> Seen:
        view = self.cluster.view()
        health = assess_cluster_health(view)
        return Seen(view, health, collect_findings(view, health))

    def until(self, true: Callable[[Seen], bool]) -> Seen:
        """Wait for the first state that meets the condition, and return it."""
        return until(lambda: seen if true(seen := self.look()) else None, self._told)

    def _told(self) -> str:
        seen = self.look()
        return (
            f"it did not come true: {seen.health.level.label} {seen.health.summary} "
            f"{[(r.member.name, r.state.value, str(r.problem)) for r in seen.health.members]} "
            f"{[(h.name, str(h.link.problem)) for h in seen.view.hosts]} {seen.view.api.problem}"
        )

    def healthy(self) -> Seen:
        """Wait until everything is healthy, including the operator's report, based on current data."""
        tries = iter(range(10_000))

        def well(seen: Seen) -> bool:
            if next(tries) % 30 == 29:
                self.cluster.refresh()
            api = seen.view.api
            word = api.value.member_report if api.value and api.problem is None else None
            return (
                seen.health.level is HealthLevel.HEALTHY
                and seen.health.source == "etcd"
                and len(seen.health.members) == self.voters
                and all(host.link.problem is None for host in seen.view.hosts)
                and all(host.facts.value is not None for host in seen.view.hosts)
                and word is not None
                and word.available == self.voters
            )

        return self.until(well)

    def rows_go_on(self, names: set[str]) -> None:
        """Wait until the rows of these members have been updated repeatedly."""
        renewed: dict[str, set[float]] = {name: set() for name in names}

        def often(seen: Seen) -> bool:
            for row in seen.health.members:
                if row.member.name in names and row.endpoint and row.endpoint.status.read_at:
                    renewed[row.member.name].add(row.endpoint.status.read_at)
            return all(len(times) > RENEWED for times in renewed.values())

        self.until(often)

    def status(self) -> tuple[int, dict[str, Any]]:
        """Exit code and output of ``etcdtui status --json`` in a separate process."""
        words = ["status", "--json", "--config", str(self.lab.config), "--timeout", "15"]
        done = subprocess.run(
            [sys.executable, "-m", "etcdtui", *words],
            capture_output=True,
            text=True,
            timeout=GIVE_UP,
            env={**os.environ, "XDG_STATE_HOME": str(self.state)},
            check=False,
        )
        assert done.stdout, done.stderr
        told = json.loads(done.stdout)
        assert told["exit_code"] == done.returncode
        return done.returncode, told

    def heal(self) -> None:
        for action in ("api-up", "pool-updated"):
            self.lab.run_action(action)
        for node in ("masternode1", "masternode2", "masternode3"):
            for action in ("thaw-ssh", "start-ssh", "thaw", "fast", "right-cert", "start", "free-disk"):
                self.lab.run_action(action, node)


@contextmanager
def watched(lab: Lab, state: Path, voters: int = 3) -> Iterator[Watched]:
    cluster = Cluster(clusters.load_config(lab.config).get_cluster(None), state / "etcdtui")
    cluster.start()
    watch = Watched(lab, cluster, state, voters)
    try:
        watch.healthy()
        yield watch
    finally:
        cluster.close()
