"""Free disk space, and a forecast of when the disk will be full at the current growth rate."""

from __future__ import annotations

from dataclasses import dataclass

from etcdtui.model.cluster.measurements.growth_rate import GrowthRate, growing
from etcdtui.model.cluster.platform import DiskSpace
from etcdtui.model.cluster.view import ClusterView, HostView

LEAST_FREE = 0.17  # the kubelet evicts pods below 15%
SOON = 7 * 86400.0  # warn if the disk will be full sooner than this
LEAST_SEEN = 2 * 3600.0  # a forecast needs at least this much history
AHEAD = 8  # A forecast looks ahead at most this many times the length of the history.


@dataclass(frozen=True, slots=True)
class DiskRoom:
    """A disk and its growth rate. ``seconds_until_full`` is None if no forecast can be made."""

    disk: DiskSpace
    growth: GrowthRate

    @property
    def tight(self) -> bool:
        return bool(self.disk.total) and self.disk.free / self.disk.total < LEAST_FREE

    @property
    def full_in(self) -> float | None:
        if not self.growth.rate or self.growth.seconds < LEAST_SEEN:
            return None
        left = self.disk.free / self.growth.rate
        return left if left < min(SOON, AHEAD * self.growth.seconds) else None

    @property
    def short(self) -> bool:
        return self.tight or self.full_in is not None


def room_of(view: ClusterView, host: HostView, disk: DiskSpace | None = None) -> DiskRoom | None:
    """Return the forecast for a host's data disk. Pass ``disk`` to use a newer reading than the one in
    ``view``.
    """
    known = host.facts.value.data_disk if host.facts.value else None
    disk = disk or known
    if disk is None:
        return None
    return DiskRoom(disk, _steady((*host.disk_history, (view.now, disk.total - disk.free))))


def _steady(points: tuple[tuple[float, int], ...]) -> GrowthRate:
    """Return the lower of the overall growth rate and that of the most recent half of the period.

    This keeps a single large file from being mistaken for a trend.
    """
    whole = growing(points)
    newer = growing([point for point in points if point[0] >= points[-1][0] - whole.seconds / 2])
    return GrowthRate(min(whole.rate, newer.rate), whole.seconds)
