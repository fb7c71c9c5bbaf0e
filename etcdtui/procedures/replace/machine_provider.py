"""Hosts that come and go with their Machine, as in a cloud or on vSphere.

With an active machine set, one plan replaces all nodes that are down, because the set creates nothing while
any Machine has lost its Node. Their successors join in any order.
"""

from collections.abc import Iterator
from dataclasses import replace

from etcdtui.errors import NotAllowed
from etcdtui.guidance.current_hints import format_key_hint
from etcdtui.guidance.refusals import Refusal
from etcdtui.guidance.write_keys import WriteKey
from etcdtui.openshift import machine_api, machine_placement
from etcdtui.openshift.api_objects import NODES_PATH
from etcdtui.openshift.machine_api import Machine, MachinePhase
from etcdtui.procedures.engine.procedure import KubernetesApi, Step
from etcdtui.procedures.replace.decision import MachineReplacement, PlatformDecision
from etcdtui.procedures.replace.inventory import NodeInventory
from etcdtui.procedures.replace.provider import HostProvider
from etcdtui.procedures.replace.steps import join_steps, machine_steps
from etcdtui.procedures.replace.steps.operator_steps import fetch_uid, list_if_supported
from etcdtui.text import sanitize


class MachineProvider(HostProvider):
    def summarize(self) -> str:
        platform = self._decision.platform
        if not self._decision.needs_successor:
            return "deleted with its disk" if platform.machine else "leaves the cluster"
        if platform.existing_host:
            successor = f"{platform.existing_host} takes its place"
        elif platform.rebuild is MachineReplacement.MACHINE_SET:
            successor = "the machine set creates a new one"
        else:
            zone = machine_placement.read_zone(platform.successor)
            successor = (
                f"a new machine is created in {sanitize(zone)}" if zone else "a new machine is created"
            )
        if platform.may_leave_host_running:
            return f"may keep running after its failed Machine is deleted; {successor}"
        if platform.machine and self._decision.keeps_node_for_successor:
            return f"{successor}, then this one is deleted"
        return f"deleted, {successor}" if platform.machine else successor

    def make_retire_steps(self) -> Iterator[Step]:
        decision = self._decision
        if decision.platform.machine and not decision.is_removed_by_operator:
            yield machine_steps.make_delete_machine_step(decision)
        if not decision.needs_successor:
            yield from machine_steps.make_delete_failed_machine_steps(decision)

    def make_provide_steps(self) -> Iterator[Step]:
        yield from machine_steps.make_delete_failed_machine_steps(self._decision)
        yield from machine_steps.make_create_machine_steps(self._decision)
        yield join_steps.make_new_host_step(self._decision)


def decide_machine(
    api: KubernetesApi, inventory: NodeInventory, template: Machine, base: PlatformDecision
) -> PlatformDecision:
    """Add where the new Machine comes from, unless it exists. Raises NotAllowed."""
    if inventory.new.node and not inventory.new.machine:
        base = _retire_node_without_machine(api, inventory, base)
    if inventory.needs_successor and _needs_address_binding(inventory, template):
        base = replace(base, needs_address_binding=True)
    if base.existing_host or not inventory.needs_successor:
        return replace(base, rebuild=MachineReplacement.MACHINE_API)
    if machine_api.has_active_machine_set(list_if_supported(api, machine_api.MACHINE_SETS_PATH)):
        return _leave_to_machine_set(inventory, base)
    is_template_kept = inventory.is_exchange or template is not inventory.old.machine
    if is_template_kept and machine_placement.has_static_address(template.document):
        raise NotAllowed(
            f"Cannot copy the machine {template.name}: the copy would take its static IP address.",
            "Create the new Machine with a free address, then plan again.",
            code=Refusal.NO_REPAIR,
        )
    manifest = machine_api.build_replacement_manifest(
        template.document, inventory.machine_names, is_sibling=not inventory.old.machine
    )
    decision = replace(
        base, rebuild=MachineReplacement.MACHINE_API, template=template.name, successor=manifest
    )
    return decision if inventory.old.machine else _choose_zone(api, inventory, decision)


def _leave_to_machine_set(inventory: NodeInventory, base: PlatformDecision) -> PlatformDecision:
    """A set creates nothing until the old Machine is deleted, so an exchange has to rely on the hook."""
    decision, old = replace(base, rebuild=MachineReplacement.MACHINE_SET), inventory.old.machine
    if not (inventory.is_exchange and old and old.phase is MachinePhase.FAILED):
        return decision
    return replace(decision, needs_power_off=False, may_leave_host_running=True)


def _needs_address_binding(inventory: NodeInventory, template: Machine) -> bool:
    if successor := inventory.new.machine:
        return bool(successor.unbound_claims)
    return bool(machine_placement.list_manual_address_claims(template.document))


def _retire_node_without_machine(
    api: KubernetesApi, inventory: NodeInventory, base: PlatformDecision
) -> PlatformDecision:
    """The operator adds no member on such a node, and these providers cannot adopt a running host."""
    name = inventory.new.name
    reason = f"{name} has no usable Machine, so the etcd operator would never add a member there."
    if name != inventory.name:
        command = f"{WriteKey.REPLACE.command} {name}"
        raise NotAllowed(
            reason,
            f"First use {format_key_hint(command, command)}, which drains and deletes that node.",
            code=Refusal.NO_REPAIR,
        )
    node_uid = fetch_uid(api, f"{NODES_PATH}/{name}")
    return replace(base, existing_host="", node_uid=node_uid, needs_power_off=True, note=reason)


def _choose_zone(
    api: KubernetesApi, inventory: NodeInventory, decision: PlatformDecision
) -> PlatformDecision:
    machines = [machine for machine in inventory.control_plane.machines if machine.is_usable]
    used_zones = [zone for machine in machines if (zone := machine_placement.read_zone(machine.document))]
    if not used_zones:
        return decision
    workers = list(filter(machine_api.is_worker_machine, api.get_list(machine_api.MACHINES_PATH)))
    manifest = machine_placement.move_to_free_zone(decision.successor, used_zones, workers)
    zone = machine_placement.read_zone(manifest)
    warning = ""
    if len(set(used_zones)) > 1 and used_zones.count(zone) >= inventory.control_plane.size // 2:
        warning = (
            f"the lost machine's zone is unknown, and an outage of {sanitize(zone)} would then break quorum. "
            "To use another zone, create the Machine yourself and plan again."
        )
    return replace(decision, successor=manifest, warning=warning)
