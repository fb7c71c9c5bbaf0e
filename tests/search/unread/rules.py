"""Compares an answer without some sources with the answer that has them all, and with the true state."""

from dataclasses import dataclass
from enum import StrEnum

from etcdtui.errors import EtcdTuiError
from etcdtui.guidance.refusals import Refusal
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.health import HealthLevel
from etcdtui.model.findings.finding import URGENT_SEVERITIES
from etcdtui.model.planning.restore_advice import RestoreNeed
from etcdtui.procedures.reports.timeline import Timeline
from etcdtui.procedures.restore.decision import (
    HAS_QUORUM_RISK,
    NEWER_DATA_RISK,
    QUORUM_UNKNOWN_RISK,
    UNREADABLE_DATA_RISK,
)
from tests.search.unread.commands import Command, get_dashboard_view
from tests.search.unread.naming import is_named_by_decision, is_named_by_finding
from tests.search.unread.steps import BACKUP_CODES, list_wrong_steps


class Rule(StrEnum):
    VERDICT = "1-verdict"
    STEP = "2-step"
    REFUSAL = "3-refusal"
    LOSS = "4-loss"
    CLEARED = "cleared"
    NO_CRASH = "crash"


@dataclass(frozen=True)
class Breach:
    rule: Rule
    summary: str  # the same for all cases of one fault
    detail: str = ""


def list_breaches(snapshot, command, withheld, answer, reference):
    breaches = [*_check_refusals(answer, reference, withheld)]
    if command in (Command.VIEW, Command.STATUS):
        breaches += _check_verdict(snapshot, answer.view, reference.view, withheld)
        breaches += (
            Breach(Rule.STEP, f"{step.kind} {step.problem} {reason}", f"{step.node}: {step.message}")
            for step, reason in list_wrong_steps(snapshot, answer.view, reference.view, withheld)
        )
    if command is Command.VIEW:
        breaches += _check_nothing_cleared(get_dashboard_view(snapshot), answer.view)
    if command is Command.RESTORE:
        breaches += _check_stated_losses(snapshot, answer.options, reference.options)
        breaches += _check_planned_losses(answer, reference, withheld)
    return breaches


# -- Rule 1


def _check_verdict(snapshot, view, full_view, withheld):
    seen, full = assess_cluster(view), assess_cluster(full_view)
    has_quorum = snapshot.cluster.state is not None and full.health.level is not HealthLevel.NO_QUORUM
    if has_quorum and seen.health.level is HealthLevel.NO_QUORUM:
        yield Breach(Rule.VERDICT, "a working quorum is called lost", seen.health.summary)
    breach = next(_iter_improvements(seen, full), None)
    if breach and not seen.health.is_electing and not is_named_by_finding(view, withheld):
        yield breach


def _iter_improvements(seen, full):
    levels = {
        "verdict": (seen.health.level, full.health.level),
        "headline": (seen.headline[1], full.headline[1]),
    }
    for name, (level, true_level) in levels.items():
        if level < true_level < HealthLevel.UNKNOWN:
            yield Breach(Rule.VERDICT, f"the {name} is {level.label} instead of {true_level.label}")
    urgent = [finding for finding in seen.findings if finding.severity in URGENT_SEVERITIES]
    topics = {topic for finding in urgent for topic in (*_list_topics(finding), *finding.effect_keys)}
    for finding in full.findings:
        if finding.severity in URGENT_SEVERITIES and topics.isdisjoint(_list_topics(finding)):
            yield Breach(Rule.VERDICT, f"{finding.code} disappears", finding.summary)


def _list_topics(finding):
    """Another warning about the backups, or about the same member, may take its place."""
    yield finding.key
    if finding.code in BACKUP_CODES:
        yield "backups"
    if finding.member_id is not None:
        yield finding.member_id


def _check_nothing_cleared(full_view, view):
    timeline = Timeline()
    for assessment in map(assess_cluster, (full_view, view)):
        timeline.update(assessment.view, assessment.health, assessment.findings)
    for event in timeline.events:
        if event.is_solved:
            yield Breach(Rule.CLEARED, f"{event.finding.code} is called solved", event.finding.summary)


# -- Rule 3


def _check_refusals(answer, reference, withheld):
    for question, decision in answer.decisions.items():
        full = reference.decisions.get(question)
        if full is None or not full.is_refused or decision.is_refused:
            continue
        code = _get_refusal_code(full.result)
        if code is not Refusal.SERVER_REQUIRED and not is_named_by_decision(decision, full, withheld):
            yield Breach(Rule.REFUSAL, f"{question[0]} is no longer refused ({code})", full.result.message)


def _get_refusal_code(result):
    if isinstance(result, EtcdTuiError):
        return getattr(result, "code", None)
    return next((reason.code for reason in result.blockers), None)


# -- Rule 4


def _check_stated_losses(snapshot, options, full):
    if options.advice.need is RestoreNeed.NO and full.advice.need is RestoreNeed.YES:
        yield Breach(Rule.LOSS, "quorum is said to return without a loss", options.advice.answer)
    read_hosts = {survivor.host for survivor in options.survey.survivors if survivor.position}
    is_data_unread = snapshot.cluster.state is None and any(
        survivor.is_usable and survivor.host not in read_hosts for survivor in full.survey.survivors
    )
    true_gaps = {option.gap.stamp: option.gap for option in full.backups if option.gap.comparable}
    for gap in (option.gap for option in options.backups if option.gap.comparable):
        true_gap = true_gaps.get(gap.stamp)
        if true_gap is None:
            continue
        if not gap.is_behind and (true_gap.is_behind or is_data_unread):
            yield Breach(Rule.LOSS, "a backup is said to lose nothing", gap.description)
        elif 0 < (gap.revisions or 0) < (true_gap.revisions or 0) and not gap.is_lower_bound:
            yield Breach(Rule.LOSS, "a backup is said to lose less", gap.description)


def _check_planned_losses(answer, reference, withheld):
    for question, planned in answer.decisions.items():
        if planned.is_refused or reference.decisions[question].is_refused:
            continue
        kind, decision, full = (
            question[0],
            planned.result.decision,
            reference.decisions[question].result.decision,
        )
        risks, true_risks = ({risk.key for risk in item.accept} for item in (decision, full))
        if HAS_QUORUM_RISK in true_risks and not risks & {HAS_QUORUM_RISK, QUORUM_UNKNOWN_RISK}:
            yield Breach(Rule.LOSS, f"{kind} does not ask about a working cluster", decision.lost)
        if kind == "quorum-restore":
            is_smaller = decision.planned_revision < full.planned_revision and not risks & {
                NEWER_DATA_RISK,
                UNREADABLE_DATA_RISK,
            }
        else:
            is_less_known = decision.backup.revision < decision.highest_revision < full.highest_revision
            is_smaller = is_less_known and not is_named_by_decision(
                planned, reference.decisions[question], withheld
            )
        if is_smaller:
            yield Breach(Rule.LOSS, f"{kind} states a smaller loss", f"{decision.lost}, not {full.lost}")
