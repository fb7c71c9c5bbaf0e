"""A runaway controller that rewrites a few objects in its namespace in an endless loop."""

from __future__ import annotations

import contextlib
import json
import os
import threading
import time
import uuid
from datetime import UTC, datetime

from etcdtui.lab.members import Gateway, encode
from etcdtui.lab.paths import LOOPBACK, Node

NAMESPACE = "shop-staging"
ACCOUNT = f"system:serviceaccount:{NAMESPACE}:price-sync"
AUDIT_LOG = "/var/log/kube-apiserver/audit.log"
WORKERS = 4
INTERVAL = 0.02  # seconds between two writes of one worker
SIZE = 4096
_COMPACTION = 10_000  # together with log rotation, this limits the disk space that a lab uses
_ROTATION = 32 << 20


class Runaway:
    """Writes through the etcd member and the API server of one host, until it is stopped."""

    def __init__(self, node: Node) -> None:
        self._node = node
        self._ended = threading.Event()
        self._log = node.at(AUDIT_LOG)
        self._log.parent.mkdir(exist_ok=True)
        self._workers = [
            threading.Thread(target=self._rewrite, args=(f"prices-{number}",), daemon=True)
            for number in range(WORKERS)
        ]
        for worker in self._workers:
            worker.start()

    def end(self) -> None:
        self._ended.set()
        for worker in self._workers:
            worker.join()

    def _rewrite(self, name: str) -> None:
        key = encode(f"/kubernetes.io/configmaps/{NAMESPACE}/{name}".encode())
        began = time.time()
        with contextlib.closing(Gateway(self._node, 2.0)) as gateway:
            while not self._ended.wait(min(INTERVAL, began + INTERVAL - time.time())):
                began = time.time()
                with contextlib.suppress(OSError):  # it just tries again
                    put = {"key": key, "value": encode(b"k8s\x00" + os.urandom(SIZE))}
                    revision = int(gateway.post("/v3/kv/put", put)["header"]["revision"])
                    self._audit(name, began)
                    if revision % _COMPACTION == 0:
                        gateway.post("/v3/kv/compaction", {"revision": revision})

    def _audit(self, name: str, began: float) -> None:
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
            "requestReceivedTimestamp": _format_time(began),
            "stageTimestamp": _format_time(time.time()),
        }
        with self._log.open("a", encoding="utf-8") as log:
            log.write(json.dumps(event, separators=(",", ":")) + "\n")
            if log.tell() > _ROTATION:
                self._log.replace(self._log.with_name("audit-before.log"))


def _format_time(seconds: float) -> str:
    return datetime.fromtimestamp(seconds, UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
