"""The order in which a recovery creates objects."""

from collections.abc import Mapping, Sequence

from etcdtui.procedures.recover.decision import RecoveryStage
from etcdtui.procedures.recover.object_bodies import CRD_KIND, ObjectBody, make_object_ref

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
        "OperatorGroup.operators.coreos.com",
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


def get_creation_rank(body: ObjectBody | None) -> int:
    """Return the position of the object's kind in the creation order. "*" stands for unlisted kinds."""
    return _RANK_BY_KIND.get(make_object_ref(body or {}).group_kind, _RANK_BY_KIND["*"])


def get_creation_stage(body: ObjectBody) -> RecoveryStage:
    stage, _ = _CREATION_ORDER[get_creation_rank(body)]
    return stage


def is_created_after_claims(body: ObjectBody | None) -> bool:
    return get_creation_rank(body) > _RANK_BY_KIND["PersistentVolumeClaim"]
