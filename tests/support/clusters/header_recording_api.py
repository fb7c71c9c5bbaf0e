"""A local HTTP server for tests of which credentials are sent to the Kubernetes API."""

from __future__ import annotations

import http.server


class FakeApiServer:
    """A plain HTTP API server that records the headers of each request."""

    def __init__(self) -> None:
        self.request_headers: list[list[tuple[str, str]]] = []
        outer = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                outer.request_headers.append(self.headers.items())
                body = b'{"kind": "Version"}'
                self.send_response(200)
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

            def log_message(self, *_):
                pass

        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.port = self.server.server_address[1]
