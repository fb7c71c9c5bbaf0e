"""When the simulated control plane machine set creates a Machine, and when it is Degraded."""

import time

import pytest

from etcdtui.lab.object_store import MACHINE_SETS, MACHINES, NODES, LabObjectStore
from etcdtui.lab.operators.provisioning import machine_set
from etcdtui.lab.operators.provisioning.node_joining import build_node_object
from tests.sim.machines import build_machine


def make_store(phases, **spec):
    """``phases`` are those of the Machines beside prod-master-0, by the end of their names."""
    store = LabObjectStore()
    for suffix, phase in {"0": "Running", **phases}.items():
        machine = build_machine(f"prod-master-{suffix}", {"providerID": "old", "providerSpec": {}})
        if phase == "Deleting":
            machine["metadata"]["deletionTimestamp"] = "now"
        status = {"phase": phase, "errorMessage": "no capacity" if phase == "Failed" else ""}
        if phase == "Running":
            status["nodeRef"] = {"name": f"node-{suffix}"}
            store.create(NODES, build_node_object(f"node-{suffix}", {}))
        store.create(MACHINES, {**machine, "status": status})
    machine_set.create_machine_set(store, "openshift-machine-api", 3)
    store.update(MACHINE_SETS, "cluster", lambda document: {**document, "spec": document["spec"] | spec})
    return store


def run_set(store, seconds=0, meanwhile=lambda second: None):
    """Run a round each second, and return the Machines that it has created."""
    now = start = time.time()
    controller = machine_set.MachineSetController(store, lambda node: True, lambda: "token", lambda: now)
    for second in range(seconds + 1):
        now = start + second
        meanwhile(second)
        controller.step()
    return [machine for machine in store.list(MACHINES) if "token" in machine["metadata"]["name"]]


def read_true_reasons(store):
    conditions = store.find(MACHINE_SETS, "cluster")["status"]["conditions"]
    return {item["type"]: item["reason"] for item in conditions if item["status"] == "True"}


@pytest.mark.parametrize(
    ("phases", "spec"),
    [
        ({"1": "Deleting", "2": "Running"}, {}),
        ({"2": "Running"}, {}),
        ({"1": "Deleting", "2": "Deleting", "new-2": "Provisioning"}, {"strategy": {"type": "OnDelete"}}),
    ],
)
def test_deleted_or_missing_machine_gets_a_successor_with_its_index(phases, spec):
    (machine,) = run_set(make_store(phases, **spec))
    assert (machine["metadata"]["name"], machine["spec"]) == ("prod-master-token-1", {"providerSpec": {}})


@pytest.mark.parametrize(
    ("phases", "spec"),
    [
        ({"1": "Failed", "2": "Running"}, {}),
        ({"1": "Deleting", "2": "Running"}, {"state": "Inactive"}),
        ({"1": "Deleting", "2": "Deleting", "new-2": "Provisioning"}, {}),
    ],
)
def test_nothing_is_created_without_a_deletion_while_inactive_or_during_a_rolling_update(phases, spec):
    assert not run_set(make_store(phases, **spec))


@pytest.mark.parametrize(
    ("phases", "reason"),
    [
        ({"2": "Running"}, "UnmanagedNodes"),
        ({"1": "Deleting", "2": "Running", "3": "Running"}, "ExcessIndexes"),
        ({"1": "Deleting", "2": "Deleting", "new-2": "Failed"}, "FailedReplacement"),
    ],
)
def test_degraded_set_reports_why_and_creates_nothing(phases, reason):
    store = make_store(phases, strategy={"type": "OnDelete"})
    if reason == "UnmanagedNodes":
        store.create(NODES, build_node_object("masternode2", {}))
    assert not run_set(store)
    assert read_true_reasons(store) == {"Degraded": reason}


@pytest.mark.parametrize(("seconds", "reasons"), [(81, {}), (82, {"Error": "ContinuousErrors"})])
def test_set_creates_nothing_while_a_machine_refers_to_a_missing_node(seconds, reasons):
    store = make_store({"1": "Running"})
    store.delete(NODES, "node-1")
    assert not run_set(store, seconds)
    assert read_true_reasons(store) == reasons
    store.delete(MACHINES, "prod-master-1")
    assert len(run_set(store)) == 2 and not read_true_reasons(store)


def test_error_that_changes_is_counted_again_at_the_longer_intervals():
    store = make_store({"1": "Running", "2": "Running"})
    store.delete(NODES, "node-2")
    run_set(store, 600, lambda second: second == 60 and store.delete(NODES, "node-1"))
    assert not read_true_reasons(store)


def test_rolling_update_deletes_one_of_two_ready_machines_with_the_same_index():
    store = make_store({"1": "Running", "copy-1": "Running", "2": "Running"})
    run_set(store)
    deleted = [
        item["metadata"]["name"] for item in store.list(MACHINES) if "deletionTimestamp" in item["metadata"]
    ]
    assert deleted == ["prod-master-1"]
