"""Reads the whole of etcd's saved logs, for the harm and the series that they record."""

from __future__ import annotations

import sys
from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import replace

from etcdtui.etcd.logs.graph_points import build_logged_history, states_database_size
from etcdtui.etcd.logs.review import review_log
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.logs.entries import LogEntry
from etcdtui.model.logs.request import LogSource
from etcdtui.monitoring.logs.saved_file import READ_ERRORS, SavedFileParser
from etcdtui.openshift.logs.saved_layout import SavedLog
from etcdtui.text import describe_exception, sanitize

MAX_REVIEWED_BYTES = 160 * 1024**2  # in memory, of all members together; about 250,000 usual warnings
_BYTES_PER_ENTRY = 200  # without its text


def add_log_review(
    view: ClusterView, logs: Sequence[SavedLog], on_problem: Callable[[str], None]
) -> ClusterView:
    """Return the view with what the logs record. ``on_problem`` receives a sentence for each gap."""
    etcd_logs = sorted((log for log in logs if log.belongs_to(LogSource.ETCD)), key=_rank_by_age)
    hosts = dict.fromkeys(log.host for log in etcd_logs)
    entries: list[LogEntry] = []
    gaps: list[str] = []
    for host in hosts:
        own_logs = [log for log in etcd_logs if log.host == host]
        entries += _read_telling_entries(own_logs, view.now, MAX_REVIEWED_BYTES // len(hosts), gaps.append)
    for gap in gaps:
        on_problem(gap)
    if not any(entry.has_own_time for entry in entries):
        return view
    members = view.members.value.members if view.members.value else ()
    names_by_id = {member.hex_id: member.name for member in members if member.listed and member.name}
    unlogged = set(names_by_id.values()) - {entry.host for entry in entries}
    gaps += [f"No log of {name} was found." for name in sorted(unlogged)]
    review = review_log(entries, names_by_id, gaps)
    return replace(view, log_review=review, history=build_logged_history(entries, names_by_id))


def _rank_by_age(log: SavedLog) -> tuple[bool, bool, str]:
    """Rotated files come first, in the order of their stamps."""
    return log.path.parent.name != "rotated", log.source is LogSource.ETCD, log.path.name.partition(".")[2]


def _read_telling_entries(
    logs: Sequence[SavedLog], now: float, max_bytes: int, on_problem: Callable[[str], None]
) -> deque[LogEntry]:
    kept: deque[LogEntry] = deque()
    kept_bytes, was_cut = 0, False
    for log in logs:
        try:
            for entries in SavedFileParser(log, now).parse_all():
                for entry in entries:
                    if not kept or _is_telling(entry):  # The first line dates the start of the log.
                        kept.append(entry)
                        kept_bytes += _measure_bytes(entry)
                while kept_bytes > max_bytes:
                    kept_bytes -= _measure_bytes(kept.popleft())
                    was_cut = True
        except READ_ERRORS as error:
            on_problem(f"Cannot read {sanitize(str(log.path), 1000)}: {describe_exception(error)}.")
    if was_cut:
        on_problem(f"Only the last {len(kept):,} warnings in the log of {logs[0].host} were judged.")
    return kept


def _measure_bytes(entry: LogEntry) -> int:
    return _BYTES_PER_ENTRY + sys.getsizeof(entry.text)


def _is_telling(entry: LogEntry) -> bool:
    kind = entry.kind
    return bool(
        kind.is_problem or kind.event or kind.delay or kind.is_sign_of_life or states_database_size(entry)
    )
