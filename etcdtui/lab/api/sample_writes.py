"""The writes of a recovery: creating samples in the shop's namespaces, and patching their ownership."""

from http import HTTPStatus
from typing import Any

from etcdtui.lab.api import writes
from etcdtui.lab.api.sample_validation import validate_sample
from etcdtui.lab.api.samples import SampleTarget, get_sample
from etcdtui.lab.metadata import Document, format_now
from etcdtui.lab.object_store import LabApiError, make_bad_request_error, make_invalid_error
from etcdtui.lab.protobuf import UnsupportedFieldError, decode_object, encode_object
from etcdtui.lab.sample_objects import NAMESPACE_KIND, NAMESPACE_NAME_LABEL, SHOP_NAMESPACES, SampleKind
from etcdtui.lab.sample_store import SampleStore

_SERVER_METADATA = (
    "uid", "resourceVersion", "creationTimestamp", "deletionTimestamp", "generation", "managedFields",
)  # fmt: skip
_PATCHABLE_METADATA = ("managedFields", "ownerReferences")
_INITIAL_STATUS: dict[str, Document] = {
    "Namespace": {"phase": "Active"},
    "Pod": {"phase": "Pending"},
    "Service": {"loadBalancer": {}},
    "Deployment": {},
    "ReplicaSet": {"replicas": 0},
}


def create_sample(
    store: SampleStore, target: SampleTarget, body: Any, manager: str, *, dry_run: bool
) -> Document:
    """Handle a POST. ``manager`` is the client's field manager. Raises LabApiError."""
    kind = target.kind
    document = writes.parse_object(kind.kind, kind.api_version, body)
    metadata = document["metadata"]
    if metadata.get("resourceVersion"):
        raise make_bad_request_error("resourceVersion should not be set on objects to be created")
    for field in _SERVER_METADATA:
        metadata.pop(field, None)
    document.pop("status", None)
    sent_namespace = metadata.pop("namespace", None)
    if kind is NAMESPACE_KIND:
        _require_shop_namespace(metadata.get("name"))
    elif sent_namespace and sent_namespace != target.namespace:
        raise make_bad_request_error(
            "the namespace of the provided object does not match the namespace sent on the request"
        )
    else:
        metadata["namespace"] = target.namespace
    document = _normalize(kind, document)
    validate_sample(document)
    document["metadata"]["managedFields"] = [_build_managed_fields_entry(document, manager)]
    _add_defaults(document)
    return store.create(document, dry_run=dry_run)


def patch_sample(
    store: SampleStore, target: SampleTarget, patch: Any, patch_type: str | None, *, dry_run: bool
) -> Document:
    """Handle a PATCH, or a PUT if ``patch_type`` is None. Raises LabApiError."""
    _require_shop_namespace(target.namespace or target.name)
    attempts_left = writes.MAX_PATCH_ATTEMPTS
    while True:
        before = get_sample(store, target)
        after = _apply_patch(target.kind, before, patch, patch_type)
        if dry_run or after == before:
            return after
        attempts_left -= 1
        try:
            return store.replace(after)
        except LabApiError as exc:
            # After a concurrent write a patch is applied again, as in the real server.
            if exc.reason != "Conflict" or not attempts_left:
                raise


def _require_shop_namespace(namespace: object) -> None:
    if namespace not in SHOP_NAMESPACES:
        message = f"the lab's API is a simulation and can only write to {' and '.join(SHOP_NAMESPACES)}"
        raise LabApiError(HTTPStatus.METHOD_NOT_ALLOWED, "MethodNotAllowed", message)


def _apply_patch(kind: SampleKind, before: Document, patch: Any, patch_type: str | None) -> Document:
    """Return the patched object. Raises LabApiError."""
    document = patch if patch_type is None else writes.apply_patch(before, patch, patch_type)
    after = writes.parse_object(kind.kind, kind.api_version, document)
    writes.check_identity(kind.resource, before["metadata"], after["metadata"])
    after["metadata"].pop("resourceVersion", None)
    after = _normalize(kind, after)
    metadata = after["metadata"]
    metadata["resourceVersion"] = before["metadata"]["resourceVersion"]
    if _strip_patchable_fields(after) != _strip_patchable_fields(before):
        reason = f"metadata: Forbidden: this lab can only patch {' and '.join(_PATCHABLE_METADATA)}"
        raise make_invalid_error(kind.kind, metadata["name"], reason)
    validate_sample(after)
    entries = metadata.pop("managedFields", [])
    if not entries or not all(_is_valid_managed_fields_entry(entry) for entry in entries):
        # The real server silently keeps the old entries, too. Only one empty entry clears them.
        entries = [] if entries == [{}] else before["metadata"].get("managedFields", [])
    if entries:
        metadata["managedFields"] = entries
    return after


def _strip_patchable_fields(body: Document) -> Document:
    metadata = {field: value for field, value in body["metadata"].items() if field not in _PATCHABLE_METADATA}
    return {**body, "metadata": metadata}


def _normalize(kind: SampleKind, document: Document) -> Document:
    """Return the object as it would be read back from etcd. Raises LabApiError if it cannot be stored."""
    try:
        return decode_object(encode_object({**document, "apiVersion": kind.api_version, "kind": kind.kind}))
    except UnsupportedFieldError as exc:
        reason = f"{exc}: Forbidden: this lab stores only the fields that its samples have"
        raise make_invalid_error(kind.kind, str(document["metadata"].get("name", "")), reason) from exc
    except ValueError as exc:
        raise make_bad_request_error(f"the object cannot be handled as a {kind.kind}: {exc}") from exc


def _add_defaults(document: Document) -> None:
    kind, metadata = document["kind"], document["metadata"]
    if kind in _INITIAL_STATUS:
        document["status"] = _INITIAL_STATUS[kind]
    if kind == "Namespace":
        metadata.setdefault("labels", {})[NAMESPACE_NAME_LABEL] = metadata["name"]
        document.setdefault("spec", {}).setdefault("finalizers", ["kubernetes"])
    elif kind in ("Deployment", "ReplicaSet"):
        metadata["generation"] = 1
        document["spec"].setdefault("replicas", 1)


def _build_managed_fields_entry(document: Document, manager: str) -> Document:
    """Build the entry that makes ``manager`` the owner of all fields. A list counts as one field."""

    def list_fields(value: object) -> Document:
        if not isinstance(value, dict):
            return {}
        return {f"f:{name}": list_fields(item) for name, item in value.items()}

    owned = {field: value for field, value in document.items() if field not in ("apiVersion", "kind")}
    owned["metadata"] = {
        field: value for field, value in document["metadata"].items() if field not in ("name", "namespace")
    }
    return {
        "manager": manager,
        "operation": "Update",
        "apiVersion": document["apiVersion"],
        "time": format_now(),
        "fieldsType": "FieldsV1",
        "fieldsV1": list_fields(owned),
    }


def _is_valid_managed_fields_entry(entry: Document) -> bool:
    return (
        entry.get("operation") in ("Apply", "Update")
        and entry.get("fieldsType") == "FieldsV1"
        and bool(entry.get("apiVersion"))
    )
