"""A list whose items may take several lines."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from rich.style import Style
from textual import events

from etcdtui.ui.rendering.styled_text import Paragraph, join_commands, muted_line, to_plain_text
from etcdtui.ui.widgets.cursor_view import CursorView
from etcdtui.ui.widgets.wrapped import WrappedView

NO_ITEM_INDEX = -2  # for the text of an empty list, which never has the cursor


@dataclass(frozen=True, slots=True)
class ListEntry:
    """One entry with its paragraphs."""

    key: str
    paragraphs: tuple[Paragraph, ...]


class ItemList(WrappedView, CursorView):
    """A list of items with a cursor.

    With ``stick_to_top``, a cursor on the first item stays at the top when another item becomes the first.
    """

    def __init__(self, *, empty: str = "", stick_to_top: bool = False, **kwargs: Any) -> None:
        super().__init__(**kwargs)
        self.stick_to_top = stick_to_top
        self._empty_paragraphs = (Paragraph(muted_line(empty)),) if empty else ()
        self.items: tuple[ListEntry, ...] = ()
        self._item_indexes: tuple[int, ...] = (NO_ITEM_INDEX,)  # the item that each paragraph belongs to
        self._previous_height = 0  # before the last resize
        self.set_paragraphs(self._empty_paragraphs)

    @property
    def current(self) -> ListEntry | None:
        return self.items[self.cursor] if self.items else None

    def set_empty_text(self, text: str) -> None:
        """Set the text that is shown while there are no items."""
        self._empty_paragraphs = (Paragraph(muted_line(text)),)
        if not self.items:
            self.set_paragraphs(self._empty_paragraphs)

    def set_items(self, items: Sequence[ListEntry]) -> None:
        """Replace the items. The cursor stays on its item, and stays in view if it was visible."""
        new_items = tuple(items)
        if new_items == self.items:
            return
        previous_index = self.cursor
        was_visible = self._is_selection_visible()
        self.items = new_items
        if self.stick_to_top and previous_index <= 0:
            self.cursor_key = None
        self.set_keys([item.key for item in new_items], previous_index)
        item_indexes = tuple(index for index, item in enumerate(new_items) for _ in item.paragraphs)
        self._item_indexes = item_indexes or (NO_ITEM_INDEX,)
        paragraphs = [paragraph for item in new_items for paragraph in item.paragraphs]
        self.set_paragraphs(paragraphs or self._empty_paragraphs)
        if was_visible:
            # Items above it may have grown.
            self.call_after_refresh(self.scroll_to_cursor)
        self.refresh()

    def move_cursor_to(self, key: str) -> None:
        """Move the cursor without posting a message."""
        if key != self.cursor_key:
            self.cursor_key = key
            self.scroll_to_cursor()

    def get_selected_text(self) -> str:
        item = self.current
        paragraphs = item.paragraphs if item else ()
        return join_commands(paragraphs) or "\n".join(
            to_plain_text(paragraph.line) for paragraph in paragraphs
        )

    def on_click(self, event: events.Click) -> None:
        row = event.get_content_offset_capture(self).y + self.scroll_offset.y
        if self.items and 0 <= row < len(self._wrapped_lines):
            paragraph_index, _ = self._wrapped_lines[row]
            self.handle_click_at(self._item_indexes[paragraph_index])

    def show_cursor_move(self, previous_index: int) -> None:
        self.scroll_to_cursor()

    def get_paragraph_style(self, paragraph: int) -> Style:
        return self.cursor_style if self._item_indexes[paragraph] == self.cursor else self.rich_style

    def on_resize(self, event: events.Resize) -> None:
        # The previous height counts, because content below the list may have grown.
        was_visible = self._is_selection_visible(self._previous_height)
        super().on_resize(event)
        self._previous_height = event.size.height
        if was_visible:
            self.call_after_refresh(self.scroll_to_cursor)

    def _find_selected_rows(self) -> list[int]:
        """Return the row numbers of the selected item's lines."""
        return [
            row
            for row, (paragraph_index, _) in enumerate(self._wrapped_lines)
            if self._item_indexes[paragraph_index] == self.cursor
        ]

    def _is_selection_visible(self, height: int | None = None) -> bool:
        """Return whether the selected item is visible, which means that the user has not scrolled away."""
        rows = self._find_selected_rows()
        top = self.scroll_offset.y
        if height is None:
            height = self.size.height
        return bool(rows) and top <= rows[0] < top + height

    def scroll_to_cursor(self) -> None:
        rows = self._find_selected_rows()
        height = self.size.height
        if rows and height:
            top = self.scroll_offset.y
            if rows[0] < top:
                self.scroll_to(y=rows[0], animate=False)
            elif rows[-1] >= top + height:
                self.scroll_to(y=min(rows[0], rows[-1] - height + 1), animate=False)
        self.refresh()
