"""The ``status`` action, which reports what is running in a lab and which actions were run on it."""

import contextlib
import json
from dataclasses import asdict
from typing import Any

from etcdtui.lab import paths
from etcdtui.lab.action_registry import ActionTarget, register_action
from etcdtui.lab.faults.minor_faults import get_marker_path, get_old_data_path
from etcdtui.lab.hosts.fleet import LabHost
from etcdtui.lab.members import LabMember
from etcdtui.lab.object_store import qualify_operator_resource
from etcdtui.lab.operators import quorum_guard
from etcdtui.lab.operators.control_plane import OTHER_OPERATOR_PODS
from etcdtui.lab.supervisor import LabSupervisor


@register_action("status", ActionTarget.LAB, read_only=True)
def report_status(lab: LabSupervisor) -> str:
    """Print the state of the lab and the actions run so far, as JSON."""
    node_names = {node.name for node in lab.operator.get_layout().nodes}
    report = {
        "directory": str(lab.layout.directory),
        "etcd": lab.layout.etcd_version,
        "api": "up" if lab.api.is_running else "down",
        "progressing": lab.operator.progressing,
        "members": [_build_member_status(lab, member) for member in lab.monitor.list_members()],
        "alarms": _read_alarms(lab),
        "guard": _get_quorum_guard_state(lab),
        "runaway": lab.runaway is not None,
        "orders": [asdict(logged_action) for logged_action in lab.action_log],
        "revisions": {
            name: lab.operator.read_rollout(name).message for name in ("etcds", *OTHER_OPERATOR_PODS)
        },
        "nodes": {
            host.node.name: _build_host_status(lab, host) | {"node": host.node.name in node_names}
            for host in lab.fleet.hosts
        },
    }
    return json.dumps(report, indent=2)


def _build_host_status(lab: LabSupervisor, host: LabHost) -> dict[str, Any]:
    """Return the state of a host for the status report. This also clears a stale disk-full marker."""
    node = host.node
    server = host.ssh
    markers_dir = node.local_path(paths.MARKERS_DIR)
    # Deleting the old data frees the disk, as on a real host.
    if not get_old_data_path(host).exists():
        get_marker_path(node, "disk-full").unlink(missing_ok=True)
    if lab.monitor.is_healthy(node.name):
        etcd_state = "healthy"
    else:
        etcd_state = lab.monitor.get_last_result(node.name).error or "no answer"
    ssh_state = server.kind if server.is_running else "stopped"
    return {
        "power": host.power.value,
        "ready": host.is_ready,
        "etcd": etcd_state,
        "pid": host.kubelet.pid,
        "held_stopped": host.kubelet.is_stopped,
        "slow": host.delay_injector.is_active,
        "clock_off": node.local_path(f"{paths.BIN_DIR}/date").exists(),
        "ssh": "frozen" if server.is_frozen else ssh_state,
        "marks": sorted(path.name for path in markers_dir.iterdir()) if markers_dir.is_dir() else [],
        "client_port": node.client_port,
        "ssh_port": node.ssh_port,
    }


def _build_member_status(lab: LabSupervisor, member: LabMember) -> dict[str, Any]:
    return asdict(member) | {"healthy": lab.monitor.is_member_healthy(member)}


def _get_quorum_guard_state(lab: LabSupervisor) -> str:
    resource = lab.store.find(qualify_operator_resource("etcds"), "cluster")
    is_overridden = resource is not None and quorum_guard.is_overridden(resource.get("spec", {}))
    return "off" if is_overridden else "on"


def _read_alarms(lab: LabSupervisor) -> list[str] | None:
    """Return the active alarms, or None if no member could be queried."""
    healthy_names = [
        member.name for member in lab.monitor.list_members() if lab.monitor.is_healthy(member.name)
    ]
    for name in healthy_names:
        with contextlib.suppress(OSError):
            response = lab.monitor.post(name, "/v3/maintenance/alarm", {"action": "GET"})
            return [str(alarm.get("alarm")) for alarm in response.get("alarms", [])]
    return None
