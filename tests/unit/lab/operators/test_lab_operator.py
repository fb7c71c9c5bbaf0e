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
from tests.support.operated_cluster import NAMES, ONE, THREE, TWO, OperatedCluster

M = [LabMember(id, f"masternode{id}", f"https://127.0.0.1:{id}", False) for id in "12345"]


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
        ("4.16", M[:3], "123", ""),
        ("4.16", M[:3], "12", "quorum of 2 and 2 healthy members which is not fault tolerant"),
        ("4.16", M[:2], "12", "quorum of 2 which is not fault tolerant"),
        ("4.16", M[:1], "1", "quorum of 1 which is not fault tolerant"),
        ("4.19", M[:1], "1", "found 1 healthy member(s) out of the 3 required by the HAScalingStrategy"),
        ("4.19", M, "123", "quorum of 3 and 3 healthy members which is not fault tolerant"),
        ("4.19", M, "1234", ""),
        ("4.5", M[:1], "1", ""),
    ],
)
def test_guard_refuses_if_no_failure_is_tolerated(release, members, healthy, message):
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
def test_the_guard_is_off_by_its_own_word_only(spec: dict[str, Any], off: bool) -> None:
    assert quorum_guard.is_overridden(spec) is off


def test_untouched_cluster_gets_no_revision(cluster):
    assert cluster.stays_calm() and cluster.events == []


def test_forced_redeployment_restarts_one_node_after_another(cluster):
    cluster.patch(ETCD_PATH, build_redeployment_patch("test"))
    cluster.advance_until(
        lambda: not cluster.list_members() or (cluster.rollout.latest == 8 and cluster.rollout.is_done)
    )
    assert cluster.events == [("install", name, 8) for name in NAMES] and cluster.stays_calm()


def test_guard_blocks_a_restored_member_even_if_a_redeployment_is_forced(cluster):
    cluster.restore()
    cluster.patch(ETCD_PATH, build_redeployment_patch("test"))
    cluster.advance(1800)
    assert (cluster.rollout.latest, cluster.events) == (7, [])
    assert "found 1 healthy member(s)" in cluster.condition("RevisionControllerDegraded")["message"]
    assert "didn't show up" in cluster.condition("MissingStaticPodControllerDegraded")["message"]


def test_guard_is_not_asked_during_a_rollout_such_as_that_to_a_new_node(cluster):
    cluster.dead.add(THREE)
    cluster.remove_member(THREE)
    cluster.delete_node(THREE)
    cluster.advance(600)
    assert cluster.rollout.latest == 7
    cluster.rebuild(THREE)
    cluster.advance_until(lambda: ("promote", THREE) in cluster.events)


def test_each_change_of_the_voters_makes_a_revision_and_the_installer_precedes_the_learner(cluster):
    cluster.turn_guard(off=True)
    cluster.stop(THREE)
    cluster.remove_member(THREE)
    cluster.advance(900)
    joining = [("install", THREE, 8), ("add", THREE), ("promote", THREE)]
    assert cluster.events[:3] == joining
    assert cluster.rollout.latest == 9 and ("install", THREE, 9) in cluster.events and cluster.stays_calm()


def test_certificates_are_issued_only_after_a_rollout_and_cause_another(cluster):
    cluster.patch(ETCD_PATH, build_redeployment_patch("test"))
    cluster.advance_until(lambda: not cluster.rollout.is_done)
    cluster.delete_secrets(TWO)
    cluster.advance_until(lambda: cluster.rollout.is_done)
    assert f"etcd-peer-{TWO}" not in cluster.store.list_names(SECRETS)
    cluster.advance(900)
    assert cluster.rollout.latest == 9 and f"etcd-peer-{TWO}" in cluster.store.list_names(SECRETS)


def test_installer_waits_for_a_dead_node_until_its_node_is_deleted(cluster):
    cluster.restore(dead=(TWO, THREE))
    cluster.turn_guard(off=True)
    cluster.advance(1800)
    assert cluster.rollout.target == (TWO, 8) and cluster.events == []
    cluster.delete_node(TWO)
    cluster.delete_node(THREE)
    cluster.advance_until(lambda: cluster.pods[ONE][0])


def test_installer_that_has_started_writes_its_manifest_without_the_api(cluster):
    cluster.patch(ETCD_PATH, build_redeployment_patch("test"))
    cluster.advance_until(lambda: cluster.rollout.target)
    cluster.advance(2)
    cluster.api_is_up = False
    cluster.stop(ONE)
    cluster.advance(60)
    assert cluster.events == [("install", ONE, 8)]


def test_failed_member_is_reported_after_a_delay_in_the_revision_controller_too(cluster):
    cluster.dead.add(THREE)
    lag = cluster.advance_until(lambda: THREE in cluster.condition("EtcdMembersAvailable")["message"])
    assert 25 <= lag <= 100
    assert cluster.condition("RevisionControllerDegraded")["status"] == "True"


def test_status_and_lease_stay_as_they_were_for_minutes_after_an_outage(cluster):
    before = cluster.store.find(LEASES, leader_election.LEASE_NAME)
    cluster.restore()
    silence = cluster.advance_until(lambda: cluster.store.find(LEASES, leader_election.LEASE_NAME) != before)
    assert 150 <= silence <= 180
    assert cluster.condition("EtcdMembersAvailable")["message"] == "3 members are available"


def test_a_machine_set_replaces_what_is_deleted_once() -> None:
    store = LabObjectStore()
    labels = {"machine.openshift.io/cluster-api-cluster": "lab"}
    for number in range(3):
        meta = {"name": f"lab-master-{number}", "labels": labels}
        store.create(MACHINES, {"metadata": meta, "spec": {"providerID": "x", "providerSpec": {}}})
    assert machine_set.plan_replacement_machine(store) is None
    going = {"deletionTimestamp": "now"}
    store.update(MACHINES, "lab-master-1", lambda m: {**m, "metadata": {**m["metadata"], **going}})
    assert machine_set.plan_replacement_machine(store) is None, "there is no set"
    machine_set.create_machine_set(store, "openshift-machine-api", 3)
    wanted = machine_set.plan_replacement_machine(store)
    assert wanted is not None
    name, spec = wanted
    assert name.startswith("lab-master-") and name.endswith("-1") and spec == {"providerSpec": {}}
    store.create(MACHINES, {"metadata": {"name": name, "labels": labels}, "spec": spec})
    assert machine_set.plan_replacement_machine(store) is None
    assert store.list_names(MACHINE_SETS) == ("cluster",)
