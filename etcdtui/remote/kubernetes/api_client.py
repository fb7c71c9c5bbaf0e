"""The client that connects to the Kubernetes API from this machine, with the user's login.

It is imported on first use, because everything else works without it.
"""

import contextlib
import logging
import threading
import time
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from itertools import accumulate
from typing import Any
from urllib.parse import urlsplit

import urllib3.exceptions
from kubernetes import client
from urllib3 import HTTPHeaderDict, disable_warnings

from etcdtui.awaited import waiting_for
from etcdtui.errors import (
    AuthFailed,
    EtcdTuiError,
    RequestTimedOut,
    UnexpectedOutput,
    Unreachable,
)
from etcdtui.openshift.api_identity import USER_AGENT
from etcdtui.openshift.tables import TABLE_OPTION, TABLE_TYPES
from etcdtui.remote.kubernetes import api_errors, kubeconfig_loader
from etcdtui.remote.kubernetes.api_errors import ApiRequest
from etcdtui.remote.kubernetes.base_client import READ_TIMEOUTS, BaseApiClient, WriteLog, is_etcd_secret
from etcdtui.remote.kubernetes.exec_login import LoginProgram
from etcdtui.remote.kubernetes.request_times import RequestTimeEstimate
from etcdtui.remote.kubernetes.tls import configure_tls_like_oc
from etcdtui.remote.kubernetes.transport_errors import make_transport_error

MAX_RESPONSE_BYTES = 64 * 1024 * 1024

# The attempts before the one with the full timeout, as multiples of the short timeout. The last is longer,
# because the server may only be slow.
SHORT_TIMEOUT_FACTORS = (1, 1, 3)
BUSY_RETRY_DELAY = 0.7  # seconds

MAX_IDLE_CONNECTIONS = 12  # monitoring reads the API's parts side by side

log = logging.getLogger(__name__)


class ApiClient(BaseApiClient):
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
        super().__init__(log, read_only=read_only)
        self._kubeconfig, self._context = kubeconfig, context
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

    @property
    def is_login_expired(self) -> bool:
        """Whether credentials from a login program have expired, so that ``load`` would renew them."""
        check_not_expired = self._client and self._client.configuration.refresh_api_key_hook
        try:
            if check_not_expired:
                check_not_expired(self._client.configuration)
        except AuthFailed:
            return True
        return False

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

    def _request_body(
        self, method: str, request: ApiRequest, query: Sequence[tuple[str, str]], content_type: str = ""
    ) -> bytes:
        """Send a request and return the body of a successful response. Raises the errors of ``get``."""
        if self._closed:
            raise Unreachable(f"The connection to the API {self.server} was closed.")
        send = partial(self._send_request, method, query=query, content_type=content_type)
        # Only reads with the default timeouts are retried.
        is_retried = not request.is_write and request.timeout == READ_TIMEOUTS
        with waiting_for("the API"):
            status, body = self._read_with_retries(send, request) if is_retried else send(request)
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

    def _send_request(
        self, method: str, request: ApiRequest, query: Sequence[tuple[str, str]], content_type: str
    ) -> tuple[int, bytes]:
        """Send one request and return its HTTP status and body, limited in both total time and size."""
        connect_timeout, response_timeout = request.timeout
        deadline = time.monotonic() + connect_timeout + response_timeout
        with self._lock:
            api = self._client
        body = bytearray()
        headers = {
            "Accept": TABLE_TYPES if TABLE_OPTION in query else _choose_accept_header(method, request.path)
        }
        if content_type:
            headers["Content-Type"] = content_type
        if request.tail_bytes:
            headers["Range"] = f"bytes=-{request.tail_bytes}"
        else:
            headers["Accept-Encoding"] = "gzip"  # the server uses it from 128 KiB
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
            raise make_transport_error(self.server, request, exc, proxy) from exc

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
    return send()  # outside the handler, or the reset would be the root cause of this attempt's error


def _choose_accept_header(method: str, path: str) -> str:
    """Return the Accept header. For secrets, request only metadata, so etcd's keys stay in the cluster."""
    if method == "GET" and is_etcd_secret(path):
        return "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1"
    return "application/json, */*"
