"""The lab's Machine API and Metal3 on this cluster, with delays of minutes."""

from etcdtui.lab.hosts.fleet import PowerState
from etcdtui.lab.object_store import MACHINES, NODES
from etcdtui.lab.operators.machine_api import SimulatedMachineApi
from etcdtui.lab.operators.metal3 import manifests
from etcdtui.lab.operators.metal3.platform import Installation
from etcdtui.lab.operators.provisioning import address_claims, machines
from etcdtui.lab.operators.provisioning.cloud import build_cloud_spec
from etcdtui.lab.operators.provisioning.hardware import read_node_number
from etcdtui.lab.timing import LabDelays
from tests.sim.files import LAYOUT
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
        hardware, now = Hardware(cluster), cluster.scheduler.now
        super().__init__(
            cluster.naming.cluster_name,
            cluster.store,
            hardware,
            cluster.release,
            MACHINE_DELAYS,
            now,
            self._make_token,
        )
        self._cluster = cluster

    def _make_token(self):
        return self._cluster.process.make_token(2)

    def name_initial_objects(self, index):
        naming = self._cluster.naming
        return naming.name_machine(index + 1), naming.name_bare_metal_host(index + 1)

    def list_masters(self):
        return list(filter(machines.is_master, self._store.list(MACHINES)))

    def find_machine(self, host):
        """On bare metal, that is the Machine with its address, or else the one that had its Node."""
        masters = self.list_masters()
        if not self.metal.servers:
            return next((machine for machine in masters if self.cloud.find_instance(machine) is host), None)
        by_address = [m for m in masters if host.address in machines.list_addresses(m, "InternalIP")]
        return next(iter(by_address or [m for m in masters if machines.get_node_name(m) == host.name]), None)

    def bind_address_claims(self):
        """Give each waiting Machine an address, as an administrator would. Return the claims' names."""
        claims = address_claims.list_unbound_claims(self._store)
        for claim in claims:
            node_name = self.cloud.choose_node_name(claim["metadata"]["ownerReferences"][0]["name"])
            address_claims.bind_claim(self._store, claim, self._hardware.get_address(node_name))
        return [claim["metadata"]["name"] for claim in claims]


class Hardware:
    def __init__(self, cluster):
        self._cluster = cluster

    def list_hosts(self):
        return list(self._cluster.hosts.values())

    def name_node(self, number):
        return self._cluster.naming.name_node(number)

    def get_address(self, name):
        return self._cluster.naming.make_address(read_node_number(name))

    def build_host(self, name):
        return self._cluster.build_host(read_node_number(name))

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
