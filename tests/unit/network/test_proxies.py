"""The choice of a proxy. tests/live/access connects through real ones."""

import os

import pytest

from etcdtui.network.proxies import find_api_proxy, find_store_proxy, is_bypassed


@pytest.mark.parametrize(
    ("server", "matching", "other"),
    [
        ("api.example.test", "example.test", "ample.test,.,10.0.0.0/8"),
        ("api.example.test.", "a b, *.EXAMPLE.test", "api.example"),
        ("api.example.test", ".example.test:443", "example.test:6443"),
        ("10.1.2.3:6443", "10.1.0.7/16", "2.3,10.2.0.0/16,10.0.0.0/99,::/0"),
        ("10.1.2.3:6443", "10.1.2.3:6443", "10.1.2.3:443"),
        ("[fd00::1]", "fd00::/8", "fd00::1:443"),
        ("[fd00::1]:6443", "[fd00:0::1]:6443", "[fd00::1]:443"),
        ("nexus", "*", ""),
    ],
)
def test_no_proxy_matches_domains_addresses_ranges_and_ports(server, matching, other):
    assert is_bypassed(f"https://{server}", matching)
    assert not is_bypassed(f"https://{server}", other)


@pytest.mark.parametrize(
    ("server", "environ", "expected"),
    [
        ("far", {"HTTPS_PROXY": "upper", "https_proxy": "lower:1/path"}, ["upper:80", "lower:1"]),
        ("far", {"HTTPS_PROXY": "", "ALL_PROXY": "socks5://all"}, [None, "all:1080"]),
        ("10.0.0.1", {"https_proxy": "p:1", "NO_PROXY": "10.0.0.0/8", "no_proxy": "x"}, [None, "p:1"]),
        ("localhost:6443", {"HTTPS_PROXY": "p:1"}, [None, "p:1"]),
    ],
)
def test_api_follows_kubectl_and_stores_follow_curl_where_they_differ(monkeypatch, server, environ, expected):
    monkeypatch.setattr(os, "environ", dict(environ))
    chosen = find_api_proxy(f"https://{server}", None), find_store_proxy(f"https://{server}")
    assert [proxy and proxy.address for proxy in chosen] == expected
