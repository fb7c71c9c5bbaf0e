"""HTTP servers on the loopback, and Kubernetes clients for them."""

import http.server
import json
import select
import socket
import socketserver
import threading
from contextlib import contextmanager, suppress
from pathlib import Path

from etcdtui.remote.kubernetes.api_client import ApiClient


class QuietHandler(http.server.BaseHTTPRequestHandler):
    disable_nagle_algorithm = True

    def respond(self, status, body=b"", length=None):
        self.send_response(status)
        self.send_header("Content-Length", str(length or len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        pass


class HeaderRecorder(QuietHandler):
    """An API server that records the headers of each request."""

    def do_GET(self):
        self.server.requests.append(self.headers.items())
        self.respond(200, b'{"kind": "Version"}')


class HttpProxyHandler(QuietHandler):
    """A proxy that leads every host name to the server's ``upstream_port``, given its ``authorization``."""

    def do_CONNECT(self):
        if self.headers["Proxy-Authorization"] != self.server.authorization:
            return self.respond(407)
        self.wfile.write(b"HTTP/1.1 200 OK\r\n\r\n")
        relay(self.connection, self.server.upstream_port)

    def do_GET(self):
        if not self.path.startswith("http://"):
            return self.respond(400)
        lines = (self.requestline, *map(": ".join, self.headers.items()), "", "")
        relay(self.connection, self.server.upstream_port, "\r\n".join(lines).encode())


class SocksProxyHandler(socketserver.StreamRequestHandler):
    """A SOCKS5 proxy like ``ssh -D``. It leads every host name to the server's ``upstream_port``."""

    def handle(self):
        _, count = self.rfile.read(2)
        self.rfile.read(count)
        self.wfile.write(b"\x05\x00")
        _, _, _, kind = self.rfile.read(4)
        self.server.requests.append(self.rfile.read(self.rfile.read(1)[0] if kind == 3 else 4))
        self.rfile.read(2)
        self.wfile.write(b"\x05\x00\x00\x01" + bytes(6))
        relay(self.connection, self.server.upstream_port)


def relay(client, port, first_bytes=b""):
    with suppress(OSError), socket.create_connection(("127.0.0.1", port)) as upstream:
        upstream.sendall(first_bytes)
        other = {upstream: client, client: upstream}
        while data := (ready := select.select(list(other), [], [])[0][0]).recv(65536):
            other[ready].sendall(data)


@contextmanager
def serve(handler, tls_context=None):
    """Run a server. Handlers may record in its ``requests``, and hang until ``stopped`` is set."""
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        server.requests, server.stopped = [], threading.Event()
        server.address = f"127.0.0.1:{server.server_port}"
        if tls_context:
            server.socket = tls_context.wrap_socket(server.socket, True, do_handshake_on_connect=False)
            server.handle_error = lambda *_: None  # some tests break the handshake on purpose
        threading.Thread(target=server.serve_forever, args=(0.005,), daemon=True).start()
        try:
            yield server
        finally:
            server.stopped.set()
            server.shutdown()


def find_closed_address() -> str:
    with socket.create_server(("127.0.0.1", 0)) as server:
        return f"127.0.0.1:{server.getsockname()[1]}"


def write_kubeconfig(path: Path, cluster=None, user=None, context="x", is_current=True) -> str:
    """Write a kubeconfig, or a partial one that holds only the cluster or only the user."""
    text = {
        "current-context": context if is_current else "",
        "contexts": [{"name": context, "context": {"cluster": f"c-{context}", "user": f"u-{context}"}}],
        "clusters": [{"name": f"c-{context}", "cluster": cluster}] if cluster else None,
        "users": [{"name": f"u-{context}", "user": user}] if user else None,
    }
    path.parent.mkdir(exist_ok=True)
    path.write_text(json.dumps(text))
    return str(path)


def load_client(directory: Path, url: str, user=None, cluster=None, **options) -> ApiClient:
    path = write_kubeconfig(
        directory / "config", {"server": url, **(cluster or {})}, user or {"token": "secret"}
    )
    api = ApiClient(path, **options)
    api.load()
    return api
