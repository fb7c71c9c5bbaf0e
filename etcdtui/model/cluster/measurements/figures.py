"""Titles, units and thresholds of the metrics, for the graphs and the incident report."""

from __future__ import annotations

from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.measurements.history import FAILED, Event, Figure
from etcdtui.model.cluster.measurements.latency import (
    COMMIT_ADVICE,
    COMMIT_ALERT,
    FSYNC_ADVICE,
    FSYNC_ALERT,
    RTT_ALERT,
)
from etcdtui.model.cluster.member_state import SLOW_READ
from etcdtui.text import milliseconds, size

Limit = tuple[str, float]

TITLES = {
    Figure.READ: "Linearizable read, ms",
    Figure.FSYNC: "WAL fsync p99, ms",
    Figure.COMMIT: "Commit p99, ms",
    Figure.PEER: "Round trip from peers p99, ms",
    Figure.REQUESTS: "Requests per second",
    Figure.DATABASE: "Database size",
}
LATENCY_LIMITS: dict[Figure, tuple[Limit, ...]] = {
    Figure.READ: (("slow", SLOW_READ),),
    Figure.FSYNC: (("advised", FSYNC_ADVICE), ("alert", FSYNC_ALERT)),
    Figure.COMMIT: (("advised", COMMIT_ADVICE), ("alert", COMMIT_ALERT)),
    Figure.PEER: (("alert", RTT_ALERT),),
}


def find_limits(figure: Figure, health: ClusterHealth) -> tuple[Limit, ...]:
    """Return the metric's thresholds, lowest first.

    If the members have different quotas, the smallest applies, because exceeding it blocks writes on all of
    them.
    """
    quotas = [row.quota for row in health.members if row.quota]
    if figure is Figure.DATABASE and quotas:
        return (("quota", min(quotas)),)
    return LATENCY_LIMITS.get(figure, ())


def format_value(figure: Figure, value: float | None) -> str:
    """Format a value in the unit that the metric's title states."""
    if value is None:
        return "–"
    if value == FAILED:
        return "failed"
    if figure in LATENCY_LIMITS:
        return milliseconds(value).removesuffix(".0")
    return size(value) if figure is Figure.DATABASE else f"{value:.1f}".removesuffix(".0")


def describe_event(event: Event) -> str:
    return f"{event.subject} elected" if event.election else event.subject
