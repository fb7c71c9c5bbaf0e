"""Lets a new host join as a node: its kubelet requests certificates, and waits for their approval.

A kubelet creates its Node only when it starts. A new installation that finds the Node of a former host never
becomes Ready, because OVN-Kubernetes refuses its chassis ID there.
"""

import time
from collections.abc import Mapping
from dataclasses import dataclass

from etcdtui.lab.hosts.certificates import CertificateAuthority
from etcdtui.lab.hosts.fleet import Fleet, LabHost, PowerState
from etcdtui.lab.metadata import Document
from etcdtui.lab.object_store import NODES, LabObjectStore
from etcdtui.lab.operators import machine_config_pools
from etcdtui.lab.operators.provisioning import csrs
from etcdtui.lab.timing import LabDelays


@dataclass(slots=True)
class _PendingCsr:
    host: LabHost
    csr: str
    approved_at: float | None = None


class NodeJoiner:
    """Lets new hosts join. Its owner calls ``step`` repeatedly, and no call blocks."""

    def __init__(
        self, fleet: Fleet, store: LabObjectStore, authority: CertificateAuthority, pace: LabDelays
    ) -> None:
        self._fleet, self._store, self._authority, self._pace = fleet, store, authority, pace
        self._pending: dict[str, _PendingCsr] = {}

    def step(self) -> None:
        """Advance every kubelet that lacks a certificate by one step."""
        for host in self._fleet.hosts:
            if host.power is not PowerState.ON:
                continue
            if host.kubelet.consume_start_marker() and host.registered:
                self._register_host(host)
            if not host.is_ready:
                self._advance_host(host)

    def _register_host(self, host: LabHost) -> None:
        if self._store.find(NODES, host.node.name) is None:
            register_node(self._store, host.node.name)
            host.is_new_install = False

    def _advance_host(self, host: LabHost) -> None:
        """Take a kubelet's next step: request a certificate, get it once approved, or start using it."""
        name = host.node.name
        pending = self._pending.get(name)
        if pending is None or pending.host is not host:
            if time.monotonic() - host.changed_at_monotonic >= self._pace.boot:
                self._request_certificate(host)
            return
        csr_state = csrs.get_csr_state(self._store, pending.csr)
        if csr_state in ("Gone", "Denied") and pending.approved_at is None:
            del self._pending[name]
            host.record_change()  # it sends a new request after another boot delay
        elif csr_state == "Approved" and pending.approved_at is None:
            pending.approved_at = time.monotonic()
            pair = self._authority.issue(f"system:node:{name}", (name,), organization="system:nodes")
            csrs.attach_certificate(self._store, pending.csr, pair.certificate)
        elif pending.approved_at is not None and time.monotonic() - pending.approved_at >= self._pace.join:
            self._accept_certificate(host)

    def _request_certificate(self, host: LabHost) -> None:
        signer = csrs.SERVING_SIGNER if host.registered else csrs.CLIENT_SIGNER
        self._pending[host.node.name] = _PendingCsr(
            host, csrs.create_csr(self._store, host.node.name, signer)
        )

    def _accept_certificate(self, host: LabHost) -> None:
        """Start using an issued certificate.

        With the client certificate, which comes first, the kubelet registers and requests its serving
        certificate.
        """
        if host.registered:
            if host.is_new_install:
                return  # it found the Node of a former host, so it never becomes Ready
            host.serving = True
            del self._pending[host.node.name]
        else:
            self._register_host(host)
            host.registered = True
            self._request_certificate(host)
        host.record_change()


def register_node(store: LabObjectStore, name: str) -> None:
    """Create the Node object of a kubelet, if it is missing."""
    if store.find(NODES, name) is None:
        store.create(
            NODES, build_node_object(name, machine_config_pools.get_up_to_date_annotations(store, "master"))
        )


def build_node_object(name: str, annotations: Mapping[str, str]) -> Document:
    """Build the stored part of a Node. Its status is computed on request."""
    labels = {
        "kubernetes.io/hostname": name,
        "node-role.kubernetes.io/control-plane": "",
        "node-role.kubernetes.io/master": "",
    }
    taint = {"key": "node-role.kubernetes.io/master", "effect": "NoSchedule"}
    meta = {"name": name, "labels": labels, "annotations": dict(annotations)}
    return {"metadata": meta, "spec": {"taints": [taint]}}
