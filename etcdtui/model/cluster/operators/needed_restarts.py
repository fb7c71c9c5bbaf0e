"""Finds the restarts of an open rollout that will each interrupt quorum."""

from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.view import ClusterView


def count_restarts_without_quorum(view: ClusterView, health: ClusterHealth) -> int:
    """Return 0 if a vote is spare, or if the rollout is held up at a node without a vote."""
    operator = view.platform.seen_etcd_operator
    if not health.quorum.has_majority or health.quorum.fault_tolerance:
        return 0
    voting_names = {row.member.name for row in health.members if row.is_voting}
    next_nodes = {operator.installing_node} if operator.installing_node else set(operator.nodes_behind)
    if not next_nodes or not next_nodes <= voting_names:
        return 0
    return max(1, len(voting_names.intersection(operator.nodes_behind)))
