"""Turns the findings that came and went into entries with a start and an end."""

import math
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import zip_longest

from etcdtui.model.cluster.disruption import Disruption
from etcdtui.model.diagnosis.causes import Cause, Trait, has_trait
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import (
    OPEN_RESTORE_KEY,
    URGENT_SEVERITIES,
    Finding,
    Severity,
    list_slowed_keys,
    make_reported_member_key,
)
from etcdtui.procedures.reports.history.entry import HistoryEntry, Outcome, make_rollout
from etcdtui.procedures.reports.timeline import FindingEvent

STARTUP_SECONDS = 20.0  # what is found this early may have been there before
MAX_POLL_GAP_SECONDS = 3.0  # until the next poll of a member has answered
DIAGNOSIS_SECONDS = 30.0  # a cause that is found this early is that of the first symptom
CATCH_UP_SECONDS = 10.0  # until every member is seen to have the new leader
RECOVERY_SECONDS = 5.0  # from a member's start until it is seen to be healthy
# These describe the backups that exist, and no event.
_STANDING_CODES = (
    FindingCode.BACKUP_MISSING,
    FindingCode.BACKUP_OLD,
    FindingCode.BACKUP_NOT_OFF_CLUSTER,
    FindingCode.BACKUP_UNVERIFIED,
)
_UNREAD_CODES = (FindingCode.API_INCOMPLETE, FindingCode.NOT_READ, FindingCode.LOGIN_PENDING)
_SLOWNESS_CODES = (
    FindingCode.MEMBER_SLOW,
    FindingCode.QUORUM_SLOW,
    FindingCode.DISK_SLOW,
    FindingCode.NETWORK_SLOW,
    FindingCode.CLIENT_LOAD,
    FindingCode.REQUESTS_SLOW,
)
# These name a cause without a diagnosis.
_CAUSE_CODES = (
    FindingCode.ALARM_NOSPACE,
    FindingCode.ALARM_CORRUPT,
    FindingCode.CERTIFICATE_EXPIRED,
    FindingCode.CLIENT_LOAD,
    FindingCode.CLOCK_OFF,
    FindingCode.CLUSTER_IDS_DIFFER,
    FindingCode.DISK_FULL,
    FindingCode.DISK_SLOW,
    FindingCode.NETWORK_SLOW,
    FindingCode.OLD_CLUSTER_RUNS,
    FindingCode.PEER_PORT_CLOSED,
    FindingCode.REVISIONS_DIFFER,
)
_SYMPTOM_TRAITS = Trait.UNEXAMINED | Trait.INCONCLUSIVE | Trait.RESTARTING

_Period = tuple[Sequence[FindingEvent], float, Outcome]  # the changes, the end, and how it ended


def list_finding_entries(changes: Iterable[FindingEvent], started: float) -> Iterator[HistoryEntry]:
    """``started`` is when etcdtui began to watch."""
    for period, end, outcome in _list_periods(changes):
        stages = _list_stages(period, end if outcome is Outcome.ENDED else math.inf)
        for stage, following in zip_longest(stages, stages[1:]):
            finding, is_early = stage.finding, stage.at - started < STARTUP_SECONDS
            if _was_only_unread(stage, end, started) or (is_early and finding.code in _UNREAD_CODES):
                continue
            entry = _make_entry(finding, stage.at, end, outcome)
            if following and entry.kind is Disruption.SLOWNESS and following.finding.code in _SLOWNESS_CODES:
                entry = replace(entry, end=following.at, outcome=Outcome.UNKNOWN)
            slowed_keys = sorted({key for change in period for key in list_slowed_keys(change.finding)})
            yield replace(entry, slowed_keys=tuple(slowed_keys), is_start_known=not is_early)


def _was_only_unread(stage: FindingEvent, end: float, started: float) -> bool:
    """Return whether the finding only shows that etcdtui was still connecting, or was between two polls."""
    finding, was_connecting = stage.finding, end - started < STARTUP_SECONDS
    was_brief = end - stage.at <= MAX_POLL_GAP_SECONDS
    if finding.code is FindingCode.LEADERS_DIFFER:
        return end - stage.at <= CATCH_UP_SECONDS  # an election, which has its own entry
    if finding.code is FindingCode.STATE_UNKNOWN:
        return was_connecting or was_brief
    return (
        finding.code is FindingCode.MEMBER_FAILED and finding.cause is None and was_connecting and was_brief
    )


def _list_periods(changes: Iterable[FindingEvent]) -> Iterator[_Period]:
    """Yield the changes of each finding while it lasted. It may drop out of sight for a moment."""
    periods: dict[str, _Period] = {}
    for change in changes:
        finding = change.finding
        earlier, end, outcome = periods.get(finding.key, ((), -math.inf, Outcome.UNKNOWN))
        is_work = finding.code in (FindingCode.WORK_IN_PROGRESS, FindingCode.OPERATOR_PROGRESSING)
        if change.appeared and (is_work or _is_fault(finding)):
            if earlier and (outcome is Outcome.ENDED or change.at - end > MAX_POLL_GAP_SECONDS):
                yield earlier, end, outcome
                earlier = ()
            periods[finding.key] = (*earlier, change), math.inf, Outcome.ONGOING
        elif outcome is Outcome.ONGOING:
            if change.appeared and finding.code is earlier[-1].finding.code:
                continue  # it has only eased to advice
            is_over = change.is_solved or finding.severity is Severity.GOOD
            periods[finding.key] = earlier, change.at, Outcome.ENDED if is_over else Outcome.UNKNOWN
    yield from periods.values()


def _is_fault(finding: Finding) -> bool:
    if finding.severity is Severity.ADVICE and finding.code in _SLOWNESS_CODES:
        return finding.harms_clients or finding.code is FindingCode.CLIENT_LOAD
    return finding.severity in URGENT_SEVERITIES and finding.code not in _STANDING_CODES


def _list_stages(changes: Sequence[FindingEvent], solved_at: float) -> list[FindingEvent]:
    """A prompt diagnosis takes the place of its symptom. Any other new cause or worse state is a stage."""
    stages = [changes[0]]
    for change in changes[1:]:
        last, finding = stages[-1], change.finding
        if finding.code in _SLOWNESS_CODES and last.finding.code in _SLOWNESS_CODES:
            if _names_cause(last.finding) and _names_cause(finding) and finding.cause != last.finding.cause:
                stages.append(change)  # the earlier cause may have been cured, and was still the cause
            else:
                stages[-1] = replace(last, finding=_update_slowness(last.finding, finding))
        elif not _is_news(finding, [stage.finding for stage in stages]):
            continue
        elif _is_prompt_diagnosis(last, change):
            stages[-1] = replace(change, at=last.at)
        elif solved_at - change.at > RECOVERY_SECONDS:  # a returning member looks cut off for a moment
            stages.append(change)
    return stages


def _is_news(finding: Finding, earlier: Sequence[Finding]) -> bool:
    order = list(Severity)
    is_worse = all(order.index(finding.severity) < order.index(other.severity) for other in earlier)
    return is_worse or (_is_diagnosed(finding) and all(finding.cause != other.cause for other in earlier))


def _is_prompt_diagnosis(last: FindingEvent, change: FindingEvent) -> bool:
    if last.finding.cause is Cause.STOPPING and change.finding.cause is Cause.CUT_OFF:
        return False  # it was not cut off while it was stopped
    return not _is_diagnosed(last.finding) and change.at - last.at <= DIAGNOSIS_SECONDS


def _is_diagnosed(finding: Finding) -> bool:
    return finding.cause is not None and not has_trait(finding.cause, _SYMPTOM_TRAITS)


def _names_cause(finding: Finding) -> bool:
    if finding.code in _CAUSE_CODES:
        return True
    cause = finding.cause if _is_diagnosed(finding) else None
    return cause not in (None, Cause.SLOW) and not has_trait(cause, Trait.DEPENDENT)


def _update_slowness(earlier: Finding, later: Finding) -> Finding:
    """It has the name of its cause, however late that was found, and its worst severity."""
    is_cause_lost = _names_cause(earlier) and not _names_cause(later)
    severity = min(earlier.severity, later.severity, key=list(Severity).index)
    return replace(earlier if is_cause_lost else later, severity=severity)


def _make_entry(finding: Finding, start: float, end: float, outcome: Outcome) -> HistoryEntry:
    if finding.code is FindingCode.OPERATOR_PROGRESSING and finding.severity not in URGENT_SEVERITIES:
        return make_rollout(finding.subject, start, end, outcome)
    cause = finding.cause if _is_diagnosed(finding) else None
    text = finding.summary.removesuffix(".")
    if cause and OPEN_RESTORE_KEY in finding.effect_of:
        text = f"{finding.subject}: {cause.label}"  # its summary blames the restore, whatever the cause
    entry = HistoryEntry(
        start,
        end,
        text,
        finding.severity,
        outcome,
        nodes=(finding.subject,) if finding.subject else (),
        key=f"{finding.key} {finding.code}",
        finding_keys=(finding.key, make_reported_member_key(finding.subject)),
        code=finding.code,
        names_cause=_names_cause(finding),
    )
    if finding.code in _SLOWNESS_CODES:
        severity = finding.severity if entry.is_fault else Severity.WARNING
        entry = replace(entry, severity=severity, kind=Disruption.SLOWNESS, cause=finding.cause or "")
        cause = cause if entry.names_cause else None
    elif cause and finding.code is FindingCode.MEMBER_FAILED:
        entry = replace(entry, cause=cause)
    return replace(entry, key=f"{entry.key} {cause}")
