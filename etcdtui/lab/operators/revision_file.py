"""The simulated etcd-rev container. It records etcd's raft index, so that a restore can go beyond it."""

from __future__ import annotations

import contextlib
import json
import threading

from etcdtui.lab import paths as places
from etcdtui.lab.hosts.certificates import write_private
from etcdtui.lab.hosts.fleet import Fleet, Host
from etcdtui.lab.members import Monitor
from etcdtui.lab.metadata import now

FILE = f"{places.DATA}/revision.json"
INTERVAL = 5.0  # seconds; the real container uses a minute


def record_revisions(fleet: Fleet, monitor: Monitor, stopping: threading.Event) -> None:
    """Keep ``revision.json`` up to date on every host with that container, while any member responds."""
    while not stopping.wait(INTERVAL):
        with contextlib.suppress(OSError):
            _write(fleet, monitor)


def _write(fleet: Fleet, monitor: Monitor) -> None:
    found, cluster = {}, ""
    for host in fleet.hosts:
        if monitor.healthy(host.node.name):
            status = monitor.post(host.node.name, "/v3/maintenance/status", {})
            found[host.node.client_url] = int(status.get("raftIndex", 0))
            cluster = status.get("header", {}).get("cluster_id", "")
    if not found:
        return
    told = {"clusterId": cluster, "raftIndex": found, "maxRaftIndex": max(found.values())}
    text = json.dumps({**told, "created": now()})
    for host in fleet.hosts:
        if _runs(host):
            write_private(host.node.at(FILE), text.encode())


def _runs(host: Host) -> bool:
    if not host.ready or host.kubelet.pid is None or not host.node.at(f"{places.DATA}/member/wal").exists():
        return False
    return any(c.name == "etcd-rev" for c in host.kubelet.containers("etcd"))
