"""The latency history of an endpoint, and latency thresholds for etcd. All values are in seconds."""

from collections.abc import Iterable
from dataclasses import dataclass
from math import ceil

MAX_LATENCY_SAMPLES = 120  # two minutes at one sample per second
HISTORY_WINDOW_SECONDS = 300.0  # how far back slowness is judged

FSYNC_RECOMMENDED_SECONDS, FSYNC_ALERT_SECONDS = 0.010, 0.5
COMMIT_RECOMMENDED_SECONDS, COMMIT_ALERT_SECONDS = 0.025, 0.5
"""Disk latency limits for etcd (p99): its hardware recommendation, and OpenShift's alerts (4.16 on)."""
# A median this high equals the leader's heartbeat interval, and is ten times the p99 that etcd recommends.
SLOW_FSYNC_SECONDS = 0.1
RTT_RECOMMENDED_SECONDS, RTT_ALERT_SECONDS = 0.05, 0.15  # round trip between members (p99)


@dataclass(frozen=True, slots=True)
class ReadTimes:
    """The response times of one member over a warm connection, excluding the round trip to the host.

    ``linearizable`` reads need the quorum, whereas ``serializable`` reads need only the member. If only the
    former are slow, the quorum is slow; if both are, the member is. ``round_trip`` is the round trip to the
    host.
    """

    linearizable: float | None
    serializable: float | None
    round_trip: float | None = None


@dataclass(frozen=True, slots=True)
class LatencySeries:
    """The most recent samples, oldest first. A failed read is None."""

    samples: tuple[float | None, ...] = ()

    def with_sample(self, sample: float | None) -> LatencySeries:
        return LatencySeries((*self.samples, sample)[-MAX_LATENCY_SAMPLES:])

    @property
    def last(self) -> float | None:
        return self.samples[-1] if self.samples else None

    def percentile(self, fraction: float) -> float | None:
        """Return the nearest-rank percentile (``fraction`` is 0 to 1) of the successful reads, or None if
        there are none.
        """
        return compute_percentile([sample for sample in self.samples if sample is not None], fraction)


def compute_percentile(samples: Iterable[float], fraction: float) -> float | None:
    """Return the nearest-rank percentile, or None if there are no samples."""
    ranked = sorted(samples)
    if not ranked:
        return None
    rank = min(len(ranked), ceil(fraction * len(ranked)))  # counted from 1
    return ranked[max(0, rank - 1)]
