"""Text chart of an incident: one row for each finding and procedure, 76 columns. Pure."""

from __future__ import annotations

import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

from etcdtui.model.findings.finding import Finding, Severity
from etcdtui.text import clean

if TYPE_CHECKING:
    from etcdtui.procedures.journal.reader import RunRecord

LABEL, BAR = 40, 35  # cells
SHORT = 600.0  # seconds; a shorter time span shows seconds on its axis
ROWS = 12  # at most; the list below the chart has all
TOLD = (Severity.CRITICAL, Severity.WARNING)


@dataclass(frozen=True, slots=True)
class Happening:
    """A finding appeared or ended. ``at`` is epoch seconds."""

    at: float
    came: bool
    finding: Finding


def chart(happenings: Sequence[Happening], runs: Sequence[RunRecord], since: float, now: float) -> list[str]:
    """From the first finding until now; empty if there is none."""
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
    """Each finding with its start and end, in order of appearance. As mere advice it has ended."""
    there: dict[str, int] = {}
    troubles: list[tuple[str, float, float]] = []
    for one in happenings:
        key, told = one.finding.key, one.came and one.finding.severity in TOLD
        if told and key not in there:
            there[key] = len(troubles)
            troubles.append((one.finding.sentence, one.at, now))
        elif not told and (place := there.pop(key, None)) is not None:
            troubles[place] = (troubles[place][0], troubles[place][1], one.at)
    yield from troubles


def _axis(began: float, now: float) -> str:
    """The time at both ends and in the middle."""
    clock = "%H:%M:%S" if now - began < SHORT else "%H:%M"
    first, middle, last = (time.strftime(clock, time.localtime(at)) for at in (began, (began + now) / 2, now))
    return " " * (LABEL + 1) + first + middle.center(BAR - len(first) - len(last)) + last


def _row(label: str, mark: str, begin: float, end: float, span: float) -> str:
    first = min(BAR - 1, int(begin / span * BAR))
    last = min(BAR, max(first + 1, round(end / span * BAR)))
    name = clean(label, LABEL)
    return f"{name:<{LABEL}} {' ' * first}{mark * (last - first)}".rstrip()
