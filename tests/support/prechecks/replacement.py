"""The faults that must block each step of replacing masternode3 or removing a surplus member."""

from dataclasses import replace

from etcdtui.errors import Forbidden
from etcdtui.lab.object_store import ETCDS, MACHINES, NODES, PODS, POOLS
from etcdtui.lab.operators.etcd import pretend_rollout
from etcdtui.model.cluster.probes.probe import HealthResponse
from etcdtui.model.membership.members import Member
from etcdtui.procedures.replace.replace_plan import ReplaceRequest
from etcdtui.procedures.states import StepState
from tests.sim.cluster import NODE_2, NODE_3
from tests.sim.faults import copy_manifest, inject, lose_node_in_update
from tests.sim.files import DATA, MANIFESTS, Manifest
from tests.sim.machines import build_machine
from tests.support.prechecks.tables import (
    Scenario,
    change_state,
    fail_second_member,
    fill_second_disk,
    finish_rollout,
    lose_api,
    lose_backup_location,
    lose_backups,
    make_read_only,
    mount_data_directory,
    run_pod,
    silence_crictl,
    swap_machine,
    update_second_node,
)


def add_member(situation, name, peer_url):
    learner = Member(0xB9, name, (peer_url,), learner=True)
    change_state(situation, members=(*situation.cluster.state.members, learner))


def swap_cluster(situation):
    change_state(situation, cluster_id=0xC2)


def answer_probe(situation):
    """The member answers one host, although the view still shows it as down."""
    probe = situation.monitor.probe_member(situation.decision.members[0].target.id, None)
    first, *others = probe.attempts
    attempts = (*others, replace(first, connected=True, problem=None, health=HealthResponse(200)))
    situation.monitor.probe_member = lambda *_: replace(probe, attempts=attempts)


def break_etcdctl_host(situation):
    situation.cluster.command_failures["true"] = "fork: Cannot allocate memory"


def swap_machine_and_node(situation):
    """The view has noticed that another node answers at the address."""
    swap_machine(situation)
    situation.monitor._state.update_host(situation.step.host, lambda host: replace(host, node="worker7"))


def restart_etcd(situation):
    run_pod(situation.host, "etcd")


def restore_manifest(situation):
    situation.host.files[MANIFESTS["etcd"]] = Manifest(7)


def reassign_machine(situation):
    situation.cluster.store.patch(MACHINES, "prod-master-2", {"status": {"nodeRef": {"name": NODE_2}}})


def rejoin_member(situation):
    add_member(situation, NODE_3, situation.hosts[NODE_3].peer_url)


def expect_more_nodes(situation):
    spec = {"observedConfig": {"controlPlane": {"replicas": 5}}}
    situation.cluster.store.patch(ETCDS, "cluster", {"spec": spec})


def turn_guard_on(situation):
    situation.cluster.set_quorum_guard(off=False)


def move_data_back(situation):
    situation.hosts[NODE_3].files.move(situation.decision.members[0].moved_data_path, DATA)


def add_failed_machine(situation):
    situation.cluster.store.create(MACHINES, build_machine("by-hand"))
    situation.cluster.store.patch(MACHINES, "by-hand", {"status": {"phase": "Failed"}})


def report_node_ready(situation):
    ready = {"type": "Ready", "status": "True", "lastTransitionTime": "2026-01-01T00:00:00Z"}
    situation.cluster.store.patch(NODES, NODE_3, {"status": {"conditions": [ready]}})
    situation.cluster.store.delete(PODS, f"etcd-{NODE_3}")


def turn_guard_off(situation):
    situation.cluster.set_quorum_guard(off=True)


def open_rollout(situation):
    situation.cluster.store.update(ETCDS, "cluster", pretend_rollout)


def render_configuration(situation):
    status = {"machineCount": 3, "updatedMachineCount": 0}
    situation.cluster.store.create(POOLS, {"metadata": {"name": "master"}, "spec": {}, "status": status})


def hide_operator(situation):
    situation.cluster.api.errors["get", "etcds"] = Forbidden("The login has lost this permission.")


def remove_hook(situation):
    situation.cluster.store.patch(MACHINES, "prod-master-2", {"spec": {"lifecycleHooks": None}})


def remove_successor(situation):
    situation.cluster.remove_member("masternode4")
    finish_rollout(situation)


def stop_old_member(situation):
    situation.hosts[NODE_3].power_off()


def link_failed_machine(situation):
    situation.cluster.store.patch(MACHINES, "by-hand", {"status": {"nodeRef": {"name": NODE_2}}})


def save_manifest_copy(situation):
    copy_manifest(situation.cluster, NODE_3)


def delete_images(situation):
    situation.hosts[NODE_3].has_images = False


REMOVAL_BLOCKERS = (swap_cluster, answer_probe, make_read_only, fail_second_member)
OTHER_MACHINE = (swap_machine, swap_machine_and_node)
REMOVAL = {
    "state": (make_read_only, fail_second_member),
    "right one": REMOVAL_BLOCKERS,
    "remove": (*REMOVAL_BLOCKERS, break_etcdctl_host),
}
WITH_OPERATOR = REMOVAL | {"secrets": (fail_second_member, swap_cluster)}
NODE_BLOCKERS = (swap_cluster, rejoin_member, update_second_node, fill_second_disk, open_rollout)
LOST_MACHINE = WITH_OPERATOR | {
    "remove": (*REMOVAL["remove"], report_node_ready, turn_guard_off, open_rollout, render_configuration),
    "machine old": (*NODE_BLOCKERS, reassign_machine),
    "machine new": (swap_cluster, add_failed_machine),
}
BLOCKED_SUCCESSOR = {
    **REMOVAL,
    "pause pool": (swap_cluster,),
    "guard off": (fail_second_member, hide_operator),
    "resume pool": (fail_second_member,),
}
CRASHING = WITH_OPERATOR | {
    "guard off": REMOVAL_BLOCKERS,
    "remove": (*REMOVAL["remove"], turn_guard_on, move_data_back),
    "right one": (*REMOVAL["right one"], delete_images),
    "redeploy": (fail_second_member,),
    "stop": (*REMOVAL_BLOCKERS, *OTHER_MACHINE, lose_api, save_manifest_copy),
    "aside": (
        *OTHER_MACHINE,
        restart_etcd,
        restore_manifest,
        silence_crictl,
        mount_data_directory,
        swap_cluster,
    ),
}
SURPLUS = REMOVAL | {
    "manifest": (swap_cluster,),
    "right one": (*REMOVAL["right one"], expect_more_nodes),
    "remove": (*REMOVAL["remove"], expect_more_nodes, lose_backups, lose_backup_location),
}
EXCHANGE = {
    "state": (fail_second_member,),
    "machine new": (turn_guard_off, stop_old_member, fail_second_member),
    "machine old": (turn_guard_off, remove_hook, remove_successor, fail_second_member, update_second_node),
}
WITHOUT_MEMBER = {
    "state": (fail_second_member,),
    "power off": (rejoin_member,),
    "old node": NODE_BLOCKERS,
    "machine failed": (link_failed_machine,),
}


def exchange_member(cluster, etcdtui):
    return etcdtui.plan(ReplaceRequest(0xA3, exchange=True))


def replace_node_without_member_or_machine(cluster, etcdtui):
    cluster.store.delete(MACHINES, "prod-master-2")
    cluster.remove_member(NODE_3)
    etcdtui.wait(60)
    cluster.store.create(MACHINES, build_machine("by-hand"))
    cluster.store.patch(MACHINES, "by-hand", {"status": {"phase": "Failed"}})
    return etcdtui.plan(ReplaceRequest(node=NODE_3))


def power_off_host(user, cluster):
    user.at("power off", StepState.WAITING, cluster.hosts[NODE_3].power_off)


def replace_lost_machine(cluster, etcdtui):
    inject(cluster, "machine gone", NODE_3)
    return etcdtui.plan(ReplaceRequest(0xA3))


def replace_beside_update_and_strict_guard(cluster, etcdtui):
    cluster.operators.guard_blocks_new_nodes = True
    lose_node_in_update(cluster, NODE_3)
    etcdtui.wait(300)
    return etcdtui.plan(ReplaceRequest(0xA3))


def replace_crashing_member(cluster, etcdtui):
    inject(cluster, "wal", NODE_3)
    return etcdtui.plan(ReplaceRequest(0xA3))


def remove_surplus_member(cluster, etcdtui):
    member = Member(0xA4, "etcd-bootstrap", ("https://192.168.50.9:2380",), ("https://192.168.50.9:2379",))
    cluster.etcd.quorum.commit(members=(*cluster.state.members, member))
    etcdtui.wait(120)
    return etcdtui.plan(ReplaceRequest(member.id))


SCENARIOS = (
    Scenario(replace_lost_machine, LOST_MACHINE, tier="ci"),
    Scenario(replace_beside_update_and_strict_guard, BLOCKED_SUCCESSOR, tier="ci"),
    Scenario(replace_crashing_member, CRASHING),
    Scenario(exchange_member, EXCHANGE, tier="ci"),
    Scenario(replace_node_without_member_or_machine, WITHOUT_MEMBER, {}, power_off_host, tier="ci"),
    Scenario(remove_surplus_member, SURPLUS),
)
