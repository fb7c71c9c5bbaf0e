"""Runs a log reader in the background, and collects what it reads."""

import logging
import threading
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Protocol

from etcdtui.errors import EtcdTuiError, InternalError
from etcdtui.etcd.logs.entry_text import find_own_member_ids
from etcdtui.model.logs.clock_skew import find_logged_skew
from etcdtui.model.logs.entries import LogEntry
from etcdtui.model.logs.request import LogNotice, LogRequest, NoticeKind
from etcdtui.model.logs.store import LogStore
from etcdtui.model.logs.summary import SummaryRow

_SEARCHED_FOR_ID_ENTRIES = 500  # of each batch, until the host's member ID is known
_GAP_KINDS = (NoticeKind.UNREADABLE, NoticeKind.TRUNCATED, NoticeKind.DROPPED)

log = logging.getLogger(__name__)


class LogReader(Protocol):
    """Reads logs from a cluster or from files."""

    @property
    def is_live(self) -> bool:
        """Whether the logs may still grow."""

    def read(self, request: LogRequest, collector: LogCollector) -> None:
        """Read into the collector until the logs end or it is stopped. Raises EtcdTuiError."""


class LogCollector:
    """What has been read for one request. All methods are thread-safe. Hold ``lock`` to use ``store``.

    ``loaded`` is set once the existing lines of every host were read or have failed.
    """

    def __init__(self, request: LogRequest, on_change: Callable[[], None] = lambda: None) -> None:
        self.request = request
        self.lock = threading.Lock()
        self.store = LogStore()
        self.first_times: dict[str, float] = {}  # by host, including the entries that the store has discarded
        self.loaded = threading.Event()
        self.stopped = threading.Event()
        self.ended = threading.Event()  # the reader has returned
        self.names_by_id: Mapping[str, str] = {}  # by hexadecimal member ID; replaced, never changed
        self.hosts: tuple[str, ...] = ()
        self.pending_hosts: frozenset[str] = frozenset()
        self._notices: dict[tuple[NoticeKind, str], LogNotice] = {}
        self._gaps: set[tuple[NoticeKind, str]] = set()
        self._on_change = on_change

    def start(self, reader: LogReader) -> None:
        """Start reading and return at once."""
        threading.Thread(target=self._read, args=(reader,), name="etcdtui-logs", daemon=True).start()

    def stop(self) -> None:
        """Make the reader stop soon, and return at once."""
        self.stopped.set()

    def _read(self, reader: LogReader) -> None:
        try:
            reader.read(self.request, self)
        except EtcdTuiError as error:
            self.set_notice(NoticeKind.UNREADABLE, "", str(error))
        except Exception as error:
            log.exception("reading the logs")
            self.set_notice(NoticeKind.UNREADABLE, "", str(InternalError("reading the logs", error)))
        finally:
            self.pending_hosts = frozenset()
            self.loaded.set()
            self.ended.set()
            self._on_change()

    # for the reader

    def expect_hosts(self, hosts: Iterable[str]) -> None:
        """Announce hosts whose existing lines are about to be read."""
        with self.lock:
            new_hosts = set(hosts)
            self.hosts = tuple(sorted({*self.hosts, *new_hosts}))
            self.pending_hosts |= new_hosts
        self._on_change()

    def finish_loading(self, host: str) -> None:
        with self.lock:
            self.pending_hosts -= {host}
            if not self.pending_hosts:
                self.loaded.set()
        self._on_change()

    def add(self, entries: Sequence[LogEntry]) -> None:
        if entries:
            self.learn_member_ids(entries)
            with self.lock:
                record_first_times(self.first_times, entries)
                self.store.add(entries)
            self._on_change()

    def replace_store(self, store: LogStore, first_times: dict[str, float]) -> None:
        with self.lock:
            self.store, self.first_times = store, first_times
            self.hosts = tuple(sorted({*self.hosts, *store.entries_by_host}))
        self._on_change()

    def add_member_names(self, names_by_id: Mapping[str, str]) -> None:
        with self.lock:
            self.names_by_id = {**names_by_id, **self.names_by_id}

    def learn_member_ids(self, entries: Sequence[LogEntry]) -> None:
        """Remember the ID that a member logs as its own, unless one is known for it."""
        if entries and entries[0].host not in self.names_by_id.values():
            self.add_member_names(find_own_member_ids(entries[:_SEARCHED_FOR_ID_ENTRIES]))

    def set_notice(self, kind: NoticeKind, host: str, message: str, *, is_gap: bool = False) -> None:
        """Set the notice of this kind for a host. An empty message removes it.

        ``is_gap`` marks a note that says that lines were not read, as some kinds always do.
        """
        with self.lock:
            previous = self._notices.pop((kind, host), None)
            if message:
                self._notices[kind, host] = LogNotice(kind, host, message)
            else:
                self._gaps.discard((kind, host))
            if message and (is_gap or kind in _GAP_KINDS):
                self._gaps.add((kind, host))
        if message != (previous.message if previous else ""):
            self._on_change()

    # for the consumer

    def list_incomplete_hosts(self) -> set[str]:
        """Return the hosts whose warnings may be missing from the summary. "" stands for any host."""
        with self.lock:
            return {host for _, host in self._gaps}

    def list_summary_rows(self) -> tuple[SummaryRow, ...]:
        with self.lock:
            return self.store.warnings.list_rows()

    def list_notices(self) -> tuple[LogNotice, ...]:
        """Return the notices, most important first."""
        logged_skew = find_logged_skew(self.list_summary_rows())
        with self.lock:
            notices = list(self._notices.values())
            if logged_skew is not None and (NoticeKind.CLOCK_SKEW, "") not in self._notices:
                notices.append(logged_skew)
            for host, count in self.store.discarded_by_host.items():
                message = (
                    f"To save memory, the oldest {count:,} lines of {host} are only counted in the summary, "
                    "and not searched for episodes."
                )
                notices.append(LogNotice(NoticeKind.TRUNCATED, host, message))
        return tuple(sorted(notices, key=lambda notice: (list(NoticeKind).index(notice.kind), notice.host)))


def record_first_times(first_times: dict[str, float], entries: Iterable[LogEntry]) -> None:
    for entry in entries:
        if entry.host not in first_times:
            first_times[entry.host] = entry.at
