"""A table that formats only visible rows, so thousands of rows cost no more than a screenful.

Rows are identified by key, so cursor and order survive every refresh. Columns have a priority: if the width
is short, the least important are dropped first, and the wide ones shrink.

Textual's DataTable has no priorities, and blocks the screen for over a second with 5,000 rows.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, ClassVar

from rich.cells import cell_len
from textual import events
from textual.binding import Binding, BindingType
from textual.geometry import Size
from textual.strip import Strip

from etcdtui.text import sanitize
from etcdtui.ui.rendering.styled_text import Line, Role, Span, fit_to_width, get_palette, muted_line, to_strip
from etcdtui.ui.textual_private import refresh_scrollbars
from etcdtui.ui.widgets.column_fit import COLUMN_GAP, OPTIONAL_DROP_RANK, ColumnLimits, fit_columns
from etcdtui.ui.widgets.cursor_view import CursorView

FooterBuilder = Callable[[int, int], list[Line]]
"""Builds the fixed lines below the rows, given the width and the maximum number of lines."""
CURSOR_WIDTH = 2  # cells for the cursor symbol and a gap
HEADER_LINES = 1
MAX_MEASURED_ROWS = 200  # rows used to determine column widths


@dataclass(frozen=True, slots=True)
class Column[T]:
    """A column of a table.

    A column with ``drop_rank`` 0 is always shown. Of the others, the highest rank is dropped first.
    """

    title: str
    format_cell: Callable[[T], Span]
    sort_key: Callable[[T], Any] | None = None
    align_right: bool = False
    min_width: int = 4
    max_width: int = 40
    drop_rank: int = 0
    preferred_width: int = 0  # it shrinks to this before non-optional columns are dropped
    render_cell: Callable[[Span, int], Line] | None = None  # fits a cell to a width in its own way


class SortableTable[T](CursorView):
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

    def __init__(self, columns: Sequence[Column[T]], *, empty: str = "", **kwargs: Any) -> None:
        super().__init__(**kwargs)
        self._columns = tuple(columns)
        self._empty_text = empty
        self._all_rows: Sequence[T] = ()
        self._visible_rows: list[T] = []
        self._cells: dict[str, tuple[Span, ...]] = {}
        self._column_widths: list[tuple[int, int]] = []  # (column index, width)
        self._sort_column: int | None = None  # None keeps the order in which the rows were given
        self._is_reversed = False
        self._filter = ""
        self._footer_builder: FooterBuilder | None = None
        self._footer_lines: list[Line] = []
        self._max_choice_width: int | None = None
        self._fitted_size = Size()
        self._fitted_inputs: tuple[object, ...] = ()

    def row_key(self, row: T) -> str:
        raise NotImplementedError

    def get_row_symbol(self, row: T) -> Span:
        """Return the symbol to show between the cursor and the first column."""
        return " ", Role.PLAIN

    @property
    def prefix_width(self) -> int:
        """The number of cells before the first column."""
        return CURSOR_WIDTH

    @property
    def empty_text(self) -> str:
        """Text for an empty table."""
        return self._empty_text

    @empty_text.setter
    def empty_text(self, text: str) -> None:
        if text != self._empty_text:
            self._empty_text = text
            if not self._visible_rows:
                self.refresh()  # unchanged rows would not trigger a repaint

    @property
    def row_counts(self) -> tuple[int, int]:
        """Number of rows shown, and in total."""
        return len(self._visible_rows), len(self._all_rows)

    @property
    def filter(self) -> str:
        return self._filter

    @property
    def current(self) -> T | None:
        return self._visible_rows[self.cursor] if self._visible_rows else None

    @property
    def column_titles(self) -> list[str]:
        """The titles of the visible columns."""
        return [self._columns[i].title for i, _ in self._column_widths]

    def limit_columns_to(self, width: int | None) -> None:
        """Show only the columns that would fit in ``width`` cells, even if the table is wider."""
        self._max_choice_width = width
        if self._fit_columns():
            self.refresh()

    def move_cursor_to(self, key: str) -> None:
        """Move the cursor without posting a message; the row may be added later."""
        if key != self.cursor_key:
            self.cursor_key = key
            self.refresh()

    def get_selected_text(self) -> str:
        """Return the text of the selected row, for the clipboard."""
        row = self.current
        return "" if row is None else "\t".join(text for text, _ in self._get_row_cells(row))

    def set_rows(self, rows: Sequence[T]) -> None:
        """Replace the rows, in the given order. Repaints only changed ones."""
        if rows is self._all_rows:
            return
        previous_keys = self.keys
        previous_cells = dict(self._cells)
        fallback_index = self.cursor
        self._all_rows = rows
        self._cells = {}
        self._filter_and_sort(fallback_index)
        if previous_keys == self.keys and len(self.keys) <= MAX_MEASURED_ROWS:
            if self._fit_columns():
                self.refresh()
            else:
                lines = enumerate(self._visible_rows, HEADER_LINES)
                self.refresh_rows([line for line, row in lines if self._has_row_changed(row, previous_cells)])
            return
        self._update_geometry()

    def _has_row_changed(self, row: T, previous_cells: Mapping[str, tuple[Span, ...]]) -> bool:
        """Return whether a cell has changed in one of the visible columns."""
        before, after = previous_cells.get(self.row_key(row)), self._get_row_cells(row)
        return before is None or any(before[i] != after[i] for i, _ in self._column_widths)

    def reformat(self) -> None:
        """Reformat the cells of the same rows."""
        self._cells = {}
        self._fit_columns()
        self.refresh()

    def set_footer(self, build: FooterBuilder) -> None:
        self._footer_builder = build
        if self._rebuild_footer():
            self._update_geometry()
            self.call_after_refresh(self.scroll_to_cursor)  # there may be less room for rows

    def _rebuild_footer(self) -> bool:
        """Rebuild the footer, leaving at least two rows visible. Return True if it changed."""
        # A scrollbar appears without an event, so a cell is reserved for it.
        scrollbar_reserve = 0 if self.show_vertical_scrollbar else 1
        width = self.scrollable_content_region.width - scrollbar_reserve
        min_rows = min(len(self.keys), 2)
        max_lines = max(1, self.size.height - HEADER_LINES - min_rows)
        lines: list[Line] = []
        if self._footer_builder is not None and width > 0:
            lines = self._footer_builder(width, max_lines)
        changed = lines != self._footer_lines
        self._footer_lines = lines
        return changed

    @property
    def _rows_height(self) -> int:
        """Lines available for rows."""
        return self.size.height - HEADER_LINES - len(self._footer_lines)

    def set_filter(self, text: str) -> None:
        self._filter = text.strip().lower()
        self._filter_and_sort(0)
        self._update_geometry()

    def show_cursor_move(self, previous_index: int) -> None:
        self.scroll_to_cursor()
        self.refresh_rows([HEADER_LINES + previous_index, HEADER_LINES + self.cursor])

    def action_page(self, pages: int) -> None:
        self.action_step(pages * max(1, self._rows_height - 1))

    def action_sort_by(self, direction: int) -> None:
        """Sort by the next or previous sortable column. The cycle includes the original order (None)."""
        sort_columns = [None, *(i for i, column in enumerate(self._columns) if column.sort_key)]
        position = sort_columns.index(self._sort_column)
        self._sort_column = sort_columns[(position + direction) % len(sort_columns)]
        self._is_reversed = False
        self._filter_and_sort(0)
        self._update_geometry()

    def action_reverse_order(self) -> None:
        self._is_reversed = not self._is_reversed
        self._filter_and_sort(0)
        self._update_geometry()

    def on_click(self, event: events.Click) -> None:
        line = event.get_content_offset_capture(self).y
        index = line - HEADER_LINES + self.scroll_offset.y
        if line == 0:
            self._sort_by_column_at(event.get_content_offset_capture(self).x)
        elif 0 < line <= self._rows_height and 0 <= index < len(self.keys):
            self.handle_click_at(index)

    def _sort_by_column_at(self, x: int) -> None:
        """Sort by a clicked column. The second click reverses the order, and the third restores it."""
        left = self.prefix_width
        for i, width in self._column_widths:
            if left <= x < left + width and self._columns[i].sort_key is not None:
                if i != self._sort_column:
                    self._sort_column, self._is_reversed = i, False
                elif self._is_reversed:
                    self._sort_column, self._is_reversed = None, False
                else:
                    self._is_reversed = True
                self._filter_and_sort(0)
                self._update_geometry()
                return
            left += width + COLUMN_GAP

    def on_mount(self) -> None:  # Textual also calls the subclass's own on_mount
        self.screen.screen_layout_refresh_signal.subscribe(self, lambda _: self._fit_if_resized())

    def _fit_if_resized(self) -> None:
        """Textual sends no resize event if it has already calculated the new layout to answer a query."""
        if self.display and self.size != self._fitted_size:
            self._fit_to_size()

    def on_resize(self, event: events.Resize) -> None:
        self._fit_to_size()

    def _fit_to_size(self) -> None:
        self._fitted_size = self.size
        if self._rebuild_footer():
            self._update_geometry()
        elif self._fit_columns():
            self.refresh()
        if self._footer_lines:
            self.call_after_refresh(self.scroll_to_cursor)

    def _get_row_cells(self, row: T) -> tuple[Span, ...]:
        key = self.row_key(row)
        cells = self._cells.get(key)
        if cells is None:
            cells = self._cells[key] = tuple(column.format_cell(row) for column in self._columns)
        return cells

    def _filter_and_sort(self, fallback_index: int) -> None:
        """Filter and sort. The cursor stays on its row, or at its position if the row is gone."""
        rows = list(self._all_rows)
        if self._filter:
            rows = [
                row
                for row in rows
                if self._filter in " ".join(cell_text for cell_text, _ in self._get_row_cells(row)).lower()
            ]
        if self._sort_column is not None:
            sort_key = self._columns[self._sort_column].sort_key
            assert sort_key is not None
            rows.sort(key=self.row_key)  # so that ties keep the same order on every refresh
            rows.sort(key=sort_key)
        if self._is_reversed:
            rows.reverse()
        self._visible_rows = rows
        self.set_keys([self.row_key(row) for row in rows], fallback_index)

    def _update_geometry(self) -> None:
        total_lines = HEADER_LINES + len(self._visible_rows) + len(self._footer_lines)
        self.virtual_size = Size(self.size.width, total_lines)
        refresh_scrollbars(self)
        self._fit_columns()
        self.scroll_to_cursor()
        self.refresh()

    def _fit_columns(self) -> bool:
        """Choose the columns and their widths for the available space. Return True if they changed."""
        available_width = self.scrollable_content_region.width
        if not available_width:
            return False
        choice_width = min(available_width, self._max_choice_width or available_width)
        text_widths = self._measure_texts(self._visible_rows)
        inputs = (
            self._columns,
            self._sort_column,
            text_widths,
            available_width,
            choice_width,
            self.prefix_width,
        )
        if inputs == self._fitted_inputs:
            return False
        self._fitted_inputs = inputs
        limits = self._limit_columns(text_widths)
        layout = fit_columns(limits, available_width - self.prefix_width, choice_width - self.prefix_width)
        changed = layout != self._column_widths
        self._column_widths = layout
        return changed

    def measure_uncut_width(self) -> int:
        """Return the width at which no cell is cut, without the optional columns. A filter is ignored."""
        limits = self._limit_columns(self._measure_texts(self._all_rows))
        widths = [column.full for column in limits if column.drop_rank < OPTIONAL_DROP_RANK]
        return self.prefix_width + sum(widths) + COLUMN_GAP * (len(widths) - 1)

    def _measure_texts(self, rows: Sequence[T]) -> list[int]:
        """Return the width of the longest text in each column."""
        widths = [0] * len(self._columns)
        for row in rows[:MAX_MEASURED_ROWS]:
            for i, (text, _) in enumerate(self._get_row_cells(row)):
                widths[i] = max(widths[i], cell_len(text))
        return widths

    def _limit_columns(self, text_widths: Sequence[int]) -> list[ColumnLimits]:
        limits = []
        for i, (column, text_width) in enumerate(zip(self._columns, text_widths, strict=True)):
            title_width = cell_len(column.title) + (i == self._sort_column)  # with the arrow
            full_width = min(column.max_width, max(column.min_width, title_width, text_width))
            preferred_width = column.preferred_width or column.max_width
            limits.append(ColumnLimits(full_width, preferred_width, column.min_width, column.drop_rank))
        return limits

    def scroll_to_cursor(self) -> None:
        index = self.cursor
        height = self._rows_height
        top = self.scroll_offset.y
        if height > 0 and index >= 0:
            if index < top:
                self.scroll_to(y=index, animate=False)
            elif index >= top + height:
                self.scroll_to(y=index - height + 1, animate=False)

    def render_line(self, y: int) -> Strip:
        """Render one line of the widget: the header, a row, the text for an empty table, or the footer."""
        base_style = self.rich_style
        styles = get_palette(self)
        width = self.size.width
        if y == 0:
            return to_strip(self._render_header(), width, styles, base_style)
        row_lines = min(max(len(self._visible_rows), 1), self._rows_height)  # an empty table has one line
        footer_index = y - HEADER_LINES - row_lines
        if footer_index >= 0 and self._footer_lines:
            footer_line = self._footer_lines[footer_index] if footer_index < len(self._footer_lines) else ()
            return to_strip(footer_line, width, styles, base_style)
        index = y - HEADER_LINES + self.scroll_offset.y
        if not self._visible_rows:
            text = self.empty_text
            if self._filter:
                text = f"No row matches “{sanitize(self._filter)}”. Press Esc to show all."
            line = muted_line("  " + text) if y == HEADER_LINES else ()
            return to_strip(line, width, styles, base_style)
        if index >= len(self._visible_rows):
            return Strip.blank(width, base_style)
        is_selected = index == self.cursor
        if is_selected:
            base_style = self.cursor_style
        return to_strip(self._render_row(self._visible_rows[index], is_selected), width, styles, base_style)

    def _render_header(self) -> Line:
        spans: list[Span] = [(" " * self.prefix_width, Role.MUTED)]
        for i, width in self._column_widths:
            column = self._columns[i]
            arrow = ""
            if i == self._sort_column:
                arrow = "↓" if self._is_reversed else "↑"
            title = fit_to_width(column.title + arrow, width, align_right=column.align_right)
            spans.append((title + " " * COLUMN_GAP, Role.STRONG if arrow else Role.MUTED))
        return tuple(spans)

    def _render_row(self, row: T, is_selected: bool) -> Line:
        cells = self._get_row_cells(row)
        symbol, role = self.get_row_symbol(row)
        spans: list[Span] = [
            ("▸" if is_selected else " ", Role.KEY),
            (symbol.ljust(self.prefix_width - 1), role),
        ]
        for i, width in self._column_widths:
            column = self._columns[i]
            if column.render_cell is not None:
                spans += [*column.render_cell(cells[i], width), (" " * COLUMN_GAP, Role.PLAIN)]
                continue
            text, role = cells[i]
            fitted_text = fit_to_width(text, width, align_right=column.align_right)
            spans.append((fitted_text + " " * COLUMN_GAP, role))
        return tuple(spans)
