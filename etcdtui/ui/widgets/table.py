"""A table that formats only visible rows, so thousands of rows cost no more than a screenful.

Rows are identified by key, so cursor and order survive every refresh. Columns have a priority: if the width
is short, the least important are dropped first, and the wide ones shrink.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any, ClassVar, Generic, TypeVar

from rich.cells import cell_len
from textual import events
from textual.binding import Binding, BindingType
from textual.geometry import Size
from textual.strip import Strip

from etcdtui.ui.rendering.styled_text import Line, Role, Span, fit, muted, palette_of, to_strip
from etcdtui.ui.textual_private import refresh_scrollbars
from etcdtui.ui.widgets.cursor_view import CursorView

T = TypeVar("T")
Foot = Callable[[int, int], list[Line]]
"""Builds the fixed lines below the rows, given the width and the maximum number of lines."""
GAP = 2
CURSOR = 2  # cells for the cursor symbol and a gap
OPTIONAL = 5  # columns from this ``drop_rank`` on are shown only if there is spare width
MEASURED = 200  # rows used to determine column widths


@dataclass(frozen=True, slots=True)
class Column(Generic[T]):
    """A column of a table.

    A column with ``drop_rank`` 0 is always shown. Of the others, the highest rank is dropped first.
    """

    title: str
    cell: Callable[[T], Span]
    order: Callable[[T], Any] | None = None
    right: bool = False
    least: int = 4
    most: int = 40
    drop: int = 0
    comfort: int = 0  # it shrinks to this before non-optional columns are dropped


class Table(CursorView, Generic[T]):
    """Rows of ``T``. Subclasses define the columns and the row key."""

    ALLOW_SELECT = False
    DEFAULT_CSS = """
    SortableTable { height: 1fr; overflow-x: hidden; overflow-y: auto; scrollbar-size-vertical: 1; }
    """
    BINDINGS: ClassVar[list[BindingType]] = [
        Binding("pageup", "page(-1)", "Page up", show=False),
        Binding("pagedown", "page(1)", "Page down", show=False),
        Binding("greater_than_sign,s", "sort_by(1)", "Sort by the next column", show=False),
        Binding("less_than_sign", "sort_by(-1)", "Sort by the previous column", show=False),
        Binding("S", "reverse_order", "Reverse the order", show=False),
    ]

    def __init__(self, columns: Sequence[Column[T]], *, empty: str = "", **named: Any) -> None:
        super().__init__(**named)
        self._columns = tuple(columns)
        self._empty = empty
        self._all: Sequence[T] = ()
        self._shown: list[T] = []
        self._cells: dict[str, tuple[Span, ...]] = {}
        self._layout: list[tuple[int, int]] = []  # (column index, width)
        self._sorted: int | None = None  # None keeps the order in which the rows were given
        self._turned = False
        self._filter = ""
        self._foot_of: Foot | None = None
        self._foot: list[Line] = []

    def row_key(self, row: T) -> str:
        raise NotImplementedError

    def sign_of(self, row: T) -> Span:
        """Return the symbol to show between the cursor and the first column."""
        return " ", Role.PLAIN

    @property
    def lead_in(self) -> int:
        """The number of cells before the first column."""
        return CURSOR

    @property
    def empty(self) -> str:
        """Text for an empty table."""
        return self._empty

    @empty.setter
    def empty(self, words: str) -> None:
        if words != self._empty:
            self._empty = words
            if not self._shown:
                self.refresh()  # unchanged rows would not trigger a repaint

    @property
    def count(self) -> tuple[int, int]:
        """Number of rows shown, and in total."""
        return len(self._shown), len(self._all)

    @property
    def filter(self) -> str:
        return self._filter

    @property
    def current(self) -> T | None:
        return self._shown[self.cursor] if self._shown else None

    def point_at(self, key: str) -> None:
        """Move the cursor without posting a message; the row may be added later."""
        if key != self.cursor_key:
            self.cursor_key = key
            self.refresh()

    def current_text(self) -> str:
        """Return the text of the selected row, for the clipboard."""
        row = self.current
        return "" if row is None else "\t".join(text for text, _ in self._row_cells(row))

    def set_rows(self, rows: Sequence[T]) -> None:
        """Replace the rows, in the given order. Repaints only changed ones."""
        if rows is self._all:
            return
        previous_keys, previous_cells = self.keys, dict(self._cells)
        place = self.cursor
        self._all = rows
        self._cells = {}
        self._arrange(place)
        if previous_keys == self.keys and len(self.keys) <= MEASURED:
            changed = [
                n
                for n, row in enumerate(self._shown)
                if self._row_cells(row) != previous_cells.get(self.keys[n])
            ]
            if self._measure():
                self.refresh()
            else:
                for number in changed:
                    self.refresh_line(number + 1)
            return
        self._resized()

    def reformat(self) -> None:
        """Reformat the cells of the same rows."""
        self._cells = {}
        self._measure()
        self.refresh()

    def set_foot(self, build: Foot) -> None:
        self._foot_of = build
        if self._lay_foot():
            self._resized()
            self.call_after_refresh(self.reveal)  # there may be less room for rows

    def _lay_foot(self) -> bool:
        """Rebuild the footer, leaving at least two rows visible. Return True if it changed."""
        # A scrollbar appears without an event, so a cell is reserved for it.
        width = self.scrollable_content_region.width - (not self.show_vertical_scrollbar)
        rows = min(len(self.keys), 2)
        most = max(1, self.size.height - 1 - rows)
        lines = self._foot_of(width, most) if self._foot_of is not None and width > 0 else []
        changed, self._foot = lines != self._foot, lines
        return changed

    @property
    def _room(self) -> int:
        """Lines available for rows."""
        return self.size.height - 1 - len(self._foot)

    def set_filter(self, text: str) -> None:
        self._filter = text.strip().lower()
        self._arrange(0)
        self._resized()

    def show_move(self, before: int) -> None:
        self.reveal()
        for number in {before, self.cursor}:
            self.refresh_line(number + 1)

    def action_page(self, by: int) -> None:
        self.action_step(by * max(1, self._room - 1))

    def action_sort_by(self, by: int) -> None:
        places = [None, *(n for n, c in enumerate(self._columns) if c.order)]
        self._sorted = places[(places.index(self._sorted) + by) % len(places)]
        self._turned = False
        self._arrange(0)
        self._resized()

    def action_turn_order(self) -> None:
        self._turned = not self._turned
        self._arrange(0)
        self._resized()

    def on_click(self, event: events.Click) -> None:
        line = event.get_content_offset_capture(self).y
        number = line + self.scroll_offset.y - 1
        if not 0 < line <= self._room:
            return  # the header, or the lines below the rows
        if 0 <= number < len(self.keys):
            self.click_on(number)

    def on_resize(self, event: events.Resize) -> None:
        if self._lay_foot():
            self._resized()
        elif self._measure():
            self.refresh()
        if self._foot:
            self.call_after_refresh(self.reveal)

    def notify_style_update(self) -> None:
        super().notify_style_update()
        self.refresh()

    def _row_cells(self, row: T) -> tuple[Span, ...]:
        key = self.row_key(row)
        cells = self._cells.get(key)
        if cells is None:
            cells = self._cells[key] = tuple(column.cell(row) for column in self._columns)
        return cells

    def _arrange(self, place: int) -> None:
        """Filter and sort. The cursor stays on its row, or at its position if the row is gone."""
        rows = list(self._all)
        if self._filter:
            rows = [r for r in rows if self._filter in " ".join(t for t, _ in self._row_cells(r)).lower()]
        if self._sorted is not None:
            order = self._columns[self._sorted].order
            assert order is not None
            rows.sort(key=self.row_key)
            rows.sort(key=order)
        if self._turned:
            rows.reverse()
        self._shown = rows
        self.set_keys([self.row_key(row) for row in rows], place)

    def _resized(self) -> None:
        self.virtual_size = Size(self.size.width, len(self._shown) + 1 + len(self._foot))
        refresh_scrollbars(self)
        self._measure()
        self.reveal()
        self.refresh()

    def _measure(self) -> bool:
        """Choose the columns and their widths for the available space. Return True if they changed."""
        space = self.scrollable_content_region.width
        if not space:
            return False
        sample = [self._row_cells(row) for row in self._shown[:MEASURED]]
        widths = [
            min(c.most, max([c.least, cell_len(c.title), *(cell_len(cells[n][0]) for cells in sample)]))
            for n, c in enumerate(self._columns)
        ]
        kept = list(range(len(self._columns)))
        self._drop(kept, widths, space, OPTIONAL)
        self._shrink(kept, widths, space, [c.comfort or c.most for c in self._columns])
        self._drop(kept, widths, space, 1)
        self._shrink(kept, widths, space, [c.least for c in self._columns])
        layout = [(n, widths[n]) for n in kept]
        changed, self._layout = layout != self._layout, layout
        return changed

    def _drop(self, kept: list[int], widths: list[int], space: int, least: int) -> None:
        """Drop columns of at least ``min_rank`` until the rest fit, the least important first."""
        while self._needed(kept, widths) > space and any(self._columns[n].drop >= least for n in kept):
            kept.remove(max(kept, key=lambda n: self._columns[n].drop))

    def _shrink(self, kept: list[int], widths: list[int], space: int, floors: list[int]) -> None:
        over = self._needed(kept, widths) - space
        for n in sorted(kept, key=lambda n: -widths[n]):
            cut = min(max(over, 0), max(0, widths[n] - floors[n]))
            widths[n] -= cut
            over -= cut

    def _needed(self, kept: list[int], widths: list[int]) -> int:
        return self.lead_in + sum(widths[n] for n in kept) + GAP * (len(kept) - 1)

    def reveal(self) -> None:
        number, rows, top = self.cursor, self._room, self.scroll_offset.y
        if rows > 0 and number >= 0:
            if number < top:
                self.scroll_to(y=number, animate=False)
            elif number >= top + rows:
                self.scroll_to(y=number - rows + 1, animate=False)

    def render_line(self, y: int) -> Strip:
        base, styles, width = self.rich_style, palette_of(self), self.size.width
        if y == 0:
            return to_strip(self._head(), width, styles, base)
        foot = y - 1 - min(max(len(self._shown), 1), self._room)
        if foot >= 0 and self._foot:
            return to_strip(self._foot[foot] if foot < len(self._foot) else (), width, styles, base)
        number = y - 1 + self.scroll_offset.y
        if not self._shown:
            words = self.empty
            if self._filter:
                words = f"No row matches {self._filter!r}. Press Esc to show all."
            return to_strip(muted("  " + words) if y == 1 else (), width, styles, base)
        if number >= len(self._shown):
            return Strip.blank(width, base)
        here = number == self.cursor
        if here:
            base = self.cursor_style
        return to_strip(self._line(self._shown[number], here), width, styles, base)

    def _head(self) -> Line:
        parts: list[Span] = [(" " * self.lead_in, Role.MUTED)]
        for n, width in self._layout:
            column = self._columns[n]
            arrow = ("↓" if self._turned else "↑") if n == self._sorted else ""
            title = fit(column.title + arrow, width, right=column.right)
            parts.append((title + " " * GAP, Role.STRONG if arrow else Role.MUTED))
        return tuple(parts)

    def _line(self, row: T, here: bool) -> Line:
        cells = self._row_cells(row)
        sign, role = self.sign_of(row)
        parts: list[Span] = [("▸" if here else " ", Role.KEY), (sign.ljust(self.lead_in - 1), role)]
        for n, width in self._layout:
            text, role = cells[n]
            parts.append((fit(text, width, right=self._columns[n].right) + " " * GAP, role))
        return tuple(parts)
