"""URLs, logins and proxies of a Nexus store. tests/live/backup/test_stores.py tests it against a server."""

import os
import sys
import types

import pytest

from etcdtui.errors import ConfigError
from etcdtui.stores.http import find_login, make_status_error
from etcdtui.stores.nexus import NexusStore

URL = "https://nexus.example.com/repository/etcd"


@pytest.fixture(autouse=True)
def ignore_system_certificates(monkeypatch):
    """Loading them takes a tenth of a second for each store."""
    monkeypatch.setenv("SSL_CERT_FILE", os.devnull)


@pytest.mark.parametrize(
    "url",
    [
        "",
        "nexus",
        "ftp://nexus/x",
        "https:///x",
        "https://me:word@nexus/x",
        "https://me:word@[nex/x",
        "https://me:word@n:x/x",
    ],
)
def test_invalid_url_is_refused_without_showing_the_password(url):
    with pytest.raises(ConfigError, match="is not a valid repository") as caught:
        NexusStore("nexus", url)
    assert "word" not in str(caught.value).replace("without a user or password", "")


def test_login_lookup_for_a_malformed_url_returns_none(tmp_path):
    (tmp_path / "netrc").write_text("machine nexus login me password word\n")
    (tmp_path / "netrc").chmod(0o600)
    assert find_login("nexus", "https://[nex", {"NETRC": str(tmp_path / "netrc")}, None, (None, None)) is None


def test_ca_file_without_a_certificate_raises_config_error(tmp_path):
    (tmp_path / "ca").write_text("nonsense")
    with pytest.raises(ConfigError, match="of nexus cannot be used: it contains no certificate"):
        NexusStore("nexus", URL, ca=str(tmp_path / "ca"))


@pytest.mark.parametrize(("method", "privilege"), [("HEAD", "read"), ("PUT", "edit"), ("DELETE", "delete")])
def test_forbidden_request_names_the_privilege_of_nexus(method, privilege):
    assert f"“{privilege}”" in make_status_error("nexus", "x", 403, "", "", method=method).hint


def test_plain_http_is_refused_unless_explicitly_allowed():
    with pytest.raises(ConfigError, match="is not encrypted"):
        NexusStore("nexus", URL.replace("https", "http"))
    assert NexusStore("nexus", URL.replace("https", "http"), plain=True).name == "nexus"


def test_login_comes_from_the_environment_before_netrc_or_keyring(tmp_path, monkeypatch):
    environ = {"U": "me", "P": "word", "NETRC": str(tmp_path / "netrc")}
    (tmp_path / "netrc").write_text("machine nexus.example.com login other password kept\n")
    (tmp_path / "netrc").chmod(0o600)
    assert find_login("nexus", URL, environ, None, ("U", "P")) == ("me", "word")
    assert find_login("nexus", URL, environ, None, (None, None)) == ("other", "kept")
    assert find_login("nexus", URL, environ, "me", (None, None)) is None
    keyring = types.ModuleType("keyring")
    keyring.get_password = lambda service, user: {("etcdtui nexus", "me"): "rung"}.get((service, user))
    monkeypatch.setitem(sys.modules, "keyring", keyring)
    assert find_login("nexus", URL, environ, "me", (None, None)) == ("me", "rung")


@pytest.mark.parametrize(
    ("content", "expected"),
    [
        (b"machine\nwhat is this", "netrc cannot be read: line 2"),
        (b"machine nexus.example.com login me password open sesame", "netrc cannot be read: line 1"),
        (b"machine nexus.example.com login me password \xff\xfe", "netrc cannot be read: it is not UTF-8"),
    ],
)
def test_malformed_netrc_is_reported_without_showing_the_password(tmp_path, content, expected):
    (tmp_path / "netrc").write_bytes(content)
    with pytest.raises(ConfigError, match=expected) as caught:
        find_login("nexus", URL, {"NETRC": str(tmp_path / "netrc")}, None, (None, None))
    assert "sesame" not in str(caught.value)


def test_non_utf8_password_is_accepted():
    login = ("me", b"\xff".decode(errors="surrogateescape"))
    assert NexusStore("nexus", URL, login=login).name == "nexus"


def test_missing_netrc_gives_no_login(tmp_path):
    assert find_login("nexus", URL, {"NETRC": str(tmp_path / "none")}, None, (None, None)) is None


def test_escape_codes_are_removed_from_server_errors():
    error = make_status_error("nexus", "x cannot be uploaded", 500, "Oh\x1b[2J no", "")
    assert "\x1b" not in str(error) and "Oh" in str(error)


INVALID_PROXIES = {
    "socks4://proxy:1080": "its scheme is not http, https or socks5",
    "sesame://open@proxy": "its scheme is not http, https or socks5",
    "http://me:sesame#open@proxy:3128": "its host or port is invalid",
    "http://me:sesame/open@proxy": "its host or port is invalid",
    "http://me:8080#sesame@proxy": "its host or port is invalid",
    "http://me:sesame@": "it has no host",
    "http://me:sesame@proxy:99999": "its host or port is invalid",
    "http://sesame open:3128": "its host or port is invalid",
    "http://me:sesame@[::1": "its host or port is invalid",
}


@pytest.mark.parametrize(("proxy", "expected"), INVALID_PROXIES.items())
def test_invalid_proxy_is_reported_without_showing_its_url(monkeypatch, proxy, expected):
    monkeypatch.setenv("https_proxy", proxy)
    with pytest.raises(ConfigError) as caught:
        NexusStore("nexus", URL)
    message = caught.value.message
    assert message == f"The proxy in https_proxy cannot be used: {expected}."
    assert "sesame" not in str(caught.value) and caught.value.__context__ is None


@pytest.mark.parametrize(
    "proxy",
    [
        "proxy:3128",
        "http://me:pa%23ss@proxy/",
        "http://me:%E2%82%AC@proxy",
        "https://[::1]:3128",
        "HTTP://a_b",
    ],
)
def test_valid_or_bypassed_proxy_is_accepted(monkeypatch, proxy):
    monkeypatch.setenv("https_proxy", proxy)
    assert NexusStore("nexus", URL).name == "nexus"
    monkeypatch.setenv("no_proxy", "nexus.example.com")
    monkeypatch.setenv("https_proxy", "socks4://proxy")
    assert NexusStore("nexus", URL).name == "nexus"
