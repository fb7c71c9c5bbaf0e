"""Findings for the causes of slowness that a profile has revealed. Findings for symptoms are merged into
them.
"""

from __future__ import annotations

from collections.abc import Iterator

from etcdtui.model.cluster.health import ClusterHealth, MemberHealth
from etcdtui.model.cluster.measurements.slowness import get_recent_metrics, has_slow_fsyncs
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.bottlenecks import find_bottlenecks
from etcdtui.model.diagnosis.causes import (
    CLIENT_LOAD_CAUSES,
    Cause,
    Confidence,
    Diagnosis,
    capitalize_summary,
    format_default_step,
)
from etcdtui.model.findings.alerts import Alert
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import (
    Finding,
    Rule,
    Severity,
    make_bottleneck_key,
    make_failed_member_key,
)
from etcdtui.model.findings.performance import choose_disk_alert

_CODE_BY_CAUSE = {
    Cause.SLOW_DISK: FindingCode.DISK_SLOW,
    Cause.SLOW_NETWORK: FindingCode.NETWORK_SLOW,
    **dict.fromkeys(CLIENT_LOAD_CAUSES, FindingCode.CLIENT_LOAD),
}


def check_bottlenecks(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report each bottleneck as advice. A symptom above the alert thresholds raises it to a warning later."""
    diagnoses = find_bottlenecks(view)
    rows = [
        row
        for row in health.members
        if row.member.id in diagnoses and diagnoses[row.member.id].confidence is not Confidence.UNSURE
    ]
    for row in rows:
        diagnosis = diagnoses[row.member.id]
        name = row.member.label
        blamed_names = {culprit.name for culprit in diagnosis.culprits}
        if diagnosis.cause is Cause.COMPACTING:  # all members compact at the same time
            blamed_names = {
                other.member.label for other in rows if diagnoses[other.member.id].cause is diagnosis.cause
            }
        # A waiting member's finding merges into that of the member to blame. Of two members with the same
        # problem, the second merges into the first.
        earlier_rows = rows[: rows.index(row)]
        possible_causes = rows if diagnosis.cause is Cause.WAITING_FOR_MEMBER else earlier_rows
        cause_keys = [
            make_bottleneck_key(other.member)
            for other in possible_causes
            if other.member.label in blamed_names
        ]
        step = f"{diagnosis.step or format_default_step(diagnosis.cause, view.hints)}."
        if diagnosis.cause in CLIENT_LOAD_CAUSES and not diagnosis.step:
            audit_command = view.hints.format_cli_command("diagnose --audit", name)
            step = view.hints.choose_wording(
                f"Press Enter to diagnose {name}, then a to find the account.",
                f"Identify the account: {audit_command}",
            )
        yield Finding(
            _CODE_BY_CAUSE.get(diagnosis.cause, FindingCode.MEMBER_SLOW),
            make_bottleneck_key(row.member),
            Severity.ADVICE,
            f"{capitalize_summary(diagnosis.summary, name)}.",
            f"Evidence: {'; '.join(diagnosis.reasons)}.",
            step,
            name,
            member_id=row.member.id,
            effect_of=(make_failed_member_key(row.member), *cause_keys),
            cause=diagnosis.cause,
            alert=_choose_bottleneck_alert(view, row, diagnosis),
        )


def _choose_bottleneck_alert(view: ClusterView, row: MemberHealth, diagnosis: Diagnosis) -> Alert | None:
    metrics = get_recent_metrics(view, row)
    if diagnosis.cause is Cause.SLOW_NETWORK:
        return Alert.PEERS_SLOW
    return choose_disk_alert(metrics) if metrics is not None and has_slow_fsyncs(metrics) else None


RULES: tuple[Rule, ...] = (check_bottlenecks,)
