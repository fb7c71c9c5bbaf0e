"""Detects members that no control plane node needs, left over from the installation or a host's earlier
setup.

Such a member is removed without a replacement.
"""

from __future__ import annotations

from etcdtui.model.cluster.health_rules import assess_cluster_health
from etcdtui.model.cluster.nodes import BOOTSTRAP_MEMBER_NAME
from etcdtui.model.cluster.view import API_MAX_AGE_SECONDS, ClusterView
from etcdtui.model.membership.members import Member


def is_surplus_member(view: ClusterView, member: Member) -> bool:
    """Return whether the member is not voting and every control plane node has another member."""
    rows = [row for row in assess_cluster_health(view).members if row.member.listed]
    if any(row.member.id == member.id and row.is_voting for row in rows):
        return False
    other_rows = [row for row in rows if row.member.id != member.id]
    voter_names = {row.member.name for row in other_rows if row.is_voting}
    node_names = _get_node_names(view)
    other_member_count = sum(1 for row in other_rows if row.member.name != BOOTSTRAP_MEMBER_NAME)
    all_voters_have_nodes = bool(voter_names) and voter_names <= node_names
    if not all_voters_have_nodes or not _is_control_plane_complete(view, len(node_names), other_member_count):
        return False  # some nodes are unknown or missing
    if not member.started:
        # While a node has no voting member, this may be that node's new member.
        return node_names <= voter_names
    every_node_has_other_member = node_names <= {row.member.name for row in other_rows}
    # If it is named after a node, another member with that name must be voting.
    may_belong_to_node = member.name in node_names and member.name not in voter_names
    return every_node_has_other_member and not may_belong_to_node


def _get_node_names(view: ClusterView) -> set[str]:
    """Return the names of the control plane nodes, or of the configured hosts if no API is configured."""
    if view.api_configured:
        facts = view.api.get_if_fresh(view.now, API_MAX_AGE_SECONDS)
        return {node.name for node in facts.nodes} if facts else set()
    return {host.node or host.name for host in view.hosts}


def _is_control_plane_complete(view: ClusterView, node_count: int, other_member_count: int) -> bool:
    """Return whether all expected control plane nodes exist.

    If the expected number is unknown, the node count must be odd and at least the number of other members.
    Two nodes always mean that a third is missing.
    """
    expected_nodes = view.api.value.replicas if view.api.value else 0
    if node_count == 2:
        return False
    if expected_nodes:
        return node_count >= expected_nodes
    return node_count % 2 == 1 and node_count >= other_member_count
