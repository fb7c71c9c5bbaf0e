"""A text chart of an incident, 76 columns wide, with one row for each finding and each procedure."""

from __future__ import annotations

import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING

from etcdtui.model.findings.finding import Finding, Severity
from etcdtui.text import sanitize

if TYPE_CHECKING:
    from etcdtui.procedures.journal.reader import RunRecord

LABEL_WIDTH = 40  # cells
BAR_WIDTH = 35  # cells
SHORT_SPAN_SECONDS = 600.0  # the axis of a shorter chart shows seconds
MAX_CHART_ROWS = 12  # the list below the chart is complete
CHARTED_SEVERITIES = (Severity.CRITICAL, Severity.WARNING)


@dataclass(frozen=True, slots=True)
class FindingEvent:
    """A finding appeared or cleared. ``at`` is in epoch seconds."""

    at: float
    appeared: bool
    finding: Finding


def draw_chart(
    events: Sequence[FindingEvent], runs: Sequence[RunRecord], since: float, now: float
) -> list[str]:
    """Draw the chart from the first finding until now. Return no lines if there was no finding."""
    spans = list(_list_finding_spans(events, now))[:MAX_CHART_ROWS]
    if not spans:
        return []
    chart_start = min([since, *(start for _, start, _ in spans)])
    run_spans = [
        (f"▸ {run.title}", run.started_at, run.updated_at) for run in runs if run.updated_at >= chart_start
    ]
    rows = [(label, max(start, chart_start), end, "━") for label, start, end in spans]
    rows += [
        (label, max(start, chart_start), end, "▬")
        for label, start, end in reversed(run_spans[:MAX_CHART_ROWS])
    ]
    span = max(now - chart_start, 1.0)
    return [
        _draw_axis(chart_start, now),
        *(
            _draw_row(label, mark, start - chart_start, end - chart_start, span)
            for label, start, end, mark in rows
        ),
    ]


def _list_finding_spans(events: Sequence[FindingEvent], now: float) -> Iterator[tuple[str, float, float]]:
    """Yield each finding with its start and end, in order of appearance.

    A finding that has dropped to mere advice counts as ended.
    """
    open_spans: dict[str, int] = {}
    spans: list[tuple[str, float, float]] = []
    for event in events:
        key = event.finding.key
        is_charted = event.appeared and event.finding.severity in CHARTED_SEVERITIES
        if is_charted and key not in open_spans:
            open_spans[key] = len(spans)
            spans.append((event.finding.summary, event.at, now))
        elif not is_charted and (index := open_spans.pop(key, None)) is not None:
            label, started_at, _ = spans[index]
            spans[index] = (label, started_at, event.at)
    yield from spans


def _draw_axis(chart_start: float, now: float) -> str:
    """Draw the axis, with the time at both ends and in the middle."""
    time_format = "%H:%M:%S" if now - chart_start < SHORT_SPAN_SECONDS else "%H:%M"
    first, middle, last = (
        time.strftime(time_format, time.localtime(timestamp))
        for timestamp in (chart_start, (chart_start + now) / 2, now)
    )
    return " " * (LABEL_WIDTH + 1) + first + middle.center(BAR_WIDTH - len(first) - len(last)) + last


def _draw_row(label: str, mark: str, start: float, end: float, span: float) -> str:
    first = min(BAR_WIDTH - 1, int(start / span * BAR_WIDTH))
    last = min(BAR_WIDTH, max(first + 1, round(end / span * BAR_WIDTH)))
    name = sanitize(label, LABEL_WIDTH)
    return f"{name:<{LABEL_WIDTH}} {' ' * first}{mark * (last - first)}".rstrip()
