"""A registry that serves the rig's one image. It is down unless a test runs it."""

import hashlib
import json
import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from tests.rig.layout import BALANCER, REGISTRY_PORT, UP

MANIFEST_TYPE = "application/vnd.oci.image.manifest.v1+json"


def _compute_digest(data):
    return f"sha256:{hashlib.sha256(data).hexdigest()}"


def _describe_blob(kind, data):
    return {
        "mediaType": f"application/vnd.oci.image.{kind}",
        "digest": _compute_digest(data),
        "size": len(data),
    }


@contextmanager
def run_registry():
    config, *layers = ((UP / "image" / name).read_bytes() for name in ("config", "debian", "etcd"))
    blobs = {_compute_digest(data): data for data in (config, *layers)}
    manifest = {
        "schemaVersion": 2,
        "mediaType": MANIFEST_TYPE,
        "config": _describe_blob("config.v1+json", config),
        "layers": [_describe_blob("layer.v1.tar", layer) for layer in layers],
    }

    class Handler(BaseHTTPRequestHandler):
        def do_HEAD(self):
            blob = blobs.get(self.path.partition("?")[0].rpartition("/")[2])
            body = blob or json.dumps(manifest).encode()
            self.send_response(200)
            self.send_header("Content-Type", "application/octet-stream" if blob else MANIFEST_TYPE)
            self.send_header("Content-Length", str(len(body)))
            self.send_header("Docker-Content-Digest", _compute_digest(body))
            self.end_headers()
            return body

        def do_GET(self):
            self.wfile.write(self.do_HEAD())

    with ThreadingHTTPServer((BALANCER, REGISTRY_PORT), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield
        finally:
            server.shutdown()
