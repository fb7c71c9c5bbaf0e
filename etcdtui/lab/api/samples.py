"""Serves the sample objects in the lab's etcd.

That is enough to compare them with a backup and to plan a recovery.
"""

from __future__ import annotations

import base64
import json
import re
from collections.abc import Callable
from contextlib import suppress
from http import HTTPStatus

from etcdtui.lab.api.objects import LabObjects
from etcdtui.lab.background_writes import PREFIX
from etcdtui.lab.members import encode_base64
from etcdtui.lab.metadata import Document
from etcdtui.lab.object_store import LabApiError
from etcdtui.lab.sample_keys import make_key
from etcdtui.lab.sample_objects import NAMESPACE_KIND, SAMPLE_KINDS, SampleKind, make_object

_VERSION_REGEX = "|".join(sorted({kind.api_version for kind in SAMPLE_KINDS}))
_PATH_PATTERN = re.compile(rf"/apis?/({_VERSION_REGEX})(?:(?:/namespaces/([^/]+))?/(\w+)(?:/([^/]+))?)?")
# samples, and the leases that are renewed
_NAME_PATTERN = re.compile(r".+-\d{5}-[0-9a-f]{5}|holder-\d\d")
_KINDS = {(kind.api_version, kind.plural): kind for kind in SAMPLE_KINDS}


def read_samples(path: str, get_lab: Callable[[], LabObjects]) -> Document | None:
    """Return a sample, a list of samples, or the kinds of an API version, depending on the path.

    Return None for any other path. Raises ApiRefusal.
    """
    if (match := _PATH_PATTERN.fullmatch(path)) is None:
        return None
    version, namespace, plural, name = match.groups("")
    if not plural:
        served_kinds = [kind for kind in SAMPLE_KINDS if kind.api_version == version]
        resources = [
            {
                "name": served_kind.plural,
                "kind": served_kind.kind,
                "namespaced": served_kind is not NAMESPACE_KIND,
            }
            for served_kind in served_kinds
        ]
        return {"kind": "APIResourceList", "groupVersion": version, "resources": resources}
    kind = _KINDS.get((version, plural))
    if kind is None or (kind is NAMESPACE_KIND) == bool(namespace):
        return None
    key = make_key(kind, namespace, name)
    if name:
        is_sample = kind is NAMESPACE_KIND or _NAME_PATTERN.fullmatch(name)
        return next(iter(_read_range(get_lab(), kind, key, f"{key}\0")), None) if is_sample else None
    if plural == "configmaps" or not _holds_samples(namespace or plural):
        return None
    return {
        "kind": f"{kind.kind}List",
        "apiVersion": version,
        "items": _read_range(get_lab(), kind, f"{key}/", f"{key}0"),
    }


def refuse_creation(path: str) -> None:
    """Raise ApiRefusal for a collection of samples, because no controller would act on a new object."""
    match = _PATH_PATTERN.fullmatch(path)
    if match and (match[1], match[3]) in _KINDS and not match[4] and _holds_samples(match[2] or match[3]):
        message = "the lab's API is only a simulation and cannot create these objects"
        raise LabApiError(HTTPStatus.METHOD_NOT_ALLOWED, "MethodNotAllowed", message)


def _holds_samples(scope: str) -> bool:
    """Return whether ``scope`` is a sample namespace or the list of namespaces.

    Collections in other namespaces belong to the simulated control plane, even those that it does not serve.
    """
    return scope.startswith("shop-") or scope == "namespaces"


def _read_range(lab: LabObjects, kind: SampleKind, start: str, end: str) -> list[Document]:
    key_range = {"key": encode_base64(start.encode()), "range_end": encode_base64(end.encode())}
    for node in lab.layout.nodes:
        if lab.monitor.is_healthy(node.name):
            with suppress(OSError):
                kvs = lab.monitor.post(node.name, "/v3/kv/range", key_range).get("kvs", ())
                return [_rebuild_object(kind, stored) for stored in kvs]
    raise LabApiError(HTTPStatus.INTERNAL_SERVER_ERROR, "InternalError", "etcdserver: request timed out")


def _rebuild_object(kind: SampleKind, stored: Document) -> Document:
    """Rebuild the object for a key in etcd.

    Samples never change, so the key determines their content. The leases that are renewed are stored as JSON.
    """
    key, value = (base64.b64decode(stored.get(part, "")) for part in ("key", "value"))
    *_, namespace, name = key.decode("utf-8", "replace").split("/")
    if key.startswith(PREFIX.encode()):
        body: Document = json.loads(value)
    else:
        body = make_object(kind, name if kind is NAMESPACE_KIND else namespace, name)
    body["metadata"]["resourceVersion"] = stored["mod_revision"]
    return body
