"""The faults of a member and its host, each with the cause that etcdtui should name."""

import json
from collections.abc import Callable
from dataclasses import dataclass, replace

from etcdtui.etcd.cluster_version import CLUSTER_VERSION_KEY
from etcdtui.lab.hosts.fleet import PowerState
from etcdtui.lab.metadata import format_timestamp
from etcdtui.lab.object_store import ETCDS, NODES
from etcdtui.model.cluster.platform import TimeSource
from etcdtui.model.diagnosis.causes import Cause
from etcdtui.openshift.operators import build_redeployment_patch
from tests.sim.api import CLUSTER_VERSIONS
from tests.sim.files import DATA, MANIFESTS
from tests.sim.operators import DAY

SETTLE_SECONDS = 120  # until the API and the operator have noticed a fault
CRASH_LINES = {
    Cause.PORT_TAKEN: "listen tcp 0.0.0.0:2380: bind: address already in use",
    Cause.OUT_OF_MEMORY: "fatal error: runtime: out of memory",
    Cause.FILESYSTEM_ERROR: "read member/snap/db: input/output error",
}


@dataclass(frozen=True)
class MemberFault:
    """``recoverable`` is whether the member can vote again with its data, or None if nobody can know."""

    cause: Cause
    apply: Callable  # gets the cluster and the host
    recoverable: bool | None = True


def _set(**attributes):
    return lambda cluster, host: vars(host).update(attributes)


def _stall(kind):
    return lambda cluster, host: setattr(host.etcd, "stall", kind)


def _damage(line):
    return lambda cluster, host: host.data and setattr(host.data, "damage", line)


def _crash(cause):
    return lambda cluster, host: setattr(host, "crash_lines", (*host.crash_lines, CRASH_LINES[cause]))


def _change_certificate(**changes):
    return lambda cluster, host: vars(host.certificates["serving"]).update(changes)


def _expire_certificate(days_left):
    return lambda cluster, host: setattr(
        host.certificates["serving"], "not_after", cluster.now + days_left * DAY
    )


def _stop(cluster, host):
    host.kubelet = "inactive"
    host.end_etcd(0)


def _move_manifest(cluster, host):
    host.files.move(MANIFESTS["etcd"], "/root/etcd-pod.yaml")


def _fill_disk(free_percent):
    return lambda cluster, host: setattr(
        host, "disk", replace(host.disk, free=min(host.disk.free, host.disk.total * free_percent // 100))
    )


def _skew_clock(cluster, host):
    host.clock_offset, host.time_source = 90.0, replace(host.time_source, offset=90.0)


def _wipe(cluster, host):
    host.files.remove(DATA)
    host.end_etcd(137)


MEMBER_FAULTS = {
    "none": MemberFault(Cause.HEALTHY, _set()),
    "stopped": MemberFault(Cause.PROCESS_EXITED, _stop),
    "manifest": MemberFault(Cause.MANIFEST_MISSING, _move_manifest),
    "frozen": MemberFault(Cause.FROZEN, _stall("frozen")),
    "hung": MemberFault(Cause.HUNG, _stall("hung")),
    "defragmenting": MemberFault(Cause.DEFRAGMENTING, _stall("defragmenting")),
    "disk full": MemberFault(Cause.DISK_FULL, _fill_disk(0)),
    "disk almost full": MemberFault(Cause.DISK_ALMOST_FULL, _fill_disk(6)),
    "expiring": MemberFault(Cause.CERTIFICATE_EXPIRING, _expire_certificate(3)),
    "expired": MemberFault(Cause.CERTIFICATE_EXPIRED, _expire_certificate(-1)),
    "untrusted": MemberFault(Cause.CERTIFICATE_UNTRUSTED, _change_certificate(is_trusted=False)),
    "wrong name": MemberFault(
        Cause.CERTIFICATE_NAME_MISMATCH, _change_certificate(is_trusted=False, has_wrong_name=True)
    ),
    "kubelet": MemberFault(Cause.KUBELET_STOPPED, _set(kubelet="inactive")),
    "clock": MemberFault(Cause.CLOCK_SKEW, _skew_clock),
    "chrony": MemberFault(Cause.NO_TIME_SERVER, _set(time_source=TimeSource())),
    "port": MemberFault(Cause.PORT_TAKEN, _crash(Cause.PORT_TAKEN)),
    "memory": MemberFault(Cause.OUT_OF_MEMORY, _crash(Cause.OUT_OF_MEMORY)),
    "file system": MemberFault(Cause.FILESYSTEM_ERROR, _crash(Cause.FILESYSTEM_ERROR), None),
    "panic": MemberFault(
        Cause.CRASH_LOOP, _damage("panic: runtime error: invalid memory address or nil pointer"), None
    ),
    "wal": MemberFault(Cause.DATA_DAMAGED, _damage("walpb: crc mismatch"), False),
    "wal missing": MemberFault(Cause.DATA_DAMAGED, _damage("wal: file not found"), False),
    "snap": MemberFault(Cause.DATA_DAMAGED, _damage("failed to recover v3 backend from snapshot"), False),
    "db": MemberFault(
        Cause.DATA_DAMAGED, _damage("panic: freepages: failed to get all reachable pages"), False
    ),
    "wiped": MemberFault(Cause.DATA_WIPED, _wipe, False),
    "diverged": MemberFault(Cause.DIVERGED, _damage("found data inconsistency with peers"), False),
    "removed": MemberFault(
        Cause.REMOVED, _damage("the member has been permanently removed from the cluster"), False
    ),
    "off": MemberFault(Cause.NODE_DOWN, lambda cluster, host: host.power_off(), None),
    "machine gone": MemberFault(
        Cause.MACHINE_GONE, lambda cluster, host: host.power_off(PowerState.DESTROYED), False
    ),
    "not mounted": MemberFault(Cause.NOT_MOUNTED, lambda cluster, host: host.unmount_data(), None),
}


API_SERVER_FAULTS = {
    "client certificate": Cause.API_ETCD_TLS,
    "CA bundle": Cause.API_ETCD_TLS,
    "serving certificate": Cause.API_CERTIFICATE_EXPIRED,
    "crash": Cause.API_CRASHING,
    "etcd port": Cause.API_NOT_READY,
}
MOVED_API_MANIFEST = "/root/kube-apiserver-pod.yaml"


@dataclass(frozen=True)
class SurroundingFault:
    """A fault beside which every member votes."""

    cause: Cause
    apply: Callable  # gets the cluster


def _on_all_hosts(apply):
    return lambda cluster: [apply(cluster, host) for host in cluster.hosts.values()]


def _move_api_manifest(cluster, host):
    host.files.move(MANIFESTS["kube-apiserver"], MOVED_API_MANIFEST)


def _detach_etcd(cluster):
    cluster.advance(60)  # so that the process is older than its successor
    cluster.get_host(3).detach_etcd()


SURROUNDING_FAULTS = {
    **{
        f"API {name}": SurroundingFault(cause, _on_all_hosts(_set(api_fault=name)))
        for name, cause in API_SERVER_FAULTS.items()
    },
    "API manifest": SurroundingFault(Cause.API_STOPPED, _on_all_hosts(_move_api_manifest)),
    "load balancer": SurroundingFault(
        Cause.API_LOAD_BALANCER, lambda cluster: setattr(cluster.api, "is_balancer_down", True)
    ),
    "route to API": SurroundingFault(
        Cause.API_UNREACHABLE, lambda cluster: setattr(cluster.api, "is_unreachable", True)
    ),
    "stray etcd": SurroundingFault(Cause.STRAY_PROCESS, _detach_etcd),
}


def inject(cluster, fault, *names, settle_seconds=SETTLE_SECONDS):
    """Give these hosts a fault of ``MEMBER_FAULTS``, and let it take effect."""
    for name in names:
        MEMBER_FAULTS[fault].apply(cluster, cluster.hosts[name])
    cluster.advance(settle_seconds)


def copy_manifest(cluster, name, pod="etcd"):
    """Somebody saves a copy beside the manifest. Return its path."""
    path = f"{MANIFESTS[pod]}.bak"
    cluster.hosts[name].files[path] = cluster.hosts[name].files[MANIFESTS[pod]]
    return path


def keep_restarting(cluster, name, exit_code, run_seconds=None):
    """The host's sound etcd is stopped again and again. Return once it votes after its third restart."""
    host = cluster.hosts[name]
    host.restart_exit_code, host.run_seconds = exit_code, run_seconds
    limit = 3600 + 3 * (run_seconds or 0)
    cluster.advance_until(lambda: host.etcd.attempt >= 3 and host.is_etcd_answering, limit)


def read_release(state):
    return json.loads(state.keys[CLUSTER_VERSION_KEY.decode()])["status"]["desired"]["version"]


def update_openshift(cluster, *, is_minor):
    """Record a finished update in ClusterVersion. The hosts' scripts and the operators stay as they are."""
    major, minor, patch = map(int, read_release(cluster.state).split("."))
    release = f"{major}.{minor + 1}.0" if is_minor else f"{major}.{minor}.{patch + 1}"
    stored = cluster.store.patch(CLUSTER_VERSIONS, "version", {"status": {"desired": {"version": release}}})
    cluster.put(CLUSTER_VERSION_KEY.decode(), json.dumps({key: stored[key] for key in ("spec", "status")}))
    return release


def start_node_update(cluster, name, state="Working"):
    """The machine config operator updates the node and never finishes. It has failed if "Degraded"."""
    values = {"state": state, "currentConfig": "old", "desiredConfig": "new"}
    annotations = {f"machineconfiguration.openshift.io/{key}": value for key, value in values.items()}
    cluster.store.patch(NODES, name, {"metadata": {"annotations": annotations}})


def lose_node_in_update(cluster, name, fault="off", settle_seconds=SETTLE_SECONDS):
    """The node is the first of an update of its pool, and does not return from the reboot."""
    cluster.start_pool_update(first=name)
    host = cluster.hosts[name]
    cluster.advance_until(lambda: not host.is_on)
    cluster.machine_config.cancel_boot(host)
    inject(cluster, fault, name, settle_seconds=settle_seconds)


def start_node_deletion(cluster, name):
    cluster.store.patch(NODES, name, {"metadata": {"deletionTimestamp": format_timestamp(cluster.now)}})


def start_rollout(cluster):
    """Force a redeployment of etcd, and wait until the operator has chosen its first node."""
    cluster.store.patch(ETCDS, "cluster", build_redeployment_patch("by somebody else"))
    cluster.advance_until(lambda: cluster.operators.rollout.target)
