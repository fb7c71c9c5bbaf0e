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

    Return None for any other path. Raises LabApiError.
    """
    if (match := _PATH_PATTERN.fullmatch(path)) is None:
        return None
    version, namespace, plural, name = match.groups("")
    if not plural:
        return _build_api_resource_list(version)
    kind = _KINDS.get((version, plural))
    if kind is None:
        return None
    is_namespaced = kind is not NAMESPACE_KIND
    if is_namespaced != bool(namespace):
        return None
    key = make_key(kind, namespace, name)
    if name:
        is_sample = kind is NAMESPACE_KIND or _NAME_PATTERN.fullmatch(name)
        if not is_sample:
            return None
        matches = _read_range(get_lab(), kind, key, f"{key}\0")  # this range holds only that key
        return matches[0] if matches else None
    if plural == "configmaps" or not _holds_samples(namespace or plural):
        return None
    return {
        "kind": f"{kind.kind}List",
        "apiVersion": version,
        "items": _read_range(get_lab(), kind, f"{key}/", f"{key}0"),  # "0" follows "/"
    }


def _build_api_resource_list(version: str) -> Document:
    """Build the discovery document that lists the sample kinds of an API version."""
    resources = [
        {"name": kind.plural, "kind": kind.kind, "namespaced": kind is not NAMESPACE_KIND}
        for kind in SAMPLE_KINDS
        if kind.api_version == version
    ]
    return {"kind": "APIResourceList", "groupVersion": version, "resources": resources}


def refuse_creation(path: str) -> None:
    """Raise LabApiError if the path is a collection of samples.

    Samples cannot be created, because no controller would act on a new object.
    """
    match = _PATH_PATTERN.fullmatch(path)
    if match is None:
        return
    version, namespace, plural, name = match.groups("")
    if (version, plural) in _KINDS and not name and _holds_samples(namespace or plural):
        message = "the lab's API is only a simulation and cannot create these objects"
        raise LabApiError(HTTPStatus.METHOD_NOT_ALLOWED, "MethodNotAllowed", message)


def _holds_samples(scope: str) -> bool:
    """Return whether ``scope`` is a sample namespace or the list of namespaces.

    Collections in other namespaces belong to the simulated control plane, even those that it does not serve.
    """
    return scope.startswith("shop-") or scope == "namespaces"


def _read_range(lab: LabObjects, kind: SampleKind, start: str, end: str) -> list[Document]:
    """Read the objects in a key range from the first healthy member that responds. Raises LabApiError."""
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
    key = base64.b64decode(stored.get("key", ""))
    value = base64.b64decode(stored.get("value", ""))
    *_, namespace, name = key.decode("utf-8", "replace").split("/")
    if key.startswith(PREFIX.encode()):  # a lease that the lab renews
        body: Document = json.loads(value)
    else:
        if kind is NAMESPACE_KIND:
            namespace = name  # the key of a Namespace has no namespace part
        body = make_object(kind, namespace, name)
    body["metadata"]["resourceVersion"] = stored["mod_revision"]
    return body
