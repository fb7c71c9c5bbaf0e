"""Resources of the lab's API, with their permitted operations."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from etcdtui.lab.api import objects, ovn
from etcdtui.lab.api.machine_config_pools import pools
from etcdtui.lab.api.objects import LabObjects
from etcdtui.lab.api.pods import pods
from etcdtui.lab.metadata import Document
from etcdtui.lab.object_store import invalid
from etcdtui.lab.releases import LabRelease

_CORE, _CONFIG, _OPERATOR = "v1", "config.openshift.io/v1", "operator.openshift.io/v1"
_MACHINE = "machine.openshift.io/v1beta1"
_MACHINE_CONFIG = "machineconfiguration.openshift.io/v1"


@dataclass(frozen=True, slots=True)
class Resource:
    """A collection in the API.

    ``verbs`` lists the permitted writes. ``prepare_for_storage`` returns the part of a changed object that is
    stored.
    """

    path: str
    kind: str
    version: str
    made: Callable[[LabObjects], list[Document]]
    verbs: frozenset[str] = frozenset()
    check: Callable[[Document], None] = lambda document: None
    keep: Callable[[Document], Document] = lambda document: document
    parts: frozenset[str] = frozenset()
    served: Callable[[LabRelease], bool] = lambda era: True

    @property
    def plural(self) -> str:
        return self.path.rpartition("/")[2]

    @property
    def name(self) -> str:
        """The name that is used in messages and in the store."""
        group = self.version.rpartition("/")[0]
        return f"{self.plural}.{group}" if group else self.plural

    @property
    def custom(self) -> bool:
        return self.version.rpartition("/")[0].endswith(".openshift.io")


def stored(name: str, world: LabObjects) -> list[Document]:
    """Return the objects of a resource exactly as they are stored."""
    return world.store.list(name)


def _operator_is_sound(kind: str, document: Document) -> None:
    spec = document.get("spec") or {}
    if not isinstance(spec.get("forceRedeploymentReason", ""), str):
        raise invalid(
            kind, "cluster", 'spec.forceRedeploymentReason: Invalid value: "object": must be of type string'
        )
    if not isinstance(spec.get("unsupportedConfigOverrides") or {}, dict):
        raise invalid(
            kind, "cluster", "spec.unsupportedConfigOverrides: Invalid value: must be of type object"
        )


def _machine_is_sound(document: Document) -> None:
    name = document["metadata"]["name"]
    provider = (document.get("spec") or {}).get("providerSpec")
    if not isinstance(provider, dict) or not isinstance(provider.get("value"), dict):
        raise invalid("Machine", name, "spec.providerSpec.value: Required value: must not be empty")
    labels = document["metadata"].get("labels") or {}
    if labels.get("machine.openshift.io/cluster-api-machine-role") != "master":
        raise invalid(
            "Machine", name, "metadata.labels: Invalid value: this lab only creates control plane machines"
        )


def _operator_resource(plural: str, kind: str, made: Callable[[LabObjects], list[Document]]) -> Resource:
    check = partial(_operator_is_sound, kind)
    return Resource(f"/apis/{_OPERATOR}/{plural}", kind, _OPERATOR, made, frozenset({"change"}), check)


def _made_pods(namespace: str) -> Resource:
    """Return the pods resource of a namespace that holds only pods created by clients."""
    path = f"/api/v1/namespaces/{namespace}/pods"
    return Resource(path, "Pod", _CORE, lambda world: world.pods.listed(namespace))


def _requests(version: str, served: Callable[[LabRelease], bool]) -> Resource:
    return Resource(
        f"/apis/{version}/certificatesigningrequests",
        "CertificateSigningRequest",
        version,
        partial(stored, "certificatesigningrequests.certificates.k8s.io"),
        frozenset({"delete"}),
        parts=frozenset({"approval"}),
        served=served,
    )


_ALL = (
    Resource(
        "/api/v1/nodes",
        "Node",
        _CORE,
        objects.nodes,
        frozenset({"change", "delete"}),
        keep=objects.own_taints,
    ),
    Resource(
        "/api/v1/namespaces/openshift-etcd/pods",
        "Pod",
        _CORE,
        lambda world: [*pods(world), *world.pods.listed("openshift-etcd")],
    ),
    *(_made_pods(namespace) for namespace in ("default", "etcdtui")),
    Resource(
        "/api/v1/namespaces/openshift-etcd/secrets",
        "Secret",
        _CORE,
        partial(stored, "secrets"),
        frozenset({"delete"}),
    ),
    Resource(
        "/apis/coordination.k8s.io/v1/namespaces/openshift-etcd-operator/leases",
        "Lease",
        "coordination.k8s.io/v1",
        partial(stored, "leases.coordination.k8s.io"),
    ),
    _operator_resource("etcds", "Etcd", objects.etcd_resource),
    *(
        _operator_resource(plural, kind, partial(objects.other_operator, plural=plural))
        for plural, kind in (
            ("kubeapiservers", "KubeAPIServer"),
            ("kubecontrollermanagers", "KubeControllerManager"),
            ("kubeschedulers", "KubeScheduler"),
        )
    ),
    Resource(f"/apis/{_CONFIG}/clusteroperators", "ClusterOperator", _CONFIG, objects.cluster_operators),
    Resource(
        f"/apis/{_CONFIG}/clusterversions",
        "ClusterVersion",
        _CONFIG,
        lambda world: [objects.cluster_version(world)],
    ),
    Resource(
        f"/apis/{_CONFIG}/infrastructures",
        "Infrastructure",
        _CONFIG,
        lambda world: [objects.infrastructure(world)],
    ),
    Resource(f"/apis/{_CONFIG}/networks", "Network", _CONFIG, lambda world: [objects.network(world)]),
    Resource(f"/api/v1/namespaces/{ovn.NAMESPACE}/pods", "Pod", _CORE, ovn.pods, frozenset({"delete"})),
    Resource(
        f"/apis/{_MACHINE}/namespaces/openshift-machine-api/machines",
        "Machine",
        _MACHINE,
        objects.machines,
        frozenset({"create", "change", "delete"}),
        _machine_is_sound,
    ),
    Resource(
        "/apis/machine.openshift.io/v1/namespaces/openshift-machine-api/controlplanemachinesets",
        "ControlPlaneMachineSet",
        "machine.openshift.io/v1",
        objects.machine_sets,
    ),
    Resource(
        f"/apis/{_MACHINE_CONFIG}/machineconfigpools",
        "MachineConfigPool",
        _MACHINE_CONFIG,
        pools,
        frozenset({"change"}),
    ),
    _requests("certificates.k8s.io/v1", lambda era: "csr-v1" in era.has),
    _requests("certificates.k8s.io/v1beta1", lambda era: "csr-v1" not in era.has),
)
BY_PATH = {resource.path: resource for resource in _ALL}
