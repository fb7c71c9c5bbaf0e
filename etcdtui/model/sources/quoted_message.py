"""A known message in pasted text. It may be old or from another cluster, so it proves nothing."""

from dataclasses import dataclass
from enum import StrEnum


class QuoteKind(StrEnum):
    """The table that knows the message."""

    CONDITION = "condition"
    ALERT = "alert"
    SCRIPT = "script"
    LOG = "log"
    CLIENT = "client"
    SERVER = "server"
    SNAPSHOT = "snapshot"
    PLATFORM = "platform"


@dataclass(frozen=True, slots=True)
class QuotedMessage:
    """``codes`` name it in its table. A log message has that of its kind of warning, and of its symptom."""

    kind: QuoteKind
    codes: tuple[str, ...]
    summary: str
    meaning: str = ""
    step: str = ""
    is_harmless: bool = False
    quote: str = ""  # of its first line, without secrets
    count: int = 1
    failed_names: frozenset[str] = frozenset()  # of the nodes or pods that a condition calls not ready
