"""Build HTTP/1.1 requests for etcd's gRPC gateway and parse the responses.

The gateway listens on the client port, unless ``--listen-client-http-urls`` sets another one.
"""

import base64
import json
from collections.abc import Mapping
from functools import cache, lru_cache
from typing import Any

from etcdtui.errors import EtcdTuiError, UnexpectedOutput
from etcdtui.etcd import json_fields
from etcdtui.etcd.gzip_body import unpack_if_gzip
from etcdtui.etcd.http1 import HttpRequest, HttpResponse, NoGateway
from etcdtui.model.membership.members import EndpointStatus, MemberList
from etcdtui.model.messages.known_error import find_known_error
from etcdtui.model.messages.server_errors import SERVER_ERRORS
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.text import sanitize

_GRPC_CODE_NAMES = {2: "unknown", 4: "deadline exceeded", 8: "resource exhausted", 14: "unavailable"}
_GRPC_DEADLINE_EXCEEDED = 4
_NOT_SERVED_STATUSES = frozenset({404, 405, 415, 426})


class GatewayError(EtcdTuiError):
    """An error response from etcd, with its HTTP ``status``, gRPC ``code`` and ``etcd_message``."""

    def __init__(self, request_name: str, status: int, code: int, etcd_message: str) -> None:
        reason = sanitize(etcd_message.strip(), 200) or _GRPC_CODE_NAMES.get(code, "no reason given")
        super().__init__(f"etcd answered {request_name} with {status}: {reason}.")
        self.status, self.code, self.etcd_message = status, code, etcd_message

    @property
    def fault(self) -> Fault:
        """The kind of failure, derived from the message."""
        message = self.etcd_message.lower()
        if (known := find_known_error(SERVER_ERRORS, message)) and known.fault:
            return known.fault
        if "timed out" in message or "deadline" in message or self.code == _GRPC_DEADLINE_EXCEEDED:
            return Fault.NO_QUORUM_READ
        return Fault.UNEXPECTED_RESPONSE

    @property
    def problem(self) -> SourceFailure:
        return SourceFailure(self.fault, self.message, self.hint)


@cache
def make_status_request() -> HttpRequest:
    """Build a request for a member's own status, which needs no quorum."""
    return _make_post_request("/v3/maintenance/status", {})


@cache
def make_member_list_request() -> HttpRequest:
    """Build a request for the member list as this member knows it."""
    return _make_post_request("/v3/cluster/member/list", {})


@cache
def make_linearizable_read_request() -> HttpRequest:
    """Build a read that needs quorum, as ``endpoint health`` does. The key need not exist."""
    return _make_range_request(serializable=False)


@cache
def make_serializable_read_request() -> HttpRequest:
    """Build a read that a member answers from its own data, without contacting the others."""
    return _make_range_request(serializable=True)


def make_version_request() -> HttpRequest:
    """Build the cheapest request that checks for a response. It needs no quorum."""
    return HttpRequest("GET", "/version")


def make_ping_request() -> HttpRequest:
    """Build a request for an unknown page, which etcd answers with 404 without taking any lock.

    Since 3.6, even /version waits for a database commit.
    """
    return HttpRequest("GET", "/etcdtui-ping")


def make_metrics_request() -> HttpRequest:
    return HttpRequest("GET", "/metrics", accepts_gzip=True)


def parse_status(response: HttpResponse) -> EndpointStatus:
    """Parse a status. Like every parser here, raises GatewayError, NoGateway or UnexpectedOutput."""
    return json_fields.parse_endpoint_status(parse_json_response(response, "the status request"))


def parse_member_list(response: HttpResponse) -> MemberList:
    return _parse_member_list(response.status, response.body)


@lru_cache(maxsize=32)  # each member repeats its response until the members or the leader change
def _parse_member_list(status: int, body: bytes) -> MemberList:
    response = HttpResponse(status, body=body)
    return json_fields.parse_member_list(parse_json_response(response, "the member list request"))


def check_read_response(response: HttpResponse) -> None:
    """Check that the read succeeded, whether or not it found a key.

    "Permission denied" counts as success, as in ``etcdctl endpoint health``, because the quorum took part.
    """
    if response.status == 403 and b"permission denied" in response.body:
        return
    body = json_fields.require_object(parse_json_response(response, "the read"), "The response to the read")
    if "header" not in body:
        raise UnexpectedOutput("The response to the read has no header.")


def parse_metrics(response: HttpResponse) -> bytes:
    """Return the body of the metrics page, for ``metrics.parse_scrape``."""
    if response.status != 200:
        raise _make_response_error(response, "the metrics page")
    return unpack_if_gzip(response.body)


def _make_post_request(path: str, body: Mapping[str, Any]) -> HttpRequest:
    return HttpRequest("POST", path, json.dumps(body, separators=(",", ":")).encode())


def _make_range_request(*, serializable: bool) -> HttpRequest:
    body: dict[str, Any] = {"key": base64.b64encode(b"health").decode(), "limit": "1", "keys_only": True}
    if serializable:
        body["serializable"] = True
    return _make_post_request("/v3/kv/range", body)


def parse_json_response(response: HttpResponse, request_name: str) -> Any:
    """Return the JSON body of a response. Raises GatewayError, NoGateway or UnexpectedOutput."""
    if response.status != 200:
        raise _make_response_error(response, request_name)
    return json_fields.parse_json(response.body, request_name)


def _make_response_error(response: HttpResponse, request_name: str) -> EtcdTuiError:
    """Return the error for an unsuccessful response, with etcd's own message if the body has one."""
    try:
        body = json.loads(response.body)
    except ValueError, RecursionError:
        body = None
    if isinstance(body, dict):
        message = next((body[key] for key in ("error", "message") if isinstance(body.get(key), str)), "")
        code = body.get("code")
        # etcd's own "not found" starts with "etcdserver:"; this one is from the HTTP router (3.6 and newer).
        is_router_error = response.status == 404 and message == "Not Found"
        if (message or isinstance(code, int)) and not is_router_error:
            return GatewayError(request_name, response.status, code if type(code) is int else 0, message)
    excerpt = sanitize(response.body[:400].decode("utf-8", "replace").strip(), 120)
    capitalized_name = request_name[0].upper() + request_name[1:]
    if response.status in _NOT_SERVED_STATUSES:
        return NoGateway(
            f"{capitalized_name} is not served there: {response.status} {excerpt}.",
            "etcd may serve HTTP on another port, or its gateway may be disabled.",
        )
    return UnexpectedOutput(f"{capitalized_name} was answered with {response.status}: {excerpt}.")
