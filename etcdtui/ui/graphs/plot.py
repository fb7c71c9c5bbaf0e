"""One graph as styled lines: axes, limits, events and a line for each member."""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import lru_cache

from etcdtui.model.cluster.measurements.history import (
    FAILED_READ,
    MAX_MISSED_STEPS,
    GraphMetric,
    Point,
    Series,
    TimelineEvent,
    find_peaks,
)
from etcdtui.model.cluster.measurements.metric_display import Threshold, format_metric_value
from etcdtui.ui.graphs.axes import ValueAxis, choose_time_ticks, fit_value_axis
from etcdtui.ui.graphs.canvas import DOTS_ACROSS, DOTS_DOWN, Canvas, Position, Trace, trace_segments
from etcdtui.ui.rendering.styled_text import LINE_ROLES, Line, Role, Span

MEMBER_SYMBOLS = "123456789abcdefghijklmnopqrstuvwyz"
AXIS_LABEL_WIDTH = 5  # cells; the same in all graphs, so that their time axes line up
MIN_HEIGHT_FOR_TIME_ROW = 8  # in a lower graph, the times are written into the axis
ALERT_MARKER = ("A", Role.LIMIT)
FAILURE_SYMBOL = "×"


@dataclass(frozen=True, slots=True)
class Graph:
    """The data of one graph.

    ``lines`` pairs each member's index with its series, and ``prometheus_lines`` does the same for data from
    Prometheus, which fills the periods that ``lines`` lacks. With ``use_braille``, lines are thin and differ
    only in colour. ``alerts`` holds the times at which the firing alerts started.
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
    highlighted_index: int | None = None  # of the member whose line keeps its colour

    def is_dimmed(self, member_index: int) -> bool:
        return self.highlighted_index not in (None, member_index)

    @property
    def lowest_limit(self) -> float | None:
        if not self.limits:
            return None
        _, value = self.limits[0]  # sorted lowest first
        return value


@dataclass(frozen=True, slots=True)
class PlotArea:
    """The cells inside the axes, which start at the column ``left``."""

    left: int
    columns: int
    rows: int
    axis: ValueAxis
    start: float
    end: float

    def locate_dot(self, timestamp: float, value: float) -> Position:
        across = max(0.0, min(1.0, (timestamp - self.start) / (self.end - self.start)))
        x = self.left * DOTS_ACROSS + round(across * (self.columns * DOTS_ACROSS - 1))
        # The ends of the axis are one dot inside the area, where their labels are.
        return x, 1 + round((1 - self.axis.locate(value)) * (self.rows * DOTS_DOWN - 3))

    def locate_column(self, timestamp: float) -> int:
        return self.locate_dot(timestamp, self.axis.low)[0] // DOTS_ACROSS

    def locate_row(self, value: float) -> int:
        return self.locate_dot(self.start, value)[1] // DOTS_DOWN


def get_member_style(member_index: int) -> Span:
    return MEMBER_SYMBOLS[member_index % len(MEMBER_SYMBOLS)], LINE_ROLES[member_index % len(LINE_ROLES)]


def get_event_style(event: TimelineEvent) -> Span:
    return ("E", Role.LIMIT) if event.is_election else ("P", Role.MUTED)


@lru_cache(maxsize=2 * len(GraphMetric))  # most graphs change only every few seconds
def draw_graph(graph: Graph, width: int, height: int) -> tuple[Line, ...]:
    """Draw a graph in exactly this many cells. Labels go only where they cover no data and no other label."""
    series_by_member = _merge_sources(graph)
    rows = height - (2 if height >= MIN_HEIGHT_FOR_TIME_ROW else 1)
    axis = _fit_axis(graph, [series for parts in series_by_member.values() for series in parts], rows)
    left = max(AXIS_LABEL_WIDTH, *(len(label) for _, label in axis.ticks)) + 1
    area = PlotArea(left, width - left, rows, axis, graph.start, graph.end)
    canvas = Canvas(width, height)
    traces, dimmed_traces = [], []
    for member_index, parts in sorted(series_by_member.items()):
        symbol, role = get_member_style(member_index)
        trace = _trace_member(area, parts, "" if graph.use_braille else symbol)
        if graph.is_dimmed(member_index):
            dimmed_traces.append((trace, Role.MUTED))
        else:
            traces.append((trace, role))
    canvas.draw_traces(traces)
    canvas.draw_traces(dimmed_traces)  # a cell keeps the colour that it got first
    _draw_time_axis(canvas, area, graph, label_row=height - 1)
    _draw_value_axis(canvas, area, graph)
    return canvas.to_lines()


def _merge_sources(graph: Graph) -> dict[int, list[Series]]:
    """Return each member's own series, and its series from Prometheus for the remaining time."""
    own_series = dict(graph.lines)
    series_by_member = {member_index: [series] for member_index, series in graph.lines}
    for member_index, series in graph.prometheus_lines:
        uncovered = series.drop_covered(own_series.get(member_index))
        series_by_member.setdefault(member_index, []).append(uncovered)
    return series_by_member


def _fit_axis(graph: Graph, all_series: Sequence[Series], rows: int) -> ValueAxis:
    """Fit the axis to the data, and to the limits that the data exceeds."""
    values = [value for series in all_series for _, value in series.points if value != FAILED_READ]
    highest = max(values, default=0.0)
    exceeded_limits = [limit for _, limit in graph.limits if limit < highest]
    return fit_value_axis(graph.metric, min(values + exceeded_limits, default=0.0), highest, rows)


def _trace_member(area: PlotArea, parts: Sequence[Series], symbol: str) -> Trace:
    """Return a member's line, in braille unless there is a symbol. Failed reads are marked at the top."""
    dot_seconds = (area.end - area.start) / (area.columns * DOTS_ACROSS)
    points: list[tuple[Point, float]] = []
    failure_columns: set[int] = set()
    for series in parts:
        max_gap = MAX_MISSED_STEPS * series.step + 2 * dot_seconds
        measured_points = (point for point in series.points if point[1] != FAILED_READ)
        points += [(peak, max_gap) for peak in find_peaks(measured_points, dot_seconds)]
        failure_columns.update(area.locate_column(at) for at, value in series.points if value == FAILED_READ)
    segments: list[list[Position]] = []
    previous_time, previous_max_gap = 0.0, 0.0
    for (timestamp, value), max_gap in sorted(points):
        # No line is drawn through a period without data.
        if not segments or timestamp - previous_time > max(max_gap, previous_max_gap):
            segments.append([])
        segments[-1].append(area.locate_dot(timestamp, value))
        previous_time, previous_max_gap = timestamp, max_gap
    trace = trace_segments(segments)
    if symbol:
        trace = dict.fromkeys(trace, symbol)
    return trace | {(column, 0): FAILURE_SYMBOL for column in failure_columns}


def _draw_time_axis(canvas: Canvas, area: PlotArea, graph: Graph, label_row: int) -> None:
    """Draw the axis with a letter for each event, and the times that fit next to those letters."""
    axis_row = area.rows
    canvas.draw_guide(((column, axis_row) for column in range(area.left, canvas.width)), ("─", Role.GRID))
    canvas.write(area.left - 1, axis_row, "└", Role.GRID)
    markers = [(timestamp, ALERT_MARKER) for timestamp in graph.alerts]
    markers += [(event.at, get_event_style(event)) for event in reversed(graph.events)]
    for timestamp, (letter, role) in markers:
        column = area.locate_column(timestamp)
        canvas.draw_guide(((column, row) for row in range(area.rows)), ("╎", Role.GRID))
        canvas.write(column, axis_row, letter, role)
    for timestamp, label in choose_time_ticks(graph.start, graph.end, area.columns):
        column = area.locate_column(timestamp)
        canvas.draw_guide([(column, axis_row)], ("┬", Role.GRID))
        first_column = min(column - len(label) // 2, canvas.width - len(label))
        canvas.write(first_column, label_row, label, Role.MUTED, margin=1)


def _draw_value_axis(canvas: Canvas, area: PlotArea, graph: Graph) -> None:
    """Draw the axis and the limits. A limit's value takes the place of a tick in the same row."""

    def label_row(value: float, label: str, role: Role) -> bool:
        row = area.locate_row(value)
        if not canvas.write(area.left - 1, row, "┤", Role.GRID):
            return False
        canvas.write(area.left - 1 - len(label), row, label, role)
        return True

    def write_note(row: int, text: str, role: Role) -> None:
        for column in range(area.left + 1, canvas.width - len(text)):
            if canvas.write(column, row, text, role):
                return

    canvas.draw_guide(((area.left - 1, row) for row in range(area.rows)), ("│", Role.GRID))
    top_row_has_limit = False
    for name, value in graph.limits:
        label = format_metric_value(graph.metric, value)
        if value > area.axis.high:
            if not top_row_has_limit:
                write_note(0, f" ↑ {name} {label} ", Role.MUTED)
            break
        if label_row(value, label, Role.LIMIT):
            row = area.locate_row(value)
            canvas.draw_guide(((column, row) for column in range(area.left, canvas.width)), ("╌", Role.GRID))
            write_note(row, f" {name} ", Role.LIMIT)
            top_row_has_limit = row == 0
    for value, label in area.axis.ticks:
        label_row(value, label, Role.MUTED)
    if area.axis.is_logarithmic:
        canvas.write(area.left - len("log └"), area.rows, "log", Role.MUTED)
