"""A text chart of an incident, 76 columns wide, with one row for each finding and each procedure."""

from __future__ import annotations

import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

from etcdtui.model.findings.finding import Finding, Severity
from etcdtui.text import clean

if TYPE_CHECKING:
    from etcdtui.procedures.journal.reader import RunRecord

LABEL = 40  # cells
BAR = 35  # cells
SHORT = 600.0  # the axis of a shorter chart shows seconds
ROWS = 12  # the list below the chart is complete
TOLD = (Severity.CRITICAL, Severity.WARNING)


@dataclass(frozen=True, slots=True)
class Happening:
    """A finding appeared or cleared. ``at`` is in epoch seconds."""

    at: float
    came: bool
    finding: Finding


def chart(happenings: Sequence[Happening], runs: Sequence[RunRecord], since: float, now: float) -> list[str]:
    """Draw the chart from the first finding until now. Return no lines if there was no finding."""
    troubles = list(_troubles(happenings, now))[:ROWS]
    if not troubles:
        return []
    began = min([since, *(begin for _, begin, _ in troubles)])
    work = [(f"▸ {run.title}", run.began, run.last) for run in runs if run.last >= began]
    rows = [(label, max(begin, began), end, "━") for label, begin, end in troubles]
    rows += [(label, max(begin, began), end, "▬") for label, begin, end in reversed(work[:ROWS])]
    span = max(now - began, 1.0)
    return [
        _axis(began, now),
        *(_row(label, mark, begin - began, end - began, span) for label, begin, end, mark in rows),
    ]


def _troubles(happenings: Sequence[Happening], now: float) -> Iterator[tuple[str, float, float]]:
    """Yield each finding with its start and end, in order of appearance.

    A finding that has dropped to mere advice counts as ended.
    """
    there: dict[str, int] = {}
    troubles: list[tuple[str, float, float]] = []
    for one in happenings:
        key = one.finding.key
        told = one.came and one.finding.severity in TOLD
        if told and key not in there:
            there[key] = len(troubles)
            troubles.append((one.finding.sentence, one.at, now))
        elif not told and (place := there.pop(key, None)) is not None:
            label, started_at, _ = troubles[place]
            troubles[place] = (label, started_at, one.at)
    yield from troubles


def _axis(began: float, now: float) -> str:
    """Draw the axis, with the time at both ends and in the middle."""
    clock = "%H:%M:%S" if now - began < SHORT else "%H:%M"
    first, middle, last = (time.strftime(clock, time.localtime(at)) for at in (began, (began + now) / 2, now))
    return " " * (LABEL + 1) + first + middle.center(BAR - len(first) - len(last)) + last


def _row(label: str, mark: str, begin: float, end: float, span: float) -> str:
    first = min(BAR - 1, int(begin / span * BAR))
    last = min(BAR, max(first + 1, round(end / span * BAR)))
    name = clean(label, LABEL)
    return f"{name:<{LABEL}} {' ' * first}{mark * (last - first)}".rstrip()
