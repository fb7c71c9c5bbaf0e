"""Builds the space tree from the keys of a database and, optionally, those of an earlier backup. Pure."""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import Enum
from typing import Final

from etcdtui.model.cluster.storage.database_usage import KeyGroup
from etcdtui.model.space.inventory import GroupKeys, KeyInventory, KeyUsage
from etcdtui.model.space.nodes import NodeList, NodeType, SpaceNode, make_node_list, make_parent
from etcdtui.text import find_common_prefix

NO_NAMESPACE_LABEL: Final = "(no namespace)"
REMAINDER_LABEL: Final = "(objects that are not listed)"
MIN_FOLDED_OBJECTS: Final = 30  # a shorter list is easier to read without families
MIN_FAMILY_OBJECTS: Final = 5
# The first word of a name, and the following words up to one with a digit. The last word never counts.
_STEM_PATTERN = re.compile(r"[^-.:~]*[-.:~](?:[^-.:~\d]*[-.:~])*")
_LAST_WORD_PATTERN = re.compile(r"[^-.:~]*\Z")


class Grouping(Enum):
    """What the first level of the tree lists."""

    KIND = "kinds"
    NAMESPACE = "namespaces"
    NONE = "objects"


@dataclass(frozen=True, slots=True, eq=False)
class SpaceTree:
    """One root for each grouping. The roots share their objects."""

    roots: Mapping[Grouping, SpaceNode]
    has_growth: bool


def build_tree(inventory: KeyInventory, baseline: KeyInventory | None = None) -> SpaceTree:
    """Build the tree. Objects that only ``baseline`` has appear as deleted, so that the growth adds up."""
    group_nodes = [
        make_parent(NodeType.NAMESPACE, group.namespace, _fold_families(objects), group)
        for group, objects in _list_objects_by_group(inventory, baseline)
    ]
    by_kind: dict[str, list[SpaceNode]] = {}
    by_namespace: dict[str, list[SpaceNode]] = {}
    all_objects: list[SpaceNode] = []
    for node in group_nodes:
        assert node.group is not None and node.children is not None
        kind, namespace = node.group.kind, node.group.namespace or NO_NAMESPACE_LABEL
        by_kind.setdefault(kind, []).append(_rename(node, NodeType.NAMESPACE, namespace))
        by_namespace.setdefault(namespace, []).append(_rename(node, NodeType.KIND, kind))
        all_objects += (node.children.unfolded or node.children).nodes
    first_levels = {
        Grouping.KIND: [_make_kind(kind, namespaces) for kind, namespaces in by_kind.items()],
        Grouping.NAMESPACE: [
            make_parent(NodeType.NAMESPACE, namespace, make_node_list(kinds))
            for namespace, kinds in by_namespace.items()
        ],
        Grouping.NONE: all_objects,
    }
    roots = {
        grouping: make_parent(
            NodeType.ROOT,
            f"All {grouping.value}",
            make_node_list(nodes, searches_keys=grouping is Grouping.NONE),
        )
        for grouping, nodes in first_levels.items()
    }
    return SpaceTree(roots, has_growth=baseline is not None)


def _rename(node: SpaceNode, node_type: NodeType, name: str) -> SpaceNode:
    return node._replace(type=node_type, name=name)


def _make_kind(kind: str, namespaces: Sequence[SpaceNode]) -> SpaceNode:
    """Make the node of a kind. A kind that has no namespaces leads straight to its objects."""
    if [node.name for node in namespaces] == [NO_NAMESPACE_LABEL]:
        return _rename(namespaces[0], NodeType.KIND, kind)
    return make_parent(NodeType.KIND, kind, make_node_list(namespaces), namespaces[0].group)


def _list_objects_by_group(
    inventory: KeyInventory, baseline: KeyInventory | None
) -> Iterator[tuple[KeyGroup, list[SpaceNode]]]:
    groups = {(group.kind, group.namespace): group for group in inventory.space.groups}
    earlier_live_bytes = {}
    for earlier in baseline.space.groups if baseline else ():
        if earlier.live:
            earlier_live_bytes[earlier.kind, earlier.namespace] = earlier.live
            groups.setdefault((earlier.kind, earlier.namespace), replace(earlier, keys=0, live=0, history=0))
    for group_id, group in groups.items():
        keys = inventory.groups.get(group_id, GroupKeys())
        if baseline is None:
            objects = [_make_object(key, group, key.live) for key in keys.keys]
            growth = 0
        else:
            objects = _compare_keys(group, keys, baseline.groups.get(group_id, GroupKeys()))
            growth = group.live - earlier_live_bytes.get(group_id, 0)
        remainder = _make_remainder(group, keys.rewrites, growth, objects)
        if remainder.size or remainder.growth:
            objects.append(remainder)
        yield group, objects


def _compare_keys(group: KeyGroup, keys: GroupKeys, earlier_keys: GroupKeys) -> list[SpaceNode]:
    """Make the objects of a group with their growth. A key that is not listed may still exist."""
    earlier_sizes = {(key.prefix, key.name): key.live for key in earlier_keys.keys}
    size_if_unlisted = 0 if earlier_keys.is_complete else None
    objects = [
        _make_object(key, group, earlier_sizes.pop((key.prefix, key.name), size_if_unlisted))
        for key in keys.keys
    ]
    if keys.is_complete:
        objects += [
            _make_object(KeyUsage(prefix, name, live=0), group, size)
            for (prefix, name), size in earlier_sizes.items()
            if size
        ]
    return objects


def _make_object(key: KeyUsage, group: KeyGroup, earlier_size: int | None) -> SpaceNode:
    prefix, name, live, history, rewrites = key
    return SpaceNode(
        NodeType.OBJECT,
        name,
        live + history if history else live,
        history,
        1 if live else 0,
        rewrites,
        0 if earlier_size is None else live - earlier_size,
        earlier_size is not None,
        group,
        prefix,
    )


def _make_remainder(group: KeyGroup, rewrites: int, growth: int, objects: Sequence[SpaceNode]) -> SpaceNode:
    """Make the node for what the listed objects leave of the group's totals."""
    return SpaceNode(
        NodeType.REMAINDER,
        REMAINDER_LABEL,
        group.live + group.history - sum(node.size for node in objects),
        group.history - sum(node.history for node in objects),
        group.keys - sum(node.objects for node in objects),
        rewrites - sum(node.rewrites for node in objects),
        growth - sum(node.growth for node in objects),
        is_growth_known=True,
        group=group,
    )


def _fold_families(objects: Sequence[SpaceNode]) -> NodeList:
    """List the objects of a group. In a long list, those whose names start alike become one node."""
    unfolded = make_node_list(objects)
    if len(objects) < MIN_FOLDED_OBJECTS:
        return unfolded
    by_stem: dict[str, list[SpaceNode]] = {}
    for node in objects:
        stem = _STEM_PATTERN.match(node.name) if node.type is NodeType.OBJECT else None
        by_stem.setdefault(stem[0] if stem else "", []).append(node)
    if len(by_stem) == 1:
        return unfolded
    folded: list[SpaceNode] = []
    for stem_text, members in by_stem.items():
        if stem_text and len(members) >= MIN_FAMILY_OBJECTS:
            common_start = find_common_prefix([node.name for node in members])
            name = _LAST_WORD_PATTERN.sub("*", common_start, count=1)
            folded.append(make_parent(NodeType.FAMILY, name, make_node_list(members), members[0].group))
        else:
            folded += members
    return make_node_list(folded, unfolded) if len(folded) < len(objects) else unfolded


def find_path(root: SpaceNode, target: SpaceNode) -> tuple[SpaceNode, ...]:
    """Return the nodes from ``root`` down to the object ``target``, or nothing if it is not below it."""
    assert target.group is not None
    names = {
        NodeType.KIND: target.group.kind,
        NodeType.NAMESPACE: target.group.namespace or NO_NAMESPACE_LABEL,
    }
    for child in root.children.nodes if root.children else ():
        if child is target:
            return root, child
        if child.children is None:
            continue
        if child.type is NodeType.FAMILY:
            may_hold_target = target.name.startswith(child.name.removesuffix("*"))
        else:
            may_hold_target = child.name == names[child.type]
        if may_hold_target and (path := find_path(child, target)):
            return root, *path
    return ()
