"""The steady small writes of a running cluster: leases that are renewed while the API server is up."""

from __future__ import annotations

import contextlib
import json
import threading
from collections.abc import Callable
from datetime import UTC, datetime

from etcdtui.lab.members import Gateway, Monitor, encode
from etcdtui.lab.paths import Node, Plan

NAMESPACE = "renewed"
PREFIX = f"/kubernetes.io/leases/{NAMESPACE}/"
HOLDERS = 12  # number of keys that are rewritten
INTERVAL = 0.25  # seconds between two writes
_DEADLINE = 2.0


def renew_leases(
    plan: Callable[[], Plan], monitor: Monitor, served: Callable[[], bool], stopping: threading.Event
) -> None:
    """Renew the leases through healthy members whenever the API server is up, until ``stopping`` is set."""
    turn = 0
    gateways: dict[Node, Gateway] = {}
    while not stopping.wait(INTERVAL):
        well = [node for node in plan().nodes if monitor.healthy(node.name)]
        if not well or not served():
            continue
        turn += 1
        name = f"holder-{turn % HOLDERS:02d}"
        key, value = f"{PREFIX}{name}".encode(), _encode_lease(name)
        node = well[turn % len(well)]
        gateway = gateways.setdefault(node, Gateway(node, _DEADLINE))
        with contextlib.suppress(OSError):  # the next renewal replaces a failed one
            gateway.post("/v3/kv/put", {"key": encode(key), "value": encode(value)})
    for gateway in gateways.values():
        gateway.close()


def _encode_lease(name: str) -> bytes:
    now = f"{datetime.now(UTC):%Y-%m-%dT%H:%M:%S.%fZ}"
    spec = {"holderIdentity": name, "leaseDurationSeconds": 40, "renewTime": now}
    metadata = {"name": name, "namespace": NAMESPACE}
    body = {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": metadata, "spec": spec}
    return json.dumps(body).encode()
