"""Generates sample keys like those of a real control plane, so that backups have some content."""

from __future__ import annotations

import base64
import json
import random
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import cache
from typing import Any

from etcdtui.lab.members import Gateway, encode
from etcdtui.lab.metadata import Document
from etcdtui.lab.paths import Node
from etcdtui.lab.protobuf import encode_object
from etcdtui.lab.sample_objects import (
    KINDS,
    NAMESPACES,
    SampleKind,
    make_object,
    make_uid,
    name_application,
    name_first,
)

_BATCH = 100  # etcd allows 128 operations in a transaction
_WRITERS = 4
# Placeholders in templates. What replaces them has the same length, so the protobuf stays valid.
_NAME, _UID, _FILLER = "@", "#", "~"
_UID_LENGTH = 36
_LEAST_FILLER = 16
CLUSTER_VERSION = "/kubernetes.io/config.openshift.io/clusterversions/version"
VICTIM = "shop-production"  # by the action delete-namespace
_NAMESPACES = (
    "default", "kube-system", "openshift-apiserver", "openshift-authentication", "openshift-console",
    "openshift-dns", "openshift-etcd", "openshift-image-registry", "openshift-ingress",
    "openshift-kube-apiserver", "openshift-kube-controller-manager", "openshift-monitoring",
    "openshift-network-operator", "openshift-ovn-kubernetes", "shop-production", "shop-staging",
)  # fmt: skip


def entries(count: int, seed: int = 7) -> Iterator[tuple[str, bytes]]:
    """Yield ``count`` keys with their values. The same ``seed`` always gives the same entries."""
    pick, left = random.Random(seed), count
    for kind in KINDS:
        share = left if kind is NAMESPACES else min(round(count * kind.share), left)
        left -= share
        for namespace, name in _name_objects(kind, share, pick):
            value, room = _make_template(kind, namespace, len(name))
            uid, filler = make_uid(kind.kind, namespace, name), base64.b64encode(pick.randbytes(room))[:room]
            for sign, text in ((_FILLER, filler), (_UID, uid.encode()), (_NAME, name.encode())):
                value = value.replace(sign.encode() * len(text), text)
            yield make_key(kind, "" if kind is NAMESPACES else namespace, name), value


def _name_objects(kind: SampleKind, count: int, pick: random.Random) -> Iterator[tuple[str, str]]:
    """Yield the namespace and name of each object.

    A Namespace counts as being in itself. The shop's namespaces come first, so that even a small lab has
    them.
    """
    seen: set[str] = set()
    for number in range(count):
        if kind is NAMESPACES:
            name = _NAMESPACES[-1 - number] if number < len(_NAMESPACES) else f"team-{number:05d}"
            yield name, name
        else:
            namespace = pick.choice(_NAMESPACES)
            name = f"{name_application(namespace)}-{number:05d}-{pick.getrandbits(20):05x}"
            yield namespace, name if namespace in seen else name_first(namespace)
            seen.add(namespace)


def make_key(kind: SampleKind, namespace: str, name: str) -> str:
    return "/".join(filter(None, ("/kubernetes.io", kind.folder, namespace, name)))


@cache
def _make_template(kind: SampleKind, namespace: str, name_length: int) -> tuple[bytes, int]:
    """Return a value with placeholders, and the length of its filler.

    Templates are used because encoding every object would slow down the lab's start.
    """
    body = make_object(kind, namespace, _NAME * name_length, _UID * _UID_LENGTH)

    def encode_with(room: int) -> bytes:
        # As in a real cluster, much of a value is managedFields, which users never see.
        managed = {"manager": "lab", "fieldsType": "FieldsV1", "fieldsV1": {f"f:{_FILLER * room}": {}}}
        return encode_object({**body, "metadata": {**body["metadata"], "managedFields": [managed]}})

    room = max(_LEAST_FILLER, kind.size - len(encode_with(0)))
    return encode_with(room), room


def delete_namespace(post: Callable[[str, dict[str, Any]], dict[str, Any]]) -> int:
    """Delete ``NAMESPACE_TO_DELETE`` and everything in it, and return the number of keys. Raises OSError."""
    deleted = 0
    for kind in KINDS:
        key = make_key(kind, "", VICTIM)
        # "0" follows "/".
        inside = {"key": encode(f"{key}/".encode()), "range_end": encode(f"{key}0".encode())}
        span = {"key": encode(key.encode())} if kind is NAMESPACES else inside
        deleted += int(post("/v3/kv/deleterange", span).get("deleted", "0"))
    return deleted


def write(node: Node, count: int, cluster_version: Document) -> None:
    """Write ``count`` keys, including the ClusterVersion, through one member. Raises OSError."""
    # Custom resources are stored as JSON.
    own = (CLUSTER_VERSION, json.dumps(cluster_version, separators=(",", ":")).encode())
    puts = [
        {"requestPut": {"key": encode(key.encode()), "value": encode(value)}}
        for key, value in (own, *entries(count - 1))
    ]
    batches = [puts[start : start + _BATCH] for start in range(0, len(puts), _BATCH)]

    def send(mine: list[list[dict[str, dict[str, str]]]]) -> None:
        gateway = Gateway(node, 20)
        try:
            for batch in mine:
                gateway.post("/v3/kv/txn", {"success": batch})
        finally:
            gateway.close()

    # Each transaction waits for the disks of a quorum, so several run in parallel.
    with ThreadPoolExecutor(_WRITERS) as pool:
        for done in [pool.submit(send, batches[first::_WRITERS]) for first in range(_WRITERS)]:
            done.result()
