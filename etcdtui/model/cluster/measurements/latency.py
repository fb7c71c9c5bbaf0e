"""Latency of etcd: the history of an endpoint, and limits for its disk. All values in seconds."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from math import ceil

KEPT = 120  # samples: two minutes at one a second

FSYNC_ADVICE, FSYNC_ALERT = 0.010, 0.5
COMMIT_ADVICE, COMMIT_ALERT = 0.025, 0.5
"""Disk latency limits for etcd (p99): its hardware recommendation, and OpenShift's alerts (4.16 on)."""
SLOW_FLUSH = 0.1  # median: a heartbeat of the leader, and ten times what etcd advises as p99
RTT_ADVICE, RTT_ALERT = 0.05, 0.15  # round trip between members (p99)


@dataclass(frozen=True, slots=True)
class ReadTimes:
    """Response times of one member over a warm connection, without the round trip to the host.

    ``linearizable`` reads need the quorum, ``serializable`` ones only the member: if only the first is slow,
    the quorum is slow; if both are, the member is. ``way``: the round trip to the host.
    """

    linearizable: float | None
    serializable: float | None
    way: float | None = None


@dataclass(frozen=True, slots=True)
class LatencySeries:
    """The last samples, oldest first; None for a failed read."""

    samples: tuple[float | None, ...] = ()

    def then(self, sample: float | None) -> LatencySeries:
        return LatencySeries((*self.samples, sample)[-KEPT:])

    @property
    def last(self) -> float | None:
        return self.samples[-1] if self.samples else None

    def percentile(self, share: float) -> float | None:
        """Nearest-rank percentile of the successful samples, ``share`` from 0 to 1; None without any."""
        return percentile((s for s in self.samples if s is not None), share)


def percentile(samples: Iterable[float], share: float) -> float | None:
    """Nearest-rank percentile."""
    ranked = sorted(samples)
    if not ranked:
        return None
    return ranked[max(0, min(len(ranked), ceil(share * len(ranked))) - 1)]
