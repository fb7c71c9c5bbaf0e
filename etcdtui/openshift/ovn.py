"""Cleans up OVN-Kubernetes after a restore: its databases on every node contain objects that
the restored cluster does not have.

Source: “Restoring to a previous cluster state” in OpenShift 4.14 to 4.17.
"""

import shlex
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any

from etcdtui.model.cluster.probes.container_exits import describe_exit, is_failed_run
from etcdtui.openshift.json_values import parse_timestamp, text_at
from etcdtui.openshift.paths import Layout
from etcdtui.openshift.pod_containers import list_latest_runs
from etcdtui.text import sanitize

NETWORK_PATH = "/apis/config.openshift.io/v1/networks/cluster"
OVN_NETWORK_TYPE = "OVNKubernetes"
NAMESPACE = "openshift-ovn-kubernetes"
PODS_PATH = f"/api/v1/namespaces/{NAMESPACE}/pods"
CONTROL_PLANE_APP, NODE_APP = "ovnkube-control-plane", "ovnkube-node"
DATABASE_DIRECTORY = "/var/lib/ovn-ic/etc"
SERVICES = "ovs-vswitchd ovsdb-server"
READ_CHASSIS_COMMAND = ("ovs-vsctl", "--timeout=15", "get", "Open_vSwitch", ".", "external_ids:system-id")


@dataclass(frozen=True, slots=True)
class OvnPod:
    """A pod of OVN-Kubernetes. ``created`` is in epoch seconds, or 0 if unknown."""

    name: str
    uid: str
    node: str
    created: float
    ready: bool
    failure: str = ""  # a sentence about a container that has exited

    @property
    def path(self) -> str:
        return f"{PODS_PATH}/{self.name}"


def get_network_type(resource: Any) -> str:
    """Return the network type in network.config/cluster, or "" if it is missing."""
    return text_at(resource, "status", "networkType") or text_at(resource, "spec", "networkType")


def parse_pods(items: Iterable[Mapping[str, Any]], app: str) -> tuple[OvnPod, ...]:
    """Parse the pods that have this ``app`` label."""
    pods = []
    for item in items:
        meta, spec, status = (item.get(part) or {} for part in ("metadata", "spec", "status"))
        if (meta.get("labels") or {}).get("app") != app:
            continue
        ready = any(
            condition.get("type") == "Ready" and condition.get("status") == "True"
            for condition in status.get("conditions") or ()
        )
        created = parse_timestamp(meta.get("creationTimestamp")) or 0.0
        ready = ready and not meta.get("deletionTimestamp")
        name, node = str(meta.get("name")), str(spec.get("nodeName"))
        failure = "" if ready else _describe_failure(item, name)
        pods.append(OvnPod(name, str(meta.get("uid")), node, created, ready, failure))
    return tuple(pods)


def _describe_failure(pod: Mapping[str, Any], name: str) -> str:
    container, runs = list_latest_runs(pod, 0.0)
    failed = next(filter(is_failed_run, runs), None)
    return f"The container {container} of {sanitize(name, 253)} {describe_exit(failed)}" if failed else ""


def build_reset_command(layout: Layout) -> tuple[str, ...]:
    """Return the command that deletes a node's databases and restarts Open vSwitch. It is safe to repeat."""
    command = f"rm -f {layout.resolve(DATABASE_DIRECTORY)}/*.db && systemctl restart {SERVICES}"
    return (*layout.sudo, "sh", "-c", command)


def format_worker_cleanup_command(recovery_node: str, layout: Layout) -> str:
    """Return a shell loop that resets the databases and deletes the pod on each worker node in turn.

    It uses the recovery host's oc, because the local one may have no login, or that of another cluster.
    """
    kubeconfig = f"{layout.node_kubeconfigs}/localhost-recovery.kubeconfig"
    oc = f"ssh {shlex.quote(f'core@{recovery_node}')} sudo oc --kubeconfig={kubeconfig}"
    workers = f"$({oc} get nodes -l '!node-role.kubernetes.io/master' -o name | cut -d/ -f2)"
    reset = f"sudo rm -f {DATABASE_DIRECTORY}/*.db && sudo systemctl restart {SERVICES}"
    delete_pod = f"{oc} -n {NAMESPACE} delete pod -l app={NODE_APP} --field-selector=spec.nodeName==$n"
    return f'for n in {workers}; do ssh core@$n "{reset}"; {delete_pod}; done'
