"""Base class of tables and lists, with a cursor that follows its entry when the entries move."""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar

from rich.style import Style
from textual import events
from textual.binding import Binding, BindingType
from textual.message import Message
from textual.scroll_view import ScrollView

from etcdtui.ui.rendering.styled_text import get_palette
from etcdtui.ui.textual_private import CachedWidget


class CursorView(ScrollView, CachedWidget, can_focus=True):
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
    _had_focus_before_click = True

    def show_cursor_move(self, previous_index: int) -> None:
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
        styles = get_palette(self)
        return self.rich_style + (styles.cursor if self.has_focus else styles.unfocused_cursor)

    def set_keys(self, keys: Sequence[str], fallback_index: int) -> None:
        """Replace the keys. The cursor stays on its entry, or moves to ``fallback_index`` if that is gone."""
        self.keys = keys
        if keys and self.cursor_key not in keys:
            self.cursor_key = keys[min(max(fallback_index, 0), len(keys) - 1)]

    def action_step(self, distance: int) -> None:
        if self.keys:
            previous_index = self.cursor
            self.cursor_key = self.keys[max(0, min(len(self.keys) - 1, previous_index + distance))]
            self.show_cursor_move(previous_index)
            self.post_message(self.Moved())

    def action_choose(self) -> None:
        if self.keys:
            self.post_message(self.Chosen(self.keys[self.cursor]))

    def focus_on_click(self) -> bool:
        """Textual calls this before a click moves the focus here."""
        self._had_focus_before_click = self.has_focus
        return super().focus_on_click()

    def handle_click_at(self, index: int) -> None:
        """Move the cursor to the clicked entry, or choose the entry if it was already selected."""
        if index == self.cursor and self._had_focus_before_click:
            self.action_choose()
        else:
            self.action_step(index - self.cursor)

    def on_mouse_scroll_down(self, event: events.MouseScrollDown) -> None:
        self._step_with_wheel(event, 1)

    def on_mouse_scroll_up(self, event: events.MouseScrollUp) -> None:
        self._step_with_wheel(event, -1)

    def _step_with_wheel(self, event: events.MouseEvent, distance: int) -> None:
        """Move the cursor if there is nothing to scroll. Otherwise Textual scrolls the view."""
        if not self.max_scroll_y:
            event.stop()
            if self.keys and self.focusable:
                self.screen.set_focus(self, scroll_visible=False)  # keys must act on the row that it selects
            self.action_step(distance)
