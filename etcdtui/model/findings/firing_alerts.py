"""Findings for the alerts that are firing in OpenShift's Prometheus."""

from collections.abc import Iterator, Sequence

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.guidance.next_step import make_manual_step
from etcdtui.model.cluster.alerts import ALERTS_BY_NAME, EXPLANATION_BY_ALERT
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding, Severity
from etcdtui.model.sources.evidence_rows import make_rows
from etcdtui.text import format_duration, join_with_and, sanitize


def make_alert_findings(view: ClusterView, rule_findings: Sequence[Finding]) -> Iterator[Finding]:
    """Yield a finding for each firing alert, as an effect of the ``rule_findings`` about the same problem.

    These findings are never critical: an alert keeps firing for minutes after the problem is fixed, and etcd
    itself reports the current state.
    """
    graphs_hint = view.hints.choose_wording("Press 5 for graphs.", "")
    for alert in view.prometheus.list_firing_alerts(view.now):
        name = sanitize(alert.name, 60)
        known_alerts = ALERTS_BY_NAME.get(alert.name, ())
        help_topic = name if known_alerts else "alerts"
        for_members = f" for {sanitize(join_with_and(alert.members), 120)}" if alert.members else ""
        yield Finding(
            FindingCode.ALERT_FIRING,
            f"alert-{name}",
            Severity.WARNING if alert.severity in ("critical", "warning") else Severity.ADVICE,
            f"{name} is firing{for_members} (started {format_duration(view.now - alert.since)} ago).",
            make_rows("Severity", f"{sanitize(alert.severity, 20) or 'none'}, in Prometheus")
            + make_rows("Meaning", *dict.fromkeys(EXPLANATION_BY_ALERT[known][0] for known in known_alerts)),
            make_manual_step(Advice(graphs_hint, "What to do:", ShellCommand(f"etcdtui help {help_topic}"))),
            effect_of=tuple(finding.key for finding in rule_findings if finding.alert in known_alerts),
        )
