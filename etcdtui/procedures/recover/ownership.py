"""Gives a recovered object its field managers and its owners back.

Server-side apply, which Helm uses, refuses to change fields that another manager has set. The server ignores
``managedFields`` when it creates an object, so they are patched in afterwards.
"""

from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

from etcdtui.errors import Conflict, DatabaseFull, Forbidden, InvalidObject, NotFound, WriteUnconfirmed
from etcdtui.openshift.api_identity import FIELD_MANAGER
from etcdtui.openshift.json_values import dicts_at, text_at
from etcdtui.procedures.recover.live_objects import LiveObjects
from etcdtui.procedures.recover.object_bodies import (
    ObjectBody,
    ObjectRef,
    is_being_deleted,
    list_live_owner_references,
    make_object_ref,
)
from etcdtui.procedures.recover.scope import find_controller_entry

MAX_PATCH_ATTEMPTS = 3


class OwnershipResult(NamedTuple):
    """``missing_owners`` names the owners that do not exist. ``problem`` says why a patch was not applied."""

    missing_owners: tuple[str, ...] = ()
    problem: str = ""


def is_recovered_copy(stored: ObjectBody, live: ObjectBody) -> bool:
    """Return whether a recovery created the live object, as opposed to a user or a controller."""
    if text_at(live, "metadata", "uid") == text_at(stored, "metadata", "uid"):
        return False
    return _has_own_manager(live) or _has_stored_managers(stored, live)


def _list_managers(body: ObjectBody) -> list[Mapping[str, Any]]:
    return dicts_at(body, "metadata", "managedFields")


def _identify_manager(entry: Mapping[str, Any]) -> tuple[str, ...]:
    return tuple(text_at(entry, field) for field in ("manager", "operation", "subresource"))


def _has_own_manager(body: ObjectBody) -> bool:
    return any(entry.get("manager") == FIELD_MANAGER for entry in _list_managers(body))


def _has_stored_managers(stored: ObjectBody, live: ObjectBody) -> bool:
    """Return whether the live object has an entry of the stored one, with the time of the original write."""
    stored_writes = {(_identify_manager(entry), text_at(entry, "time")) for entry in _list_managers(stored)}
    live_writes = {(_identify_manager(entry), text_at(entry, "time")) for entry in _list_managers(live)}
    return bool(stored_writes & live_writes)


def make_manager_patch(stored: ObjectBody, live: ObjectBody) -> ObjectBody | None:
    """Return the patch that replaces etcdtui with the stored managers, or None if there is nothing to do.

    Entries that others have added since the object was created are kept.
    """
    if not _has_own_manager(live) or _has_stored_managers(stored, live):
        return None
    newer_entries = [entry for entry in _list_managers(live) if entry.get("manager") != FIELD_MANAGER]
    newer_managers = set(map(_identify_manager, newer_entries))
    stored_entries = [
        {**entry, "apiVersion": live["apiVersion"]} if stored["apiVersion"] != live["apiVersion"] else entry
        for entry in _list_managers(stored)
        if entry.get("subresource") != "status" and _identify_manager(entry) not in newer_managers
    ]
    if not stored_entries:
        return None
    entries = [*stored_entries, *newer_entries]
    return {"metadata": {"uid": text_at(live, "metadata", "uid"), "managedFields": entries}}


def make_owner_patch(
    stored: ObjectBody, live: ObjectBody, find_live: Callable[[ObjectRef], ObjectBody | None]
) -> ObjectBody | None:
    """Return the patch that adds references to the owners that exist by now, or None if none is lacking."""
    references = dicts_at(live, "metadata", "ownerReferences")
    known_uids = {reference.get("uid") for reference in references}
    has_controller = find_controller_entry(live) is not None  # an object can have only one
    added = [
        reference
        for reference in list_live_owner_references(stored, find_live)
        if reference["uid"] not in known_uids and not (has_controller and reference.get("controller"))
    ]
    if not added:
        return None
    version = text_at(live, "metadata", "resourceVersion")  # the patch replaces the whole list
    return {"metadata": {"resourceVersion": version, "ownerReferences": [*references, *added]}}


def can_restore_ownership(live_objects: LiveObjects, stored: ObjectBody) -> bool:
    """Return whether the object is a recovered one that lacks its managers, or owners that exist."""
    live = live_objects.find(make_object_ref(stored))
    if live is None or not is_recovered_copy(stored, live):
        return False
    return bool(make_manager_patch(stored, live) or make_owner_patch(stored, live, live_objects.find_owner))


def restore_ownership(
    live_objects: LiveObjects, stored: ObjectBody, before_change: Callable[[], None]
) -> OwnershipResult:
    """Give a recovered object the managers and owners that it still lacks. Other objects are left alone.

    Raises only the errors that affect all objects alike, such as Unreachable and AuthFailed.
    """
    ref = make_object_ref(stored)
    try:
        live = live_objects.find(ref)
        if live is None or is_being_deleted(live) or not is_recovered_copy(stored, live):
            return OwnershipResult()
        problem = _patch_until_complete(live_objects, stored, live, before_change)
        owners = (ref.make_owner_ref(entry) for entry in dicts_at(stored, "metadata", "ownerReferences"))
        missing = (owner for owner in owners if live_objects.find_owner(owner) is None)
        return OwnershipResult(tuple(f"{owner.kind} {owner.name}" for owner in missing), problem)
    except (Forbidden, InvalidObject) as error:
        return OwnershipResult(problem=error.message)
    except NotFound:  # it was deleted just now
        return OwnershipResult()


def _patch_until_complete(
    live_objects: LiveObjects, stored: ObjectBody, live: ObjectBody, before_change: Callable[[], None]
) -> str:
    """Patch the object, and return "" or the message of the last error. Raises the API's other errors."""
    path = live_objects.find_object_path(make_object_ref(live))
    problem = ""
    for _ in range(MAX_PATCH_ATTEMPTS):
        try:
            if patch := make_manager_patch(stored, live):
                before_change()
                live = live_objects.api.patch(path, patch)
            if patch := make_owner_patch(stored, live, live_objects.find_owner):
                before_change()
                live_objects.api.patch(path, patch)
            return ""
        except DatabaseFull:
            raise
        except (Conflict, WriteUnconfirmed) as error:
            problem, live = error.message, live_objects.api.get(path)
    return problem
