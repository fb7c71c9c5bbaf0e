"""Finds the objects that are missing or left over once all members vote."""

from etcdtui.lab.object_changes import is_being_deleted
from etcdtui.lab.object_store import BARE_METAL_HOSTS, HOST_SECRETS, MACHINES, SECRETS
from etcdtui.lab.operators.member_machines import list_master_machines
from etcdtui.lab.operators.provisioning.machines import get_node_name
from etcdtui.openshift.json_values import text_at
from tests.search import truth
from tests.search.properties import Property, Violation
from tests.sim.nodes import find_not_ready_time


def check_old_objects(world, run):
    """One finished plan must be enough, unless something has happened to the members meanwhile."""
    cluster = world.cluster
    if run.procedure.kind != "replace" or world.is_disturbed:
        return
    if len(cluster.state.voters) != world.size:
        raise Violation(Property.DONE_IS_TRUE, "replace ended as done with another number of voters")
    if faults := list_object_faults(cluster) + _list_unused_objects(cluster, run):
        raise Violation(Property.NO_OLD_OBJECTS, f"replace ended as done, but {faults[0]}")


def list_object_faults(cluster):
    """Compare the Nodes and Machines with the members. Needs quorum."""
    member_names, nodes = {member.name for member in cluster.state.members}, cluster.nodes.control_plane
    hosts = [host for host in cluster.hosts.values() if host.name in member_names]
    machines = list_master_machines(cluster.store)
    checks = {
        "a Node is missing or left over": set(nodes) != {host.name for host in hosts},
        "a Node is not Ready": any(map(find_not_ready_time, nodes.values())),
        "a Machine is missing": machines and not all(map(cluster.machines.find_machine, hosts)),
        "a Machine is left over": len(machines) > len(hosts) or any(map(is_being_deleted, machines)),
        "a Machine is not Running or not linked": machines
        and not all(_is_linked(cluster, host) for host in hosts),
    }
    return [fault for fault, is_present in checks.items() if is_present]


def _is_linked(cluster, host):
    machine = cluster.machines.find_machine(host) or {}
    return text_at(machine, "status", "phase") == "Running" and get_node_name(machine) == host.name


def _list_unused_objects(cluster, run):
    """Return what a finished replacement should have deleted besides, which no finding would report."""
    store = cluster.store
    host_objects = store.list(BARE_METAL_HOSTS)
    created = {change[2] for change in cluster.list_changes("API", "create")}
    old_names = run.old_hosts.keys() - cluster.nodes.control_plane.keys()

    def is_unused(host):
        if consumer := text_at(host, "spec", "consumerRef", "name"):
            return is_being_deleted(host) or not store.find(MACHINES, consumer)
        server = truth.find_server(cluster, host)
        return host["metadata"]["name"] in created or (server and server.name in run.old_servers)

    used_secrets = {
        text_at(host["spec"], *path)
        for host in host_objects
        for path in (("bmc", "credentialsName"), ("preprovisioningNetworkDataName",))
    }
    checks = {
        "a BareMetalHost is left over": any(map(is_unused, host_objects)),
        "a host's secret is left over": created.intersection(store.list_names(HOST_SECRETS)) - used_secrets,
        "an etcd secret is left over": any(store.find(SECRETS, f"etcd-peer-{name}") for name in old_names),
        "the old host is running": any(run.old_hosts[name].is_on for name in old_names),
        "the quorum guard is off": cluster.is_guard_off,
    }
    return [fault for fault, is_present in checks.items() if is_present]
