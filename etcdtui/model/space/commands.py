"""The command that lists what a node of the space tree stands for. It only reads, and prints no values."""

import re
import shlex
from collections.abc import Sequence

from etcdtui.model.cluster.storage.database_usage import KeyGroup
from etcdtui.model.planning.space_advice import SuggestedDeletion, get_resource_name
from etcdtui.model.space.nodes import NodeType, SpaceNode
from etcdtui.text import sanitize

MAX_COMMAND_LENGTH = 2000
_API_NAME_PATTERN = re.compile(r"[a-z0-9][a-z0-9.-]*")
_INTERNAL_KINDS = frozenset({"masterleases", "peerserverleases", "ranges"})  # the API does not serve these


def make_inspect_command(node: SpaceNode) -> str:
    """Return a quoted command for a shell, or an empty string if none can be shown unchanged."""
    if node.group is None:
        is_namespace = node.type is NodeType.NAMESPACE and _API_NAME_PATTERN.fullmatch(node.name)
        return f"oc describe namespace {node.name}" if is_namespace else ""
    if _is_served_by_api(node.group) and not (node.type is NodeType.OBJECT and "/" in node.name):
        command = _make_oc_command(node, node.group)
    else:
        command = _make_etcdctl_command(node, node.group)
    # A backslash may stand for a byte of the key that is not UTF-8.
    return command if sanitize(command, MAX_COMMAND_LENGTH) == command and "\\" not in command else ""


def _is_served_by_api(group: KeyGroup) -> bool:
    names = filter(None, (group.kind, group.namespace))
    return (
        group.kubernetes
        and group.kind not in _INTERNAL_KINDS
        and all(map(_API_NAME_PATTERN.fullmatch, names))
    )


def _spans_namespaces(node: SpaceNode) -> bool:
    children = node.children.nodes if node.children else ()
    return bool(children) and children[0].type is NodeType.NAMESPACE


def _make_oc_command(node: SpaceNode, group: KeyGroup) -> str:
    words = ["oc", "get", get_resource_name(group.kind)]
    if _spans_namespaces(node):
        words.append("-A")
    elif group.namespace:
        words += ["-n", group.namespace]
    if node.type is NodeType.FAMILY:
        search = shlex.join(("grep", "-F", "/" + node.name.removesuffix("*")))
        return f"{shlex.join(words)} -o name | {search}"
    if node.type is NodeType.OBJECT:
        words += ["--", node.name] if node.name.startswith("-") else [node.name]
    return shlex.join(words)


def _make_etcdctl_command(node: SpaceNode, group: KeyGroup) -> str:
    if node.type is NodeType.OBJECT:
        return shlex.join(("etcdctl", "get", "--keys-only", "--", node.key))
    if not group.prefix or _spans_namespaces(node):
        return ""
    name_start = node.name.removesuffix("*") if node.type is NodeType.FAMILY else ""
    return shlex.join(("etcdctl", "get", "--keys-only", "--prefix", "--", group.prefix + name_start))


def find_deletion(node: SpaceNode, deletions: Sequence[SuggestedDeletion]) -> SuggestedDeletion | None:
    """Return the suggestion that is about exactly the objects of this node."""
    if node.group is None or node.type not in (NodeType.KIND, NodeType.NAMESPACE):
        return None
    group_id = node.group.kind, "" if _spans_namespaces(node) else node.group.namespace
    return next((entry for entry in deletions if (entry.group.kind, entry.group.namespace) == group_id), None)


def leads_to_deletion(node: SpaceNode, deletions: Sequence[SuggestedDeletion]) -> bool:
    """Return whether a suggestion is about this node or about one of its children."""
    if find_deletion(node, deletions):
        return True
    if node.type is NodeType.KIND and _spans_namespaces(node):
        return any(entry.group.kind == node.name for entry in deletions)
    is_whole_namespace = node.type is NodeType.NAMESPACE and node.group is None
    return is_whole_namespace and any(entry.group.namespace == node.name for entry in deletions)
