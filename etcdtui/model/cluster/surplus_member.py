"""Members that no control plane node needs, left by the installation or by an earlier setup of a host. Pure.

Such a member is removed without a replacement.
"""

from __future__ import annotations

from etcdtui.model.cluster.health import judge
from etcdtui.model.cluster.view import FRESH_API, ClusterView
from etcdtui.model.members import Member

BOOTSTRAP = "etcd-bootstrap"  # the installer's member, on a machine that is not a node


def surplus(view: ClusterView, member: Member) -> bool:
    """Whether this member has no vote and every control plane node has another member."""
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
        return nodes <= voting  # otherwise it may be the new member of the node without one
    return nodes <= {row.member.name for row in others} and (
        member.name not in nodes or member.name in voting
    )


def _nodes(view: ClusterView) -> set[str]:
    """Names of the control plane nodes from the API, or without one from the configured hosts."""
    if view.api_configured:
        facts = view.api.current(view.now, FRESH_API)
        return {node.name for node in facts.nodes} if facts else set()
    return {host.node or host.name for host in view.hosts}


def _complete(view: ClusterView, nodes: int, others: int) -> bool:
    """Whether all expected control plane nodes exist; ``others``: number of other members.

    If the expected number is unknown, it is odd and at least one for each of them.
    With two nodes, a third is missing.
    """
    wanted = view.api.value.replicas if view.api.value else 0
    return nodes != 2 and (nodes >= wanted if wanted else nodes % 2 == 1 and nodes >= others)
