"""Convert API and connection errors into etcdtui's errors. This module does no I/O.

For a write, each error also says whether it was applied, was not applied, or is unconfirmed.
"""

from __future__ import annotations

import contextlib
import json
import re
import socket
import ssl
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlsplit

from kubernetes import client
from urllib3 import exceptions as http

from etcdtui.errors import (
    AlreadyExists,
    AuthFailed,
    Conflict,
    ConnectionRefused,
    DatabaseFull,
    EtcdTuiError,
    Forbidden,
    Invalid,
    NameUnknown,
    NotFound,
    TimedOut,
    TlsFailed,
    Unanswered,
    UnexpectedOutput,
    Unreachable,
    WriteUnconfirmed,
)
from etcdtui.model.hints import name_page
from etcdtui.openshift import oc_command as oc
from etcdtui.remote.kubernetes.redaction import redact

_LACKING = re.compile(
    r'User "(?P<user>[^"]+)" cannot (?P<verb>\S+) resource "(?P<resource>[^"]+)"'
    r' in API group "(?P<group>[^"]*)"(?: in the namespace "(?P<namespace>[^"]+)")?'
)


@dataclass(frozen=True, slots=True)
class Request:
    """An API request. ``timeout`` is (connect, whole response) in seconds. A dry run is server-side."""

    verb: oc.Verb
    path: str
    timeout: tuple[float, float]
    body: Mapping[str, Any] | None = None
    dry: bool = False

    @property
    def writes(self) -> bool:
        return self.verb != "get"

    @property
    def doing(self) -> str:
        """The request as a verb phrase for messages, such as ``patch etcd/cluster``."""
        if not self.writes:
            return f"get {self.path}"
        if oc.target(self.path).part == "approval":
            return f"decide on csr/{oc.target(self.path).name}"
        return f"{self.verb} {oc.named(self.path, self.body)}"


class Expired(Unreachable):
    """The continue token of a list has expired."""


def unsure(server: str, request: Request, said: str) -> WriteUnconfirmed:
    """Return the error for a write whose response was lost."""
    if "database space exceeded" in said:  # etcd's error, which the API passes on without a code
        return DatabaseFull(
            f"The API {server} was asked to {request.doing}, but etcd is full.",
            f"Free space ({name_page('maintenance')}), then try again.",
            reason=said,
        )
    return WriteUnconfirmed(
        f"The API {server} was asked to {request.doing}, and {said}. It is unknown whether this took effect.",
        "etcdtui checks the current state before it tries again.",
        reason=said,
    )


def unreachable(server: str, request: Request, exc: Exception, proxy: str | None = None) -> EtcdTuiError:
    """Return the error for a request that failed in transit. ``proxy`` is the URL of its proxy."""
    error = _unreachable(server, request, exc)
    if proxy:
        place = urlsplit(proxy)
        where = f"{place.hostname}:{place.port}" if place.port else str(place.hostname)
        cause = _innermost(exc)
        if isinstance(cause, ConnectionRefusedError | socket.gaierror):
            refused = isinstance(cause, ConnectionRefusedError)
            why = "nothing is listening there" if refused else _reason(cause)
            nothing = " Nothing was written." if request.writes else ""
            return type(error)(
                f"The proxy {where} to the API {server} cannot be reached: {why}.{nothing}",
                "Start it (ssh -D, a VPN), or correct proxy-url in the kubeconfig or HTTPS_PROXY.",
            )
        if " 407 " in str(cause):
            error.hint = "The proxy requires a login. Add USER:PASSWORD@ to proxy-url or HTTPS_PROXY."
        error.hint = f"{error.hint} The connection goes through the proxy {where}.".strip()
    return error


def _unreachable(server: str, request: Request, exc: Exception) -> EtcdTuiError:
    name = f"The API {server}"
    cause = _innermost(exc)
    sent = request.writes and not _never_arrived(exc, cause)
    nothing = " Nothing was written." if request.writes else ""
    connect, whole = request.timeout
    if isinstance(exc, http.NameResolutionError):
        return NameUnknown(
            f"{name} has a host name that does not resolve.{nothing}", "Check the kubeconfig and DNS."
        )
    if isinstance(cause, ConnectionRefusedError):
        return ConnectionRefused(
            f"{name} refuses the connection: nothing is listening there.{nothing}", "Is the API server up?"
        )
    if isinstance(exc, http.ConnectTimeoutError) and not isinstance(exc, http.NewConnectionError):
        return TimedOut(
            f"{name} does not answer: no connection within {connect:g} s.{nothing}",
            "The host may be down, or a firewall may be dropping the packets.",
        )
    if isinstance(exc, http.ReadTimeoutError):
        if sent:
            return unsure(server, request, f"gave no answer within {whole:g} s")
        return Unanswered(
            f"{name} accepts connections but gave no answer to {request.path} within {whole:g} s."
        )
    if isinstance(cause, ssl.SSLEOFError | ssl.SSLZeroReturnError) and not sent:
        return ConnectionRefused(
            f"{name} closes the connection without an answer.{nothing}",
            "A load balancer does that while no API server is ready.",
        )
    if isinstance(exc, client.ApiException) or "CERTIFICATE" in str(exc) or "SSL" in str(exc):
        why = _reason(getattr(exc, "reason", None) or exc)
        if sent:
            return unsure(server, request, f"the connection broke: {why}")
        ours = "PEM" in str(exc) or "MISMATCH]" in str(exc) or "alert" in str(exc)
        if ours:
            hint = "Check the client certificate and key in the kubeconfig."
        else:
            hint = "Check that certificate-authority-data in the kubeconfig belongs to this cluster."
        return TlsFailed(f"The TLS handshake with the API {server} failed: {why}.{nothing}", hint)
    if sent:
        return unsure(server, request, f"the connection broke: {_reason(cause)}")
    return Unreachable(f"{name} cannot be reached: {_reason(cause)}.{nothing}")


def refusal(server: str, source: str, request: Request, status: int, body: bytes) -> EtcdTuiError:
    """Return the error for an unsuccessful HTTP status."""
    reason, path = message(body), request.path
    if request.verb == "create" and request.body:
        reason = redact(reason, request.body)
    if status == 401:
        nothing = " Nothing was written." if request.writes else ""
        return AuthFailed(
            f"The API {server} does not accept the credentials of {source}: {reason}.{nothing}",
            "Log in again: oc login",
        )
    if status == 403:
        return _forbidden(server, request, reason)
    if status == 404:
        what = oc.named(path, request.body) if request.writes else path
        return NotFound(f"The API {server} has no {what}: {reason}.")
    if not request.writes:
        return _no_read(server, path, status, reason)
    if status == 409 and _status_reason(body) == "AlreadyExists":
        return AlreadyExists(
            f"The API {server} did not {request.doing}: {reason}.",
            "Check the existing object and who owns it.",
        )
    if status == 409:
        return Conflict(
            f"The API {server} did not {request.doing}, because the object has changed: {reason}.",
            "Another client changed it in the meantime. Check it again before you retry.",
        )
    if status == 429:
        return Unreachable(f"The API {server} is too busy to {request.doing}: {reason}. Nothing was written.")
    if status >= 500:
        return unsure(server, request, f"answered with error {status}: {reason}")
    return Invalid(f"The API {server} refuses to {request.doing}: {reason}.", "Nothing was written.")


def unreadable(server: str, request: Request, what: str, body: bytes) -> UnexpectedOutput:
    """Return the error for a successful response with an unreadable body."""
    done = " According to the status code, the request succeeded." if request.writes else ""
    asked = f"the request to {request.doing} " if request.writes else f"{request.path} "
    return UnexpectedOutput(f"The API {server} answered {asked}with {what}: {body[:80]!r}.{done}")


def _no_read(server: str, path: str, status: int, said: str) -> EtcdTuiError:
    if status == 410:
        return Expired(f"The list {path} expired on the API {server} before it was fully read.")
    if status >= 500 or status == 429:
        return Unreachable(
            f"The API {server} answers {path} with error {status}: {said}.",
            "The API server is running but unhealthy. etcd may be the cause.",
        )
    return UnexpectedOutput(f"The API {server} answers {path} with status {status}: {said}.")


def _forbidden(server: str, request: Request, reason: str) -> Forbidden:
    """Return Forbidden, with the missing permission in ``oc auth can-i`` form if the API names it."""
    match = _LACKING.search(reason)
    if match is None:
        return Forbidden(f"The API {server} denied the request to {request.doing}: {reason}.")
    what = match["resource"] + (f".{match['group']}" if match["group"] else "")
    where = f" in namespace {match['namespace']}" if match["namespace"] else ""
    asked = f" -n {match['namespace']}" if match["namespace"] else ""
    permission = f"{match['verb']} {what}{asked}"
    return Forbidden(
        f"The API {server} denied the request to {request.doing}: {match['user']} lacks permission to "
        f"{match['verb']} {what}{where}.",
        f"Ask an administrator for the permission “{permission}”, or log in as another user.",
        right=permission,
    )


def _never_arrived(exc: Exception, said: BaseException) -> bool:
    """Return whether no connection was established, so that the server cannot have read the request."""
    before = (http.ConnectTimeoutError, http.NewConnectionError, http.NameResolutionError, http.ProxyError)
    if isinstance(exc, before) or isinstance(said, ConnectionRefusedError):
        return True
    return any(word in str(exc) for word in ("CERTIFICATE", "alert", "PEM", "MISMATCH]"))


def _reason(exc: object) -> str:
    """Return the error text without the SSL library's error code and C source line."""
    words = str(exc).strip().splitlines()
    said = re.sub(r"\s*\(_ssl\.c:\d+\)|\[SSL(: \w+)?\]\s*", "", words[-1] if words else type(exc).__name__)
    return said.strip().rstrip(".")


def _innermost(exc: BaseException) -> BaseException:
    while (cause := exc.__cause__ or exc.__context__) is not None:
        exc = cause
    return exc


def message(body: bytes) -> str:
    """Return the message of a Status object, or the beginning of any other body."""
    message = _status_object(body).get("message")
    if isinstance(message, str):
        return message.strip().rstrip(".")
    return body[:120].decode("utf-8", "replace").strip() or "no reason given"


def _status_reason(body: bytes) -> str:
    return str(_status_object(body).get("reason") or "")


def _status_object(body: bytes) -> Mapping[str, Any]:
    with contextlib.suppress(ValueError):
        status = json.loads(body)
        if isinstance(status, dict):
            return status
    return {}
