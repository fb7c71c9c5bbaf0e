"""An admission webhook on the loopback that stops a client at an exact request."""

import base64
import json
import ssl
import threading
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from etcdtui.lab.hosts.certificates import CertificateAuthority
from etcdtui.lab.paths import LOOPBACK
from tests.rig.recovery.manifests import make_config_map, make_webhook_configuration
from tests.rig.recovery.project import POLL_INTERVAL
from tests.support.waiting import poll_until


class _ReviewHandler(BaseHTTPRequestHandler):
    def do_POST(self):
        review = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        request, server = review.pop("request"), self.server
        server.called.set()
        allowed = request["dryRun"] or server.released.is_set()
        if not allowed:
            server.held.set()
            server.released.wait()
        body = json.dumps({**review, "response": {"uid": request["uid"], "allowed": allowed}}).encode()
        self.send_response(200)
        self.send_header("Content-Type", "application/json")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *args):
        pass


class _WebhookServer(ThreadingHTTPServer):
    def __init__(self, authority, directory):
        super().__init__((LOOPBACK, 0), _ReviewHandler)
        self.called, self.held, self.released = (threading.Event() for _ in range(3))
        files = (directory / "webhook.crt", directory / "webhook.key")
        authority.issue("webhook", (LOOPBACK,)).write(*files)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(*files)
        self.socket = context.wrap_socket(self.socket, server_side=True)

    def handle_error(self, request, client_address):
        """The API server hangs up when its client is killed."""


@contextmanager
def hold_requests(project, operation, resource, directory):
    """Hold such requests until the block ends, and then refuse them. Yield an event for their arrival.

    Dry runs pass, and so does every request after the block.
    """
    authority = CertificateAuthority("webhook")
    with _WebhookServer(authority, directory) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        client = {
            "url": f"https://{LOOPBACK}:{server.server_port}",
            "caBundle": base64.b64encode(authority.pem).decode(),
        }
        configuration = make_webhook_configuration(project.name, project.name, client, operation, resource)
        # The API server learns of a webhook a moment later. A rule for dry runs of ConfigMaps shows when.
        rules = configuration["webhooks"][0]["rules"]
        rules.append({**rules[0], "operations": ["CREATE"], "resources": ["configmaps"]})

        def is_called():
            project.try_to_create(make_config_map("probe"))
            return server.called.is_set()

        def is_removed():
            server.called.clear()
            return not is_called()

        project.apply(configuration)
        try:
            poll_until(is_called, interval=POLL_INTERVAL)
            yield server.held
        finally:
            server.released.set()
            project.kubectl("delete", "validatingwebhookconfiguration", project.name)
            poll_until(is_removed, interval=POLL_INTERVAL)
            server.shutdown()
