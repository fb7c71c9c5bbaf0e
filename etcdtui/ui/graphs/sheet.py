"""As many graphs as fit, each with its title and last values; members and events are named once. Pure."""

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
SPANS = (120.0, 600.0, KEPT)  # seconds
SHIFT = 10  # seconds by which the time axis moves; in between, graphs without news are not drawn again
WIDE, HIGH = 54, 10  # cells of a graph, below which fewer are shown
NARROWEST, LOWEST = 30, 6  # and below which it has only its title and last values
GAP = 2


@dataclass(frozen=True, slots=True)
class Choice:
    """What the user looks at: the page that has this figure, and the last ``span`` seconds."""

    figure: Figure
    span: float
    colour: bool


def count_graphs(width: int, height: int) -> tuple[int, int]:
    """Columns and rows; the number of figures is a multiple of their product."""
    rows = max(1, min(3, (height - 2) // HIGH))
    if width < 2 * WIDE + GAP:
        return 1, rows
    return 2, 3 if height - 2 >= 3 * (HIGH - 1) else 1


def choose_figures(figure: Figure, width: int, height: int) -> tuple[Figure, ...]:
    columns, rows = count_graphs(width, height)
    first = FIGURES.index(figure) // (columns * rows) * columns * rows
    return FIGURES[first : first + columns * rows]


def choose_figure(state: ScreenState) -> Figure:
    """The first page. Reads have no past in Prometheus."""
    return Figure.FSYNC if state.view.recorded.get_span(HOUR).value else Figure.READ


def list_spans(state: ScreenState) -> list[float]:
    """Shortest first; the long ones once Prometheus has answered."""
    return sorted({*SPANS, *(STEPS if state.view.recorded.alerts.at is not None else ())})


def choose_span(state: ScreenState, opened: bool) -> float:
    """Prometheus's hour if the user opened the graphs or an alert fires, else the shortest that shows all
    own figures."""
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
        return [muted("No figures yet."), *notes]
    end = ceil(view.now / SHIFT) * SHIFT
    start = end - choice.span
    # Former members follow the present ones, which thus keep their signs.
    every = (*history.series.items(), *past.series.items())
    former = sorted({name for (_, name), one in every if one.points[-1][0] >= start})
    names = [row.member.label for row in state.health.members]
    names += [name for name in former if name not in names]
    events = tuple(event for event in history.join_events(past) if start <= event.at <= end)
    alerts = tuple(one.since for one in view.recorded.list_firing(view.now) if start <= one.since <= end)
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
    """Its firing alerts, oldest first, and why figures are missing."""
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
        note = f"Asking Prometheus for the last {age(max(span, HOUR))}."
    else:
        note = "Prometheus fires no alert about etcd." if not spans else ""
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
        lines.append(muted("Not measured: etcd is asked by etcdctl." if by_etcdctl else "No samples yet."))
    elif width >= NARROWEST and height - len(lines) >= LOWEST:
        lines += draw(_hold_back(graph, state.view.now), width, height - len(lines))
    return [*lines, *[()] * height][:height]


def _hold_back(graph: Graph, now: float) -> Graph:
    """Without the newest points, which still change: drawing for each of them costs three times the CPU."""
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
    """Newest first, because the line may be too short for all."""
    spans: list[Span] = []
    for event in reversed(events):
        clock = time.strftime("%H:%M:%S", time.localtime(event.at))
        spans += [style_event(event), (f" {clock} {clean(describe_event(event), 60)}  ", Role.PLAIN)]
    return tuple(spans) or muted("No election (E) or procedure (P) seen.")


def _pad(line: Line, width: int) -> Line:
    return (*line, (" " * (width - width_of(line)), Role.PLAIN))
