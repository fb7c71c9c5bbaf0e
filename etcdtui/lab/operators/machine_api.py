"""Puts the Machine controller together with its providers, and with the controllers around it."""

from collections.abc import Callable

from etcdtui.lab.object_changes import ChangeableStore
from etcdtui.lab.object_store import MACHINES
from etcdtui.lab.operators.environment import Clock
from etcdtui.lab.operators.metal3.platform import BareMetalPlatform, Installation
from etcdtui.lab.operators.provisioning import address_claims
from etcdtui.lab.operators.provisioning.cloud import CloudProvider, build_cloud_spec
from etcdtui.lab.operators.provisioning.hardware import Hardware, InstalledHost
from etcdtui.lab.operators.provisioning.machine_approver import approve_requests
from etcdtui.lab.operators.provisioning.machine_set import MachineSetController
from etcdtui.lab.operators.provisioning.machines import MachineController, build_machine
from etcdtui.lab.operators.provisioning.node_link import NodeLinker
from etcdtui.lab.releases import LabRelease
from etcdtui.lab.timing import LabDelays


class SimulatedMachineApi:
    """Its owner calls ``step`` repeatedly. ``clock`` returns epoch seconds.

    ``make_token`` returns the random part of a name.
    """

    def __init__(
        self,
        cluster_name: str,
        store: ChangeableStore,
        hardware: Hardware,
        release: LabRelease,
        pace: LabDelays,
        clock: Clock,
        make_token: Callable[[], str],
    ) -> None:
        self.cluster_name, self._store, self._hardware = cluster_name, store, hardware
        self.cloud = CloudProvider(store, hardware, pace, clock)
        self.metal = BareMetalPlatform(cluster_name, store, hardware, release, pace, clock)
        self._controller = MachineController(store, hardware, self.cloud, self.metal.provider, pace, clock)
        self._linker = NodeLinker(store, hardware, clock)
        self._machine_set = MachineSetController(store, hardware.is_node_ready, make_token, clock)

    def create_initial_machines(
        self, installation: Installation | None = None, *, static_addresses: bool = False
    ) -> None:
        """Give every host a Machine: on bare metal, or in the cloud if ``installation`` is None."""
        for index, host in enumerate(self._hardware.list_hosts()):
            machine_name, host_name = self.name_initial_objects(index)
            if installation:
                self.metal.adopt_host(host, host_name, machine_name, installation)
            else:
                self._adopt_instance(host, machine_name, index, static_addresses=static_addresses)
        self._linker.restart()
        self._controller.step()
        self._linker.step()
        self._controller.step()

    def name_initial_objects(self, index: int) -> tuple[str, str]:
        """Return the names of a Machine and its BareMetalHost."""
        return f"{self.cluster_name}-master-{index}", f"master-{index}"

    def _adopt_instance(self, host: InstalledHost, name: str, index: int, *, static_addresses: bool) -> None:
        spec = address_claims.build_vsphere_spec() if static_addresses else build_cloud_spec(index)
        machine = self._store.create(MACHINES, build_machine(self.cluster_name, name, spec))
        self.cloud.adopt_host(machine, host)
        if not address_claims.claim_addresses(self._store, machine):
            (claim,) = address_claims.list_unbound_claims(self._store)
            address_claims.bind_claim(self._store, claim, host.node.address)
            address_claims.claim_addresses(self._store, machine)

    def step(self) -> None:
        self.metal.step()
        self._linker.step()
        self._controller.step()
        approve_requests(self._store)
        self._machine_set.step()
