"""Implements ``--log-file``: writes etcdtui's own log to a private file of limited size.

The loggers of libraries are excluded, because they quote headers and bodies.
"""

import logging
import os
import platform
import re
import shlex
import stat
import sys
import threading
import traceback
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from io import TextIOWrapper
from logging.handlers import RotatingFileHandler
from pathlib import Path

from etcdtui import __version__
from etcdtui.cli.terminal_output import print_line
from etcdtui.errors import ConfigError, EtcdTuiError
from etcdtui.redaction import make_redactor
from etcdtui.text import describe_exception, sanitize

MAX_LOG_BYTES = 5 * 2**20  # for the log and for its one rotated copy
REPEAT_INTERVAL = 600.0  # seconds before the same line is logged again
MAX_TRACKED_SUBJECTS = 2000  # subjects whose last line is remembered

# Messages of other exceptions may quote what was parsed, or a response with its headers.
_SAFE_TO_LOG = (EtcdTuiError, OSError, AttributeError, NameError, ImportError, ArithmeticError, IndexError)
# durations and offsets, but not digits within a name
_NUMBER_PATTERN = re.compile(r"(?<![\w.:-])\d+(?:\.\d+)?(?![\w.:])")

log = logging.getLogger("etcdtui")


@contextmanager
def log_to_file(path: Path, args: Sequence[str]) -> Iterator[None]:
    """Log to ``path`` inside the block, including uncaught exceptions in threads. Raises ConfigError."""
    try:
        # Resolve the path so that rotation renames the file and not a link to it, such as /dev/stderr.
        log_path = path.resolve() if path.is_file() else path
        handler = _PrivateFileHandler(log_path, "a", MAX_LOG_BYTES, backupCount=1)
    except OSError as error:
        raise ConfigError(
            f"The log {sanitize(str(path))} cannot be written: {describe_exception(error)}.",
            "Pass another path to --log-file.",
        ) from error
    handler.setFormatter(_RedactingFormatter("%(asctime)s %(process)d %(levelname)s %(module)s: %(message)s"))
    handler.addFilter(_RepeatFilter())
    previous_hook = threading.excepthook
    previous_level = log.level

    def log_thread_failure(failure: threading.ExceptHookArgs) -> None:
        thread_name = failure.thread.name if failure.thread else ""
        log.error("thread %s failed", thread_name, exc_info=failure.exc_value)
        previous_hook(failure)

    threading.excepthook = log_thread_failure
    log.addHandler(handler)
    log.setLevel(logging.INFO)
    system = f"Python {platform.python_version()}, {platform.system()} {platform.release()}"
    log.info("etcdtui %s (%s) starts: %s", __version__, system, shlex.join(args))
    try:
        yield
    finally:
        threading.excepthook = previous_hook
        log.setLevel(previous_level)
        log.removeHandler(handler)
        with suppress(OSError):  # flushing a line that failed earlier fails again
            handler.close()
        if handler.write_error:
            print_line(
                f"etcdtui: The log {sanitize(str(path))} is incomplete: {handler.write_error}.", sys.stderr
            )


class _PrivateFileHandler(RotatingFileHandler):
    write_error = ""

    def _open(self) -> TextIOWrapper:
        # Non-blocking, so that a pipe that nobody reads cannot stall a procedure.
        descriptor = os.open(self.baseFilename, os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_NONBLOCK, 0o600)
        try:
            if stat.S_ISREG(os.fstat(descriptor).st_mode):
                os.fchmod(descriptor, 0o600)
        except OSError:
            os.close(descriptor)
            raise
        return open(descriptor, "a", encoding="utf-8", errors="replace")

    def handleError(self, record: logging.LogRecord) -> None:
        """Save the error to report it on exit, instead of printing a traceback over the screen."""
        self.write_error = describe_exception(sys.exception() or OSError())


class _RepeatFilter(logging.Filter):
    """Drops a line that repeats the previous line about the same subject.

    The subject is given by ``extra={"about": …}`` and defaults to the text of the line.
    """

    def __init__(self) -> None:
        super().__init__()
        self._lock = threading.Lock()
        self._last: dict[str, tuple[str, float]] = {}

    def filter(self, record: logging.LogRecord) -> bool:
        # Numbers are masked, so that lines that differ only in a duration or an offset count as repeats.
        line = _NUMBER_PATTERN.sub("#", record.getMessage())
        if record.exc_info:
            exception_type, _, _ = record.exc_info
            line += str(exception_type)
        about = _NUMBER_PATTERN.sub("#", getattr(record, "about", line))
        subject = f"{record.name} {about}"
        with self._lock:
            last_line, logged_at = self._last.get(subject, ("", 0.0))
            if last_line == line and record.created - logged_at < REPEAT_INTERVAL:
                return False
            if len(self._last) >= MAX_TRACKED_SUBJECTS:
                oldest_subject = next(iter(self._last))
                del self._last[oldest_subject]
            self._last[subject] = line, record.created
        return True


class _RedactingFormatter(logging.Formatter):
    """Formats a record as one line plus its traceback, without secrets or terminal control characters."""

    def format(self, record: logging.LogRecord) -> str:
        record.message = record.getMessage()
        record.asctime = self.formatTime(record)
        redact = make_redactor()
        lines = [sanitize(redact(self.formatMessage(record)), 4000)]
        if record.exc_info:
            _, error, _ = record.exc_info
            trace = redact("".join(_format_traceback(error)))
            lines += [f"  {sanitize(line, 4000)}" for line in trace.splitlines()]
        return "\n".join(lines)


def _format_traceback(error: BaseException | None) -> Iterator[str]:
    """Yield the traceback of the error, followed by those of its causes."""
    visited: list[BaseException] = []
    while error is not None and error not in visited:
        yield "Caused by:\n" if visited else "Traceback (most recent call last):\n"
        yield from traceback.format_tb(error.__traceback__)
        detail = f": {error}" if isinstance(error, _SAFE_TO_LOG) else ""
        yield f"{type(error).__name__}{detail}\n"
        visited.append(error)
        # Textual wraps the error of a worker.
        inner = error.__cause__ or error.__context__ or getattr(error, "error", None)
        error = inner if isinstance(inner, BaseException) else None
