"""Lays out as many graphs as fit, each with its title and latest values, plus one shared legend.

This module uses no widgets.
"""

from __future__ import annotations

import time
from dataclasses import dataclass, replace
from math import ceil

from etcdtui.model.cluster.measurements.history import (
    HISTORY_RETENTION_SECONDS,
    GraphMetric,
    MetricHistory,
    TimelineEvent,
)
from etcdtui.model.cluster.measurements.metric_display import (
    METRIC_TITLES,
    describe_event,
    format_metric_value,
    get_thresholds,
)
from etcdtui.model.cluster.measurements.prometheus_data import HOUR, STEP_SECONDS_BY_SPAN
from etcdtui.model.cluster.view import ClusterView, EndpointTransport
from etcdtui.text import format_duration, sanitize
from etcdtui.ui.graphs.plot import (
    ALERT_MARKER,
    MEMBER_COLOURS,
    Graph,
    draw_graph,
    get_event_style,
    get_member_style,
)
from etcdtui.ui.rendering.styled_text import (
    Line,
    Role,
    Span,
    measure_width,
    muted_line,
    truncate_lines,
    wrap_line,
)
from etcdtui.ui.rendering.symbols import shorten_host_names
from etcdtui.ui.screen_state import ScreenState

METRICS = tuple(GraphMetric)
SPAN_SECONDS = (120.0, 600.0, HISTORY_RETENTION_SECONDS)
AXIS_STEP_SECONDS = 10  # the time axis moves in steps, so that unchanged graphs are not redrawn in between
PREFERRED_GRAPH_WIDTH, PREFERRED_GRAPH_HEIGHT = 54, 10  # below this size in cells, fewer graphs are shown
MIN_GRAPH_WIDTH, MIN_GRAPH_HEIGHT = 30, 6  # below this size, a graph shows only its title and latest values
GRAPH_GAP = 2


@dataclass(frozen=True, slots=True)
class GraphOptions:
    """What the user has chosen to see: the page with this metric, over the last ``span`` seconds."""

    metric: GraphMetric
    span: float
    colour: bool


def choose_grid_size(width: int, height: int) -> tuple[int, int]:
    """Return the columns and rows of graphs that fit. Their product divides the number of metrics."""
    available_height = height - 2  # without the two legends
    if width < 2 * PREFERRED_GRAPH_WIDTH + GRAPH_GAP:
        return 1, max(1, min(3, available_height // PREFERRED_GRAPH_HEIGHT))
    fits_three_rows = available_height >= 3 * (PREFERRED_GRAPH_HEIGHT - 1)
    return (2, 3) if fits_three_rows else (2, 1)


def list_page_metrics(metric: GraphMetric, width: int, height: int) -> tuple[GraphMetric, ...]:
    """Return the metrics on the page of graphs that includes ``metric``."""
    columns, rows = choose_grid_size(width, height)
    page_size = columns * rows
    page_start = METRICS.index(metric) // page_size * page_size
    return METRICS[page_start : page_start + page_size]


def choose_first_metric(state: ScreenState) -> GraphMetric:
    """Return the metric of the first page. Prometheus has no history of read latencies."""
    return GraphMetric.FSYNC if state.view.prometheus.get_history(HOUR).value else GraphMetric.READ


def list_spans(state: ScreenState) -> list[float]:
    """Return the time spans on offer, shortest first. The long ones appear once Prometheus has responded."""
    spans = set(SPAN_SECONDS)
    if state.view.prometheus.alerts.read_at is not None:
        spans.update(STEP_SECONDS_BY_SPAN)
    return sorted(spans)


def choose_span(state: ScreenState, opened: bool) -> float:
    """Return the default time span.

    This is one hour of Prometheus data if the user opened the graphs or an alert is firing. Otherwise it is
    the shortest span that covers all of etcdtui's own samples.
    """
    prometheus = state.view.prometheus
    if prometheus.get_history(HOUR).value and (opened or prometheus.list_firing_alerts(state.view.now)):
        return HOUR
    history_seconds = state.view.now - (state.view.history.start_time or state.view.now)
    return next(
        (span for span in SPAN_SECONDS if span >= history_seconds + AXIS_STEP_SECONDS),
        HISTORY_RETENTION_SECONDS,
    )


def render_graphs(state: ScreenState, options: GraphOptions, width: int, height: int) -> list[Line]:
    """Render one page of graphs, with the member legend above, and the events and alerts below."""
    view, history = state.view, state.view.history
    prometheus_history = (
        view.prometheus.get_history(options.span).value
        or view.prometheus.get_history(HOUR).value
        or MetricHistory()
    )
    notes = _render_prometheus_notes(view, options.span, width) if height > PREFERRED_GRAPH_HEIGHT else []
    if not history.series and not prometheus_history.series:
        return [muted_line("No metrics yet."), *notes]
    end = ceil(view.now / AXIS_STEP_SECONDS) * AXIS_STEP_SECONDS
    start = end - options.span
    names = _list_member_names(state, prometheus_history, start)
    events = tuple(event for event in history.merge_events(prometheus_history) if start <= event.at <= end)
    firing_alerts = view.prometheus.list_firing_alerts(view.now)
    alerts = tuple(alert.since for alert in firing_alerts if start <= alert.since <= end)
    use_braille = options.colour and len(names) <= len(MEMBER_COLOURS)
    lines = truncate_lines(wrap_line(_render_member_legend(names), width), 3, width)
    columns, rows = choose_grid_size(width, height)
    graph_width = (width - GRAPH_GAP * (columns - 1)) // columns
    graph_height = max(1, (height - len(lines) - len(notes) - 1) // rows)
    blocks = []
    for metric in list_page_metrics(options.metric, width, height):
        own_series = history.select_series(metric, start)
        prometheus_series = {
            name: series.drop_covered(own_series.get(name))
            for name, series in prometheus_history.select_series(metric, start).items()
        }
        own_lines = tuple((names.index(name), series) for name, series in own_series.items())
        prometheus_lines = tuple(
            (names.index(name), series) for name, series in prometheus_series.items() if series.points
        )
        limits = get_thresholds(metric, state.health)
        graph = Graph(metric, own_lines, limits, events, start, end, use_braille, prometheus_lines, alerts)
        blocks.append(_render_graph(state, graph, graph_width, graph_height))
    for first in range(0, len(blocks), columns):
        side_by_side = blocks[first : first + columns]
        for parts in zip(*side_by_side, strict=True):
            lines.append(tuple(span for part in parts for span in _pad_line(part, graph_width + GRAPH_GAP)))
    event_legend = truncate_lines(wrap_line(_render_event_legend(events), width), 1, width)
    return [*lines, *event_legend, *notes]


def _list_member_names(state: ScreenState, prometheus_history: MetricHistory, start: float) -> list[str]:
    """Return the current members, then the former ones that have data since ``start``.

    Former members come last, so that the current members keep their symbols.
    """
    recent_names: set[str] = set()
    for history in (state.view.history, prometheus_history):
        for (_, name), series in history.series.items():
            last_timestamp, _value = series.points[-1]
            if last_timestamp >= start:
                recent_names.add(name)
    current_names = [row.member.label for row in state.health.members]
    return current_names + sorted(recent_names.difference(current_names))


def _render_prometheus_notes(view: ClusterView, span: float, width: int) -> list[Line]:
    """Render the firing alerts, oldest first, and the reason if Prometheus data is missing."""
    alerts = view.prometheus.alerts
    history = view.prometheus.get_history(span)
    spans: list[Span] = []
    for alert in view.prometheus.list_firing_alerts(view.now):
        duration = view.now - alert.since
        time_text = (
            time.strftime(" since %H:%M,", time.localtime(alert.since)) if 0 <= duration < 24 * HOUR else ""
        )
        spans += [
            ALERT_MARKER,
            (f" {sanitize(alert.name, 60)}{time_text} for {format_duration(duration)}  ", Role.PLAIN),
        ]
    lines = truncate_lines(wrap_line(tuple(spans), width), 2, width) if spans else []
    if problem := alerts.problem or history.problem:
        note = sanitize(problem.message)
    elif alerts.read_at is None:
        note = ""
    elif history.value is None:
        note = f"Querying Prometheus for the last {format_duration(max(span, HOUR))}."
    else:
        note = "No etcd alerts are firing in Prometheus." if not spans else ""
    if note:
        lines += truncate_lines(wrap_line(muted_line(note), width), 1, width)
    return lines


def _render_graph(state: ScreenState, graph: Graph, width: int, height: int) -> list[Line]:
    """Render one graph below its title and each member's latest value, in exactly ``height`` lines."""
    title: list[Span] = [(METRIC_TITLES[graph.metric], Role.STRONG)]
    rows = state.health.members
    for member_index, series in sorted(graph.lines, key=lambda line: line[0]):
        symbol, role = get_member_style(member_index)
        is_responding = member_index < len(rows) and rows[member_index].is_current
        value = None
        if is_responding or graph.metric is GraphMetric.READ:
            value = series.get_current_value(state.view.now)
        is_over_limit = value is not None and graph.lowest_limit is not None and value > graph.lowest_limit
        text = format_metric_value(graph.metric, value)
        value_span = (f"▲{text}", Role.WARN) if is_over_limit else (text, Role.PLAIN)
        title += [(f"  {symbol}:", role), value_span]
    if graph.metric is GraphMetric.READ and state.view.prometheus.get_history(HOUR).value:
        title.append(("  not in Prometheus", Role.MUTED))
    lines = wrap_line(tuple(title), width)
    if not graph.lines and not graph.prometheus_lines:
        uses_etcdctl = any(
            endpoint.transport is EndpointTransport.ETCDCTL for endpoint in state.view.endpoints
        )
        lines.append(
            muted_line("Not measured: etcd is queried via etcdctl." if uses_etcdctl else "No samples yet.")
        )
    elif width >= MIN_GRAPH_WIDTH and height - len(lines) >= MIN_GRAPH_HEIGHT:
        lines += draw_graph(_drop_newest_points(graph, state.view.now), width, height - len(lines))
    padding: list[Line] = [()] * height
    return [*lines, *padding][:height]


def _drop_newest_points(graph: Graph, now: float) -> Graph:
    """Return the graph without its newest points.

    They are still changing, and redrawing for each change would triple the CPU use.
    """
    is_shortest_span = graph.end - graph.start == min(SPAN_SECONDS)
    lines = []
    for member_index, series in graph.lines:
        interval = series.step if is_shortest_span else AXIS_STEP_SECONDS
        stable_series = series.slice_until(now // interval * interval)
        if stable_series.points:
            lines.append((member_index, stable_series))
    return replace(graph, lines=tuple(lines))


def _render_member_legend(names: list[str]) -> Line:
    short_labels = shorten_host_names([sanitize(name, 60) for name in names])
    spans: list[Span] = []
    for member_index, name in enumerate(names):
        symbol, role = get_member_style(member_index)
        spans += [(f"{symbol}:{short_labels[sanitize(name, 60)]}", role), ("  ", Role.PLAIN)]
    return (*spans, ("× failed", Role.MUTED))


def _render_event_legend(events: tuple[TimelineEvent, ...]) -> Line:
    """Render the events newest first, because the line may be too short for all of them."""
    spans: list[Span] = []
    for event in reversed(events):
        time_text = time.strftime("%H:%M:%S", time.localtime(event.at))
        spans += [
            get_event_style(event),
            (f" {time_text} {sanitize(describe_event(event), 60)}  ", Role.PLAIN),
        ]
    return tuple(spans) or muted_line("No elections (E) or procedures (P) in this period.")


def _pad_line(line: Line, width: int) -> Line:
    return (*line, (" " * (width - measure_width(line)), Role.PLAIN))
