"""A text chart of an incident, 76 columns wide, with one row for each finding and each procedure."""

from __future__ import annotations

import time
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

from etcdtui.model.findings.finding import URGENT_SEVERITIES
from etcdtui.procedures.reports.timeline import FindingEvent
from etcdtui.text import sanitize

if TYPE_CHECKING:
    from etcdtui.procedures.journal.reader import RunRecord

LABEL_WIDTH = 40  # cells
BAR_WIDTH = 35  # cells
SHORT_SPAN_SECONDS = 600.0  # the axis of a shorter chart shows seconds
MAX_CHART_ROWS = 12  # the list below the chart is complete


def draw_chart(
    events: Sequence[FindingEvent], runs: Sequence[RunRecord], since: float, now: float
) -> list[str]:
    """Draw the chart from the first finding until now. Return no lines if there was no finding."""
    finding_spans = list(_list_finding_spans(events, now))[:MAX_CHART_ROWS]
    if not finding_spans:
        return []
    first_finding_at = min(start for _, start, _ in finding_spans)
    chart_start = min(since, first_finding_at)
    chart_seconds = max(now - chart_start, 1.0)

    def draw_span(label: str, mark: str, start: float, end: float) -> str:
        start_offset = max(start, chart_start) - chart_start
        return _draw_row(label, mark, start_offset, end - chart_start, chart_seconds)

    lines = [_draw_axis(chart_start, now)]
    lines += [draw_span(label, "━", start, end) for label, start, end in finding_spans]
    charted_runs = [run for run in runs if run.updated_at >= chart_start][:MAX_CHART_ROWS]
    for run in reversed(charted_runs):  # oldest first
        lines.append(draw_span(f"▸ {run.title}", "▬", run.first_started_at, run.updated_at))
    return lines


def _list_finding_spans(events: Sequence[FindingEvent], now: float) -> Iterator[tuple[str, float, float]]:
    """Yield each finding with its start and end, in order of appearance.

    A finding that has dropped to mere advice counts as ended.
    """
    open_spans: dict[str, int] = {}  # key of a finding -> index in ``spans``
    spans: list[tuple[str, float, float]] = []
    for event in events:
        key = event.finding.key
        is_charted = event.appeared and event.finding.severity in URGENT_SEVERITIES
        if is_charted and key not in open_spans:
            open_spans[key] = len(spans)
            spans.append((event.finding.summary, event.at, now))
        elif not is_charted and key in open_spans:
            index = open_spans.pop(key)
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


def _draw_row(label: str, mark: str, start: float, end: float, chart_seconds: float) -> str:
    """Draw a label and a bar of at least one cell. ``start`` and ``end`` are seconds into the chart."""
    start_cell = min(BAR_WIDTH - 1, int(start / chart_seconds * BAR_WIDTH))
    end_cell = min(BAR_WIDTH, max(start_cell + 1, round(end / chart_seconds * BAR_WIDTH)))
    bar = " " * start_cell + mark * (end_cell - start_cell)
    return f"{sanitize(label, LABEL_WIDTH):<{LABEL_WIDTH}} {bar}".rstrip()
