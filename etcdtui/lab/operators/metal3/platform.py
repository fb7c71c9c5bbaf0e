"""The bare-metal platform as a whole: what its installer leaves behind, and what people add to it."""

import enum

from etcdtui.lab.metadata import Document
from etcdtui.lab.object_changes import ChangeableStore
from etcdtui.lab.object_store import BARE_METAL_HOSTS, HOST_SECRETS, MACHINES
from etcdtui.lab.operators.environment import Clock
from etcdtui.lab.operators.metal3 import admission, host_secrets, manifests
from etcdtui.lab.operators.metal3.host_operator import EXTERNAL, NO_ERROR, HostOperator
from etcdtui.lab.operators.metal3.provider import BareMetalProvider, build_deployment
from etcdtui.lab.operators.metal3.servers import EventKind, Server, ServerRoom
from etcdtui.lab.operators.provisioning.hardware import Hardware, InstalledHost
from etcdtui.lab.releases import LabRelease
from etcdtui.lab.timing import LabDelays


class Installation(enum.Enum):
    """The state in which the installer leaves the hosts of the control plane."""

    PROVISIONED = "provisioned"
    EXTERNAL = EXTERNAL  # by older installers
    UNMANAGED = "unmanaged"  # by the agent and assisted installers, without a BMC


class BareMetalPlatform:
    """``servers`` and ``events`` are the truth, whatever the API says. In a cloud, both are empty."""

    def __init__(
        self,
        cluster_name: str,
        store: ChangeableStore,
        hardware: Hardware,
        release: LabRelease,
        pace: LabDelays,
        clock: Clock,
    ) -> None:
        self._cluster_name, self._store, self._hardware, self._clock = cluster_name, store, hardware, clock
        self._room = ServerRoom(hardware)
        self._operator = HostOperator(store, hardware, self._room, release, pace, clock)
        self.provider = BareMetalProvider(store, self._room, pace, clock)
        self.servers, self.events = self._room.servers, self._room.events
        self.is_operator_down = False

    def step(self) -> None:
        if not self.servers:
            return
        if not self.is_operator_down:
            self._operator.step()
        self._room.step()
        host_secrets.collect_garbage(self._store, self._clock())

    def admit(
        self, resource: str, document: Document, before: Document | None = None, *, strict: bool = False
    ) -> Document:
        """Return a new or changed object as the API would store it. Raises LabApiError."""
        if resource == BARE_METAL_HOSTS:
            return admission.admit_host(
                document, before, strict=strict, is_webhook_down=self.is_operator_down
            )
        if resource == MACHINES:
            return admission.admit_machine(document, before, strict=strict)
        return admission.admit_secret(document, strict=strict) if resource == HOST_SECRETS else document

    def find_server(self, node_name: str) -> Server | None:
        return self._room.find_by_node(node_name)

    def list_servers(self, kind: EventKind) -> list[str]:
        """Return the names of the servers to which this has happened."""
        return sorted({event.server for event in self.events if event.kind == kind})

    def add_server(self, name: str, node_name: str) -> Server:
        """Put a server into the rack, without registering it."""
        return self._room.add_server(name, node_name)

    def add_spare_host(self, name: str, node_name: str) -> Server:
        """Add a server that is registered, inspected and available."""
        server = self.add_server(name, node_name)
        self._store.create(HOST_SECRETS, manifests.build_bmc_secret(server))
        host = self._create_host(server, manifests.build_host(server), self._operator.available_state)
        self._operator.record_inspection(host, host["status"]["hardware"])
        return server

    def add_waiting_worker(self, name: str = "") -> None:
        """Add a worker Machine, which takes the next available host that is not reserved."""
        name = name or f"{self._cluster_name}-worker-0"
        self._store.create(MACHINES, manifests.build_metal_machine(self._cluster_name, name, role="worker"))

    def adopt_host(
        self, host: InstalledHost, name: str, machine_name: str, installation: Installation
    ) -> None:
        """Create the server, secrets, BareMetalHost and Machine of an original control plane host."""
        store = self._store
        if not self.servers:
            ignition = '{"ignition": {"version": "3.2.0"}}'
            store.create(HOST_SECRETS, manifests.build_secret(manifests.MASTER_USER_DATA, userData=ignition))
        server = self.add_server(name, host.node.name)
        server.host = host
        machine = manifests.build_metal_machine(self._cluster_name, machine_name, name)
        spec = build_deployment(machine)
        if installation is Installation.UNMANAGED:
            document = manifests.build_unmanaged_host(name, bootMACAddress=server.mac, **spec)
        else:
            server.needs_network_data = True
            store.create(HOST_SECRETS, manifests.build_bmc_secret(server))
            store.create(HOST_SECRETS, manifests.build_network_secret(server, host.node.address))
            is_external = installation is Installation.EXTERNAL
            document = manifests.build_host(server, externallyProvisioned=is_external or None, **spec)
        document = self._create_host(server, document, installation.value)
        if installation is Installation.PROVISIONED:
            host_secrets.add_owner(store, host_secrets.find_network_secret(store, document), document)
        store.create(MACHINES, machine)

    def _create_host(self, server: Server, host: Document, state: str) -> Document:
        address = self._hardware.get_address(server.node_name)
        status = {
            **NO_ERROR,
            "provisioning": {"state": state},
            "poweredOn": server.is_on,
            "hardware": manifests.build_hardware(server.node_name, address, server.mac),
        }
        if state == "unmanaged":
            status |= {"operationalStatus": "discovered", "poweredOn": False}
        host = admission.admit_host({**host, "status": status}, None, strict=True, is_webhook_down=False)
        host = self._store.create(BARE_METAL_HOSTS, host)
        self._operator.claim_objects(host)
        return host
