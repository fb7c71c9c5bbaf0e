"""Choose the proxy for a server, and connect through it. No message shows a proxy's password.

The rules for NO_PROXY are our own, because those of requests misread ports, address ranges and IPv6.
"""

import base64
import ipaddress
import os
import ssl
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import unquote_to_bytes, urlsplit

import urllib3

from etcdtui.errors import ConfigError
from etcdtui.network.root_cause import find_root_cause

_KUBECONFIG_SETTING = "proxy-url of the kubeconfig"
_DEFAULT_PORTS = {"http": 80, "https": 443, "socks5": 1080, "socks5h": 1080}


@dataclass(frozen=True, slots=True)
class Proxy:
    scheme: str
    address: str  # HOST:PORT
    setting: str  # where the user has set it
    login: str = field(default="", repr=False)  # USER:PASSWORD, percent-encoded
    bypass_variable: str | None = None  # lists the exceptions, if there can be any

    @property
    def is_socks(self) -> bool:
        return self.scheme.startswith("socks")

    @property
    def url(self) -> str:
        """The URL for urllib3, which reads a login from it only for SOCKS."""
        if not self.is_socks:
            return f"{self.scheme}://{self.address}"
        # As in kubectl, the proxy resolves host names, because it may be the only one that can.
        return f"socks5h://{self.login}@{self.address}" if self.login else f"socks5h://{self.address}"

    @property
    def headers(self) -> dict[str, str]:
        if self.is_socks or not self.login:
            return {}
        login = self.login if ":" in self.login else f"{self.login}:"
        token = base64.b64encode(unquote_to_bytes(os.fsencode(login))).decode()
        return {"Proxy-Authorization": f"Basic {token}"}


def find_api_proxy(url: str, proxy_url: str | None) -> Proxy | None:
    """Return the proxy that kubectl uses, given the kubeconfig's ``proxy_url``. Raises ConfigError."""
    if proxy_url:
        return _parse_proxy(proxy_url, _KUBECONFIG_SETTING)
    if is_bypassed(url, "localhost,127.0.0.0/8,::1"):  # such as a tunnel of ssh -L
        return None
    variable = f"{urlsplit(url).scheme}_proxy"
    return _read_environment(url, (variable.upper(), variable), ("NO_PROXY", "no_proxy"))


def find_store_proxy(url: str) -> Proxy | None:
    """Return the proxy from the environment, with curl's order of variables. Raises ConfigError."""
    variable = f"{urlsplit(url).scheme}_proxy"
    variables = (variable, variable.upper(), "all_proxy", "ALL_PROXY")
    return _read_environment(url, variables, ("no_proxy", "NO_PROXY"))


def is_bypassed(url: str, no_proxy: str) -> bool:
    """Return whether ``no_proxy`` lists the server, by domain, address or range. No name is resolved."""
    parts = urlsplit(url)
    port_suffix = f":{parts.port or _DEFAULT_PORTS.get(parts.scheme)}"
    for entry in no_proxy.lower().replace(",", " ").split():
        has_port = entry.count(":") == 1 or "]:" in entry
        pattern = entry.removesuffix(port_suffix) if has_port else entry
        if entry == "*" or _is_host_matched(parts.hostname or "", pattern.strip("[]")):
            return True
    return False


def make_pool_manager(proxy: Proxy | None, **options: Any) -> urllib3.PoolManager:
    """Return a manager that connects through ``proxy``. Its ``ssl_context`` also verifies the proxy."""
    if proxy is None:
        return urllib3.PoolManager(**options)
    if proxy.is_socks:
        from urllib3.contrib.socks import SOCKSProxyManager

        return SOCKSProxyManager(proxy.url, **options)
    return urllib3.ProxyManager(
        proxy.url, proxy_headers=proxy.headers, proxy_ssl_context=options["ssl_context"], **options
    )


def is_proxy_failure(exc: BaseException) -> bool:
    """Return whether a request through a proxy failed before it got to the server."""
    if isinstance(exc, urllib3.exceptions.ProxyError):
        # urllib3 also blames the proxy for a connection that breaks after the request was sent.
        return not isinstance(exc.original_error, ConnectionError)
    return isinstance(exc, urllib3.exceptions.NewConnectionError)  # from SOCKS


def describe_route(proxy: Proxy) -> str:
    """Return the hint that says where the proxy is set, and how to do without it."""
    hint = f"The connection goes through the proxy {proxy.address}, which is set in {proxy.setting}."
    if proxy.bypass_variable:
        return f"{hint} To connect directly, add the server to {proxy.bypass_variable}."
    return hint


def suggest_proxy_remedy(proxy: Proxy, exc: BaseException, ca_setting: str) -> str:
    """Return the hint for a failure of the proxy itself."""
    cause = find_root_cause(exc)
    if " 407 " in str(cause):  # http.client has no field for the status
        remedy = (
            "The proxy requires a login. Put USER:PASSWORD@ before its host. "
            "NTLM and Kerberos need a local relay, such as Px."
        )
    elif isinstance(cause, ssl.SSLCertVerificationError):
        remedy = f"Check the proxy's own certificate, and that its CA is in {ca_setting}."
    elif isinstance(cause, ssl.SSLError):
        remedy = "If the proxy itself does not use TLS, start its address with http://."
    else:
        remedy = "Check that the proxy is running, and that it allows and reaches the server."
    return f"{remedy} {describe_route(proxy)}"


def _read_environment(url: str, variables: Sequence[str], bypass_variables: Sequence[str]) -> Proxy | None:
    variable = next(filter(os.environ.get, variables), None)
    bypass_variable = next(filter(os.environ.get, bypass_variables), "NO_PROXY")
    if variable is None or is_bypassed(url, os.environ.get(bypass_variable, "")):
        return None
    return _parse_proxy(os.environ[variable], variable, bypass_variable)


def _is_host_matched(host: str, pattern: str) -> bool:
    try:
        address = ipaddress.ip_address(host)
    except ValueError:
        domain = pattern.removeprefix("*.").strip(".")
        return f".{host.rstrip('.')}".endswith(f".{domain}")
    try:
        return address in ipaddress.ip_network(pattern, strict=False)
    except ValueError:
        return False


def _parse_proxy(text: str, setting: str, bypass_variable: str | None = None) -> Proxy:
    text = text.strip()
    try:
        parts = urlsplit(text if "://" in text else f"http://{text}")
        if parts.scheme not in _DEFAULT_PORTS:
            problem = "its scheme is not http, https or socks5"
        elif not parts.hostname:
            problem = "it has no host"
        elif parts.port == 0 or "@" in parts.path + parts.query + parts.fragment:
            problem = "its host or port is invalid"  # they may be the start of a login
        else:
            host = f"[{parts.hostname}]" if ":" in parts.hostname else parts.hostname
            address = f"{host}:{parts.port or _DEFAULT_PORTS[parts.scheme]}"
            urllib3.util.parse_url(f"http://{address}")  # rejects more hosts than urlsplit
            return Proxy(parts.scheme, address, setting, parts.netloc.rpartition("@")[0], bypass_variable)
    except ValueError:  # its message may contain the password
        problem = "its host or port is invalid"
    raise ConfigError(
        f"The proxy in {setting} cannot be used: {problem}.",
        "Write it as http://HOST:PORT or socks5://HOST:PORT, with any USER:PASSWORD@ before the host. "
        "In the user and password, write # as %23 and / as %2F.",
    )
