"""Runs the simulated Machine API on the hosts of a lab."""

import contextlib
import re
import secrets
import threading
import time

from etcdtui.errors import EtcdTuiError, NotAllowed
from etcdtui.lab import paths
from etcdtui.lab.hosts.fleet import Fleet, LabHost, PowerState
from etcdtui.lab.object_changes import patch_object
from etcdtui.lab.object_store import (
    BARE_METAL_HOSTS,
    HARDWARE_DATA,
    HOST_SECRETS,
    MACHINES,
    NODES,
    LabApiError,
    LabObjectStore,
)
from etcdtui.lab.operators.machine_api import SimulatedMachineApi
from etcdtui.lab.operators.metal3.platform import Installation
from etcdtui.lab.operators.provisioning.hardware import InstalledHost
from etcdtui.lab.operators.provisioning.node_joining import NodeJoiner
from etcdtui.lab.paths import LabLayout
from etcdtui.lab.timing import LabDelays

_RECONCILE_INTERVAL = 0.2


class LabMachines:
    """The Machine API of a lab, which also lets new kubelets join. Hold ``lock`` to change ``metal``."""

    def __init__(
        self, fleet: Fleet, store: LabObjectStore, node_joiner: NodeJoiner, layout: LabLayout, pace: LabDelays
    ) -> None:
        self._store, self._node_joiner = store, node_joiner
        self.hardware = LabHardware(fleet, store, layout, pace.notice)
        self._api = SimulatedMachineApi(
            f"lab-{layout.identity[:5]}",
            store,
            self.hardware,
            layout.release,
            pace,
            time.time,
            lambda: secrets.token_hex(3)[:5],
        )
        self.metal = self._api.metal
        self.platform, self.topology = "None", "HighlyAvailable"
        self.lock = threading.RLock()

    def install_machines(self, installation: Installation | None = None) -> None:
        """Replace all Machines with those of a new installation, by default in the cloud."""
        with self.lock:
            self.delete_all_machines()
            self._api.create_initial_machines(installation)
            self.platform = "BareMetal" if installation else "AWS"

    def delete_all_machines(self) -> None:
        """Delete all machines, as if the cluster had been installed on hosts that were created by hand."""
        with self.lock:
            self.platform = "None"
            self.metal.servers.clear()
            for resource in (MACHINES, BARE_METAL_HOSTS, HARDWARE_DATA, HOST_SECRETS):
                for name in self._store.list_names(resource):
                    self._store.delete(resource, name)
            for node in self._store.list(NODES):
                patch_object(self._store, NODES, node, spec={"providerID": None})

    def run(self, stopping: threading.Event) -> None:
        while not stopping.wait(_RECONCILE_INTERVAL):
            self.step()

    def step(self) -> None:
        # If an object or host disappears meanwhile, the next round handles it.
        for step in (self._api.step, self._node_joiner.step):
            with self.lock, contextlib.suppress(LabApiError, EtcdTuiError, OSError):
                step()


class LabHardware:
    """The ``Hardware`` of a lab."""

    def __init__(
        self, fleet: Fleet, store: LabObjectStore, layout: LabLayout, not_ready_seconds: float
    ) -> None:
        self._fleet, self._store, self._layout = fleet, store, layout
        self._not_ready_seconds = not_ready_seconds
        self._next_address_source: str | None = None

    def list_hosts(self) -> tuple[LabHost, ...]:
        return self._fleet.hosts

    def name_node(self, number: int) -> str:
        return f"masternode{number}"

    def get_address(self, name: str) -> str:
        return paths.LOOPBACK

    def build_host(self, name: str) -> LabHost:
        """Create a host as a technician would. Raises NotAllowed, for example for an invalid name."""
        number = parse_node_number(name)
        # Unless set_next_address chose otherwise, reuse the address of a former host with the same name.
        former = self._fleet.find(name if self._next_address_source is None else self._next_address_source)
        self._next_address_source = None
        ports = former.node.ports if former else None
        return self._fleet.build_host(
            paths.make_numbered_node(self._layout.directory, number, ports, self._layout.release)
        )

    def set_next_address(self, name: str) -> None:
        """Give the next new host the address of ``name``, or a new address if no host has that name."""
        self._next_address_source = name

    def keep_etcd_disk(self, former: InstalledHost, host: InstalledHost) -> None:
        """The hosts of a lab have only their root disk."""

    def set_power(self, name: str, power: PowerState) -> None:
        if power is PowerState.ON:
            self._fleet.power_on(name)
        elif power is PowerState.OFF:
            self._fleet.power_off(name)
        else:
            self._fleet.destroy(name)

    def is_node_ready(self, name: str) -> bool:
        host = self._fleet.find(name)
        return host is not None and host.serving and not host.is_unreachable_for(self._not_ready_seconds)

    def delete_node(self, name: str) -> None:
        with contextlib.suppress(LabApiError):
            self._store.delete(NODES, name)
        self._fleet.forget(name)


def parse_node_number(name: str) -> int:
    """Return the number in the name of a node. Raises NotAllowed."""
    match = re.fullmatch(r"masternode([1-9][0-9]?)", name)
    if match is None:
        raise NotAllowed(f"{name!r} is not a valid name for a lab node.", "For example: masternode4")
    return int(match[1])
