"""Growth rate from a series of sizes. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from itertools import pairwise

SHRUNK = 0.9  # below this share of the previous size data was deleted: growth is measured from there


@dataclass(frozen=True, slots=True)
class GrowthRate:
    """Growth in bytes a second, at least 0, and the seconds over which it was measured."""

    rate: float = 0.0
    seconds: float = 0.0


def growing(points: Sequence[tuple[float, int]]) -> GrowthRate:
    """Growth since the last deletion. ``points``: pairs of epoch seconds and bytes, oldest first."""
    since = 0
    for place, (before, after) in enumerate(pairwise(points), 1):
        if after[1] < before[1] * SHRUNK:
            since = place
    if len(points) - since < 2:
        return GrowthRate()
    (began, first), (ended, last) = points[since], points[-1]
    seconds = ended - began
    return GrowthRate(max(0.0, (last - first) / seconds), seconds) if seconds > 0 else GrowthRate()
