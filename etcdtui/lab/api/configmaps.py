"""Lists and watches of the ConfigMaps in the lab's etcd.

The samples in the shop's namespaces are decoded. Other values may be any bytes, so their objects are built
from the key, the revision of its last change, and a digest of the value, which makes changes visible.
"""

import base64
import hashlib
import re
from contextlib import suppress
from dataclasses import dataclass
from typing import Any

from etcdtui.lab.api.samples import strip_type_fields
from etcdtui.lab.members import LabMemberMonitor, encode_base64
from etcdtui.lab.metadata import Document
from etcdtui.lab.paths import LabNode
from etcdtui.lab.protobuf import decode_object
from etcdtui.lab.sample_objects import SHOP_NAMESPACES

PREFIX = b"/kubernetes.io/configmaps/"
RANGE_END = PREFIX[:-1] + b"0"  # "0" follows "/"
KIND, VERSION = "ConfigMap", "v1"
PAGE_KEYS = 2000
_PATH_PATTERN = re.compile(r"/api/v1(?:/namespaces/([^/]+))?/configmaps(?:/([^/]+))?")


@dataclass(frozen=True, slots=True)
class ConfigMapQuery:
    """The ConfigMaps that an API path asks for.

    An empty ``namespace`` means all namespaces, and an empty ``name`` means a list.
    """

    namespace: str
    name: str

    def matches(self, item: Document) -> bool:
        """Return whether the query includes this object."""
        meta = item["metadata"]
        return self.namespace in ("", meta["namespace"]) and self.name in ("", meta["name"])

    def to_key_range(self) -> tuple[bytes, bytes]:
        """Return the key and the end of the range to request from etcd. A single key has no end."""
        if not self.namespace:
            return PREFIX, RANGE_END
        directory = PREFIX + self.namespace.encode()
        return directory + b"/" + self.name.encode(), b"" if self.name else directory + b"0"


ALL_CONFIGMAPS = ConfigMapQuery("", "")


def parse_configmap_path(path: str) -> ConfigMapQuery | None:
    """Parse an API path. Return None if it does not refer to ConfigMaps."""
    match = _PATH_PATTERN.fullmatch(path)
    if match is None:
        return None
    namespace, name = match.groups(default="")
    if name and not namespace:
        return None  # a single ConfigMap can only be addressed within its namespace
    return ConfigMapQuery(namespace, name)


def is_configmap_key(key: bytes) -> bool:
    """Return whether the key is the ConfigMap prefix followed by exactly a namespace and a name."""
    parts = key.removeprefix(PREFIX).split(b"/")
    return key.startswith(PREFIX) and len(parts) == 2 and all(parts)


def build_configmap(key: bytes, value: bytes, revision: int) -> Document:
    """Build the object for a ConfigMap key. ``revision`` is the revision of its last change."""
    namespace, name = key.removeprefix(PREFIX).decode("utf-8", "replace").split("/")
    identity = {"name": name, "namespace": namespace, "resourceVersion": str(revision)}
    if namespace in SHOP_NAMESPACES:
        with suppress(ValueError):
            sample = strip_type_fields(decode_object(value))
            return {**sample, "metadata": {**sample["metadata"], **identity}}
    return {"metadata": identity, "data": {"sha256": hashlib.sha256(value).hexdigest()}}


def fetch_configmaps(
    monitor: LabMemberMonitor, node: LabNode, query: ConfigMapQuery
) -> tuple[dict[bytes, Document], int]:
    """Return the ConfigMaps that the query asks for, and the revision of the linearizable read.

    Like kube-apiserver, it reads in pages, all at the revision of the first. Raises OSError.
    """
    start, end = query.to_key_range()
    configmaps: dict[bytes, Document] = {}
    revision = 0  # the current one
    while True:
        keys = {"key": encode_base64(start), "range_end": encode_base64(end)}
        response = monitor.post(node.name, "/v3/kv/range", {**keys, "limit": PAGE_KEYS, "revision": revision})
        configmaps |= parse_range_response(response)
        revision = revision or int(response["header"]["revision"])
        if not response.get("more"):
            return configmaps, revision
        start = base64.b64decode(response["kvs"][-1]["key"]) + b"\0"


def parse_range_response(response: dict[str, Any]) -> dict[bytes, Document]:
    """Return the ConfigMaps in etcd's response to a range request, by key."""
    configmaps = {}
    for kv in response.get("kvs", []):
        key = base64.b64decode(kv["key"])
        if is_configmap_key(key):
            configmaps[key] = build_configmap(
                key, base64.b64decode(kv.get("value", "")), int(kv["mod_revision"])
            )
    return configmaps
