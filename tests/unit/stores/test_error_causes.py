"""A store's error names its real cause, not one that only looks similar."""

import ast
import re
import socket
from pathlib import Path

import pytest
from urllib3.exceptions import ProxyError

from etcdtui.errors import AuthFailed, ConfigError, ConnectionRefused, NotFound
from etcdtui.network.proxies import Proxy
from etcdtui.stores import http
from etcdtui.stores.base import StoreFull
from etcdtui.stores.http import make_status_error, make_transport_error
from etcdtui.stores.nexus import NexusStore
from etcdtui.stores.s3 import S3Store
from tests.support.aws import isolate_aws_environment
from tests.support.http_servers import QuietHandler, serve
from tests.support.ports import find_free_port
from tests.support.tiers import parametrize_by_tier


def make_encrypted_upload_error(status, code, message):
    s3_errors = pytest.importorskip("etcdtui.stores.s3_errors")
    response = {"Error": {"Code": code, "Message": message}, "ResponseMetadata": {"HTTPStatusCode": status}}
    return s3_errors.make_client_error("s3", "Upload failed", response, "PutObject", "AES256")


@pytest.mark.parametrize("kind", ["nexus", "s3"])
def test_server_that_is_down_is_to_be_started(kind, monkeypatch):
    pytest.importorskip("boto3")
    isolate_aws_environment(monkeypatch)
    url = f"http://127.0.0.1:{find_free_port()}"
    store = NexusStore("store", f"{url}/repository/etcd", plain=True)
    if kind == "s3":
        store = S3Store("store", "etcd", endpoint=url, plain=True)
    with pytest.raises(ConnectionRefused) as caught:
        store.list()
    assert caught.value.hint.startswith("Start the store's server")


def test_every_failing_status_has_a_step():
    for status in range(300, 600):
        errors = (
            make_status_error("nexus", "Failed", status, "", ""),
            make_encrypted_upload_error(status, "X", ""),
        )
        for error in errors:
            assert re.search(r"(^|\. )(Check|Start|Try|Set|Add|Ask|Raise|Free) ", error.hint), status


def test_no_error_of_a_store_is_made_without_a_hint():
    names = {
        "StoreFault",
        "StoreFull",
        "NotFound",
        "TimedOut",
        "Unreachable",
        "UnexpectedOutput",
        "Forbidden",
    }
    for path in Path(http.__file__).parent.glob("*.py"):
        for node in ast.walk(ast.parse(path.read_text())):
            if isinstance(node, ast.Call) and getattr(node.func, "id", "") in names:
                assert len(node.args) > 1, f"{path.name}:{node.lineno}"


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


@parametrize_by_tier(
    ("method", "location", "expected"),
    [
        ("stat", "https://new.invalid{path}", "url to https://new.invalid/repository/etcd$"),
        ("list", "https://me:secret@new.invalid/nx{path}", "url to https://new.invalid/nx/repository/etcd$"),
        ("stat", "/repository/other/prod/a/b", r"url to http://127.0.0.1:\d+/repository/other$"),
        (
            "stat",
            "https://sso.invalid/login?state=secret",
            "to https://sso.invalid/login, which may be a login",
        ),
        ("stat", "https://blobs.invalid{path}?signature=secret", "may be a login page"),
        ("stat", "{path}", "may be a login page"),
        ("stat", "http://[", "without a valid address"),
    ],
    quick=[0, 1],
)
def test_redirect_names_the_new_address_of_the_repository(method, location, expected):
    class RedirectingHandler(QuietHandler):
        def do_GET(self):
            self.send_response(301)
            self.send_header("Location", location.format(path=self.path))
            self.send_header("Content-Length", "0")
            self.end_headers()

        def do_HEAD(self):
            self.do_GET()

    with serve(RedirectingHandler) as server:
        store = NexusStore("nexus", f"http://{server.address}/repository/etcd/", prefix="prod", plain=True)
        with pytest.raises(ConfigError, match=expected) as caught:
            getattr(store, method)("a/b")
    assert "secret" not in str(caught.value)


def test_redirect_away_from_tls_is_not_recommended_as_the_new_address():
    hint = http._suggest_redirect_remedy("https://a/repo", "https://a/repo/file", "http://b/repo/file")
    assert "without TLS" in hint and "Set the store's url" not in hint
