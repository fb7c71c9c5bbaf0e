"""The nodes of the space tree, and sorted and filtered lists of them. Pure."""

import heapq
from array import array
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from enum import Enum, auto
from functools import cached_property
from itertools import chain, compress, islice, repeat
from operator import and_, attrgetter, contains, getitem, indexOf, not_
from typing import Final, NamedTuple

from etcdtui.model.cluster.storage.database_usage import KeyGroup

MIN_PRESORTED_NODES: Final = 2000  # sorting a longer list on a key press would be noticeable
MAX_LARGEST_OBJECTS: Final = 60  # enough to fill a tall terminal
MAX_TOP_ROWS: Final = 200  # more than any terminal shows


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
    """The children of a node, largest first. Create it with ``make_node_list``.

    The nodes are scattered in memory, so visiting 100,000 of them takes too long for a key press. Filtering
    and sorting therefore work on compact copies of the names, the sizes and the orders.
    """

    nodes: tuple[SpaceNode, ...]
    largest_objects: tuple[SpaceNode, ...]  # at any depth
    unfolded: NodeList | None  # the same objects without families, if there are any
    searches_keys: bool  # whether a filter sees whole keys instead of names
    search_lines: tuple[str, ...]  # one for each node, in lower case
    sizes: Sequence[int]
    presorted: Mapping[SortOrder, Sequence[int]]

    def select(self, order: SortOrder, filter_text: str = "", *, is_reversed: bool = False) -> NodeSelection:
        """Return the nodes that contain every word of the filter, and no word that starts with "!".

        Of nodes that are equal in this order, the largest comes first.
        """
        indexes = self.presorted.get(order) or _sort_indexes(self.nodes, order)
        return NodeSelection(self, indexes[::-1] if is_reversed else indexes, self._match_filter(filter_text))

    def _match_filter(self, filter_text: str) -> bytes | None:
        """Return 1 for each node that passes the filter and 0 for the others, or None without a filter."""
        mask: Iterator[bool] | None = None
        for word in filter_text.lower().split():
            if word == "!":
                continue
            passes: Iterator[bool] = map(contains, self.search_lines, repeat(word.removeprefix("!")))
            if word.startswith("!"):
                passes = map(not_, passes)
            mask = passes if mask is None else map(and_, mask, passes)
        return None if mask is None else bytes(mask)

    def find_index(self, wanted: SpaceNode) -> int | None:
        """Return the index of the node that stands for ``wanted``, which may be from another tree."""
        line, index = _make_search_line(wanted, self.searches_keys), -1
        try:
            while True:
                index = self.search_lines.index(line, index + 1)
                if _identify(self.nodes[index]) == _identify(wanted):
                    return index
        except ValueError:
            return None


@dataclass(frozen=True, eq=False)
class NodeSelection:
    """Some nodes of a list, in some order. ``mask`` says which, unless it is all of them.

    Each key of a filter makes a new selection, of which only the top is shown. The other rows are therefore
    not listed until they are needed.
    """

    source: NodeList
    sorted_indexes: Sequence[int]  # of all nodes
    mask: bytes | None = None

    def __len__(self) -> int:
        return self._row_count

    def __getitem__(self, row: int) -> SpaceNode:
        indexes = self._top_indexes if 0 <= row < MAX_TOP_ROWS else self._indexes
        return self.source.nodes[indexes[row]]

    def __iter__(self) -> Iterator[SpaceNode]:
        return map(self.source.nodes.__getitem__, self._iter_indexes())

    @property
    def size(self) -> int:
        sizes = self.source.sizes
        return sum(sizes if self.mask is None else compress(sizes, self.mask))

    def find_row(self, wanted: SpaceNode) -> int | None:
        index = self.source.find_index(wanted)
        if index is None or (self.mask is not None and not self.mask[index]):
            return None
        return indexOf(self._iter_indexes(), index)

    @cached_property
    def _row_count(self) -> int:
        return len(self.sorted_indexes) if self.mask is None else self.mask.count(1)

    @cached_property
    def _top_indexes(self) -> Sequence[int]:
        return list(islice(self._iter_indexes(), min(MAX_TOP_ROWS, len(self))))

    @cached_property
    def _indexes(self) -> Sequence[int]:
        return self.sorted_indexes if self.mask is None else list(self._iter_indexes())

    def _iter_indexes(self) -> Iterator[int]:
        if self.mask is None:
            return iter(self.sorted_indexes)
        if self.sorted_indexes == range(len(self.mask)):  # by size, like the mask
            return compress(self.sorted_indexes, self.mask)
        return compress(self.sorted_indexes, map(getitem, repeat(self.mask), self.sorted_indexes))


def make_node_list(
    nodes: Iterable[SpaceNode], unfolded: NodeList | None = None, *, searches_keys: bool = False
) -> NodeList:
    """Make a list. A long one is sorted in every order in advance."""
    by_name = sorted(nodes, key=attrgetter("name"))
    by_size = tuple(sorted(by_name, key=attrgetter("size"), reverse=True))
    presorted_orders = SortOrder if len(by_size) >= MIN_PRESORTED_NODES else ()
    search_text = "\n".join([_make_search_line(node, searches_keys) for node in by_size])
    return NodeList(
        by_size,
        unfolded.largest_objects if unfolded else _find_largest_objects(by_size),
        unfolded,
        searches_keys,
        tuple(search_text.split("\n")) if by_size else (),  # allocates the lines next to each other
        array("q", map(attrgetter("size"), by_size)),
        {order: _sort_indexes(by_size, order) for order in presorted_orders},
    )


def _make_search_line(node: SpaceNode, searches_keys: bool) -> str:
    return (node.key if searches_keys else node.name).lower().replace("\n", " ")


def _identify(node: SpaceNode) -> tuple[object, ...]:
    """Return what distinguishes a node from the others in its list."""
    if node.type is NodeType.REMAINDER and node.group is not None:
        return node.type, node.group.kind, node.group.namespace
    return node.type, node.prefix, node.name


def _sort_indexes(by_size: Sequence[SpaceNode], order: SortOrder) -> Sequence[int]:
    indexes = range(len(by_size))
    if order is SortOrder.SIZE:
        return indexes
    values = list(map(attrgetter(order.value), by_size))
    return array("I", sorted(indexes, key=values.__getitem__, reverse=order is not SortOrder.NAME))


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
        add_up("size"),
        add_up("history"),
        add_up("objects"),
        add_up("rewrites"),
        add_up("growth"),
        is_growth_known,
        group,
        children=children,
    )
