"""Undoes whichever faults from the demo's menu are active."""

import time

from etcdtui.errors import NotAllowed
from etcdtui.lab import paths
from etcdtui.lab.action_registry import ActionTarget, register_action
from etcdtui.lab.faults import database, disasters, etcd_process, load, minor_faults
from etcdtui.lab.hosts.fleet import PowerState
from etcdtui.lab.runaway import NAMESPACE
from etcdtui.lab.supervisor import LabSupervisor
from etcdtui.text import join_with_and

HEALTHY_TIMEOUT = 50.0  # seconds for all members to become healthy
MEMBER_LIST_TIMEOUT = 15.0  # seconds; long enough for a rollout to restart a member


@register_action("heal", ActionTarget.LAB)
def heal_lab(lab: LabSupervisor) -> str:
    """Undo stop, power-off, slow, expire-cert, damage-data, runaway and fill-database on all nodes."""
    load.scale_down(lab, NAMESPACE)
    disasters.power_on_all(lab)
    hosts = [host for host in lab.fleet.hosts if host.power is PowerState.ON]
    for host in hosts:
        if disasters.is_damaged(host):
            disasters.repair_data(lab, host)
        minor_faults.restore_certs(lab, host)
        etcd_process.start_etcd(lab, host)
    _wait_for_members(lab)
    _wait_for_one_cluster(lab)
    if any(host.node.local_path(paths.QUOTA_MARKER).exists() for host in hosts):
        database.reset_quota(lab)
    for alarm in lab.post_to_etcd("/v3/maintenance/alarm", {"action": "GET"}).get("alarms", []):
        lab.post_to_etcd("/v3/maintenance/alarm", {"action": "DEACTIVATE", **alarm})
    return "Healed. Metrics take a minute to settle."


def _wait_for_members(lab: LabSupervisor) -> None:
    """Wait until all members are healthy. Raises NotAllowed on timeout."""
    deadline = time.monotonic() + HEALTHY_TIMEOUT
    while True:
        nodes = lab.operator.get_layout().nodes
        unhealthy = [node.name for node in nodes if not lab.monitor.is_healthy(node.name)]
        if not unhealthy:
            return
        if time.monotonic() > deadline:
            raise NotAllowed(
                f"Healing is incomplete, because {unhealthy[0]} is not healthy.",
                "Press Enter on it to diagnose it.",
            )
        time.sleep(0.2)


def _wait_for_one_cluster(lab: LabSupervisor) -> None:
    """Wait until the member of every node lists all nodes. Raises NotAllowed on timeout.

    Hosts that were off during a restore form a healthy cluster of their own if the restored member does not
    answer while they start.
    """
    deadline = time.monotonic() + MEMBER_LIST_TIMEOUT
    split_description = ""  # kept, because a failed poll returns no list
    while True:
        nodes = lab.operator.get_layout().nodes
        silent_names, is_split = [], False
        for node in nodes:
            listed_urls = {member.peer_url for member in lab.monitor.get_last_result(node.name).members}
            if not listed_urls:
                silent_names.append(node.name)
            elif missing_names := [other.name for other in nodes if other.peer_url not in listed_urls]:
                is_split = True
                split_description = f"the member list of {node.name} lacks {join_with_and(missing_names)}"
        if not silent_names and not is_split:
            return
        if time.monotonic() > deadline:
            break
        time.sleep(0.2)
    if not split_description:
        raise NotAllowed(f"{silent_names[0]} has stopped responding.", "Press Enter on it to diagnose it.")
    raise NotAllowed(
        f"The nodes are running separate clusters: {split_description}. "
        "A host that was off during a restore may have started with its old data.",
        "The operator may still join them. Heal again in a minute, or restart the demo.",
    )
