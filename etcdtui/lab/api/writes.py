"""Writes to the lab's API, with the real server's rules for versions, conflicts, finalizers and dry runs."""

from __future__ import annotations

import copy
import secrets
from functools import partial
from http import HTTPStatus
from typing import Any

from etcdtui.lab.api.objects import LabObjects
from etcdtui.lab.api.resources import Resource
from etcdtui.lab.metadata import Document, now
from etcdtui.lab.object_store import (
    ApiRefusal,
    already_exists,
    bad_request,
    conflict,
    invalid,
    no_such_path,
    not_allowed,
    not_found,
)
from etcdtui.lab.operators.machines import FINALIZER

MERGE = "application/merge-patch+json"  # the only kind of patch that etcdtui sends
_MODIFIED = "the object has been modified; please apply your changes to the latest version and try again"
_TRIES = 5
_METADATA = ("labels", "annotations", "finalizers", "ownerReferences")


def find(world: LabObjects, resource: Resource, name: str) -> Document:
    """Return one object as clients see it. Raises ApiRefusal."""
    for item in resource.made(world):
        if item["metadata"]["name"] == name:
            return item
    raise not_found(resource.name, name)


def create(world: LabObjects, resource: Resource, body: Any, *, dry: bool) -> Document:
    """Handle a POST. Raises ApiRefusal."""
    _allow(resource, "create")
    document = _object(resource, body)
    meta = document["metadata"]
    if not meta.get("name") and meta.get("generateName"):
        meta["name"] = meta["generateName"] + secrets.token_hex(3)[:5]
    if not meta.get("name"):
        raise invalid(resource.kind, "", "metadata.name: Required value: name or generateName is required")
    if meta.get("resourceVersion"):
        raise bad_request("resourceVersion should not be set on objects to be created")
    resource.check(document)
    for given in ("uid", "creationTimestamp", "deletionTimestamp", "generation", "managedFields"):
        meta.pop(given, None)
    meta["finalizers"] = [FINALIZER]
    document.pop("status", None)
    kept = {key: value for key, value in document.items() if key not in ("kind", "apiVersion")}
    if dry:
        if meta["name"] in world.store.names(resource.name):
            raise already_exists(resource.name, meta["name"])
        return kept
    world.store.create(resource.name, kept)
    return find(world, resource, meta["name"])


def change(
    world: LabObjects, resource: Resource, name: str, part: str, body: Any, media: str | None, *, dry: bool
) -> Document:
    """Handle a PATCH or PUT of an object or its subresource. Raises ApiRefusal.

    ``patch_type`` is the media type of a PATCH, or None for a PUT.
    """
    if not part:
        _allow(resource, "change")
    elif part not in resource.parts:
        raise no_such_path()
    tries = _TRIES if media is not None else 1
    for left in reversed(range(tries)):
        before = find(world, resource, name)
        after = _object(resource, body) if media is None else _patched(resource, before, body, media)
        _check_identity(resource, before["metadata"], after["metadata"])
        if part:
            _check_approval(resource, name, after)
        else:
            resource.check(after)
        written = partial(_written, resource, before, resource.keep(after), part)
        if dry:
            return {**before, **written(world.store.find(resource.name, name) or before)}
        try:
            world.store.change(resource.name, name, written)
        except ApiRefusal as exc:
            # After a concurrent write a patch is applied again, as in the real server.
            if exc.reason != "Conflict" or not left:
                raise
        else:
            break
    return find(world, resource, name)


def _written(resource: Resource, before: Document, after: Document, part: str, known: Document) -> Document:
    """Return ``stored`` with its writable parts replaced by those of ``after``."""
    meta, name = after["metadata"], known["metadata"]["name"]
    if known["metadata"]["resourceVersion"] != before["metadata"]["resourceVersion"]:
        raise conflict(resource.name, name, _MODIFIED)
    if part:
        conditions = [_dated(item) for item in after["status"]["conditions"]]
        return {**known, "status": {**known.get("status", {}), "conditions": conditions}}
    merged = {key: meta[key] for key in _METADATA if key in meta}
    own = {key: value for key, value in known["metadata"].items() if key not in _METADATA}
    return {**known, "metadata": {**own, **merged}, "spec": after.get("spec") or {}}


def _check_identity(resource: Resource, before: Document, after: Document) -> None:
    name = before["name"]
    if after.get("name") != name:
        text = f"the name of the object ({after.get('name')}) does not match the name on the URL ({name})"
        raise bad_request(text)
    if after.get("resourceVersion", before["resourceVersion"]) != before["resourceVersion"]:
        raise conflict(resource.name, name, _MODIFIED)
    if after.get("uid", before["uid"]) != before["uid"]:
        raise conflict(resource.name, name, "Precondition failed: UID in precondition")


def delete(world: LabObjects, resource: Resource, name: str, body: Any, *, dry: bool) -> Document:
    """Handle a DELETE. Return the object itself if finalizers keep it in place. Raises ApiRefusal."""
    _allow(resource, "delete")
    found = find(world, resource, name)
    preconditions = (body.get("preconditions") or {}) if isinstance(body, dict) else {}
    for key, value in preconditions.items():
        if found["metadata"].get(key) != value:
            have = found["metadata"].get(key)
            why = f"Precondition failed: {key} in precondition: {value}, {key} in object meta: {have}"
            raise conflict(resource.name, name, why)
    if found["metadata"].get("finalizers"):
        if not dry:
            world.store.change(resource.name, name, _condemned)
            found = find(world, resource, name)
        return {"kind": resource.kind, "apiVersion": resource.version, **found}
    if not dry:
        world.store.delete(resource.name, name)
    details = {"name": name, "kind": resource.plural, "uid": found["metadata"].get("uid", "")}
    return {"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Success", "details": details}


def _condemned(document: Document) -> Document:
    document["metadata"].setdefault("deletionTimestamp", now())
    return document


def _allow(resource: Resource, verb: str) -> None:
    if verb not in resource.verbs:
        raise not_allowed()


def _object(resource: Resource, body: Any) -> Document:
    if not isinstance(body, dict) or not isinstance(body.get("metadata"), dict):
        raise bad_request(f"the object provided is unrecognized: expected a {resource.kind}")
    if (
        body.get("kind", resource.kind) != resource.kind
        or body.get("apiVersion", resource.version) != resource.version
    ):
        given, version = body.get("kind"), body.get("apiVersion")
        text = f"{given} of {version} cannot be handled as a {resource.kind} of {resource.version}"
        raise bad_request(text)
    return copy.deepcopy(body)


def _patched(resource: Resource, before: Document, body: Any, media: str) -> Document:
    if media != MERGE:
        text = f"the body of the request was in an unknown format - accepted media types include: {MERGE}"
        raise ApiRefusal(HTTPStatus.UNSUPPORTED_MEDIA_TYPE, "UnsupportedMediaType", text)
    if not isinstance(body, dict):
        raise bad_request("a merge patch must be an object")
    return _object(resource, merge(before, body))


def merge(document: Any, patch: Any) -> Any:
    """Return ``document`` with a merge patch (RFC 7386) applied. A null value removes its key."""
    if not isinstance(patch, dict):
        return patch
    result = dict(document) if isinstance(document, dict) else {}
    for key, value in patch.items():
        if value is None:
            result.pop(key, None)
        else:
            result[key] = merge(result.get(key), value)
    return result


def _check_approval(resource: Resource, name: str, after: Document) -> None:
    conditions = (after.get("status") or {}).get("conditions")
    if not isinstance(conditions, list):
        raise invalid(resource.kind, name, "status.conditions: Required value")
    kinds = [item.get("type") for item in conditions if isinstance(item, dict)]
    if "Approved" in kinds and "Denied" in kinds:
        raise invalid(
            resource.kind, name, "status.conditions: Approved and Denied conditions are mutually exclusive"
        )
    for place, item in enumerate(conditions):
        if not isinstance(item, dict) or item.get("status") != "True":
            why = f'status.conditions[{place}].status: Invalid value: must be "True" for Approved conditions'
            raise invalid(resource.kind, name, why)


def _dated(item: Document) -> Document:
    return {"lastUpdateTime": now(), "lastTransitionTime": now(), **item}
