"""The steps of the manual procedures in OpenShift's documentation, by what has happened after each."""

import posixpath
from dataclasses import replace
from functools import partial

from etcdtui.lab.object_store import BARE_METAL_HOSTS, ETCDS, HOST_SECRETS, MACHINES, NODES, SECRETS
from etcdtui.lab.operators.metal3 import manifests
from etcdtui.lab.paths import CERTIFICATE_KINDS
from etcdtui.model.membership.members import Member
from etcdtui.openshift.json_values import text_at
from tests.search import by_hand, truth
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.data import MemberData
from tests.sim.faults import inject
from tests.sim.files import DATA, LAYOUT, MANIFESTS, MOVED_DATA, OLD_DATA_DIRECTORY, STATIC_PODS
from tests.sim.machines import build_metal_machine
from tests.sim.shell import Shell

BACKUP_DIRECTORY = "/home/core/by-hand"
MANIFEST_BACKUP, REGENERATED = "/root/manifests-backup", f"{LAYOUT.data}/restore-uuid"
PLATFORMS = ("api", "set", "none", "metal", "agent")
OLD_MACHINE, OLD_HOST, NEW_MACHINE, NEW_HOST = "prod-master-2", "master-2", "prod-master-3", "master-3"
SECONDS_PER_MANUAL_STEP = 90.0


def take_steps(steps, cluster):
    *earlier_steps, last_step = steps
    for step in earlier_steps:
        step(cluster)
        cluster.advance(SECONDS_PER_MANUAL_STEP)
        # A rollout takes the API away for a while if no member can be spared.
        if cluster.state is None and len(cluster.last_agreed_state.voters) != 3:
            cluster.advance_until(lambda: cluster.api.is_up)
    last_step(cluster)


def list_steps_with_host_kept():
    return {
        "failed": lambda cluster: inject(cluster, "wal", NODE_3),
        "manifest-moved": lambda cluster: _move_manifest(cluster, NODE_3, "etcd", OLD_DATA_DIRECTORY),
        "data-moved": lambda cluster: _move_data(cluster, NODE_3),
        **_list_removal_steps(),
        "redeployed": lambda cluster: by_hand.redeploy(cluster, ETCDS),
        "guard-on": _turn_guard_on,
    }


def list_replacement_steps(platform):
    """The third host is lost, and its successor gets the same name where the user can choose."""
    if platform in ("metal", "agent"):
        deletions = {"host-deleted": delete_old_host, "machine-deleted": _delete_machine_and_wait}
    else:
        deletions = {"node-deleted": delete_old_node}
        if platform != "none":
            deletions["machine-deleted"] = delete_old_machine
    return {
        "failed": lose_host,
        **_list_removal_steps(),
        **deletions,
        **list_successor_steps(platform, 3),
        "joined": _wait_for_all_voters,
    }


def list_exchange_steps(platform):
    """The third host is healthy, and a fourth takes its place."""
    addition = {**list_successor_steps(platform, 4), "joined": wait_for_fourth_voter}
    deletion = {"machine-deleted": delete_old_machine}
    if platform == "set":
        return deletion | addition
    if platform == "api":
        return addition | deletion
    if platform == "none":
        return addition | {
            "member-removed": remove_old_member,
            "drained": _drain_old_node,
            "powered-off": lambda cluster: cluster.hosts[NODE_3].power_off(),
            "node-deleted": delete_old_node,
        }
    return addition | {"host-deleted": delete_old_host} | deletion


def list_successor_steps(platform, number):
    approvals = dict.fromkeys(("client-approved", "server-approved"), _approve_next_request)
    installation = {"host-installed": lambda cluster: cluster.build_host(number), **approvals}
    return {
        "api": {"machine-created": by_hand.provide_host, **approvals},
        "set": approvals,
        "none": installation,
        "metal": {
            "secret-created": partial(_create_bmc_secret, number=number),
            "host-created": _register_server,
            "host-available": partial(_wait_for_host, state="available"),
            "machine-created": _create_metal_machine,
            "host-provisioned": partial(_wait_for_host, state="provisioned"),
            "approved": _approve_remaining_requests,
        },
        "agent": {
            **installation,
            "host-created": _register_unmanaged_host,
            "machine-created": _create_metal_machine,
            "linked": partial(_link_host, number=number),
        },
    }[platform]


def _list_removal_steps():
    return {
        "member-removed": remove_old_member,
        "guard-off": _turn_guard_off,
        "secrets-deleted": _delete_secrets,
    }


def list_further_stops(platform):
    """Return the steps up to further stopping places. Recorded seeds depend on the lists above."""
    kept, lost = list(list_steps_with_host_kept().values()), list(list_replacement_steps(platform).values())
    starts = {"kept": kept[: kept.index(_delete_secrets)], "lost": lost[: lost.index(_delete_secrets)]}
    stops = {"lost-guard-on": [*lost[:-1], _turn_guard_on]}
    if delete_old_node in lost:  # the documents delete it before the secrets
        starts["lost"] = stops["lost-node-deleted"] = [*starts["lost"], delete_old_node]
    for name, steps in starts.items():
        for count in range(1, len(CERTIFICATE_KINDS)):
            stops[f"{name}-secret-{count}-deleted"] = [*steps, partial(_delete_secrets, count=count)]
    return stops


def _list_stop_steps(number):
    """On a host that is not the recovery host, before 4.18."""
    name = f"masternode{number}"
    steps = {
        f"{pod}-{number}-stopped": partial(_move_manifest, name=name, pod=pod, directory="/tmp")
        for pod in STATIC_PODS
    }
    return steps | {f"data-{number}-moved": partial(_move_data, name=name)}


def list_restore_steps(fault, *, recreates_machines=False):
    """Before 4.18. The two other members have the fault."""
    steps = {
        "failed": lambda cluster: inject(cluster, fault, NODE_2, NODE_3),
        **_list_stop_steps(2),
        **_list_stop_steps(3),
        "restored": _restore_backup,
    }
    if recreates_machines:
        steps["kubelet-certificates-removed"] = _remove_kubelet_certificates
    for number in (1, 2, 3):
        steps[f"kubelet-{number}-restarted"] = partial(_restart_kubelet, name=f"masternode{number}")
    if recreates_machines:
        steps["client-approved"] = steps["server-approved"] = _approve_next_request
        steps |= _list_machine_steps()
    steps |= {
        "guard-off": _turn_guard_off,
        "redeployed": lambda cluster: by_hand.redeploy(cluster, ETCDS),
        "guard-on": _turn_guard_on,
        "joined": _wait_for_all_voters,
    }
    for pod in STATIC_PODS[1:]:
        steps[f"{pod}-redeployed"] = partial(by_hand.redeploy, resource=by_hand.OPERATOR_BY_POD[pod])
    return steps


def list_steps_on_last_host():
    """The other hosts are lost, and the user stops the one that should have been the recovery host."""
    return {"failed": _lose_two_hosts, **_list_stop_steps(1)}


def list_etcd_restore_steps(fault):
    """From 4.18, when only etcd is stopped."""
    steps = {"failed": lambda cluster: inject(cluster, fault, NODE_2, NODE_3)}
    for number, name in ((3, NODE_3), (2, NODE_2), (1, NODE_1)):
        steps[f"etcd-{number}-stopped"] = partial(_run_script, name=name, script="disable-etcd.sh")
    return steps | {
        "restored": _restore_backup,
        "guard-off": _turn_guard_off,
        "joined": _wait_for_all_voters,
        "guard-on": _turn_guard_on,
    }


def list_quorum_restore_steps():
    steps = {"failed": _lose_two_hosts, "restored": _restore_quorum}
    for number, name in ((2, NODE_2), (3, NODE_3)):
        steps[f"node-{number}-deleted"] = partial(by_hand.delete_node, name=name)
        steps[f"host-{number}-ordered"] = by_hand.provide_host
        steps[f"client-{number}-approved"] = steps[f"server-{number}-approved"] = _approve_next_request
    return steps


def list_quorum_restore_steps_with_machine_set():
    return {"failed": _lose_two_hosts, "restored": _restore_quorum, **_list_machine_steps()}


def _list_machine_steps():
    steps = {}
    for number in (2, 3):
        steps[f"machine-{number}-deleted"] = partial(_delete_machine, name=f"prod-master-{number - 1}")
        steps[f"client-{number}-approved"] = steps[f"server-{number}-approved"] = _approve_next_request
    return steps


def list_restore_steps_without_scripts():
    """Every host gets its member from the same snapshot, with etcdctl."""
    names, steps = dict(enumerate((NODE_1, NODE_2, NODE_3), 1)), {}
    for number, name in names.items():
        for pod in (*STATIC_PODS[1:], "etcd"):
            steps[f"{pod}-{number}-stopped"] = partial(
                _move_manifest, name=name, pod=pod, directory=MANIFEST_BACKUP
            )
    for number, name in names.items():
        steps[f"data-{number}-moved"] = partial(_move_data, name=name, target=MOVED_DATA[1])
    for number, name in names.items():
        steps[f"data-{number}-regenerated"] = partial(_regenerate_data, name=name)
    for number, name in names.items():
        steps[f"data-{number}-in-place"] = partial(_install_regenerated_data, name=name)
    for pods in (STATIC_PODS[:1], STATIC_PODS[1:2], STATIC_PODS[2:]):
        for number, name in names.items():
            steps[f"{pods[0]}-{number}-started"] = partial(_return_manifests, name=name, pods=pods)
    return steps


def _lose_two_hosts(cluster):
    inject(cluster, "machine gone", NODE_2, NODE_3)


def lose_host(cluster):
    inject(cluster, "machine gone", NODE_3)


def remove_old_member(cluster):
    cluster.remove_member(NODE_3)


def delete_old_node(cluster):
    cluster.delete_object(NODES, NODE_3)


def delete_old_machine(cluster):
    cluster.delete_object(MACHINES, OLD_MACHINE)


def delete_old_host(cluster):
    cluster.delete_object(BARE_METAL_HOSTS, OLD_HOST)


def wait_for_fourth_voter(cluster):
    cluster.advance_until(lambda: truth.has_all_voters(cluster, 4))


def _drain_old_node(cluster):
    """A drain takes minutes, in which the operator adds the running host again."""
    cluster.store.patch(NODES, NODE_3, {"spec": {"unschedulable": True}})
    cluster.advance_until(lambda: cluster.state and len(cluster.state.members) > 3)


def _delete_machine_and_wait(cluster):
    delete_old_machine(cluster)
    cluster.advance_until(lambda: cluster.api.is_up and not cluster.store.find(MACHINES, OLD_MACHINE))


def _create_bmc_secret(cluster, number):
    server = cluster.metal.add_server(NEW_HOST, f"masternode{number}")
    cluster.create_object(HOST_SECRETS, manifests.build_bmc_secret(server))


def _register_server(cluster):
    host = manifests.build_host(cluster.metal.servers[NEW_HOST], automatedCleaningMode="disabled")
    cluster.create_object(BARE_METAL_HOSTS, host)


def _register_unmanaged_host(cluster):
    cluster.create_object(BARE_METAL_HOSTS, manifests.build_unmanaged_host(NEW_HOST))


def _wait_for_host(cluster, state):
    def read_state():
        return text_at(cluster.store.find(BARE_METAL_HOSTS, NEW_HOST), "status", "provisioning", "state")

    cluster.advance_until(lambda: cluster.api.is_up and read_state() == state)


def _create_metal_machine(cluster):
    cluster.create_object(MACHINES, build_metal_machine(NEW_MACHINE, NEW_HOST))


def _link_host(cluster, number):
    host = cluster.hosts[f"masternode{number}"]
    hardware = manifests.build_hardware(host.name, host.address)
    cluster.store.patch(BARE_METAL_HOSTS, NEW_HOST, {"status": {"hardware": hardware}})


def _delete_machine(cluster, name):
    cluster.advance_until(lambda: cluster.api.is_up)
    cluster.delete_object(MACHINES, name)


def _move_manifest(cluster, name, pod, directory):
    cluster.hosts[name].files.move(MANIFESTS[pod], f"{directory}/{pod}-pod.yaml")


def _return_manifests(cluster, name, pods):
    for pod in pods:
        cluster.hosts[name].files.move(f"{MANIFEST_BACKUP}/{pod}-pod.yaml", MANIFESTS[pod])


def _move_data(cluster, name, target=MOVED_DATA[0]):
    """To /tmp, the documents move the whole directory."""
    files = cluster.hosts[name].files
    if target == MOVED_DATA[0]:
        files.move(LAYOUT.data, posixpath.dirname(target))
    else:
        files.move(DATA, target)


def _regenerate_data(cluster, name):
    members = tuple(
        Member(0xD0 + host.number, host.name, (host.peer_url,), (host.client_url,))
        for host in cluster.hosts.values()
    )
    state = cluster.etcd.last_saved_state.found_cluster("restore by hand", cluster_id=0xD0, members=members)
    host = cluster.hosts[name]
    state = replace(state, index=1, term=1, has_raft_snapshot=True)
    host.files[f"{REGENERATED}/member"] = MemberData(0xD0 + host.number, state, created=cluster.now)


def _install_regenerated_data(cluster, name):
    cluster.hosts[name].files.move(f"{REGENERATED}/member", DATA)


def _turn_guard_off(cluster):
    cluster.advance_until(lambda: cluster.api.is_up)
    cluster.set_quorum_guard(off=True)


def _turn_guard_on(cluster):
    cluster.advance_until(lambda: cluster.api.is_up)
    cluster.set_quorum_guard(off=False)


def _delete_secrets(cluster, count=None):
    for kind in list(CERTIFICATE_KINDS)[:count]:
        if cluster.store.find(SECRETS, name := f"etcd-{kind}-{NODE_3}"):
            cluster.store.delete(SECRETS, name)


def _approve_next_request(cluster):
    cluster.advance_until(lambda: cluster.api.is_up and by_hand.list_pending_requests(cluster))
    by_hand.approve_requests(cluster)


def _approve_remaining_requests(cluster):
    """The machine approver leaves those of a node whose name was in use before."""
    host = cluster.metal.servers[NEW_HOST].host
    cluster.advance_until(lambda: by_hand.approve_requests(cluster) or len(host.kubelet_certificates) == 2)


def _wait_for_all_voters(cluster):
    cluster.advance_until(lambda: truth.has_all_voters(cluster, 3))


def _remove_kubelet_certificates(cluster):
    cluster.hosts[NODE_2].kubelet_certificates.clear()


def _restart_kubelet(cluster, name):
    cluster.hosts[name].start_kubelet()


def _run_script(cluster, name, script, *arguments):
    shell = Shell(cluster, cluster.hosts[name])
    shell.environment["ETCD_ETCDCTL_RESTORE_ENABLE_BUMP"] = "true"
    assert shell.run((f"/usr/local/bin/{script}", *arguments)) == 0, shell.stdout


def _restore_backup(cluster):
    backup = {
        f"{BACKUP_DIRECTORY}/{name}": file
        for host in cluster.hosts.values()
        for path, file in host.files.items()
        if (name := posixpath.basename(path)).endswith((".db", ".tar.gz"))
    }
    cluster.hosts[NODE_1].files.update(backup)
    _run_script(cluster, NODE_1, "cluster-restore.sh", BACKUP_DIRECTORY)
    cluster.advance_until(lambda: cluster.api.is_up)


def _restore_quorum(cluster):
    _run_script(cluster, NODE_1, "quorum-restore.sh")
    cluster.advance_until(lambda: cluster.api.is_up)
