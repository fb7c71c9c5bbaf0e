"""Paragraphs wrapped to the available width, with scrolling."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any

from rich.style import Style
from textual import events
from textual.geometry import Size
from textual.scroll_view import ScrollView
from textual.strip import Strip

from etcdtui.ui.rendering.styled_text import Line, Paragraph, as_text, palette_of, to_strip, wrap
from etcdtui.ui.textual_private import refresh_scrollbars


class Wrapped(ScrollView, can_focus=True):
    """Base class of text and lists. Repaints only what changed."""

    ALLOW_SELECT = False
    DEFAULT_CSS = """
    WrappedView { height: 1fr; overflow-x: hidden; overflow-y: auto; scrollbar-size-vertical: 1; }
    """

    def __init__(self, **named: Any) -> None:
        super().__init__(**named)
        self._paragraphs: tuple[Paragraph, ...] = ()
        self._wrapped: list[tuple[int, Line]] = []  # (number of the paragraph, line)
        self._width = 0

    @property
    def paragraphs(self) -> tuple[Paragraph, ...]:
        return self._paragraphs

    @property
    def text(self) -> str:
        """The whole text, for the clipboard."""
        return "\n".join(as_text(p.line) for p in self._paragraphs)

    def set_paragraphs(self, paragraphs: Sequence[Paragraph]) -> None:
        new = tuple(paragraphs)
        if new != self._paragraphs:
            self._paragraphs = new
            self._rewrap()

    def base_of(self, paragraph: int) -> Style:
        """Return the background style of the paragraph with this index."""
        return self.rich_style

    def height_for(self, width: int) -> int:
        """Return the number of lines that the text needs at this width."""
        return sum(len(wrap(p.line, width, p.indent)) for p in self._paragraphs)

    def on_mount(self) -> None:
        # A scrollbar that comes or goes changes the width without a resize event.
        self.watch(self, "show_vertical_scrollbar", self._scrollbar_changed, init=False)

    def _scrollbar_changed(self) -> None:
        self.call_after_refresh(self.width_changed)

    def on_resize(self, event: events.Resize) -> None:
        self.width_changed()

    def width_changed(self) -> None:
        if self.scrollable_content_region.width != self._width:
            self._rewrap()

    def _rewrap(self) -> None:
        # The width with a scrollbar is known only after layout. A hidden widget has
        # no width, so it keeps its last one.
        self._width = width = self.scrollable_content_region.width or self.size.width or self._width
        if not width:
            return
        old = self._wrapped
        self._wrapped = self._lines_at(width)
        height = self.size.height
        if height and len(self._wrapped) > height and not self.show_vertical_scrollbar:
            # The scrollbar appears with the next layout; until then it would hide the ends of lines.
            self._width = width = width - self.styles.scrollbar_size_vertical
            self._wrapped = self._lines_at(width)
        if len(old) == len(self._wrapped):
            for row, (before, after) in enumerate(zip(old, self._wrapped, strict=True)):
                if before != after:
                    self.refresh_line(row)
        else:
            self.virtual_size = Size(width, len(self._wrapped))
            refresh_scrollbars(self)
            self.refresh()
            self.lines_changed()

    def _lines_at(self, width: int) -> list[tuple[int, Line]]:
        return [
            (number, part)
            for number, paragraph in enumerate(self._paragraphs)
            for part in wrap(paragraph.line, width, paragraph.indent)
        ]

    def lines_changed(self) -> None:
        """React to a change in the number of lines. Subclasses override this."""

    def notify_style_update(self) -> None:
        super().notify_style_update()
        self.refresh()

    def render_line(self, y: int) -> Strip:
        row, width = y + self.scroll_offset.y, self.size.width
        if row >= len(self._wrapped):
            return Strip.blank(width, self.rich_style)
        number, line = self._wrapped[row]
        return to_strip(line, width, palette_of(self), self.base_of(number))
