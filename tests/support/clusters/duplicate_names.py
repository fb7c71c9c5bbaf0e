"""Cluster views in which two members are called masternode3: a former one and its replacement."""

from typing import Any

from etcdtui.model.cluster.platform import NodeFacts
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.membership.members import MemberList
from etcdtui.model.sources.readings import Reading
from tests.support.clusters.views import (
    NODE_NAMES,
    NOW,
    make_api_reading,
    make_down_endpoint,
    make_endpoint,
    make_healthy_view,
    make_member,
)

NODE3 = "masternode3"
FORMER_MEMBER = make_member(9, name=NODE3)  # at 192.168.50.18; its replacement is at 192.168.50.12


def make_view_with_duplicate_name(*endpoints: Any, address: str = "192.168.50.12") -> ClusterView:
    nodes = tuple(NodeFacts(name, address if name == NODE3 else "10.0.0.1", True) for name in NODE_NAMES)
    members = MemberList(0xC1, (make_member(1), make_member(2), FORMER_MEMBER, make_member(3)), 0xA1)
    return make_healthy_view(
        members=Reading(members, NOW - 1), endpoints=endpoints, api=make_api_reading(nodes=nodes)
    )


VIEW_WITH_FORMER_MEMBER_DOWN = make_view_with_duplicate_name(
    make_endpoint(1), make_endpoint(2), make_endpoint(3), make_down_endpoint(9)
)
