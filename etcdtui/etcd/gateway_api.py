"""Build HTTP/1.1 requests for etcd's gRPC gateway and parse the responses.

The gateway listens on the client port, unless ``--listen-client-http-urls`` sets another one.
"""

from __future__ import annotations

import base64
import json
from collections.abc import Mapping
from typing import Any

from etcdtui.errors import EtcdTuiError, UnexpectedOutput
from etcdtui.etcd import json_shapes as shapes
from etcdtui.etcd.http1 import NoGateway, Request, Response
from etcdtui.model.members import EndpointStatus, MemberList
from etcdtui.model.problems import Fault, Problem
from etcdtui.text import clean

_GRPC = {2: "unknown", 4: "deadline exceeded", 8: "resource exhausted", 14: "unavailable"}
_NOT_SERVED = frozenset({404, 405, 415, 426})


class GatewayError(EtcdTuiError):
    """An error response from etcd, with its HTTP ``status``, gRPC ``code`` and ``etcd_message``."""

    def __init__(self, what: str, status: int, code: int, said: str) -> None:
        words = clean(said.strip(), 200) or _GRPC.get(code, "no reason given")
        super().__init__(f"etcd answered {what} with {status}: {words}.")
        self.status, self.code, self.said = status, code, said

    @property
    def fault(self) -> Fault:
        """The kind of failure, derived from the message."""
        said = self.said.lower()
        if "no leader" in said or "leader changed" in said:
            return Fault.NO_LEADER
        if "timed out" in said or "deadline" in said or self.code == 4:
            return Fault.NO_QUORUM_READ
        return Fault.ODD

    @property
    def problem(self) -> Problem:
        return Problem(self.fault, self.message, self.hint)


def status() -> Request:
    """Build a request for a member's own status, which needs no quorum."""
    return _post("/v3/maintenance/status", {})


def member_list() -> Request:
    """Build a request for the member list as this member knows it."""
    return _post("/v3/cluster/member/list", {})


def linearizable_read() -> Request:
    """Build a read that needs quorum, as ``endpoint health`` does. The key need not exist."""
    return _range(serializable=False)


def serializable_read() -> Request:
    """Build a read that a member answers from its own data, without contacting the others."""
    return _range(serializable=True)


def version() -> Request:
    """Build the cheapest request that checks for a response. It needs no quorum."""
    return Request("GET", "/version")


def unknown_page() -> Request:
    """Build a request for an unknown page, which etcd answers with 404 without taking any lock.

    Since 3.6, even /version waits for a database commit.
    """
    return Request("GET", "/etcdtui-ping")


def metrics() -> Request:
    return Request("GET", "/metrics")


def parse_status(response: Response) -> EndpointStatus:
    """Parse a status. Like every parser here, raises GatewayError, NoGateway or UnexpectedOutput."""
    return shapes.endpoint_status(json_of(response, "the status request"))


def parse_member_list(response: Response) -> MemberList:
    return shapes.member_list(json_of(response, "the member list request"))


def check_read(response: Response) -> None:
    """Check that the read succeeded, whether or not it found a key.

    "Permission denied" counts as success, as in ``etcdctl endpoint health``, because the quorum took part.
    """
    if response.status == 403 and b"permission denied" in response.body:
        return
    answer = shapes.table(json_of(response, "the read"), "The response to the read")
    if "header" not in answer:
        raise UnexpectedOutput("The response to the read has no header.")


def parse_metrics(response: Response) -> bytes:
    """Return the body of the metrics page, for ``metrics.parse_scrape``."""
    if response.status != 200:
        raise _refusal(response, "the metrics page")
    return response.body


def _post(path: str, body: Mapping[str, Any]) -> Request:
    return Request("POST", path, json.dumps(body, separators=(",", ":")).encode())


def _range(*, serializable: bool) -> Request:
    body: dict[str, Any] = {"key": base64.b64encode(b"health").decode(), "limit": "1", "keys_only": True}
    if serializable:
        body["serializable"] = True
    return _post("/v3/kv/range", body)


def json_of(response: Response, what: str) -> Any:
    """Return the JSON body of a response. Raises GatewayError, NoGateway or UnexpectedOutput."""
    if response.status != 200:
        raise _refusal(response, what)
    return shapes.load(response.body, what)


def _refusal(response: Response, what: str) -> EtcdTuiError:
    """Return the error for an unsuccessful response, with etcd's own message if the body has one."""
    try:
        body = json.loads(response.body)
    except (ValueError, RecursionError):
        body = None
    if isinstance(body, dict):
        message = next((body[key] for key in ("error", "message") if isinstance(body.get(key), str)), "")
        code = body.get("code")
        # etcd's own "not found" starts with "etcdserver:"; this one is from the HTTP router (3.6 and newer).
        unrouted = response.status == 404 and message == "Not Found"
        if (message or isinstance(code, int)) and not unrouted:
            return GatewayError(what, response.status, code if type(code) is int else 0, message)
    message = clean(response.body[:400].decode("utf-8", "replace").strip(), 120)
    if response.status in _NOT_SERVED:
        return NoGateway(
            f"{what[0].upper()}{what[1:]} is not served there: {response.status} {message}.",
            "etcd may serve HTTP on another port, or its gateway may be disabled.",
        )
    return UnexpectedOutput(f"{what[0].upper()}{what[1:]} was answered with {response.status}: {message}.")
