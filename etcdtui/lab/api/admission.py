"""Admission checks for pods: the client's permissions, and the pod security level of the namespace."""

from __future__ import annotations

from http import HTTPStatus
from typing import Any

from etcdtui.lab.api.objects import LabObjects
from etcdtui.lab.api.rights import Account, Asked
from etcdtui.lab.hosts.debug_pods import suffix
from etcdtui.lab.metadata import Document, now
from etcdtui.lab.object_store import ApiRefusal, already_exists, conflict, invalid

NAMESPACES = ("default", "openshift-etcd", "etcdtui")
_ALLOWED_METADATA = ("name", "namespace", "labels", "annotations")


def create(world: LabObjects, namespace: str, body: Any, *, dry: bool) -> Document:
    """Create a pod on the node that its spec names. Raises ApiRefusal."""
    meta, spec = dict(body["metadata"]), body.get("spec") or {}
    containers = spec.get("containers") or []
    name = meta.get("name") or (meta["generateName"] + suffix() if meta.get("generateName") else "")
    if not name or len(containers) != 1:
        raise invalid("Pod", name, "spec.containers: Required value: this lab runs pods of one container")
    if any(pod["metadata"]["name"] == name for pod in world.pods.listed(namespace)):
        raise already_exists("pods", name)
    _admitted(world, namespace, name, spec)
    host = next((h for h in world.cluster_hosts() if h.node.name == spec.get("nodeName")), None)
    if host is None:
        raise invalid("Pod", name, "spec.nodeName: Not found: this lab schedules nothing")
    kept = {key: meta[key] for key in _ALLOWED_METADATA if key in meta}
    uid = world.maker.uid("pod", f"{namespace}/{name}/{suffix()}")
    told = {"namespace": namespace, "uid": uid, "creationTimestamp": now()}
    document: Document = {"metadata": {"labels": {}, **kept, **told, "name": name}, "spec": spec}
    if dry:
        return document
    world.pods.add(namespace, document, host)
    return next(pod for pod in world.pods.listed(namespace) if pod["metadata"]["name"] == name)


def delete(world: LabObjects, namespace: str, name: str, body: Any) -> Document | None:
    """Delete and return a pod that a client created. Return None for any other pod. Raises ApiRefusal."""
    found = next((p for p in world.pods.listed(namespace) if p["metadata"]["name"] == name), None)
    if found is None:
        return None
    wanted = ((body or {}).get("preconditions") or {}).get("uid") if isinstance(body, dict) else None
    if wanted and wanted != found["metadata"]["uid"]:
        raise conflict("pods", name, "Precondition failed: UID in precondition")
    world.pods.remove(namespace, name)
    return found


def _admitted(world: LabObjects, namespace: str, name: str, spec: Document) -> None:
    """Raise ApiRefusal if the pod violates the pod security level of its namespace."""
    level = world.pods.security.get(namespace, "privileged")
    if level == "privileged":
        return
    container = spec["containers"][0]
    context = container.get("securityContext") or {}
    wrong = []
    if spec.get("hostNetwork") or spec.get("hostPID") or spec.get("hostIPC"):
        wrong.append("host namespaces (hostNetwork=true, hostPID=true, hostIPC=true)")
    if context.get("privileged"):
        told = f'(container "{container["name"]}" must not set securityContext.privileged=true)'
        wrong.append(f"privileged {told}")
    if any("hostPath" in volume for volume in spec.get("volumes") or []):
        wrong.append('hostPath volumes (volume "host")')
    if wrong:
        text = f'pods "{name}" is forbidden: violates PodSecurity "{level}:latest": {", ".join(wrong)}'
        raise ApiRefusal(HTTPStatus.FORBIDDEN, "Forbidden", text)


def review(asking: Account, body: Any) -> Document:
    """Answer a SelfSubjectAccessReview."""
    told = ((body or {}).get("spec") or {}).get("resourceAttributes") or {}
    resource = "/".join(filter(None, (told.get("resource"), told.get("subresource"))))
    keys = ("group", "namespace", "name")
    allowed = asking.may(Asked(str(told.get("verb")), resource, *(str(told.get(key) or "") for key in keys)))
    return {**body, "status": {"allowed": allowed, **({} if allowed else {"reason": "no rule allows it"})}}
