"""Counts warnings and errors in equal periods of time."""

import math
from bisect import bisect_left
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import pairwise

from etcdtui.model.logs.rows import LogRows

_PERIODS_SECONDS = (1, 2, 3, 5, 10, 15, 20, 30, 45, 60, 90, 120, 180, 300, 600, 900, 1200, 1800, 2700, 3600)


@dataclass(frozen=True, slots=True)
class LogHistogram:
    """One count for each period from ``start_time`` on. ``problem_counts`` includes the errors."""

    start_time: float
    period_seconds: int
    problem_counts: tuple[int, ...]
    error_counts: tuple[int, ...]

    @property
    def end_time(self) -> float:
        return self.start_time + self.period_seconds * len(self.problem_counts)

    def find_column(self, at: float) -> int:
        return max(0, min(int((at - self.start_time) // self.period_seconds), len(self.problem_counts) - 1))


def build_histogram(rows: LogRows, start_time: float, end_time: float, max_columns: int) -> LogHistogram:
    """Cover the range with at most ``max_columns`` periods, which must be at least 3.

    The periods start at round times, so that the bars keep their shape while time advances.
    """
    min_period = max(0.0, end_time - start_time) / (max_columns - 2)
    whole_hours = 3600 * math.ceil(min_period / 3600)
    period = next((period for period in _PERIODS_SECONDS if period >= min_period), whole_hours)
    first_index = int(start_time // period)
    last_index = max(first_index, int(end_time // period))
    edges = [index * period for index in range(first_index, last_index + 2)]
    return LogHistogram(
        edges[0], period, _count_between(rows.problem_times, edges), _count_between(rows.error_times, edges)
    )


def _count_between(times: Sequence[float], edges: Sequence[int]) -> tuple[int, ...]:
    positions = [bisect_left(times, edge) for edge in edges]
    return tuple(end - start for start, end in pairwise(positions))
