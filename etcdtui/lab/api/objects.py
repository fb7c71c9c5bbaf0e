"""Kubernetes objects of the lab, built on request from the state of its processes."""

import uuid
from dataclasses import dataclass, field
from datetime import datetime, timedelta

from etcdtui.lab import paths
from etcdtui.lab.hosts.debug_pods import DebugPodRegistry
from etcdtui.lab.hosts.fleet import Fleet, LabHost
from etcdtui.lab.members import LabMemberMonitor
from etcdtui.lab.metadata import UUID_NAMESPACE, Document, MetadataFactory, build_condition
from etcdtui.lab.object_store import NODES, LabObjectStore
from etcdtui.lab.operators.conditions import summarize_conditions
from etcdtui.lab.operators.control_plane import OTHER_OPERATOR_PODS, ControlPlaneOperators
from etcdtui.lab.operators.lab_machines import LabMachines
from etcdtui.lab.paths import LabLayout
from etcdtui.lab.timing import LabDelays

CLUSTER_AGE = timedelta(days=120)
_UNREACHABLE_TAINT = "node.kubernetes.io/unreachable"
_COMPUTED_TAINTS = (_UNREACHABLE_TAINT, "node.kubernetes.io/unschedulable", "node.kubernetes.io/not-ready")
_PLURAL_BY_OPERATOR = {pod.removesuffix("-pod"): plural for plural, pod in OTHER_OPERATOR_PODS.items()}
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
    store: LabObjectStore
    monitor: LabMemberMonitor
    operator: ControlPlaneOperators
    machines: LabMachines
    pace: LabDelays
    metadata_factory: MetadataFactory
    pods: DebugPodRegistry = field(default_factory=DebugPodRegistry)

    @property
    def layout(self) -> LabLayout:
        """The layout of the lab, limited to the nodes that the API knows."""
        return self.operator.get_layout()

    @property
    def is_hosted(self) -> bool:
        """Whether the control plane runs in another cluster, so that this API does not show it."""
        return self.machines.topology == "External"

    def list_cluster_hosts(self) -> list[LabHost]:
        """Return the hosts of the nodes that the API knows."""
        return [host for node in self.layout.nodes if (host := self.fleet.find(node.name)) is not None]

    def is_pod_running(self, host: LabHost, name: str) -> bool:
        return host.is_ready and name in host.kubelet.get_pods()


def list_nodes(lab: LabObjects) -> list[Document]:
    """Return all Nodes. A Node is Ready if the kubelet on its host is."""
    return [_build_node(lab, stored) for stored in lab.store.list(NODES)]


def _build_node(lab: LabObjects, stored: Document) -> Document:
    """Add the Ready condition and the taints to a stored Node, according to the state of its host."""
    host = lab.fleet.find(stored["metadata"]["name"])
    since = host.changed_at if host else lab.metadata_factory.created_at
    taints = list(stored["spec"].get("taints") or [])
    if host is None or host.is_unreachable_for(lab.pace.notice):
        since = host.unreachable_since if host else since
        ready = build_condition(
            "Ready", None, "NodeStatusUnknown", "Kubelet stopped posting node status.", since
        )
        taints += [{"key": _UNREACHABLE_TAINT, "effect": effect} for effect in ("NoSchedule", "NoExecute")]
    elif not host.serving:
        ready = build_condition(
            "Ready", False, "KubeletNotReady", "container runtime network not ready", since
        )
        taints += [{"key": "node.kubernetes.io/not-ready", "effect": "NoSchedule"}]
    else:
        ready = build_condition("Ready", True, "KubeletReady", "kubelet is posting ready status", since)
    if stored["spec"].get("unschedulable"):
        taints.append({"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"})
    return {
        **stored,
        "spec": {**stored["spec"], "taints": taints},
        "status": {
            "addresses": [
                {"type": "InternalIP", "address": paths.LOOPBACK},
                {"type": "Hostname", "address": stored["metadata"]["name"]},
            ],
            "conditions": [ready],
            "nodeInfo": {"kubeletVersion": lab.layout.release.kubernetes_version, "osImage": "a folder"},
        },
    }


def strip_computed_taints(node: Document) -> Document:
    """Return the Node without the taints that are computed from its state."""
    taints = [taint for taint in node["spec"].get("taints") or [] if taint.get("key") not in _COMPUTED_TAINTS]
    return {**node, "spec": {**node["spec"], "taints": taints}}


def list_etcd_resources(lab: LabObjects) -> list[Document]:
    """Return etcds/cluster as its operator maintains it."""
    if lab.is_hosted:
        return []
    return [lab.operator.read_resource("etcds")]


def list_operator_resources(lab: LabObjects, plural: str) -> list[Document]:
    """Return the one object, "cluster", of kubeapiservers, kubecontrollermanagers or kubeschedulers."""
    return [lab.operator.read_resource(plural)]


def list_cluster_operators(lab: LabObjects) -> list[Document]:
    """Return the ClusterOperator objects that this cluster shows."""
    names = list(CLUSTER_OPERATORS)
    if lab.machines.metal.servers:
        names.append("baremetal")
    if lab.is_hosted:
        # A hosted control plane runs in another cluster, so the lab leaves out its operators.
        control_plane_operators = {"etcd", *_PLURAL_BY_OPERATOR}
        names = [name for name in names if name not in control_plane_operators]
    return [_build_cluster_operator(lab, name) for name in names]


def build_cluster_version(lab: LabObjects) -> Document:
    """Build the ClusterVersion. It is dated in the past, because a new cluster would need no backup yet."""
    installed = datetime.fromisoformat(lab.metadata_factory.created_at) - CLUSTER_AGE
    installed_at = installed.strftime("%Y-%m-%dT%H:%M:%SZ")
    version = lab.layout.release.openshift_version
    return {
        "apiVersion": "config.openshift.io/v1",
        "kind": "ClusterVersion",
        "metadata": lab.metadata_factory.make_metadata("clusterversion", "version"),
        "spec": {
            "clusterID": str(uuid.uuid5(UUID_NAMESPACE, lab.metadata_factory.identity)),
            "channel": f"stable-{version.rpartition('.')[0]}",
        },
        "status": {
            "desired": {"version": version, "image": "localhost/release:lab"},
            "history": [
                {
                    "state": "Completed",
                    "version": version,
                    "startedTime": installed_at,
                    "completionTime": installed_at,
                }
            ],
            "conditions": [
                build_condition(
                    "Available", True, "", f"Done applying {version}", lab.metadata_factory.created_at
                ),
                build_condition(
                    "Progressing", False, "", f"Cluster version is {version}", lab.metadata_factory.created_at
                ),
            ],
        },
    }


def build_infrastructure(lab: LabObjects) -> Document:
    """Build the Infrastructure object. Its platform is "None" if hosts are installed by hand."""
    platform = lab.machines.platform
    return {
        "metadata": lab.metadata_factory.make_metadata("infrastructure", "cluster"),
        "spec": {"platformSpec": {"type": platform}},
        "status": {
            "apiServerURL": lab.layout.api_url,
            "controlPlaneTopology": lab.machines.topology,
            "infrastructureName": f"lab-{lab.metadata_factory.identity[:5]}",
            "infrastructureTopology": "HighlyAvailable",
            "platform": platform,
            "platformStatus": {"type": platform},
        },
    }


def build_network(lab: LabObjects) -> Document:
    """Build the Network object, as installers have created it since 4.12."""
    settings = {
        "networkType": "OVNKubernetes",
        "clusterNetwork": [{"cidr": "10.128.0.0/14", "hostPrefix": 23}],
        "serviceNetwork": ["172.30.0.0/16"],
    }
    return {
        "metadata": lab.metadata_factory.make_metadata("network", "cluster"),
        "spec": settings,
        "status": settings,
    }


@dataclass(frozen=True, slots=True)
class _OperatorCondition:
    status: bool
    message: str


def _build_cluster_operator(lab: LabObjects, name: str) -> Document:
    """Build a ClusterOperator. Those of the control plane reflect the lab; the others are always healthy."""
    available = _OperatorCondition(True, "All is well")
    progressing = _OperatorCondition(False, "All is well")
    degraded = _OperatorCondition(False, "All is well")
    if name == "etcd":
        summary = summarize_conditions(lab.operator.read_resource("etcds")["status"]["conditions"])
        available, progressing, degraded = (
            _OperatorCondition(report.status, report.message) for report in summary
        )
    elif name in _PLURAL_BY_OPERATOR:
        rollout = lab.operator.read_rollout(_PLURAL_BY_OPERATOR[name])
        hosts = lab.list_cluster_hosts()
        missing = [host.node.name for host in hosts if not lab.is_pod_running(host, name)]
        running = len(hosts) - len(missing)
        available = _OperatorCondition(running > 0, f"StaticPodsAvailable: {running} nodes are active")
        if not rollout.is_done:
            progressing = _OperatorCondition(True, f"NodeInstallerProgressing: {rollout.message}")
        if missing:
            degraded = _OperatorCondition(True, f"StaticPodsDegraded: missing on {', '.join(missing)}")
    created_at = lab.metadata_factory.created_at
    return {
        "metadata": lab.metadata_factory.make_metadata("clusteroperator", name),
        "spec": {},
        "status": {
            "conditions": [
                build_condition("Available", available.status, "AsExpected", available.message, created_at),
                build_condition(
                    "Progressing", progressing.status, "AsExpected", progressing.message, created_at
                ),
                build_condition("Degraded", degraded.status, "AsExpected", degraded.message, created_at),
            ],
            "versions": [{"name": "operator", "version": lab.layout.release.openshift_version}],
        },
    }
