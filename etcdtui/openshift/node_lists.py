"""Lists the control plane's Nodes without the workers of a large cluster, which have megabytes."""

from collections.abc import Callable, Collection, Iterable
from typing import Any, NamedTuple

from etcdtui.model.cluster.platform import NodeFacts
from etcdtui.openshift.api_objects import CONTROL_PLANE_LABELS, NODES_PATH, parse_nodes, split_nodes_by_role
from etcdtui.openshift.json_values import text_at

GetList = Callable[..., Iterable[Any]]

MIN_NODES_TO_SELECT = 8  # with fewer, one request for all costs less than one for each role
MAX_NAME_LOOKUPS = 10  # each takes a round trip
# A selector has no "or". Each one excludes the labels before it, so that no Node is sent twice.
_ROLE_SELECTORS = tuple(
    ",".join((label, *(f"!{earlier}" for earlier in CONTROL_PLANE_LABELS[:index])))
    for index, label in enumerate(CONTROL_PLANE_LABELS)
)


class NodeList(NamedTuple):
    control_plane: tuple[NodeFacts, ...]
    others: tuple[NodeFacts, ...]
    searched_names: frozenset[str] | None = None  # None if every Node was listed


def fetch_control_plane_nodes(get_list: GetList) -> tuple[NodeFacts, ...]:
    return fetch_nodes(get_list).control_plane


def fetch_nodes(get_list: GetList, names: Collection[str] = (), *, is_large: bool = False) -> NodeList:
    """Return at least the control plane's Nodes and those with these names. Raises the API's errors."""
    if not is_large:
        items = list(get_list(NODES_PATH, (("limit", str(MIN_NODES_TO_SELECT)),)))
        if len(items) < MIN_NODES_TO_SELECT:
            return NodeList(*split_nodes_by_role(items))
    by_name = _select_by_role(get_list)
    for name in sorted(set(names) - set(by_name)):
        by_name |= _index_by_name(fetch_by_name(get_list, NODES_PATH, [name]))
    return NodeList(*split_nodes_by_role(list(by_name.values())), frozenset(names))


def fetch_by_name(get_list: GetList, path: str, names: Iterable[str]) -> list[Any]:
    """Return those of the objects that exist. Unlike a get, this needs only the permission to list."""
    items: list[Any] = []
    for name in sorted(names):
        escaped = "".join(f"\\{character}" if character in "\\,=" else character for character in name)
        items += get_list(path, (("fieldSelector", f"metadata.name={escaped}"),))
    return items


def fetch_cached_nodes(get_list: GetList) -> tuple[NodeFacts, ...]:
    """Return the control plane's Nodes from the server's cache, which needs no etcd and ignores a limit."""
    return parse_nodes(list(_select_by_role(get_list, ("resourceVersion", "0")).values()))


def _select_by_role(get_list: GetList, *query: tuple[str, str]) -> dict[str, Any]:
    lists = (get_list(NODES_PATH, (*query, ("labelSelector", selector))) for selector in _ROLE_SELECTORS)
    return _index_by_name(item for items in lists for item in items)


def _index_by_name(items: Iterable[Any]) -> dict[str, Any]:
    return {text_at(item, "metadata", "name"): item for item in items}
