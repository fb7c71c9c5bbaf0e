"""Convert the API's error responses into etcdtui's errors. This module does no I/O.

For a write, each error also says whether it was applied, was not applied, or is unconfirmed.
"""

import contextlib
import json
import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from etcdtui.advice_text import Advice, ShellCommand
from etcdtui.errors import (
    AlreadyExists,
    AuthFailed,
    Conflict,
    DatabaseFull,
    EtcdTuiError,
    Forbidden,
    InvalidObject,
    NotFound,
    UnexpectedOutput,
    Unreachable,
    WebhookFailed,
    WriteUnconfirmed,
)
from etcdtui.guidance.current_hints import format_help_command
from etcdtui.guidance.hints import cite_hint
from etcdtui.openshift import oc_command
from etcdtui.openshift.json_values import dict_at, text_at
from etcdtui.remote.kubernetes.redaction import redact_object_contents

_OWNERSHIP_FIELDS = {"managedFields", "ownerReferences"}
_ADMISSION_PATTERN = re.compile(
    r"""(admission webhook|ValidatingAdmissionPolicy) ["'][a-z0-9.-]{1,253}["']"""
)
_FAILED_WEBHOOK_PATTERN = re.compile(r'failed calling webhook "(?P<name>[a-z0-9.-]{1,253})"')
_ANONYMOUS_PATTERN = re.compile(r'forbidden: User "system:anonymous" cannot ')
# The quota's admission plugin sets no field that tells its refusals from others.
_QUOTA_PATTERN = re.compile(
    r'\S+(?: "[^"]*")? is forbidden: (?:exceeded|failed|insufficient|status unknown for) quota'
)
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


class ApiBusy(Unreachable):
    """The API limits the requests of this login."""


class ServerError(Unreachable):
    """The API answered a read with a 5xx status."""


class StateForbidden(Forbidden):
    """A quota or a terminating namespace refuses the request, whoever sends it."""


class AnonymousForbidden(Forbidden):
    """The request had no credentials, as after ``oc logout``, so no login was refused."""


def make_unconfirmed_write_error(server: str, request: ApiRequest, reason: str) -> WriteUnconfirmed:
    """Return the error for a write whose response was lost."""
    if "database space exceeded" in reason:  # etcd's error, which the API passes on without a code
        return DatabaseFull(
            f"The API {server} was asked to {request.description}, but etcd is full.",
            cite_hint("Free space", format_help_command("maintenance"), ", then try again."),
            reason=reason,
        )
    return WriteUnconfirmed(
        f"The API {server} was asked to {request.description}, and {reason}. "
        "It is unknown whether this took effect.",
        "etcdtui checks the current state before it tries again.",
        reason=reason,
    )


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
        return AuthFailed(
            f"The API {server} does not accept the credentials of {credentials_source}: {reason}.",
            Advice("Log in again:", ShellCommand("oc login")),
        )
    if status == 403:
        return _make_forbidden_error(server, request, reason, body)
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
        return ApiBusy(f"The API {server} is too busy to {request.description}: {reason}.")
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
        error_type = ApiBusy if status == 429 else ServerError
        return error_type(
            f"The API {server} answers {path} with error {status}: {reason}.",
            "The API server is running but unhealthy. If etcd is healthy, read the API server's log.",
        )
    return UnexpectedOutput(f"The API {server} answers {path} with status {status}: {reason}.")


def _make_forbidden_error(server: str, request: ApiRequest, reason: str, body: bytes) -> Forbidden:
    """Return Forbidden, with the missing permission in ``oc auth can-i`` form if the API names it."""
    match = _MISSING_PERMISSION_PATTERN.search(reason)
    error_type = AnonymousForbidden if _ANONYMOUS_PATTERN.search(reason) else Forbidden
    if _is_refused_for_everyone(body):
        error_type = StateForbidden
    if match is None:
        return error_type(f"The API {server} denied the request to {request.description}: {reason}.")
    resource = f"{match['resource']}.{match['group']}" if match["group"] else match["resource"]
    namespace_text = f" in namespace {match['namespace']}" if match["namespace"] else ""
    namespace_flag = f" -n {match['namespace']}" if match["namespace"] else ""
    permission = f"{match['verb']} {resource}{namespace_flag}"
    return error_type(
        f"The API {server} denied the request to {request.description}: {match['user']} lacks permission to "
        f"{match['verb']} {resource}{namespace_text}.",
        f"Ask an administrator for the permission “{permission}”, or log in as another user.",
        permission=permission,
    )


def _is_refused_for_everyone(body: bytes) -> bool:
    causes = dict_at(_parse_status_object(body), "details").get("causes")
    is_terminating = isinstance(causes, list) and any(
        text_at(cause, "reason") == "NamespaceTerminating" for cause in causes
    )
    return is_terminating or bool(_QUOTA_PATTERN.match(parse_status_message(body)))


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
