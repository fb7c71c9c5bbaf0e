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
from etcdtui.lab.members import encode
from etcdtui.lab.metadata import Document
from etcdtui.lab.object_store import ApiRefusal
from etcdtui.lab.sample_keys import make_key
from etcdtui.lab.sample_objects import KINDS, NAMESPACES, SampleKind, make_object

_VERSION = "|".join(sorted({kind.api_version for kind in KINDS}))
_PATH = re.compile(rf"/apis?/({_VERSION})(?:(?:/namespaces/([^/]+))?/(\w+)(?:/([^/]+))?)?")
# samples, and the leases that are renewed
_NAME = re.compile(r".+-\d{5}-[0-9a-f]{5}|holder-\d\d")
_KINDS = {(kind.api_version, kind.plural): kind for kind in KINDS}


def read(path: str, get_world: Callable[[], LabObjects]) -> Document | None:
    """Return a sample, a list of samples, or the kinds of an API version, depending on the path.

    Return None for any other path. Raises ApiRefusal.
    """
    if (match := _PATH.fullmatch(path)) is None:
        return None
    version, namespace, plural, name = match.groups("")
    if not plural:
        served = [kind for kind in KINDS if kind.api_version == version]
        listed = [{"name": k.plural, "kind": k.kind, "namespaced": k is not NAMESPACES} for k in served]
        return {"kind": "APIResourceList", "groupVersion": version, "resources": listed}
    kind = _KINDS.get((version, plural))
    if kind is None or (kind is NAMESPACES) == bool(namespace):
        return None
    key = make_key(kind, namespace, name)
    if name:
        sample = kind is NAMESPACES or _NAME.fullmatch(name)
        return next(iter(_read_range(get_world(), kind, key, f"{key}\0")), None) if sample else None
    if plural == "configmaps" or not _is_ours(namespace or plural):
        return None
    return {
        "kind": f"{kind.kind}List",
        "apiVersion": version,
        "items": _read_range(get_world(), kind, f"{key}/", f"{key}0"),
    }


def refuse_creation(path: str) -> None:
    """Raise ApiRefusal for a collection of samples, because no controller would act on a new object."""
    match = _PATH.fullmatch(path)
    if match and (match[1], match[3]) in _KINDS and not match[4] and _is_ours(match[2] or match[3]):
        words = "the lab's API is only a simulation and cannot create these objects"
        raise ApiRefusal(HTTPStatus.METHOD_NOT_ALLOWED, "MethodNotAllowed", words)


def _is_ours(place: str) -> bool:
    """Return whether ``scope`` is a sample namespace or the list of namespaces.

    Collections in other namespaces belong to the simulated control plane, even those that it does not serve.
    """
    return place.startswith("shop-") or place == "namespaces"


def _read_range(world: LabObjects, kind: SampleKind, start: str, end: str) -> list[Document]:
    span = {"key": encode(start.encode()), "range_end": encode(end.encode())}
    for node in world.plan.nodes:
        if world.monitor.healthy(node.name):
            with suppress(OSError):
                found = world.monitor.post(node.name, "/v3/kv/range", span).get("kvs", ())
                return [_rebuild(kind, stored) for stored in found]
    raise ApiRefusal(HTTPStatus.INTERNAL_SERVER_ERROR, "InternalError", "etcdserver: request timed out")


def _rebuild(kind: SampleKind, stored: Document) -> Document:
    """Rebuild the object for a key in etcd.

    Samples never change, so the key determines their content. The leases that are renewed are stored as JSON.
    """
    key, value = (base64.b64decode(stored.get(part, "")) for part in ("key", "value"))
    *_, namespace, name = key.decode("utf-8", "replace").split("/")
    if key.startswith(PREFIX.encode()):
        body: Document = json.loads(value)
    else:
        body = make_object(kind, name if kind is NAMESPACES else namespace, name)
    body["metadata"]["resourceVersion"] = stored["mod_revision"]
    return body
