"""A second manifest in the kubelet's directory keeps its pod running."""

from etcdtui.model.assessment.assessment import assess_cluster
from etcdtui.model.cluster.nodes import find_member_node
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.model.diagnosis.member_rules import get_diagnosis
from etcdtui.model.obstacles.obstacle import Action
from etcdtui.model.obstacles.table import list_obstacles
from etcdtui.monitoring.diagnoses import diagnose_members
from tests.sim.cluster import NODE_3
from tests.sim.faults import copy_manifest, inject


def test_copy_keeps_etcd_running_without_its_manifest(simulate):
    cluster, _ = simulate()
    copy_manifest(cluster, NODE_3)
    inject(cluster, "manifest", NODE_3)
    assert NODE_3 in cluster.voting_hosts


def test_copy_on_a_healthy_member_is_named_and_refuses_a_replacement_and_a_restore(simulate):
    cluster, etcdtui = simulate()
    path = copy_manifest(cluster, NODE_3)
    etcdtui.wait(60)
    view = diagnose_members(etcdtui.monitor, extra_ids=[0xA3])
    assert get_diagnosis(view, 0xA3).cause is Cause.MANIFEST_COPY
    step = assess_cluster(view).next_steps[0]
    assert path in step.command and step.host == NODE_3
    for action in (Action.REPLACE, Action.ADD_NODE, Action.RESTORE, Action.REJOIN):
        obstacles = list_obstacles(view, action, find_member_node(view, 0xA3))
        assert any(obstacle.is_blocking and path in obstacle.hint for obstacle in obstacles)
