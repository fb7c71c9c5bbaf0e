"""Requests with a host's oc or curl and its kubeconfig: the commands, and what their output means. No I/O.

remote/README.md says which kubeconfig is used, and why.
"""

import json
import re
from collections.abc import Sequence
from dataclasses import dataclass
from enum import Enum, auto
from http import HTTPStatus

from etcdtui.openshift.paths import Layout
from etcdtui.shell import load_script

PARALLEL_READS = 4  # as in the script
NOT_STARTED_EXIT_CODE = 127

_CURL_RESPONSE_PATTERN = re.compile(r"HTTP (\d{3})\b\s*(.*)", re.S)  # as the script prints it
# The forms of kubectl's checkErr and StandardErrorMessage. It does not print the HTTP status itself.
_SERVER_ERROR_PATTERN = re.compile(
    r"^Error from server(?: \((?P<reason>.*?)\))?: (?P<message>.*)", re.M | re.S
)
_UNAUTHORIZED_PATTERN = re.compile(r"^error: You must be logged in to the server \((.*)\)", re.M | re.S)
_INVALID_PATTERN = re.compile(r'^The (?:request|\S* ".*?") is invalid.*', re.M | re.S)
_DENIAL_PATTERN = re.compile(r'admission webhook "[^"]+" denied the request')
_CODE_BY_REASON = {
    "BadRequest": HTTPStatus.BAD_REQUEST,
    "Unauthorized": HTTPStatus.UNAUTHORIZED,
    "Forbidden": HTTPStatus.FORBIDDEN,
    "NotFound": HTTPStatus.NOT_FOUND,
    "MethodNotAllowed": HTTPStatus.METHOD_NOT_ALLOWED,
    "NotAcceptable": HTTPStatus.NOT_ACCEPTABLE,
    "AlreadyExists": HTTPStatus.CONFLICT,
    "Conflict": HTTPStatus.CONFLICT,
    "Gone": HTTPStatus.GONE,
    "Expired": HTTPStatus.GONE,
    "RequestEntityTooLarge": HTTPStatus.REQUEST_ENTITY_TOO_LARGE,
    "UnsupportedMediaType": HTTPStatus.UNSUPPORTED_MEDIA_TYPE,
    "Invalid": HTTPStatus.UNPROCESSABLE_ENTITY,
    "TooManyRequests": HTTPStatus.TOO_MANY_REQUESTS,
    "ServiceUnavailable": HTTPStatus.SERVICE_UNAVAILABLE,
    "Timeout": HTTPStatus.GATEWAY_TIMEOUT,
}


@dataclass(frozen=True, slots=True)
class OcAnswer:
    """The exit code and output of one run of oc or curl."""

    status: int
    body: bytes
    errors: str


class ConnectionFault(Enum):
    REFUSED = auto()
    TLS = auto()
    TIMEOUT = auto()
    OTHER = auto()


def build_read_command(
    layout: Layout, marker: str, seconds: int, urls: Sequence[str], hidden_secrets_path: str
) -> tuple[str, ...]:
    """Return the command that reads ``urls``. Secrets below ``hidden_secrets_path`` come without data."""
    return (*_build_prefix(layout, "read", marker, seconds), hidden_secrets_path, *urls)


def build_write_command(layout: Layout, marker: str, seconds: int, verb: str, url: str) -> tuple[str, ...]:
    """Return the command that sends its standard input. ``verb`` is create, replace or delete."""
    return (*_build_prefix(layout, "write", marker, seconds), verb, url)


def _build_prefix(layout: Layout, script: str, marker: str, seconds: int) -> tuple[str, ...]:
    arguments = (layout.node_kubeconfigs, marker, str(seconds))
    return (*layout.sudo, "sh", "-c", load_script(f"api/{script}"), f"etcdtui-api-{script}", *arguments)


def parse_answers(output: bytes, marker: str) -> list[OcAnswer]:
    """Return the complete answers in a command's output. ``marker`` must not occur in any of them."""
    answers = []
    *sections, _ = output.split(f"\n{marker} end\n".encode())
    for section in sections:
        body, _, trailer = section.rpartition(f"\n{marker} ".encode())
        status, _, errors = trailer.decode("utf-8", "replace").partition("\n")
        if not status.isdecimal():
            break
        answers.append(OcAnswer(int(status), body, errors.strip()))
    return answers


def rebuild_response(errors: str) -> tuple[int, bytes] | None:
    """Return the HTTP status and the Status object that oc reports, or None if the server sent none."""
    if match := _CURL_RESPONSE_PATTERN.match(errors):
        return int(match[1]), match[2].encode()
    if match := _SERVER_ERROR_PATTERN.search(errors):
        reason, message = match["reason"] or "", match["message"]
        # A webhook may give any reason or none, and so do the errors of etcd.
        default = (
            HTTPStatus.BAD_REQUEST if _DENIAL_PATTERN.search(message) else HTTPStatus.INTERNAL_SERVER_ERROR
        )
        code = _CODE_BY_REASON.get(reason, default)
    elif match := _UNAUTHORIZED_PATTERN.search(errors):
        code, reason, message = HTTPStatus.UNAUTHORIZED, "Unauthorized", match[1]
    elif match := _INVALID_PATTERN.search(errors):
        code, reason, message = HTTPStatus.UNPROCESSABLE_ENTITY, "Invalid", match[0].removeprefix("The ")
    else:
        return None
    return int(code), json.dumps({"kind": "Status", "reason": reason, "message": message}).encode()


def classify_connection_fault(errors: str) -> ConnectionFault:
    """Return why oc got no response. After REFUSED and TLS, the server has not seen the request."""
    refused = r"^The connection to the server \S+ was refused|connect: connection refused|^curl: \(7\)"
    if re.search(refused, errors, re.M):
        return ConnectionFault.REFUSED
    if "x509: " in errors:
        return ConnectionFault.TLS
    if re.search(r"Client\.Timeout|deadline exceeded|i/o timeout|handshake timeout|curl: \(28\)", errors):
        return ConnectionFault.TIMEOUT
    return ConnectionFault.OTHER


def list_failed_checks(readiness_report: str) -> list[str]:
    """Return the names of the failed checks in the API server's answer to /readyz."""
    return re.findall(r"\[-\]([\w/.-]+) failed", readiness_report)


def has_etcd_check_failed(errors: str) -> bool:
    """Judge oc's error for /healthz/etcd on a ready server. The check may wait longer for etcd than oc does.

    Any other error, such as a denied request, says nothing about etcd.
    """
    is_internal_error = "(InternalError)" in errors or errors.startswith("HTTP 500")
    return is_internal_error or classify_connection_fault(errors) is ConnectionFault.TIMEOUT
