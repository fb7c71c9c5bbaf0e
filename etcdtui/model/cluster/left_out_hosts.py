"""The hosts that were off during a restore and have no member since, and how they join again."""

from collections.abc import Sequence

from etcdtui.model.cluster.etcd_versions import parse_version
from etcdtui.model.cluster.invariants.former_members import list_former_ids
from etcdtui.model.cluster.nodes import ClusterNode, join_nodes
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.unknown import is_absent
from etcdtui.text import join_with_and

# Earlier restores also stop the other control plane pods, and OpenShift documents only a replacement.
FIRST_RELEASE_READDING_HOSTS = (4, 18, 0)


def list_left_out_nodes(view: ClusterView) -> list[ClusterNode]:
    """Return the nodes without a member that are down, and that have not been given up.

    A majority of such nodes results only from a restore. For fewer, the restored data has to show that,
    and the cluster must still be smaller than it was.
    """
    nodes = [node for node in join_nodes(view) if node.row is None and _may_come_back(view, node)]
    member_count = sum(node.row is not None for node in join_nodes(view))
    is_smaller = 0 < member_count <= len(list_former_ids(view))
    return nodes if is_smaller or can_form_quorum(view, nodes) else []


def can_form_quorum(view: ClusterView, nodes: Sequence[ClusterNode]) -> bool:
    return 2 * len(nodes) > len(join_nodes(view))


def _may_come_back(view: ClusterView, node: ClusterNode) -> bool:
    if not node.name or not node.is_usable or is_absent(view.last_platform.find_node(node.name)):
        return False
    if node.machine and node.machine.provisioning:
        return False
    if node.host and node.host.link.read_at and not node.host.link.problem:
        return False
    return bool(node.host and node.host.link.problem) or bool(node.api_node and not node.api_node.ready)


def advise_switching_on(view: ClusterView, names: Sequence[str]) -> str:
    """Return how these hosts join again with their old disks, or "" if they have to be replaced.

    A host that reaches a member waits to be added, and one old member alone has no quorum.
    """
    version = parse_version(view.openshift.version)
    if version is None or version < FIRST_RELEASE_READDING_HOSTS or view.platform.has_etcd_operator is False:
        return ""
    if len(names) == 1:
        return f"If {names[0]} still works, switch it on. The operator archives its old data and adds it."
    return (
        f"If {join_with_and(names)} still work, switch on one, and the next only once that votes. "
        "The operator archives their old data."
    )
