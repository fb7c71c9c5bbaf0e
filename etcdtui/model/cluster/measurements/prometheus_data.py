"""What OpenShift's Prometheus has recorded: firing etcd alerts, and the metrics of the last few hours."""

from collections.abc import Mapping
from dataclasses import dataclass, field

from etcdtui.model.cluster.measurements.history import MetricHistory
from etcdtui.model.sources.readings import Reading

HOUR = 3600.0
STEP_SECONDS_BY_SPAN = {HOUR: 30, 6 * HOUR: 120, 24 * HOUR: 360}
ALERTS_MAX_AGE_SECONDS = 120.0


@dataclass(frozen=True, slots=True, order=True)
class FiringAlert:
    """An alert that is firing in Prometheus.

    ``since`` is when its condition started, which is minutes before it fired. The names and the severity are
    untrusted text.
    """

    since: float
    name: str
    severity: str = ""
    members: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True)
class PrometheusData:
    """The alerts and history read from Prometheus.

    ``history_by_span`` holds the metrics and elections for each time span that was requested, keyed by its
    length in seconds.
    """

    alerts: Reading[tuple[FiringAlert, ...]] = field(default_factory=Reading)
    history_by_span: Mapping[float, Reading[MetricHistory]] = field(default_factory=dict)

    def list_firing_alerts(self, now: float) -> tuple[FiringAlert, ...]:
        """Return the firing alerts, oldest first.

        If Prometheus has stopped responding, return no alerts, because they may have been resolved.
        """
        return self.alerts.get_if_fresh(now, ALERTS_MAX_AGE_SECONDS) or ()

    def get_history(self, seconds: float) -> Reading[MetricHistory]:
        """Return the history of the last ``seconds``. Spans shorter than an hour use the one-hour history."""
        return self.history_by_span.get(max(seconds, HOUR), Reading())
