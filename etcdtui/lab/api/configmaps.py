"""Lists and watches of the ConfigMaps in the lab's etcd.

Their values may be any bytes. So each object is built from its key, the revision of its last
change, and a digest of the value, which makes changes visible.
"""

from __future__ import annotations

import base64
import hashlib
import re
from dataclasses import dataclass
from typing import Any

from etcdtui.lab.members import Monitor, encode
from etcdtui.lab.metadata import Document
from etcdtui.lab.paths import Node

PREFIX = b"/kubernetes.io/configmaps/"
RANGE_END = PREFIX[:-1] + b"0"  # "0" follows "/"
KIND, VERSION = "ConfigMap", "v1"
_PATH = re.compile(r"/api/v1(?:/namespaces/([^/]+))?/configmaps(?:/([^/]+))?")


@dataclass(frozen=True, slots=True)
class Asked:
    """The ConfigMaps that an API path asks for.

    An empty ``namespace`` means all namespaces, and an empty ``name`` means a list.
    """

    namespace: str
    name: str

    def fits(self, item: Document) -> bool:
        """Return whether the query includes this object."""
        meta = item["metadata"]
        return self.namespace in ("", meta["namespace"]) and self.name in ("", meta["name"])


def asked(path: str) -> Asked | None:
    """Parse an API path. Return None if it does not refer to ConfigMaps."""
    match = _PATH.fullmatch(path)
    if match is None or (match[2] and not match[1]):
        return None
    return Asked(match[1] or "", match[2] or "")


def known(key: bytes) -> bool:
    """Return whether the key is the ConfigMap prefix followed by exactly a namespace and a name."""
    parts = key.removeprefix(PREFIX).split(b"/")
    return key.startswith(PREFIX) and len(parts) == 2 and all(parts)


def made(key: bytes, value: bytes, revision: int) -> Document:
    """Build the object for a ConfigMap key. ``revision`` is the revision of its last change."""
    namespace, name = key.removeprefix(PREFIX).decode("utf-8", "replace").split("/")
    return {
        "metadata": {"name": name, "namespace": namespace, "resourceVersion": str(revision)},
        "data": {"sha256": hashlib.sha256(value).hexdigest()},
    }


def ask(monitor: Monitor, node: Node) -> dict[str, Any]:
    """List the ConfigMaps from one member with a linearizable read. Raises OSError."""
    span = {"key": encode(PREFIX), "range_end": encode(RANGE_END)}
    return monitor.post(node.name, "/v3/kv/range", span)


def held(answer: dict[str, Any]) -> dict[bytes, Document]:
    """Return the ConfigMaps in etcd's response to a range request, by key."""
    found = {}
    for kv in answer.get("kvs", []):
        key = base64.b64decode(kv["key"])
        if known(key):
            found[key] = made(key, base64.b64decode(kv.get("value", "")), int(kv["mod_revision"]))
    return found
