"""Whether a claim can get its data back, and which workloads need that data. No I/O."""

import re
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence

from etcdtui.openshift.json_values import dict_at, dicts_at, text_at, value_at
from etcdtui.openshift.objects.backup_objects import StoredObject
from etcdtui.procedures.recover.binding import iter_binding_obstacles
from etcdtui.procedures.recover.decision import DispositionReason, ObjectVerdict
from etcdtui.procedures.recover.object_bodies import ObjectBody, ObjectRef, is_being_deleted, make_object_ref
from etcdtui.procedures.recover.ownership import is_recovered_copy
from etcdtui.procedures.recover.scope import Identity, RecoveryScope

CLAIM_KIND, VOLUME_KIND = "PersistentVolumeClaim", "PersistentVolume"
# These start workloads without owning them, so they may need any claim that is used in their namespace.
_DEPLOYER_KINDS = {
    "Application.argoproj.io",
    "ApplicationSet.argoproj.io",
    "HelmRelease.helm.toolkit.fluxcd.io",
    "Kustomization.kustomize.toolkit.fluxcd.io",
}
_PROVISIONER_ANNOTATION = "pv.kubernetes.io/provisioned-by"
_ORDINAL_SUFFIX_PATTERN = re.compile(r"(.+)-(\d{1,9})")


def get_volume_name(claim: ObjectBody | None) -> str:
    return text_at(claim, "spec", "volumeName")


def make_volume_ref(claim: ObjectBody) -> ObjectRef:
    return ObjectRef("v1", VOLUME_KIND, "", get_volume_name(claim))


def is_retained(volume: ObjectBody | None) -> bool:
    return text_at(volume, "spec", "persistentVolumeReclaimPolicy") == "Retain"


def classify_live_claim(
    stored_claim: ObjectBody,
    live_claim: ObjectBody,
    stored_volume: ObjectBody | None = None,
    live_volume: ObjectBody | None = None,
) -> ObjectVerdict:
    """Decide whether a claim that exists still has the volume that it had in the backup."""
    if not _holds_lasting_data(stored_claim):
        return ObjectVerdict(DispositionReason.EXISTS)
    old_name, new_name = get_volume_name(stored_claim), get_volume_name(live_claim)
    if new_name != old_name:
        return ObjectVerdict(DispositionReason.OTHER_VOLUME, f"was {old_name}, now {new_name or 'unbound'}")
    if _was_provisioned_again(live_volume, stored_volume):
        return ObjectVerdict(DispositionReason.OTHER_VOLUME, f"{old_name} was provisioned again")
    return ObjectVerdict(DispositionReason.EXISTS)


def classify_missing_claim(
    claim: ObjectBody, live_volume: ObjectBody | None, stored_volume: ObjectBody | None = None
) -> ObjectVerdict:
    """Decide whether a claim that was bound can be bound again to its volume in the cluster."""
    ref, volume_name = make_object_ref(claim), get_volume_name(claim)
    claim_ref = dict_at(live_volume, "spec", "claimRef")
    # A volume that is reserved for the claim by name alone was prepared for it by hand.
    is_reserved = bool(claim_ref) and not claim_ref.get("uid")
    if live_volume is None or (not is_reserved and _was_provisioned_again(live_volume, stored_volume)):
        return ObjectVerdict(DispositionReason.VOLUME_MISSING, volume_name)
    if claim_ref and (claim_ref.get("namespace"), claim_ref.get("name")) != (ref.namespace, ref.name):
        return ObjectVerdict(DispositionReason.VOLUME_TAKEN, volume_name)
    if is_being_deleted(live_volume) or (claim_ref.get("uid") and not is_retained(live_volume)):
        return ObjectVerdict(DispositionReason.VOLUME_DELETING, volume_name)
    if obstacles := list(iter_binding_obstacles(claim, live_volume)):
        return ObjectVerdict(DispositionReason.VOLUME_MISMATCH, f"{volume_name} {', '.join(obstacles)}")
    return ObjectVerdict(DispositionReason.VOLUME_KEPT, volume_name)


def check_binding(stored_claim: ObjectBody, live_claim: ObjectBody) -> ObjectVerdict | None:
    """Return a verdict if the claim should hold its old data, but is not bound."""
    phase = text_at(live_claim, "status", "phase")
    if _holds_lasting_data(stored_claim) and phase in ("Pending", "Lost"):
        return ObjectVerdict(DispositionReason.NOT_BOUND, f"{phase}, volume {get_volume_name(stored_claim)}")
    return None


def _was_provisioned_again(live_volume: ObjectBody | None, stored_volume: ObjectBody | None) -> bool:
    """Provisioners of local disks wipe a released disk, and offer it again under the same name."""
    return (
        stored_volume is not None
        and live_volume is not None
        and bool(dict_at(live_volume, "spec", "local"))
        and text_at(live_volume, "metadata", "uid") != text_at(stored_volume, "metadata", "uid")
        and not is_recovered_copy(stored_volume, live_volume)
        and _PROVISIONER_ANNOTATION in dict_at(live_volume, "metadata", "annotations")
    )


def classify_missing_volume(
    volume: ObjectBody, list_live_volumes: Callable[[], Sequence[ObjectBody]]
) -> ObjectVerdict:
    """Decide whether a volume's disk is likely to exist still, and is not in use under another name."""
    if not is_retained(volume):
        return ObjectVerdict(DispositionReason.VOLUME_DELETED)
    if disk := _identify_disk(volume):
        for other_volume in list_live_volumes():
            if _identify_disk(other_volume) == disk:
                return ObjectVerdict(DispositionReason.VOLUME_TAKEN, make_object_ref(other_volume).name)
    return ObjectVerdict(DispositionReason.MISSING)


def _identify_disk(volume: ObjectBody) -> tuple[object, ...]:
    """Return what identifies the volume's disk, or () for storage that volumes may share, such as NFS."""
    if handle := text_at(volume, "spec", "csi", "volumeHandle"):
        return text_at(volume, "spec", "csi", "driver"), handle
    if path := text_at(volume, "spec", "local", "path"):
        return path, value_at(volume, "spec", "nodeAffinity")
    return ()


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


def list_claims_by_user(scope: RecoveryScope) -> Mapping[Identity, Sequence[StoredObject]]:
    """Return, for each object, the bound claims that it mounts or owns, itself or through its dependents.

    A custom resource rarely names its claims, but the pods that it owned in the backup do.
    """
    claims_by_name = {
        (namespace, name): stored
        for (kind, namespace, name), stored in scope.objects_by_identity.items()
        if kind == CLAIM_KIND and stored.body and _holds_lasting_data(stored.body)
    }
    ordinals_by_prefix = defaultdict(list)  # a StatefulSet names its claims TEMPLATE-SET-ORDINAL
    for namespace, name in claims_by_name:
        if match := _ORDINAL_SUFFIX_PATTERN.fullmatch(name):
            ordinals_by_prefix[namespace, match[1]].append(int(match[2]))
    claims_by_user: dict[Identity, dict[str, StoredObject]] = defaultdict(dict)
    for body in scope.iter_bodies() if claims_by_name else ():
        ref = make_object_ref(body)
        if is_being_deleted(body):
            continue
        if ref.group_kind == CLAIM_KIND:
            names, direct_users = {ref.name}, set()
        else:
            names = {*_iter_claim_names(body.get("spec")), *_iter_set_claim_names(body, ordinals_by_prefix)}
            direct_users = {ref.identity}
        claims = [claim for name in sorted(names) if (claim := claims_by_name.get((ref.namespace, name)))]
        for user in direct_users | scope.list_all_owners(body) if claims else ():
            claims_by_user[user].update((claim.key, claim) for claim in claims)
    used_claims = {key: claim for claims in claims_by_user.values() for key, claim in claims.items()}
    for user in scope.objects_by_identity:
        kind, namespace, _ = user
        if kind in _DEPLOYER_KINDS:
            neighbours = {
                key: claim for key, claim in used_claims.items() if claim.name.namespace == namespace
            }
            claims_by_user[user].update(neighbours)
    return {user: list(claims.values()) for user, claims in claims_by_user.items()}


def _holds_lasting_data(claim: ObjectBody) -> bool:
    owner_kinds = {entry.get("kind") for entry in dicts_at(claim, "metadata", "ownerReferences")}
    return bool(get_volume_name(claim)) and "Pod" not in owner_kinds


def _iter_claim_names(value: object) -> Iterator[str]:
    """Yield every ``claimName`` at any depth, which covers all kinds that embed a pod's volumes."""
    if isinstance(value, dict):
        if isinstance(name := value.get("claimName"), str):
            yield name
        value = list(value.values())
    if isinstance(value, list):
        for part in value:
            yield from _iter_claim_names(part)


def _iter_set_claim_names(
    body: ObjectBody, ordinals_by_prefix: Mapping[tuple[str, str], Sequence[int]]
) -> Iterator[str]:
    """Yield the names of the claims of a StatefulSet's pods, without those left over from scaling down."""
    ref = make_object_ref(body)
    replicas, first = value_at(body, "spec", "replicas"), value_at(body, "spec", "ordinals", "start")
    first_ordinal = first if isinstance(first, int) else 0
    # A set that was scaled to zero will need its data as soon as it is scaled up.
    has_replicas = isinstance(replicas, int) and replicas > 0
    for template in dicts_at(body, "spec", "volumeClaimTemplates"):
        prefix = f"{text_at(template, 'metadata', 'name')}-{ref.name}"
        for ordinal in ordinals_by_prefix.get((ref.namespace, prefix), ()):
            if not has_replicas or first_ordinal <= ordinal < first_ordinal + replicas:
                yield f"{prefix}-{ordinal}"
