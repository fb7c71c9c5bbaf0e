"""Reads and changes stored API objects by the rules of Kubernetes: merge patches and finalizers."""

from collections.abc import Callable, Sequence
from typing import Any, Protocol

from etcdtui.lab.metadata import Document, format_timestamp


class ChangeableStore(Protocol):
    """The objects of the API. Methods raise LabApiError, and callers must not modify their results."""

    def list(self, resource: str) -> Sequence[Document]: ...
    def find(self, resource: str, name: str) -> Document | None: ...
    def create(self, resource: str, document: Document) -> Document: ...
    def update(self, resource: str, name: str, transform: Callable[[Document], Document]) -> Document: ...
    def delete(self, resource: str, name: str) -> object: ...


def read_field(document: Any, *path: str) -> Any:
    """Return the value at a path of keys, or None."""
    for key in path:
        document = document.get(key) if isinstance(document, dict) else None
    return document


def get_name(document: Document) -> str:
    return str(document["metadata"]["name"])


def get_annotations(document: Document) -> dict[str, str]:
    return document["metadata"].get("annotations") or {}


def is_being_deleted(document: Document) -> bool:
    return "deletionTimestamp" in document["metadata"]


def apply_merge_patch(document: Any, patch: Any) -> Any:
    """Return ``document`` with a merge patch (RFC 7386) applied. A null value removes its key."""
    if not isinstance(patch, dict):
        return patch
    result = dict(document) if isinstance(document, dict) else {}
    for key, value in patch.items():
        if value is None:
            result.pop(key, None)
        else:
            result[key] = apply_merge_patch(result.get(key), value)
    return result


def patch_object(store: ChangeableStore, resource: str, document: Document, **patch: Any) -> Document:
    """Merge top-level fields into the stored version of ``document``, and return the result."""
    return store.update(resource, get_name(document), lambda stored: apply_merge_patch(stored, patch))


def request_deletion(store: ChangeableStore, resource: str, document: Document, now: float) -> None:
    """Delete an object, or mark it as being deleted if it has finalizers."""
    if not document["metadata"].get("finalizers"):
        store.delete(resource, get_name(document))
    elif not is_being_deleted(document):
        patch_object(store, resource, document, metadata={"deletionTimestamp": format_timestamp(now)})


def add_finalizer(store: ChangeableStore, resource: str, document: Document, finalizer: str) -> None:
    finalizers = document["metadata"].get("finalizers") or []
    if finalizer not in finalizers and not is_being_deleted(document):
        patch_object(store, resource, document, metadata={"finalizers": [*finalizers, finalizer]})


def remove_finalizer(store: ChangeableStore, resource: str, document: Document, finalizer: str) -> None:
    remaining = [other for other in document["metadata"].get("finalizers") or [] if other != finalizer]
    patched = patch_object(store, resource, document, metadata={"finalizers": remaining or None})
    finish_deletion(store, resource, patched)


def finish_deletion(store: ChangeableStore, resource: str, document: Document) -> bool:
    """Remove an object that is being deleted and has lost its last finalizer. Return whether it is gone."""
    is_released = is_being_deleted(document) and not document["metadata"].get("finalizers")
    if is_released:
        store.delete(resource, get_name(document))
    return is_released
