"""Decides when to scrape one member's metrics, over which windows to evaluate them, and what to save."""

import time
from dataclasses import replace

from etcdtui.errors import EtcdTuiError
from etcdtui.etcd import gateway_api
from etcdtui.etcd.metrics import Scrape, compute_disk_metrics, has_restarted, parse_scrape
from etcdtui.model.cluster.measurements.latency import HISTORY_WINDOW_SECONDS, LatencySeries
from etcdtui.model.cluster.measurements.slowness import has_signs_of_slowness
from etcdtui.model.cluster.member_state import SLOW_READ_SECONDS
from etcdtui.model.membership.members import DiskMetrics
from etcdtui.monitoring.cluster_state import ClusterState
from etcdtui.monitoring.problems import make_problem
from etcdtui.monitoring.state_directory.saved_inventory import SavedClusterState
from etcdtui.monitoring.state_directory.trend_history import Samples
from etcdtui.remote.etcd_pipe import GatewayPipe

SCRAPE_INTERVAL = 10.0  # seconds between two scrapes
DISTANT_SCRAPE_INTERVAL = 20.0  # for a member without signs of slowness; a page has 15 kB with gzip
# For this long every poll scrapes, because a one-off `status` cannot wait for the next interval.
WARM_UP_SECONDS = 5.0
METRICS_WINDOW_SECONDS = 30.0  # with a shorter window, findings would come and go
MIN_PEER_WINDOW_SECONDS, MAX_PEER_WINDOW_SECONDS = 120.0, 300.0  # etcd probes its peers only every 30 s


class MemberMetrics:
    """Collects the metrics of one member. It is not thread-safe, and belongs to the watcher of ``url``."""

    def __init__(self, url: str, state: ClusterState, saved_state: SavedClusterState | None) -> None:
        self._url, self._state, self._saved_state = url, state, saved_state
        self._scrapes: list[Scrape] = []
        self._intervals: tuple[tuple[float, DiskMetrics], ...] = ()
        self._next_scrape_at = self._seems_slow_until = 0.0  # monotonic

    @property
    def is_due(self) -> bool:
        return time.monotonic() >= self._next_scrape_at

    @property
    def seems_slow(self) -> bool:
        """Whether the member has seemed slow recently, so requests that need no disk are worth timing."""
        return time.monotonic() < self._seems_slow_until

    def record_read_latency(self, seconds: float | None) -> None:
        if seconds is not None and seconds > SLOW_READ_SECONDS:
            self._seems_slow_until = time.monotonic() + METRICS_WINDOW_SECONDS

    def record_diskless_latency(self, seconds: float) -> None:
        self._state.update_endpoint(
            self._url,
            lambda endpoint: replace(endpoint, diskless=endpoint.diskless.with_sample(max(0.0, seconds))),
        )

    def fetch(self, pipe: GatewayPipe, timeout: float) -> bool:
        """Scrape the metrics. Return False on failure, which does not make the member unhealthy."""
        self._next_scrape_at = time.monotonic() + SCRAPE_INTERVAL
        now = self._state.clock()
        try:
            for reply in pipe.send_requests([gateway_api.make_metrics_request()], timeout):
                self.add_scrape(
                    parse_scrape(gateway_api.parse_metrics(reply.response), time.monotonic()), now
                )
        except EtcdTuiError as error:
            problem = make_problem(error)
            self._state.update_endpoint(
                self._url,
                lambda endpoint: replace(endpoint, metrics=endpoint.metrics.with_problem(problem, now)),
            )
            return False
        return True

    def add_scrape(self, latest: Scrape, now: float) -> None:
        """Compute the metrics up to this scrape, and write them to the state."""
        recent = [
            earlier
            for earlier in self._scrapes
            if latest.taken_at - earlier.taken_at <= MAX_PEER_WINDOW_SECONDS
            and not has_restarted(earlier, latest)
        ]
        self._scrapes = [*recent, latest]
        oldest = recent[0] if recent else None
        span = latest.taken_at - self._scrapes[0].taken_at
        # The window starts at the newest scrape that is a full window old, or else at the oldest one.
        old_enough = [
            earlier for earlier in recent if latest.taken_at - earlier.taken_at >= METRICS_WINDOW_SECONDS
        ]
        window_start = old_enough[-1] if old_enough else oldest
        peer_window_start = oldest if span >= MIN_PEER_WINDOW_SECONDS else None
        metrics = compute_disk_metrics(window_start, latest, peer_window_start)
        self._intervals = tuple(
            (ended_at, interval)
            for ended_at, interval in self._intervals
            if 0 <= now - ended_at <= HISTORY_WINDOW_SECONDS
        )
        if recent:
            self._intervals += ((now, compute_disk_metrics(recent[-1], latest)),)
        metrics = replace(metrics, intervals=self._intervals)
        if has_signs_of_slowness(metrics):
            self._seems_slow_until = time.monotonic() + METRICS_WINDOW_SECONDS
        interval = (
            DISTANT_SCRAPE_INTERVAL if self._state.is_distant() and not self.seems_slow else SCRAPE_INTERVAL
        )
        self._next_scrape_at = time.monotonic() + (interval if span >= WARM_UP_SECONDS else 0.0)
        leader_changes, sizes = self._save_trends(metrics, now)
        self._state.update_endpoint(
            self._url,
            lambda endpoint: replace(
                endpoint,
                metrics=endpoint.metrics.with_value(metrics, now),
                diskless=endpoint.diskless if self.seems_slow else LatencySeries(),
                leader_change_history=leader_changes,
                size_history=sizes,
            ),
        )

    def _save_trends(self, metrics: DiskMetrics, now: float) -> tuple[Samples, Samples]:
        """Save the leader changes and the database size, and return both histories across runs."""
        endpoint = self._state.get_endpoint(self._url)
        status = endpoint.status.value if endpoint else None
        if self._saved_state is None or status is None or metrics.leader_changes is None:
            return (), ()
        member_key = format(status.member_id, "x")
        process_key = f"{member_key} {metrics.started}"  # the counter restarts with the process
        leader_changes = self._saved_state.leader_changes.add_sample(process_key, now, metrics.leader_changes)
        sizes = self._saved_state.database_sizes.add_sample(member_key, now, status.db_size)
        return leader_changes, sizes
