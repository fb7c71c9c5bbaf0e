"""The Secrets in openshift-etcd that hold etcd's certificates, as its operator maintains them."""

from __future__ import annotations

import base64
import hashlib
import json
from collections.abc import Sequence

from etcdtui.lab import tree
from etcdtui.lab.hosts.certificates import Authority, Pair
from etcdtui.lab.object_store import SECRETS
from etcdtui.lab.operators.environment import Clock, ObjectStore, apply_fields
from etcdtui.lab.paths import KINDS, Node
from etcdtui.lab.timing import Pace

NAMESPACE = "openshift-etcd"
ALL_CERTIFICATES = "etcd-all-certs"


class Keyring:
    """The ``etcd-KIND-NODE`` Secrets and their copies in ``etcd-all-certs``, which is what hosts receive."""

    def __init__(self, objects: ObjectStore, authority: Authority) -> None:
        self._objects, self._authority = objects, authority

    @property
    def bundle(self) -> bytes:
        """The CA certificates that etcd trusts, as PEM."""
        return self._authority.pem

    def list_missing(self, nodes: Sequence[Node]) -> list[tuple[Node, str]]:
        """Return each node and certificate kind that has no Secret."""
        known = set(self._objects.names(SECRETS))
        return [(node, kind) for node in nodes for kind in KINDS if _name(kind, node) not in known]

    def issue(self, node: Node, kind: str) -> None:
        pair = tree.issue(node, self._authority, kind)
        data = {"tls.crt": pair.certificate, "tls.key": pair.key}
        self._objects.create(
            SECRETS,
            {
                "metadata": {"name": _name(kind, node), "namespace": NAMESPACE},
                "type": "kubernetes.io/tls",
                "data": {key: base64.b64encode(value).decode() for key, value in data.items()},
            },
        )

    def collect(self, nodes: Sequence[Node]) -> None:
        """Copy the secrets of these nodes into ``etcd-all-certs``, unless one is missing."""
        data: dict[str, str] = {}
        for name in (_name(kind, node) for node in nodes for kind in KINDS):
            secret = self._objects.find(SECRETS, name)
            if secret is None:
                return
            data |= {f"{name}.crt": secret["data"]["tls.crt"], f"{name}.key": secret["data"]["tls.key"]}
        apply_fields(self._objects, SECRETS, ALL_CERTIFICATES, NAMESPACE, data=data)

    def pairs(self, node: Node) -> dict[str, Pair]:
        """Return the certificates that an installer writes on the node, by kind."""
        data = self._read_collected()
        return {
            kind: Pair(*(base64.b64decode(data[f"{_name(kind, node)}.{part}"]) for part in ("crt", "key")))
            for kind in KINDS
            if f"{_name(kind, node)}.crt" in data
        }

    def describe_collected(self) -> tuple[list[str], str]:
        """Return the names of the nodes in ``etcd-all-certs``, and a digest of its content."""
        data = self._read_collected()
        peers = (key for key in data if key.startswith("etcd-peer-") and key.endswith(".crt"))
        names = sorted(key.removeprefix("etcd-peer-").removesuffix(".crt") for key in peers)
        return names, hashlib.sha256(json.dumps(data, sort_keys=True).encode()).hexdigest()

    def _read_collected(self) -> dict[str, str]:
        secret = self._objects.find(SECRETS, ALL_CERTIFICATES)
        return dict(secret.get("data") or {}) if secret else {}


class CertificateSigner:
    """Issues missing certificates. During a rollout it does so only if a node was added or removed."""

    def __init__(self, keyring: Keyring, pace: Pace, clock: Clock) -> None:
        self._keyring, self._pace, self._clock = keyring, pace, clock
        self._due: float | None = None

    def step(self, nodes: Sequence[Node], *, rollout_done: bool) -> None:
        """Issue one Secret at a time.

        After the last one, update ``etcd-all-certs``, which causes a new revision.
        """
        collected_nodes, _ = self._keyring.describe_collected()
        nodes_changed = collected_nodes != sorted(node.name for node in nodes)
        if not nodes_changed and not rollout_done:
            return
        missing = self._keyring.list_missing(nodes)
        if self._due is None:
            if missing or nodes_changed:
                self._due = self._clock() + self._pace.sign
        elif self._clock() >= self._due:
            if missing:
                self._keyring.issue(*missing[0])
                self._due = self._clock() + self._pace.sign
            else:
                self._keyring.collect(nodes)
                self._due = None


def _name(kind: str, node: Node) -> str:
    return f"etcd-{kind}-{node.name}"
