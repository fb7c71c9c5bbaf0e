"""Builds plausible objects for a sample application, with one function for each kind."""

import base64
import random
import uuid
import zlib
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from etcdtui.lab import sample_workloads
from etcdtui.lab.metadata import Document

CREATED_AT: Final = "2026-03-02T09:14:07Z"
SHOP_NAMESPACES: Final = ("shop-production", "shop-staging")  # clients can create objects only in these
NAMESPACE_NAME_LABEL: Final = "kubernetes.io/metadata.name"
REPLICA_COUNT: Final = 3


def get_application_name(namespace: str) -> str:
    return namespace.removeprefix("openshift-").removesuffix("-production").removesuffix("-staging")


def get_first_object_name(namespace: str) -> str:
    """Return the name of the first object of each kind in a namespace, which events refer to."""
    return f"{get_application_name(namespace)}-00000-5d8f7"


def make_uid(kind: str, namespace: str, name: str) -> str:
    return str(uuid.uuid5(uuid.NAMESPACE_URL, f"{kind}/{namespace}/{name}"))


@dataclass(frozen=True, slots=True)
class SampleKind:
    """A kind of sample object.

    ``share`` is its fraction of all keys. ``build_body`` takes an application and a namespace, and returns
    the object without the fields that all objects have. Kinds that come from ``make_workload`` have none.
    """

    key_prefix: str
    api_version: str
    kind: str
    share: float
    typical_bytes: int
    build_body: Callable[[str, str], Document] | None = None

    @property
    def plural(self) -> str:
        return self.key_prefix.partition("/")[0]

    @property
    def resource(self) -> str:
        """The name that the API's messages use."""
        group = self.api_version.rpartition("/")[0]
        return f"{self.plural}.{group}" if group else self.plural


def make_object(kind: SampleKind, namespace: str, name: str, uid: str = "") -> Document:
    """Build a sample object. For a Namespace, pass its own name as ``namespace``."""
    app = get_application_name(namespace)
    content = kind.build_body(app, namespace) if kind.build_body else {}
    body = {"apiVersion": kind.api_version, "kind": kind.kind, **content}
    identity = {
        "name": name,
        "uid": uid or make_uid(kind.kind, namespace, name),
        "creationTimestamp": CREATED_AT,
    }
    scope = {} if kind is NAMESPACE_KIND else {"namespace": namespace, "labels": {"app": app}}
    return {**body, "metadata": {**identity, **scope, **body.get("metadata", {})}}


def make_workload(namespace: str, name: str, rng: random.Random) -> list[Document]:
    """Build a Deployment, its ReplicaSet and its pods. ``rng`` chooses the names of the pods."""
    app = get_application_name(namespace)
    labels = {"app": app, "deployment": name}
    template = {"metadata": {"labels": labels}, "spec": _build_pod_spec(app, namespace)}
    spec = {
        "replicas": REPLICA_COUNT,
        "selector": {"matchLabels": labels},
        "template": template,
        "strategy": {},
    }
    deployment = {**make_object(DEPLOYMENT_KIND, namespace, name), "spec": spec}
    deployment["metadata"]["generation"] = 1
    replica_set = _add_identity(sample_workloads.build_replica_set(deployment))
    pods: dict[str, Document] = {}
    while len(pods) < REPLICA_COUNT:
        pod = _add_identity(sample_workloads.build_pod(replica_set, rng, CREATED_AT))
        pods[pod["metadata"]["name"]] = pod
    return [sample_workloads.mark_ready(deployment), sample_workloads.mark_ready(replica_set), *pods.values()]


def _add_identity(body: Document) -> Document:
    metadata = body["metadata"]
    uid = make_uid(body["kind"], metadata["namespace"], metadata["name"])
    return {**body, "metadata": {**metadata, "uid": uid, "creationTimestamp": CREATED_AT}}


def _build_pod_spec(app: str, namespace: str) -> Document:
    container = {
        "name": app,
        "image": f"registry.example.com/{namespace}/{app}:2.14.1",
        "ports": [{"name": "http", "containerPort": 8080, "protocol": "TCP"}],
        "env": [{"name": "LOG_LEVEL", "value": "info"}],
        "resources": {},
    }
    return {"containers": [container], "restartPolicy": "Always", "serviceAccountName": "default"}


def _build_event(app: str, namespace: str) -> Document:
    return {
        "involvedObject": {
            "kind": "Deployment",
            "namespace": namespace,
            "name": get_first_object_name(namespace),
        },
        "reason": "ScalingReplicaSet",
        "message": f"Scaled up the replica set of {get_first_object_name(namespace)} to {REPLICA_COUNT}",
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
        "metadata": {
            "labels": {NAMESPACE_NAME_LABEL: namespace},
            "annotations": {"openshift.io/sa.scc.uid-range": f"{first_uid}/10000"},
        },
        "spec": {"finalizers": ["kubernetes"]},
        "status": {"phase": "Active"},
    }


NAMESPACE_KIND: Final = SampleKind("namespaces", "v1", "Namespace", 0.02, 400, _build_namespace)
DEPLOYMENT_KIND: Final = SampleKind("deployments", "apps/v1", "Deployment", 0.06, 1900)
REPLICA_SET_KIND: Final = SampleKind("replicasets", "apps/v1", "ReplicaSet", DEPLOYMENT_KIND.share, 1600)
POD_KIND: Final = SampleKind("pods", "v1", "Pod", REPLICA_COUNT * DEPLOYMENT_KIND.share, 2600)
SAMPLE_KINDS: Final = (
    SampleKind("events", "v1", "Event", 0.32, 700, _build_event),
    DEPLOYMENT_KIND,
    REPLICA_SET_KIND,
    POD_KIND,
    SampleKind("secrets", "v1", "Secret", 0.14, 1800, _build_secret),
    SampleKind("configmaps", "v1", "ConfigMap", 0.12, 1200, _build_config_map),
    SampleKind("leases", "coordination.k8s.io/v1", "Lease", 0.05, 320, _build_lease),
    SampleKind("services/specs", "v1", "Service", 0.05, 900, _build_service),
    NAMESPACE_KIND,
)
KINDS_BY_NAME: Final = {kind.kind: kind for kind in SAMPLE_KINDS}
