"""Pane with the graphs."""

from itertools import zip_longest
from typing import ClassVar

from textual import events
from textual.binding import BindingType
from textual.content import Content
from textual.strip import Strip
from textual.style import Style

from etcdtui.model.cluster.measurements.history import GraphMetric
from etcdtui.model.cluster.measurements.prometheus_data import HOUR
from etcdtui.text import format_short_duration
from etcdtui.ui import keys
from etcdtui.ui.graphs.grid import (
    GraphOptions,
    choose_first_metric,
    choose_span,
    list_metrics,
    list_page_metrics,
    list_spans,
    render_graphs,
)
from etcdtui.ui.messages import LatencyChosen, SpanChosen
from etcdtui.ui.rendering.ascii import needs_ascii
from etcdtui.ui.rendering.styled_text import Line, Palette, Role, get_palette, to_plain_text, to_strip
from etcdtui.ui.screen_state import ScreenState
from etcdtui.ui.textual_private import CachedWidget

TAB_LABELS = {
    GraphMetric.READ: "Read",
    GraphMetric.FSYNC: "Fsync",
    GraphMetric.COMMIT: "Commit",
    GraphMetric.PEER: "Peers",
    GraphMetric.REQUESTS: "Requests",
    GraphMetric.DATABASE: "Size",
}


class GraphsPane(CachedWidget, can_focus=True):
    """Draws only while it is visible, and repaints only the lines that changed."""

    ALLOW_SELECT = False
    BINDINGS: ClassVar[list[BindingType]] = list(keys.GRAPHS)

    def __init__(self) -> None:
        super().__init__(id="graphs", classes="pane")
        self.display = False
        self._state: ScreenState | None = None
        self._metric: GraphMetric | None = None  # None selects the first metric that has a history
        self._span: float | None = None  # None lets the span grow with the history
        self._highlighted_member = ""
        self._lines: list[Line] = []
        self._border_inputs: object = None

    @property
    def text(self) -> str:
        return "\n".join(to_plain_text(line).rstrip() for line in self._lines)

    def show_graphs(self, state: ScreenState) -> None:
        self._state = state
        self._draw_graphs()

    def highlight_member(self, name: str) -> None:
        """Dim the lines of the other members, or none if ``name`` is empty."""
        if name != self._highlighted_member:
            self._highlighted_member = name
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

    def on_mount(self) -> None:
        self.app.theme_changed_signal.subscribe(self, lambda _: self.call_later(self._draw_graphs))

    def on_click(self, event: events.Click) -> None:
        """Show the graph whose tab was clicked, or the next time range after a click on the title."""
        if metric := event.style.meta.get("metric"):
            self._metric = GraphMetric(metric)
            self._draw_graphs()
        elif event.style.meta.get("span"):
            self.action_cycle_span()

    def on_mouse_scroll_down(self, event: events.MouseScrollDown) -> None:
        event.stop()
        self.action_turn_page(1, wrap=False)

    def on_mouse_scroll_up(self, event: events.MouseScrollUp) -> None:
        event.stop()
        self.action_turn_page(-1, wrap=False)

    def action_turn_page(self, direction: int, wrap: bool = True) -> None:
        if self._state is None:
            return
        metrics = list_metrics(self._state)
        visible_metrics = list_page_metrics(
            self._metric or choose_first_metric(self._state), self.size.width, self.size.height, metrics
        )
        index = metrics.index(visible_metrics[-1 if direction > 0 else 0]) + direction
        if wrap or 0 <= index < len(metrics):
            self._metric = metrics[index % len(metrics)]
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
        options = GraphOptions(
            metric,
            span,
            colour=not (self.app.no_color or needs_ascii()),
            highlighted_member=self._highlighted_member,
        )
        old_lines = self._lines
        self._lines = render_graphs(self._state, options, width, height)
        line_pairs = enumerate(zip_longest(old_lines, self._lines))
        self.refresh_rows([row for row, (before, after) in line_pairs if before != after])
        metrics = list_metrics(self._state)
        visible_metrics = list_page_metrics(metric, width, height, metrics)
        border_inputs = (span, metrics, visible_metrics, get_palette(self))
        if border_inputs != self._border_inputs:  # setting the titles repaints everything
            self._border_inputs = border_inputs
            range_text = (f"last {format_short_duration(span)}", Style.from_meta({"span": span}))
            self.border_title = Content.assemble("5 Graphs · ", range_text)
            self.border_subtitle = _render_tabs(metrics, visible_metrics, get_palette(self))

    def render_line(self, y: int) -> Strip:
        line = self._lines[y] if y < len(self._lines) else ()
        return to_strip(line, self.size.width, get_palette(self), self.rich_style)


def _render_tabs(
    metrics: tuple[GraphMetric, ...], visible_metrics: tuple[GraphMetric, ...], palette: Palette
) -> Content:
    """Render a tab for each graph and highlight the visible ones. There are no tabs if all are visible."""
    if visible_metrics == metrics:
        return Content()
    tabs = []
    for metric in metrics:
        look = palette[Role.ACTIVE_TAB if metric in visible_metrics else Role.MUTED]
        style = Style.from_rich_style(look) + Style.from_meta({"metric": metric.value})
        tabs.append(Content.assemble((f" {TAB_LABELS[metric]} ", style)))
    return Content.assemble(("│", Style.from_rich_style(palette[Role.GRID]))).join(tabs)
