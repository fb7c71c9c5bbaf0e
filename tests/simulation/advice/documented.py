"""The steps of the manual procedures in OpenShift's documentation, by what has happened after each."""

from __future__ import annotations

import posixpath
from functools import partial

from etcdtui.lab.object_store import ETCDS, MACHINES, NODES, SECRETS
from etcdtui.lab.paths import CERTIFICATE_KINDS
from tests.sim.cluster import NODE_1, NODE_2, NODE_3
from tests.sim.faults import inject
from tests.sim.files import DATA, MANIFESTS, OLD_DATA_DIRECTORY, STATIC_PODS
from tests.sim.shell import Shell
from tests.simulation import by_hand, truth

BACKUP_DIRECTORY = "/home/core/by-hand"


def list_steps_with_host_kept():
    return {
        "failed": lambda cluster: inject(cluster, "wal", NODE_3),
        "manifest-moved": lambda cluster: _move_manifests(cluster, NODE_3, ("etcd",)),
        "data-moved": lambda cluster: _move_data(cluster, NODE_3),
        **_list_removal_steps(),
        "redeployed": lambda cluster: by_hand.redeploy(cluster, ETCDS),
        "guard-on": lambda cluster: cluster.set_quorum_guard(off=False),
    }


def list_steps_with_machine_lost():
    return {
        "failed": lambda cluster: inject(cluster, "machine gone", NODE_3),
        **_list_removal_steps(),
        "node-deleted": lambda cluster: cluster.delete_object(NODES, NODE_3),
        "machine-deleted": lambda cluster: cluster.delete_object(MACHINES, "prod-master-2"),
        "host-ordered": by_hand.provide_host,
        "client-approved": _approve_next_request,
        "server-approved": _approve_next_request,
        "joined": _wait_for_all_voters,
    }


def _list_removal_steps():
    return {
        "member-removed": lambda cluster: cluster.remove_member(NODE_3),
        "guard-off": _turn_guard_off,
        "secrets-deleted": _delete_secrets,
    }


def list_restore_steps(fault):
    """Before 4.18. The two other members have the fault."""
    steps = {"failed": lambda cluster: inject(cluster, fault, NODE_2, NODE_3)}
    for number, name in ((2, NODE_2), (3, NODE_3)):
        steps[f"etcd-{number}-stopped"] = partial(_move_manifests, name=name, pods=STATIC_PODS[:1])
        steps[f"pods-{number}-stopped"] = partial(_move_manifests, name=name, pods=STATIC_PODS[1:])
        steps[f"data-{number}-moved"] = partial(_move_data, name=name)
    steps |= {
        "restored": _restore_backup,
        "kubelets-restarted": _restart_kubelets,
        "guard-off": _turn_guard_off,
        "redeployed": lambda cluster: by_hand.redeploy(cluster, ETCDS),
        "joined": _wait_for_all_voters,
        "guard-on": lambda cluster: cluster.set_quorum_guard(off=False),
    }
    for pod in STATIC_PODS[1:]:
        steps[f"{pod}-redeployed"] = partial(by_hand.redeploy, resource=by_hand.OPERATOR_BY_POD[pod])
    return steps


def list_etcd_restore_steps(fault):
    """From 4.18, when only etcd is stopped."""
    steps = {"failed": lambda cluster: inject(cluster, fault, NODE_2, NODE_3)}
    for number, name in ((3, NODE_3), (2, NODE_2), (1, NODE_1)):
        steps[f"etcd-{number}-stopped"] = partial(_run_script, name=name, script="disable-etcd.sh")
    return steps | {"restored": _restore_backup, "guard-off": _turn_guard_off, "joined": _wait_for_all_voters}


def list_quorum_restore_steps():
    steps = {
        "failed": lambda cluster: inject(cluster, "machine gone", NODE_2, NODE_3),
        "restored": _restore_quorum,
    }
    for number, name in ((2, NODE_2), (3, NODE_3)):
        steps[f"node-{number}-deleted"] = partial(by_hand.delete_node, name=name)
        steps[f"host-{number}-ordered"] = by_hand.provide_host
        steps[f"client-{number}-approved"] = steps[f"server-{number}-approved"] = _approve_next_request
    return steps


def _move_manifests(cluster, name, pods):
    for pod in pods:
        cluster.hosts[name].files.move(MANIFESTS[pod], f"{OLD_DATA_DIRECTORY}/{pod}-pod.yaml")


def _move_data(cluster, name):
    cluster.hosts[name].files.move(DATA, "/tmp/etcd/member")


def _turn_guard_off(cluster):
    cluster.set_quorum_guard(off=True)


def _delete_secrets(cluster):
    for kind in CERTIFICATE_KINDS:
        cluster.store.delete(SECRETS, f"etcd-{kind}-{NODE_3}")


def _approve_next_request(cluster):
    cluster.advance_until(lambda: cluster.api.is_up and by_hand.list_pending_requests(cluster))
    by_hand.approve_requests(cluster)


def _wait_for_all_voters(cluster):
    cluster.advance_until(lambda: truth.has_all_voters(cluster, 3))


def _restart_kubelets(cluster):
    for host in truth.list_live_hosts(cluster):
        host.start_kubelet()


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
