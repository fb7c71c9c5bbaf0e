"""Registers the new host, creates its Machine, and links that to the Node.

The host is reserved for its Machine, so that no waiting worker takes it. If the inspection missed the node's
address, that is added to the host and its HardwareData, and a missing nodeRef is set. The run continues only
when the Machine is Running.
"""

import shlex
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.errors import Forbidden, NotAllowed
from etcdtui.guidance.check_result import CheckResult
from etcdtui.guidance.refusals import Refusal
from etcdtui.openshift.api_objects import parse_nodes
from etcdtui.openshift.bare_metal import fields, manifests
from etcdtui.openshift.bare_metal.hosts import (
    HARDWARE_DATA_PATH,
    HOSTS_PATH,
    BareMetalHost,
    Document,
    Fleet,
)
from etcdtui.openshift.json_values import dict_at, dicts_at, text_at
from etcdtui.openshift.machine_api import (
    MACHINES_PATH,
    NAMESPACE,
    MachinePhase,
    build_machine_path,
    parse_machine,
)
from etcdtui.openshift.oc_command import build_oc_command
from etcdtui.openshift.permissions import list_write_permissions
from etcdtui.procedures.engine.changes import StepChange
from etcdtui.procedures.engine.effects import Effect
from etcdtui.procedures.engine.procedure import (
    OBSTACLES_FACT,
    Gate,
    Goal,
    KubernetesApi,
    ManualCommand,
    ManualTask,
    Step,
    StepContext,
    Write,
)
from etcdtui.procedures.replace.bare_metal.checks import MACHINE_LOG_COMMAND, advise_planning_again, get_hosts
from etcdtui.procedures.replace.bare_metal.decision import NewHost
from etcdtui.procedures.replace.bare_metal.reading import describe_host, fetch_fleet, fetch_host, fetch_object
from etcdtui.procedures.replace.bare_metal.writes import (
    make_wait_step,
    make_write_step,
    plan_object_patch,
    plan_patch,
)
from etcdtui.procedures.replace.decision import ReplaceDecision
from etcdtui.procedures.replace.manual_provider import ManualProvider
from etcdtui.procedures.replace.steps import join_steps
from etcdtui.procedures.states import GateKind
from etcdtui.text import join_with_and, sanitize

INSPECTION_TIMEOUT = 1800.0
INSTALLATION_TIMEOUT = 3600.0
BOOT_TIMEOUT = 900.0  # for a server that is installed already
LINK_TIMEOUT = 300.0


@dataclass(frozen=True, slots=True)
class HostProvision:
    """The steps for the new host. Without a BMC, its objects are created once the Node is there."""

    decision: ReplaceDecision
    new: NewHost

    @property
    def _server_name(self) -> str:
        bmc = f", BMC {fields.get_bmc_hostname(self.new.bmc_address)}" if self.new.bmc_address else ""
        return f"the new server for {self.decision.name} (BareMetalHost {self.new.name}{bmc})"

    def _fetch(self, api: KubernetesApi) -> BareMetalHost | None:
        return fetch_host(api, self.new.name, self.new.uid)

    # -- the host

    def make_reserve_step(self) -> Step:
        new = self.new
        patch = manifests.build_reservation(new.machine, self.decision.target.name)

        def find_write(api: KubernetesApi) -> Write | None:
            host = self._fetch(api)
            consumer = parse_machine(fetch_object(api, MACHINES_PATH, host.consumer)) if host else None
            is_taken = (
                consumer
                and consumer.name != new.machine
                and consumer.uid not in get_hosts(self.decision).old_uids
            )
            if host is None or is_taken:
                raise NotAllowed(
                    f"The host {new.name} is no longer free.",
                    advise_planning_again(),
                    code=Refusal.STATE_CHANGED,
                )
            return plan_patch(host, patch)

        return make_write_step(
            "reserve",
            f"Reserve the host {new.name}",
            "Otherwise a waiting worker could take it. Disk cleaning is turned off.",
            find_write,
            Write("patch", f"{HOSTS_PATH}/{new.name}", patch),
            StepChange(
                f"the host {new.name} is reserved for {new.machine}",
                shlex.join(
                    build_oc_command("patch", f"{HOSTS_PATH}/{new.name}", {"spec": {"consumerRef": None}})
                ),
            ),
            Effect.CHANGES_NEW_SERVER,
        )

    def make_creation_steps(self) -> Iterator[Step]:
        if not self.decision.platform.successor:
            return
        if self.new.manifest:
            yield self._add_gate(self._make_register_step())
        advice = (
            f"Repair {self._server_name} or its secret. "
            "To change other values, abandon this run and plan again."
        )
        yield make_wait_step(
            "available",
            f"Wait until {self.new.name} is {'available' if self.new.bmc_address else 'registered'}",
            "A machine that is created any earlier fails.",
            Goal(self._check_ready_for_machine, INSPECTION_TIMEOUT, alternatives=advice, needs_pod=False),
        )
        step = self._make_machine_step()
        yield step if self.new.manifest else self._add_gate(step)

    def _add_gate(self, step: Step) -> Step:
        """Ask once, before the first step that acts on the server."""
        new = self.new
        if not new.bmc_address:
            return step
        facts = [
            ("BMC", new.bmc_address),
            ("Boot MAC", text_at(new.manifest, "spec", "bootMACAddress")),
            ("Root disk", new.root_device),
            ("Other disks", "not erased; a separate etcd disk keeps its old data"),
        ]
        if network := new.secrets.get(text_at(new.manifest, "spec", "preprovisioningNetworkDataName")):
            facts.append(("Network", f"as in {network}"))
        for old in get_hosts(self.decision).old_hosts:
            # If its Machine is already deleted, this is the last question.
            if self.decision.is_removed_by_operator and old.becomes_available and not old.is_attempt:
                erasure = "ALL DISKS are erased, and " if old.is_erased_on_release else ""
                facts.append(("Old host", f"when {old.name} leaves, {erasure}a worker may take it"))
        gate = Gate(
            GateKind.PHRASE,
            f"install {new.name}",
            f"Install the BareMetalHost {new.name} in place of {self.decision.name}? "
            "It is restarted, and its root disk is overwritten.",
            facts=tuple(fact for fact in facts if fact[1]),
            action="Install",
        )
        return replace(step, gate=gate)

    def _make_register_step(self) -> Step:
        new, write = self.new, Write("create", HOSTS_PATH, self.new.manifest)

        def find_write(api: KubernetesApi) -> Write | None:
            host = self._fetch(api)
            return None if host and host.consumer == new.machine else write

        return make_write_step(
            "register",
            f"Register the host {new.name}",
            f"It is reserved for {new.machine}, so that no worker takes it. Disk cleaning is off.",
            find_write,
            write,
            StepChange(f"the BareMetalHost {new.name} is created"),
            Effect.CHANGES_NEW_SERVER | Effect.REGISTERS_SERVER,
        )

    def _check_ready_for_machine(self, context: StepContext) -> CheckResult:
        api, new = context.get_api_client(), self.new
        host = self._fetch(api)
        if host is None or host.deleting or host.consumer != new.machine:
            return _report_obstacle("host", f"The host {new.name} was deleted or is no longer reserved.")
        if fetch_object(api, MACHINES_PATH, new.machine):
            return CheckResult(True, f"The machine {new.machine} exists.")
        if new.bmc_address and not self._is_as_confirmed(host):
            return _report_obstacle(
                "spec", f"The BMC, root device or cleaning mode of {new.name} was changed."
            )
        is_ready = host.is_available if new.bmc_address else host.is_installed
        return CheckResult(True, describe_host(api, host)) if is_ready else _report_state(api, host)

    def _is_as_confirmed(self, host: BareMetalHost) -> bool:
        return (
            fields.is_same_bmc(host.bmc_address, self.new.bmc_address)
            and host.root_device == self.new.root_device
            and manifests.KEEP_DISKS.items() <= host.spec.items()
        )

    # -- the Machine

    def _make_machine_step(self) -> Step:
        platform, name = self.decision.platform, self.new.machine
        write = Write("create", MACHINES_PATH, platform.successor)
        step = make_write_step(
            "new machine",
            f"Create the machine {name}",
            f"It is a copy of {platform.template} that can take only the host {self.new.name}.",
            lambda api: None if fetch_object(api, MACHINES_PATH, name) else write,
            write,
            StepChange(f"the machine {name} is created"),
            Effect.CHANGES_NEW_SERVER | Effect.INSTALLS_SERVER,
        )
        return replace(step, prechecks=(self._check_ready_for_machine,))

    def make_manual_boot_step(self) -> Step:
        (step,) = ManualProvider(self.decision).make_provide_steps()
        if self.decision.platform.existing_host == self.new.machine and step.goal:
            # Its Machine says nothing about the server, which only the user can install.
            step = replace(
                step,
                title="Install the new host, unless it is running",
                explanation=f"Metal3 does not install the host of {self.new.machine}. "
                "Boot it with empty disks and the control plane's Ignition config.",
                action=ManualTask(),
                may_need_no_input=True,
                already_done=step.goal.check,
            )
        if step.action != ManualTask():  # it is already installed
            return step
        command = f"oc extract -n {NAMESPACE} secret/master-user-data-managed --keys=userData"
        explanation = (
            f"{step.explanation} Installing overwrites its root disk. This command saves the config."
        )
        return replace(step, explanation=explanation, action=ManualTask((ManualCommand(command),)))

    def make_installation_step(self) -> Step:
        """Build the step that waits until the host asks to join."""
        step = join_steps.make_new_host_step(self.decision)
        assert step.goal is not None
        check_joining = step.goal.check

        def check_installed(context: StepContext) -> CheckResult:
            api = context.get_api_client()
            host, machine = (
                self._fetch(api),
                parse_machine(fetch_object(api, MACHINES_PATH, self.new.machine)),
            )
            if host is None or machine is None or not machine.is_usable:
                return _report_obstacle("machine", "The new host or its machine has failed or was deleted.")
            if not host.is_installed:
                return _report_state(api, host)
            joining = check_joining(context)
            return replace(joining, reason=f"{describe_host(api, host)} {joining.reason}")

        advice = f"Check the console of {self._server_name}."
        if self.new.manifest:
            advice = Advice(
                "To start over, abandon this run, then:",
                ShellCommand(f"oc delete bmh -n {NAMESPACE} {self.new.name}"),
            )
        if not self.decision.is_exchange:
            advice = Advice(
                "If a second server runs with the old node's address, switch that one off.", advice
            )
        timeout = BOOT_TIMEOUT if self.new.is_installed else INSTALLATION_TIMEOUT
        return replace(
            step,
            title="Wait for the installation",
            goal=Goal(check_installed, timeout, alternatives=advice, needs_pod=False),
        )

    # -- the Node

    def make_link_steps(self) -> tuple[Step, ...]:
        return self._make_address_step(), self._make_node_reference_step()

    def _make_address_step(self) -> Step:
        new = self.new
        advice = Advice(
            "Check that Metal3 is running, and put the node's address first in spec.hardware.nics:",
            ShellCommand(f"oc edit hardwaredata -n {NAMESPACE} {new.name}"),
        )
        return make_write_step(
            "link",
            f"Link the node to {new.machine}",
            "The etcd operator adds a member only if a machine has the node's address. If it is missing, it "
            "is added to the host's hardware details.",
            self._find_link_write,
            Write(
                "patch", f"{HOSTS_PATH}/{new.name}", manifests.build_hardware_patch({}, "NODE", ["ADDRESS"])
            ),
            StepChange(f"the host {new.name} has the node's address"),
            Effect.CHANGES_NEW_SERVER,
            Goal(self._check_has_address, LINK_TIMEOUT, alternatives=advice, needs_pod=False),
            list_write_permissions("patch", f"{HARDWARE_DATA_PATH}/{new.name}"),
        )

    def _make_node_reference_step(self) -> Step:
        """The node-link controller overlooks a Node that is as ready as its deleted namesake last was."""
        machine = self.new.machine
        step = make_write_step(
            "node ref",
            f"Wait until {machine} is Running",
            "If it has no reference to its node, that is set. Without one, the etcd operator's hook would "
            "not protect the member.",
            self._find_node_reference_write,
            Write(
                "patch",
                f"{build_machine_path(machine)}/status",
                manifests.build_node_reference_patch("NODE", "UID"),
            ),
            StepChange(f"the machine {machine} refers to its node"),
            Effect.CHANGES_NEW_SERVER,
            Goal(
                self._check_running,
                LINK_TIMEOUT,
                alternatives=Advice("Read why:", ShellCommand(MACHINE_LOG_COMMAND)),
                needs_pod=False,
            ),
        )
        return replace(step, skippable=True)

    def _find_node(self, fleet: Fleet) -> tuple[str, list[str]]:
        """Return the name and the addresses of the new Node. Raises NotAllowed."""
        decision = self.decision
        others = {
            *(member.name for member in decision.remaining_members if not member.learner),
            *(m.node for m in fleet.machines if m.name != self.new.machine and m.is_usable),
            *decision.platform.unrelated_nodes,
            decision.target.name if decision.is_exchange else "",
        }
        names = [
            node.name
            for node in parse_nodes(list(fleet.nodes.values()))
            if node.ready and node.name not in others
        ]
        machine = fleet.find_machine(self.new.machine)
        if machine and machine.node in fleet.nodes:
            names = [machine.node]
        if len(names) != 1:
            raise NotAllowed(
                f"Expected one Ready control plane node without a machine, but found {len(names)}.",
                "Start the new node, or delete the surplus one, then try again.",
                code=Refusal.NODE_NOT_READY,
            )
        entries = dicts_at(fleet.nodes[names[0]], "status", "addresses")
        return names[0], [text_at(entry, "address") for entry in entries if entry.get("type") == "InternalIP"]

    def _find_link_write(self, api: KubernetesApi) -> Write | None:
        fleet = fetch_fleet(api)
        host, (node, addresses) = fleet.find_host(self.new.name), self._find_node(fleet)
        if host is None or _has_address(host.hardware, addresses):
            return None
        # From OpenShift 4.21, the result of the inspection overrides the annotation.
        with suppress(Forbidden):  # before that, the annotation is enough
            inspection = fetch_object(api, HARDWARE_DATA_PATH, host.name)
            hardware = dict_at(inspection, "spec", "hardware")
            if inspection and not _has_address(hardware, addresses):
                patch = {"spec": {"hardware": manifests.add_node_addresses(hardware, node, addresses)}}
                return plan_object_patch(f"{HARDWARE_DATA_PATH}/{host.name}", inspection, patch)
        return plan_patch(host, manifests.build_hardware_patch(host.hardware, node, addresses))

    def _check_has_address(self, context: StepContext) -> CheckResult:
        fleet = fetch_fleet(context.get_api_client())
        machine, (node, addresses) = fleet.find_machine(self.new.machine), self._find_node(fleet)
        if machine is None or not machine.is_usable:
            return self._report_lost_machine()
        if addresses and addresses[0] in machine.addresses:
            return CheckResult(True, f"The machine {machine.name} has the address of {node}.")
        return CheckResult(
            False,
            f"The node {node} has {_describe_addresses(addresses[:1])}, but the machine {machine.name} has "
            f"{_describe_addresses(machine.addresses)}.",
        )

    def _find_node_reference_write(self, api: KubernetesApi) -> Write | None:
        fleet = fetch_fleet(api)
        machine, (node, addresses) = fleet.find_machine(self.new.machine), self._find_node(fleet)
        if machine is None or not machine.is_usable or machine.node:
            return None
        # Deleting the Machine deletes that Node, so it must be the one on its host.
        if not addresses or addresses[0] not in machine.addresses:
            return None
        patch = manifests.build_node_reference_patch(node, text_at(fleet.nodes[node], "metadata", "uid"))
        return plan_object_patch(f"{build_machine_path(machine.name)}/status", machine.document, patch)

    def _check_running(self, context: StepContext) -> CheckResult:
        machine = parse_machine(fetch_object(context.get_api_client(), MACHINES_PATH, self.new.machine))
        if machine is None or not machine.is_usable:
            return self._report_lost_machine()
        if machine.node and machine.phase is MachinePhase.RUNNING:
            return CheckResult(True, machine.description)
        return CheckResult(False, f"The machine {machine.name} is not Running yet.")

    def _report_lost_machine(self) -> CheckResult:
        return _report_obstacle("machine", f"The machine {self.new.machine} has failed or was deleted.")


def _has_address(hardware: Document, addresses: Sequence[str]) -> bool:
    """The etcd operator goes by a Node's first address."""
    return any(nic.get("ip") in addresses[:1] for nic in dicts_at(hardware, "nics"))


def _describe_addresses(addresses: Sequence[str]) -> str:
    return sanitize(join_with_and(addresses), 200) or "no address"


def _report_state(api: KubernetesApi, host: BareMetalHost) -> CheckResult:
    obstacles = [host.error_type] if host.error_type else []
    return CheckResult(False, describe_host(api, host), {OBSTACLES_FACT: obstacles}, Refusal.NO_HOST)


def _report_obstacle(name: str, reason: str) -> CheckResult:
    return CheckResult(
        False, f"{reason} {advise_planning_again()}", {OBSTACLES_FACT: [name]}, Refusal.STATE_CHANGED
    )
