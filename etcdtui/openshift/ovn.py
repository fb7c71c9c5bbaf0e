"""Cleans up OVN-Kubernetes after a restore: its databases on every node contain objects that
the restored cluster does not have.

Source: “Restoring to a previous cluster state” in OpenShift 4.14 to 4.17.
"""

from __future__ import annotations

import json
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from etcdtui.openshift.json_values import moment, text_at
from etcdtui.openshift.paths import Layout

NETWORK = "/apis/config.openshift.io/v1/networks/cluster"
NETWORK_KEY = "/kubernetes.io/config.openshift.io/networks/cluster"  # the same in etcd, as JSON
OVN = "OVNKubernetes"
NAMESPACE = "openshift-ovn-kubernetes"
PODS = f"/api/v1/namespaces/{NAMESPACE}/pods"
CONTROL, NODE = "ovnkube-control-plane", "ovnkube-node"
DATABASES = "/var/lib/ovn-ic/etc"
SERVICES = "ovs-vswitchd ovsdb-server"
OTHERS = "$(oc get nodes -l !node-role.kubernetes.io/master -o name | cut -d/ -f2)"
"""Shell expression for the names of all nodes outside the control plane."""


@dataclass(frozen=True, slots=True)
class Pod:
    """A pod of OVN-Kubernetes. ``created`` is in epoch seconds, or 0 if unknown."""

    name: str
    uid: str
    node: str
    created: float
    ready: bool

    @property
    def path(self) -> str:
        return f"{PODS}/{self.name}"


def network_of(resource: Any) -> str:
    """Return the network type in network.config/cluster, or "" if it is missing."""
    return text_at(resource, "status", "networkType") or text_at(resource, "spec", "networkType")


def parse_network(said: str) -> str:
    """Return the network type from the JSON that etcd stores for network.config/cluster."""
    try:
        return network_of(json.loads(said))
    except ValueError:
        return ""


def parse_pods(items: Iterable[Mapping[str, Any]], app: str) -> tuple[Pod, ...]:
    """Parse the pods that have this ``app`` label."""
    pods = []
    for item in items:
        meta, spec, status = (item.get(part) or {} for part in ("metadata", "spec", "status"))
        if (meta.get("labels") or {}).get("app") != app:
            continue
        ready = any(
            one.get("type") == "Ready" and one.get("status") == "True"
            for one in status.get("conditions") or ()
        )
        created = moment(meta.get("creationTimestamp")) or 0.0
        ready = ready and not meta.get("deletionTimestamp")
        pods.append(
            Pod(str(meta.get("name")), str(meta.get("uid")), str(spec.get("nodeName")), created, ready)
        )
    return tuple(pods)


def reset(layout: Layout) -> tuple[str, ...]:
    """Return the command that deletes a node's databases and restarts Open vSwitch. It is safe to repeat."""
    command = f"rm -f {layout.at(DATABASES)}/*.db && systemctl restart {SERVICES}"
    return (*layout.sudo, "sh", "-c", command)


def delete_pod(node: str) -> str:
    """Return the command that deletes the pod of one node, so that a new one starts."""
    select = f"--field-selector=spec.nodeName=={node}"
    return f"oc -n {NAMESPACE} delete pod -l app={NODE} {select}"


def by_hand(nodes: str) -> str:
    """Return a shell loop that resets the databases and deletes the pod on each node in turn.

    ``nodes`` is a shell expression for their names.
    """
    there = f"sudo rm -f {DATABASES}/*.db && sudo systemctl restart {SERVICES}"
    return f'for n in {nodes}; do ssh core@$n "{there}"; {delete_pod("$n")}; done'
