"""The API permissions that each procedure needs, and the access reviews that test for them. No I/O."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import asdict, dataclass
from typing import Any

from etcdtui.openshift import etcd_pod, machines, operator_activity, operators, ovn

REVIEWS = "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews"


@dataclass(frozen=True, slots=True)
class Right:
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
    def review(self) -> dict[str, Any]:
        attributes = {key: value for key, value in asdict(self).items() if value}
        return {
            "apiVersion": "authorization.k8s.io/v1",
            "kind": "SelfSubjectAccessReview",
            "spec": {"resourceAttributes": attributes},
        }


def is_granted(answer: Mapping[str, Any]) -> bool:
    """Return whether the server's response to an access review allows the request."""
    return (answer.get("status") or {}).get("allowed") is True


def _expand(verbs: str, resource: str, group: str = "", **more: str) -> tuple[Right, ...]:
    return tuple(Right(verb, resource, group, **more) for verb in verbs.split())


def _redeploy(operand: str) -> tuple[Right, ...]:
    return _expand("get patch", f"{operand}s", "operator.openshift.io", name="cluster")


def _on_machines(verbs: str) -> tuple[Right, ...]:
    return _expand(verbs, "machines", "machine.openshift.io", namespace=machines.NAMESPACE)


def list_exec_rights(namespace: str) -> tuple[Right, ...]:
    """Return the permissions for exec in a pod.

    A WebSocket starts with GET, and newer API servers also check the verb create.
    """
    return _expand("get create", "pods", namespace=namespace, subresource="exec")


_CONFIG, _CERTIFICATES = "config.openshift.io", "certificates.k8s.io"
_NEW_CERTIFICATES = (*_redeploy("etcd"), *_expand("get delete", "secrets", namespace=etcd_pod.NAMESPACE))
_OPERATOR_ACTIVITY = (
    Right(
        "get", "leases", "coordination.k8s.io", operator_activity.NAMESPACE, name=operator_activity.LEASE_NAME
    ),
    Right("get", "configmaps", namespace=etcd_pod.NAMESPACE),
)
_APPROVAL = (
    *_expand("get list", "certificatesigningrequests", _CERTIFICATES),
    Right("update", "certificatesigningrequests", _CERTIFICATES, subresource="approval"),
    Right("approve", "signers", _CERTIFICATES, name="kubernetes.io/kube-apiserver-client-kubelet"),
    Right("approve", "signers", _CERTIFICATES, name="kubernetes.io/kubelet-serving"),
)

TO_LOOK: Mapping[str, tuple[Right, ...]] = {
    "status": (
        Right("get", "etcds", "operator.openshift.io", name="cluster"),
        Right("list", "nodes"),
        Right("list", "pods", namespace=etcd_pod.NAMESPACE),
        Right("get", "clusterversions", _CONFIG, name="version"),
        Right("get", "infrastructures", _CONFIG, name="cluster"),
        Right("list", "clusteroperators", _CONFIG),
        Right("list", "machineconfigpools", "machineconfiguration.openshift.io"),
        *_on_machines("list"),
    ),
}
TO_CHANGE: Mapping[str, tuple[Right, ...]] = {
    "fix": (*_NEW_CERTIFICATES, *_OPERATOR_ACTIVITY),
    "replace": (
        *_NEW_CERTIFICATES,
        *_OPERATOR_ACTIVITY,
        *_on_machines("get create delete"),
        Right("list", "controlplanemachinesets", "machine.openshift.io", machines.NAMESPACE),
        *_expand("get delete", "nodes"),
        *_APPROVAL,
    ),
    "restore": (
        *(permission for operand in operators.OPERATORS for permission in _redeploy(operand)),
        *_APPROVAL,
        *_OPERATOR_ACTIVITY,
        Right("get", "networks", _CONFIG, name="cluster"),
        *_expand("list delete", "pods", namespace=ovn.NAMESPACE),
        Right("watch", "configmaps", namespace=etcd_pod.NAMESPACE),
    ),
    "recover": (
        *_expand("get list create", "*", "*"),  # a backup may hold any kind
        Right("patch", "persistentvolumes"),
    ),
}
"""What each procedure needs in addition to ``READ_PERMISSIONS``."""
