"""Machines of OpenShift's Machine API, and the manifest of a replacement. No I/O."""

import copy
import hashlib
import itertools
import re
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any

from etcdtui.openshift.json_values import count_at, dict_at, dicts_at, parse_timestamp, text_at
from etcdtui.openshift.machine_placement import list_manual_address_claims
from etcdtui.text import join_with_and, sanitize

NAMESPACE = "openshift-machine-api"
MACHINES_PATH = f"/apis/machine.openshift.io/v1beta1/namespaces/{NAMESPACE}/machines"
MACHINE_SETS_PATH = f"/apis/machine.openshift.io/v1/namespaces/{NAMESPACE}/controlplanemachinesets"

_ROLE_LABEL = "machine.openshift.io/cluster-api-machine-role"
_CONTROL_PLANE_ROLES = ("master", "arbiter")  # their hosts run etcd
CONTROL_PLANE_QUERY = (("labelSelector", f"{_ROLE_LABEL} in ({','.join(_CONTROL_PLANE_ROLES)})"),)
"""Query for control plane machines only: there may be hundreds of others."""
SKIP_DRAIN_ANNOTATION = "machine.openshift.io/exclude-node-draining"
_ETCD_HOOK_OWNER = "clusteroperator/etcd"
_COPIED_METADATA = ("namespace", "labels")  # everything else belongs to the old object or host
_HOST_NAME_TYPES = frozenset({"Hostname", "InternalDNS", "ExternalDNS"})
# These are False on a sound Machine, too: while it has a hook, and until its instance is created.
_HOOK_CONDITIONS = ("Drainable", "Terminable")
_NO_INSTANCE_REASON = "InstanceNotCreated"
_RANDOM_CHARACTERS = "bcdfghjklmnpqrstvwxz2456789"  # as in Kubernetes
_MACHINE_SET_NAME_PATTERN = re.compile(
    rf"(?:(?P<master>.+-master)-[a-z0-9]{{5}}|(?P<prefix>.+)-[{_RANDOM_CHARACTERS}]{{5}})-(?P<index>\d{{1,9}})"
)


class MachinePhase(StrEnum):
    """Phases of the Machine API; NONE before a controller has processed it."""

    NONE = ""
    PROVISIONING = "Provisioning"
    PROVISIONED = "Provisioned"
    RUNNING = "Running"
    DELETING = "Deleting"
    FAILED = "Failed"
    OTHER = "other"


_PHASE_DESCRIPTIONS = {
    MachinePhase.NONE: "is waiting for the Machine API",
    MachinePhase.PROVISIONING: "is being created by its provider",
    MachinePhase.PROVISIONED: "exists but is not a node yet: it is booting, "
    "or its certificate requests are pending",
    MachinePhase.RUNNING: "is running",
    MachinePhase.DELETING: "is being deleted",
    MachinePhase.FAILED: "failed",
}


@dataclass(frozen=True, slots=True)
class Machine:
    """A Machine. ``node`` is empty until it has one; ``names`` and ``addresses`` belong to its host."""

    name: str
    uid: str = ""
    phase: MachinePhase = MachinePhase.NONE
    node: str = ""
    names: tuple[str, ...] = ()
    addresses: tuple[str, ...] = ()
    instance_state: str = ""  # state reported by the provider: running, stopped, terminated
    error: str = ""
    deleting: bool = False
    hooks: tuple[str, ...] = ()  # owners of hooks that delay its deletion, for example clusteroperator/etcd
    control_plane: bool = False
    created_at: float = field(default=0.0, compare=False)
    document: Mapping[str, Any] = field(default_factory=dict, compare=False, repr=False)

    @property
    def node_names(self) -> tuple[str, ...]:
        """The name of its Node, or the names that its Node may get."""
        return (self.node,) if self.node else self.names

    @property
    def is_starting(self) -> bool:
        early_phases = (MachinePhase.NONE, MachinePhase.PROVISIONING, MachinePhase.PROVISIONED)
        return self.phase in early_phases and not self.node and not self.deleting

    @property
    def is_arbiter(self) -> bool:
        return text_at(self.document, "metadata", "labels", _ROLE_LABEL) == "arbiter"

    @property
    def is_usable(self) -> bool:
        return not self.deleting and self.phase is not MachinePhase.FAILED

    @property
    def is_protected_by_etcd_hook(self) -> bool:
        """Whether a deletion waits until the etcd operator has removed the member."""
        skips_drain = SKIP_DRAIN_ANNOTATION in dict_at(self.document, "metadata", "annotations")
        return _ETCD_HOOK_OWNER in self.hooks and bool(self.node) and not skips_drain

    @property
    def report(self) -> str:
        """Its error, and the failing conditions of its provider and of the Machine controller."""
        status = dict_at(self.document, "status")
        conditions = (*dicts_at(status, "providerStatus", "conditions"), *dicts_at(status, "conditions"))
        messages = dict.fromkeys((self.error, *map(_get_message, filter(_is_failing, conditions))))
        return "; ".join(sanitize(message, 200).rstrip(".") for message in messages if message)

    @property
    def unbound_claims(self) -> tuple[str, ...]:
        """The claims for static addresses that nobody but an administrator is going to bind."""
        conditions = filter(_is_failing, dicts_at(self.document, "status", "providerStatus", "conditions"))
        is_waiting = self.is_starting and any(item.get("type") == "IPAddressClaimed" for item in conditions)
        return list_manual_address_claims(self.document) if is_waiting else ()

    @property
    def description(self) -> str:
        """The state of the machine as a sentence."""
        phase = MachinePhase.DELETING if self.deleting else self.phase
        text = f"The machine {sanitize(self.name)} {_PHASE_DESCRIPTIONS.get(phase, 'is in an unknown phase')}"
        if phase is MachinePhase.RUNNING and self.node:
            text += f" as node {sanitize(self.node)}"
        if self.deleting and self.hooks:
            text += (
                f"; the deletion is still held up by {join_with_and([sanitize(hook) for hook in self.hooks])}"
            )
        both_running = phase is MachinePhase.RUNNING and self.instance_state.lower() == "running"
        if self.instance_state and not both_running:
            text += f"; its instance is {sanitize(self.instance_state)}"
        return f"{text}: {self.report}." if self.report else f"{text}."


def _is_failing(condition: Mapping[str, Any]) -> bool:
    """Old providers report a failed creation with the status True."""
    reason = text_at(condition, "reason")
    if condition.get("type") in _HOOK_CONDITIONS or reason == _NO_INSTANCE_REASON:
        return False
    return condition.get("status") != "True" or reason.endswith("Failed")


def _get_message(condition: Mapping[str, Any]) -> str:
    return text_at(condition, "message") or text_at(condition, "reason")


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
    addresses = [address for address in dicts_at(status, "addresses") if text_at(address, "address")]
    phase = text_at(status, "phase")
    hooks = [hook for kind in ("preDrain", "preTerminate") for hook in dicts_at(spec, "lifecycleHooks", kind)]
    error = text_at(status, "errorMessage") or text_at(status, "errorReason")
    host_names = [entry["address"] for entry in addresses if entry.get("type") in _HOST_NAME_TYPES]
    ip_addresses = [entry["address"] for entry in addresses if entry.get("type") not in _HOST_NAME_TYPES]
    return Machine(
        name=name,
        uid=text_at(meta, "uid"),
        phase=MachinePhase(phase) if phase in set(MachinePhase) else MachinePhase.OTHER,
        node=text_at(status, "nodeRef", "name"),
        names=tuple(dict.fromkeys(host_names)),
        addresses=tuple(dict.fromkeys(ip_addresses)),
        instance_state=read_instance_state(document),
        error=error,
        deleting="deletionTimestamp" in meta,
        hooks=tuple(text_at(hook, "owner") or text_at(hook, "name") for hook in hooks),
        control_plane=is_control_plane_machine(document),
        created_at=parse_timestamp(text_at(meta, "creationTimestamp")) or 0.0,
        document=document,
    )


def read_instance_state(document: Mapping[str, Any]) -> str:
    """Return the state of a Machine's instance as its provider reports it, or "" if it reports none."""
    status = dict_at(document, "status", "providerStatus")
    annotated = text_at(document, "metadata", "annotations", "machine.openshift.io/instance-state")
    return text_at(status, "instanceState") or text_at(status, "vmState") or annotated


def is_control_plane_machine(document: Mapping[str, Any]) -> bool:
    """Return whether the Machine's host runs etcd, judging by its role."""
    return dict_at(document, "metadata", "labels").get(_ROLE_LABEL) in _CONTROL_PLANE_ROLES


def is_worker_machine(document: Mapping[str, Any]) -> bool:
    return dict_at(document, "metadata", "labels").get(_ROLE_LABEL) == "worker"


def describe_machine_set_fault(machine_sets: Iterable[Mapping[str, Any]]) -> str:
    """Return why the control plane machine set has stopped replacing machines, or "" if it has not."""
    messages = _read_true_conditions(machine_sets)
    for kind, state in (("Error", "keeps failing"), ("Degraded", "is degraded")):
        if kind in messages:
            return f"The control plane machine set {state}, and creates no machine ({messages[kind]})."
    return ""


def describe_machine_set(machine_sets: Collection[Mapping[str, Any]]) -> str:
    """Return the machine set's fault, or else its progress, or "" if it reports neither."""
    progress = _read_true_conditions(machine_sets).get("Progressing")
    return describe_machine_set_fault(machine_sets) or (
        f"The control plane machine set reports: {progress}." if progress else ""
    )


def _read_true_conditions(machine_sets: Iterable[Mapping[str, Any]]) -> dict[str, str]:
    return {
        text_at(condition, "type"): sanitize(_get_message(condition), 400).rstrip(".")
        for machine_set in machine_sets
        for condition in dicts_at(machine_set, "status", "conditions")
        if condition.get("status") == "True"
    }


def parse_machine_set(document: Mapping[str, Any]) -> MachineSet | None:
    """Parse a ControlPlaneMachineSet. Return None for an object without a name."""
    name = text_at(document, "metadata", "name")
    if not name:
        return None
    replicas, ready = count_at(document, "spec", "replicas"), count_at(document, "status", "readyReplicas")
    return MachineSet(name, text_at(document, "spec", "state") == "Active", replicas, ready)


def has_active_machine_set(machine_sets: Iterable[Mapping[str, Any]]) -> bool:
    """Return whether an active control plane machine set exists. It replaces each deleted machine."""
    parsed_sets = (parse_machine_set(document) for document in machine_sets)
    return any(machine_set is not None and machine_set.active for machine_set in parsed_sets)


def is_bare_metal(machine: Mapping[str, Any]) -> bool:
    """Return whether a host must be registered by hand before a new Machine of this kind can use it."""
    value = dict_at(machine, "spec", "providerSpec", "value")
    return (
        text_at(value, "kind") == "BareMetalMachineProviderSpec"  # older installers omit it
        or "hostSelector" in value
        or "metal3.io/BareMetalHost" in dict_at(machine, "metadata", "annotations")
        or text_at(machine, "spec", "providerID").startswith("baremetalhost://")
    )


def build_machine_path(name: str) -> str:
    return f"{MACHINES_PATH}/{name}"


def build_replacement_manifest(
    old: Mapping[str, Any], names: Collection[str], *, is_sibling: bool = False
) -> dict[str, Any]:
    """Return the manifest of a Machine that replaces ``old``, or a lost one if ``old`` is only its sibling.

    As documented, it omits status, provider ID, annotations, generation and everything
    set by the API or the etcd operator.
    """
    meta = dict_at(old, "metadata")
    spec = copy.deepcopy(dict(dict_at(old, "spec")))
    for key in ("providerID", "lifecycleHooks"):
        spec.pop(key, None)
    return {
        "apiVersion": old.get("apiVersion") or "machine.openshift.io/v1beta1",
        "kind": "Machine",
        "metadata": {
            "name": choose_machine_name(text_at(meta, "name"), names, is_sibling=is_sibling),
            **{key: copy.deepcopy(meta[key]) for key in _COPIED_METADATA if key in meta},
        },
        "spec": spec,
    }


def choose_machine_name(template: str, names: Collection[str], *, is_sibling: bool = False) -> str:
    """Return a free name whose index no other node's Machine has. A machine set would delete one of two."""
    suffixes = (name.rpartition("-")[2] for name in {*names, template})
    indexes = {int(suffix) for suffix in suffixes if re.fullmatch(r"[0-9]{1,9}", suffix)}
    match = _MACHINE_SET_NAME_PATTERN.fullmatch(template)
    if match is None:
        stem, _, number = choose_next_name(template, names).rpartition("-")
        return f"{stem}-{next(index for index in itertools.count(int(number)) if index not in indexes)}"
    index = next(i for i in itertools.count() if i not in indexes) if is_sibling else int(match["index"])
    digest = hashlib.sha256(" ".join((template, *sorted(names))).encode()).digest()
    random_part = "".join(_RANDOM_CHARACTERS[byte % len(_RANDOM_CHARACTERS)] for byte in digest[:5])
    return f"{match['master'] or match['prefix']}-{random_part}-{index}"


def choose_next_name(name: str, names: Collection[str]) -> str:
    """Return the name with the next number, such as ``prod-master-3`` if 0 to 2 exist. Numbers are never
    reused.
    """
    stem = re.sub(r"-?\d+\Z", "", name)
    pattern = re.compile(rf"{re.escape(stem)}-(\d{{1,9}})\Z")
    numbers = [int(match[1]) for other in {*names, name} if (match := pattern.match(other))]
    return f"{stem}-{max(numbers, default=-1) + 1}"


def format_yaml(document: Mapping[str, Any]) -> str:
    """Format a manifest as YAML for ``oc apply -f``."""
    import yaml  # slow to import, and not needed at start-up

    return yaml.safe_dump(dict(document), sort_keys=False, default_flow_style=False, allow_unicode=True)
