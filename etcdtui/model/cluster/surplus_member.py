"""Detects members that no control plane node needs, left over from the installation or a host's earlier
setup.

Such a member is removed without a replacement.
"""

from __future__ import annotations

from etcdtui.model.cluster.health import judge
from etcdtui.model.cluster.view import FRESH_API, ClusterView
from etcdtui.model.members import Member

BOOTSTRAP = "etcd-bootstrap"  # the installer's member, on a machine that is not a node


def surplus(view: ClusterView, member: Member) -> bool:
    """Return whether the member is not voting and every control plane node has another member."""
    rows = [row for row in judge(view).members if row.member.listed]
    if any(row.member.id == member.id and row.votes for row in rows):
        return False
    others = [row for row in rows if row.member.id != member.id]
    voting = {row.member.name for row in others if row.votes}
    nodes = _nodes(view)
    beside = sum(1 for row in others if row.member.name != BOOTSTRAP)
    if not voting or not voting <= nodes or not _complete(view, len(nodes), beside):
        return False  # some nodes are unknown or missing
    if not member.started:
        # Otherwise it may be the new member of a node that has none yet.
        return nodes <= voting
    return nodes <= {row.member.name for row in others} and (
        member.name not in nodes or member.name in voting
    )


def _nodes(view: ClusterView) -> set[str]:
    """Return the names of the control plane nodes, or of the configured hosts if no API is configured."""
    if view.api_configured:
        facts = view.api.current(view.now, FRESH_API)
        return {node.name for node in facts.nodes} if facts else set()
    return {host.node or host.name for host in view.hosts}


def _complete(view: ClusterView, nodes: int, others: int) -> bool:
    """Return whether all expected control plane nodes exist.

    If the expected number is unknown, the node count must be odd and at least the number of other members.
    Two nodes always mean that a third is missing.
    """
    wanted = view.api.value.replicas if view.api.value else 0
    if nodes == 2:
        return False
    if wanted:
        return nodes >= wanted
    return nodes % 2 == 1 and nodes >= others
