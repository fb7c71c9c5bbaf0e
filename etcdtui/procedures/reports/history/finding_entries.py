"""Turns the findings that came and went into entries with a start, an end and a cause."""

from __future__ import annotations

import math
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import replace

from etcdtui.model.cluster.disruption import Disruption
from etcdtui.model.diagnosis.causes import Cause, classify_cause
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import OPEN_RESTORE_KEY, URGENT_SEVERITIES, Finding, Severity
from etcdtui.procedures.reports.history.entry import HistoryEntry, Outcome, Rank
from etcdtui.procedures.reports.history.expectations import (
    FAILURE_EFFECTS,
    OUTAGE_EFFECTS,
    make_rollout,
    mark_routine_work,
)
from etcdtui.procedures.reports.timeline import FindingEvent

STARTUP_SECONDS = 20.0  # what is found this early may have been there before
MAX_POLL_GAP_SECONDS = 3.0  # until the next poll of a member has answered
DIAGNOSIS_SECONDS = 30.0  # a cause that is found this early is that of the first symptom
CATCH_UP_SECONDS = 10.0  # until every source has seen the new IDs of a restored etcd
_MEMBER_CODES = (FindingCode.MEMBER_FAILED, FindingCode.WORK_IN_PROGRESS)
_UNREAD_CODES = (FindingCode.API_INCOMPLETE, FindingCode.NOT_READ, FindingCode.LOGIN_PENDING)
_SYMPTOMS = (Disruption.MEMBER_AWAY, Disruption.STOP)
_CODES = {
    Disruption.HOST_AWAY: (
        FindingCode.NODE_NOT_READY,
        FindingCode.HOST_UNREACHABLE,
        FindingCode.HOST_UNREADABLE,
    ),
    Disruption.LEADER_CHANGE: (FindingCode.ELECTION, FindingCode.LEADERS_DIFFER),
    Disruption.NO_SERVICE: (
        FindingCode.API_UNAVAILABLE,
        FindingCode.API_INCOMPLETE,
        FindingCode.STATE_UNKNOWN,
    ),
    Disruption.MEMBER_RESET: (FindingCode.POD_WAITING,),
    Disruption.ROLLOUT: (FindingCode.OPERATOR_PROGRESSING,),
    Disruption.MEMBERSHIP: (
        FindingCode.WORK_IN_PROGRESS,
        FindingCode.NO_TOLERANCE,
        FindingCode.MEMBERS_MISSING,
        FindingCode.LEARNER,
        FindingCode.NODES_DIFFER,
        FindingCode.CSRS_PENDING,
        FindingCode.QUORUM_GUARD_OFF,
        FindingCode.RESTORE_POD,
        FindingCode.OPERATOR_DISAGREES,
    ),
}


def list_finding_entries(
    changes: Iterable[FindingEvent], started: float, visible_keys: Collection[str] = ()
) -> Iterator[HistoryEntry]:
    """``started`` is when etcdtui began to watch. Open findings in ``visible_keys`` get a short text."""
    for stages, end, outcome in _list_periods(changes):
        for stage in stages:
            finding, is_early = stage.finding, stage.at - started < STARTUP_SECONDS
            if _was_only_unread(stage, end, started) or (is_early and finding.code in _UNREAD_CODES):
                continue
            is_visible = outcome is Outcome.ONGOING and finding.key in visible_keys and stage is stages[-1]
            entry = _make_entry(finding, stage.at, end, outcome, is_visible=is_visible)
            yield replace(entry, is_start_known=not is_early)


def _was_only_unread(stage: FindingEvent, end: float, started: float) -> bool:
    """Return whether the finding only shows that etcdtui was still connecting, or was between two polls."""
    finding, was_connecting = stage.finding, end - started < STARTUP_SECONDS
    was_brief = end - stage.at <= MAX_POLL_GAP_SECONDS
    if finding.code is FindingCode.STATE_UNKNOWN:
        return was_connecting or was_brief
    return (
        finding.code is FindingCode.MEMBER_FAILED and finding.cause is None and was_connecting and was_brief
    )


def _list_periods(changes: Iterable[FindingEvent]) -> Iterator[tuple[Sequence[FindingEvent], float, Outcome]]:
    open_stages: dict[str, list[FindingEvent]] = {}
    for change in changes:
        finding = change.finding
        is_work = finding.code in (FindingCode.WORK_IN_PROGRESS, FindingCode.OPERATOR_PROGRESSING)
        if change.appeared and (is_work or finding.severity in URGENT_SEVERITIES):
            _add_stage(open_stages.setdefault(finding.key, []), change)
        elif stages := open_stages.get(finding.key):
            if change.appeared and finding.code is stages[-1].finding.code:
                continue  # it has only eased to advice
            is_over = change.is_solved or finding.severity is Severity.GOOD
            yield open_stages.pop(finding.key), change.at, Outcome.ENDED if is_over else Outcome.UNKNOWN
    for stages in open_stages.values():
        yield stages, math.inf, Outcome.ONGOING


def _add_stage(stages: list[FindingEvent], change: FindingEvent) -> None:
    """A diagnosis takes the place of its symptom. A further fault of the same subject is a new stage."""
    if not stages:
        stages.append(change)
        return
    last, finding, kind = stages[-1], change.finding, _classify(change.finding)
    last_kind, order = _classify(last.finding), list(Severity)
    is_worse = all(order.index(finding.severity) < order.index(stage.finding.severity) for stage in stages)
    is_prompt = change.at - last.at <= DIAGNOSIS_SECONDS
    is_other_fault = kind is Disruption.OTHER and finding.cause not in (
        None,
        *(x.finding.cause for x in stages),
    )
    if last_kind in _SYMPTOMS:
        is_diagnosis = is_worse or is_other_fault or (is_prompt and kind is not Disruption.MEMBER_AWAY)
    else:
        is_diagnosis = kind is last_kind and (is_worse or is_other_fault) and is_prompt
    is_new_kind = kind not in (*_SYMPTOMS, *(_classify(stage.finding) for stage in stages))
    if is_diagnosis:
        stages[-1] = replace(change, at=last.at)
    elif is_worse or is_other_fault or is_new_kind:
        stages.append(change)


def _classify(finding: Finding) -> Disruption:
    if finding.code in _MEMBER_CODES and finding.member_id is not None:
        kind = classify_cause(finding.cause)
        is_learner = finding.alert is None  # its absence raises none
        if is_learner and kind in (*_SYMPTOMS, Disruption.MEMBER_RESET):
            return Disruption.MEMBERSHIP
        lacks_only_leader = kind is Disruption.MEMBER_AWAY and "quorum" in finding.effect_of
        return Disruption.NO_SERVICE if lacks_only_leader else kind
    if finding.severity is Severity.CRITICAL and finding.code is FindingCode.HOST_UNREACHABLE:
        return Disruption.OTHER  # its host key
    if finding.code is FindingCode.OPERATOR_DEGRADED and finding.effect_of and not finding.effect_evidence:
        return Disruption.MEMBERSHIP  # a missing member explains all of its conditions
    return next((kind for kind, codes in _CODES.items() if finding.code in codes), Disruption.OTHER)


def _make_entry(
    finding: Finding, start: float, end: float, outcome: Outcome, *, is_visible: bool
) -> HistoryEntry:
    kind = _classify(finding)
    if kind is Disruption.ROLLOUT and finding.severity not in URGENT_SEVERITIES:
        return make_rollout(finding.subject, start, end, outcome)
    text = finding.summary.removesuffix(".")
    if OPEN_RESTORE_KEY in finding.effect_of:  # its summary blames the restore, whatever the cause
        text = _name_cause(finding) if kind is Disruption.OTHER else text
    elif is_visible:
        text = _name_cause(finding)
    has_new_ids = finding.code is FindingCode.CLUSTER_IDS_DIFFER or finding.cause is Cause.ADDRESS_REUSED
    if has_new_ids and end - start <= CATCH_UP_SECONDS:
        kind = Disruption.NEW_CLUSTER
    nodes = (finding.subject,) if finding.subject else ()
    key = f"{finding.key} {finding.code} {finding.cause if kind is Disruption.OTHER else kind}"
    entry = HistoryEntry(start, end, text, finding.severity, outcome, kind, nodes, key)
    if finding.code is FindingCode.QUORUM_LOST:
        return replace(entry, rank=Rank.OUTAGE, expects=OUTAGE_EFFECTS)
    if finding.code is FindingCode.MEMBER_FAILED and kind is not Disruption.NO_SERVICE:
        rank = Rank.FAILURE if kind in _SYMPTOMS else Rank.DIAGNOSED_FAILURE
        return replace(entry, rank=rank, expects=FAILURE_EFFECTS | ({kind} & {Disruption.HOST_AWAY}))
    return mark_routine_work(entry)


def _name_cause(finding: Finding) -> str:
    name = finding.code.replace("-", " ")
    if finding.cause and finding.cause is not Cause.UNKNOWN:
        name = finding.cause.label
    elif finding.code is FindingCode.MEMBER_FAILED and finding.severity is not Severity.CRITICAL:
        name = "needs a diagnosis"  # no vote is known to be lost
    return f"{finding.subject or 'Cluster'}: {name}"
