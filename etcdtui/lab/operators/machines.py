"""A simulated Machine API, which creates hosts for new machines and removes the hosts of deleted ones."""

from __future__ import annotations

import contextlib
import re
import threading
import time
import uuid
from dataclasses import dataclass
from functools import partial
from typing import Any

from etcdtui.errors import EtcdTuiError, NotAllowed
from etcdtui.lab import paths
from etcdtui.lab.hosts.fleet import Fleet, LabHost, PowerState
from etcdtui.lab.metadata import Document, format_now
from etcdtui.lab.object_store import MACHINES, NODES, LabApiError, LabObjectStore
from etcdtui.lab.operators import machine_set
from etcdtui.lab.operators.node_joining import NodeJoiner
from etcdtui.lab.paths import LabLayout
from etcdtui.lab.timing import LabDelays

NAMESPACE = "openshift-machine-api"
NO_HOST_MESSAGE = "No available BareMetalHost found"
FINALIZER = "machine.machine.openshift.io"
_RECONCILE_INTERVAL = 0.2
_INSTANCE_STATE_BY_POWER = {
    PowerState.ON: "running",
    PowerState.OFF: "stopped",
    PowerState.DESTROYED: "terminated",
}


@dataclass(slots=True)
class _MachineState:
    """What the lab tracks about a Machine besides its API object."""

    created_at: float
    node: str = ""
    error: str = ""
    deleted_at: float | None = None


class SimulatedMachineApi:
    """Creates a host for each Machine and destroys it with the Machine. It also lets new kubelets join."""

    def __init__(
        self, fleet: Fleet, store: LabObjectStore, node_joiner: NodeJoiner, layout: LabLayout, pace: LabDelays
    ) -> None:
        self._fleet = fleet
        self._store = store
        self._node_joiner = node_joiner
        self._layout = layout
        self._pace = pace
        self.infrastructure_name = f"lab-{layout.identity[:5]}"
        self.platform, self.topology = "AWS", "HighlyAvailable"
        self._states: dict[str, _MachineState] = {}
        self._nodes_by_name = {node.name: node for node in layout.nodes}
        self._next_address_source: str | None = None

    def create_initial_machines(self) -> None:
        """Create the machines of the initial hosts."""
        for number, node in enumerate(self._layout.nodes):
            name = f"{self.infrastructure_name}-master-{number}"
            spec = {**self._build_spec(number), "providerID": _make_provider_id(node.name)}
            self._store.create(MACHINES, self.build_machine(name, spec))
            self._states[name] = _MachineState(created_at=0.0, node=node.name)

    def delete_all_machines(self) -> None:
        """Delete all machines, as if the cluster had been installed on hosts that were created by hand."""
        for name in self._store.list_names(MACHINES):
            self._store.delete(MACHINES, name)
        self._states.clear()

    def convert_to_bare_metal(self) -> None:
        """Back every machine with a BareMetalHost from the installation. No spare host is registered."""
        self.platform = "BareMetal"
        for name, machine in self._states.items():
            self._store.update(MACHINES, name, partial(_convert_to_bare_metal, node=machine.node))

    def build_host(self, name: str) -> LabHost:
        """Create a host as a technician would. Raises NotAllowed, for example for an invalid name."""
        name_match = re.fullmatch(r"masternode([1-9][0-9]?)", name)
        if name_match is None:
            raise NotAllowed(f"{name!r} is not a valid name for a lab node.", "For example: masternode4")
        number = int(name_match[1])
        # Unless set_next_address chose otherwise, reuse the address of a former host with the same name.
        address_source = name if self._next_address_source is None else self._next_address_source
        self._next_address_source = None
        former_node = self._nodes_by_name.get(address_source)
        ports = former_node.ports if former_node else None
        node = paths.make_numbered_node(self._layout.directory, number, ports, self._layout.release)
        host = self._fleet.build_host(node)
        self._nodes_by_name[name] = node
        return host

    def set_next_address(self, name: str) -> None:
        """Give the next new host the address of ``name``, or a new address if no host has that name."""
        self._next_address_source = name

    def compute_status(self, machine: Document) -> Document:
        """Return the current status of a Machine."""
        state = self._states.get(machine["metadata"]["name"])
        host = self._fleet.find(state.node) if state and state.node else None
        if host is None and _is_bare_metal(machine):
            return {"phase": "Provisioning", "errorMessage": NO_HOST_MESSAGE}
        if state is None or host is None:
            if state and state.error:
                return {"phase": "Failed", "errorMessage": state.error}
            return {"phase": "Provisioning"}
        status: Document = {
            "lastUpdated": format_now(),
            "phase": self._compute_phase(machine, host),
            "providerStatus": {
                "instanceId": _make_instance_id(host.node.name),
                "instanceState": _INSTANCE_STATE_BY_POWER[host.power],
            },
            "addresses": [
                {"type": "InternalIP", "address": paths.LOOPBACK},
                {"type": "Hostname", "address": host.node.name},
            ],
        }
        node = self._store.find(NODES, host.node.name)
        if node is not None:
            uid = node["metadata"]["uid"]
            status["nodeRef"] = {"kind": "Node", "name": host.node.name, "uid": uid}
        if _is_bare_metal(machine):
            del status["providerStatus"]  # the state of the hardware is unknown
        elif host.power is PowerState.DESTROYED:
            status["errorMessage"] = "Can't find created instance."
        return status

    def build_machine(self, name: str, spec: Document) -> Document:
        """Build a control plane Machine."""
        prefix = "machine.openshift.io/cluster-api"
        return {
            "metadata": {
                "name": name,
                "namespace": NAMESPACE,
                "labels": {
                    f"{prefix}-cluster": self.infrastructure_name,
                    f"{prefix}-machine-role": "master",
                    f"{prefix}-machine-type": "master",
                },
                "finalizers": [FINALIZER],
            },
            "spec": spec,
        }

    def _compute_phase(self, machine: Document, host: LabHost) -> str:
        if "deletionTimestamp" in machine["metadata"]:
            return "Deleting"
        if host.power is PowerState.DESTROYED and not _is_bare_metal(machine):
            return "Failed"
        return "Running" if host.registered else "Provisioned"

    def _build_spec(self, number: int) -> Document:
        zone = "abc"[number % 3]
        provider_spec: dict[str, Any] = {
            "apiVersion": "machine.openshift.io/v1beta1",
            "kind": "AWSMachineProviderConfig",
            "ami": {"id": "ami-0lab"},
            "instanceType": "m6i.xlarge",
            "placement": {"availabilityZone": f"lab-1{zone}", "region": "lab-1"},
            "credentialsSecret": {"name": "aws-cloud-credentials"},
            "userDataSecret": {"name": "master-user-data"},
        }
        return {"lifecycleHooks": {}, "metadata": {}, "providerSpec": {"value": provider_spec}}

    def run(self, stopping: threading.Event) -> None:
        while not stopping.wait(_RECONCILE_INTERVAL):
            # If an object or host disappears meanwhile, the next round handles it.
            for step in (self._reconcile_all, self._node_joiner.step):
                with contextlib.suppress(LabApiError, OSError):
                    step()

    def _reconcile_all(self) -> None:
        for machine in self._store.list(MACHINES):
            self._reconcile_machine(machine)
        replacement = machine_set.plan_replacement_machine(self._store)
        if replacement is not None:
            self._store.create(MACHINES, self.build_machine(*replacement))

    def _reconcile_machine(self, machine: Document) -> None:
        """Take the next step for a Machine: delete it, build its host, or record its provider ID."""
        name = machine["metadata"]["name"]
        state = self._states.get(name)
        if state is None:
            state = self._states[name] = _MachineState(time.monotonic())
        if "deletionTimestamp" in machine["metadata"]:
            self._reconcile_deletion(machine, state)
        elif not state.node and _is_bare_metal(machine):
            return  # it waits for an available BareMetalHost
        elif not state.node and not state.error:
            if time.monotonic() - state.created_at >= self._pace.build:
                self._provision_host(name, state)
        elif state.node and not machine["spec"].get("providerID"):
            self._store.update(MACHINES, name, lambda document: _add_provider_id(document, state.node))

    def _provision_host(self, name: str, state: _MachineState) -> None:
        try:
            state.node = self.build_host(self._choose_node_name(name)).node.name
        except (EtcdTuiError, OSError) as exc:
            state.error = str(exc)

    def _choose_node_name(self, machine_name: str) -> str:
        """Return the node name that matches the machine's number, or the next free one if that is taken."""
        number_match = re.search(r"(\d+)$", machine_name)
        # Machines are numbered from 0, and nodes from 1.
        name = f"masternode{int(number_match[1]) + 1}" if number_match else ""
        host = self._fleet.find(name)
        host_exists = host is not None and host.power is not PowerState.DESTROYED
        taken = name in self._store.list_names(NODES) or host_exists
        # An old Machine may still hold the name. Deleting it would also remove the host and Node of that
        # name.
        claimed = any(other.node == name for other in self._states.values())
        if name and not taken and not claimed:
            return name
        numbers = [int(re.sub(r"\D", "", other)) for other in self._nodes_by_name]
        return f"masternode{max(numbers) + 1}"

    def _reconcile_deletion(self, machine: Document, state: _MachineState) -> None:
        """Remove a deleted Machine with its host and Node after a delay, unless it has a preDrain hook."""
        name = machine["metadata"]["name"]
        if machine["spec"].get("lifecycleHooks", {}).get("preDrain"):
            return
        if state.deleted_at is None:
            state.deleted_at = time.monotonic()
        if time.monotonic() - state.deleted_at < self._pace.remove:
            return
        if state.node:
            self._fleet.destroy(state.node)
            with contextlib.suppress(LabApiError):
                self._store.delete(NODES, state.node)
            self._fleet.forget(state.node)
        with contextlib.suppress(LabApiError):
            self._store.delete(MACHINES, name)
        del self._states[name]


def _is_bare_metal(machine: Document) -> bool:
    return bool(machine["spec"]["providerSpec"]["value"].get("kind") == "BareMetalMachineProviderSpec")


def _convert_to_bare_metal(machine: Document, node: str) -> Document:
    provider_spec = {
        "apiVersion": "baremetal.cluster.k8s.io/v1alpha1",
        "kind": "BareMetalMachineProviderSpec",
        "image": {"url": "", "checksum": ""},
        "userData": {"name": "master-user-data-managed"},
    }
    meta = {**machine["metadata"], "annotations": {"metal3.io/BareMetalHost": f"{NAMESPACE}/{node}"}}
    spec = {
        **machine["spec"],
        "providerID": f"baremetalhost:///{NAMESPACE}/{node}/{uuid.uuid5(uuid.NAMESPACE_DNS, node)}",
        "providerSpec": {"value": provider_spec},
    }
    return {**machine, "metadata": meta, "spec": spec}


def _add_provider_id(machine: Document, node: str) -> Document:
    return {**machine, "spec": {**machine["spec"], "providerID": _make_provider_id(node)}}


def _make_instance_id(node: str) -> str:
    """Return a made-up AWS instance ID that is always the same for this node."""
    return f"i-0{sum(node.encode()) * 2654435761 % 2**32:08x}"


def _make_provider_id(node: str) -> str:
    return f"aws:///lab-1/{_make_instance_id(node)}"
