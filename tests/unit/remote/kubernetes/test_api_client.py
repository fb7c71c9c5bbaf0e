"""The Kubernetes API client against a TLS server on loopback: responses, failures and logins."""

import base64
import datetime
import ipaddress
import json
import socket
import ssl
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from unittest.mock import Mock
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
from etcdtui.remote.kubernetes import api_client
from etcdtui.remote.kubernetes.api_client import ApiClient
from etcdtui.remote.kubernetes.exec_login import LoginProgram
from tests.support.http_servers import QuietHandler, find_closed_address, load_client, serve, write_kubeconfig
from tests.support.proc import has_exited
from tests.support.waiting import WAIT_TIMEOUT, assert_does_not_hang, make_processes_wait_for, poll_until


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


class PageHandler(QuietHandler):
    """Serves the server's ``pages``, which maps a path to (status, body)."""

    protocol_version = "HTTP/1.1"
    answered = False

    def do_GET(self):
        server, url = self.server, urlsplit(self.path)
        if server.resets_reused_connections and self.answered:
            self.close_connection = True
            return
        self.answered = True
        query = parse_qs(url.query)
        server.requests.append((url.path, query, self.headers.get("Authorization", "")))
        first_page = server.pages.get(url.path, (404, b'{"message": "no such page"}'))
        status, body = server.pages.get(url.path + "?" + "".join(query.get("continue", [])), first_page)
        self.close_connection = url.path in ("/hang", "/drip")
        if url.path == "/hang":
            server.stopped.wait(WAIT_TIMEOUT)
        elif url.path == "/drip":
            self.respond(200, length=100_000)
            with suppress(OSError):
                while not server.stopped.wait(0.02):
                    self.wfile.write(b" ")
        elif url.path == "/chunks":
            self.send_response(status)
            self.send_header("Transfer-Encoding", "chunked")
            self.end_headers()
            parts = [body[start : start + 1000] for start in range(0, len(body), 1000)]
            self.wfile.write(b"".join(b"%x\r\n%s\r\n" % (len(part), part) for part in (*parts, b"")))
        else:
            self.respond(status, body)


@contextmanager
def serve_api(directory: Path, days: int = 2):
    ca_key, ca = make_ca("ca")
    key = ec.generate_private_key(ec.SECP256R1())
    certificate = make_certificate("api", key, "ca", ca_key, days=days)
    (directory / "server.pem").write_bytes(to_pem(key) + to_pem(certificate))
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(directory / "server.pem")
    with serve(PageHandler, context) as server:
        server.ca, server.pages, server.resets_reused_connections = ca, {"/x": (200, b"{}")}, False
        yield server


def describe_cluster(address: str, ca: x509.Certificate) -> dict[str, str]:
    return {
        "server": f"https://{address}",
        "certificate-authority-data": base64.b64encode(to_pem(ca)).decode(),
    }


@pytest.fixture
def server(tmp_path):
    with serve_api(tmp_path) as server:
        yield server


@pytest.fixture
def connect(server, tmp_path):
    """Return a function that loads a client, by default for the server."""

    def connect(address=server.address, ca=server.ca, user=None):
        api = load_client(tmp_path, "", user, describe_cluster(address, ca))
        clients.callback(api.close)
        return api

    with ExitStack() as clients:
        yield connect


@pytest.fixture
def api(connect):
    return connect()


def test_get_returns_the_json_object_unchanged(api, server):
    server.pages["/version"] = (200, b'{"major": "1", "unknown": null}')
    assert api.get("/version", [("a", "b c")]) == {"major": "1", "unknown": None}
    assert server.requests == [("/version", {"a": ["b c"]}, "Bearer secret")]
    assert api.server == server.address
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
    server.resets_reused_connections = True
    assert [api.get("/x") for _ in range(3)] == [{}] * 3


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
def test_http_error_status_maps_to_a_specific_error(api, server, monkeypatch, status, error, expected):
    monkeypatch.setattr(api_client, "BUSY_RETRY_DELAY", 0)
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
    api.get("/x")  # connects, so that the short timeouts apply only to the response
    with assert_does_not_hang(), pytest.raises(TimedOut):
        api.get(path, timeout=(0.2, 0.1))
    assert api.get("/x") == {}


def test_server_that_accepts_but_never_responds_times_out(connect):
    with socket.create_server(("127.0.0.1", 0)) as silent, assert_does_not_hang(), pytest.raises(TimedOut):
        connect(f"127.0.0.1:{silent.getsockname()[1]}").get("/x", timeout=(0.1, 0.1))


def test_closed_port_raises_connection_refused(connect):
    address = find_closed_address()
    with pytest.raises(ConnectionRefused, match=f"{address} refuses the connection"):
        connect(address).get("/x")


def test_unresolvable_host_name_raises_name_not_resolved(connect, monkeypatch):
    monkeypatch.setattr(socket, "getaddrinfo", Mock(side_effect=socket.gaierror(-2, "Name not known")))
    with pytest.raises(NameNotResolved, match=r"api\.no-such\.invalid:6443"):
        connect("api.no-such.invalid:6443").get("/x")


def test_certificate_from_another_ca_fails_verification(connect):
    with pytest.raises(TlsFailed, match="certificate verify failed: ") as caught:
        connect(ca=make_ca("other")[1]).get("/x")
    assert "_ssl.c" not in caught.value.message and "[SSL" not in caught.value.message
    assert "certificate-authority-data" in caught.value.hint


def test_invalid_client_certificate_raises_tls_failed_with_a_hint(connect):
    api = connect(user={"client-certificate-data": "bm9uZQ==", "client-key-data": "bm9uZQ=="})
    with pytest.raises(TlsFailed) as caught:
        api.get("/x")
    assert "_ssl.c" not in caught.value.message and "client certificate" in caught.value.hint


def test_expired_certificate_or_wrong_hostname_raises_tls_failed(connect, server, tmp_path):
    with serve_api(tmp_path, days=-1) as old, pytest.raises(TlsFailed, match="expired"):
        connect(old.address, old.ca).get("/x")
    with pytest.raises(TlsFailed, match=r"[Hh]ostname"):
        connect(f"localhost:{server.server_port}").get("/x")


@pytest.mark.parametrize(
    ("reply", "error"),
    [(b"", ConnectionRefused), (b"HTTP/1.1 400 Bad Request\r\n\r\n", TlsFailed)],
    ids=["load balancer without servers", "plain HTTP"],
)
def test_handshake_that_is_closed_is_an_outage_and_one_answered_without_tls_is_a_tls_error(
    connect, reply, error
):
    class Handler(QuietHandler):
        def handle(self):
            self.connection.recv(65536)
            self.wfile.write(reply)

    with serve(Handler) as other, pytest.raises(error):
        connect(other.address).get("/x", timeout=(WAIT_TIMEOUT, WAIT_TIMEOUT))


def test_retry_after_a_reset_reports_its_own_error(api, server, monkeypatch):
    def refuse(*_, **__):
        raise ConnectionRefusedError

    api.get("/x")
    server.resets_reused_connections = True
    monkeypatch.setattr("urllib3.util.connection.create_connection", refuse)
    with pytest.raises(ConnectionRefused):
        api.get("/x")


def test_closed_client_sends_no_requests(api, server):
    api.close()
    api.close()
    with pytest.raises(Unreachable, match="was closed"):
        api.get("/x")
    assert server.requests == []


def test_first_file_in_kubeconfig_variable_sets_the_default_context(server, tmp_path, monkeypatch, capfd):
    cluster = describe_cluster(server.address, server.ca)
    files = [write_kubeconfig(tmp_path / name, cluster, {"token": name}, name) for name in ("one", "two")]
    monkeypatch.setenv("KUBECONFIG", ":".join([f"{tmp_path}/none", *files]))
    for context in (None, "two"):
        api = ApiClient(None, context)
        api.load()
        api.get("/x")
        api.close()
    assert [request[2] for request in server.requests] == ["Bearer one", "Bearer two"]
    assert capfd.readouterr() == ("", "")


def test_missing_default_kubeconfig_raises_config_error(tmp_path, monkeypatch, capfd):
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.delenv("KUBECONFIG", raising=False)
    monkeypatch.delenv("KUBERNETES_SERVICE_HOST", raising=False)
    with pytest.raises(ConfigError, match="There is no kubeconfig"):
        ApiClient().load()
    assert capfd.readouterr() == ("", "")


@pytest.mark.parametrize(
    "text", ["", "{", "[]", "a: b", "current-context: x\nclusters: []\ncontexts: []\nusers: []"]
)
def test_malformed_kubeconfig_raises_a_single_line_config_error(tmp_path, text):
    path = tmp_path / "config"
    path.write_text(text)
    with pytest.raises(ConfigError, match=str(path)) as caught:
        ApiClient(str(path)).load()
    assert "\n" not in caught.value.message and "indices" not in caught.value.message


def test_nonexistent_kubeconfig_path_raises_config_error(tmp_path):
    with pytest.raises(ConfigError, match="no kubeconfig /nonexistent"):
        ApiClient("/nonexistent/config").load()


def test_unknown_context_raises_config_error(tmp_path):
    path = write_kubeconfig(tmp_path / "config", {"server": "https://127.0.0.1:1"}, {"token": "x"})
    with pytest.raises(ConfigError, match="no context 'nowhere'"):
        ApiClient(path, "nowhere").load()


def write_login_program(directory: Path, script: str) -> dict[str, object]:
    path = directory / "plugin"
    path.write_text("#!/bin/sh\n" + script)
    path.chmod(0o755)
    return {"exec": {"apiVersion": "client.authentication.k8s.io/v1", "command": str(path), "args": []}}


def make_credential_script(**status: str) -> str:
    body = {"apiVersion": "client.authentication.k8s.io/v1", "kind": "ExecCredential", "status": status}
    return f"echo x >>\"$0.count\"; echo '{json.dumps(body)}'\n"


def test_login_program_runs_once_per_load(connect, server, tmp_path):
    user = write_login_program(
        tmp_path, make_credential_script(token="from-plugin", expirationTimestamp="2999-01-01T00:00:00Z")
    )
    api = connect(user=user)
    api.get("/x")
    api.get("/x")
    assert {request[2] for request in server.requests} == {"Bearer from-plugin"}
    assert (tmp_path / "plugin.count").read_text() == "x\n"
    api.load()
    assert (tmp_path / "plugin.count").read_text() == "x\nx\n"


def test_expired_login_raises_instead_of_rerunning_the_login_program(connect, tmp_path):
    user = write_login_program(
        tmp_path, make_credential_script(token="old", expirationTimestamp="2001-01-01T00:00:00Z")
    )
    api = connect(user=user)
    with pytest.raises(AuthFailed, match="has expired"):
        api.get("/x")
    assert (tmp_path / "plugin.count").read_text() == "x\n"


def test_client_certificate_from_a_login_program_is_used(connect, server, tmp_path):
    certificate, key = to_pem(server.ca).decode(), to_pem(make_ca("x")[0]).decode()
    script = make_credential_script(clientCertificateData=certificate, clientKeyData=key)
    api = connect(user=write_login_program(tmp_path, script.replace("\\n", "\\\\n")))
    # The key mismatch shows that the certificate is used
    with pytest.raises(TlsFailed, match=r"values mismatch|KEY_VALUES"):
        api.get("/x")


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
    connect, tmp_path, capfd, script, expected
):
    user = write_login_program(tmp_path, script)
    with pytest.raises(AuthFailed, match=expected) as caught:
        connect(user=user)
    assert "secret" not in str(caught.value)
    assert capfd.readouterr() == ("", "")


def test_missing_login_program_raises_auth_failed(connect, tmp_path):
    user = {"exec": {"apiVersion": "client.authentication.k8s.io/v1", "command": "no-such-login"}}
    with pytest.raises(AuthFailed, match=r"no-such-login .* cannot be started: No such file"):
        connect(user=user)


def test_login_program_is_relative_to_the_kubeconfig_but_runs_in_the_working_directory(
    connect, server, tmp_path, monkeypatch
):
    """As with kubectl."""
    user = write_login_program(tmp_path, 'cat "$1"\n')
    user["exec"] |= {"command": "./plugin", "args": ["login.json"]}
    (tmp_path / "here").mkdir()
    (tmp_path / "here" / "login.json").write_text(
        json.dumps({"apiVersion": "client.authentication.k8s.io/v1", "status": {"token": "from-file"}})
    )
    monkeypatch.chdir(tmp_path / "here")
    api = connect(user=user)
    api.get("/x")
    assert server.requests[0][2] == "Bearer from-file"


def test_login_program_runs_non_interactively_without_a_terminal(connect, tmp_path):
    script = (
        'printf "%s" "$KUBERNETES_EXEC_INFO" >"$0.info"; cat >"$0.input"; '
        'if ( : </dev/tty ) 2>/dev/null; then touch "$0.tty"; fi\n' + make_credential_script(token="t")
    )
    connect(user=write_login_program(tmp_path, script))
    assert json.loads((tmp_path / "plugin.info").read_text())["spec"] == {"interactive": False}
    assert (tmp_path / "plugin.input").read_bytes() == b""
    assert not (tmp_path / "plugin.tty").exists()


def test_hanging_login_program_is_killed_with_its_children(tmp_path, monkeypatch):
    user = write_login_program(tmp_path, 'sleep 60 & echo $! >"$0.child"; wait\n')
    make_processes_wait_for(tmp_path / "plugin.child", monkeypatch)
    with pytest.raises(AuthFailed, match="did not finish within"):
        LoginProgram().run(user["exec"], {}, timeout=0.5)
    child = int((tmp_path / "plugin.child").read_text())
    poll_until(lambda: has_exited(child), "the child is still running")


def test_closing_the_client_kills_a_running_login_program(tmp_path):
    user = write_login_program(tmp_path, 'echo $$ >"$0.pid"; sleep 60\n')
    api = ApiClient(write_kubeconfig(tmp_path / "config", {"server": "https://127.0.0.1:1"}, user))
    pid_file = tmp_path / "plugin.pid"
    with ThreadPoolExecutor() as pool:
        loading = pool.submit(api.load)
        pid = poll_until(lambda: pid_file.exists() and pid_file.read_text().strip())
        api.close()
        assert isinstance(loading.exception(WAIT_TIMEOUT), AuthFailed)
    poll_until(lambda: has_exited(int(pid)), "the login program is still running")


def test_changed_kubeconfig_is_detected_and_reloaded(api, server, tmp_path):
    assert not api.is_kubeconfig_changed
    write_kubeconfig(
        tmp_path / "config", describe_cluster(server.address, server.ca), {"token": "a-newer-one"}
    )
    assert api.is_kubeconfig_changed
    api.load()
    assert not api.is_kubeconfig_changed
    api.get("/x")
    assert server.requests[0][2] == "Bearer a-newer-one"


def test_server_is_unverified_with_skip_tls_verify_or_plain_http(api, server, tmp_path):
    assert api.is_server_verified
    cluster = {"server": f"https://{server.address}", "insecure-skip-tls-verify": True}
    write_kubeconfig(tmp_path / "config", cluster, {"token": "x"})
    api.load()
    assert not api.is_server_verified
    assert not load_client(tmp_path, "http://127.0.0.1:1").is_server_verified
