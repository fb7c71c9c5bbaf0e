"""What a member's metrics say about its speed, and whether they tell its disk from its CPU. Pure."""

from __future__ import annotations

from etcdtui.model.cluster.measurements.latency import (
    COMMIT_ALERT,
    FSYNC_ALERT,
    RTT_ADVICE,
    SLOW_FLUSH,
    percentile,
)
from etcdtui.model.cluster.member_state import (
    DENYING,
    SLOW_READ,
    MemberHealth,
    MemberState,
    is_slow,
    member_rows,
)
from etcdtui.model.cluster.view import FRESH_METRICS, ClusterView
from etcdtui.model.members import DiskMetrics

FLUSHES = 6  # samples that a median needs
PROMPT = 0.05  # seconds, median: a process that answers within them has CPU
READS_ALERT, WRITES_ALERT = 3.0, 5.0  # seconds, p99; limits of OpenShift's alerts
ENOUGH = 4.0  # seconds of a window that confirm or clear a suspicion
MILD_FLUSH = 0.02  # seconds, mean: twice what etcd advises as p99
LARGE_READS = 8 << 20  # bytes a second that one member sends to its clients
MANY_WRITES, LARGE_WRITES = 100.0, 1 << 20  # keys a second in the cluster; bytes a second to one member
LOOP = 10.0  # writes a second; a lease, the busiest of ordinary keys, gets less than one


def get_metrics(view: ClusterView, row: MemberHealth) -> DiskMetrics | None:
    """Its metrics of the last seconds. Values since the process start say nothing about the present."""
    metrics = row.endpoint.metrics.current(view.now, FRESH_METRICS) if row.endpoint and row.current else None
    return metrics if metrics is not None and metrics.window is not None else None


def has_slow_flushes(metrics: DiskMetrics) -> bool:
    """Whether most flushes are slow, or several are beyond the limits of the alerts."""
    return _is_always_slow(metrics) or metrics.fsync.tail > FSYNC_ALERT or metrics.commit.tail > COMMIT_ALERT


def has_slow_disk(row: MemberHealth, metrics: DiskMetrics) -> bool:
    """Whether the disk is to blame. A process that waits for a CPU also measures slow flushes, but only some,
    and it is late with everything else too."""
    answer = time_without_disk(row)
    return _is_always_slow(metrics) and answer is not None and answer < PROMPT


def is_starved(row: MemberHealth) -> bool:
    """Whether the process is late even where it needs no disk."""
    return (time_without_disk(row) or 0.0) > SLOW_READ


def time_without_disk(row: MemberHealth) -> float | None:
    """Median time of its last answers that need neither the disk nor a lock; None with fewer than three."""
    samples = [one for one in row.endpoint.diskless.samples[-15:] if one is not None] if row.endpoint else []
    return percentile(samples, 0.5) if len(samples) >= 3 else None


def is_suspect(metrics: DiskMetrics) -> bool:
    """Whether more samples might give a finding."""
    return (
        metrics.fsync.median > SLOW_FLUSH
        or (metrics.fsync_p99 or 0.0) > FSYNC_ALERT
        or (metrics.commit_p99 or 0.0) > COMMIT_ALERT
        or metrics.reads.tail > READS_ALERT
        or metrics.writes.tail > WRITES_ALERT
        or metrics.failed_proposals + sum(one.failed for one in metrics.calls) >= 10
    )


def may_run(row: MemberHealth) -> bool:
    """Whether there may be a process to measure: one that is slow enough looks silent."""
    reached = row.host is not None and row.host.link.problem is None
    return row.runs or (row.state in (MemberState.SILENT, MemberState.UNKNOWN) and reached)


def is_slow_cluster(view: ClusterView, *, mildly: bool = False) -> bool:
    """Whether there are signs that a profile may explain; ``mildly``: also below the alerts' limits."""
    rows = member_rows(view)
    for row in rows:
        metrics = get_metrics(view, row)
        late = row.state in (MemberState.SLOW, MemberState.SILENT) and may_run(row)
        if late or (metrics and is_suspect(metrics)):
            return True
        if row.state in DENYING and all(map(may_run, rows)):
            return True
        if row.well and row.endpoint and is_slow(row.endpoint.linearizable):
            return True
        if mildly and row.well and metrics and _has_mild_signs(row, metrics):
            return True
    return False


def reads_much(metrics: DiskMetrics) -> bool:
    return metrics.traffic.sent >= LARGE_READS and not metrics.traffic.snapshot


def writes_much(metrics: DiskMetrics) -> bool:
    """Whether its clients may be writing in a loop."""
    return metrics.traffic.writes >= LOOP or metrics.traffic.received >= LARGE_WRITES


def time_quorum(row: MemberHealth) -> float:
    """Median time of its last reads through the quorum; 0 with fewer than three."""
    samples = [one for one in row.endpoint.linearizable.samples[-9:] if one] if row.endpoint else []
    return (percentile(samples, 0.5) or 0.0) if len(samples) >= 3 else 0.0


def _has_mild_signs(row: MemberHealth, metrics: DiskMetrics) -> bool:
    return (
        (metrics.fsync.count >= FLUSHES and metrics.fsync.mean > MILD_FLUSH)
        or reads_much(metrics)
        or metrics.traffic.writes >= MANY_WRITES
        or metrics.traffic.received >= LARGE_WRITES
        or max((time_quorum(row), *(peer.timing.median for peer in metrics.peers))) > RTT_ADVICE
    )


def _is_always_slow(metrics: DiskMetrics) -> bool:
    # Few flushes that take seconds fill a window as well as many.
    enough = metrics.fsync.count >= FLUSHES or metrics.fsync.tail > FSYNC_ALERT
    return enough and metrics.fsync.median > SLOW_FLUSH
