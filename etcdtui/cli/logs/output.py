"""Prints log lines and their summary, as text or JSON. Notices go to standard error, except in JSON."""

import json
import sys
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager

from etcdtui.advice_text import Advice
from etcdtui.cli.logs.json_output import entry_to_json, notice_to_json, summary_to_json
from etcdtui.cli.logs.summary_text import choose_level_tone, format_summary
from etcdtui.cli.session import EXIT_FAILED, EXIT_OK, EXIT_PARTIAL
from etcdtui.cli.terminal_output import (
    ColouredText,
    Tone,
    apply_colours,
    print_warning,
    print_wrapped,
    wrap_for_terminal,
)
from etcdtui.errors import EtcdTuiError
from etcdtui.etcd.logs.entry_text import describe_entry
from etcdtui.model.logs.entries import LogEntry, LogLevel
from etcdtui.model.logs.formatting import (
    format_log_time,
    format_repetitions,
    format_took,
)
from etcdtui.model.logs.request import LogNotice, LogRequest, NoticeKind
from etcdtui.model.logs.rows import LogFilter, LogRow
from etcdtui.monitoring.logs.collector import LogCollector, LogReader
from etcdtui.monitoring.logs.session import MARKS_INTERVAL, LogSnapshot, MarkLister, SnapshotBuilder
from etcdtui.text import sanitize

PRINT_INTERVAL = 0.3  # seconds for which followed lines are collected, so that they can be merged by time
FOLLOW_LOAD_TIMEOUT = 10.0  # seconds after which a slow host no longer holds up the others
_OWN_LABEL = "etcdtui"  # in place of a host, for the marks of procedures


@contextmanager
def _collect(reader: LogReader, request: LogRequest) -> Iterator[LogCollector]:
    collector = LogCollector(request)
    collector.start(reader)
    try:
        collector.loaded.wait(FOLLOW_LOAD_TIMEOUT if request.follow else None)
        yield collector
    finally:
        collector.stop()


def print_logs(
    reader: LogReader,
    request: LogRequest,
    log_filter: LogFilter,
    list_marks: MarkLister,
    names: Mapping[str, str],
    *,
    as_json: bool,
) -> int:
    """Print the existing lines, and return the exit code."""
    with _collect(reader, request) as collector:
        snapshot = SnapshotBuilder(collector).build(log_filter, _read_marks(list_marks, collector))
    _print_rows(snapshot.rows.rows, collector, names, as_json=as_json)
    _print_notices(snapshot.notices, as_json=as_json)
    exit_code = _choose_exit_code(snapshot)
    if not snapshot.rows.rows and exit_code == EXIT_OK and not as_json:
        caveat = "" if snapshot.is_complete else " in the part of the logs that was read"
        print_wrapped(f"etcdtui: There are no lines for this range and level{caveat}.", sys.stderr)
    return exit_code


def print_new_lines(
    reader: LogReader,
    request: LogRequest,
    log_filter: LogFilter,
    list_marks: MarkLister,
    names: Mapping[str, str],
    *,
    as_json: bool,
) -> int:
    """Print the existing lines and then each new one, until the user interrupts it. Nothing is folded."""
    known_notices: Sequence[LogNotice] = ()
    known_marks: set[tuple[float, str]] = set()
    start_time: float | None = None
    marks_due_at = 0.0
    with _collect(reader, request) as collector:
        while True:
            has_ended = collector.ended.is_set()  # Only an error ends a reader that follows.
            with collector.lock:
                entries = collector.store.take_entries()
            if start_time is None and entries:
                start_time = entries[0].at
            if start_time is not None and time.monotonic() >= marks_due_at:
                marks_due_at = time.monotonic() + MARKS_INTERVAL
                marks = [mark for mark in _read_marks(list_marks, collector) if mark.at >= start_time]
                entries += [mark for mark in marks if (mark.at, mark.text) not in known_marks]
                known_marks.update((mark.at, mark.text) for mark in marks)
            selected = sorted(log_filter.select(entries, {}), key=lambda entry: entry.at)
            _print_rows(
                (LogRow(entry.at, [entry], entry) for entry in selected), collector, names, as_json=as_json
            )
            notices = collector.list_notices()
            _print_notices([notice for notice in notices if notice not in known_notices], as_json=as_json)
            known_notices = notices
            if has_ended:
                return EXIT_FAILED
            collector.ended.wait(PRINT_INTERVAL)


def print_summary(
    reader: LogReader, request: LogRequest, min_level: LogLevel, names: Mapping[str, str], *, as_json: bool
) -> int:
    """Print the episodes, warnings and routine work, and return the exit code."""
    with _collect(reader, request) as collector:
        snapshot = SnapshotBuilder(collector).build(LogFilter(), with_digest=True)
    if as_json:
        print(json.dumps({**names, **summary_to_json(snapshot, request.source, min_level)}, indent=2))
    else:
        for line in format_summary(snapshot, min_level):
            print(wrap_for_terminal(line))
        _print_notices(snapshot.notices, as_json=False)
    return _choose_exit_code(snapshot)


def _read_marks(list_marks: MarkLister, collector: LogCollector) -> Sequence[LogEntry]:
    try:
        return list_marks()
    except EtcdTuiError as error:
        collector.set_notice(NoticeKind.NOTE, "", Advice("Procedures are not marked.", str(error)))
        return ()


def _choose_exit_code(snapshot: LogSnapshot) -> int:
    failed_hosts = {notice.host for notice in snapshot.notices if notice.kind is NoticeKind.UNREADABLE}
    if not failed_hosts:
        return EXIT_OK
    has_read_log = snapshot.total_count or ("" not in failed_hosts and set(snapshot.hosts) - failed_hosts)
    return EXIT_PARTIAL if has_read_log else EXIT_FAILED


def _print_rows(
    rows: Iterable[LogRow], collector: LogCollector, names: Mapping[str, str], *, as_json: bool
) -> None:
    host_width = max(map(len, (*collector.hosts, _OWN_LABEL)))
    for row in rows:
        if as_json:
            print(json.dumps({**entry_to_json(row.shown), **names}))
            continue
        # Each line of a stack trace matters, and here there is no key to unfold it.
        is_stack = row.shown.kind.is_block and row.shown.kind.level > LogLevel.INFO
        for printed_row in [LogRow(entry.at, [entry], entry) for entry in row.entries] if is_stack else [row]:
            print(apply_colours(_format_row(printed_row, host_width, collector.names_by_id)))
    sys.stdout.flush()


def _format_row(row: LogRow, host_width: int, names_by_id: Mapping[str, str]) -> str:
    entry = row.shown
    text = describe_entry(entry, names_by_id)
    time_text = format_log_time(row.at, date=True, milliseconds=True)
    level = (f"{entry.kind.level.name:<5}", choose_level_tone(entry.kind.level))
    columns = (
        (time_text if entry.has_own_time else " " * len(time_text), Tone.MUTED),
        (f"{sanitize(entry.host, 100) or _OWN_LABEL:<{host_width}}", Tone.PLAIN),
        ("-----", Tone.ACTION) if entry.kind.event else level,
        (text.message, Tone.ACTION if entry.kind.event else Tone.PLAIN),
        ("" if entry.took is None else f"took={format_took(entry.took)}", Tone.STRONG),
        (text.details, Tone.PLAIN),
        (f"({repetitions})" if (repetitions := format_repetitions(row)) else "", Tone.MUTED),
    )
    first, *others = columns
    return ColouredText(first, *((f"  {cell}", tone) for cell, tone in others if cell))


def _print_notices(notices: Iterable[LogNotice], *, as_json: bool) -> None:
    for notice in notices:
        if as_json:
            print(json.dumps({"type": "notice", **notice_to_json(notice)}), flush=True)
        else:
            print_warning(sanitize(notice.message, 4000))
