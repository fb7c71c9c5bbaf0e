"""A control plane that has grown since its installation keeps its size, unless the user retires a node."""

import pytest

from etcdtui.guidance.refusals import Refusal
from etcdtui.lab.object_store import MACHINES, NODES
from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.control_plane_size import ControlPlaneSize
from etcdtui.model.cluster.nodes import find_member_node
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.faults import inject
from tests.sim.fixtures import SHORT_DELAYS
from tests.support.procedures.replacements import CRASHING, OFF, get_refusal, list_changing_keys, make_user

CI, ALL = pytest.mark.tier("ci"), pytest.mark.tier("all")


def simulate_grown(simulate, size, **options):
    return simulate(size=size, installed_size=3, delays=SHORT_DELAYS, **options)


def assert_size(cluster, size):
    assert len(cluster.state.members) == len(cluster.voting_hosts) == len(cluster.live_machines) == size
    assert not cluster.is_guard_off


def test_healthy_cluster_of_four_gets_no_advice(simulate):
    _, etcdtui = simulate_grown(simulate, 4)
    assert assess_cluster(etcdtui.wait(60)).problems == ()


@pytest.mark.parametrize("size", [pytest.param(4, marks=ALL), pytest.param(5, marks=CI)])
def test_failed_member_gets_a_successor_on_its_own_host(simulate, size):
    cluster, etcdtui = simulate_grown(simulate, size, machines="metal")
    inject(cluster, CRASHING, NODE_3)
    plan = etcdtui.plan(ReplaceRequest(0xA3))
    assert f":retire {NODE_3}" in dict(plan.summary)["Size"]
    etcdtui.complete(plan, make_user())
    assert_size(cluster, size)
    assert NODE_3 in cluster.voting_hosts


@ALL
@pytest.mark.parametrize(
    "work",
    [
        lambda cluster: cluster.remove_member(NODE_3),
        lambda cluster: cluster.delete_object(NODES, NODE_3),
        lambda cluster: cluster.delete_object(MACHINES, "prod-master-2"),
    ],
)
def test_half_done_replacement_in_a_cluster_of_five_creates_a_machine(simulate, work):
    cluster, etcdtui = simulate_grown(simulate, 5)
    inject(cluster, OFF, NODE_3)
    work(cluster)
    etcdtui.wait(10)
    assert "machine new" in list_changing_keys(etcdtui.plan(ReplaceRequest(node=NODE_3)))


def replace_one_of_four(simulate):
    cluster, etcdtui = simulate_grown(simulate, 4)
    inject(cluster, OFF, NODE_3)
    etcdtui.complete(etcdtui.plan(ReplaceRequest(0xA3)), make_user())
    return cluster, etcdtui


@ALL
def test_node_of_a_finished_replacement_is_not_the_successor_of_the_next_failed_one(simulate):
    cluster, etcdtui = replace_one_of_four(simulate)
    inject(cluster, CRASHING, NODE_1)
    etcdtui.complete(etcdtui.plan(ReplaceRequest(0xA1)), make_user())
    inject(cluster, OFF, NODE_2)
    cluster.remove_member(NODE_2)
    etcdtui.wait(400)
    etcdtui.complete(etcdtui.plan(ReplaceRequest(node=NODE_2)), make_user())
    assert_size(cluster, 4)


@ALL
def test_node_that_is_deleted_by_hand_after_a_replacement_is_not_missed(simulate):
    cluster, etcdtui = replace_one_of_four(simulate)
    cluster.delete_object(MACHINES, "prod-master-1")
    view = etcdtui.wait(1800)
    assert_size(cluster, 3)
    assert assess_cluster(view).problems == ()


@pytest.mark.parametrize(("member_id", "places"), [(0xA2, 3), (0xA3, 4)])
def test_exchange_of_one_node_takes_no_place_from_another(simulate, member_id, places):
    _, etcdtui = simulate_grown(simulate, 4)
    superseded = find_member_node(etcdtui.wait(10), 0xA2)
    assert ControlPlaneSize(3, 3, superseded).count_places(member_id) == places


@ALL
def test_exchange_in_a_cluster_of_four_ends_with_four(simulate):
    cluster, etcdtui = simulate_grown(simulate, 4)
    etcdtui.wait(60)
    etcdtui.complete(etcdtui.plan(ReplaceRequest(0xA3, exchange=True)), make_user())
    assert_size(cluster, 4)


@ALL
@pytest.mark.parametrize("fault", ["none", OFF])
def test_retired_node_gets_no_successor(simulate, fault):
    cluster, etcdtui = simulate_grown(simulate, 5)
    inject(cluster, fault, NODE_3)
    plan = etcdtui.plan(ReplaceRequest(0xA3, retire=True))
    assert plan.title == f"Remove {NODE_3} in prod" and "successor" not in dict(plan.summary).get("Done", "")
    etcdtui.complete(plan, make_user())
    assert_size(cluster, 4)


def test_retirement_below_the_installed_size_is_refused(simulate):
    _, etcdtui = simulate()
    assert get_refusal(etcdtui, ReplaceRequest(0xA3, retire=True)).code is Refusal.QUORUM_AT_RISK


@ALL
def test_retirement_that_an_active_machine_set_would_undo_is_refused(simulate):
    _, etcdtui = simulate_grown(simulate, 5, machines="set")
    etcdtui.wait(60)
    assert "machine set" in get_refusal(etcdtui, ReplaceRequest(0xA3, retire=True)).message


@ALL
def test_exchange_with_a_machine_set_says_that_the_member_leaves_first_and_ends_with_five(simulate):
    cluster, etcdtui = simulate_grown(simulate, 5, machines="set")
    etcdtui.wait(60)
    plan = etcdtui.plan(ReplaceRequest(0xA3, exchange=True))
    assert "never fewer than 4 voters" in dict(plan.summary)["Quorum"]
    etcdtui.complete(plan, make_user())
    assert_size(cluster, 5)
