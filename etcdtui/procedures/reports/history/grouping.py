"""Puts effects under what caused them, and repeats on one line."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from functools import lru_cache
from operator import attrgetter

from etcdtui.model.cluster.disruption import Disruption
from etcdtui.model.cluster.hostnames import is_same_host
from etcdtui.model.findings.finding import Severity
from etcdtui.model.logs.episodes import group_periods
from etcdtui.model.logs.formatting import format_took
from etcdtui.model.logs.routine import (
    MAX_PEER_SILENCE_SECONDS,
    MAX_RESTART_SECONDS,
    MAX_UNLOGGED_RESTART_SECONDS,
)
from etcdtui.procedures.reports.history.entry import HistoryEntry, Outcome, Rank, format_upper_bound
from etcdtui.text import join_with_and

SAME_EVENT_SECONDS = 10.0  # between the times that two sources give for one event
OUTAGE_NOTICE_SECONDS = 30.0  # the API fails at once, but a loss of quorum is reported only when confirmed
AFTERMATH_SECONDS = 120.0  # the API and the operator's conditions recover this much later than etcd
REPEAT_SECONDS = 600.0  # the longest pause between entries that share a line
_ABSENCES = (Disruption.MEMBER_AWAY, Disruption.MEMBER_RESET, Disruption.HOST_AWAY, Disruption.BOOT)
_VERBS = {
    Disruption.BOOT: "booted",
    Disruption.START: "started",
    Disruption.RESTART: "restarted",
    Disruption.DEFRAGMENTATION: "defragmented",
    Disruption.HANDOVER: "handed over the leadership",
}


@lru_cache(maxsize=2)  # the screen asks once a second
def group_entries(entries: tuple[HistoryEntry, ...]) -> tuple[HistoryEntry, ...]:
    """Return the lines of the history, newest first."""
    dated = [_backdate_fault(entry, entries) for entry in entries]
    dated = [_explain_outage(_extend_boot(entry, dated), dated) for entry in dated]
    groups: list[list[HistoryEntry]] = []
    causes: list[tuple[HistoryEntry, list[HistoryEntry]]] = []
    for entry in sorted(dated, key=lambda entry: (entry.rank, -entry.start)):
        group = next((group for cause, group in causes if _is_effect(entry, cause)), [])
        if not group:
            groups.append(group)
        group.append(entry)
        if entry.expects:
            causes.append((entry, group))
    lines = (replace(first, details=_sort([*first.details, *effects])) for first, *effects in groups)
    return _sort(_merge_repeats(lines))


def _is_effect(entry: HistoryEntry, cause: HistoryEntry) -> bool:
    if entry.kind not in cause.expects or entry.rank <= cause.rank:
        return False
    # Only a run or a rollout restarts other members than its own.
    is_local = entry.kind in _ABSENCES or (
        entry.kind in (*_VERBS, Disruption.STOP) and cause.rank > Rank.ROLLOUT
    )
    if is_local and not (_is_on_nodes(entry, cause) or _is_reconnection(entry, cause)):
        return False
    if entry.is_fault and not _may_hold_fault(cause, entry):
        return False
    periods = cause.active_periods
    if periods is None:
        is_api_outage = cause.rank is Rank.OUTAGE and entry.kind is Disruption.NO_SERVICE
        lead_seconds = OUTAGE_NOTICE_SECONDS if is_api_outage else SAME_EVENT_SECONDS
        periods = ((cause.start - lead_seconds, cause.end),)
    has_begun_within = any(start <= entry.start <= end + SAME_EVENT_SECONDS for start, end in periods)
    return has_begun_within and entry.end <= periods[-1][1] + AFTERMATH_SECONDS


def _is_reconnection(entry: HistoryEntry, cause: HistoryEntry) -> bool:
    """A member that a run adds or restarts logs for a moment that it cannot reach its healthy peers."""
    is_logged_loss = entry.kind is Disruption.MEMBER_AWAY and entry.outcome is Outcome.RECORDED
    is_brief = entry.end - entry.start <= SAME_EVENT_SECONDS
    return is_logged_loss and is_brief and Disruption.MEMBERSHIP in cause.expects


def _may_hold_fault(cause: HistoryEntry, fault: HistoryEntry) -> bool:
    if fault.kind in (*_VERBS, Disruption.ROLLOUT):
        return False  # routine work that has become a warning
    if cause.rank is Rank.ROUTINE or (fault.kind is Disruption.STOP and not _is_on_nodes(fault, cause)):
        return _was_brief(fault)
    return True


def _was_brief(fault: HistoryEntry) -> bool:
    return fault.outcome is Outcome.ENDED and fault.end - fault.start <= MAX_UNLOGGED_RESTART_SECONDS


def _explain_outage(outage: HistoryEntry, entries: Sequence[HistoryEntry]) -> HistoryEntry:
    """With fewer than three members, each restart costs the quorum. That is no repeat of an earlier loss."""
    if outage.rank is not Rank.OUTAGE:
        return outage
    simultaneous = [
        entry
        for entry in entries
        if abs(entry.start - outage.start) <= SAME_EVENT_SECONDS
        and abs(entry.end - outage.end) <= SAME_EVENT_SECONDS
        and _was_brief(outage)
        and outage.is_start_known  # otherwise only its end was brief
    ]
    if any(entry.kind in (Disruption.STOP, Disruption.RESTART) for entry in simultaneous):
        return replace(outage, text="Quorum lost while a member restarted", key="outage by restart")
    away = [entry for entry in simultaneous if entry.kind is Disruption.MEMBER_AWAY and _was_brief(entry)]
    if away:  # too briefly for a diagnosis
        return replace(
            outage,
            text="Quorum lost while members were briefly down",
            key="outage by absence",
            nodes=tuple(node for entry in away for node in entry.nodes),
            expects=outage.expects | {Disruption.MEMBER_AWAY},
        )
    if any(
        entry.rank is Rank.RUN and entry.expects and entry.start <= outage.start <= entry.end
        for entry in entries
    ):
        return replace(outage, text="Quorum lost during a run", key="outage in run")
    return outage


def _is_on_nodes(entry: HistoryEntry, cause: HistoryEntry) -> bool:
    return bool(entry.nodes) and all(
        any(is_same_host(node, own) for own in cause.nodes) for node in entry.nodes
    )


def _backdate_fault(fault: HistoryEntry, entries: Iterable[HistoryEntry]) -> HistoryEntry:
    """The logs may have the start of a fault that was there before etcdtui."""
    if fault.is_start_known or not fault.is_fault:
        return fault
    starts = [
        entry.start
        for entry in entries
        if entry.outcome is Outcome.RECORDED
        and entry.kind in fault.expects
        and (entry.kind is Disruption.NO_SERVICE or (entry.is_fault and _is_on_nodes(entry, fault)))
        and entry.start <= fault.start <= entry.end + MAX_PEER_SILENCE_SECONDS
    ]
    # The logs may begin later than the fault too, so its duration stays a lower bound.
    return replace(fault, start=min(starts, default=fault.start))


def _extend_boot(boot: HistoryEntry, entries: Sequence[HistoryEntry]) -> HistoryEntry:
    """A reboot lasts as long as its member was away. If that was a fault, so is the reboot."""
    if boot.kind is not Disruption.BOOT or any(_is_effect(boot, entry) for entry in entries):
        return boot
    absences = [
        entry
        for entry in entries
        if entry.kind in boot.expects
        and entry.start + SAME_EVENT_SECONDS < boot.start <= entry.end <= entry.start + MAX_RESTART_SECONDS
        and (entry.outcome is Outcome.ENDED or (entry.outcome is Outcome.RECORDED and not entry.is_fault))
        and _is_on_nodes(entry, boot)
    ]
    if not absences:  # nothing says that it has come back, so it explains no fault
        return replace(
            boot,
            expects=boot.expects.difference(_ABSENCES),
            active_periods=((boot.start - SAME_EVENT_SECONDS, boot.start + MAX_UNLOGGED_RESTART_SECONDS),),
        )
    return replace(
        boot,
        start=min(entry.start for entry in absences),
        end=max(entry.end for entry in absences),
        text=f"{boot.nodes[0]} went down and rebooted",
        severity=_find_worst_severity(absences),
        outcome=Outcome.ENDED,
    )


def _merge_repeats(entries: Iterable[HistoryEntry]) -> Iterator[HistoryEntry]:
    series: dict[str, list[HistoryEntry]] = defaultdict(list)
    for entry in sorted(entries, key=attrgetter("start")):
        kind = Disruption.RESTART if entry.kind is Disruption.START else entry.kind
        if key := kind if _is_recorded_work(entry) else entry.key:
            series[f"{key} {entry.severity}"].append(entry)
        else:
            yield entry
    for similar in series.values():
        for group in group_periods(similar, attrgetter("start", "end"), REPEAT_SECONDS):
            yield group[0] if len(group) == 1 else _merge_group(group)


def _merge_group(group: Sequence[HistoryEntry]) -> HistoryEntry:
    first, last = group[0], max(group, key=attrgetter("end"))
    details = _sort(part for entry in group for part in (replace(entry, details=()), *entry.details))
    merged = replace(last, start=first.start, details=details)
    if not _is_recorded_work(first):
        return replace(merged, count=len(group))
    nodes = sorted({node for entry in group for node in entry.nodes})
    count = f", {len(group)} times in all" if len(group) > len(nodes) else ""
    verb = _VERBS[first.kind if all(entry.kind is first.kind for entry in group) else Disruption.RESTART]
    span = f"within {format_upper_bound(last.end - first.start)}"
    if first.kind is Disruption.DEFRAGMENTATION:
        span = f"up to {format_took(max(entry.end - entry.start for entry in group))}"
    return replace(merged, text=f"{join_with_and(nodes)} {verb}{count} ({span})")


def _is_recorded_work(entry: HistoryEntry) -> bool:
    return entry.kind in _VERBS and entry.outcome is Outcome.RECORDED


def _find_worst_severity(entries: Sequence[HistoryEntry]) -> Severity:
    return next(severity for severity in Severity if any(entry.severity is severity for entry in entries))


def _sort(entries: Iterable[HistoryEntry]) -> tuple[HistoryEntry, ...]:
    return tuple(sorted(entries, key=lambda entry: (-entry.start, entry.rank)))
