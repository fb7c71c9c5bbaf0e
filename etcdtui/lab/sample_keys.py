"""Generates sample keys like those of a real control plane, so that backups have some content."""

from __future__ import annotations

import base64
import json
import random
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import cache
from typing import Any

from etcdtui.lab.members import MemberGateway, encode_base64
from etcdtui.lab.metadata import Document
from etcdtui.lab.paths import LabNode
from etcdtui.lab.protobuf import encode_object
from etcdtui.lab.sample_objects import (
    NAMESPACE_KIND,
    SAMPLE_KINDS,
    SampleKind,
    get_application_name,
    get_first_object_name,
    make_object,
    make_uid,
)

_PUTS_PER_TRANSACTION = 100  # etcd allows 128 operations in a transaction
_WRITER_THREADS = 4
# Placeholders in templates. What replaces them has the same length, so the protobuf stays valid.
_NAME_PLACEHOLDER, _UID_PLACEHOLDER, _FILLER_PLACEHOLDER = "@", "#", "~"
_UID_LENGTH = 36
_MIN_FILLER_BYTES = 16
CLUSTER_VERSION_KEY = "/kubernetes.io/config.openshift.io/clusterversions/version"
NAMESPACE_TO_DELETE = "shop-production"  # by the action delete-namespace
_NAMESPACES = (
    "default", "kube-system", "openshift-apiserver", "openshift-authentication", "openshift-console",
    "openshift-dns", "openshift-etcd", "openshift-image-registry", "openshift-ingress",
    "openshift-kube-apiserver", "openshift-kube-controller-manager", "openshift-monitoring",
    "openshift-network-operator", "openshift-ovn-kubernetes", "shop-production", "shop-staging",
)  # fmt: skip


def generate_entries(count: int, seed: int = 7) -> Iterator[tuple[str, bytes]]:
    """Yield ``count`` keys with their values. The same ``seed`` always gives the same entries."""
    rng = random.Random(seed)
    remaining = count
    for kind in SAMPLE_KINDS:
        # Namespaces are the last kind, and take whatever is left.
        kind_count = remaining if kind is NAMESPACE_KIND else min(round(count * kind.share), remaining)
        remaining -= kind_count
        for namespace, name in _generate_names(kind, kind_count, rng):
            value, filler_length = _make_template(kind, namespace, len(name))
            uid = make_uid(kind.kind, namespace, name)
            filler = base64.b64encode(rng.randbytes(filler_length))[:filler_length]
            for placeholder, text in (
                (_FILLER_PLACEHOLDER, filler),
                (_UID_PLACEHOLDER, uid.encode()),
                (_NAME_PLACEHOLDER, name.encode()),
            ):
                value = value.replace(placeholder.encode() * len(text), text)
            key_namespace = "" if kind is NAMESPACE_KIND else namespace
            yield make_key(kind, key_namespace, name), value


def _generate_names(kind: SampleKind, count: int, rng: random.Random) -> Iterator[tuple[str, str]]:
    """Yield the namespace and name of each object.

    A Namespace counts as being in itself. The shop's namespaces come first, so that even a small lab has
    them.
    """
    used_namespaces: set[str] = set()
    for number in range(count):
        if kind is NAMESPACE_KIND:
            # Go through _NAMESPACES from its end, where the shop's are.
            name = _NAMESPACES[-1 - number] if number < len(_NAMESPACES) else f"team-{number:05d}"
            yield name, name
        else:
            namespace = rng.choice(_NAMESPACES)
            name = f"{get_application_name(namespace)}-{number:05d}-{rng.getrandbits(20):05x}"
            if namespace not in used_namespaces:
                name = get_first_object_name(namespace)
                used_namespaces.add(namespace)
            yield namespace, name


def make_key(kind: SampleKind, namespace: str, name: str) -> str:
    return "/".join(filter(None, ("/kubernetes.io", kind.key_prefix, namespace, name)))


@cache
def _make_template(kind: SampleKind, namespace: str, name_length: int) -> tuple[bytes, int]:
    """Return a value with placeholders, and the length of its filler.

    Templates are used because encoding every object would slow down the lab's start.
    """
    body = make_object(kind, namespace, _NAME_PLACEHOLDER * name_length, _UID_PLACEHOLDER * _UID_LENGTH)

    def encode_with(filler_length: int) -> bytes:
        # As in a real cluster, much of a value is managedFields, which users never see.
        managed = {
            "manager": "lab",
            "fieldsType": "FieldsV1",
            "fieldsV1": {f"f:{_FILLER_PLACEHOLDER * filler_length}": {}},
        }
        return encode_object({**body, "metadata": {**body["metadata"], "managedFields": [managed]}})

    filler_length = max(_MIN_FILLER_BYTES, kind.typical_bytes - len(encode_with(0)))
    return encode_with(filler_length), filler_length


def delete_namespace(post: Callable[[str, dict[str, Any]], dict[str, Any]]) -> int:
    """Delete ``NAMESPACE_TO_DELETE`` and everything in it, and return the number of keys. Raises OSError."""
    deleted = 0
    for kind in SAMPLE_KINDS:
        key = make_key(kind, "", NAMESPACE_TO_DELETE)
        if kind is NAMESPACE_KIND:
            key_range = {"key": encode_base64(key.encode())}
        else:
            # All keys below the namespace, because "0" follows "/".
            key_range = {
                "key": encode_base64(f"{key}/".encode()),
                "range_end": encode_base64(f"{key}0".encode()),
            }
        deleted += int(post("/v3/kv/deleterange", key_range).get("deleted", "0"))
    return deleted


def write_sample_keys(node: LabNode, count: int, cluster_version: Document) -> None:
    """Write ``count`` keys, including the ClusterVersion, through one member. Raises OSError."""
    # Custom resources are stored as JSON.
    cluster_version_entry = (CLUSTER_VERSION_KEY, json.dumps(cluster_version, separators=(",", ":")).encode())
    puts = [
        {"requestPut": {"key": encode_base64(key.encode()), "value": encode_base64(value)}}
        for key, value in (cluster_version_entry, *generate_entries(count - 1))
    ]
    batches = [
        puts[start : start + _PUTS_PER_TRANSACTION] for start in range(0, len(puts), _PUTS_PER_TRANSACTION)
    ]

    def send(own_batches: list[list[dict[str, dict[str, str]]]]) -> None:
        gateway = MemberGateway(node, 20)
        try:
            for batch in own_batches:
                gateway.post("/v3/kv/txn", {"success": batch})
        finally:
            gateway.close()

    # Each transaction waits for the disks of a quorum, so several run in parallel.
    with ThreadPoolExecutor(_WRITER_THREADS) as pool:
        futures = [pool.submit(send, batches[offset::_WRITER_THREADS]) for offset in range(_WRITER_THREADS)]
        for future in futures:
            future.result()
