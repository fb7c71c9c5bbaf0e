"""Decides what to do with each object in a backup, and in which order.

The module does no I/O itself. It reads the cluster's current state through ``LiveObjectReader``.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple, Protocol

from etcdtui.errors import Forbidden, UnexpectedOutput, Unreachable
from etcdtui.openshift.json_values import dict_at, dicts_at, text_at, value_at
from etcdtui.openshift.objects.backup_objects import StoredObject
from etcdtui.procedures.recover.decision import Disposition, DispositionReason, RecoveryItem, RecoveryStage
from etcdtui.procedures.recover.object_bodies import (
    TOKEN_SECRET_TYPE,
    ObjectBody,
    ObjectRef,
    is_generated_secret,
    list_user_linked_secrets,
    make_object_ref,
)

UID_RANGE_ANNOTATION = "openshift.io/sa.scc.uid-range"
CRD_KIND = "CustomResourceDefinition.apiextensions.k8s.io"

_KINDS_BY_STAGE: Mapping[RecoveryStage, Sequence[str]] = {
    RecoveryStage.NAMESPACES: (CRD_KIND, "Namespace"),
    # Policies and limits come before any pod that they are meant for.
    RecoveryStage.ACCESS: (
        "ServiceAccount",
        *(f"{kind}.rbac.authorization.k8s.io" for kind in ("ClusterRole", "Role")),
        *(f"{kind}.rbac.authorization.k8s.io" for kind in ("ClusterRoleBinding", "RoleBinding")),
        "LimitRange",
        "NetworkPolicy.networking.k8s.io",
        "EgressFirewall.k8s.ovn.org",
    ),
    RecoveryStage.SETTINGS: ("Secret", "ConfigMap", "ImageStream.image.openshift.io"),
    RecoveryStage.CLAIMS: ("StorageClass.storage.k8s.io", "PersistentVolume", "PersistentVolumeClaim"),
    RecoveryStage.WORKLOADS: (
        "Service",
        *(f"{kind}.apps" for kind in ("Deployment", "StatefulSet", "DaemonSet", "ReplicaSet")),
        "DeploymentConfig.apps.openshift.io",
        "ReplicationController",
        "CronJob.batch",
        "Job.batch",
        "Pod",
    ),
    # A new quota rejects everything until its controller has calculated the usage.
    RecoveryStage.OTHERS: ("*", "ResourceQuota"),
}
_CREATION_ORDER = [(stage, kind) for stage, kinds in _KINDS_BY_STAGE.items() for kind in kinds]
_RANK_BY_KIND = {kind: rank for rank, (_, kind) in enumerate(_CREATION_ORDER)}

_GENERATED_KINDS = {
    "Event", "Event.events.k8s.io", "Lease.coordination.k8s.io", "Node", "RangeAllocation",
    "RangeAllocation.security.openshift.io", "IPAddress.networking.k8s.io", "CSINode.storage.k8s.io",
    "VolumeAttachment.storage.k8s.io", "CertificateSigningRequest.certificates.k8s.io",
    "OAuthAccessToken.oauth.openshift.io", "OAuthAuthorizeToken.oauth.openshift.io",
    "InstallPlan.operators.coreos.com",
}  # fmt: skip
_GENERATED_NAMES = {
    "ConfigMap": {"kube-root-ca.crt", "openshift-service-ca.crt"},
    "ServiceAccount": {"default", "builder", "deployer"},
}
# A controller would recreate these with different contents, such as a new password or an empty volume.
_DATA_KINDS = {"Secret", "ConfigMap", "PersistentVolumeClaim"}
_OPERATOR_KIND = "ClusterServiceVersion.operators.coreos.com"
_SUBSCRIPTION_KIND = "Subscription.operators.coreos.com"
# These objects trigger an action: recreating one would run the restore, migration or build again.
_ONE_SHOT_KIND_PATTERN = re.compile(
    r"(?!Scheduled)\w*(Backup|Build|Clone|Migration|Restore|Run|Snapshot|Workflow)\..*"
)
_TERMINAL_PHASES = ("Succeeded", "Failed", "Complete", "Completed")
_TERMINAL_JOB_CONDITIONS = {"Complete", "Failed", "SuccessCriteriaMet", "FailureTarget"}


class LiveObjectReader(Protocol):
    """Read access to the objects that are in the cluster now."""

    def is_kind_served(self, version: str, kind: str) -> bool: ...
    def find(self, ref: ObjectRef) -> ObjectBody | None: ...
    def list_namespaces(self) -> Sequence[ObjectBody]: ...


class ObjectVerdict(NamedTuple):
    reason: DispositionReason
    detail: str = ""


def decide_dispositions(
    objects: Sequence[StoredObject], live_objects: LiveObjectReader
) -> tuple[RecoveryItem, ...]:
    """Return an item for each object, in the order of creation."""
    selected_bodies = {
        make_object_ref(stored.body).identity: stored.body for stored in objects if stored.body
    }
    classifier = _ObjectClassifier(selected_bodies, live_objects)
    items = []
    for stored in sorted(objects, key=lambda stored: (_get_creation_rank(stored.body), stored.key)):
        if stored.body is None:
            items.append(
                RecoveryItem(
                    stored.key,
                    stored.name.kind,
                    stored.name.name,
                    DispositionReason.UNREADABLE,
                    detail=stored.problem,
                )
            )
            continue
        ref = make_object_ref(stored.body)
        stage, _ = _CREATION_ORDER[_get_creation_rank(stored.body)]
        reason, detail = classifier.classify(stored.body)
        items.append(
            RecoveryItem(stored.key, ref.kind, ref.name, reason, stage, detail, stored.unknown_fields)
        )
    return tuple(items)


def _get_creation_rank(body: ObjectBody | None) -> int:
    """Return the position of the object's kind in the creation order. "*" stands for unlisted kinds."""
    return _RANK_BY_KIND.get(make_object_ref(body or {}).group_kind, _RANK_BY_KIND["*"])


def classify_claim(claim: ObjectBody, volume: ObjectBody | None) -> ObjectVerdict:
    """Decide whether a claim that was bound can be bound to its volume again."""
    ref = make_object_ref(claim)
    volume_name = text_at(claim, "spec", "volumeName")
    if volume is None:
        return ObjectVerdict(DispositionReason.VOLUME_GONE, volume_name)
    claim_ref = dict_at(volume, "spec", "claimRef")
    if claim_ref and (claim_ref.get("namespace"), claim_ref.get("name")) != (ref.namespace, ref.name):
        return ObjectVerdict(DispositionReason.VOLUME_TAKEN, volume_name)
    if is_being_deleted(volume) or (claim_ref.get("uid") and not _is_retained(volume)):
        return ObjectVerdict(DispositionReason.VOLUME_DELETING, volume_name)
    return ObjectVerdict(DispositionReason.VOLUME_KEPT, volume_name)


def _is_retained(volume: ObjectBody) -> bool:
    return text_at(volume, "spec", "persistentVolumeReclaimPolicy") == "Retain"


def make_volume_ref(claim: ObjectBody) -> ObjectRef:
    return ObjectRef("v1", "PersistentVolume", "", text_at(claim, "spec", "volumeName"))


def is_being_deleted(body: ObjectBody | None) -> bool:
    return bool(value_at(body, "metadata", "deletionTimestamp"))


def _is_finished(body: ObjectBody) -> bool:
    """Return whether the object has run to completion.

    Builds, pipeline runs and similar objects record their completion the way Jobs do.
    """
    kind, status = make_object_ref(body).group_kind, dict_at(body, "status")
    # A run-once pod may have finished after the backup, and a pod cannot be suspended.
    if kind == "Pod":
        runs_once = text_at(body, "spec", "restartPolicy") in ("Never", "OnFailure")
        return runs_once or status.get("phase") in _TERMINAL_PHASES
    true_conditions = {
        condition.get("type")
        for condition in dicts_at(status, "conditions")
        if condition.get("status") == "True"
    }
    if kind == "Job.batch" and true_conditions & _TERMINAL_JOB_CONDITIONS:
        return True
    return any(status.get(field) for field in ("completionTime", "completionTimestamp", "finishedAt"))


def _get_uid_range(namespace: ObjectBody) -> str:
    return text_at(namespace, "metadata", "annotations", UID_RANGE_ANNOTATION)


class _ObjectClassifier:
    def __init__(
        self, selected_bodies: Mapping[tuple[str, str, str], ObjectBody], live_objects: LiveObjectReader
    ) -> None:
        self._selected_bodies, self._live_objects = selected_bodies, live_objects
        self._verdicts: dict[tuple[str, str, str], ObjectVerdict] = {}
        self._unavailable_apis: dict[str, ObjectVerdict] = {}  # by apiVersion
        self._selected_crd_kinds = {
            f"{text_at(body, 'spec', 'names', 'kind')}.{text_at(body, 'spec', 'group')}"
            for (kind, _, _), body in selected_bodies.items()
            if kind == CRD_KIND
        }

    def classify(self, body: ObjectBody) -> ObjectVerdict:
        ref = make_object_ref(body)
        if ref.identity not in self._verdicts:
            # Set a provisional verdict first, so that a cycle of owners cannot recurse forever.
            self._verdicts[ref.identity] = ObjectVerdict(DispositionReason.OWNER_GONE)
            known_outage = self._unavailable_apis.get(ref.version)
            self._verdicts[ref.identity] = known_outage or self._classify_catching_api_errors(body)
        return self._verdicts[ref.identity]

    def _classify_catching_api_errors(self, body: ObjectBody) -> ObjectVerdict:
        """Classify the object, and turn API errors into verdicts.

        OpenShift's own kinds are served by a separate API server, which can be down on its own.
        """
        ref = make_object_ref(body)
        try:
            return self._classify_against_cluster(body)
        except Forbidden as error:
            return ObjectVerdict(DispositionReason.FORBIDDEN, error.permission or error.message)
        except (Unreachable, UnexpectedOutput):
            if ref.version == "v1":  # without the core API, nothing can be recovered
                raise
            return self._unavailable_apis.setdefault(
                ref.version, ObjectVerdict(DispositionReason.UNAVAILABLE, ref.version)
            )

    def _classify_against_cluster(self, body: ObjectBody) -> ObjectVerdict:
        """Classify the object by its kind, its state in the backup, and its counterpart in the cluster."""
        ref = make_object_ref(body)
        if ref.group_kind in _GENERATED_KINDS:
            return ObjectVerdict(DispositionReason.GENERATED)
        if (
            not self._live_objects.is_kind_served(ref.version, ref.kind)
            and ref.group_kind not in self._selected_crd_kinds
        ):
            return ObjectVerdict(DispositionReason.NOT_SERVED, ref.version)
        live = self._live_objects.find(ref)
        if live is not None and not is_being_deleted(live):
            if ref.group_kind == "Namespace":
                stored_range = _get_uid_range(body)
                if stored_range and stored_range != _get_uid_range(live):
                    return ObjectVerdict(DispositionReason.OTHER_RANGE, stored_range)
            return ObjectVerdict(DispositionReason.EXISTS)
        if controller_verdict := self._classify_if_controller_managed(body):
            return controller_verdict
        if is_being_deleted(body):
            return ObjectVerdict(DispositionReason.WAS_DELETED)
        if _is_finished(body):
            return ObjectVerdict(DispositionReason.FINISHED)
        if _ONE_SHOT_KIND_PATTERN.fullmatch(ref.group_kind):
            return ObjectVerdict(DispositionReason.ONE_SHOT)
        return ObjectVerdict(DispositionReason.DELETING) if live else self._classify_missing(body)

    def _find_live_or_selected(self, ref: ObjectRef) -> ObjectBody | None:
        """Return the object that will exist after the recovery: the live one, or else the recovered one."""
        return self._live_objects.find(ref) or self._selected_bodies.get(ref.identity)

    def _classify_if_controller_managed(self, body: ObjectBody) -> ObjectVerdict | None:
        """Return a verdict if a controller is responsible for creating the object. Otherwise, return None."""
        ref = make_object_ref(body)
        kind = ref.group_kind
        if ref.name in _GENERATED_NAMES.get(kind, ()):
            user_settings = _list_user_settings(body) if kind == "ServiceAccount" else []
            if user_settings:
                return ObjectVerdict(DispositionReason.UNLINKED, ", ".join(user_settings))
            return ObjectVerdict(DispositionReason.GENERATED)
        if kind == _OPERATOR_KIND:
            copied = value_at(body, "metadata", "labels", "olm.copiedFrom")
            subscribed = any(
                selected_kind == _SUBSCRIPTION_KIND and namespace == ref.namespace
                for selected_kind, namespace, _ in self._selected_bodies
            )
            if copied or subscribed:
                return ObjectVerdict(DispositionReason.GENERATED)
            return ObjectVerdict(DispositionReason.OWNER_GONE, "Subscription")
        if kind == "Secret" and is_generated_secret(body):
            return ObjectVerdict(DispositionReason.GENERATED)
        if kind == "Endpoints":
            service = self._find_live_or_selected(ref._replace(kind="Service"))
            if service is None or dict_at(service, "spec", "selector"):
                return ObjectVerdict(DispositionReason.GENERATED)
        for entry in dicts_at(body, "metadata", "ownerReferences"):
            owner = ref.make_owner_ref(entry)
            if entry.get("controller") and (kind not in _DATA_KINDS or owner.kind == "Pod"):
                owner_will_exist = self._will_owner_exist(owner)
                return ObjectVerdict(
                    DispositionReason.OWNED if owner_will_exist else DispositionReason.OWNER_GONE,
                    f"{owner.kind} {owner.name}",
                )
        return None

    def _will_owner_exist(self, owner: ObjectRef) -> bool:
        stored_owner = self._selected_bodies.get(owner.identity)
        if not stored_owner:
            # An owner reference does not say whether the owner is cluster-scoped.
            stored_owner = self._selected_bodies.get(owner._replace(namespace="").identity)
        if stored_owner:
            return self.classify(stored_owner).reason.disposition is not Disposition.UNRECOVERABLE
        return bool(self._live_objects.find(owner))

    def _classify_missing(self, body: ObjectBody) -> ObjectVerdict:
        """Classify an object that is missing from the cluster. Some kinds cannot come back as they were."""
        match make_object_ref(body).group_kind:
            case "PersistentVolumeClaim" if (volume := make_volume_ref(body)).name:
                live_volume = self._live_objects.find(volume)
                if live_volume is None and _is_retained(self._selected_bodies.get(volume.identity, {})):
                    return ObjectVerdict(DispositionReason.VOLUME_KEPT, volume.name)
                return classify_claim(body, live_volume)
            case "PersistentVolume" if not _is_retained(body):
                return ObjectVerdict(DispositionReason.VOLUME_DELETED)
            case kind if kind == _SUBSCRIPTION_KIND:
                return ObjectVerdict(
                    DispositionReason.NEWEST_VERSION, text_at(body, "status", "installedCSV")
                )
            case "Job.batch" if not value_at(body, "spec", "suspend"):
                return ObjectVerdict(DispositionReason.SUSPENDED)
            case "Secret" if body.get("type") == TOKEN_SECRET_TYPE:
                return ObjectVerdict(DispositionReason.NEW_TOKEN)
            case "ImageStream.image.openshift.io" if _has_pushed_tags(body):
                return ObjectVerdict(DispositionReason.NO_IMAGES)
            case "Namespace" if uid_range := _get_uid_range(body):
                for namespace in self._live_objects.list_namespaces():
                    if _get_uid_range(namespace) == uid_range:
                        return ObjectVerdict(DispositionReason.RANGE_SHARED, make_object_ref(namespace).name)
        return ObjectVerdict(DispositionReason.MISSING)


def _list_user_settings(account: ObjectBody) -> list[str]:
    """Return what a user added to a service account that the cluster generates."""
    secrets = (
        *list_user_linked_secrets(account, "imagePullSecrets"),
        *list_user_linked_secrets(account, "secrets"),
    )
    annotations = dict_at(account, "metadata", "annotations")
    settings = [text_at(secret, "name") for secret in secrets]
    generated_prefixes = ("openshift.io/", "kubectl.kubernetes.io/")
    settings.extend(name for name in annotations if not name.startswith(generated_prefixes))
    if "automountServiceAccountToken" in account:
        settings.append("automountServiceAccountToken")
    return settings


def _has_pushed_tags(stream: Mapping[str, Any]) -> bool:
    """Return whether the image stream has pushed tags.

    Pushed tags appear only in the status, which the server ignores when it creates the object.
    """
    imported = {tag.get("name") for tag in dicts_at(stream, "spec", "tags") if tag.get("from")}
    return any(tag.get("tag") not in imported for tag in dicts_at(stream, "status", "tags"))
