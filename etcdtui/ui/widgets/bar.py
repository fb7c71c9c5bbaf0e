"""A widget of one or a few lines, as high as its content."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any

from textual import events
from textual.strip import Strip
from textual.widget import Widget

from etcdtui.ui.rendering.styled_text import Line, palette_of, to_strip, wrap

Builder = Callable[[int], list[Line]]


class Bar(Widget):
    """Shows lines that are built for the available width. It is hidden while it has no lines."""

    ALLOW_SELECT = False
    DEFAULT_CSS = """
    Bar { height: 1; }
    """

    def __init__(self, *, most: int = 3, **named: Any) -> None:
        super().__init__(**named)
        self._most = most
        self._builder: Builder | None = None
        self._lines: list[Line] = []
        self._built = False

    @property
    def lines(self) -> list[Line]:
        return self._lines

    def set_builder(self, builder: Builder) -> None:
        self._builder = builder
        self._build()

    def set_line(self, line: Line) -> None:
        """Show one line, wrapped if it is too long. An empty line hides the bar."""
        self.set_lines([line] if line else [])

    def set_lines(self, lines: Sequence[Line], indent: int = 2) -> None:
        self.set_builder(lambda width: [part for line in lines for part in wrap(line, width, indent)])

    def on_resize(self, event: events.Resize) -> None:
        self._build()

    def notify_style_update(self) -> None:
        super().notify_style_update()
        self.refresh()

    def _build(self) -> None:
        # A hidden bar has no width; all bars are as wide as the screen.
        width = self.content_size.width or self.app.size.width - self.gutter.width
        if self._builder is None or not width:
            return
        lines = self._builder(width)[: self._most]
        if lines == self._lines and self._built:
            return
        if len(lines) != len(self._lines) or not self._built:
            self.display = bool(lines)
            self.styles.height = max(1, len(lines))
        self._lines, self._built = lines, True
        self.refresh()

    def render_line(self, y: int) -> Strip:
        base, width = self.rich_style, self.size.width
        if y >= len(self._lines):
            return Strip.blank(width, base)
        return to_strip(self._lines[y], width, palette_of(self), base)
