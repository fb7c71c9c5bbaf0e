"""Impersonation and proxy settings in a kubeconfig are handled the way kubectl handles them."""

import pytest

from etcdtui.errors import ConfigError, Unreachable, WriteUnconfirmed
from etcdtui.remote.kubernetes import websocket
from tests.support.http_servers import (
    HeaderRecorder,
    QuietHandler,
    SocksProxyHandler,
    find_closed_address,
    load_client,
    serve,
)
from tests.support.waiting import WAIT_TIMEOUT


@pytest.fixture
def api_server():
    with serve(HeaderRecorder) as server:
        yield server


def test_impersonation_headers_are_sent_with_requests_and_websockets(api_server, tmp_path):
    impersonation = {
        "token": "secret",
        "as": "system:admin",
        "as-uid": "7",
        "as-groups": ["system:masters", "ops"],
        "as-user-extra": {"reason/why": ["night shift"]},
    }
    client = load_client(tmp_path, f"http://{api_server.address}", impersonation)
    client.get("/version")
    with pytest.raises(websocket.UpgradeRefused):
        websocket.open_websocket(client.settings, "/exec", [], WAIT_TIMEOUT)
    client.close()
    for headers in api_server.requests:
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
    assert len(api_server.requests) == 2


def test_impersonating_groups_without_a_user_is_refused(tmp_path):
    with pytest.raises(ConfigError, match="without naming a user"):
        load_client(tmp_path, "https://127.0.0.1:1", {"token": "x", "as-groups": ["system:masters"]})


def test_socks_proxy_resolves_the_host_name(api_server, tmp_path):
    with serve(SocksProxyHandler) as proxy:
        proxy.upstream_port, proxy_url = api_server.server_port, f"socks5://{proxy.address}"
        client = load_client(tmp_path, "http://api.private.invalid:6443", cluster={"proxy-url": proxy_url})
        assert client.get("/version")["kind"] == "Version"
        with pytest.raises(websocket.UpgradeRefused):
            websocket.open_websocket(client.settings, "/exec", [], WAIT_TIMEOUT)
        client.close()
        assert proxy.requests == [b"api.private.invalid"] * 2


def test_write_whose_response_is_lost_behind_a_proxy_is_unconfirmed(tmp_path):
    class SilentHandler(QuietHandler):
        def do_POST(self):
            self.server.requests.append(self.rfile.read(int(self.headers["Content-Length"])))

    with serve(SilentHandler) as proxy:
        cluster = {"proxy-url": f"http://{proxy.address}"}
        client = load_client(tmp_path, "http://api.private.invalid", cluster=cluster)
        with pytest.raises(WriteUnconfirmed):
            client.create("/api/v1/namespaces/shop/configmaps", {"metadata": {"name": "prices"}})
        client.close()
    assert len(proxy.requests) == 1


def test_unreachable_socks_proxy_is_named_in_the_error(tmp_path):
    cluster = {"proxy-url": f"socks5://{find_closed_address()}"}
    client = load_client(tmp_path, "https://api.private.invalid", cluster=cluster)
    with pytest.raises(Unreachable) as caught:
        client.get("/version")
    assert "proxy" in str(caught.value).lower()
    client.close()
