"""A value with its age and the current failure of its source."""

from dataclasses import dataclass
from typing import cast

from etcdtui.model.sources.failures import SourceFailure
from etcdtui.model.sources.unknown import Unknown, UnknownReason


@dataclass(frozen=True, slots=True)
class Reading[T]:
    """The last good value of a source. Times are in epoch seconds.

    ``problem`` is set while the source is failing. The last ``value`` is kept with its age, so a failing
    source never empties the screen.
    """

    value: T | None = None
    read_at: float | None = None
    problem: SourceFailure | None = None
    failing_since: float | None = None

    def with_value(self, value: T, now: float) -> Reading[T]:
        """Return the reading after a successful response."""
        return Reading(value, now)

    def with_problem(self, problem: SourceFailure, now: float) -> Reading[T]:
        """Return the reading after a failure, keeping the last value and the time at which the problem
        started.
        """
        failing_since = now
        if self.problem is not None and self.failing_since is not None:
            failing_since = self.failing_since
        return Reading(self.value, self.read_at, problem, failing_since)

    def age(self, now: float) -> float | None:
        """Return the seconds since the last good value, or None if there has been none."""
        return None if self.read_at is None else max(0.0, now - self.read_at)

    def get_if_fresh(self, now: float, max_age: float) -> T | None:
        """Return the value if the source works and the value is at most ``max_age`` seconds old, otherwise
        None.
        """
        age = self.age(now)
        if self.problem is not None or age is None or age > max_age:
            return None
        return self.value

    def find_gap(self, subject: str, now: float, max_age: float) -> Unknown | None:
        """Return why there is no value that is at most ``max_age`` seconds old, or None if there is one."""
        if self.problem is not None:
            return Unknown.from_problem(subject, self.problem)
        age = self.age(now)
        if age is None:
            return Unknown(subject, UnknownReason.PENDING)
        return Unknown(subject, UnknownReason.OUTDATED) if age > max_age else None

    def observe(self, subject: str, now: float, max_age: float) -> T | Unknown:
        """Return the value if it is current, and otherwise why ``subject`` is unknown."""
        gap = self.find_gap(subject, now, max_age)
        return cast(T, self.value) if gap is None else gap
