"""The API permissions that each procedure needs, and the access reviews that test for them. No I/O."""

from collections.abc import Mapping
from dataclasses import asdict, dataclass, replace
from typing import Any

from etcdtui.openshift import etcd_pod, machine_api, operator_activity, operators, ovn
from etcdtui.openshift.oc_command import API_PATH_PATTERN

ACCESS_REVIEWS_PATH = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"


@dataclass(frozen=True, slots=True)
class Permission:
    """The attributes of a request, as an access review names them."""

    verb: str
    resource: str
    group: str = ""
    namespace: str = ""
    subresource: str = ""
    name: str = ""

    def __str__(self) -> str:
        """Format the permission as the arguments of ``oc auth can-i``."""
        name = f"/{self.name}" if self.name else ""
        subresource = f" --subresource={self.subresource}" if self.subresource else ""
        namespace = f" -n {self.namespace}" if self.namespace else ""
        return f"{self.verb} {self.resource}{name}{subresource}{namespace}"

    @property
    def access_review(self) -> dict[str, Any]:
        attributes = {key: value for key, value in asdict(self).items() if value}
        return {
            "apiVersion": "authorization.k8s.io/v1",
            "kind": "SelfSubjectAccessReview",
            "spec": {"resourceAttributes": attributes},
        }


EVERYTHING = Permission("*", "*", "*")


def make_permission(verb: str, path: str) -> Permission:
    """Return the permission for a request. A collection stands for all of its objects. Raises ValueError."""
    match = API_PATH_PATTERN.match(path.rstrip("/"))
    if match is None:
        raise ValueError(f"“{path}” names no object of the API")
    parts = match.groupdict(default="")
    return Permission(verb, parts["plural"], parts["group"], parts["namespace"], parts["part"], parts["name"])


def list_write_permissions(verb: str, *paths: str) -> tuple[Permission, ...]:
    """Return the permissions for these writes, and for reading their results back."""
    writes = [make_permission(verb, path) for path in paths]
    return (*writes, *(replace(write, verb="get", subresource="") for write in writes))


def is_granted(response: Mapping[str, Any]) -> bool:
    """Return whether the server's response to an access review allows the request."""
    return (response.get("status") or {}).get("allowed") is True


def _expand_verbs(verbs: str, resource: str, group: str = "", **attributes: str) -> tuple[Permission, ...]:
    return tuple(Permission(verb, resource, group, **attributes) for verb in verbs.split())


def _list_redeploy_permissions(operand: str) -> tuple[Permission, ...]:
    return _expand_verbs("get patch", f"{operand}s", "operator.openshift.io", name="cluster")


def _list_machine_permissions(verbs: str) -> tuple[Permission, ...]:
    return _expand_verbs(verbs, "machines", "machine.openshift.io", namespace=machine_api.NAMESPACE)


def list_exec_permissions(namespace: str) -> tuple[Permission, ...]:
    """Return the permissions for exec in a pod.

    A WebSocket starts with GET, and newer API servers also check the verb create.
    """
    return _expand_verbs("get create", "pods", namespace=namespace, subresource="exec")


_CONFIG_GROUP, _CERTIFICATES_GROUP = "config.openshift.io", "certificates.k8s.io"
_CERTIFICATE_RENEWAL = (
    *_list_redeploy_permissions("etcd"),
    *_expand_verbs("get delete", "secrets", namespace=etcd_pod.NAMESPACE),
)
_OPERATOR_ACTIVITY = (
    Permission(
        "get", "leases", "coordination.k8s.io", operator_activity.NAMESPACE, name=operator_activity.LEASE_NAME
    ),
    Permission("get", "configmaps", namespace=etcd_pod.NAMESPACE),
)
CSR_APPROVAL_PERMISSIONS = (
    *_expand_verbs("get list", "certificatesigningrequests", _CERTIFICATES_GROUP),
    Permission("update", "certificatesigningrequests", _CERTIFICATES_GROUP, subresource="approval"),
    Permission("approve", "signers", _CERTIFICATES_GROUP, name="kubernetes.io/kube-apiserver-client-kubelet"),
    Permission("approve", "signers", _CERTIFICATES_GROUP, name="kubernetes.io/kubelet-serving"),
)
OVN_RESTART_PERMISSIONS = _expand_verbs("list delete", "pods", namespace=ovn.NAMESPACE)

READ_PERMISSIONS: Mapping[str, tuple[Permission, ...]] = {
    "status": (
        Permission("get", "etcds", "operator.openshift.io", name="cluster"),
        Permission("list", "nodes"),
        Permission("list", "pods", namespace=etcd_pod.NAMESPACE),
        Permission("get", "clusterversions", _CONFIG_GROUP, name="version"),
        Permission("get", "infrastructures", _CONFIG_GROUP, name="cluster"),
        Permission("list", "clusteroperators", _CONFIG_GROUP),
        Permission("list", "machineconfigpools", "machineconfiguration.openshift.io"),
        *_list_machine_permissions("list"),
    ),
}
WRITE_PERMISSIONS: Mapping[str, tuple[Permission, ...]] = {
    "fix": (*_CERTIFICATE_RENEWAL, *_OPERATOR_ACTIVITY),
    "replace": (
        *_CERTIFICATE_RENEWAL,
        *_OPERATOR_ACTIVITY,
        *_list_machine_permissions("get create delete"),
        Permission("list", "controlplanemachinesets", "machine.openshift.io", machine_api.NAMESPACE),
        Permission("patch", "secrets", namespace=etcd_pod.NAMESPACE),
        *_expand_verbs("get delete", "nodes"),
        *_expand_verbs("get patch", "machineconfigpools", "machineconfiguration.openshift.io"),
        *CSR_APPROVAL_PERMISSIONS,
    ),
    "restore": (
        *(
            permission
            for operand in operators.OPERATOR_PATHS
            for permission in _list_redeploy_permissions(operand)
        ),
        *CSR_APPROVAL_PERMISSIONS,
        *_OPERATOR_ACTIVITY,
        Permission("get", "networks", _CONFIG_GROUP, name="cluster"),
        *OVN_RESTART_PERMISSIONS,
        Permission("delete", "nodes"),
        Permission("watch", "configmaps", namespace=etcd_pod.NAMESPACE),
    ),
    "recover": (
        *_expand_verbs("get list create patch", "*", "*"),  # a backup may hold any kind
        Permission("patch", "persistentvolumes"),
    ),
}
"""What each procedure needs in addition to ``READ_PERMISSIONS``."""
BARE_METAL_PERMISSIONS = (
    *_expand_verbs(
        "get list create patch delete", "baremetalhosts", "metal3.io", namespace=machine_api.NAMESPACE
    ),
    *_expand_verbs("get patch", "hardwaredata", "metal3.io", namespace=machine_api.NAMESPACE),
    *_expand_verbs("get list create delete", "secrets", namespace=machine_api.NAMESPACE),
    Permission("patch", "machines", "machine.openshift.io", machine_api.NAMESPACE, "status"),
    Permission("get", "clusteroperators", _CONFIG_GROUP, name="baremetal"),
)
