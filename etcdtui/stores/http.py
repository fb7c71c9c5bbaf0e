"""An HTTP client for stores, with a custom CA, proxies from the environment, and readable errors."""

from __future__ import annotations

import base64
import contextlib
import importlib
import netrc
import os
import ssl
import urllib.request
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any
from urllib.parse import SplitResult, unquote, urlsplit

import urllib3
from urllib3 import exceptions as failed

from etcdtui.errors import (
    AuthFailed,
    ConfigError,
    ConnectionRefused,
    Dropped,
    EtcdTuiError,
    Forbidden,
    NameUnknown,
    NotFound,
    TimedOut,
    TlsFailed,
    Unreachable,
)
from etcdtui.local_files import BLOCK
from etcdtui.stores.base import SILENCE, StoreFault, StoreFull, secret
from etcdtui.stores.server_address import host_of, trusting
from etcdtui.text import clean

ANSWER_LIMIT = 16 * 1024 * 1024
"""The size limit for responses other than objects."""

_CONNECT = 20.0  # seconds, also the timeout for each uploaded block
_NETRC = "Each entry is: machine HOST login USER password PASSWORD. You must own the file, with mode 0600."
_PROXY = (
    "Write it as http://HOST:PORT or http://USER:PASSWORD@HOST:PORT. "
    "In the user and password, write # as %23 and / as %2F."
)
_STAYS = "The local copy is kept and can be uploaded again."


class Http:
    """A client for the server of the store ``name``.

    ``url`` is any URL on that server, and ``login`` is a user and password.
    """

    def __init__(
        self,
        name: str,
        url: str,
        *,
        login: tuple[str, str] | None = None,
        ca: str | None = None,
        silence: float = SILENCE,
    ) -> None:
        parts = urlsplit(url)
        self._name, self._host = name, parts.hostname or ""
        self._headers = {"User-Agent": "etcdtui"}
        if login:
            proof = base64.b64encode(":".join(login).encode(errors="surrogateescape")).decode()
            self._headers["Authorization"] = f"Basic {proof}"
        context = trusting(name, ca)
        timeout = urllib3.Timeout(connect=min(_CONNECT, silence), read=silence)
        via = proxy_of(parts.scheme, self._host)
        self._pool: urllib3.PoolManager
        if via:
            ticket = None
            if via.username:
                words = f"{unquote(via.username)}:{unquote(via.password or '')}"
                ticket = urllib3.make_headers(proxy_basic_auth=words.encode().decode("latin-1"))
            plain = f"{via.scheme}://{_bracketed(via.hostname or '')}:{via.port or 3128}"
            self._pool = urllib3.ProxyManager(
                plain, proxy_headers=ticket, ssl_context=context, timeout=timeout
            )
        else:
            self._pool = urllib3.PoolManager(ssl_context=context, timeout=timeout)

    def ask(
        self,
        method: str,
        url: str,
        *,
        what: str,
        body: Iterable[bytes] | None = None,
        headers: Mapping[str, str] | None = None,
        fine: tuple[int, ...] = (),
    ) -> tuple[int, Mapping[str, str], bytes]:
        """Send one request, without retries, and return the status, headers and body.

        A status outside 200 to 299 raises an error unless it is in ``allowed_statuses``. Error messages start
        with ``error_prefix``.
        """
        with self.open(method, url, what=what, body=body, headers=headers, fine=fine) as answer:
            content = b"".join(_upto(answer, ANSWER_LIMIT))
            return answer.status, answer.headers, content

    @contextlib.contextmanager
    def open(
        self,
        method: str,
        url: str,
        *,
        what: str,
        body: Iterable[bytes] | None = None,
        headers: Mapping[str, str] | None = None,
        fine: tuple[int, ...] = (),
    ) -> Iterator[urllib3.BaseHTTPResponse]:
        """Send a request like ``request``, but yield the response so that the caller can stream its body."""
        answer: urllib3.BaseHTTPResponse | None = None
        connection: Any = None
        with self._faults(what):
            try:
                answer = self._pool.request(
                    method,
                    url,
                    body=body,
                    headers={**self._headers, **(headers or {})},
                    retries=False,
                    redirect=False,
                    preload_content=False,
                    decode_content=False,
                )
                connection = answer.connection
                if not 200 <= answer.status <= 299 and answer.status not in fine:
                    error_body = b"".join(_upto(answer, 4096)).decode("utf-8", "replace")
                    raise fault(
                        self._name, what, answer.status, answer.reason or "", error_body, answer.headers
                    )
                yield answer
            finally:
                if answer is not None:
                    answer.close()
                if connection is not None:
                    connection.close()  # requests are rare, so connections are not reused

    def _faults(self, what: str) -> contextlib.AbstractContextManager[None]:
        return transport_faults(what, self._host)


@contextlib.contextmanager
def transport_faults(what: str, host: str) -> Iterator[None]:
    """Convert urllib3's exceptions into etcdtui errors whose messages start with ``error_prefix``."""
    try:
        yield
    except (failed.HTTPError, OSError) as exc:
        known = transport_fault(what, host, exc)
        if known is None:
            raise
        try:
            raise known from exc
        finally:
            del known  # breaks a reference cycle with this frame, which would keep connections open


def transport_fault(what: str, host: str, exc: Exception) -> EtcdTuiError | None:
    """Return the etcdtui error for an exception of urllib3, or None for an unrelated exception."""
    match exc:
        case failed.NameResolutionError():
            return NameUnknown(f"{what}: {host} does not resolve.", _STAYS)
        case failed.NewConnectionError():
            return ConnectionRefused(f"{what}: the connection to {host} failed: {_inner(exc)}.", _STAYS)
        case failed.ConnectTimeoutError() | failed.ReadTimeoutError() | TimeoutError():
            return TimedOut(f"{what}: {host} does not answer.", _STAYS)
        case failed.ProxyError():
            return Unreachable(f"{what}: the proxy connection failed: {_inner(exc)}.", _STAYS)
        case failed.SSLError() | ssl.SSLError():
            return _tls_fault(what, host, exc)
        case failed.ProtocolError() | failed.IncompleteRead() | ConnectionError():
            if isinstance(_root(exc), TimeoutError):
                return TimedOut(f"{what}: {host} stopped accepting data.", _STAYS)
            return Dropped(f"{what}: {host} closed the connection early.", _STAYS)
        case failed.HTTPError():
            return Unreachable(f"{what}: {clean(str(exc), 200)}.", _STAYS)
    return None


def _tls_fault(what: str, host: str, exc: Exception) -> EtcdTuiError:
    cause = _root(exc)
    if isinstance(cause, ssl.SSLEOFError | ssl.SSLZeroReturnError | ConnectionError):
        return Dropped(f"{what}: {host} closed the connection early.", _STAYS)
    if isinstance(cause, ssl.SSLCertVerificationError):
        problem = f"the certificate of {host} was rejected"
    else:
        problem = f"TLS with {host} failed"
    return TlsFailed(
        f"{what}: {problem}: {_inner(exc)}.",
        "Set ca to the file of its CA, or have the certificate renewed.",
    )


def fault(
    store: str, what: str, status: int, reason: str, body: str, headers: Mapping[str, str] | None = None
) -> EtcdTuiError:
    """Return the error for an unsuccessful HTTP status."""
    words = clean(reason, 120)
    if body.strip() and not body.lstrip().startswith("<"):
        words = clean(body.strip(), 200)
    text = f"{what}: {store} answers {status}{f' ({words})' if words else ''}."
    match status:
        case 400 if "content type" in f"{reason} {body}".lower():
            return StoreFault(
                text,
                "By default, Nexus rejects files of unknown type. Turn off Strict Content Type Validation "
                "in the settings of that repository.",
                again=False,
            )
        case 401:
            return AuthFailed(text, "Check the user and password in the environment, the keyring or netrc.")
        case 403:
            return Forbidden(text, "The user is not allowed to do this. Ask for the permission.")
        case 404:
            return NotFound(text, "Check the address and that the repository exists.")
        case 407:
            return AuthFailed(text, "The proxy requires a user and password. Add them to its address.")
        case 413:
            return StoreFull(
                text,
                "The object is too large. Raise the limit in the store or in the proxy in front of it.",
                again=False,
            )
        case 507:
            return StoreFull(text, f"The store is full. Free up space there. {_STAYS}")
        case 301 | 302 | 303 | 307 | 308:
            where = clean((headers or {}).get("Location", "elsewhere"), 200)
            return ConfigError(text, f"It redirects to {where}. Configure that address instead.")
        case _ if status >= 500:
            return StoreFault(text, f"The server has an internal problem. {_STAYS}")
    return StoreFault(text, "Check the server's log.", again=False)


def find_login(
    store: str,
    url: str,
    environ: Mapping[str, str],
    user: str | None,
    variables: tuple[str | None, str | None],
) -> tuple[str, str] | None:
    """Return the user and password from the named environment variables, the keyring or netrc.

    Returns None if none of them has a login. ``user`` comes from the configuration. Raises ConfigError.
    """
    user = secret(environ, variables[0], store) or user
    password = secret(environ, variables[1], store)
    if user and password:
        return user, password
    if user and (stored_password := _keyring(f"etcdtui {store}", user)):
        return user, stored_password
    path = Path(environ.get("NETRC") or Path.home() / ".netrc")
    if not os.path.isfile(path):
        return None
    try:
        entry = netrc.netrc(str(path)).authenticators(host_of(url))
    except netrc.NetrcParseError as exc:  # the message may contain a password
        raise ConfigError(f"{path} cannot be read: line {exc.lineno} is malformed.", _NETRC) from None
    except UnicodeDecodeError:
        raise ConfigError(f"{path} cannot be read: it is not UTF-8.", _NETRC) from None
    except OSError as exc:
        raise ConfigError(f"{path} cannot be read: {exc.strerror or exc}.", _NETRC) from exc
    if entry is None or not entry[2] or (user and entry[0] and entry[0] != user):
        return None
    return entry[0] or user or "", entry[2]


def _keyring(service: str, user: str) -> str | None:
    try:
        keyring = importlib.import_module("keyring")
    except ImportError:
        return None
    try:
        found = keyring.get_password(service, user)
    except Exception:  # keyring's backends raise many kinds of errors
        return None
    return str(found) if found else None


def proxy_of(scheme: str, host: str) -> SplitResult | None:
    """Return the proxy for ``host`` from the environment, or None.

    Raises ConfigError, which leaves out the proxy's address because it may contain a password.
    """
    proxy = urllib.request.getproxies().get(scheme)
    if not proxy or urllib.request.proxy_bypass(host):
        return None
    wrong = ""
    try:
        via = urlsplit(proxy if "://" in proxy else f"http://{proxy}")
        if via.scheme not in ("http", "https"):
            wrong = "its scheme is neither http nor https"
        elif not via.hostname:
            wrong = "it has no host"
        elif via.port == 0 or via.path.strip("/") or via.query or via.fragment:
            wrong = "something other than a port follows its host"
        else:
            urllib3.util.parse_url(f"{via.scheme}://{_bracketed(via.hostname)}")
    except ValueError:  # the message may contain a password
        wrong = "its host or port is invalid"
    if wrong:
        raise ConfigError(f"The {scheme} proxy set in the environment cannot be used: {wrong}.", _PROXY)
    return via


def _bracketed(host: str) -> str:
    return f"[{host}]" if ":" in host else host


def _upto(answer: urllib3.BaseHTTPResponse, limit: int) -> Iterator[bytes]:
    left = limit
    while left > 0 and (block := answer.read(min(BLOCK, left))):
        left -= len(block)
        yield block


def _inner(exc: BaseException) -> str:
    """Return the message of the original error, without the library's wrappers."""
    cause = _root(exc)
    if isinstance(cause, ssl.SSLCertVerificationError):
        return clean(cause.verify_message, 160)
    if isinstance(cause, OSError) and cause.errno and not isinstance(cause, ssl.SSLError):
        return os.strerror(cause.errno)
    return clean(str(cause), 160)


def _root(exc: BaseException) -> BaseException:
    while (under := exc.__cause__ or exc.__context__) is not None:
        exc = under
    return exc
