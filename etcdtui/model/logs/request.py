"""Which logs to read, and notices about what could not be read."""

from dataclasses import dataclass
from enum import StrEnum

DEFAULT_SPAN_SECONDS = 3600.0


class LogSource(StrEnum):
    ETCD = "etcd"  # the previous container, followed by the current one
    PREVIOUS = "previous"
    KUBELET = "kubelet"
    CRIO = "crio"

    @property
    def is_journal(self) -> bool:
        return self in (LogSource.KUBELET, LogSource.CRIO)

    @property
    def label(self) -> str:
        return _SOURCE_LABELS[self]


_SOURCE_LABELS = {
    LogSource.ETCD: "etcd log",
    LogSource.PREVIOUS: "previous etcd log",
    LogSource.KUBELET: "kubelet journal",
    LogSource.CRIO: "CRI-O journal",
}


@dataclass(frozen=True, slots=True)
class LogRequest:
    """The logs to read. Without ``span_seconds`` and ``since``, as much is read as the limits allow.

    ``span_seconds`` counts back from now, or from the last line of saved logs. ``since`` is in epoch seconds.
    With ``shows_older_lines``, a log that is empty in that range is shown with its last lines instead.
    """

    source: LogSource = LogSource.ETCD
    node: str = ""  # empty for all
    span_seconds: float | None = None
    since: float | None = None
    follow: bool = False
    shows_older_lines: bool = False
    max_lines: int | None = None  # of each live log, instead of the usual limit

    def get_start_time(self, end_time: float) -> float | None:
        """Return the start of the range if the logs end at ``end_time``, or None if it has no start."""
        return self.since if self.span_seconds is None else end_time - self.span_seconds


class NoticeKind(StrEnum):
    UNREADABLE = "unreadable"
    CLOCK_SKEW = "clock-skew"
    TRUNCATED = "truncated"
    DROPPED = "dropped"
    NOTE = "note"


@dataclass(frozen=True, slots=True)
class LogNotice:
    """Something that the user must know to judge the logs. Without a ``host``, it concerns all members."""

    kind: NoticeKind
    host: str
    message: str


def is_same_node(name: str, other_name: str) -> bool:
    """Return whether two names are equal, or one is the other without its domain, as in a journal."""
    return name == other_name or name.partition(".")[0] == other_name or other_name.partition(".")[0] == name
