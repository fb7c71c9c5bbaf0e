"""A log of every command that was run on a host, with its result, for the command log screen."""

from __future__ import annotations

import logging
import shlex
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace

from etcdtui.errors import EtcdTuiError, TimedOut
from etcdtui.monitoring.reading_commands import only_reads
from etcdtui.remote.runner import Completed, Runner, Stream
from etcdtui.text import command_line

KEPT = 500
REASON = 400

log = logging.getLogger(__name__)


@dataclass(frozen=True, slots=True)
class CommandRecord:
    """A command that was run. ``title`` is the command with each script replaced by its name.

    ``at`` is in epoch seconds. ``seconds`` is None while the command is running. ``status`` is None while it
    is running, and if no exit code was received. ``error`` is the reason for a failure.
    """

    number: int
    at: float
    host: str
    title: str
    command: str
    status: int | None = None
    seconds: float | None = None
    error: str = ""
    reads: bool = False
    # Consecutive failures with the same reason. This record is the last of them.
    times: int = 1


class CommandLog:
    """The most recent commands, oldest first. Thread-safe."""

    def __init__(
        self, clock: Callable[[], float] = time.time, monotonic: Callable[[], float] = time.monotonic
    ) -> None:
        self._clock, self._monotonic = clock, monotonic
        self._lock = threading.Lock()
        self._records: dict[int, CommandRecord] = {}
        self._began: dict[int, float] = {}  # monotonic, for running commands
        self._failed: dict[tuple[str, str], int] = {}  # record numbers, by host and command
        self._count = 0

    def records(self) -> Sequence[CommandRecord]:
        with self._lock:
            return tuple(self._records.values())

    def began(self, host: str, argv: Sequence[str]) -> int:
        """Record the start of a command, and return its number."""
        with self._lock:
            self._count += 1
            number = self._count
            self._records[number] = CommandRecord(
                number, self._clock(), host, command_line(argv), shlex.join(argv), reads=only_reads(argv)
            )
            self._began[number] = self._monotonic()
            if len(self._records) > KEPT:
                self._forget()
            return number

    def ended(self, number: int, status: int | None, error: str = "") -> None:
        """Record that a command has finished. Only the first call for a command counts."""
        with self._lock:
            began, record = self._began.pop(number, None), self._records.get(number)
            if began is not None and record is not None:
                took = self._monotonic() - began
                record = replace(record, status=status, seconds=took, error=error[:REASON])
                self._records[number] = replace(record, times=self._times(record))
        if began is not None and record is not None:
            _log_outcome(record)

    def _times(self, record: CommandRecord) -> int:
        """Merge a failure with the identical one before it, and return the total count.

        An unreachable host fails every second, which would otherwise push all other records out of the log.
        """
        key = record.host, record.command
        before = self._records.get(self._failed.pop(key, 0))
        if not record.error:
            return 1
        self._failed[key] = record.number
        if before is None or (before.error, before.status) != (record.error, record.status):
            return 1
        del self._records[before.number]
        return before.times + 1

    def _forget(self) -> None:
        """Drop the oldest finished record, preferring read-only commands.

        A running command is dropped only if all commands are running.
        """
        ended = [n for n in self._records if n not in self._began]
        read = (n for n in ended if self._records[n].reads)
        oldest = next(read, None)
        if oldest is None:
            oldest = ended[0] if ended else next(iter(self._records))
        record = self._records.pop(oldest)
        self._began.pop(oldest, None)
        if self._failed.get((record.host, record.command)) == oldest:
            del self._failed[record.host, record.command]


class LoggedRunner:
    """A Runner that records its commands in the command log."""

    def __init__(self, inner: Runner, log: CommandLog) -> None:
        self._inner = inner
        self._log = log
        self.host = inner.host

    def run(self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"") -> Completed:
        number = self._log.began(self.host, argv)
        try:
            completed = self._inner.run(argv, timeout=timeout, stdin=stdin)
        except BaseException as error:
            self._log.ended(number, None, _reason(error))
            raise
        self._log.ended(number, completed.status, "" if completed.ok else _last_line(completed.stderr))
        return completed

    def stream(self, argv: Sequence[str], *, timeout: float, bulk: bool = False) -> Stream:
        number = self._log.began(self.host, argv)
        try:
            stream = self._inner.stream(argv, timeout=timeout, bulk=bulk)
        except BaseException as error:
            self._log.ended(number, None, _reason(error))
            raise
        return _LoggedStream(stream, lambda status, error: self._log.ended(number, status, error))

    def reconnect(self) -> None:
        self._inner.reconnect()

    def close(self) -> None:
        self._inner.close()


class _LoggedStream:
    """A Stream that logs when it breaks or is closed. A timeout does not end it."""

    def __init__(self, inner: Stream, ended: Callable[[int | None, str], None]) -> None:
        self._inner = inner
        self._ended = ended

    def send(self, data: bytes, timeout: float) -> None:
        with self._told():
            self._inner.send(data, timeout)

    def receive(self, timeout: float) -> bytes:
        with self._told():
            return self._inner.receive(timeout)

    def stderr(self) -> bytes:
        return self._inner.stderr()

    def status(self) -> int | None:
        return self._inner.status()

    def close(self) -> None:
        status = self._inner.status()
        self._ended(status, _last_line(self._inner.stderr()) if status else "")
        self._inner.close()

    @contextmanager
    def _told(self) -> Iterator[None]:
        try:
            yield
        except TimedOut:
            raise
        except EtcdTuiError as error:
            self._ended(self._inner.status(), _last_line(self._inner.stderr()) or error.message)
            raise


def _log_outcome(record: CommandRecord) -> None:
    outcome = "no exit code" if record.status is None else f"exit={record.status}"
    about = f"{record.host} $ {record.title}"
    said = f" ({record.error})" if record.error else ""
    log.info("%s after %.2f s%s: %s", outcome, record.seconds, said, about, extra={"about": about})


def _reason(error: BaseException) -> str:
    return error.message if isinstance(error, EtcdTuiError) else type(error).__name__


def _last_line(said: bytes) -> str:
    lines = said.decode("utf-8", "replace").strip().splitlines()
    return lines[-1].strip() if lines else ""
