"""Findings for harm to clients and its causes. Findings for symptoms are merged into those for causes."""

from __future__ import annotations

from collections.abc import Iterator

from etcdtui.model.cluster.health import ClusterHealth, MemberHealth
from etcdtui.model.cluster.measurements.harm import HarmLevel, assess_harm
from etcdtui.model.cluster.measurements.slowness import get_recent_metrics, has_slow_fsyncs
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.bottlenecks import find_bottlenecks, find_shared_cause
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
    SLOW_DISK_FINDING_KEY,
    Finding,
    Rule,
    Severity,
    make_bottleneck_key,
    make_failed_member_key,
    make_slow_member_key,
)
from etcdtui.model.findings.performance import choose_disk_alert
from etcdtui.model.findings.traffic import ELECTIONS_KEY
from etcdtui.text import join_with_and

_CODE_BY_CAUSE = {
    Cause.SLOW_DISK: FindingCode.DISK_SLOW,
    Cause.SLOW_NETWORK: FindingCode.NETWORK_SLOW,
    **dict.fromkeys(CLIENT_LOAD_CAUSES, FindingCode.CLIENT_LOAD),
}
_SUMMARY_BY_SHARED_CAUSE = {
    Cause.SLOW_DISK: "All members have slow disks",
    Cause.SHORT_OF_CPU: "All members are short of CPU",
    Cause.SHORT_OF_MEMORY: "All members' hosts are short of memory",
}


def check_bottlenecks(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report each bottleneck as advice, or as a warning if the harm is severe.

    A symptom above the alert thresholds also raises it to a warning later.
    """
    diagnoses, shared_cause = find_bottlenecks(view), find_shared_cause(view)
    rows = [
        row
        for row in health.members
        if row.member.id in diagnoses and diagnoses[row.member.id].confidence is not Confidence.UNSURE
    ]
    for row in rows:
        diagnosis = diagnoses[row.member.id]
        name = row.member.label
        blamed_names = {culprit.name for culprit in diagnosis.culprits}
        # All members compact at the same time, and the same load reaches all of them.
        if diagnosis.cause in (Cause.COMPACTING, Cause.LARGE_READS, shared_cause):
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
                f"Press Enter on {name}, then press a to find the account.",
                f"Identify the account: {audit_command}",
            )
        summary = capitalize_summary(diagnosis.summary, name)
        evidence = f"Evidence: {'; '.join(diagnosis.reasons)}."
        if diagnosis.cause is shared_cause and not earlier_rows:
            summary, evidence = _SUMMARY_BY_SHARED_CAUSE[diagnosis.cause], f"{summary}. {evidence}"
        yield Finding(
            _CODE_BY_CAUSE.get(diagnosis.cause, FindingCode.MEMBER_SLOW),
            make_bottleneck_key(row.member),
            _rate_severity(view, row),
            f"{summary}.",
            evidence,
            step,
            name,
            member_id=row.member.id,
            effect_of=(make_failed_member_key(row.member), *cause_keys),
            cause=diagnosis.cause,
            alert=_choose_bottleneck_alert(view, row, diagnosis),
            harms_clients=assess_harm(view)[row.member.id].is_clear,
        )


def check_unexplained_harm(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report in one finding all members whose clients are harmed without a known cause."""
    diagnoses, harms = find_bottlenecks(view), assess_harm(view)
    rows = [
        row
        for row in health.members
        if row.member.id in diagnoses
        and diagnoses[row.member.id].confidence is Confidence.UNSURE
        and harms[row.member.id].is_clear
    ]
    if not rows:
        return

    def rank(candidate: MemberHealth) -> tuple[bool, HarmLevel, float]:
        harm = harms[candidate.member.id]
        return diagnoses[candidate.member.id].cause is not Cause.WAITING_FOR_MEMBER, harm.level, harm.worst

    row = max(rows, key=rank)
    name, diagnosis = row.member.label, diagnoses[row.member.id]
    summary = capitalize_summary(diagnosis.summary, name)
    evidence = f"Evidence: {'; '.join(diagnosis.reasons)}."
    step = view.hints.advise_diagnosis(name, "Do not remove it: it still counts toward quorum.")
    if find_shared_cause(view) is Cause.SLOW:
        summary, evidence = "Clients of all members are delayed, cause unknown", f"{summary}. {evidence}"
        step = f"{diagnosis.step}."
    elif other_names := [other.member.label for other in rows if other is not row]:
        evidence += f" Clients of {join_with_and(other_names)} are delayed too."
    if diagnosis.alternative_causes:
        evidence += (
            f" Not ruled out: {join_with_and([cause.label for cause in diagnosis.alternative_causes])}."
        )
    # Each of these says more about the same member.
    cause_keys = ["quorum", make_failed_member_key(row.member), make_slow_member_key(row.member)]
    metrics = get_recent_metrics(view, row)
    if metrics is not None and has_slow_fsyncs(metrics):
        cause_keys.append(SLOW_DISK_FINDING_KEY)
    is_severe = any(_rate_severity(view, other) is Severity.WARNING for other in rows)
    yield Finding(
        FindingCode.REQUESTS_SLOW,
        "unexplained-harm",
        Severity.WARNING if is_severe else Severity.ADVICE,
        f"{summary}.",
        evidence,
        step,
        name,
        member_id=row.member.id,
        effect_of=(*cause_keys, ELECTIONS_KEY),
        harms_clients=True,
    )


def _rate_severity(view: ClusterView, row: MemberHealth) -> Severity:
    is_severe = assess_harm(view)[row.member.id].level is HarmLevel.SEVERE
    return Severity.WARNING if is_severe else Severity.ADVICE


def _choose_bottleneck_alert(view: ClusterView, row: MemberHealth, diagnosis: Diagnosis) -> Alert | None:
    metrics = get_recent_metrics(view, row)
    if diagnosis.cause is Cause.SLOW_NETWORK:
        return Alert.PEERS_SLOW
    return choose_disk_alert(metrics) if metrics is not None and has_slow_fsyncs(metrics) else None


RULES: tuple[Rule, ...] = (check_bottlenecks, check_unexplained_harm)
