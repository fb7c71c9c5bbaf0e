"""Lays out as many graphs as fit, with the events and alerts below them.

This module uses no widgets.
"""

import time
from dataclasses import dataclass, replace
from math import ceil

from etcdtui.model.cluster.measurements.history import (
    FAILED_READ,
    HISTORY_RETENTION_SECONDS,
    READ_STEP_SECONDS,
    GraphMetric,
    MetricHistory,
    TimelineEvent,
)
from etcdtui.model.cluster.measurements.metric_display import (
    LOGGED_METRIC_TITLES,
    METRIC_TITLES,
    describe_event,
    format_metric_value,
    get_thresholds,
)
from etcdtui.model.cluster.measurements.prometheus_data import HOUR, STEP_SECONDS_BY_SPAN
from etcdtui.model.cluster.view import ClusterView, EndpointTransport
from etcdtui.text import format_duration, format_short_duration, sanitize
from etcdtui.ui.graphs.legend import LegendEntry, render_heading
from etcdtui.ui.graphs.plot import ALERT_MARKER, FAILURE_SYMBOL, Graph, draw_graph, get_event_style
from etcdtui.ui.rendering.styled_text import (
    LINE_ROLES,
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
# Until the user chooses a span, it grows through these, so that the data fills most of the width.
GROWING_SPAN_SECONDS = tuple(60.0 * minutes for minutes in (1, 2, 3, 5, 7, 10, 15, 20, 30, 45))
MAX_SHORT_SPAN_SECONDS = 300  # in a longer span, a few seconds of data are less than a column
AXIS_STEP_SECONDS = 10  # the time axis moves in steps, so that unchanged graphs are not redrawn in between
PREFERRED_GRAPH_WIDTH, PREFERRED_GRAPH_HEIGHT = 54, 9  # below this size in cells, fewer graphs are shown
MIN_PLOT_WIDTH, MIN_PLOT_HEIGHT = 30, 3  # below this size, a graph shows only its title and latest values
MIN_HEIGHT_FOR_EVENTS, MIN_HEIGHT_FOR_NOTES = 8, 11  # a lower pane gives all its lines to the graphs
MIN_HEIGHT_FOR_LONG_LEGEND = 10  # of a graph whose legend may take two lines
MIN_HEIGHT_FOR_ROW_GAP = 12  # of a graph that has a blank line above it
GRAPH_GAP = 3
WARM_UP_SECONDS = 60  # a rate or a percentile needs several readings for its first point


@dataclass(frozen=True, slots=True)
class GraphOptions:
    """What the user has chosen to see: the page with this metric, over the last ``span`` seconds."""

    metric: GraphMetric
    span: float
    colour: bool
    highlighted_member: str = ""


def list_metrics(state: ScreenState) -> tuple[GraphMetric, ...]:
    """Return the metrics that have data. At the start all keep their place, because they arrive in turn."""
    view = state.view
    if view.origin is None and view.now - (view.history.start_time or view.started) < WARM_UP_SECONDS:
        return METRICS
    prometheus_histories = (view.prometheus.get_history(span).value for span in STEP_SECONDS_BY_SPAN)
    histories = filter(None, (view.history, *prometheus_histories))
    recorded = {metric for history in histories for metric, _ in history.series}
    return tuple(metric for metric in METRICS if metric in recorded) or METRICS


def choose_grid_size(width: int, height: int, graph_count: int) -> tuple[int, int]:
    """Return the columns and rows of graphs that fit."""
    columns = max(1, min(3, graph_count, (width + GRAPH_GAP) // (PREFERRED_GRAPH_WIDTH + GRAPH_GAP)))
    rows = max(1, (height - 2) // PREFERRED_GRAPH_HEIGHT)  # without the events and the notes
    if columns == 3 and rows > 3 and graph_count % 2 == 0:
        columns = 2  # wide graphs show more than tall ones
    rows = min(rows, ceil(graph_count / columns))
    return min(columns, ceil(graph_count / rows)), rows


def list_page_metrics(
    metric: GraphMetric, width: int, height: int, metrics: tuple[GraphMetric, ...] = METRICS
) -> tuple[GraphMetric, ...]:
    """Return the metrics on the page of graphs that includes ``metric``. The last page is also full."""
    columns, rows = choose_grid_size(width, height, len(metrics))
    page_size = min(columns * rows, len(metrics))
    index = metrics.index(metric) if metric in metrics else 0  # the chosen graph may have no data
    page_start = min(index // page_size * page_size, len(metrics) - page_size)
    return metrics[page_start : page_start + page_size]


def choose_first_metric(state: ScreenState) -> GraphMetric:
    """Return the metric of the first page. Prometheus has no history of read latencies."""
    if state.view.origin is not None:
        return list_metrics(state)[0]
    return GraphMetric.FSYNC if state.view.prometheus.get_history(HOUR).value else GraphMetric.READ


def list_spans(state: ScreenState) -> list[float]:
    """Return the time spans on offer, shortest first. The long ones appear once Prometheus has responded."""
    if state.view.log_review is not None:
        whole_span = choose_span(state, opened=True)
        return [
            *(span for span in sorted({*SPAN_SECONDS, *STEP_SECONDS_BY_SPAN}) if span < whole_span),
            whole_span,
        ]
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
    if state.view.log_review is not None:  # the whole log
        return max(SPAN_SECONDS[0], 60.0 * ceil((state.view.now - state.view.log_review.start) / 60 + 1))
    if prometheus.get_history(HOUR).value and (opened or prometheus.list_firing_alerts(state.view.now)):
        return HOUR
    history_seconds = state.view.now - (state.view.history.start_time or state.view.now)
    return next(
        (span for span in GROWING_SPAN_SECONDS if span >= history_seconds + AXIS_STEP_SECONDS),
        HISTORY_RETENTION_SECONDS,
    )


def render_graphs(state: ScreenState, options: GraphOptions, width: int, height: int) -> list[Line]:
    """Render one page of graphs, with the events and alerts below."""
    view, history = state.view, state.view.history
    prometheus_history = (
        view.prometheus.get_history(options.span).value
        or view.prometheus.get_history(HOUR).value
        or MetricHistory()
    )
    notes = _render_prometheus_notes(view, options.span, width) if height >= MIN_HEIGHT_FOR_NOTES else []
    if not history.series and not prometheus_history.series:
        return [muted_line("Nothing was recorded." if view.origin else "No metrics yet."), *notes]
    end = ceil(view.now / AXIS_STEP_SECONDS) * AXIS_STEP_SECONDS
    start = end - options.span
    names = _list_member_names(state, prometheus_history, start)
    events = tuple(event for event in history.merge_events(prometheus_history) if start <= event.at <= end)
    firing_alerts = view.prometheus.list_firing_alerts(view.now)
    alerts = tuple(alert.since for alert in firing_alerts if start <= alert.since <= end)
    use_braille = options.colour and len(names) <= len(LINE_ROLES)
    highlighted = names.index(options.highlighted_member) if options.highlighted_member in names else None
    graphs, metrics = [], list_metrics(state)
    missing = ", ".join(METRIC_TITLES[metric] for metric in METRICS if metric not in metrics)
    if missing and view.origin is None and height >= MIN_HEIGHT_FOR_NOTES:
        notes += truncate_lines(wrap_line(muted_line(f"No data: {missing}"), width), 1, width)
    for metric in list_page_metrics(options.metric, width, height, metrics):
        own_lines, prometheus_lines = (
            tuple((names.index(name), series) for name, series in source.select_series(metric, start).items())
            for source in (history, prometheus_history)
        )
        limits = get_thresholds(metric, state.health)
        graphs.append(
            Graph(
                metric,
                own_lines,
                limits,
                events,
                start,
                end,
                use_braille,
                prometheus_lines,
                alerts,
                highlighted,
            )
        )
    short_names = shorten_host_names([sanitize(name, 100) for name in names])
    labels = [short_names[sanitize(name, 100)] for name in names]
    named_events = [replace(event, subject=short_names.get(event.subject, event.subject)) for event in events]
    marker_legend = _render_marker_legend(named_events, any(map(_has_failed_reads, graphs)))
    if marker_legend and height >= MIN_HEIGHT_FOR_EVENTS:
        notes = truncate_lines(wrap_line(marker_legend, width), 1, width) + notes
    columns, rows = choose_grid_size(width, height, len(metrics))
    lines: list[Line] = []
    for row in range(rows):
        if row and (height - len(notes)) // rows > MIN_HEIGHT_FOR_ROW_GAP:
            lines.append(())
        graph_height = max(1, (height - len(notes) - len(lines)) // (rows - row))
        row_graphs = graphs[row * columns : (row + 1) * columns]
        graph_width = (width + GRAPH_GAP) // len(row_graphs) - GRAPH_GAP
        blocks = [_render_graph(state, graph, labels, graph_width, graph_height) for graph in row_graphs]
        for *left_parts, last_part in zip(*blocks, strict=True):
            padded = (span for part in left_parts for span in _pad_line(part, graph_width + GRAPH_GAP))
            lines.append((*padded, *last_part))
    return [*lines, *notes]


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
            (f" {sanitize(alert.name, 60)}{time_text} for {format_short_duration(duration)}  ", Role.PLAIN),
        ]
    lines = truncate_lines(wrap_line(tuple(spans), width), 2, width) if spans else []
    if problem := alerts.problem or history.problem:
        note = sanitize(problem.message)
    elif alerts.read_at is None:
        note = ""
    elif history.value is None and view.origin is None:
        note = f"Querying Prometheus for the last {format_duration(max(span, HOUR))}."
    else:
        note = "No etcd alerts are firing in Prometheus." if not spans else ""
    if note:
        lines += truncate_lines(wrap_line(muted_line(note), width), 1, width)
    return lines


def _render_graph(state: ScreenState, graph: Graph, labels: list[str], width: int, height: int) -> list[Line]:
    """Render one graph below its title and legend, in exactly ``height`` lines."""
    is_from_log = state.view.log_review is not None
    titles = {**METRIC_TITLES, **LOGGED_METRIC_TITLES} if is_from_log else METRIC_TITLES
    title: Line = ((titles[graph.metric], Role.STRONG),)
    if graph.metric is GraphMetric.READ and state.view.prometheus.get_history(HOUR).value:
        title += ((" · not in Prometheus", Role.MUTED),)
    member_indexes = sorted({member_index for member_index, _ in (*graph.lines, *graph.prometheus_lines)})
    entries = [
        LegendEntry(index, labels[index], _render_latest_value(state, graph, index), graph.is_dimmed(index))
        for index in member_indexes
    ]
    max_lines = 3 if height >= MIN_HEIGHT_FOR_LONG_LEGEND else 2
    lines = render_heading(title, entries, width, max_lines, use_braille=graph.use_braille)
    if not graph.lines and not graph.prometheus_lines:
        uses_etcdctl = any(
            endpoint.transport is EndpointTransport.ETCDCTL for endpoint in state.view.endpoints
        )
        reason = "Not measured: etcd is queried via etcdctl." if uses_etcdctl else "No samples yet."
        if is_from_log:
            reason = "None was logged in this range."
        lines += wrap_line(muted_line(reason), width)
    elif width >= MIN_PLOT_WIDTH and height - len(lines) >= MIN_PLOT_HEIGHT:
        lines += draw_graph(_drop_newest_points(graph, state.view.now), width, height - len(lines))
    padding: list[Line] = [()] * height
    return [*lines, *padding][:height]


def _render_latest_value(state: ScreenState, graph: Graph, member_index: int) -> Span:
    rows = state.health.members
    is_responding = member_index < len(rows) and rows[member_index].is_current
    series = dict(graph.lines).get(member_index)
    value = None
    if series is not None and state.view.log_review is not None:
        value = max(value for _, value in series.points)
    elif series is not None and (is_responding or graph.metric is GraphMetric.READ):
        value = series.get_current_value(state.view.now)
    text = format_metric_value(graph.metric, value)
    if value == FAILED_READ:
        return text, Role.BAD
    review = state.view.log_review
    if graph.metric is GraphMetric.READ and review is not None and not review.harms:
        return text, Role.PLAIN  # etcd logs only the requests that are above the limit
    if value is not None and graph.lowest_limit is not None and value > graph.lowest_limit:
        return f"▲{text}", Role.WARN
    return text, Role.PLAIN


def _has_failed_reads(graph: Graph) -> bool:
    return graph.metric is GraphMetric.READ and any(
        value == FAILED_READ for _, series in graph.lines for _, value in series.points
    )


def _drop_newest_points(graph: Graph, now: float) -> Graph:
    """Return the graph without its newest points.

    They are still changing, and redrawing for each change would triple the CPU use.
    """
    is_short_span = graph.end - graph.start <= MAX_SHORT_SPAN_SECONDS
    interval = READ_STEP_SECONDS if is_short_span else AXIS_STEP_SECONDS
    lines = []
    for member_index, series in graph.lines:
        stable_series = series.slice_until(now // interval * interval)
        if stable_series.points:
            lines.append((member_index, stable_series))
    return replace(graph, lines=tuple(lines))


def _render_marker_legend(events: list[TimelineEvent], has_failed_reads: bool) -> Line:
    """Explain the markers in the graphs. The newest events come first, because the line may be too short."""
    spans: list[Span] = [(f"{FAILURE_SYMBOL} failed read   ", Role.MUTED)] if has_failed_reads else []
    for event in reversed(events):
        time_text = time.strftime("%H:%M:%S", time.localtime(event.at))
        spans += [
            get_event_style(event),
            (f" {time_text} ", Role.MUTED),
            (f"{sanitize(describe_event(event), 60)}   ", Role.PLAIN),
        ]
    return tuple(spans)


def _pad_line(line: Line, width: int) -> Line:
    return (*line, (" " * (width - measure_width(line)), Role.PLAIN))
