"""Convert API and connection errors into etcdtui's errors. This module does no I/O.

For a write, each error also says whether it was applied, was not applied, or is unconfirmed.
"""

from __future__ import annotations

import contextlib
import json
import re
import ssl
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

import urllib3.exceptions
from kubernetes import client

from etcdtui.errors import (
    AlreadyExists,
    AuthFailed,
    Conflict,
    ConnectionRefused,
    DatabaseFull,
    EtcdTuiError,
    Forbidden,
    InvalidObject,
    NameNotResolved,
    NotFound,
    RequestTimedOut,
    TimedOut,
    TlsFailed,
    UnexpectedOutput,
    Unreachable,
    WebhookFailed,
    WriteUnconfirmed,
)
from etcdtui.guidance.current_hints import format_help_command
from etcdtui.network import proxies
from etcdtui.network.root_cause import find_root_cause
from etcdtui.network.trust import suggest_certificate_remedy
from etcdtui.openshift import oc_command
from etcdtui.openshift.json_values import dict_at
from etcdtui.remote.kubernetes.redaction import redact_object_contents

_OWNERSHIP_FIELDS = {"managedFields", "ownerReferences"}
_ADMISSION_PATTERN = re.compile(
    r"""(admission webhook|ValidatingAdmissionPolicy) ["'][a-z0-9.-]{1,253}["']"""
)
_FAILED_WEBHOOK_PATTERN = re.compile(r'failed calling webhook "(?P<name>[a-z0-9.-]{1,253})"')
_MISSING_PERMISSION_PATTERN = re.compile(
    r'User "(?P<user>[^"]+)" cannot (?P<verb>\S+) resource "(?P<resource>[^"]+)"'
    r' in API group "(?P<group>[^"]*)"(?: in the namespace "(?P<namespace>[^"]+)")?'
)


@dataclass(frozen=True, slots=True)
class ApiRequest:
    """An API request. ``timeout`` is (connect, whole response) in seconds. A dry run is server-side."""

    verb: oc_command.Verb
    path: str
    timeout: tuple[float, float]
    body: Mapping[str, Any] | None = None
    dry_run: bool = False
    strict: bool = False  # unknown fields are rejected instead of dropped
    tail_bytes: int = 0  # if set, only this much of the end of a file is requested

    @property
    def is_write(self) -> bool:
        return self.verb != "get"

    @property
    def description(self) -> str:
        """The request as a verb phrase for messages, such as ``patch etcd/cluster``."""
        if not self.is_write:
            return f"get {self.path}"
        target = oc_command.parse_target(self.path)
        if target.subresource == "approval":
            return f"decide on csr/{target.name}"
        return f"{self.verb} {oc_command.format_object_name(self.path, self.body)}"


class ListExpired(Unreachable):
    """The continue token of a list has expired."""


def make_unconfirmed_write_error(server: str, request: ApiRequest, reason: str) -> WriteUnconfirmed:
    """Return the error for a write whose response was lost."""
    if "database space exceeded" in reason:  # etcd's error, which the API passes on without a code
        return DatabaseFull(
            f"The API {server} was asked to {request.description}, but etcd is full.",
            f"Free space ({format_help_command('maintenance')}), then try again.",
            reason=reason,
        )
    return WriteUnconfirmed(
        f"The API {server} was asked to {request.description}, and {reason}. "
        "It is unknown whether this took effect.",
        "etcdtui checks the current state before it tries again.",
        reason=reason,
    )


def make_transport_error(
    server: str, request: ApiRequest, exc: Exception, proxy: proxies.Proxy | None = None
) -> EtcdTuiError:
    """Return the error for a request that failed in transit."""
    error = _convert_transport_error(server, request, exc)
    if proxy and proxies.is_proxy_failure(exc):
        cause = find_root_cause(exc)
        write_note = " Nothing was written." if request.is_write else ""
        return type(error)(
            f"The API {server} cannot be reached through the proxy: {_describe_error(cause)}.{write_note}",
            proxies.suggest_proxy_remedy(proxy, cause, "certificate-authority-data of the kubeconfig"),
        )
    if proxy:
        error.hint = f"{error.hint} {proxies.describe_route(proxy)}".strip()
    return error


def _convert_transport_error(server: str, request: ApiRequest, exc: Exception) -> EtcdTuiError:
    """Convert an exception from urllib3 or the Kubernetes library into the matching etcdtui error."""
    subject = f"The API {server}"
    cause = find_root_cause(exc)
    write_was_sent = request.is_write and not _is_connect_failure(exc, cause)
    write_note = " Nothing was written." if request.is_write else ""
    connect_timeout, response_timeout = request.timeout
    if isinstance(exc, urllib3.exceptions.NameResolutionError):
        return NameNotResolved(
            f"{subject} has a host name that does not resolve.{write_note}", "Check the kubeconfig and DNS."
        )
    if isinstance(cause, ConnectionRefusedError):
        return ConnectionRefused(
            f"{subject} refuses the connection: nothing is listening there.{write_note}",
            "Is the API server up?",
        )
    # In urllib3, NewConnectionError is a subclass of ConnectTimeoutError although it is not a timeout.
    if isinstance(exc, urllib3.exceptions.ConnectTimeoutError) and not isinstance(
        exc, urllib3.exceptions.NewConnectionError
    ):
        return TimedOut(
            f"{subject} does not answer: no connection within {connect_timeout:g} s.{write_note}",
            "The host may be down, or a firewall may be dropping the packets.",
        )
    if isinstance(exc, urllib3.exceptions.ReadTimeoutError):
        if write_was_sent:
            return make_unconfirmed_write_error(
                server, request, f"gave no answer within {response_timeout:g} s"
            )
        return RequestTimedOut(
            f"{subject} accepts connections but gave no answer to {request.path} within "
            f"{response_timeout:g} s."
        )
    if isinstance(cause, ssl.SSLEOFError | ssl.SSLZeroReturnError) and not write_was_sent:
        return ConnectionRefused(
            f"{subject} closes the connection without an answer.{write_note}",
            "A load balancer does that while no API server is ready.",
        )
    # The Kubernetes library wraps TLS errors in ApiException.
    if isinstance(exc, client.ApiException) or "CERTIFICATE" in str(exc) or "SSL" in str(exc):
        reason = _describe_error(getattr(exc, "reason", None) or exc)
        if write_was_sent:
            return make_unconfirmed_write_error(server, request, f"the connection broke: {reason}")
        is_client_problem = "PEM" in str(exc) or "MISMATCH]" in str(exc) or "alert" in str(exc)
        if is_client_problem:
            hint = "Check the client certificate and key in the kubeconfig."
        else:
            hint = suggest_certificate_remedy(
                cause,
                ca_hint="Check that certificate-authority-data in the kubeconfig belongs to this cluster.",
                name_setting="tls-server-name in the kubeconfig",
            )
        return TlsFailed(f"The TLS handshake with the API {server} failed: {reason}.{write_note}", hint)
    if write_was_sent:
        return make_unconfirmed_write_error(
            server, request, f"the connection broke: {_describe_error(cause)}"
        )
    return Unreachable(f"{subject} cannot be reached: {_describe_error(cause)}.{write_note}")


def make_status_error(
    server: str, credentials_source: str, request: ApiRequest, status: int, body: bytes
) -> EtcdTuiError:
    """Return the error for an unsuccessful HTTP status."""
    reason = parse_status_message(body)
    path = request.path
    if request.verb == "create" and request.body:
        reason = redact_object_contents(reason, request.body)
    elif request.verb == "patch" and _OWNERSHIP_FIELDS & dict_at(request.body, "metadata").keys():
        # Admission sees the whole object and may quote secret values, which this patch does not contain.
        refuser = _MISSING_PERMISSION_PATTERN.search(reason) or _ADMISSION_PATTERN.search(reason)
        reason = refuser[0] if refuser else _parse_status_reason(body) or "no reason given"
    if status == 401:
        write_note = " Nothing was written." if request.is_write else ""
        return AuthFailed(
            f"The API {server} does not accept the credentials of {credentials_source}: "
            f"{reason}.{write_note}",
            "Log in again: oc login",
        )
    if status == 403:
        return _make_forbidden_error(server, request, reason)
    if status == 404:
        target = oc_command.format_object_name(path, request.body) if request.is_write else path
        return NotFound(f"The API {server} has no {target}: {reason}.")
    if not request.is_write:
        return _make_read_error(server, path, status, reason)
    if status == 409 and _parse_status_reason(body) == "AlreadyExists":
        return AlreadyExists(
            f"The API {server} did not {request.description}: {reason}.",
            "Check the existing object and who owns it.",
        )
    if status == 409:
        return Conflict(
            f"The API {server} did not {request.description}, because the object has changed: {reason}.",
            "Another client changed it in the meantime. Check it again before you retry.",
        )
    if status == 429:
        return Unreachable(
            f"The API {server} is too busy to {request.description}: {reason}. Nothing was written."
        )
    if status >= 500 and (webhook := _FAILED_WEBHOOK_PATTERN.search(parse_status_message(body))):
        return WebhookFailed(
            f"The API {server} did not {request.description}: {reason}.",
            "Check the webhook's server, then try again.",
            reason=f"answered with error {status}: {reason}",
            webhook=webhook["name"],
        )
    if status >= 500:
        return make_unconfirmed_write_error(server, request, f"answered with error {status}: {reason}")
    return InvalidObject(
        f"The API {server} refuses to {request.description}: {reason}.", "Nothing was written."
    )


def make_unreadable_body_error(
    server: str, request: ApiRequest, problem: str, body: bytes
) -> UnexpectedOutput:
    """Return the error for a successful response with an unreadable body."""
    write_note = " According to the status code, the request succeeded." if request.is_write else ""
    target = f"the request to {request.description}" if request.is_write else request.path
    return UnexpectedOutput(f"The API {server} answered {target} with {problem}: {body[:80]!r}.{write_note}")


def _make_read_error(server: str, path: str, status: int, reason: str) -> EtcdTuiError:
    if status == 410:
        return ListExpired(f"The list {path} expired on the API {server} before it was fully read.")
    if status >= 500 or status == 429:
        return Unreachable(
            f"The API {server} answers {path} with error {status}: {reason}.",
            "The API server is running but unhealthy. If etcd is healthy, read the API server's log.",
        )
    return UnexpectedOutput(f"The API {server} answers {path} with status {status}: {reason}.")


def _make_forbidden_error(server: str, request: ApiRequest, reason: str) -> Forbidden:
    """Return Forbidden, with the missing permission in ``oc auth can-i`` form if the API names it."""
    match = _MISSING_PERMISSION_PATTERN.search(reason)
    if match is None:
        return Forbidden(f"The API {server} denied the request to {request.description}: {reason}.")
    resource = f"{match['resource']}.{match['group']}" if match["group"] else match["resource"]
    namespace_text = f" in namespace {match['namespace']}" if match["namespace"] else ""
    namespace_flag = f" -n {match['namespace']}" if match["namespace"] else ""
    permission = f"{match['verb']} {resource}{namespace_flag}"
    return Forbidden(
        f"The API {server} denied the request to {request.description}: {match['user']} lacks permission to "
        f"{match['verb']} {resource}{namespace_text}.",
        f"Ask an administrator for the permission “{permission}”, or log in as another user.",
        permission=permission,
    )


def _is_connect_failure(exc: Exception, cause: BaseException) -> bool:
    """Return whether no connection was established, so that the server cannot have read the request."""
    connect_errors = (
        urllib3.exceptions.ConnectTimeoutError,
        urllib3.exceptions.NewConnectionError,
        urllib3.exceptions.NameResolutionError,
    )
    if (
        isinstance(exc, connect_errors)
        or proxies.is_proxy_failure(exc)
        or isinstance(cause, ConnectionRefusedError)
    ):
        return True
    # These appear in errors of the TLS handshake.
    return any(marker in str(exc) for marker in ("CERTIFICATE", "alert", "PEM", "MISMATCH]"))


def _describe_error(exc: object) -> str:
    """Return the error text without the SSL library's error code and C source line."""
    lines = str(exc).strip().splitlines()
    last_line = lines[-1] if lines else type(exc).__name__
    text = re.sub(r"\s*\(_ssl\.c:\d+\)|\[(SSL(: \w+)?|Errno -?\d+)\]\s*", "", last_line)
    return text.strip().rstrip(".")


def parse_status_message(body: bytes) -> str:
    """Return the message of a Status object, or the beginning of any other body."""
    message = _parse_status_object(body).get("message")
    if isinstance(message, str):
        return message.strip().rstrip(".")
    return body[:120].decode("utf-8", "replace").strip() or "no reason given"


def _parse_status_reason(body: bytes) -> str:
    return str(_parse_status_object(body).get("reason") or "")


def _parse_status_object(body: bytes) -> Mapping[str, Any]:
    with contextlib.suppress(ValueError):
        status = json.loads(body)
        if isinstance(status, dict):
            return status
    return {}
