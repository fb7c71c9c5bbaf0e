"""Compressed responses are unpacked whole, or refused."""

import gzip

import pytest

from etcdtui.errors import UnexpectedOutput
from etcdtui.etcd import gateway_api, gzip_body
from etcdtui.etcd.http1 import HttpResponse, encode_requests

PACKED = gzip.compress(b"up 1\n")


@pytest.mark.parametrize("body", [PACKED, b"up 1\n"], ids=["gzip", "plain"])
def test_metrics_are_requested_with_gzip_and_read_in_either_form(body):
    assert b"\r\nAccept-Encoding: gzip\r\n" in encode_requests([gateway_api.make_metrics_request()], "m0")
    assert gateway_api.parse_metrics(HttpResponse(200, body=body)) == b"up 1\n"


@pytest.mark.parametrize("fault", ["truncated", "damaged", "larger"])
def test_unusable_response_is_refused_with_its_fault(monkeypatch, fault):
    bodies = {
        "truncated": PACKED[:-1],
        "damaged": PACKED[:-8] + bytes(8),
        "larger": gzip.compress(bytes(101)),
    }
    monkeypatch.setattr(gzip_body, "MAX_UNPACKED_BYTES", 100)
    with pytest.raises(UnexpectedOutput, match=fault):
        gzip_body.unpack_if_gzip(bodies[fault])
