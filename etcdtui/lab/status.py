"""The ``status`` action, which reports what is running in a lab and which actions were run on it."""

from __future__ import annotations

import contextlib
import json
from dataclasses import asdict
from typing import Any

from etcdtui.lab import paths as places
from etcdtui.lab.action_registry import On, action
from etcdtui.lab.faults.troubles import mark, old_data
from etcdtui.lab.hosts.fleet import Host
from etcdtui.lab.members import Member
from etcdtui.lab.object_store import operator_resource
from etcdtui.lab.operators import quorum_guard as guard
from etcdtui.lab.operators.control_plane import OTHERS
from etcdtui.lab.supervisor import Supervisor


@action("status", On.LAB, looks=True)
def status(lab: Supervisor) -> str:
    """Print the state of the lab and the actions run so far, as JSON."""
    known = {node.name for node in lab.operator.plan().nodes}
    told = {
        "directory": str(lab.plan.directory),
        "etcd": lab.plan.version,
        "api": "up" if lab.api.up else "down",
        "progressing": lab.operator.progressing,
        "members": [_member(lab, member) for member in lab.monitor.members()],
        "alarms": _alarms(lab),
        "guard": _guard(lab),
        "runaway": lab.runaway is not None,
        "orders": [asdict(order) for order in lab.orders],
        "revisions": {name: lab.operator.read_rollout(name).message for name in ("etcds", *OTHERS)},
        "nodes": {h.node.name: _host(lab, h) | {"node": h.node.name in known} for h in lab.fleet.hosts},
    }
    return json.dumps(told, indent=2)


def _host(lab: Supervisor, host: Host) -> dict[str, Any]:
    node, server = host.node, host.ssh
    folder = node.at(places.LAB_MARKS)
    if not old_data(host).exists():  # the user deleted it, as on a real host
        mark(node, "disk-full").unlink(missing_ok=True)
    if lab.monitor.healthy(node.name):
        etcd_state = "healthy"
    else:
        etcd_state = lab.monitor.seen(node.name).error or "no answer"
    ssh_state = server.kind if server.running else "stopped"
    return {
        "power": host.power.value,
        "ready": host.ready,
        "etcd": etcd_state,
        "pid": host.kubelet.pid,
        "held_stopped": host.kubelet.held,
        "slow": host.slowness.on,
        "clock_off": node.at(f"{places.BIN}/date").exists(),
        "ssh": "frozen" if server.frozen else ssh_state,
        "marks": sorted(path.name for path in folder.iterdir()) if folder.is_dir() else [],
        "client_port": node.client,
        "ssh_port": node.ssh,
    }


def _member(lab: Supervisor, member: Member) -> dict[str, Any]:
    return asdict(member) | {"healthy": lab.monitor.well(member)}


def _guard(lab: Supervisor) -> str:
    found = lab.store.find(operator_resource("etcds"), "cluster")
    return "off" if found and guard.overridden(found.get("spec", {})) else "on"


def _alarms(lab: Supervisor) -> list[str] | None:
    """Return the active alarms, or None if no member could be queried."""
    for name in [member.name for member in lab.monitor.members() if lab.monitor.healthy(member.name)]:
        with contextlib.suppress(OSError):
            told = lab.monitor.post(name, "/v3/maintenance/alarm", {"action": "GET"})
            return [str(alarm.get("alarm")) for alarm in told.get("alarms", [])]
    return None
