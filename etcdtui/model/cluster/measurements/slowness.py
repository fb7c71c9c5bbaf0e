"""Interprets a member's metrics: whether it is slow, and whether its disk or its CPU is the cause."""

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

FLUSHES = 6  # needed for a meaningful median
PROMPT = 0.05  # A process whose median response time is below this is not short of CPU.
READS_ALERT, WRITES_ALERT = 3.0, 5.0  # The p99 thresholds of OpenShift's alerts.
ENOUGH = 4.0  # a window this long confirms or clears a suspicion
MILD_FLUSH = 0.02  # mean; twice the p99 that etcd recommends
LARGE_READS = 8 << 20  # sent by one member to its clients
# Keys written in the whole cluster, and bytes received by one member.
MANY_WRITES, LARGE_WRITES = 100.0, 1 << 20
LOOP = 10.0  # The busiest ordinary key, a lease, is written less than once per second.


def get_metrics(view: ClusterView, row: MemberHealth) -> DiskMetrics | None:
    """Return the member's metrics for the last few seconds, or None.

    Totals since the process started are not used, because they say nothing about the present.
    """
    metrics = row.endpoint.metrics.current(view.now, FRESH_METRICS) if row.endpoint and row.current else None
    return metrics if metrics is not None and metrics.window is not None else None


def has_slow_flushes(metrics: DiskMetrics) -> bool:
    """Return whether most fsyncs are slow, or several exceed the alert thresholds."""
    return _is_always_slow(metrics) or metrics.fsync.tail > FSYNC_ALERT or metrics.commit.tail > COMMIT_ALERT


def has_slow_disk(row: MemberHealth, metrics: DiskMetrics) -> bool:
    """Return whether the disk is what slows the member down.

    A process that is waiting for a CPU also measures slow fsyncs, but only some of them, and it is slow at
    everything else too.
    """
    answer = time_without_disk(row)
    return _is_always_slow(metrics) and answer is not None and answer < PROMPT


def is_starved(row: MemberHealth) -> bool:
    """Return whether the process is slow even for requests that need no disk."""
    return (time_without_disk(row) or 0.0) > SLOW_READ


def time_without_disk(row: MemberHealth) -> float | None:
    """Return the median time of recent requests that need neither the disk nor a lock.

    Return None if there are fewer than three samples.
    """
    samples = [one for one in row.endpoint.diskless.samples[-15:] if one is not None] if row.endpoint else []
    return percentile(samples, 0.5) if len(samples) >= 3 else None


def is_suspect(metrics: DiskMetrics) -> bool:
    """Return whether the metrics look slow enough that more samples might lead to a finding."""
    return (
        metrics.fsync.median > SLOW_FLUSH
        or (metrics.fsync_p99 or 0.0) > FSYNC_ALERT
        or (metrics.commit_p99 or 0.0) > COMMIT_ALERT
        or metrics.reads.tail > READS_ALERT
        or metrics.writes.tail > WRITES_ALERT
        or metrics.failed_proposals + sum(one.failed for one in metrics.calls) >= 10
    )


def may_run(row: MemberHealth) -> bool:
    """Return whether there may be an etcd process to measure. A very slow process looks unresponsive."""
    reached = row.host is not None and row.host.link.problem is None
    return row.runs or (row.state in (MemberState.SILENT, MemberState.UNKNOWN) and reached)


def is_slow_cluster(view: ClusterView, *, mildly: bool = False) -> bool:
    """Return whether the cluster shows signs of slowness that a profile may explain.

    With ``include_early_signs``, signs below the alert thresholds count too.
    """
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
    """Return whether the member's clients may be writing in a loop."""
    return metrics.traffic.writes >= LOOP or metrics.traffic.received >= LARGE_WRITES


def time_quorum(row: MemberHealth) -> float:
    """Return the median time of the member's recent quorum reads, or 0 if there are fewer than three."""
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
    # A few fsyncs that take seconds each fill a window just as many short ones do.
    enough = metrics.fsync.count >= FLUSHES or metrics.fsync.tail > FSYNC_ALERT
    return enough and metrics.fsync.median > SLOW_FLUSH
