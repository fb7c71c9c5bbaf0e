"""Reads with a host's real curl, from a server that requires a client certificate, and when oc takes over."""

import base64
import os
import shutil
import ssl
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from types import SimpleNamespace

import pytest

from etcdtui import errors
from etcdtui.lab.hosts.certificates import CertificateAuthority
from etcdtui.openshift.paths import Layout
from etcdtui.remote.host_api_client import HostApiClient
from etcdtui.remote.kubernetes.api_errors import ServerError
from etcdtui.remote.local import LocalRunner

pytestmark = pytest.mark.skipif(not shutil.which("curl"), reason="needs curl")

KUBECONFIG = """\
clusters:
- cluster:
    certificate-authority-data: {}
    server: https://localhost:{port}
    tls-server-name: localhost-recovery
  name: localhost-recovery
users:
- name: system:admin
  user:
    client-certificate-data: {}
    client-key-data: {}
"""
BODY = b'{"client": "curl"}'
STATUS_BY_PATH = {"/absent": 404, "/denied": 403, "/busy": 429, "/healthz/etcd": 500}


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        if self.path == "/silent":
            self.rfile.read()
            return
        self.send_response(STATUS_BY_PATH.get(self.path, 200))
        self.send_header("Content-Length", str(len(BODY) + (self.path == "/truncated")))
        self.end_headers()
        self.wfile.write(BODY)


@pytest.fixture
def host(tmp_path, monkeypatch):
    authority = CertificateAuthority("authority")
    pair = authority.issue("api", ("localhost-recovery",))
    pair.write(tmp_path / "crt", tmp_path / "key")
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(tmp_path / "crt", tmp_path / "key")
    context.load_verify_locations(cadata=authority.pem.decode())
    context.verify_mode = ssl.CERT_REQUIRED
    layout = Layout(root=str(tmp_path), sudo=())
    kubeconfig = Path(layout.node_kubeconfigs, "localhost-recovery.kubeconfig")
    kubeconfig.parent.mkdir(parents=True)
    (tmp_path / "oc").write_text("""#!/bin/sh\necho '{"client": "oc"}'\n""")
    (tmp_path / "oc").chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        server.socket = context.wrap_socket(server.socket, server_side=True)
        encoded = (base64.b64encode(pem).decode() for pem in (authority.pem, pair.certificate, pair.key))
        kubeconfig.write_text(KUBECONFIG.format(*encoded, port=server.server_port))
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        yield SimpleNamespace(
            api=HostApiClient(LocalRunner("m0"), layout), kubeconfig=kubeconfig, server=server
        )
        server.shutdown()


def test_oc_is_started_only_for_the_answers_that_it_may_improve(host):
    paths = ("/nodes", "/denied", "/busy", "/pods")
    host.api.prefetch([(path, None) for path in paths])
    assert [host.api.get(path)["client"] for path in paths] == ["curl", "oc", "oc", "curl"]


@pytest.mark.parametrize(
    ("path", "expected"),
    [
        ("/absent", errors.NotFound),
        ("/healthz/etcd", ServerError),
        ("/truncated", errors.Unreachable),
        ("/silent", errors.RequestTimedOut),
    ],
)
def test_failed_read_raises_its_own_error(host, path, expected):
    with pytest.raises(errors.EtcdTuiError) as raised:
        host.api.get(path, timeout=(1, 1 if path == "/silent" else 30))
    assert type(raised.value) is expected


def test_server_is_not_ready_without_etcd_or_once_it_has_stopped(host):
    with pytest.raises(errors.Unreachable, match="cannot use etcd"):
        host.api.require_ready()
    host.server.shutdown()
    host.server.server_close()
    with pytest.raises(errors.ConnectionRefused):
        host.api.require_ready()


@pytest.mark.parametrize(
    ("old", "new"),
    [
        ("tls-server-name: localhost-recovery", "tls-server-name: another"),
        ("certificate-authority-data", "certificate-authority"),
        ("client-key-data: ", "client-key-data: damaged"),
        ("users:", "users:\n- name: other\n  user:\n    token: secret"),
    ],
)
def test_oc_reads_with_a_kubeconfig_that_curl_cannot_use(host, old, new):
    host.kubeconfig.write_text(host.kubeconfig.read_text().replace(old, new))
    assert host.api.get("/nodes") == {"client": "oc"}


def test_oc_reads_if_curl_cannot_be_started(host, tmp_path):
    (tmp_path / "curl").write_text("#!/bin/sh\nexit 127\n")
    (tmp_path / "curl").chmod(0o755)
    assert host.api.get("/nodes") == {"client": "oc"}
