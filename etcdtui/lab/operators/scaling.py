"""Simulated member management of the etcd operator: adds waiting members as learners, and promotes them when
they have caught up. It removes none."""

from __future__ import annotations

import time
from collections.abc import Callable, Sequence

from etcdtui.lab.hosts import etcd_start
from etcdtui.lab.hosts.fleet import Fleet, Host
from etcdtui.lab.members import Member, Monitor
from etcdtui.lab.paths import Plan

RETRY = 1.0  # seconds before a refused request is repeated


class Scaling:
    """Stepped by its owner. ``trouble``: why it is blocked, as the operator's message; empty if it is not."""

    def __init__(self, fleet: Fleet, plan: Callable[[], Plan], monitor: Monitor) -> None:
        self._fleet, self._plan, self._monitor = fleet, plan, monitor
        self._again = 0.0
        self.trouble = ""

    def step(self, members: Sequence[Member]) -> None:
        """Add or promote at most one member."""
        if time.monotonic() < self._again:
            return
        learner = next((m for m in members if m.learner), None)
        if learner is not None:
            # A member that has not started has no name and is not promoted.
            self.trouble = self._promote(members, learner) if learner.name else ""
            return
        if any(not self._monitor.well(m) for m in members):
            waits = self._next(members) is not None
            self.trouble = "unhealthy members found during reconcile" if waits else ""
            return
        host = self._next(members)
        self.trouble = self._add(members, host) if host else ""

    def _next(self, members: Sequence[Member]) -> Host | None:
        known = {m.peer_url for m in members}
        for node in self._plan().nodes:
            host = self._fleet.find(node.name)
            if host and host.ready and node.peer_url not in known and _waits(host):
                return host
        return None

    def _add(self, members: Sequence[Member], host: Host) -> str:
        return self._ask(
            members, "add", {"peerURLs": [host.node.peer_url], "isLearner": True}, "could not add member"
        )

    def _promote(self, members: Sequence[Member], learner: Member) -> str:
        said = self._ask(members, "promote", {"ID": str(int(learner.id, 16))}, "could not promote member")
        # A learner that is still catching up is not an error.
        return "" if "in sync with leader" in said else said

    def _ask(self, members: Sequence[Member], verb: str, body: dict[str, object], failed: str) -> str:
        reason = "nobody to ask"
        for member in members:
            if member.name and self._monitor.healthy(member.name):
                try:
                    self._monitor.post(member.name, f"/v3/cluster/member/{verb}", body)
                    reason = ""
                except OSError as exc:
                    reason = str(exc)
                break
        self._again = time.monotonic() + RETRY
        return f"{failed}: {reason}" if reason else ""


def _waits(host: Host) -> bool:
    """Whether the host's etcd pod runs and waits for its entry in the member list."""
    if host.kubelet.pid is None:
        return False
    _, asked, since = host.kubelet.last_words("etcd", "etcd").rpartition("not found in member list")
    return bool(asked) and etcd_start.FOUND not in since
