"""A log entry, and what is known about its kind of message."""

from __future__ import annotations

from dataclasses import dataclass
from enum import IntEnum, StrEnum
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from etcdtui.model.cluster.measurements.profile import LogEventKind


class LogLevel(IntEnum):
    """How serious an entry is. ``NOISE`` is for lines that monitoring causes, whatever their own level."""

    NOISE = 0
    DEBUG = 1
    INFO = 2
    WARN = 3
    ERROR = 4
    FATAL = 5


class LogEvent(StrEnum):
    """What a marked entry announces."""

    NONE = ""
    ELECTION = "election"
    START = "start"
    STOP = "stop"
    DEFRAGMENTATION = "defragmentation"
    PROCEDURE = "procedure"
    GAP = "gap"  # lines were dropped here


@dataclass(frozen=True, slots=True)
class WarningCategory:
    """A kind of warning in the summary. ``code`` is stable, and ``meaning`` is one sentence."""

    code: str
    title: str
    meaning: str
    is_harmless: bool = False


@dataclass(frozen=True, slots=True)
class MessageKind:
    """What all entries with the same message share. ``template`` is the message without its numbers."""

    level: LogLevel
    template: str
    category: WarningCategory | None = None  # set for everything that the summary counts
    event: LogEvent = LogEvent.NONE
    is_problem: bool = False  # a warning or an error that is not known to be harmless
    is_block: bool = False  # one of several lines that belong together, such as those of a stack trace
    delay: LogEventKind | None = None  # what it means for slowness
    is_sign_of_life: bool = False  # only an etcd that has started and is not shutting down logs it


@dataclass(slots=True, eq=False)
class LogEntry:
    """One line of a log. It is never changed, but a frozen class would double the time to load a log.

    ``at`` is in epoch seconds by the host's clock. A line without a time gets that of its neighbour, and
    ``has_own_time`` is False. ``text`` is not sanitized. ``took`` is the reported duration in seconds.
    """

    at: float
    host: str
    kind: MessageKind
    text: str
    took: float | None = None
    has_own_time: bool = True


def make_mark(at: float, host: str, event: LogEvent, text: str) -> LogEntry:
    """Return an entry that etcdtui itself adds to a log. Without a ``host``, it is shown for all members."""
    return LogEntry(at, host, MessageKind(LogLevel.INFO, text, event=event), text)
