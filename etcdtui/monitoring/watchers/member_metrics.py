"""Decides when to scrape one member's metrics, over which windows to evaluate them, and what to save."""

from __future__ import annotations

import time
from dataclasses import replace

from etcdtui.errors import EtcdTuiError
from etcdtui.etcd import gateway_api
from etcdtui.etcd.metrics import Scrape, between, has_restarted, scrape
from etcdtui.model.cluster.measurements.latency import LatencySeries
from etcdtui.model.cluster.measurements.slowness import is_suspect
from etcdtui.model.cluster.member_state import SLOW_READ
from etcdtui.model.members import DiskMetrics
from etcdtui.monitoring.cluster_state import ClusterState
from etcdtui.monitoring.disk_history import Points
from etcdtui.monitoring.problems import problem_of
from etcdtui.monitoring.saved_inventory import Memory
from etcdtui.remote.etcd_pipe import GatewayPipe

EVERY = 10.0  # seconds between two scrapes
# For this long every poll scrapes, because a one-off `status` cannot wait for the next interval.
FIRST = 5.0
WINDOW = 30.0  # with a shorter window, findings would come and go
PEERS_FROM, PEERS_WINDOW = 120.0, 300.0  # etcd probes its peers only every 30 s


class MemberMetrics:
    """Collects the metrics of one member. It is not thread-safe, and belongs to the watcher of ``url``."""

    def __init__(self, url: str, state: ClusterState, memory: Memory | None) -> None:
        self._url, self._state, self._memory = url, state, memory
        self._scrapes: list[Scrape] = []
        self._next = self._doubt_ends = 0.0  # monotonic

    @property
    def due(self) -> bool:
        return time.monotonic() >= self._next

    @property
    def in_doubt(self) -> bool:
        """Whether the member has seemed slow recently, so requests that need no disk are worth timing."""
        return time.monotonic() < self._doubt_ends

    def note_read(self, seconds: float | None) -> None:
        if seconds is not None and seconds > SLOW_READ:
            self._doubt_ends = time.monotonic() + WINDOW

    def note_diskless(self, seconds: float) -> None:
        self._state.endpoint(self._url, lambda e: replace(e, diskless=e.diskless.then(max(0.0, seconds))))

    def ask(self, pipe: GatewayPipe, patience: float) -> bool:
        """Scrape the metrics. Return False on failure, which does not make the member unhealthy."""
        self._next = time.monotonic() + EVERY
        now = self._state.clock()
        try:
            for answer in pipe.ask([gateway_api.metrics()], patience):
                self.add(scrape(gateway_api.parse_metrics(answer.response), time.monotonic()), now)
        except EtcdTuiError as error:
            problem = problem_of(error)
            self._state.endpoint(self._url, lambda e: replace(e, metrics=e.metrics.failed(problem, now)))
            return False
        return True

    def add(self, new: Scrape, now: float) -> None:
        """Compute the metrics up to this scrape, and write them to the state."""
        kept = [s for s in self._scrapes if new.taken - s.taken <= PEERS_WINDOW and not has_restarted(s, new)]
        self._scrapes = [*kept, new]
        oldest = kept[0] if kept else None
        span = new.taken - self._scrapes[0].taken
        before = next((one for one in reversed(kept) if new.taken - one.taken >= WINDOW), oldest)
        known = between(before, new, oldest if span >= PEERS_FROM else None)
        self._next = time.monotonic() + (EVERY if span >= FIRST else 0.0)
        if is_suspect(known):
            self._doubt_ends = time.monotonic() + WINDOW
        changes, sizes = self._save(known, now)
        self._state.endpoint(
            self._url,
            lambda e: replace(
                e,
                metrics=e.metrics.good(known, now),
                diskless=e.diskless if self.in_doubt else LatencySeries(),
                change_history=changes,
                size_history=sizes,
            ),
        )

    def _save(self, known: DiskMetrics, now: float) -> tuple[Points, Points]:
        """Save the leader changes and the database size, and return both histories across runs."""
        status = next((e.status.value for e in self._state.view().endpoints if e.url == self._url), None)
        if self._memory is None or status is None or known.leader_changes is None:
            return (), ()
        member = format(status.member_id, "x")
        return (
            self._memory.changes.note(f"{member} {known.started}", now, known.leader_changes),
            self._memory.sizes.note(member, now, status.db_size),
        )
