"""How the dashboard refers to a control plane node, which may have no member and no name."""

from collections.abc import Iterable

from etcdtui.guidance.next_step import NextStep, NextStepKind
from etcdtui.model.cluster.nodes import ClusterNode
from etcdtui.text import sanitize
from etcdtui.ui.rendering.symbols import shorten_host_names

NodeRef = int | str
"""The ID of the node's member, because members can share a name. Without a member, the node's name."""
UNNAMED_NODE_LABEL = "(missing node)"


def get_node_ref(node: ClusterNode) -> NodeRef:
    return node.row.member.id if node.row else node.name


def get_step_target(step: NextStep) -> NodeRef | None:
    """Return the node that the step acts on, or None if it is for the whole cluster."""
    if step.member_id is not None:
        return step.member_id
    return step.node if step.node or step.kind is NextStepKind.REPLACE else None


def list_member_ids(refs: Iterable[NodeRef]) -> tuple[int, ...]:
    return tuple(ref for ref in refs if isinstance(ref, int))


def format_node_label(node: ClusterNode) -> str:
    return sanitize(node.row.member.label if node.row else node.name, 200) or UNNAMED_NODE_LABEL


def shorten_node_labels(nodes: Iterable[ClusterNode]) -> dict[str, str]:
    """Map the labels of the named nodes to their forms without the domain."""
    return shorten_host_names([format_node_label(node) for node in nodes if node.name])
