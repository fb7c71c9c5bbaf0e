"""Lets a new host join as a node: its kubelet requests certificates, and waits for their approval.

A kubelet creates its Node only when it starts. A new installation that finds the Node of a former host never
becomes Ready, because OVN-Kubernetes refuses its chassis ID there.
"""

from __future__ import annotations

import time
from collections.abc import Mapping
from dataclasses import dataclass

from etcdtui.lab.hosts.certificates import Authority
from etcdtui.lab.hosts.fleet import Fleet, Host, Power
from etcdtui.lab.metadata import Document
from etcdtui.lab.object_store import NODES, Store
from etcdtui.lab.operators import csrs
from etcdtui.lab.operators import machine_config_pools as pools
from etcdtui.lab.timing import Pace


@dataclass(slots=True)
class _Asked:
    host: Host
    csr: str
    approved: float | None = None


class Joining:
    """Lets new hosts join. Its owner calls ``step`` repeatedly, and no call blocks."""

    def __init__(self, fleet: Fleet, store: Store, authority: Authority, pace: Pace) -> None:
        self._fleet, self._store, self._authority, self._pace = fleet, store, authority, pace
        self._asked: dict[str, _Asked] = {}

    def step(self) -> None:
        """Advance every kubelet that lacks a certificate by one step."""
        for host in self._fleet.hosts:
            if host.power is not Power.ON:
                continue
            if host.kubelet.consume_start() and host.registered:
                self._register(host)
            if not host.ready:
                self._step(host)

    def _register(self, host: Host) -> None:
        if self._store.find(NODES, host.node.name) is None:
            register(self._store, host.node.name)
            host.new_install = False

    def _step(self, host: Host) -> None:
        name = host.node.name
        asked = self._asked.get(name)
        if asked is None or asked.host is not host:
            if time.monotonic() - host.moment >= self._pace.boot:
                self._ask(host)
            return
        verdict = csrs.verdict(self._store, asked.csr)
        if verdict in ("Gone", "Denied") and asked.approved is None:
            del self._asked[name]
            host.mark()  # it sends a new request after another boot delay
        elif verdict == "Approved" and asked.approved is None:
            asked.approved = time.monotonic()
            pair = self._authority.issue(f"system:node:{name}", (name,), organization="system:nodes")
            csrs.issue(self._store, asked.csr, pair.certificate)
        elif asked.approved is not None and time.monotonic() - asked.approved >= self._pace.join:
            self._joined(host)

    def _ask(self, host: Host) -> None:
        signer = csrs.SERVING if host.registered else csrs.CLIENT
        self._asked[host.node.name] = _Asked(host, csrs.ask(self._store, host.node.name, signer))

    def _joined(self, host: Host) -> None:
        if host.registered:
            if host.new_install:
                return
            host.serving = True
            del self._asked[host.node.name]
        else:
            self._register(host)
            host.registered = True
            self._ask(host)
        host.mark()


def register(store: Store, name: str) -> None:
    """Create the Node object of a kubelet, if it is missing."""
    if store.find(NODES, name) is None:
        store.create(NODES, node_object(name, pools.configured(store, "master")))


def node_object(name: str, annotations: Mapping[str, str]) -> Document:
    """Build the stored part of a Node. Its status is computed on request."""
    labels = {
        "kubernetes.io/hostname": name,
        "node-role.kubernetes.io/control-plane": "",
        "node-role.kubernetes.io/master": "",
    }
    taint = {"key": "node-role.kubernetes.io/master", "effect": "NoSchedule"}
    meta = {"name": name, "labels": labels, "annotations": dict(annotations)}
    return {"metadata": meta, "spec": {"taints": [taint]}}
