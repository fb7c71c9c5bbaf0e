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
from typing import Any, Protocol
from urllib.parse import urlsplit

from kubernetes import client, config
from urllib3 import HTTPHeaderDict, disable_warnings
from urllib3 import exceptions as http
from yaml import YAMLError

from etcdtui.errors import ConfigError, EtcdTuiError, NotAllowed, Unanswered, UnexpectedOutput, Unreachable
from etcdtui.openshift import oc_command as oc
from etcdtui.openshift.operators import SECRETS
from etcdtui.refusals import Refusal
from etcdtui.remote.kubernetes import errors as words
from etcdtui.remote.kubernetes import kubeconfig as kube
from etcdtui.remote.kubernetes.errors import Request
from etcdtui.remote.kubernetes.exec_login import LoginProgram
from etcdtui.remote.kubernetes.pace import Pace
from etcdtui.remote.kubernetes.tls import verify_as_oc
from etcdtui.text import reason

PAGE = 500
"""The number of objects in one page of a list."""

MOST = 100_000
"""The most objects to read from one list. A cluster has a few thousand nodes at most."""

ANSWER_LIMIT = 64 * 1024 * 1024

READ, WRITE = (3.0, 10.0), (3.0, 20.0)
"""Seconds to connect, and seconds for the whole response. A write also waits for webhooks and the quorum."""

BRIEF_TRIES = 3  # with a short timeout, before one attempt with the full timeout
BUSY_PAUSE = 0.7  # seconds

MERGE = "application/merge-patch+json"

log = logging.getLogger(__name__)


class WriteLog(Protocol):
    """Receives every write, as the equivalent ``oc`` command."""

    def began(self, host: str, argv: Sequence[str]) -> int: ...
    def ended(self, number: int, status: int | None, error: str = "") -> None: ...


class Api:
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
        self._source = ""
        self._read: kube.Stamps = ()
        self._program = LoginProgram()
        self._reads, self.handshakes = Pace(), Pace()

    @property
    def server(self) -> str:
        """The ``host:port`` of the API server, for messages. It is empty before ``load``."""
        if self._client is None:
            return ""
        parts = urlsplit(self._client.configuration.host)
        return f"{parts.hostname}:{parts.port or (80 if parts.scheme == 'http' else 443)}"

    @property
    def settings(self) -> Any:
        """The Kubernetes library's configuration, for opening WebSockets. Available after ``load``."""
        return self._client.configuration

    @property
    def namespace(self) -> str:
        """The current namespace of the kubeconfig or of etcdtui's own pod, or empty if none is set."""
        return str(getattr(self._client.configuration, "namespace", ""))

    @property
    def source(self) -> str:
        """Where the credentials come from, for messages."""
        return self._source

    @property
    def authenticated(self) -> bool:
        """Whether the server's identity is verified by TLS with a valid certificate."""
        settings = self._client.configuration
        return bool(settings.verify_ssl) and str(settings.host).startswith("https:")

    @property
    def changed(self) -> bool:
        """Whether the kubeconfig changed since it was last read."""
        return self._read != kube.stamps(self._kubeconfig)

    def load(self) -> None:
        """Read the configuration again, and run its login program if it has one, which may take a while.

        Raises ConfigError or AuthFailed.
        """
        settings = client.Configuration()
        self._read = kube.stamps(self._kubeconfig)
        try:
            self._source = kube.load(settings, self._kubeconfig, self._context, self._program)
        except EtcdTuiError:
            raise
        except (config.ConfigException, YAMLError, OSError, KeyError, TypeError, ValueError) as exc:
            which = self._kubeconfig or kube.found()
            # The parser raises these, with messages that say nothing about the file.
            if isinstance(exc, KeyError | TypeError):
                why = "it does not have the structure of a kubeconfig"
            else:
                why = reason(exc)
            raise ConfigError(
                f"The kubeconfig{f' {which}' if which else ''} cannot be used: {why}.",
                "Check it with: kubectl config view",
            ) from exc
        # urllib3 would retry three times, each with the full time limit.
        settings.retries = False
        # The user chose this, and a warning would garble the screen
        if not settings.verify_ssl:
            disable_warnings(http.InsecureRequestWarning)
        fresh = client.ApiClient(configuration=settings)
        verify_as_oc(fresh.rest_client.pool_manager)
        with self._lock:
            old, self._client = self._client, fresh
        log.info("API %s, with the credentials of %s", self.server, self._source)
        if old is not None:
            old.rest_client.pool_manager.clear()

    def get(
        self, path: str, query: Sequence[tuple[str, str]] = (), timeout: tuple[float, float] = READ
    ) -> dict[str, Any]:
        """Return the object at ``path``. ``timeout`` is (connect, whole response) in seconds.

        Raises Unreachable and its subclasses, TlsFailed, AuthFailed, Forbidden, NotFound or UnexpectedOutput.
        """
        return self._request("GET", Request("get", path, timeout), query)

    def text(self, path: str, query: Sequence[tuple[str, str]], timeout: tuple[float, float] = READ) -> str:
        """Return a response that is not JSON, such as a log. Raises the errors of ``get``."""
        body = self._body("GET", Request("get", path, timeout), query)
        return body.decode("utf-8", "replace")

    def review(
        self, path: str, body: Mapping[str, Any], timeout: tuple[float, float] = READ
    ) -> dict[str, Any]:
        """Post a review, such as a SelfSubjectAccessReview, which the server answers without storing it.

        Raises the errors of ``get``.
        """
        return self._request("POST", Request("get", path, timeout, body), (), "application/json")

    def watch(self, path: str, since: int, seconds: int) -> list[dict[str, Any]]:
        """Watch the collection at ``path`` from revision ``since`` for ``seconds``, and return the events.

        A 410 response is returned as the equivalent ERROR event. Raises the errors of ``get``.
        """
        query = [("watch", "1"), ("resourceVersion", str(since)), ("timeoutSeconds", str(seconds))]
        request = Request("get", path, (READ[0], seconds + READ[0]))
        try:
            body = self._body("GET", request, query)
        except words.Expired as exc:
            return [{"type": "ERROR", "object": {"kind": "Status", "code": 410, "message": exc.message}}]
        return [self._object(request, line) for line in body.splitlines() if line.strip()]

    def create(
        self, path: str, body: Mapping[str, Any], *, dry: bool = False, timeout: tuple[float, float] = WRITE
    ) -> dict[str, Any]:
        """Create an object in the collection at ``path`` and return it. A dry run is server-side.

        Like every write, this raises the errors of ``get``, AlreadyExists, Conflict and Invalid. It raises
        WriteUnconfirmed if the request was sent but the response was lost, and NotAllowed in read-only mode.
        """
        return self._write("POST", Request("create", path, timeout, body, dry))

    def patch(
        self, path: str, body: Mapping[str, Any], *, dry: bool = False, timeout: tuple[float, float] = WRITE
    ) -> dict[str, Any]:
        """Merge ``body`` into the object (RFC 7386, so null removes a field) and return the result."""
        return self._write("PATCH", Request("patch", path, timeout, body, dry), MERGE)

    def put(
        self, path: str, body: Mapping[str, Any], *, dry: bool = False, timeout: tuple[float, float] = WRITE
    ) -> dict[str, Any]:
        """Replace the object, or a subresource (``…/approval``), with ``body``.

        Its ``resourceVersion`` causes a Conflict if the object has changed since.
        """
        return self._write("PUT", Request("replace", path, timeout, body, dry))

    def delete(
        self,
        path: str,
        body: Mapping[str, Any] | None = None,
        *,
        dry: bool = False,
        timeout: tuple[float, float] = WRITE,
    ) -> dict[str, Any]:
        """Delete the object, which finalizers may delay.

        ``body`` holds DeleteOptions. With ``preconditions.uid``, a newer object of the same name is kept and
        Conflict is raised.
        """
        options = {"kind": "DeleteOptions", "apiVersion": "v1", **body} if body else None
        if options and dry:
            # With a body the server ignores the query, and would delete for real.
            options["dryRun"] = ["All"]
        return self._write("DELETE", Request("delete", path, timeout, options, dry))

    def get_list(
        self, path: str, query: Sequence[tuple[str, str]] = (), timeout: tuple[float, float] = READ
    ) -> list[dict[str, Any]]:
        """Return all items of the list at ``path``. ``timeout`` applies to each page. Raises like ``get``."""
        for _ in range(2):
            items: list[dict[str, Any]] = []
            more, pages = "", 0
            while True:
                page = [("limit", str(PAGE)), *([("continue", more)] if more else [])]
                try:
                    answer = self.get(path, [*query, *page], timeout)
                except words.Expired:
                    break  # the continue token expired, because the list changed too much: start over
                batch = answer.get("items")
                if not isinstance(batch, list) or not all(isinstance(item, dict) for item in batch):
                    raise UnexpectedOutput(f"The API {self.server} answered {path} without a list of items.")
                items += batch
                pages += 1
                if pages > MOST // PAGE:
                    raise UnexpectedOutput(
                        f"The API {self.server} lists more than {MOST} objects at {path}, too many to read."
                    )
                metadata = answer.get("metadata")
                more = str(metadata.get("continue") or "") if isinstance(metadata, dict) else ""
                if not more:
                    return items
        raise Unreachable(f"The API {self.server} could not finish listing {path}: it is changing too fast.")

    def close(self) -> None:
        """Refuse further calls and stop a running login program. A request in flight runs until its timeout.

        It is safe to call this twice, and from any thread.
        """
        self._closed = True
        self._program.close()
        with self._lock:
            api = self._client
        if api is not None:
            api.rest_client.pool_manager.clear()

    def _write(self, method: str, request: Request, media: str = "application/json") -> dict[str, Any]:
        if self._read_only:
            raise NotAllowed(
                f"The connection to the API {self.server} is read-only, so etcdtui will not {request.doing}.",
                "Nothing was written.",
                code=Refusal.READ_ONLY,
            )
        query = [("dryRun", "All")] if request.dry else []
        if self._log is None:
            return self._request(method, request, query, media)
        argv = oc.command(request.verb, request.path, request.body, dry=request.dry)
        number = self._log.began(self.server or "the API", argv)
        try:
            answer = self._request(method, request, query, media)
        except BaseException as exc:
            error = exc.message if isinstance(exc, EtcdTuiError) else type(exc).__name__
            self._log.ended(number, None, error)
            raise
        self._log.ended(number, 0)
        return answer

    def _request(
        self, method: str, request: Request, query: Sequence[tuple[str, str]], media: str = ""
    ) -> dict[str, Any]:
        return self._object(request, self._body(method, request, query, media))

    def _body(
        self, method: str, request: Request, query: Sequence[tuple[str, str]], media: str = ""
    ) -> bytes:
        if self._closed:
            raise Unreachable(f"The connection to the API {self.server} was closed.")
        ask = partial(self._ask, method, query=query, media=media)
        if request.writes or request.timeout != READ:
            status, body = ask(request)
        else:
            status, body = self._persist(ask, request)
        if not 200 <= status <= 299:
            raise words.refusal(self.server, self._source, request, status, body)
        return body

    def _persist(self, ask: Callable[[Request], tuple[int, bytes]], request: Request) -> tuple[int, bytes]:
        """Send a read with short timeouts first, then once with the full timeout for a server that is just
        slow.

        Retrying helps in two cases. An API server passes every third request to a frozen etcd member, where
        it hangs. It also answers the first list of a kind with 429.
        """

        def measure(seconds: float) -> tuple[int, bytes]:
            began = time.monotonic()
            answer = ask(replace(request, timeout=(READ[0], seconds)))
            self._reads.record(time.monotonic() - began)
            return answer

        brief = self._reads.brief
        for _ in range(min(BRIEF_TRIES, int(READ[1] / brief))):
            with contextlib.suppress(Unanswered):
                status, body = measure(brief)
                if status != 429:
                    return status, body
                time.sleep(BUSY_PAUSE)
        return measure(READ[1])

    def _object(self, request: Request, body: bytes) -> dict[str, Any]:
        try:
            answer = json.loads(body)
        except ValueError as exc:
            raise words.unreadable(self.server, request, "something that is not JSON", body) from exc
        if not isinstance(answer, dict):
            raise words.unreadable(self.server, request, "JSON that is not an object", body)
        return answer

    def _ask(
        self, method: str, request: Request, query: Sequence[tuple[str, str]], media: str
    ) -> tuple[int, bytes]:
        connect, whole = request.timeout
        deadline = time.monotonic() + connect + whole
        with self._lock:
            api = self._client
        body = bytearray()
        headers = {"Accept": _choose_format(method, request.path)}
        if media:
            headers["Content-Type"] = media
        try:
            prepared = api.param_serialize(
                method,
                request.path,
                query_params=list(query),
                header_params=headers,
                body=request.body,
                auth_settings=["BearerToken"],
            )
            url, all_headers, *rest = prepared[1:]
            all_headers = HTTPHeaderDict(all_headers)
            for name, value in kube.impersonation(api.configuration):
                all_headers.add(name, value)
            send = partial(api.call_api, method, url, all_headers, *rest)
            answer = _sent(request, partial(send, _request_timeout=request.timeout))
            response = answer.response
            try:
                # read1 returns partial data, so that the deadline also holds for a very slow server.
                while block := response.read1(65536, decode_content=True):
                    body += block
                    if time.monotonic() > deadline:
                        raise self._endless(request)
                    if len(body) > ANSWER_LIMIT:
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
        except (http.HTTPError, client.ApiException, OSError, ValueError) as exc:
            raise words.unreachable(self.server, request, exc, api.configuration.proxy) from exc

    def _endless(self, request: Request) -> EtcdTuiError:
        if request.writes:
            return words.unsure(self.server, request, "did not finish its answer")
        return Unanswered(f"The API {self.server} did not finish its answer to {request.path}.")


def _sent(request: Request, send: Callable[[], Any]) -> Any:
    """Call ``send`` and return the response. A read is repeated once if its connection was reset.

    The server may have closed an idle connection, or its virtual IP may have moved to another server.
    """
    try:
        return send()
    except http.ProtocolError as exc:
        if request.writes or not isinstance(exc.args[-1], ConnectionError):
            raise
        return send()


def _choose_format(method: str, path: str) -> str:
    """Return the Accept header. For secrets, request only metadata, so etcd's keys stay in the cluster."""
    if method == "GET" and path.startswith(f"{SECRETS}/"):
        return "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1"
    return "application/json, */*"
