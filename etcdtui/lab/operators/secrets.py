"""The Secrets in openshift-etcd that hold etcd's certificates, as its operator maintains them."""

import base64
import hashlib
import json
from collections.abc import Sequence

from etcdtui.lab import host_files
from etcdtui.lab.hosts.certificates import CertificateAuthority, CertificatePair
from etcdtui.lab.object_store import SECRETS
from etcdtui.lab.operators.environment import Clock, ObjectStore, apply_fields
from etcdtui.lab.paths import CERTIFICATE_KINDS, LabNode
from etcdtui.lab.releases import LabRelease
from etcdtui.lab.timing import LabDelays

NAMESPACE = "openshift-etcd"
ALL_CERTS_SECRET = "etcd-all-certs"


class CertificateSecrets:
    """The ``etcd-KIND-NODE`` Secrets and their copies in ``etcd-all-certs``, which is what hosts receive."""

    def __init__(self, objects: ObjectStore, authority: CertificateAuthority) -> None:
        self._objects, self._authority = objects, authority

    @property
    def ca_bundle(self) -> bytes:
        """The CA certificates that etcd trusts, as PEM."""
        return self._authority.pem

    def list_missing(self, nodes: Sequence[LabNode]) -> list[tuple[LabNode, str]]:
        """Return each node and certificate kind that has no Secret."""
        existing = set(self._objects.list_names(SECRETS))
        return [
            (node, kind)
            for node in nodes
            for kind in CERTIFICATE_KINDS
            if _make_secret_name(kind, node) not in existing
        ]

    def issue_secret(self, node: LabNode, kind: str) -> None:
        pair = host_files.issue_etcd_certificate(node, self._authority, kind)
        self._objects.create(
            SECRETS,
            {
                "metadata": {"name": _make_secret_name(kind, node), "namespace": NAMESPACE},
                "type": "kubernetes.io/tls",
                "data": pair.encode_secret_data(),
            },
        )

    def update_all_certs(self, nodes: Sequence[LabNode]) -> None:
        """Copy the secrets of these nodes into ``etcd-all-certs``, unless one is missing."""
        data: dict[str, str] = {}
        for name in (_make_secret_name(kind, node) for node in nodes for kind in CERTIFICATE_KINDS):
            secret = self._objects.find(SECRETS, name)
            if secret is None:
                return
            data |= {f"{name}.crt": secret["data"]["tls.crt"], f"{name}.key": secret["data"]["tls.key"]}
        apply_fields(self._objects, SECRETS, ALL_CERTS_SECRET, NAMESPACE, data=data)

    def copy_all_certs(self, revision: int) -> None:
        """Leave out the keys, because nothing reads them from a revision's copy."""
        name = f"{ALL_CERTS_SECRET}-{revision}"
        apply_fields(self._objects, SECRETS, name, NAMESPACE, data={})

    def get_certificates(self, node: LabNode) -> dict[str, CertificatePair]:
        """Return the node's own certificates, by kind."""
        data = self._read_all_certs()
        certificates = {}
        for kind in CERTIFICATE_KINDS:
            name = _make_secret_name(kind, node)
            if f"{name}.crt" in data:
                certificates[kind] = CertificatePair(
                    certificate=base64.b64decode(data[f"{name}.crt"]),
                    key=base64.b64decode(data[f"{name}.key"]),
                )
        return certificates

    def get_certificate_files(self, nodes: Sequence[LabNode]) -> dict[str, CertificatePair]:
        """Return what an installer writes on every host: the certificates of all nodes, by path stem."""
        return {
            node.get_certificate_stem(kind): pair
            for node in nodes
            for kind, pair in self.get_certificates(node).items()
        }

    def summarize_all_certs(self) -> tuple[list[str], str]:
        """Return the names of the nodes in ``etcd-all-certs``, and a digest of its content."""
        data = self._read_all_certs()
        peers = (key for key in data if key.startswith("etcd-peer-") and key.endswith(".crt"))
        names = sorted(key.removeprefix("etcd-peer-").removesuffix(".crt") for key in peers)
        return names, hashlib.sha256(json.dumps(data, sort_keys=True).encode()).hexdigest()

    def _read_all_certs(self) -> dict[str, str]:
        secret = self._objects.find(SECRETS, ALL_CERTS_SECRET)
        return dict(secret.get("data") or {}) if secret else {}


class CertificateSigner:
    """Issues missing certificates.

    Source: cluster-etcd-operator, ``sync`` in ``etcdcertsignercontroller.go``, release-4.12, 4.16, 4.17 and
    5.0. Until 4.16 only the quorum guard holds it up. From 4.17 a rollout does, unless a node is new.
    """

    def __init__(
        self, certificate_secrets: CertificateSecrets, release: LabRelease, pace: LabDelays, clock: Clock
    ) -> None:
        self._certificate_secrets = certificate_secrets
        self._waits_for_rollouts = release.is_at_least("4.17")
        self._pace = pace
        self._clock = clock
        self._due_at: float | None = None

    def step(self, nodes: Sequence[LabNode], *, rollout_done: bool, is_guard_blocking: bool) -> None:
        """Issue the missing Secrets, one per signing delay.

        After the last one, update ``etcd-all-certs``, which causes a new revision.
        """
        certified_nodes, _ = self._certificate_secrets.summarize_all_certs()
        nodes_changed = certified_nodes != sorted(node.name for node in nodes)
        if self._waits_for_rollouts:
            if not rollout_done and all(node.name in certified_nodes for node in nodes):
                return
        elif is_guard_blocking:
            return
        missing = self._certificate_secrets.list_missing(nodes)
        if self._due_at is None:
            if missing or nodes_changed:
                self._due_at = self._clock() + self._pace.sign
        elif self._clock() >= self._due_at:
            if missing:
                node, kind = missing[0]
                self._certificate_secrets.issue_secret(node, kind)
                self._due_at = self._clock() + self._pace.sign
            else:
                self._certificate_secrets.update_all_certs(nodes)
                self._due_at = None


def _make_secret_name(kind: str, node: LabNode) -> str:
    return f"etcd-{kind}-{node.name}"
