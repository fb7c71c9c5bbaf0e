"""A list whose items may take several lines."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from rich.style import Style
from textual import events

from etcdtui.ui.rendering.styled_text import Paragraph, as_text, muted
from etcdtui.ui.widgets.cursor_view import CursorView
from etcdtui.ui.widgets.wrapped import Wrapped

NOWHERE = -2  # for the text of an empty list, which never has the cursor


@dataclass(frozen=True, slots=True)
class Item:
    """One entry with its paragraphs."""

    key: str
    paragraphs: tuple[Paragraph, ...]


class Listing(Wrapped, CursorView):
    """A list of items with a cursor.

    With ``stick_to_top``, a cursor on the first item stays at the top when another item becomes the first.
    """

    def __init__(self, *, empty: str = "", top_first: bool = False, **named: Any) -> None:
        super().__init__(**named)
        self._top_first = top_first
        self._empty = (Paragraph(muted(empty)),) if empty else ()
        self.items: tuple[Item, ...] = ()
        self._place_of: tuple[int, ...] = (NOWHERE,)  # the item that each paragraph belongs to
        self._height = 0  # before the last resize
        self.set_paragraphs(self._empty)

    @property
    def current(self) -> Item | None:
        return self.items[self.cursor] if self.items else None

    def set_items(self, items: Sequence[Item]) -> None:
        new = tuple(items)
        if new == self.items:
            return
        place, seen = self.cursor, self._in_sight()
        self.items = new
        if self._top_first and place <= 0:
            self.cursor_key = None
        self.set_keys([item.key for item in new], place)
        self._place_of = tuple(place for place, item in enumerate(new) for _ in item.paragraphs) or (NOWHERE,)
        self.set_paragraphs([p for item in new for p in item.paragraphs] or self._empty)
        if seen:
            # Items above it may have grown.
            self.call_after_refresh(self.reveal)
        self.refresh()

    def point_at(self, key: str) -> None:
        """Move the cursor without posting a message."""
        if key != self.cursor_key:
            self.cursor_key = key
            self.reveal()

    def current_text(self) -> str:
        item = self.current
        return "\n".join(as_text(p.line) for p in item.paragraphs) if item else ""

    def on_click(self, event: events.Click) -> None:
        row = event.get_content_offset_capture(self).y + self.scroll_offset.y
        if self.items and 0 <= row < len(self._wrapped):
            self.click_on(self._place_of[self._wrapped[row][0]])

    def show_move(self, before: int) -> None:
        self.reveal()

    def base_of(self, paragraph: int) -> Style:
        return self.cursor_style if self._place_of[paragraph] == self.cursor else self.rich_style

    def on_resize(self, event: events.Resize) -> None:
        # The previous height counts, because content below the list may have grown.
        seen = self._in_sight(self._height)
        super().on_resize(event)
        self._height = event.size.height
        if seen:
            self.call_after_refresh(self.reveal)

    def _rows(self) -> list[int]:
        """Return the row numbers of the selected item's lines."""
        return [row for row, (number, _) in enumerate(self._wrapped) if self._place_of[number] == self.cursor]

    def _in_sight(self, height: int | None = None) -> bool:
        """Return whether the selected item is visible, which means that the user has not scrolled away."""
        rows, top = self._rows(), self.scroll_offset.y
        return bool(rows) and top <= rows[0] < top + (self.size.height if height is None else height)

    def reveal(self) -> None:
        rows = self._rows()
        height = self.size.height
        if rows and height:
            top = self.scroll_offset.y
            if rows[0] < top:
                self.scroll_to(y=rows[0], animate=False)
            elif rows[-1] >= top + height:
                self.scroll_to(y=min(rows[0], rows[-1] - height + 1), animate=False)
        self.refresh()
