"""The requests to the Kubernetes API, in raw JSON, whichever transport carries them."""

import json
from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence
from typing import Any, Protocol

from etcdtui.errors import (
    EtcdTuiError,
    NotAllowed,
    UnexpectedOutput,
    Unreachable,
)
from etcdtui.guidance.refusals import Refusal
from etcdtui.openshift import oc_command
from etcdtui.openshift.operators import SECRETS_PATH
from etcdtui.openshift.tables import parse_rows
from etcdtui.remote.kubernetes import api_errors
from etcdtui.remote.kubernetes.api_errors import ApiRequest

MAX_LIST_ITEMS = 100_000
"""The most objects to read from one list. A cluster has a few thousand nodes at most."""

READ_TIMEOUTS, WRITE_TIMEOUTS = (3.0, 10.0), (3.0, 20.0)
"""Seconds to connect, and seconds for the whole response. A write also waits for webhooks and the quorum."""

MERGE_PATCH_TYPE = "application/merge-patch+json"


Query = Sequence[tuple[str, str]]


class WriteLog(Protocol):
    """Records every write as the equivalent ``oc`` command."""

    def record_start(self, host: str, argv: Sequence[str]) -> int: ...
    def record_finish(self, number: int, status: int | None, error: str = "") -> None: ...


def is_etcd_secret(path: str) -> bool:
    """Return whether the object may hold one of etcd's keys, so that only its metadata is to be read."""
    return path.startswith(f"{SECRETS_PATH}/")


class BaseApiClient(ABC):
    """``log`` records every write, and ``read_only`` refuses all of them."""

    list_page_size = 500  # objects

    def __init__(self, log: WriteLog | None, *, read_only: bool) -> None:
        self._log, self._read_only = log, read_only

    @property
    @abstractmethod
    def server(self) -> str:
        """What follows "The API" in messages."""

    @abstractmethod
    def _request_body(self, method: str, request: ApiRequest, query: Query, content_type: str = "") -> bytes:
        """Send a request and return the body of a successful response. Raises the errors of ``get``."""

    def get(
        self, path: str, query: Query = (), timeout: tuple[float, float] = READ_TIMEOUTS
    ) -> dict[str, Any]:
        """Return the object at ``path``. ``timeout`` is (connect, whole response) in seconds.

        Raises Unreachable and its subclasses, TlsFailed, AuthFailed, Forbidden, NotFound or UnexpectedOutput.
        """
        return self._request_object("GET", ApiRequest("get", path, timeout), query)

    def get_text(self, path: str, query: Query, timeout: tuple[float, float] = READ_TIMEOUTS) -> str:
        """Return a response that is not JSON, such as a log. Raises the errors of ``get``."""
        body = self._request_body("GET", ApiRequest("get", path, timeout), query)
        return body.decode("utf-8", "replace")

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
        self, path: str, query: Query = (), timeout: tuple[float, float] = READ_TIMEOUTS
    ) -> list[dict[str, Any]]:
        """Return all items of the list at ``path``. ``timeout`` applies to each page. Raises like ``get``.

        With a limit in the query, it stops once it has that many, so only a shorter result is the whole list.
        """
        limit = float(dict(query).get("limit", "inf"))
        for _ in range(2):  # start over once if the list expires
            items: list[dict[str, Any]] = []
            continue_token, pages = "", 0
            while True:
                try:
                    response = self.get(path, self._add_paging(query, continue_token), timeout)
                except api_errors.ListExpired:
                    break  # the continue token expired, because the list changed too much: start over
                batch = parse_rows(response) if response.get("kind") == "Table" else response.get("items")
                if not isinstance(batch, list) or not all(isinstance(item, dict) for item in batch):
                    raise UnexpectedOutput(f"The API {self.server} answered {path} without a list of items.")
                items += batch
                pages += 1
                if pages > MAX_LIST_ITEMS // self.list_page_size:
                    raise UnexpectedOutput(
                        f"The API {self.server} lists more than {MAX_LIST_ITEMS} objects at {path}, "
                        "too many to read."
                    )
                metadata = response.get("metadata")
                continue_token = str(metadata.get("continue") or "") if isinstance(metadata, dict) else ""
                if not continue_token or len(items) >= limit:
                    return items
        raise Unreachable(f"The API {self.server} could not finish listing {path}: it is changing too fast.")

    def _add_paging(self, query: Query, continue_token: str = "") -> Query:
        position = [("continue", continue_token)] if continue_token else []
        limit = [] if "limit" in dict(query) else [("limit", str(self.list_page_size))]
        return [*query, *limit, *position]

    def _write(
        self, method: str, request: ApiRequest, content_type: str = "application/json"
    ) -> dict[str, Any]:
        """Send a write, log it, and return the response. Raises NotAllowed in read-only mode."""
        if self._read_only:
            raise NotAllowed(
                f"The connection to the API {self.server} is read-only, "
                f"so etcdtui will not {request.description}.",
                f"Nothing was written. {Refusal.READ_ONLY.step}",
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
        self, method: str, request: ApiRequest, query: Query, content_type: str = ""
    ) -> dict[str, Any]:
        return self._parse_object(request, self._request_body(method, request, query, content_type))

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
