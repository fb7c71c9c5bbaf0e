"""Computes a growth rate from a series of sizes."""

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
    sizes = [size for _, size in points]
    start_index = 0
    for index, (previous_size, size) in enumerate(pairwise(sizes), 1):
        if size < previous_size * DELETION_SIZE_RATIO:
            start_index = index
    if len(points) - start_index < 2:
        return GrowthRate()
    start_time, start_size = points[start_index]
    end_time, end_size = points[-1]
    seconds = end_time - start_time
    if seconds > 0:
        return GrowthRate(max(0.0, (end_size - start_size) / seconds), seconds)
    return GrowthRate()
