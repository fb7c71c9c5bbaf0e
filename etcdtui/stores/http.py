"""An HTTP client for stores, with a custom CA, proxies from the environment, and readable errors."""

import base64
import contextlib
import importlib
import netrc
import os
import socket
import ssl
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs, unquote, urljoin, urlsplit

import urllib3
import urllib3.exceptions

from etcdtui.advice_text import Advice
from etcdtui.errors import (
    AuthFailed,
    ConfigError,
    ConnectionDropped,
    ConnectionRefused,
    EtcdTuiError,
    Forbidden,
    NameNotResolved,
    NotFound,
    TimedOut,
    TlsFailed,
    Unreachable,
)
from etcdtui.local_files import BLOCK_BYTES
from etcdtui.network import proxies
from etcdtui.network.root_cause import find_root_cause
from etcdtui.network.trust import find_system_ca_error, is_ca_unknown, suggest_certificate_remedy
from etcdtui.stores.base import STALL_TIMEOUT, StoreFault, StoreFull, read_secret_variable
from etcdtui.stores.server_address import make_ssl_context, parse_host_name
from etcdtui.text import sanitize

MAX_RESPONSE_BYTES = 16 * 1024 * 1024
"""The size limit for responses other than objects."""

_CONNECT_TIMEOUT = 20.0  # seconds, also the timeout for each uploaded block
_MAX_REDIRECTS = 3
_NEXUS_PRIVILEGE_BY_METHOD = {"GET": "read", "HEAD": "read", "PUT": "edit", "DELETE": "delete"}
_NETRC_HINT = (
    "Each entry is: machine HOST login USER password PASSWORD. You must own the file, with mode 0600."
)
SILENT_SERVER_HINT = "Check that the store's server is running, and this machine's VPN, firewall and proxy."
DROPPED_CONNECTION_HINT = (
    "Try again. If this happens again, check the log of the store's server, and the timeouts and size limits "
    "of any proxy in front of it."
)


class _UploadSocket(ssl.SSLSocket):
    """Lets urllib3 read the refusal of a server that closes the connection during an upload.

    urllib3 does that after a broken pipe, but Python may report one as a TLS error.
    """

    def sendall(self, data: Any, flags: int = 0) -> None:
        try:
            super().sendall(data, flags)
        except (ssl.SSLEOFError, ssl.SSLZeroReturnError) as exc:
            raise BrokenPipeError from exc


class StoreHttpClient:
    """A client for the server of the store ``name``.

    ``url`` is the address of its repository, and ``login`` is a user and password.
    """

    def __init__(
        self,
        name: str,
        url: str,
        *,
        login: tuple[str, str] | None = None,
        ca: str | None = None,
        stall_timeout: float = STALL_TIMEOUT,
    ) -> None:
        self._name, self._url = name, url
        self._login_headers: dict[str, str] = {}
        if login:
            basic_token = base64.b64encode(":".join(login).encode(errors="surrogateescape")).decode()
            self._login_headers["Authorization"] = f"Basic {basic_token}"
        ssl_context = make_ssl_context(name, ca)
        ssl_context.sslsocket_class = _UploadSocket
        timeout = urllib3.Timeout(connect=min(_CONNECT_TIMEOUT, stall_timeout), read=stall_timeout)
        self._pool_options = {"ssl_context": ssl_context, "timeout": timeout}
        proxies.find_store_proxy(url)  # only to check its setting

    def request(
        self,
        method: str,
        url: str,
        *,
        error_prefix: str,
        body: Iterable[bytes] | None = None,
        headers: Mapping[str, str] | None = None,
        allowed_statuses: tuple[int, ...] = (),
    ) -> tuple[int, Mapping[str, str], bytes]:
        """Send one request, without retries, and return the status, headers and body.

        A status outside 200 to 299 raises an error unless it is in ``allowed_statuses``. Error messages start
        with ``error_prefix``.
        """
        with self.open_response(
            method,
            url,
            error_prefix=error_prefix,
            body=body,
            headers=headers,
            allowed_statuses=allowed_statuses,
        ) as response:
            content = b"".join(_read_up_to(response, MAX_RESPONSE_BYTES))
            return response.status, response.headers, content

    def request_without_login(self, url: str, error_prefix: str) -> int:
        """Return the status that anybody gets for a download from ``url``. A login page counts as 401."""
        for _ in range(_MAX_REDIRECTS + 1):
            with self._send("GET", url, {"User-Agent": "etcdtui"}, error_prefix) as response:
                status, target = response.status, _find_redirect_target(url, response)
                if status >= 500 or status in (407, 408, 429):  # nothing was decided
                    raise make_status_error(self._name, error_prefix, status, response.reason or "", "")
                if target is None:
                    return 401 if status == 200 and _is_login_request(response) else status
            url = target
        return status

    @contextlib.contextmanager
    def open_response(
        self,
        method: str,
        url: str,
        *,
        error_prefix: str,
        body: Iterable[bytes] | None = None,
        headers: Mapping[str, str] | None = None,
        allowed_statuses: tuple[int, ...] = (),
    ) -> Iterator[urllib3.BaseHTTPResponse]:
        """Send a request like ``request``, but yield the response so that the caller can stream its body."""
        headers = {"User-Agent": "etcdtui", **(headers or {})}
        with self._send(method, url, {**headers, **self._login_headers}, error_prefix, body) as response:
            if 200 <= response.status <= 299 or response.status in allowed_statuses:
                yield response
                return
            error = make_status_error(
                self._name,
                error_prefix,
                response.status,
                response.reason or "",
                b"".join(_read_up_to(response, 4096)).decode("utf-8", "replace"),
                response.headers,
                has_login=bool(self._login_headers),
                repository_url=self._url,
                request_url=url,
                method=method,
            )
            target = _find_redirect_target(url, response) if method in ("GET", "HEAD") else None
        # Nexus can send a download to its blob store, whose signed address needs no login.
        for _ in range(_MAX_REDIRECTS):
            if target is None:
                break
            host = parse_host_name(target)
            prefix = f"{error_prefix} after a redirect"
            with self._send(method, target, headers, prefix) as response:
                target = _find_redirect_target(target, response)
                if 300 <= response.status <= 399 or _is_login_request(response):
                    continue
                if not 200 <= response.status <= 299:  # even 404 does not mean that the store lacks the file
                    raise StoreFault(
                        f"{prefix}: {host} answers {response.status}.",
                        f"Have the store's administrator check its downloads from {host}.",
                        retryable=response.status >= 500,
                    )
                yield response
                return
        raise error

    @contextlib.contextmanager
    def _send(
        self,
        method: str,
        url: str,
        headers: Mapping[str, str],
        error_prefix: str,
        body: Iterable[bytes] | None = None,
    ) -> Iterator[urllib3.BaseHTTPResponse]:
        """Send exactly one request on a new connection. Requests are rare, so none is reused."""
        proxy = proxies.find_store_proxy(url)
        with (
            convert_transport_errors(error_prefix, parse_host_name(url), proxy),
            proxies.make_pool_manager(proxy, **self._pool_options) as pool,
        ):
            response = pool.request(
                method,
                url,
                body=body,
                headers=headers,
                retries=False,
                redirect=False,
                preload_content=False,
                decode_content=False,
            )
            connection = response.connection
            try:
                yield response
            finally:
                response.close()
                if connection is not None:
                    connection.close()


def _find_redirect_target(url: str, response: urllib3.BaseHTTPResponse) -> str | None:
    """Return the HTTPS address of a temporary redirect. After a permanent one, uploads would fail too."""
    location = response.headers.get("Location")
    if response.status not in (302, 303, 307) or not location:
        return None
    try:
        target = urllib3.util.parse_url(urljoin(url, location))
    except ValueError:
        return None
    return target._replace(auth=None).url if target.scheme == "https" and target.host else None


def _is_login_request(response: urllib3.BaseHTTPResponse) -> bool:
    """A login page must not pass for a stored file, which would then seem to exist or to be damaged."""
    is_page = response.headers.get("Content-Type", "").lower().startswith(("text/html", "application/xhtml"))
    return is_page or response.status == 401


@contextlib.contextmanager
def convert_transport_errors(
    error_prefix: str, host: str, proxy: proxies.Proxy | None = None
) -> Iterator[None]:
    """Convert urllib3's exceptions into etcdtui errors whose messages start with ``error_prefix``."""
    try:
        yield
    except (urllib3.exceptions.HTTPError, OSError) as exc:
        error = make_transport_error(error_prefix, host, exc, proxy)
        if error is None:
            raise
        try:
            raise error from exc
        finally:
            del error  # breaks a reference cycle with this frame, which would keep connections open


def make_transport_error(
    error_prefix: str, host: str, exc: Exception, proxy: proxies.Proxy | None = None
) -> EtcdTuiError | None:
    """Return the etcdtui error for an exception of urllib3, or None for an unrelated exception."""
    is_proxy_failure = proxy is not None and proxies.is_proxy_failure(exc)
    # Only now is it known that the store's own CA, if it has one, does not suffice.
    if is_ca_unknown(find_root_cause(exc)) and (ca_error := find_system_ca_error()):
        server = "the proxy" if is_proxy_failure else host
        return TlsFailed(
            f"{error_prefix}: the certificate of {server} has no trusted CA. {ca_error.message}",
            Advice(ca_error.hint, "If that does not help, set the store's ca to the file of that CA."),
        )
    if proxy and is_proxy_failure:
        return Unreachable(
            f"{error_prefix}: the proxy connection failed: {_describe_root_cause(exc)}.",
            proxies.suggest_proxy_remedy(proxy, find_root_cause(exc), "the store's ca file"),
        )
    error = _convert_transport_error(error_prefix, host, exc)
    if error and proxy:
        error.hint = Advice(error.hint, proxies.describe_route(proxy))
    return error


def _convert_transport_error(error_prefix: str, host: str, exc: Exception) -> EtcdTuiError | None:
    match exc:
        case urllib3.exceptions.NameResolutionError():
            return NameNotResolved(
                f"{error_prefix}: {host} does not resolve.",
                "Correct the store's address in clusters.toml, or check this machine's DNS and VPN.",
            )
        case urllib3.exceptions.NewConnectionError():
            return ConnectionRefused(
                f"{error_prefix}: the connection to {host} failed: {_describe_root_cause(exc)}.",
                "Start the store's server, or check its address and your network.",
            )
        case (
            urllib3.exceptions.ConnectTimeoutError() | urllib3.exceptions.ReadTimeoutError() | TimeoutError()
        ):
            return TimedOut(f"{error_prefix}: {host} does not answer.", SILENT_SERVER_HINT)
        case urllib3.exceptions.SSLError() | ssl.SSLError():
            return _make_tls_error(error_prefix, host, exc)
        case (
            urllib3.exceptions.ProtocolError()
            | urllib3.exceptions.ProxyError()
            | urllib3.exceptions.IncompleteRead()
            | ConnectionError()
        ):
            if isinstance(find_root_cause(exc), TimeoutError):
                return TimedOut(f"{error_prefix}: {host} stopped accepting data.", DROPPED_CONNECTION_HINT)
            return ConnectionDropped(
                f"{error_prefix}: {host} closed the connection early.", DROPPED_CONNECTION_HINT
            )
        case urllib3.exceptions.HTTPError():
            return Unreachable(f"{error_prefix}: {sanitize(str(exc), 200)}.", SILENT_SERVER_HINT)
    return None


def _make_tls_error(error_prefix: str, host: str, exc: Exception) -> EtcdTuiError:
    cause = find_root_cause(exc)
    if isinstance(cause, ssl.SSLEOFError | ssl.SSLZeroReturnError | ConnectionError):
        return ConnectionDropped(
            f"{error_prefix}: {host} closed the connection early.", DROPPED_CONNECTION_HINT
        )
    if isinstance(cause, ssl.SSLCertVerificationError):
        problem = f"the certificate of {host} was rejected"
    else:
        problem = f"TLS with {host} failed"
    return TlsFailed(
        f"{error_prefix}: {problem}: {_describe_root_cause(exc)}.",
        suggest_certificate_remedy(
            cause, ca_hint="Set ca to the file of its CA.", name_setting="the host in the store's address"
        ),
    )


def make_status_error(
    store_name: str,
    error_prefix: str,
    status: int,
    reason: str,
    body: str,
    headers: Mapping[str, str] | None = None,
    *,
    has_login: bool = True,
    repository_url: str = "",
    request_url: str = "",
    method: str = "",
) -> EtcdTuiError:
    """Return the error for an unsuccessful HTTP status."""
    detail = sanitize(reason, 120)
    if body.strip() and not body.lstrip().startswith("<"):  # HTML and XML pages are not quoted
        detail = sanitize(body.strip(), 200)
    detail_note = f" ({detail})" if detail else ""
    message = f"{error_prefix}: {store_name} answers {status}{detail_note}."
    server_text = f"{reason} {body}".lower()  # Nexus has no codes for its reasons
    if status == 507 or "no space left on device" in server_text:
        return StoreFull(message, "The store is full. Free up space there.")
    may_be_read_only = status >= 400 and status not in (401, 404, 407)  # a login page can have any words
    if may_be_read_only and ("read-only" in server_text or "read only" in server_text):
        hint = "The store is read-only. Check its deployment policy and its disk."
        return StoreFault(message, hint, retryable=status >= 500)
    match status:
        case 400 if "content type" in server_text:
            return StoreFault(
                message,
                "By default, Nexus rejects files of unknown type. Turn off Strict Content Type Validation "
                "in the settings of that repository.",
                retryable=False,
            )
        case 401 | 403 if not has_login:
            error_class = AuthFailed if status == 401 else Forbidden
            return error_class(
                message, "No login was found. Set user_env and password_env, or use the keyring or netrc."
            )
        case 401:
            return AuthFailed(
                message, "Check the user and password in the environment, the keyring or netrc."
            )
        case 403:
            hint = "The user is not allowed to do this. Ask for the permission."
            if privilege := _NEXUS_PRIVILEGE_BY_METHOD.get(method):
                hint += f" In Nexus, it is the repository's privilege “{privilege}”."
            return Forbidden(message, hint)
        case 404:
            return NotFound(message, "Check the address and that the repository exists.")
        case 405:
            hint = "Check the address. In Nexus, it must be a hosted repository, not a group or a proxy."
            return StoreFault(message, hint, retryable=False)
        case 407:
            return AuthFailed(message, "The proxy requires a user and password. Add them to its address.")
        case 413:
            return StoreFull(
                message,
                "The object is too large. Raise the limit in the store or in the proxy in front of it.",
                retryable=False,
            )
        case 301 | 302 | 303 | 307 | 308:
            location = (headers or {}).get("Location", "")
            return ConfigError(message, _suggest_redirect_remedy(repository_url, request_url, location))
        case 408 | 429:
            return StoreFault(message, "Try again later, or raise the limits of the store or of its proxy.")
        case 502 | 503 | 504:
            return StoreFault(
                message, "Start the store's server, or wait until it has started or is less busy."
            )
        case _ if status >= 500:
            return StoreFault(message, "The server has an internal problem. Check its log and its disk.")
    return StoreFault(message, "Check the server's log.", retryable=False)


def _suggest_redirect_remedy(repository_url: str, request_url: str, location: str) -> str:
    """Name the repository's new address, if the redirect of one request shows it."""
    try:
        target = urlsplit(urljoin(request_url, location))
    except ValueError:
        location = ""
    if not location:
        return "It redirects without a valid address. Check the proxy in front of the store."
    # The login and the query are left out, because they may contain secrets.
    target_url = f"{target.scheme}://{target.netloc.rpartition('@')[2]}{target.path}"
    new_url = ""
    if parse_qs(target.query) == parse_qs(urlsplit(request_url).query):
        new_url = _derive_new_address(repository_url, request_url.partition("?")[0], target_url)
    if urlsplit(request_url).scheme == "https" and target.scheme != "https":
        return f"It redirects to {sanitize(target_url, 200)}, without TLS. Correct the proxy in front of it."
    if new_url:
        return f"The repository has moved. Set the store's url to {sanitize(new_url, 300)}"
    return (
        f"It redirects to {sanitize(target_url, 200)}, which may be a login page. "
        "Check the store's address, its login and the proxy in front of it."
    )


def _derive_new_address(repository_url: str, request_url: str, target_url: str) -> str:
    """Apply to the repository's address the change that the redirect made to the start of the request's.

    Return "" if the redirect changed something else.
    """
    repository, old, new = (url.rstrip("/").split("/") for url in (repository_url, request_url, target_url))
    origin_length = 3  # the scheme, the empty part between the slashes, and the host
    while min(len(old), len(new)) > origin_length and unquote(old[-1]) == unquote(new[-1]):
        del old[-1], new[-1]
    if old == new or repository[: len(old)] != old:
        return ""
    return "/".join(new + repository[len(old) :])


def find_login(
    store_name: str,
    url: str,
    environ: Mapping[str, str],
    user: str | None,
    variables: tuple[str | None, str | None],
) -> tuple[str, str] | None:
    """Return the user and password from the named environment variables, the keyring or netrc.

    Returns None if none of them has a login. ``user`` comes from the configuration. Raises ConfigError.
    """
    user_variable, password_variable = variables
    user = read_secret_variable(environ, user_variable, store_name) or user
    password = read_secret_variable(environ, password_variable, store_name)
    if user and password:
        return user, password
    if user and (stored_password := _read_keyring_password(f"etcdtui {store_name}", user)):
        return user, stored_password
    path = Path(environ.get("NETRC") or Path.home() / ".netrc")
    if not os.path.isfile(path):
        return None
    try:
        entry = netrc.netrc(str(path)).authenticators(parse_host_name(url))
    except netrc.NetrcParseError as exc:  # the message may contain a password
        raise ConfigError(f"{path} cannot be read: line {exc.lineno} is malformed.", _NETRC_HINT) from None
    except UnicodeDecodeError:
        raise ConfigError(f"{path} cannot be read: it is not UTF-8.", _NETRC_HINT) from None
    except OSError as exc:
        raise ConfigError(f"{path} cannot be read: {exc.strerror or exc}.", _NETRC_HINT) from exc
    if entry is None:
        return None
    netrc_user, _account, netrc_password = entry
    is_for_other_user = user and netrc_user and netrc_user != user
    if not netrc_password or is_for_other_user:
        return None
    return netrc_user or user or "", netrc_password


def _read_keyring_password(service: str, user: str) -> str | None:
    try:
        keyring = importlib.import_module("keyring")
    except ImportError:
        return None
    try:
        password = keyring.get_password(service, user)
    except Exception:  # keyring's backends raise many kinds of errors
        return None
    return str(password) if password else None


def _read_up_to(response: urllib3.BaseHTTPResponse, limit: int) -> Iterator[bytes]:
    remaining = limit
    while remaining > 0 and (block := response.read(min(BLOCK_BYTES, remaining))):
        remaining -= len(block)
        yield block


def _describe_root_cause(exc: BaseException) -> str:
    """Return the message of the original error, without the library's wrappers."""
    cause = find_root_cause(exc)
    if isinstance(cause, ssl.SSLCertVerificationError):
        return sanitize(cause.verify_message, 160).rstrip(".")
    if isinstance(cause, socket.gaierror):  # its number is not an errno
        return str(cause.strerror)
    if isinstance(cause, OSError) and cause.errno and not isinstance(cause, ssl.SSLError):
        return os.strerror(cause.errno)
    return sanitize(str(cause), 160)
