"""When the simulated control plane machine set creates a Machine, and when it is Degraded."""

import pytest

from etcdtui.lab.object_store import MACHINE_SETS, MACHINES, NODES, LabObjectStore
from etcdtui.lab.operators import machine_set
from etcdtui.lab.operators.node_joining import build_node_object
from tests.sim.machines import build_machine


def make_store(phases, **spec):
    """``phases`` are those of the Machines beside prod-master-0, by the end of their names."""
    store = LabObjectStore()
    for suffix, phase in {"0": "Running", **phases}.items():
        machine = build_machine(f"prod-master-{suffix}", {"providerID": "old", "providerSpec": {}})
        if phase == "Deleting":
            machine["metadata"]["deletionTimestamp"] = "now"
        store.create(MACHINES, {**machine, "status": {"phase": phase}})
    machine_set.create_machine_set(store, "openshift-machine-api", 3)
    store.update(MACHINE_SETS, "cluster", lambda document: {**document, "spec": document["spec"] | spec})
    return store


@pytest.mark.parametrize(
    ("phases", "spec"),
    [
        ({"1": "Deleting", "2": "Running"}, {}),
        ({"2": "Running"}, {}),
        ({"1": "Deleting", "2": "Deleting", "new-2": "Provisioning"}, {"strategy": {"type": "OnDelete"}}),
    ],
)
def test_deleted_or_missing_machine_gets_a_successor_with_its_index(phases, spec):
    name, new_spec = machine_set.plan_replacement_machine(make_store(phases, **spec))
    assert name.startswith("prod-master-") and name.endswith("-1") and new_spec == {"providerSpec": {}}


@pytest.mark.parametrize(
    ("phases", "spec"),
    [
        ({"1": "Failed", "2": "Running"}, {}),
        ({"1": "Deleting", "2": "Running"}, {"state": "Inactive"}),
        ({"1": "Deleting", "2": "Deleting", "new-2": "Provisioning"}, {}),
    ],
)
def test_nothing_is_created_without_a_deletion_while_inactive_or_during_a_rolling_update(phases, spec):
    assert machine_set.plan_replacement_machine(make_store(phases, **spec)) is None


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
    machine_set.update_status(store)
    (condition,) = store.find(MACHINE_SETS, "cluster")["status"]["conditions"]
    assert (condition["type"], condition["status"], condition["reason"]) == ("Degraded", "True", reason)
    assert machine_set.plan_replacement_machine(store) is None
