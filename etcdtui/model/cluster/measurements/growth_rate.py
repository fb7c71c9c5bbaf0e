"""Computes a growth rate from a series of sizes."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from itertools import pairwise

# A drop below this fraction of the previous size means that data was deleted. Growth is measured from there.
DELETION_SIZE_RATIO = 0.9


@dataclass(frozen=True, slots=True)
class GrowthRate:
    """A growth rate in bytes per second (never negative), and the seconds over which it was measured."""

    rate: float = 0.0
    seconds: float = 0.0


def compute_growth_rate(points: Sequence[tuple[float, int]]) -> GrowthRate:
    """Return the growth rate since the last deletion. ``points`` are (epoch seconds, bytes), oldest first."""
    start_index = 0
    for index, (before, after) in enumerate(pairwise(points), 1):
        if after[1] < before[1] * DELETION_SIZE_RATIO:
            start_index = index
    if len(points) - start_index < 2:
        return GrowthRate()
    (start_time, start_size), (end_time, end_size) = points[start_index], points[-1]
    seconds = end_time - start_time
    return GrowthRate(max(0.0, (end_size - start_size) / seconds), seconds) if seconds > 0 else GrowthRate()
