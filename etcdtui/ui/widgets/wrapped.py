"""Paragraphs wrapped to the available width, with scrolling."""

from collections.abc import Sequence
from typing import Any

from rich.style import Style
from textual import events
from textual.geometry import Size
from textual.scroll_view import ScrollView
from textual.strip import Strip

from etcdtui.ui.rendering.styled_text import Line, Paragraph, get_palette, to_plain_text, to_strip, wrap_line
from etcdtui.ui.textual_private import CachedWidget, refresh_scrollbars


class WrappedView(ScrollView, CachedWidget, can_focus=True):
    """Base class of text and lists. Repaints only what changed."""

    ALLOW_SELECT = False
    DEFAULT_CSS = """
    WrappedView { height: 1fr; overflow-x: hidden; overflow-y: auto; scrollbar-size-vertical: 1; }
    """

    def __init__(self, **kwargs: Any) -> None:
        super().__init__(**kwargs)
        self._paragraphs: tuple[Paragraph, ...] = ()
        self._wrapped_lines: list[tuple[int, Line]] = []  # (number of the paragraph, line)
        self._wrap_width = 0

    @property
    def paragraphs(self) -> tuple[Paragraph, ...]:
        return self._paragraphs

    @property
    def text(self) -> str:
        """The whole text, for the clipboard."""
        return "\n".join(to_plain_text(paragraph.line) for paragraph in self._paragraphs)

    def set_paragraphs(self, paragraphs: Sequence[Paragraph]) -> None:
        new_paragraphs = tuple(paragraphs)
        if new_paragraphs != self._paragraphs:
            self._paragraphs = new_paragraphs
            self._rewrap()

    def get_paragraph_style(self, paragraph: int) -> Style:
        """Return the background style of the paragraph with this index."""
        return self.rich_style

    def measure_height(self, width: int) -> int:
        """Return the number of lines that the text needs at this width."""
        return sum(len(wrap_line(paragraph.line, width, paragraph.indent)) for paragraph in self._paragraphs)

    def on_mount(self) -> None:
        # A scrollbar that comes or goes changes the width without a resize event.
        self.watch(self, "show_vertical_scrollbar", self._handle_scrollbar_change, init=False)

    def _handle_scrollbar_change(self) -> None:
        self.call_after_refresh(self.rewrap_if_width_changed)

    def on_resize(self, event: events.Resize) -> None:
        self.rewrap_if_width_changed()

    def rewrap_if_width_changed(self) -> None:
        if self.scrollable_content_region.width != self._wrap_width:
            self._rewrap()

    def _rewrap(self) -> None:
        """Wrap the paragraphs to the current width, and repaint the lines that changed."""
        # The width with a scrollbar is known only after layout. A hidden widget has
        # no width, so it keeps its last one.
        self._wrap_width = width = self.scrollable_content_region.width or self.size.width or self._wrap_width
        if not width:
            return
        old_lines = self._wrapped_lines
        self._wrapped_lines = self._wrap_paragraphs(width)
        height = self.size.height
        if height and len(self._wrapped_lines) > height and not self.show_vertical_scrollbar:
            # The scrollbar appears with the next layout; until then it would hide the ends of lines.
            self._wrap_width = width = width - self.styles.scrollbar_size_vertical
            self._wrapped_lines = self._wrap_paragraphs(width)
        if len(old_lines) == len(self._wrapped_lines):
            self.refresh_rows([row for row, line in enumerate(self._wrapped_lines) if line != old_lines[row]])
        else:
            self._set_text_size(Size(width, len(self._wrapped_lines)))
            self.refresh()
            self.handle_line_count_change()

    def _set_text_size(self, size: Size) -> None:
        if self.styles.auto_dimensions or max(size.height, self.virtual_size.height) > self.size.height:
            self.virtual_size = size
        else:  # nothing moves or scrolls, so the screen needs no new layout
            self.set_reactive(ScrollView.virtual_size, size)
        refresh_scrollbars(self)

    def _wrap_paragraphs(self, width: int) -> list[tuple[int, Line]]:
        return [
            (paragraph_index, part)
            for paragraph_index, paragraph in enumerate(self._paragraphs)
            for part in wrap_line(paragraph.line, width, paragraph.indent)
        ]

    def handle_line_count_change(self) -> None:
        """React to a change in the number of lines. Subclasses override this."""

    def render_line(self, y: int) -> Strip:
        row, width = y + self.scroll_offset.y, self.size.width
        if row >= len(self._wrapped_lines):
            return Strip.blank(width, self.rich_style)
        paragraph_index, line = self._wrapped_lines[row]
        return to_strip(line, width, get_palette(self), self.get_paragraph_style(paragraph_index))
