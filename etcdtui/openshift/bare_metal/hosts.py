"""BareMetalHosts, and the Machines and Nodes that use them."""

import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from etcdtui.model.membership.members import Member
from etcdtui.openshift.bare_metal.fields import format_root_device, remove_url_credentials
from etcdtui.openshift.json_values import dict_at, dicts_at, parse_timestamp, text_at, value_at
from etcdtui.openshift.machine_api import NAMESPACE, Machine
from etcdtui.text import sanitize

HOSTS_PATH = f"/apis/metal3.io/v1alpha1/namespaces/{NAMESPACE}/baremetalhosts"
HARDWARE_DATA_PATH = f"/apis/metal3.io/v1alpha1/namespaces/{NAMESPACE}/hardwaredata"
HOST_SECRETS_PATH = f"/api/v1/namespaces/{NAMESPACE}/secrets"
HOST_ANNOTATION = "metal3.io/BareMetalHost"
DETACHED_ANNOTATION = "baremetalhost.metal3.io/detached"
PAUSED_ANNOTATION = "baremetalhost.metal3.io/paused"

_AVAILABLE_STATES = ("available", "ready")  # the latter until OpenShift 4.9
_EARLY_STATES = ("", "registering", "inspecting", "match profile", "preparing")
_INSTALLED_STATES = ("provisioned", "externally provisioned")

Document = Mapping[str, Any]


@dataclass(frozen=True, slots=True)
class BareMetalHost:
    """A BareMetalHost. ``consumer`` is the Machine that it is reserved for, which need not exist."""

    name: str
    uid: str
    state: str
    consumer: str
    bmc_address: str
    error_type: str
    deleting: bool
    document: Document = field(compare=False, repr=False)

    @property
    def path(self) -> str:
        return f"{HOSTS_PATH}/{self.name}"

    @property
    def spec(self) -> Document:
        return dict_at(self.document, "spec")

    @property
    def labels(self) -> Document:
        return dict_at(self.document, "metadata", "labels")

    @property
    def annotations(self) -> Document:
        return dict_at(self.document, "metadata", "annotations")

    @property
    def hardware(self) -> Document:
        return dict_at(self.document, "status", "hardware")

    @property
    def created_at(self) -> float:
        return parse_timestamp(text_at(self.document, "metadata", "creationTimestamp")) or 0.0

    @property
    def root_device(self) -> str:
        """Without hints, the hardware profile has chosen the disk."""
        chosen = dict_at(self.document, "status", "provisioning", "rootDeviceHints")
        return sanitize(format_root_device(dict_at(self.spec, "rootDeviceHints") or chosen))

    @property
    def mac_addresses(self) -> frozenset[str]:
        inspected = (text_at(nic, "mac") for nic in dicts_at(self.hardware, "nics"))
        return frozenset(mac.lower() for mac in (text_at(self.spec, "bootMACAddress"), *inspected) if mac)

    @property
    def ip_addresses(self) -> frozenset[str]:
        return frozenset(text_at(nic, "ip") for nic in dicts_at(self.hardware, "nics")) - {""}

    @property
    def is_suspended(self) -> bool:
        """Whether Metal3 is set to leave it alone. Its status is then outdated."""
        return self.is_detached or bool({PAUSED_ANNOTATION, DETACHED_ANNOTATION} & self.annotations.keys())

    @property
    def is_switchable(self) -> bool:
        return self.is_steady and not self.error_type and not self.spec.get("disablePowerOff")

    @property
    def is_reported_on(self) -> bool:
        return bool(value_at(self.document, "status", "poweredOn"))

    @property
    def is_available(self) -> bool:
        return self.is_blank and self.state in _AVAILABLE_STATES and not self.error_type

    @property
    def is_blank(self) -> bool:
        """Whether it is available or on its way there, and no installation has been requested."""
        has_system = any(self.spec.get(key) for key in ("externallyProvisioned", "customDeploy", "image"))
        is_early = self.state in (*_EARLY_STATES, *_AVAILABLE_STATES)
        return bool(self.bmc_address) and is_early and not has_system and not self.deleting

    @property
    def is_installed(self) -> bool:
        return self.state in (*_INSTALLED_STATES, "unmanaged")

    @property
    def is_detached(self) -> bool:
        return text_at(self.document, "status", "operationalStatus") == "detached"

    @property
    def is_steady(self) -> bool:
        """Whether it is in a state in which Metal3 switches or detaches it on request."""
        return (
            self.state in (*_INSTALLED_STATES, *_AVAILABLE_STATES)
            and not self.deleting
            and not self.is_detached
        )

    @property
    def is_reported_off(self) -> bool:
        """Whether a working BMC reports that. Without one, ``poweredOn`` means nothing."""
        is_on = self.spec.get("online") or self.is_reported_on
        return self.is_steady and not self.error_type and not is_on

    @property
    def is_erased_on_release(self) -> bool:
        """Whether deleting it or its Machine erases the partition tables of all its disks."""
        is_cleaned = self.spec.get("automatedCleaningMode") != "disabled"
        is_provisioned = self.state in ("provisioning", "provisioned", "deprovisioning")
        return is_cleaned and is_provisioned and not self.is_detached

    @property
    def is_shutting_down(self) -> bool:
        """Whether Metal3 is switching it off as part of its release or deletion, so far without an error."""
        is_leaving = self.state in ("deprovisioning", "powering off before delete")
        return is_leaving and not (self.error_type or self.is_suspended or self.spec.get("disablePowerOff"))

    def has_identity_of(self, node: str, address: str) -> bool:
        return self.is_named_after(node) or address in self.ip_addresses

    def is_named_after(self, node: str) -> bool:
        hostname = text_at(self.hardware, "hostname")
        name = self.name if hostname.partition(".")[0] in ("", "localhost") else hostname
        return name == node or name.startswith(f"{node}.") or node.startswith(f"{name}.")

    def describe(self, password: str = "") -> str:
        """Describe the state and any error."""
        text = f"The host {self.name} is {sanitize(self.state) or 'waiting for Metal3'}"
        if PAUSED_ANNOTATION in self.annotations or self.is_detached:
            text += " and detached" if self.is_detached else " and paused"
        if not self.error_type:
            return f"{text}."
        return f"{text} ({self.error_type}): {self.describe_error(password)}."

    def describe_error(self, password: str) -> str:
        """Metal3's message may quote the request that was sent to the BMC."""
        error = text_at(self.document, "status", "errorMessage")
        if password:
            error = error.replace(password, "…")
        error = re.sub(r"( -[UP] )\S+", r"\1…", remove_url_credentials(error))
        return sanitize(error, 240).rstrip(".")


def parse_host(document: Document) -> BareMetalHost:
    return BareMetalHost(
        name=text_at(document, "metadata", "name"),
        uid=text_at(document, "metadata", "uid"),
        state=text_at(document, "status", "provisioning", "state"),
        consumer=text_at(document, "spec", "consumerRef", "name"),
        bmc_address=sanitize(remove_url_credentials(text_at(document, "spec", "bmc", "address"))),
        error_type=sanitize(text_at(document, "status", "errorType")),
        deleting=bool(text_at(document, "metadata", "deletionTimestamp")),
        document=document,
    )


@dataclass(frozen=True, slots=True)
class Fleet:
    """All hosts, Machines and Nodes of a cluster, including those of workers. ``nodes`` is keyed by name."""

    hosts: Sequence[BareMetalHost]
    machines: Sequence[Machine]
    nodes: Mapping[str, Document]
    members: Sequence[Member] = ()  # those that stay; one can run without a Node or Machine

    def find_host(self, name: str, uid: str = "") -> BareMetalHost | None:
        return next((host for host in self.hosts if host.name == name and uid in ("", host.uid)), None)

    def find_machine(self, name: str) -> Machine | None:
        return next((machine for machine in self.machines if machine.name == name), None)

    def find_host_of_machine(self, machine: Machine) -> BareMetalHost | None:
        """Find the host as the Machine's controller does: by provider ID, annotation or reservation."""
        if text_at(machine.document, "spec", "providerID"):
            return self.find_by_provider_id(machine.document)
        annotation = text_at(machine.document, "metadata", "annotations", HOST_ANNOTATION)
        reserved = next((host for host in self.hosts if host.consumer == machine.name), None)
        return self.find_host(annotation.rpartition("/")[2]) or reserved

    def find_host_of_node(self, name: str) -> BareMetalHost | None:
        """Find the host by the Node's provider ID, or else take the newest installed one with its name."""
        if host := self.find_by_provider_id(self.nodes.get(name, {})):
            return host
        named = [host for host in self.hosts if host.is_installed and host.is_named_after(name)]
        return max(named, key=lambda host: host.created_at, default=None)

    def list_hosts_of_member(self, member: Member) -> list[BareMetalHost]:
        """List the hosts that the member may be running on, by the strongest evidence there is."""
        if host := self.find_by_provider_id(self.nodes.get(member.name, {})):
            return [host]
        linked = [self.find_host_of_machine(m) for m in self.machines if m.node == member.name]
        used = [host for host in self.hosts if not host.is_blank]
        named = [host for host in used if host in linked or host.is_named_after(member.name)]
        return named or [host for host in used if member.host_address in host.ip_addresses]

    def find_host_taken_by_worker(self, node: str) -> BareMetalHost | None:
        """Find a worker's host that has the name of a former node. An address may be an old lease."""
        workers = {machine.name for machine in self.machines if not machine.control_plane}
        inspected = (host for host in self.hosts if host.consumer in workers and host.hardware)
        return next((host for host in inspected if host.is_named_after(node)), None)

    def describe_user(self, host: BareMetalHost, ignored_uids: Collection[str] = ()) -> str:
        """Name a Node, Machine or member that uses the host, or return ""."""
        for name, node in self.nodes.items():
            if text_at(node, "metadata", "uid") not in ignored_uids and self.find_host_of_node(name) == host:
                return f"the node {name}"
        for machine in self.machines:
            is_user = host.consumer == machine.name or self.find_host_of_machine(machine) == host
            if is_user and machine.uid not in ignored_uids:
                return f"the machine {machine.name}"
        for member in self.members:
            if host in self.list_hosts_of_member(member):
                return f"the member {member.label}"
        return ""

    def find_by_provider_id(self, document: Document) -> BareMetalHost | None:
        match = re.fullmatch(r"baremetalhost:///[^/]+/([^/]+)/?(.*)", text_at(document, "spec", "providerID"))
        return self.find_host(match[1], match[2]) if match else None
