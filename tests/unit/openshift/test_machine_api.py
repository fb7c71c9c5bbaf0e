"""Machine objects: finding a node's machine, describing its state and building a replacement."""

import copy
import re
from typing import Any

import pytest
import yaml

from etcdtui.openshift import machine_api

OLD_MACHINE: dict[str, Any] = {
    "apiVersion": "machine.openshift.io/v1beta1",
    "kind": "Machine",
    "metadata": {
        "name": "prod-8qw5l-master-2",
        "namespace": "openshift-machine-api",
        "uid": "u-2",
        "resourceVersion": "77",
        "generation": 3,
        "creationTimestamp": "2026-01-01T00:00:00Z",
        "annotations": {"machine.openshift.io/instance-state": "running"},
        "finalizers": ["machine.machine.openshift.io"],
        "ownerReferences": [{"kind": "ControlPlaneMachineSet"}],
        "managedFields": [{}],
        "selfLink": "/x",
        "labels": {"machine.openshift.io/cluster-api-machine-role": "master"},
    },
    "spec": {
        "lifecycleHooks": {"preDrain": [{"name": "EtcdQuorumOperator", "owner": "clusteroperator/etcd"}]},
        "providerID": "aws:///a/i-0",
        "providerSpec": {"value": {"instanceType": "m6i.xlarge", "tags": [{"name": "a"}]}},
        "taints": [],
    },
    "status": {
        "phase": "Running",
        "nodeRef": {"name": "masternode3"},
        "providerStatus": {"instanceState": "terminated"},
        "addresses": [
            {"type": "InternalIP", "address": "10.0.0.3"},
            {"type": "InternalDNS", "address": "masternode3"},
            {"type": "Hostname", "address": "masternode3"},
        ],
    },
}


def make_machine(name: str, **status: Any) -> dict[str, Any]:
    return {"metadata": {"name": name}, "spec": {}, "status": status}


def test_replacement_manifest_copies_the_machine_without_instance_specific_fields():
    before = copy.deepcopy(OLD_MACHINE)
    new = machine_api.build_replacement_manifest(OLD_MACHINE, ["prod-8qw5l-master-0", "prod-8qw5l-master-1"])
    assert new == {
        "apiVersion": "machine.openshift.io/v1beta1",
        "kind": "Machine",
        "metadata": {
            "name": "prod-8qw5l-master-3",
            "namespace": "openshift-machine-api",
            "labels": {"machine.openshift.io/cluster-api-machine-role": "master"},
        },
        "spec": {
            "providerSpec": {"value": {"instanceType": "m6i.xlarge", "tags": [{"name": "a"}]}},
            "taints": [],
        },
    }
    new["spec"]["providerSpec"]["value"]["tags"].append("x")
    assert before == OLD_MACHINE


@pytest.mark.parametrize(
    ("name", "names", "new"),
    [
        ("a-master-0", ["a-master-1", "a-master-2", "a-worker-9"], "a-master-3"),
        ("a-master-2", ["a-master-10"], "a-master-11"),
        ("a-master", [], "a-master-0"),
        ("a.b-master-1", ["aXb-master-7"], "a.b-master-2"),
        ("a-master-0", ["a-master-1", "a-master-2", "a-master-x7k2p-3"], "a-master-4"),
    ],
)
def test_next_machine_name_increments_the_highest_index(name, names, new):
    assert machine_api.choose_machine_name(name, names) == new


@pytest.mark.parametrize(("is_sibling", "index"), [(False, 0), (True, 2)])
def test_copy_of_a_machine_from_a_machine_set_gets_the_lost_index(is_sibling, index):
    names = ["a-master-x7k2p-0", "a-master-1"]
    name = machine_api.choose_machine_name(names[0], names, is_sibling=is_sibling)
    assert re.fullmatch(rf"a-master-\w{{5}}-{index}", name) and name not in names


def test_description_has_the_failing_conditions_but_not_those_of_every_machine():
    failure = {"type": "MachineCreation", "status": "False", "message": "InsufficientInstanceCapacity"}
    usual = [
        {"type": "Drainable", "status": "False", "message": "blocked by a hook"},
        {"type": "InstanceExists", "status": "False", "reason": "InstanceNotCreated"},
    ]
    machine = make_machine(
        "m", phase="Provisioning", conditions=usual, providerStatus={"conditions": [failure]}
    )
    expected = "The machine m is being created by its provider: InsufficientInstanceCapacity."
    assert machine_api.parse_machine(machine).description == expected


def test_displayed_yaml_matches_the_replacement_manifest():
    new = machine_api.build_replacement_manifest(OLD_MACHINE, [])
    text = machine_api.format_yaml(new)
    assert yaml.safe_load(text) == new
    assert text.splitlines()[:2] == ["apiVersion: machine.openshift.io/v1beta1", "kind: Machine"]


@pytest.mark.parametrize(
    ("state", "active"), [("Active", True), ("Inactive", False), (None, False), ("active", False)]
)
def test_machine_set_counts_as_active_only_if_its_state_field_says_so(state, active):
    document = {"metadata": {"name": "cluster"}, "spec": {"state": state, "replicas": 3}}
    assert machine_api.has_active_machine_set([document]) is active
    machine_set = machine_api.parse_machine_set(document)
    assert machine_set is not None and (machine_set.replicas, machine_set.ready) == (3, 0)


def test_missing_or_empty_machine_set_is_not_active():
    assert not machine_api.has_active_machine_set([])
    assert not machine_api.has_active_machine_set([{}])


def test_parse_machine_reads_phase_node_addresses_and_hooks():
    machine = machine_api.parse_machine(OLD_MACHINE)
    assert machine is not None
    assert (machine.uid, machine.phase, machine.node) == (
        "u-2",
        machine_api.MachinePhase.RUNNING,
        "masternode3",
    )
    assert (machine.names, machine.addresses) == (("masternode3",), ("10.0.0.3",))
    assert (machine.hooks, machine.control_plane) == (("clusteroperator/etcd",), True)
    assert machine.description == (
        "The machine prod-8qw5l-master-2 is running as node masternode3; its instance is terminated."
    )


@pytest.mark.parametrize(
    ("status", "expected"),
    [
        ({}, "is waiting for the Machine API"),
        ({"phase": "Provisioning"}, "is being created"),
        ({"phase": "Provisioned"}, "not a node yet"),
        ({"phase": "Running"}, "is running."),
        ({"phase": "Failed", "errorMessage": "no quota\x1b[2J"}, "failed: no quota"),
        ({"phase": "Dreaming"}, "unknown phase"),
    ],
)
def test_description_explains_the_machine_phase(status, expected):
    machine = machine_api.parse_machine(make_machine("m3", **status))
    assert machine is not None
    assert expected in machine.description and "\x1b" not in machine.description


def test_description_names_the_hook_that_delays_deletion():
    document = copy.deepcopy(OLD_MACHINE)
    document["metadata"]["deletionTimestamp"] = "2026-11-24T00:00:00Z"
    machine = machine_api.parse_machine(document)
    assert machine is not None
    assert "is being deleted; the deletion is still held up by clusteroperator/etcd" in machine.description


@pytest.mark.parametrize(
    ("role", "is_control_plane"),
    [("master", True), ("arbiter", True), ("worker", False), (None, False), (["x"], False)],
)
def test_master_and_arbiter_roles_count_as_control_plane(role, is_control_plane):
    document = copy.deepcopy(OLD_MACHINE)
    document["metadata"]["labels"] = {"machine.openshift.io/cluster-api-machine-role": role}
    machine = machine_api.parse_machine(document)
    assert machine is not None and machine.control_plane is is_control_plane


@pytest.mark.parametrize("malformed", [{}, {"metadata": None}, {"metadata": {"name": 7}}])
def test_object_without_a_name_is_not_parsed_as_a_machine(malformed):
    assert machine_api.parse_machine(malformed) is None


@pytest.mark.parametrize("malformed", [None, [], "x", 7])
def test_malformed_spec_and_status_are_ignored(malformed):
    machine = machine_api.parse_machine({"metadata": {"name": "m"}, "spec": malformed, "status": malformed})
    assert machine is not None and machine.phase is machine_api.MachinePhase.NONE
