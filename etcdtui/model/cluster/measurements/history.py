"""A bounded history of member metrics, and of the events that happened during it.

A series has a name, points and a step, like the result of a Prometheus range query.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from enum import StrEnum
from math import inf

KEPT = 3600.0
MOST_EVENTS = 100
MISSED = 3.5  # after this many steps without a point, the value is unknown
LATE = 90.0  # Prometheus may date an election this much later than it happened.
FAILED = inf  # the value of a read that got no response; worse than any other

Point = tuple[float, float]  # epoch seconds, value


class Figure(StrEnum):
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

    def since(self, at: float) -> Series:
        return Series(self.step, self.points[bisect_left(self.points, (at,)) :])

    def until(self, at: float) -> Series:
        return Series(self.step, self.points[: bisect_left(self.points, (at, inf))])

    def drop_covered(self, finer: Series | None) -> Series:
        """Return the series without the points for which ``finer`` has data."""
        known = finer.points if finer else ()
        if not known:
            return self

        def is_covered(at: float) -> bool:
            return bisect_left(known, (at - self.step,)) < bisect_left(known, (at, inf))

        return Series(self.step, tuple(point for point in self.points if not is_covered(point[0])))

    def current(self, now: float) -> float | None:
        """Return the latest value, or None if it is outdated."""
        if self.points and now - self.points[-1][0] <= MISSED * self.step:
            return self.points[-1][1]
        return None


@dataclass(frozen=True, slots=True, order=True)
class Event:
    """A leader election or the start of a procedure. ``subject`` is the winner's name or the procedure's
    title.
    """

    at: float
    election: bool
    subject: str


@dataclass(frozen=True, slots=True)
class History:
    """The recorded metrics and events of a cluster.

    ``series`` is keyed by metric and member label. ``terms`` maps each member label to the last raft term in
    which that member had a leader.
    """

    series: Mapping[tuple[Figure, str], Series] = field(default_factory=dict)
    events: tuple[Event, ...] = ()
    terms: Mapping[str, int] = field(default_factory=dict)

    @property
    def began(self) -> float | None:
        return min((one.points[0][0] for one in self.series.values()), default=None)

    def select(self, figure: Figure, since: float) -> dict[str, Series]:
        """Return the metric's series from ``since`` on, for each member that has points."""
        found = {name: one.since(since) for (kind, name), one in self.series.items() if kind is figure}
        return {name: one for name, one in sorted(found.items()) if one.points}

    def add(self, figure: Figure, member: str, at: float, value: float) -> History:
        """Return the history with a sample added.

        Within one step the worst value is kept, so that no peak is lost. For the database size the latest
        value is kept.
        """
        known = self.series.get((figure, member), Series(2.0 if figure is Figure.READ else 10.0))
        # Drop points in the future, which are left behind when the clock is set back.
        points = known.points[bisect_left(known.points, (at - KEPT,)) : bisect_left(known.points, (at + 1,))]
        if points and points[-1][0] // known.step >= at // known.step:
            at, before = points[-1]
            points = points[:-1]
            if figure is not Figure.DATABASE:
                value = max(value, before)
        living = {key: one for key, one in self.series.items() if one.points[-1][0] >= at - KEPT}
        return replace(self, series={**living, (figure, member): Series(known.step, (*points, (at, value)))})

    def add_events(self, events: Iterable[Event]) -> History:
        return replace(self, events=tuple(sorted((*self.events, *events))[-MOST_EVENTS:]))

    def join_events(self, recorded: History) -> tuple[Event, ...]:
        """Return the events together with the elections that only Prometheus recorded, oldest first."""
        seen = [event for event in self.events if event.election]
        unseen = (
            event
            for event in recorded.events
            if not any(one.subject == event.subject and abs(event.at - one.at) <= LATE for one in seen)
        )
        return tuple(sorted((*self.events, *unseen)))

    def add_term(self, member: str, at: float, term: int, leader: str) -> History:
        """Record a member's raft term, and an election if the term is new to all members.

        The new term need not be higher, because a restore resets it.
        """
        if self.terms.get(member) == term:
            return self
        elected = member in self.terms and term not in self.terms.values()
        known = replace(self, terms={**self.terms, member: term})
        return known.add_events([Event(at, True, leader)]) if elected else known


def find_peaks(points: Iterable[Point], seconds: float) -> list[Point]:
    """Return the highest point in each period of ``seconds``."""
    peaks: dict[float, Point] = {}
    for point in points:
        period = point[0] // seconds
        if period not in peaks or point[1] >= peaks[period][1]:
            peaks[period] = point
    return list(peaks.values())
