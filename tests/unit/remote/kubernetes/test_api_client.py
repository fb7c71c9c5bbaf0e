"""The Kubernetes API client against a TLS server on loopback: responses, failures and logins."""

from __future__ import annotations

import base64
import datetime
import http.server
import ipaddress
import json
import socket
import ssl
import threading
import time
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import NameOID

from etcdtui.errors import (
    AuthFailed,
    ConfigError,
    ConnectionRefused,
    Forbidden,
    NameNotResolved,
    NotFound,
    TimedOut,
    TlsFailed,
    UnexpectedOutput,
    Unreachable,
)
from etcdtui.remote.kubernetes.api_client import ApiClient
from etcdtui.remote.kubernetes.exec_login import LoginProgram
from tests.support.proc import has_exited
from tests.support.waiting import WAIT_TIMEOUT, assert_does_not_hang, poll_until

SHORT_TIMEOUTS = (1.0, 0.5)


def load_client(*args: str | None) -> ApiClient:
    api = ApiClient(*args)
    api.load()
    return api


def make_ca(name: str):
    key = ec.generate_private_key(ec.SECP256R1())
    return key, make_certificate(name, key, name, key, ca=True)


def make_certificate(name, key, issuer, issuer_key, *, ca=False, days=2):
    now = datetime.datetime.now(datetime.UTC)

    def make_name(text):
        return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, text)])

    builder = (
        x509.CertificateBuilder()
        .subject_name(make_name(name))
        .issuer_name(make_name(issuer))
        .public_key(key.public_key())
        .serial_number(x509.random_serial_number())
        .not_valid_before(now - datetime.timedelta(days=4))
        .not_valid_after(now + datetime.timedelta(days=days))
        .add_extension(x509.BasicConstraints(ca=ca, path_length=None), critical=True)
        .add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
    )
    identifier = x509.AuthorityKeyIdentifier.from_issuer_public_key(issuer_key.public_key())
    builder = builder.add_extension(identifier, critical=False)
    if ca:
        usage = {"key_cert_sign": True, "crl_sign": True, "digital_signature": True}
        others = ("content_commitment", "key_encipherment", "data_encipherment", "key_agreement")
        names = (*others, "encipher_only", "decipher_only")
        builder = builder.add_extension(x509.KeyUsage(**usage, **dict.fromkeys(names, False)), critical=True)
    else:
        loopback = x509.IPAddress(ipaddress.ip_address("127.0.0.1"))
        builder = builder.add_extension(x509.SubjectAlternativeName([loopback]), critical=False)
    return builder.sign(issuer_key, hashes.SHA256())


def to_pem(key_or_certificate) -> bytes:
    if isinstance(key_or_certificate, x509.Certificate):
        return key_or_certificate.public_bytes(serialization.Encoding.PEM)
    return key_or_certificate.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )


class FakeApiServer:
    """Serves ``pages``, which maps a path to (status, body)."""

    def __init__(self, directory: Path, *, days: int = 2) -> None:
        self.pages: dict[str, tuple[int, bytes]] = {}
        self.requests: list[tuple[str, dict[str, list[str]], str]] = []
        self.hang = threading.Event()
        self.resets_reused_connections = False  # closes a connection at its second request
        ca_key, self.ca = make_ca("ca")
        key = ec.generate_private_key(ec.SECP256R1())
        (directory / "server.pem").write_bytes(
            to_pem(key) + to_pem(make_certificate("api", key, "ca", ca_key, days=days))
        )
        outer = self

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"
            answered = False
            disable_nagle_algorithm = True

            def do_GET(self):
                if outer.resets_reused_connections and self.answered:
                    self.close_connection = True
                    return
                self.answered = True
                url = urlsplit(self.path)
                query = parse_qs(url.query)
                outer.requests.append((url.path, query, self.headers.get("Authorization", "")))
                if url.path == "/hang":
                    outer.hang.wait(WAIT_TIMEOUT)
                    self.close_connection = True
                    return
                if url.path == "/drip":
                    self.send_response(200)
                    self.send_header("Content-Length", "1000")
                    self.end_headers()
                    while not outer.hang.wait(0.2):
                        try:
                            self.wfile.write(b" ")
                        except OSError:
                            break
                    self.close_connection = True
                    return
                status, body = outer.pages.get(url.path + "?" + "".join(query.get("continue", [])), (0, b""))
                if not status:
                    status, body = outer.pages.get(url.path, (404, b'{"message": "no such page"}'))
                self.send_response(status)
                if url.path == "/chunks":
                    self.send_header("Transfer-Encoding", "chunked")
                    self.end_headers()
                    for start in range(0, len(body), 1000):
                        part = body[start : start + 1000]
                        self.wfile.write(b"%x\r\n%s\r\n" % (len(part), part))
                    self.wfile.write(b"0\r\n\r\n")
                    return
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

            def log_message(self, *_):
                pass

        class QuietServer(http.server.ThreadingHTTPServer):
            daemon_threads = True

            def handle_error(self, *_):
                pass  # some tests break the handshake on purpose

        self.http = QuietServer(("127.0.0.1", 0), Handler)
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(directory / "server.pem")
        self.http.socket = context.wrap_socket(
            self.http.socket, server_side=True, do_handshake_on_connect=False
        )
        self.port = self.http.server_address[1]
        self.thread = threading.Thread(target=self.http.serve_forever, args=(0.02,), daemon=True)
        self.thread.start()

    def stop(self) -> None:
        self.hang.set()
        self.http.shutdown()
        self.http.server_close()
        self.thread.join()


def write_kubeconfig(
    directory: Path, server: str, ca: x509.Certificate | None, *, name="config", user=None, context="a"
):
    cluster = {"server": server}
    if ca is not None:
        cluster["certificate-authority-data"] = base64.b64encode(to_pem(ca)).decode()
    text = {
        "apiVersion": "v1",
        "kind": "Config",
        "current-context": context,
        "clusters": [{"name": f"c-{context}", "cluster": cluster}],
        "users": [{"name": f"u-{context}", "user": {"token": f"secret-{context}"} if user is None else user}],
        "contexts": [{"name": context, "context": {"cluster": f"c-{context}", "user": f"u-{context}"}}],
    }
    path = directory / name
    path.write_text(json.dumps(text))
    return str(path)


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    server = FakeApiServer(tmp_path_factory.mktemp("api"))
    yield server
    server.stop()


@pytest.fixture
def api(server, tmp_path):
    api = load_client(write_kubeconfig(tmp_path, f"https://127.0.0.1:{server.port}", server.ca))
    server.requests.clear()
    server.pages.clear()
    yield api
    api.close()


def test_get_returns_the_json_object_unchanged(api, server):
    server.pages["/version"] = (200, b'{"major": "1", "unknown": null}')
    assert api.get("/version", [("a", "b c")]) == {"major": "1", "unknown": None}
    assert server.requests == [("/version", {"a": ["b c"]}, "Bearer secret-a")]
    assert api.server == f"127.0.0.1:{server.port}"
    assert api.credentials_source.endswith("/config")


def test_large_chunked_response_is_read_completely(api, server):
    big = {"text": "x" * 3_000_000}
    server.pages["/chunks"] = (200, json.dumps(big).encode())
    assert api.get("/chunks") == big
    assert api.get("/chunks") == big


def test_get_list_follows_continue_tokens_across_pages(api, server):
    def page(names, more):
        return 200, json.dumps({"items": [{"n": n} for n in names], "metadata": {"continue": more}}).encode()

    server.pages["/api/v1/nodes"] = page("ab", "t1")
    server.pages["/api/v1/nodes?t1"] = page("cd", "t2")
    server.pages["/api/v1/nodes?t2"] = page("e", None)
    items = api.get_list("/api/v1/nodes", [("labelSelector", "x=")])
    assert "".join(item["n"] for item in items) == "abcde"
    assert [query.get("limit") for _, query, _ in server.requests] == [["500"]] * 3


def test_watch_returns_events_and_converts_status_410_to_an_error_event(api, server):
    lines = b'{"type": "ADDED", "object": {}}\n{"type": "ERROR", "object": {"code": 410}}\n'
    server.pages["/w"] = (200, lines)
    assert api.watch("/w", 305, 3) == [
        {"type": "ADDED", "object": {}},
        {"type": "ERROR", "object": {"code": 410}},
    ]
    assert server.requests[-1][1] == {"watch": ["1"], "resourceVersion": ["305"], "timeoutSeconds": ["3"]}
    server.pages["/w"] = (200, b"")
    assert api.watch("/w", 305, 3) == []
    server.pages["/w"] = (410, b'{"kind": "Status", "message": "too old resource version", "code": 410}')
    (event,) = api.watch("/w", 305, 3)
    assert event["type"] == "ERROR" and event["object"]["code"] == 410
    server.pages["/w"] = (403, b'{"message": "no"}')
    with pytest.raises(Forbidden):
        api.watch("/w", 305, 3)
    server.pages["/w"] = (200, b'{"type": "ADD')
    with pytest.raises(UnexpectedOutput):
        api.watch("/w", 305, 3)


def test_request_is_retried_when_an_idle_connection_is_reset(api, server):
    """When a node restarts, the virtual IP moves to a server that does not know the connection."""
    server.pages["/x"] = (200, b"{}")
    server.resets_reused_connections = True
    try:
        assert [api.get("/x") for _ in range(3)] == [{}] * 3
    finally:
        server.resets_reused_connections = False


def test_endless_list_raises_at_the_object_limit(api, server):
    server.pages["/l"] = (200, b'{"items": [], "metadata": {"continue": "more"}}')
    with pytest.raises(UnexpectedOutput, match="more than 100000 objects"):
        api.get_list("/l")


def test_list_whose_continue_token_keeps_expiring_raises_after_a_retry(api, server):
    server.pages["/l"] = (200, b'{"items": [], "metadata": {"continue": "old"}}')
    server.pages["/l?old"] = (410, b'{"message": "expired"}')
    with pytest.raises(Unreachable, match="is changing too fast"):
        api.get_list("/l")
    assert len(server.requests) == 4


@pytest.mark.parametrize(
    ("status", "error", "expected"),
    [
        (401, AuthFailed, "does not accept the credentials of .*config: why"),
        (403, Forbidden, "denied the request to get /x: why"),
        (404, NotFound, "has no /x: why"),
        (500, Unreachable, "answers /x with error 500: why"),
        (503, Unreachable, "error 503"),
        (429, Unreachable, "error 429"),
        (302, UnexpectedOutput, "status 302"),
    ],
)
def test_http_error_status_maps_to_a_specific_error(api, server, status, error, expected):
    server.pages["/x"] = (status, b'{"kind": "Status", "message": "why."}')
    with pytest.raises(error, match=expected):
        api.get("/x")
    assert len(server.requests) == (4 if status == 429 else 1)


def test_error_response_without_a_status_object_is_still_described(api, server):
    server.pages["/x"] = (502, b"<html>bad gateway</html>")
    with pytest.raises(Unreachable, match="error 502: <html>bad gateway"):
        api.get("/x")
    server.pages["/x"] = (500, b"")
    with pytest.raises(Unreachable, match="no reason given"):
        api.get("/x")


@pytest.mark.parametrize("body", [b"{", b"\xff\xfe", b"[1]", b"null", b""])
def test_malformed_response_body_raises_unexpected_output(api, server, body):
    server.pages["/x"] = (200, body)
    with pytest.raises(UnexpectedOutput):
        api.get("/x")
    server.pages["/x"] = (200, b'{"items": [1]}')
    with pytest.raises(UnexpectedOutput):
        api.get_list("/x")


@pytest.mark.parametrize("path", ["/hang", "/drip"])
def test_hanging_or_trickling_response_times_out(api, server, path):
    with assert_does_not_hang(), pytest.raises(TimedOut):
        api.get(path, timeout=SHORT_TIMEOUTS)
    server.pages["/x"] = (200, b"{}")
    assert api.get("/x") == {}


def test_server_that_accepts_but_never_responds_times_out(server, tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        api = load_client(
            write_kubeconfig(tmp_path, f"https://127.0.0.1:{silent.getsockname()[1]}", server.ca)
        )
        with assert_does_not_hang(), pytest.raises(TimedOut):
            api.get("/x", timeout=(0.3, 0.5))
        api.close()


def test_closed_port_raises_connection_refused(server, tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as gone:
        port = gone.getsockname()[1]
    api = load_client(write_kubeconfig(tmp_path, f"https://127.0.0.1:{port}", server.ca))
    with pytest.raises(ConnectionRefused, match=f"127.0.0.1:{port} refuses the connection"):
        api.get("/x", timeout=SHORT_TIMEOUTS)
    api.close()


def test_unresolvable_host_name_raises_name_not_resolved(server, tmp_path):
    api = load_client(write_kubeconfig(tmp_path, "https://api.no-such.invalid:6443", server.ca))
    with pytest.raises(NameNotResolved, match=r"api\.no-such\.invalid:6443"):
        api.get("/x", timeout=SHORT_TIMEOUTS)
    api.close()


def test_certificate_from_another_ca_fails_verification(server, tmp_path):
    _, other = make_ca("other")
    api = load_client(write_kubeconfig(tmp_path, f"https://127.0.0.1:{server.port}", other))
    with pytest.raises(TlsFailed, match="certificate verify failed: ") as caught:
        api.get("/x", timeout=SHORT_TIMEOUTS)
    assert "_ssl.c" not in caught.value.message and "[SSL" not in caught.value.message
    assert "certificate-authority-data" in caught.value.hint
    api.close()


def test_invalid_client_certificate_raises_tls_failed_with_a_hint(server, tmp_path):
    user = {"client-certificate-data": "bm9uZQ==", "client-key-data": "bm9uZQ=="}
    api = load_client(write_kubeconfig(tmp_path, f"https://127.0.0.1:{server.port}", server.ca, user=user))
    with pytest.raises(TlsFailed) as caught:
        api.get("/x", timeout=SHORT_TIMEOUTS)
    assert "_ssl.c" not in caught.value.message
    assert "client certificate" in caught.value.hint
    api.close()


def test_expired_certificate_or_wrong_hostname_raises_tls_failed(server, tmp_path):
    old = FakeApiServer(tmp_path, days=-1)
    api = load_client(write_kubeconfig(tmp_path, f"https://127.0.0.1:{old.port}", old.ca))
    with pytest.raises(TlsFailed, match="expired"):
        api.get("/x", timeout=SHORT_TIMEOUTS)
    api.close()
    old.stop()
    api = load_client(write_kubeconfig(tmp_path, f"https://localhost:{server.port}", server.ca))
    with pytest.raises(TlsFailed, match=r"[Hh]ostname"):
        api.get("/x", timeout=SHORT_TIMEOUTS)
    api.close()


def test_load_balancer_closing_the_connection_is_an_outage_and_not_a_tls_error(server, tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as balancer:

        def hang_up():
            with balancer.accept()[0] as sock:
                sock.recv(65536)

        thread = threading.Thread(target=hang_up)
        thread.start()
        api = load_client(
            write_kubeconfig(tmp_path, f"https://127.0.0.1:{balancer.getsockname()[1]}", server.ca)
        )
        with pytest.raises(ConnectionRefused):
            api.get("/x", timeout=(WAIT_TIMEOUT, WAIT_TIMEOUT))
        thread.join()
        api.close()


def test_plain_http_server_raises_tls_failed(server, tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as plain:

        def answer():
            sock, _ = plain.accept()
            with sock:
                sock.recv(1000)
                sock.sendall(b"HTTP/1.1 400 Bad Request\r\n\r\n")

        thread = threading.Thread(target=answer)
        thread.start()
        api = load_client(
            write_kubeconfig(tmp_path, f"https://127.0.0.1:{plain.getsockname()[1]}", server.ca)
        )
        with pytest.raises(TlsFailed):
            api.get("/x", timeout=SHORT_TIMEOUTS)
        thread.join()
        api.close()


def test_closed_client_sends_no_requests(api, server):
    api.close()
    api.close()
    with pytest.raises(Unreachable, match="was closed"):
        api.get("/x")
    assert server.requests == []


# --- configuration ----------------------------------------------------------------------------------------


def test_first_file_in_kubeconfig_variable_sets_the_default_context(server, tmp_path, monkeypatch, capfd):
    address = f"https://127.0.0.1:{server.port}"
    first_file = write_kubeconfig(tmp_path, address, server.ca, name="one", context="one")
    second_file = write_kubeconfig(tmp_path, address, server.ca, name="two", context="two")
    monkeypatch.setenv("KUBECONFIG", f"{tmp_path}/none:{first_file}:{second_file}")
    server.pages["/x"] = (200, b"{}")
    for context, token in ((None, "one"), ("two", "two")):
        server.requests.clear()
        api = load_client(None, context)
        api.get("/x")
        assert server.requests[0][2] == f"Bearer secret-{token}"
        api.close()
    assert capfd.readouterr() == ("", "")


def test_missing_default_kubeconfig_raises_config_error(tmp_path, monkeypatch, capfd):
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("KUBECONFIG", raising=False)
    monkeypatch.delenv("KUBERNETES_SERVICE_HOST", raising=False)
    with pytest.raises(ConfigError, match="There is no kubeconfig"):
        load_client()
    assert capfd.readouterr() == ("", "")


@pytest.mark.parametrize(
    "text", ["", "{", "[]", "a: b", "current-context: x\nclusters: []\ncontexts: []\nusers: []"]
)
def test_malformed_kubeconfig_raises_a_single_line_config_error(tmp_path, text):
    path = tmp_path / "config"
    path.write_text(text)
    with pytest.raises(ConfigError, match=str(path)) as caught:
        load_client(str(path))
    assert "\n" not in caught.value.message and "indices" not in caught.value.message


def test_nonexistent_kubeconfig_path_raises_config_error(tmp_path):
    with pytest.raises(ConfigError, match="no kubeconfig /nonexistent"):
        load_client("/nonexistent/config")


def test_unknown_context_raises_config_error(server, tmp_path):
    path = write_kubeconfig(tmp_path, "https://127.0.0.1:1", server.ca)
    with pytest.raises(ConfigError, match="no context 'nowhere'"):
        load_client(path, "nowhere")


def write_login_program(directory: Path, script: str) -> dict[str, object]:
    path = directory / "plugin"
    path.write_text("#!/bin/sh\n" + script)
    path.chmod(0o755)
    return {"exec": {"apiVersion": "client.authentication.k8s.io/v1", "command": str(path), "args": []}}


def make_credential_script(**status: str) -> str:
    body = {"apiVersion": "client.authentication.k8s.io/v1", "kind": "ExecCredential", "status": status}
    return f"echo x >>\"$0.count\"; echo '{json.dumps(body)}'\n"


def test_login_program_runs_once_per_load(server, tmp_path):
    user = write_login_program(
        tmp_path, make_credential_script(token="from-plugin", expirationTimestamp="2999-01-01T00:00:00Z")
    )
    api = load_client(write_kubeconfig(tmp_path, f"https://127.0.0.1:{server.port}", server.ca, user=user))
    server.requests.clear()
    server.pages["/x"] = (200, b"{}")
    api.get("/x")
    api.get("/x")
    assert {request[2] for request in server.requests} == {"Bearer from-plugin"}
    assert (tmp_path / "plugin.count").read_text() == "x\n"
    api.load()
    assert (tmp_path / "plugin.count").read_text() == "x\nx\n"
    api.close()


def test_expired_login_raises_instead_of_rerunning_the_login_program(server, tmp_path):
    user = write_login_program(
        tmp_path, make_credential_script(token="old", expirationTimestamp="2001-01-01T00:00:00Z")
    )
    api = load_client(write_kubeconfig(tmp_path, f"https://127.0.0.1:{server.port}", server.ca, user=user))
    with pytest.raises(AuthFailed, match="has expired"):
        api.get("/x")
    assert (tmp_path / "plugin.count").read_text() == "x\n"
    api.close()


def test_client_certificate_from_a_login_program_is_used(server, tmp_path):
    pair = {
        "clientCertificateData": to_pem(server.ca).decode(),
        "clientKeyData": to_pem(make_ca("x")[0]).decode(),
    }
    api = load_client(
        write_kubeconfig(
            tmp_path,
            f"https://127.0.0.1:{server.port}",
            server.ca,
            user=write_login_program(tmp_path, make_credential_script(**pair).replace("\\n", "\\\\n")),
        )
    )
    # The key mismatch shows that the certificate is used
    with pytest.raises(TlsFailed, match=r"values mismatch|KEY_VALUES"):
        api.get("/x", timeout=SHORT_TIMEOUTS)
    api.close()


@pytest.mark.parametrize(
    ("script", "expected"),
    [
        ("echo please log in >&2; exit 3\n", "plugin failed with exit code 3: please log in"),
        ("exit 4\n", "exit code 4: no error message"),
        ("echo secret-token\n", "output that is not JSON"),
        ("echo '{}'\n", "returned no credentials"),
        (make_credential_script(other="x"), "neither a token nor a certificate"),
        (make_credential_script(clientCertificateData="x"), "neither a token nor a certificate"),
        (make_credential_script(token="x").replace("io/v1", "io/v9"), "a different apiVersion"),
    ],
)
def test_failing_login_program_raises_auth_failed_without_leaking_output(
    server, tmp_path, capfd, script, expected
):
    user = write_login_program(tmp_path, script)
    with pytest.raises(AuthFailed, match=expected) as caught:
        load_client(write_kubeconfig(tmp_path, f"https://127.0.0.1:{server.port}", server.ca, user=user))
    assert "secret" not in str(caught.value)
    assert capfd.readouterr() == ("", "")


def test_missing_login_program_raises_auth_failed(server, tmp_path):
    user = {"exec": {"apiVersion": "client.authentication.k8s.io/v1", "command": "no-such-login"}}
    with pytest.raises(AuthFailed, match=r"no-such-login .* cannot be started: No such file"):
        load_client(write_kubeconfig(tmp_path, f"https://127.0.0.1:{server.port}", server.ca, user=user))


def test_login_program_is_relative_to_the_kubeconfig_but_runs_in_the_working_directory(
    server, tmp_path, monkeypatch
):
    """As with kubectl."""
    user = write_login_program(tmp_path, 'cat "$1"\n')
    user["exec"] |= {"command": "./plugin", "args": ["login.json"]}
    (tmp_path / "here").mkdir()
    (tmp_path / "here" / "login.json").write_text(
        json.dumps({"apiVersion": "client.authentication.k8s.io/v1", "status": {"token": "from-file"}})
    )
    monkeypatch.chdir(tmp_path / "here")
    api = load_client(write_kubeconfig(tmp_path, f"https://127.0.0.1:{server.port}", server.ca, user=user))
    server.requests.clear()
    server.pages["/x"] = (200, b"{}")
    api.get("/x")
    assert server.requests[0][2] == "Bearer from-file"
    api.close()


def test_login_program_runs_non_interactively_without_a_terminal(server, tmp_path):
    script = (
        'printf "%s" "$KUBERNETES_EXEC_INFO" >"$0.info"; cat >"$0.input"; '
        'if ( : </dev/tty ) 2>/dev/null; then touch "$0.tty"; fi\n' + make_credential_script(token="t")
    )
    load_client(
        write_kubeconfig(
            tmp_path,
            f"https://127.0.0.1:{server.port}",
            server.ca,
            user=write_login_program(tmp_path, script),
        )
    ).close()
    assert json.loads((tmp_path / "plugin.info").read_text())["spec"] == {"interactive": False}
    assert (tmp_path / "plugin.input").read_bytes() == b""
    assert not (tmp_path / "plugin.tty").exists()


def test_hanging_login_program_is_killed_with_its_children(tmp_path):
    user = write_login_program(tmp_path, 'sleep 60 & echo $! >"$0.child"; wait\n')
    with pytest.raises(AuthFailed, match="did not finish within"):
        LoginProgram().run(user["exec"], {}, timeout=0.5)
    child = int((tmp_path / "plugin.child").read_text())
    poll_until(lambda: has_exited(child), "the child is still running")


def test_closing_the_client_kills_a_running_login_program(server, tmp_path):
    user = write_login_program(tmp_path, 'echo $$ >"$0.pid"; sleep 60\n')
    api = ApiClient(write_kubeconfig(tmp_path, f"https://127.0.0.1:{server.port}", server.ca, user=user))
    failed = []

    def load():
        try:
            api.load()
        except AuthFailed as exc:
            failed.append(exc)

    thread = threading.Thread(target=load)
    thread.start()
    pid = tmp_path / "plugin.pid"
    while not (pid.exists() and pid.read_text().strip()):
        time.sleep(0.01)
    api.close()
    thread.join(WAIT_TIMEOUT)
    assert failed and not thread.is_alive()
    poll_until(lambda: has_exited(int(pid.read_text())), "the login program is still running")


def test_changed_kubeconfig_is_detected_and_reloaded(server, tmp_path):
    address = f"https://127.0.0.1:{server.port}"
    api = load_client(write_kubeconfig(tmp_path, address, server.ca))
    server.pages["/x"] = (200, b"{}")
    assert not api.is_kubeconfig_changed
    write_kubeconfig(tmp_path, address, server.ca, user={"token": "a-newer-one"})
    assert api.is_kubeconfig_changed
    api.load()
    assert not api.is_kubeconfig_changed
    server.requests.clear()
    api.get("/x")
    assert server.requests[0][2] == "Bearer a-newer-one"
    api.close()


def test_server_is_unverified_with_skip_tls_verify_or_plain_http(server, tmp_path):
    address = f"https://127.0.0.1:{server.port}"
    api = load_client(write_kubeconfig(tmp_path, address, server.ca))
    assert api.is_server_verified
    path = Path(write_kubeconfig(tmp_path, address, None))
    text = json.loads(path.read_text())
    text["clusters"][0]["cluster"]["insecure-skip-tls-verify"] = True
    path.write_text(json.dumps(text))
    api.load()
    assert not api.is_server_verified
    api.close()
    assert not load_client(write_kubeconfig(tmp_path, "http://127.0.0.1:1", None)).is_server_verified
