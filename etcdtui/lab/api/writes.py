"""Writes to the lab's API, with the real server's rules for versions, conflicts, finalizers and dry runs."""

import copy
import secrets
from functools import partial
from http import HTTPStatus
from typing import Any

from etcdtui.lab.api.objects import LabObjects
from etcdtui.lab.api.resources import ServedResource
from etcdtui.lab.metadata import Document, format_now
from etcdtui.lab.object_changes import apply_merge_patch, finish_deletion
from etcdtui.lab.object_store import (
    MODIFIED_MESSAGE,
    LabApiError,
    make_already_exists_error,
    make_bad_request_error,
    make_conflict_error,
    make_invalid_error,
    make_not_allowed_error,
    make_not_found_error,
    make_unknown_path_error,
)

MERGE_PATCH_TYPE = "application/merge-patch+json"  # the only kind of patch that etcdtui sends
MAX_PATCH_ATTEMPTS = 5
_WRITABLE_METADATA = ("labels", "annotations", "finalizers", "ownerReferences")


def get_object(objects: LabObjects, resource: ServedResource, name: str) -> Document:
    """Return one object as clients see it. Raises LabApiError."""
    for item in resource.list_objects(objects):
        if item["metadata"]["name"] == name:
            return item
    raise make_not_found_error(resource.name, name)


def create_object(
    objects: LabObjects, resource: ServedResource, body: Any, *, dry_run: bool, strict: bool = False
) -> Document:
    """Handle a POST. Raises LabApiError."""
    _require_verb(resource, "create")
    document = parse_object(resource.kind, resource.version, body)
    meta = document["metadata"]
    if not meta.get("name") and meta.get("generateName"):
        meta["name"] = meta["generateName"] + secrets.token_hex(3)[:5]
    if not meta.get("name"):
        raise make_invalid_error(
            resource.kind, "", "metadata.name: Required value: name or generateName is required"
        )
    if meta.get("resourceVersion") and not dry_run:
        raise make_bad_request_error("resourceVersion should not be set on objects to be created")
    resource.validate(document)
    for server_field in ("uid", "creationTimestamp", "deletionTimestamp", "generation", "managedFields"):
        meta.pop(server_field, None)
    document.pop("status", None)
    document = objects.machines.metal.admit(resource.name, document, strict=strict)
    stored = {key: value for key, value in document.items() if key not in ("kind", "apiVersion")}
    if dry_run:
        if meta["name"] in objects.store.list_names(resource.name):
            raise make_already_exists_error(resource.name, meta["name"])
        return stored
    objects.store.create(resource.name, stored)
    return get_object(objects, resource, meta["name"])


def update_object(
    objects: LabObjects,
    resource: ServedResource,
    name: str,
    subresource: str,
    body: Any,
    patch_type: str | None,
    *,
    dry_run: bool,
    strict: bool = False,
) -> Document:
    """Handle a PATCH or PUT of an object or its subresource. Raises LabApiError.

    ``patch_type`` is the media type of a PATCH, or None for a PUT.
    """
    if not subresource:
        _require_verb(resource, "change")
    elif subresource not in resource.subresources:
        raise make_unknown_path_error()
    attempts = MAX_PATCH_ATTEMPTS if patch_type is not None else 1
    for attempts_left in reversed(range(attempts)):
        before = get_object(objects, resource, name)
        if patch_type is None:
            after = parse_object(resource.kind, resource.version, body)
        else:
            after = parse_object(resource.kind, resource.version, apply_patch(before, body, patch_type))
        check_identity(resource.name, before["metadata"], after["metadata"])
        if subresource == "approval":
            _check_approval(resource, name, after)
        else:
            resource.validate(after)
            after = objects.machines.metal.admit(resource.name, after, before, strict=strict)
        apply_update = partial(
            _apply_update, resource, before, resource.prepare_for_storage(after), subresource
        )
        if dry_run:
            stored = objects.store.find(resource.name, name) or before
            return {**before, **apply_update(stored)}
        try:
            stored = objects.store.update(resource.name, name, apply_update)
        except LabApiError as exc:
            # After a concurrent write a patch is applied again, as in the real server.
            if exc.reason != "Conflict" or not attempts_left:
                raise
        else:
            break
    if finish_deletion(objects.store, resource.name, stored):
        return stored
    return get_object(objects, resource, name)


def _apply_update(
    resource: ServedResource, before: Document, after: Document, subresource: str, stored: Document
) -> Document:
    """Return ``stored`` with its writable parts replaced by those of ``after``.

    Raises LabApiError if the object has changed since ``before`` was read.
    """
    meta = after["metadata"]
    name = stored["metadata"]["name"]
    if stored["metadata"]["resourceVersion"] != before["metadata"]["resourceVersion"]:
        raise make_conflict_error(resource.name, name, MODIFIED_MESSAGE)
    if subresource == "status":
        return {**stored, "status": after.get("status", {})}
    if subresource:
        conditions = [_add_timestamps(item) for item in after["status"]["conditions"]]
        return {**stored, "status": {**stored.get("status", {}), "conditions": conditions}}
    writable_metadata = {key: meta[key] for key in _WRITABLE_METADATA if key in meta}
    server_metadata = {
        key: value for key, value in stored["metadata"].items() if key not in _WRITABLE_METADATA
    }
    content = "data" if resource.kind == "Secret" else "spec"
    return {**stored, "metadata": {**server_metadata, **writable_metadata}, content: after.get(content) or {}}


def check_identity(resource: str, before: Document, after: Document) -> None:
    """Raise LabApiError if the new metadata has a different name, resourceVersion or UID than the old."""
    name = before["name"]
    if after.get("name") != name:
        text = f"the name of the object ({after.get('name')}) does not match the name on the URL ({name})"
        raise make_bad_request_error(text)
    if after.get("resourceVersion", before["resourceVersion"]) != before["resourceVersion"]:
        raise make_conflict_error(resource, name, MODIFIED_MESSAGE)
    if after.get("uid", before["uid"]) != before["uid"]:
        raise make_conflict_error(resource, name, "Precondition failed: UID in precondition")


def delete_object(
    objects: LabObjects, resource: ServedResource, name: str, body: Any, *, dry_run: bool
) -> Document:
    """Handle a DELETE. Return the object itself if finalizers keep it in place. Raises LabApiError."""
    _require_verb(resource, "delete")
    current = get_object(objects, resource, name)
    delete_options = body if isinstance(body, dict) else {}
    preconditions = delete_options.get("preconditions") or {}
    for key, value in preconditions.items():
        actual = current["metadata"].get(key)
        if actual != value:
            reason = f"Precondition failed: {key} in precondition: {value}, {key} in object meta: {actual}"
            raise make_conflict_error(resource.name, name, reason)
    if current["metadata"].get("finalizers"):
        if not dry_run:
            objects.store.update(resource.name, name, _mark_for_deletion)
            current = get_object(objects, resource, name)
        return {"kind": resource.kind, "apiVersion": resource.version, **current}
    if not dry_run:
        objects.store.delete(resource.name, name)
    details = {"name": name, "kind": resource.plural, "uid": current["metadata"].get("uid", "")}
    return {"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Success", "details": details}


def _mark_for_deletion(document: Document) -> Document:
    document["metadata"].setdefault("deletionTimestamp", format_now())
    return document


def _require_verb(resource: ServedResource, verb: str) -> None:
    if verb not in resource.verbs:
        raise make_not_allowed_error()


def parse_object(kind: str, version: str, body: Any) -> Document:
    """Return a copy of the body. Raises LabApiError unless it is an object of this kind and version."""
    if not isinstance(body, dict) or not isinstance(body.get("metadata"), dict):
        raise make_bad_request_error(f"the object provided is unrecognized: expected a {kind}")
    if body.get("kind", kind) != kind or body.get("apiVersion", version) != version:
        text = f"{body.get('kind')} of {body.get('apiVersion')} cannot be handled as a {kind} of {version}"
        raise make_bad_request_error(text)
    return copy.deepcopy(body)


def apply_patch(before: Document, body: Any, patch_type: str) -> Any:
    """Return the result of a PATCH request. Raises LabApiError unless it is a merge patch."""
    if patch_type != MERGE_PATCH_TYPE:
        text = (
            "the body of the request was in an unknown format - accepted media types include: "
            f"{MERGE_PATCH_TYPE}"
        )
        raise LabApiError(HTTPStatus.UNSUPPORTED_MEDIA_TYPE, "UnsupportedMediaType", text)
    if not isinstance(body, dict):
        raise make_bad_request_error("a merge patch must be an object")
    return apply_merge_patch(before, body)


def _check_approval(resource: ServedResource, name: str, after: Document) -> None:
    """Raise LabApiError unless the conditions of a CSR are a valid approval or denial."""
    conditions = (after.get("status") or {}).get("conditions")
    if not isinstance(conditions, list):
        raise make_invalid_error(resource.kind, name, "status.conditions: Required value")
    condition_types = [item.get("type") for item in conditions if isinstance(item, dict)]
    if "Approved" in condition_types and "Denied" in condition_types:
        raise make_invalid_error(
            resource.kind, name, "status.conditions: Approved and Denied conditions are mutually exclusive"
        )
    for index, item in enumerate(conditions):
        if not isinstance(item, dict) or item.get("status") != "True":
            reason = (
                f'status.conditions[{index}].status: Invalid value: must be "True" for Approved conditions'
            )
            raise make_invalid_error(resource.kind, name, reason)


def _add_timestamps(item: Document) -> Document:
    return {"lastUpdateTime": format_now(), "lastTransitionTime": format_now(), **item}
