"""One graph as styled lines: axes, limits, events and a line for each member, drawn by plotext."""

from __future__ import annotations

import re
import time
from collections.abc import Iterator
from dataclasses import dataclass
from functools import lru_cache
from math import ceil, floor, log10

from etcdtui.model.cluster.measurements.history import (
    FAILED_READ,
    MAX_MISSED_STEPS,
    GraphMetric,
    Point,
    Series,
    TimelineEvent,
    find_peaks,
)
from etcdtui.model.cluster.measurements.metric_display import (
    LATENCY_THRESHOLDS,
    Threshold,
    format_metric_value,
)
from etcdtui.ui.rendering.styled_text import Line, Role

MEMBER_COLOURS = (Role.FIRST_LINE, Role.SECOND_LINE, Role.THIRD_LINE, Role.PLAIN, Role.KEY)
MEMBER_SYMBOLS = "123456789abcdefghijklmnopqrstuvwyz"
AXIS_LABEL_WIDTH = 5  # cells; the same in all graphs, so that their time axes line up
TICK_INTERVALS = (30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 10800, 21600, 43200)  # seconds
MIN_TICK_DISTANCE = 12  # cells between two labels of the time axis
ALERT_MARKER = ("A", Role.WARN)

# plotext is given a role's number as its colour, which is read back from its output.
_ROLES = tuple(Role)
_COLOURED_TEXT_PATTERN = re.compile(r"(?:\x1b\[38;5;(\d+)m)?([^\x1b]+)|\x1b\[0m")


@dataclass(frozen=True, slots=True)
class Graph:
    """The data of one graph.

    ``lines`` pairs each member's index with its series, and ``prometheus_lines`` does the same for earlier
    data from Prometheus. With ``use_braille``, lines are thin and differ only in colour. ``alerts`` holds the
    times at which the firing alerts started.
    """

    metric: GraphMetric
    lines: tuple[tuple[int, Series], ...]
    limits: tuple[Threshold, ...]
    events: tuple[TimelineEvent, ...]
    start: float
    end: float
    use_braille: bool
    prometheus_lines: tuple[tuple[int, Series], ...] = ()
    alerts: tuple[float, ...] = ()

    @property
    def lowest_limit(self) -> float | None:
        if not self.limits:
            return None
        _, value = self.limits[0]  # sorted lowest first
        return value


def get_member_style(member_index: int) -> tuple[str, Role]:
    symbol = MEMBER_SYMBOLS[member_index % len(MEMBER_SYMBOLS)]
    colour = MEMBER_COLOURS[member_index % len(MEMBER_COLOURS)]
    return symbol, colour


def get_event_style(event: TimelineEvent) -> tuple[str, Role]:
    return ("E", Role.WARN) if event.is_election else ("P", Role.STRONG)


@lru_cache(maxsize=2 * len(GraphMetric))  # most graphs change only every ten seconds
def draw_graph(graph: Graph, width: int, height: int) -> tuple[Line, ...]:
    """Draw the axes, limits, events and member lines with plotext, and return them as styled lines."""
    import plotext  # not needed for the first frame

    ticks = _choose_value_ticks(graph)
    low, high = ticks[0], ticks[-1]

    def scale(value: float) -> float:
        value = max(low, min(high, value))
        return log10(value) if graph.metric in LATENCY_THRESHOLDS else value

    def write_label(text: str, timestamp: float, value: float, role: Role) -> None:
        plotext.text(text, timestamp - graph.start, scale(value), color=_ROLES.index(role), alignment="left")

    def plot_points(points: list[Point], step: float, marker: str, role: Role) -> None:
        peaks = find_peaks(points, span / columns)
        max_gap = max(MAX_MISSED_STEPS * step, 2 * span / columns)
        for segment in _split_at_gaps(peaks, max_gap):
            times = [timestamp - graph.start for timestamp, _ in segment]
            values = [scale(value) for _, value in segment]
            plotext.plot(times, values, marker=marker, color=_ROLES.index(role))

    span = graph.end - graph.start
    columns = width - AXIS_LABEL_WIDTH - 2  # without the frame
    plotext.clear_figure()
    plotext.limit_size(False, False)
    plotext.plot_size(width, height)
    plotext.theme("clear")
    plotext.ticks_color(_ROLES.index(Role.MUTED))
    plotext.xlim(0, span)
    plotext.ylim(scale(low), scale(high))
    plotext.yticks(
        [scale(tick) for tick in ticks],
        [format_metric_value(graph.metric, tick).rjust(AXIS_LABEL_WIDTH) for tick in ticks],
    )
    tick_positions, tick_labels = zip(*_choose_time_ticks(graph, columns), strict=True)
    plotext.xticks(tick_positions, tick_labels)
    for name, value in graph.limits:
        if value <= high:
            plotext.horizontal_line(scale(value), _ROLES.index(Role.MUTED))
            write_label(f"{name} {format_metric_value(graph.metric, value)} ", graph.start, value, Role.WARN)
    markers = [(event.at, *get_event_style(event)) for event in graph.events]
    markers += [(timestamp, *ALERT_MARKER) for timestamp in graph.alerts]
    for timestamp, _, role in markers:
        plotext.vertical_line(timestamp - graph.start, _ROLES.index(role))
    lines = (*graph.prometheus_lines, *graph.lines)
    last_points = dict(sorted((member_index, series.points[-1]) for member_index, series in lines))
    # The highest line is drawn last: where lines meet, it is the one that matters.
    for member_index, series in sorted(lines, key=lambda line: max(value for _, value in line[1].points)):
        symbol, role = get_member_style(member_index)
        measured_points = [(timestamp, value) for timestamp, value in series.points if value != FAILED_READ]
        failed_points = [(timestamp, value) for timestamp, value in series.points if value == FAILED_READ]
        plot_points(measured_points, series.step, "braille" if graph.use_braille else symbol, role)
        plot_points(failed_points, series.step, "×", role)
        write_label(symbol, *last_points[member_index], role)
    for timestamp, symbol, role in markers:
        write_label(symbol, timestamp, low, role)
    return tuple(_parse_line(line) for line in plotext.build().splitlines())


def _choose_value_ticks(graph: Graph) -> list[float]:
    """Return the ticks of the value axis, which always includes the first limit.

    Latencies use powers of ten from 1 ms, because one member at 800 ms would otherwise flatten the others.
    """
    lines = (*graph.prometheus_lines, *graph.lines)
    values = [value for _, series in lines for _, value in series.points if value != FAILED_READ]
    limit = graph.lowest_limit or 0.0
    highest = max([*values, limit])
    if graph.metric in LATENCY_THRESHOLDS:
        return [10.0**power for power in range(-3, ceil(log10(max(highest, limit * 2))) + 1)]
    if not limit:  # round the top of the axis up to a number that halves neatly
        unit = 10 ** floor(log10(max(highest, 1)))
        highest = next(unit * factor for factor in (1, 2, 4, 6, 10) if unit * factor >= highest)
    return [0, highest / 2, highest]


def _choose_time_ticks(graph: Graph, columns: int) -> Iterator[tuple[float, str]]:
    """Yield round clock times that are far enough apart for their labels."""
    span = graph.end - graph.start
    interval = next(
        (tick for tick in TICK_INTERVALS if tick * columns >= MIN_TICK_DISTANCE * span), TICK_INTERVALS[-1]
    )
    utc_offset = time.localtime(graph.end).tm_gmtoff
    first_tick = ceil((graph.start + utc_offset) / interval) * interval - utc_offset  # round in local time
    time_format = "%H:%M:%S" if interval < 60 else "%H:%M"
    for timestamp in range(first_tick, int(graph.end) + 1, interval):
        yield timestamp - graph.start, time.strftime(time_format, time.localtime(timestamp))


def _split_at_gaps(points: list[Point], max_gap: float) -> list[list[Point]]:
    """Split the points into segments, so that no line is drawn through a period without data."""
    segments: list[list[Point]] = []
    previous_timestamp = 0.0
    for timestamp, value in points:
        if not segments or timestamp - previous_timestamp > max_gap:
            segments.append([])
        segments[-1].append((timestamp, value))
        previous_timestamp = timestamp
    return segments


def _parse_line(line: str) -> Line:
    """Convert a line of plotext's output to spans. Its colour numbers are indexes into _ROLES."""
    matches = _COLOURED_TEXT_PATTERN.findall(line)
    return tuple((text, _ROLES[int(number)] if number else Role.PLAIN) for number, text in matches if text)
