"""The result of the diagnose command: the assessment of the selected nodes, as text or JSON."""

import json
import sys
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Any

from etcdtui.cli.health.next_steps import format_manual_repair, format_next_steps
from etcdtui.cli.health.status_text import format_evidence, format_status, origin_to_json, unread_to_json
from etcdtui.cli.name_fields import names_to_json, print_cluster_name
from etcdtui.cli.options import EXIT_UNKNOWN
from etcdtui.cli.session import EXIT_OK, EXIT_PARTIAL, find_node, list_members
from etcdtui.cli.terminal_output import ColouredText, Tone, print_wrapped, wrap_for_terminal
from etcdtui.guidance.step_text import commands_to_json
from etcdtui.model.assessment.assessment import Assessment, assess_cluster
from etcdtui.model.assessment.headline import describe_origin
from etcdtui.model.cluster.health import HealthLevel, MemberHealth, MemberState
from etcdtui.model.cluster.probes.probe import MemberProbeResult
from etcdtui.model.cluster.unread_sources import describe_unread_sources
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause, Confidence, RecommendedAction, Trait, has_trait, list_causes
from etcdtui.model.diagnosis.check_names import INVARIANTS_CHECK, LOAD_CHECK, describe_checks
from etcdtui.model.diagnosis.host_evidence_text import format_observations
from etcdtui.model.diagnosis.report import DiagnosisReport
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import URGENT_SEVERITIES, Finding, Severity
from etcdtui.model.problems.problem import NodeProblem
from etcdtui.model.sources.evidence_rows import EvidenceRows, make_rows
from etcdtui.monitoring.readiness import are_invariants_checked
from etcdtui.procedures.reports.findings_json import evidence_to_json, step_to_json
from etcdtui.text import sanitize

_ROUTINE_CODES = (FindingCode.WORK_IN_PROGRESS, FindingCode.OPERATOR_PROGRESSING, FindingCode.NODE_LEAVING)


def list_diagnoses(view: ClusterView, name: str | None) -> list[DiagnosisReport]:
    """Return the main diagnosis of the node ``name`` or of all nodes, the most urgent first."""
    assessment = assess_cluster(view)
    if view.origin is None:  # Saved objects can show a fault without any member.
        list_members(view)
    nodes = [find_node(view, name)] if name else assessment.nodes
    order = [problem.node for problem in assessment.problems]
    has_hosts = view.host_gap is None  # Otherwise, the last line says once what was not checked.
    diagnoses = []
    for node in sorted(nodes, key=lambda node: order.index(node) if node in order else len(order)):
        if not has_hosts and node.row and _lacks_evidence(view, node.row):
            continue
        if node.member_id is not None:
            probe = view.probes.get(node.member_id, MemberProbeResult(view.now, duration=0.0))
            diagnosis = assessment.diagnose(node.member_id, probe)
            diagnoses.append(_mark_unsure_if_unmeasured(view, diagnosis) if has_hosts else diagnosis)
        elif missing_member := assessment.problems[order.index(node)].diagnosis:
            diagnoses.append(missing_member)
    return diagnoses


def _lacks_evidence(view: ClusterView, row: MemberHealth) -> bool:
    return row.state is MemberState.UNKNOWN or (view.pasted is not None and row.member.id not in view.probes)


def print_result(view: ClusterView, name: str | None, *, as_json: bool) -> int:
    """Print the diagnoses and the cluster's next steps, and return the exit code."""
    assessment, diagnoses = assess_cluster(view), list_diagnoses(view, name)
    findings = [] if name else _list_cluster_faults(assessment)
    exit_code = _choose_exit_code(assessment, diagnoses)
    if as_json:
        document = {
            **names_to_json(view),
            "headline": assessment.headline[0],
            "sentence": assessment.health.summary,
            "diagnoses": [_diagnosis_to_json(view, diagnosis) for diagnosis in diagnoses],
            "findings": [
                {
                    "code": finding.code,
                    "sentence": finding.summary,
                    "cause": finding.cause,
                    "evidence": finding.evidence_text,
                    "evidence_rows": evidence_to_json(finding.evidence),
                }
                for finding in findings
            ],
            "next_steps": [step_to_json(step) for step in assessment.next_steps],
            "not_read": unread_to_json(view),
            "saved": origin_to_json(view.origin),
        }
        print(json.dumps(document, indent=2))
    elif view.origin is not None and view.origin.is_excerpt:  # It has no member that could be diagnosed.
        print(*map(wrap_for_terminal, format_status(assessment)), sep="\n")
    else:
        lines = list(_format_diagnoses(view, diagnoses))
        for finding in findings:
            lines.append(_make_line(f"✗ {finding.summary}", Tone.BAD))
            if (
                finding.cause
                or finding.code is FindingCode.LOGGED_HARM
                or assessment.health.source == "output"
            ):
                lines += format_evidence(finding.evidence, indent=4)
        if view.origin is None:
            print_cluster_name(view, as_json)
        else:
            lines[:0] = [_make_line(describe_origin(view), Tone.MUTED), *_format_reported_state(assessment)]
            lines += [_make_line(f"? {problem}", Tone.WARN) for problem in view.origin.problems]
            lines += [_make_line(f"? Left out: {part}", Tone.WARN) for part in view.origin.left_out]
        if unread := describe_unread_sources(view):
            lines.append(_make_line(f"? Not read: {unread}.", Tone.WARN))
        for line in lines:
            print(wrap_for_terminal(line))
        for step in format_next_steps(assessment.next_steps if findings or assessment.problems else ()):
            print(wrap_for_terminal(step))
    is_fault_saved = view.host_gap is not None and assessment.health.level is not HealthLevel.UNKNOWN
    return EXIT_PARTIAL if findings and (exit_code == EXIT_OK or is_fault_saved) else exit_code


def _format_reported_state(assessment: Assessment) -> Iterator[ColouredText]:
    """Yield the verdict of the operator or of pasted output, and the operator's routine work."""
    if assessment.health.source == "etcd":
        return
    yield _make_line(f"{assessment.headline[0]}. {assessment.health.summary}", Tone.STRONG)
    for finding in assessment.findings:
        if finding.code in _ROUTINE_CODES and finding.severity not in URGENT_SEVERITIES:
            yield _make_line(f"… {finding.summary}", Tone.WARN)


def _list_cluster_faults(assessment: Assessment) -> list[Finding]:
    """Return the serious findings that no node's diagnosis covers."""
    unsettled_codes = (FindingCode.RESTORE_POD, FindingCode.ROLLOUT_STUCK)
    if assessment.view.host_gap is not None:  # Often only the findings can tell.
        rows = filter(None, (problem.node.row for problem in assessment.problems))
        diagnosed_ids = {row.member.id for row in rows if not _lacks_evidence(assessment.view, row)}
        urgent = (finding for finding in assessment.findings if finding.severity in URGENT_SEVERITIES)
        return [finding for finding in urgent if finding.member_id not in diagnosed_ids]
    return [
        finding
        for finding in assessment.findings
        if finding.code in unsettled_codes
        or (
            finding.code is FindingCode.API_UNAVAILABLE and finding.cause not in (None, Cause.API_UNREACHABLE)
        )
        or (
            finding.severity is Severity.CRITICAL
            and not (finding.cause or (finding.step and finding.step.problem))
        )
    ]


def _choose_exit_code(assessment: Assessment, diagnoses: Sequence[DiagnosisReport]) -> int:
    """Return 1 if a problem was found, 3 if the state of a member is unknown, and 0 otherwise."""
    # Routine work counts while it costs a vote, because a script may be waiting to reboot the next node.
    harmless = {
        Cause.HEALTHY,
        *(list_causes(Trait.ROUTINE) if assessment.health.level is HealthLevel.HEALTHY else ()),
    }
    causes = {diagnosis.cause for diagnosis in diagnoses} - harmless
    # Work that keeps being repeated does not end by itself.
    causes |= {diagnosis.cause for diagnosis in diagnoses if diagnosis.advice is RecommendedAction.REPAIR}
    if not all(has_trait(cause, Trait.UNEXAMINED) for cause in causes):
        return EXIT_PARTIAL
    if (
        causes
        or not diagnoses
        or (assessment.view.origin and not assessment.health.is_confirmed_by_etcd)
        or any(diagnosis.confidence is Confidence.UNSURE for diagnosis in diagnoses)
    ):
        return EXIT_UNKNOWN
    return EXIT_OK


def _list_node_problems(view: ClusterView, diagnosis: DiagnosisReport) -> list[NodeProblem]:
    return [
        problem
        for problem in assess_cluster(view).problems
        if problem.node.member_id == diagnosis.member_id or problem.diagnosis is diagnosis
    ]


def _mark_unsure_if_unmeasured(view: ClusterView, diagnosis: DiagnosisReport) -> DiagnosisReport:
    """Mark a healthy diagnosis as unsure if the member's performance or its host was not checked in time."""

    cluster_checks = [LOAD_CHECK] if view.profile is None else []
    if not are_invariants_checked(view):
        cluster_checks.append(INVARIANTS_CHECK)
    unfinished = dict.fromkeys((*diagnosis.unfinished_checks, *cluster_checks))
    diagnosis = replace(diagnosis, unfinished_checks=tuple(unfinished))
    if diagnosis.has_problem:
        return diagnosis
    profile = view.profile.find_member(diagnosis.member_id) if view.profile else None
    if profile is not None and profile.problem is not None:
        summary = f"{diagnosis.name} is responding, but its speed could not be measured"
        reasons = make_rows("Profile", profile.problem.message)
    elif cluster_checks or (diagnosis.unfinished_checks and diagnosis.confidence is not Confidence.CERTAIN):
        summary = f"{diagnosis.name} is responding, but was not fully checked"
        reasons = _list_unfinished_checks(diagnosis)
    else:
        return diagnosis
    return replace(diagnosis, summary=summary, confidence=Confidence.UNSURE, reasons=reasons)


def _list_unfinished_checks(diagnosis: DiagnosisReport) -> EvidenceRows:
    return make_rows("Not finished", describe_checks(diagnosis.unfinished_checks))


def _describe_next_step(view: ClusterView, diagnosis: DiagnosisReport) -> str:
    """Return what to do about the diagnosed member, or "" if it has no problem."""

    problems = _list_node_problems(view, diagnosis)
    return next((problem.step.instruction for problem in problems if problem.cause is diagnosis.cause), "")


def _diagnosis_to_json(view: ClusterView, diagnosis: DiagnosisReport) -> dict[str, Any]:
    row = assess_cluster(view).health.find_member(diagnosis.member_id)
    next_step = _describe_next_step(view, diagnosis)
    return {
        "member": diagnosis.name,
        "id": row.member.listed_id if row else None,
        "cause": diagnosis.cause,
        "certainty": diagnosis.confidence,
        "summary": diagnosis.headline,
        "evidence": list(map(str, diagnosis.reasons)),
        "evidence_rows": evidence_to_json(diagnosis.reasons),
        "culprits": [{"kind": culprit.kind, "name": culprit.name} for culprit in diagnosis.culprits],
        "rivals": diagnosis.alternative_causes,
        "next_step": next_step,
        **commands_to_json(next_step),
        "problems": [
            {"cause": problem.cause, "summary": problem.summary}
            for problem in _list_node_problems(view, diagnosis)
        ],
        "ruled_out": diagnosis.ruled_out,
        "unfinished": diagnosis.unfinished_checks,
        "host_evidence": [
            {"topic": observation.topic, "checked": bool(observation.lines), "lines": observation.lines}
            for observation in diagnosis.host_observations
        ],
    }


def _make_line(text: str, tone: Tone) -> ColouredText:
    return ColouredText((sanitize(text, 1000), tone))


def _format_diagnoses(view: ClusterView, diagnoses: Sequence[DiagnosisReport]) -> Iterator[ColouredText]:
    """For a fault of the whole cluster, the lines that the members have in common appear once."""
    shown: set[str] = set()
    for diagnosis in diagnoses:
        lines = list(_format_diagnosis(view, diagnosis))
        if has_trait(diagnosis.cause, Trait.CLUSTER_WIDE) and not diagnosis.host_observations:
            lines = [line for line in lines if str(line) not in shown]
            shown.update(map(str, lines))
        yield from lines


def _format_diagnosis(view: ClusterView, diagnosis: DiagnosisReport) -> Iterator[ColouredText]:
    if not diagnosis.has_problem:
        if diagnosis.confidence is Confidence.UNSURE:
            yield _make_line(f"? {diagnosis.headline}", Tone.WARN)
            yield from format_evidence(diagnosis.reasons[:1], indent=4)
        else:
            yield _make_line(f"● {diagnosis.headline}", Tone.GOOD)
        return
    tone = Tone.WARN if has_trait(diagnosis.cause, Trait.SLOW | Trait.ROUTINE) else Tone.BAD
    symbol = "…" if has_trait(diagnosis.cause, Trait.ROUTINE) else "✗"
    yield _make_line(f"{symbol} {diagnosis.headline} ({diagnosis.confidence})", tone)
    for problem in _list_node_problems(view, diagnosis):
        if problem.cause is not diagnosis.cause:
            yield _make_line(f"✗ {problem.summary}", Tone.BAD)
        elif problem.must_wait and diagnosis.advice is RecommendedAction.REPLACE:
            yield _make_line(
                "  → Replace the member after the steps below, if it is still down.", Tone.ACTION
            )
        yield from format_manual_repair(problem)
    yield from format_evidence(diagnosis.evidence + _list_unfinished_checks(diagnosis), indent=4)
    if diagnosis.host_observations:
        yield _make_line("  Evidence from its host:", Tone.STRONG)
    for topic, line in format_observations(diagnosis.host_observations):
        yield _make_line(f"    {topic:<14}{line}", Tone.PLAIN)


def print_first_result(view: ClusterView, diagnoses: Sequence[DiagnosisReport]) -> None:
    """Print what is known so far to standard error, so that standard output has only the final result."""

    known = []
    for diagnosis in diagnoses:
        known.append(f"  {diagnosis.headline} ({diagnosis.confidence})")
        # Only for a member that still serves, because advice about a failed one needs all the evidence.
        if has_trait(diagnosis.cause, Trait.SLOW) and diagnosis.next_leader_id is None:
            known.append(f"    → {_describe_next_step(view, diagnosis)}")
    lines = ["Some checks are slow to finish. Known so far:", *(known or ["  No member has responded."])]
    for line in lines:
        print_wrapped(sanitize(line, 1000), sys.stderr)


def is_conclusive(diagnoses: Sequence[DiagnosisReport]) -> bool:
    """Return whether a problem was found, and the cause of every problem is certain."""

    problems = [diagnosis for diagnosis in diagnoses if diagnosis.has_problem]
    return bool(problems) and all(diagnosis.confidence is Confidence.CERTAIN for diagnosis in problems)
