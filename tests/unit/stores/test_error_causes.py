"""A store's error names its real cause, not one that only looks similar."""

import socket

import pytest
from urllib3.exceptions import ProxyError

from etcdtui.errors import AuthFailed, ConfigError, NotFound
from etcdtui.network.proxies import Proxy
from etcdtui.stores.base import StoreFull
from etcdtui.stores.http import make_status_error, make_transport_error


def make_encrypted_upload_error(status, code, message):
    s3_errors = pytest.importorskip("etcdtui.stores.s3_errors")
    response = {"Error": {"Code": code, "Message": message}, "ResponseMetadata": {"HTTPStatusCode": status}}
    return s3_errors.make_client_error("s3", "Upload failed", response, "PutObject", "AES256")


def test_proxy_that_does_not_resolve_gives_the_reason():
    failure = ProxyError("Unable to connect", socket.gaierror(socket.EAI_NONAME, "Name or service not known"))
    error = make_transport_error("Upload failed", "nexus", failure, Proxy("http", "typo:80", "https_proxy"))
    assert "Name or service not known" in error.message


@pytest.mark.parametrize(
    ("status", "expected"), [(401, AuthFailed), (407, AuthFailed), (404, NotFound), (302, ConfigError)]
)
def test_clear_status_wins_over_a_page_that_mentions_read_only(status, expected):
    error = make_status_error("nexus", "Upload failed", status, "", "<p>Guests have read-only access.</p>")
    assert isinstance(error, expected)


def test_full_disk_is_not_blamed_on_sse():
    error = make_encrypted_upload_error(500, "InternalError", "write: no space left on device")
    assert isinstance(error, StoreFull)


@pytest.mark.parametrize("code", ["RequestTimeout", "IncompleteBody", "InvalidPart"])
def test_broken_transfer_is_not_blamed_on_sse(code):
    assert "sse" not in make_encrypted_upload_error(400, code, "").hint


@pytest.mark.parametrize(
    ("status", "code"), [(400, "InvalidArgument"), (500, "InternalError"), (501, "NotImplemented")]
)
def test_unexplained_refusal_of_an_encrypted_upload_names_sse(status, code):
    assert 'sse = "AES256"' in make_encrypted_upload_error(status, code, "").hint
