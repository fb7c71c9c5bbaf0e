"""The scrolling list of the log view. Only the visible rows are parsed and rendered."""

from __future__ import annotations

from collections.abc import Callable
from typing import ClassVar

from rich.cells import cell_len, set_cell_size
from rich.style import Style
from textual import events
from textual.binding import Binding, BindingType
from textual.geometry import Region, Size
from textual.message import Message
from textual.scroll_view import ScrollView
from textual.strip import Strip

from etcdtui.model.logs.entries import LogEntry
from etcdtui.model.logs.rows import LogRow, LogRows
from etcdtui.ui.logs.row_text import RowLayout, render_row
from etcdtui.ui.rendering.styled_text import Line, Role, Span, get_palette, measure_width, to_strip
from etcdtui.ui.textual_private import refresh_scrollbars

_SIDEWAYS_STEP_COLUMNS = 20
_MAX_SIDEWAYS_COLUMNS = 1200
_MAX_CACHED_STRIPS = 500
_WHEEL_ROWS = 3


class LogRowList(ScrollView, can_focus=True, inherit_bindings=False):
    """Shows rows with a cursor. The cursor stays on its entry when the rows change, or else at the end."""

    ALLOW_SELECT = False
    DEFAULT_CSS = """
    LogRowList { height: 1fr; overflow-x: hidden; overflow-y: scroll; scrollbar-size-vertical: 1; }
    """
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("up,k", "step(-1)", "Up", show=False),
        Binding("down,j", "step(1)", "Down", show=False),
        Binding("pageup,ctrl+b", "page(-1)", "Page up", show=False),
        Binding("pagedown,ctrl+f,space", "page(1)", "Page down", show=False),
        Binding("home,g", "go_to_start", "Top", show=False),
        Binding("end,G", "go_to_end", "Bottom", show=False),
        Binding("left", "shift(-1)", "Left", show=False, tooltip="Scroll long lines sideways"),
        Binding("right", "shift(1)", "Right", show=False, tooltip="Scroll long lines sideways"),
    ]

    class CursorMoved(Message):
        """The cursor is on another row, or no longer stays at the end."""

    class RowChosen(Message):
        """The row under the cursor was clicked."""

    def __init__(self) -> None:
        super().__init__()
        self.rows = LogRows()
        self.cursor = 0
        self.stays_at_end = True
        self.empty_text = ""
        self._anchor: LogEntry | None = None  # the entry that the user last moved to
        self._row_layout: RowLayout | None = None
        self._shift_columns = 0
        self._requested_rows: list[tuple[LogRow, int, bool]] = []  # what ``set_rows`` last wanted to show
        self._base_style = Style()
        self._strips: dict[tuple[LogRow, int, bool, int, int], Strip] = {}

    @property
    def current_row(self) -> LogRow | None:
        return self.rows.rows[self.cursor] if self.rows.rows else None

    def set_rows(self, rows: LogRows, layout: RowLayout) -> None:
        cursor_y = self.cursor - self.scroll_offset.y
        was_visible = 0 <= cursor_y < self.size.height
        shown_before = self._requested_rows if layout == self._row_layout else None
        self.rows = rows
        if layout != self._row_layout:
            self._row_layout = layout
            self._strips.clear()
        if self.virtual_size.height != len(rows.rows):
            # Without the reactive's layout of the whole screen, which would delay keys while following.
            self.set_reactive(ScrollView.virtual_size, Size(0, len(rows.rows)))
            refresh_scrollbars(self)
            self.vertical_scrollbar.window_virtual_size = len(rows.rows)
        if self.stays_at_end or self._anchor is None:
            self.cursor = max(0, len(rows.rows) - 1)
            self._scroll_to_row(len(rows.rows) - self.size.height)
        else:
            self.cursor = rows.find_row(self._anchor)
            if was_visible:
                self._scroll_to_row(self.cursor - cursor_y)
        self._requested_rows = self._list_visible_rows()
        if not shown_before or shown_before != self._requested_rows:
            self.refresh()

    def _list_visible_rows(self) -> list[tuple[LogRow, int, bool]]:
        """Return each visible row with its length, and whether it has the cursor."""
        top = self.scroll_offset.y
        rows = self.rows.rows[top : top + self.size.height]
        return [(row, len(row.entries), index == self.cursor) for index, row in enumerate(rows, top)]

    def move_to(self, index: int, *, centre: bool = False) -> None:
        """Move the cursor to a row, and stop following."""
        if not self.rows.rows:
            return
        self.refresh_line(self.cursor)
        self.cursor = max(0, min(index, len(self.rows.rows) - 1))
        self._anchor = self.rows.rows[self.cursor].shown
        self.stays_at_end = False
        top, height = self.scroll_offset.y, self.size.height
        if not top <= self.cursor < top + height:
            nearest_top = self.cursor if self.cursor < top else self.cursor - height + 1
            self._scroll_to_row(self.cursor - height // 2 if centre else nearest_top)
        self.refresh_line(self.cursor)
        self._requested_rows = []
        self.post_message(self.CursorMoved())

    def anchor_at(self, entry: LogEntry) -> None:
        """Put the cursor on this entry when the rows next change."""
        self._anchor, self.stays_at_end = entry, False

    def move_to_next(self, direction: int, matches: Callable[[LogRow], bool]) -> bool:
        """Move to the nearest matching row after or before the cursor. Return whether there is one."""
        rows = self.rows.rows
        indexes = range(self.cursor + direction, len(rows) if direction > 0 else -1, direction)
        index = next((index for index in indexes if matches(rows[index])), None)
        if index is not None:
            self.move_to(index, centre=True)
        return index is not None

    def _scroll_to_row(self, top: int) -> None:
        self.scroll_to(y=max(0, top), animate=False, immediate=True, force=True)

    def action_step(self, distance: int) -> None:
        if distance > 0 and self.cursor + distance >= len(self.rows.rows):
            self.action_go_to_end()
        else:
            self.move_to(self.cursor + distance)

    def action_page(self, direction: int) -> None:
        distance = direction * max(1, self.size.height - 1)
        self._scroll_to_row(self.scroll_offset.y + distance)
        self.action_step(distance)

    def action_go_to_start(self) -> None:
        self.move_to(0)

    def action_go_to_end(self) -> None:
        self.move_to(len(self.rows.rows) - 1)
        self.stays_at_end = True

    def action_shift(self, direction: int) -> None:
        columns = self._shift_columns + direction * _SIDEWAYS_STEP_COLUMNS
        self._shift_columns = max(0, min(columns, _MAX_SIDEWAYS_COLUMNS))
        self.refresh()

    def on_click(self, event: events.Click) -> None:
        index = self.scroll_offset.y + event.y
        if index == self.cursor:
            self.post_message(self.RowChosen())
        elif index < len(self.rows.rows):
            self.move_to(index)

    def on_mouse_scroll_up(self, event: events.MouseScrollUp) -> None:
        self._scroll_by_wheel(event, -_WHEEL_ROWS)

    def on_mouse_scroll_down(self, event: events.MouseScrollDown) -> None:
        self._scroll_by_wheel(event, _WHEEL_ROWS)

    def _scroll_by_wheel(self, event: events.MouseEvent, distance: int) -> None:
        """Move the cursor along, or the next new line would scroll back to the end."""
        event.prevent_default()
        event.stop()
        self._scroll_to_row(self.scroll_offset.y + distance)
        self.action_step(distance)

    def watch_scroll_y(self, old_value: float, new_value: float) -> None:
        super().watch_scroll_y(old_value, new_value)
        if self.is_vertical_scrollbar_grabbed:
            self.move_to(round(new_value))

    def on_resize(self, event: events.Resize) -> None:
        top = self.scroll_offset.y
        if self.stays_at_end or self.cursor >= top + self.size.height:
            self._scroll_to_row(self.cursor - self.size.height + 1)

    def notify_style_update(self) -> None:
        super().notify_style_update()
        self._strips.clear()

    def render_lines(self, crop: Region) -> list[Strip]:
        self._base_style = self.rich_style  # It is slow to look up for each line.
        return super().render_lines(crop)

    def render_line(self, y: int) -> Strip:
        index, width = self.scroll_offset.y + y, self.scrollable_content_region.width
        if index >= len(self.rows.rows) or self._row_layout is None:
            is_hint_line = y == 1 and not self.rows.rows
            line: Line = ((f"  {self.empty_text}", Role.MUTED),) if is_hint_line else ()
            return to_strip(line, width, get_palette(self), self._base_style)
        row = self.rows.rows[index]
        key = (row, len(row.entries), index == self.cursor, width, self._shift_columns)
        if key not in self._strips:
            if len(self._strips) >= _MAX_CACHED_STRIPS:
                self._strips.clear()
            self._strips[key] = self._make_strip(
                render_row(row, self._row_layout), index == self.cursor, width
            )
        return self._strips[key]

    def _make_strip(self, line: Line, has_cursor: bool, width: int) -> Strip:
        palette, end = get_palette(self), self._shift_columns + width
        style = self._base_style + palette.cursor if has_cursor else self._base_style
        strip = to_strip(_truncate(line, end), end, palette, style)
        return strip.crop(self._shift_columns, end) if self._shift_columns else strip


def _truncate(line: Line, width: int) -> Line:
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
