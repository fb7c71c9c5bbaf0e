"""The simulated etcd-rev container. It records etcd's raft index, so that a restore can go beyond it.

Source: cluster-etcd-operator, ``trySaveRevision``, release-5.0. The real one also asks members that have no
quorum.
"""

import contextlib
import json
import threading

from etcdtui.lab import paths
from etcdtui.lab.hosts.certificates import write_private_file
from etcdtui.lab.hosts.fleet import Fleet, LabHost
from etcdtui.lab.members import LabMemberMonitor
from etcdtui.lab.metadata import format_now

REVISION_FILE = f"{paths.DATA_DIR}/revision.json"
UPDATE_INTERVAL = 5.0  # seconds; the real container uses 10


def record_revisions(fleet: Fleet, monitor: LabMemberMonitor, stopping: threading.Event) -> None:
    """Keep ``revision.json`` up to date on every host with that container, while any member responds."""
    while not stopping.wait(UPDATE_INTERVAL):
        with contextlib.suppress(OSError):
            _write_revision_files(fleet, monitor)


def _write_revision_files(fleet: Fleet, monitor: LabMemberMonitor) -> None:
    """Collect the raft indexes of the healthy members, and write them on each host that runs etcd-rev."""
    raft_indexes: dict[str, int] = {}
    cluster_id = ""
    for host in fleet.hosts:
        if monitor.is_healthy(host.node.name):
            status = monitor.post(host.node.name, "/v3/maintenance/status", {})
            raft_indexes[host.node.client_url] = int(status.get("raftIndex", 0))
            cluster_id = status.get("header", {}).get("cluster_id", "")
    if not raft_indexes:
        return
    record = {"clusterId": cluster_id, "raftIndex": raft_indexes, "maxRaftIndex": max(raft_indexes.values())}
    text = json.dumps({**record, "created": format_now()})
    for host in fleet.hosts:
        if _is_recorder_running(host):
            write_private_file(host.node.local_path(REVISION_FILE), text.encode())


def _is_recorder_running(host: LabHost) -> bool:
    if (
        not host.is_ready
        or host.kubelet.pid is None
        or not host.node.local_path(f"{paths.DATA_DIR}/member/wal").exists()
    ):
        return False
    return any(container.name == "etcd-rev" for container in host.kubelet.list_containers("etcd"))
