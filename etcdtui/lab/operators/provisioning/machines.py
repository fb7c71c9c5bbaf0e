"""The simulated Machine controller. The lab runs it, and so does the simulated cluster of the tests.

Source: machine-api-operator, ``Reconcile`` in ``pkg/controller/machine/controller.go`` (release-4.5, 4.10 and
5.0), and ``drain_controller.go`` (release-4.11 and 5.0).

- A deletion waits for the preDrain hooks, drains the node, deletes the instance, deletes the Node that has
  the name in ``nodeRef``, and removes the finalizer.
- The hooks and the drain are skipped without a ``nodeRef``, or if the Machine is excluded from draining.
- From release-4.12, another cordoned control plane node delays the drain.
- A Machine that has a provider ID but no instance is Failed, and stays so.
- A Machine is Running once it has a ``nodeRef``, whether or not that Node exists.
"""

from typing import Protocol

from etcdtui.lab.metadata import Document
from etcdtui.lab.object_changes import (
    ChangeableStore,
    get_annotations,
    is_being_deleted,
    patch_object,
    read_field,
    remove_finalizer,
)
from etcdtui.lab.object_store import MACHINES, NODES
from etcdtui.lab.operators.environment import Clock
from etcdtui.lab.operators.provisioning.hardware import Hardware
from etcdtui.lab.timing import LabDelays

NAMESPACE = "openshift-machine-api"
API_VERSION = "machine.openshift.io/v1beta1"
FINALIZER = "machine.machine.openshift.io"
EXCLUDE_DRAINING_ANNOTATION = "machine.openshift.io/exclude-node-draining"
BARE_METAL_KIND = "BareMetalMachineProviderSpec"
_LABEL_PREFIX = "machine.openshift.io/cluster-api"


class MachineProvider(Protocol):
    """Provides the instances of Machines. Each call takes one step, and none blocks."""

    def refresh_instance(self, machine: Document) -> bool:
        """Write what is known about the instance into its Machine, and return whether it exists."""

    def create_instance(self, machine: Document) -> None: ...

    def delete_instance(self, machine: Document) -> bool:
        """Return whether the instance is gone."""


class MachineController:
    """Its owner calls ``step`` repeatedly."""

    def __init__(
        self,
        store: ChangeableStore,
        hardware: Hardware,
        cloud: MachineProvider,
        metal: MachineProvider,
        pace: LabDelays,
        clock: Clock,
    ) -> None:
        self._store, self._hardware, self._pace, self._clock = store, hardware, pace, clock
        self._cloud, self._metal = cloud, metal
        self._drained_at: dict[str, float] = {}  # by the UID of a Machine

    def step(self) -> None:
        for machine in self._store.list(MACHINES):
            provider = self._metal if is_bare_metal(machine) else self._cloud
            if is_being_deleted(machine):
                self._reconcile_deletion(machine, provider)
            elif read_field(machine, "status", "phase") != "Failed":
                self._reconcile(machine, provider)

    def _reconcile(self, machine: Document, provider: MachineProvider) -> None:
        if provider.refresh_instance(machine):
            if not is_bare_metal(machine) or self._mark_node(machine):
                self._set_phase(machine, "Running" if get_node_name(machine) else "Provisioned")
        elif machine["spec"].get("providerID"):
            fail_machine(self._store, machine, "Can't find created instance.")
        else:
            self._set_phase(machine, "Provisioning")
            provider.create_instance(machine)

    def _set_phase(self, machine: Document, phase: str) -> None:
        if read_field(machine, "status", "phase") != phase:
            patch_object(self._store, MACHINES, machine, status={"phase": phase})

    def _mark_node(self, machine: Document) -> bool:
        """Give a bare-metal Machine's Node its provider ID. Return False if it has another one for good.

        Source: cluster-api-provider-baremetal, ``ensureNodeProviderID``, release-5.0.
        """
        node, provider_id = self._store.find(NODES, get_node_name(machine)), machine["spec"].get("providerID")
        if node is not None and not node["spec"].get("providerID"):
            node = patch_object(self._store, NODES, node, spec={"providerID": provider_id})
        return node is None or node["spec"].get("providerID") == provider_id

    def _reconcile_deletion(self, machine: Document, provider: MachineProvider) -> None:
        self._set_phase(machine, "Deleting")
        if FINALIZER not in machine["metadata"].get("finalizers", ()) or not self._drain(machine):
            return
        drained = {"type": "Drained", "status": "True"}
        patch_object(self._store, MACHINES, machine, status={"conditions": [drained]})
        if read_field(machine, "spec", "lifecycleHooks", "preTerminate"):
            return
        if provider.delete_instance(machine):
            if node_name := get_node_name(machine):
                self._hardware.delete_node(node_name)
            remove_finalizer(self._store, MACHINES, machine, FINALIZER)

    def _drain(self, machine: Document) -> bool:
        """Take the next step of the drain, and return whether it is over."""
        uid = machine["metadata"]["uid"]
        if get_node_name(machine) and EXCLUDE_DRAINING_ANNOTATION not in get_annotations(machine):
            if read_field(machine, "spec", "lifecycleHooks", "preDrain"):
                return False
            if uid not in self._drained_at and not self._cordon(get_node_name(machine)):
                return False
        return self._clock() >= self._drained_at.setdefault(uid, self._clock() + self._pace.remove)

    def _cordon(self, name: str) -> bool:
        node = self._store.find(NODES, name)
        if node is None or node["spec"].get("unschedulable"):
            return True
        control_plane = (self._store.find(NODES, host.node.name) for host in self._hardware.list_hosts())
        if any(read_field(other, "spec", "unschedulable") for other in control_plane):
            return False
        patch_object(self._store, NODES, node, spec={"unschedulable": True})
        return True


def build_machine(cluster: str, name: str, spec: Document, role: str = "master") -> Document:
    labels = {
        f"{_LABEL_PREFIX}-cluster": cluster,
        f"{_LABEL_PREFIX}-machine-role": role,
        f"{_LABEL_PREFIX}-machine-type": role,
    }
    metadata = {"name": name, "namespace": NAMESPACE, "labels": labels, "finalizers": [FINALIZER]}
    return {"apiVersion": API_VERSION, "kind": "Machine", "metadata": metadata, "spec": spec}


def fail_machine(store: ChangeableStore, machine: Document, message: str) -> None:
    patch_object(store, MACHINES, machine, status={"phase": "Failed", "errorMessage": message})


def is_master(machine: Document) -> bool:
    return bool(read_field(machine, "metadata", "labels", f"{_LABEL_PREFIX}-machine-role") == "master")


def is_bare_metal(machine: Document) -> bool:
    return bool(read_field(machine, "spec", "providerSpec", "value", "kind") == BARE_METAL_KIND)


def get_node_name(machine: Document) -> str:
    return read_field(machine, "status", "nodeRef", "name") or ""


def list_addresses(machine: Document, *types: str) -> list[str]:
    entries = read_field(machine, "status", "addresses") or ()
    return [entry["address"] for entry in entries if entry["type"] in types]
