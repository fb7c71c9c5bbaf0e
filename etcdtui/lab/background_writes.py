"""Constant small writes of a running cluster: leases that are renewed while the API server is up."""

from __future__ import annotations

import contextlib
import threading
import time
from collections.abc import Callable

from etcdtui.lab.members import Gateway, Monitor, encode
from etcdtui.lab.paths import Node, Plan

PREFIX = "/kubernetes.io/leases/renewed/"
HOLDERS = 12  # number of keys that are rewritten
INTERVAL = 0.25  # seconds between two writes
_DEADLINE = 2.0


def renew_leases(
    plan: Callable[[], Plan], monitor: Monitor, served: Callable[[], bool], stopping: threading.Event
) -> None:
    """Write through a healthy member while ``served`` reports an API server."""
    turn = 0
    gateways: dict[Node, Gateway] = {}
    while not stopping.wait(INTERVAL):
        well = [node for node in plan().nodes if monitor.healthy(node.name)]
        if not well or not served():
            continue
        turn += 1
        key = f"{PREFIX}holder-{turn % HOLDERS:02d}".encode()
        value = f"renewed {time.time():.3f} ".encode().ljust(320, b".")
        node = well[turn % len(well)]
        gateway = gateways.setdefault(node, Gateway(node, _DEADLINE))
        with contextlib.suppress(OSError):  # the next renewal replaces a failed one
            gateway.post("/v3/kv/put", {"key": encode(key), "value": encode(value)})
    for gateway in gateways.values():
        gateway.close()
