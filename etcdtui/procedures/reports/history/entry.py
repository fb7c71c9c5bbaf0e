"""One line of the history."""

import math
from collections.abc import Iterable
from dataclasses import dataclass
from enum import Enum, auto

from etcdtui.model.cluster.disruption import Disruption
from etcdtui.model.findings.codes import FindingCode
from etcdtui.model.findings.finding import URGENT_SEVERITIES, Severity
from etcdtui.text import format_short_duration


class Outcome(Enum):
    RECORDED = auto()  # a record tells of it, but not whether it is over
    ONGOING = auto()
    ENDED = auto()  # seen to be over
    UNKNOWN = auto()  # no longer reported, which may only mean that its source fell silent


@dataclass(frozen=True, slots=True)
class RunSummary:
    """What the record of a run tells a report. The texts are for people, and empty if it has none."""

    text: str  # its title and ending, without its owner
    owner: str
    cause: str = ""  # the fault that it met
    outage: str = ""
    loss: str = ""  # empty if it gave up no data
    remaining_work: str = ""


@dataclass(frozen=True, slots=True)
class HistoryEntry:
    """Times are in epoch seconds, and ``end`` is infinite while it lasts. ``text`` is not sanitized."""

    start: float
    end: float
    text: str
    severity: Severity | None = Severity.ADVICE  # None for a mere note
    outcome: Outcome = Outcome.RECORDED
    kind: Disruption = Disruption.OTHER
    nodes: tuple[str, ...] = ()
    key: str = ""  # shared by repeats
    cause: str = ""  # of a member's failure or slowness, as diagnosed
    finding_keys: tuple[str, ...] = ()  # by which other findings refer to it
    slowed_keys: tuple[str, ...] = ()  # those of the other members' slowness that its finding has included
    code: FindingCode | None = None  # of its finding
    names_cause: bool = False  # and not just a symptom
    run: RunSummary | None = None
    is_backup: bool = False
    is_start_known: bool = True
    count: int = 1
    details: tuple[HistoryEntry, ...] = ()  # the entries that it merges, or a run's notes; newest first

    @property
    def is_fault(self) -> bool:
        return self.severity in URGENT_SEVERITIES

    @property
    def is_outage(self) -> bool:
        return self.code is FindingCode.QUORUM_LOST

    def describe(self, now: float) -> str:
        duration = self.describe_duration(now)
        return f"{self.text} ({duration})" if duration else self.text

    def describe_duration(self, now: float) -> str:
        """Return a phrase such as "3 min so far", or "" if the text says all that is known."""
        seconds = min(self.end, now) - self.start
        if self.count > 1:
            state = {Outcome.ONGOING: ", ongoing", Outcome.UNKNOWN: ", end not seen"}.get(self.outcome, "")
            return f"{self.count:,} times within {format_upper_bound(seconds)}{state}"
        if self.outcome is Outcome.RECORDED:
            return ""
        duration = format_short_duration(max(1.0, seconds))
        if self.outcome is Outcome.UNKNOWN:
            return f"no longer reported after {duration}"
        duration = duration if self.is_start_known else f"at least {duration}"
        if self.outcome is Outcome.ENDED:
            return f"lasted {duration}" if self.is_fault else duration
        return f"{duration} so far"


def make_rollout(operator: str, start: float, end: float, outcome: Outcome) -> HistoryEntry:
    text = f"Rollout of {operator}" if operator else "Rollout"
    return HistoryEntry(start, end, text, outcome=outcome, kind=Disruption.ROLLOUT, key=text)


def format_upper_bound(seconds: float) -> str:
    unit = 60 if seconds > 60 else 1
    return format_short_duration(max(1, math.ceil(seconds / unit) * unit))


def sort_entries(entries: Iterable[HistoryEntry]) -> tuple[HistoryEntry, ...]:
    """Return the newest first."""
    return tuple(sorted(entries, key=lambda entry: -entry.start))
