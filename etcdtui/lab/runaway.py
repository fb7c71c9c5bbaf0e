"""A runaway controller that rewrites a few objects in its namespace in an endless loop."""

import contextlib
import json
import os
import threading
import time
import uuid
from datetime import UTC, datetime

from etcdtui.lab.members import MemberGateway, encode_base64
from etcdtui.lab.paths import LOOPBACK, LabNode

NAMESPACE = "shop-staging"
ACCOUNT = f"system:serviceaccount:{NAMESPACE}:price-sync"
AUDIT_LOG = "/var/log/kube-apiserver/audit.log"
CONFIG_MAP_COUNT = 4
WRITES_PER_SECOND = 200  # of all workers together
# A worker waits for each response, and on a busy machine a write takes up to 200 ms. With only a few workers,
# the rate would then drop below what counts as a loop.
WORKER_COUNT = 32
WRITE_INTERVAL = WORKER_COUNT / WRITES_PER_SECOND  # seconds between two writes of one worker
VALUE_BYTES = 4096
_REVISIONS_PER_COMPACTION = 10_000  # together with log rotation, this limits the disk space that a lab uses
_MAX_AUDIT_LOG_BYTES = 32 << 20


class RunawayController:
    """Writes through the etcd member and the API server of one host, until it is stopped."""

    def __init__(self, node: LabNode) -> None:
        self._node = node
        self._stop_requested = threading.Event()
        self._audit_log = node.local_path(AUDIT_LOG)
        self._audit_log_lock = threading.Lock()
        self._audit_log.parent.mkdir(exist_ok=True)
        self._workers = [
            threading.Thread(target=self._rewrite_loop, args=(number,), daemon=True)
            for number in range(WORKER_COUNT)
        ]
        for worker in self._workers:
            worker.start()

    def stop(self) -> None:
        self._stop_requested.set()
        for worker in self._workers:
            worker.join()

    def _rewrite_loop(self, worker_number: int) -> None:
        """Rewrite one of the ConfigMaps with random data until stopped, log each write, and compact."""
        name = f"prices-{worker_number % CONFIG_MAP_COUNT}"
        key = encode_base64(f"/kubernetes.io/configmaps/{NAMESPACE}/{name}".encode())
        started_at = time.time() - worker_number / WRITES_PER_SECOND  # spreads the workers over the interval
        with contextlib.closing(MemberGateway(self._node, 2.0)) as gateway:
            # Wait for the rest of the interval since the last write started.
            while not self._stop_requested.wait(
                min(WRITE_INTERVAL, started_at + WRITE_INTERVAL - time.time())
            ):
                started_at = time.time()
                with contextlib.suppress(OSError):  # it just tries again
                    request = {"key": key, "value": encode_base64(b"k8s\x00" + os.urandom(VALUE_BYTES))}
                    revision = int(gateway.post("/v3/kv/put", request)["header"]["revision"])
                    self._write_audit_event(name, started_at)
                    if revision % _REVISIONS_PER_COMPACTION == 0:
                        gateway.post("/v3/kv/compaction", {"revision": revision})

    def _write_audit_event(self, name: str, started_at: float) -> None:
        """Append an update of the ConfigMap to the host's audit log, and rotate the log when it is full."""
        event = {
            "kind": "Event",
            "apiVersion": "audit.k8s.io/v1",
            "level": "Metadata",
            "auditID": str(uuid.uuid4()),
            "stage": "ResponseComplete",
            "requestURI": f"/api/v1/namespaces/{NAMESPACE}/configmaps/{name}",
            "verb": "update",
            "user": {"username": ACCOUNT, "groups": ["system:serviceaccounts", "system:authenticated"]},
            "sourceIPs": [LOOPBACK],
            "userAgent": "price-sync/v0.0.0 (linux/amd64) kubernetes/$Format",
            "objectRef": {"resource": "configmaps", "namespace": NAMESPACE, "name": name, "apiVersion": "v1"},
            "responseStatus": {"metadata": {}, "code": 200},
            "requestReceivedTimestamp": _format_time(started_at),
            "stageTimestamp": _format_time(time.time()),
        }
        with self._audit_log_lock, self._audit_log.open("a", encoding="utf-8") as log:
            log.write(json.dumps(event, separators=(",", ":")) + "\n")
            if log.tell() > _MAX_AUDIT_LOG_BYTES:
                self._audit_log.replace(self._audit_log.with_name("audit-before.log"))


def _format_time(seconds: float) -> str:
    return datetime.fromtimestamp(seconds, UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
