"""Reads and follows the log of one host, across restarts of the container and lost connections."""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Sequence
from contextlib import closing
from dataclasses import replace

from etcdtui.errors import EtcdTuiError, InternalError, NotFound, UnexpectedOutput
from etcdtui.etcd.logs.parser import LogParser
from etcdtui.model.logs.entries import LogEntry, LogEvent, make_mark
from etcdtui.model.logs.formatting import format_log_time
from etcdtui.model.logs.request import LogSource, NoticeKind
from etcdtui.monitoring.logs.collector import LogCollector
from etcdtui.monitoring.logs.position import OverlapFilter, ReadPosition
from etcdtui.monitoring.logs.transports import ApiLogTransport, HostLogTransport
from etcdtui.openshift.logs.host_commands import LogStream, LogWindow

MAX_LOADED_LINES = 30_000  # of each log, when it is opened
MAX_CATCH_UP_LINES = 5_000  # of each later read
OLDER_LINE_COUNT = 200  # shown if the requested range is empty
POLL_INTERVAL = 2.0  # seconds between two reads, and before a new attempt
JOURNAL_POLL_INTERVAL = 5.0  # seconds; each request starts journalctl on the node
FLOOD_PERIOD_SECONDS = 2.0
MAX_PERIOD_LINES, MAX_PERIOD_CHARS = 15_000, 8_000_000  # More than this in one period is a flood.

LogTransport = HostLogTransport | ApiLogTransport

log = logging.getLogger(__name__)


class HostLogReader:
    """Reads one host's log into a collector.

    ``open_transport`` is called for each attempt, because the way to the host may change.
    ``get_host_time`` returns the current time by the host's clock.
    """

    def __init__(
        self,
        host: str,
        collector: LogCollector,
        open_transport: Callable[[], LogTransport],
        get_host_time: Callable[[], float],
    ) -> None:
        self._host, self._collector, self._request = host, collector, collector.request
        self._open_transport, self._get_host_time = open_transport, get_host_time
        self._positions: dict[str, ReadPosition] = {}  # by stream name
        self._parsers: dict[str, LogParser] = {}
        self._finished_streams: set[str] = set()
        self._is_loaded = False
        self._has_entries = False

    def run(self) -> None:
        """Read until the log ends or the collector is stopped. Failures become notices."""
        request, stopped = self._request, self._collector.stopped
        follows = request.follow and request.source is not LogSource.PREVIOUS
        try:
            while not stopped.is_set():
                try:
                    self._read_available_lines(follows)
                except EtcdTuiError as error:
                    self._report_failure(error, is_retried=follows)
                self._collector.finish_loading(self._host)
                if not follows:
                    return
                stopped.wait(JOURNAL_POLL_INTERVAL if request.source.is_journal else POLL_INTERVAL)
        except Exception as error:
            log.exception("reading the log of %s", self._host)
            self._report_failure(InternalError("reading a log", error), is_retried=False)
            self._collector.finish_loading(self._host)

    def _report_failure(self, error: EtcdTuiError, *, is_retried: bool) -> None:
        retry_note = " (retrying)" if is_retried else ""
        message = f"Cannot read the {self._request.source.label} of {self._host}{retry_note}. {error}"
        self._collector.set_notice(NoticeKind.UNREADABLE, self._host, message)

    def _read_available_lines(self, follows: bool) -> None:
        transport = self._open_transport()
        streams = self._select_streams(transport.list_streams(self._request.source))
        for stream in streams:
            if stream.name in self._finished_streams or self._collector.stopped.is_set():
                continue
            is_followed = follows and stream is streams[-1] and self._can_stream(transport, stream)
            if not (is_followed and stream.name in self._positions):
                self._read_once(transport, stream, is_optional=stream is not streams[-1])
        if not self._is_loaded and not self._has_entries and streams and self._request.shows_older_lines:
            self._read_older_lines(transport, streams[-1])
        self._is_loaded = True
        self._collector.set_notice(NoticeKind.UNREADABLE, self._host, "")
        self._collector.finish_loading(self._host)
        if follows and streams and self._can_stream(transport, streams[-1]):
            assert isinstance(transport, HostLogTransport)
            self._follow(transport, streams[-1])

    @staticmethod
    def _can_stream(transport: LogTransport, stream: LogStream) -> bool:
        return isinstance(transport, HostLogTransport) and stream.is_growing and not stream.is_file

    def _select_streams(self, streams: Sequence[LogStream]) -> Sequence[LogStream]:
        if self._request.source is LogSource.PREVIOUS:
            previous = [stream for stream in streams if stream.is_previous] or streams[:-1]
            if not previous:
                self._collector.set_notice(
                    NoticeKind.NOTE, self._host, f"{self._host} has no previous container."
                )
            return previous
        if not streams:
            raise NotFound("It has no etcd container.", "The kubelet's journal may say why.")
        return streams

    def _read_once(self, transport: LogTransport, stream: LogStream, *, is_optional: bool) -> None:
        """Read the lines of a stream that were not read yet. An optional one may have been removed."""
        position = self._find_position(stream)
        window = self._make_window(position, MAX_CATCH_UP_LINES if self._is_loaded else MAX_LOADED_LINES)
        try:
            excerpt = transport.read(stream, window)
        except (NotFound, UnexpectedOutput) as error:
            if not is_optional:
                raise
            message = f"The previous etcd log of {self._host} is missing. {error.message}"
            self._collector.set_notice(NoticeKind.NOTE, self._host, message)
            self._finished_streams.add(stream.name)
            return
        self._positions[stream.name] = position
        overlap = OverlapFilter(position)
        entries = self._parse(stream, overlap.select_new(excerpt.lines))
        if stream.is_file or stream.is_journal:  # These may have been read from before the window.
            in_range = self._select_in_range(entries)
            is_complete = len(in_range) < len(entries)
            entries = in_range
        else:
            is_complete = False
        if excerpt.is_cut and entries and not (is_complete or overlap.has_overlap):
            self._report_missing_lines(entries[0].at)
        self._add(entries)
        if not stream.is_growing:
            self._finished_streams.add(stream.name)

    def _read_older_lines(self, transport: LogTransport, stream: LogStream) -> None:
        """Show how a log ends that has been silent for the whole range, as that of a stopped member is."""
        lines = transport.read(stream, LogWindow(OLDER_LINE_COUNT)).lines
        self._positions[stream.name] = ReadPosition()
        if entries := self._parse(stream, lines):
            last_time = format_log_time(entries[-1].at, date=True)
            message = f"{self._host} logged nothing in this range. Its lines up to {last_time} are shown."
            self._collector.set_notice(NoticeKind.NOTE, self._host, message)
            self._add(entries)

    def _follow(self, transport: HostLogTransport, stream: LogStream) -> None:
        """Add lines as they arrive. Return in a flood, so that the next read skips to the newest lines."""
        position = self._positions[stream.name]
        overlap = OverlapFilter(position)
        is_continuation = position.at is not None
        period_end, line_count, char_count = 0.0, 0, 0
        with closing(transport.follow(stream, self._make_window(position, MAX_CATCH_UP_LINES))) as batches:
            for lines in batches:
                entries = self._parse(stream, overlap.select_new(lines))
                if stream.is_journal and not is_continuation:
                    entries = self._select_in_range(entries)
                if entries and is_continuation and not overlap.has_overlap:
                    self._report_missing_lines(entries[0].at)
                    overlap.has_overlap = True
                self._add(entries)
                if time.monotonic() > period_end:
                    period_end, line_count, char_count = time.monotonic() + FLOOD_PERIOD_SECONDS, 0, 0
                line_count += len(lines)
                char_count += sum(map(len, lines))
                if line_count > MAX_PERIOD_LINES or char_count > MAX_PERIOD_CHARS:
                    return

    def _find_position(self, stream: LogStream) -> ReadPosition:
        if stream.name in self._positions:
            return self._positions[stream.name]
        # While the runtime is down, a container's log is known by its path instead of its ID.
        if self._is_loaded and (stream.is_file or any(name.startswith("/") for name in self._positions)):
            latest = max(self._positions.values(), key=lambda known: known.at or 0.0, default=ReadPosition())
            return replace(latest)
        return ReadPosition()

    def _make_window(self, position: ReadPosition, max_lines: int) -> LogWindow:
        if position.at is not None:
            return LogWindow(max_lines, since=position.at)
        return LogWindow(max_lines, self._request.span_seconds, self._request.since)

    def _select_in_range(self, entries: list[LogEntry]) -> list[LogEntry]:
        start_time = self._request.get_start_time(self._get_host_time())
        return [entry for entry in entries if start_time is None or entry.at >= start_time]

    def _parse(self, stream: LogStream, new_lines: list[str]) -> list[LogEntry]:
        self._positions[stream.name].advance(new_lines)
        if stream.name not in self._parsers:
            self._parsers[stream.name] = LogParser(self._host, self._get_host_time())
        return self._parsers[stream.name].parse(new_lines)

    def _add(self, entries: Sequence[LogEntry]) -> None:
        self._has_entries = self._has_entries or bool(entries)
        self._collector.add(entries)

    def _report_missing_lines(self, next_time: float) -> None:
        time_text = format_log_time(next_time, date=True)
        if self._is_loaded:
            message = f"Lines of {self._host} before {time_text} were dropped, because too many arrived."
            self._collector.set_notice(NoticeKind.DROPPED, self._host, message)
        else:
            message = f"The log of {self._host} is too long, so lines before {time_text} were not read."
            self._collector.set_notice(NoticeKind.TRUNCATED, self._host, message)
        self._collector.add([make_mark(next_time, self._host, LogEvent.GAP, "lines are missing here")])
