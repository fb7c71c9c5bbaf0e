"""What a large terminal adds to the explorer: details of the selected row, and short lists of objects."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from itertools import islice, takewhile
from typing import NamedTuple

from etcdtui.model.space.nodes import MAX_LARGEST_OBJECTS, NodeType, SortOrder, SpaceNode
from etcdtui.model.space.position import TreePosition
from etcdtui.model.space.tree import Grouping, SpaceTree
from etcdtui.text import format_number, format_size, sanitize
from etcdtui.ui.rendering.styled_text import Line, Role, Span, muted_line, wrap_line
from etcdtui.ui.space.row_text import (
    MAX_NAME_LENGTH,
    format_share,
    render_bar,
    render_growth,
    render_name,
)

_LABEL_WIDTH = 11
_NUMBER_WIDTH = 6
_MIN_SECTION_LINES = 3  # a blank line, the title and a row
_REMAINDER_NOTE = (
    "To limit its memory, the explorer lists only the largest keys. This row sums up the others."
)


class LinkedLine(NamedTuple):
    """A line, and the node that a click on it leads to."""

    line: Line
    target: SpaceNode | None = None


@dataclass(frozen=True, slots=True)
class Ranking:
    """The first nodes of a list. With ``render_number``, they are objects from several places."""

    title: str
    nodes: Sequence[SpaceNode]
    render_number: Callable[[SpaceNode], Span] | None = None


def _render_size(node: SpaceNode) -> Span:
    return format_size(node.size), Role.PLAIN


def rank_whole_database(tree: SpaceTree) -> list[Ranking]:
    """Return the objects that have grown most, and those that are rewritten most."""
    objects = tree.roots[Grouping.NONE].children
    assert objects is not None

    def list_top(order: SortOrder) -> list[SpaceNode]:
        positive = takewhile(lambda node: getattr(node, order.value) > 0, objects.select(order))
        return list(islice((node for node in positive if node.type is NodeType.OBJECT), MAX_LARGEST_OBJECTS))

    return [
        Ranking("Largest growth in the database", list_top(SortOrder.GROWTH), render_growth),
        Ranking(
            "Most rewritten in the database",
            list_top(SortOrder.REWRITES),
            lambda node: (f"{node.rewrites}×", Role.PLAIN),
        ),
    ]


def rank_largest_objects(node: SpaceNode, title: str) -> list[Ranking]:
    """Return the largest objects below a node, unless they are its children and therefore listed already."""
    children = node.children
    if children is None or not children.nodes:
        return []
    if children.unfolded is None and children.nodes[0].children is None:
        return []
    return [Ranking(title, children.largest_objects, _render_size)]


def render_rankings(rankings: Sequence[Ranking], width: int, height: int) -> list[LinkedLine]:
    """Render the rankings that fit. They share the height, and a short one leaves its room to the others."""
    shown = [ranking for ranking in rankings if ranking.nodes][: max(0, height) // _MIN_SECTION_LINES]
    row_counts = [0] * len(shown)
    free_rows = height - 2 * len(shown)
    shortest_first = sorted(range(len(shown)), key=lambda index: len(shown[index].nodes))
    for done_count, index in enumerate(shortest_first):
        row_counts[index] = min(len(shown[index].nodes), free_rows // (len(shown) - done_count))
        free_rows -= row_counts[index]
    lines: list[LinkedLine] = []
    for ranking, row_count in zip(shown, row_counts, strict=True):
        lines += [LinkedLine(()), LinkedLine(((ranking.title, Role.STRONG),))]
        lines += [LinkedLine(_render_entry(ranking, node, width), node) for node in ranking.nodes[:row_count]]
    return lines


def _render_entry(ranking: Ranking, node: SpaceNode, width: int) -> Line:
    number, role = (ranking.render_number or _render_size)(node)
    number = number.rjust(_NUMBER_WIDTH) + " "
    if ranking.render_number:
        return (number, role), (" ", role), *render_name(node, width - len(number) - 1, with_location=True)
    bar_width = width // 6
    name = render_name(node, width - len(number) - bar_width - 1)
    return (number, role), *render_bar(node, ranking.nodes[0].size, bar_width), (" ", role), *name


def render_preview(
    node: SpaceNode, position: TreePosition, rankings: Sequence[Ranking], width: int, height: int
) -> list[LinkedLine]:
    """Render the numbers of the selected node and its children. ``rankings`` fill any room that is left."""
    lines = [LinkedLine(line) for line in _render_facts(node, position, width)]
    own_rankings = []
    if node.children is not None:
        title = f"Contents ({format_number(len(node.children.nodes))})"
        own_rankings = [Ranking(title, node.children.nodes), *rank_largest_objects(node, "Largest objects")]
    lines += render_rankings(own_rankings, width, height - len(lines))
    return lines + render_rankings(rankings, width, height - len(lines))


def _render_facts(node: SpaceNode, position: TreePosition, width: int) -> list[Line]:
    is_object = node.type is NodeType.OBJECT
    share = format_share(node.size, position.tree.roots[position.grouping].size)
    live = "deleted" if node.is_deleted else format_size(node.live)
    facts: list[tuple[str, Span]] = [
        ("Size", (format_size(node.size) + (f", {share} of all data" if share else ""), Role.PLAIN)),
        ("Live data", (live, Role.PLAIN)),
        ("History", (format_size(node.history), Role.PLAIN)),
        ("Rewrites", (format_number(node.rewrites), Role.PLAIN)),
    ]
    if position.tree.has_growth:
        growth, role = render_growth(node)
        facts.append(("Growth", (f"{growth} of live data" if node.growth else growth, role)))
    if is_object:
        facts.append(("Key", (sanitize(node.key, MAX_NAME_LENGTH), Role.PLAIN)))
    else:
        average = f", {format_size(node.live // node.objects)} on average" if node.objects > 1 else ""
        facts.append(("Objects", (format_number(node.objects) + average, Role.PLAIN)))
    lines = wrap_line(((sanitize(node.name, MAX_NAME_LENGTH), Role.STRONG),), width)
    for label, value in facts:
        lines += wrap_line(((label.ljust(_LABEL_WIDTH), Role.MUTED), value), width, _LABEL_WIDTH)
    if node.type is NodeType.REMAINDER:
        lines += wrap_line(muted_line(_REMAINDER_NOTE), width)
    return lines
