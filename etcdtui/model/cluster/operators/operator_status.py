"""Compares the etcd operator's report with the members' own status."""

from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.platform import OperatorMemberReport


def count_operator_discrepancy(report: OperatorMemberReport, health: ClusterHealth) -> int:
    """Return the number of members that the operator reports as available minus the number of healthy voters.

    Return 0 if the two agree. Learners do not vote, but the operator may count them.
    """
    healthy_voters = health.quorum.healthy
    learner_count = sum(1 for row in health.members if row.member.learner)
    if healthy_voters <= report.available <= healthy_voters + learner_count:
        return 0
    return report.available - healthy_voters
