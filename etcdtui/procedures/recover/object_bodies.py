"""Prepares an object from a backup to be created again, by removing its outdated fields. No I/O."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterator, Mapping
from copy import deepcopy
from typing import Any, NamedTuple

from etcdtui.openshift.json_values import dict_at, dicts_at, text_at, value_at
from etcdtui.openshift.objects.manifest import strip_server_fields
from etcdtui.procedures.recover.decision import DispositionReason

ObjectBody = dict[str, Any]
TOKEN_SECRET_TYPE = "kubernetes.io/service-account-token"

_GENERATED_SECRET_PATTERN = re.compile(r".+-(token|dockercfg)-[bcdfghjklmnpqrstvwxz2456789]{5}")
_SERVING_CERT_ANNOTATIONS = tuple(
    f"service.{stage}.openshift.io/originating-service-name" for stage in ("alpha", "beta")
)
_JOB_UID_LABELS = ("controller-uid", "batch.kubernetes.io/controller-uid")
_OUTDATED_ANNOTATIONS = (
    "pv.kubernetes.io/bind-completed",
    "pv.kubernetes.io/bound-by-controller",
    "volume.kubernetes.io/selected-node",
    "kubernetes.io/service-account.uid",
    "openshift.io/internal-registry-pull-secret-ref",
    "k8s.ovn.org/pod-networks",
    "k8s.v1.cni.cncf.io/network-status",
)


class ObjectRef(NamedTuple):
    """Identifies an object. ``version`` is its apiVersion."""

    version: str
    kind: str
    namespace: str
    name: str

    @property
    def group_kind(self) -> str:
        """The kind with its API group, because custom resources can also be called Service or Job."""
        group = self.version.rpartition("/")[0]
        return f"{self.kind}.{group}" if group else self.kind

    @property
    def identity(self) -> tuple[str, str, str]:
        """A key for the object that is the same in every version of the API."""
        return self.group_kind, self.namespace, self.name

    def make_owner_ref(self, owner_reference: Mapping[str, Any]) -> ObjectRef:
        return ObjectRef(
            text_at(owner_reference, "apiVersion"),
            text_at(owner_reference, "kind"),
            self.namespace,
            text_at(owner_reference, "name"),
        )


def make_object_ref(body: ObjectBody) -> ObjectRef:
    return ObjectRef(
        version=text_at(body, "apiVersion"),
        kind=text_at(body, "kind"),
        namespace=text_at(body, "metadata", "namespace"),
        name=text_at(body, "metadata", "name"),
    )


def is_generated_secret(secret: ObjectBody) -> bool:
    """Return whether this is a service account's token or pull secret, or a service's certificate."""
    if any(name in dict_at(secret, "metadata", "annotations") for name in _SERVING_CERT_ANNOTATIONS):
        return True
    has_account_type = secret.get("type") in (TOKEN_SECRET_TYPE, "kubernetes.io/dockercfg")
    return has_account_type and bool(_GENERATED_SECRET_PATTERN.fullmatch(make_object_ref(secret).name))


def list_user_linked_secrets(account: ObjectBody, field: str) -> list[Mapping[str, Any]]:
    """Return the secrets that a user linked to a service account."""
    return [
        secret
        for secret in dicts_at(account, field)
        if not _GENERATED_SECRET_PATTERN.fullmatch(text_at(secret, "name"))
    ]


def prepare_create_body(
    stored_body: ObjectBody, reason: DispositionReason, find_live: Callable[[ObjectRef], ObjectBody | None]
) -> ObjectBody:
    """Return the body to send to the API server. ``find_live`` looks up an object in the cluster."""
    ref = make_object_ref(stored_body)
    body = deepcopy(strip_server_fields(stored_body))
    metadata = body.setdefault("metadata", {})
    spec = body.get("spec")
    _remove_fields(metadata, "ownerReferences")
    # The garbage collector deletes an object whose owner references have outdated UIDs.
    owners = []
    for entry in dicts_at(stored_body, "metadata", "ownerReferences"):
        owner = find_live(ref.make_owner_ref(entry))
        if owner and not value_at(owner, "metadata", "deletionTimestamp"):
            owners.append({**entry, "uid": text_at(owner, "metadata", "uid")})
    if owners:
        metadata["ownerReferences"] = owners
    _remove_fields(metadata.get("annotations"), *_OUTDATED_ANNOTATIONS)
    match ref.group_kind:
        case "ServiceAccount":
            for field in {"secrets", "imagePullSecrets"} & body.keys():
                body[field] = list_user_linked_secrets(body, field)
        case "Secret" if reason is DispositionReason.NEW_TOKEN:
            _remove_fields(body, "data")
        case "PersistentVolumeClaim" if reason is DispositionReason.VOLUME_GONE:
            _remove_fields(spec, "volumeName")
        case "PersistentVolume":
            _remove_fields(value_at(spec, "claimRef"), "uid", "resourceVersion")
        case "Pod":
            _remove_fields(spec, "nodeName", "ephemeralContainers")
        case "Job.batch" if isinstance(spec, dict):
            spec["suspend"] = True
            if not spec.get("manualSelector"):
                _remove_fields(spec, "selector")
                _remove_fields(metadata.get("labels"), *_JOB_UID_LABELS)
                _remove_fields(value_at(spec, "template", "metadata", "labels"), *_JOB_UID_LABELS)
    return body


def iter_create_attempts(body: ObjectBody) -> Iterator[tuple[ObjectBody, str]]:
    """Yield the bodies to try in turn, each with a description of the fields that get new values.

    A Service keeps its addresses and ports if they are still free.
    """
    yield body, ""
    if make_object_ref(body).group_kind != "Service":
        return
    tried_bodies = [body]
    for attempt, reassigned in (
        (_strip_cluster_ips(body), "cluster IP"),
        (_strip_node_ports(body), "node ports"),
        (_strip_cluster_ips(_strip_node_ports(body)), "cluster IP and node ports"),
    ):
        if attempt not in tried_bodies:
            tried_bodies.append(attempt)
            yield attempt, reassigned


def _strip_cluster_ips(service: ObjectBody) -> ObjectBody:
    service = deepcopy(service)
    is_headless = value_at(service, "spec", "clusterIP") == "None"
    if not is_headless:
        _remove_fields(service.get("spec"), "clusterIP", "clusterIPs")
    return service


def _strip_node_ports(service: ObjectBody) -> ObjectBody:
    service = deepcopy(service)
    _remove_fields(service.get("spec"), "healthCheckNodePort")
    for port in dicts_at(service, "spec", "ports"):
        _remove_fields(port, "nodePort")
    return service


def make_volume_release_patch(volume: ObjectBody) -> ObjectBody | None:
    """Return the patch that makes a retained volume wait for a new claim with the old name.

    Return None if the volume is already waiting.
    """
    if not value_at(volume, "spec", "claimRef", "uid"):
        return None
    return {
        "metadata": {"resourceVersion": text_at(volume, "metadata", "resourceVersion")},
        "spec": {"claimRef": {"uid": None, "resourceVersion": None}},
    }


def _remove_fields(mapping: object, *fields: str) -> None:
    if isinstance(mapping, dict):
        for field in fields:
            mapping.pop(field, None)
