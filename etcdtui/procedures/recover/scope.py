"""The objects that a recovery is about, and how they own each other in the backup. No I/O."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Any

from etcdtui.openshift.json_values import dicts_at
from etcdtui.openshift.objects.backup_objects import StoredObject
from etcdtui.procedures.recover.object_bodies import ObjectBody, ObjectRef, make_object_ref

Identity = tuple[str, str, str]
MAX_OWNER_DEPTH = 16  # ends a cycle of owners


@dataclass(frozen=True)
class RecoveryScope:
    """The ``selected`` objects of a backup, and the ``related`` ones that decisions about them depend on.

    ``named_keys`` are those of the objects that the user asked for one by one.
    """

    selected: Sequence[StoredObject]
    related: Sequence[StoredObject] = ()
    named_keys: frozenset[str] = frozenset()

    @cached_property
    def objects_by_identity(self) -> Mapping[Identity, StoredObject]:
        """The readable objects, both selected and related."""
        objects = (*self.related, *self.selected)
        return {make_object_ref(stored.body).identity: stored for stored in objects if stored.body}

    @cached_property
    def selected_keys(self) -> frozenset[str]:
        return frozenset(stored.key for stored in self.selected)

    def find(self, ref: ObjectRef) -> StoredObject | None:
        """Return the object. An owner reference does not say whether the owner has a namespace."""
        objects = self.objects_by_identity
        return objects.get(ref.identity) or objects.get(ref._replace(namespace="").identity)

    def find_body(self, ref: ObjectRef) -> ObjectBody | None:
        stored = self.find(ref)
        return stored.body if stored else None

    def find_selected(self, ref: ObjectRef) -> StoredObject | None:
        stored = self.find(ref)
        return stored if stored and stored.key in self.selected_keys else None

    def iter_bodies(self) -> Iterator[ObjectBody]:
        return (stored.body for stored in self.objects_by_identity.values() if stored.body)

    def list_all_owners(self, body: ObjectBody) -> set[Identity]:
        """Return the object's owners, their owners, and so on."""
        owners: set[Identity] = set()
        pending = [body]
        while pending:
            dependent = pending.pop()
            for entry in dicts_at(dependent, "metadata", "ownerReferences"):
                owner = self.find_body(make_object_ref(dependent).make_owner_ref(entry))
                if owner and (identity := make_object_ref(owner).identity) not in owners:
                    owners.add(identity)
                    pending.append(owner)
        return owners


def find_controller_entry(body: ObjectBody) -> Mapping[str, Any] | None:
    entries = dicts_at(body, "metadata", "ownerReferences")
    return next((entry for entry in entries if entry.get("controller")), None)


def name_top_owner(body: ObjectBody, find_body: Callable[[ObjectRef], ObjectBody | None]) -> str:
    """Return ``KIND.GROUP/NAME`` of the last in the object's chain of controllers, or "" if it has none."""
    top_owner = ""
    dependent: ObjectBody | None = body
    for _ in range(MAX_OWNER_DEPTH):
        if dependent is None or (entry := find_controller_entry(dependent)) is None:
            break
        owner = make_object_ref(dependent).make_owner_ref(entry)
        top_owner = f"{owner.group_kind}/{owner.name}"
        dependent = find_body(owner)
    return top_owner
