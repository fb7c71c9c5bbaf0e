"""A widget of one or a few lines, as high as its content."""

from collections.abc import Callable, Sequence
from typing import Any

from textual import events
from textual.strip import Strip

from etcdtui.ui.rendering.styled_text import Line, get_palette, to_strip, wrap_line
from etcdtui.ui.textual_private import CachedWidget

LineBuilder = Callable[[int], list[Line]]


class Bar(CachedWidget):
    """Shows lines that are built for the available width. It is hidden while it has no lines."""

    ALLOW_SELECT = False
    DEFAULT_CSS = """
    Bar { height: 1; }
    """

    def __init__(self, *, max_lines: int = 3, **kwargs: Any) -> None:
        super().__init__(**kwargs)
        self._max_lines = max_lines
        self._builder: LineBuilder | None = None
        self._lines: list[Line] = []
        self._is_built = False

    @property
    def lines(self) -> list[Line]:
        return self._lines

    def set_builder(self, builder: LineBuilder) -> None:
        self._builder = builder
        self._rebuild_lines()

    def set_line(self, line: Line) -> None:
        """Show one line, wrapped if it is too long. An empty line hides the bar."""
        self.set_lines([line] if line else [])

    def set_lines(self, lines: Sequence[Line], indent: int = 2) -> None:
        self.set_builder(lambda width: [part for line in lines for part in wrap_line(line, width, indent)])

    def on_resize(self, event: events.Resize) -> None:
        self._rebuild_lines()

    def _rebuild_lines(self) -> None:
        # A hidden bar has no width; all bars are as wide as the screen.
        width = self.content_size.width or self.app.size.width - self.gutter.width
        if self._builder is None or not width:
            return
        lines = self._builder(width)[: self._max_lines]
        if lines == self._lines and self._is_built:
            return
        if len(lines) != len(self._lines) or not self._is_built:
            self.display = bool(lines)
            self.styles.height = max(1, len(lines))
            self.refresh()
        else:
            self.refresh_rows([row for row, line in enumerate(lines) if line != self._lines[row]])
        self._lines, self._is_built = lines, True

    def render_line(self, y: int) -> Strip:
        base_style, width = self.rich_style, self.size.width
        if y >= len(self._lines):
            return Strip.blank(width, base_style)
        return to_strip(self._lines[y], width, get_palette(self), base_style)
