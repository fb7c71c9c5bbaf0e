"""Findings for the alerts that are firing in OpenShift's Prometheus."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.alerts import Alert
from etcdtui.model.findings.codes import Code
from etcdtui.model.findings.finding import Finding, Severity
from etcdtui.text import age, clean, listed

# Keyed by Prometheus's alert name. Up to OpenShift 4.21, one alert covers both reads and writes.
_KNOWN: dict[str, tuple[Alert, ...]] = {alert.value: (alert,) for alert in Alert}
_KNOWN["etcdGRPCRequestsSlow"] = (Alert.READS_SLOW, Alert.WRITES_SLOW)
_KNOWN["etcdBackendQuotaLowSpace"] = (Alert.QUOTA,)  # up to OpenShift 4.9


def explain_alerts(view: ClusterView, own: Sequence[Finding]) -> Iterator[Finding]:
    """Yield a finding for each firing alert, as an effect of the ``rule_findings`` about the same problem.

    These findings are never critical: an alert keeps firing for minutes after the problem is fixed, and etcd
    itself reports the current state.
    """
    for alert in view.recorded.list_firing(view.now):
        name, same = clean(alert.name, 60), _KNOWN.get(alert.name, ())
        where = f" for {clean(listed(alert.members), 120)}" if alert.members else ""
        yield Finding(
            Code.ALERT_FIRING,
            f"alert-{name}",
            Severity.WARNING if alert.severity in ("critical", "warning") else Severity.ADVICE,
            f"{name} is firing{where} (started {age(view.now - alert.since)} ago).",
            f"Its severity in Prometheus: {clean(alert.severity, 20) or 'none'}.",
            f"Press 5 for graphs. What to do: etcdtui help {name if same else 'alerts'}",
            effect_of=tuple(finding.key for finding in own if finding.alert in same),
        )
