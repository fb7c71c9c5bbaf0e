"""Resources of the lab's API, with their permitted operations."""

from collections.abc import Callable
from dataclasses import dataclass
from functools import partial

from etcdtui.lab.api import objects, ovn
from etcdtui.lab.api.machine_config_pools import list_pools
from etcdtui.lab.api.objects import LabObjects
from etcdtui.lab.api.pods import list_etcd_pods
from etcdtui.lab.metadata import Document
from etcdtui.lab.object_store import (
    BARE_METAL_HOSTS,
    HARDWARE_DATA,
    HOST_SECRETS,
    MACHINE_SETS,
    MACHINES,
    make_invalid_error,
)
from etcdtui.lab.operators.provisioning.machines import is_master
from etcdtui.lab.releases import LabRelease

_CORE, _CONFIG, _OPERATOR = "v1", "config.openshift.io/v1", "operator.openshift.io/v1"
_MACHINE = "machine.openshift.io/v1beta1"
_METAL3 = "metal3.io/v1alpha1"
_ALL_WRITES = frozenset({"create", "change", "delete"})
_MACHINE_CONFIG = "machineconfiguration.openshift.io/v1"


@dataclass(frozen=True, slots=True)
class ServedResource:
    """A collection in the API.

    ``verbs`` lists the permitted writes. ``prepare_for_storage`` returns the part of a changed object that is
    stored.
    """

    path: str
    kind: str
    version: str
    list_objects: Callable[[LabObjects], list[Document]]
    verbs: frozenset[str] = frozenset()
    validate: Callable[[Document], None] = lambda document: None
    prepare_for_storage: Callable[[Document], Document] = lambda document: document
    subresources: frozenset[str] = frozenset()
    is_served: Callable[[LabRelease], bool] = lambda release: True
    stored_as: str = ""  # if another namespace has the same resource

    @property
    def plural(self) -> str:
        return self.path.rpartition("/")[2]

    @property
    def name(self) -> str:
        """The name that is used in messages and in the store."""
        group = self.version.rpartition("/")[0]
        return self.stored_as or (f"{self.plural}.{group}" if group else self.plural)

    @property
    def is_custom(self) -> bool:
        return self.version.rpartition("/")[0].endswith((".openshift.io", "metal3.io"))


def list_stored_objects(name: str, lab: LabObjects) -> list[Document]:
    """Return the objects of a resource exactly as they are stored."""
    return lab.store.list(name)


def _validate_operator(kind: str, document: Document) -> None:
    spec = document.get("spec") or {}
    if not isinstance(spec.get("forceRedeploymentReason", ""), str):
        raise make_invalid_error(
            kind, "cluster", 'spec.forceRedeploymentReason: Invalid value: "object": must be of type string'
        )
    if not isinstance(spec.get("unsupportedConfigOverrides") or {}, dict):
        raise make_invalid_error(
            kind, "cluster", "spec.unsupportedConfigOverrides: Invalid value: must be of type object"
        )


def _validate_machine(document: Document) -> None:
    if not is_master(document):
        reason = "metadata.labels: Invalid value: this lab only creates control plane machines"
        raise make_invalid_error("Machine", document["metadata"]["name"], reason)


def _make_operator_resource(
    plural: str, kind: str, list_objects: Callable[[LabObjects], list[Document]]
) -> ServedResource:
    validate = partial(_validate_operator, kind)
    return ServedResource(
        f"/apis/{_OPERATOR}/{plural}", kind, _OPERATOR, list_objects, frozenset({"change"}), validate
    )


def _make_client_pods_resource(namespace: str) -> ServedResource:
    """Return the pods resource of a namespace that holds only pods created by clients."""
    path = f"/api/v1/namespaces/{namespace}/pods"
    return ServedResource(path, "Pod", _CORE, lambda lab: lab.pods.list_pods(namespace))


def _make_csr_resource(version: str, is_served: Callable[[LabRelease], bool]) -> ServedResource:
    return ServedResource(
        f"/apis/{version}/certificatesigningrequests",
        "CertificateSigningRequest",
        version,
        partial(list_stored_objects, "certificatesigningrequests.certificates.k8s.io"),
        frozenset({"delete"}),
        subresources=frozenset({"approval"}),
        is_served=is_served,
    )


_RESOURCES = (
    ServedResource(
        "/api/v1/nodes",
        "Node",
        _CORE,
        objects.list_nodes,
        frozenset({"change", "delete"}),
        prepare_for_storage=objects.strip_computed_taints,
    ),
    ServedResource(
        "/api/v1/namespaces/openshift-etcd/pods",
        "Pod",
        _CORE,
        lambda lab: [*list_etcd_pods(lab), *lab.pods.list_pods("openshift-etcd")],
    ),
    *(_make_client_pods_resource(namespace) for namespace in ("default", "etcdtui")),
    ServedResource(
        "/api/v1/namespaces/openshift-etcd/secrets",
        "Secret",
        _CORE,
        partial(list_stored_objects, "secrets"),
        frozenset({"delete"}),
    ),
    ServedResource(
        "/apis/coordination.k8s.io/v1/namespaces/openshift-etcd-operator/leases",
        "Lease",
        "coordination.k8s.io/v1",
        partial(list_stored_objects, "leases.coordination.k8s.io"),
    ),
    _make_operator_resource("etcds", "Etcd", objects.list_etcd_resources),
    *(
        _make_operator_resource(plural, kind, partial(objects.list_operator_resources, plural=plural))
        for plural, kind in (
            ("kubeapiservers", "KubeAPIServer"),
            ("kubecontrollermanagers", "KubeControllerManager"),
            ("kubeschedulers", "KubeScheduler"),
        )
    ),
    ServedResource(
        f"/apis/{_CONFIG}/clusteroperators", "ClusterOperator", _CONFIG, objects.list_cluster_operators
    ),
    ServedResource(
        f"/apis/{_CONFIG}/clusterversions",
        "ClusterVersion",
        _CONFIG,
        lambda lab: [objects.build_cluster_version(lab)],
    ),
    ServedResource(
        f"/apis/{_CONFIG}/infrastructures",
        "Infrastructure",
        _CONFIG,
        lambda lab: [objects.build_infrastructure(lab)],
    ),
    ServedResource(f"/apis/{_CONFIG}/networks", "Network", _CONFIG, lambda lab: [objects.build_network(lab)]),
    ServedResource(
        f"/api/v1/namespaces/{ovn.NAMESPACE}/pods", "Pod", _CORE, ovn.list_ovn_pods, frozenset({"delete"})
    ),
    ServedResource(
        f"/apis/{_MACHINE}/namespaces/openshift-machine-api/machines",
        "Machine",
        _MACHINE,
        partial(list_stored_objects, MACHINES),
        _ALL_WRITES,
        _validate_machine,
        subresources=frozenset({"status"}),
    ),
    ServedResource(
        f"/apis/{_METAL3}/namespaces/openshift-machine-api/baremetalhosts",
        "BareMetalHost",
        _METAL3,
        partial(list_stored_objects, BARE_METAL_HOSTS),
        _ALL_WRITES,
        subresources=frozenset({"status"}),
    ),
    ServedResource(
        f"/apis/{_METAL3}/namespaces/openshift-machine-api/hardwaredata",
        "HardwareData",
        _METAL3,
        partial(list_stored_objects, HARDWARE_DATA),
        frozenset({"change"}),
        is_served=lambda release: release.is_at_least("4.12"),
    ),
    ServedResource(
        "/api/v1/namespaces/openshift-machine-api/secrets",
        "Secret",
        _CORE,
        partial(list_stored_objects, HOST_SECRETS),
        _ALL_WRITES,
        stored_as=HOST_SECRETS,
    ),
    ServedResource(
        "/apis/machine.openshift.io/v1/namespaces/openshift-machine-api/controlplanemachinesets",
        "ControlPlaneMachineSet",
        "machine.openshift.io/v1",
        partial(list_stored_objects, MACHINE_SETS),
    ),
    ServedResource(
        f"/apis/{_MACHINE_CONFIG}/machineconfigpools",
        "MachineConfigPool",
        _MACHINE_CONFIG,
        list_pools,
        frozenset({"change"}),
    ),
    _make_csr_resource("certificates.k8s.io/v1", lambda release: "csr-v1" in release.features),
    _make_csr_resource("certificates.k8s.io/v1beta1", lambda release: "csr-v1" not in release.features),
)
RESOURCES_BY_PATH = {resource.path: resource for resource in _RESOURCES}
