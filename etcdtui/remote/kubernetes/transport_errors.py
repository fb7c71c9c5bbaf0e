"""Convert the errors of a direct connection to the API into etcdtui's errors. This module does no I/O."""

import re
import ssl

import urllib3.exceptions
from kubernetes import client

from etcdtui.advice_text import Advice
from etcdtui.errors import (
    ConnectionRefused,
    EtcdTuiError,
    NameNotResolved,
    RequestTimedOut,
    TimedOut,
    TlsFailed,
    Unreachable,
)
from etcdtui.network import proxies
from etcdtui.network.root_cause import find_root_cause
from etcdtui.network.trust import suggest_certificate_remedy
from etcdtui.remote.kubernetes.api_errors import ApiRequest, make_unconfirmed_write_error

# OpenSSL's names for what can only fail before a request is read. Other alerts may come after it.
_HANDSHAKE_FAILURE_PATTERN = re.compile(
    r"CERTIFICATE|UNKNOWN_CA|HANDSHAKE|PROTOCOL_VERSION|PEM|MISMATCH\]"
    r"|ALERT_(DECRYPT_ERROR|ACCESS_DENIED|INSUFFICIENT_SECURITY)"
)


def make_transport_error(
    server: str, request: ApiRequest, exc: Exception, proxy: proxies.Proxy | None = None
) -> EtcdTuiError:
    """Return the error for a request that failed in transit."""
    error = _convert_transport_error(server, request, exc)
    if proxy and proxies.is_proxy_failure(exc):
        cause = find_root_cause(exc)
        return type(error)(
            f"The API {server} cannot be reached through the proxy: {_describe_error(cause)}.",
            proxies.suggest_proxy_remedy(proxy, cause, "certificate-authority-data of the kubeconfig"),
        )
    if proxy:
        error.hint = Advice(error.hint, proxies.describe_route(proxy))
    return error


def _convert_transport_error(server: str, request: ApiRequest, exc: Exception) -> EtcdTuiError:
    """Convert an exception from urllib3 or the Kubernetes library into the matching etcdtui error."""
    subject = f"The API {server}"
    cause = find_root_cause(exc)
    write_was_sent = request.is_write and not _is_connect_failure(exc, cause)
    connect_timeout, response_timeout = request.timeout
    if isinstance(exc, urllib3.exceptions.NameResolutionError):
        return NameNotResolved(
            f"{subject} has a host name that does not resolve.", "Check the kubeconfig and DNS."
        )
    if isinstance(cause, ConnectionRefusedError):
        return ConnectionRefused(
            f"{subject} refuses the connection: nothing is listening there.",
            "Is the API server up?",
        )
    # In urllib3, NewConnectionError is a subclass of ConnectTimeoutError although it is not a timeout.
    if isinstance(exc, urllib3.exceptions.ConnectTimeoutError) and not isinstance(
        exc, urllib3.exceptions.NewConnectionError
    ):
        return TimedOut(
            f"{subject} does not answer: no connection within {connect_timeout:g} s.",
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
            f"{subject} closes the connection without an answer.",
            "A load balancer does that while no API server is ready.",
        )
    # The Kubernetes library wraps TLS errors in ApiException.
    if isinstance(exc, client.ApiException) or isinstance(cause, ssl.SSLError):
        reason = _describe_error(getattr(exc, "reason", None) or exc)
        if write_was_sent:
            return make_unconfirmed_write_error(server, request, f"the connection broke: {reason}")
        is_client_problem = any(marker in str(cause) for marker in ("PEM", "MISMATCH]", "_ALERT_"))
        if is_client_problem:
            hint = "Check the client certificate and key in the kubeconfig."
        else:
            hint = suggest_certificate_remedy(
                cause,
                ca_hint="Check that certificate-authority-data in the kubeconfig belongs to this cluster.",
                name_setting="tls-server-name in the kubeconfig",
            )
        return TlsFailed(f"The TLS handshake with the API {server} failed: {reason}.", hint)
    if write_was_sent:
        return make_unconfirmed_write_error(
            server, request, f"the connection broke: {_describe_error(cause)}"
        )
    return Unreachable(f"{subject} cannot be reached: {_describe_error(cause)}.")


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
    return isinstance(cause, ssl.SSLError) and bool(_HANDSHAKE_FAILURE_PATTERN.search(str(cause)))


def _describe_error(exc: object) -> str:
    """Return the error text without the SSL library's error code and C source line."""
    lines = str(exc).strip().splitlines()
    last_line = lines[-1] if lines else type(exc).__name__
    text = re.sub(r"\s*\(_ssl\.c:\d+\)|\[(SSL(: \w+)?|Errno -?\d+)\]\s*", "", last_line)
    return text.strip().rstrip(".")
