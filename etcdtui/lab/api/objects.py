"""Kubernetes objects of the lab, built on request from the state of its processes."""

from __future__ import annotations

import uuid
from dataclasses import dataclass, field
from datetime import datetime, timedelta

from etcdtui.lab import paths as places
from etcdtui.lab.hosts.debug_pods import DebugPods
from etcdtui.lab.hosts.fleet import Fleet, Host
from etcdtui.lab.members import Monitor
from etcdtui.lab.metadata import NAMESPACE, Document, Maker, condition
from etcdtui.lab.object_store import MACHINE_SETS, MACHINES, NODES, Store
from etcdtui.lab.operators.conditions import summarize
from etcdtui.lab.operators.control_plane import OTHERS, ControlPlaneOperators
from etcdtui.lab.operators.machines import Machines
from etcdtui.lab.paths import Plan
from etcdtui.lab.timing import Pace

AGE = timedelta(days=120)
_UNREACHABLE = "node.kubernetes.io/unreachable"
_COMPUTED = (_UNREACHABLE, "node.kubernetes.io/unschedulable", "node.kubernetes.io/not-ready")
_ROLLOUTS = {pod.removesuffix("-pod"): plural for plural, pod in OTHERS.items()}
CLUSTER_OPERATORS = (
    "authentication",
    "console",
    "dns",
    "etcd",
    "ingress",
    "kube-apiserver",
    "kube-controller-manager",
    "kube-scheduler",
    "machine-config",
    "network",
)


@dataclass(frozen=True, slots=True)
class LabObjects:
    """The parts of the lab from which all API objects are built."""

    fleet: Fleet
    store: Store
    monitor: Monitor
    operator: ControlPlaneOperators
    machines: Machines
    pace: Pace
    maker: Maker
    pods: DebugPods = field(default_factory=DebugPods)

    @property
    def plan(self) -> Plan:
        """The layout of the lab, limited to the nodes that the API knows."""
        return self.operator.plan()

    @property
    def hosted(self) -> bool:
        """Whether the control plane runs in another cluster, so that this API does not show it."""
        return self.machines.topology == "External"

    def cluster_hosts(self) -> list[Host]:
        """Return the hosts of the nodes that the API knows."""
        return [host for node in self.plan.nodes if (host := self.fleet.find(node.name)) is not None]

    def pod_is_there(self, host: Host, name: str) -> bool:
        return host.ready and name in host.kubelet.pods()


def nodes(lab: LabObjects) -> list[Document]:
    """Return all Nodes. A Node is Ready if the kubelet on its host is."""
    return [_node(lab, kept) for kept in lab.store.list(NODES)]


def _node(lab: LabObjects, kept: Document) -> Document:
    host = lab.fleet.find(kept["metadata"]["name"])
    since = host.since if host else lab.maker.born
    taints = list(kept["spec"].get("taints") or [])
    if host is None or host.silent(lab.pace.notice):
        since = host.silent_since if host else since
        ready = condition("Ready", None, "NodeStatusUnknown", "Kubelet stopped posting node status.", since)
        taints += [{"key": _UNREACHABLE, "effect": effect} for effect in ("NoSchedule", "NoExecute")]
    elif not host.serving:
        ready = condition("Ready", False, "KubeletNotReady", "container runtime network not ready", since)
        taints += [{"key": "node.kubernetes.io/not-ready", "effect": "NoSchedule"}]
    else:
        ready = condition("Ready", True, "KubeletReady", "kubelet is posting ready status", since)
    if kept["spec"].get("unschedulable"):
        taints.append({"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"})
    return {
        **kept,
        "spec": {**kept["spec"], "taints": taints},
        "status": {
            "addresses": [
                {"type": "InternalIP", "address": places.LOOPBACK},
                {"type": "Hostname", "address": kept["metadata"]["name"]},
            ],
            "conditions": [ready],
            "nodeInfo": {"kubeletVersion": lab.plan.era.kubernetes, "osImage": "a folder"},
        },
    }


def own_taints(node: Document) -> Document:
    """Return the Node without the taints that are computed from its state."""
    taints = [taint for taint in node["spec"].get("taints") or [] if taint.get("key") not in _COMPUTED]
    return {**node, "spec": {**node["spec"], "taints": taints}}


def machines(lab: LabObjects) -> list[Document]:
    """Return the control plane machines with their status."""
    return [{**kept, "status": lab.machines.status(kept)} for kept in lab.store.list(MACHINES)]


def machine_sets(lab: LabObjects) -> list[Document]:
    """Return the active control plane machine set, if there is one."""
    replicas = len(lab.store.names(MACHINES))
    status = {"replicas": replicas, "readyReplicas": sum(host.ready for host in lab.cluster_hosts())}
    return [{**kept, "status": status} for kept in lab.store.list(MACHINE_SETS)]


def etcd_resource(lab: LabObjects) -> list[Document]:
    """Return etcds/cluster as its operator maintains it."""
    if lab.hosted:
        return []
    return [lab.operator.read_resource("etcds")]


def other_operator(lab: LabObjects, plural: str) -> list[Document]:
    """Return the one object, "cluster", of kubeapiservers, kubecontrollermanagers or kubeschedulers."""
    return [lab.operator.read_resource(plural)]


def cluster_operators(lab: LabObjects) -> list[Document]:
    """Return the cluster operators. Only those for etcd and the other static pods change their status."""
    elsewhere = ("etcd", *_ROLLOUTS) if lab.hosted else ()
    return [_cluster_operator(lab, name) for name in CLUSTER_OPERATORS if name not in elsewhere]


def cluster_version(lab: LabObjects) -> Document:
    """Build the ClusterVersion. It is dated in the past, because a new cluster would need no backup yet."""
    installed = datetime.fromisoformat(lab.maker.born) - AGE
    told = installed.strftime("%Y-%m-%dT%H:%M:%SZ")
    version = lab.plan.era.openshift
    return {
        "apiVersion": "config.openshift.io/v1",
        "kind": "ClusterVersion",
        "metadata": lab.maker.meta("clusterversion", "version"),
        "spec": {
            "clusterID": str(uuid.uuid5(NAMESPACE, lab.maker.identity)),
            "channel": f"stable-{version.rpartition('.')[0]}",
        },
        "status": {
            "desired": {"version": version, "image": "localhost/release:lab"},
            "history": [
                {
                    "state": "Completed",
                    "version": version,
                    "startedTime": told,
                    "completionTime": told,
                }
            ],
            "conditions": [
                condition("Available", True, "", f"Done applying {version}", lab.maker.born),
                condition("Progressing", False, "", f"Cluster version is {version}", lab.maker.born),
            ],
        },
    }


def infrastructure(lab: LabObjects) -> Document:
    """Build the Infrastructure object. Its platform is "None" if hosts are installed by hand."""
    platform = lab.machines.platform if lab.store.names(MACHINES) else "None"
    return {
        "metadata": lab.maker.meta("infrastructure", "cluster"),
        "spec": {"platformSpec": {"type": platform}},
        "status": {
            "apiServerURL": lab.plan.api_url,
            "controlPlaneTopology": lab.machines.topology,
            "infrastructureName": f"lab-{lab.maker.identity[:5]}",
            "infrastructureTopology": "HighlyAvailable",
            "platform": platform,
            "platformStatus": {"type": platform},
        },
    }


def network(lab: LabObjects) -> Document:
    """Build the Network object, as installers have created it since 4.12."""
    told = {
        "networkType": "OVNKubernetes",
        "clusterNetwork": [{"cidr": "10.128.0.0/14", "hostPrefix": 23}],
        "serviceNetwork": ["172.30.0.0/16"],
    }
    return {"metadata": lab.maker.meta("network", "cluster"), "spec": told, "status": told}


def _cluster_operator(lab: LabObjects, name: str) -> Document:
    available, degraded, progressing = (True, "All is well"), (False, "All is well"), (False, "All is well")
    if name == "etcd":
        summary = summarize(lab.operator.read_resource("etcds")["status"]["conditions"])
        available, progressing, degraded = ((report.status, report.message) for report in summary)
    elif name in _ROLLOUTS:
        rollout = lab.operator.read_rollout(_ROLLOUTS[name])
        hosts = lab.cluster_hosts()
        missing = [host.node.name for host in hosts if not lab.pod_is_there(host, name)]
        running = len(hosts) - len(missing)
        available = (running > 0, f"StaticPodsAvailable: {running} nodes are active")
        if not rollout.done:
            progressing = (True, f"NodeInstallerProgressing: {rollout.message}")
        if missing:
            degraded = (True, f"StaticPodsDegraded: missing on {', '.join(missing)}")
    born = lab.maker.born
    return {
        "metadata": lab.maker.meta("clusteroperator", name),
        "spec": {},
        "status": {
            "conditions": [
                condition("Available", available[0], "AsExpected", available[1], born),
                condition("Progressing", progressing[0], "AsExpected", progressing[1], born),
                condition("Degraded", degraded[0], "AsExpected", degraded[1], born),
            ],
            "versions": [{"name": "operator", "version": lab.plan.era.openshift}],
        },
    }
