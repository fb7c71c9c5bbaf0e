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
    """Requested objects in an API path; an empty ``namespace`` means all, an empty ``name`` a list."""

    namespace: str
    name: str

    def fits(self, item: Document) -> bool:
        """Whether the request includes this object."""
        meta = item["metadata"]
        return self.namespace in ("", meta["namespace"]) and self.name in ("", meta["name"])


def asked(path: str) -> Asked | None:
    """Parse a path; None unless it is about ConfigMaps."""
    match = _PATH.fullmatch(path)
    if match is None or (match[2] and not match[1]):
        return None
    return Asked(match[1] or "", match[2] or "")


def known(key: bytes) -> bool:
    """Whether the key belongs to an object: a namespace and a name, nothing else."""
    parts = key.removeprefix(PREFIX).split(b"/")
    return key.startswith(PREFIX) and len(parts) == 2 and all(parts)


def made(key: bytes, value: bytes, revision: int) -> Document:
    """Object of a ``known`` key; ``revision``: of its last change."""
    namespace, name = key.removeprefix(PREFIX).decode("utf-8", "replace").split("/")
    return {
        "metadata": {"name": name, "namespace": namespace, "resourceVersion": str(revision)},
        "data": {"sha256": hashlib.sha256(value).hexdigest()},
    }


def ask(monitor: Monitor, node: Node) -> dict[str, Any]:
    """List them from a member with a linearizable read. Raises OSError."""
    span = {"key": encode(PREFIX), "range_end": encode(RANGE_END)}
    return monitor.post(node.name, "/v3/kv/range", span)


def held(answer: dict[str, Any]) -> dict[bytes, Document]:
    """Objects in etcd's response to a range request, by key."""
    found = {}
    for kv in answer.get("kvs", []):
        key = base64.b64decode(kv["key"])
        if known(key):
            found[key] = made(key, base64.b64decode(kv.get("value", "")), int(kv["mod_revision"]))
    return found
