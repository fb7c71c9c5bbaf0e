"""Servers for tests of stores, with their own certificate on free ports: nginx with
PUT, a simulated Nexus, and moto's S3."""

import base64
import hashlib
import json
import os
import shutil
import socket
import ssl
import subprocess
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

from etcdtui.local_files import BLOCK_BYTES
from tests.support.ports import find_free_port
from tests.support.waiting import poll_until

NGINX = shutil.which("nginx", path="/usr/sbin:" + os.environ.get("PATH", ""))
LOGIN = ("backup", "s3cret: ü")

NGINX_CONFIG = """
daemon off; master_process off; pid {directory}/pid; error_log {directory}/error.log; events {{}}
http {{
  access_log {directory}/access.log; client_body_temp_path {directory}/body; client_max_body_size 8m;
  proxy_temp_path {directory}/p; fastcgi_temp_path {directory}/f; uwsgi_temp_path {directory}/u;
  scgi_temp_path {directory}/s;
  server {{
    listen 127.0.0.1:{port} ssl; ssl_certificate {tls}/crt; ssl_certificate_key {tls}/key;
    auth_basic etcd; auth_basic_user_file {directory}/users;
    location /repository/etcd/ {{ root {directory}/data; dav_methods PUT DELETE; create_full_put_path on; }}
    location /repository/closed/ {{ return 403; }}
    location / {{ return 404; }}
  }}
}}
"""


def make_certificate(directory: Path) -> Path:
    """Create ``crt`` and ``key`` for 127.0.0.1 in ``directory``, self-signed."""
    args = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=store"
    names = [
        "-addext",
        "subjectAltName=IP:127.0.0.1",
        "-keyout",
        directory / "key",
        "-out",
        directory / "crt",
    ]
    subprocess.run(["openssl", *args.split(), *names], check=True, capture_output=True)
    return directory


def is_listening(port: int) -> bool:
    with socket.socket() as sock:
        return sock.connect_ex(("127.0.0.1", port)) == 0


@contextmanager
def serve_nginx(directory: Path, certificate: Path) -> Iterator[tuple[Path, str]]:
    """Run nginx with its files in ``directory``; returns that and the address of
    its repository, which requires LOGIN."""
    assert NGINX
    port = find_free_port()
    (directory / "data/repository/etcd").mkdir(parents=True)
    password_hash = subprocess.run(
        ["openssl", "passwd", "-apr1", "-stdin"], input=LOGIN[1].encode(), check=True, capture_output=True
    )
    (directory / "users").write_text(f"{LOGIN[0]}:{password_hash.stdout.decode()}")
    (directory / "conf").write_text(NGINX_CONFIG.format(directory=directory, port=port, tls=certificate))
    process = subprocess.Popen([NGINX, "-c", directory / "conf", "-e", directory / "error.log"])
    try:
        poll_until(lambda: is_listening(port) or process.poll() is not None)
        assert process.poll() is None, (directory / "error.log").read_text()
        yield directory, f"https://127.0.0.1:{port}/repository/etcd/"
    finally:
        process.kill()
        process.wait()


class FakeNexus(BaseHTTPRequestHandler):
    """A raw repository with two requests of the REST API, and faults on request."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    objects: dict[str, bytes]
    faults: dict[str, object]
    stopping: threading.Event  # ends every stall
    size: int = 0  # wrong size reported with the fault "lie"

    def log_message(self, *_: object) -> None:
        pass

    def respond(self, status: int, body: bytes = b"", reason: str | None = None, **headers: str) -> None:
        self.send_response(status, reason)
        for name, value in headers.items():
            self.send_header(name.replace("_", "-"), value)
        if "Content_Length" not in headers:
            self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(body)

    @property
    def key(self) -> str:
        return urlsplit(self.path).path.removeprefix("/nexus/repository/etcd/")

    def check_login(self) -> bool:
        expected = "Basic " + base64.b64encode(":".join(LOGIN).encode()).decode()
        if self.headers.get("Authorization") == expected:
            return True
        self.close_connection = True
        self.respond(401, WWW_Authenticate="BASIC")
        return False

    def do_PUT(self) -> None:
        if not self.check_login():
            return
        if "stall" in self.faults:
            self.stopping.wait()
        if "close" in self.faults:
            self.rfile.read(BLOCK_BYTES)
            self.close_connection = True  # else the rest of the body is read as the next request
            return
        length = int(self.headers["Content-Length"])
        content = self.rfile.read(length)
        if len(content) < length:  # the client gave up
            self.close_connection = True
            return
        if status := self.faults.get("status"):
            self.respond(
                int(str(status)), b"<html>no</html>", reason=str(self.faults.get("reason", "")) or None
            )
            return
        self.objects[self.key] = b"lie" if "lie" in self.faults else content
        self.respond(201)

    def do_HEAD(self) -> None:
        if not self.check_login():
            return
        if self.key in self.objects:
            return self.respond(200, Content_Length=str(self.get_reported_size(self.key)))
        self.respond(404)

    def get_reported_size(self, key: str) -> int:
        return self.size if "lie" in self.faults else len(self.objects[key])

    def do_GET(self) -> None:
        if not self.check_login():
            return
        parts = urlsplit(self.path)
        query = parse_qs(parts.query)
        if parts.path == "/nexus/service/rest/v1/search/assets":
            self.faults["searches"] = int(str(self.faults.get("searches", 0))) + 1
            late = int(str(self.faults.get("late", 0)))
            names = [k for k in self.objects if query["q"][0] in k]
            names = [] if int(str(self.faults["searches"])) <= late else names
            return self.send_page(names, None)
        if parts.path == "/nexus/service/rest/v1/assets":
            names, start = sorted(self.objects), int(query.get("continuationToken", ["0"])[0])
            return self.send_page(
                names[start : start + 2], str(start + 2) if len(names) > start + 2 else None
            )
        if self.key in self.objects:
            return self.send_object(self.objects[self.key])
        self.respond(404)

    def send_object(self, content: bytes) -> None:
        """Send an object, or the requested range with "ranges".

        "cut": ends after that many bytes, once. "hang": stalls there. "garble": sends other bytes.
        """
        offset = int(self.headers.get("Range", "bytes=0-")[6:-1]) if "ranges" in self.faults else 0
        self.faults.setdefault("range headers", []).append(self.headers.get("Range"))  # type: ignore[attr-defined]
        rest = bytes(len(content) - offset) if "garble" in self.faults else content[offset:]
        part = {"Content_Range": f"bytes {offset}-{len(content) - 1}/{len(content)}"} if offset else {}
        cut = self.faults.pop("cut", None)
        if cut is None:
            return self.respond(206 if offset else 200, rest, **part)
        self.close_connection = True
        self.send_response(206 if offset else 200)
        for name, value in part.items():
            self.send_header(name.replace("_", "-"), value)
        self.send_header("Content-Length", str(len(rest)))
        self.end_headers()
        self.wfile.write(rest[: int(str(cut))])
        self.wfile.flush()
        if "hang" in self.faults:
            self.stopping.wait()
        self.connection.close()

    def send_page(self, names: list[str], token: str | None) -> None:
        items = [
            {
                "path": "/" + name,  # versions differ in the leading slash
                "fileSize": len(self.objects[name]),
                "lastModified": "2026-11-23T02:00:00.000+00:00",
                "checksum": {"sha256": hashlib.sha256(self.objects[name]).hexdigest(), "md5": "0"},
            }
            for name in names
        ]
        self.respond(200, json.dumps({"items": items, "continuationToken": token}).encode())

    def do_DELETE(self) -> None:
        if self.check_login():
            self.respond(204 if self.objects.pop(self.key, None) is not None else 404)


class QuietServer(ThreadingHTTPServer):
    daemon_threads = False

    def handle_error(self, *_: object) -> None:
        pass


@contextmanager
def serve_nexus(certificate: Path) -> Iterator[tuple[str, type[FakeNexus]]]:
    """Run an empty repository; returns its address and its handler with objects and faults."""
    handler = type(
        "Handler", (FakeNexus,), {"objects": {}, "faults": {}, "stopping": threading.Event(), "timeout": 5}
    )
    server = QuietServer(("127.0.0.1", 0), handler)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate / "crt", certificate / "key")
    server.socket = context.wrap_socket(server.socket, server_side=True)
    thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.02})
    thread.start()
    try:
        yield f"https://127.0.0.1:{server.server_port}/nexus/repository/etcd", handler
    finally:
        handler.stopping.set()
        server.shutdown()
        server.server_close()
        thread.join()


class FaultInjector:
    """A WSGI app in front of moto that records requests, and answers by itself where ``faults`` applies."""

    def __init__(self):
        from moto import server as moto_server  # slow to import, and each worker collects all tests

        self.app = moto_server.DomainDispatcherApplication(moto_server.create_backend_app)
        self.faults: dict[str, object] = {}
        self.requests: list[tuple[str, str, dict[str, str]]] = []

    def __call__(self, environ, start_response):
        query, method = environ.get("QUERY_STRING", ""), environ["REQUEST_METHOD"]
        self.requests.append((method, query, dict(environ)))
        if fault := self.faults.get(method):
            status, code = fault
            body = f"<Error><Code>{code}</Code><Message>no more</Message></Error>"
            if not code:
                body = "<html><p>not here</p></html>"
            environ["wsgi.input"].read(int(environ.get("CONTENT_LENGTH") or 0))
            start_response(f"{status} Said", [("Content-Type", "application/xml")])
            return [body.encode()]
        if "lie" in self.faults and method == "GET" and "list-type" not in query:
            content = b"x" + b"".join(self.app(environ, lambda *_: None))[1:]
            start_response("200 OK", [("Content-Length", str(len(content)))])
            return [content]
        if "claim" in self.faults and method == "HEAD":
            claim = str(self.faults["claim"])

            def start_with_claimed_digest(status, headers, *rest):
                other_headers = [(name, value) for name, value in headers if "checksum" not in name.lower()]
                return start_response(status, [*other_headers, ("x-amz-checksum-sha256", claim)], *rest)

            return self.app(environ, start_with_claimed_digest)
        if "unconditional" in self.faults and environ.get("HTTP_IF_NONE_MATCH"):
            environ["wsgi.input"].read(int(environ.get("CONTENT_LENGTH") or 0))
            start_response("501 Not Implemented", [])
            return [b"<Error><Code>NotImplemented</Code></Error>"]
        return self.app(environ, start_response)


@contextmanager
def serve_moto(context=None):
    from werkzeug import serving

    class NoDelayHandler(serving.WSGIRequestHandler):
        disable_nagle_algorithm = True

    injector = FaultInjector()
    server = serving.make_server(
        "127.0.0.1", 0, injector, True, request_handler=NoDelayHandler, ssl_context=context
    )
    thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.02})
    thread.start()
    try:
        yield injector, f"{'https' if context else 'http'}://127.0.0.1:{server.port}"
    finally:
        server.shutdown()
        server.server_close()
        thread.join()
