"""The number of voters that an unfinished replacement aims at.

Once a node of a control plane that has grown is deleted, nothing in the cluster records its place.
"""

from __future__ import annotations

from dataclasses import dataclass

PLANNED_SIZE_MAX_AGE_SECONDS = 24 * 3600.0
MAX_VOTERS = 9


@dataclass(frozen=True, slots=True)
class PlannedSize:
    voters: int = 0
    cluster_id: int = 0  # etcd's
    at: float = 0.0  # of the run's last change

    def count_voters(self, cluster_id: int, now: float) -> int:
        """Return 0 if the size is another cluster's, or so old that the user may have decided otherwise."""
        is_current = cluster_id == self.cluster_id and now - self.at < PLANNED_SIZE_MAX_AGE_SECONDS
        return self.voters if is_current and self.voters <= MAX_VOTERS else 0
