"""Builds plausible objects for a sample application, with one function for each kind."""

from __future__ import annotations

import base64
import uuid
import zlib
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from etcdtui.lab.metadata import Document

CREATED_AT: Final = "2026-03-02T09:14:07Z"


def get_application_name(namespace: str) -> str:
    return namespace.removeprefix("openshift-").removesuffix("-production").removesuffix("-staging")


def get_first_object_name(namespace: str) -> str:
    """Return the name of the first object of each kind in a namespace.

    The first Deployment and the first ReplicaSet own the other objects.
    """
    return f"{get_application_name(namespace)}-00000-5d8f7"


def make_uid(kind: str, namespace: str, name: str) -> str:
    return str(uuid.uuid5(uuid.NAMESPACE_URL, f"{kind}/{namespace}/{name}"))


@dataclass(frozen=True, slots=True)
class SampleKind:
    """A kind of sample object.

    ``share`` is its fraction of all keys. ``build_body`` takes an application and a namespace, and returns
    the object without the fields that all objects have.
    """

    key_prefix: str
    api_version: str
    kind: str
    share: float
    typical_bytes: int
    build_body: Callable[[str, str], Document]

    @property
    def plural(self) -> str:
        return self.key_prefix.partition("/")[0]


def make_object(kind: SampleKind, namespace: str, name: str, uid: str = "") -> Document:
    """Build a sample object. For a Namespace, pass its own name as ``namespace``."""
    app = get_application_name(namespace)
    body = {"apiVersion": kind.api_version, "kind": kind.kind, **kind.build_body(app, namespace)}
    identity = {
        "name": name,
        "uid": uid or make_uid(kind.kind, namespace, name),
        "creationTimestamp": CREATED_AT,
    }
    scope = {} if kind is NAMESPACE_KIND else {"namespace": namespace, "labels": {"app": app}}
    return {**body, "metadata": {**identity, **scope, **body.get("metadata", {})}}


def _build_owner_reference(kind: str, namespace: str) -> Document:
    name = get_first_object_name(namespace)
    owner = {"apiVersion": "apps/v1", "kind": kind, "name": name, "uid": make_uid(kind, namespace, name)}
    return {"ownerReferences": [{**owner, "controller": True}]}


def _build_pod_spec(app: str, namespace: str) -> Document:
    container = {
        "name": app,
        "image": f"registry.example.com/{namespace}/{app}:2.14.1",
        "ports": [{"name": "http", "containerPort": 8080, "protocol": "TCP"}],
        "env": [{"name": "LOG_LEVEL", "value": "info"}],
        "resources": {},
    }
    return {"containers": [container], "restartPolicy": "Always", "serviceAccountName": "default"}


def _build_replicated_workload(app: str, namespace: str) -> Document:
    labels = {"app": app}
    template = {"metadata": {"labels": labels}, "spec": _build_pod_spec(app, namespace)}
    return {
        "spec": {"replicas": 3, "selector": {"matchLabels": labels}, "template": template},
        "status": {"replicas": 3, "readyReplicas": 3},
    }


def _build_deployment(app: str, namespace: str) -> Document:
    body = _build_replicated_workload(app, namespace)
    return {**body, "spec": {**body["spec"], "strategy": {}}}


def _build_replica_set(app: str, namespace: str) -> Document:
    return {
        "metadata": _build_owner_reference("Deployment", namespace),
        **_build_replicated_workload(app, namespace),
    }


def _build_pod(app: str, namespace: str) -> Document:
    return {
        "metadata": _build_owner_reference("ReplicaSet", namespace),
        "spec": {**_build_pod_spec(app, namespace), "nodeName": "worker-1"},
        "status": {"phase": "Running", "startTime": CREATED_AT},
    }


def _build_event(app: str, namespace: str) -> Document:
    return {
        "involvedObject": {
            "kind": "Deployment",
            "namespace": namespace,
            "name": get_first_object_name(namespace),
        },
        "reason": "ScalingReplicaSet",
        "message": f"Scaled up replica set {get_first_object_name(namespace)} to 3",
        "type": "Normal",
        "count": 1,
        "source": {"component": "deployment-controller"},
        "reportingComponent": "deployment-controller",
        "reportingInstance": "",
        "firstTimestamp": CREATED_AT,
        "lastTimestamp": CREATED_AT,
    }


def _build_secret(app: str, namespace: str) -> Document:
    values = {"username": app, "password": f"sample-password-of-{namespace}"}
    data = {name: base64.b64encode(value.encode()).decode() for name, value in values.items()}
    return {"type": "Opaque", "data": data}


def _build_config_map(app: str, namespace: str) -> Document:
    settings = f"listen = :8080\ndatabase = postgres://db.{namespace}.svc/{app}\ntimeout = 30s\n"
    return {"data": {"settings.ini": settings}}


def _build_lease(app: str, namespace: str) -> Document:
    return {"spec": {"holderIdentity": f"{app}-0", "leaseDurationSeconds": 137}}


def _build_service(app: str, namespace: str) -> Document:
    port = {"name": "http", "protocol": "TCP", "port": 80, "targetPort": 8080}
    return {
        "spec": {"type": "ClusterIP", "selector": {"app": app}, "ports": [port]},
        "status": {"loadBalancer": {}},
    }


def _build_namespace(app: str, namespace: str) -> Document:
    # Each namespace gets a block of 10,000 user IDs, chosen by a hash of its name.
    block_number = zlib.crc32(namespace.encode()) % 90_000
    first_uid = 1_000_000_000 + block_number * 10_000
    return {
        "metadata": {"annotations": {"openshift.io/sa.scc.uid-range": f"{first_uid}/10000"}},
        "spec": {"finalizers": ["kubernetes"]},
        "status": {"phase": "Active"},
    }


NAMESPACE_KIND: Final = SampleKind("namespaces", "v1", "Namespace", 0.02, 400, _build_namespace)
SAMPLE_KINDS: Final = (
    SampleKind("events", "v1", "Event", 0.30, 700, _build_event),
    SampleKind("pods", "v1", "Pod", 0.18, 2600, _build_pod),
    SampleKind("secrets", "v1", "Secret", 0.14, 1800, _build_secret),
    SampleKind("configmaps", "v1", "ConfigMap", 0.12, 1200, _build_config_map),
    SampleKind("deployments", "apps/v1", "Deployment", 0.06, 1900, _build_deployment),
    SampleKind("replicasets", "apps/v1", "ReplicaSet", 0.08, 1600, _build_replica_set),
    SampleKind("leases", "coordination.k8s.io/v1", "Lease", 0.05, 320, _build_lease),
    SampleKind("services/specs", "v1", "Service", 0.05, 900, _build_service),
    NAMESPACE_KIND,
)
