"""A surplus member is removed without a replacement, because no control plane node needs it."""

from dataclasses import replace

import pytest

from etcdtui.guidance.next_step import NextStepKind
from etcdtui.model.cluster.platform import NodeFacts, OperatorMemberReport
from etcdtui.model.cluster.probes.probe import ConnectionAttempt, MemberProbeResult, Port
from etcdtui.model.cluster.surplus_member import is_surplus_member
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.membership.members import Member, MemberList
from etcdtui.model.planning.node_maintenance import check_take_down
from etcdtui.model.planning.restore_advice import advise_restore
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.model.sources.readings import Reading
from tests.support.clusters.views import (
    NODE_NAMES,
    NOW,
    make_api_reading,
    make_down_endpoint,
    make_endpoint,
    make_healthy_view,
    make_host_view,
    make_member,
)

BOOTSTRAP = make_member(9, name="etcd-bootstrap")
UNSTARTED = make_member(9, name="", client_urls=())
FORMER = make_member(9, name="masternode3")


def make_member_list(*members: Member) -> Reading[MemberList]:
    return Reading(MemberList(0xC1, members, 0xA1), NOW - 1)


def make_view_with_extra_member(extra: Member, **changes: object) -> ClusterView:
    """Return three nodes with a healthy member each, plus an extra member that is down."""
    members = make_member_list(*(make_member(n) for n in (1, 2, 3)), extra)
    endpoints = tuple(make_endpoint(n) for n in (1, 2, 3))
    return make_healthy_view(
        members=members, endpoints=(*endpoints, *((make_down_endpoint(9),) if extra.name else ())), **changes
    )


def make_nodes(*names: str) -> tuple[NodeFacts, ...]:
    return tuple(NodeFacts(name, "192.168.50.1", True) for name in names)


@pytest.mark.parametrize("extra", [BOOTSTRAP, UNSTARTED, FORMER], ids=["bootstrap", "unstarted", "same name"])
@pytest.mark.parametrize("replicas", [0, 3])
def test_extra_failed_member_without_a_node_is_surplus(extra, replicas):
    view = make_view_with_extra_member(extra, api=make_api_reading(replicas=replicas))
    assert is_surplus_member(view, extra)
    assert not any(is_surplus_member(view, make_member(n)) for n in (1, 2, 3)), "who votes is needed"
    assert is_surplus_member(replace(view, api=Reading(), api_configured=False), extra), (
        "by the configured hosts"
    )


def test_advice_for_a_surplus_member_is_removal_not_repair_or_replacement():
    refused = ConnectionAttempt(
        "masternode1", Port.CLIENT, "192.168.50.18:2379", problem=SourceFailure(Fault.REFUSED, "refused")
    )
    view = make_view_with_extra_member(
        BOOTSTRAP,
        api=make_api_reading(member_report=OperatorMemberReport(3, 4, "etcd-bootstrap is unhealthy")),
        probes={BOOTSTRAP.id: MemberProbeResult(NOW, (refused,), duration=1.0)},
    )
    (alternative,) = (reason.next_step for reason in check_take_down(view, 0xA2).blockers if reason.next_step)
    assert (alternative.kind, alternative.member_id) == (
        NextStepKind.REPLACE,
        BOOTSTRAP.id,
    ) and alternative.message.startswith("Remove")
    assert "Remove etcd-bootstrap" in [
        alternative.title for alternative in advise_restore(view, [], []).alternatives
    ]


def test_unstarted_member_of_a_new_node_is_not_surplus():
    view = make_view_with_extra_member(
        UNSTARTED, api=make_api_reading(nodes=make_nodes(*NODE_NAMES, "masternode4"))
    )
    assert not is_surplus_member(view, UNSTARTED)


@pytest.mark.parametrize(
    "view",
    [
        make_healthy_view(
            endpoints=(make_endpoint(1), make_endpoint(2), make_down_endpoint(3)),
            api=make_api_reading(nodes=make_nodes(*NODE_NAMES[:2])),
        ),
        make_healthy_view(
            endpoints=(make_endpoint(1), make_endpoint(2), make_down_endpoint(3)),
            api=make_api_reading(nodes=make_nodes(*NODE_NAMES[:2]), replicas=2),
        ),
        make_healthy_view(endpoints=(make_endpoint(1), make_endpoint(2), make_down_endpoint(3))),
        make_healthy_view(
            endpoints=(make_endpoint(1), make_endpoint(2), make_down_endpoint(3)), api=Reading()
        ),
        make_healthy_view(
            endpoints=(make_endpoint(1), make_endpoint(2), make_down_endpoint(3)),
            api=Reading(),
            api_configured=False,
            hosts=(make_host_view(1), make_host_view(2)),
        ),
    ],
    ids=["its node was deleted", "an arbiter is the third", "its node is there", "silent API", "no API"],
)
def test_failed_member_of_a_three_member_cluster_is_never_surplus(view):
    assert not is_surplus_member(view, make_member(3))


@pytest.mark.parametrize("replicas", [0, 3, 5])
def test_two_failed_members_of_five_keep_their_places_whatever_the_install_config_says(replicas):
    view = make_healthy_view(
        members=make_member_list(*(make_member(n) for n in range(1, 6))),
        endpoints=(*(make_endpoint(n) for n in (1, 2, 3)), make_down_endpoint(4), make_down_endpoint(5)),
        api=make_api_reading(replicas=replicas),
    )
    assert not is_surplus_member(view, make_member(4))
