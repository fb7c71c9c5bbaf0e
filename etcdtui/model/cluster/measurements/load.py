"""The shapes that load from clients can take, and the rate at which each is heavy."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING

from etcdtui.model.membership.members import DiskMetrics, Traffic
from etcdtui.text import format_number, format_size

if TYPE_CHECKING:
    from etcdtui.model.cluster.measurements.profile import WriteSample

HEAVY_READ_BYTES_PER_SECOND = 8 << 20  # sent by one member to its clients
# Keys written in the whole cluster, and bytes received by one member.
HEAVY_WRITES_PER_SECOND, HEAVY_WRITE_BYTES_PER_SECOND = 100.0, 1 << 20
LOOP_WRITES_PER_SECOND = 10.0  # The busiest ordinary key, a lease, is written less than once per second.
HEAVY_CALLS_PER_SECOND, HEAVY_RANGES_PER_SECOND = 300.0, 500.0
HEAVY_WATCH_EVENTS_PER_SECOND = 2000.0
HEAVY_ETCD_CORES = 0.6
FAST_LOOP_WRITES_PER_SECOND = 50.0  # Such a loop fills the database and wakes every watcher.
UNUSUAL_LOAD_RATIO = 2.0  # to the average since the member started
MIN_BASELINE_SECONDS = 1800.0  # The average of a younger process is mostly the load in question.


@dataclass(frozen=True, slots=True)
class LoadShape:
    """A kind of load. ``template`` describes it, with a placeholder for the rate."""

    template: str
    get_rate: Callable[[Traffic], float]
    heavy_rate: float
    format_rate: Callable[[float], str] = lambda rate: format_number(round(rate))

    def is_heavy(self, metrics: DiskMetrics) -> bool:
        return self.get_rate(metrics.traffic) >= self.heavy_rate

    def is_unusual(self, metrics: DiskMetrics, lifetime: DiskMetrics | None) -> bool:
        """Return False if the member is known to carry about this load all the time, as large clusters do."""
        if lifetime is None or (lifetime.window or 0.0) < MIN_BASELINE_SECONDS:
            return True
        return self.get_rate(metrics.traffic) >= UNUSUAL_LOAD_RATIO * self.get_rate(lifetime.traffic)

    def describe(self, metrics: DiskMetrics) -> str:
        return self.template.format(self.format_rate(self.get_rate(metrics.traffic)))


def _get_bytes_read(traffic: Traffic) -> float:
    return 0.0 if traffic.snapshot else traffic.sent


def _get_cores(traffic: Traffic) -> float:
    return 0.0 if traffic.snapshot or traffic.defragmenting else traffic.cpu


BYTES_READ = LoadShape("reading {}/s", _get_bytes_read, HEAVY_READ_BYTES_PER_SECOND, format_size)
WATCH_EVENTS = LoadShape(
    "receiving {} watch events a second", lambda traffic: traffic.watch_events, HEAVY_WATCH_EVENTS_PER_SECOND
)
RANGES = LoadShape("making {} reads a second", lambda traffic: traffic.ranges, HEAVY_RANGES_PER_SECOND)
CALLS = LoadShape("sending {} requests a second", lambda traffic: traffic.calls, HEAVY_CALLS_PER_SECOND)
# Requests can be expensive without being many or large, such as those that only count keys.
ETCD_CPU = LoadShape("keeping {} cores busy", _get_cores, HEAVY_ETCD_CORES, "{:.1f}".format)
WRITE_SHAPES = (
    LoadShape("writing {}/s", lambda traffic: traffic.received, HEAVY_WRITE_BYTES_PER_SECOND, format_size),
    LoadShape("writing {} keys a second", lambda traffic: traffic.writes, HEAVY_WRITES_PER_SECOND),
    LoadShape("making {} deletions a second", lambda traffic: traffic.deletes, HEAVY_WRITES_PER_SECOND),
    LoadShape(
        "granting or revoking {} leases a second", lambda traffic: traffic.leases, HEAVY_WRITES_PER_SECOND
    ),
)
BULK_SHAPES = (BYTES_READ, *WRITE_SHAPES)  # worth a profile even before anything is slow
ALL_SHAPES = (*WRITE_SHAPES, WATCH_EVENTS, BYTES_READ, RANGES, CALLS, ETCD_CPU)


def is_heavy_load(metrics: DiskMetrics) -> bool:
    return any(shape.is_heavy(metrics) for shape in ALL_SHAPES)


def has_heavy_writes(metrics: DiskMetrics) -> bool:
    """Return whether the member's clients may be writing in a loop."""
    return (
        metrics.traffic.writes + metrics.traffic.deletes >= LOOP_WRITES_PER_SECOND
        or metrics.traffic.received >= HEAVY_WRITE_BYTES_PER_SECOND
    )


def is_write_loop(sample: WriteSample, writes_per_second: float) -> bool:
    """Return whether the sample's busiest key is rewritten far more often than any controller needs to."""
    scale = writes_per_second / sample.count  # writes per second that each sampled write stands for
    return (
        sample.key_writes >= LOOP_WRITES_PER_SECOND
        and sample.key_writes * scale >= LOOP_WRITES_PER_SECOND / 2
        and sample.resource_writes * scale >= LOOP_WRITES_PER_SECOND
    )
