"""Kubeconfig features that kubectl supports and the Kubernetes library handles differently or not at all."""

import base64
import json
import os
import ssl
import threading

import pytest
from kubernetes.config import kube_config

from etcdtui.config import kubeconfig
from etcdtui.errors import ConfigError, Unreachable
from etcdtui.remote.kubernetes import websocket
from etcdtui.remote.kubernetes.api_client import ApiClient
from tests.data.record import CertificateAuthority
from tests.support.http_servers import HeaderRecorder, QuietHandler, serve, write_kubeconfig
from tests.support.waiting import WAIT_TIMEOUT


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    return CertificateAuthority(tmp_path_factory.mktemp("pki"))


@pytest.fixture(scope="module")
def api_server(authority):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*authority.issue("server"))
    with serve(HeaderRecorder, context) as server:
        yield server


def get_sent_authorization(fake_api, path=None):
    """Return the Authorization header that the API receives, which must be the same for WebSockets."""
    api = ApiClient(path)
    api.load()
    try:
        api.get("/version")
        with pytest.raises(websocket.UpgradeRefused):
            websocket.open_websocket(api.settings, "/exec", [], WAIT_TIMEOUT)
    finally:
        api.close()
    sent_headers = [
        dict((name.lower(), value) for name, value in headers) for headers in fake_api.requests[-2:]
    ]
    assert sent_headers[0]["authorization"] == sent_headers[1]["authorization"]
    return sent_headers[0]["authorization"]


@pytest.mark.parametrize(
    "user",
    [
        {"token": "secret\n"},
        {"tokenFile": "token"},  # relative, and with the trailing newline that echo writes
        {"tokenFile": "token", "token": "of yesterday"},
        {"tokenFile": "missing", "token": "secret"},
    ],
)
def test_token_is_trimmed_and_a_token_file_takes_precedence(api_server, authority, tmp_path, user):
    (tmp_path / "token").write_text("secret\n")
    cluster = {"server": f"https://{api_server.address}", "certificate-authority": str(authority.ca)}
    path = write_kubeconfig(tmp_path / "config", cluster, user)
    assert get_sent_authorization(api_server, path) == "Bearer secret"


@pytest.mark.parametrize("scheme", ["", "HTTPS://"])
def test_server_url_is_accepted_with_a_missing_or_uppercase_scheme(api_server, authority, tmp_path, scheme):
    cluster = {
        "server": f"{scheme}{api_server.address}/",
        "certificate-authority-data": "",
        "certificate-authority": str(authority.ca),
    }
    path = write_kubeconfig(tmp_path / "config", cluster, {"token": "secret"})
    assert get_sent_authorization(api_server, path) == "Bearer secret"


def test_relative_paths_resolve_against_each_kubeconfig_files_directory(
    api_server, authority, tmp_path, monkeypatch
):
    certificate, key = authority.issue("client")
    (tmp_path / "empty").write_text("")
    cluster = {"server": f"https://{api_server.address}", "certificate-authority": "ca.crt"}
    cluster_file = write_kubeconfig(tmp_path / "clusters" / "config", cluster, is_current=False)
    (tmp_path / "clusters" / "ca.crt").write_bytes(authority.ca.read_bytes())
    user = {"client-certificate": "me.crt", "client-key": "me.key", "token": "secret"}
    user_file = write_kubeconfig(tmp_path / "users" / "config", user=user)
    (tmp_path / "users" / "me.crt").write_bytes(certificate.read_bytes())
    (tmp_path / "users" / "me.key").write_bytes(key.read_bytes())
    monkeypatch.setenv("KUBECONFIG", f"{tmp_path / 'empty'}:{cluster_file}::{user_file}:/nonexistent")
    assert get_sent_authorization(api_server) == "Bearer secret"


@pytest.mark.parametrize("damage", ["blank lines", "cut-off certificate"])
def test_ca_file_is_used_despite_damage_that_kubectl_skips(api_server, authority, tmp_path, damage):
    pem = authority.ca.read_text()
    (tmp_path / "ca").write_text(pem.replace("\n", "\n\n") if damage == "blank lines" else pem + pem[:200])
    cluster = {"server": f"https://{api_server.address}", "certificate-authority": "ca"}
    path = write_kubeconfig(tmp_path / "config", cluster, {"token": "secret"})
    assert get_sent_authorization(api_server, path) == "Bearer secret"


GARBLED_PEM = "-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----\n"


@pytest.mark.parametrize(
    ("key", "value", "expected"),
    [
        ("certificate-authority", "ca", r"certificate-authority \S+/ca contains no valid"),
        ("certificate-authority-data", base64.b64encode(GARBLED_PEM.encode()).decode(), "-data contains no"),
        ("certificate-authority-data", "LS0tL", "-data cannot be decoded"),
    ],
)
def test_garbled_ca_is_refused_by_name(tmp_path, key, value, expected):
    (tmp_path / "ca").write_text(GARBLED_PEM)
    path = write_kubeconfig(
        tmp_path / "config", {"server": "https://127.0.0.1:1", key: value}, {"token": "x"}
    )
    with pytest.raises(ConfigError, match=f"{path} cannot be used: .*{expected}"):
        ApiClient(path).load()


def test_missing_ssl_cert_file_is_refused_only_if_it_is_needed(api_server, authority, tmp_path, monkeypatch):
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "missing.pem"))

    def write(settings):
        cluster = {"server": f"https://{api_server.address}", **settings}
        return write_kubeconfig(tmp_path / "config", cluster, {"token": "secret"})

    with pytest.raises(ConfigError, match=r"missing\.pem, which SSL_CERT_FILE names"):
        ApiClient(write({})).load()
    for settings in ({"certificate-authority": str(authority.ca)}, {"insecure-skip-tls-verify": True}):
        assert get_sent_authorization(api_server, write(settings)) == "Bearer secret"


EXEC_VERSION = "client.authentication.k8s.io/v1"
PRINT_CREDENTIALS = f"printf 'apiVersion: {EXEC_VERSION}\\nstatus: {{token: secret}}'"


def make_exec_section(script, **fields):
    return {"apiVersion": EXEC_VERSION, "command": "sh", "args": ["-c", script], **fields}


def test_login_program_gets_what_kubectl_hands_to_it(api_server, authority, tmp_path):
    settings = {"port": 8000, "browser": False, "audience": "007"}
    cluster = {
        "server": f"https://{api_server.address}",
        "certificate-authority": str(authority.ca),
        "extensions": [{"name": "client.authentication.k8s.io/exec", "extension": settings}],
    }
    script = f'printf %s "$EMPTY$KUBERNETES_EXEC_INFO" >{tmp_path}/info; {PRINT_CREDENTIALS}'
    section = make_exec_section(script, provideClusterInfo=True, env=[{"name": "EMPTY", "value": None}])
    path = write_kubeconfig(tmp_path / "config", cluster, {"token": "", "exec": section})
    assert get_sent_authorization(api_server, path) == "Bearer secret"
    assert json.loads((tmp_path / "info").read_text())["spec"]["cluster"] == {
        "server": cluster["server"],
        "certificate-authority-data": base64.b64encode(authority.ca.read_bytes()).decode(),
        "config": settings,
    }


def test_login_does_not_wait_for_an_agent_that_keeps_standard_error_open(api_server, authority, tmp_path):
    cluster = {"server": f"https://{api_server.address}", "certificate-authority": str(authority.ca)}
    section = make_exec_section(f"sleep 600 >/dev/null & {PRINT_CREDENTIALS}")
    path = write_kubeconfig(tmp_path / "config", cluster, {"exec": section})
    assert get_sent_authorization(api_server, path) == "Bearer secret"


def test_client_certificate_takes_precedence_over_the_login_program(authority, tmp_path):
    certificate, key = map(str, authority.issue("client"))
    user = {"client-certificate": certificate, "client-key": key, "exec": make_exec_section("exit 1")}
    api = ApiClient(write_kubeconfig(tmp_path / "config", {"server": "https://api.invalid"}, user))
    api.load()
    assert api.settings.cert_file == certificate


def test_missing_current_context_suggests_use_context(tmp_path):
    path = write_kubeconfig(
        tmp_path / "config", {"server": "https://127.0.0.1:1"}, {"token": "x"}, is_current=False
    )
    with pytest.raises(ConfigError, match="oc config use-context"):
        ApiClient(path).load()


def test_oversized_kubeconfig_is_refused_before_parsing(tmp_path, monkeypatch):
    """Parsing a huge YAML file takes minutes and gigabytes."""
    monkeypatch.setattr(kubeconfig, "MAX_KUBECONFIG_BYTES", 1 << 20)
    path = tmp_path / "config"
    path.write_bytes(b"#" * (1 << 20) + b"\n")
    monkeypatch.setattr(kubeconfig, "_parse_document", None)
    with pytest.raises(ConfigError, match=f"{path} cannot be used: it is larger than 1 MiB"):
        ApiClient(str(path)).load()


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("", "is empty"),
        ("apiVersion: v1\nclusters:\n\t- name: x", "line 3: found character"),
        ("apiVersion:\u00a0v1\nkind: x", "Line 1 contains a no-break space"),
        ("```yaml\napiVersion: v1\n```", "Line 1 contains a Markdown code fence"),
    ],
)
def test_kubeconfig_syntax_error_names_the_line_and_the_cause(tmp_path, text, expected):
    (tmp_path / "config").write_text(text, encoding="utf-8")
    with pytest.raises(ConfigError, match=expected):
        ApiClient(str(tmp_path / "config")).load()


def test_kubeconfig_that_is_a_pipe_is_refused(tmp_path):
    """As in --kubeconfig <(command)."""
    os.mkfifo(tmp_path / "config")
    with pytest.raises(ConfigError, match=r"is a pipe.*Write the kubeconfig to a file"):
        ApiClient(str(tmp_path / "config")).load()


@pytest.mark.parametrize(
    "server", ["http://api.private.invalid", "api.private.invalid:80", "http://127.0.0.1"]
)
@pytest.mark.parametrize("user", [{"token": "x"}, {"username": "joe", "password": "x"}])
def test_login_does_not_leave_this_machine_over_plain_http(tmp_path, server, user):
    with serve(HeaderRecorder) as proxy:
        cluster = {"server": server, "proxy-url": f"http://{proxy.address}"}
        api = ApiClient(write_kubeconfig(tmp_path / "config", cluster, user))
        api.load()
        api.get("/version")
        api.close()
    (headers,) = proxy.requests
    assert "authorization" not in {name.lower() for name, _ in headers}


class RejectingProxyHandler(QuietHandler):
    def do_CONNECT(self):
        self.server.requests.append(self.headers.get("Proxy-Authorization"))
        self.respond(407)


@pytest.mark.parametrize("setting", ["proxy-url", "https_proxy"])
def test_proxy_credentials_are_sent_but_not_shown_in_errors(tmp_path, monkeypatch, setting):
    """The environment variable often holds the proxy without a scheme."""
    with serve(RejectingProxyHandler) as proxy:
        proxy_address = f"joe:p%40%E2%82%AC@{proxy.address}"
        cluster = {"server": "https://api.private.invalid:6443"}
        if setting == "proxy-url":
            cluster[setting] = f"http://{proxy_address}"
        else:
            monkeypatch.setenv(setting, proxy_address)
        api = ApiClient(write_kubeconfig(tmp_path / "config", cluster, {"token": "x"}))
        api.load()
        with pytest.raises(Unreachable, match="USER:PASSWORD@") as caught:
            api.get("/version")
        with pytest.raises(Exception, match="407"):
            websocket.open_websocket(api.settings, "/exec", [], WAIT_TIMEOUT)
        api.close()
    assert proxy.requests == ["Basic " + base64.b64encode("joe:p@€".encode()).decode()] * 2
    assert "p%40" not in str(caught.value) and "p@" not in str(caught.value)


@pytest.mark.parametrize(
    ("proxy", "expected"),
    [
        ("socks4://joe:secret@127.0.0.1:1", "proxy-url .* its scheme"),
        ("http://joe:secret@127.0.0.1:port", "its host or port is invalid"),
        ("http://joe:secret#more@127.0.0.1:1", "its host or port is invalid"),
    ],
)
def test_invalid_proxy_url_error_does_not_show_the_password(tmp_path, proxy, expected):
    cluster = {"server": "https://127.0.0.1:1", "proxy-url": proxy}
    with pytest.raises(ConfigError, match=expected) as caught:
        ApiClient(write_kubeconfig(tmp_path / "config", cluster, {"token": "x"})).load()
    assert "secret" not in str(caught.value)


@pytest.mark.tier("ci")
def test_concurrent_loads_both_read_the_complete_ca_certificate(api_server, authority, tmp_path, monkeypatch):
    """The library hands out the name of its temporary file before it has written the certificate."""
    data = base64.b64encode(authority.ca.read_bytes()).decode()
    cluster = {"server": f"https://{api_server.address}", "certificate-authority-data": data}
    file = write_kubeconfig(tmp_path / "kubeconfig", cluster, {"token": "t"})
    opening, second_loaded = threading.Event(), threading.Event()
    contents = []

    def open_slowly(*args):
        opening.set()
        second_loaded.wait(0.5)  # without a lock, the second load finishes first
        return open(*args)

    def load():
        api = ApiClient(file)
        api.load()
        with open(api.settings.ssl_ca_cert, "rb") as ca_file:
            contents.append(ca_file.read())
        api.close()

    monkeypatch.setattr("etcdtui.remote.kubernetes.kubeconfig_loader._OWN_DESCRIPTORS", "")  # as on macOS
    monkeypatch.setattr(kube_config, "open", open_slowly, raising=False)
    monkeypatch.setattr(kube_config, "_temp_files", {})
    first = threading.Thread(target=load)
    first.start()
    assert opening.wait(WAIT_TIMEOUT)
    load()
    second_loaded.set()
    first.join()
    assert contents == [authority.ca.read_bytes()] * 2


@pytest.mark.parametrize("server", ["https://127.0.0.1:port", "https://", ""])
def test_invalid_or_missing_server_url_raises_config_error(tmp_path, server):
    cluster = {"server": server} if server else {"certificate-authority": "ca.crt"}
    (tmp_path / "ca.crt").write_text("")
    with pytest.raises(ConfigError, match="config has an invalid server address"):
        ApiClient(write_kubeconfig(tmp_path / "config", cluster, {"token": "x"})).load()
