"""Find the cause of a failure in the standard error of etcdctl, openssl, sudo and the shell.

etcdctl nearly always reports "context deadline exceeded", and gives the real reason on another line.
"""

import json
import re
from collections.abc import Iterator
from dataclasses import dataclass

from etcdtui import errors
from etcdtui.model.messages.server_errors import SERVER_ERRORS
from etcdtui.model.sources.failures import Fault, SourceFailure
from etcdtui.text import sanitize, sanitize_lines

_MAX_LINES = 400
# gRPC nests its errors, and the last description has the reason. Its quotes are escaped inside a log line.
_GRPC_REASON_PATTERN = re.compile(
    r'.*desc = (?:\\?")?(?:latest balancer error: )?(?:last connection error: )?(?:transport: )?'
    r'(?:authentication handshake failed: |[Ee]rror while dialing:? )?((?:[^"\\]|\\(?!"))+)'
)
_NOISE_PATTERN = re.compile(r"DONE|depth=|verify return:|Can't use SSL_get_servername|Connecting to ")
# Warnings from sudo and about the locale, which do not keep the command from running.
_WARNING_PATTERN = re.compile(
    r"sudo: (unable to (resolve host|send audit message)|setrlimit)|.*\bsetlocale: |perl: warning: "
)
# crictl exec and oc exec print this after the error of the command that they ran.
_EXEC_STATUS_PATTERN = re.compile(
    r'(.*execing command in container[^:]*: )?command terminated with exit code \d+"?\s*\Z'
)
# What tar and the writer of a pipe print after the error that made them fail.
_CONSEQUENCE_PATTERN = re.compile(
    r"tar( \(child\))?: (Error is not recoverable|Exiting with failure status|Child returned status"
    r"|.*: Wrote only \d+ of)|.*(Cannot write|write error|stdout): Broken pipe\s*\Z"
)
_ERROR_PATTERN = re.compile(
    r"\b(error|fatal|panic|cannot|can't|could not|unable to|failed|denied|not permitted|no space left"
    r"|no such file|not found|read-only file system|quota exceeded)\b",
    re.IGNORECASE,
)
_MAX_QUOTED_LINES = 3
# The TLS alerts with which a server rejects the client's certificate.
_CLIENT_EXPIRED_PATTERN = r"alert certificate expired"
_CLIENT_REFUSED_PATTERN = (
    r"bad certificate|alert unknown ca|certificate required|alert certificate unknown"
    r"|alert handshake failure|alert access denied"
)
_CLIENT_CERT_HINT = (
    "Check the validity dates and the CA of the client certificate on the host that runs the query."
)
_SERVER_CERT_HINT = "Check the CA, validity dates and names in the certificate files of that server."
_CLOCK_HINT = "Compare the clocks of the hosts, then check the validity dates of the certificates."
_ERROR_BY_FAULT: dict[Fault, type[errors.EtcdTuiError]] = {
    Fault.REFUSED: errors.ConnectionRefused,
    Fault.DROPPED: errors.ConnectionDropped,
    Fault.SILENT: errors.TimedOut,
    Fault.TLS: errors.TlsFailed,
    Fault.LOGIN: errors.SudoRefused,
    Fault.NO_TOOLS: errors.CommandFailed,
}


@dataclass(frozen=True, slots=True)
class _Cause:
    """A message pattern and its meaning. The most specific patterns are listed first."""

    pattern: re.Pattern[str]
    fault: Fault
    message: str
    hint: str = ""
    quote: bool = True  # append the original line
    on_query_host: bool = False


def _make_cause(
    pattern: str,
    fault: Fault,
    message: str,
    hint: str = "",
    *,
    quote: bool = True,
    on_query_host: bool = False,
) -> _Cause:
    return _Cause(re.compile(pattern, re.IGNORECASE), fault, message, hint, quote, on_query_host)


def _list_server_causes(fault: Fault) -> Iterator[_Cause]:
    for error in SERVER_ERRORS:
        if error.fault is fault:
            yield _make_cause(error.pattern, fault, error.meaning, quote=False)


_CAUSES = (
    _make_cause(
        r"sudo:.*must have a tty",
        Fault.LOGIN,
        "sudo requires a terminal",
        "Remove requiretty from the sudoers file for this user. OpenShift's own nodes do not set it.",
    ),
    _make_cause(
        r"sudo:.*(password is required|terminal is required|no tty present)",
        Fault.LOGIN,
        "sudo requires a password",
        "etcdtui does not send passwords to sudo. Give this user passwordless sudo, as OpenShift does.",
    ),
    _make_cause(
        r"not in the sudoers file|may not run sudo|sudo:.*not allowed|is not allowed to execute",
        Fault.LOGIN,
        "sudo does not allow this",
    ),
    _make_cause(
        r"(openssl|etcdctl|crictl|sudo|env)['’\"]?: (command )?not found"
        r"|(openssl|etcdctl|crictl|sudo)['’\"]?: No such file or directory"
        r"|executable file not found|sudo: \S+: command not found",
        Fault.NO_TOOLS,
        "a program is missing on the host",
    ),
    _make_cause(
        r"dial unix \S*crio\.sock",
        Fault.NO_TOOLS,
        "CRI-O is not responding",
        "Check crio.service on that host.",
        quote=False,
    ),
    _make_cause(r"certificate is not yet valid", Fault.TLS, "a certificate is not valid yet", _CLOCK_HINT),
    _make_cause(
        _CLIENT_EXPIRED_PATTERN,
        Fault.TLS,
        "etcd says our client certificate has expired",
        _CLIENT_CERT_HINT,
    ),
    _make_cause(
        r"certificate has expired( or is not yet valid)?",
        Fault.TLS,
        "the server's certificate or its CA has expired",
        _CLOCK_HINT,
    ),
    _make_cause(
        _CLIENT_REFUSED_PATTERN,
        Fault.TLS,
        "etcd does not accept our client certificate",
        _CLIENT_CERT_HINT,
    ),
    _make_cause(
        r"unknown authority|unable to get (local )?issuer|self[- ]signed certificate"
        r"|unable to verify the first|certificate signature failure|issued? by unknown",
        Fault.TLS,
        "the server's certificate is not signed by the configured CA",
        _SERVER_CERT_HINT,
    ),
    _make_cause(
        r"hostname mismatch|ip address mismatch|certificate is valid for|doesn't contain any IP SANs"
        r"|not valid for any names",
        Fault.TLS,
        "the server's certificate is for another name or address",
        _SERVER_CERT_HINT,
    ),
    _make_cause(
        r"wrong version number|first record does not look like a TLS handshake",
        Fault.TLS,
        "the port does not speak TLS",
    ),
    _make_cause(
        r"could not (open|find|read)\b.*(cert|key|CA)|unable to load (client )?(cert|key|private)"
        r"|error opening|key values mismatch|private key does not match|open /\S+\.(crt|key|pem): "
        r"|can't open .*\.(crt|key|pem)|cannot load (CA )?cert"
        r"|error loading (file|CA|store)|could not read \w+ certificate",
        Fault.TLS,
        "a certificate or key file on the host cannot be used",
        "Check that the paths in etcd.env exist on the host.",
        on_query_host=True,
    ),
    _make_cause(r"connection refused|errno=111\b", Fault.REFUSED, "nothing is listening there"),
    _make_cause(r"no route to host|errno=113\b", Fault.UNREACHABLE, "there is no route to it"),
    _make_cause(r"network is unreachable|errno=101\b", Fault.UNREACHABLE, "its network cannot be reached"),
    _make_cause(
        r"name or service not known|temporary failure in name resolution|no such host|nodename nor servname"
        r"|getaddrinfo",
        Fault.UNREACHABLE,
        "the name does not resolve",
    ),
    _make_cause(
        r"connection timed out|errno=110\b|i/o timeout|operation timed out",
        Fault.SILENT,
        "it does not answer",
    ),
    _make_cause(r"active alarm\(s\)", Fault.UNEXPECTED_RESPONSE, "an alarm is active"),
    *_list_server_causes(Fault.NO_LEADER),
    _make_cause(
        r"connection reset by peer|errno=104\b|connection closed|unexpected eof",
        Fault.DROPPED,
        "the connection was dropped",
        "A rejected client certificate can also cause this.",
    ),
    *_list_server_causes(Fault.NO_QUORUM_READ),
    _make_cause(
        r"context deadline exceeded|deadline exceeded",
        Fault.NO_QUORUM_READ,
        "it did not confirm the request in time",
        quote=False,
    ),
)


def find_cause(stderr: str, *, quotes: bool = True) -> SourceFailure | None:
    """Return the most specific known cause, or None. Its message is a clause for a longer sentence."""
    lines = _extract_messages(stderr)
    for cause in _CAUSES:
        for line in lines:
            if cause.pattern.search(line):
                is_quoted = quotes and cause.quote
                message = f"{cause.message} ({_extract_reason(line)})" if is_quoted else cause.message
                return SourceFailure(cause.fault, message, cause.hint, cause.on_query_host)
    return None


def list_matches(line: str) -> Iterator[tuple[re.Match[str], SourceFailure]]:
    """Yield every known cause in one line, the most specific first."""
    for cause in _CAUSES:
        if match := cause.pattern.search(line):
            yield match, SourceFailure(cause.fault, cause.message, cause.hint, cause.on_query_host)


def is_client_certificate_rejected(stderr: str) -> bool:
    """Return whether the server sent a TLS alert about the client's certificate."""
    pattern = f"{_CLIENT_EXPIRED_PATTERN}|{_CLIENT_REFUSED_PATTERN}"
    return any(re.search(pattern, line, re.IGNORECASE) for line in _extract_messages(stderr))


def choose_error_class(problem: SourceFailure) -> type[errors.EtcdTuiError]:
    """Return the exception class to raise for a cause that ``find_cause`` returned."""
    if problem.caused_by_query_host:
        return errors.ClientCertificateInvalid
    return _ERROR_BY_FAULT.get(problem.fault, errors.Unreachable)


def find_last_error_line(stderr: str, limit: int = 200) -> str:
    """Return the last meaningful line, sanitized. Login banners come earlier in the output."""
    lines = [
        line.strip() for line in _extract_messages(stderr) if line.strip() and not _NOISE_PATTERN.match(line)
    ]
    return sanitize(drop_consequences(lines)[-1], limit) if lines else ""


def quote_failure(output: str) -> str:
    """Quote a command's first error and its last lines, sanitized. Later errors often only follow from it."""
    lines = drop_consequences([line.strip() for line in _extract_messages(output) if line.strip()])
    first = next((index for index, line in enumerate(lines) if _ERROR_PATTERN.search(line)), None)
    quoted = lines[-_MAX_QUOTED_LINES:]
    if first is not None:
        quoted = [lines[first], *lines[first + 1 :][1 - _MAX_QUOTED_LINES :]]
    return " / ".join(sanitize(line, 300) for line in quoted)


def drop_consequences(lines: list[str]) -> list[str]:
    """Remove the lines that only follow from an error, unless no other line reports it."""
    lines = [line for line in lines if not _EXEC_STATUS_PATTERN.match(line)] or lines
    causes = [line for line in lines if not _CONSEQUENCE_PATTERN.match(line)]
    return causes if any(map(_ERROR_PATTERN.search, causes)) else lines


def _extract_messages(stderr: str) -> list[str]:
    """Return the lines of the output without warnings, with zap JSON reduced to its message and error."""
    stderr_tail = stderr[-64_000:]
    lines = sanitize_lines(stderr_tail, 16_000)[-_MAX_LINES:]
    return [
        extract_zap_message(line) if line.startswith("{") else line
        for line in lines
        if not _WARNING_PATTERN.match(line)
    ]


def extract_zap_message(line: str) -> str:
    """Return the message and the error of a line that is logged as JSON, or else the line itself."""
    try:
        entry = json.loads(line)
    except ValueError, RecursionError:
        return line
    if not isinstance(entry, dict):
        return line
    parts = [entry[key] for key in ("msg", "error") if isinstance(entry.get(key), str)]
    return ": ".join(parts) or line


def _extract_reason(line: str) -> str:
    """Return the reason in a gRPC or openssl error line, without thread, code, library and source line."""
    # openssl prints THREAD:error:CODE:LIBRARY:FUNCTION:REASON:FILE:LINE:DETAIL.
    reason = re.sub(r"^[0-9A-Fa-f]+:error:[0-9A-Fa-f]+:", "", line.strip())
    reason = re.sub(r"^[^:]*:[^:]*:([^:]+):\S+\.[ch]:\d+:.*$", r"\1", reason)
    if grpc_match := _GRPC_REASON_PATTERN.match(reason):
        reason = grpc_match[1]
    return sanitize(reason, 160).strip().rstrip(".")
