"""The steady small writes of a running cluster: leases that are renewed while the API server is up."""

import contextlib
import json
import threading
from collections.abc import Callable
from datetime import UTC, datetime

from etcdtui.lab.members import LabMemberMonitor, MemberGateway, encode_base64
from etcdtui.lab.paths import LabLayout, LabNode

NAMESPACE = "renewed"
PREFIX = f"/kubernetes.io/leases/{NAMESPACE}/"
LEASE_COUNT = 12  # number of keys that are rewritten
WRITE_INTERVAL = 0.25  # seconds between two writes
_WRITE_TIMEOUT = 2.0


def renew_leases(
    get_layout: Callable[[], LabLayout],
    monitor: LabMemberMonitor,
    is_api_up: Callable[[], bool],
    stopping: threading.Event,
) -> None:
    """Renew the leases through healthy members whenever the API server is up, until ``stopping`` is set."""
    write_count = 0
    gateways: dict[LabNode, MemberGateway] = {}
    while not stopping.wait(WRITE_INTERVAL):
        healthy_nodes = [node for node in get_layout().nodes if monitor.is_healthy(node.name)]
        if not healthy_nodes or not is_api_up():
            continue
        write_count += 1
        name = f"holder-{write_count % LEASE_COUNT:02d}"
        key = f"{PREFIX}{name}".encode()
        value = _encode_lease(name)
        node = healthy_nodes[write_count % len(healthy_nodes)]
        gateway = gateways.setdefault(node, MemberGateway(node, _WRITE_TIMEOUT))
        with contextlib.suppress(OSError):  # the next renewal replaces a failed one
            gateway.post("/v3/kv/put", {"key": encode_base64(key), "value": encode_base64(value)})
    for gateway in gateways.values():
        gateway.close()


def _encode_lease(name: str) -> bytes:
    now = f"{datetime.now(UTC):%Y-%m-%dT%H:%M:%S.%fZ}"
    spec = {"holderIdentity": name, "leaseDurationSeconds": 40, "renewTime": now}
    metadata = {"name": name, "namespace": NAMESPACE}
    body = {"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": metadata, "spec": spec}
    return json.dumps(body).encode()
