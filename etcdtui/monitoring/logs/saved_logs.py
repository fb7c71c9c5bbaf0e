"""Reads logs that were saved to files, plain or gzipped, or collected by must-gather."""

from __future__ import annotations

import codecs
import gzip
import os
import zlib
from collections.abc import Iterator, Sequence
from dataclasses import replace
from itertools import islice
from pathlib import Path

from etcdtui.errors import ConfigError
from etcdtui.etcd.logs.parser import LogParser
from etcdtui.model.logs.entries import LogEntry
from etcdtui.model.logs.request import LogRequest, NoticeKind, is_same_node
from etcdtui.model.logs.store import MAX_SAVED_ENTRIES, LogStore
from etcdtui.monitoring.logs.collector import LogCollector
from etcdtui.monitoring.logs.line_splitter import LineSplitter
from etcdtui.openshift.logs.api_requests import LOST_LOG_PREFIX
from etcdtui.openshift.logs.saved_layout import (
    SavedLog,
    has_log_suffix,
    mark_previous_logs,
    name_unknown_logs,
    recognize_log,
)
from etcdtui.text import describe_exception, format_size, join_with_and, sanitize

MAX_FILES = 200
MAX_SEARCHED_DIRECTORIES = 50_000
MAX_FILE_BYTES = 1024**3  # after decompression
_BLOCK_BYTES = 256 * 1024
_PREVIEW_BYTES = 64 * 1024
_GZIP_MAGIC = b"\x1f\x8b"
_ARCHIVE_MAGICS = (b"PK\x03\x04", b"\xfd7zXZ", b"BZh9", b"\x28\xb5\x2f\xfd")
_TAR_MAGIC_OFFSET = 257
_READ_ERRORS = (OSError, EOFError, zlib.error)


class _UnreadableContent(OSError):
    """A file that is not read, or not to its end. The text says why."""


def find_saved_logs(paths: Sequence[Path]) -> list[SavedLog]:
    """Return the logs in these files and directories. Raises ConfigError if a path has none."""
    files = dict.fromkeys(file for path in paths for file in _list_log_files(path))
    if len(files) > MAX_FILES:
        raise ConfigError(
            f"There are {len(files):,} log files, and at most {MAX_FILES} can be read.",
            "Pass the files that you need to --from.",
        )
    known_logs = {file: saved_log for file in files if (saved_log := recognize_log(file))}
    saved_logs = [
        *mark_previous_logs(list(known_logs.values())),
        *name_unknown_logs([file for file in files if file not in known_logs]),
    ]
    return [replace(saved_log, host=sanitize(saved_log.host, 100)) for saved_log in saved_logs]


def _list_log_files(path: Path) -> list[Path]:
    name = sanitize(str(path), 1000)
    path = Path(os.path.abspath(path))
    if os.path.isfile(path):
        return [path]
    if not os.path.exists(path):
        raise ConfigError(f"There is no file or directory {name}.", "Check the path given to --from.")
    if not os.path.isdir(path):
        raise ConfigError(f"{name} is not a regular file.", "Save the log to a file first.")
    files = sorted(
        Path(directory, file_name)
        for directory, _, file_names in islice(os.walk(path), MAX_SEARCHED_DIRECTORIES)
        for file_name in file_names
        if has_log_suffix(Path(file_name))
    )
    found = [file for file in files if recognize_log(file)] or [file for file in files if file.parent == path]
    found = [file for file in found if os.path.isfile(file) and not _is_second_attempt(file)]
    if not found:
        raise ConfigError(
            f"No etcd logs were found in {name}.",
            "Pass a log file, a directory with *.log or *.log.gz files, or an unpacked must-gather.",
        )
    return found


def _is_second_attempt(file: Path) -> bool:
    """Return whether must-gather fetched this log again although its first request had returned lines."""
    first_attempt = file.with_name(file.name.replace(".insecure.log", ".log"))
    return first_attempt != file and os.path.isfile(first_attempt) and os.path.getsize(first_attempt) > 0


class SavedLogReader:
    """Reads saved logs. It reads their ends first, so that there is something to show at once."""

    is_live = False

    def __init__(self, saved_logs: Sequence[SavedLog]) -> None:
        self._saved_logs = saved_logs

    def check_node(self, node: str) -> None:
        """Raise ConfigError if the names of the files show that none is from this node."""
        hosts = sorted({saved_log.host for saved_log in self._saved_logs} - {""})
        if hosts and not any(is_same_node(host, node) for host in hosts):
            raise ConfigError(
                f"There is no log of {sanitize(node)}.", f"The logs are of {join_with_and(hosts)}."
            )

    def read(self, request: LogRequest, collector: LogCollector) -> None:
        selected = [
            saved_log
            for saved_log in self._saved_logs
            if saved_log.belongs_to(request.source) and _matches_node(saved_log.host, request.node)
        ]
        if not selected:
            raise ConfigError(f"The saved logs include no {request.source.label}.")
        collector.expect_hosts(saved_log.host for saved_log in selected if saved_log.host)
        reference_time = self._find_etcd_end_time() if request.source.is_journal else None
        previews = {saved_log: _read_preview(saved_log, reference_time) for saved_log in selected}
        end_times = {saved_log: _find_end_time(entries) for saved_log, entries in previews.items()}
        end_time = max(end_times.values())
        start_time = request.get_start_time(end_time)
        lost_logs = [saved_log for saved_log in selected if _is_lost(previews[saved_log])]
        selected = sorted((item for item in selected if item not in lost_logs), key=end_times.__getitem__)

        def select_requested(entries: list[LogEntry]) -> list[LogEntry]:
            if start_time is not None:
                entries = [entry for entry in entries if entry.at >= start_time]
            if request.node:
                entries = [entry for entry in entries if _matches_node(entry.host, request.node)]
            return entries

        for saved_log in selected:
            if end_times[saved_log]:
                collector.add(select_requested(previews[saved_log]))
        store = LogStore(MAX_SAVED_ENTRIES)
        failures: dict[str, list[str]] = {}
        for saved_log in selected:
            # A file without times is placed at the end of the others, and not at the time when it was copied.
            file_reference_time = reference_time if end_times[saved_log] else end_time
            try:
                for entries in _parse_file(saved_log, file_reference_time):
                    if collector.stopped.is_set():
                        return
                    collector.learn_member_ids(entries)
                    store.add(select_requested(entries))
            except _READ_ERRORS as error:
                messages = failures.setdefault(saved_log.host, [])
                messages.append(
                    f"Cannot read {sanitize(str(saved_log.path), 1000)}: {describe_exception(error)}."
                )
                collector.set_notice(NoticeKind.UNREADABLE, saved_log.host, " ".join(messages))
        for host in set(collector.hosts) - failures.keys():
            notes = [
                f"The kubelet no longer had the log that {sanitize(str(lost.path), 1000)} should hold."
                for lost in lost_logs
                if lost.host == host
            ]
            if host not in store.entries_by_host:
                where = "" if start_time is None else " in this range"
                notes.append(f"The saved {request.source.label} of {host} has no lines{where}.")
            collector.set_notice(NoticeKind.NOTE, host, " ".join(notes))
        collector.replace_store(store)

    def _find_etcd_end_time(self) -> float | None:
        """Return when etcd's logs end, which gives the year that the journals in a must-gather lack."""
        for saved_log in self._saved_logs:
            if saved_log.source is not None and not saved_log.source.is_journal:
                times = [entry.at for entry in _read_preview(saved_log, None) if entry.has_own_time]
                if times and "rotated" not in saved_log.path.parts[-2:]:
                    return times[-1]
        return None


def _find_end_time(entries: Sequence[LogEntry]) -> float:
    """Return the last time that a line states, or 0."""
    return next((entry.at for entry in reversed(entries) if entry.has_own_time), 0.0)


def _is_lost(entries: Sequence[LogEntry]) -> bool:
    return bool(entries) and all(entry.text.startswith(LOST_LOG_PREFIX) for entry in entries)


def _matches_node(host: str, node: str) -> bool:
    return not node or not host or is_same_node(host, node)


def _make_parser(saved_log: SavedLog, reference_time: float | None) -> LogParser:
    is_shared_journal = not saved_log.host
    return LogParser(
        saved_log.host or "journal",
        reference_time or max(0.0, saved_log.path.stat().st_mtime),
        uses_journal_hosts=is_shared_journal,
    )


def _parse_file(saved_log: SavedLog, reference_time: float | None) -> Iterator[list[LogEntry]]:
    """Yield the entries of a file in batches. Raises one of ``_READ_ERRORS``."""
    parser = _make_parser(saved_log, reference_time)
    splitter = None
    for block in _read_blocks(saved_log.path):
        splitter = splitter or LineSplitter(_detect_encoding(block))
        yield parser.parse(splitter.feed(block))
    if splitter is not None:
        yield parser.parse(splitter.feed(b""), is_last=True)


def _read_preview(saved_log: SavedLog, reference_time: float | None) -> list[LogEntry]:
    """Return the last entries of a file. Errors are ignored, because the complete read reports them."""
    try:
        blocks = _read_blocks(saved_log.path)
        first_block = next(blocks, b"")
        encoding, end = _detect_encoding(first_block), first_block
        if _is_gzipped(saved_log.path):
            for block in blocks:
                end = end[-_PREVIEW_BYTES:] + block
        else:
            with saved_log.path.open("rb") as file:
                file.seek(max(0, saved_log.path.stat().st_size - _PREVIEW_BYTES - 2))
                end = file.read(_BLOCK_BYTES)
        splitter = LineSplitter(encoding)
        lines = [*splitter.feed(end[-_PREVIEW_BYTES:]), *splitter.feed(b"")]
        first_whole_line = int(len(end) > _PREVIEW_BYTES)
        return _make_parser(saved_log, reference_time).parse(lines[first_whole_line:])
    except _READ_ERRORS:
        return []


def _is_gzipped(path: Path) -> bool:
    with path.open("rb") as file:
        return file.read(len(_GZIP_MAGIC)) == _GZIP_MAGIC


def _read_blocks(path: Path) -> Iterator[bytes]:
    total_bytes = 0
    with gzip.open(path) if _is_gzipped(path) else path.open("rb") as file:
        # Unlike read, read1 returns what precedes the damage in a truncated gzip file.
        while block := file.read1(_BLOCK_BYTES):
            if not total_bytes and (
                block.startswith(_ARCHIVE_MAGICS) or block.startswith(b"ustar", _TAR_MAGIC_OFFSET)
            ):
                raise _UnreadableContent("it is an archive. Unpack it first")
            total_bytes += len(block)
            if total_bytes > MAX_FILE_BYTES:
                limit = format_size(MAX_FILE_BYTES)
                raise _UnreadableContent(f"only its first {limit} was read. Split it to see the rest")
            yield block


def _detect_encoding(first_block: bytes) -> str:
    """Return the encoding of a file. PowerShell writes UTF-16 when output is redirected."""
    if first_block.startswith(codecs.BOM_UTF16_LE):
        return "utf-16-le"
    if first_block.startswith(codecs.BOM_UTF16_BE):
        return "utf-16-be"
    return "utf-8"
