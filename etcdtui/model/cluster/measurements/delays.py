"""Collects the delays that a member's clients met in the last minutes, and groups them into episodes.

There are three sources, each with a blind spot. etcd's log reaches back before etcdtui started, but has only
delays above 100 ms. etcd's histograms count every request, but only while etcdtui watches. etcdtui's own
reads are few, but they also notice a process that is not running at all.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from enum import StrEnum

from etcdtui.model.cluster.measurements.history import FAILED_READ, GraphMetric
from etcdtui.model.cluster.measurements.latency import HISTORY_WINDOW_SECONDS
from etcdtui.model.cluster.measurements.profile import LogEvent, LogEventKind
from etcdtui.model.cluster.member_state import SLOW_READ_SECONDS, MemberHealth
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.membership.members import DiskMetrics

EPISODE_GAP_SECONDS = 2.5  # Delays that are closer together belong to one episode.
FAILED_READ_SECONDS = 1.0  # A read has waited at least this long when it is given up.
ELECTION_SECONDS = 0.5  # No request is served during an election, and the log does not say for how long.
CONNECTING_SECONDS = 3.0  # etcdtui's first reads compete with its own start.
LONG_WAIT_SECONDS = 0.5  # Even one such wait among thousands of requests counts.
MIN_SLOW_REQUESTS, MIN_SLOW_REQUEST_FRACTION = 3, 0.02  # in one interval of the metrics
DELAY_EVENT_KINDS = (
    LogEventKind.SLOW_REQUEST,
    LogEventKind.FAILED_REQUEST,
    LogEventKind.SLOW_TRACE,
    LogEventKind.SLOW_READ_INDEX,
    LogEventKind.SLOW_FSYNC,
    LogEventKind.LATE_HEARTBEAT,
    LogEventKind.ELECTION,
)
_COMPLETED_EVENT_KINDS = (LogEventKind.SLOW_REQUEST, LogEventKind.SLOW_TRACE)


class DelaySource(StrEnum):
    LOG = "its log"
    METRICS = "its metrics"
    READS = "etcdtui's own reads"


@dataclass(frozen=True, slots=True)
class Delay:
    """A period in which requests waited, in epoch seconds. ``worst`` is the longest wait.

    ``is_completed`` means that a request succeeded in the end, so the member had a quorum.
    """

    start: float
    end: float
    worst: float
    source: DelaySource
    is_completed: bool = False


@dataclass(frozen=True, slots=True)
class Episode:
    """Delays that followed each other closely."""

    delays: tuple[Delay, ...]
    start: float
    end: float
    worst: float

    @property
    def seconds(self) -> float:
        return self.end - self.start

    @property
    def is_confirmed(self) -> bool:
        """Whether etcd recorded it. etcdtui's own reads also cross the network from this machine."""
        return any(delay.source is not DelaySource.READS for delay in self.delays)

    def overlaps(self, other: Episode) -> bool:
        """Return whether both happened at about the same time. The members are not read at once."""
        return max(self.start, other.start) - min(self.end, other.end) <= EPISODE_GAP_SECONDS


def list_log_events(view: ClusterView, row: MemberHealth) -> list[LogEvent]:
    """Return the member's recent log events. They have their own times, so an old profile will do."""
    profile = view.profile.find_member(row.member.id) if view.profile else None
    events = profile.log_events if profile else ()
    return [event for event in events if 0 <= view.now - event.at <= HISTORY_WINDOW_SECONDS]


def list_intervals(view: ClusterView, row: MemberHealth) -> list[tuple[float, DiskMetrics]]:
    """Return the recent intervals of the member's metrics with their ends. Those of a profile come last."""
    profile = view.profile.find_member(row.member.id) if view.profile else None
    sources = (row.endpoint.metrics.value if row.endpoint else None, profile.metrics if profile else None)
    return [
        (ended_at, interval)
        for metrics in sources
        if metrics is not None
        for ended_at, interval in metrics.intervals
        if 0 <= view.now - ended_at <= HISTORY_WINDOW_SECONDS
    ]


def collect_delays(view: ClusterView, row: MemberHealth) -> list[Delay]:
    """Return the member's recent delays from all sources."""
    delays = [*convert_log_events(list_log_events(view, row)), *_list_slow_reads(view, row)]
    for ended_at, metrics in reversed(list_intervals(view, row)):
        requests, seconds = metrics.requests, metrics.window or 0.0
        # A single read may be slow because of its size.
        slowest_write = (
            requests.slowest if requests.slowest > metrics.reads.slowest else metrics.writes.slowest
        )
        worst, slow_fraction = max(slowest_write, metrics.fsync.slowest), 0.0
        if requests.slow_count >= max(MIN_SLOW_REQUESTS, MIN_SLOW_REQUEST_FRACTION * requests.count):
            worst, slow_fraction = max(worst, requests.slowest), requests.slow_count / requests.count
        elif worst < LONG_WAIT_SECONDS:
            continue
        # An interval does not say when its delays were, so one that is already known would count twice.
        is_known = any(delay.end >= ended_at - seconds and delay.start <= ended_at for delay in delays)
        if slow_fraction >= 0.5 or not is_known:
            start = ended_at - max(worst, seconds * slow_fraction)
            delays.append(Delay(start, ended_at, worst, DelaySource.METRICS))
    return delays


def find_path_delays(episodes_by_member: Sequence[Sequence[Episode]]) -> set[Delay]:
    """Return the delays that probably arose on the network path from this machine, such as a VPN.

    They hit all members at once, and only etcdtui's own reads show them.
    """
    unconfirmed = [
        [episode for episode in episodes if not episode.is_confirmed] for episodes in episodes_by_member
    ]
    return {
        delay
        for episodes in unconfirmed
        for episode in episodes
        if len(unconfirmed) > 1 and all(any(map(episode.overlaps, others)) for others in unconfirmed)
        for delay in episode.delays
    }


def convert_log_events(events: Iterable[LogEvent]) -> Iterator[Delay]:
    """Yield a delay for each event that shows one. A large read is slow because of its size, and is none."""
    for event in events:
        seconds = ELECTION_SECONDS if event.kind is LogEventKind.ELECTION else event.seconds
        if event.kind in DELAY_EVENT_KINDS and seconds >= SLOW_READ_SECONDS:
            is_completed = event.kind in _COMPLETED_EVENT_KINDS
            yield Delay(event.at - seconds, event.at, seconds, DelaySource.LOG, is_completed)


def group_into_episodes(delays: Iterable[Delay]) -> list[Episode]:
    """Return the episodes, oldest first."""
    groups: list[list[Delay]] = []
    latest_end = 0.0
    for delay in sorted(delays, key=lambda candidate: candidate.start):
        if not groups or delay.start - latest_end > EPISODE_GAP_SECONDS:
            groups.append([])
        groups[-1].append(delay)
        latest_end = max(latest_end, delay.end)
    return [_make_episode(group) for group in groups]


def _make_episode(delays: Sequence[Delay]) -> Episode:
    end, worst = max(delay.end for delay in delays), max(delay.worst for delay in delays)
    return Episode(tuple(delays), delays[0].start, end, worst)


def _list_slow_reads(view: ClusterView, row: MemberHealth) -> Iterator[Delay]:
    series = view.history.series.get((GraphMetric.READ, row.member.label))
    if series is None:
        return
    since = max(view.now - HISTORY_WINDOW_SECONDS, view.started + CONNECTING_SECONDS)
    for read_at, seconds in series.slice_from(since).slice_until(view.now).points:
        if seconds == FAILED_READ:
            yield Delay(read_at - FAILED_READ_SECONDS, read_at, FAILED_READ_SECONDS, DelaySource.READS)
        elif seconds > SLOW_READ_SECONDS:
            yield Delay(read_at - seconds, read_at, seconds, DelaySource.READS, is_completed=True)
