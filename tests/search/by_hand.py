"""What people do to the cluster without etcdtui."""

import itertools
import re
from dataclasses import replace
from functools import partial

from etcdtui.advice_text import find_runnable_command
from etcdtui.lab.hosts.fleet import PowerState
from etcdtui.lab.object_store import CSRS, ETCDS, MACHINES, NODES, qualify_operator_resource
from etcdtui.lab.operators.control_plane import OTHER_OPERATOR_PODS
from etcdtui.lab.operators.provisioning import csrs
from etcdtui.model.cluster.operators.pool_updates import format_pause_command
from etcdtui.openshift.operators import build_redeployment_patch
from tests.search import truth
from tests.sim.files import DATA, MANIFESTS
from tests.sim.hosts import Host
from tests.sim.machine_config import MASTER_POOL
from tests.sim.machines import build_machine

HUNG_WAIT_SECONDS = 120.0
BOOTSTRAP_HOST, STRANGE_HOST = 0, 90  # numbers of hosts that have a member, but do not exist
OPERATOR_BY_POD = {"etcd": ETCDS} | {
    name.removesuffix("-pod"): qualify_operator_resource(plural)
    for plural, name in OTHER_OPERATOR_PODS.items()
}


def redeploy(cluster, resource):
    cluster.store.patch(resource, "cluster", build_redeployment_patch(f"by hand at {cluster.now}"))


def list_failed_members(cluster):
    members = cluster.state.members if cluster.state else ()
    return [member for member in members if member.id not in cluster.etcd.quorum.connected_ids]


def power_on(world, host):
    """Switch a host on, unless its data is from before a restore: the user has promised to keep it off."""
    others = [other.data.state.origin for other in truth.list_live_hosts(world.cluster) if other.data]
    is_outdated = host.data and any(origin != host.data.state.origin for origin in others)
    if host.power is PowerState.OFF and not (
        is_outdated and host.data is world.original_files.get(host, {}).get(DATA)
    ):
        host.power_on()


def move_files_back(world):
    """Return the manifests and data of the members, unless a restore has got too far for that."""
    hosts = [host for host in world.original_files if host.is_on]
    for host in hosts:
        manifest = host.files.get(MANIFESTS["etcd"])
        has_new_data = host.data and host.data.state.origin != world.original_origin
        if (
            has_new_data
            or (manifest and manifest.restore)
            or any(j.state == "running" for j in host.jobs.values())
        ):
            return
    if world.referee.data.last_served.origin != world.original_origin:
        return
    state = world.cluster.state
    for host in hosts:
        originals = world.original_files[host]
        if DATA not in originals or (state and not state.find_member(originals[DATA].member_id)):
            continue
        for path, original in originals.items():
            source = next((source for source, entry in host.files.items() if entry is original), None)
            if source and host.files.move(source, path):
                world.referee.note_manual_start(host)


def list_pending_requests(cluster):
    names = cluster.store.list_names(CSRS) if cluster.api.is_up else ()
    return [name for name in names if csrs.get_csr_state(cluster.store, name) == "Pending"]


def approve_requests(cluster):
    for name in list_pending_requests(cluster):
        cluster.store.patch(CSRS, name, {"status": {"conditions": [{"type": "Approved", "status": "True"}]}})


def delete_node(cluster, name):
    """Delete the node's Machine, which takes the Node with it."""
    cluster.delete_object(MACHINES, cluster.machines.find_machine(cluster.hosts[name])["metadata"]["name"])


def provide_host(cluster):
    """Create one more Machine or, in a cluster without Machines, rebuild a host that is gone."""
    if existing_names := cluster.store.list_names(MACHINES):
        names = (f"prod-master-{index}" for index in itertools.count())
        cluster.store.create(
            MACHINES, build_machine(next(name for name in names if name not in existing_names))
        )
    else:
        cluster.build_host(next(host.number for host in cluster.hosts.values() if not host.is_on))


def restart_api_servers(cluster):
    for host in cluster.hosts.values():
        host.pods.pop("kube-apiserver", None)


def free_disk_space(host):
    host.disk = replace(host.disk, free=host.disk.total // 2)


def list_hosts_without_member(cluster):
    peer_urls = {
        url for member in (cluster.state or cluster.last_agreed_state).members for url in member.peer_urls
    }
    return [host for host in cluster.hosts.values() if host.peer_url not in peer_urls]


def find_free_number(cluster):
    names = {*cluster.hosts, *(server.node_name for server in cluster.metal.servers.values())}
    return next(number for number in itertools.count(1) if cluster.naming.name_node(number) not in names)


def free_database_space(cluster):
    cluster.set_database_size(live=cluster.state.live_bytes)
    cluster.etcd.quorum.commit(alarms=())


def configure_lost_hosts(world):
    """List the hosts of all members in clusters.toml, including those that are gone."""
    cluster = world.cluster
    peer_urls = {member.peer_urls[0] for member in cluster.last_agreed_state.members}
    for number in (BOOTSTRAP_HOST, STRANGE_HOST):
        host = Host(cluster.scheduler, number, cluster.naming)
        if host.peer_url in peer_urls and host.name not in cluster.hosts:
            cluster.build_host(number).power_off(PowerState.DESTROYED)
    for host in cluster.hosts.values():
        if host.peer_url in peer_urls:
            world.etcdtui.monitor.configure_host(host.name)


def do_manual_task(world, run, step_key):
    """Do what a run of this kind may be waiting for."""
    cluster = world.cluster
    if run.procedure.kind == "repair":
        free_disk_space(cluster.hosts[run.procedure.decision.host])
    elif run.procedure.kind == "replace":
        _do_replacement_task(world, run, step_key)
    elif run.procedure.kind == "rolling":
        name = run.procedure.get_step(step_key).host
        if name not in run.rebooted_hosts and cluster.hosts[name].is_on:
            run.rebooted_hosts.add(name)
            world.patch_night.commands.reboot(cluster.hosts[name])
    elif cluster.state is None:
        return
    elif run.procedure.kind == "maintenance":
        for host in cluster.etcd.quorum.hosts:
            if host.etcd.data.member_id == run.request.member_id:
                host.power_off()
                world.call_later(120, lambda host=host: power_on(world, host))


def follow_registration_hint(world, run, message):
    """Register a new host in the way that an overdue step describes. Return whether there was one."""
    cluster = world.cluster
    if not cluster.api.is_up or not re.search(
        r"(?s)restart its kubelet|needs a restart.*oc delete node", message
    ):
        return False
    for host in truth.list_live_hosts(cluster):
        if host.etcd is None and host.kubelet_certificates and not cluster.nodes.is_registered(host):
            world.log(f"by hand: let {host.name} register, as the step advises")
            world.is_finished_by_hand = True
            if f"oc delete node {host.name}" in message:
                cluster.delete_object(NODES, host.name)
            host.start_kubelet()
            return True
    return False


def hold_operators_back(world, message):
    """Turn the quorum guard on or pause the pool, if a refusal gives that command. Return whether it did."""
    cluster, command = world.cluster, find_runnable_command(message) or ""
    if not cluster.api.is_up or cluster.state.alarms:
        return False
    if '"unsupportedConfigOverrides": null' in command:
        cluster.set_quorum_guard(off=False)
    elif command == format_pause_command(MASTER_POOL, paused=True):
        cluster.set_pool_paused(paused=True)
    else:
        return False
    world.log(f"by hand, as the step advises: {command}")
    return True


def bind_address_claims(world):
    """Nobody thinks of this until etcdtui has mentioned it. Return whether a Machine was waiting."""
    cluster = world.cluster
    if not world.knows_address_claims or not cluster.api.is_up or cluster.state.alarms:
        return False
    names = cluster.machines.bind_address_claims()
    for name in names:
        world.log(f"by the user: bind {name}")
    return bool(names)


def unplug_old_hosts(world, run):
    """A host whose member is replaced in place stays on."""
    members = run.procedure.decision.members if run.old_hosts else ()
    kept_names = {decision.target.name for decision in members if decision.stops_etcd}
    for host in (host for name, host in run.old_hosts.items() if name not in kept_names):
        world.log(f"by the user: {host.name} is off for good")
        host.power_off(PowerState.DESTROYED)


def _do_replacement_task(world, run, step_key):
    for decision in run.procedure.decision.members:
        old_host = run.old_hosts.get(decision.target.name)
        if step_key == decision.format_step_key("host"):
            _install_host(world, None if run.is_exchange else old_host)
        elif step_key == decision.format_step_key("power off") and old_host and old_host.is_on:
            world.log(f"by the user: power {old_host.name} off")
            old_host.power_off()
            run.is_old_server_vouched_for = True
            world.cures.append(partial(_power_on_if_listed, world, old_host))


def _power_on_if_listed(world, host):
    if host not in list_hosts_without_member(world.cluster):
        power_on(world, host)


def _install_host(world, old_host):
    """Reinstall the old host or install another, or restart the kubelet of one that is installed."""
    cluster = world.cluster
    unused_hosts = list_hosts_without_member(cluster)
    if new_hosts := [host for host in unused_hosts if host.is_on and host.etcd is None]:
        for host in new_hosts:
            host.start_kubelet()
        return
    host = cluster.build_host(old_host.number if old_host in unused_hosts else find_free_number(cluster))
    world.log(f"by the user: install {host.name}")


def restart_hung_member(world, step):
    """Stop its container if it still hangs after the wait, as the step advises."""
    host = world.cluster.hosts[step.node]
    container = host.etcd
    world.cluster.advance(HUNG_WAIT_SECONDS)
    is_hung = host.etcd is container and bool(container and (container.stall or container.ignores_clients))
    if is_running := is_hung and host.is_etcd_running:
        world.log(f"by hand: restart etcd on {host.name}")
        world.is_finished_by_hand = True
        host.end_etcd(137)
    return is_running
