"""The Machine API on AWS, by the rules of the lab's: a host comes and goes with its Machine."""

from __future__ import annotations

import re

from etcdtui.lab.hosts.fleet import PowerState
from etcdtui.lab.object_store import MACHINES, NODES
from etcdtui.lab.operators import machine_set
from etcdtui.lab.operators.machines import FINALIZER, NAMESPACE
from etcdtui.openshift.json_values import parse_timestamp

BUILD_SECONDS, REMOVE_SECONDS = 90.0, 60.0
_INSTANCE_STATES = {PowerState.ON: "running", PowerState.OFF: "stopped", PowerState.DESTROYED: "terminated"}


def build_machine(name, spec=None):
    prefix = "machine.openshift.io/cluster-api"
    labels = {f"{prefix}-cluster": "prod", f"{prefix}-machine-role": "master"}
    provider = {"kind": "AWSMachineProviderConfig", "instanceType": "m6i.xlarge"}
    return {
        "apiVersion": "machine.openshift.io/v1beta1",
        "kind": "Machine",
        "metadata": {"name": name, "namespace": NAMESPACE, "labels": labels, "finalizers": [FINALIZER]},
        "spec": spec or {"providerSpec": {"value": provider}},
    }


class Machines:
    def __init__(self, cluster):
        self._cluster, self._store = cluster, cluster.store
        self._hosts = {}  # by the UID of their Machine
        self._reported = {}  # by the same UID: what its status was derived from

    def create_initial_machines(self):
        for host in self._cluster.hosts.values():
            machine = self._store.create(MACHINES, build_machine(f"prod-master-{host.number - 1}"))
            self._hosts[machine["metadata"]["uid"]] = host

    def find_machine(self, host):
        return next(
            (m for m in self._store.list(MACHINES) if self._hosts.get(m["metadata"]["uid"]) is host), None
        )

    def step(self):
        for machine in self._store.list(MACHINES):
            self._reconcile(machine)
        if replacement := machine_set.plan_replacement_machine(self._store):
            name, spec = replacement
            index = name.rpartition("-")[2]
            self._store.create(
                MACHINES, build_machine(f"prod-master-{self._cluster.process.make_token(2)}-{index}", spec)
            )

    def _reconcile(self, machine):
        metadata, now = machine["metadata"], self._cluster.now
        host = self._hosts.get(metadata["uid"])
        if "deletionTimestamp" in metadata:
            is_held = machine["spec"].get("lifecycleHooks", {}).get("preDrain")
            if not is_held and now - parse_timestamp(metadata["deletionTimestamp"]) >= REMOVE_SECONDS:
                self._remove(metadata["name"], host)
                return
        elif host is None and now - parse_timestamp(metadata["creationTimestamp"]) >= BUILD_SECONDS:
            host = self._hosts[metadata["uid"]] = self._cluster.build_host(
                self._choose_number(metadata["name"])
            )
        has_node = host is not None and self._store.find(NODES, host.name) is not None
        if self._reported.get(metadata["uid"]) != (
            metadata["resourceVersion"],
            host and host.power,
            has_node,
        ):
            machine = self._store.patch(MACHINES, metadata["name"], self._describe(machine, host, has_node))
            self._reported[metadata["uid"]] = (
                machine["metadata"]["resourceVersion"],
                host and host.power,
                has_node,
            )

    def _remove(self, name, host):
        if host is not None:
            host.power_off(PowerState.DESTROYED)
            self._cluster.delete_object(NODES, host.name)
        self._store.delete(MACHINES, name)

    def _choose_number(self, machine_name):
        """Machines are numbered from 0, and nodes from 1. If that number is in use, take a new one."""
        match = re.search(r"\d+$", machine_name)
        number = int(match[0]) + 1 if match else 0
        former = self._cluster.hosts.get(f"masternode{number}")
        is_taken = former is not None and (
            former.power is not PowerState.DESTROYED
            or self._store.find(NODES, former.name)
            or self.find_machine(former)
        )
        return (
            number
            if number and not is_taken
            else max(host.number for host in self._cluster.hosts.values()) + 1
        )

    def _describe(self, machine, host, has_node):
        if host is None:
            return {"status": {"phase": "Provisioning"}}
        phase = "Running" if has_node else "Provisioned"
        if "deletionTimestamp" in machine["metadata"]:
            phase = "Deleting"
        elif host.power is PowerState.DESTROYED:
            phase = "Failed"
        status = {
            "phase": phase,
            "providerStatus": {"instanceState": _INSTANCE_STATES[host.power]},
            "addresses": [
                {"type": "InternalIP", "address": host.address},
                {"type": "Hostname", "address": host.name},
            ],
        }
        if has_node:  # it stays after the Node is deleted
            status["nodeRef"] = {"kind": "Node", "name": host.name}
        return {"spec": {"providerID": f"aws:///zone/i-{host.number}"}, "status": status}
