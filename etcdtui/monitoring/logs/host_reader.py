"""Reads and follows the log of one host, across restarts of the container and lost connections."""

import logging
import time
from collections.abc import Callable, Sequence
from contextlib import closing
from dataclasses import replace

from etcdtui.errors import EtcdTuiError, InternalError, NotFound, UnexpectedOutput
from etcdtui.etcd.logs.parser import LogParser, parse_prefix_time
from etcdtui.model.logs.entries import LogEntry, LogEvent, make_mark
from etcdtui.model.logs.formatting import format_log_time
from etcdtui.model.logs.request import LogSource, NoticeKind
from etcdtui.monitoring.logs.collector import LogCollector
from etcdtui.monitoring.logs.position import CLOCK_TOLERANCE_SECONDS, OverlapFilter, ReadPosition
from etcdtui.monitoring.logs.transports import ApiLogTransport, HostLogTransport, LogExcerpt
from etcdtui.openshift.logs.api_requests import UNSERVED_LOG_REASON
from etcdtui.openshift.logs.host_commands import MAX_SEARCHED_LINES, LogStream, LogWindow

MAX_LOADED_LINES = 30_000  # of each log, when it is opened
MAX_CATCH_UP_LINES = 5_000  # of each later read
SEARCHED_LINES_RATIO = 10  # A host drops the lines that etcdtui's own queries cause.
SHORT_TAIL_LINES = 500  # tried first if a read cannot start at a time
OLDER_LINE_COUNT = 200  # shown if the requested range is empty
POLL_INTERVAL = 2.0  # seconds between two reads, and before a new attempt
JOURNAL_POLL_INTERVAL = 5.0  # seconds; each request starts journalctl on the node
MAX_SILENCE_SECONDS = 20.0  # crictl keeps following the old file after the kubelet has rotated the log.
MAX_FIRST_LINE_DELAY_SECONDS = 60.0  # A log that begins later than this may have been rotated.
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
        self._latest_position = ReadPosition()
        self._reads_files = False
        self._parsers: dict[str, LogParser] = {}
        self._finished_streams: set[str] = set()
        self._is_loaded = False
        self._has_entries = False
        self._searched_lines = (self._request.max_lines or 0) * SEARCHED_LINES_RATIO or MAX_SEARCHED_LINES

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
        self._carry_position_over(streams)
        self._limit_removed_logs(streams)
        if streams and not self._is_loaded and self._request.source is LogSource.ETCD:
            self._report_unserved_past(streams[0])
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
        if self._collector.stopped.is_set():
            return  # the stream may not have been read, so there is no position to follow from
        if follows and streams and self._can_stream(transport, streams[-1]):
            assert isinstance(transport, HostLogTransport)
            self._follow(transport, streams[-1])

    def _carry_position_over(self, streams: Sequence[LogStream]) -> None:
        """Continue at the latest line when the runtime fails or returns, which renames the same logs."""
        if streams and streams[-1].is_file != self._reads_files:
            self._reads_files = streams[-1].is_file
            latest = self._latest_position
            if latest.at is not None:
                self._positions = {stream.name: replace(latest, is_inherited=True) for stream in streams}
                self._finished_streams.clear()

    def _limit_removed_logs(self, streams: Sequence[LogStream]) -> None:
        """Skip files that end before the range, and lines that were read while their container existed."""
        range_start = self._request.get_start_time(self._get_host_time()) or 0.0
        for stream in streams:
            if stream.ended_at is None or stream.name in self._positions:
                continue
            if stream.ended_at < range_start:
                self._finished_streams.add(stream.name)
            elif self._latest_position.at is not None:
                self._positions[stream.name] = replace(self._latest_position, is_inherited=True)

    def _report_unserved_past(self, oldest: LogStream) -> None:
        range_start = self._request.get_start_time(self._get_host_time()) or 0.0
        if oldest.has_unserved_past and oldest.started_at and oldest.started_at > range_start:
            start = format_log_time(oldest.started_at, date=True)
            message = f"The log of {self._host} before {start} was not read. {UNSERVED_LOG_REASON}"
            self._collector.set_notice(NoticeKind.TRUNCATED, self._host, message)

    def _can_stream(self, transport: LogTransport, stream: LogStream) -> bool:
        position = self._positions.get(stream.name, ReadPosition())
        if position.shows_clock_step(self._get_host_time()):
            return False  # Only a complete read shows where the last line is.
        return isinstance(transport, HostLogTransport) and stream.is_growing and not stream.is_file

    def _select_streams(self, streams: Sequence[LogStream]) -> Sequence[LogStream]:
        if self._request.source is LogSource.PREVIOUS:
            previous = [stream for stream in streams if stream.is_previous]
            # While etcd waits for its restart, the newest container is the previous one.
            previous = previous or [stream for stream in streams if not stream.is_growing][-1:]
            if not previous and streams and streams[0].has_unserved_past:
                raise NotFound(UNSERVED_LOG_REASON)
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
        position = self._positions.get(stream.name, ReadPosition())
        is_first_read, expects_overlap = position.at is None, position.expects_overlap
        try:
            excerpt, has_overlap = self._read_new_lines(transport, stream, position)
        except (NotFound, UnexpectedOutput) as error:
            if not is_optional:
                raise
            message = f"The previous etcd log of {self._host} is missing. {error.message}"
            self._collector.set_notice(NoticeKind.NOTE, self._host, message, is_gap=True)
            self._finished_streams.add(stream.name)
            return
        self._positions[stream.name] = position
        entries = self._parse(stream, excerpt.lines)
        if is_first_read and (stream.is_file or stream.is_journal):  # These may start before the window.
            in_range = self._select_in_range(entries)
            has_overlap = len(in_range) < len(entries)
            entries = in_range
        if entries and not has_overlap:
            if excerpt.is_cut or expects_overlap:
                self._report_missing_lines(entries[0].at)
            elif is_first_read and self._is_rotated(transport, stream, entries[0].at, len(excerpt.lines)):
                self._report_rotation(entries[0].at)
        self._add(entries)
        if not stream.is_growing:
            self._finished_streams.add(stream.name)

    def _read_new_lines(
        self, transport: LogTransport, stream: LogStream, position: ReadPosition
    ) -> tuple[LogExcerpt, bool]:
        """Return the lines after a position, and whether the read reached back to it."""
        max_lines = MAX_CATCH_UP_LINES if self._is_loaded else self._request.max_lines or MAX_LOADED_LINES
        has_clock_step = position.shows_clock_step(self._get_host_time())
        windows = [self._make_window(position, max_lines)]
        if has_clock_step or (stream.is_file and position.at is not None):
            windows = [
                LogWindow(SHORT_TAIL_LINES, resume_at=position.at, searched_lines=SHORT_TAIL_LINES),
                LogWindow(max_lines, resume_at=position.at),
            ]
        is_older_log = position.is_inherited and not stream.is_growing
        for window in windows:
            excerpt = transport.read(stream, window)
            overlap = OverlapFilter(position, trusts_times=is_older_log or not has_clock_step)
            new_lines = overlap.select_new(excerpt.lines)
            if overlap.has_overlap:
                break
        return replace(excerpt, lines=new_lines), overlap.has_overlap

    def _is_rotated(self, transport: LogTransport, stream: LogStream, first_time: float, count: int) -> bool:
        """Return whether a log, of which ``count`` lines are in the range, lacks the start of that range."""
        if stream.started_at is None:
            return False
        range_start = self._request.get_start_time(self._get_host_time()) or 0.0
        if first_time <= max(range_start, stream.started_at) + MAX_FIRST_LINE_DELAY_SECONDS:
            return False
        if range_start <= stream.started_at:
            return True
        try:  # A log that was merely quiet has older lines.
            lines = transport.read(
                stream, LogWindow(count + OLDER_LINE_COUNT, searched_lines=self._searched_lines)
            ).lines
        except EtcdTuiError:
            return True
        times = (parse_prefix_time(line, first_time) for line in lines)
        return next(filter(None, times), first_time) >= first_time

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
        """Add lines as they arrive. Return in a flood or a long silence, so that the next read catches up."""
        position = self._positions[stream.name]
        overlap = OverlapFilter(position)
        is_continuation, expects_overlap = position.at is not None, position.expects_overlap
        last_line_at = time.monotonic()
        period_end, line_count, char_count = 0.0, 0, 0
        with closing(transport.follow(stream, self._make_window(position, MAX_CATCH_UP_LINES))) as batches:
            for lines in batches:
                entries = self._parse(stream, overlap.select_new(lines))
                if stream.is_journal and not is_continuation:
                    entries = self._select_in_range(entries)
                if entries and expects_overlap and not overlap.has_overlap:
                    self._report_missing_lines(entries[0].at)
                    overlap.has_overlap = True
                self._add(entries)
                if lines:
                    last_line_at = time.monotonic()
                elif not stream.is_journal and time.monotonic() - last_line_at > MAX_SILENCE_SECONDS:
                    return
                if time.monotonic() > period_end:
                    period_end, line_count, char_count = time.monotonic() + FLOOD_PERIOD_SECONDS, 0, 0
                line_count += len(lines)
                char_count += sum(map(len, lines))
                if line_count > MAX_PERIOD_LINES or char_count > MAX_PERIOD_CHARS:
                    return

    def _make_window(self, position: ReadPosition, max_lines: int) -> LogWindow:
        if position.at is not None:
            return LogWindow(max_lines, since=position.at - CLOCK_TOLERANCE_SECONDS, resume_at=position.at)
        return LogWindow(
            max_lines, self._request.span_seconds, self._request.since, searched_lines=self._searched_lines
        )

    def _select_in_range(self, entries: list[LogEntry]) -> list[LogEntry]:
        start_time = self._request.get_start_time(self._get_host_time())
        return [entry for entry in entries if start_time is None or entry.at >= start_time]

    def _parse(self, stream: LogStream, new_lines: list[str]) -> list[LogEntry]:
        if stream.name not in self._parsers:
            self._parsers[stream.name] = LogParser(self._host, self._get_host_time())
        entries = self._parsers[stream.name].parse(new_lines)
        position = self._positions[stream.name]
        position.advance(new_lines)
        if entries:
            times = (entry.at for entry in entries if entry.has_own_time)
            position.highest_time = max(position.highest_time, max(times, default=0.0))
            self._latest_position = position
        if entries and position.shows_clock_step(self._get_host_time()):
            message = (
                f"The clock of {self._host} seems to have been set back, so its lines may be out of order."
            )
            self._collector.set_notice(NoticeKind.CLOCK_SKEW, self._host, message)
        return entries

    def _add(self, entries: Sequence[LogEntry]) -> None:
        self._has_entries = self._has_entries or bool(entries)
        self._collector.add(entries)

    def _report_missing_lines(self, next_time: float) -> None:
        time_text = format_log_time(next_time, date=True)
        if self._is_loaded:
            message = (
                f"Lines of {self._host} before {time_text} may be missing, "
                "because too many arrived or the log was rotated."
            )
            self._collector.set_notice(NoticeKind.DROPPED, self._host, message)
        else:
            message = f"The log of {self._host} is too long, so lines before {time_text} were not read."
            self._collector.set_notice(NoticeKind.TRUNCATED, self._host, message)
        self._mark_gap(next_time)

    def _report_rotation(self, first_time: float) -> None:
        message = (
            f"The log of {self._host} has no lines before {format_log_time(first_time, date=True)}, probably "
            "because it was rotated. Copy /var/log/pods from the host, and read the copy with --from."
        )
        self._collector.set_notice(NoticeKind.TRUNCATED, self._host, message)
        self._mark_gap(first_time)

    def _mark_gap(self, next_time: float) -> None:
        self._collector.add([make_mark(next_time, self._host, LogEvent.GAP, "lines are missing here")])
