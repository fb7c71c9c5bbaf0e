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
from tests.support.clusters.api_identity import Served


class Socks(socketserver.StreamRequestHandler):
    """A SOCKS5 proxy like ``ssh -D``. It forwards every host name to the fake API server."""

    def handle(self):
        _, count = self.rfile.read(2)
        self.rfile.read(count)
        self.wfile.write(b"\x05\x00")
        _, _, _, kind = self.rfile.read(4)
        host = self.rfile.read(self.rfile.read(1)[0] if kind == 3 else 4)
        self.rfile.read(2)
        self.server.asked.append(host)
        with socket.create_connection(("127.0.0.1", self.server.behind)) as there:
            self.wfile.write(b"\x05\x00\x00\x01" + b"\0" * 4 + struct.pack(">H", 0))
            back = threading.Thread(target=self._pump, args=(there,))
            back.start()
            while data := self.connection.recv(65536):
                there.sendall(data)
            there.shutdown(socket.SHUT_RDWR)
            back.join()

    def _pump(self, there):
        while data := there.recv(65536):
            self.wfile.write(data)


@pytest.fixture
def served():
    served = Served()
    with served.server as server:
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        yield served
        server.shutdown()


def api(folder, server, user=None, **cluster):
    path = folder / "config"
    text = {
        "clusters": [{"name": "c", "cluster": {"server": server, **cluster}}],
        "users": [{"name": "u", "user": {"token": "secret", **(user or {})}}],
        "contexts": [{"name": "x", "context": {"cluster": "c", "user": "u"}}],
        "current-context": "x",
    }
    path.write_text(json.dumps(text))
    made = ApiClient(str(path))
    made.load()
    return made


def test_a_user_who_acts_as_another(served, tmp_path):
    as_other = {
        "as": "system:admin",
        "as-uid": "7",
        "as-groups": ["system:masters", "ops"],
        "as-user-extra": {"reason/why": ["night shift"]},
    }
    user = api(tmp_path, f"http://127.0.0.1:{served.port}", as_other)
    user.get("/version")
    with pytest.raises(websocket.UpgradeRefused):
        websocket.open_websocket(user.settings, "/exec", [], 5.0)
    user.close()
    for headers in served.seen:
        acting = [(name.title(), value) for name, value in headers if name.lower().startswith("impersonate")]
        assert acting == [
            ("Impersonate-User", "system:admin"),
            ("Impersonate-Uid", "7"),
            ("Impersonate-Group", "system:masters"),
            ("Impersonate-Group", "ops"),
            ("Impersonate-Extra-Reason%2Fwhy".title(), "night shift"),
        ]
    assert len(served.seen) == 2


def test_groups_without_a_user_are_refused_as_by_kubectl(tmp_path):
    with pytest.raises(ConfigError, match="without naming a user"):
        api(tmp_path, "https://127.0.0.1:1", {"as-groups": ["system:masters"]})


def test_a_socks_proxy_finds_the_names(served, tmp_path):
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Socks) as proxy:
        proxy.behind, proxy.asked = served.port, []
        threading.Thread(target=proxy.serve_forever, args=(0.02,), daemon=True).start()
        through = f"socks5://127.0.0.1:{proxy.server_address[1]}"
        private = api(tmp_path, "http://api.private.invalid:6443", **{"proxy-url": through})
        assert private.get("/version")["kind"] == "Version"
        with pytest.raises(websocket.UpgradeRefused):
            websocket.open_websocket(private.settings, "/exec", [], 5.0)
        private.close()
        assert proxy.asked == [b"api.private.invalid"] * 2
        proxy.shutdown()


def test_a_socks_proxy_that_is_not_there_is_named(tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as closed:
        port = closed.getsockname()[1]
    private = api(tmp_path, "https://api.private.invalid", **{"proxy-url": f"socks5://127.0.0.1:{port}"})
    with pytest.raises(Unreachable) as caught:
        private.get("/version")
    assert "proxy" in str(caught.value).lower()
    private.close()


def test_a_proxy_of_another_kind(tmp_path):
    with pytest.raises(ConfigError, match="socks4://"):
        api(tmp_path, "https://127.0.0.1:1", **{"proxy-url": "socks4://127.0.0.1:1"})


def test_a_kubeconfig_in_another_encoding(tmp_path):
    path = tmp_path / "config"
    api(tmp_path, "https://127.0.0.1:1").close()
    text = path.read_text()
    path.write_bytes(b"\xef\xbb\xbf\r\n" + text.encode())
    marked = ApiClient(str(path))
    marked.load()
    assert marked.server == "127.0.0.1:1"
    path.write_bytes(text.encode("utf-16"))
    with pytest.raises(ConfigError, match="not saved as UTF-8"):
        ApiClient(str(path)).load()
