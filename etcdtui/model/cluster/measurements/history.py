"""A bounded history of member metrics, and of the events that happened during it.

A series has a name, points and a step, like the result of a Prometheus range query.
"""

from bisect import bisect_left
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from enum import StrEnum
from math import inf

HISTORY_RETENTION_SECONDS = 3600.0
MAX_EVENTS = 100
READ_STEP_SECONDS = 2.0  # the resolution of the read latency
METRICS_STEP_SECONDS = 10.0  # the resolution of all other metrics
MAX_MISSED_STEPS = 3.5  # after this many steps without a point, the value is unknown
MAX_ELECTION_DELAY_SECONDS = 90.0  # Prometheus may date an election this much later than it happened.
FAILED_READ = inf  # the value of a read that got no response; worse than any other

Point = tuple[float, float]  # epoch seconds, value


class GraphMetric(StrEnum):
    """A metric that can be graphed.

    Latencies are in seconds, requests are per second, and the database size is in bytes.
    """

    READ = "read"
    FSYNC = "fsync"
    COMMIT = "commit"
    PEER = "peer"
    REQUESTS = "requests"
    DATABASE = "database"


@dataclass(frozen=True, slots=True)
class Series:
    """One metric of one member, with at most one point per ``step`` seconds, oldest first."""

    step: float
    points: tuple[Point, ...] = ()

    def slice_from(self, timestamp: float) -> Series:
        """Return the series without the points before ``timestamp``."""
        start = bisect_left(self.points, (timestamp,))
        return Series(self.step, self.points[start:])

    def slice_until(self, timestamp: float) -> Series:
        """Return the series without the points after ``timestamp``."""
        end = bisect_left(self.points, (timestamp, inf))
        return Series(self.step, self.points[:end])

    def drop_covered(self, finer: Series | None) -> Series:
        """Return the series without the points for which ``finer`` has data."""
        finer_points = finer.points if finer else ()
        if not finer_points:
            return self

        def is_covered(timestamp: float) -> bool:
            """Return whether ``finer`` has a point in the step that ends at ``timestamp``."""
            start = bisect_left(finer_points, (timestamp - self.step,))
            end = bisect_left(finer_points, (timestamp, inf))
            return start < end

        return Series(self.step, tuple((time, value) for time, value in self.points if not is_covered(time)))

    def get_current_value(self, now: float) -> float | None:
        """Return the latest value, or None if it is outdated."""
        if not self.points:
            return None
        latest_time, latest_value = self.points[-1]
        return latest_value if now - latest_time <= MAX_MISSED_STEPS * self.step else None


@dataclass(frozen=True, slots=True, order=True)
class TimelineEvent:
    """A leader election or the start of a procedure. ``subject`` is the winner's name or the procedure's
    title.
    """

    at: float
    is_election: bool
    subject: str


@dataclass(frozen=True, slots=True)
class MetricHistory:
    """The recorded metrics and events of a cluster.

    ``series`` is keyed by metric and member label. ``terms`` maps each member label to the last raft term in
    which that member had a leader.
    """

    series: Mapping[tuple[GraphMetric, str], Series] = field(default_factory=dict)
    events: tuple[TimelineEvent, ...] = ()
    terms: Mapping[str, int] = field(default_factory=dict)

    @property
    def start_time(self) -> float | None:
        """The time of the oldest point in any series."""
        return min((series.points[0][0] for series in self.series.values()), default=None)

    def select_series(self, metric: GraphMetric, since: float) -> dict[str, Series]:
        """Return the metric's series from ``since`` on, for each member that has points."""
        series_by_member = {
            name: series.slice_from(since)
            for (series_metric, name), series in self.series.items()
            if series_metric is metric
        }
        return {name: series for name, series in sorted(series_by_member.items()) if series.points}

    def add_sample(self, metric: GraphMetric, member: str, timestamp: float, value: float) -> MetricHistory:
        """Return the history with a sample added.

        Within one step the worst value is kept, so that no peak is lost. For the database size the latest
        value is kept.
        """
        default_step = READ_STEP_SECONDS if metric is GraphMetric.READ else METRICS_STEP_SECONDS
        existing = self.series.get((metric, member), Series(default_step))
        # Drop expired points, and points in the future, which are left behind when the clock is set back.
        start = bisect_left(existing.points, (timestamp - HISTORY_RETENTION_SECONDS,))
        end = bisect_left(existing.points, (timestamp + 1,))
        points = existing.points[start:end]
        if points:
            last_time, last_value = points[-1]
            if last_time // existing.step >= timestamp // existing.step:
                # This step already has a point, so the sample is merged into it.
                points = points[:-1]
                timestamp = last_time
                if metric is not GraphMetric.DATABASE:
                    value = max(value, last_value)
                if start == 0 and (timestamp, value) == existing.points[-1]:  # nothing would change
                    return self
        # Forget the series whose last point has expired.
        active_series = {
            key: series
            for key, series in self.series.items()
            if series.points[-1][0] >= timestamp - HISTORY_RETENTION_SECONDS
        }
        active_series[metric, member] = Series(existing.step, (*points, (timestamp, value)))
        return MetricHistory(active_series, self.events, self.terms)

    def add_events(self, events: Iterable[TimelineEvent]) -> MetricHistory:
        all_events = sorted((*self.events, *events))
        return replace(self, events=tuple(all_events[-MAX_EVENTS:]))

    def merge_events(self, recorded: MetricHistory) -> tuple[TimelineEvent, ...]:
        """Return the events together with the elections that only Prometheus recorded, oldest first."""
        observed_elections = [event for event in self.events if event.is_election]
        missed_events = (
            event
            for event in recorded.events
            if not any(
                observed.subject == event.subject
                and abs(event.at - observed.at) <= MAX_ELECTION_DELAY_SECONDS
                for observed in observed_elections
            )
        )
        return tuple(sorted((*self.events, *missed_events)))

    def add_term(self, member: str, timestamp: float, term: int, leader: str) -> MetricHistory:
        """Record a member's raft term, and an election if the term is new to all members.

        The new term need not be higher, because a restore resets it.
        """
        if self.terms.get(member) == term:
            return self
        elected = member in self.terms and term not in self.terms.values()
        updated = replace(self, terms={**self.terms, member: term})
        if elected:
            return updated.add_events([TimelineEvent(timestamp, is_election=True, subject=leader)])
        return updated


def find_peaks(points: Iterable[Point], seconds: float) -> list[Point]:
    """Return the highest point in each period of ``seconds``."""
    peaks: dict[float, Point] = {}
    for time, value in points:
        period = time // seconds
        if period not in peaks or value >= peaks[period][1]:
            peaks[period] = (time, value)
    return list(peaks.values())
