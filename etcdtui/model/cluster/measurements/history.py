"""Figures of the members over time, and what happened meanwhile. Pure, and bounded.

A series is a name with points and a step, as a range query of Prometheus gives it.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from enum import StrEnum
from math import inf

KEPT = 3600.0  # seconds
MOST_EVENTS = 100
MISSED = 3.5  # steps without a point, after which the figure is not known
LATE = 90.0  # seconds by which Prometheus may date an election later than it was
FAILED = inf  # the value of a read that got no answer: worse than any other

Point = tuple[float, float]  # epoch seconds, value


class Figure(StrEnum):
    """In seconds; requests by the second, the database in bytes."""

    READ = "read"
    FSYNC = "fsync"
    COMMIT = "commit"
    PEER = "peer"
    REQUESTS = "requests"
    DATABASE = "database"


@dataclass(frozen=True, slots=True)
class Series:
    """One figure of one member: at most one point in ``step`` seconds, oldest first."""

    step: float
    points: tuple[Point, ...] = ()

    def since(self, at: float) -> Series:
        return Series(self.step, self.points[bisect_left(self.points, (at,)) :])

    def until(self, at: float) -> Series:
        return Series(self.step, self.points[: bisect_left(self.points, (at, inf))])

    def drop_covered(self, finer: Series | None) -> Series:
        """Only the points of times of which ``finer`` knows nothing."""
        known = finer.points if finer else ()
        if not known:
            return self

        def is_covered(at: float) -> bool:
            return bisect_left(known, (at - self.step,)) < bisect_left(known, (at, inf))

        return Series(self.step, tuple(point for point in self.points if not is_covered(point[0])))

    def current(self, now: float) -> float | None:
        """The last value, unless it is outdated."""
        if self.points and now - self.points[-1][0] <= MISSED * self.step:
            return self.points[-1][1]
        return None


@dataclass(frozen=True, slots=True, order=True)
class Event:
    """An election with the name of its winner, or else the start of a procedure with its title."""

    at: float
    election: bool
    subject: str


@dataclass(frozen=True, slots=True)
class History:
    """``series``: by figure and member's label. ``terms``: the last raft term with a leader, by label."""

    series: Mapping[tuple[Figure, str], Series] = field(default_factory=dict)
    events: tuple[Event, ...] = ()
    terms: Mapping[str, int] = field(default_factory=dict)

    @property
    def began(self) -> float | None:
        return min((one.points[0][0] for one in self.series.values()), default=None)

    def select(self, figure: Figure, since: float) -> dict[str, Series]:
        """By member, for those that have points since then."""
        found = {name: one.since(since) for (kind, name), one in self.series.items() if kind is figure}
        return {name: one for name, one in sorted(found.items()) if one.points}

    def add(self, figure: Figure, member: str, at: float, value: float) -> History:
        """Within a step the worst value counts, so that no peak is lost; of a size the last."""
        known = self.series.get((figure, member), Series(2.0 if figure is Figure.READ else 10.0))
        # Points from the future are left by a clock that was set back.
        points = known.points[bisect_left(known.points, (at - KEPT,)) : bisect_left(known.points, (at + 1,))]
        if points and points[-1][0] // known.step >= at // known.step:
            at, before = points[-1]
            points, value = points[:-1], value if figure is Figure.DATABASE else max(value, before)
        living = {key: one for key, one in self.series.items() if one.points[-1][0] >= at - KEPT}
        return replace(self, series={**living, (figure, member): Series(known.step, (*points, (at, value)))})

    def add_events(self, events: Iterable[Event]) -> History:
        return replace(self, events=tuple(sorted((*self.events, *events))[-MOST_EVENTS:]))

    def join_events(self, recorded: History) -> tuple[Event, ...]:
        """With the elections from Prometheus that were not seen here, oldest first."""
        seen = [event for event in self.events if event.election]
        unseen = (
            event
            for event in recorded.events
            if not any(one.subject == event.subject and abs(event.at - one.at) <= LATE for one in seen)
        )
        return tuple(sorted((*self.events, *unseen)))

    def add_term(self, member: str, at: float, term: int, leader: str) -> History:
        """A term that is new to all members is an election. It need not be higher: a restore resets it."""
        if self.terms.get(member) == term:
            return self
        elected = member in self.terms and term not in self.terms.values()
        known = replace(self, terms={**self.terms, member: term})
        return known.add_events([Event(at, True, leader)]) if elected else known


def find_peaks(points: Iterable[Point], seconds: float) -> list[Point]:
    """The highest point in each period of so many seconds."""
    peaks: dict[float, Point] = {}
    for point in points:
        period = point[0] // seconds
        if period not in peaks or point[1] >= peaks[period][1]:
            peaks[period] = point
    return list(peaks.values())
