"""Adds the cause and its cure to the finding that the API is down."""

from dataclasses import replace

from etcdtui.advice_text import Advice, attach_command, lower_first, punctuate
from etcdtui.guidance.next_step import NextStep, NextStepKind, make_manual_step
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.diagnosis.causes import Cause, RecommendedAction, capitalize_summary, format_default_step
from etcdtui.model.diagnosis.surroundings.api_rules import API_DOWN_PAGE, ApiOutage, diagnose_api_outage
from etcdtui.model.findings.finding import Finding
from etcdtui.model.sources.evidence_rows import make_rows
from etcdtui.text import join_with_and


def explain_api_outage(view: ClusterView, finding: Finding) -> Finding:
    """Return the finding with what the hosts show, or unchanged if they were not asked."""
    outage = diagnose_api_outage(view)
    if outage is None:
        return finding
    diagnosis = outage.diagnosis
    evidence = (*diagnosis.reasons, *make_rows("Seen on", *outage.hosts[:1]), *finding.evidence)
    finding = replace(finding, evidence=evidence)
    if diagnosis.cause is Cause.UNKNOWN:
        page = view.hints.format_help_command(API_DOWN_PAGE)
        return replace(
            finding, step=make_manual_step(Advice("etcd has quorum, so do not restore. See", page))
        )
    step = _make_step(view, outage)
    is_seen_from_here = diagnosis.cause is Cause.API_UNREACHABLE
    if is_seen_from_here and view.api_problem is not None and view.api_problem.hint:
        finding = replace(finding, evidence=evidence + make_rows("Hint", view.api_problem.hint))
    return replace(
        finding,
        summary=f"{capitalize_summary(diagnosis.summary, 'etcd')}.",
        step=step,
        cause=diagnosis.cause,
    )


def _make_step(view: ClusterView, outage: ApiOutage) -> NextStep:
    diagnosis, info = outage.diagnosis, outage.diagnosis.cause.info
    text = diagnosis.step or format_default_step(diagnosis.cause, view.hints)
    if info.advice is RecommendedAction.WAIT:
        return NextStep(
            NextStepKind.WAIT, punctuate(text), problem=diagnosis.cause, wait_seconds=info.wait_seconds
        )
    if outage.hosts:
        is_everywhere = len(outage.hosts) == len(view.hosts) > 1
        hosts = "each host" if is_everywhere else join_with_and(outage.hosts)
        text = Advice(f"On {hosts},", lower_first(text))
    command, host = diagnosis.command or "", next(iter(outage.hosts), "")
    page = view.hints.format_help_command(API_DOWN_PAGE)
    message = attach_command(text, command, host) if command else Advice(punctuate(text), "See", page)
    return NextStep(
        NextStepKind.MANUAL, message, node=host, command=command, host=host, problem=diagnosis.cause
    )
