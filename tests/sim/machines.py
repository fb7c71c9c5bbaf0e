"""The lab's Machine API and Metal3 on this cluster, with delays of minutes."""

from __future__ import annotations

from etcdtui.lab.hosts.fleet import PowerState
from etcdtui.lab.object_store import MACHINES, NODES
from etcdtui.lab.operators import machine_set, machines
from etcdtui.lab.operators.cloud import build_cloud_spec
from etcdtui.lab.operators.machine_api import SimulatedMachineApi
from etcdtui.lab.operators.metal3 import manifests
from etcdtui.lab.operators.metal3.platform import Installation
from etcdtui.lab.timing import LabDelays
from tests.sim.files import LAYOUT
from tests.sim.hosts import make_address
from tests.sim.nodes import find_not_ready_time

MACHINE_DELAYS = LabDelays(build=90, remove=60, bmc=15, inspect=120, provision=240, search=30, backoff=60)
INSTALLATIONS = {
    "metal": Installation.PROVISIONED,
    "external": Installation.EXTERNAL,
    "agent": Installation.UNMANAGED,
}


def build_machine(name, spec=None):
    return machines.build_machine("prod", name, spec or build_cloud_spec(2))


def build_metal_machine(name, host_name=""):
    return manifests.build_metal_machine("prod", name, host_name)


class Machines(SimulatedMachineApi):
    def __init__(self, cluster):
        super().__init__(
            "prod", cluster.store, Hardware(cluster), cluster.release, MACHINE_DELAYS, cluster.scheduler.now
        )
        self._cluster = cluster

    def list_masters(self):
        return list(filter(machines.is_master, self._store.list(MACHINES)))

    def find_machine(self, host):
        """On bare metal, that is the Machine with its address, or else the one that had its Node."""
        masters = self.list_masters()
        if not self.metal.servers:
            return next((machine for machine in masters if self.cloud.find_instance(machine) is host), None)
        by_address = [m for m in masters if host.address in machines.list_addresses(m, "InternalIP")]
        return next(iter(by_address or [m for m in masters if machines.get_node_name(m) == host.name]), None)

    def step(self):
        super().step()
        if replacement := machine_set.plan_replacement_machine(self._store):
            name, spec = replacement
            index = name.rpartition("-")[2]
            self._store.create(
                MACHINES, build_machine(f"prod-master-{self._cluster.process.make_token(2)}-{index}", spec)
            )


class Hardware:
    def __init__(self, cluster):
        self._cluster = cluster

    def list_hosts(self):
        return list(self._cluster.hosts.values())

    def get_address(self, name):
        return make_address(int(name.removeprefix("masternode")))

    def build_host(self, name):
        return self._cluster.build_host(int(name.removeprefix("masternode")))

    def keep_etcd_disk(self, former, host):
        if former.data_is_mount_point:
            host.data_is_mount_point = True
            host.files.update({path: former.files[path] for path in former.files.list_tree(LAYOUT.data)})

    def set_power(self, name, power):
        if power is PowerState.ON:
            self._cluster.hosts[name].power_on()
        else:
            self._cluster.hosts[name].power_off(power)

    def is_node_ready(self, name):
        return not find_not_ready_time(self._cluster.store.find(NODES, name))

    def delete_node(self, name):
        self._cluster.delete_object(NODES, name)
