"""What an object's own kind and contents say about recovering it. No I/O."""

import re
from collections.abc import Iterator

from etcdtui.openshift.json_values import dict_at, dicts_at, text_at, value_at
from etcdtui.openshift.objects.backup_objects import StoredObject
from etcdtui.procedures.recover.decision import Caution
from etcdtui.procedures.recover.object_bodies import (
    TOKEN_SECRET_TYPE,
    ObjectBody,
    has_generated_secret_name,
    has_pending_operation,
    list_user_linked_secrets,
    make_object_ref,
)

UID_RANGE_ANNOTATION = "openshift.io/sa.scc.uid-range"
# These describe a past moment, or belong to a running process.
RECORD_KINDS = frozenset({
    "Event", "Event.events.k8s.io", "Lease.coordination.k8s.io", "Node", "RangeAllocation",
    "RangeAllocation.security.openshift.io", "IPAddress.networking.k8s.io", "CSINode.storage.k8s.io",
    "VolumeAttachment.storage.k8s.io", "CertificateSigningRequest.certificates.k8s.io",
    "OAuthAccessToken.oauth.openshift.io", "OAuthAuthorizeToken.oauth.openshift.io",
})  # fmt: skip

# These objects trigger an action: recreating one would run the restore, migration or build again.
_ONE_SHOT_KIND_PATTERN = re.compile(
    r"(?!Scheduled|Cron)\w*(Backup|Build|Clone|Migration|Rebalance|Restore|Run|Snapshot|Workflow)\..*"
    r"|CertificateRequest\.cert-manager\.io|\w+\.acme\.cert-manager\.io"
)
_DEFINITION_KINDS = {"Build.shipwright.io"}  # named like an action, which here is a BuildRun
_TERMINAL_PHASES = ("Succeeded", "Failed", "Complete", "Completed")
_TERMINAL_JOB_CONDITIONS = {"Complete", "Failed", "SuccessCriteriaMet", "FailureTarget"}
_FULFILLED_CONDITIONS = {"Ready", "Succeeded", "Complete", "Completed"}  # of a one-time request
_COMPLETION_FIELDS = ("completionTime", "completionTimestamp", "finishedAt", "complete")
_REVISION_ANNOTATIONS = ("deployment.kubernetes.io/revision", "openshift.io/deployment-config.latest-version")
# For each kind, the status fields that count all pods and those with the newest template.
_POD_COUNT_FIELDS = {
    "Deployment.apps": ("replicas", "updatedReplicas"),
    "DeploymentConfig.apps.openshift.io": ("replicas", "updatedReplicas"),
    "StatefulSet.apps": ("replicas", "updatedReplicas"),
    "DaemonSet.apps": ("currentNumberScheduled", "updatedNumberScheduled"),
}
# Their keys look like those of custom resources, but their status is known to be computed again.
_GROUPS_WITH_DERIVED_STATUS = ("apiextensions.k8s.io", "apiregistration.k8s.io", "operators.coreos.com")
_DERIVED_STATUS_FIELDS = {"conditions", "observedGeneration"}  # every operator computes these again


def is_finished(body: ObjectBody) -> bool:
    """Return whether the object has run to completion, or may have since the backup.

    Builds, pipeline runs and similar objects record their completion the way Jobs do.
    """
    kind, status = make_object_ref(body).group_kind, dict_at(body, "status")
    # A run-once pod may have finished after the backup, and a pod cannot be suspended.
    if kind == "Pod":
        runs_once = text_at(body, "spec", "restartPolicy") in ("Never", "OnFailure")
        return runs_once or status.get("phase") in _TERMINAL_PHASES
    conditions = dicts_at(status, "conditions")
    true_types = {text_at(condition, "type") for condition in conditions if condition.get("status") == "True"}
    if kind == "Job.batch":
        owner_kinds = {entry.get("kind") for entry in dicts_at(body, "metadata", "ownerReferences")}
        if true_types & _TERMINAL_JOB_CONDITIONS or "CronJob" in owner_kinds:
            return True
    if is_one_shot(body) and (status.get("phase") in _TERMINAL_PHASES or true_types & _FULFILLED_CONDITIONS):
        return True
    return not _has_schedule(body) and any(status.get(field) for field in _COMPLETION_FIELDS)


def is_one_shot(body: ObjectBody) -> bool:
    """Return whether the object seems to request a one-time action. No API says so, so its kind decides."""
    kind = make_object_ref(body).group_kind
    is_definition = kind in _DEFINITION_KINDS or _has_schedule(body)
    return not is_definition and bool(_ONE_SHOT_KIND_PATTERN.fullmatch(kind))


def _has_schedule(body: ObjectBody) -> bool:
    return bool(value_at(body, "spec", "schedule") or value_at(body, "spec", "schedules"))


def is_paused(body: ObjectBody) -> bool:
    return make_object_ref(body).group_kind in _POD_COUNT_FIELDS and value_at(body, "spec", "paused") is True


def get_revision(body: ObjectBody) -> int | None:
    """Return the number of the workload revision that the object stands for, if it is such an object."""
    kind = make_object_ref(body).group_kind
    if kind == "ControllerRevision.apps":
        revision = body.get("revision")
        return revision if isinstance(revision, int) else None
    if kind in ("ReplicaSet.apps", "ReplicationController"):
        for name in _REVISION_ANNOTATIONS:
            number = text_at(body, "metadata", "annotations", name)
            if re.fullmatch(r"[0-9]{1,18}", number):
                return int(number)
    return None


def iter_cautions(stored: StoredObject) -> Iterator[Caution]:
    """Yield the ways in which the object will differ from the original once it is created."""
    body = stored.body or {}
    if is_paused(body):
        yield Caution.PAUSED
    if _has_unfinished_rollout(body):
        yield Caution.UNFINISHED_ROLLOUT
    if is_one_shot(body):
        yield Caution.MAY_RUN_AGAIN
    if has_pending_operation(body):
        yield Caution.OPERATION_DROPPED
    is_custom = "." in stored.name.group and stored.name.group not in _GROUPS_WITH_DERIVED_STATUS
    if is_custom and dict_at(body, "status").keys() - _DERIVED_STATUS_FIELDS:
        yield Caution.STATUS_LOST


def _has_unfinished_rollout(body: ObjectBody) -> bool:
    """Return whether some of the workload's pods still ran an earlier template."""
    fields = _POD_COUNT_FIELDS.get(make_object_ref(body).group_kind)
    status = dict_at(body, "status")
    if fields is None or "observedGeneration" not in status:  # no controller has counted the pods
        return False
    pod_count, updated_count = (status.get(field, 0) for field in fields)
    return isinstance(pod_count, int) and isinstance(updated_count, int) and updated_count < pod_count


def is_generated_credential(secret: ObjectBody, account: ObjectBody | None) -> bool:
    """Return whether the cluster made this token or pull secret for the service ``account``.

    A user's token may have the same form of name, so that alone is not enough.
    """
    name = make_object_ref(secret).name
    if not has_generated_secret_name(name):
        return False
    if secret.get("type") == "kubernetes.io/dockercfg":
        return True
    is_linked = any(entry.get("name") == name for entry in dicts_at(account, "secrets"))
    has_creator = "kubernetes.io/created-by" in dict_at(secret, "metadata", "annotations")
    return secret.get("type") == TOKEN_SECRET_TYPE and (is_linked or has_creator)


def get_uid_range(namespace: ObjectBody) -> str:
    return text_at(namespace, "metadata", "annotations", UID_RANGE_ANNOTATION)


def list_user_settings(account: ObjectBody) -> list[str]:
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


def has_pushed_tags(stream: ObjectBody) -> bool:
    """Return whether the image stream has pushed tags.

    Pushed tags appear only in the status, which the server ignores when it creates the object.
    """
    imported = {tag.get("name") for tag in dicts_at(stream, "spec", "tags") if tag.get("from")}
    return any(tag.get("tag") not in imported for tag in dicts_at(stream, "status", "tags"))
