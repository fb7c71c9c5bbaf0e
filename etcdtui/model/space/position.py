"""Where the user is in the space tree, and the rows that are shown there. Pure."""

from dataclasses import dataclass, replace

from etcdtui.model.space.nodes import NodeList, NodeSelection, NodeType, SortOrder, SpaceNode
from etcdtui.model.space.tree import Grouping, SpaceTree, find_path


@dataclass(frozen=True, slots=True, eq=False)
class OpenNode:
    """A node on the path from the root, with the filter of its children."""

    node: SpaceNode
    filter_text: str = ""


@dataclass(frozen=True, slots=True, eq=False)
class TreePosition:
    """The open nodes from the root downwards, and how the children of the last one are listed."""

    tree: SpaceTree
    grouping: Grouping
    path: tuple[OpenNode, ...]
    order: SortOrder = SortOrder.SIZE
    is_reversed: bool = False
    folds_families: bool = True

    @classmethod
    def at_root(cls, tree: SpaceTree) -> TreePosition:
        return cls(tree, Grouping.KIND, (OpenNode(tree.roots[Grouping.KIND]),))

    @property
    def node(self) -> SpaceNode:
        return self.path[-1].node

    @property
    def filter_text(self) -> str:
        return self.path[-1].filter_text

    @property
    def is_at_root(self) -> bool:
        return len(self.path) == 1

    @property
    def has_families(self) -> bool:
        return self.node.children is not None and self.node.children.unfolded is not None

    @property
    def children(self) -> NodeList:
        """The children before filtering. A filter unfolds the families, so that it finds their members."""
        children = self.node.children
        assert children is not None
        if children.unfolded and (self.filter_text.strip() or not self.folds_families):
            return children.unfolded
        return children

    def list_rows(self) -> NodeSelection:
        return self.children.select(self.order, self.filter_text, is_reversed=self.is_reversed)

    def open(self, child: SpaceNode) -> TreePosition:
        return replace(self, path=(*self.path, OpenNode(child)))

    def go_up(self, levels: int = 1) -> TreePosition:
        return replace(self, path=self.path[: max(1, len(self.path) - levels)])

    def go_to_parent_of(self, target: SpaceNode) -> TreePosition:
        """Open the node that lists this object, without filters."""
        nodes = find_path(self.path[0].node, target)[:-1]
        if not nodes:
            return self
        if nodes[-1].type is NodeType.FAMILY and not self.folds_families:
            nodes = nodes[:-1]
        return replace(self, path=tuple(map(OpenNode, nodes)))

    def with_filter(self, text: str) -> TreePosition:
        return replace(self, path=(*self.path[:-1], OpenNode(self.node, text)))

    def with_next_grouping(self) -> TreePosition:
        groupings = list(Grouping)
        grouping = groupings[(groupings.index(self.grouping) + 1) % len(groupings)]
        return replace(self, grouping=grouping, path=(OpenNode(self.tree.roots[grouping]),))

    def with_order(self, order: SortOrder) -> TreePosition:
        """Sort in this order, or reverse the rows if they are in that order already."""
        return replace(self, order=order, is_reversed=order is self.order and not self.is_reversed)

    def with_next_order(self, direction: int) -> TreePosition:
        orders = [order for order in SortOrder if order is not SortOrder.GROWTH or self.tree.has_growth]
        return self.with_order(orders[(orders.index(self.order) + direction) % len(orders)])

    def with_tree(self, tree: SpaceTree) -> TreePosition:
        """Return the same place in a newer tree, or the nearest place above it that still exists."""
        path = [OpenNode(tree.roots[self.grouping], self.path[0].filter_text)]
        for opened in self.path[1:]:
            children = path[-1].node.children
            assert children is not None
            index = children.find_index(opened.node)
            if index is None:
                break
            path.append(OpenNode(children.nodes[index], opened.filter_text))
        order = SortOrder.SIZE if self.order is SortOrder.GROWTH and not tree.has_growth else self.order
        return replace(self, tree=tree, path=tuple(path), order=order)
