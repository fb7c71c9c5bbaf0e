"""Estimates database growth from the sizes of the backed-up snapshots and the current size. Pure."""

from __future__ import annotations

from dataclasses import dataclass
from functools import lru_cache

from etcdtui.model.backups.locations import Backup
from etcdtui.model.backups.origin import RunningCluster
from etcdtui.model.cluster.backup_inventory import identity_of
from etcdtui.model.cluster.measurements.growth_rate import growing
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.identity_key import IdentityKey

DAY = 86400.0
WINDOW = 30 * DAY  # history that the growth rate is computed from
NEWEST = 200  # counted from the newest


@dataclass(frozen=True, slots=True)
class Growth:
    """The size of the database over time.

    ``points`` are pairs of epoch seconds and bytes, oldest first. The last one is the current size.
    """

    points: tuple[tuple[float, int], ...]
    quota: int

    @property
    def per_day(self) -> float:
        """The growth since the last defragmentation, or 0 with less than a day of data."""
        grown = growing(self.points)
        return grown.rate * DAY if grown.seconds >= DAY else 0.0

    @property
    def days_left(self) -> float | None:
        """Days until the quota is reached at this rate; None without growth."""
        rate = self.per_day
        return max(0.0, (self.quota - self.points[-1][1]) / rate) if rate and self.quota else None


def growth(view: ClusterView, size: int, quota: int) -> Growth:
    """Estimate the growth of a database that currently has ``size`` bytes."""
    known = _snapshots(IdentityKey(view.known_backups), identity_of(view))
    points = [(taken, found) for taken, found in known if 0 < view.now - taken <= WINDOW]
    return Growth((*points, (view.now, size)), quota)


@lru_cache(maxsize=4)
def _snapshots(
    backups: IdentityKey[tuple[Backup, ...]], identity: RunningCluster
) -> tuple[tuple[float, int], ...]:
    """Return the time and size of each snapshot, oldest first. The result is cached per listing."""
    found = []
    for backup in backups.value[:NEWEST]:
        told = backup.manifest
        snapshot = told.snapshot if told is not None else backup.copies[0].set.snapshot
        if backup.taken and snapshot is not None and backup.complete and not backup.foreign(identity):
            found.append((backup.taken, snapshot.size))
    return tuple(sorted(found))
