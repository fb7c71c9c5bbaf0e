"""Picks the last incident from the history, and tells its causes from what followed them."""

import math
import time
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property

from etcdtui.model.cluster.measurements.log_review import LogReview
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.findings.finding import URGENT_SEVERITIES, Finding, Severity
from etcdtui.model.logs.formatting import is_same_day
from etcdtui.procedures.reports.history.entry import HistoryEntry, Outcome
from etcdtui.procedures.reports.timeline import SETTLE_SECONDS

MAX_PAUSE_SECONDS = 3600.0  # between the faults and runs of one incident
PRELUDE_SECONDS = 600.0  # before the first fault, in which a boot or a backup is of interest
MAX_GRAVE_AGE_SECONDS = 24 * 3600.0  # until then, later warnings do not take the place of a grave incident


def select_incident(history: Sequence[HistoryEntry], now: float) -> tuple[HistoryEntry, ...]:
    """Return the entries since the last incident began, oldest first."""
    entries = sorted(history, key=lambda entry: entry.start)
    start, end, grave_start = math.inf, -math.inf, math.inf
    for entry in entries:
        if not (entry.is_fault or entry.run):
            continue
        if entry.start - end > MAX_PAUSE_SECONDS:
            start = entry.start
        end = max(end, entry.end)
        is_grave = entry.severity is Severity.CRITICAL or (entry.run and (entry.run.cause or entry.run.loss))
        if is_grave and now - entry.end <= MAX_GRAVE_AGE_SECONDS:
            grave_start = start
    start = min(start, grave_start)
    return tuple(
        entry
        for entry in entries
        if entry.start >= start - (0.0 if entry.is_fault or entry.run else PRELUDE_SECONDS)
    )


@dataclass(frozen=True)
class IncidentFacts:
    """``findings`` are the present ones. ``entries`` are those of the incident, oldest first."""

    view: ClusterView
    findings: Sequence[Finding]
    entries: Sequence[HistoryEntry]
    logs: LogReview
    watched_since: float | None

    @cached_property
    def runs(self) -> list[HistoryEntry]:
        return [entry for entry in self.entries if entry.run]

    @cached_property
    def faults(self) -> list[HistoryEntry]:
        return [entry for entry in self.entries if entry.is_fault and not entry.run]

    @cached_property
    def causes(self) -> list[HistoryEntry]:
        return [entry for entry in self.faults if entry.names_cause and not self.is_within_run(entry)]

    @property
    def start(self) -> float:
        return min((entry.start for entry in (*self.faults, *self.runs)), default=self.view.now)

    @property
    def end(self) -> float:
        """It is infinite while a run or an urgent fault lasts. One that has eased only remains to be done."""
        eased = (finding for finding in self.findings if finding.severity not in URGENT_SEVERITIES)
        eased_keys = {key for finding in eased for key in (finding.key, *finding.effect_keys)}
        entries = (*self.faults, *self.runs)
        ends = (
            entry.end
            for entry in entries
            if entry.end < math.inf or eased_keys.isdisjoint(entry.finding_keys)
        )
        return max(ends, default=math.inf if entries else self.view.now)

    @property
    def watch_start(self) -> float:
        return math.inf if self.watched_since is None else self.watched_since

    @property
    def was_watched(self) -> bool:
        """Whether this process has watched any part of the incident."""
        return self.watched_since is not None and self.watched_since <= self.end

    def is_within_run(self, entry: HistoryEntry) -> bool:
        """A run stops members and moves files, which looks like a fault until it has ended."""
        latest_end = min(entry.end, self.view.now) - SETTLE_SECONDS
        return any(
            run.start < entry.start <= run.end + SETTLE_SECONDS
            and latest_end <= run.end
            and (entry.end < math.inf or run.end == math.inf)
            for run in self.runs
        )

    def describe_entry(self, entry: HistoryEntry) -> str:
        if entry.code and self.watched_since is None:
            return f"{entry.text} (ongoing, start not seen)"
        return entry.describe(self.view.now)

    def format_time(self, at: float) -> str:
        pattern = "%H:%M:%S" if is_same_day(at, self.view.now) else "%Y-%m-%d %H:%M:%S"
        return time.strftime(pattern, time.localtime(at))

    def measure_seconds(self, entries: Sequence[HistoryEntry]) -> float:
        """Return for how long any of them lasted, without the pauses between repeats."""
        parts = [part for entry in entries for part in (entry.details if entry.count > 1 else (entry,))]
        seconds, reached = 0.0, -math.inf
        for part in sorted(parts, key=lambda part: part.start):
            end = min(part.end, self.view.now)
            seconds += max(0.0, end - max(part.start, reached))
            reached = max(reached, end)
        return seconds


def is_fully_seen(entry: HistoryEntry) -> bool:
    parts = entry.details if entry.count > 1 else (entry,)
    return all(part.is_start_known and part.outcome is Outcome.ENDED for part in parts)
