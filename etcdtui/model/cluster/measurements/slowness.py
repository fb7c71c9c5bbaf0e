"""Interprets a member's metrics: whether it is slow, and whether its disk or its CPU is the cause."""

from etcdtui.model.cluster.measurements.latency import (
    COMMIT_ALERT_SECONDS,
    FSYNC_ALERT_SECONDS,
    RTT_RECOMMENDED_SECONDS,
    SLOW_FSYNC_SECONDS,
    compute_percentile,
)
from etcdtui.model.cluster.measurements.load import BULK_SHAPES
from etcdtui.model.cluster.member_state import (
    NO_QUORUM_STATES,
    SLOW_READ_SECONDS,
    MemberHealth,
    MemberState,
    build_member_rows,
    is_latency_slow,
)
from etcdtui.model.cluster.view import METRICS_MAX_AGE_SECONDS, ClusterView
from etcdtui.model.membership.members import DiskMetrics

MIN_FSYNC_SAMPLES = 6  # needed for a meaningful median
MIN_LATENCY_SAMPLES = 3  # the same for the latency of requests
RECENT_DISKLESS_SAMPLES, RECENT_QUORUM_READ_SAMPLES = 15, 9  # how many of the latest samples count
SUSPICIOUS_FAILURE_COUNT = 10  # failed proposals and calls in one window
RESPONSIVE_PROCESS_SECONDS = 0.05  # A process whose median response time is below this is not short of CPU.
READ_ALERT_SECONDS, WRITE_ALERT_SECONDS = 3.0, 5.0  # The p99 thresholds of OpenShift's alerts.
MIN_WINDOW_SECONDS = 4.0  # a window this long confirms or clears a suspicion
ELEVATED_FSYNC_SECONDS = 0.02  # mean; twice the p99 that etcd recommends


def get_recent_metrics(view: ClusterView, row: MemberHealth) -> DiskMetrics | None:
    """Return the member's metrics for the last few seconds, or None.

    Totals since the process started are not used, because they say nothing about the present.
    """
    if not row.endpoint or not row.is_current:
        return None
    metrics = row.endpoint.metrics.get_if_fresh(view.now, METRICS_MAX_AGE_SECONDS)
    return metrics if metrics is not None and metrics.window is not None else None


def has_slow_fsyncs(metrics: DiskMetrics) -> bool:
    """Return whether most fsyncs are slow, or several exceed the alert thresholds."""
    return (
        _is_fsync_consistently_slow(metrics)
        or metrics.fsync.tail > FSYNC_ALERT_SECONDS
        or metrics.commit.tail > COMMIT_ALERT_SECONDS
    )


def has_slow_disk(row: MemberHealth, metrics: DiskMetrics) -> bool:
    """Return whether the disk is what slows the member down.

    A process that is waiting for a CPU also measures slow fsyncs, but only some of them, and it is slow at
    everything else too.
    """
    diskless_latency = get_diskless_latency(row)
    return (
        _is_fsync_consistently_slow(metrics)
        and diskless_latency is not None
        and diskless_latency < RESPONSIVE_PROCESS_SECONDS
    )


def is_cpu_starved(row: MemberHealth) -> bool:
    """Return whether the process is slow even for requests that need no disk."""
    return (get_diskless_latency(row) or 0.0) > SLOW_READ_SECONDS


def get_diskless_latency(row: MemberHealth) -> float | None:
    """Return the median time of recent requests that need neither the disk nor a lock.

    Return None if there are fewer than three samples.
    """
    if not row.endpoint:
        return None
    recent_samples = row.endpoint.diskless.samples[-RECENT_DISKLESS_SAMPLES:]
    samples = [sample for sample in recent_samples if sample is not None]
    return compute_percentile(samples, 0.5) if len(samples) >= MIN_LATENCY_SAMPLES else None


def has_signs_of_slowness(metrics: DiskMetrics) -> bool:
    """Return whether the metrics look slow enough that more samples might lead to a finding."""
    return (
        metrics.fsync.median > SLOW_FSYNC_SECONDS
        or (metrics.fsync_p99 or 0.0) > FSYNC_ALERT_SECONDS
        or (metrics.commit_p99 or 0.0) > COMMIT_ALERT_SECONDS
        or metrics.reads.tail > READ_ALERT_SECONDS
        or metrics.writes.tail > WRITE_ALERT_SECONDS
        or metrics.failed_proposals + sum(call.failed for call in metrics.calls) >= SUSPICIOUS_FAILURE_COUNT
    )


def may_be_running(row: MemberHealth) -> bool:
    """Return whether there may be an etcd process to measure. A very slow process looks unresponsive."""
    host_is_reachable = row.host is not None and row.host.link.problem is None
    return row.is_running or (
        row.state in (MemberState.UNRESPONSIVE, MemberState.UNKNOWN) and host_is_reachable
    )


def needs_profiling(view: ClusterView, *, include_early_signs: bool = False) -> bool:
    """Return whether the cluster shows signs of slowness that a profile may explain.

    With ``include_early_signs``, signs below the alert thresholds count too.
    """
    rows = build_member_rows(view)
    for row in rows:
        metrics = get_recent_metrics(view, row)
        is_slow = row.state in (MemberState.SLOW, MemberState.UNRESPONSIVE) and may_be_running(row)
        if is_slow or (metrics and has_signs_of_slowness(metrics)):
            return True
        if row.state in NO_QUORUM_STATES and all(map(may_be_running, rows)):
            return True
        if row.is_healthy and row.endpoint and is_latency_slow(row.endpoint.linearizable):
            return True
        if include_early_signs and row.is_healthy and metrics and _has_early_signs(row, metrics):
            return True
    return False


def has_any_slow_read(view: ClusterView) -> bool:
    """Return whether any quorum read was slow or late. A one-off command has too few reads for a median."""
    return any(
        sample is None or sample > SLOW_READ_SECONDS
        for row in build_member_rows(view)
        if row.is_healthy and row.endpoint is not None
        for sample in row.endpoint.linearizable.samples
    )


def get_quorum_read_latency(row: MemberHealth) -> float:
    """Return the median time of the member's recent quorum reads, or 0 if there are fewer than three."""
    if not row.endpoint:
        return 0.0
    recent_samples = row.endpoint.linearizable.samples[-RECENT_QUORUM_READ_SAMPLES:]
    samples = [sample for sample in recent_samples if sample]
    if len(samples) < MIN_LATENCY_SAMPLES:
        return 0.0
    return compute_percentile(samples, 0.5) or 0.0


def _has_early_signs(row: MemberHealth, metrics: DiskMetrics) -> bool:
    """Return whether fsyncs, traffic or round trips are elevated, even if below the alert thresholds."""
    # A burst raises the average of the whole window, but it is over before a profile could measure it.
    latest = [interval for _, interval in metrics.intervals[-2:]]
    has_lasting_traffic = any(all(map(shape.is_heavy, (metrics, *latest))) for shape in BULK_SHAPES)
    return (
        (metrics.fsync.count >= MIN_FSYNC_SAMPLES and metrics.fsync.mean > ELEVATED_FSYNC_SECONDS)
        or has_lasting_traffic
        or any(peer.timing.median > RTT_RECOMMENDED_SECONDS for peer in metrics.peers)
    )


def _is_fsync_consistently_slow(metrics: DiskMetrics) -> bool:
    # A very slow disk completes only a few fsyncs per window, so very slow fsyncs make up for a low count.
    has_enough_samples = metrics.fsync.count >= MIN_FSYNC_SAMPLES or metrics.fsync.tail > FSYNC_ALERT_SECONDS
    return has_enough_samples and metrics.fsync.median > SLOW_FSYNC_SECONDS
