"""What tables and lists share: a cursor that stays on its entry, not on its position."""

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
    """Subclasses keep ``keys``, those of the shown entries in order."""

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
        """Scroll to the cursor, which was at this position, and repaint."""
        raise NotImplementedError

    @property
    def cursor(self) -> int:
        """Position of the cursor; -1 without entries."""
        try:
            return self.keys.index(self.cursor_key)
        except ValueError:
            return 0 if self.keys else -1

    @property
    def cursor_style(self) -> Style:
        styles = palette_of(self)
        return self.rich_style + (styles.cursor if self.has_focus else styles.cursor_away)

    def set_keys(self, keys: Sequence[str], place: int) -> None:
        """The cursor stays on its entry, or goes to this position if the entry is gone."""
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
        """The first click moves the cursor; only the second one chooses."""
        if place == self.cursor:
            self.action_choose()
        else:
            self.action_step(place - self.cursor)

    def on_focus(self) -> None:
        self.refresh()

    def on_blur(self) -> None:
        self.refresh()
