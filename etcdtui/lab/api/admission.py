"""Admission checks for pods: the client's permissions, and the pod security level of the namespace."""

from http import HTTPStatus
from typing import Any

from etcdtui.lab.api.objects import LabObjects
from etcdtui.lab.api.rbac import LabAccount, RequiredPermission
from etcdtui.lab.hosts.debug_pods import generate_name_suffix
from etcdtui.lab.metadata import Document, format_now
from etcdtui.lab.object_store import (
    LabApiError,
    make_already_exists_error,
    make_conflict_error,
    make_invalid_error,
)

NAMESPACES = ("default", "openshift-etcd", "etcdtui")
_ALLOWED_METADATA = ("name", "namespace", "labels", "annotations")


def create_pod(lab: LabObjects, namespace: str, body: Any, *, dry_run: bool) -> Document:
    """Create a pod on the node that its spec names. Raises LabApiError."""
    meta = dict(body["metadata"])
    spec = body.get("spec") or {}
    containers = spec.get("containers") or []
    name = meta.get("name") or ""
    if not name and meta.get("generateName"):
        name = meta["generateName"] + generate_name_suffix()
    if not name or len(containers) != 1:
        raise make_invalid_error(
            "Pod", name, "spec.containers: Required value: this lab runs pods of one container"
        )
    if any(pod["metadata"]["name"] == name for pod in lab.pods.list_pods(namespace)):
        raise make_already_exists_error("pods", name)
    _check_pod_security(lab, namespace, name, spec)
    node_name = spec.get("nodeName")
    host = next((host for host in lab.list_cluster_hosts() if host.node.name == node_name), None)
    if host is None:
        raise make_invalid_error("Pod", name, "spec.nodeName: Not found: this lab schedules nothing")
    client_metadata = {key: meta[key] for key in _ALLOWED_METADATA if key in meta}
    uid = lab.metadata_factory.make_uid("pod", f"{namespace}/{name}/{generate_name_suffix()}")
    server_metadata = {"namespace": namespace, "uid": uid, "creationTimestamp": format_now()}
    document: Document = {
        "metadata": {"labels": {}, **client_metadata, **server_metadata, "name": name},
        "spec": spec,
    }
    if dry_run:
        return document
    lab.pods.add(namespace, document, host)
    return next(pod for pod in lab.pods.list_pods(namespace) if pod["metadata"]["name"] == name)


def delete_pod(lab: LabObjects, namespace: str, name: str, body: Any) -> Document | None:
    """Delete and return a pod that a client created. Return None for any other pod. Raises LabApiError."""
    pod = next(
        (candidate for candidate in lab.pods.list_pods(namespace) if candidate["metadata"]["name"] == name),
        None,
    )
    if pod is None:
        return None
    delete_options = body if isinstance(body, dict) else {}
    preconditions = delete_options.get("preconditions") or {}
    expected_uid = preconditions.get("uid")
    if expected_uid and expected_uid != pod["metadata"]["uid"]:
        raise make_conflict_error("pods", name, "Precondition failed: UID in precondition")
    lab.pods.remove(namespace, name)
    return pod


def _check_pod_security(lab: LabObjects, namespace: str, name: str, spec: Document) -> None:
    """Raise LabApiError if the pod violates the pod security level of its namespace."""
    level = lab.pods.security_levels.get(namespace, "privileged")
    if level == "privileged":
        return
    container = spec["containers"][0]  # the lab's pods have exactly one
    security_context = container.get("securityContext") or {}
    violations = []
    if spec.get("hostNetwork") or spec.get("hostPID") or spec.get("hostIPC"):
        violations.append("host namespaces (hostNetwork=true, hostPID=true, hostIPC=true)")
    if security_context.get("privileged"):
        detail = f'(container "{container["name"]}" must not set securityContext.privileged=true)'
        violations.append(f"privileged {detail}")
    if any("hostPath" in volume for volume in spec.get("volumes") or []):
        violations.append('hostPath volumes (volume "host")')
    if violations:
        text = f'pods "{name}" is forbidden: violates PodSecurity "{level}:latest": {", ".join(violations)}'
        raise LabApiError(HTTPStatus.FORBIDDEN, "Forbidden", text)


def review_access(account: LabAccount, body: Any) -> Document:
    """Answer a SelfSubjectAccessReview."""
    spec = (body or {}).get("spec") or {}
    attributes = spec.get("resourceAttributes") or {}
    resource_parts = (attributes.get("resource"), attributes.get("subresource"))
    permission = RequiredPermission(
        verb=str(attributes.get("verb")),
        resource="/".join(part for part in resource_parts if part),
        group=str(attributes.get("group") or ""),
        namespace=str(attributes.get("namespace") or ""),
        name=str(attributes.get("name") or ""),
    )
    if account.has_permission(permission):
        return {**body, "status": {"allowed": True}}
    return {**body, "status": {"allowed": False, "reason": "no rule allows it"}}
