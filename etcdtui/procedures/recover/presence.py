"""Checks which objects of a recovery are in the cluster, under their own names or as replacements."""

from collections import Counter
from collections.abc import Collection, Mapping, Sequence

from etcdtui.openshift.json_values import text_at
from etcdtui.procedures.recover.decision import Disposition, RecoveryItem
from etcdtui.procedures.recover.live_objects import CachedLiveObjects
from etcdtui.procedures.recover.object_bodies import ObjectBody, ObjectRef, is_being_deleted, make_object_ref
from etcdtui.procedures.recover.scope import Identity, find_controller_entry, name_top_owner

CHECKED_DISPOSITIONS = (
    Disposition.CREATE,
    Disposition.EXISTS,
    Disposition.LEFT_TO_CONTROLLER,
    Disposition.HOLD_BACK,
)
# Their names contain a hash or a number that may be different the next time.
_RENAMED_KINDS = {"ReplicaSet.apps", "ReplicationController", "ControllerRevision.apps"}


def find_present_keys(
    items: Sequence[RecoveryItem], bodies: Mapping[str, ObjectBody], live_objects: CachedLiveObjects
) -> set[str]:
    """Return the keys of the items that exist, or that their controller has replaced. Raises API errors.

    A replacement has the same kind and the same top owner, and stands for one item only.
    """
    refs = {item.key: make_object_ref(bodies[item.key]) for item in items if item.key in bodies}
    stored_identities = {ref.identity for ref in refs.values()}
    spare_counts: dict[tuple[str, str], Counter[str]] = {}  # for each kind and namespace, by top owner
    present_keys = set()
    for item in items:
        if item.disposition not in CHECKED_DISPOSITIONS or item.key not in refs:
            continue
        ref = refs[item.key]
        live = live_objects.find(ref)
        if live is not None and not is_being_deleted(live):
            present_keys.add(item.key)
        elif item.disposition is Disposition.LEFT_TO_CONTROLLER and _has_generated_name(bodies[item.key]):
            collection = (ref.group_kind, ref.namespace)
            if collection not in spare_counts:
                spare_counts[collection] = _count_new_objects(ref, stored_identities, live_objects)
            if item.top_owner and spare_counts[collection][item.top_owner] > 0:
                spare_counts[collection][item.top_owner] -= 1
                present_keys.add(item.key)
    return present_keys


def _has_generated_name(body: ObjectBody) -> bool:
    is_named_after_pod = text_at(find_controller_entry(body), "kind") == "Pod"
    has_prefix = bool(text_at(body, "metadata", "generateName"))
    return has_prefix or is_named_after_pod or make_object_ref(body).group_kind in {"Pod", *_RENAMED_KINDS}


def _count_new_objects(
    ref: ObjectRef, stored_identities: Collection[Identity], live_objects: CachedLiveObjects
) -> Counter[str]:
    """Count the live objects of this kind and namespace that the backup lacks, by their top owner."""
    return Counter(
        name_top_owner(body, live_objects.find_owner)
        for body in live_objects.list_by_name(ref).values()
        if make_object_ref(body).identity not in stored_identities and not is_being_deleted(body)
    )
