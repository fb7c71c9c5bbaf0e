"""One graph as styled lines: axes, limits, events and a line for each member, drawn by plotext."""

from __future__ import annotations

import re
import time
from collections.abc import Iterator
from dataclasses import dataclass
from functools import lru_cache
from math import ceil, floor, log10

from etcdtui.model.cluster.measurements.figures import LATENCY_LIMITS, Limit, format_value
from etcdtui.model.cluster.measurements.history import (
    FAILED,
    MISSED,
    Event,
    Figure,
    Point,
    Series,
    find_peaks,
)
from etcdtui.ui.rendering.styled_text import Line, Role

COLOURS = (Role.FIRST_LINE, Role.SECOND_LINE, Role.THIRD_LINE, Role.PLAIN, Role.KEY)
SIGNS = "123456789abcdefghijklmnopqrstuvwyz"
LABEL = 5  # cells; the same in all graphs, so that their time axes line up
TICKS = (30, 60, 120, 300, 600, 900, 1800, 3600, 7200, 10800, 21600, 43200)  # seconds
ALERT = ("A", Role.WARN)

# plotext is given a role's number as its colour, which is read back from its output.
_ROLES = tuple(Role)
_COLOURED = re.compile(r"(?:\x1b\[38;5;(\d+)m)?([^\x1b]+)|\x1b\[0m")


@dataclass(frozen=True, slots=True)
class Graph:
    """The data of one graph.

    ``lines`` pairs each member's index with its series, and ``prometheus_lines`` does the same for earlier
    data from Prometheus. With ``use_braille``, lines are thin and differ only in colour. ``alerts`` holds the
    times at which the firing alerts started.
    """

    figure: Figure
    lines: tuple[tuple[int, Series], ...]
    limits: tuple[Limit, ...]
    events: tuple[Event, ...]
    start: float
    end: float
    dots: bool
    earlier: tuple[tuple[int, Series], ...] = ()
    alerts: tuple[float, ...] = ()


def style_member(place: int) -> tuple[str, Role]:
    return SIGNS[place % len(SIGNS)], COLOURS[place % len(COLOURS)]


def style_event(event: Event) -> tuple[str, Role]:
    return ("E", Role.WARN) if event.election else ("P", Role.STRONG)


@lru_cache(maxsize=2 * len(Figure))  # most graphs change only every ten seconds
def draw(graph: Graph, width: int, height: int) -> tuple[Line, ...]:
    import plotext  # not needed for the first frame

    ticks = _choose_values(graph)
    low, high = ticks[0], ticks[-1]

    def scale(value: float) -> float:
        value = max(low, min(high, value))
        return log10(value) if graph.figure in LATENCY_LIMITS else value

    def write(text: str, at: float, value: float, role: Role) -> None:
        plotext.text(text, at - graph.start, scale(value), color=_ROLES.index(role), alignment="left")

    span, columns = graph.end - graph.start, width - LABEL - 2
    plotext.clear_figure()
    plotext.limit_size(False, False)
    plotext.plot_size(width, height)
    plotext.theme("clear")
    plotext.ticks_color(_ROLES.index(Role.MUTED))
    plotext.xlim(0, span)
    plotext.ylim(scale(low), scale(high))
    plotext.yticks([scale(t) for t in ticks], [format_value(graph.figure, t).rjust(LABEL) for t in ticks])
    plotext.xticks(*zip(*_choose_times(graph, columns), strict=True))
    for name, value in graph.limits:
        if value <= high:
            plotext.horizontal_line(scale(value), _ROLES.index(Role.MUTED))
            write(f"{name} {format_value(graph.figure, value)} ", graph.start, value, Role.WARN)
    marks = [(event.at, *style_event(event)) for event in graph.events]
    marks += [(at, *ALERT) for at in graph.alerts]
    for at, _, role in marks:
        plotext.vertical_line(at - graph.start, _ROLES.index(role))
    lines = (*graph.earlier, *graph.lines)
    last = dict(sorted((place, series.points[-1]) for place, series in lines))
    # The highest line is drawn last: where lines meet, it is the one that matters.
    for place, series in sorted(lines, key=lambda line: max(value for _, value in line[1].points)):
        sign, role = style_member(place)
        for failed, marker in ((False, "braille" if graph.dots else sign), (True, "×")):
            peaks = find_peaks((p for p in series.points if (p[1] == FAILED) is failed), span / columns)
            for run in _split_at_gaps(peaks, max(MISSED * series.step, 2 * span / columns)):
                times, values = [at - graph.start for at, _ in run], [scale(value) for _, value in run]
                plotext.plot(times, values, marker=marker, color=_ROLES.index(role))
        write(sign, *last[place], role)
    for at, sign, role in marks:
        write(sign, at, low, role)
    return tuple(_parse_line(line) for line in plotext.build().splitlines())


def _choose_values(graph: Graph) -> list[float]:
    """Return the ticks of the value axis, which always includes the first limit.

    Latencies use powers of ten from 1 ms, because one member at 800 ms would otherwise flatten the others.
    """
    lines = (*graph.earlier, *graph.lines)
    values = [value for _, series in lines for _, value in series.points if value != FAILED]
    limit = graph.limits[0][1] if graph.limits else 0.0
    most = max([*values, limit])
    if graph.figure in LATENCY_LIMITS:
        return [10.0**power for power in range(-3, ceil(log10(max(most, limit * 2))) + 1)]
    if not limit:
        unit = 10 ** floor(log10(max(most, 1)))
        most = next(unit * times for times in (1, 2, 4, 6, 10) if unit * times >= most)
    return [0, most / 2, most]


def _choose_times(graph: Graph, columns: int) -> Iterator[tuple[float, str]]:
    """Yield round clock times that are far enough apart for their labels."""
    apart = next((tick for tick in TICKS if tick * columns >= 12 * (graph.end - graph.start)), TICKS[-1])
    zone = time.localtime(graph.end).tm_gmtoff
    for at in range(ceil((graph.start + zone) / apart) * apart - zone, int(graph.end) + 1, apart):
        yield at - graph.start, time.strftime("%H:%M:%S" if apart < 60 else "%H:%M", time.localtime(at))


def _split_at_gaps(points: list[Point], longest: float) -> list[list[Point]]:
    """Split the points into segments, so that no line is drawn through a period without data."""
    runs: list[list[Point]] = []
    for point in points:
        if not runs or point[0] - runs[-1][-1][0] > longest:
            runs.append([])
        runs[-1].append(point)
    return runs


def _parse_line(line: str) -> Line:
    found = _COLOURED.findall(line)
    return tuple((text, _ROLES[int(number)] if number else Role.PLAIN) for number, text in found if text)
