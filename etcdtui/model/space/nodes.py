"""The nodes of the space tree, and sorted and filtered lists of them. Pure."""

from __future__ import annotations

import heapq
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from itertools import chain
from operator import attrgetter
from typing import Final, NamedTuple

from etcdtui.model.cluster.database_usage import KeyGroup

MIN_PRESORTED_NODES: Final = 2000  # sorting a longer list on a key press would be noticeable
MAX_LARGEST_OBJECTS: Final = 60  # enough to fill a tall terminal


class NodeType(Enum):
    ROOT = auto()
    KIND = auto()
    NAMESPACE = auto()
    FAMILY = auto()  # objects whose names start alike
    OBJECT = auto()
    REMAINDER = auto()  # the objects of a group that are not listed


class SortOrder(Enum):
    """The field to sort by. Names ascend, and numbers descend."""

    SIZE = "size"
    OBJECTS = "objects"
    HISTORY = "history"
    REWRITES = "rewrites"
    GROWTH = "growth"
    NAME = "name"


class SpaceNode(NamedTuple):
    """An object, or the sum of its children. It is a tuple, because there can be very many.

    ``group`` is the kind and namespace of everything below the node, or one of them for a kind that spans
    namespaces.
    """

    type: NodeType
    name: str
    search_name: str  # in lower case
    size: int  # live data and history
    history: int
    objects: int
    rewrites: int
    growth: int  # of the live data
    is_growth_known: bool
    group: KeyGroup | None = None
    prefix: str = ""  # the key of an object is ``prefix + name``
    children: NodeList | None = None

    @property
    def live(self) -> int:
        return self.size - self.history

    @property
    def key(self) -> str:
        return self.prefix + self.name

    @property
    def is_deleted(self) -> bool:
        return self.type is NodeType.OBJECT and not self.objects


@dataclass(frozen=True, slots=True, eq=False)
class NodeList:
    """The children of a node, largest first. Create it with ``make_node_list``."""

    nodes: tuple[SpaceNode, ...]
    largest_objects: tuple[SpaceNode, ...]  # at any depth
    unfolded: NodeList | None = None  # the same objects without families, if there are any
    presorted: Mapping[SortOrder, tuple[SpaceNode, ...]] = field(default_factory=dict)

    def sort(self, order: SortOrder) -> tuple[SpaceNode, ...]:
        """Return the nodes in this order. Of equal nodes, the largest comes first."""
        if order is SortOrder.SIZE:
            return self.nodes
        if order in self.presorted:
            return self.presorted[order]
        return _sort_nodes(self.nodes, order)


def make_node_list(nodes: Iterable[SpaceNode], unfolded: NodeList | None = None) -> NodeList:
    """Make a list. A long one is sorted in every order in advance."""
    by_size = _sort_nodes(_sort_nodes(nodes, SortOrder.NAME), SortOrder.SIZE)
    presorted = {}
    if len(by_size) >= MIN_PRESORTED_NODES:
        presorted = {order: _sort_nodes(by_size, order) for order in SortOrder if order is not SortOrder.SIZE}
    largest_objects = unfolded.largest_objects if unfolded else _find_largest_objects(by_size)
    return NodeList(by_size, largest_objects, unfolded, presorted)


def _sort_nodes(nodes: Iterable[SpaceNode], order: SortOrder) -> tuple[SpaceNode, ...]:
    return tuple(sorted(nodes, key=attrgetter(order.value), reverse=order is not SortOrder.NAME))


def _find_largest_objects(nodes: Sequence[SpaceNode]) -> tuple[SpaceNode, ...]:
    own = (node for node in nodes if node.type is NodeType.OBJECT)
    below = chain.from_iterable(node.children.largest_objects for node in nodes if node.children)
    candidates = (node for node in chain(own, below) if node.size)
    return tuple(heapq.nlargest(MAX_LARGEST_OBJECTS, candidates, key=attrgetter("size")))


def make_parent(
    node_type: NodeType, name: str, children: NodeList, group: KeyGroup | None = None
) -> SpaceNode:
    """Make the node that sums up these children."""
    nodes = children.nodes

    def add_up(field_name: str) -> int:
        return sum(map(attrgetter(field_name), nodes))

    # A remainder holds whatever growth cannot be attributed to an object, so only a family can be unknown.
    is_growth_known = node_type is not NodeType.FAMILY or all(node.is_growth_known for node in nodes)
    return SpaceNode(
        node_type,
        name,
        name.lower(),
        add_up("size"),
        add_up("history"),
        add_up("objects"),
        add_up("rewrites"),
        add_up("growth"),
        is_growth_known,
        group,
        children=children,
    )


def filter_nodes(nodes: Sequence[SpaceNode], text: str, *, in_prefix: bool = False) -> Sequence[SpaceNode]:
    """Keep the nodes whose names contain every word of ``text``, and no word that starts with "!".

    With ``in_prefix``, a word may also be in the part of an object's key that precedes its name.
    """
    for word in text.lower().split():
        is_wanted = not word.startswith("!")
        word = word.removeprefix("!")
        if not word:
            continue
        if in_prefix and "/" in word:
            nodes = [node for node in nodes if (word in node.prefix + node.search_name) is is_wanted]
        elif in_prefix:
            nodes = [node for node in nodes if (word in node.search_name or word in node.prefix) is is_wanted]
        else:
            nodes = [node for node in nodes if (word in node.search_name) is is_wanted]
    return nodes
