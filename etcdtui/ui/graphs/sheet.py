"""Lays out as many graphs as fit, each with its title and latest values, plus one shared legend.

This module uses no widgets.
"""

from __future__ import annotations

import time
from dataclasses import dataclass, replace
from math import ceil

from etcdtui.model.cluster.measurements.figures import TITLES, describe_event, find_limits, format_value
from etcdtui.model.cluster.measurements.history import KEPT, Event, Figure, History
from etcdtui.model.cluster.measurements.recorded import HOUR, STEPS
from etcdtui.model.cluster.view import ClusterView, Transport
from etcdtui.text import age, clean
from etcdtui.ui.graphs.plot import ALERT, COLOURS, Graph, draw, style_event, style_member
from etcdtui.ui.rendering.styled_text import Line, Role, Span, first_of, muted, width_of, wrap
from etcdtui.ui.rendering.symbols import short_names
from etcdtui.ui.screen_state import ScreenState

FIGURES = tuple(Figure)
SPANS = (120.0, 600.0, KEPT)
SHIFT = 10  # the time axis moves in steps, so that unchanged graphs are not redrawn in between
WIDE, HIGH = 54, 10  # below this size in cells, fewer graphs are shown
NARROWEST, LOWEST = 30, 6  # below this size, a graph shows only its title and latest values
GAP = 2


@dataclass(frozen=True, slots=True)
class Choice:
    """What the user has chosen to see: the page with this metric, over the last ``span`` seconds."""

    figure: Figure
    span: float
    colour: bool


def count_graphs(width: int, height: int) -> tuple[int, int]:
    """Return the columns and rows of graphs that fit. Their product divides the number of metrics."""
    rows = max(1, min(3, (height - 2) // HIGH))
    if width < 2 * WIDE + GAP:
        return 1, rows
    return 2, 3 if height - 2 >= 3 * (HIGH - 1) else 1


def choose_figures(figure: Figure, width: int, height: int) -> tuple[Figure, ...]:
    columns, rows = count_graphs(width, height)
    first = FIGURES.index(figure) // (columns * rows) * columns * rows
    return FIGURES[first : first + columns * rows]


def choose_figure(state: ScreenState) -> Figure:
    """Return the metric of the first page. Prometheus has no history of read latencies."""
    return Figure.FSYNC if state.view.recorded.get_span(HOUR).value else Figure.READ


def list_spans(state: ScreenState) -> list[float]:
    """Return the time spans on offer, shortest first. The long ones appear once Prometheus has responded."""
    return sorted({*SPANS, *(STEPS if state.view.recorded.alerts.at is not None else ())})


def choose_span(state: ScreenState, opened: bool) -> float:
    """Return the default time span.

    This is one hour of Prometheus data if the user opened the graphs or an alert is firing. Otherwise it is
    the shortest span that covers all of etcdtui's own samples.
    """
    recorded = state.view.recorded
    if recorded.get_span(HOUR).value and (opened or recorded.list_firing(state.view.now)):
        return HOUR
    known = state.view.now - (state.view.history.began or state.view.now)
    return next((span for span in SPANS if span >= known + SHIFT), KEPT)


def render(state: ScreenState, choice: Choice, width: int, height: int) -> list[Line]:
    view, history = state.view, state.view.history
    past = view.recorded.get_span(choice.span).value or view.recorded.get_span(HOUR).value or History()
    notes = _tell_of_prometheus(view, choice.span, width) if height > HIGH else []
    if not history.series and not past.series:
        return [muted("No metrics yet."), *notes]
    end = ceil(view.now / SHIFT) * SHIFT
    start = end - choice.span
    # Former members come last, so that the current members keep their symbols.
    every = (*history.series.items(), *past.series.items())
    former = sorted({name for (_, name), one in every if one.points[-1][0] >= start})
    names = [row.member.label for row in state.health.members]
    names += [name for name in former if name not in names]
    events = tuple(event for event in history.join_events(past) if start <= event.at <= end)
    firing_alerts = view.recorded.list_firing(view.now)
    alerts = tuple(alert.since for alert in firing_alerts if start <= alert.since <= end)
    dots = choice.colour and len(names) <= len(COLOURS)
    lines = first_of(wrap(_name_members(names), width), 3, width)
    columns, rows = count_graphs(width, height)
    wide = (width - GAP * (columns - 1)) // columns
    high = max(1, (height - len(lines) - len(notes) - 1) // rows)
    blocks = []
    for figure in choose_figures(choice.figure, width, height):
        own = history.select(figure, start)
        rest = {name: one.drop_covered(own.get(name)) for name, one in past.select(figure, start).items()}
        found = tuple((names.index(name), one) for name, one in own.items())
        earlier = tuple((names.index(name), one) for name, one in rest.items() if one.points)
        limits = find_limits(figure, state.health)
        graph = Graph(figure, found, limits, events, start, end, dots, earlier, alerts)
        blocks.append(_render_graph(state, graph, wide, high))
    for first in range(0, len(blocks), columns):
        for parts in zip(*blocks[first : first + columns], strict=True):
            lines.append(tuple(span for part in parts for span in _pad(part, wide + GAP)))
    return [*lines, *first_of(wrap(_name_events(events), width), 1, width), *notes]


def _tell_of_prometheus(view: ClusterView, span: float, width: int) -> list[Line]:
    """Render the firing alerts, oldest first, and the reason if Prometheus data is missing."""
    alerts, past = view.recorded.alerts, view.recorded.get_span(span)
    spans: list[Span] = []
    for alert in view.recorded.list_firing(view.now):
        lasts = view.now - alert.since
        clock = time.strftime(" since %H:%M,", time.localtime(alert.since)) if 0 <= lasts < 24 * HOUR else ""
        spans += [ALERT, (f" {clean(alert.name, 60)}{clock} for {age(lasts)}  ", Role.PLAIN)]
    lines = first_of(wrap(tuple(spans), width), 2, width) if spans else []
    if problem := alerts.problem or past.problem:
        note = clean(problem.message)
    elif alerts.at is None:
        note = ""
    elif past.value is None:
        note = f"Querying Prometheus for the last {age(max(span, HOUR))}."
    else:
        note = "No etcd alerts are firing in Prometheus." if not spans else ""
    return [*lines, *first_of(wrap(muted(note), width), 1, width)] if note else lines


def _render_graph(state: ScreenState, graph: Graph, width: int, height: int) -> list[Line]:
    title: list[Span] = [(TITLES[graph.figure], Role.STRONG)]
    rows = state.health.members
    for place, series in sorted(graph.lines, key=lambda line: line[0]):
        sign, role = style_member(place)
        answers = place < len(rows) and rows[place].current
        value = series.current(state.view.now) if answers or graph.figure is Figure.READ else None
        over = value is not None and graph.limits and value > graph.limits[0][1]
        words = format_value(graph.figure, value)
        title += [(f"  {sign}:", role), (f"▲{words}", Role.WARN) if over else (words, Role.PLAIN)]
    if graph.figure is Figure.READ and state.view.recorded.get_span(HOUR).value:
        title.append(("  not in Prometheus", Role.MUTED))
    lines = wrap(tuple(title), width)
    if not graph.lines and not graph.earlier:
        by_etcdctl = any(endpoint.way is Transport.ETCDCTL for endpoint in state.view.endpoints)
        lines.append(muted("Not measured: etcd is queried via etcdctl." if by_etcdctl else "No samples yet."))
    elif width >= NARROWEST and height - len(lines) >= LOWEST:
        lines += draw(_hold_back(graph, state.view.now), width, height - len(lines))
    padding: list[Line] = [()] * height
    return [*lines, *padding][:height]


def _hold_back(graph: Graph, now: float) -> Graph:
    """Return the graph without its newest points.

    They are still changing, and redrawing for each change would triple the CPU use.
    """
    lines = []
    for place, series in graph.lines:
        every = series.step if graph.end - graph.start == SPANS[0] else SHIFT
        if (settled := series.until(now // every * every)).points:
            lines.append((place, settled))
    return replace(graph, lines=tuple(lines))


def _name_members(names: list[str]) -> Line:
    short = short_names([clean(name, 60) for name in names])
    spans: list[Span] = []
    for place, name in enumerate(names):
        sign, role = style_member(place)
        spans += [(f"{sign}:{short[clean(name, 60)]}", role), ("  ", Role.PLAIN)]
    return (*spans, ("× failed", Role.MUTED))


def _name_events(events: tuple[Event, ...]) -> Line:
    """Render the events newest first, because the line may be too short for all of them."""
    spans: list[Span] = []
    for event in reversed(events):
        clock = time.strftime("%H:%M:%S", time.localtime(event.at))
        spans += [style_event(event), (f" {clock} {clean(describe_event(event), 60)}  ", Role.PLAIN)]
    return tuple(spans) or muted("No elections (E) or procedures (P) in this period.")


def _pad(line: Line, width: int) -> Line:
    return (*line, (" " * (width - width_of(line)), Role.PLAIN))
