"""Puts repeats, and the same fault of several members, on one line."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from functools import lru_cache
from operator import attrgetter

from etcdtui.model.cluster.disruption import Disruption
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.findings.finding import Severity
from etcdtui.model.logs.episodes import group_periods
from etcdtui.model.logs.formatting import format_took
from etcdtui.procedures.reports.history.entry import HistoryEntry, Outcome, format_upper_bound, sort_entries
from etcdtui.text import join_with_and

REPEAT_SECONDS = 600.0  # the longest pause between entries that share a line
SAME_FAULT_SECONDS = 30.0  # between the failures of members that share a line
_VERB_BY_KIND = {
    Disruption.BOOT: "booted",
    Disruption.START: "started",
    Disruption.RESTART: "restarted",
    Disruption.DEFRAGMENTATION: "defragmented",
    Disruption.HANDOVER: "handed over the leadership",
}


@lru_cache(maxsize=2)  # the screen asks once a second
def merge_entries(entries: tuple[HistoryEntry, ...]) -> tuple[HistoryEntry, ...]:
    """Return the lines of the history, newest first."""
    return sort_entries(_merge_common_failures(_merge_repeats(_merge_shared_slowness(entries))))


def _merge_shared_slowness(entries: Iterable[HistoryEntry]) -> Iterator[HistoryEntry]:
    """Members whose slowness was reported as one share a line. The slowest of them changes all the time."""
    groups: list[list[HistoryEntry]] = []
    for entry in entries:
        if entry.kind is not Disruption.SLOWNESS:
            yield entry
            continue
        joined = [group for group in groups if any(_is_same_slowness(entry, other) for other in group)]
        groups = [group for group in groups if group not in joined]
        groups.append([entry, *(other for group in joined for other in group)])
    for group in groups:
        yield from (part[0] if len(part) == 1 else _merge_slowness(part) for part in _split_by_cause(group))


def _split_by_cause(group: Sequence[HistoryEntry]) -> Iterable[list[HistoryEntry]]:
    """Each cause keeps a line. Slowness without one goes with the cause that was found first."""
    entries = sorted(group, key=attrgetter("start"))
    first_cause = next((entry.cause for entry in entries if entry.names_cause), "")
    parts: dict[str, list[HistoryEntry]] = defaultdict(list)
    for entry in entries:
        parts[entry.cause if entry.names_cause else first_cause].append(entry)
    return parts.values()


def _is_same_slowness(first: HistoryEntry, second: HistoryEntry) -> bool:
    is_linked = {*first.slowed_keys} & {*second.finding_keys} or {*second.slowed_keys} & {*first.finding_keys}
    return bool(is_linked) and first.start <= second.end and second.start <= first.end


def _merge_slowness(group: Sequence[HistoryEntry]) -> HistoryEntry:
    """The line is named after a known cause, and after as many members as possible."""

    def rank(entry: HistoryEntry) -> tuple[bool, bool, int, float]:
        is_known = entry.cause not in ("", Cause.SLOW)
        return is_known, entry.cause != Cause.WAITING_FOR_MEMBER, len(entry.slowed_keys), entry.start

    first, last = min(group, key=attrgetter("start")), max(group, key=attrgetter("end"))
    return replace(
        max(group, key=rank),
        start=first.start,
        is_start_known=first.is_start_known,
        end=last.end,
        outcome=last.outcome,
        severity=next(level for level in Severity if any(entry.severity is level for entry in group)),
        nodes=tuple(sorted({node for entry in group for node in entry.nodes})),
        finding_keys=_list_finding_keys(group),
        details=_list_parts(group),
    )


def _list_finding_keys(group: Iterable[HistoryEntry]) -> tuple[str, ...]:
    return tuple(key for entry in group for key in entry.finding_keys)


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
    merged = replace(last, start=first.start, details=_list_parts(group))
    if not _is_recorded_work(first):
        return replace(merged, count=len(group))
    nodes = sorted({node for entry in group for node in entry.nodes})
    count = f", {len(group)} times in all" if len(group) > len(nodes) else ""
    verb = _VERB_BY_KIND[
        first.kind if all(entry.kind is first.kind for entry in group) else Disruption.RESTART
    ]
    span = f"within {format_upper_bound(last.end - first.start)}"
    if first.kind is Disruption.DEFRAGMENTATION:
        span = f"up to {format_took(max(entry.end - entry.start for entry in group))}"
    return replace(merged, text=f"{join_with_and(nodes)} {verb}{count} ({span})")


def _is_recorded_work(entry: HistoryEntry) -> bool:
    return (
        entry.kind in _VERB_BY_KIND
        and entry.outcome is Outcome.RECORDED
        and len(entry.nodes) == 1
        and not entry.is_fault
    )


def _merge_common_failures(entries: Iterable[HistoryEntry]) -> Iterator[HistoryEntry]:
    series: dict[tuple[str, Outcome], list[HistoryEntry]] = defaultdict(list)
    for entry in sorted(entries, key=attrgetter("start", "nodes")):
        if entry.kind is not Disruption.SLOWNESS and entry.count == 1 and _has_specific_cause(entry):
            series[entry.cause, entry.outcome].append(entry)
        else:
            yield entry
    for similar in series.values():
        for group in group_periods(similar, attrgetter("start", "start"), SAME_FAULT_SECONDS):
            first, *others = sorted(group, key=attrgetter("nodes"))
            names = [node for other in others for node in other.nodes]
            if not names:
                yield from group
                continue
            ends = sorted(entry.end for entry in group)
            is_exact = first.is_start_known and ends[-1] <= ends[0] + SAME_FAULT_SECONDS
            yield replace(
                first,
                start=group[0].start,
                end=ends[0],
                is_start_known=is_exact,  # otherwise it has lasted "at least" that long
                text=f"{first.text}. Also on {join_with_and(names)}",
                nodes=(*first.nodes, *names),
                finding_keys=_list_finding_keys(group),
                details=_list_parts(group),
            )


def _has_specific_cause(entry: HistoryEntry) -> bool:
    """Two members may crash for different reasons that no rule knows."""
    return entry.cause not in ("", Cause.CRASH_LOOP)


def _list_parts(group: Iterable[HistoryEntry]) -> tuple[HistoryEntry, ...]:
    return sort_entries(part for entry in group for part in (replace(entry, details=()), *entry.details))
