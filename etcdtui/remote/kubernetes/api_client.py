"""A Kubernetes API client that works with raw JSON.

It is imported on first use, because everything else works without it.
"""

from __future__ import annotations

import contextlib
import json
import logging
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from itertools import accumulate
from typing import Any, Protocol
from urllib.parse import urlsplit

import urllib3.exceptions
from kubernetes import client
from urllib3 import HTTPHeaderDict, disable_warnings

from etcdtui.errors import (
    EtcdTuiError,
    NotAllowed,
    RequestTimedOut,
    UnexpectedOutput,
    Unreachable,
)
from etcdtui.guidance.refusals import Refusal
from etcdtui.openshift import oc_command
from etcdtui.openshift.api_identity import USER_AGENT
from etcdtui.openshift.operators import SECRETS_PATH
from etcdtui.remote.kubernetes import api_errors, kubeconfig_loader
from etcdtui.remote.kubernetes.api_errors import ApiRequest
from etcdtui.remote.kubernetes.exec_login import LoginProgram
from etcdtui.remote.kubernetes.request_times import RequestTimeEstimate
from etcdtui.remote.kubernetes.tls import configure_tls_like_oc

LIST_PAGE_SIZE = 500
"""The number of objects in one page of a list."""

MAX_LIST_ITEMS = 100_000
"""The most objects to read from one list. A cluster has a few thousand nodes at most."""

MAX_RESPONSE_BYTES = 64 * 1024 * 1024

READ_TIMEOUTS, WRITE_TIMEOUTS = (3.0, 10.0), (3.0, 20.0)
"""Seconds to connect, and seconds for the whole response. A write also waits for webhooks and the quorum."""

# The attempts before the one with the full timeout, as multiples of the short timeout. The last is longer,
# because the server may only be slow.
SHORT_TIMEOUT_FACTORS = (1, 1, 3)
BUSY_RETRY_DELAY = 0.7  # seconds

MAX_IDLE_CONNECTIONS = 12  # monitoring reads the API's parts side by side

MERGE_PATCH_TYPE = "application/merge-patch+json"

log = logging.getLogger(__name__)


class WriteLog(Protocol):
    """Records every write as the equivalent ``oc`` command."""

    def record_start(self, host: str, argv: Sequence[str]) -> int: ...
    def record_finish(self, number: int, status: int | None, error: str = "") -> None: ...


class ApiClient:
    """A client for one API server, with the credentials of a kubeconfig. All methods are thread-safe.

    The configuration is looked up in this order: ``kubeconfig``, KUBECONFIG (a list), ~/.kube/config, and the
    service account of the pod that etcdtui runs in. Nothing is read before ``load``. ``log`` records every
    write, and ``read_only`` refuses all of them.
    """

    def __init__(
        self,
        kubeconfig: str | None = None,
        context: str | None = None,
        log: WriteLog | None = None,
        *,
        read_only: bool = False,
    ) -> None:
        self._kubeconfig, self._context, self._log = kubeconfig, context, log
        self._read_only = read_only
        self._lock = threading.Lock()
        self._closed = False
        self._client: Any = None
        self._credentials_source = ""
        self._kubeconfig_mtimes: kubeconfig_loader.KubeconfigMtimes = ()
        self._login_program = LoginProgram()
        self._read_times = RequestTimeEstimate()
        self.handshake_times = RequestTimeEstimate()

    @property
    def server(self) -> str:
        """The ``host:port`` of the API server, for messages. It is empty before ``load``."""
        if self._client is None:
            return ""
        parts = urlsplit(self._client.configuration.host)
        default_port = 80 if parts.scheme == "http" else 443
        return f"{parts.hostname}:{parts.port or default_port}"

    @property
    def settings(self) -> Any:
        """The Kubernetes library's configuration, for opening WebSockets. Available after ``load``."""
        return self._client.configuration

    @property
    def namespace(self) -> str:
        """The current namespace of the kubeconfig or of etcdtui's own pod, or empty if none is set."""
        return str(getattr(self._client.configuration, "namespace", ""))

    @property
    def credentials_source(self) -> str:
        """Where the credentials come from, for messages."""
        return self._credentials_source

    @property
    def is_server_verified(self) -> bool:
        """Whether the server's identity is verified by TLS with a valid certificate."""
        settings = self._client.configuration
        return bool(settings.verify_ssl) and str(settings.host).startswith("https:")

    @property
    def is_kubeconfig_changed(self) -> bool:
        """Whether the kubeconfig changed since it was last read."""
        return self._kubeconfig_mtimes != kubeconfig_loader.read_mtimes(self._kubeconfig)

    def load(self) -> None:
        """Read the configuration again, and run its login program if it has one, which may take a while.

        Raises ConfigError or AuthFailed.
        """
        settings = client.Configuration()
        self._kubeconfig_mtimes = kubeconfig_loader.read_mtimes(self._kubeconfig)
        self._credentials_source = kubeconfig_loader.load_settings(
            settings, self._kubeconfig, self._context, self._login_program
        )
        # urllib3 would retry three times, each with the full time limit.
        settings.retries = False
        settings.connection_pool_maxsize = MAX_IDLE_CONNECTIONS
        # The user turned verification off, and a warning about it would garble the screen.
        if not settings.verify_ssl:
            disable_warnings(urllib3.exceptions.InsecureRequestWarning)
        new_client = client.ApiClient(configuration=settings)
        new_client.user_agent = USER_AGENT
        configure_tls_like_oc(new_client.rest_client.pool_manager)
        with self._lock:
            old_client, self._client = self._client, new_client
        log.info("API %s, with the credentials of %s", self.server, self._credentials_source)
        if old_client is not None:
            old_client.rest_client.pool_manager.clear()

    def get(
        self, path: str, query: Sequence[tuple[str, str]] = (), timeout: tuple[float, float] = READ_TIMEOUTS
    ) -> dict[str, Any]:
        """Return the object at ``path``. ``timeout`` is (connect, whole response) in seconds.

        Raises Unreachable and its subclasses, TlsFailed, AuthFailed, Forbidden, NotFound or UnexpectedOutput.
        """
        return self._request_object("GET", ApiRequest("get", path, timeout), query)

    def get_text(
        self, path: str, query: Sequence[tuple[str, str]], timeout: tuple[float, float] = READ_TIMEOUTS
    ) -> str:
        """Return a response that is not JSON, such as a log. Raises the errors of ``get``."""
        body = self._request_body("GET", ApiRequest("get", path, timeout), query)
        return body.decode("utf-8", "replace")

    def get_tail(self, path: str, max_bytes: int, timeout: tuple[float, float]) -> bytes:
        """Return the last ``max_bytes`` of a file that a kubelet serves.

        Raises the errors of ``get``, including UnexpectedOutput if the server sends more than that.
        """
        return self._request_body("GET", ApiRequest("get", path, timeout, tail_bytes=max_bytes), ())

    def post_review(
        self, path: str, body: Mapping[str, Any], timeout: tuple[float, float] = READ_TIMEOUTS
    ) -> dict[str, Any]:
        """Post a review, such as a SelfSubjectAccessReview, which the server answers without storing it.

        Raises the errors of ``get``.
        """
        # The verb is "get" because a review changes nothing, so its errors are those of a read.
        return self._request_object("POST", ApiRequest("get", path, timeout, body), (), "application/json")

    def watch(self, path: str, since: int, seconds: int) -> list[dict[str, Any]]:
        """Watch the collection at ``path`` from revision ``since`` for ``seconds``, and return the events.

        A 410 response is returned as the equivalent ERROR event. Raises the errors of ``get``.
        """
        query = [("watch", "1"), ("resourceVersion", str(since)), ("timeoutSeconds", str(seconds))]
        connect_timeout, _ = READ_TIMEOUTS
        response_timeout = seconds + connect_timeout  # a margin, so that the server ends the watch first
        request = ApiRequest("get", path, (connect_timeout, response_timeout))
        try:
            body = self._request_body("GET", request, query)
        except api_errors.ListExpired as exc:
            return [{"type": "ERROR", "object": {"kind": "Status", "code": 410, "message": exc.message}}]
        return [self._parse_object(request, line) for line in body.splitlines() if line.strip()]

    def create(
        self,
        path: str,
        body: Mapping[str, Any],
        *,
        dry_run: bool = False,
        strict: bool = False,
        timeout: tuple[float, float] = WRITE_TIMEOUTS,
    ) -> dict[str, Any]:
        """Create an object in the collection at ``path`` and return it. A dry run is server-side.

        Like every write, this raises the errors of ``get``, AlreadyExists, Conflict and InvalidObject. It
        raises WriteUnconfirmed if the request was sent but the response was lost, and NotAllowed in read-only
        mode.
        """
        return self._write("POST", ApiRequest("create", path, timeout, body, dry_run, strict))

    def patch(
        self,
        path: str,
        body: Mapping[str, Any],
        *,
        dry_run: bool = False,
        timeout: tuple[float, float] = WRITE_TIMEOUTS,
    ) -> dict[str, Any]:
        """Merge ``body`` into the object (RFC 7386, so null removes a field) and return the result."""
        return self._write("PATCH", ApiRequest("patch", path, timeout, body, dry_run), MERGE_PATCH_TYPE)

    def put(
        self,
        path: str,
        body: Mapping[str, Any],
        *,
        dry_run: bool = False,
        timeout: tuple[float, float] = WRITE_TIMEOUTS,
    ) -> dict[str, Any]:
        """Replace the object, or a subresource (``…/approval``), with ``body``.

        Its ``resourceVersion`` causes a Conflict if the object has changed since.
        """
        return self._write("PUT", ApiRequest("replace", path, timeout, body, dry_run))

    def delete(
        self,
        path: str,
        body: Mapping[str, Any] | None = None,
        *,
        dry_run: bool = False,
        timeout: tuple[float, float] = WRITE_TIMEOUTS,
    ) -> dict[str, Any]:
        """Delete the object, which finalizers may delay.

        ``body`` holds DeleteOptions. With ``preconditions.uid``, a newer object of the same name is kept and
        Conflict is raised.
        """
        options = {"kind": "DeleteOptions", "apiVersion": "v1", **body} if body else None
        if options and dry_run:
            # With a body the server ignores the query, and would delete for real.
            options["dryRun"] = ["All"]
        return self._write("DELETE", ApiRequest("delete", path, timeout, options, dry_run))

    def get_list(
        self, path: str, query: Sequence[tuple[str, str]] = (), timeout: tuple[float, float] = READ_TIMEOUTS
    ) -> list[dict[str, Any]]:
        """Return all items of the list at ``path``. ``timeout`` applies to each page. Raises like ``get``."""
        for _ in range(2):  # start over once if the list expires
            items: list[dict[str, Any]] = []
            continue_token, pages = "", 0
            while True:
                paging = [("limit", str(LIST_PAGE_SIZE))]
                if continue_token:
                    paging.append(("continue", continue_token))
                try:
                    response = self.get(path, [*query, *paging], timeout)
                except api_errors.ListExpired:
                    break  # the continue token expired, because the list changed too much: start over
                batch = response.get("items")
                if not isinstance(batch, list) or not all(isinstance(item, dict) for item in batch):
                    raise UnexpectedOutput(f"The API {self.server} answered {path} without a list of items.")
                items += batch
                pages += 1
                if pages > MAX_LIST_ITEMS // LIST_PAGE_SIZE:
                    raise UnexpectedOutput(
                        f"The API {self.server} lists more than {MAX_LIST_ITEMS} objects at {path}, "
                        "too many to read."
                    )
                metadata = response.get("metadata")
                continue_token = str(metadata.get("continue") or "") if isinstance(metadata, dict) else ""
                if not continue_token:
                    return items
        raise Unreachable(f"The API {self.server} could not finish listing {path}: it is changing too fast.")

    def close(self) -> None:
        """Refuse further calls and stop a running login program. A request in flight runs until its timeout.

        It is safe to call this twice, and from any thread.
        """
        self._closed = True
        self._login_program.close()
        with self._lock:
            api = self._client
        if api is not None:
            api.rest_client.pool_manager.clear()

    def _write(
        self, method: str, request: ApiRequest, content_type: str = "application/json"
    ) -> dict[str, Any]:
        """Send a write, log it, and return the response. Raises NotAllowed in read-only mode."""
        if self._read_only:
            raise NotAllowed(
                f"The connection to the API {self.server} is read-only, "
                f"so etcdtui will not {request.description}.",
                "Nothing was written.",
                code=Refusal.READ_ONLY,
            )
        query = [("dryRun", "All")] if request.dry_run else []
        if request.strict:
            query.append(("fieldValidation", "Strict"))
        if self._log is None:
            return self._request_object(method, request, query, content_type)
        argv = oc_command.build_oc_command(request.verb, request.path, request.body, dry_run=request.dry_run)
        entry_number = self._log.record_start(self.server or "the API", argv)
        try:
            response = self._request_object(method, request, query, content_type)
        except BaseException as exc:
            error = exc.message if isinstance(exc, EtcdTuiError) else type(exc).__name__
            self._log.record_finish(entry_number, None, error)
            raise
        self._log.record_finish(entry_number, 0)
        return response

    def _request_object(
        self, method: str, request: ApiRequest, query: Sequence[tuple[str, str]], content_type: str = ""
    ) -> dict[str, Any]:
        return self._parse_object(request, self._request_body(method, request, query, content_type))

    def _request_body(
        self, method: str, request: ApiRequest, query: Sequence[tuple[str, str]], content_type: str = ""
    ) -> bytes:
        """Send a request and return the body of a successful response. Raises the errors of ``get``."""
        if self._closed:
            raise Unreachable(f"The connection to the API {self.server} was closed.")
        send = partial(self._send_request, method, query=query, content_type=content_type)
        # Only reads with the default timeouts are retried.
        if request.is_write or request.timeout != READ_TIMEOUTS:
            status, body = send(request)
        else:
            status, body = self._read_with_retries(send, request)
        if not 200 <= status <= 299:
            raise api_errors.make_status_error(self.server, self._credentials_source, request, status, body)
        return body

    def _read_with_retries(
        self, send: Callable[[ApiRequest], tuple[int, bytes]], request: ApiRequest
    ) -> tuple[int, bytes]:
        """Send a read with short timeouts first, then once with the full timeout in case the server is slow.

        Retrying helps in two cases. If one of three etcd members is frozen, every third request hangs. The
        API server also answers the first list of a kind with 429 (Too Many Requests).
        """
        connect_timeout, full_timeout = READ_TIMEOUTS

        def send_timed(seconds: float) -> tuple[int, bytes]:
            started_at = time.monotonic()
            response = send(replace(request, timeout=(connect_timeout, seconds)))
            self._read_times.record(time.monotonic() - started_at)
            return response

        timeouts = [self._read_times.short_timeout * factor for factor in SHORT_TIMEOUT_FACTORS]
        for seconds, total_seconds in zip(timeouts, accumulate(timeouts), strict=True):
            if total_seconds > full_timeout:  # together, they take no longer than the full timeout
                break
            with contextlib.suppress(RequestTimedOut):
                status, body = send_timed(seconds)
                if status != 429:
                    return status, body
                time.sleep(BUSY_RETRY_DELAY)
        return send_timed(full_timeout)

    def _parse_object(self, request: ApiRequest, body: bytes) -> dict[str, Any]:
        try:
            response = json.loads(body)
        except ValueError as exc:
            raise api_errors.make_unreadable_body_error(
                self.server, request, "something that is not JSON", body
            ) from exc
        if not isinstance(response, dict):
            raise api_errors.make_unreadable_body_error(
                self.server, request, "JSON that is not an object", body
            )
        return response

    def _send_request(
        self, method: str, request: ApiRequest, query: Sequence[tuple[str, str]], content_type: str
    ) -> tuple[int, bytes]:
        """Send one request and return its HTTP status and body, limited in both total time and size."""
        connect_timeout, response_timeout = request.timeout
        deadline = time.monotonic() + connect_timeout + response_timeout
        with self._lock:
            api = self._client
        body = bytearray()
        headers = {"Accept": _choose_accept_header(method, request.path)}
        if content_type:
            headers["Content-Type"] = content_type
        if request.tail_bytes:
            headers["Range"] = f"bytes=-{request.tail_bytes}"
        try:
            prepared = api.param_serialize(
                method,
                request.path,
                query_params=list(query),
                header_params=headers,
                body=request.body,
                auth_settings=["BearerToken"],
            )
            _method, url, all_headers, *other_args = prepared
            all_headers = HTTPHeaderDict(all_headers)
            for name, value in kubeconfig_loader.get_impersonation_headers(api.configuration):
                all_headers.add(name, value)
            send = partial(api.call_api, method, url, all_headers, *other_args)
            result = _send_with_reconnect(request, partial(send, _request_timeout=request.timeout))
            response = result.response
            try:
                # read1 returns partial data, so that the deadline also holds for a very slow server.
                while block := response.read1(65536, decode_content=True):
                    body += block
                    if time.monotonic() > deadline:
                        raise self._make_incomplete_response_error(request)
                    if len(body) > (request.tail_bytes or MAX_RESPONSE_BYTES):
                        raise UnexpectedOutput(
                            f"The response of the API {self.server} to {request.path} is too large."
                        )
                return int(response.status), bytes(body)
            finally:
                # A connection with unread data must not be reused, or the next request would read that data.
                if response.closed:
                    response.release_conn()
                else:
                    response.close()
        except EtcdTuiError:
            raise
        except (urllib3.exceptions.HTTPError, client.ApiException, OSError, ValueError) as exc:
            proxy = kubeconfig_loader.get_proxy(api.configuration)
            raise api_errors.make_transport_error(self.server, request, exc, proxy) from exc

    def _make_incomplete_response_error(self, request: ApiRequest) -> EtcdTuiError:
        if request.is_write:
            return api_errors.make_unconfirmed_write_error(self.server, request, "did not finish its answer")
        return RequestTimedOut(f"The API {self.server} did not finish its answer to {request.path}.")


def _send_with_reconnect(request: ApiRequest, send: Callable[[], Any]) -> Any:
    """Call ``send`` and return the response. A read is repeated once if its connection was reset.

    The server may have closed an idle connection, or its virtual IP may have moved to another server.
    """
    try:
        return send()
    except urllib3.exceptions.ProtocolError as exc:
        # urllib3 passes the underlying error as the last argument.
        if request.is_write or not isinstance(exc.args[-1], ConnectionError):
            raise
        return send()


def _choose_accept_header(method: str, path: str) -> str:
    """Return the Accept header. For secrets, request only metadata, so etcd's keys stay in the cluster."""
    if method == "GET" and path.startswith(f"{SECRETS_PATH}/"):
        return "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1"
    return "application/json, */*"
