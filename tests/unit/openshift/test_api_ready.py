"""Parsing of the API server readiness that oc reports on a host."""

from __future__ import annotations

import pytest

from etcdtui.openshift.api_ready import parse_ready


@pytest.mark.parametrize(
    ("status", "output", "ready"),
    [
        (0, "ok", True),
        (0, "ok\nW1218 04:00:00 request.go:700] Waited for 1.1s due to client-side throttling\n", True),
        (1, "The connection to the server localhost:6443 was refused", False),
        (1, "[+]ping ok\n[-]etcd failed: reason withheld\nreadyz check failed", False),
        (0, "not asked\n", None),
    ],
)
def test_api_is_ready_only_when_readyz_returns_ok(status, output, ready):
    assert parse_ready(status, output)[0] is ready
