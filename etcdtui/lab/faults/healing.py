"""Undoes whichever faults from the demo's menu are active."""

from __future__ import annotations

import time

from etcdtui.errors import NotAllowed
from etcdtui.lab import paths as places
from etcdtui.lab.action_registry import On, action
from etcdtui.lab.faults import database, disasters, etcd_process, load, troubles
from etcdtui.lab.hosts.fleet import Power
from etcdtui.lab.runaway import NAMESPACE
from etcdtui.lab.supervisor import Supervisor

PATIENCE = 50.0  # seconds for all members to become healthy


@action("heal", On.LAB)
def heal(lab: Supervisor) -> str:
    """Undo stop, power-off, slow, expire-cert, damage-data, runaway and fill-database on all nodes."""
    load.scale_down(lab, NAMESPACE)
    disasters.quorum_back(lab)
    hosts = [host for host in lab.fleet.hosts if host.power is Power.ON]
    for host in hosts:
        if disasters.is_damaged(host):
            disasters.repair_data(lab, host)
        troubles.right_cert(lab, host)
        etcd_process.start(lab, host)
    _wait_for_members(lab)
    if any(host.node.at(places.QUOTA).exists() for host in hosts):
        database.roomy_quota(lab)
    for alarm in lab.post("/v3/maintenance/alarm", {"action": "GET"}).get("alarms", []):
        lab.post("/v3/maintenance/alarm", {"action": "DEACTIVATE", **alarm})
    return "Healed. Metrics take a minute to settle."


def _wait_for_members(lab: Supervisor) -> None:
    end = time.monotonic() + PATIENCE
    while down := [node.name for node in lab.operator.plan().nodes if not lab.monitor.healthy(node.name)]:
        if time.monotonic() > end:
            raise NotAllowed(
                f"The faults were undone, but {down[0]} is not healthy.", "Press Enter on it to diagnose it."
            )
        time.sleep(0.2)
