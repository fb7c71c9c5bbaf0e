"""Base class of tables and lists, with a cursor that follows its entry when the entries move."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar

from rich.style import Style
from textual.binding import Binding, BindingType
from textual.message import Message
from textual.scroll_view import ScrollView

from etcdtui.ui.rendering.styled_text import palette_of


class CursorView(ScrollView, can_focus=True):
    """A view with a cursor. Subclasses keep the keys of the visible entries in ``keys``, in order."""

    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("up,k", "step(-1)", "Up", show=False),
        Binding("down,j", "step(1)", "Down", show=False),
        Binding("home,g", "step(-1000000)", "Top", show=False),
        Binding("end,G", "step(1000000)", "Bottom", show=False),
        Binding("enter", "choose", "Details", show=True),
    ]

    @dataclass
    class Chosen(Message):
        key: str

    class Moved(Message):
        """The user moved the cursor."""

    keys: Sequence[str] = ()
    cursor_key: str | None = None

    def show_move(self, before: int) -> None:
        """Scroll to the cursor and repaint, after it has moved from ``previous_index``."""
        raise NotImplementedError

    @property
    def cursor(self) -> int:
        """The index of the cursor, or -1 if there are no entries."""
        try:
            return self.keys.index(self.cursor_key)
        except ValueError:
            return 0 if self.keys else -1

    @property
    def cursor_style(self) -> Style:
        styles = palette_of(self)
        return self.rich_style + (styles.cursor if self.has_focus else styles.cursor_away)

    def set_keys(self, keys: Sequence[str], place: int) -> None:
        """Replace the keys. The cursor stays on its entry, or moves to ``fallback_index`` if that is gone."""
        self.keys = keys
        if keys and self.cursor_key not in keys:
            self.cursor_key = keys[min(max(place, 0), len(keys) - 1)]

    def action_step(self, by: int) -> None:
        if self.keys:
            before = self.cursor
            self.cursor_key = self.keys[max(0, min(len(self.keys) - 1, before + by))]
            self.show_move(before)
            self.post_message(self.Moved())

    def action_choose(self) -> None:
        if self.keys:
            self.post_message(self.Chosen(self.keys[self.cursor]))

    def click_on(self, place: int) -> None:
        """Move the cursor to the clicked entry, or choose the entry if the cursor is already on it."""
        if place == self.cursor:
            self.action_choose()
        else:
            self.action_step(place - self.cursor)

    def on_focus(self) -> None:
        self.refresh()

    def on_blur(self) -> None:
        self.refresh()
