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
from etcdtui.procedures.recover.bodies import (
    TOKEN,
    Body,
    Ref,
    is_generated_secret,
    list_own_secrets,
    refer_to,
)
from etcdtui.procedures.recover.decision import Fate, Item, Reason, Stage

UID_RANGE = "openshift.io/sa.scc.uid-range"
DEFINITION = "CustomResourceDefinition.apiextensions.k8s.io"

_ORDER: Mapping[Stage, Sequence[str]] = {
    Stage.NAMESPACES: (DEFINITION, "Namespace"),
    # Policies and limits come before any pod that they are meant for.
    Stage.ACCESS: (
        "ServiceAccount",
        *(f"{kind}.rbac.authorization.k8s.io" for kind in ("ClusterRole", "Role")),
        *(f"{kind}.rbac.authorization.k8s.io" for kind in ("ClusterRoleBinding", "RoleBinding")),
        "LimitRange",
        "NetworkPolicy.networking.k8s.io",
        "EgressFirewall.k8s.ovn.org",
    ),
    Stage.SETTINGS: ("Secret", "ConfigMap", "ImageStream.image.openshift.io"),
    Stage.CLAIMS: ("StorageClass.storage.k8s.io", "PersistentVolume", "PersistentVolumeClaim"),
    Stage.WORKLOADS: (
        "Service",
        *(f"{kind}.apps" for kind in ("Deployment", "StatefulSet", "DaemonSet", "ReplicaSet")),
        "DeploymentConfig.apps.openshift.io",
        "ReplicationController",
        "CronJob.batch",
        "Job.batch",
        "Pod",
    ),
    # A new quota rejects everything until its controller has calculated the usage.
    Stage.OTHERS: ("*", "ResourceQuota"),
}
_PLACES = [(stage, kind) for stage, kinds in _ORDER.items() for kind in kinds]
_RANKS = {kind: rank for rank, (_, kind) in enumerate(_PLACES)}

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
_DATA = {"Secret", "ConfigMap", "PersistentVolumeClaim"}
_OPERATOR, _SUBSCRIPTION = "ClusterServiceVersion.operators.coreos.com", "Subscription.operators.coreos.com"
# These objects trigger an action: recreating one would run the restore, migration or build again.
_ONE_SHOT = re.compile(r"(?!Scheduled)\w*(Backup|Build|Clone|Migration|Restore|Run|Snapshot|Workflow)\..*")
_LAST_PHASES = ("Succeeded", "Failed", "Complete", "Completed")
_JOB_ENDS = {"Complete", "Failed", "SuccessCriteriaMet", "FailureTarget"}


class Present(Protocol):
    """Read access to the objects that are in the cluster now."""

    def serves(self, version: str, kind: str) -> bool: ...
    def find(self, ref: Ref) -> Body | None: ...
    def list_namespaces(self) -> Sequence[Body]: ...


class Verdict(NamedTuple):
    reason: Reason
    detail: str = ""


def decide_fates(objects: Sequence[StoredObject], present: Present) -> tuple[Item, ...]:
    """Return an item for each object, in the order of creation."""
    chosen = {refer_to(one.body).identity: one.body for one in objects if one.body}
    judge = _Judge(chosen, present)
    items = []
    for one in sorted(objects, key=lambda one: (_rank(one.body), one.key)):
        if one.body is None:
            items.append(Item(one.key, one.name.kind, one.name.name, Reason.UNREADABLE, detail=one.problem))
            continue
        ref = refer_to(one.body)
        stage, _ = _PLACES[_rank(one.body)]
        reason, detail = judge.decide(one.body)
        items.append(Item(one.key, ref.kind, ref.name, reason, stage, detail, one.unknown))
    return tuple(items)


def _rank(body: Body | None) -> int:
    return _RANKS.get(refer_to(body or {}).group_kind, _RANKS["*"])


def judge_claim(claim: Body, volume: Body | None) -> Verdict:
    """Decide whether a claim that was bound can be bound to its volume again."""
    ref, name = refer_to(claim), text_at(claim, "spec", "volumeName")
    if volume is None:
        return Verdict(Reason.VOLUME_GONE, name)
    holder = dict_at(volume, "spec", "claimRef")
    if holder and (holder.get("namespace"), holder.get("name")) != (ref.namespace, ref.name):
        return Verdict(Reason.VOLUME_TAKEN, name)
    if is_deleting(volume) or (holder.get("uid") and not _is_retained(volume)):
        return Verdict(Reason.VOLUME_DELETING, name)
    return Verdict(Reason.VOLUME_KEPT, name)


def _is_retained(volume: Body) -> bool:
    return text_at(volume, "spec", "persistentVolumeReclaimPolicy") == "Retain"


def refer_to_volume(claim: Body) -> Ref:
    return Ref("v1", "PersistentVolume", "", text_at(claim, "spec", "volumeName"))


def is_deleting(body: Body | None) -> bool:
    return bool(value_at(body, "metadata", "deletionTimestamp"))


def _is_finished(body: Body) -> bool:
    """Return whether the object has run to completion.

    Builds, pipeline runs and similar objects record their completion the way Jobs do.
    """
    kind, status = refer_to(body).group_kind, dict_at(body, "status")
    # A run-once pod may have finished after the backup, and a pod cannot be suspended.
    if kind == "Pod":
        once = text_at(body, "spec", "restartPolicy") in ("Never", "OnFailure")
        return once or status.get("phase") in _LAST_PHASES
    ends = {one.get("type") for one in dicts_at(status, "conditions") if one.get("status") == "True"}
    if kind == "Job.batch" and ends & _JOB_ENDS:
        return True
    return any(status.get(field) for field in ("completionTime", "completionTimestamp", "finishedAt"))


def _get_range(namespace: Body) -> str:
    return text_at(namespace, "metadata", "annotations", UID_RANGE)


class _Judge:
    def __init__(self, chosen: Mapping[tuple[str, str, str], Body], present: Present) -> None:
        self._chosen, self._present = chosen, present
        self._verdicts: dict[tuple[str, str, str], Verdict] = {}
        self._failing: dict[str, Verdict] = {}  # by apiVersion
        self._defined = {
            f"{text_at(body, 'spec', 'names', 'kind')}.{text_at(body, 'spec', 'group')}"
            for (kind, _, _), body in chosen.items()
            if kind == DEFINITION
        }

    def decide(self, body: Body) -> Verdict:
        ref = refer_to(body)
        if ref.identity not in self._verdicts:
            # Set a provisional verdict first, so that a cycle of owners cannot recurse forever.
            self._verdicts[ref.identity] = Verdict(Reason.OWNER_GONE)
            self._verdicts[ref.identity] = self._failing.get(ref.version) or self._ask(body)
        return self._verdicts[ref.identity]

    def _ask(self, body: Body) -> Verdict:
        """Classify the object, and turn API errors into verdicts.

        OpenShift's own kinds are served by a separate API server, which can be down on its own.
        """
        ref = refer_to(body)
        try:
            return self._judge(body)
        except Forbidden as error:
            return Verdict(Reason.FORBIDDEN, error.right or error.message)
        except (Unreachable, UnexpectedOutput):
            if ref.version == "v1":
                raise
            return self._failing.setdefault(ref.version, Verdict(Reason.UNAVAILABLE, ref.version))

    def _judge(self, body: Body) -> Verdict:
        ref = refer_to(body)
        if ref.group_kind in _GENERATED_KINDS:
            return Verdict(Reason.GENERATED)
        if not self._present.serves(ref.version, ref.kind) and ref.group_kind not in self._defined:
            return Verdict(Reason.NOT_SERVED, ref.version)
        live = self._present.find(ref)
        if live is not None and not is_deleting(live):
            other = ref.group_kind == "Namespace" and _get_range(body) not in ("", _get_range(live))
            return Verdict(Reason.OTHER_RANGE, _get_range(body)) if other else Verdict(Reason.EXISTS)
        if left := self._leave_to_controller(body):
            return left
        if is_deleting(body):
            return Verdict(Reason.WAS_DELETED)
        if _is_finished(body):
            return Verdict(Reason.FINISHED)
        if _ONE_SHOT.fullmatch(ref.group_kind):
            return Verdict(Reason.ONE_SHOT)
        return Verdict(Reason.DELETING) if live else self._judge_missing(body)

    def _find(self, ref: Ref) -> Body | None:
        """Return the object that will exist after the recovery: the live one, or else the recovered one."""
        return self._present.find(ref) or self._chosen.get(ref.identity)

    def _leave_to_controller(self, body: Body) -> Verdict | None:
        ref = refer_to(body)
        kind = ref.group_kind
        if ref.name in _GENERATED_NAMES.get(kind, ()):
            own = _list_settings(body) if kind == "ServiceAccount" else []
            return Verdict(Reason.UNLINKED, ", ".join(own)) if own else Verdict(Reason.GENERATED)
        if kind == _OPERATOR:
            copied = value_at(body, "metadata", "labels", "olm.copiedFrom")
            subscribed = any(one[:2] == (_SUBSCRIPTION, ref.namespace) for one in self._chosen)
            if copied or subscribed:
                return Verdict(Reason.GENERATED)
            return Verdict(Reason.OWNER_GONE, "Subscription")
        if kind == "Secret" and is_generated_secret(body):
            return Verdict(Reason.GENERATED)
        if kind == "Endpoints":
            service = self._find(ref._replace(kind="Service"))
            if service is None or dict_at(service, "spec", "selector"):
                return Verdict(Reason.GENERATED)
        for entry in dicts_at(body, "metadata", "ownerReferences"):
            owner = ref.refer_to_owner(entry)
            if entry.get("controller") and (kind not in _DATA or owner.kind == "Pod"):
                stored = self._chosen.get(owner.identity) or self._chosen.get(
                    owner._replace(namespace="").identity
                )
                if stored:
                    there = self.decide(stored).reason.fate is not Fate.LOST
                else:
                    there = bool(self._present.find(owner))
                return Verdict(Reason.OWNED if there else Reason.OWNER_GONE, f"{owner.kind} {owner.name}")
        return None

    def _judge_missing(self, body: Body) -> Verdict:
        match refer_to(body).group_kind:
            case "PersistentVolumeClaim" if (volume := refer_to_volume(body)).name:
                live = self._present.find(volume)
                if live is None and _is_retained(self._chosen.get(volume.identity, {})):
                    return Verdict(Reason.VOLUME_KEPT, volume.name)
                return judge_claim(body, live)
            case "PersistentVolume" if not _is_retained(body):
                return Verdict(Reason.VOLUME_DELETED)
            case kind if kind == _SUBSCRIPTION:
                return Verdict(Reason.NEWEST_VERSION, text_at(body, "status", "installedCSV"))
            case "Job.batch" if not value_at(body, "spec", "suspend"):
                return Verdict(Reason.SUSPENDED)
            case "Secret" if body.get("type") == TOKEN:
                return Verdict(Reason.NEW_TOKEN)
            case "ImageStream.image.openshift.io" if _has_pushed_tags(body):
                return Verdict(Reason.NO_IMAGES)
            case "Namespace" if wanted := _get_range(body):
                for other in self._present.list_namespaces():
                    if _get_range(other) == wanted:
                        return Verdict(Reason.RANGE_SHARED, refer_to(other).name)
        return Verdict(Reason.MISSING)


def _list_settings(account: Body) -> list[str]:
    """Return what a user added to a service account that the cluster generates."""
    secrets = (*list_own_secrets(account, "imagePullSecrets"), *list_own_secrets(account, "secrets"))
    notes = dict_at(account, "metadata", "annotations")
    return [
        *(text_at(one, "name") for one in secrets),
        *(name for name in notes if not name.startswith(("openshift.io/", "kubectl.kubernetes.io/"))),
        *({"automountServiceAccountToken"} & account.keys()),
    ]


def _has_pushed_tags(stream: Mapping[str, Any]) -> bool:
    """Return whether the image stream has pushed tags.

    Pushed tags appear only in the status, which the server ignores when it creates the object.
    """
    imported = {tag.get("name") for tag in dicts_at(stream, "spec", "tags") if tag.get("from")}
    return any(tag.get("tag") not in imported for tag in dicts_at(stream, "status", "tags"))
