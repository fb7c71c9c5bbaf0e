"""Keeps the newest entries of each host within a memory limit."""

from collections.abc import Sequence
from itertools import groupby
from operator import attrgetter

from etcdtui.model.logs.entries import LogEntry
from etcdtui.model.logs.summary import WarningCounter

MAX_LIVE_ENTRIES = 200_000
MAX_SAVED_ENTRIES = 500_000
AVERAGE_ENTRY_CHARS = 400  # With longer lines, fewer entries are kept.
_TRIMMED_FRACTION = 0.25  # Trimming rebuilds the view, so it should be rare.


class LogStore:
    """The entries of each host in the order in which they were read. It is not thread-safe.

    ``trim_count`` increases whenever entries are removed. In between, the lists only grow.
    """

    def __init__(self, max_entries: int = MAX_LIVE_ENTRIES) -> None:
        self.entries_by_host: dict[str, list[LogEntry]] = {}
        self.discarded_by_host: dict[str, int] = {}
        self.warnings = WarningCounter()
        self.trim_count = 0
        self._max_entries = max_entries
        self._chars_by_host: dict[str, int] = {}

    @property
    def entry_count(self) -> int:
        return sum(map(len, self.entries_by_host.values()))

    def add(self, entries: Sequence[LogEntry]) -> None:
        self.warnings.add(entries)
        for host, group in groupby(entries, attrgetter("host")):
            added = list(group)
            self.entries_by_host.setdefault(host, []).extend(added)
            self._chars_by_host[host] = self._chars_by_host.get(host, 0) + _count_chars(added)
        # The largest log is trimmed, so that a flood on one member does not push out the others.
        while self.entry_count > self._max_entries:
            self._trim(max(self.entries_by_host, key=lambda host: len(self.entries_by_host[host])))
        while sum(self._chars_by_host.values()) > self._max_entries * AVERAGE_ENTRY_CHARS:
            self._trim(max(self._chars_by_host, key=lambda host: self._chars_by_host[host]))

    def take_entries(self) -> list[LogEntry]:
        """Remove all entries and return them, merged by time."""
        entries = [entry for host_entries in self.entries_by_host.values() for entry in host_entries]
        self.entries_by_host, self._chars_by_host = {}, {}
        self.trim_count += 1
        return sorted(entries, key=attrgetter("at"))

    def _trim(self, host: str) -> None:
        entries = self.entries_by_host[host]
        count = max(1, int(len(entries) * _TRIMMED_FRACTION))
        self._chars_by_host[host] -= _count_chars(entries[:count])
        self.entries_by_host[host] = entries[count:]
        self.discarded_by_host[host] = self.discarded_by_host.get(host, 0) + count
        self.trim_count += 1


def _count_chars(entries: Sequence[LogEntry]) -> int:
    return sum(map(len, map(attrgetter("text"), entries)))
