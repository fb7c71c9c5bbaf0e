"""The simulated operators follow the same rules as the real ones in OpenShift 4.20."""

from __future__ import annotations

from typing import Any

import pytest

from etcdtui.lab.members import LabMember
from etcdtui.lab.object_store import LEASES, MACHINE_SETS, MACHINES, SECRETS, LabObjectStore
from etcdtui.lab.operators import leader_election, machine_set, quorum_guard
from etcdtui.lab.operators.rollout import RolloutStatus
from etcdtui.lab.releases import LAB_RELEASES
from etcdtui.openshift.api_objects import ETCD_PATH
from etcdtui.openshift.operators import build_redeployment_patch
from tests.support.operated_cluster import NAMES, NODE_1, NODE_2, NODE_3, OperatedCluster

MEMBERS = [LabMember(id, f"masternode{id}", f"https://127.0.0.1:{id}", False) for id in "12345"]


@pytest.fixture
def cluster():
    return OperatedCluster()


@pytest.mark.parametrize(
    ("current", "latest", "message"),
    [
        ({"a": 7, "b": 7}, 7, "2 nodes are at revision 7"),
        ({"a": 7, "b": 7}, 8, "2 nodes are at revision 7; 0 nodes have achieved new revision 8"),
        ({"a": 7, "b": 8, "c": 7}, 8, "2 nodes are at revision 7; 1 node is at revision 8"),
        ({"a": 0, "b": 8}, 8, "1 node is at revision 0; 1 node is at revision 8"),
    ],
)
def test_rollout_message_counts_nodes_by_revision(current, latest, message):
    assert RolloutStatus(latest, current, None, {}).message == message


@pytest.mark.parametrize(
    ("release", "members", "healthy", "message"),
    [
        ("4.16", MEMBERS[:3], "123", ""),
        ("4.16", MEMBERS[:3], "12", "quorum of 2 and 2 healthy members which is not fault tolerant"),
        ("4.16", MEMBERS[:2], "12", "quorum of 2 which is not fault tolerant"),
        ("4.16", MEMBERS[:1], "1", "quorum of 1 which is not fault tolerant"),
        (
            "4.19",
            MEMBERS[:1],
            "1",
            "found 1 healthy member(s) out of the 3 required by the HAScalingStrategy",
        ),
        ("4.19", MEMBERS, "123", "quorum of 3 and 3 healthy members which is not fault tolerant"),
        ("4.19", MEMBERS, "1234", ""),
        ("4.5", MEMBERS[:1], "1", ""),
    ],
)
def test_quorum_guard_refuses_when_the_cluster_tolerates_no_failure(release, members, healthy, message):
    spec = {"observedConfig": {"controlPlane": {"replicas": 3}}}
    refusal = quorum_guard.explain_refusal(
        LAB_RELEASES[release], spec, members, lambda member: member.id in healthy
    )
    assert message in refusal if message else not refusal


@pytest.mark.parametrize(
    ("spec", "off"),
    [
        ({}, False),
        ({"unsupportedConfigOverrides": None}, False),
        ({"unsupportedConfigOverrides": {quorum_guard.OVERRIDE_KEY: False}}, False),
        ({"unsupportedConfigOverrides": {quorum_guard.OVERRIDE_KEY: True}}, True),
        ({"unsupportedConfigOverrides": {quorum_guard.OVERRIDE_KEY: "true"}}, True),
        ({"unsupportedConfigOverrides": {"another": True}}, False),
    ],
)
def test_quorum_guard_is_off_only_when_its_override_key_is_true(spec: dict[str, Any], off: bool) -> None:
    assert quorum_guard.is_overridden(spec) is off


def test_unchanged_cluster_gets_no_new_revision(cluster):
    assert cluster.stays_stable() and cluster.events == []


def test_forced_redeployment_restarts_the_nodes_in_turn(cluster):
    cluster.patch(ETCD_PATH, build_redeployment_patch("test"))
    cluster.advance_until(
        lambda: not cluster.list_members() or (cluster.rollout.latest == 8 and cluster.rollout.is_done)
    )
    assert cluster.events == [("install", name, 8) for name in NAMES] and cluster.stays_stable()


def test_quorum_guard_blocks_a_forced_redeployment_after_a_restore(cluster):
    cluster.restore()
    cluster.patch(ETCD_PATH, build_redeployment_patch("test"))
    cluster.advance(1800)
    assert (cluster.rollout.latest, cluster.events) == (7, [])
    assert "found 1 healthy member(s)" in cluster.find_condition("RevisionControllerDegraded")["message"]
    assert "didn't show up" in cluster.find_condition("MissingStaticPodControllerDegraded")["message"]


def test_quorum_guard_does_not_block_the_rollout_to_a_rebuilt_node(cluster):
    cluster.down_nodes.add(NODE_3)
    cluster.remove_member(NODE_3)
    cluster.delete_node(NODE_3)
    cluster.advance(600)
    assert cluster.rollout.latest == 7
    cluster.rebuild(NODE_3)
    cluster.advance_until(lambda: ("promote", NODE_3) in cluster.events)


def test_rejoining_member_is_installed_added_and_promoted_before_a_new_revision(cluster):
    cluster.set_quorum_guard(off=True)
    cluster.stop(NODE_3)
    cluster.remove_member(NODE_3)
    cluster.advance(900)
    joining = [("install", NODE_3, 8), ("add", NODE_3), ("promote", NODE_3)]
    assert cluster.events[:3] == joining
    assert cluster.rollout.latest == 9 and ("install", NODE_3, 9) in cluster.events and cluster.stays_stable()


def test_certificates_are_reissued_after_the_rollout_and_start_a_new_rollout(cluster):
    cluster.patch(ETCD_PATH, build_redeployment_patch("test"))
    cluster.advance_until(lambda: not cluster.rollout.is_done)
    cluster.delete_secrets(NODE_2)
    cluster.advance_until(lambda: cluster.rollout.is_done)
    assert f"etcd-peer-{NODE_2}" not in cluster.store.list_names(SECRETS)
    cluster.advance(900)
    assert cluster.rollout.latest == 9 and f"etcd-peer-{NODE_2}" in cluster.store.list_names(SECRETS)


def test_installer_waits_for_a_failed_host_until_its_node_object_is_deleted(cluster):
    cluster.restore(down_nodes=(NODE_2, NODE_3))
    cluster.set_quorum_guard(off=True)
    cluster.advance(1800)
    assert cluster.rollout.target == (NODE_2, 8) and cluster.events == []
    cluster.delete_node(NODE_2)
    cluster.delete_node(NODE_3)
    cluster.advance_until(lambda: cluster.pods[NODE_1][0])


def test_running_installer_writes_its_manifest_even_if_the_api_goes_down(cluster):
    cluster.patch(ETCD_PATH, build_redeployment_patch("test"))
    cluster.advance_until(lambda: cluster.rollout.target)
    cluster.advance(2)
    cluster.api_is_up = False
    cluster.stop(NODE_1)
    cluster.advance(60)
    assert cluster.events == [("install", NODE_1, 8)]


def test_failed_member_is_reported_after_a_delay_and_degrades_the_revision_controller(cluster):
    cluster.down_nodes.add(NODE_3)
    lag = cluster.advance_until(lambda: NODE_3 in cluster.find_condition("EtcdMembersAvailable")["message"])
    assert 25 <= lag <= 100
    assert cluster.find_condition("RevisionControllerDegraded")["status"] == "True"


def test_operator_status_and_lease_stay_stale_for_minutes_after_an_outage(cluster):
    before = cluster.store.find(LEASES, leader_election.LEASE_NAME)
    cluster.restore()
    silence = cluster.advance_until(lambda: cluster.store.find(LEASES, leader_election.LEASE_NAME) != before)
    assert 150 <= silence <= 180
    assert cluster.find_condition("EtcdMembersAvailable")["message"] == "3 members are available"


def test_machine_set_creates_a_single_replacement_for_a_deleted_machine() -> None:
    store = LabObjectStore()
    labels = {"machine.openshift.io/cluster-api-cluster": "lab"}
    for number in range(3):
        meta = {"name": f"lab-master-{number}", "labels": labels}
        store.create(MACHINES, {"metadata": meta, "spec": {"providerID": "x", "providerSpec": {}}})
    assert machine_set.plan_replacement_machine(store) is None
    deletion = {"deletionTimestamp": "now"}
    store.update(MACHINES, "lab-master-1", lambda m: {**m, "metadata": {**m["metadata"], **deletion}})
    assert machine_set.plan_replacement_machine(store) is None, "there is no set"
    machine_set.create_machine_set(store, "openshift-machine-api", 3)
    replacement = machine_set.plan_replacement_machine(store)
    assert replacement is not None
    name, spec = replacement
    assert name.startswith("lab-master-") and name.endswith("-1") and spec == {"providerSpec": {}}
    store.create(MACHINES, {"metadata": {"name": name, "labels": labels}, "spec": spec})
    assert machine_set.plan_replacement_machine(store) is None
    assert store.list_names(MACHINE_SETS) == ("cluster",)
