"""Titles, units and thresholds of the metrics in the graphs."""

from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.measurements.history import FAILED_READ, GraphMetric, TimelineEvent
from etcdtui.model.cluster.measurements.latency import (
    COMMIT_ALERT_SECONDS,
    COMMIT_RECOMMENDED_SECONDS,
    FSYNC_ALERT_SECONDS,
    FSYNC_RECOMMENDED_SECONDS,
    RTT_ALERT_SECONDS,
)
from etcdtui.model.cluster.member_state import SLOW_READ_SECONDS
from etcdtui.text import format_milliseconds, format_size

Threshold = tuple[str, float]

METRIC_TITLES = {
    GraphMetric.READ: "Linearizable read, ms",
    GraphMetric.FSYNC: "WAL fsync p99, ms",
    GraphMetric.COMMIT: "Commit p99, ms",
    GraphMetric.PEER: "Round trip from peers p99, ms",
    GraphMetric.REQUESTS: "Requests per second",
    GraphMetric.DATABASE: "Database size",
}
# A log has only the outliers, so its legend shows the highest value instead of the latest.
LOGGED_METRIC_TITLES = {
    GraphMetric.READ: "Logged slow requests, max ms",
    GraphMetric.FSYNC: "Logged slow fsyncs, max ms",
    GraphMetric.DATABASE: "Logged database size, max",
}
LATENCY_THRESHOLDS: dict[GraphMetric, tuple[Threshold, ...]] = {
    GraphMetric.READ: (("slow", SLOW_READ_SECONDS),),
    GraphMetric.FSYNC: (("advised", FSYNC_RECOMMENDED_SECONDS), ("alert", FSYNC_ALERT_SECONDS)),
    GraphMetric.COMMIT: (("advised", COMMIT_RECOMMENDED_SECONDS), ("alert", COMMIT_ALERT_SECONDS)),
    GraphMetric.PEER: (("alert", RTT_ALERT_SECONDS),),
}


def get_thresholds(metric: GraphMetric, health: ClusterHealth) -> tuple[Threshold, ...]:
    """Return the metric's thresholds, lowest first.

    If the members have different quotas, the smallest applies, because exceeding it blocks writes on all of
    them.
    """
    quotas = [row.quota for row in health.members if row.quota]
    if metric is GraphMetric.DATABASE and quotas:
        return (("quota", min(quotas)),)
    return LATENCY_THRESHOLDS.get(metric, ())


def format_metric_value(metric: GraphMetric, value: float | None) -> str:
    """Format a value in the unit that the metric's title states."""
    if value is None:
        return "–"
    if value == FAILED_READ:
        return "failed"
    if metric in LATENCY_THRESHOLDS:
        return format_milliseconds(value).removesuffix(".0")
    return format_size(value) if metric is GraphMetric.DATABASE else f"{value:.1f}".removesuffix(".0")


def describe_event(event: TimelineEvent) -> str:
    return f"{event.subject} elected" if event.is_election else event.subject
