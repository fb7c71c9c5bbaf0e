"""Machines of OpenShift's Machine API, and the manifest of a replacement. No I/O."""

from __future__ import annotations

import copy
import re
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from enum import StrEnum
from typing import Any

from etcdtui.openshift.json_values import count_at, dict_at, dicts_at, text_at
from etcdtui.text import clean, listed

NAMESPACE = "openshift-machine-api"
MACHINES = f"/apis/machine.openshift.io/v1beta1/namespaces/{NAMESPACE}/machines"
MACHINE_SETS = f"/apis/machine.openshift.io/v1/namespaces/{NAMESPACE}/controlplanemachinesets"

_ROLE = "machine.openshift.io/cluster-api-machine-role"
_CONTROL = ("master", "arbiter")  # their hosts run etcd
OF_CONTROL_PLANE = (("labelSelector", f"{_ROLE} in ({','.join(_CONTROL)})"),)
"""Query for control plane machines only: there may be hundreds of others."""
_KEPT = ("namespace", "labels")  # everything else belongs to the old object or host
_NAMES = frozenset({"Hostname", "InternalDNS", "ExternalDNS"})


class Phase(StrEnum):
    """Phases of the Machine API; NONE before a controller has processed it."""

    NONE = ""
    PROVISIONING = "Provisioning"
    PROVISIONED = "Provisioned"
    RUNNING = "Running"
    DELETING = "Deleting"
    FAILED = "Failed"
    OTHER = "other"


_PHASES = {
    Phase.NONE: "is waiting for the Machine API",
    Phase.PROVISIONING: "is being created by its provider",
    Phase.PROVISIONED: "exists but is not a node yet: it is booting, or its certificate requests are pending",
    Phase.RUNNING: "is running",
    Phase.DELETING: "is being deleted",
    Phase.FAILED: "failed",
}


@dataclass(frozen=True, slots=True)
class Machine:
    """A Machine. ``node`` is empty until it has one; ``names`` and ``addresses`` belong to its host."""

    name: str
    uid: str = ""
    phase: Phase = Phase.NONE
    node: str = ""
    names: tuple[str, ...] = ()
    addresses: tuple[str, ...] = ()
    instance: str = ""  # state reported by the provider: running, stopped, terminated
    trouble: str = ""
    deleting: bool = False
    hooks: tuple[str, ...] = ()  # owners of hooks that delay its deletion, for example clusteroperator/etcd
    control_plane: bool = False

    @property
    def sentence(self) -> str:
        """The state of the machine as a sentence."""
        phase = Phase.DELETING if self.deleting else self.phase
        text = f"The machine {clean(self.name)} {_PHASES.get(phase, 'is in an unknown phase')}"
        if phase is Phase.RUNNING and self.node:
            text += f" as node {clean(self.node)}"
        if self.deleting and self.hooks:
            text += f"; the deletion is still held up by {listed([clean(h) for h in self.hooks])}"
        if self.instance and (phase is not Phase.RUNNING or self.instance.lower() != "running"):
            text += f"; its instance is {clean(self.instance)}"
        return f"{text}: {clean(self.trouble, 200)}." if self.trouble else f"{text}."


@dataclass(frozen=True, slots=True)
class MachineSet:
    """A ControlPlaneMachineSet. Only an active one replaces machines."""

    name: str
    active: bool
    replicas: int = 0
    ready: int = 0


def parse_machine(document: Mapping[str, Any]) -> Machine | None:
    """Parse a Machine. Return None for an object without a name."""
    meta, spec, status = (dict_at(document, key) for key in ("metadata", "spec", "status"))
    name = text_at(meta, "name")
    if not name:
        return None
    addresses = [a for a in dicts_at(status, "addresses") if text_at(a, "address")]
    phase = text_at(status, "phase")
    hooks = [h for kind in ("preDrain", "preTerminate") for h in dicts_at(spec, "lifecycleHooks", kind)]
    trouble = text_at(status, "errorMessage") or text_at(status, "errorReason")
    return Machine(
        name=name,
        uid=text_at(meta, "uid"),
        phase=Phase(phase) if phase in set(Phase) else Phase.OTHER,
        node=text_at(status, "nodeRef", "name"),
        names=tuple(dict.fromkeys(a["address"] for a in addresses if a.get("type") in _NAMES)),
        addresses=tuple(dict.fromkeys(a["address"] for a in addresses if a.get("type") not in _NAMES)),
        instance=read_instance_state(document),
        trouble=trouble,
        deleting="deletionTimestamp" in meta,
        hooks=tuple(text_at(h, "owner") or text_at(h, "name") for h in hooks),
        control_plane=in_control_plane(document),
    )


def read_instance_state(document: Mapping[str, Any]) -> str:
    """Return the state of a Machine's instance as its provider reports it, or "" if it reports none."""
    status = dict_at(document, "status", "providerStatus")
    annotated = text_at(document, "metadata", "annotations", "machine.openshift.io/instance-state")
    return text_at(status, "instanceState") or text_at(status, "vmState") or annotated


def in_control_plane(document: Mapping[str, Any]) -> bool:
    """Return whether the Machine's host runs etcd, judging by its role."""
    return dict_at(document, "metadata", "labels").get(_ROLE) in _CONTROL


def leaving(machines: Iterable[Mapping[str, Any]]) -> frozenset[str]:
    """Return the nodes whose Machine is being deleted."""
    found = (parse_machine(one) for one in machines)
    return frozenset(one.node for one in found if one is not None and one.deleting and one.node)


def parse_machine_set(document: Mapping[str, Any]) -> MachineSet | None:
    """Parse a ControlPlaneMachineSet. Return None for an object without a name."""
    name = text_at(document, "metadata", "name")
    if not name:
        return None
    replicas, ready = count_at(document, "spec", "replicas"), count_at(document, "status", "readyReplicas")
    return MachineSet(name, text_at(document, "spec", "state") == "Active", replicas, ready)


def set_active(machine_sets: Iterable[Mapping[str, Any]]) -> bool:
    """Return whether an active control plane machine set exists. It replaces each deleted machine."""
    return any(found.active for one in machine_sets if (found := parse_machine_set(one)))


def of_node(machines: Iterable[Mapping[str, Any]], node: str) -> Mapping[str, Any] | None:
    """Find the Machine of a node by its node reference, or by its host names if the node is deleted.

    Returns None if there is none, or if several match.
    """
    candidates = [(one, parsed) for one in machines if (parsed := parse_machine(one))]
    by_reference = [one for one, parsed in candidates if node and parsed.node == node]
    by_name = [one for one, parsed in candidates if node and not parsed.node and node in parsed.names]
    matching = by_reference or by_name
    return matching[0] if len(matching) == 1 else None


def is_bare_metal(machine: Mapping[str, Any]) -> bool:
    """Return whether a host must be registered by hand before a new Machine of this kind can use it."""
    value = dict_at(machine, "spec", "providerSpec", "value")
    return text_at(value, "kind") == "BareMetalMachineProviderSpec"


def path(name: str) -> str:
    return f"{MACHINES}/{name}"


def successor(old: Mapping[str, Any], names: Collection[str]) -> dict[str, Any]:
    """Return the manifest of a Machine that replaces ``old``, with the next free number among ``names``.

    As documented, it omits status, provider ID, annotations, generation and everything
    set by the API or the etcd operator.
    """
    meta, spec = dict_at(old, "metadata"), copy.deepcopy(dict(dict_at(old, "spec")))
    for key in ("providerID", "lifecycleHooks"):
        spec.pop(key, None)
    return {
        "apiVersion": old.get("apiVersion") or "machine.openshift.io/v1beta1",
        "kind": "Machine",
        "metadata": {
            "name": next_name(text_at(meta, "name"), names),
            **{key: copy.deepcopy(meta[key]) for key in _KEPT if key in meta},
        },
        "spec": spec,
    }


def next_name(name: str, names: Collection[str]) -> str:
    """Return the name with the next number, such as ``prod-master-3`` if 0 to 2 exist. Numbers are never
    reused.
    """
    stem = re.sub(r"-?\d+\Z", "", name)
    pattern = re.compile(rf"{re.escape(stem)}-(\d{{1,9}})\Z")
    numbers = [int(match[1]) for other in {*names, name} if (match := pattern.match(other))]
    return f"{stem}-{max(numbers, default=-1) + 1}"


def as_yaml(document: Mapping[str, Any]) -> str:
    """Format a manifest as YAML for ``oc apply -f``."""
    import yaml  # slow to import, and not needed at start-up

    return yaml.safe_dump(dict(document), sort_keys=False, default_flow_style=False, allow_unicode=True)
