"""Estimates database growth from the sizes of the backed-up snapshots and the current size. Pure."""

from dataclasses import dataclass
from functools import lru_cache

from etcdtui.model.backups.locations import Backup
from etcdtui.model.cluster.identity_key import IdentityKey
from etcdtui.model.cluster.measurements.growth_rate import compute_growth_rate
from etcdtui.model.cluster.storage.backup_inventory import list_own_backups
from etcdtui.model.cluster.view import ClusterView

SECONDS_PER_DAY = 86400.0
HISTORY_SECONDS = 30 * SECONDS_PER_DAY  # history that the growth rate is computed from
MAX_BACKUPS_EVALUATED = 200  # counted from the newest


@dataclass(frozen=True, slots=True)
class DatabaseGrowth:
    """The size of the database over time.

    ``points`` are pairs of epoch seconds and bytes, oldest first. The last one is the current size.
    """

    points: tuple[tuple[float, int], ...]
    quota: int

    @property
    def bytes_per_day(self) -> float:
        """The growth since the last defragmentation, or 0 with less than a day of data."""
        trend = compute_growth_rate(self.points)
        return trend.rate * SECONDS_PER_DAY if trend.seconds >= SECONDS_PER_DAY else 0.0

    @property
    def days_left(self) -> float | None:
        """Days until the quota is reached at this rate; None without growth."""
        rate = self.bytes_per_day
        if not rate or not self.quota:
            return None
        _, current_size = self.points[-1]
        return max(0.0, (self.quota - current_size) / rate)


def estimate_growth(view: ClusterView, size: int, quota: int) -> DatabaseGrowth:
    """Estimate the growth of a database that currently has ``size`` bytes."""
    snapshot_sizes = _list_snapshot_sizes(IdentityKey(list_own_backups(view)))
    points = [
        (taken_at, snapshot_size)
        for taken_at, snapshot_size in snapshot_sizes
        if 0 < view.now - taken_at <= HISTORY_SECONDS
    ]
    return DatabaseGrowth((*points, (view.now, size)), quota)


@lru_cache(maxsize=4)
def _list_snapshot_sizes(backups: IdentityKey[tuple[Backup, ...]]) -> tuple[tuple[float, int], ...]:
    """Return the time and size of each snapshot, oldest first. The result is cached per listing."""
    sizes = []
    for backup in backups.value[:MAX_BACKUPS_EVALUATED]:
        manifest = backup.manifest
        snapshot = manifest.snapshot if manifest is not None else backup.copies[0].file_set.snapshot
        if backup.taken_at and snapshot is not None:
            sizes.append((backup.taken_at, snapshot.size))
    return tuple(sorted(sizes))
