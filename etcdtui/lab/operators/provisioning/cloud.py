"""A simulated cloud provider for the Machine controller: an instance comes and goes with its Machine."""

import re

from etcdtui.errors import EtcdTuiError
from etcdtui.lab.hosts.fleet import PowerState
from etcdtui.lab.metadata import Document
from etcdtui.lab.object_changes import ChangeableStore, get_name, patch_object, read_field
from etcdtui.lab.object_store import MACHINES, NODES
from etcdtui.lab.operators.environment import Clock
from etcdtui.lab.operators.provisioning.address_claims import claim_addresses, release_addresses
from etcdtui.lab.operators.provisioning.hardware import (
    Hardware,
    InstalledHost,
    change_power,
    find_host,
    read_node_number,
)
from etcdtui.lab.operators.provisioning.machines import API_VERSION, fail_machine
from etcdtui.lab.timing import LabDelays

_INSTANCE_STATES = {PowerState.ON: "running", PowerState.OFF: "stopped", PowerState.DESTROYED: "terminated"}


class CloudProvider:
    def __init__(self, store: ChangeableStore, hardware: Hardware, pace: LabDelays, clock: Clock) -> None:
        self._store, self._hardware, self._pace, self._clock = store, hardware, pace, clock
        self._instances: dict[str, InstalledHost] = {}  # by the UID of their Machine
        self._built_at: dict[str, float] = {}  # by the same UID

    def adopt_host(self, machine: Document, host: InstalledHost) -> None:
        self._instances[machine["metadata"]["uid"]] = host

    def find_instance(self, machine: Document) -> InstalledHost | None:
        return self._instances.get(machine["metadata"]["uid"])

    def refresh_instance(self, machine: Document) -> bool:
        host = self.find_instance(machine)
        if host is None:
            return False
        state = _INSTANCE_STATES[host.power]
        instance_id = f"i-0{machine['metadata']['uid'][:8]}"
        spec = {"providerID": f"aws:///lab-1/{instance_id}"}
        if read_field(machine, "spec", "providerSpec", "value", "kind") == "VSphereMachineProviderSpec":
            spec = {"providerID": f"vsphere://{instance_id}"}
        node = self._store.find(NODES, host.node.name)
        if node and not node["spec"].get("providerID") and host.power is not PowerState.DESTROYED:
            patch_object(self._store, NODES, node, spec=spec)  # the work of the cloud's own controller
        if read_field(machine, "status", "providerStatus", "instanceState") != state:
            status = {
                "providerStatus": {"instanceId": instance_id, "instanceState": state},
                "addresses": [
                    {"type": "InternalIP", "address": host.node.address},
                    {"type": "Hostname", "address": host.node.name},
                ],
            }
            patch_object(self._store, MACHINES, machine, spec=spec, status=status)
        return host.power is not PowerState.DESTROYED

    def create_instance(self, machine: Document) -> None:
        uid, now = machine["metadata"]["uid"], self._clock()
        if uid in self._instances or not claim_addresses(self._store, machine):
            return
        if now < self._built_at.setdefault(uid, now + self._pace.build):
            return
        try:
            self.adopt_host(machine, self._hardware.build_host(self.choose_node_name(get_name(machine))))
        except (EtcdTuiError, OSError) as error:
            fail_machine(self._store, machine, str(error))
        self.refresh_instance(machine)

    def delete_instance(self, machine: Document) -> bool:
        change_power(self._hardware, self.find_instance(machine), PowerState.DESTROYED)
        release_addresses(self._store, machine)
        return True

    def choose_node_name(self, machine_name: str) -> str:
        """Machines are numbered from 0, and nodes from 1. If that name is in use, take a new number."""
        if match := re.search(r"\d+$", machine_name):
            name = self._hardware.name_node(int(match[0]) + 1)
            if not self._is_name_in_use(name):
                return name
        numbers = (read_node_number(host.node.name) for host in self._hardware.list_hosts())
        return self._hardware.name_node(max(numbers) + 1)

    def _is_name_in_use(self, name: str) -> bool:
        former = find_host(self._hardware, name)
        return former is not None and (
            former.power is not PowerState.DESTROYED
            or self._store.find(NODES, name) is not None
            or any(self.find_instance(machine) is former for machine in self._store.list(MACHINES))
        )


def build_cloud_spec(index: int) -> Document:
    """Build the spec of a Machine on AWS. Each index has its own zone and subnet."""
    zone = f"lab-1{'abc'[index % 3]}"
    provider_spec = {
        "apiVersion": API_VERSION,
        "kind": "AWSMachineProviderConfig",
        "ami": {"id": "ami-0lab"},
        "instanceType": "m6i.xlarge",
        "placement": {"availabilityZone": zone, "region": "lab-1"},
        "subnet": {"filters": [{"name": "tag:Name", "values": [f"private-{zone}"]}]},
        "credentialsSecret": {"name": "aws-cloud-credentials"},
        "userDataSecret": {"name": "master-user-data"},
    }
    return {"lifecycleHooks": {}, "metadata": {}, "providerSpec": {"value": provider_spec}}
