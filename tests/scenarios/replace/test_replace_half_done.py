"""A replacement that somebody has begun by hand is planned from the state that is there."""

import pytest

from etcdtui.guidance.refusals import Refusal
from etcdtui.lab.object_store import MACHINES, NODES
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.states import Ending, StepState
from tests.sim.cluster import NODE_2, NODE_3
from tests.sim.faults import inject
from tests.sim.files import MANIFESTS
from tests.sim.machines import build_machine
from tests.support.ordering import assert_in_order
from tests.support.procedures.replacements import (
    CRASHING,
    OFF,
    assert_complete,
    get_refusal,
    list_changing_keys,
    list_written,
    make_user,
)

REQUEST = ReplaceRequest(node=NODE_3)
CI = pytest.mark.tier("ci")
SWAP_KEYS = {"remove", "old node", "secrets", "machine old", "machine new"}


def remove_member(cluster):
    cluster.remove_member(NODE_3)


def delete_node(cluster):
    cluster.delete_object(NODES, NODE_3)


def force_machine_away(cluster):
    cluster.store.delete(MACHINES, "prod-master-2")


def create_machine(cluster):
    cluster.store.create(MACHINES, build_machine("prod-master-7"))


def turn_guard_off(cluster):
    cluster.set_quorum_guard(off=True)


@pytest.mark.parametrize(
    ("work", "done", "left"),
    [
        (
            [force_machine_away],
            "no old Machine",
            ["remove", "old node", "secrets", "machine new"],
        ),
        pytest.param(
            [create_machine],
            "a new Machine",
            ["remove", "machine old", "old node", "secrets"],
            marks=CI,
        ),
        (
            [remove_member, turn_guard_off],
            "no member",
            ["machine new", "old node", "secrets", "machine old"],  # a rollout is due
        ),
        pytest.param(
            [remove_member, delete_node, force_machine_away],
            "no member, no old Node, no old Machine",
            ["secrets", "machine new"],
            marks=CI,
        ),
    ],
)
def test_plan_shows_what_is_done_and_does_only_the_rest(simulate, work, done, left):
    cluster, etcdtui = simulate()
    inject(cluster, OFF, NODE_3)
    for step in work:
        step(cluster)
    plan = etcdtui.plan(REQUEST)
    assert dict(plan.summary)["Found"] == done
    assert_in_order(list_changing_keys(plan), *left)
    assert SWAP_KEYS.intersection(list_changing_keys(plan)) == set(left)
    etcdtui.complete(plan, make_user())
    assert_complete(cluster)


def test_host_of_a_removed_member_is_kept_and_its_data_is_moved_aside(simulate):
    cluster, etcdtui = simulate()
    inject(cluster, CRASHING, NODE_3)
    host = cluster.hosts[NODE_3]
    old_data = host.data
    host.files.remove(MANIFESTS["etcd"])
    remove_member(cluster)
    etcdtui.wait(60)
    plan = etcdtui.plan(REQUEST)
    etcdtui.run(plan, make_user().kill_at("guard off", StepState.DONE))
    assert etcdtui.resume(plan).ending is Ending.DONE
    assert_complete(cluster)
    assert host.files[plan.decision.members[0].moved_data_path] is old_data
    assert NODE_3 in cluster.voting_hosts and not list_written(cluster, "create")


@CI
def test_running_node_without_a_machine_is_powered_off_and_gets_a_successor(simulate):
    cluster, etcdtui = simulate()
    inject(cluster, CRASHING, NODE_3)
    force_machine_away(cluster)
    user = make_user().at("power off", StepState.WAITING, cluster.hosts[NODE_3].power_off)
    etcdtui.complete(etcdtui.plan(REQUEST), user)
    assert_complete(cluster)


@CI
def test_two_lost_nodes_are_replaced_in_turn_and_the_guard_stays_off_until_the_last(simulate):
    cluster, etcdtui = simulate()
    for name in (NODE_2, NODE_3):
        cluster.remove_member(name)
        cluster.hosts[name].power_off()
    etcdtui.wait(300)
    etcdtui.complete(etcdtui.plan(REQUEST), make_user())
    assert (
        len(cluster.voting_hosts) == 2 and cluster.is_guard_off and "prod-master-1" in cluster.live_machines
    )
    etcdtui.complete(etcdtui.plan(ReplaceRequest(node=NODE_2)), make_user())
    assert_complete(cluster)


def test_node_without_a_member_is_refused_while_a_listed_member_is_down(simulate):
    cluster, etcdtui = simulate(size=5)
    inject(cluster, OFF, NODE_2, NODE_3)
    remove_member(cluster)
    refusal = get_refusal(etcdtui, REQUEST)
    assert refusal.code is Refusal.MEMBER_UNHEALTHY and NODE_2 in refusal.message
