"""The rows of the explorer, their column titles, and the path above them."""

from collections.abc import Callable
from dataclasses import dataclass

from rich.cells import cell_len

from etcdtui.model.cluster.storage.database_usage import KeyGroup
from etcdtui.model.space.nodes import NodeSelection, NodeType, SortOrder, SpaceNode
from etcdtui.model.space.position import TreePosition
from etcdtui.model.space.tree import Grouping
from etcdtui.text import format_large_count, format_number, format_size, sanitize
from etcdtui.ui.rendering.long_names import cut_middle
from etcdtui.ui.rendering.styled_text import Line, Role, Span, fit_to_width, measure_width
from etcdtui.ui.space.header_text import HISTORY_CELL, LIVE_CELL

MAX_NAME_LENGTH = 1200  # characters; more than a listed key has
MIN_ALL_COLUMNS_WIDTH = 92  # below it, the rewrites only appear while the rows are sorted by them
_SIZE_WIDTH = 7  # with the cursor
_SHARE_WIDTH = 5
_SHARE_TITLE = "% OF LIST"  # the preview shows the share of all data instead
_MIN_BAR_WIDTH, _MAX_BAR_WIDTH = 10, 24
_ZERO: Span = ("–", Role.MUTED)


def format_growth(growth: int) -> str:
    return f"{'-' if growth < 0 else '+'}{format_size(abs(growth))}"


def render_growth(node: SpaceNode) -> Span:
    if not node.is_growth_known:
        return "?", Role.MUTED
    if not node.growth:
        return _ZERO
    return format_growth(node.growth), Role.WARN if node.growth > 0 else Role.GOOD


def _render_count(count: int) -> Span:
    return (format_number(count), Role.PLAIN) if count else _ZERO


@dataclass(frozen=True, slots=True)
class NumberColumn:
    order: SortOrder
    width: int
    render: Callable[[SpaceNode], Span]


_OBJECTS = NumberColumn(SortOrder.OBJECTS, 10, lambda node: _render_count(node.objects))
_HISTORY = NumberColumn(
    SortOrder.HISTORY, 9, lambda node: (format_size(node.history), Role.PLAIN) if node.history else _ZERO
)
_REWRITES = NumberColumn(SortOrder.REWRITES, 10, lambda node: _render_count(node.rewrites))
_GROWTH = NumberColumn(SortOrder.GROWTH, 8, render_growth)


@dataclass(frozen=True, slots=True)
class ColumnLayout:
    """How the rows of one list are drawn. A full bar stands for ``largest_size``."""

    width: int
    bar_width: int
    columns: tuple[NumberColumn, ...]
    largest_size: int
    total_size: int
    shows_location: bool  # whether a name includes its kind and namespace


def choose_layout(position: TreePosition, width: int) -> ColumnLayout:
    columns = [_OBJECTS, _HISTORY, _REWRITES]
    is_flat = position.grouping is Grouping.NONE
    if is_flat:
        columns.remove(_OBJECTS)  # each row is one object, and the names need the room
    if width < MIN_ALL_COLUMNS_WIDTH:
        columns.remove(_HISTORY if position.order is SortOrder.REWRITES else _REWRITES)
    if position.tree.has_growth:
        columns.append(_GROWTH)
    bar_width = min(_MAX_BAR_WIDTH, _MIN_BAR_WIDTH + max(0, width - 100) // 2)
    nodes = position.children.nodes
    largest_size = nodes[0].size if nodes else 0
    return ColumnLayout(width, bar_width, tuple(columns), largest_size, position.node.size, is_flat)


def render_titles(position: TreePosition, layout: ColumnLayout) -> list[tuple[Span, SortOrder]]:
    """Render the title of each column, with the order that a click on it chooses."""

    def render_title(order: SortOrder, width: int) -> Span:
        if order is not position.order:
            return order.name.rjust(width), Role.MUTED
        is_ascending = (order is SortOrder.NAME) is not position.is_reversed
        return f"{'↑' if is_ascending else '↓'}{order.name}".rjust(width), Role.STRONG

    return [
        (render_title(SortOrder.SIZE, _SIZE_WIDTH), SortOrder.SIZE),
        ((_SHARE_TITLE.rjust(1 + layout.bar_width + _SHARE_WIDTH), Role.MUTED), SortOrder.SIZE),
        *((render_title(column.order, column.width), column.order) for column in layout.columns),
        (render_title(SortOrder.NAME, len("  NAME")), SortOrder.NAME),
    ]


def render_row(node: SpaceNode, layout: ColumnLayout, *, has_cursor: bool, is_flagged: bool) -> Line:
    """Render a row. ``is_flagged`` marks one that leads to a suggested deletion."""
    spans: list[Span] = [
        ("▸" if has_cursor else " ", Role.KEY),
        (format_size(node.size).rjust(_SIZE_WIDTH - 1) + " ", Role.PLAIN),
        *render_bar(node, layout.largest_size, layout.bar_width),
        (format_share(node.size, layout.total_size).rjust(_SHARE_WIDTH), Role.MUTED),
    ]
    for column in layout.columns:
        text, role = column.render(node)
        spans.append((text.rjust(column.width), role))
    spans.append(("  ▲ ", Role.WARN) if is_flagged else ("  ", Role.PLAIN))
    name_width = layout.width - measure_width(tuple(spans))
    return (*spans, *render_name(node, name_width, with_location=layout.shows_location))


def render_bar(node: SpaceNode, largest_size: int, width: int) -> Line:
    """Render the live data and the history of a node, in proportion to ``largest_size``."""
    cells = round(width * node.size / largest_size) if largest_size else 0
    live_cells = round(cells * node.live / node.size) if cells else 0
    (live, live_role), (history, history_role) = LIVE_CELL, HISTORY_CELL
    return (
        (live * live_cells, live_role),
        (history * (cells - live_cells), history_role),
        ("·" * (width - cells), Role.MUTED),
    )


def format_share(size: int, total: int) -> str:
    if not size or not total:
        return ""
    return f"{size * 100 // total}%" if size * 100 >= total else "<1%"


def render_name(node: SpaceNode, width: int, *, with_location: bool = False) -> Line:
    """Render a name within ``width``. A node that can be opened is bold and ends with an arrow."""
    name = sanitize(node.name, MAX_NAME_LENGTH)
    if node.type is NodeType.KIND and cell_len(name) > width - 2:
        name = fit_to_width(name, width - 2)  # the API group at its end matters least
    if node.children is not None:
        return (shorten(name, width - 2), Role.STRONG), (" ›", Role.MUTED)
    note = " (deleted)" if node.is_deleted else ""
    role = Role.PLAIN if node.type is NodeType.OBJECT and not node.is_deleted else Role.MUTED
    width -= len(note)
    locations = _list_location_labels(node.group) if with_location and node.group else []
    location = next((label for label in locations if cell_len(label + name) <= width), "")
    return (location, Role.MUTED), (shorten(name, width - cell_len(location)), role), (note, Role.MUTED)


def _list_location_labels(group: KeyGroup) -> list[str]:
    """Return the ways to say where an object is, from the longest to the shortest."""
    kind = sanitize(group.kind)
    namespace = f"{sanitize(group.namespace)}/" if group.namespace else ""
    short_kind = kind.partition(".")[0] if group.kubernetes else kind
    return [f"{kind} {namespace}", f"{short_kind} {namespace}", namespace]


def shorten(text: str, width: int) -> str:
    """Cut out the middle of a text that is too long, because similar names differ at their ends."""
    return cut_middle(text, width, width // 2)


def render_path(position: TreePosition, width: int) -> list[tuple[Span, int]]:
    """Render the open nodes, each with the number of levels that a click on it goes up."""
    names = [sanitize(opened.node.name) for opened in position.path]
    name_width = max(map(cell_len, names))
    while name_width > 8 and sum(min(cell_len(name), name_width) + 3 for name in names) - 3 > width:
        name_width -= 1
    parts: list[tuple[Span, int]] = []
    for index, name in enumerate(names):
        levels = len(names) - 1 - index
        parts.append(((shorten(name, name_width), Role.ADVICE if levels else Role.STRONG), levels))
        if levels:
            parts.append(((" › ", Role.MUTED), levels))
    return parts


def render_totals(position: TreePosition, rows: NodeSelection) -> Line:
    """Render the size of the open node, or how much of it the filter lets through."""
    node = position.node
    if not position.filter_text.strip():
        return ((f"{format_size(node.size)} in {format_large_count(node.objects, 'object')}", Role.MUTED),)
    row_count = len(position.children.nodes)
    counts = f" {format_number(len(rows))} of {format_number(row_count)} · {format_size(rows.size)}"
    return (f"/{sanitize(position.filter_text.strip(), 16)}", Role.KEY), (counts, Role.PLAIN)
