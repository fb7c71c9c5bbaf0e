"""How the simulated etcd operator matches members with Machines, and holds those with its deletion hook.

Source: cluster-etcd-operator, ``machinedeletionhooks.go`` and ``clustermembercontroller.go`` (release-4.12
and 5.0), and ``IsFunctional`` in ``ceohelpers/machine_api.go`` (release-4.11 and 5.0).
"""

from collections.abc import Sequence
from dataclasses import dataclass
from functools import partial
from urllib.parse import urlsplit

from etcdtui.lab.members import LabMember
from etcdtui.lab.metadata import Document
from etcdtui.lab.object_changes import is_being_deleted
from etcdtui.lab.object_store import MACHINES
from etcdtui.lab.operators.environment import NodeState, ObjectStore
from etcdtui.lab.operators.provisioning.machines import is_master
from etcdtui.lab.paths import LOOPBACK

HOOK = {"name": "EtcdQuorumOperator", "owner": "clusteroperator/etcd"}


def list_master_machines(objects: ObjectStore) -> list[Document]:
    return list(filter(is_master, objects.list(MACHINES)))


def has_hook(machine: Document) -> bool:
    return HOOK in _list_drain_hooks(machine)


@dataclass(frozen=True, slots=True)
class MemberMachines:
    """The control plane Machines and Nodes in one round of the operator."""

    machines: Sequence[Document]
    nodes: Sequence[NodeState]

    @property
    def is_functional(self) -> bool:
        """Whether the operator relies on the Machine API."""
        return any(machine.get("status", {}).get("phase") == "Running" for machine in self.machines)

    def find_node(self, peer_url: str) -> NodeState | None:
        return next((state for state in self.nodes if state.node.peer_url == peer_url), None)

    def list_by_address(self, peer_url: str, name: str = "") -> list[Document]:
        """Return the Machines that have the address of a member."""
        address = urlsplit(peer_url).hostname
        wanted = [{"type": "InternalIP", "address": address}]
        if address == LOOPBACK:  # which all hosts of a lab share
            state = self.find_node(peer_url)
            wanted.append({"type": "Hostname", "address": state.name if state else name})
        return [
            machine
            for machine in self.machines
            if all(entry in machine.get("status", {}).get("addresses", ()) for entry in wanted)
        ]

    def can_join(self, peer_url: str) -> bool:
        """Return whether a member with this address may be added or promoted."""
        machines = self.list_by_address(peer_url)
        return not self.is_functional or any(
            has_hook(machine) and not is_being_deleted(machine) for machine in machines
        )

    def is_leaving(self, member: LabMember) -> bool:
        """Return whether the member's Machine is deleted, and waits at the hook."""
        machines = self.list_by_address(member.peer_url, member.name)
        return any(is_being_deleted(machine) and has_hook(machine) for machine in machines)


def reconcile_hooks(objects: ObjectStore, machines: MemberMachines, members: Sequence[LabMember]) -> None:
    """Put the hook on every Machine, and release a deleted one once no member has its address."""
    for machine in machines.machines:
        name = machine["metadata"]["name"]
        if not is_being_deleted(machine):
            if not has_hook(machine):
                objects.update(MACHINES, name, partial(_set_hook, is_held=True))
        elif has_hook(machine) and not any(
            machine in machines.list_by_address(member.peer_url, member.name) for member in members
        ):
            objects.update(MACHINES, name, partial(_set_hook, is_held=False))


def _list_drain_hooks(machine: Document) -> list[Document]:
    return machine["spec"].get("lifecycleHooks", {}).get("preDrain") or []


def _set_hook(machine: Document, *, is_held: bool) -> Document:
    drain_hooks = [hook for hook in _list_drain_hooks(machine) if hook != HOOK]
    if is_held:
        drain_hooks.append(HOOK)
    hooks = {**machine["spec"].get("lifecycleHooks", {}), "preDrain": drain_hooks}
    if not drain_hooks:
        del hooks["preDrain"]
    return {**machine, "spec": {**machine["spec"], "lifecycleHooks": hooks}}
