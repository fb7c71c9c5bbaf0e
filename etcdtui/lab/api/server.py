"""The lab's Kubernetes API: HTTPS with bearer tokens, and the objects that etcdtui reads and writes."""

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

from etcdtui.lab import paths
from etcdtui.lab.api import (
    admission,
    audit,
    configmaps,
    exec_session,
    exec_target,
    rbac,
    sample_writes,
    samples,
    watches,
    websocket,
    writes,
)
from etcdtui.lab.api.configmaps import ConfigMapQuery
from etcdtui.lab.api.logins import LabLogin
from etcdtui.lab.api.objects import LabObjects
from etcdtui.lab.api.rbac import LabAccount
from etcdtui.lab.api.resources import RESOURCES_BY_PATH, ServedResource
from etcdtui.lab.api.samples import SampleTarget
from etcdtui.lab.api.selectors import matches_selectors, select_page
from etcdtui.lab.api.watches import WatchManager
from etcdtui.lab.metadata import Document
from etcdtui.lab.object_store import (
    CONFIG_MAPS,
    LabApiError,
    make_bad_request_error,
    make_not_allowed_error,
    make_unknown_path_error,
)
from etcdtui.lab.operators.workloads import WorkloadController
from etcdtui.lab.releases import LabRelease
from etcdtui.lab.sample_objects import DEPLOYMENT_KIND, REPLICA_SET_KIND
from etcdtui.lab.sample_store import connect_to_members, open_sample_store

# Seconds that the API waits for etcd before it reports an error.
ETCD_TIMEOUT = 3.0
# Seconds without traffic after which an exec ends, as in the kubelet. Load balancers have shorter limits.
EXEC_IDLE_TIMEOUT = 4 * 3600.0
NODE_USER = "system:admin"
_MAX_BODY_BYTES = 3 * 1024 * 1024  # the same as in the real server


class LabApiServer:
    """Serves the lab's objects on one port. It can be stopped and started again."""

    def __init__(
        self, objects: LabObjects, port: int, token: str, node_token: str, certificate: Path, key: Path
    ) -> None:
        self.objects = objects
        self._address = (paths.LOOPBACK, port)
        self.login = LabLogin(token, connect_to_members(objects.monitor, lambda: objects.layout.nodes))
        self._node_token = node_token  # in place of the client certificate in the hosts' kubeconfigs
        self.is_balancer_down = False
        self.forbidden: frozenset[str] = frozenset()  # resources that the token's user may not read
        self.exec_idle_timeout = EXEC_IDLE_TIMEOUT
        self.watches = WatchManager(objects)
        self.samples = open_sample_store(objects.monitor, lambda: objects.layout.nodes)
        self.workloads = WorkloadController(self.samples)
        self._ssl_context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self._ssl_context.load_cert_chain(certificate, key)
        self._ssl_context.sni_callback = self._pass_balancer
        self._server: _HttpsServer | None = None
        self._lock = threading.Lock()

    def _pass_balancer(self, connection: Any, server_name: str | None, _: object) -> None:
        """One port serves all. Only a host's own oc asks for localhost, and so needs no load balancer."""
        if self.is_balancer_down and server_name != "localhost":
            with contextlib.suppress(OSError):
                socket.socket.shutdown(connection, socket.SHUT_RDWR)

    def authenticate(self, authorization: str) -> LabAccount:
        """Return the account for an Authorization header. Raises LabApiError for an unknown token."""
        scheme, _, token = authorization.partition(" ")
        if scheme == "Bearer" and token == self._node_token:
            return LabAccount(NODE_USER)
        if scheme == "Bearer" and self.login.is_valid(token):
            return LabAccount("admin", denied=frozenset(self.objects.pods.denied_permissions))
        account = rbac.find_account(self.objects.layout.directory, token)
        if account is None:
            raise LabApiError(HTTPStatus.UNAUTHORIZED, "Unauthorized", "Unauthorized")
        return account

    @property
    def is_running(self) -> bool:
        return self._server is not None

    def start(self) -> None:
        """Start listening, unless the server is already running."""
        with self._lock:
            if self._server is None:
                self.watches.start()
                self._server = _HttpsServer(self._address, self, self._ssl_context)
                threading.Thread(target=self._server.serve_forever, args=(0.1,), daemon=True).start()

    def reset_watch_cache(self) -> None:
        """Discard the watch cache, as a restart of kube-apiserver does. This ends all watches."""
        with self._lock:
            if self._server is not None:
                self.watches.start()

    def drop_connections(self) -> None:
        """Close all connections but keep the port open."""
        server = self._server
        if server is not None:
            server.close_connections()

    def stop(self) -> None:
        """Close the port and all connections."""
        with self._lock:
            server, self._server = self._server, None
            self.watches.stop()
        if server is not None:
            server.shutdown()
            server.server_close()
            server.close_connections()


class _HttpsServer(http.server.ThreadingHTTPServer):
    daemon_threads = True
    block_on_close = False

    def __init__(self, address: tuple[str, int], owner: LabApiServer, ssl_context: ssl.SSLContext) -> None:
        self.owner = owner
        self._ssl_context = ssl_context
        self._connections: set[socket.socket] = set()
        super().__init__(address, _ApiRequestHandler)

    def process_request_thread(self, request: Any, client_address: Any) -> None:
        # The handshake must not run in accept(), where one silent client would block the others.
        try:
            request.settimeout(30)
            wrapped = self._ssl_context.wrap_socket(request, server_side=True)
        except OSError:
            self.shutdown_request(request)
            return
        self._connections.add(wrapped)
        try:
            super().process_request_thread(wrapped, client_address)
        finally:
            self._connections.discard(wrapped)

    def handle_error(self, request: Any, client_address: Any) -> None:
        """Ignore the error, because it is normal for clients to disconnect."""

    def close_connections(self) -> None:
        for connection in list(self._connections):
            with contextlib.suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)


class _ApiRequestHandler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: _HttpsServer
    _account: LabAccount

    def do_GET(self) -> None:
        if websocket.is_websocket_request(self.headers):
            self._dispatch(self._handle_exec)
        else:
            self._dispatch(self._handle_read)

    def do_POST(self) -> None:
        self._dispatch(self._handle_write)

    do_PUT = do_PATCH = do_DELETE = do_POST

    def _dispatch(self, handler: Callable[[str, dict[str, str], Any], None]) -> None:
        """Authenticate, log and authorize the request, then call ``handler``. Send errors as a Status."""
        url = urlsplit(self.path)
        query = {key: values[-1] for key, values in parse_qs(url.query, keep_blank_values=True).items()}
        try:
            body = self._read_body()
            owner = self.server.owner
            self._account = owner.authenticate(self.headers.get("Authorization") or "")
            audit.log_request(owner.objects.layout.directory, self._account.user, self.command, self.path)
            self._account.authorize(self.command, url.path.rstrip("/"))
            handler(url.path.rstrip("/"), query, body)
        except LabApiError as exc:
            retry_after = str(exc.details.get("retryAfterSeconds", ""))
            headers = {"Retry-After": retry_after} if retry_after else {}
            self._send_json(exc.code, exc.to_document(), headers)

    def _read_body(self) -> Any:
        """Return the request's JSON body, or None if it has none. Raises LabApiError."""
        length = self.headers.get("Content-Length") or "0"
        if not length.isdigit() or int(length) > _MAX_BODY_BYTES:
            self.close_connection = True
            text = "Request entity too large: limit is 3145728"
            raise LabApiError(HTTPStatus.REQUEST_ENTITY_TOO_LARGE, "RequestEntityTooLarge", text)
        data = self.rfile.read(int(length))
        try:
            return json.loads(data) if data else None
        except ValueError as exc:
            raise make_bad_request_error(f"the object provided is unrecognized: {exc}") from exc

    def _handle_read(self, path: str, query: dict[str, str], body: Any) -> None:
        """Respond to a GET request, according to its path."""
        if path in ("/healthz", "/livez", "/readyz", "/healthz/etcd"):
            self._serve_health(path)
        elif path == "/version":
            version = self.server.owner.objects.layout.release.kubernetes_version
            major, minor, _ = version.lstrip("v").split(".")
            self._send_json(HTTPStatus.OK, {"major": major, "minor": minor, "gitVersion": version})
        elif path.endswith("/log"):
            log = exec_target.read_container_log(self._require_quorum(), path, query)
            self._send_body(HTTPStatus.OK, log.encode(), "text/plain")
        elif discovery_document := samples.find_discovery_document(path):
            self._send_json(HTTPStatus.OK, discovery_document)
        elif sample_target := samples.parse_sample_path(path):
            self._serve_samples(sample_target, query)
        elif revision_configmap := self._find_revision_object(path):
            self._send_json(
                HTTPStatus.OK,
                {"kind": configmaps.KIND, "apiVersion": configmaps.VERSION, **revision_configmap},
            )
        elif configmap_query := configmaps.parse_configmap_path(path):
            self._serve_configmaps(configmap_query, query)
        else:
            self._serve_resource(path, query)

    def _serve_health(self, path: str) -> None:
        objects = self.server.owner.objects
        failures = {"/healthz/etcd": b"internal server error: context deadline exceeded\n"}
        if not objects.layout.release.is_at_least("4.18"):  # later, a server without etcd stays ready
            failures["/readyz"] = b"[+]ping ok\n[-]etcd failed: reason withheld\nreadyz check failed\n"
        if path in failures and not objects.monitor.wait_for_quorum(1.0):
            self._send_body(HTTPStatus.INTERNAL_SERVER_ERROR, failures[path], "text/plain; charset=utf-8")
        else:
            self._send_body(HTTPStatus.OK, b"ok", "text/plain; charset=utf-8")

    def _serve_samples(self, target: SampleTarget, query: dict[str, str]) -> None:
        """Respond to a get or list request for samples. Of these, only ConfigMaps can be watched."""
        is_watch = watches.is_watch_request(query)
        if target.kind.kind == configmaps.KIND and (is_watch or not target.name):
            self._serve_configmaps(ConfigMapQuery(target.namespace, target.name), query)
            return
        if is_watch:
            raise make_not_allowed_error()
        self._require_quorum()
        store = self.server.owner.samples
        if target.name:
            self._send_json(HTTPStatus.OK, samples.get_sample(store, target))
        else:
            self._send_json(HTTPStatus.OK, samples.list_samples(store, target, query))

    def _find_revision_object(self, path: str) -> Document | None:
        """Return the ConfigMap at this path if the etcd operator created it for a revision."""
        configmap_query = configmaps.parse_configmap_path(path)
        if (
            configmap_query is None
            or configmap_query.namespace != "openshift-etcd"
            or not configmap_query.name
        ):
            return None
        return self._require_quorum().store.find(CONFIG_MAPS, configmap_query.name)

    def _serve_configmaps(self, configmap_query: ConfigMapQuery, query: dict[str, str]) -> None:
        """Respond to a watch, get or list request for ConfigMaps."""
        watch_manager = self.server.owner.watches

        def matches(item: Document) -> bool:
            return configmap_query.matches(item) and matches_selectors(item, query)

        if watches.is_watch_request(query):
            with watch_manager.reserve_slot():
                self._stream_watch_events(watches.start_watch(watch_manager.get_cache(), query, matches))
        elif configmap_query.name:
            self._send_json(HTTPStatus.OK, watch_manager.get_configmap(configmap_query))
        else:
            self._send_json(HTTPStatus.OK, watch_manager.list_configmaps(configmap_query, query, matches))

    def _handle_exec(self, path: str, query: dict[str, str], body: Any) -> None:
        """Run a command in a pod, and switch the connection over to its streams."""
        owner = self.server.owner
        release = owner.objects.layout.release
        # "command" is repeated for each argument, but ``query`` keeps only the last value.
        argv = parse_qs(urlsplit(self.path).query, keep_blank_values=True).get("command", [])
        command, is_container_running = exec_target.resolve_exec_target(
            self._require_quorum(), path, query.get("container", ""), argv
        )
        supported_protocols = (
            (exec_session.V5, exec_session.V4) if "exec-v5" in release.features else (exec_session.V4,)
        )
        protocol, headers = websocket.accept_handshake(self.headers, supported_protocols)
        self.close_connection = True
        self.send_response(HTTPStatus.SWITCHING_PROTOCOLS)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()
        options = exec_session.ExecOptions(
            protocol, query.get("stdin") in ("1", "true"), owner.exec_idle_timeout
        )
        exec_session.run_exec_session(
            websocket.MessageChannel(self.connection), command, options, is_container_running
        )

    def _serve_resource(self, path: str, query: dict[str, str]) -> None:
        """Respond with the object that the path names, or with a list if it names a collection."""
        resource, name, _ = _resolve_path(path, self.server.owner.objects.layout.release)
        if resource.name in self.server.owner.forbidden and self._account.user != NODE_USER:
            raise _make_list_forbidden_error(resource)
        objects = self._require_quorum()
        if name:
            stored = writes.get_object(objects, resource, name)
            document = {"kind": resource.kind, "apiVersion": resource.version, **stored}
        else:
            # Like the real server: only items of custom resources have kind and apiVersion.
            type_fields = (
                {"kind": resource.kind, "apiVersion": resource.version} if resource.is_custom else {}
            )
            selected = [item for item in resource.list_objects(objects) if matches_selectors(item, query)]
            items, paging = select_page(selected, query)
            document = {
                "kind": f"{resource.kind}List",
                "apiVersion": resource.version,
                "metadata": {"resourceVersion": objects.store.version, **paging},
                "items": [{**type_fields, **item} for item in items],
            }
        self._send_json(HTTPStatus.OK, document)

    def _handle_write(self, path: str, query: dict[str, str], body: Any) -> None:
        """Respond to a POST, PUT, PATCH or DELETE request."""
        if sample_target := samples.parse_sample_path(path):
            self._write_sample(sample_target, query, body)
            return
        if configmaps.parse_configmap_path(path):
            raise make_not_allowed_error()
        if self.command == "POST" and path == "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews":
            self._send_json(HTTPStatus.CREATED, admission.review_access(self._account, body))
            return
        resource, name, subresource = _resolve_path(path, self.server.owner.objects.layout.release)
        objects = self._require_quorum()
        dry_run, strict = query.get("dryRun") == "All", query.get("fieldValidation") == "Strict"
        if self.command == "DELETE" and isinstance(body, dict):
            dry_run = body.get("dryRun") == ["All"]  # as in the real server, a body replaces the query
        if resource.kind == "Pod" and self._try_pod_write(objects, path, name, body, dry_run=dry_run):
            return
        if self.command == "POST" and not name:
            written = writes.create_object(objects, resource, body, dry_run=dry_run, strict=strict)
            self._send_json(
                HTTPStatus.CREATED, {"kind": resource.kind, "apiVersion": resource.version, **written}
            )
        elif self.command in ("PUT", "PATCH") and name:
            patch_type = self._get_patch_type() if self.command == "PATCH" else None
            written = writes.update_object(
                objects, resource, name, subresource, body, patch_type, dry_run=dry_run, strict=strict
            )
            self._send_json(HTTPStatus.OK, {"kind": resource.kind, "apiVersion": resource.version, **written})
        elif self.command == "DELETE" and name and not subresource:
            self._send_json(
                HTTPStatus.OK, writes.delete_object(objects, resource, name, body, dry_run=dry_run)
            )
        else:
            raise make_not_allowed_error()

    def _write_sample(self, target: SampleTarget, query: dict[str, str], body: Any) -> None:
        """Create, patch or replace a sample. Other writes are not allowed."""
        owner = self.server.owner
        if self.command not in (("PATCH", "PUT") if target.name else ("POST",)):
            raise make_not_allowed_error()
        if query.get("dryRun", "All") != "All":
            raise make_bad_request_error('dryRun: Unsupported value: supported values: "All"')
        dry_run = "dryRun" in query
        self._require_quorum()
        if target.name:
            patch_type = self._get_patch_type() if self.command == "PATCH" else None
            patched = sample_writes.patch_sample(owner.samples, target, body, patch_type, dry_run=dry_run)
            self._send_json(HTTPStatus.OK, patched)
            return
        manager = query.get("fieldManager") or self.headers.get("User-Agent", "").partition("/")[0]
        try:
            created = sample_writes.create_sample(owner.samples, target, body, manager, dry_run=dry_run)
        finally:
            # A write that timed out may have taken effect, too.
            if target.kind in (DEPLOYMENT_KIND, REPLICA_SET_KIND) and not dry_run:
                owner.workloads.notify(target.namespace)
        self._send_json(HTTPStatus.CREATED, created)

    def _get_patch_type(self) -> str:
        # The Content-Type selects the kind of patch; it may include a character set.
        return self.headers.get("Content-Type", "").partition(";")[0].strip()

    def _try_pod_write(self, objects: LabObjects, path: str, name: str, body: Any, *, dry_run: bool) -> bool:
        """Create or delete a client's pod. Return False if the request is for something else."""
        namespace = path.split("/")[4]  # /api/v1/namespaces/NAMESPACE/pods
        if self.command == "POST" and not name and namespace in admission.NAMESPACES:
            created = admission.create_pod(objects, namespace, body, dry_run=dry_run)
            self._send_json(HTTPStatus.CREATED, {"kind": "Pod", "apiVersion": "v1", **created})
            return True
        if self.command == "DELETE" and name and not dry_run:
            deleted = admission.delete_pod(objects, namespace, name, body)
            if deleted is not None:
                self._send_json(HTTPStatus.OK, {"kind": "Pod", "apiVersion": "v1", **deleted})
            return deleted is not None
        return False

    def _require_quorum(self) -> LabObjects:
        """Wait for etcd to have quorum and return the lab's objects. Raises LabApiError on timeout."""
        objects = self.server.owner.objects
        if not objects.monitor.wait_for_quorum(ETCD_TIMEOUT):
            text = "etcdserver: request timed out"
            raise LabApiError(HTTPStatus.INTERNAL_SERVER_ERROR, "InternalError", text)
        return objects

    def _stream_watch_events(self, events: Iterator[Document | None]) -> None:
        """Send the events of a watch, each as one line in its own chunk.

        An event of None means that the watch is idle, which is the time to check for a disconnect.
        """
        self.send_response(HTTPStatus.OK)
        self.send_header("Content-Type", "application/json")
        self.send_header("Transfer-Encoding", "chunked")
        self.end_headers()
        for event in events:
            if event is not None:
                line = json.dumps(event).encode() + b"\n"
                self.wfile.write(b"%x\r\n%s\r\n" % (len(line), line))
            elif _has_client_disconnected(self.connection):
                self.close_connection = True
                return
        self.wfile.write(b"0\r\n\r\n")  # the empty chunk ends the response

    def _send_json(
        self, code: HTTPStatus, document: dict[str, Any], headers: Mapping[str, str] | None = None
    ) -> None:
        self._send_body(code, json.dumps(document).encode(), "application/json", headers)

    def _send_body(
        self, code: HTTPStatus, body: bytes, content_type: str, headers: Mapping[str, str] | None = None
    ) -> None:
        self.send_response(code)
        for name, value in (headers or {}).items():
            self.send_header(name, value)
        self.send_header("Content-Type", content_type)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *args: Any) -> None:
        """Log nothing, because requests are recorded in the audit log."""


def _has_client_disconnected(connection: socket.socket) -> bool:
    """Return whether the client of a watch has disconnected.

    Such a client sends nothing more, so a readable socket means that it has closed the connection.
    """
    poll = select.poll()
    poll.register(connection, select.POLLIN)
    return bool(poll.poll(0))


def _make_list_forbidden_error(resource: ServedResource) -> LabApiError:
    group = resource.version.rpartition("/")[0]
    reason = (
        f'User "admin" cannot list resource "{resource.plural}" in API group "{group}" at the cluster scope'
    )
    return LabApiError(HTTPStatus.FORBIDDEN, "Forbidden", f"{resource.name} is forbidden: {reason}")


def _resolve_path(path: str, release: LabRelease) -> tuple[ServedResource, str, str]:
    """Return the resource, object name and subresource that a path refers to. Raises LabApiError."""
    parent, _, last = path.rpartition("/")
    grandparent, _, second_last = parent.rpartition("/")
    for collection, name, subresource in (
        (path, "", ""),  # /nodes
        (parent, last, ""),  # /nodes/NAME
        (grandparent, second_last, last),  # /nodes/NAME/SUBRESOURCE
    ):
        resource = RESOURCES_BY_PATH.get(collection)
        if resource is not None and resource.is_served(release):
            return resource, name, subresource
    raise make_unknown_path_error()
