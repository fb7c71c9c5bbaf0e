"""The widgets of the explorer: its list, the lines above it, and the preview."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from functools import partial
from itertools import zip_longest
from typing import Any

from rich.cells import cell_len
from textual import events
from textual.geometry import Region, Size
from textual.message import Message
from textual.reactive import Reactive
from textual.strip import Strip
from textual.widget import Widget
from textual.widgets import Input

from etcdtui.model.planning.space_advice import SuggestedDeletion
from etcdtui.model.space.commands import leads_to_deletion
from etcdtui.model.space.nodes import NodeSelection, SortOrder, SpaceNode, make_node_list
from etcdtui.model.space.position import TreePosition
from etcdtui.ui.rendering.styled_text import Line, Role, get_palette, measure_width, muted_line, to_strip
from etcdtui.ui.space.preview_text import LinkedLine, Ranking, rank_largest_objects, render_rankings
from etcdtui.ui.space.row_text import (
    ColumnLayout,
    choose_layout,
    render_path,
    render_row,
    render_titles,
    render_totals,
)
from etcdtui.ui.widgets.row_list import RowList


@dataclass
class NodeClicked(Message):
    """A node outside the list's own rows was clicked."""

    node: SpaceNode


class NodeRows(RowList):
    """The children of the open node. Below a short list, it shows the largest objects at any depth.

    ``on_change`` is called when the cursor moves or the size changes. A message would reach the screen only
    after the next frame.
    """

    def __init__(self, on_change: Callable[[], None]) -> None:
        super().__init__()
        self._on_change = on_change
        self.rows = make_node_list(()).select(SortOrder.SIZE)
        self.deletions: Sequence[SuggestedDeletion] = ()
        self.spare_rankings: Sequence[Ranking] = ()  # for the room that is still left
        self._position: TreePosition | None = None
        self._columns: ColumnLayout | None = None
        self._lines_below: list[LinkedLine] = []
        self._strips: list[Strip] = []
        self._drawn_from: tuple[object, ...] = ()  # everything that the strips depend on

    @property
    def current(self) -> SpaceNode | None:
        return self.rows[self.cursor] if self.rows else None

    def shows_ranking(self, ranking: Ranking) -> bool:
        return any(linked.line == ((ranking.title, Role.STRONG),) for linked in self._lines_below)

    def set_rows(self, position: TreePosition, rows: NodeSelection, cursor: int, top: int | None) -> None:
        """Show these rows from ``top``. If that would hide the cursor or is None, centre the cursor."""
        self._position, self.rows, self.cursor = position, rows, max(0, min(cursor, len(rows) - 1))
        self.set_row_count(len(rows))
        if top is None or not top <= self.cursor < top + self.size.height:
            top = self.cursor - self.size.height // 2
        self.scroll_to_row(top)
        self.lay_out_rows()

    def move_to(self, index: int, *, centre: bool = False) -> None:
        super().move_to(index, centre=centre)
        self._on_change()

    def watch_has_focus(self, _has_focus: bool) -> None:
        """Skip the slow update of the styles, because none of them depends on the focus."""

    def on_resize(self, event: events.Resize) -> None:
        self.lay_out_rows()
        self._on_change()

    def lay_out_rows(self) -> None:
        position, width = self._position, self.size.width - 1  # without the scrollbar
        if position is None or width <= 0:
            return
        self._columns = choose_layout(position, width)
        filter_text = position.filter_text.strip()
        if self.rows and not filter_text:
            rankings = [*rank_largest_objects(position.node, "Largest objects"), *self.spare_rankings]
            self._lines_below = render_rankings(rankings, width - 1, self.size.height - len(self.rows))
        elif self.rows:
            self._lines_below = []
        elif filter_text:
            hint = " Nothing in this list matches. Press Esc to show all rows."
            self._lines_below = [LinkedLine(()), LinkedLine(muted_line(hint))]
        else:
            self._lines_below = [LinkedLine(()), LinkedLine(muted_line(" The database has no keys."))]
        self.refresh()

    def on_click(self, event: events.Click) -> None:
        index = event.y - len(self.rows)
        if 0 <= index < len(self._lines_below) and (target := self._lines_below[index].target):
            self.post_message(NodeClicked(target))

    def render_lines(self, crop: Region) -> list[Strip]:
        """Reuse the last strips if nothing has changed, as when the focus moves to the filter and back."""
        width = self.scrollable_content_region.width
        content = (self.rows, self._columns, self._lines_below, self.deletions, self.cursor)
        look = (crop, self.size, width, self.scroll_offset, get_palette(self), self.rich_style)
        if (content, look) != self._drawn_from:
            self._strips, self._drawn_from = super().render_lines(crop), (content, look)
        return self._strips

    def render_line(self, y: int) -> Strip:
        index, palette, style = self.scroll_offset.y + y, get_palette(self), self.rich_style
        line: Line = ()
        if index < len(self.rows) and self._columns is not None:
            node, has_cursor = self.rows[index], index == self.cursor
            is_flagged = bool(self.deletions) and leads_to_deletion(node, self.deletions)
            line = render_row(node, self._columns, has_cursor=has_cursor, is_flagged=is_flagged)
            style = style + palette.cursor if has_cursor else style
        elif 0 <= index - len(self.rows) < len(self._lines_below):
            line = ((" ", Role.PLAIN), *self._lines_below[index - len(self.rows)].line)
        return to_strip(line, self.line_width, palette, style)


class LinesView(Widget):
    """Shows lines that are built for its size. Its height is fixed, so that no layout delays a key."""

    ALLOW_SELECT = False

    def __init__(self, build: Callable[[int, int], Sequence[LinkedLine]], **kwargs: Any) -> None:
        super().__init__(**kwargs)
        self._build = build
        self._lines: Sequence[LinkedLine] = ()
        self._built_size = Size()

    def rebuild(self) -> None:
        """Build the lines again, and repaint those that have changed."""
        self._built_size = self.size
        width, height = self._built_size
        old_lines, self._lines = self._lines, self._build(width, height) if width else ()
        pairs = enumerate(zip_longest(old_lines, self._lines, fillvalue=LinkedLine(())))
        changed = [Region(0, y, width, 1) for y, (old, new) in pairs if old.line != new.line]
        if changed:
            self.refresh(*changed)

    def on_resize(self, event: events.Resize) -> None:
        self.rebuild()

    def on_click(self, event: events.Click) -> None:
        y, lines = event.get_content_offset_capture(self).y, self._lines
        if 0 <= y < len(lines) and (target := lines[y].target):
            self.post_message(NodeClicked(target))

    def render_lines(self, crop: Region) -> list[Strip]:
        if self.size != self._built_size:
            self.rebuild()
        self._line_style = self.rich_style
        return super().render_lines(crop)

    def render_line(self, y: int) -> Strip:
        line = self._lines[y].line if y < len(self._lines) else ()
        return to_strip(line, self._built_size.width, get_palette(self), self._line_style)


class FilterInput(Input):
    """The field of the filter. It calls ``on_change`` itself, so that a key and its rows take one frame."""

    # Otherwise the whole screen is laid out whenever the text changes its length.
    virtual_size = Reactive(Size(0, 0), layout=False)

    def __init__(self, on_change: Callable[[], None]) -> None:
        super().__init__(
            compact=True,
            select_on_focus=False,
            placeholder="filter by part of the name; !word hides (Enter to keep, Esc to clear)",
        )
        self._on_change = on_change

    def watch_value(self) -> None:
        self._on_change()


class ListHeading(LinesView):
    """The path to the open node, and the column titles. A click goes up to a node, or sorts by a column."""

    @dataclass
    class PathClicked(Message):
        levels: int  # above the open node

    @dataclass
    class TitleClicked(Message):
        order: SortOrder

    def __init__(self) -> None:
        super().__init__(self._render_heading, id="heading")
        self._position: TreePosition | None = None
        self._totals: Line = ()
        self._click_areas: list[list[tuple[int, Callable[[], Message]]]] = []  # by line: (width, message)

    def show_position(self, position: TreePosition, rows: NodeSelection) -> None:
        self._position, self._totals = position, render_totals(position, rows)
        self.rebuild()

    def _render_heading(self, width: int, height: int) -> list[LinkedLine]:
        if self._position is None:
            return []
        path_width = width - measure_width(self._totals) - 2
        path = [((" ", Role.PLAIN), 0), *render_path(self._position, path_width - 2)]
        titles = render_titles(self._position, choose_layout(self._position, width - 1))
        self._click_areas = [
            [(cell_len(text), partial(self.PathClicked, levels)) for (text, _), levels in path],
            [(cell_len(text), partial(self.TitleClicked, order)) for (text, _), order in titles],
        ]
        path_line = tuple(span for span, _ in path)
        gap = " " * (1 + max(0, path_width - measure_width(path_line)))
        return [
            LinkedLine((*path_line, (gap, Role.PLAIN), *self._totals)),
            LinkedLine(tuple(span for span, _ in titles)),
        ]

    def on_click(self, event: events.Click) -> None:
        end = 0
        for width, make_message in self._click_areas[event.y] if event.y < len(self._click_areas) else ():
            end += width
            if event.x < end:
                self.post_message(make_message())
                return
