"""Reads the whole of etcd's saved logs, for the harm and the series that they record."""

import sys
from collections import defaultdict, deque
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace

from etcdtui.etcd.logs.faults import list_fatal_faults
from etcdtui.etcd.logs.graph_points import build_logged_history, states_database_size
from etcdtui.etcd.logs.line_formats import KLOG_PATTERN
from etcdtui.etcd.logs.review import review_log
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.logs.entries import LogEntry, LogLevel
from etcdtui.model.logs.request import LogSource
from etcdtui.monitoring.logs.saved_file import READ_ERRORS, SavedFileParser
from etcdtui.openshift.logs.saved_layout import SavedLog
from etcdtui.text import describe_exception, sanitize

MAX_REVIEWED_BYTES = 160 * 1024**2  # in memory, of all members together; about 250,000 usual warnings
_BYTES_PER_ENTRY = 200  # without its text
_LAST_ENTRIES = 200  # of each member, which show how its run ended
_MAX_STACK_LINES = 60


def add_log_review(
    view: ClusterView, logs: Sequence[SavedLog], on_problem: Callable[[str], None]
) -> ClusterView:
    """Return the view with what the logs record. ``on_problem`` receives a sentence for each gap."""
    etcd_logs = sorted((log for log in logs if log.belongs_to(LogSource.ETCD)), key=_rank_by_age)
    hosts = dict.fromkeys(log.host for log in etcd_logs)
    entries: list[LogEntry] = []
    gaps: list[str] = []
    endings: dict[str, deque[LogEntry]] = defaultdict(lambda: deque(maxlen=_LAST_ENTRIES))
    for host in hosts:
        own_logs = [log for log in etcd_logs if log.host == host]
        entries += _read_telling_entries(
            own_logs, view.now, MAX_REVIEWED_BYTES // len(hosts), endings, gaps.append
        )
    for gap in gaps:
        on_problem(gap)
    own_entries = (entry for entry in entries if not KLOG_PATTERN.match(entry.text))
    if not any(entry.has_own_time or entry.kind.level is LogLevel.FATAL for entry in own_entries):
        return view
    members = view.members.value.members if view.members.value else ()
    names_by_id = {member.hex_id: member.name for member in members if member.listed and member.name}
    unlogged = set(names_by_id.values()) - {entry.host for entry in entries}
    gaps += [f"No log of {name} was found." for name in sorted(unlogged)]
    review = review_log(entries, names_by_id, gaps)
    fatal_faults = (fault for ending in endings.values() for fault in list_fatal_faults(ending))
    review = replace(review, faults=(*fatal_faults, *review.faults))
    return replace(view, log_review=review, history=build_logged_history(entries, names_by_id))


def _rank_by_age(log: SavedLog) -> tuple[bool, bool, str]:
    """Rotated files come first, in the order of their stamps."""
    return log.path.parent.name != "rotated", log.source is LogSource.ETCD, log.path.name.partition(".")[2]


def _read_telling_entries(
    logs: Sequence[SavedLog],
    now: float,
    max_bytes: int,
    endings: Mapping[str, deque[LogEntry]],
    on_problem: Callable[[str], None],
) -> deque[LogEntry]:
    kept: deque[LogEntry] = deque()
    kept_bytes, block_lines, was_cut = 0, 0, False
    for log in logs:
        try:
            for entries in SavedFileParser(log, now).parse_all():
                for entry in entries:
                    block_lines = block_lines + 1 if entry.kind.is_block else 0
                    if block_lines <= _MAX_STACK_LINES:
                        endings[entry.host].append(entry)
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
