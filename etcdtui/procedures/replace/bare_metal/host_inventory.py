"""Finds the BareMetalHosts that belong to a node and to its successor. No I/O."""

import re
from collections.abc import Collection, Sequence
from dataclasses import dataclass

from etcdtui.openshift.bare_metal.hosts import BareMetalHost, Fleet
from etcdtui.openshift.bare_metal.manifests import NODE_ANNOTATION
from etcdtui.openshift.json_values import text_at
from etcdtui.openshift.machine_api import Machine
from etcdtui.procedures.replace.inventory import NodeInventory


@dataclass(frozen=True, slots=True)
class HostInventory:
    """The hosts that one replacement may change. No other Node or Machine uses any of them."""

    old: BareMetalHost | None
    attempts: tuple[BareMetalHost, ...]  # those of failed successors
    new: BareMetalHost | None  # it has the new Node or the new Machine
    waiting: BareMetalHost | None  # registered for this node, but without a Machine
    spares: tuple[BareMetalHost, ...]
    new_machine: Machine | None
    old_machines: tuple[Machine, ...]  # those that are safe to delete
    old_uids: frozenset[str]  # of those, and of the old Node


def take_host_inventory(fleet: Fleet, node: NodeInventory) -> HostInventory:
    machines = [machine for machine in (node.old.machine, *node.failed_machines) if machine]
    old_node_uid = text_at(fleet.nodes, node.old.name, "metadata", "uid") if node.old.node else ""
    old_uids = {old_node_uid, *(machine.uid for machine in machines)} - {""}

    new, new_machine = _find_new_host(fleet, node, old_uids)
    if node.new.machine and not new_machine:  # it would take whichever host becomes available
        machines.append(node.new.machine)
        old_uids.add(node.new.machine.uid)
    # The plan deletes a lost successor's Node before it retires that host.
    lost_names = (other.name for other in node.failed_successor_nodes if other.is_kubelet_silent)
    unused_uids = {*old_uids, *(text_at(fleet.nodes, name, "metadata", "uid") for name in lost_names)}
    free = [host for host in fleet.hosts if host != new and not fleet.describe_user(host, unused_uids)]
    # Deleting a Machine deprovisions the host that is reserved for it. The new one is reserved again first.
    busy_consumers = {host.consumer for host in fleet.hosts if host not in free and host != new}
    machines = [machine for machine in machines if machine.name not in busy_consumers]

    old = _find_old_host(fleet, node, free)
    machine_names = {machine.name for machine in machines}
    attempts = tuple(host for host in free if host != old and host.consumer in machine_names)
    unused = [
        host
        for host in free
        if host not in (old, *attempts)
        and not (host.deleting or host.is_suspended or host.name in node.claimed)
    ]
    waiting = _find_waiting_host(node, unused)
    # A reservation that somebody else has made is respected.
    spares = tuple(
        host
        for host in unused
        if host.is_blank and (not host.consumer or host == waiting or _is_for_control_plane(node, host))
    )
    return HostInventory(
        old, attempts, new, waiting, spares, new_machine, tuple(machines), frozenset(old_uids)
    )


def is_meant_for(node: NodeInventory, host: BareMetalHost) -> bool:
    """Return whether an earlier run planned this host for the node, whose name may have been lost since."""
    name = host.annotations.get(NODE_ANNOTATION)
    if name is None or name == node.name:
        return name is not None
    other_names = {*node.kept_nodes, *(other.name for other in node.unrelated)}
    return not node.old.name and name not in other_names


def _find_new_host(
    fleet: Fleet, node: NodeInventory, old_uids: Collection[str]
) -> tuple[BareMetalHost | None, Machine | None]:
    """Return the successor's host, and its Machine if that has this host."""
    own_uids = {*old_uids, text_at(fleet.nodes, node.new.name, "metadata", "uid")}
    if machine := node.new.machine:
        own_uids.add(machine.uid)
    candidates = (
        (fleet.find_host_of_machine(machine) if machine else None, machine),
        (fleet.find_host_of_node(node.new.name) if node.new.node else None, None),
    )
    # A copy of the old Machine that has kept its annotation takes the old host, but installs nothing.
    old_objects = (node.old.machine.document if node.old.machine else {}, fleet.nodes.get(node.old.name, {}))
    old_hosts = [] if node.new.node else [fleet.find_by_provider_id(document) for document in old_objects]
    for host, its_machine in candidates:
        if host in old_hosts:
            continue
        if host and not host.deleting and not fleet.describe_user(host, own_uids):
            return host, its_machine
    return None, None


def _find_old_host(fleet: Fleet, node: NodeInventory, free: Sequence[BareMetalHost]) -> BareMetalHost | None:
    if node.old.machine and (host := fleet.find_host_of_machine(node.old.machine)) in free:
        return host
    # A host without a BMC and without hardware details has never been linked to a Node.
    used = [host for host in free if not host.is_blank and (host.bmc_address or host.hardware)]
    linked = fleet.find_host_of_node(node.name)
    matching = [host for host in used if host == linked or host.is_named_after(node.name)]
    are_members_located = all(map(fleet.list_hosts_of_member, fleet.members))
    if not matching and are_members_located and not node.old.name and not node.unrelated:
        matching = [
            host for host in used if _is_for_control_plane(node, host) or _has_sibling_name(fleet, host)
        ]
    return matching[0] if len(matching) == 1 else None


def _find_waiting_host(node: NodeInventory, unused: Sequence[BareMetalHost]) -> BareMetalHost | None:
    blank = [host for host in unused if host.is_blank]
    unlinked = [
        h for h in unused if h.spec.get("externallyProvisioned") and not h.bmc_address and not h.hardware
    ]
    candidates = (
        [host for host in (*blank, *unlinked) if host.consumer and is_meant_for(node, host)]
        or [host for host in blank if host.is_named_after(node.name) and not node.is_exchange]
        or unlinked
    )
    return candidates[0] if len(candidates) == 1 else None


def _is_for_control_plane(node: NodeInventory, host: BareMetalHost) -> bool:
    if host.labels.get("installer.openshift.io/role") == "control-plane":
        return True
    return _mask_numbers(host.consumer) in {_mask_numbers(machine.name) for machine in node.kept_machines}


def _has_sibling_name(fleet: Fleet, host: BareMetalHost) -> bool:
    """Return whether the host is named like those of the control plane, and unlike those of workers."""
    similar = [other for other in fleet.hosts if _mask_numbers(other.name) == _mask_numbers(host.name)]
    machines = [machine for other in similar if (machine := fleet.find_machine(other.consumer))]
    return bool(machines) and all(machine.control_plane for machine in machines)


def _mask_numbers(name: str) -> str:
    return re.sub(r"\d+", "0", name)
