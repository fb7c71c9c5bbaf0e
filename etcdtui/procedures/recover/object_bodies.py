"""Prepares an object from a backup to be created again, by removing its outdated fields. No I/O."""

import re
from collections.abc import Callable, Mapping
from copy import deepcopy
from typing import Any, NamedTuple

from etcdtui.openshift.json_values import dicts_at, text_at, value_at
from etcdtui.openshift.objects.manifest import strip_server_fields
from etcdtui.procedures.recover.decision import DispositionReason

ObjectBody = dict[str, Any]
CRD_KIND = "CustomResourceDefinition.apiextensions.k8s.io"
TOKEN_SECRET_TYPE = "kubernetes.io/service-account-token"

_GENERATED_SECRET_PATTERN = re.compile(r".+-(token|dockercfg)-[bcdfghjklmnpqrstvwxz2456789]{5}")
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
    def group(self) -> str:
        return self.version.rpartition("/")[0]

    @property
    def group_kind(self) -> str:
        """The kind with its API group, because custom resources can also be called Service or Job."""
        return f"{self.kind}.{self.group}" if self.group else self.kind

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


def is_being_deleted(body: ObjectBody | None) -> bool:
    return bool(value_at(body, "metadata", "deletionTimestamp"))


def has_generated_secret_name(name: str) -> bool:
    """Return whether the name has the form that the cluster gives to an account's token or pull secret."""
    return bool(_GENERATED_SECRET_PATTERN.fullmatch(name))


def has_pending_operation(body: ObjectBody) -> bool:
    """Return whether this is an Argo CD application with a sync request, which Argo CD would carry out."""
    return make_object_ref(body).group_kind == "Application.argoproj.io" and bool(body.get("operation"))


def list_user_linked_secrets(account: ObjectBody, field: str) -> list[Mapping[str, Any]]:
    """Return the secrets that a user linked to a service account."""
    return [
        secret
        for secret in dicts_at(account, field)
        if not has_generated_secret_name(text_at(secret, "name"))
    ]


def list_live_owner_references(
    stored_body: ObjectBody, find_live: Callable[[ObjectRef], ObjectBody | None]
) -> list[ObjectBody]:
    """Return the object's references to those of its owners that exist, with their present UIDs."""
    ref = make_object_ref(stored_body)
    references = []
    for entry in dicts_at(stored_body, "metadata", "ownerReferences"):
        owner = find_live(ref.make_owner_ref(entry))
        if owner and not is_being_deleted(owner):
            identity = {"apiVersion": text_at(owner, "apiVersion"), "uid": text_at(owner, "metadata", "uid")}
            references.append({**entry, **identity})
    return references


def prepare_create_body(
    stored_body: ObjectBody, reason: DispositionReason, find_live: Callable[[ObjectRef], ObjectBody | None]
) -> ObjectBody:
    """Return the body to send to the API server. ``find_live`` looks up an object in the cluster."""
    ref = make_object_ref(stored_body)
    body = deepcopy(strip_server_fields(stored_body))
    metadata = body.setdefault("metadata", {})
    spec = body.get("spec")
    # The garbage collector deletes an object whose owner references have outdated UIDs.
    remove_fields(metadata, "ownerReferences")
    if owners := list_live_owner_references(stored_body, find_live):
        metadata["ownerReferences"] = owners
    if has_pending_operation(body):
        remove_fields(body, "operation")
    remove_fields(metadata.get("annotations"), *_OUTDATED_ANNOTATIONS)
    match ref.group_kind:
        case "ServiceAccount":
            for field in {"secrets", "imagePullSecrets"} & body.keys():
                body[field] = list_user_linked_secrets(body, field)
        case "Secret" if reason is DispositionReason.NEW_TOKEN:
            remove_fields(body, "data")
        case "PersistentVolumeClaim" if reason is DispositionReason.VOLUME_GONE:
            remove_fields(spec, "volumeName")
        case "PersistentVolume":
            remove_fields(value_at(spec, "claimRef"), "uid", "resourceVersion")
        case "Pod":
            remove_fields(spec, "nodeName", "ephemeralContainers")
        case "Job.batch" if isinstance(spec, dict):
            spec["suspend"] = True
            if not spec.get("manualSelector"):
                remove_fields(spec, "selector")
                remove_fields(metadata.get("labels"), *_JOB_UID_LABELS)
                remove_fields(value_at(spec, "template", "metadata", "labels"), *_JOB_UID_LABELS)
    return body


def remove_fields(mapping: object, *fields: str) -> None:
    if isinstance(mapping, dict):
        for field in fields:
            mapping.pop(field, None)
