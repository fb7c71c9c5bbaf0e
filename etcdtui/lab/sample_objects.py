"""Builds plausible objects for a sample application, with one function for each kind."""

from __future__ import annotations

import base64
import uuid
import zlib
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from etcdtui.lab.metadata import Document

CREATED: Final = "2026-03-02T09:14:07Z"


def name_application(namespace: str) -> str:
    return namespace.removeprefix("openshift-").removesuffix("-production").removesuffix("-staging")


def name_first(namespace: str) -> str:
    """Return the name of the first object of each kind in a namespace.

    The first Deployment and the first ReplicaSet own the other objects.
    """
    return f"{name_application(namespace)}-00000-5d8f7"


def make_uid(kind: str, namespace: str, name: str) -> str:
    return str(uuid.uuid5(uuid.NAMESPACE_URL, f"{kind}/{namespace}/{name}"))


@dataclass(frozen=True, slots=True)
class SampleKind:
    """A kind of sample object.

    ``share`` is its fraction of all keys. ``build_body`` takes an application and a namespace, and returns
    the object without the fields that all objects have.
    """

    folder: str
    api_version: str
    kind: str
    share: float
    size: int
    describe: Callable[[str, str], Document]

    @property
    def plural(self) -> str:
        return self.folder.partition("/")[0]


def make_object(kind: SampleKind, namespace: str, name: str, uid: str = "") -> Document:
    """Build a sample object. For a Namespace, pass its own name as ``namespace``."""
    app = name_application(namespace)
    body = {"apiVersion": kind.api_version, "kind": kind.kind, **kind.describe(app, namespace)}
    own = {"name": name, "uid": uid or make_uid(kind.kind, namespace, name), "creationTimestamp": CREATED}
    place = {} if kind is NAMESPACES else {"namespace": namespace, "labels": {"app": app}}
    return {**body, "metadata": {**own, **place, **body.get("metadata", {})}}


def _refer_to_owner(kind: str, namespace: str) -> Document:
    name = name_first(namespace)
    owner = {"apiVersion": "apps/v1", "kind": kind, "name": name, "uid": make_uid(kind, namespace, name)}
    return {"ownerReferences": [{**owner, "controller": True}]}


def _describe_containers(app: str, namespace: str) -> Document:
    container = {
        "name": app,
        "image": f"registry.example.com/{namespace}/{app}:2.14.1",
        "ports": [{"name": "http", "containerPort": 8080, "protocol": "TCP"}],
        "env": [{"name": "LOG_LEVEL", "value": "info"}],
        "resources": {},
    }
    return {"containers": [container], "restartPolicy": "Always", "serviceAccountName": "default"}


def _describe_replicas(app: str, namespace: str) -> Document:
    labels = {"app": app}
    template = {"metadata": {"labels": labels}, "spec": _describe_containers(app, namespace)}
    return {
        "spec": {"replicas": 3, "selector": {"matchLabels": labels}, "template": template},
        "status": {"replicas": 3, "readyReplicas": 3},
    }


def _describe_deployment(app: str, namespace: str) -> Document:
    body = _describe_replicas(app, namespace)
    return {**body, "spec": {**body["spec"], "strategy": {}}}


def _describe_replica_set(app: str, namespace: str) -> Document:
    return {"metadata": _refer_to_owner("Deployment", namespace), **_describe_replicas(app, namespace)}


def _describe_pod(app: str, namespace: str) -> Document:
    return {
        "metadata": _refer_to_owner("ReplicaSet", namespace),
        "spec": {**_describe_containers(app, namespace), "nodeName": "worker-1"},
        "status": {"phase": "Running", "startTime": CREATED},
    }


def _describe_event(app: str, namespace: str) -> Document:
    return {
        "involvedObject": {"kind": "Deployment", "namespace": namespace, "name": name_first(namespace)},
        "reason": "ScalingReplicaSet",
        "message": f"Scaled up replica set {name_first(namespace)} to 3",
        "type": "Normal",
        "count": 1,
        "source": {"component": "deployment-controller"},
        "reportingComponent": "deployment-controller",
        "reportingInstance": "",
        "firstTimestamp": CREATED,
        "lastTimestamp": CREATED,
    }


def _describe_secret(app: str, namespace: str) -> Document:
    values = {"username": app, "password": f"sample-password-of-{namespace}"}
    data = {name: base64.b64encode(value.encode()).decode() for name, value in values.items()}
    return {"type": "Opaque", "data": data}


def _describe_config_map(app: str, namespace: str) -> Document:
    settings = f"listen = :8080\ndatabase = postgres://db.{namespace}.svc/{app}\ntimeout = 30s\n"
    return {"data": {"settings.ini": settings}}


def _describe_lease(app: str, namespace: str) -> Document:
    return {"spec": {"holderIdentity": f"{app}-0", "leaseDurationSeconds": 137}}


def _describe_service(app: str, namespace: str) -> Document:
    port = {"name": "http", "protocol": "TCP", "port": 80, "targetPort": 8080}
    return {
        "spec": {"type": "ClusterIP", "selector": {"app": app}, "ports": [port]},
        "status": {"loadBalancer": {}},
    }


def _describe_namespace(app: str, namespace: str) -> Document:
    first_uid = 1_000_000_000 + zlib.crc32(namespace.encode()) % 90_000 * 10_000
    return {
        "metadata": {"annotations": {"openshift.io/sa.scc.uid-range": f"{first_uid}/10000"}},
        "spec": {"finalizers": ["kubernetes"]},
        "status": {"phase": "Active"},
    }


NAMESPACES: Final = SampleKind("namespaces", "v1", "Namespace", 0.02, 400, _describe_namespace)
KINDS: Final = (
    SampleKind("events", "v1", "Event", 0.30, 700, _describe_event),
    SampleKind("pods", "v1", "Pod", 0.18, 2600, _describe_pod),
    SampleKind("secrets", "v1", "Secret", 0.14, 1800, _describe_secret),
    SampleKind("configmaps", "v1", "ConfigMap", 0.12, 1200, _describe_config_map),
    SampleKind("deployments", "apps/v1", "Deployment", 0.06, 1900, _describe_deployment),
    SampleKind("replicasets", "apps/v1", "ReplicaSet", 0.08, 1600, _describe_replica_set),
    SampleKind("leases", "coordination.k8s.io/v1", "Lease", 0.05, 320, _describe_lease),
    SampleKind("services/specs", "v1", "Service", 0.05, 900, _describe_service),
    NAMESPACES,
)
