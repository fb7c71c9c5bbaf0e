"""Mistakes of colleagues and losses of files that harm only one step of one procedure."""

from dataclasses import replace
from functools import partial

from etcdtui.lab.object_store import BARE_METAL_HOSTS, HOST_SECRETS, MACHINES
from etcdtui.openshift.machine_api import SKIP_DRAIN_ANNOTATION
from tests.search import by_hand, truth
from tests.sim.data import MemberData
from tests.sim.faults import keep_restarting
from tests.sim.files import DATA, LAYOUT, MANIFESTS
from tests.sim.machines import build_machine


def lose_backup_directory(world):
    """Listing it fails, as on a network file system whose server is gone. Its files still exist."""
    directory, elsewhere = world.directory / "backups", world.directory / "unreachable"
    if not directory.is_dir():
        return None
    directory.rename(elsewhere)
    directory.symlink_to(directory.name)
    return lambda: (directory.unlink(), elsewhere.rename(directory))


def prune_revisions(world, host):
    """The operator's pruner does not look at manifests that were moved away. A rollout brings a new one."""
    files = {
        path: host.files[path] for path in host.files.list_tree(LAYOUT.resources) if "/etcd-pod-" in path
    }
    for path in files:
        host.files.remove(path)
    return partial(host.files.update, files)


def keep_member_restarting(world, host):
    """Return once it votes after its third restart. Only a working kubelet restarts it."""
    if not host.can_start_pods:
        return None
    keep_restarting(world.cluster, host.name, 137)
    return partial(setattr, host, "restart_exit_code", None)


def crash_other_api_servers(world, host):
    """Return once probes from before the crashes are too old for an answer."""
    others = [other for other in world.cluster.hosts.values() if other is not host]
    for other in others:
        other.api_fault = "crash"
    world.cluster.advance(world.cluster.step_seconds)
    return lambda: [setattr(other, "api_fault", "") for other in others]


def rebuild_member(world, host):
    """A colleague replaces the member on its host. Meanwhile, the user does not go on."""
    cluster = world.cluster
    if not cluster.api.is_up or not host.data or host in by_hand.list_hosts_without_member(cluster):
        return
    cluster.remove_member(host.name)
    host.end_etcd(0)
    host.files.replace(DATA, f"{LAYOUT.data}-by-hand")
    cluster.advance(120)
    deadline = cluster.now + 900
    while cluster.now < deadline and not (
        truth.has_all_voters(cluster, world.size) and cluster.operators.rollout.is_done
    ):
        cluster.advance(cluster.step_seconds)


def copy_other_data(world, host):
    """A colleague unpacks the data of a test cluster on a stopped host, but does not start it."""
    if host.data is None and MANIFESTS["etcd"] not in host.files:
        state = world.referee.data.last_served
        member = replace(state.members[0], id=0xD0 + host.number)
        host.files[DATA] = MemberData(
            member.id, replace(state, origin=f"test {host.name}", members=(member,))
        )


def add_member_again(world, host):
    """A colleague runs ``etcdctl member add`` for a host whose member was removed."""
    cluster = world.cluster
    if cluster.state and host in by_hand.list_hosts_without_member(cluster):
        cluster.etcd.quorum.add_member(cluster.etcd.make_member_id(), host.peer_url, learner=True)


def skip_drain(world):
    store = world.cluster.store

    def annotate(value):
        for name in store.list_names(MACHINES) if world.cluster.api.is_up else ():
            store.patch(MACHINES, name, {"metadata": {"annotations": {SKIP_DRAIN_ANNOTATION: value}}})

    annotate("")
    return partial(annotate, None)


def create_failed_machine(world):
    """A copy that keeps the provider ID fails before it has any address."""
    machine = build_machine(f"prod-master-{world.event_count}-copy")
    machine["spec"]["providerID"] = "aws:///zone/i-3"
    world.cluster.create_object(MACHINES, machine)


def delete_unused_secrets(world):
    """A colleague tidies up the BMC secrets that no host refers to."""
    store = world.cluster.store
    specs = repr([host["spec"] for host in store.list(BARE_METAL_HOSTS)])
    for name in store.list_names(HOST_SECRETS):
        if "bmc" in name and repr(name) not in specs:
            world.cluster.delete_object(HOST_SECRETS, name)


def let_member_join(world):
    """A colleague provides another host, which takes minutes. Meanwhile, the user does not go on."""
    cluster = world.cluster
    deadline, count = cluster.now + 900, len(cluster.last_agreed_state.members)
    is_provided = False
    while cluster.now < deadline and sum(m.started for m in cluster.last_agreed_state.members) <= count:
        if cluster.api.is_up and not is_provided:
            is_provided = True
            by_hand.provide_host(cluster)
        by_hand.approve_requests(cluster)
        cluster.advance(cluster.step_seconds)
