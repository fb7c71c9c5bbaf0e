"""Generates sample keys like those of a real control plane, so that backups have some content."""

import base64
import json
import random
import time
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import cache
from typing import Any

from etcdtui.lab.hosts.certificates import CertificatePair
from etcdtui.lab.members import MemberGateway, encode_base64
from etcdtui.lab.metadata import Document
from etcdtui.lab.paths import LabNode
from etcdtui.lab.protobuf import encode_object
from etcdtui.lab.sample_objects import (
    DEPLOYMENT_KIND,
    KINDS_BY_NAME,
    NAMESPACE_KIND,
    REPLICA_COUNT,
    SAMPLE_KINDS,
    SampleKind,
    get_application_name,
    get_first_object_name,
    make_object,
    make_uid,
    make_workload,
)
from etcdtui.lab.timing import SETUP_TIMEOUT

_PUTS_PER_TRANSACTION = 100  # etcd allows 128 operations in a transaction
_WRITER_THREADS = 4
# Placeholders in templates. What replaces them has the same length, so the protobuf stays valid.
_NAME_PLACEHOLDER, _UID_PLACEHOLDER, _FILLER_PLACEHOLDER = "@", "#", "~"
_UID_LENGTH = 36
_MIN_FILLER_BYTES = 16
_KEYS_PER_WORKLOAD = 2 + REPLICA_COUNT  # a Deployment, its ReplicaSet and the pods
CLUSTER_VERSION_KEY = "/kubernetes.io/config.openshift.io/clusterversions/version"
NAMESPACE_TO_DELETE = "shop-production"  # by the action delete-namespace
_NAMESPACES = (
    "default", "kube-system", "openshift-apiserver", "openshift-authentication", "openshift-console",
    "openshift-dns", "openshift-etcd", "openshift-image-registry", "openshift-ingress",
    "openshift-kube-apiserver", "openshift-kube-controller-manager", "openshift-monitoring",
    "openshift-network-operator", "openshift-ovn-kubernetes", "shop-staging", "shop-production",
)  # fmt: skip


def generate_entries(count: int, seed: int = 7) -> Iterator[tuple[str, bytes]]:
    """Yield ``count`` keys with their values. The same ``seed`` always gives the same entries."""
    rng = random.Random(seed)
    remaining = count
    for kind in SAMPLE_KINDS:
        if kind is DEPLOYMENT_KIND:
            workload_count = min(round(count * kind.share), remaining // _KEYS_PER_WORKLOAD)
            remaining -= workload_count * _KEYS_PER_WORKLOAD
            yield from _generate_workloads(workload_count, rng)
        elif kind.build_body is not None:
            # Namespaces are the last kind, and take whatever is left.
            kind_count = remaining if kind is NAMESPACE_KIND else min(round(count * kind.share), remaining)
            remaining -= kind_count
            yield from _generate_from_templates(kind, kind_count, rng)


def _generate_from_templates(kind: SampleKind, count: int, rng: random.Random) -> Iterator[tuple[str, bytes]]:
    for namespace, name in _generate_names(kind, count, rng):
        value, filler_length = _make_template(kind, namespace, len(name))
        for placeholder, text in (
            (_FILLER_PLACEHOLDER, _make_filler(filler_length, rng)),
            (_UID_PLACEHOLDER, make_uid(kind.kind, namespace, name)),
            (_NAME_PLACEHOLDER, name),
        ):
            value = value.replace(placeholder.encode() * len(text), text.encode())
        key_namespace = "" if kind is NAMESPACE_KIND else namespace
        yield make_key(kind, key_namespace, name), value


def _generate_workloads(count: int, rng: random.Random) -> Iterator[tuple[str, bytes]]:
    """Yield the entries of ``count`` Deployments, each with its ReplicaSet and pods."""
    filler_lengths: dict[str, int] = {}
    for namespace, name in _generate_names(DEPLOYMENT_KIND, count, rng):
        for body in make_workload(namespace, name, rng):
            kind = KINDS_BY_NAME[body["kind"]]
            if kind.kind not in filler_lengths:
                filler_lengths[kind.kind] = _compute_filler_length(kind, body)
            value = _encode_with_filler(body, _make_filler(filler_lengths[kind.kind], rng))
            yield make_key(kind, namespace, body["metadata"]["name"]), value


def _generate_names(kind: SampleKind, count: int, rng: random.Random) -> Iterator[tuple[str, str]]:
    """Yield the namespace and name of each object.

    A Namespace counts as being in itself. The shop's namespaces and their objects come first, so that even
    a small lab has something to delete and recover.
    """
    used_namespaces: set[str] = set()
    for number in range(count):
        if kind is NAMESPACE_KIND:
            # Go through _NAMESPACES from its end, where the shop's are.
            name = _NAMESPACES[-1 - number] if number < len(_NAMESPACES) else f"team-{number:05d}"
            yield name, name
        else:
            namespace = rng.choice(_NAMESPACES) if number else NAMESPACE_TO_DELETE
            name = f"{get_application_name(namespace)}-{number:05d}-{rng.getrandbits(20):05x}"
            if namespace not in used_namespaces:
                name = get_first_object_name(namespace)
                used_namespaces.add(namespace)
            yield namespace, name


def make_signer_entry(signer: CertificatePair, namespace: str) -> tuple[str, bytes]:
    """Return the key and value of the Secret that etcd's certificates are signed with."""
    kind, name = KINDS_BY_NAME["Secret"], "etcd-signer"
    content = {"type": "kubernetes.io/tls", "data": signer.encode_secret_data()}
    return make_key(kind, namespace, name), encode_object({**make_object(kind, namespace, name), **content})


def make_key(kind: SampleKind, namespace: str, name: str) -> str:
    return "/".join(filter(None, ("/kubernetes.io", kind.key_prefix, namespace, name)))


def make_key_range(parent: str) -> Document:
    """Return the part of a request that selects all keys below ``parent``."""
    start, end = f"{parent}/", f"{parent}0"  # "0" follows "/"
    return {"key": encode_base64(start.encode()), "range_end": encode_base64(end.encode())}


@cache
def _make_template(kind: SampleKind, namespace: str, name_length: int) -> tuple[bytes, int]:
    """Return a value with placeholders, and the length of its filler.

    Templates are used because encoding every object would slow down the lab's start.
    """
    body = make_object(kind, namespace, _NAME_PLACEHOLDER * name_length, _UID_PLACEHOLDER * _UID_LENGTH)
    filler_length = _compute_filler_length(kind, body)
    return _encode_with_filler(body, _FILLER_PLACEHOLDER * filler_length), filler_length


def _make_filler(length: int, rng: random.Random) -> str:
    return base64.b64encode(rng.randbytes(length * 3 // 4 + 1))[:length].decode()


def _compute_filler_length(kind: SampleKind, body: Document) -> int:
    return max(_MIN_FILLER_BYTES, kind.typical_bytes - len(_encode_with_filler(body, "")))


def _encode_with_filler(body: Document, filler: str) -> bytes:
    # As in a real cluster, much of a value is managedFields, which users never see.
    managed = {
        "manager": "lab",
        "operation": "Update",
        "apiVersion": body["apiVersion"],
        "fieldsType": "FieldsV1",
        "fieldsV1": {f"f:{filler}": {}},
    }
    return encode_object({**body, "metadata": {**body["metadata"], "managedFields": [managed]}})


def delete_namespace(post: Callable[[str, dict[str, Any]], dict[str, Any]]) -> int:
    """Delete ``NAMESPACE_TO_DELETE`` and everything in it, and return the number of keys. Raises OSError."""
    # In one transaction, so that no controller can replace a pod in between.
    deletions = []
    for kind in SAMPLE_KINDS:
        key = make_key(kind, "", NAMESPACE_TO_DELETE)
        key_range = {"key": encode_base64(key.encode())} if kind is NAMESPACE_KIND else make_key_range(key)
        deletions.append({"requestDeleteRange": key_range})
    responses = post("/v3/kv/txn", {"success": deletions})["responses"]
    return sum(int(response["response_delete_range"].get("deleted", "0")) for response in responses)


def write_sample_keys(node: LabNode, entries: Iterable[tuple[str, bytes]], cluster_version: Document) -> None:
    """Write the entries and the ClusterVersion through one member. Raises OSError."""
    # Custom resources are stored as JSON.
    cluster_version_entry = (CLUSTER_VERSION_KEY, json.dumps(cluster_version, separators=(",", ":")).encode())
    puts = [
        {"requestPut": {"key": encode_base64(key.encode()), "value": encode_base64(value)}}
        for key, value in (cluster_version_entry, *entries)
    ]
    batches = [
        puts[start : start + _PUTS_PER_TRANSACTION] for start in range(0, len(puts), _PUTS_PER_TRANSACTION)
    ]

    def send(own_batches: list[list[dict[str, dict[str, str]]]]) -> None:
        gateway = MemberGateway(node, 20)
        try:
            for batch in own_batches:
                _put_with_retries(gateway, batch)
        finally:
            gateway.close()

    # Each transaction waits for the disks of a quorum, so several run in parallel.
    with ThreadPoolExecutor(_WRITER_THREADS) as pool:
        futures = [pool.submit(send, batches[offset::_WRITER_THREADS]) for offset in range(_WRITER_THREADS)]
        for future in futures:
            future.result()


def _put_with_retries(gateway: MemberGateway, puts: list[Document]) -> None:
    """On an overloaded machine, etcd times out or changes its leader. Repeating a put does no harm."""
    deadline = time.monotonic() + SETUP_TIMEOUT
    while True:
        try:
            gateway.post("/v3/kv/txn", {"success": puts})
            return
        except OSError:
            if time.monotonic() > deadline:
                raise
            time.sleep(0.5)
