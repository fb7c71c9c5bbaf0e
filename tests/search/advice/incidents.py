"""Situations from public incident reports that no combination of ``MEMBER_FAULTS`` gives."""

from dataclasses import replace

from etcdtui.lab.object_store import MACHINES, NODES
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.faults import inject, lose_node_in_update, start_rollout
from tests.sim.files import DATA

UNUSED_PEER_URL = "https://192.168.50.99:2380"


def fill_disk_of_running_member(cluster):
    """etcd goes on until it needs another file for its log."""
    host = cluster.hosts[NODE_3]
    host.disk = replace(host.disk, free=1 << 20)


def fill_disk_of_damaged_member(cluster):
    fill_disk_of_running_member(cluster)
    inject(cluster, "db", NODE_3)


def reinstall_host(cluster):
    inject(cluster, "machine gone", NODE_3)
    cluster.delete_object(NODES, NODE_3)
    cluster.build_host(3)


def add_member_with_client_url(cluster):
    host = cluster.hosts[NODE_3]
    cluster.remove_member(NODE_3)
    host.files.remove(DATA)
    cluster.etcd.quorum.add_member(cluster.etcd.make_member_id(), host.client_url, learner=False)


def add_member_without_pod(cluster):
    host = cluster.hosts[NODE_3]
    inject(cluster, "manifest", NODE_3)
    cluster.remove_member(NODE_3)
    host.files.remove(DATA)
    cluster.etcd.quorum.add_member(cluster.etcd.make_member_id(), host.peer_url, learner=False)


def lose_host_of_learner(cluster):
    """Its pod still looks like one that waits to join, so the operator adds it again after a removal."""
    host = cluster.hosts[NODE_3]
    cluster.set_quorum_guard(off=True)
    cluster.remove_member(NODE_3)
    host.files.remove(DATA)
    cluster.advance_until(lambda: any(member.learner for member in cluster.last_agreed_state.members))
    inject(cluster, "off", NODE_3)


def copy_certificates(cluster, names=(NODE_2, NODE_3)):
    """Only the files on the hosts are wrong, not the secrets."""
    for host in map(cluster.hosts.get, names):
        host.certificates = {
            kind: replace(own, has_wrong_name=True) for kind, own in host.certificates.items()
        }


def add_member_without_host(cluster):
    cluster.etcd.quorum.add_member(cluster.etcd.make_member_id(), UNUSED_PEER_URL, learner=False)


def damage_member_beside_unstarted_one(cluster):
    add_member_without_host(cluster)
    cluster.advance(30)
    inject(cluster, "db", NODE_3)


def list_wrong_peer_url(cluster):
    url = f"https://{cluster.hosts[NODE_3].address}:2390"
    cluster.etcd.quorum.update_member(cluster.get_member_id(NODE_3), peer_urls=(url,))


def restart_member_with_wrong_peer_url(cluster):
    list_wrong_peer_url(cluster)
    cluster.hosts[NODE_3].end_etcd(0)


def join_host_without_machine(cluster):
    """A restore forgets the Machine of a host that was created after the backup."""
    cluster.build_host(4).kubelet_certificates = set(cluster.hosts[NODE_2].kubelet_certificates)


def join_host_without_machine_as_successor(cluster):
    join_host_without_machine(cluster)
    cluster.delete_object(MACHINES, "prod-master-2")


def fail_installer_for_good(cluster):
    cluster.hosts[NODE_3].installer_failures = 1_000_000
    start_rollout(cluster)


def lose_host_during_rollout(cluster):
    """The installer then waits for its Node, while the second node is outdated too."""
    start_rollout(cluster)
    cluster.advance_until(lambda: NODE_1 not in cluster.voting_hosts)
    inject(cluster, "machine gone", NODE_3, settle_seconds=600)


def forget_paused_pool(cluster):
    cluster.start_pool_update()
    cluster.set_pool_paused(paused=True)


def update_one_of_two_voters(cluster):
    """With the lost Node gone, nothing holds the update back."""
    lose_node_in_update(cluster, NODE_3, "machine gone")
    cluster.remove_member(NODE_3)
    cluster.delete_object(NODES, NODE_3)


INCIDENTS = {
    "host-lost-in-rollout": lose_host_during_rollout,
    "host-lost-in-update": lambda cluster: lose_node_in_update(cluster, NODE_3, "machine gone"),
    "update-of-needed-voter": update_one_of_two_voters,
    "pool-left-paused": forget_paused_pool,
    "installer-keeps-failing": fail_installer_for_good,
    "fourth-node-without-machine": join_host_without_machine,
    "successor-without-machine": join_host_without_machine_as_successor,
    "full-disk-still-running": fill_disk_of_running_member,
    "full-disk-damaged": fill_disk_of_damaged_member,
    "added-with-client-url": add_member_with_client_url,
    "certificates-copied-to-one": lambda cluster: copy_certificates(cluster, (NODE_3,)),
    "certificates-copied-to-two": copy_certificates,
    "added-without-pod": add_member_without_pod,
    "learner-host-lost": lose_host_of_learner,
    "unstarted": add_member_without_host,
    "unstarted-and-damaged": damage_member_beside_unstarted_one,
    "wrong-peer-url": list_wrong_peer_url,
    "wrong-peer-url-restarted": restart_member_with_wrong_peer_url,
}
