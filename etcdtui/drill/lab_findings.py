"""The findings of a lab, without advice that only suits a real cluster."""

from dataclasses import replace

from etcdtui.guidance.next_step import NextStep, NextStepKind
from etcdtui.model.assessment.assessment import Assessment
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import Finding, Severity
from etcdtui.model.sources.evidence_rows import make_rows

_FIRST_BACKUP_CODES = {
    FindingCode.BACKUP_MISSING,
    FindingCode.BACKUP_INCOMPLETE,
    FindingCode.BACKUP_NOT_OFF_CLUSTER,
    FindingCode.BACKUP_UNVERIFIED,
}


def collect_lab_findings(assessment: Assessment) -> tuple[Finding, ...]:
    """Return the usual findings, without the advice to upgrade the lab's etcd."""
    return _collapse_advice(
        assessment.findings,
        {FindingCode.ETCD_DEFECT},
        "The lab's etcd is old, which is fine here.",
    )


def collect_demo_findings(assessment: Assessment, *, is_backing_up: bool = False) -> tuple[Finding, ...]:
    """Return the lab's findings, without advice about the speed of this machine.

    Warnings are kept, such as the one caused by the slow disk in the fault menu.
    """
    latency_codes = {FindingCode.DISK_LATENCY, FindingCode.QUORUM_SLOW}
    upload_in_progress = (FindingCode.UPLOAD_MISSING, Severity.ADVICE)  # the demo is still taking that backup
    findings = tuple(
        finding
        for finding in collect_lab_findings(assessment)
        if (finding.code, finding.severity) != upload_in_progress
    )
    if is_backing_up:  # the warning stays, because it explains the verdict
        wait = NextStep(NextStepKind.WAIT, "Wait a few seconds. The demo is taking a backup.")
        findings = tuple(
            replace(finding, step=wait) if finding.code in _FIRST_BACKUP_CODES else finding
            for finding in findings
        )
    return _collapse_advice(findings, latency_codes, "This machine is slower than a real control plane.")


def _collapse_advice(
    findings: tuple[Finding, ...], codes: set[FindingCode], message: str
) -> tuple[Finding, ...]:
    """Replace the advice that has one of ``codes`` with a single GOOD finding at the end of the list.

    That finding shows ``message``, and quotes the advice as its evidence.
    """
    advice = [
        finding for finding in findings if finding.code in codes and finding.severity is Severity.ADVICE
    ]
    if not advice:
        return findings
    evidence = make_rows("Advice", *(finding.summary for finding in advice))
    summary = Finding(advice[0].code, advice[0].key, Severity.GOOD, message, evidence)
    other_findings = [finding for finding in findings if finding not in advice]
    return (*other_findings, summary)
