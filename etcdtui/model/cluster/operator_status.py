"""Compares the etcd operator's report with the members' own status."""

from __future__ import annotations

from etcdtui.model.cluster.health import ClusterHealth
from etcdtui.model.cluster.platform import OperatorWord


def difference_to_etcd(word: OperatorWord, health: ClusterHealth) -> int:
    """Return the number of members that the operator reports as available minus the number of healthy voters.

    Return 0 if the two agree. Learners do not vote, but the operator may count them.
    """
    well = health.quorum.healthy
    learners = sum(1 for row in health.members if row.member.learner)
    return 0 if well <= word.available <= well + learners else word.available - well
