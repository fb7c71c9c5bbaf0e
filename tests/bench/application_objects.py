"""Snapshots with the objects of many applications, stored as an API server stores them.

That includes status, managedFields and the zero values that Go writes. Every application has its own names,
addresses and digests, so that a cache cannot make reading them cheaper than in a cluster.
"""

import hashlib
import json
from base64 import b64encode
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any

from etcdtui.etcd.snapshot.verify import DIGEST_BYTES
from etcdtui.openshift.objects.field_table import find_message, get_fields
from tests.support.backups import synthetic_snapshot
from tests.support.backups.object_encoding import encode_value

APPLICATIONS_PER_NAMESPACE = 16
# Placeholders, which are replaced by text of the same length after encoding.
_ID, _NAMESPACE = "@id@@@@@", "@ns@@@@@@@"
_TIME = "2026-11-23T02:00:00Z"
_LABELS = {"app.kubernetes.io/name": f"web-{_ID}", "app.kubernetes.io/managed-by": "Helm", "tier": "front"}
_ZERO_VALUES = {"string": "", "int": 0, "bool": False}
Body = dict[str, Any]


def _make_container(name: str) -> Body:
    probe = {"httpGet": {"path": "/healthz", "port": 8080, "scheme": "HTTP"}, "periodSeconds": 10}
    return {
        "name": name,
        "image": f"registry.example.com/{name}@sha256:{_ID * 8}",
        "args": [f"--option-{number}=true" for number in range(4)],
        "env": [{"name": f"SERVICE_{number}_URL", "value": f"web-{_ID}:80{number}"} for number in range(8)],
        "ports": [{"name": "http", "containerPort": 8080, "protocol": "TCP"}],
        "resources": {"limits": {"cpu": "500m", "memory": "1Gi"}, "requests": {"cpu": "1", "memory": "64Mi"}},
        "volumeMounts": [{"name": "settings", "mountPath": "/etc/web", "readOnly": True}],
        "livenessProbe": probe,
        "readinessProbe": probe,
        "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}},
        "terminationMessagePath": "/dev/termination-log",
        "imagePullPolicy": "IfNotPresent",
    }


def _list_bodies() -> Iterator[tuple[str, str, str, Body]]:
    """Yield the key prefix, API version, kind and content of each object of one application."""
    pod = {
        "containers": [_make_container("web"), _make_container("proxy")],
        "volumes": [{"name": "settings", "configMap": {"name": f"web-{_ID}", "defaultMode": 420}}],
        "serviceAccountName": f"web-{_ID}",
        "restartPolicy": "Always",
    }
    conditions = [
        {"type": name, "status": "True", "lastTransitionTime": _TIME}
        for name in ("Initialized", "Ready", "ContainersReady", "PodScheduled")
    ]
    containers = [
        {"name": name, "containerID": f"cri-o://{_ID * 8}", "state": {"running": {"startedAt": _TIME}}}
        for name in ("web", "proxy")
    ]
    template = {"metadata": {"labels": _LABELS}, "spec": pod}
    workload = {
        "spec": {"replicas": 2, "selector": {"matchLabels": _LABELS}, "template": template},
        "status": {"replicas": 2, "readyReplicas": 2, "conditions": conditions[:2]},
    }
    rules = [
        {"alert": f"Slow{number}", "expr": f'rate(errors{{job="web-{_ID}"}}[5m])\n> {number}\n', "for": "5m"}
        for number in range(20)
    ]
    status = {"phase": "Running", "conditions": conditions, "containerStatuses": containers}
    service = {"selector": _LABELS, "ports": [{"port": 80, "targetPort": "http"}], "type": "ClusterIP"}
    settings = "".join(f"option_{number} = a value of {_ID}\n" for number in range(300))
    yield "deployments", "apps/v1", "Deployment", workload
    yield "replicasets", "apps/v1", "ReplicaSet", workload
    for _ in range(2):
        yield "pods", "v1", "Pod", {"spec": pod, "status": status}
    yield "services/specs", "v1", "Service", {"spec": service}
    yield "configmaps", "v1", "ConfigMap", {"data": {"web.conf": settings}}
    yield "secrets", "v1", "Secret", {"data": {"tls.key": b64encode(_ID.encode() * 400).decode()}}
    group = "monitoring.coreos.com"
    yield (
        f"{group}/prometheusrules",
        f"{group}/v1",
        "PrometheusRule",
        {"spec": {"groups": [{"rules": rules}]}},
    )


def _describe_fields(value: Any) -> Body:
    """Return the ``fieldsV1`` of a manager that owns all of the value."""
    if isinstance(value, dict):
        return {f"f:{name}": _describe_fields(item) for name, item in value.items()}
    if isinstance(value, list):
        named = [item for item in value if isinstance(item, dict) and ("name" in item or "type" in item)]
        return {
            f"k:{json.dumps({'name': item.get('name') or item['type']})}": {".": {}, **_describe_fields(item)}
            for item in named
        }
    return {}


def _add_zero_values(message: str, body: Body) -> Body:
    """Add the scalars that Go stores even if they are empty."""
    result = dict(body)
    for field in get_fields(message).values():
        type_name, value = field.type.lstrip("*[]"), result.get(field.name)
        if field.type in _ZERO_VALUES:
            result.setdefault(field.name, _ZERO_VALUES[field.type])
        elif "/" in type_name and isinstance(value, list):
            result[field.name] = [_add_zero_values(type_name, item) for item in value]
        elif "/" in type_name and isinstance(value, dict):
            result[field.name] = _add_zero_values(type_name, value)
    return result


def _encode_templates() -> Iterator[tuple[str, bytes]]:
    for number, (prefix, api_version, kind, content) in enumerate(_list_bodies()):
        managers = [
            {
                "manager": part,
                "operation": "Update",
                "time": _TIME,
                "fieldsV1": _describe_fields({part: value}),
            }
            for part, value in content.items()
        ]
        name = f"web-{_ID}-{number}"
        metadata = {
            "name": name,
            "namespace": _NAMESPACE,
            "uid": f"{_ID}-0000-4000-8000-00000000000{number}",
            "creationTimestamp": _TIME,
            "labels": _LABELS,
            "annotations": {"meta.helm.sh/release-name": f"web-{_ID}"},
            "managedFields": managers,
        }
        body = {"apiVersion": api_version, "kind": kind, "metadata": metadata, **content}
        if message := find_message(api_version, kind):
            body = _add_zero_values(message, body)
        yield f"/kubernetes.io/{prefix}/{_NAMESPACE}/{name}", encode_value(body)


class _Values(Mapping[str, bytes]):
    """The values by key, made on demand because they do not fit into memory."""

    def __init__(self, size: int) -> None:
        templates = list(_encode_templates())
        page = synthetic_snapshot.PAGE_BYTES
        application_bytes = sum(
            (len(key) + len(value) + 80) // page * page + page for key, value in templates
        )
        self._parts: dict[str, tuple[bytes, str, str]] = {}
        for number in range(-(-size // application_bytes)):
            identifier = hashlib.sha256(b"%d" % number).hexdigest()[: len(_ID)]
            namespace = format_namespace(number // APPLICATIONS_PER_NAMESPACE)
            for key, value in templates:
                own_key = key.replace(_ID, identifier).replace(_NAMESPACE, namespace)
                self._parts[own_key] = value, identifier, namespace

    def __getitem__(self, key: str) -> bytes:
        value, identifier, namespace = self._parts[key]
        return value.replace(_ID.encode(), identifier.encode()).replace(
            _NAMESPACE.encode(), namespace.encode()
        )

    def __iter__(self) -> Iterator[str]:
        return iter(self._parts)

    def __len__(self) -> int:
        return len(self._parts)


def format_namespace(number: int) -> str:
    return f"team-{number:05}"


def write_applications(path: Path, size: int) -> None:
    """Write a valid snapshot of about ``size`` bytes."""
    synthetic_snapshot.write_values(path, _Values(size))
    with path.open("r+b") as file:
        file.truncate(path.stat().st_size - DIGEST_BYTES)
        file.write(hashlib.file_digest(file, "sha256").digest())
