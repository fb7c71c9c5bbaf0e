"""A surplus member is removed without a replacement, because no control plane node needs it."""

from __future__ import annotations

from dataclasses import replace

import pytest

from etcdtui.guidance.next_step import NextStepKind
from etcdtui.model.advice.node_maintenance import check_take_down
from etcdtui.model.advice.restore_advice import advise_restore
from etcdtui.model.cluster.platform import NodeFacts
from etcdtui.model.cluster.probe import ConnectionAttempt, MemberProbeResult, Port
from etcdtui.model.cluster.surplus_member import is_surplus_member
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.membership.members import Member, MemberList
from etcdtui.model.sources.problems import Fault, Problem
from etcdtui.model.sources.readings import Reading
from tests.views import NAMES, NOW, api, endpoint, gone, healthy, host, member

BOOTSTRAP = member(9, name="etcd-bootstrap")
UNSTARTED = member(9, name="", client_urls=())
FORMER = member(9, name="masternode3")


def listed(*members: Member) -> Reading[MemberList]:
    return Reading(MemberList(0xC1, members, 0xA1), NOW - 1)


def with_one_more(extra: Member, **changes: object) -> ClusterView:
    """Return three nodes with a healthy member each, plus an extra member that is down."""
    members = listed(*(member(n) for n in (1, 2, 3)), extra)
    endpoints = tuple(endpoint(n) for n in (1, 2, 3))
    return healthy(members=members, endpoints=(*endpoints, *((gone(9),) if extra.name else ())), **changes)


def nodes(*names: str) -> tuple[NodeFacts, ...]:
    return tuple(NodeFacts(name, "192.168.50.1", True) for name in names)


@pytest.mark.parametrize("extra", [BOOTSTRAP, UNSTARTED, FORMER], ids=["bootstrap", "unstarted", "same name"])
@pytest.mark.parametrize("replicas", [0, 3])
def test_who_is_left_over(extra: Member, replicas: int) -> None:
    view = with_one_more(extra, api=api(replicas=replicas))
    assert is_surplus_member(view, extra)
    assert not any(is_surplus_member(view, member(n)) for n in (1, 2, 3)), "who votes is needed"
    assert is_surplus_member(replace(view, api=Reading(), api_configured=False), extra), (
        "by the configured hosts"
    )


def test_what_no_node_needs_is_removed_and_not_repaired_or_replaced() -> None:
    refused = ConnectionAttempt(
        "masternode1", Port.CLIENT, "192.168.50.18:2379", problem=Problem(Fault.REFUSED, "refused")
    )
    view = with_one_more(BOOTSTRAP, probes={BOOTSTRAP.id: MemberProbeResult(NOW, (refused,), duration=1.0)})
    (way,) = (reason.next_step for reason in check_take_down(view, 0xA2).reasons if reason.next_step)
    assert (way.kind, way.member_id) == (NextStepKind.REPLACE, BOOTSTRAP.id) and way.message.startswith(
        "Remove"
    )
    assert "Remove etcd-bootstrap" in [way.title for way in advise_restore(view, [], []).alternatives]


def test_a_member_that_a_new_node_waits_for_is_needed() -> None:
    view = with_one_more(UNSTARTED, api=api(nodes=nodes(*NAMES, "masternode4")))
    assert not is_surplus_member(view, UNSTARTED)


@pytest.mark.parametrize(
    "view",
    [
        healthy(endpoints=(endpoint(1), endpoint(2), gone(3)), api=api(nodes=nodes(*NAMES[:2]))),
        healthy(endpoints=(endpoint(1), endpoint(2), gone(3)), api=api(nodes=nodes(*NAMES[:2]), replicas=2)),
        healthy(endpoints=(endpoint(1), endpoint(2), gone(3))),
        healthy(endpoints=(endpoint(1), endpoint(2), gone(3)), api=Reading()),
        healthy(
            endpoints=(endpoint(1), endpoint(2), gone(3)),
            api=Reading(),
            api_configured=False,
            hosts=(host(1), host(2)),
        ),
    ],
    ids=["its node was deleted", "an arbiter is the third", "its node is there", "silent API", "no API"],
)
def test_the_failed_one_of_three_is_replaced(view: ClusterView) -> None:
    assert not is_surplus_member(view, member(3))


@pytest.mark.parametrize(("replicas", "left_over"), [(0, False), (5, False), (3, True)])
def test_two_of_five_whose_nodes_were_deleted(replicas: int, left_over: bool) -> None:
    view = healthy(
        members=listed(*(member(n) for n in range(1, 6))),
        endpoints=(*(endpoint(n) for n in (1, 2, 3)), gone(4), gone(5)),
        api=api(replicas=replicas),
    )
    assert is_surplus_member(view, member(4)) is left_over
