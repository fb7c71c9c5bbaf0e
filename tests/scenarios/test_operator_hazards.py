"""When the simulated etcd operator restarts one of the last two voters, although its quorum guard is on."""

import pytest

from etcdtui.lab.object_store import NODES
from tests.sim.cluster import NODE_1, NODE_3
from tests.sim.faults import inject

pytestmark = pytest.mark.tier("ci")
NODE_4 = "masternode4"


def retire_lost_node(cluster):
    cluster.remove_member(NODE_3)
    cluster.delete_object(NODES, NODE_3)


def add_successor(cluster):
    cluster.build_host(4).kubelet_certificates = set(cluster.hosts[NODE_1].kubelet_certificates)


@pytest.mark.parametrize("release", ["4.14", "4.19"])
def test_guard_without_the_exemption_blocks_a_new_node_until_it_is_turned_off(simulate, release):
    cluster, _ = simulate(release=release, machines="none")
    cluster.operators.guard_blocks_new_nodes = True
    inject(cluster, "off", NODE_3)
    retire_lost_node(cluster)
    add_successor(cluster)
    cluster.advance(900)
    assert (cluster.operators.rollout.latest, cluster.operators.events) == (7, [])
    cluster.set_quorum_guard(off=True)
    cluster.advance_until(lambda: not cluster.state or NODE_4 in cluster.voting_hosts)
    assert cluster.operators.events[-2:] == [("add", NODE_4), ("promote", NODE_4)]
