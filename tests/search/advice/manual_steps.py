"""What the user does for a manual step. It cures only the fault that its problem and its node name."""

import json
import posixpath
import re
import shlex
from fnmatch import fnmatch
from functools import partial

from etcdtui.lab.hosts.fleet import PowerState
from etcdtui.lab.object_store import BARE_METAL_HOSTS, ETCDS, MACHINES, NODES, POOLS
from etcdtui.model.diagnosis.causes import Cause, Trait, list_causes
from etcdtui.model.findings.codes import FindingCode
from tests.search import by_hand, truth
from tests.search.advice import judge
from tests.sim.etcd import EtcdError
from tests.sim.faults import API_SERVER_FAULTS, CRASH_LINES
from tests.sim.files import DATA, MANIFESTS
from tests.sim.naming import list_node_names
from tests.sim.operators import DAY


class Impossible(Exception):
    """The fault is there, but nobody can cure it in this way."""


def take_manual_step(cluster, step):
    """Return whether there was anything to do. Raises Impossible, or EtcdError if etcd rejects a change."""
    if cure := _CLUSTER_CURES.get(step.problem):
        return bool(cure(cluster, step))
    if step.command.startswith("etcdctl member remove "):  # whatever the member's own problem is
        return _remove_member(cluster, None, step)
    host, cure = cluster.hosts.get(step.node), _HOST_CURES.get(step.problem)
    if host is None or cure is None or (host.power is PowerState.OFF and cure is not _power_on):
        return False
    return bool(cure(cluster, host, step))


# -- On one host


def _power_on(cluster, host, step):
    if host.power is PowerState.DESTROYED or (step.fallback and _is_kept_off(cluster, host)):
        raise Impossible
    if was_off := not host.is_on:
        host.power_on()
    return was_off


def _is_kept_off(cluster, host):
    """Metal3 switches a server off again for as long as its BareMetalHost is not online."""
    server = cluster.metal.find_server(host.name)
    document = server and cluster.store.find(BARE_METAL_HOSTS, server.name)
    return bool(document) and not document["spec"]["online"]


def _mount_disk(cluster, host, step):
    if was_unmounted := host.unmounted_files is not None:
        host.mount_data()
    return was_unmounted


def _end_crashes(cluster, host, step):
    before = host.crash_lines
    host.crash_lines = tuple(line for line in before if line != CRASH_LINES[step.problem])
    return host.crash_lines != before


def _investigate_crash(cluster, host, step):
    """A log tells the user only that nothing can be done about a panic over the member's data."""
    if host.data and host.data.damage.startswith("panic: runtime error"):
        raise Impossible
    if was_restarting := host.restart_exit_code is not None:
        host.restart_exit_code = None
    return was_restarting


def _free_disk(cluster, host, step):
    if was_short := Cause.DISK_ALMOST_FULL in truth.list_host_faults(cluster, host):
        by_hand.free_disk_space(host)
    return was_short


def _restart_kubelet(cluster, host, step):
    if "delete its old Node" in step.message and not cluster.nodes.is_registered(host):
        cluster.delete_object(NODES, host.name)
    if is_needed := host.kubelet != "active" or (
        bool(host.kubelet_certificates) and cluster.store.find(NODES, host.name) is None
    ):
        host.start_kubelet()
    return is_needed


def _issue_certificates(cluster, host, step):
    if is_needed := step.problem in truth.list_host_faults(cluster, host):
        for certificate in host.certificates.values():
            vars(certificate).update(
                not_after=cluster.now + 1000 * DAY, is_trusted=True, has_wrong_name=False
            )
    return is_needed


def _stop_diverged_member(cluster, host, step):
    """Stop it, move its data away and disarm its alarm. Every other alarm returns at once."""
    quorum = _get_quorum(cluster)
    if (step.member_id, "CORRUPT") not in quorum.state.alarms:
        return False
    if truth.read_facts(cluster).needs_vote_of(host.name):
        judge.check_restore(cluster)
    host.files.move(MANIFESTS["etcd"], "/root/etcd-pod.yaml")
    host.files.move(DATA, "/home/core/member")
    quorum.commit(
        alarms=tuple(alarm for alarm in quorum.state.alarms if alarm != (step.member_id, "CORRUPT"))
    )
    return True


def _correct_peer_url(cluster, host, step):
    quorum, url = _get_quorum(cluster), shlex.split(step.command)[-1].removeprefix("--peer-urls=")
    if is_wrong := quorum.state.find_member(step.member_id).peer_urls != (host.peer_url,):
        quorum.update_member(step.member_id, peer_urls=(url,))
    return is_wrong


def _remove_member(cluster, host, step):
    _get_quorum(cluster).remove_member(int(step.command.rpartition("member remove ")[2], 16))
    return True


def _choose_retirement(cluster, host, step):
    """Every such node here is a leftover, so the user takes the step's other way."""
    if step.fallback is not None:
        raise Impossible
    return False


def _end_stray_process(cluster, host, step):
    if is_stray := host.has_stray_etcd:
        assert not truth.read_facts(cluster).needs_vote_of(host.name), "ending it costs quorum"
        host.end_etcd(0)
    return is_stray


def _end_slowness(cluster, host, step):
    was_slow, host.is_slow = host.is_slow, False
    return was_slow


def _repair_storage(cluster, host, step):
    """A defragmentation that had stalled on it then ends."""
    if is_stalled := host.etcd is not None and host.etcd.stall == "defragmenting":
        host.etcd.stall = ""
    return is_stalled


def _retire_host(cluster, host, step):
    has_successor = host.name not in cluster.voting_hosts and truth.has_all_voters(cluster, 3)
    if is_retired := has_successor and "drain it and power it off" in step.message:
        host.power_off()
    return is_retired


def _move_files(cluster, host, step):
    """The user knows only the paths in the step's command."""
    commands = [shlex.split(command) for command in step.command.split(" && ")]
    moves = [command[-2:] for command in commands if command[:2] == ["sudo", "mv"]]
    return bool(moves) and all(
        host.files.move(source, target + posixpath.basename(source) if target.endswith("/") else target)
        for source, target in moves
    )


_HOST_CURES = {
    **dict.fromkeys((Cause.MANIFEST_COPY, Cause.DATA_MOVED, Cause.RESTORE_BY_HAND), _move_files),
    Cause.NO_MEMBER: _retire_host,
    Cause.SLOW: _end_slowness,
    Cause.SLOW_DISK: _repair_storage,
    Cause.STRAY_PROCESS: _end_stray_process,
    Cause.MACHINE_MISSING: _choose_retirement,
    **dict.fromkeys((Cause.NODE_DOWN, Cause.UNSTARTED), _power_on),
    Cause.NOT_MOUNTED: _mount_disk,
    **dict.fromkeys((Cause.CRASH_LOOP, Cause.ETCD_BUG), _investigate_crash),
    Cause.DIVERGED: _stop_diverged_member,
    Cause.WRONG_PEER_URL: _correct_peer_url,
    **dict.fromkeys(CRASH_LINES, _end_crashes),
    **dict.fromkeys((Cause.DISK_FULL, Cause.DISK_ALMOST_FULL), _free_disk),
    **dict.fromkeys((Cause.KUBELET_STOPPED, Cause.KUBELET_FAILING), _restart_kubelet),
    FindingCode.NODE_NOT_READY: lambda cluster, host, step: (
        "kubelet" in step.message and _restart_kubelet(cluster, host, step)
    ),
    **dict.fromkeys(list_causes(Trait.CERTIFICATE), _issue_certificates),
}


# -- Through etcd or the API


def _get_quorum(cluster):
    if cluster.state is None:
        raise EtcdError("etcdserver: request timed out")
    return cluster.etcd.quorum


def _free_database(cluster, step):
    """Disarming clears every alarm, but that of a member that still differs returns."""
    quorum = _get_quorum(cluster)
    other_alarms = tuple(alarm for alarm in quorum.state.alarms if alarm[1] != "NOSPACE")
    if is_full := other_alarms != quorum.state.alarms:
        by_hand.free_database_space(cluster)
        quorum.commit(alarms=other_alarms)
    return is_full


def _turn_guard_off(cluster, step):
    if is_needed := not cluster.is_guard_off and not truth.has_all_voters(cluster, 3):
        cluster.set_quorum_guard(off=True)
    return is_needed


def _turn_guard_on(cluster, step):
    if was_off := cluster.is_guard_off:
        cluster.set_quorum_guard(off=False)
    return was_off


def _patch_pool(cluster, step):
    _, _, name, *_, patch = shlex.split(step.command)
    before = cluster.store.find(POOLS, name.partition("/")[2])
    return cluster.store.patch(POOLS, before["metadata"]["name"], json.loads(patch)) != before


def _redeploy(cluster, step):
    """Redeploy the pod whose operator the command names."""
    for pod, resource in by_hand.OPERATOR_BY_POD.items():
        is_missing = any(MANIFESTS[pod] not in host.files for host in truth.list_live_hosts(cluster))
        if is_missing and pod.replace("-", "") in step.command.split():
            by_hand.redeploy(cluster, resource)
            return True
    return False


def _repair_installer(cluster, step):
    """The step must name the host, and say that its error has to be fixed before the new revision."""
    host = cluster.hosts.get(step.node)
    if not (host and host.installer_failures and "Fix the error" in step.message):
        return False
    host.installer_failures = 0
    if "forceRedeploymentReason" in step.command:
        by_hand.redeploy(cluster, ETCDS)
    return True


def _unblock_machine_set(cluster, step):
    if "Restart the kubelet" in step.message:
        host = cluster.hosts[step.node]
        return host.is_on and _restart_kubelet(cluster, host, step)
    host, name = cluster.hosts.get(step.node), step.command.rpartition(" ")[2]
    if is_needed := not (host and host.is_on) and cluster.store.find(MACHINES, name) is not None:
        cluster.delete_object(MACHINES, name)
    return is_needed


def _link_machine(cluster, step):
    _, _, _, _, _, name, *_, patch = shlex.split(step.command)
    if is_needed := not cluster.store.find(MACHINES, name)["status"].get("nodeRef"):
        cluster.store.patch(MACHINES, name, json.loads(patch))
    return is_needed


def _promote_learner(cluster, step):
    if is_advised := "member promote" in step.command:
        _get_quorum(cluster).promote_member(step.member_id)
    return is_advised


def _approve_requests(cluster, step):
    pending = by_hand.list_pending_requests(cluster)
    by_hand.approve_requests(cluster)
    return pending


def _power_on_all(cluster, step):
    return [host for host in cluster.hosts.values() if _power_on(cluster, host, step)]


def _stop_other_cluster(cluster, step):
    """The cluster with quorum is the one to keep."""
    origin = _get_quorum(cluster).state.origin
    names = [name for name, other in cluster.running_origins.items() if other != origin]
    for name in names:
        cluster.hosts[name].power_off(PowerState.DESTROYED)
    return names


def _restart_api_servers(cluster, step):
    if is_stale := bool(cluster.api.stale_cache_count):
        by_hand.restart_api_servers(cluster)
    return is_stale


def _list_named_hosts(cluster, step):
    hosts = truth.list_live_hosts(cluster)
    return [host for host in hosts if "On each host" in step.message or host.name in step.message]


def _repair_api_servers(cluster, step):
    hosts = [
        h for h in _list_named_hosts(cluster, step) if API_SERVER_FAULTS.get(h.api_fault) == step.problem
    ]
    for host in hosts:
        host.api_fault = ""
    return hosts


def _return_api_manifests(cluster, step):
    return [host for host in _list_named_hosts(cluster, step) if _return_api_manifest(host, step.command)]


def _return_api_manifest(host, command):
    """The user knows only the files that the step's command finds."""
    if not command.startswith("sudo find "):
        return False
    _, _, *directories, _, pattern, _, _, excluded = shlex.split(command)
    found = [
        path
        for path in host.files
        if path.startswith(tuple(directories)) and not fnmatch(path, excluded)
        if fnmatch(posixpath.basename(path), pattern)
    ]
    return any(host.files.move(path, MANIFESTS["kube-apiserver"]) for path in sorted(found, reverse=True))


def _clear_api_fault(name, cluster, step):
    was_set = getattr(cluster.api, name)
    setattr(cluster.api, name, False)
    return was_set


def _power_off_old_members(cluster, step):
    """Or keep the old cluster, if the user is to decide."""
    if "Decide which cluster" in step.message:
        origin = _get_quorum(cluster).state.origin
        others = [h for h in truth.list_live_hosts(cluster) if h.data and h.data.state.origin != origin]
        return [host.files.move(DATA, "/var/lib/other-etcd-cluster") for host in others]
    named = re.match(r"Power off (.+?) before", step.message)
    hosts = [cluster.hosts[name] for name in list_node_names(named[1])] if named else []
    running = [host for host in hosts if host.is_on]
    for host in running:
        host.power_off()
    return bool(running)


_CLUSTER_CURES = {
    FindingCode.OLD_CLUSTER_RUNS: _power_off_old_members,
    **dict.fromkeys(API_SERVER_FAULTS.values(), _repair_api_servers),
    Cause.API_STOPPED: _return_api_manifests,
    Cause.API_LOAD_BALANCER: partial(_clear_api_fault, "is_balancer_down"),
    Cause.API_UNREACHABLE: partial(_clear_api_fault, "is_unreachable"),
    Cause.API_STALE: _restart_api_servers,
    FindingCode.CLUSTER_IDS_DIFFER: _stop_other_cluster,
    FindingCode.NO_HOST_REACHABLE: _power_on_all,
    Cause.CSR_PENDING: _approve_requests,
    Cause.QUOTA: _free_database,
    Cause.CATCHING_UP: _promote_learner,
    Cause.GUARD_BLOCKS: _turn_guard_off,
    FindingCode.QUORUM_GUARD_OFF: _turn_guard_on,
    Cause.POD_MISSING: _redeploy,
    **dict.fromkeys((FindingCode.UPDATE_NEEDS_VOTE, FindingCode.POOL_PAUSED), _patch_pool),
    FindingCode.ROLLOUT_STUCK: _repair_installer,
    FindingCode.MACHINE_SET_STUCK: _unblock_machine_set,
    FindingCode.MACHINE_UNLINKED: _link_machine,
}
