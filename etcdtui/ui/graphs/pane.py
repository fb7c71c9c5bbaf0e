"""Pane with the graphs."""

from __future__ import annotations

from typing import ClassVar

from textual import events
from textual.binding import BindingType
from textual.geometry import Region
from textual.strip import Strip
from textual.widget import Widget

from etcdtui.model.cluster.measurements.history import Figure
from etcdtui.model.cluster.measurements.recorded import HOUR
from etcdtui.text import age
from etcdtui.ui import bindings
from etcdtui.ui.graphs.sheet import (
    FIGURES,
    Choice,
    choose_figure,
    choose_figures,
    choose_span,
    list_spans,
    render,
)
from etcdtui.ui.messages import LatencyChosen, SpanChosen
from etcdtui.ui.rendering.ascii import needs_ascii
from etcdtui.ui.rendering.styled_text import Line, as_text, palette_of, to_strip
from etcdtui.ui.screen_state import ScreenState


class GraphsPane(Widget, can_focus=True):
    """Draws only while it is visible, and repaints only the lines that changed."""

    ALLOW_SELECT = False
    BINDINGS: ClassVar[list[BindingType]] = list(bindings.GRAPHS)

    def __init__(self) -> None:
        super().__init__(id="graphs", classes="pane")
        self.display = False
        self._state: ScreenState | None = None
        self._figure: Figure | None = None  # None selects the first metric that has a history
        self._span: float | None = None  # None lets the span grow with the history
        self._lines: list[Line] = []

    @property
    def text(self) -> str:
        return "\n".join(as_text(line).rstrip() for line in self._lines)

    def show(self, state: ScreenState) -> None:
        self._state = state
        self._draw()

    def on_resize(self, event: events.Resize) -> None:
        self._draw()

    def on_show(self) -> None:
        self.post_message(SpanChosen(self._span or HOUR))
        self._draw()

    def on_hide(self) -> None:
        self.post_message(SpanChosen(0))

    def watch_has_focus(self, _has_focus: bool) -> None:
        super().watch_has_focus(_has_focus)
        self._draw()

    def action_turn(self, pages: int) -> None:
        if self._state is not None:
            shown = choose_figures(self._figure or choose_figure(self._state), *self.size)
            self._figure = FIGURES[(FIGURES.index(shown[0]) + pages * len(shown)) % len(FIGURES)]
            self._draw()

    def action_span(self) -> None:
        if self._state is not None:
            spans = list_spans(self._state)
            shown = self._span or choose_span(self._state, self.has_focus)
            self._span = next((span for span in spans if span > shown), spans[0])
            self.post_message(SpanChosen(self._span))
            self._draw()

    def action_explain(self) -> None:
        self.post_message(LatencyChosen())

    def _draw(self) -> None:
        width, height = self.size
        if self._state is None or not self.display or not width:
            return
        span = self._span or choose_span(self._state, self.has_focus)
        figure = self._figure or choose_figure(self._state)
        choice = Choice(figure, span, colour=not (self.app.no_color or needs_ascii()))
        old, self._lines = self._lines, render(self._state, choice, width, height)
        for row in range(height):
            if old[row : row + 1] != self._lines[row : row + 1]:
                self.refresh(Region(0, row, width, 1))
        shown = choose_figures(figure, width, height)
        pages = " ".join(f"({one})" if one in shown else one for one in FIGURES)
        titles = f"5 Graphs (last {age(span)})", "" if shown == FIGURES else pages
        if titles != (self.border_title, self.border_subtitle):  # setting them repaints everything
            self.border_title, self.border_subtitle = titles

    def render_line(self, y: int) -> Strip:
        line = self._lines[y] if y < len(self._lines) else ()
        return to_strip(line, self.size.width, palette_of(self), self.rich_style)
