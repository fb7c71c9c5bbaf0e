"""What OpenShift's Prometheus has recorded: its firing alerts about etcd, and figures of the last hours."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from etcdtui.model.cluster.measurements.history import History
from etcdtui.model.readings import Reading

HOUR = 3600.0
STEPS = {HOUR: 30, 6 * HOUR: 120, 24 * HOUR: 360}  # seconds between two points, by span
FRESH_ALERTS = 120.0  # seconds


@dataclass(frozen=True, slots=True, order=True)
class FiringAlert:
    """``since``: when its condition began, minutes before it fired. Names and severity are foreign text."""

    since: float
    name: str
    severity: str = ""
    members: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class Recorded:
    """``spans``: figures and elections of the last so many seconds, for the spans that were asked for."""

    alerts: Reading[tuple[FiringAlert, ...]] = field(default_factory=Reading)
    spans: Mapping[float, Reading[History]] = field(default_factory=dict)

    def list_firing(self, now: float) -> tuple[FiringAlert, ...]:
        """Oldest first. None from a Prometheus that has stopped answering: they may be over."""
        return self.alerts.current(now, FRESH_ALERTS) or ()

    def get_span(self, seconds: float) -> Reading[History]:
        """Shorter spans are parts of the hour."""
        return self.spans.get(max(seconds, HOUR), Reading())
