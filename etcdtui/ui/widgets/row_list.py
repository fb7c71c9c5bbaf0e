"""Base class of lists that can be very long. The cursor is an index, and only visible rows are rendered."""

from typing import ClassVar

from rich.cells import cell_len, set_cell_size
from textual import events
from textual.binding import Binding, BindingType
from textual.geometry import Region, Size
from textual.message import Message
from textual.scroll_view import ScrollView
from textual.strip import Strip

from etcdtui.ui.rendering.styled_text import Line, Role, Span, measure_width
from etcdtui.ui.textual_private import CachedWidget, refresh_scrollbars

_WHEEL_ROWS = 3


class RowList(ScrollView, CachedWidget, can_focus=True, inherit_bindings=False):
    """Handles the cursor, the keys and the mouse. Subclasses call ``set_row_count`` and render the lines."""

    ALLOW_SELECT = False
    DEFAULT_CSS = """
    RowList { height: 1fr; overflow-x: hidden; overflow-y: scroll; scrollbar-size-vertical: 1; }
    """
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("up,k", "step(-1)", "Up", show=False),
        Binding("down,j", "step(1)", "Down", show=False),
        Binding("pageup,ctrl+b", "page(-1)", "Page up", show=False),
        Binding("pagedown,ctrl+f,space", "page(1)", "Page down", show=False),
        Binding("home,g", "go_to_start", "Top", show=False),
        Binding("end,G", "go_to_end", "Bottom", show=False),
    ]

    class CursorMoved(Message):
        """The cursor was moved."""

    class RowChosen(Message):
        """The row under the cursor was clicked."""

    def __init__(self) -> None:
        super().__init__()
        self.cursor = 0
        self.row_count = 0
        self.line_width = 0

    def set_row_count(self, count: int) -> None:
        self.row_count = count
        if self.virtual_size.height != count:
            # Without the reactive's layout of the whole screen, which would delay keys.
            self.set_reactive(ScrollView.virtual_size, Size(0, count))
            refresh_scrollbars(self)
            self.vertical_scrollbar.window_virtual_size = count

    def move_to(self, index: int, *, centre: bool = False) -> None:
        """Move the cursor to a row, and scroll it into view."""
        if not self.row_count:
            return
        previous, self.cursor = self.cursor, max(0, min(index, self.row_count - 1))
        top, height = self.scroll_offset.y, self.size.height
        if not top <= self.cursor < top + height:
            nearest_top = self.cursor if self.cursor < top else self.cursor - height + 1
            self.scroll_to_row(self.cursor - height // 2 if centre else nearest_top)
        if self.cursor != previous:
            self.refresh_line(previous)
            self.refresh_line(self.cursor)
        self.post_message(self.CursorMoved())

    def scroll_to_row(self, top: int) -> None:
        self.scroll_to(y=max(0, top), animate=False, immediate=True, force=True)

    def action_step(self, distance: int) -> None:
        if distance > 0 and self.cursor + distance >= self.row_count:
            self.action_go_to_end()
        else:
            self.move_to(self.cursor + distance)

    def action_page(self, direction: int) -> None:
        distance = direction * max(1, self.size.height - 1)
        self.scroll_to_row(self.scroll_offset.y + distance)
        self.action_step(distance)

    def action_go_to_start(self) -> None:
        self.move_to(0)

    def action_go_to_end(self) -> None:
        self.move_to(self.row_count - 1)

    def on_click(self, event: events.Click) -> None:
        index = self.scroll_offset.y + event.y
        if index == self.cursor:
            self.post_message(self.RowChosen())
        elif index < self.row_count:
            self.move_to(index)

    def on_mouse_scroll_up(self, event: events.MouseScrollUp) -> None:
        self._scroll_by_wheel(event, -_WHEEL_ROWS)

    def on_mouse_scroll_down(self, event: events.MouseScrollDown) -> None:
        self._scroll_by_wheel(event, _WHEEL_ROWS)

    def _scroll_by_wheel(self, event: events.MouseEvent, distance: int) -> None:
        """Move the cursor along, so that it stays in view and new rows do not scroll back to it."""
        event.prevent_default()
        event.stop()
        self.scroll_to_row(self.scroll_offset.y + distance)
        self.action_step(distance)

    def watch_scroll_y(self, old_value: float, new_value: float) -> None:
        super().watch_scroll_y(old_value, new_value)
        if self.is_vertical_scrollbar_grabbed:
            self.move_to(round(new_value))

    def on_resize(self, event: events.Resize) -> None:
        if self.cursor >= self.scroll_offset.y + self.size.height:
            self.scroll_to_row(self.cursor - self.size.height + 1)

    def render_lines(self, crop: Region) -> list[Strip]:
        self.line_width = self.scrollable_content_region.width  # It is slow to look up for each line.
        return super().render_lines(crop)


def truncate_line(line: Line, width: int) -> Line:
    """Cut a line that is wider than ``width``, and end it with an ellipsis."""
    if measure_width(line) <= width:
        return line
    spans: list[Span] = []
    free_width = width - 1
    for text, role in line:
        if cell_len(text) >= free_width:
            return (*spans, (set_cell_size(text, free_width), role), ("…", Role.MUTED))
        spans.append((text, role))
        free_width -= cell_len(text)
    return tuple(spans)
