"""Generates sample keys like those of a control plane, as content for backups."""

from __future__ import annotations

import base64
import json
import random
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from etcdtui.lab.members import Gateway, encode
from etcdtui.lab.metadata import Document
from etcdtui.lab.paths import Node

_BATCH = 100  # etcd allows 128 operations in a transaction
_WRITERS = 4
_KINDS = (
    # prefix, share of all keys, usual size of a value
    ("events", 0.30, 700),
    ("pods/{ns}", 0.18, 2600),
    ("secrets/{ns}", 0.14, 1800),
    ("configmaps/{ns}", 0.12, 1200),
    ("deployments/{ns}", 0.06, 1900),
    ("replicasets/{ns}", 0.08, 1600),
    ("leases/{ns}", 0.05, 320),
    ("services/specs/{ns}", 0.05, 900),
    ("namespaces", 0.02, 400),
)
CLUSTER_VERSION = "/kubernetes.io/config.openshift.io/clusterversions/version"
VICTIM = "shop-production"  # namespace deleted by delete-namespace
_NAMESPACES = (
    "default", "kube-system", "openshift-apiserver", "openshift-authentication", "openshift-console",
    "openshift-dns", "openshift-etcd", "openshift-image-registry", "openshift-ingress",
    "openshift-kube-apiserver", "openshift-kube-controller-manager", "openshift-monitoring",
    "openshift-network-operator", "openshift-ovn-kubernetes", "shop-production", "shop-staging",
)  # fmt: skip


def entries(count: int, seed: int = 7) -> Iterator[tuple[str, bytes]]:
    """``count`` keys and values, constant for a ``seed``."""
    pick = random.Random(seed)
    made = 0
    for position, (prefix, share, size) in enumerate(_KINDS):
        last = position == len(_KINDS) - 1
        for number in range(count - made if last else round(count * share)):
            folder = prefix.format(ns=pick.choice(_NAMESPACES))
            name = f"{folder.split('/')[0]}-{number:05d}-{pick.getrandbits(20):05x}"
            # The API server stores protobuf after this prefix; the rest has the entropy of base64.
            filling = base64.b64encode(pick.randbytes(max(60, int(pick.gauss(size, size / 4) * 0.75))))
            yield f"/kubernetes.io/{folder}/{name}", b"k8s\x00" + filling
            made += 1
            if made == count:
                return


def delete_namespace(post: Callable[[str, dict[str, Any]], dict[str, Any]]) -> int:
    """Delete all keys in ``VICTIM`` through a member; returns their number. Raises OSError."""
    deleted = 0
    for kind, _, _ in _KINDS:
        if "{ns}" in kind:
            folder = f"/kubernetes.io/{kind.format(ns=VICTIM)}"
            # "0" follows "/".
            span = {"key": encode(f"{folder}/".encode()), "range_end": encode(f"{folder}0".encode())}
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
