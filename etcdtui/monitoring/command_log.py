"""A log of every command that was run on a host, with its result, for the command log screen."""

import logging
import shlex
import threading
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace

from etcdtui.errors import EtcdTuiError, TimedOut
from etcdtui.remote.runner import CommandResult, Runner, Stream, pin_host_key
from etcdtui.text import format_shell_command

MAX_RECORDS = 500
MAX_ERROR_CHARS = 400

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
    is_read_only: bool = False
    # Consecutive failures with the same reason. This record is the last of them.
    repeat_count: int = 1


class CommandLog:
    """The most recent commands, oldest first. Thread-safe."""

    def __init__(
        self, clock: Callable[[], float] = time.time, monotonic: Callable[[], float] = time.monotonic
    ) -> None:
        self._clock, self._monotonic = clock, monotonic
        self._lock = threading.Lock()
        self._records: dict[int, CommandRecord] = {}
        self._start_times: dict[int, float] = {}  # monotonic, for running commands
        self._last_failures: dict[tuple[str, str], int] = {}  # record numbers, by host and command
        self._count = 0

    def records(self) -> Sequence[CommandRecord]:
        with self._lock:
            return tuple(self._records.values())

    def record_start(self, host: str, argv: Sequence[str]) -> int:
        """Record the start of a command, and return its number."""
        from etcdtui.monitoring.read_only_commands import is_read_only_command  # keeps startup fast
        from etcdtui.remote.lock_guard import strip_lock_guard

        argv = strip_lock_guard(argv)
        with self._lock:
            self._count += 1
            number = self._count
            self._records[number] = CommandRecord(
                number,
                self._clock(),
                host,
                format_shell_command(argv),
                shlex.join(argv),
                is_read_only=is_read_only_command(argv),
            )
            self._start_times[number] = self._monotonic()
            if len(self._records) > MAX_RECORDS:
                self._evict_oldest()
            return number

    def record_finish(self, number: int, status: int | None, error: str = "") -> None:
        """Record that a command has finished. Only the first call for a command counts."""
        with self._lock:
            started_at = self._start_times.pop(number, None)
            record = self._records.get(number)
            if started_at is not None and record is not None:
                duration = self._monotonic() - started_at
                record = replace(record, status=status, seconds=duration, error=error[:MAX_ERROR_CHARS])
                self._records[number] = replace(record, repeat_count=self._collapse_repeated_failure(record))
        if started_at is not None and record is not None:
            _log_outcome(record)

    def _collapse_repeated_failure(self, record: CommandRecord) -> int:
        """Merge a failure with the identical one before it, and return the total count.

        An unreachable host fails every second, which would otherwise push all other records out of the log.
        """
        key = record.host, record.command
        previous_number = self._last_failures.pop(key, 0)  # records are numbered from 1
        previous = self._records.get(previous_number)
        if not record.error:
            return 1
        self._last_failures[key] = record.number
        if previous is None or (previous.error, previous.status) != (record.error, record.status):
            return 1
        del self._records[previous.number]
        return previous.repeat_count + 1

    def _evict_oldest(self) -> None:
        """Drop the oldest finished record, preferring read-only commands.

        A running command is dropped only if all commands are running.
        """
        finished = [number for number in self._records if number not in self._start_times]
        read_only = (number for number in finished if self._records[number].is_read_only)
        oldest = next(read_only, None)
        if oldest is None:
            oldest = finished[0] if finished else next(iter(self._records))
        record = self._records.pop(oldest)
        self._start_times.pop(oldest, None)
        if self._last_failures.get((record.host, record.command)) == oldest:
            del self._last_failures[record.host, record.command]


class LoggedRunner:
    """A Runner that records its commands in the command log."""

    def __init__(self, inner: Runner, log: CommandLog) -> None:
        self._inner = inner
        self._log = log
        self.host = inner.host

    def run(self, argv: Sequence[str], *, timeout: float, stdin: bytes = b"") -> CommandResult:
        number = self._log.record_start(self.host, argv)
        try:
            completed = self._inner.run(argv, timeout=timeout, stdin=stdin)
        except BaseException as error:
            self._log.record_finish(number, None, _describe_error(error))
            raise
        error_line = "" if completed.ok else _get_last_line(completed.stderr)
        self._log.record_finish(number, completed.status, error_line)
        return completed

    def stream(self, argv: Sequence[str], *, timeout: float, bulk: bool = False) -> Stream:
        number = self._log.record_start(self.host, argv)
        try:
            stream = self._inner.stream(argv, timeout=timeout, bulk=bulk)
        except BaseException as error:
            self._log.record_finish(number, None, _describe_error(error))
            raise
        return _LoggedStream(stream, lambda status, error: self._log.record_finish(number, status, error))

    def pin_host_key(self, fingerprint: str) -> Runner:
        return LoggedRunner(pin_host_key(self._inner, fingerprint), self._log)

    def reconnect(self) -> None:
        self._inner.reconnect()

    def close(self) -> None:
        self._inner.close()


class _LoggedStream:
    """A Stream that logs when it breaks or is closed. A timeout does not end it."""

    def __init__(self, inner: Stream, on_finish: Callable[[int | None, str], None]) -> None:
        self._inner = inner
        self._on_finish = on_finish

    def send(self, data: bytes, timeout: float) -> None:
        try:
            self._inner.send(data, timeout)
        except EtcdTuiError as error:
            self._log_if_broken(error)
            raise

    def receive(self, timeout: float) -> bytes:
        try:
            return self._inner.receive(timeout)
        except EtcdTuiError as error:
            self._log_if_broken(error)
            raise

    def stderr(self) -> bytes:
        return self._inner.stderr()

    def status(self) -> int | None:
        return self._inner.status()

    def close(self) -> None:
        status = self._inner.status()
        self._on_finish(status, _get_last_line(self._inner.stderr()) if status else "")
        self._inner.close()

    def _log_if_broken(self, error: EtcdTuiError) -> None:
        if not isinstance(error, TimedOut):
            self._on_finish(self._inner.status(), _get_last_line(self._inner.stderr()) or error.message)


def _log_outcome(record: CommandRecord) -> None:
    outcome = "no exit code" if record.status is None else f"exit={record.status}"
    about = f"{record.host} $ {record.title}"
    error_note = f" ({record.error})" if record.error else ""
    log.info("%s after %.2f s%s: %s", outcome, record.seconds, error_note, about, extra={"about": about})


def _describe_error(error: BaseException) -> str:
    return error.message if isinstance(error, EtcdTuiError) else type(error).__name__


def _get_last_line(output: bytes) -> str:
    from etcdtui.etcd.stderr_causes import drop_consequences  # slow to import

    lines = drop_consequences(output.decode("utf-8", "replace").strip().splitlines())
    return lines[-1].strip() if lines else ""
