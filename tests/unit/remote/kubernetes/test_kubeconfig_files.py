"""Kubeconfig features that kubectl supports and the Kubernetes library handles differently or not at all."""

from __future__ import annotations

import base64
import http.server
import json
import os
import ssl
import threading

import pytest
from kubernetes.config import kube_config

from etcdtui.errors import ConfigError, Unreachable
from etcdtui.remote.kubernetes import kubeconfig_loader, websocket
from etcdtui.remote.kubernetes.api_client import ApiClient
from tests.data.record import Authority
from tests.support.clusters.api_identity import Served
from tests.waiting import GIVE_UP


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    return Authority(tmp_path_factory.mktemp("pki"))


@pytest.fixture(scope="module")
def served(authority):
    served = Served()
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*authority.issue("server"))
    served.server.socket = context.wrap_socket(served.server.socket, server_side=True)
    with served.server as server:
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        yield served
        server.shutdown()


def written(path, cluster=None, user=None, current="x"):
    """Write a kubeconfig, or a partial one that holds only the cluster or only the user."""
    path.parent.mkdir(exist_ok=True)
    text = {"current-context": current, "contexts": [{"name": "x", "context": {"cluster": "c", "user": "u"}}]}
    text["clusters"] = [{"name": "c", "cluster": cluster}] if cluster else None
    text["users"] = [{"name": "u", "user": user}] if user else None
    path.write_text(json.dumps(text))
    return str(path)


def token_seen(served, kubeconfig=None):
    """Return the Authorization header that the API receives, which must be the same for WebSockets."""
    api = ApiClient(kubeconfig)
    api.load()
    try:
        api.get("/version")
        with pytest.raises(websocket.UpgradeRefused):
            websocket.open_websocket(api.settings, "/exec", [], 5.0)
    finally:
        api.close()
    ways = [dict((name.lower(), value) for name, value in seen) for seen in served.seen[-2:]]
    assert ways[0]["authorization"] == ways[1]["authorization"]
    return ways[0]["authorization"]


@pytest.mark.parametrize(
    "user",
    [
        {"token": "secret\n"},
        {"tokenFile": "token"},  # relative, and with the trailing newline that echo writes
        {"tokenFile": "token", "token": "of yesterday"},
    ],
)
def test_a_token_however_it_is_kept(served, authority, tmp_path, user):
    (tmp_path / "token").write_text("secret\n")
    cluster = {"server": f"https://127.0.0.1:{served.port}", "certificate-authority": str(authority.ca)}
    assert token_seen(served, written(tmp_path / "config", cluster, user)) == "Bearer secret"


@pytest.mark.parametrize("scheme", ["", "HTTPS://"])
def test_a_server_as_people_write_it(served, authority, tmp_path, scheme):
    cluster = {
        "server": f"{scheme}127.0.0.1:{served.port}/",
        "certificate-authority-data": "",
        "certificate-authority": str(authority.ca),
    }
    assert token_seen(served, written(tmp_path / "config", cluster, {"token": "secret"})) == "Bearer secret"


def test_several_files_each_with_its_own_folder(served, authority, tmp_path, monkeypatch):
    certificate, key = authority.issue("client")
    (tmp_path / "empty").write_text("")
    cluster = {"server": f"https://127.0.0.1:{served.port}", "certificate-authority": "ca.crt"}
    one = written(tmp_path / "clusters" / "config", cluster, current="")
    (tmp_path / "clusters" / "ca.crt").write_bytes(authority.ca.read_bytes())
    user = {"client-certificate": "me.crt", "client-key": "me.key", "token": "secret"}
    two = written(tmp_path / "users" / "config", user=user)
    (tmp_path / "users" / "me.crt").write_bytes(certificate.read_bytes())
    (tmp_path / "users" / "me.key").write_bytes(key.read_bytes())
    monkeypatch.setenv("KUBECONFIG", f"{tmp_path / 'empty'}:{one}::{two}:/nonexistent")
    assert token_seen(served) == "Bearer secret"


def test_without_a_current_context_the_way_to_choose_one_is_named(tmp_path):
    path = written(tmp_path / "config", {"server": "https://127.0.0.1:1"}, {"token": "x"}, current="")
    with pytest.raises(ConfigError, match="oc config use-context"):
        ApiClient(path).load()


def test_a_file_far_too_large_is_refused_by_its_size(tmp_path, monkeypatch):
    """Parsing a huge YAML file takes minutes and gigabytes."""
    monkeypatch.setattr(kubeconfig_loader, "MAX_KUBECONFIG_BYTES", 1 << 20)
    path = tmp_path / "config"
    path.write_bytes(b"#" * (1 << 20) + b"\n")
    monkeypatch.setattr(kubeconfig_loader, "safe_load", None)
    with pytest.raises(ConfigError, match=f"{path} cannot be used: it is larger than 1 MiB"):
        ApiClient(str(path)).load()


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("", "is empty"),
        ("apiVersion: v1\nclusters:\n\t- name: x", "line 3: found character"),
        ("apiVersion:\u00a0v1\nkind: x", "Line 1 contains a no-break space"),
        ("```yaml\napiVersion: v1\n```", "Line 1 contains a Markdown code fence"),
    ],
)
def test_a_file_that_was_not_saved_well_is_told_by_its_line(tmp_path, text, words):
    (tmp_path / "config").write_text(text, encoding="utf-8")
    with pytest.raises(ConfigError, match=words):
        ApiClient(str(tmp_path / "config")).load()


def test_a_pipe_cannot_be_read_twice(tmp_path):
    """As in --kubeconfig <(command)."""
    os.mkfifo(tmp_path / "config")
    with pytest.raises(ConfigError, match=r"is a pipe.*Write it to a file"):
        ApiClient(str(tmp_path / "config")).load()


class Proxy(http.server.BaseHTTPRequestHandler):
    """A proxy that rejects every request and records the credentials it received."""

    def do_CONNECT(self):
        self.server.shown.append(self.headers.get("Proxy-Authorization"))
        self.send_response(407)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_):
        pass


@pytest.mark.parametrize("named", ["proxy-url", "https_proxy"])
def test_the_login_of_a_proxy(tmp_path, monkeypatch, named):
    """The environment variable often holds the proxy without a scheme."""
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Proxy) as proxy:
        proxy.shown = []
        threading.Thread(target=proxy.serve_forever, args=(0.02,), daemon=True).start()
        through = f"joe:p%40%E2%82%AC@127.0.0.1:{proxy.server_address[1]}"
        cluster = {"server": "https://api.private.invalid:6443"}
        if named == "proxy-url":
            cluster[named] = f"http://{through}"
        else:
            monkeypatch.setenv(named, through)
        api = ApiClient(written(tmp_path / "config", cluster, {"token": "x"}))
        api.load()
        with pytest.raises(Unreachable, match="USER:PASSWORD@") as caught:
            api.get("/version")
        with pytest.raises(Exception, match="407"):
            websocket.open_websocket(api.settings, "/exec", [], 5.0)
        api.close()
        proxy.shutdown()
    assert proxy.shown == ["Basic " + base64.b64encode("joe:p@€".encode()).decode()] * 2
    assert "p%40" not in str(caught.value) and "p@" not in str(caught.value)


@pytest.mark.parametrize(
    ("proxy", "says"),
    [
        ("socks4://joe:secret@127.0.0.1:1", "socks4://"),
        ("http://joe:secret@127.0.0.1:port", "its host or port is invalid"),
        ("http://joe:secret#more@127.0.0.1:1", "its host or port is invalid"),
    ],
)
def test_the_password_of_a_proxy_that_cannot_be_used_is_not_shown(tmp_path, proxy, says):
    cluster = {"server": "https://127.0.0.1:1", "proxy-url": proxy}
    with pytest.raises(ConfigError, match=says) as caught:
        ApiClient(written(tmp_path / "config", cluster, {"token": "x"})).load()
    assert "secret" not in str(caught.value)


def test_two_that_log_in_at_once_both_get_the_whole_authority(served, authority, tmp_path, monkeypatch):
    """The library hands out the name of its temporary file before it has written the certificate."""
    data = base64.b64encode(authority.ca.read_bytes()).decode()
    cluster = {"server": f"https://127.0.0.1:{served.port}", "certificate-authority-data": data}
    file = written(tmp_path / "kubeconfig", cluster, {"token": "t"})
    begun, second = threading.Event(), threading.Event()
    read = []

    def slowly(*words):
        begun.set()
        second.wait(0.5)  # without a lock, the second load finishes first
        return open(*words)

    def load():
        api = ApiClient(file)
        api.load()
        with open(api.settings.ssl_ca_cert, "rb") as known:
            read.append(known.read())
        api.close()

    monkeypatch.setattr(kube_config, "open", slowly, raising=False)
    monkeypatch.setattr(kube_config, "_temp_files", {})
    first = threading.Thread(target=load)
    first.start()
    assert begun.wait(GIVE_UP)
    load()
    second.set()
    first.join()
    assert read == [authority.ca.read_bytes()] * 2


@pytest.mark.parametrize("server", ["https://127.0.0.1:port", "https://", ""])
def test_a_server_that_is_none_is_named(tmp_path, server):
    cluster = {"server": server} if server else {"certificate-authority": "ca.crt"}
    (tmp_path / "ca.crt").write_text("")
    with pytest.raises(ConfigError, match="config has an invalid server address"):
        ApiClient(written(tmp_path / "config", cluster, {"token": "x"})).load()
