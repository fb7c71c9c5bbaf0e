"""Presents the diagnosis of each slow member as a finding. It judges no measurement itself."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from etcdtui.advice_text import Advice, punctuate
from etcdtui.guidance.next_step import NextStep, NextStepKind
from etcdtui.model.cluster.alerts import Alert
from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.measurements.harm import HarmLevel
from etcdtui.model.cluster.measurements.slowness import is_cpu_starved
from etcdtui.model.cluster.measurements.symptoms import SymptomKind
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import (
    Cause,
    Confidence,
    Diagnosis,
    Trait,
    capitalize_summary,
    format_default_step,
    has_trait,
)
from etcdtui.model.diagnosis.slowness.bottlenecks import find_bottlenecks, find_shared_cause
from etcdtui.model.diagnosis.slowness.profiled_member import ProfiledMember, list_profiled_members
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import (
    Finding,
    Rule,
    Severity,
    make_failed_member_key,
    make_slow_member_key,
)
from etcdtui.model.findings.traffic import ELECTIONS_KEY
from etcdtui.model.sources.evidence_rows import EvidenceRow, make_rows
from etcdtui.text import join_with_and

_CODE_BY_SYMPTOM = {
    SymptomKind.LOCAL_READS: FindingCode.MEMBER_SLOW,
    SymptomKind.FSYNCS: FindingCode.DISK_SLOW,
    SymptomKind.COMMITS: FindingCode.DISK_SLOW,
    SymptomKind.QUORUM_READS: FindingCode.QUORUM_SLOW,
}
_ALERT_BY_SYMPTOM = {
    SymptomKind.FSYNCS: Alert.FSYNC,
    SymptomKind.COMMITS: Alert.COMMIT,
    SymptomKind.CLIENT_READS: Alert.READS_SLOW,
    SymptomKind.CLIENT_WRITES: Alert.WRITES_SLOW,
}


def check_bottlenecks(view: ClusterView, health: ClusterHealth) -> Iterator[Finding]:
    """Report each slow member as advice, or as a warning if the harm is severe."""
    diagnoses = find_bottlenecks(view)
    members = [
        member for member in list_profiled_members(view) if _is_reported(member, diagnoses.get(member.id))
    ]

    def rank(member: ProfiledMember) -> tuple[bool, HarmLevel, float]:
        """Put first the member into whose finding the others merge."""
        is_culprit = diagnoses[member.id].cause is not Cause.WAITING_FOR_MEMBER
        return is_culprit, member.harm.level, member.harm.worst

    members.sort(key=rank, reverse=True)
    for index, member in enumerate(members):
        finding = _make_finding(member, diagnoses[member.id], members[:index])
        alerts = {
            _ALERT_BY_SYMPTOM[symptom.kind]: symptom.description
            for symptom in member.harm.severe_symptoms
            if symptom.kind in _ALERT_BY_SYMPTOM
        }
        main_alert = Alert.PEERS_SLOW if finding.cause is Cause.SLOW_NETWORK else next(iter(alerts), None)
        yield replace(finding, alert=main_alert)
        # The user may have been paged for any of the alerts, and must find each under its cause.
        for alert in sorted(alerts.keys() - {main_alert}):
            key, summary = f"{finding.key}-{alert}", f"{member.name}: {alerts[alert]}."
            yield replace(finding, key=key, summary=summary, effect_of=(finding.key,), alert=alert)


def _is_reported(member: ProfiledMember, diagnosis: Diagnosis | None) -> bool:
    if diagnosis is None:
        return False
    is_known_fault = (
        diagnosis.confidence is not Confidence.UNSURE and diagnosis.cause is not Cause.SENDING_SNAPSHOT
    )
    return is_known_fault or member.harm.is_clear


def _make_finding(member: ProfiledMember, diagnosis: Diagnosis, earlier: Sequence[ProfiledMember]) -> Finding:
    is_unsure = diagnosis.confidence is Confidence.UNSURE
    is_shared = diagnosis.cause is find_shared_cause(member.view)
    summary = capitalize_summary(diagnosis.summary, member.name)
    alternatives = join_with_and([cause.label for cause in diagnosis.alternative_causes])
    evidence = diagnosis.reasons + make_rows("Not ruled out", alternatives)
    if is_shared and not earlier:
        evidence += (EvidenceRow("Measured on", member.name), EvidenceRow("Effect", f"{summary}."))
        summary = diagnosis.cause.info.shared_summary
    cause_keys = [make_failed_member_key(member.row.member)]
    cause_keys += [
        make_slow_member_key(other.row.member)
        for other in earlier
        if is_shared or _has_same_problem(member, other)
    ]
    if is_unsure and not any(symptom.is_local for symptom in member.harm.severe_symptoms):
        cause_keys += ["quorum", ELECTIONS_KEY]
    return Finding(
        _choose_code(member, diagnosis),
        make_slow_member_key(member.row.member),
        Severity.WARNING if member.harm.level is HarmLevel.SEVERE else Severity.ADVICE,
        f"{summary}.",
        evidence,
        NextStep(
            NextStepKind.DIAGNOSE if is_unsure else NextStepKind.MANUAL,
            punctuate(diagnosis.step) if is_shared else _choose_step(member, diagnosis),
        ),
        member.name,
        member_id=member.id,
        effect_of=tuple(cause_keys),
        cause=None if is_unsure else diagnosis.cause,
        harms_clients=member.harm.exceeds_limits,
    )


def _has_same_problem(member: ProfiledMember, other: ProfiledMember) -> bool:
    diagnoses = find_bottlenecks(member.view)
    diagnosis = diagnoses[member.id]
    # All members compact at the same time, and the same load reaches all of them.
    if has_trait(diagnosis.cause, Trait.SLOWS_ALL_MEMBERS):
        return diagnoses[other.id].cause is diagnosis.cause
    return any(culprit.name == other.name for culprit in diagnosis.culprits)


def _choose_code(member: ProfiledMember, diagnosis: Diagnosis) -> FindingCode:
    """Return the code for the cause or, if that is unsure, for the worst symptom."""
    if diagnosis.confidence is not Confidence.UNSURE:
        return FindingCode(diagnosis.cause.info.finding_code or FindingCode.MEMBER_SLOW)
    if is_cpu_starved(member.row):
        return FindingCode.MEMBER_SLOW
    kind = member.harm.symptoms[0].kind if member.harm.symptoms else SymptomKind.REQUESTS
    return _CODE_BY_SYMPTOM.get(kind, FindingCode.REQUESTS_SLOW)


def _choose_step(member: ProfiledMember, diagnosis: Diagnosis) -> str:
    hints = member.view.hints
    if diagnosis.confidence is Confidence.UNSURE or not member.is_profiled:
        looks_faulty = any(symptom.is_local for symptom in member.harm.symptoms)
        warning = "Do not remove it: it still counts toward quorum." if looks_faulty else ""
        return hints.advise_diagnosis(member.name, warning)
    if has_trait(diagnosis.cause, Trait.CLIENT_LOAD) and not diagnosis.step:
        return hints.choose_wording(
            f"Press Enter on {member.name}, then press a to find the account.",
            Advice("Identify the account:", hints.format_cli_command("diagnose --audit", member.name)),
        )
    return punctuate(diagnosis.step or format_default_step(diagnosis.cause, hints))


RULES: tuple[Rule, ...] = (check_bottlenecks,)
