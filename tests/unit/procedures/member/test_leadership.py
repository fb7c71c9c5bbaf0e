"""Leadership is transferred only by the current leader, and only to a member that can take it."""

from dataclasses import replace

import pytest

from etcdtui.errors import NotAllowed, Unreachable
from etcdtui.etcd.commands import ClientAccess
from etcdtui.model.cluster.view import ClusterView
from etcdtui.model.sources.readings import Reading
from etcdtui.monitoring.cluster_state import ClusterSettings, ClusterState
from etcdtui.monitoring.hosts.query_host import QueryHostSelector
from etcdtui.openshift.host.host_output import HostAccess
from etcdtui.procedures.engine.procedure import Procedure
from etcdtui.procedures.member import leadership
from tests.support.clusters.views import (
    NOW,
    make_down_endpoint,
    make_endpoint,
    make_healthy_view,
    make_leaderless_endpoint,
    make_member_status,
)
from tests.support.procedures.fakes import FakeRunner

RUN_ID = "leadership-20260921-101112-ab12"
MEMBER_1, MEMBER_2, MEMBER_3 = 0xA1, 0xA2, 0xA3
ACCESS = ClientAccess("/ca", "/cert", "/key", etcdctl="/usr/bin/etcdctl")


def make_view_led_by(number: int) -> ClusterView:
    statuses = [Reading(make_member_status(n, leader_id=0xA0 + number), NOW - 0.5) for n in (1, 2, 3)]
    return make_healthy_view(endpoints=tuple(make_endpoint(n, status=s) for n, s in enumerate(statuses, 1)))


def make_view_without(number: int) -> ClusterView:
    view = make_view_led_by(1)
    return replace(
        view,
        endpoints=tuple(
            make_down_endpoint(number) if e.member_id == 0xA0 + number else e for e in view.endpoints
        ),
    )


def make_view_with_lag(*numbers: int) -> ClusterView:
    """Return a view in which these members are far behind the leader."""
    applied = {n: 1 if n in numbers else 90_000 for n in (1, 2, 3)}
    statuses = {
        n: make_member_status(n, leader_id=MEMBER_1, raft_index=90_000, raft_applied=a)
        for n, a in applied.items()
    }
    return make_healthy_view(
        endpoints=tuple(make_endpoint(n, status=Reading(s, NOW - 0.5)) for n, s in statuses.items())
    )


def plan_transfer(member: int, view: ClusterView | None = None) -> Procedure:
    return leadership.plan_leadership_transfer(
        view or make_view_led_by(1), member, lambda: ("masternode2", ACCESS), procedure_id=RUN_ID
    )


def test_leadership_moves_to_the_healthiest_follower_if_the_leader_itself_is_selected() -> None:
    assert plan_transfer(MEMBER_1).get_step("move").argv[-1] == "a2"
    assert "healthiest" in plan_transfer(MEMBER_1).reasons[-1]


@pytest.mark.parametrize(
    ("view", "member", "expected"),
    [
        (make_view_led_by(1), 0xFF, "has no known member ff"),
        (make_view_without(3), MEMBER_3, "masternode3 is down: it cannot become leader"),
        (
            make_healthy_view(endpoints=tuple(make_leaderless_endpoint(n) for n in (1, 2, 3))),
            MEMBER_2,
            "no known leader",
        ),
        (make_view_with_lag(2, 3), MEMBER_1, "masternode1 stays leader"),
    ],
)
def test_impossible_transfer_is_refused_with_the_reason(
    view: ClusterView, member: int, expected: str
) -> None:
    with pytest.raises(NotAllowed) as refusal:
        plan_transfer(member, view)
    assert expected in refusal.value.message


def test_transfer_is_refused_if_no_host_can_run_etcdctl() -> None:
    def nowhere() -> tuple[str, ClientAccess]:
        raise Unreachable("No control plane host can be reached.", "Look at the findings.")

    with pytest.raises(NotAllowed, match="No control plane host can be reached"):
        leadership.plan_leadership_transfer(make_view_led_by(1), MEMBER_2, nowhere, procedure_id=RUN_ID)


def test_planned_command_does_not_depend_on_a_container_id() -> None:
    """Every rollout gives the etcdctl container a new ID, so the command looks it up when it runs."""
    selector = QueryHostSelector(
        ClusterState(ClusterSettings("prod", False, False), lambda: NOW), lambda: None
    )
    selector.add_candidate("masternode1", FakeRunner(), HostAccess(container="4f2a"), ("sudo", "-n"))
    transfer = leadership.plan_leadership_transfer(
        make_view_led_by(1), MEMBER_2, selector.find_etcdctl, procedure_id=RUN_ID
    )
    assert not [arg for arg in transfer.steps[0].argv if "4f2a" in arg]
    assert "for name in etcdctl etcd" in " ".join(transfer.steps[0].argv)
    assert "4f2a" not in str(transfer.decision)


def test_transfer_to_a_lagging_member_is_refused() -> None:
    with pytest.raises(NotAllowed, match="masternode3 is 89,999 entries behind"):
        plan_transfer(MEMBER_3, make_view_with_lag(3))
