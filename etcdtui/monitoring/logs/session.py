"""Keeps the rows for a filter current while logs are read. A thread does the work, not the screen."""

import logging
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import chain

from etcdtui.errors import EtcdTuiError, InternalError
from etcdtui.etcd.logs.citations import find_cited_entry
from etcdtui.etcd.logs.timeline import build_log_timeline
from etcdtui.model.cluster.probes.probe import LogSignature
from etcdtui.model.logs.digest import LogDigest, build_digest
from etcdtui.model.logs.entries import LogEntry
from etcdtui.model.logs.request import LogNotice, LogRequest, NoticeKind
from etcdtui.model.logs.rows import LogFilter, LogRows, RowBuilder
from etcdtui.model.logs.store import LogStore
from etcdtui.model.logs.summary import SummaryRow
from etcdtui.monitoring.logs.collector import LogCollector, LogReader

MIN_SNAPSHOT_INTERVAL = 0.5  # seconds, unless the filter changes; a key may have to wait for a repaint
LOADING_SNAPSHOT_INTERVAL = 0.1
DIGEST_PAUSE_RATIO = 4.0  # A digest reads all entries again, so the pause after one grows with its time.
MARKS_INTERVAL = 10.0  # seconds between two reads of the procedures' journal

MarkLister = Callable[[], Sequence[LogEntry]]

log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class LogSnapshot:
    """What the log view shows at one instant. The notices and the summary are those of the selected hosts."""

    filter: LogFilter = field(default_factory=LogFilter)
    rows: LogRows = field(default_factory=LogRows)
    summary: Sequence[SummaryRow] = ()
    notices: Sequence[LogNotice] = ()
    hosts: Sequence[str] = ()
    pending_hosts: Sequence[str] = ()
    names_by_id: Mapping[str, str] = field(default_factory=dict)
    total_count: int = 0  # entries that were read of the selected hosts, before filtering
    start_time: float = 0.0  # of those that are still in memory
    end_time: float = 0.0
    is_loading: bool = True
    time_ranges: Mapping[str, tuple[float, float]] = field(default_factory=dict)  # first and last, by host
    has_gaps: bool = False  # some lines were not read or not understood, and a notice says which
    digest: LogDigest | None = None  # the summary with its routine work set aside, if that was requested

    @property
    def is_complete(self) -> bool:
        """Whether a warning that is not in the summary is known not to be in the requested logs."""
        return not (self.has_gaps or self.is_loading or self.pending_hosts)

    def describe_empty_summary(self, missing: str = "warnings or errors") -> str:
        if self.is_loading:
            return "Reading the logs…"
        if not self.total_count:
            return "No lines were read."
        if self.is_complete:
            return f"There are no {missing}."
        return f"The logs were not read in full. No {missing} were seen."

    @property
    def first_read_time(self) -> float:
        """The start of what the summary and ``total_count`` cover."""
        return min((self.start_time, *(first for first, _ in self.time_ranges.values())))


@dataclass(frozen=True, slots=True)
class CitedLines:
    """The lines in one host's log that a diagnosis relies on."""

    host: str = ""
    signatures: tuple[LogSignature, ...] = ()


class SnapshotBuilder:
    """Builds snapshots of a collector. With an unchanged filter, it only processes the new entries."""

    def __init__(self, collector: LogCollector, cited_lines: CitedLines | None = None) -> None:
        self._collector = collector
        self._unresolved_lines = cited_lines
        self._cited: frozenset[LogEntry] = frozenset()
        self._rows = RowBuilder(LogFilter())
        self._consumed_by_host: dict[str, int] = {}
        self._consumed_marks: set[tuple[float, str]] = set()
        self._store_version: tuple[LogStore, int] | None = None
        self._digest = LogDigest()
        self._digest_version: tuple[LogStore, int, int] | None = None

    def build(
        self, log_filter: LogFilter, marks: Sequence[LogEntry] = (), *, with_digest: bool = False
    ) -> LogSnapshot:
        """Return the current snapshot. Of ``marks``, it includes those since the start of the logs."""
        collector = self._collector
        # This is read first, so that a snapshot that is not loading has all entries.
        is_loading = not collector.loaded.is_set()
        pending_hosts = sorted(filter(log_filter.includes_host, collector.pending_hosts))
        self._resolve_cited_lines()
        log_filter = replace(log_filter, cited=self._cited)
        with collector.lock:
            store = collector.store
            if log_filter != self._rows.filter or (store, store.trim_count) != self._store_version:
                self._rows, self._store_version = RowBuilder(log_filter), (store, store.trim_count)
                self._consumed_by_host, self._consumed_marks = {}, set()
            logs = {
                host: entries
                for host, entries in store.entries_by_host.items()
                if entries and log_filter.includes_host(host)
            }
            new_entries = {host: logs[host][self._consumed_by_host.get(host, 0) :] for host in sorted(logs)}
            self._consumed_by_host = {host: len(entries) for host, entries in logs.items()}
            discarded_count = sum(store.discarded_by_host.get(host, 0) for host in logs)
            time_ranges = {host: (collector.first_times[host], logs[host][-1].at) for host in logs}
            totals = store.warnings.list_rows()
            version = (store, store.trim_count, store.entry_count)
            is_digest_due = with_digest and version != self._digest_version
            all_entries = list(chain.from_iterable(store.entries_by_host.values())) if is_digest_due else []
        if is_digest_due:
            self._digest, self._digest_version = self._build_digest(totals, all_entries), version
        for host, entries in new_entries.items():
            self._rows.add(host, entries, collector.names_by_id)
        start_time = min((entries[0].at for entries in logs.values()), default=0.0)
        if logs:
            self._add_marks([mark for mark in marks if mark.at >= start_time])
        rows = self._rows.build()
        return LogSnapshot(
            filter=log_filter,
            rows=rows,
            summary=[row for row in totals if log_filter.includes_host(row.host)],
            notices=[notice for notice in collector.list_notices() if log_filter.includes_host(notice.host)],
            hosts=collector.hosts,
            pending_hosts=pending_hosts,
            names_by_id=collector.names_by_id,
            total_count=sum(self._consumed_by_host.values()) + discarded_count,
            start_time=min(start_time, rows.rows[0].at) if rows.rows else start_time,
            end_time=max((rows.end_time, *(entries[-1].at for entries in logs.values()))),
            is_loading=is_loading,
            time_ranges=time_ranges,
            has_gaps=any(map(log_filter.includes_host, collector.list_incomplete_hosts())),
            digest=self._digest.select_hosts(log_filter.includes_host) if with_digest else None,
        )

    def _build_digest(self, totals: Sequence[SummaryRow], entries: Sequence[LogEntry]) -> LogDigest:
        """Digest the logs of all hosts, because one member's restart explains the warnings of the others."""
        if self._collector.request.source.is_journal:
            return LogDigest(warnings=totals)
        timeline = build_log_timeline(entries, self._collector.names_by_id)
        return build_digest(totals, entries, timeline.routine, timeline.episodes)

    def _add_marks(self, marks: Sequence[LogEntry]) -> None:
        new_marks = [mark for mark in marks if (mark.at, mark.text) not in self._consumed_marks]
        self._consumed_marks.update((mark.at, mark.text) for mark in new_marks)
        self._rows.add("", new_marks, {})

    def _resolve_cited_lines(self) -> None:
        """Find the cited lines as soon as their host's log is loaded, and report those that it lacks."""
        collector, cited_lines = self._collector, self._unresolved_lines
        if cited_lines is None:
            return
        host = cited_lines.host
        if host not in collector.hosts or host in collector.pending_hosts:
            return
        self._unresolved_lines = None
        with collector.lock:
            entries = list(collector.store.entries_by_host.get(host, ()))
        for signature in cited_lines.signatures:
            if entry := find_cited_entry(entries, signature):
                self._cited |= {entry}
            else:
                message = f"The diagnosis relies on a line that was not found in this log: {signature.line}"
                collector.set_notice(NoticeKind.NOTE, host, message)


class LogSession:
    """Reads logs from ``start`` until ``close``. ``on_snapshot`` is called from another thread."""

    def __init__(
        self,
        request: LogRequest,
        log_filter: LogFilter,
        on_snapshot: Callable[[], None],
        *,
        list_marks: MarkLister = tuple,
        cited_lines: CitedLines | None = None,
    ) -> None:
        self.snapshot = LogSnapshot(log_filter)
        self._filter = log_filter
        self._needs_digest = False
        self._on_snapshot = on_snapshot
        self._list_marks = list_marks
        self._changed = threading.Event()
        self._filter_changed = threading.Event()
        self._collector = LogCollector(request, self._changed.set)
        self._builder = SnapshotBuilder(self._collector, cited_lines)

    def start(self, reader: LogReader) -> None:
        self._collector.start(reader)
        threading.Thread(target=self._publish_until_closed, name="etcdtui-log-rows", daemon=True).start()

    def set_filter(self, log_filter: LogFilter) -> None:
        """Request a snapshot for another filter, and return at once."""
        self._filter = log_filter
        self._filter_changed.set()
        self._changed.set()

    def request_digest(self, is_needed: bool) -> None:
        """Say whether the next snapshots need a digest, and return at once."""
        self._needs_digest = is_needed
        self.set_filter(self._filter)

    def close(self) -> None:
        self._collector.stop()
        self._changed.set()

    def _publish_until_closed(self) -> None:
        marks: Sequence[LogEntry] = ()
        marks_due_at = 0.0
        try:
            while not self._collector.stopped.is_set():
                self._changed.clear()
                self._filter_changed.clear()
                if time.monotonic() >= marks_due_at:
                    marks, marks_due_at = self._read_marks(), time.monotonic() + MARKS_INTERVAL
                started_at = time.monotonic()
                self.snapshot = self._builder.build(self._filter, marks, with_digest=self._needs_digest)
                self._on_snapshot()
                pause = LOADING_SNAPSHOT_INTERVAL if self.snapshot.is_loading else MIN_SNAPSHOT_INTERVAL
                if self.snapshot.digest is not None:
                    pause = max(pause, DIGEST_PAUSE_RATIO * (time.monotonic() - started_at))
                self._filter_changed.wait(pause)
                self._changed.wait(MARKS_INTERVAL)
        except Exception as error:
            log.exception("building the log view")
            self._collector.stop()
            notice = LogNotice(NoticeKind.UNREADABLE, "", str(InternalError("showing the logs", error)))
            self.snapshot = replace(self.snapshot, notices=(notice,), is_loading=False, has_gaps=True)
            self._on_snapshot()

    def _read_marks(self) -> Sequence[LogEntry]:
        try:
            return self._list_marks()
        except EtcdTuiError as error:
            self._collector.set_notice(NoticeKind.NOTE, "", f"Procedures are not marked. {error}")
            return ()
