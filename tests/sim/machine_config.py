"""The machine-config operator, which updates the nodes of the master pool one after another.

A cluster has no pool until a test asks for one. A pool without ``spec.configuration`` is left alone.

Source: machine-config-operator, ``node_controller.go`` and ``cluster_server.go`` (release-4.12 and 4.19, the
latter also 4.5), and ``drain_controller.go`` (4.19). The disruption budget is from cluster-etcd-operator:
``quorumguardcontroller.go`` in release-4.10, and library-go's ``guard_controller.go`` in release-4.19.
The durations of a drain and a reboot are invented.
"""

from etcdtui.lab.hosts.fleet import PowerState
from etcdtui.lab.object_changes import get_name, read_field
from etcdtui.lab.object_store import NODES, PODS, POOLS
from etcdtui.lab.operators import machine_config_pools as pools
from etcdtui.lab.operators.conditions import merge_reports
from etcdtui.lab.operators.machine_config_pools import (
    CURRENT_CONFIG_ANNOTATION,
    DESIRED_CONFIG_ANNOTATION,
    DESIRED_DRAIN_ANNOTATION,
    LAST_DRAIN_ANNOTATION,
    STATE_ANNOTATION,
    get_annotation,
)
from tests.sim.nodes import find_not_ready_time

MASTER_POOL = "master"
DRAIN_SECONDS = 90.0  # from the eviction of the guard pod until the host goes down
REBOOT_SECONDS = 240.0


class MachineConfigOperator:
    """``events`` are "choose", "evict", "reboot" or "done", each with a node's name."""

    def __init__(self, cluster):
        self._cluster, self._store = cluster, cluster.store
        self.events = []
        self._first_node, self.configuration_count = None, 1
        self._configurations = {}  # by host: the one on its disk
        self._evicted_at = {}  # by host, while its guard pod is gone
        self._boots_at = {}  # by host, during its reboot

    def create_pool(self):
        """Add the master pool, whose nodes are all up to date."""
        pools.create_pools(self._store, MASTER_POOL)
        configuration = self._find_pool()["spec"]["configuration"]
        self._store.patch(POOLS, MASTER_POOL, {"status": {"configuration": configuration}})
        for name in self._cluster.nodes.control_plane:
            self._configurations[self._cluster.hosts[name]] = configuration["name"]
            self._annotate(name, pools.build_done_annotations(configuration["name"]))
        self._write_status()

    def render_configuration(self, first_node=None):
        if self._store.find(POOLS, MASTER_POOL) is None:
            self.create_pool()
        self._first_node, self.configuration_count = first_node, self.configuration_count + 1
        configuration = {"name": pools.make_config_name(MASTER_POOL, str(self.configuration_count))}
        self._store.patch(POOLS, MASTER_POOL, {"spec": {"configuration": configuration}})

    def cancel_boot(self, host):
        del self._boots_at[host]

    def is_rebooting(self, host):
        return host in self._boots_at

    @property
    def has_pool(self):
        return bool(self._configurations)

    @property
    def has_rebooted_node(self):
        """Whether a node is between its reboot and the end of its update."""
        return any(
            self._configurations[host] != get_annotation(node, CURRENT_CONFIG_ANNOTATION)
            for host in self._evicted_at
            if self._cluster.state and (node := self._store.find(NODES, host.name))
        )

    @property
    def is_updated(self):
        pool = self._find_pool()
        return pool["status"]["configuration"] == pool["spec"]["configuration"]

    def step(self, *, api_is_up):
        """Only a host's boot needs no API."""
        for host, boots_at in list(self._boots_at.items()):
            if host.power is not PowerState.OFF:
                del self._boots_at[host]
            elif self._cluster.now >= boots_at:
                del self._boots_at[host]
                host.power_on()
        pool = self._find_pool() if api_is_up else None
        if pool is None:
            return
        for host in self._cluster.hosts.values():
            self._configurations.setdefault(host, self._choose_first_configuration(pool))
        # A pause stops only this choice. A node that has been chosen is drained and rebooted.
        if not pool["spec"].get("paused"):
            self._choose_nodes(pool)
        for name, node in self._cluster.nodes.control_plane.items():
            host = self._cluster.hosts[name]
            if self._cluster.nodes.is_registered(host):
                self._drain(host, node)
                self._run_daemon(host, self._store.find(NODES, name))
        self._write_status()

    def _find_pool(self):
        pool = self._store.find(POOLS, MASTER_POOL)
        return pool if pool and read_field(pool, "spec", "configuration", "name") else None

    def _choose_first_configuration(self, pool):
        """A new host gets the new configuration only once another node has it."""
        is_proven = pool["status"]["updatedMachineCount"] and self._cluster.release.is_at_least("4.12")
        return pool["spec" if is_proven else "status"]["configuration"]["name"]

    def _choose_nodes(self, pool):
        """Any node that is down, cordoned or being updated uses up the allowance, until it is deleted."""
        target, nodes = pool["spec"]["configuration"]["name"], self._cluster.nodes.control_plane.values()
        chosen = [node for node in nodes if get_annotation(node, DESIRED_CONFIG_ANNOTATION) == target]
        allowance = pool["spec"].get("maxUnavailable", 1)
        allowance -= sum(map(pools.is_unavailable, nodes)) + sum(map(pools.has_failed, chosen))
        waiting = [node for node in nodes if node not in chosen and pools.is_schedulable(node)]
        waiting.sort(
            key=lambda node: (get_name(node) != self._first_node, node["metadata"]["creationTimestamp"])
        )
        for node in waiting[: max(0, allowance)]:
            self._annotate(get_name(node), {DESIRED_CONFIG_ANNOTATION: target})
            self.events.append(("choose", get_name(node)))

    def _drain(self, host, node):
        """Do what the node's daemon has asked for."""
        request = get_annotation(node, DESIRED_DRAIN_ANNOTATION)
        if request == get_annotation(node, LAST_DRAIN_ANNOTATION):
            return
        is_drain = request.startswith("drain-")
        self._store.patch(NODES, host.name, {"spec": {"unschedulable": is_drain or None}})
        if not is_drain:
            self._evicted_at.pop(host, None)
        elif host not in self._evicted_at:
            if self._may_evict_guard_pod(host.name):
                self._evicted_at[host] = self._cluster.now
                self.events.append(("evict", host.name))
            return
        elif self._cluster.now - self._evicted_at[host] < DRAIN_SECONDS:
            return
        self._annotate(host.name, {LAST_DRAIN_ANNOTATION: request})

    def _may_evict_guard_pod(self, name):
        """From 4.11 the budget counts the Nodes, so that deleting one lowers it."""
        cluster, nodes = self._cluster, self._cluster.nodes.control_plane
        size = len(nodes) if "guard-pods" in cluster.release.features else cluster.installed_size
        return sum(self._is_guard_pod_ready(nodes[other]) for other in nodes if other != name) >= size - 1

    def _is_guard_pod_ready(self, node):
        name = get_name(node)
        pod = self._store.find(PODS, f"etcd-{name}")
        if pod is None or find_not_ready_time(node) or self._cluster.hosts[name] in self._evicted_at:
            return False
        return pod["status"]["conditions"][0]["status"] == "True"

    def _run_daemon(self, host, node):
        if not host.can_start_pods or host.is_partitioned or find_not_ready_time(node):
            return
        on_disk, desired = self._configurations[host], get_annotation(node, DESIRED_CONFIG_ANNOTATION)
        if not desired:
            self._annotate(host.name, pools.build_done_annotations(on_disk))
            return
        if desired == get_annotation(node, CURRENT_CONFIG_ANNOTATION):
            return
        request = f"uncordon-{desired}" if on_disk == desired else f"drain-{desired}"
        if get_annotation(node, LAST_DRAIN_ANNOTATION) != request:
            self._annotate(host.name, {STATE_ANNOTATION: "Working", DESIRED_DRAIN_ANNOTATION: request})
        elif on_disk == desired:
            self._annotate(host.name, pools.build_done_annotations(desired))
            self.events.append(("done", host.name))
        else:
            self._configurations[host], self._boots_at[host] = desired, self._cluster.now + REBOOT_SECONDS
            host.power_off()  # etcd notices that in the next round
            self.events.append(("reboot", host.name))

    def _annotate(self, name, annotations):
        self._store.patch(NODES, name, {"metadata": {"annotations": annotations}})

    def _write_status(self):
        pool = self._find_pool()
        counts, reports = pools.summarize_pool(pool, list(self._cluster.nodes.control_plane.values()))
        conditions = merge_reports(pool["status"].get("conditions", []), reports, self._cluster.now)
        status = {**counts, "conditions": conditions}
        if counts["readyMachineCount"] == counts["machineCount"]:
            status["configuration"] = pool["spec"]["configuration"]
        self._store.patch(POOLS, MASTER_POOL, {"status": status})
