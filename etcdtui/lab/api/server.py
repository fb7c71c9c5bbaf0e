"""The lab's Kubernetes API: HTTPS with bearer tokens, and the objects that etcdtui reads and writes."""

from __future__ import annotations

import contextlib
import http.server
import json
import select
import socket
import ssl
import threading
from collections.abc import Callable, Iterator, Mapping
from http import HTTPStatus
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs, urlsplit

from etcdtui.lab import paths as places
from etcdtui.lab.api import (
    admission,
    audit,
    configmaps,
    exec_session,
    exec_target,
    rights,
    samples,
    watches,
    websocket,
    writes,
)
from etcdtui.lab.api.configmaps import Asked
from etcdtui.lab.api.objects import LabObjects
from etcdtui.lab.api.resources import BY_PATH, Resource
from etcdtui.lab.api.rights import Account
from etcdtui.lab.api.selectors import selected
from etcdtui.lab.api.watches import Watches
from etcdtui.lab.metadata import Document
from etcdtui.lab.object_store import CONFIG_MAPS, ApiRefusal, bad_request, no_such_path, not_allowed
from etcdtui.lab.releases import LabRelease

# Seconds that the API waits for etcd before it reports an error.
PATIENCE = 3.0
# Seconds without traffic after which an exec ends, as in the kubelet. Load balancers have shorter limits.
IDLE = 4 * 3600.0
_BODY = 3 * 1024 * 1024  # the same as in the real server


class ApiServer:
    """Serves the lab's objects on one port. It can be stopped and started again."""

    def __init__(self, world: LabObjects, port: int, token: str, certificate: Path, key: Path) -> None:
        self.world = world
        self._address = (places.LOOPBACK, port)
        self.token = token
        self.forbidden: frozenset[str] = frozenset()  # resources that the token's user may not read
        self.idle = IDLE
        self.watches = Watches(world)
        self._context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self._context.load_cert_chain(certificate, key)
        self._server: _Server | None = None
        self._lock = threading.Lock()

    def account(self, authorization: str) -> Account:
        """Return the account for a request's Authorization header. Raises ApiRefusal for an unknown token."""
        scheme, _, token = authorization.partition(" ")
        if scheme == "Bearer" and token == self.token:
            return Account("admin", denied=frozenset(self.world.pods.denied))
        found = rights.account(self.world.plan.directory, token)
        if found is None:
            raise ApiRefusal(HTTPStatus.UNAUTHORIZED, "Unauthorized", "Unauthorized")
        return found

    @property
    def up(self) -> bool:
        return self._server is not None

    def start(self) -> None:
        """Start listening, unless the server is already running."""
        with self._lock:
            if self._server is None:
                self.watches.begin()
                self._server = _Server(self._address, self, self._context)
                threading.Thread(target=self._server.serve_forever, args=(0.1,), daemon=True).start()

    def begin_anew(self) -> None:
        """Discard the watch cache, as a restart of kube-apiserver does. This ends all watches."""
        with self._lock:
            if self._server is not None:
                self.watches.begin()

    def cut(self) -> None:
        """Close all connections but keep the port open."""
        server = self._server
        if server is not None:
            server.hang_up()

    def stop(self) -> None:
        """Close the port and all connections."""
        with self._lock:
            server, self._server = self._server, None
            self.watches.end()
        if server is not None:
            server.shutdown()
            server.server_close()
            server.hang_up()


class _Server(http.server.ThreadingHTTPServer):
    daemon_threads = True
    block_on_close = False

    def __init__(self, address: tuple[str, int], owner: ApiServer, context: ssl.SSLContext) -> None:
        self.owner = owner
        self._context = context
        self._open: set[socket.socket] = set()
        super().__init__(address, _Handler)

    def process_request_thread(self, request: Any, client_address: Any) -> None:
        # The handshake must not run in accept(), where one silent client would block the others.
        try:
            request.settimeout(30)
            wrapped = self._context.wrap_socket(request, server_side=True)
        except OSError:
            self.shutdown_request(request)
            return
        self._open.add(wrapped)
        try:
            super().process_request_thread(wrapped, client_address)
        finally:
            self._open.discard(wrapped)

    def handle_error(self, request: Any, client_address: Any) -> None:
        """Ignore the error, because it is normal for clients to disconnect."""

    def hang_up(self) -> None:
        for connection in list(self._open):
            with contextlib.suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)


class _Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: _Server
    _account: Account

    def do_GET(self) -> None:
        self._answer(self._exec if websocket.wanted(self.headers) else self._read)

    def do_POST(self) -> None:
        self._answer(self._write)

    do_PUT = do_PATCH = do_DELETE = do_POST

    def _answer(self, act: Callable[[str, dict[str, str], Any], None]) -> None:
        url = urlsplit(self.path)
        query = {key: values[-1] for key, values in parse_qs(url.query, keep_blank_values=True).items()}
        try:
            body = self._body()
            owner = self.server.owner
            self._account = owner.account(self.headers.get("Authorization") or "")
            audit.note(owner.world.plan.directory, self._account.user, self.command, self.path)
            self._account.check(self.command, url.path.rstrip("/"))
            act(url.path.rstrip("/"), query, body)
        except ApiRefusal as exc:
            again = str(exc.details.get("retryAfterSeconds", ""))
            self._json(exc.code, exc.document(), {"Retry-After": again} if again else {})

    def _body(self) -> Any:
        length = self.headers.get("Content-Length") or "0"
        if not length.isdigit() or int(length) > _BODY:
            self.close_connection = True
            text = "Request entity too large: limit is 3145728"
            raise ApiRefusal(HTTPStatus.REQUEST_ENTITY_TOO_LARGE, "RequestEntityTooLarge", text)
        data = self.rfile.read(int(length))
        try:
            return json.loads(data) if data else None
        except ValueError as exc:
            raise bad_request(f"the object provided is unrecognized: {exc}") from exc

    def _read(self, path: str, query: dict[str, str], body: Any) -> None:
        if path in ("/healthz", "/livez"):
            self._send(HTTPStatus.OK, b"ok", "text/plain; charset=utf-8")
        elif path == "/readyz":
            ready = self.server.owner.world.monitor.wait_for_quorum(1.0)
            text = b"ok" if ready else b"[+]ping ok\n[-]etcd failed: reason withheld\nreadyz check failed\n"
            code = HTTPStatus.OK if ready else HTTPStatus.INTERNAL_SERVER_ERROR
            self._send(code, text, "text/plain; charset=utf-8")
        elif path == "/version":
            version = self.server.owner.world.plan.era.kubernetes
            major, minor, _ = version.lstrip("v").split(".")
            self._json(HTTPStatus.OK, {"major": major, "minor": minor, "gitVersion": version})
        elif path.endswith("/log"):
            log = exec_target.log(self._world(), path, query)
            self._send(HTTPStatus.OK, log.encode(), "text/plain")
        elif sample := samples.read(path, self._world):
            self._json(HTTPStatus.OK, sample)
        elif revision := self._find_revision_object(path):
            self._json(HTTPStatus.OK, {"kind": configmaps.KIND, "apiVersion": configmaps.VERSION, **revision})
        elif wanted := configmaps.asked(path):
            self._of_etcd(wanted, query)
        else:
            self._objects(path, query)

    def _find_revision_object(self, path: str) -> Document | None:
        """Return the ConfigMap at this path if the etcd operator created it for a revision."""
        wanted = configmaps.asked(path)
        if wanted is None or wanted.namespace != "openshift-etcd" or not wanted.name:
            return None
        return self._world().store.find(CONFIG_MAPS, wanted.name)

    def _of_etcd(self, wanted: Asked, query: dict[str, str]) -> None:
        known = self.server.owner.watches

        def fits(item: Document) -> bool:
            return wanted.fits(item) and selected(item, query)

        if watches.watching(query):
            with known.slot():
                self._stream(watches.begun(known.cache(), query, fits))
        else:
            self._json(HTTPStatus.OK, known.one(wanted) if wanted.name else known.listed(query, fits))

    def _exec(self, path: str, query: dict[str, str], body: Any) -> None:
        """Run a command in a pod, and switch the connection over to its streams."""
        owner = self.server.owner
        era = owner.world.plan.era
        words = parse_qs(urlsplit(self.path).query, keep_blank_values=True).get("command", [])
        entered, there = exec_target.find(self._world(), path, query.get("container", ""), words)
        known = (exec_session.V5, exec_session.V4) if "exec-v5" in era.has else (exec_session.V4,)
        protocol, headers = websocket.answer(self.headers, known)
        self.close_connection = True
        self.send_response(HTTPStatus.SWITCHING_PROTOCOLS)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()
        rules = exec_session.Rules(protocol, query.get("stdin") in ("1", "true"), owner.idle)
        exec_session.run(websocket.Messages(self.connection), entered, rules, there)

    def _objects(self, path: str, query: dict[str, str]) -> None:
        resource, name, _ = _route(path, self.server.owner.world.plan.era)
        if resource.name in self.server.owner.forbidden:
            raise _forbidden(resource)
        world = self._world()
        if name:
            found = writes.find(world, resource, name)
            document = {"kind": resource.kind, "apiVersion": resource.version, **found}
        else:
            # Like the real server: only items of custom resources have kind and apiVersion.
            kind = {"kind": resource.kind, "apiVersion": resource.version} if resource.custom else {}
            document = {
                "kind": f"{resource.kind}List",
                "apiVersion": resource.version,
                "metadata": {"resourceVersion": world.store.version},
                "items": [{**kind, **item} for item in resource.made(world) if selected(item, query)],
            }
        self._json(HTTPStatus.OK, document)

    def _write(self, path: str, query: dict[str, str], body: Any) -> None:
        samples.refuse_creation(path)
        if configmaps.asked(path):
            raise not_allowed()
        if self.command == "POST" and path == "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews":
            self._json(HTTPStatus.CREATED, admission.review(self._account, body))
            return
        resource, name, part = _route(path, self.server.owner.world.plan.era)
        world, dry = self._world(), query.get("dryRun") == "All"
        if self.command == "DELETE" and isinstance(body, dict):
            dry = body.get("dryRun") == ["All"]  # as in the real server, a body replaces the query
        if resource.kind == "Pod" and self._pod(world, path, name, body, dry=dry):
            return
        if self.command == "POST" and not name:
            made = writes.create(world, resource, body, dry=dry)
            self._json(HTTPStatus.CREATED, {"kind": resource.kind, "apiVersion": resource.version, **made})
        elif self.command in ("PUT", "PATCH") and name:
            # The Content-Type selects the kind of patch; it may include a character set.
            kind = self.headers.get("Content-Type", "").partition(";")[0].strip()
            media = kind if self.command == "PATCH" else None
            made = writes.change(world, resource, name, part, body, media, dry=dry)
            self._json(HTTPStatus.OK, {"kind": resource.kind, "apiVersion": resource.version, **made})
        elif self.command == "DELETE" and name and not part:
            self._json(HTTPStatus.OK, writes.delete(world, resource, name, body, dry=dry))
        else:
            raise not_allowed()

    def _pod(self, world: LabObjects, path: str, name: str, body: Any, *, dry: bool) -> bool:
        """Create or delete a client's pod. Return False if the request is for something else."""
        namespace = path.split("/")[4]
        if self.command == "POST" and not name and namespace in admission.NAMESPACES:
            made = admission.create(world, namespace, body, dry=dry)
            self._json(HTTPStatus.CREATED, {"kind": "Pod", "apiVersion": "v1", **made})
            return True
        if self.command == "DELETE" and name and not dry:
            gone = admission.delete(world, namespace, name, body)
            if gone is not None:
                self._json(HTTPStatus.OK, {"kind": "Pod", "apiVersion": "v1", **gone})
            return gone is not None
        return False

    def _world(self) -> LabObjects:
        """Wait for etcd to have quorum and return the lab's objects. Raises ApiRefusal on timeout."""
        world = self.server.owner.world
        if not world.monitor.wait_for_quorum(PATIENCE):
            text = "etcdserver: request timed out"
            raise ApiRefusal(HTTPStatus.INTERNAL_SERVER_ERROR, "InternalError", text)
        return world

    def _stream(self, events: Iterator[Document | None]) -> None:
        """Send the events of a watch, each as one line in its own chunk."""
        self.send_response(HTTPStatus.OK)
        self.send_header("Content-Type", "application/json")
        self.send_header("Transfer-Encoding", "chunked")
        self.end_headers()
        for event in events:
            if event is not None:
                line = json.dumps(event).encode() + b"\n"
                self.wfile.write(b"%x\r\n%s\r\n" % (len(line), line))
            elif _gone(self.connection):
                self.close_connection = True
                return
        self.wfile.write(b"0\r\n\r\n")

    def _json(
        self, code: HTTPStatus, document: dict[str, Any], headers: Mapping[str, str] | None = None
    ) -> None:
        self._send(code, json.dumps(document).encode(), "application/json", headers)

    def _send(
        self, code: HTTPStatus, body: bytes, kind: str, headers: Mapping[str, str] | None = None
    ) -> None:
        self.send_response(code)
        for name, value in (headers or {}).items():
            self.send_header(name, value)
        self.send_header("Content-Type", kind)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *args: Any) -> None:
        """Log nothing, because requests are recorded in the audit log."""


def _gone(connection: socket.socket) -> bool:
    """Return whether the client of a watch has disconnected.

    Such a client sends nothing more, so a readable socket means that it has closed the connection.
    """
    poll = select.poll()
    poll.register(connection, select.POLLIN)
    return bool(poll.poll(0))


def _forbidden(resource: Resource) -> ApiRefusal:
    group = resource.version.rpartition("/")[0]
    why = f'User "admin" cannot list resource "{resource.plural}" in API group "{group}" at the cluster scope'
    return ApiRefusal(HTTPStatus.FORBIDDEN, "Forbidden", f"{resource.name} is forbidden: {why}")


def _route(path: str, era: LabRelease) -> tuple[Resource, str, str]:
    """Return the resource, object name and subresource that a path refers to. Raises ApiRefusal."""
    parent, _, last = path.rpartition("/")
    above, _, name = parent.rpartition("/")
    for collection, found in ((path, ("", "")), (parent, (last, "")), (above, (name, last))):
        if collection in BY_PATH and BY_PATH[collection].served(era):
            return BY_PATH[collection], *found
    raise no_such_path()
