"""The series and elections that etcd's log lines record, for the graphs."""

import re
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence

from etcdtui.model.cluster.measurements.history import (
    MAX_EVENTS,
    METRICS_STEP_SECONDS,
    GraphMetric,
    MetricHistory,
    Point,
    Series,
    TimelineEvent,
    find_peaks,
)
from etcdtui.model.logs import warning_codes
from etcdtui.model.logs.entries import LogEntry, LogEvent

_COMPACTION_INTERVAL = 300.0  # seconds; the API server compacts this often, and etcd logs its size then
_SIZE_FIELD = '"current-db-size-bytes"'
_SIZE_PATTERN = re.compile(_SIZE_FIELD + r": ?(\d{1,15})")
_ELECTION_PATTERN = re.compile(
    r"(?:elected leader|changed leader from \w+ to) ([0-9a-f]{1,16}) at term (\d+)"
)
_METRIC_BY_CODE = {warning_codes.SLOW_REQUEST: GraphMetric.READ, warning_codes.SLOW_FSYNC: GraphMetric.FSYNC}


def states_database_size(entry: LogEntry) -> bool:
    return _SIZE_FIELD in entry.text


def build_logged_history(entries: Sequence[LogEntry], names_by_id: Mapping[str, str]) -> MetricHistory:
    """``names_by_id`` has the members by hexadecimal ID."""
    points: dict[tuple[GraphMetric, str], list[Point]] = defaultdict(list)
    for entry in sorted(entries, key=lambda entry: entry.at):
        metric = _METRIC_BY_CODE.get(entry.kind.category.code) if entry.kind.category else None
        if metric is not None and entry.took:
            points[metric, entry.host].append((entry.at, entry.took))
        elif size := _SIZE_PATTERN.search(entry.text):
            points[GraphMetric.DATABASE, entry.host].append((entry.at, float(size[1])))
    series = {
        (metric, host): Series(
            _COMPACTION_INTERVAL if metric is GraphMetric.DATABASE else METRICS_STEP_SECONDS,
            tuple(find_peaks(values, METRICS_STEP_SECONDS)),
        )
        for (metric, host), values in points.items()
    }
    elections = [
        TimelineEvent(entry.at, True, names_by_id.get(leader, leader))
        for entry, leader in find_elections(entries).items()
    ]
    return MetricHistory(series, tuple(elections[-MAX_EVENTS:]))


def find_elections(entries: Iterable[LogEntry]) -> dict[LogEntry, str]:
    """Return the first line about each election with the winner's ID, oldest first."""
    winners: dict[LogEntry, str] = {}
    known_terms: set[tuple[str, ...]] = set()
    had_leader = False
    lines = (entry for entry in entries if entry.kind.event is LogEvent.ELECTION)
    for entry in sorted(lines, key=lambda entry: entry.at):
        match = _ELECTION_PATTERN.search(entry.text)
        if match and match.groups() not in known_terms:
            known_terms.add(match.groups())
            # A member that starts logs the current leader in the same words.
            if had_leader or "changed leader" in entry.text:
                winners[entry] = match[1]
        had_leader = had_leader or bool(match) or "lost leader" in entry.text
    return winners
