"""Computes a growth rate from a series of sizes."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from itertools import pairwise

# A drop below this fraction of the previous size means that data was deleted. Growth is measured from there.
SHRUNK = 0.9


@dataclass(frozen=True, slots=True)
class GrowthRate:
    """A growth rate in bytes per second (never negative), and the seconds over which it was measured."""

    rate: float = 0.0
    seconds: float = 0.0


def growing(points: Sequence[tuple[float, int]]) -> GrowthRate:
    """Return the growth rate since the last deletion. ``points`` are (epoch seconds, bytes), oldest first."""
    since = 0
    for place, (before, after) in enumerate(pairwise(points), 1):
        if after[1] < before[1] * SHRUNK:
            since = place
    if len(points) - since < 2:
        return GrowthRate()
    (began, first), (ended, last) = points[since], points[-1]
    seconds = ended - began
    return GrowthRate(max(0.0, (last - first) / seconds), seconds) if seconds > 0 else GrowthRate()
