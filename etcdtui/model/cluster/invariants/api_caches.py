"""Compares the cache of an API server with etcd.

If etcd's revision goes backwards, a running API server waits for its old revision to come again. Until then
its cache is ahead of etcd. From then on it follows etcd, but never learns of the changes in between.
"""

from collections.abc import Mapping
from dataclasses import dataclass
from enum import Enum, auto

from etcdtui.text import format_count, format_duration, format_number, sanitize

MAX_LAG_SECONDS = 60.0  # longer than a member takes to stop, during which a watch on it may stall


@dataclass(frozen=True, slots=True)
class ObjectVersions:
    """The revision of each object's last change, by name, as of ``revision``."""

    revision: int
    versions: Mapping[str, int]


class CacheState(Enum):
    CURRENT = auto()
    LAGGING = auto()  # it differs from etcd, but may only lack the latest writes
    STALE = auto()
    NOT_CHECKED = auto()


@dataclass(frozen=True, slots=True)
class CacheCheck:
    """The state of one API server's cache. ``host`` is empty if the load balancer chose the server.

    ``detail`` is the evidence that it is stale, or why it was not checked. ``lagging_since`` is the epoch
    time since which it has differed from etcd without moving on from ``revision``.
    """

    host: str
    state: CacheState
    detail: str = ""
    revision: int = 0
    lagging_since: float | None = None


@dataclass(frozen=True, slots=True)
class CacheSurvey:
    started_at: float
    checks: tuple[CacheCheck, ...]
    skipped_hosts: frozenset[str] = frozenset()  # no command could be run on them

    def select(self, state: CacheState) -> list[CacheCheck]:
        return [check for check in self.checks if check.state is state]

    def find(self, host: str) -> CacheCheck | None:
        return next((check for check in self.checks if check.host == host), None)


def compare_cache(
    host: str, cached: ObjectVersions, stored: ObjectVersions, previous: CacheCheck | None, now: float
) -> CacheCheck:
    """Compare a cache with what etcd returned afterwards, in a read with quorum.

    ``stored`` is etcd's latest state or, which is more conclusive, its state at the cache's revision.
    """
    subject = f"The cache on {sanitize(host, 100)}" if host else "Its cache"
    position = f"revision {format_number(cached.revision)}"
    if cached.revision > stored.revision:
        detail = f"{subject} is at {position}, but etcd is only at {format_number(stored.revision)}"
        return CacheCheck(host, CacheState.STALE, detail)
    differing = sorted({name for name, _ in cached.versions.items() ^ stored.versions.items()})
    if not differing:
        return CacheCheck(host, CacheState.CURRENT)
    detail = (
        f"{subject} differs from etcd in {format_count(len(differing), 'ConfigMap')}, "
        f"such as {sanitize(differing[0], 100)}"
    )
    # An object that etcd lacks may have been deleted as late as its last revision.
    if any(stored.versions.get(name, stored.revision) <= cached.revision for name in differing):
        return CacheCheck(host, CacheState.STALE, detail)
    since = now
    if previous is not None and previous.lagging_since is not None and previous.revision == cached.revision:
        since = previous.lagging_since
    state = CacheState.STALE if now - since >= MAX_LAG_SECONDS else CacheState.LAGGING
    detail = f"{detail}, and has stayed at {position} for {format_duration(now - since)}"
    return CacheCheck(host, state, detail, cached.revision, since)
