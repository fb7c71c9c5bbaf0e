"""Pane with the graphs."""

from __future__ import annotations

from typing import ClassVar

from textual import events
from textual.binding import BindingType
from textual.geometry import Region
from textual.strip import Strip
from textual.widget import Widget

from etcdtui.model.cluster.measurements.history import GraphMetric
from etcdtui.model.cluster.measurements.prometheus_data import HOUR
from etcdtui.text import format_duration
from etcdtui.ui import keys
from etcdtui.ui.graphs.grid import (
    METRICS,
    GraphOptions,
    choose_first_metric,
    choose_span,
    list_page_metrics,
    list_spans,
    render_graphs,
)
from etcdtui.ui.messages import LatencyChosen, SpanChosen
from etcdtui.ui.rendering.ascii import needs_ascii
from etcdtui.ui.rendering.styled_text import Line, get_palette, to_plain_text, to_strip
from etcdtui.ui.screen_state import ScreenState


class GraphsPane(Widget, can_focus=True):
    """Draws only while it is visible, and repaints only the lines that changed."""

    ALLOW_SELECT = False
    BINDINGS: ClassVar[list[BindingType]] = list(keys.GRAPHS)

    def __init__(self) -> None:
        super().__init__(id="graphs", classes="pane")
        self.display = False
        self._state: ScreenState | None = None
        self._metric: GraphMetric | None = None  # None selects the first metric that has a history
        self._span: float | None = None  # None lets the span grow with the history
        self._lines: list[Line] = []

    @property
    def text(self) -> str:
        return "\n".join(to_plain_text(line).rstrip() for line in self._lines)

    def show_graphs(self, state: ScreenState) -> None:
        self._state = state
        self._draw_graphs()

    def on_resize(self, event: events.Resize) -> None:
        self._draw_graphs()

    def on_show(self) -> None:
        self.post_message(SpanChosen(self._span or HOUR))
        self._draw_graphs()

    def on_hide(self) -> None:
        self.post_message(SpanChosen(0))

    def watch_has_focus(self, _has_focus: bool) -> None:
        super().watch_has_focus(_has_focus)
        self._draw_graphs()

    def action_turn_page(self, pages: int) -> None:
        if self._state is not None:
            visible_metrics = list_page_metrics(self._metric or choose_first_metric(self._state), *self.size)
            page_start = METRICS.index(visible_metrics[0])
            new_page_start = (page_start + pages * len(visible_metrics)) % len(METRICS)
            self._metric = METRICS[new_page_start]
            self._draw_graphs()

    def action_cycle_span(self) -> None:
        if self._state is not None:
            spans = list_spans(self._state)
            current_span = self._span or choose_span(self._state, self.has_focus)
            self._span = next((span for span in spans if span > current_span), spans[0])
            self.post_message(SpanChosen(self._span))
            self._draw_graphs()

    def action_explain(self) -> None:
        self.post_message(LatencyChosen())

    def _draw_graphs(self) -> None:
        """Render the graphs, repaint the lines that changed, and update the titles in the border."""
        width, height = self.size
        if self._state is None or not self.display or not width:
            return
        span = self._span or choose_span(self._state, self.has_focus)
        metric = self._metric or choose_first_metric(self._state)
        options = GraphOptions(metric, span, colour=not (self.app.no_color or needs_ascii()))
        old_lines = self._lines
        self._lines = render_graphs(self._state, options, width, height)
        for row in range(height):
            if old_lines[row : row + 1] != self._lines[row : row + 1]:  # slices, as either may be shorter
                self.refresh(Region(0, row, width, 1))
        visible_metrics = list_page_metrics(metric, width, height)
        pages = " ".join(f"({name})" if name in visible_metrics else name for name in METRICS)
        title = f"5 Graphs (last {format_duration(span)})"
        subtitle = "" if visible_metrics == METRICS else pages
        if (title, subtitle) != (self.border_title, self.border_subtitle):  # setting them repaints everything
            self.border_title = title
            self.border_subtitle = subtitle

    def render_line(self, y: int) -> Strip:
        line = self._lines[y] if y < len(self._lines) else ()
        return to_strip(line, self.size.width, get_palette(self), self.rich_style)
