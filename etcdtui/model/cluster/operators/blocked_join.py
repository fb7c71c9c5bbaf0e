"""Recognises a new member that has lost its pod, and so keeps the etcd operator from going on.

The operator adds no further member beside an unstarted one. If its installer waits for another node to join,
it never gets to the node of this member, and the two block each other.
"""

from etcdtui.model.cluster.nodes import ClusterNode, join_nodes
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.unknown import get_seen


def find_member_blocking_joins(view: ClusterView) -> ClusterNode | None:
    nodes, target = join_nodes(view), view.platform.seen_etcd_operator.installing_node
    if not any(node.name == target and node.row is None for node in nodes):
        return None
    for node in nodes:
        if node.row is None or node.row.member.started or node.host is None:
            continue
        facts = get_seen(view.observe_host_files(node.host), None)
        if facts is not None and facts.has_backup_script and "etcd-pod.yaml" not in facts.manifests:
            return node
    return None


def advise_returning_manifest(node: ClusterNode) -> str:
    return (
        f"On {node.name}, put etcd-pod.yaml back into /etc/kubernetes/manifests. Each directory etcd-pod-N "
        "in /etc/kubernetes/static-pod-resources has a copy"
    )
