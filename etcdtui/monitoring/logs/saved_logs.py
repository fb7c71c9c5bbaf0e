"""Reads logs that were saved to files, plain or gzipped, or collected by must-gather."""

import os
from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from etcdtui.errors import ConfigError
from etcdtui.model.logs.entries import LogEntry
from etcdtui.model.logs.request import LogRequest, LogSource, NoticeKind, is_same_node
from etcdtui.model.logs.store import MAX_SAVED_ENTRIES, LogStore
from etcdtui.monitoring.logs.collector import LogCollector, record_first_times
from etcdtui.monitoring.logs.saved_file import (
    READ_ERRORS,
    SavedFileParser,
    find_end_time,
    has_pod_prefixes,
)
from etcdtui.openshift.logs.api_requests import LOST_LOG_PREFIX
from etcdtui.openshift.logs.saved_layout import (
    PackedFile,
    SavedLog,
    mark_previous_logs,
    name_unknown_logs,
    recognize_log,
)
from etcdtui.text import describe_exception, join_with_and, sanitize

MAX_FILES = 200


def describe_log_files(all_files: Mapping[Path, PackedFile | None]) -> list[SavedLog]:
    """Return the log that each file holds. Raises ConfigError if there are too many."""
    files = {file: all_files[file] for file in all_files if not _is_second_attempt(file, all_files)}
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
    saved_logs = [replace(log, host=sanitize(log.host, 100), packed=files[log.path]) for log in saved_logs]
    return [replace(log, host="") if not log.source and has_pod_prefixes(log) else log for log in saved_logs]


def _is_second_attempt(file: Path, files: Mapping[Path, PackedFile | None]) -> bool:
    """Return whether must-gather fetched this log again although its first request had returned lines."""
    first_attempt = file.with_name(file.name.replace(".insecure.log", ".log"))
    if first_attempt == file or first_attempt not in files:
        return False
    packed = files[first_attempt]
    return (packed.size if packed else os.path.getsize(first_attempt)) > 0


class SavedLogReader:
    """Reads saved logs. It reads their ends first, so that there is something to show at once."""

    is_live = False

    def __init__(
        self,
        saved_logs: Sequence[SavedLog],
        search_problems: Sequence[str] = (),
        left_out: Sequence[str] = (),
    ) -> None:
        self._saved_logs, self._search_problems = saved_logs, search_problems
        self._left_out = ["Left out:", *left_out] if left_out else []

    def check_node(self, node: str) -> None:
        """Raise ConfigError if the names of the files show that none is from this node."""
        # A damaged archive may have had the node's log, and a file with prefixes names its nodes itself.
        if not self._search_problems and all(log.host or log.source for log in self._saved_logs):
            _require_node(node, {log.host for log in self._saved_logs} - {""})

    def read(self, request: LogRequest, collector: LogCollector) -> None:
        selected = [
            saved_log
            for saved_log in self._saved_logs
            if saved_log.belongs_to(request.source) and _matches_node(saved_log.host, request.node)
        ]
        if not selected:
            raise ConfigError(
                f"The saved logs include no {request.source.label}.",
                " ".join((*self._search_problems, *self._left_out)),
            )
        collector.expect_hosts(saved_log.host for saved_log in selected if saved_log.host)
        reference_time = self._find_etcd_end_time() if request.source.is_journal else None
        previews = {saved_log: _read_preview(saved_log, reference_time) for saved_log in selected}
        end_times = {saved_log: find_end_time(entries) for saved_log, entries in previews.items()}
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
        failures: dict[str, list[str]] = defaultdict(list, {"": list(self._search_problems)})
        notes: dict[str, list[str]] = defaultdict(list)
        found_hosts = set(collector.hosts)
        first_times: dict[str, float] = {}
        for saved_log in selected:
            # A file without times is placed at the end of the others, and not at the time when it was copied.
            parser = SavedFileParser(saved_log, reference_time if end_times[saved_log] else end_time)
            try:
                for entries in parser.parse_all():
                    if collector.stopped.is_set():
                        return
                    if not saved_log.host:
                        found_hosts.update(entry.host for entry in entries)
                    collector.learn_member_ids(entries)
                    requested = select_requested(entries)
                    record_first_times(first_times, requested)
                    store.add(requested)
            except READ_ERRORS as error:
                failures[saved_log.host].append(
                    f"Cannot read {sanitize(str(saved_log.path), 1000)}: {describe_exception(error)}."
                )
            notes[saved_log.host] += parser.describe_gaps()
        for lost in lost_logs:
            name = sanitize(str(lost.path), 1000)
            notes[lost.host].append(f"The kubelet no longer had the log that {name} should hold.")
        incomplete_hosts = {host for host, messages in notes.items() if messages}
        notes[""] += self._left_out
        for host in set(collector.hosts) - failures.keys() - store.entries_by_host.keys():
            if start_time is None and request.source is LogSource.ETCD:  # a running etcd always logs
                incomplete_hosts.add(host)
            where = "" if start_time is None else " in this range"
            notes[host].append(f"The saved {request.source.label} of {host} has no lines{where}.")
        for kind, messages_by_host in ((NoticeKind.UNREADABLE, failures), (NoticeKind.NOTE, notes)):
            for host, messages in messages_by_host.items():
                collector.set_notice(kind, host, " ".join(messages), is_gap=host in incomplete_hosts)
        collector.replace_store(store, first_times)
        if request.node and not failures[""]:
            _require_node(request.node, found_hosts)

    def _find_etcd_end_time(self) -> float | None:
        """Return when etcd's logs end, which gives the year that the journals in a must-gather lack."""
        for saved_log in self._saved_logs:
            if saved_log.source is not None and not saved_log.source.is_journal:
                times = [entry.at for entry in _read_preview(saved_log, None) if entry.has_own_time]
                if times and "rotated" not in saved_log.path.parts[-2:]:
                    return times[-1]
        return None


def find_logs_end_time(saved_logs: Sequence[SavedLog]) -> float:
    """Return the last time that the logs state, or 0."""
    return max((find_end_time(_read_preview(saved_log, None)) for saved_log in saved_logs), default=0.0)


def _is_lost(entries: Sequence[LogEntry]) -> bool:
    return bool(entries) and all(entry.text.startswith(LOST_LOG_PREFIX) for entry in entries)


def _matches_node(host: str, node: str) -> bool:
    return not node or not host or is_same_node(host, node)


def _read_preview(saved_log: SavedLog, reference_time: float | None) -> list[LogEntry]:
    """Return the latest entries of a file. Errors are ignored, because the complete read reports them."""
    latest: list[LogEntry] = []
    # oc prints one pod after the other, so the end of such a file need not be its latest part.
    if saved_log.host or saved_log.source:
        with suppress(*READ_ERRORS):
            latest = SavedFileParser(saved_log, reference_time).parse_tail()
    if not find_end_time(latest):
        with suppress(*READ_ERRORS):
            for entries in SavedFileParser(saved_log, reference_time).parse_all():
                latest = max(latest, entries, key=find_end_time)
    return latest


def _require_node(node: str, hosts: Collection[str]) -> None:
    if hosts and not any(is_same_node(host, node) for host in hosts):
        raise ConfigError(
            f"There is no log of {sanitize(node)}.", f"The logs are of {join_with_and(sorted(hosts))}."
        )
