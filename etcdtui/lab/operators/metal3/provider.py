"""The simulated bare-metal provider of the Machine controller, which gives each Machine a BareMetalHost.

Source: cluster-api-provider-baremetal, ``actuator.go``, release-5.0. ``Exists`` and ``Delete`` are the same
in release-4.12. In release-4.5 any host counts as provisioned, which is not simulated.

- The Machine's annotation binds it to a host, whatever its selector says and whoever has that host.
- Otherwise it takes the host that is reserved for it, or a random available one that its selector matches.
- A host that is still registering counts as provisioned, so its Machine fails once inspection starts.
- A Machine loses its addresses as soon as its host is gone, taken or no longer provisioned.
- A deleted Machine waits until its host is deprovisioned, switched off if it is external, or gone.
"""

import random

from etcdtui.lab.metadata import Document
from etcdtui.lab.object_changes import (
    ChangeableStore,
    get_annotations,
    get_name,
    is_being_deleted,
    patch_object,
    read_field,
)
from etcdtui.lab.object_store import BARE_METAL_HOSTS, MACHINES
from etcdtui.lab.operators.environment import Clock
from etcdtui.lab.operators.metal3.host_operator import AVAILABLE_STATES, EXTERNAL, get_state, has_image
from etcdtui.lab.operators.metal3.manifests import HOST_ANNOTATION, build_consumer_reference
from etcdtui.lab.operators.metal3.servers import Server, ServerRoom
from etcdtui.lab.operators.provisioning.machines import NAMESPACE, fail_machine
from etcdtui.lab.timing import LabDelays

NO_HOST_MESSAGE = "No available BareMetalHost found"
_INSTANCE_STATES = ("provisioned", EXTERNAL, "unmanaged", "registering")


class BareMetalProvider:
    def __init__(self, store: ChangeableStore, room: ServerRoom, pace: LabDelays, clock: Clock) -> None:
        self._store, self._room, self._pace, self._clock = store, room, pace, clock
        self._next_search_at: dict[str, float] = {}  # by the UID of a Machine

    def refresh_instance(self, machine: Document) -> bool:
        host = self.find_host(machine)
        if host is None or not _is_consumer(machine, host) or get_state(host) not in _INSTANCE_STATES:
            patch_object(self._store, MACHINES, machine, status={"addresses": None})
            return False
        spec, status = {"providerID": _make_provider_id(host)}, {"addresses": _list_addresses(host) or None}
        patch_object(self._store, MACHINES, machine, spec=spec, status=status)
        return True

    def create_instance(self, machine: Document) -> None:
        deployment = build_deployment(machine)
        if not has_image({"spec": deployment}):
            fail_machine(self._store, machine, "Missing fields from ProviderSpec: Image.URL")
            return
        host = self.find_host(machine) or self._choose_host(machine)
        if host is None:
            status = {"errorReason": "InsufficientResources", "errorMessage": NO_HOST_MESSAGE}
            patch_object(self._store, MACHINES, machine, status=status)
            return
        if not (_is_consumer(machine, host) and has_image(host)):
            patch_object(self._store, BARE_METAL_HOSTS, host, spec=deployment)
            if server := self.find_server(host):
                self._room.record("taken", server, get_name(machine))
        metadata = {"annotations": {HOST_ANNOTATION: f"{NAMESPACE}/{get_name(host)}"}}
        patch_object(
            self._store,
            MACHINES,
            machine,
            metadata=metadata,
            status={"errorReason": None, "errorMessage": None},
        )

    def delete_instance(self, machine: Document) -> bool:
        host = self.find_host(machine)
        if host is None or not _is_consumer(machine, host):
            return True
        spec = {"image": None, "customDeploy": None, "userData": None, "online": False}
        patch_object(self._store, BARE_METAL_HOSTS, host, spec=spec)
        if get_state(host) in ("provisioning", "provisioned", "deprovisioning"):
            return False
        if get_state(host) == EXTERNAL and host["status"]["poweredOn"]:
            return False
        patch_object(self._store, BARE_METAL_HOSTS, host, spec={"consumerRef": None})
        return True

    def find_host(self, machine: Document) -> Document | None:
        """Find the host by the provider ID, which excludes a newer namesake, or else by the annotation."""
        if provider_id := machine["spec"].get("providerID"):
            hosts = self._store.list(BARE_METAL_HOSTS)
            return next((host for host in hosts if _make_provider_id(host) == provider_id), None)
        namespace, _, name = get_annotations(machine).get(HOST_ANNOTATION, "").partition("/")
        return self._store.find(BARE_METAL_HOSTS, name) if namespace == NAMESPACE else None

    def find_server(self, host: Document) -> Server | None:
        if address := read_field(host, "spec", "bmc", "address"):
            return self._room.find_by_bmc(address)
        return self._room.find_by_node(read_field(host, "status", "hardware", "hostname") or "")

    def _choose_host(self, machine: Document) -> Document | None:
        uid, now = machine["metadata"]["uid"], self._clock()
        if now < self._next_search_at.get(uid, now):
            return None
        self._next_search_at[uid] = now + self._pace.search
        hosts = self._store.list(BARE_METAL_HOSTS)
        reserved = [host for host in hosts if _is_consumer(machine, host)]
        candidates = reserved or [host for host in hosts if _is_free(host) and _is_selected(host, machine)]
        return random.Random(uid).choice(candidates) if candidates else None


def build_deployment(machine: Document) -> Document:
    """Return what the provider writes into the spec of a Machine's host."""
    settings = machine["spec"]["providerSpec"]["value"]
    spec = {"consumerRef": build_consumer_reference(get_name(machine)), "online": True}
    for field, required_key in (("customDeploy", "method"), ("image", "url"), ("userData", "name")):
        if read_field(settings, field, required_key):
            spec[field] = settings[field]
    return spec


def _is_consumer(machine: Document, host: Document) -> bool:
    reference: Document = host["spec"].get("consumerRef") or {}
    return build_consumer_reference(get_name(machine)).items() <= reference.items()


def _is_free(host: Document) -> bool:
    if get_state(host) not in AVAILABLE_STATES or is_being_deleted(host):
        return False
    is_taken = host["spec"].get("consumerRef") or host["spec"].get("externallyProvisioned")
    return not is_taken and not host["status"].get("errorMessage")


def _is_selected(host: Document, machine: Document) -> bool:
    required: Document = (
        read_field(machine, "spec", "providerSpec", "value", "hostSelector", "matchLabels") or {}
    )
    labels: Document = host["metadata"].get("labels") or {}
    return required.items() <= labels.items()


def _make_provider_id(host: Document) -> str:
    return f"baremetalhost:///{NAMESPACE}/{get_name(host)}/{host['metadata']['uid']}"


def _list_addresses(host: Document) -> list[Document]:
    hardware = read_field(host, "status", "hardware") or {}
    addresses = [{"type": "InternalIP", "address": nic.get("ip", "")} for nic in hardware.get("nics", ())]
    if hostname := hardware.get("hostname"):
        addresses += [{"type": kind, "address": hostname} for kind in ("Hostname", "InternalDNS")]
    return addresses
