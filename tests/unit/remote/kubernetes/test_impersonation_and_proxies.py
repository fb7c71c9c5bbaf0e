"""Impersonation and proxy settings in a kubeconfig are handled the way kubectl handles them."""

from __future__ import annotations

import json
import socket
import socketserver
import struct
import threading

import pytest

from etcdtui.errors import ConfigError, Unreachable
from etcdtui.remote.kubernetes import websocket
from etcdtui.remote.kubernetes.api_client import ApiClient
from tests.support.clusters.header_recording_api import FakeApiServer


class SocksProxyHandler(socketserver.StreamRequestHandler):
    """A SOCKS5 proxy like ``ssh -D``. It forwards every host name to the fake API server."""

    def handle(self):
        _, count = self.rfile.read(2)
        self.rfile.read(count)
        self.wfile.write(b"\x05\x00")
        _, _, _, kind = self.rfile.read(4)
        host = self.rfile.read(self.rfile.read(1)[0] if kind == 3 else 4)
        self.rfile.read(2)
        self.server.requested_hosts.append(host)
        with socket.create_connection(("127.0.0.1", self.server.upstream_port)) as upstream:
            self.wfile.write(b"\x05\x00\x00\x01" + b"\0" * 4 + struct.pack(">H", 0))
            back = threading.Thread(target=self._pump, args=(upstream,))
            back.start()
            while data := self.connection.recv(65536):
                upstream.sendall(data)
            upstream.shutdown(socket.SHUT_RDWR)
            back.join()

    def _pump(self, upstream):
        while data := upstream.recv(65536):
            self.wfile.write(data)


@pytest.fixture
def api_server():
    fake_api = FakeApiServer()
    with fake_api.server as server:
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        yield fake_api
        server.shutdown()


def load_client(directory, server, user=None, **cluster):
    path = directory / "config"
    text = {
        "clusters": [{"name": "c", "cluster": {"server": server, **cluster}}],
        "users": [{"name": "u", "user": {"token": "secret", **(user or {})}}],
        "contexts": [{"name": "x", "context": {"cluster": "c", "user": "u"}}],
        "current-context": "x",
    }
    path.write_text(json.dumps(text))
    client = ApiClient(str(path))
    client.load()
    return client


def test_impersonation_headers_are_sent_with_requests_and_websockets(api_server, tmp_path):
    impersonation = {
        "as": "system:admin",
        "as-uid": "7",
        "as-groups": ["system:masters", "ops"],
        "as-user-extra": {"reason/why": ["night shift"]},
    }
    client = load_client(tmp_path, f"http://127.0.0.1:{api_server.port}", impersonation)
    client.get("/version")
    with pytest.raises(websocket.UpgradeRefused):
        websocket.open_websocket(client.settings, "/exec", [], 5.0)
    client.close()
    for headers in api_server.request_headers:
        impersonation_headers = [
            (name.title(), value) for name, value in headers if name.lower().startswith("impersonate")
        ]
        assert impersonation_headers == [
            ("Impersonate-User", "system:admin"),
            ("Impersonate-Uid", "7"),
            ("Impersonate-Group", "system:masters"),
            ("Impersonate-Group", "ops"),
            ("Impersonate-Extra-Reason%2Fwhy".title(), "night shift"),
        ]
    assert len(api_server.request_headers) == 2


def test_impersonating_groups_without_a_user_is_refused(tmp_path):
    with pytest.raises(ConfigError, match="without naming a user"):
        load_client(tmp_path, "https://127.0.0.1:1", {"as-groups": ["system:masters"]})


def test_socks_proxy_resolves_the_host_name(api_server, tmp_path):
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), SocksProxyHandler) as proxy:
        proxy.upstream_port, proxy.requested_hosts = api_server.port, []
        threading.Thread(target=proxy.serve_forever, args=(0.02,), daemon=True).start()
        proxy_url = f"socks5://127.0.0.1:{proxy.server_address[1]}"
        client = load_client(tmp_path, "http://api.private.invalid:6443", **{"proxy-url": proxy_url})
        assert client.get("/version")["kind"] == "Version"
        with pytest.raises(websocket.UpgradeRefused):
            websocket.open_websocket(client.settings, "/exec", [], 5.0)
        client.close()
        assert proxy.requested_hosts == [b"api.private.invalid"] * 2
        proxy.shutdown()


def test_unreachable_socks_proxy_is_named_in_the_error(tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as closed:
        port = closed.getsockname()[1]
    client = load_client(
        tmp_path, "https://api.private.invalid", **{"proxy-url": f"socks5://127.0.0.1:{port}"}
    )
    with pytest.raises(Unreachable) as caught:
        client.get("/version")
    assert "proxy" in str(caught.value).lower()
    client.close()


def test_unsupported_proxy_scheme_is_refused(tmp_path):
    with pytest.raises(ConfigError, match="socks4://"):
        load_client(tmp_path, "https://127.0.0.1:1", **{"proxy-url": "socks4://127.0.0.1:1"})


def test_kubeconfig_with_a_utf8_bom_is_accepted_and_utf16_is_refused(tmp_path):
    path = tmp_path / "config"
    load_client(tmp_path, "https://127.0.0.1:1").close()
    text = path.read_text()
    path.write_bytes(b"\xef\xbb\xbf\r\n" + text.encode())
    client = ApiClient(str(path))
    client.load()
    assert client.server == "127.0.0.1:1"
    path.write_bytes(text.encode("utf-16"))
    with pytest.raises(ConfigError, match="not saved as UTF-8"):
        ApiClient(str(path)).load()
