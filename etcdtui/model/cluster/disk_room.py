"""Free space of a disk, and when it will be full at the present growth rate. Pure."""

from __future__ import annotations

from dataclasses import dataclass

from etcdtui.model.cluster.measurements.growth_rate import GrowthRate, growing
from etcdtui.model.cluster.platform import DiskSpace
from etcdtui.model.cluster.view import ClusterView, HostView

LEAST_FREE = 0.17  # share of the disk; below 15 % the kubelet evicts pods
SOON = 7 * 86400.0  # seconds to a full disk below which it is reported
LEAST_SEEN = 2 * 3600.0  # seconds of history needed for a forecast
AHEAD = 8  # a forecast reaches at most this many times as far as the history


@dataclass(frozen=True, slots=True)
class DiskRoom:
    """A disk and its growth. ``full_in``: seconds until it is full, None without a forecast."""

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
    """Room on the data disk of a host. ``disk``: a newer reading than the one in ``view``."""
    known = host.facts.value.data_disk if host.facts.value else None
    disk = disk or known
    if disk is None:
        return None
    return DiskRoom(disk, _steady((*host.disk_history, (view.now, disk.total - disk.free))))


def _steady(points: tuple[tuple[float, int], ...]) -> GrowthRate:
    """The lower of two rates, of all points and of their newer half: one large file is no trend."""
    whole = growing(points)
    newer = growing([point for point in points if point[0] >= points[-1][0] - whole.seconds / 2])
    return GrowthRate(min(whole.rate, newer.rate), whole.seconds)
