"""Parses one saved log, in whichever form it was saved."""

import gzip
import io
import json
import re
import time
import zlib
from collections import defaultdict, deque
from collections.abc import Iterable, Iterator
from itertools import chain

from etcdtui.etcd.logs.json_records import JsonRecordRewriter
from etcdtui.etcd.logs.line_formats import ISO_TIME
from etcdtui.etcd.logs.parser import LogParser, backdate_leading_entries
from etcdtui.model.logs.entries import LogEntry
from etcdtui.monitoring.logs.line_splitter import LineSplitter
from etcdtui.openshift.logs.saved_layout import SavedLog
from etcdtui.packing.streams import Packing, UnreadableContent, identify_packing
from etcdtui.text import format_large_count, format_size, sanitize

MAX_FILE_BYTES = 1024**3  # after decompression
MAX_CONTAINERS = 200  # in one file; the lines of further ones stay text
BLOCK_BYTES = 256 * 1024
READ_ERRORS = (OSError, EOFError, zlib.error)
_TAIL_BYTES = 64 * 1024
_MAX_TAIL_BLOCKS = 32
_KUBELET_TIME_PATTERN = re.compile(f"^{ISO_TIME} ")
_MAX_UNDATED_ENTRIES = 1000  # of one container, that wait for its first time
_MAX_SAMPLED_LINES = 300
_COLOURS = r"(?:\x1b\[[\d;]*m)*"
# What oc logs --prefix adds
_POD_PREFIX_PATTERN = re.compile(rf"^{_COLOURS}\[pod/(?:etcd-)?([\w.-]+/[\w.-]+)\]{_COLOURS}(?:\s|$)")


class SavedFileParser:
    """Parses a file once. Each container in it has its own parser, because their lines may alternate."""

    def __init__(self, saved_log: SavedLog, reference_time: float | None) -> None:
        self._log, self._reference_time = saved_log, reference_time
        self._rewriter = JsonRecordRewriter()
        self._parsers: dict[str, LogParser] = {}  # by container; "" for lines without a prefix
        self._undated: dict[str, list[LogEntry]] = {}
        self._entry_count = 0
        self._end_time = 0.0

    def parse_all(self) -> Iterator[list[LogEntry]]:
        """Yield the entries in batches. Raises one of ``READ_ERRORS`` after those that could be read."""
        blocks = _read_blocks(self._log)
        first_block = next(blocks, b"")
        splitter = LineSplitter(detect_encoding(first_block), self._rewriter.rewrite)
        try:
            for block in chain([first_block], blocks):
                yield from self._parse_lines(splitter.feed(block))
        except READ_ERRORS:
            yield from self._parse_lines(splitter.feed(b""), is_last=True)
            raise
        yield from self._parse_lines(splitter.feed(b""), is_last=True)

    def parse_tail(self) -> list[LogEntry]:
        """Return the last entries. Raises one of ``READ_ERRORS``."""
        blocks = _read_blocks(self._log)
        end = next(blocks, b"")
        encoding = detect_encoding(end)
        byte_order_mark = end[: len("".encode(encoding))]
        splitter = LineSplitter(encoding, self._rewriter.rewrite)
        with _open_log(self._log) as file:
            if isinstance(file, gzip.GzipFile):
                for block in blocks:
                    end = end[-_TAIL_BYTES:] + block
            else:
                file.seek(max(0, file.seek(0, io.SEEK_END) - _TAIL_BYTES - 2))
                end = file.read(BLOCK_BYTES)
        is_cut = len(end) > _TAIL_BYTES
        lines = [*splitter.feed(byte_order_mark + end[-_TAIL_BYTES:] if is_cut else end), *splitter.feed(b"")]
        first_whole_line = int(is_cut)
        return list(chain.from_iterable(self._parse_lines(lines[first_whole_line:], is_last=True)))

    @property
    def is_format_unknown(self) -> bool:
        """Whether most of the lines that were parsed so far are in no format of a log."""
        return 2 * self._unknown_count > self._entry_count

    @property
    def _unknown_count(self) -> int:
        return sum(parser.unknown_count for parser in self._parsers.values())

    def describe_gaps(self) -> Iterator[str]:
        """Yield the reasons why the parsed entries may lack warnings."""
        name = sanitize(str(self._log.path), 1000)
        # In a known layout, such lines are the output of the container's start script.
        if self._log.source is None and self.is_format_unknown:
            yield (
                f"Most of {name} is in an unknown format ({self._unknown_count:,} of "
                f"{format_large_count(self._entry_count, 'line')}), so warnings may be missing. "
                "Save the log as oc logs or journalctl prints it."
            )
        if self._rewriter.has_broken_array:
            yield f"The JSON array in {name} is damaged, so warnings may be missing. Save the log again."
        if count := self._rewriter.omitted_count:
            yield (
                f"journalctl left {format_large_count(count, 'long message')} out of {name}. "
                "Save the journal again with --all."
            )

    def _parse_lines(self, lines: Iterable[str], *, is_last: bool = False) -> Iterator[list[LogEntry]]:
        groups: dict[str, list[str]] = defaultdict(list, {container: [] for container in self._parsers})
        for line in lines:
            match = _POD_PREFIX_PATTERN.match(line) if line[0] != "{" else None
            if match and (match[1] in groups or len(groups) < MAX_CONTAINERS):
                groups[match[1]].append(line[match.end() :])
            else:
                groups[""].append(line)
        for container, own_lines in groups.items():
            if container not in self._parsers:
                self._parsers[container], self._undated[container] = self._make_parser(container), []
            entries = self._parsers[container].parse(own_lines, is_last=is_last)
            self._entry_count += len(entries)
            end_time = find_end_time(entries)
            self._end_time = max(self._end_time, end_time)
            if container in self._undated:
                self._undated[container] += entries
                if not end_time and len(self._undated[container]) < _MAX_UNDATED_ENTRIES:
                    continue
                entries = self._undated.pop(container)
                backdate_leading_entries(entries)
            yield entries
        for entries in self._undated.values() if is_last else ():
            for entry in entries:
                entry.at = self._end_time or entry.at
            yield entries

    def _make_parser(self, container: str) -> LogParser:
        log = self._log
        is_shared_journal = log.source is not None and log.source.is_journal
        file_host = log.host or ("journal" if is_shared_journal else log.path.stem)
        modified_at = log.packed.modified_at if log.packed else log.path.stat().st_mtime
        return LogParser(
            sanitize(container.removesuffix("/etcd") or file_host, 100),
            self._reference_time or max(0.0, modified_at),
            uses_journal_hosts=is_shared_journal or log.uses_journal_hosts,
        )


def find_end_time(entries: list[LogEntry]) -> float:
    """Return the last time that a line states, or 0."""
    return next((entry.at for entry in reversed(entries) if entry.has_own_time), 0.0)


def has_pod_prefixes(saved_log: SavedLog) -> bool:
    try:
        block = next(_read_blocks(saved_log), b"")
    except READ_ERRORS:  # The complete read reports it.
        return False
    return any(map(_POD_PREFIX_PATTERN.match, LineSplitter(detect_encoding(block)).feed(block)))


def count_log_lines(head: bytes) -> tuple[int, int]:
    """Return how many lines at the start of a file are in the format of a log, and how many are not."""
    splitter = LineSplitter(detect_encoding(head), JsonRecordRewriter().rewrite)
    lines = [*splitter.feed(head), *splitter.feed(b"")][:_MAX_SAMPLED_LINES]
    parser = LogParser("", time.time())
    entries = parser.parse((_POD_PREFIX_PATTERN.sub("", line, 1) for line in lines), is_last=True)
    # Any script or list of variables would pass otherwise.
    is_log = any(entry.has_own_time or entry.kind.is_problem for entry in entries)
    return (len(entries) - parser.unknown_count if is_log else 0), parser.unknown_count


def read_last_lines(saved_log: SavedLog, count: int) -> list[str]:
    """Return the end of a container's output, without the kubelet's times. Raises one of ``READ_ERRORS``."""
    blocks = deque(_read_blocks(saved_log), _MAX_TAIL_BLOCKS)
    lines = b"".join(blocks).decode(errors="replace").splitlines()
    return [_KUBELET_TIME_PATTERN.sub("", line) for line in lines[-count:]]


def _open_log(saved_log: SavedLog) -> io.BufferedIOBase:
    if saved_log.packed:
        return gzip.open(io.BytesIO(saved_log.packed.gzipped))
    with saved_log.path.open("rb") as file:
        is_gzipped = identify_packing(file.peek()) is Packing.GZIP
    return gzip.open(saved_log.path) if is_gzipped else saved_log.path.open("rb")


def _read_blocks(saved_log: SavedLog) -> Iterator[bytes]:
    total_bytes = 0
    with _open_log(saved_log) as file:
        # Unlike read, read1 returns what precedes the damage in a truncated gzip file.
        while block := file.read1(BLOCK_BYTES):
            total_bytes += len(block)
            if total_bytes > MAX_FILE_BYTES:
                limit = format_size(MAX_FILE_BYTES)
                raise UnreadableContent(f"only its first {limit} was read. Split it to see the rest")
            yield block


def detect_encoding(first_block: bytes) -> str:
    """Return the encoding of a file. PowerShell writes UTF-16 when output is redirected."""
    # A log that was truncated while it was open starts with zeros, which json takes for UTF-32.
    return "utf-8" if first_block.startswith(bytes(4)) else json.detect_encoding(first_block)
