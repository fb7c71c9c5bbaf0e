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
from etcdtui.lab import paths as places
from etcdtui.lab.hosts.fleet import Fleet, Host, Power
from etcdtui.lab.metadata import Document, now
from etcdtui.lab.object_store import MACHINES, NODES, ApiRefusal, Store
from etcdtui.lab.operators import machine_set as machineset
from etcdtui.lab.operators.node_joining import Joining
from etcdtui.lab.paths import Plan
from etcdtui.lab.timing import Pace

NAMESPACE = "openshift-machine-api"
NO_HOST = "No available BareMetalHost found"
FINALIZER = "machine.machine.openshift.io"
_INTERVAL = 0.2
_INSTANCE = {Power.ON: "running", Power.OFF: "stopped", Power.DESTROYED: "terminated"}


@dataclass(slots=True)
class _Machine:
    """What the lab tracks about a Machine besides its API object."""

    since: float
    node: str = ""
    trouble: str = ""
    deleted: float | None = None


class Machines:
    """Creates a host for each Machine and destroys it with the Machine. It also lets new kubelets join."""

    def __init__(self, fleet: Fleet, store: Store, joining: Joining, plan: Plan, pace: Pace) -> None:
        self._fleet, self._store, self._joining, self._plan, self._pace = fleet, store, joining, plan, pace
        self.infrastructure = f"lab-{plan.identity[:5]}"
        self.platform, self.topology = "AWS", "HighlyAvailable"
        self._machines: dict[str, _Machine] = {}
        self._addresses = {node.name: node for node in plan.nodes}
        self._address_of: str | None = None

    def begin(self) -> None:
        """Create the machines of the initial hosts."""
        for number, node in enumerate(self._plan.nodes):
            name = f"{self.infrastructure}-master-{number}"
            spec = {**self._spec(number), "providerID": _provider_id(node.name)}
            self._store.create(MACHINES, self.document(name, spec))
            self._machines[name] = _Machine(0.0, node.name)

    def abolish(self) -> None:
        """Delete all machines, as if the cluster had been installed on hosts that were created by hand."""
        for name in self._store.names(MACHINES):
            self._store.delete(MACHINES, name)
        self._machines.clear()

    def become_bare_metal(self) -> None:
        """Back every machine with a BareMetalHost from the installation. No spare host is registered."""
        self.platform = "BareMetal"
        for name, machine in self._machines.items():
            self._store.change(MACHINES, name, partial(_on_metal, node=machine.node))

    def build(self, name: str) -> Host:
        """Create a host as a technician would. Raises NotAllowed, for example for an invalid name."""
        number = re.fullmatch(r"masternode([1-9][0-9]?)", name)
        if number is None:
            raise NotAllowed(f"{name!r} is not a valid name for a lab node.", "For example: masternode4")
        asked, self._address_of = self._address_of, None
        old = self._addresses.get(asked if asked is not None else name)
        built = places.numbered(
            self._plan.directory, int(number[1]), old.ports if old else None, self._plan.era
        )
        host = self._fleet.build(built)
        self._addresses[name] = built
        return host

    def address_of(self, name: str) -> None:
        """Give the next new host the address of ``name``, or a new address if no host has that name."""
        self._address_of = name

    def status(self, machine: Document) -> Document:
        """Return the current status of a Machine."""
        known = self._machines.get(machine["metadata"]["name"])
        host = self._fleet.find(known.node) if known and known.node else None
        if host is None and _is_metal(machine):
            return {"phase": "Provisioning", "errorMessage": NO_HOST}
        if known is None or host is None:
            if known and known.trouble:
                return {"phase": "Failed", "errorMessage": known.trouble}
            return {"phase": "Provisioning"}
        status: Document = {
            "lastUpdated": now(),
            "phase": self._phase(machine, host),
            "providerStatus": {
                "instanceId": _instance(host.node.name),
                "instanceState": _INSTANCE[host.power],
            },
            "addresses": [
                {"type": "InternalIP", "address": places.LOOPBACK},
                {"type": "Hostname", "address": host.node.name},
            ],
        }
        node = self._store.find(NODES, host.node.name)
        if node is not None:
            uid = node["metadata"]["uid"]
            status["nodeRef"] = {"kind": "Node", "name": host.node.name, "uid": uid}
        if _is_metal(machine):
            del status["providerStatus"]  # the state of the hardware is unknown
        elif host.power is Power.DESTROYED:
            status["errorMessage"] = "Can't find created instance."
        return status

    def document(self, name: str, spec: Document) -> Document:
        """Build a control plane Machine."""
        prefix = "machine.openshift.io/cluster-api"
        return {
            "metadata": {
                "name": name,
                "namespace": NAMESPACE,
                "labels": {
                    f"{prefix}-cluster": self.infrastructure,
                    f"{prefix}-machine-role": "master",
                    f"{prefix}-machine-type": "master",
                },
                "finalizers": [FINALIZER],
            },
            "spec": spec,
        }

    def _phase(self, machine: Document, host: Host) -> str:
        if "deletionTimestamp" in machine["metadata"]:
            return "Deleting"
        if host.power is Power.DESTROYED and not _is_metal(machine):
            return "Failed"
        return "Running" if host.registered else "Provisioned"

    def _spec(self, number: int) -> Document:
        zone = "abc"[number % 3]
        value: dict[str, Any] = {
            "apiVersion": "machine.openshift.io/v1beta1",
            "kind": "AWSMachineProviderConfig",
            "ami": {"id": "ami-0lab"},
            "instanceType": "m6i.xlarge",
            "placement": {"availabilityZone": f"lab-1{zone}", "region": "lab-1"},
            "credentialsSecret": {"name": "aws-cloud-credentials"},
            "userDataSecret": {"name": "master-user-data"},
        }
        return {"lifecycleHooks": {}, "metadata": {}, "providerSpec": {"value": value}}

    def work(self, stopping: threading.Event) -> None:
        while not stopping.wait(_INTERVAL):
            # If an object or host disappears meanwhile, the next round handles it.
            for step in (self._step_all, self._joining.step):
                with contextlib.suppress(ApiRefusal, OSError):
                    step()

    def _step_all(self) -> None:
        for machine in self._store.list(MACHINES):
            self._step(machine)
        wanted = machineset.replacement(self._store)
        if wanted is not None:
            self._store.create(MACHINES, self.document(*wanted))

    def _step(self, machine: Document) -> None:
        name = machine["metadata"]["name"]
        known = self._machines.get(name)
        if known is None:
            known = self._machines[name] = _Machine(time.monotonic())
        if "deletionTimestamp" in machine["metadata"]:
            self._delete(machine, known)
        elif not known.node and _is_metal(machine):
            return  # it waits for an available BareMetalHost
        elif not known.node and not known.trouble:
            if time.monotonic() - known.since >= self._pace.build:
                self._make(name, known)
        elif known.node and not machine["spec"].get("providerID"):
            self._store.change(MACHINES, name, lambda m: _provided(m, known.node))

    def _make(self, name: str, known: _Machine) -> None:
        try:
            known.node = self.build(self._name_for(name)).node.name
        except (EtcdTuiError, OSError) as exc:
            known.trouble = str(exc)

    def _name_for(self, machine: str) -> str:
        """Return the node name that matches the machine's number, or the next free one if that is taken."""
        number = re.search(r"(\d+)$", machine)
        name = f"masternode{int(number[1]) + 1}" if number else ""
        host = self._fleet.find(name)
        taken = name in self._store.names(NODES) or (host is not None and host.power is not Power.DESTROYED)
        # An old Machine may still hold the name. Deleting it would also remove the host and Node of that
        # name.
        claimed = any(known.node == name for known in self._machines.values())
        if name and not taken and not claimed:
            return name
        numbers = [int(re.sub(r"\D", "", known)) for known in self._addresses]
        return f"masternode{max(numbers) + 1}"

    def _delete(self, machine: Document, known: _Machine) -> None:
        name = machine["metadata"]["name"]
        if machine["spec"].get("lifecycleHooks", {}).get("preDrain"):
            return
        if known.deleted is None:
            known.deleted = time.monotonic()
        if time.monotonic() - known.deleted < self._pace.remove:
            return
        if known.node:
            self._fleet.destroy(known.node)
            with contextlib.suppress(ApiRefusal):
                self._store.delete(NODES, known.node)
            self._fleet.forget(known.node)
        with contextlib.suppress(ApiRefusal):
            self._store.delete(MACHINES, name)
        del self._machines[name]


def _is_metal(machine: Document) -> bool:
    return bool(machine["spec"]["providerSpec"]["value"].get("kind") == "BareMetalMachineProviderSpec")


def _on_metal(machine: Document, node: str) -> Document:
    value = {
        "apiVersion": "baremetal.cluster.k8s.io/v1alpha1",
        "kind": "BareMetalMachineProviderSpec",
        "image": {"url": "", "checksum": ""},
        "userData": {"name": "master-user-data-managed"},
    }
    meta = {**machine["metadata"], "annotations": {"metal3.io/BareMetalHost": f"{NAMESPACE}/{node}"}}
    spec = {
        **machine["spec"],
        "providerID": f"baremetalhost:///{NAMESPACE}/{node}/{uuid.uuid5(uuid.NAMESPACE_DNS, node)}",
        "providerSpec": {"value": value},
    }
    return {**machine, "metadata": meta, "spec": spec}


def _provided(machine: Document, node: str) -> Document:
    return {**machine, "spec": {**machine["spec"], "providerID": _provider_id(node)}}


def _instance(node: str) -> str:
    return f"i-0{sum(node.encode()) * 2654435761 % 2**32:08x}"


def _provider_id(node: str) -> str:
    return f"aws:///lab-1/{_instance(node)}"
