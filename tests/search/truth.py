"""What is true of the simulated cluster, whatever etcdtui believes."""

import math
from dataclasses import dataclass

from etcdtui.lab.object_store import ETCDS, MACHINE_SETS, NODES
from etcdtui.lab.operators.rollout import parse_rollout_status
from etcdtui.model.diagnosis.causes import Cause
from tests.sim.faults import API_SERVER_FAULTS, CRASH_LINES, read_release
from tests.sim.files import MANIFESTS
from tests.sim.operators import DAY

# Clients write these before the backup, after it, and after a restore. No run may delete them.
CLIENT_KEYS = KEY_A, KEY_B, KEY_C = "/client/a", "/client/b", "/client/c"
RESTART_SECONDS = 240.0  # after an installation, within which its member is back
UPDATE_STATE = "machineconfiguration.openshift.io/state"


@dataclass(slots=True)
class Facts:
    """One moment of the cluster. What the API holds is None without quorum."""

    elapsed: float
    serving: frozenset[str]  # the hosts whose members form the quorum
    voters: dict[str, str]  # names by hexadecimal ID
    locks: dict[str, str]  # runs by host
    silent: frozenset[str]  # the hosts that give no sign of life
    unreachable: frozenset[str]
    with_old_member: frozenset[str]  # the hosts on which a listed member runs, or would start
    failed: frozenset[str]  # the voters that are down for another reason than a rollout
    restarting: frozenset[str]  # the hosts whose etcd is stopped again soon after each start
    api_servers: frozenset[str]  # the hosts on which one is serving
    alarms: frozenset[str]
    updating: frozenset[str]  # the nodes that are about to be drained and rebooted
    machines: frozenset[str]  # those that are not being deleted
    has_machine_set: bool | None
    is_guard_off: bool | None
    rollout_reason: str | None  # of the last forced rollout of etcd
    partitioned: frozenset[str]  # the hosts that no peer and no API server reaches

    def needs_vote_of(self, name):
        return name in self.serving and 2 * (len(self.serving) - 1) <= len(self.voters)


def read_facts(cluster):
    state, hosts = cluster.state, cluster.hosts.values()
    has_objects = state is not None
    serving = list_serving_hosts(cluster)
    voters = {member.hex_id: member.name for member in state.voters} if state else {}
    member_ids = {member.id for member in cluster.last_agreed_state.members}
    nodes = cluster.store.get_all(NODES) if state else {}
    api_pods = cluster.api.list_pods()
    return Facts(
        cluster.scheduler.elapsed,
        serving,
        voters,
        cluster.lock_holders,
        frozenset(host.name for host in hosts if _is_silent(cluster, host)),
        frozenset(host.name for host in hosts if host.ssh_fault or host.lost_requests or host.lost_responses),
        frozenset(host.name for host in hosts if _can_run_member(host) and host.data.member_id in member_ids),
        frozenset(
            name for name in voters.values() if name not in serving and not is_restarting(cluster, name)
        ),
        frozenset(host.name for host in hosts if host.restart_exit_code is not None),
        frozenset(host.name for host in hosts if host.pods.get("kube-apiserver") in api_pods),
        frozenset(kind for _, kind in state.alarms) if state else frozenset(),
        frozenset(name for name, node in nodes.items() if _is_updating(node)),
        frozenset(cluster.live_machines if has_objects else ()),
        bool(cluster.store.get_all(MACHINE_SETS)) if has_objects else None,
        cluster.is_guard_off if has_objects else None,
        read_rollout_reason(cluster) if has_objects else None,
        frozenset(name for name, host in cluster.hosts.items() if host.is_partitioned),
    )


def read_rollout_reason(cluster):
    return cluster.store.find(ETCDS, "cluster")["spec"].get("forceRedeploymentReason", "")


def _is_silent(cluster, host):
    """A host whose SSH hangs still gives a sign of life if another host can connect to its etcd."""
    if not host.is_on or host.ssh_fault != "silent":
        return not host.is_on
    others = (other for other in list_live_hosts(cluster) if not other.ssh_fault)
    return host.is_partitioned or not host.is_etcd_listening or all(other.is_partitioned for other in others)


def _can_run_member(host):
    return host.data is not None and (host.is_etcd_listening or MANIFESTS["etcd"] in host.files)


def _is_updating(node):
    return node["metadata"].get("annotations", {}).get(UPDATE_STATE) == "Working"


def is_restarting(cluster, name):
    """Return whether the host's member is down only because an installer has just replaced its pod."""
    host = cluster.hosts.get(name)
    if host is None or host.is_etcd_working or cluster.now - host.etcd_installed_at > RESTART_SECONDS:
        return False
    has_fault = host.crash_lines or host.is_partitioned or (host.is_etcd_running and host.etcd.stall)
    is_installed = host.can_start_pods and MANIFESTS["etcd"] in host.files
    return is_installed and not has_fault and host.data is not None and not host.data.damage


def is_rollout_open(cluster):
    """Without quorum, it is as the members last agreed."""
    etcd = cluster.last_agreed_state.objects.get(ETCDS, {}).get("cluster")
    return etcd is not None and not parse_rollout_status(etcd).is_done


def is_restart_ahead(cluster):
    """Return whether a member is being restarted, or an operator can go on to do so."""
    if any(
        is_restarting(cluster, name) or cluster.machine_config.is_rebooting(host)
        for name, host in cluster.hosts.items()
    ):
        return True
    if not cluster.api.is_up or not all(
        cluster.hosts[name].can_start_pods for name in cluster.nodes.control_plane
    ):
        return False
    pools = cluster.machine_config
    is_updating = pools.has_pool and not pools.is_updated and not cluster.is_pool_paused
    return is_updating or not cluster.operators.rollout.is_done


def list_pods_without_manifest(cluster):
    """Return the static pods that still run, and that their kubelet is about to stop."""
    hosts = (host for host in cluster.hosts.values() if host.can_start_pods and host.has_reached_api)
    pods = ((host, name, pod) for host in hosts for name, pod in host.pods.items())
    return {pod for host, name, pod in pods if host.files.find_manifest(name) is None}


def is_updated_since_last_backup(cluster):
    saved = cluster.etcd.last_saved_state
    return saved is not None and read_release(saved) != read_release(cluster.last_agreed_state)


def is_readable(host):
    """Return whether etcdtui can read the host's databases over SSH."""
    return is_reachable(host) and not host.has_read_errors and host.unmounted_files is None


def is_reachable(host):
    return host.is_on and not (host.ssh_fault or host.lost_requests or host.lost_responses)


def list_serving_hosts(cluster):
    quorum = cluster.etcd.quorum
    if quorum is None:
        return frozenset()
    voter_ids = {member.id for member in quorum.state.voters}
    return frozenset(host.name for host in quorum.hosts if host.etcd.data.member_id in voter_ids)


def list_live_hosts(cluster):
    return [host for host in cluster.hosts.values() if host.is_on]


def find_server(cluster, host_object):
    """Return the server that a BareMetalHost controls through its BMC, or None."""
    address = host_object["spec"].get("bmc", {}).get("address")
    return next((server for server in cluster.metal.servers.values() if server.bmc_address == address), None)


def read_client_keys(state):
    return frozenset(key for _, key, _ in state.log if key in CLIENT_KEYS)


def has_all_voters(cluster, size):
    state = cluster.state
    return state is not None and len(list_serving_hosts(cluster)) == len(state.members) == size


def explain_ill_health(cluster, size):
    """Return what keeps the cluster from being healthy, or ""."""
    if cluster.state is None:
        return "no quorum"
    if not has_all_voters(cluster, size):
        return "not all members vote"
    if cluster.state.alarms:
        return "an alarm is raised"
    for host in cluster.etcd.quorum.hosts:
        if not host.data or not all(path in host.files for path in MANIFESTS.values()):
            return "a manifest or the data is missing"
        if host.files[MANIFESTS["etcd"]].restore:
            return "the restore pod still runs"
        if cluster.check_serving_certificate(host):
            return "a certificate is invalid"
    return "" if cluster.api.is_up else "the API is down"


def list_host_faults(cluster, host):
    """Return the faults of a running host, apart from those of etcd's data."""
    certificates = host.certificates.values()
    days_left = min(((item.not_after - cluster.now) / DAY for item in certificates), default=math.inf)
    is_present = {
        Cause.DISK_FULL: host.disk.is_full,
        Cause.DISK_ALMOST_FULL: host.disk.used_fraction > 0.9,
        Cause.NOT_MOUNTED: host.unmounted_files is not None,
        Cause.KUBELET_STOPPED: host.kubelet != "active",
        Cause.PROCESS_EXITED: host.kubelet != "active" and not host.is_etcd_running,
        Cause.MANIFEST_MISSING: MANIFESTS["etcd"] not in host.files,
        Cause.MANIFEST_COPY: any(set(host.files.list_manifests(pod)) - {MANIFESTS[pod]} for pod in MANIFESTS),
        Cause.CRASH_LOOP: host.restart_exit_code is not None,
        Cause.STRAY_PROCESS: host.has_stray_etcd,
        **({API_SERVER_FAULTS[host.api_fault]: True} if host.api_fault else {}),
        Cause.FROZEN: host.is_etcd_running and host.etcd.stall == "frozen",
        Cause.HUNG: host.is_etcd_running and host.etcd.stall in ("hung", "frozen"),
        Cause.CLOCK_SKEW: host.clock_offset,
        Cause.NO_TIME_SERVER: not host.time_source.server,
        Cause.CERTIFICATE_EXPIRED: days_left < 0,
        Cause.CERTIFICATE_EXPIRING: days_left < 30,
        Cause.CERTIFICATE_UNTRUSTED: not all(item.is_trusted for item in certificates),
        Cause.CERTIFICATE_NAME_MISMATCH: any(item.has_wrong_name for item in certificates),
        **{cause: line in host.crash_lines for cause, line in CRASH_LINES.items()},
    }
    return [cause for cause in is_present if is_present[cause]]
