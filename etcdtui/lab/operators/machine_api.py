"""Puts the Machine controller together with its two providers and the machine approver."""

from __future__ import annotations

from etcdtui.lab.object_changes import ChangeableStore
from etcdtui.lab.object_store import MACHINES
from etcdtui.lab.operators.cloud import CloudProvider, build_cloud_spec
from etcdtui.lab.operators.environment import Clock
from etcdtui.lab.operators.hardware import Hardware
from etcdtui.lab.operators.machine_approver import approve_requests
from etcdtui.lab.operators.machines import MachineController, build_machine
from etcdtui.lab.operators.metal3.platform import BareMetalPlatform, Installation
from etcdtui.lab.releases import LabRelease
from etcdtui.lab.timing import LabDelays


class SimulatedMachineApi:
    """Its owner calls ``step`` repeatedly. ``clock`` returns epoch seconds."""

    def __init__(
        self,
        cluster_name: str,
        store: ChangeableStore,
        hardware: Hardware,
        release: LabRelease,
        pace: LabDelays,
        clock: Clock,
    ) -> None:
        self.cluster_name, self._store, self._hardware = cluster_name, store, hardware
        self.cloud = CloudProvider(store, hardware, pace, clock)
        self.metal = BareMetalPlatform(cluster_name, store, hardware, release, pace, clock)
        self._controller = MachineController(store, hardware, self.cloud, self.metal.provider, pace, clock)

    def create_initial_machines(self, installation: Installation | None = None) -> None:
        """Give every host a Machine: on bare metal, or in the cloud if ``installation`` is None."""
        for index, host in enumerate(self._hardware.list_hosts()):
            name = f"{self.cluster_name}-master-{index}"
            if installation:
                self.metal.adopt_host(host, f"master-{index}", name, installation)
            else:
                machine = build_machine(self.cluster_name, name, build_cloud_spec(index))
                self.cloud.adopt_host(self._store.create(MACHINES, machine), host)
        self._controller.step()

    def step(self) -> None:
        self.metal.step()
        self._controller.step()
        approve_requests(self._store)
