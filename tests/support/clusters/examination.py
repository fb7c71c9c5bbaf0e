"""Cluster views in which two members are called masternode3: a former one and its replacement."""

from __future__ import annotations

from typing import Any

from etcdtui.model.cluster.platform import NodeFacts
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.readings import Reading
from tests.views import NAMES, NOW, api, endpoint, gone, healthy, member

M3 = "masternode3"
FORMER = member(9, name=M3)  # at 192.168.50.18; its replacement is at 192.168.50.12


def namesakes(*endpoints: Any, address: str = "192.168.50.12") -> ClusterView:
    nodes = tuple(NodeFacts(name, address if name == M3 else "10.0.0.1", True) for name in NAMES)
    members = MemberList(0xC1, (member(1), member(2), FORMER, member(3)), 0xA1)
    return healthy(members=Reading(members, NOW - 1), endpoints=endpoints, api=api(nodes=nodes))


ONE_DEAD = namesakes(endpoint(1), endpoint(2), endpoint(3), gone(9))
