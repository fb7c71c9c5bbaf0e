"""Stores with real servers: nginx with PUT, TLS and passwords, and a simulated Nexus with its REST API."""

import hashlib
import os
import threading
import time

import pytest

from etcdtui.errors import (
    AuthFailed,
    Cancelled,
    ConfigError,
    ConnectionDropped,
    ConnectionRefused,
    Forbidden,
    NameNotResolved,
    NotAllowed,
    NotFound,
    TimedOut,
    TlsFailed,
    Unreachable,
)
from etcdtui.local_files import BLOCK_BYTES, TransferProgress
from etcdtui.stores.base import DigestMismatch, StoreFault, StoreFull, UploadItem, upload_and_verify
from etcdtui.stores.nexus import NexusStore
from tests.live.store_servers import LOGIN, NGINX, make_certificate, serve_nexus, serve_nginx
from tests.support.ports import find_free_port
from tests.support.waiting import WAIT_TIMEOUT

pytestmark = [pytest.mark.live, pytest.mark.tier("ci")]

DATA = os.urandom(5 * BLOCK_BYTES + 3)
SHA256 = hashlib.sha256(DATA).hexdigest()


@pytest.fixture(autouse=True)
def no_proxy(monkeypatch):
    for name in ("http_proxy", "https_proxy", "HTTP_PROXY", "HTTPS_PROXY", "no_proxy", "NO_PROXY"):
        monkeypatch.delenv(name, raising=False)


@pytest.fixture
def local_file(tmp_path):
    path = tmp_path / "snapshot.db"
    path.write_bytes(DATA)
    return path


@pytest.fixture(scope="module")
def certificate(tmp_path_factory):
    return make_certificate(tmp_path_factory.mktemp("tls"))


# --- nginx ------------------------------------------------------------------------------------------------


@pytest.fixture(scope="module")
def nginx(tmp_path_factory, certificate):
    if not NGINX:
        pytest.skip("no nginx on this machine: apt-get install nginx-light")
    with serve_nginx(tmp_path_factory.mktemp("nginx"), certificate) as serving:
        yield serving


def make_store(server, certificate, **changes):
    fields = {"login": LOGIN, "ca": str(certificate / "crt"), "stall_timeout": WAIT_TIMEOUT} | changes
    return NexusStore("nexus", fields.pop("url", server), **fields)


def test_nginx_store_uploads_reads_back_and_deletes_an_object(nginx, certificate, local_file):
    directory, url = nginx
    store, reports = make_store(url, certificate, prefix="prod/2026"), []
    result = upload_and_verify(store, [UploadItem(local_file, "snapshot.db", SHA256)], reports.append)
    assert (result[0].sha256, result[0].verified_by) == (SHA256, "read back")
    assert (directory / "data/repository/etcd/prod/2026/snapshot.db").read_bytes() == DATA
    assert isinstance(reports[0], TransferProgress) and reports[-1].done == len(DATA)
    info = store.stat("snapshot.db")
    assert info and info.size == len(DATA) and abs((info.modified or 0) - time.time()) < 60
    with pytest.raises(StoreFault, match="does not respond like Nexus"):
        store.list()
    store.delete("snapshot.db")
    store.delete("snapshot.db")
    assert store.stat("snapshot.db") is None
    with (
        pytest.raises(NotFound, match=r"snapshot\.db cannot be read from nexus"),
        store.open_object("snapshot.db"),
    ):
        pass
    log = (directory / "access.log").read_text() + (directory / "error.log").read_text()
    assert LOGIN[1] not in log


def test_upload_to_nginx_never_overwrites_a_different_file(nginx, certificate, local_file):
    directory, url = nginx
    (directory / "data/repository/etcd/mine").write_bytes(b"mine")
    with pytest.raises(
        NotAllowed, match="already has a different object called mine; it was not overwritten"
    ):
        upload_and_verify(make_store(url, certificate), [UploadItem(local_file, "mine", SHA256)])
    assert (directory / "data/repository/etcd/mine").read_bytes() == b"mine"


def test_upload_beyond_the_size_limit_of_nginx_raises_store_full(nginx, certificate, local_file):
    local_file.write_bytes(DATA * 2)
    with pytest.raises(StoreFull, match="answers 413") as large:
        make_store(nginx[1], certificate).put(local_file, "large", "")
    assert "object is too large" in large.value.hint and not large.value.retryable


def test_wrong_password_forbidden_path_and_missing_repository_raise_specific_errors(
    nginx, certificate, local_file
):
    for login in (None, ("backup", "wrong")):
        with pytest.raises(AuthFailed, match="answers 401"):
            make_store(nginx[1], certificate, login=login).put(local_file, "x", SHA256)
    with pytest.raises(Forbidden, match="answers 403"):
        make_store(nginx[1].replace("/etcd/", "/closed/"), certificate).put(local_file, "x", SHA256)
    with pytest.raises(NotFound, match="answers 404"):
        make_store(nginx[1].replace("/repository/etcd", "/nothing"), certificate).put(local_file, "x", SHA256)


def test_cancelled_upload_leaves_nothing_on_nginx(nginx, certificate, local_file):
    stop = threading.Event()
    with pytest.raises(Cancelled, match="The upload of x to nexus was stopped"):
        make_store(nginx[1], certificate).put(local_file, "x", SHA256, lambda m: stop.set(), stop)
    assert make_store(nginx[1], certificate).stat("x") is None


def test_untrusted_certificate_wrong_host_name_and_unreadable_ca_are_rejected(nginx, certificate, tmp_path):
    with pytest.raises(TlsFailed, match=r"certificate of 127\.0\.0\.1 was rejected: self-signed certificate"):
        make_store(nginx[1], certificate, ca=None).stat("x")
    with pytest.raises(TlsFailed, match=r"Hostname mismatch|hostname"):
        make_store(nginx[1].replace("127.0.0.1", "localhost"), certificate).stat("x")
    with pytest.raises(ConfigError, match=r"CA file .* cannot be read"):
        make_store(nginx[1], certificate, ca=str(tmp_path / "none"))


def test_closed_port_and_unknown_host_name_raise_specific_errors(certificate):
    with pytest.raises(ConnectionRefused, match="Connection refused"):
        make_store(f"https://127.0.0.1:{find_free_port()}/repository/x", certificate).stat("x")
    with pytest.raises(NameNotResolved, match=r"no-such-host\.invalid does not resolve"):
        make_store("https://no-such-host.invalid/repository/x", certificate).stat("x")


def test_https_proxy_and_no_proxy_variables_are_honored(nginx, certificate, monkeypatch):
    monkeypatch.setenv("https_proxy", f"http://user:word@127.0.0.1:{find_free_port()}")
    with pytest.raises(Unreachable, match="the proxy connection failed: Connection refused"):
        make_store(nginx[1], certificate).stat("x")
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    assert make_store(nginx[1], certificate).stat("x") is None


# --- Nexus ------------------------------------------------------------------------------------------------


@pytest.fixture
def nexus(certificate):
    with serve_nexus(certificate) as (url, handler):
        handler.size = len(DATA)
        yield make_store(url, certificate, prefix="prod"), handler


def test_upload_to_nexus_is_verified_by_the_digest_that_nexus_reports(nexus, local_file):
    store, handler = nexus
    result = upload_and_verify(store, [UploadItem(local_file, "a/x.db", SHA256)])
    assert result[0].verified_by == "the store's SHA-256"
    assert handler.objects == {"prod/a/x.db": DATA}


def test_upload_is_verified_by_reading_back_only_if_nexus_takes_too_long_to_index_it(nexus, local_file):
    store, handler = nexus
    handler.faults["late"] = 2
    assert (
        upload_and_verify(store, [UploadItem(local_file, "x", SHA256)])[0].verified_by
        == "the store's SHA-256"
    )
    handler.faults["late"] = 99
    assert upload_and_verify(store, [UploadItem(local_file, "y", SHA256)])[0].verified_by == "read back"


def test_nexus_listing_covers_all_pages_and_only_the_prefix(nexus, local_file):
    store, handler = nexus
    handler.objects |= {f"prod/b{i}": b"x" * i for i in range(5)} | {"test/x": b"", "prod/.hidden": b""}
    assert [(s.name, s.size) for s in store.list()] == [(f"b{i}", i) for i in range(5)]
    assert store.list()[1].digest == hashlib.sha256(b"x").hexdigest()
    handler.objects |= {"prod/us/x": b"x", "prod/usual/x": b"x"}
    assert [s.name for s in store.list("us")] == ["us/x"]
    store.delete("b1")
    assert "prod/b1" not in handler.objects


def test_object_that_nexus_stores_differently_is_rejected_and_deleted(nexus, local_file):
    store, handler = nexus
    handler.faults["lie"] = True
    with pytest.raises(DigestMismatch, match="is not the same in nexus"):
        upload_and_verify(store, [UploadItem(local_file, "x", SHA256)])
    assert handler.objects == {}


@pytest.mark.parametrize(
    ("status", "reason", "kind", "message"),
    [
        (
            400,
            "Repository does not allow updating assets: etcd",
            StoreFault,
            "does not allow updating assets",
        ),
        (400, "Content type could not be determined: x", StoreFault, "Strict Content Type Validation"),
        (401, "", AuthFailed, "answers 401"),
        (403, "", Forbidden, "answers 403"),
        (404, "", NotFound, "answers 404"),
        (412, "", NotAllowed, "not overwritten"),
        (413, "", StoreFull, "answers 413"),
        (500, "", StoreFault, "answers 500"),
        (503, "", StoreFault, "answers 503"),
        (507, "", StoreFull, "answers 507"),
        (302, "", ConfigError, "answers 302"),
    ],
)
def test_nexus_error_response_maps_to_an_error_type_and_message(
    nexus, local_file, status, reason, kind, message
):
    store, handler = nexus
    handler.faults |= {"status": status, "reason": reason}
    with pytest.raises(kind, match=message) as refused:
        store.put(local_file, "x", SHA256)
    assert "<html>" not in str(refused.value)
    assert local_file.read_bytes() == DATA


def test_upload_fails_when_the_store_closes_early(nexus, local_file):
    store, handler = nexus
    handler.faults["close"] = True
    with pytest.raises(ConnectionDropped, match="closed the connection early"):
        store.put(local_file, "x", SHA256)


def test_upload_times_out_when_the_store_stalls(certificate, local_file):
    with serve_nexus(certificate) as (url, handler):
        handler.faults["stall"] = True
        with pytest.raises(TimedOut, match=r"127\.0\.0\.1 (does not answer|stopped accepting data)"):
            make_store(url, certificate, stall_timeout=2.0).put(local_file, "x", SHA256)
