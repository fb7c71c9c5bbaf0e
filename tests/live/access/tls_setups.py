"""Certificates and proxies, each tried with curl and with every HTTP client of etcdtui."""

import base64
import os
import shutil
import ssl
import subprocess
import time
from collections.abc import Iterator, Mapping
from contextlib import ExitStack, closing, contextmanager
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path

import pytest
from wsproto.utilities import generate_accept_token

from etcdtui.errors import EtcdTuiError
from etcdtui.remote.kubernetes.pod_exec import ExecTarget, start_exec
from etcdtui.stores import s3
from etcdtui.stores.nexus import NexusStore
from tests.data.record import CertificateAuthority
from tests.live.access.setups import Attempt, Outcome, Setup
from tests.support.http_servers import (
    HttpProxyHandler,
    QuietHandler,
    SocksProxyHandler,
    find_closed_address,
    load_client,
    serve,
)
from tests.support.waiting import WAIT_TIMEOUT

WORKS, REFUSED, UNSUPPORTED = Outcome.WORKS, Outcome.REFUSED, Outcome.UNSUPPORTED
API, STORES = ("api", "exec"), ("nexus", "s3")
PRIVATE_HOST = "server.private.invalid"  # only the proxy leads there


@dataclass(frozen=True)
class Network:
    """A server with a certificate of the CA "issuing", which is below "root", and the user's settings.

    In the settings, {proxy} and {closed} are addresses, and {issuing} is a file.
    """

    name: str
    expected: Outcome
    mentions: tuple[str, ...] = ()
    clients: tuple[str, ...] = (*API, *STORES)
    ca: str | None = "root"
    server_names: tuple[str, ...] = ("127.0.0.1", PRIVATE_HOST)
    valid_days: int = 30
    scheme: str = "https"
    proxy: str | None = None  # the kind of proxy behind which the server is
    proxy_ca: str = "issuing"
    proxy_login: str | None = None
    proxy_url: str = ""
    env: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True)
class Target:
    directory: Path
    url: str
    ca: str | None
    proxy_url: str


HTTP_PROXY, TLS_PROXY, DEAD_PROXY = (
    {"HTTPS_PROXY": url} for url in ("{proxy}", "https://{proxy}", "{closed}")
)
NETWORKS = (
    Network("root CA", WORKS),
    Network("intermediate CA", WORKS, ca="issuing"),
    Network("the server's own certificate", WORKS, ca="server"),
    Network("CA of the system", WORKS, ca=None, env={"SSL_CERT_FILE": "{issuing}"}),
    Network("CURL_CA_BUNDLE", WORKS, clients=STORES, ca=None, env={"CURL_CA_BUNDLE": "{issuing}"}),
    Network("no CA", REFUSED, ("issuer",), ca=None),
    Network("own CA, SSL_CERT_FILE missing", WORKS, env={"SSL_CERT_FILE": "/missing.pem"}),
    Network(
        "no CA, SSL_CERT_FILE missing",
        REFUSED,
        ("/missing.pem", "SSL_CERT_FILE"),
        ca=None,
        env={"SSL_CERT_FILE": "/missing.pem"},
    ),
    Network("foreign CA", REFUSED, ("issuer",), ca="foreign"),
    Network("other intermediate of the same root", REFUSED, ("issuer",), ca="sibling"),
    Network(
        "named CA replaces the system's",
        REFUSED,
        ("issuer",),
        (*API, "s3"),
        ca="foreign",
        env={"SSL_CERT_FILE": "{issuing}"},
    ),
    Network("wrong name", REFUSED, ("a name that",), ca="issuing", server_names=("other.invalid",)),
    Network("expired certificate", REFUSED, ("expired", "clock"), ca="issuing", valid_days=-1),
    Network("proxy and intermediate CA", WORKS, ca="issuing", proxy="http", env=HTTP_PROXY),
    Network(
        "proxy and foreign CA",
        REFUSED,
        ("issuer", "Check that cert"),
        API,
        ca="foreign",
        proxy="http",
        env=HTTP_PROXY,
    ),
    Network(
        "proxy and wrong name",
        REFUSED,
        ("a name that", "HTTPS_PROXY"),
        server_names=("127.0.0.1",),
        proxy="http",
        env=HTTP_PROXY,
    ),
    Network("proxy for plain HTTP", WORKS, scheme="http", proxy="http", env={"http_proxy": "{proxy}"}),
    Network(
        "proxy with a login",
        WORKS,
        proxy="http",
        proxy_login="joe:p@€",
        env={"https_proxy": "http://joe:p%40%E2%82%AC@{proxy}/"},
    ),
    Network("proxy login missing", REFUSED, ("PASSWORD@",), proxy="http", proxy_login="a:b", env=HTTP_PROXY),
    Network("proxy down", REFUSED, ("HTTPS_PROXY", "NO_PROXY"), proxy="http", env=DEAD_PROXY),
    Network("SOCKS", WORKS, proxy="socks", env={"HTTPS_PROXY": "socks5h://{proxy}"}),
    Network(
        "SOCKS and foreign CA",
        REFUSED,
        ("issuer",),
        ca="foreign",
        proxy="socks",
        env={"HTTPS_PROXY": "socks5h://{proxy}"},
    ),
    Network("ALL_PROXY", WORKS, clients=STORES, proxy="socks", env={"ALL_PROXY": "socks5h://{proxy}"}),
    Network("TLS proxy", WORKS, clients=("api", *STORES), ca="issuing", proxy="https", env=TLS_PROXY),
    Network("TLS proxy", UNSUPPORTED, ("proxy-url", "SSH"), ("exec",), proxy="https", env=TLS_PROXY),
    Network("foreign TLS proxy", REFUSED, ("proxy's own",), proxy="https", proxy_ca="foreign", env=TLS_PROXY),
    Network("in a NO_PROXY range", WORKS, env={**DEAD_PROXY, "NO_PROXY": ".example.test, 127.0.0.0/8"}),
    Network(
        "outside the range", REFUSED, ("NO_PROXY",), STORES, env={**DEAD_PROXY, "NO_PROXY": "10.0.0.0/8"}
    ),
    Network(
        "proxy-url despite NO_PROXY",
        WORKS,
        clients=API,
        proxy="http",
        proxy_url="http://{proxy}",
        env={**DEAD_PROXY, "NO_PROXY": "*"},
    ),
)


class EmptyServerHandler(QuietHandler):
    """Answers with an empty list, or with a WebSocket."""

    def do_GET(self):
        if key := self.headers["Sec-WebSocket-Key"]:
            head = b"HTTP/1.1 101 Switching Protocols\r\nSec-WebSocket-Accept: %s\r\n\r\n"
            self.wfile.write(head % generate_accept_token(key.encode()))
        elif "list-type=2" in self.path:
            self.respond(200, b"<ListBucketResult><IsTruncated>false</IsTruncated></ListBucketResult>")
        else:
            self.respond(200, b'{"items": [], "continuationToken": null}')


def make_server_context(authority: CertificateAuthority, name: str, **options) -> ssl.SSLContext:
    certificate, key = authority.issue(name, **options)
    chain = certificate.with_suffix(".chain")
    chain.write_bytes(certificate.read_bytes() + authority.ca.read_bytes())
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(chain, key)
    return context


@contextmanager
def start_network(network: Network, directory: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Target]:
    cas = {name: CertificateAuthority(directory, name) for name in ("root", "foreign", "public")}
    cas |= {name: CertificateAuthority(directory, name, cas["root"]) for name in ("issuing", "sibling")}
    context = make_server_context(
        cas["issuing"], "server", sans=network.server_names, days=network.valid_days
    )
    with ExitStack() as servers:
        server = servers.enter_context(serve(EmptyServerHandler, network.scheme == "https" and context))
        handler = SocksProxyHandler if network.proxy == "socks" else HttpProxyHandler
        proxy_context = network.proxy == "https" and make_server_context(cas[network.proxy_ca], "proxy")
        proxy = servers.enter_context(serve(handler, proxy_context))
        proxy.upstream_port, login = server.server_port, network.proxy_login
        proxy.authorization = login and f"Basic {base64.b64encode(login.encode()).decode()}"
        for name in list(os.environ):
            if name.upper().endswith(("_PROXY", "_CA_BUNDLE")) or name.startswith(("AWS_", "SSL_CERT_")):
                monkeypatch.delenv(name)
        monkeypatch.setenv("HOME", str(directory))
        monkeypatch.setenv("SSL_CERT_FILE", str(cas["public"].ca))
        values = {"proxy": proxy.address, "closed": find_closed_address(), "issuing": cas["issuing"].ca}
        for name, value in network.env.items():
            monkeypatch.setenv(name, value.format(**values))
        yield Target(
            directory,
            f"{network.scheme}://{PRIVATE_HOST if network.proxy else server.address}",
            network.ca and str(directory / f"{network.ca}.crt"),
            network.proxy_url.format(**values),
        )


def run_curl(target: Target) -> Attempt:
    argv = ["curl", "-q", "-fsS", target.url]
    if target.ca:
        argv += ["--cacert", target.ca, "--proxy-cacert", target.ca]
    if target.proxy_url:  # what it means to kubectl
        argv += ["--proxy", target.proxy_url, "--noproxy", ""]
    result = subprocess.run(argv, capture_output=True, text=True, timeout=WAIT_TIMEOUT)
    return Attempt(result.returncode == 0, result.stderr)


def send_request(client: str, target: Target, monkeypatch: pytest.MonkeyPatch) -> None:
    if client == "nexus":
        assert NexusStore("far", f"{target.url}/repository/etcd", ca=target.ca, plain=True).list() == []
    elif client == "s3":
        monkeypatch.setenv("AWS_ACCESS_KEY_ID", "key")
        monkeypatch.setenv("AWS_SECRET_ACCESS_KEY", "secret")
        monkeypatch.setenv("AWS_EC2_METADATA_DISABLED", "true")
        monkeypatch.setattr(s3, "_MAX_ATTEMPTS", 1)  # boto sleeps between attempts
        assert s3.S3Store("far", "etcd", endpoint=target.url, ca=target.ca, plain=True).list() == []
    else:
        settings = {"certificate-authority": target.ca, "proxy-url": target.proxy_url}
        cluster = {key: value for key, value in settings.items() if value}
        with closing(load_client(target.directory, target.url, cluster=cluster)) as api:
            if client == "api":
                assert api.get("/api/v1/nodes")["items"] == []
            else:
                container = ExecTarget("node", "namespace", "pod", "etcd")
                start_exec(api, container, ["true"], time.monotonic() + WAIT_TIMEOUT).close()


def compare_with_curl(
    network: Network, client: str, directory: Path, monkeypatch: pytest.MonkeyPatch
) -> tuple[Attempt, Attempt]:
    if not shutil.which("curl"):
        pytest.skip("curl is not installed")
    with start_network(network, directory, monkeypatch) as target:
        curl = run_curl(target)
        try:
            send_request(client, target, monkeypatch)
        except EtcdTuiError as error:
            return curl, Attempt(False, f"{error.message} {error.hint}")
        return curl, Attempt(True)


TLS_SETUPS = tuple(
    Setup(
        f"{client}: {network.name}",
        network.expected,
        partial(compare_with_curl, network, client),
        network.mentions,
    )
    for network in NETWORKS
    for client in network.clients
)
