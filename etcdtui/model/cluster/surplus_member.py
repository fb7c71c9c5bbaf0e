"""Detects members that no control plane node needs, left over from the installation or a host's earlier
setup.

Such a member is removed without a replacement.
"""

from etcdtui.model.cluster.control_plane_size import decide_size
from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.nodes import BOOTSTRAP_MEMBER_NAME
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.membership.members import Member
from etcdtui.model.sources.unknown import get_seen


def is_surplus_member(view: ClusterView, member: Member) -> bool:
    """Return whether the member is not voting and every control plane node has another member."""
    rows = [row for row in assess_cluster_health(view).members if row.member.listed]
    if any(row.member.id == member.id and row.is_voting for row in rows):
        return False
    other_names = [row.member.name for row in rows if row.member.id != member.id]
    voter_names = {row.member.name for row in rows if row.is_voting}
    node_names = {node.name for node in get_seen(view.platform.nodes, ())}
    if not view.api_configured:
        node_names = {host.node or host.name for host in view.hosts}
    if view.last_platform.seen_etcd_operator.replicas:
        is_complete = len(node_names) >= decide_size(view).intended and len(node_names) != 2
    else:
        other_count = sum(name != BOOTSTRAP_MEMBER_NAME for name in other_names)
        is_complete = len(node_names) % 2 == 1 and len(node_names) >= other_count
    if not (is_complete and voter_names and voter_names <= node_names):
        return False  # some nodes are unknown or missing
    if not member.started:  # while a node has no voting member, this may be that node's new member
        return node_names <= voter_names
    return node_names <= set(other_names) and member.name not in node_names - voter_names
